//! `--record FILE` of servers and clients, and `master replay FILE`.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use test_series::one_of;

use super::harness::{Cluster, Plan, ended};
use crate::orchestrator::recordings::{self, difference, with_line};
use crate::support::messages::assert_output;
use crate::support::sampling::staggered;
use crate::support::waiting::wait_until;

fn replay(file: &Path) -> Output {
    let folder = file.parent().expect("it is in a folder");
    let mut command = Command::new(env!("CARGO_BIN_EXE_master"));
    command.arg("replay").arg(file.file_name().expect("a file")).current_dir(folder);
    ended(command, "")
}

/// The output of a replay, without the numbers that differ each time.
fn shown(output: &Output) -> String {
    let text = format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    let number = |word: &str| {
        if !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit()) {
            "[number]".to_owned()
        } else {
            word.to_owned()
        }
    };
    let shown = |line: &str| line.split(' ').map(number).collect::<Vec<_>>().join(" ");
    let lines: Vec<_> = text.lines().map(shown).collect();
    format!("exit code: {}\n{}\n", output.status.code().expect("an exit code"), lines.join("\n"))
}

/// A cluster whose nodes have all been recorded: servers 1 to 3, server `killed` until kill -9 and then again, and two
/// clients. All have left.
fn recorded(protocol: &'static str) -> (Cluster, u32) {
    let mut cluster = Cluster::planned(Plan::by_port(protocol));
    for id in 1..=3 {
        cluster.start_with(id, &["--record", &format!("server-{id}.jsonl")]);
    }
    let client = |cluster: &Cluster, id: u32, lines: &str| {
        let (id, file) = (id.to_string(), format!("client-{id}.jsonl"));
        let output = ended(cluster.client_command(&[&id, "--record", &file]), lines);
        assert_eq!(output.status.code(), Some(0), "{output:?}");
        String::from_utf8(output.stdout).expect("text")
    };
    assert_eq!(client(&cluster, 1, "put 'a' 1\nput 'b' {'ü': -5}\nget 'a'\n"), "success\nsuccess\n1\n");
    let killed = if protocol == "gossip" { 2 } else { cluster.leader() };
    // Under gossip a value that another server took may arrive a little later.
    wait_until("it is there", || cluster.store(killed).len() == 2);
    cluster.kill(killed);
    let more = client(&cluster, 2, "put 'c' 'after'\nget 'c'\nget 'none'\n");
    assert_eq!(more, "success\nafter\nKEY_DOES_NOT_EXIST\n");
    cluster.start_with(killed, &["--record", "again.jsonl"]);
    wait_until("it has caught up", || cluster.store(killed).len() == 3);
    for id in 1..=3 {
        cluster.leave(id);
    }
    (cluster, killed)
}

fn assert_replayed(protocol: &'static str) {
    let (cluster, killed) = recorded(protocol);
    let killed_name = format!("server-{killed}");
    let [next, last] = [killed, killed + 1].map(|server| format!("server-{}", server % 3 + 1));
    for name in staggered([killed_name.as_str(), &next, "again", &last, "client-1", "client-2"], 2, 0) {
        let file = cluster.path(&format!("{name}.jsonl"));
        let output = replay(&file);
        let printed = String::from_utf8_lossy(&output.stdout).into_owned();
        assert_eq!((output.status.code(), output.stderr.as_slice()), (Some(0), [].as_slice()), "{output:?}");
        assert!(printed.contains(" identically"), "{printed}");
        let was_killed = name == killed_name;
        assert!(was_killed || !printed.contains("was killed"), "{name} left when it was told to: {printed}");
        assert_cut_off(&file);
        assert_changed(&file);
    }
}

/// A recording that is cut off anywhere behind its first line is that of a node that was killed there.
fn assert_cut_off(file: &Path) {
    let bytes = fs::read(file).expect("a recording");
    let first = bytes.iter().position(|byte| *byte == b'\n').expect("a line") + 1;
    let ends = (first..bytes.len()).step_by((bytes.len() - first) / 20 + 1);
    for end in ends.chain(bytes.len().saturating_sub(20).max(first)..bytes.len()).step_by(one_of(13)) {
        recordings::replay(&bytes[..end]).unwrap_or_else(|error| panic!("{}, {end} bytes: {error}", file.display()));
    }
}

/// A changed byte in an output is found, with its line.
fn assert_changed(file: &Path) {
    let text = fs::read_to_string(file).expect("a recording");
    for output in [r#""dest":"s"#, r#""early":true"#, r#""type":"set_timer""#, r#""type":"persist""#] {
        let has_it = |line: &str| line.contains(r#""kind":"flushed""#) && line.contains(output);
        let Some((number, line)) = (1..).zip(text.lines()).filter(|(_, line)| has_it(line)).last() else { continue };
        // The line is still valid, with another digit in it.
        let begin = line.find(output).expect("it is there");
        let at = begin + line[begin..].find(|letter: char| letter.is_ascii_digit()).expect("a number");
        let digit = if &line[at..=at] == "7" { "8" } else { "7" };
        let changed = format!("{}{digit}{}", &line[..at], &line[at + 1..]);
        let (line, recorded, now) = difference(&with_line(&text, number, &changed));
        assert_eq!((line, recorded == now), (number, false), "{}: {changed}", file.display());
    }
}

#[test]
fn multi_paxos_session_replays_identically() {
    assert_replayed("multi-paxos");
}

#[test]
fn raft_session_replays_identically() {
    assert_replayed("raft");
}

#[test]
fn gossip_session_replays_identically() {
    assert_replayed("gossip");
}

#[test]
fn replay_reports_each_outcome() {
    let mut cluster = Cluster::planned(Plan::by_port("gossip"));
    cluster.start_with(3, &["--record", "server.jsonl"]);
    assert_eq!(cluster.answers(1, "reconnect 3\nput 'a' 1\n"), ["success"]);
    cluster.leave(3);
    let file = cluster.path("server.jsonl");
    let text = fs::read_to_string(&file).expect("a recording");
    let place = |name: &str| cluster.path(name);
    // The recording ends with its first input, without outputs.
    let end = text.match_indices('\n').nth(1).expect("two lines").0 + 1;
    fs::write(place("cut.jsonl"), &text[..end]).expect("a file");
    fs::write(place("changed.jsonl"), text.replacen(r#""type":"sync""#, r#""type":"rest""#, 1)).expect("a file");
    fs::write(place("garbage.jsonl"), format!("{}hello\n", &text[..end])).expect("a file");
    fs::write(place("newer.jsonl"), text.replacen("\"version\":2", "\"version\":3", 1)).expect("a file");
    let files = [file, place("cut.jsonl"), place("changed.jsonl"), place("garbage.jsonl"), place("newer.jsonl")];
    let shown: Vec<_> = files.iter().map(|file| shown(&replay(file))).collect();
    assert_output!(shown.join("\n"));
}

/// A recording never replaces another file.
#[test]
fn recording_requires_a_new_file() {
    let cluster = Cluster::planned(Plan::by_port("gossip"));
    fs::write(cluster.path("notes"), "mine").expect("a file");
    for command in
        [cluster.server_command(&["1", "--record", "notes"]), cluster.client_command(&["1", "--record", "notes"])]
    {
        let output = ended(command, "e\n");
        assert_eq!(output.status.code(), Some(4), "{output:?}");
        let printed = String::from_utf8_lossy(&output.stderr);
        assert!(printed.contains("could not create the recording notes (the file must not exist yet)"), "{printed}");
    }
    assert_eq!(fs::read_to_string(cluster.path("notes")).expect("a file"), "mine");
}
