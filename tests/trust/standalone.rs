//! A standalone server keeps acknowledged writes, whichever options change at a restart.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use crate::standalone::harness::{Cluster, Plan, ended, under_at_least, under_both};
use crate::support::files::files_below;
use crate::support::manual::read_page;
use crate::support::project::quoted;
use crate::support::sampling::staggered;

const SERVER: &str = env!("CARGO_BIN_EXE_server");

/// A row of the table of restarts in `docs/operating/standalone.md`, with a command line that makes its change. The
/// cluster was started with `{id} --port {port} --protocol {protocol}`.
enum Change {
    /// All servers restart with these arguments, and keep the data. Clients get the second arguments.
    Safe(&'static str, &'static str),
    /// Server 1 exits with this text, and changes nothing.
    Refused(&'static str, &'static str),
}

const SAME: &str = "--port {port} --protocol {protocol}";

const CHANGES: &[(&str, Change)] = &[
    ("`ID`", Change::Refused("2 {same} --data data/server-1", "belongs to server 1, but")),
    ("no `ID`", Change::Refused("--protocol {protocol} --data data/server-1", "belongs to a standalone server")),
    ("`--servers`", Change::Refused("1 {same} --servers 2", "but the options name servers 1, 2.")),
    ("`--protocol`", Change::Refused("1 --port {port} --protocol gossip", "running gossip. Nothing was changed")),
    ("`server` lines: ids", Change::Refused("1 --cluster ids.txt --protocol {protocol}", "name servers 1, 2, 4.")),
    ("`cluster` line", Change::Refused("1 --cluster name.txt --protocol {protocol}", "of the cluster \"other\"")),
    ("`--data`: of another server", Change::Refused("1 {same} --data data/server-2", "belongs to server 2, but")),
    ("`--port`", Change::Safe("{id} --port {other} --protocol {protocol}", "--port {other} --protocol {protocol}")),
    ("`--cluster`", Change::Safe("{id} --cluster same.txt --protocol {protocol}", SAME)),
    (
        "`server` lines: addresses",
        Change::Safe("{id} --cluster moved.txt --protocol {protocol}", "--cluster moved.txt --protocol {protocol}"),
    ),
    ("`--secret-file`", Change::Safe("{id} {same} --secret-file secret", "{same} --secret-file secret")),
    ("`--listen`", Change::Safe("{id} {same} --listen 127.0.0.1", SAME)),
    ("`--no-secret`", Change::Safe("{id} {same} --no-secret", SAME)),
    ("`--checkpoint-every`", Change::Safe("{id} {same} --checkpoint-every 1", SAME)),
    ("`--delay`", Change::Safe("{id} {same} --delay 1ms", SAME)),
    ("`--reads`", Change::Safe("{id} {same} --reads {reads}", SAME)),
    ("`--prevote`", Change::Safe("{id} {same} --prevote {prevote}", SAME)),
    ("`--found`", Change::Safe("{id} {same} --found", SAME)),
    ("`--debug`", Change::Safe("{id} {same} --debug", SAME)),
    ("`--record`", Change::Safe("{id} {same} --record {id}.record", SAME)),
    // The last one, because server 1 is a learner afterwards.
    ("`--data`: empty", Change::Safe("{id} {same} --data {data}", SAME)),
];

/// A directory for a cluster, with more free ports than any test here has servers.
struct Site {
    cluster: Cluster,
    protocol: &'static str,
}

impl Site {
    fn new(protocol: &'static str) -> Self {
        let site = Self { cluster: Cluster::with_secrets(Plan { servers: 7, ..Plan::by_port(protocol) }), protocol };
        site.write_file("same.txt", "main", &[1, 2, 3], 0);
        site.write_file("moved.txt", "main", &[1, 2, 3], 3);
        site.write_file("ids.txt", "main", &[1, 2, 4], 0);
        site.write_file("name.txt", "other", &[1, 2, 3], 0);
        site
    }

    fn write_file(&self, file: &str, name: &str, ids: &[u32], port_offset: u32) {
        let line = |id: &u32| format!("server {id} 127.0.0.1:{}\n", self.cluster.port(id + port_offset));
        let text = format!("cluster {name}\n{}", ids.iter().map(line).collect::<String>());
        fs::write(self.cluster.path(file), text).unwrap();
    }

    /// Returns a command with the placeholders of `arguments` filled in. Some values differ between servers.
    fn command(&self, program: &str, id: u32, arguments: &str) -> Command {
        let arguments = arguments
            .replace("{same}", SAME)
            .replace("{id}", &id.to_string())
            .replace("{port}", &self.cluster.port(0).to_string())
            .replace("{other}", &self.cluster.port(3).to_string())
            .replace("{protocol}", self.protocol)
            .replace("{reads}", if id == 2 { "chain" } else { "index" })
            .replace("{prevote}", if id == 2 { "on" } else { "off" })
            .replace("{data}", &if id == 1 { "empty".to_owned() } else { format!("data/server-{id}") });
        let mut command = Command::new(program);
        command.args(shlex::split(&arguments).unwrap()).current_dir(self.cluster.path(""));
        command
    }

    fn start(&mut self, ids: impl IntoIterator<Item = u32>, arguments: &str) {
        for id in ids {
            self.cluster.start_as(id, self.command(SERVER, id, arguments));
        }
    }

    fn kill_all(&mut self) {
        self.cluster.alive().into_iter().for_each(|id| self.cluster.kill(id));
    }

    fn ask(&self, arguments: &str, lines: &str) -> String {
        let output = ended(self.command(env!("CARGO_BIN_EXE_client"), 1, &format!("1 {arguments}")), lines);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Starts servers 1 to `running`, writes `a`, and kills them.
    fn write_once(&mut self, running: u32, arguments: &str, client_arguments: &str) {
        self.start(1..=running, arguments);
        assert_eq!(self.ask(client_arguments, "put a 1\n"), "success\n");
        for id in 1..=running {
            self.cluster.server(id).wait_for_remark(&format!("server {id} started"));
        }
        self.kill_all();
    }

    /// Checks that a server exits and changes no file. Returns its error.
    #[track_caller]
    fn refusal(&self, arguments: &str) -> String {
        let before = file_states(&self.cluster.path(""));
        // A server that starts against expectation exits at this line.
        let output = ended(self.command(SERVER, 1, arguments), "exit\n");
        assert_eq!(output.status.code(), Some(4), "{arguments}: {output:?}");
        assert_eq!(file_states(&self.cluster.path("")), before, "{arguments} changed a file");
        String::from_utf8(output.stderr).unwrap()
    }

    /// Leaves the data directories as earlier releases wrote them: only `members.json` is new.
    fn remove_member_lists(&self, servers: u32) {
        (1..=servers).for_each(|id| fs::remove_file(self.cluster.data(id).join("members.json")).unwrap());
    }
}

/// Returns the size and modification time of each file. Logs reserve megabytes, which would take long to compare.
fn file_states(directory: &Path) -> BTreeMap<PathBuf, (u64, SystemTime)> {
    let state = |path: PathBuf| {
        let metadata = fs::metadata(directory.join(&path)).unwrap();
        (path, (metadata.len(), metadata.modified().unwrap()))
    };
    files_below(directory).into_iter().map(state).collect()
}

#[test]
fn every_option_has_a_documented_and_tested_result() {
    let manual = read_page("docs/operating/standalone.md");
    let table = manual.lines().skip_while(|line| !line.starts_with("| changed at a restart |")).skip(2);
    let cells = |row: &'static str| row.split('|').map(str::trim).skip(1);
    let rows = table.take_while(|line| line.starts_with('|')).map(|row| cells(row).take(2).collect::<Vec<_>>());
    let result = |change: &Change| if matches!(change, Change::Safe(..)) { "safe" } else { "refused" };
    let tested: BTreeSet<_> = CHANGES.iter().map(|(row, change)| vec![*row, result(change)]).collect();
    assert_eq!(rows.collect::<BTreeSet<_>>(), tested);

    let site = Site::new("raft");
    let help = String::from_utf8(ended(site.command(SERVER, 1, "--help"), "").stdout).unwrap();
    let definitions = help.lines().filter(|line| line.trim_start().starts_with('-') && !line.starts_with("        "));
    let words = definitions.flat_map(|line| line.split([' ', '[']));
    let mut names: Vec<_> =
        words.filter(|word| word.starts_with("--") && !["--help", "--version"].contains(word)).collect();
    // The error about an unknown line names every kind of line that a cluster file can have.
    fs::write(site.cluster.path("wrong.txt"), "unknown\n").unwrap();
    let error = String::from_utf8(ended(site.command(SERVER, 1, "1 --cluster wrong.txt"), "").stderr).unwrap();
    let examples = error.split_once("expected a line like ").unwrap().1.split('`').skip(1).step_by(2);
    names.extend(examples.map(|example| example.split(' ').next().unwrap()));
    assert!(names.contains(&"--servers") && names.contains(&"cluster"), "{names:?}");
    for name in names {
        assert!(CHANGES.iter().any(|(row, _)| row.starts_with(&format!("`{name}`"))), "{name} has no row");
    }
}

#[test]
fn refused_changes_leave_the_directory_as_it_is() {
    under_at_least("multi-paxos", |protocol| {
        let mut site = Site::new(protocol);
        site.write_once(3, "{id} {same}", SAME);
        for (row, change) in CHANGES {
            if let Change::Refused(arguments, text) = change {
                let error = site.refusal(arguments);
                assert!(error.contains(text), "{row}: {error}");
            }
        }
    });
}

#[test]
#[ignore = "slow"]
fn safe_changes_keep_the_last_write() {
    under_both(|protocol| {
        let mut site = Site::new(protocol);
        site.write_once(3, "{id} {same}", SAME);
        let mut value = 1;
        for (row, change) in CHANGES {
            if let Change::Safe(arguments, client_arguments) = change {
                site.start(1..=3, arguments);
                let answers = site.ask(client_arguments, &format!("get a\nput a {}\n", value + 1));
                assert_eq!(answers, format!("{value}\nsuccess\n"), "{row}");
                value += 1;
                site.kill_all();
            }
        }
    });
}

#[test]
fn a_directory_refuses_every_other_member_set_even_if_files_are_missing() {
    under_at_least("raft", |protocol| {
        let mut site = Site::new(protocol);
        site.write_once(5, "{id} {same} --servers 5", "{same} --servers 5");
        site.write_file("five.txt", "main", &[1, 2, 3, 4, 6], 0);
        let others = [
            ("1 {same} --record new.record", "servers 1, 2, 3"),
            ("1 {same} --servers 1", "only server 1"),
            ("1 {same} --servers 4 --found", "servers 1, 2, 3, 4"),
            ("1 {same} --servers 7", "servers 1, 2, 3, 4, 5, 6, 7"),
            ("1 --protocol {protocol} --cluster same.txt", "servers 1, 2, 3"),
            ("1 --protocol {protocol} --cluster five.txt", "servers 1, 2, 3, 4, 6"),
        ];
        let losses = [&[][..], &["log"], &["members.json"], &["log", "members.json"], &["log", "founding.json"]];
        for (index, missing) in losses.into_iter().enumerate() {
            let (path, aside) = (|name| site.cluster.data(1).join(name), |name| site.cluster.path(name));
            missing.iter().for_each(|name| fs::rename(path(name), aside(name)).unwrap());
            for (arguments, given) in staggered(others, 5, index) {
                let error = site.refusal(arguments);
                let sets = format!(" servers 1, 2, 3, 4, 5, but the options name {given}. ");
                assert!(error.contains(&sets) && error.contains("with --servers 5, "), "{missing:?}: {error}");
            }
            missing.iter().for_each(|name| fs::rename(aside(name), path(name)).unwrap());
        }
        site.start(1..=3, "{id} {same} --servers 5");
        assert_eq!(site.ask("{same} --servers 5", "get a\n"), "1\n");
        site.kill_all();
        fs::write(site.cluster.data(1).join("members.json"), "[").unwrap();
        assert!(site.refusal("1 {same} --servers 5").contains("members.json: this is not a list of servers"));
    });
}

#[test]
fn a_majority_that_bootstrapped_a_cluster_keeps_all_its_members() {
    let mut site = Site::new("raft");
    site.write_once(3, "{id} {same} --servers 5 --found", "{same} --servers 5");
    assert!(site.refusal("1 {same}").contains("with --servers 5, "));
}

#[test]
fn an_interrupted_bootstrap_binds_a_directory_once_another_server_has_seen_it() {
    let mut site = Site::new("raft");
    site.start([1], "{id} {same}");
    site.kill_all();
    site.start(1..=2, "{id} {same} --servers 5");
    site.cluster.server(1).wait_for_remark("connected to server 2");
    site.kill_all();
    assert!(site.refusal("1 {same} --servers 2").contains("with --servers 5, "));
}

#[test]
fn a_directory_of_the_first_release_refuses_more_servers() {
    under_at_least("multi-paxos", |protocol| {
        let site = Site::new(protocol);
        let old = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/standalone/folders_of_format_1").join(protocol);
        fs::create_dir_all(site.cluster.data(1)).unwrap();
        for name in files_below(&old) {
            fs::copy(old.join(&name), site.cluster.data(1).join(name)).unwrap();
        }
        site.write_file("lab.txt", "lab", &[1, 2, 3], 0);
        let error = site.refusal("1 --protocol {protocol} --cluster lab.txt --found");
        assert!(error.contains("start the server with a --cluster file that lists only server 1"), "{error}");
    });
}

#[test]
fn directories_without_a_member_list_restart_with_their_set_and_record_it() {
    // Three founders of five look like a complete cluster of three, so only they need `--found` again.
    let cases = [(3, 3, ""), (2, 3, ""), (3, 5, " --found")];
    for (founders, servers, again) in staggered(cases, 3, 2) {
        let mut site = Site::new("raft");
        let options = format!("{{same}} --servers {servers}");
        let found = if founders < servers { " --found" } else { "" };
        site.write_once(founders, &format!("{{id}} {options}{found}"), &options);
        site.remove_member_lists(founders);
        assert!(site.refusal("1 {same} --servers 5").contains("pass --found again"));
        site.start(1..=founders, &format!("{{id}} {options}{again}"));
        assert_eq!(site.ask(&options, "get a\n"), "1\n");
        site.cluster.server(1).wait_for_remark("connected to server");
        site.kill_all();
        assert!(site.refusal("1 {same} --servers 4 --found").contains(&format!("with --servers {servers}, ")));
    }
}

#[test]
fn a_running_cluster_refuses_an_empty_server_with_another_set_and_a_directory_of_another_cluster() {
    let mut other = Site::new("raft");
    other.write_once(3, "{id} {same}", SAME);
    let mut site = Site::new("raft");
    site.write_once(3, "{id} {same}", SAME);
    site.start(1..=2, "{id} {same}");
    assert_eq!(site.ask(SAME, "put a 2\n"), "success\n");
    let foreign = format!("3 {{same}} --data {}", quoted(other.cluster.data(3)));
    for (arguments, reason) in [
        ("3 {same} --servers 4 --data empty --found", "list has servers 1, 2, 3, 4,"),
        (&foreign, "separately bootstrapped"),
    ] {
        site.start([3], arguments);
        site.cluster.server(1).wait_for_remark(reason);
        assert_eq!(site.ask(SAME, "get a\n"), "2\n");
        site.cluster.kill(3);
    }
}

#[test]
fn gossip_keeps_its_data_with_another_set() {
    let mut site = Site::new("gossip");
    site.write_once(1, "{id} {same} --servers 1", "{same} --servers 1");
    site.start([1], "{id} {same} --servers 2");
    assert_eq!(site.ask("{same} --servers 2", "get a\n"), "1\n");
}
