//! Crashes and disk faults of programs that report their writes with the node protocol.

use std::fs;

use test_needs::needs;
use test_series::one_of;

use super::{python, read, run, run_line, run_with};
use crate::support::sampling::staggered;

/// Splits a transcript into commands without their times, each with the lines below it.
fn commands_of(transcript: &str) -> Vec<(&str, Vec<&str>)> {
    let mut commands: Vec<(&str, Vec<&str>)> = Vec::new();
    for line in transcript.lines() {
        match (line.strip_prefix("         "), commands.last_mut()) {
            (Some(detail), Some((_, details))) => details.push(detail),
            (Some(_), None) | (None, _) => {
                commands.push((line.split_once(' ').map_or("", |(_, text)| text), Vec::new()));
            }
        }
    }
    commands
}

/// Returns a script in which server 0 crashes, is restarted, handles requests, and converges with server 1.
fn crash_script(crash: &str) -> String {
    format!(
        "joinServer 0\njoinServer 1\njoinClient 2 0\njoinClient 3 1\nput 2 a 1\n{crash}\nput 2 b 2\nput 3 c 3\n\
         put 2 d 4\nrestart 0\njoinClient 2 0\nput 2 e 5\nrestart 0\nprintStore 0\njoinClient 2 0\nput 2 f 6\n\
         stabilize\nprintStore 0\nprintStore 1\n"
    )
}

/// The result of [`crash_script`].
struct Crashed {
    /// The writes that server 0 had acknowledged, and lacked after its restart.
    lost: Vec<String>,
    /// The faults and warnings until the store was printed.
    faults: Vec<String>,
}

/// Runs [`crash_script`] with a program. Checks that the run reaches its end, and that both servers then have the last
/// put and equal stores.
#[track_caller]
fn crash(program: &str, crash: &str) -> Crashed {
    let run = run_with(&["--transcript"], &(run_line(&["python3", program]) + &crash_script(crash)));
    assert_eq!(run.code, Some(0), "{crash}: {run:?}");
    let commands = commands_of(&run.out);
    let prints: Vec<_> = (0..commands.len()).filter(|&at| commands[at].0.starts_with("printStore")).collect();
    let &[first, left, right] = prints.as_slice() else { panic!("{run:?}") };
    assert_eq!(commands[left].1, commands[right].1, "{crash}: {run:?}");
    assert!(commands[left].1.contains(&"| f:6"), "{crash}: {run:?}");
    let before = &commands[..first];
    let acknowledged = before.iter().filter(|(_, details)| details.contains(&"| success"));
    let pairs = acknowledged.filter_map(|(command, _)| command.strip_prefix("put 2 ")?.split_once(' '));
    let stored = pairs.map(|(key, value)| format!("| {key}:{value}"));
    let lost = stored.filter(|pair| !commands[first].1.contains(&pair.as_str())).collect();
    let faults = before.iter().flat_map(|(_, details)| details).filter(|detail| detail.starts_with(['~', '!']));
    Crashed { lost, faults: faults.map(|&fault| fault.to_owned()).collect() }
}

/// The number of crash points of server 0 in [`crash_script`], before its store is printed.
const CRASH_POINTS: usize = 15;

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn the_python_server_loses_nothing_that_it_acknowledged_wherever_it_crashes() {
    for outputs in 0..CRASH_POINTS {
        let Crashed { lost, faults } = crash("examples/register.py", &format!("crash 0 after {outputs} outputs"));
        let crashes = faults.iter().filter(|fault| fault.starts_with("~ s0 crashed after")).count();
        assert_eq!((crashes, lost.as_slice()), (1, [].as_slice()), "after {outputs} outputs: {faults:?}");
    }
}

#[needs(python3)]
#[test]
fn a_server_that_answers_before_it_syncs_is_found() {
    let server = read("examples/register.py");
    let hasty = server.replace("            self.sync()  # before the answer", "            # before the answer");
    assert_ne!(server, hasty);
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(file.path(), hasty).expect("a program");
    let Crashed { lost, .. } = crash(file.path().to_str().expect("a path in UTF-8"), "crash 0 after 3 outputs");
    assert_eq!(lost, ["| a:1", "| b:2"], "both were appended, sent and answered");
}

/// The write is torn in the middle. Earlier writes stay complete, and the next write replaces the torn one.
#[needs(python3)]
#[test]
fn python_server_truncates_a_torn_write() {
    let Crashed { lost, faults } = crash("examples/register.py", "disk 0 torn\ncrash 0 after 1 outputs\nput 3 z 9");
    assert!(lost.is_empty());
    let torn = "~ s0 lost half of an append to its log (torn)";
    assert!(faults.iter().any(|fault| fault == torn), "{faults:?}");
}

#[needs(python3)]
#[test]
fn python_server_exits_on_a_full_disk_and_recovers_with_space() {
    let script = "joinServer 0\njoinServer 1\njoinClient 2 0\nput 2 a 1\ndisk 0 full\nget 2 a\nput 2 a 2\nget 2 a\n\
                  restart 0\nprintStore 0\ndisk 0 heal\nrestart 0\nprintStore 0\njoinClient 2 0\nput 2 a 3\n\
                  disk 0 full\ndisk 0 heal\nput 2 b 4\nstabilize\nprintStore 0\nprintStore 1\n";
    let run = run(&python(script));
    assert_eq!(run.out, "a:1\na:ERR_NO_SERVER\na:1\na:3\nb:4\na:3\nb:4\n", "{run:?}");
    let reason = "server 0 exited because its disk is full; caused by line 6: log: could not append to it";
    assert_eq!((run.code, run.err.matches(reason).count()), (Some(0), 2), "at a put, and at its next start: {run:?}");
}

#[needs(python3)]
#[test]
fn slow_disk_delays_only_the_python_servers_response() {
    let start = "joinServer 0\njoinServer 1\njoinClient 2 0\ndisk 0 slow 50ms\n";
    let out = |script: &str| run_with(&["--transcript"], &python(&(start.to_owned() + script))).out;
    assert!(out("put 2 a 1\nprintStore 1\n").contains("\n0.052000 printStore 1\n"), "the answer waits");
    // The append and the message to server 1 have happened before the crash, and the sync has not.
    let early = out("crash 0 after 2 outputs\nput 2 a 1\nwait 5ms\nprintStore 1\nrestart 0\nprintStore 0\nstabilize\n");
    assert!(early.contains("printStore 1\n         | a:1\n"), "server 1 was told early: {early}");
    assert!(early.contains("printStore 0\n0.0"), "server 0 has forgotten it: {early}");
    assert!(early.contains("stabilize\n         = s0 a:1\n"), "and hears of it again: {early}");
}

#[needs(python3)]
#[test]
fn python_server_rejects_a_corrupt_log() {
    let script = "joinServer 0\njoinServer 1\njoinClient 2 0\nput 2 a 1\nput 2 b 2\nkill 0\ndisk 0 flip 15\nrestart 0\n\
                  printStore 0\ndisk 0 wipe\nrestart 0\nstabilize\nprintStore 0\n";
    let run = run(&python(script));
    assert_eq!((run.code, run.out.as_str()), (Some(0), "a:1\nb:2\n"), "{run:?}");
    assert!(
        run.err.contains("because of the contents of its disk; caused by line 8: log: line 2 is corrupt"),
        "{run:?}"
    );
}

/// Returns what a server prints after its restart. Before that, it executes `write` at each put and `timer` at each
/// timer.
fn files_after(write: &str, timer: &str, script: &str) -> String {
    let server = run_line(&["sh", "tests/nodes/files.sh", write, timer]);
    let run = run(&format!("{server}joinServer 0\njoinClient 1 0\n{script}restart 0\nprintStore 0\n"));
    assert_eq!(run.code, Some(0), "{run:?}");
    run.out
}

/// A slow disk syncs the content that a file had when the sync began. If the file is replaced or rewritten meanwhile,
/// its new content is not durable.
#[test]
fn slow_sync_does_not_persist_replacement_data() {
    let write = "append log abc; wake 10000; sync log; answer";
    let cases = [
        ("append new defgh; rename new log", "", "log:\n"),
        ("cut_off log 1; append log defgh", "", "log:a\n"),
        ("append new defgh; sync new; rename new log", "", "log:defgh\n"),
        ("append new defgh; rename new log; sync log; wake 200000", "", "log:\n"),
        ("append new defgh; rename new log; sync log", "wait 50ms\n", "log:defgh\n"),
    ];
    for (timer, wait, left) in staggered(cases, 4, 0) {
        let script = format!("disk 0 slow 50ms\nput 1 a 1\n{wait}crash 0\n");
        assert_eq!(files_after(write, timer, &script), left, "{timer}");
    }
}

#[test]
fn silent_exit_after_a_disk_fault_is_explained() {
    let server = run_line(&["sh", "tests/nodes/files.sh", "exit 1"]);
    run(&format!("{server}joinServer 0\njoinClient 1 0\ndisk 0 full\nput 1 a 1\n"))
        .assert(0, "server 0 exited because its disk is full; caused by line 4: its log is empty (");
}

#[test]
fn file_shorter_than_reported_is_detected_at_server_exit() {
    let write = r#"printf abc >log; disk append log '"length":4'; answer"#;
    let server = run_line(&["sh", "tests/nodes/files.sh", write]);
    let sentence = "s0 misreported its file writes: the node told the simulated disk that the file `log` has 4 bytes, \
                    but it has 3";
    run(&format!("{server}joinServer 0\njoinClient 1 0\nput 1 a 1\nkill 0\n")).assert(3, sentence);
}

/// The node has caused the failure, and not the machine.
#[test]
fn directory_blocking_a_rename_is_a_node_error() {
    let server = run_line(&["sh", "tests/nodes/files.sh", "mkdir vote; append log a; rename log vote; answer"]);
    run(&format!("{server}joinServer 0\njoinClient 1 0\nput 1 a 1\n")).assert(3, "cannot rename `log` to `vote`: ");
}

#[test]
fn only_regular_files_count_as_server_files() {
    // The master must not wait for a pipe, or follow a link, in the place of a file.
    let put = "joinServer 0\njoinClient 1 0\nput 1 a 1\n";
    for place in ["mkfifo log", "mkdir log", "ln -s /etc/passwd log"].into_iter().step_by(one_of(3)) {
        let empty = format!("append log a; cut_off log 0; rm log; {place}; answer");
        assert_eq!(files_after(&empty, "", "put 1 a 1\nkill 0\n"), "", "{place}");
        let write = format!("append log a; rm log; {place}; answer");
        let server = run_line(&["sh", "tests/nodes/files.sh", &write]);
        let sentence = "s0 misreported its file writes: the node told the simulated disk that the file `log` has 1 bytes, but \
             it has 0";
        run(&format!("{server}{put}disk 0 flip 0\nkill 0\n")).assert(3, sentence);
    }
}

#[test]
fn only_reported_writes_survive_a_restart() {
    let write =
        "append log abc; sync log; append log def; append log ghi; append other x; printf jkl >>log; mkdir f; answer";
    let cases = [
        ("kill 0", "log:abcdefghi\nother:x\n"),
        ("crash 0", "log:abc\nother:\n"),
        // The last append is torn in the middle.
        ("disk 0 torn\ncrash 0", "log:abcdefg\nother:\n"),
        // A kill syncs nothing.
        ("kill 0\nrestart 0\ncrash 0", "log:abc\nother:\n"),
        ("disk 0 lie\nkill 0\ndisk 0 wipe", ""),
    ];
    for (end, left) in cases.into_iter().step_by(one_of(3)) {
        assert_eq!(files_after(write, "", &format!("put 1 a 1\n{end}\n")), left, "{end}");
    }
}

#[test]
fn file_truncated_to_zero_may_be_removed() {
    assert_eq!(files_after("append log abc; cut_off log 0; rm log; answer", "", "put 1 a 1\nkill 0\n"), "");
}

/// The server has appended and truncated in the step that the crash has prevented, so the master does not know of the
/// append.
#[test]
fn server_may_truncate_unreported_data() {
    let write = "append log abcdef; sync log; cut_off log $(($(length log) - 2)); answer";
    let script = "put 1 a 1\ncrash 0 after 0 outputs\nput 1 a 2\n";
    assert_eq!(files_after(write, "", script), "log:abcd\n");
}

/// A sync that is in progress covers at most what the file has when the sync ends.
#[test]
fn server_may_truncate_during_a_slow_sync() {
    let write = "append log abcdef; sync log; wake 10000; answer";
    assert_eq!(files_after(write, "cut_off log 2", "disk 0 slow 50ms\nput 1 a 1\ncrash 0\n"), "log:ab\n");
}

/// In its next step the server finds the file under its new name, although the disk is still busy. It may then create
/// another file under the old name. Data that was synced before a rename, as far as the server can tell, is durable
/// with the rename.
#[test]
fn rename_is_immediate_on_a_slow_disk() {
    let save = |text: &str| format!("append vote.tmp {text}; sync vote.tmp; rename vote.tmp vote");
    let write = format!("{}; wake 10000; answer", save("1"));
    let timer = save("22");
    for death in ["crash 0", "kill 0"].into_iter().step_by(one_of(2)) {
        let script = format!("disk 0 slow 50ms\nput 1 a 1\n{death}\n");
        assert_eq!(files_after(&write, &timer, &script), "vote:22\n", "{death}");
    }
    // If the crash comes before the rename, the old file stays.
    let write = format!("{}; answer", save("$(field msg_id)"));
    let script = "put 1 a 1\ndisk 0 slow 50ms\ncrash 0 after 1 outputs\nput 1 a 2\n";
    assert_eq!(files_after(&write, "", script), "vote:1\nvote.tmp:\n");
}
