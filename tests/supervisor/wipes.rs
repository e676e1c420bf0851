//! Tests the gap of a server that recovers from `disk wipe` with files outside its data directory.

use std::process::Command;

use test_needs::needs;

use super::setup::sample;
use crate::support::binary::{Run, golden, master_in};
use crate::support::hosts::master_on;
use crate::support::project::Project;

const WIPE: &str = "kill s1\ndisk s1 wipe\nrestart s1\n";
const STORE: &str = "cat /tmp/rows; echo row >> /tmp/rows";

/// Runs two servers that execute shell commands whenever they start.
fn output_of(time: &str, commands: &str, faults: &str) -> String {
    let project = Project::new();
    project.write("server.sh", format!("echo 1 > $1/version; {commands}; echo started; exec sleep 1000\n"));
    let script = format!("run \"sh server.sh {{data}}\" network=ip ready=started\ncluster servers=2\n{faults}");
    golden(&Run::start_in(project.path(), &["--time", time, "--deny-warnings"], script).end())
}

#[needs(perl, ptrace)]
#[test]
fn a_server_that_reads_its_old_data_gets_a_warning() {
    let cases = [
        (STORE, WIPE, "/tmp/rows"),
        (STORE, "stop s1\ndisk s1 wipe\nrestart s1\n", "/tmp/rows"),
        (STORE, &format!("disk s1 slow 1ms\n{WIPE}"), "/tmp/rows"),
        ("echo row >> /tmp/rows; cat /tmp/rows", WIPE, "/tmp/rows"),
        ("cat /tmp/rows; echo row > $1/new; mv $1/new /tmp/rows", WIPE, "/tmp/rows"),
        (r#"perl -e 'open F, "+>>/tmp/wal.log"; seek F, 0, 0; <F>; print F 1'"#, WIPE, "/tmp/wal.log"),
        (r#"perl -e 'open F, "+</tmp/rows" or open F, ">/tmp/rows"; truncate F, 0; print F 1'"#, WIPE, "/tmp/rows"),
        ("cat shared; echo row >> shared", WIPE, "shared"),
        ("cat /tmp/rows.lock; echo row >> /tmp/rows.lock", WIPE, "/tmp/rows.lock"),
        ("cat /tmp/rows.lock; seq 1000 >> /tmp/rows.lock", WIPE, "/tmp/rows.lock"),
        ("cat .cache; echo row >> .cache", WIPE, ".cache"),
    ];
    for (commands, faults, file) in sample(3, cases) {
        let output = output_of("virtual", commands, faults);
        let warning = format!("s1 read {file}, which it had opened for writing before the wipe");
        assert!(output.starts_with("exit code: 1") && output.contains(&warning), "{commands}\n{faults}{output}");
    }
}

#[needs(namespaces, ptrace)]
#[test]
fn a_check_after_a_wipe_that_missed_the_data_is_undecided_unless_the_wipe_is_optional() {
    for (prefix, code) in [("", 5), ("may ", 0)] {
        let faults = format!("kill s1\n{prefix}disk s1 wipe\nrestart s1\nexpect alive all\n");
        let supervised = output_of("virtual", STORE, &faults);
        for output in [supervised, unsupervised_output(plain_master, LOCKSTEP, SHARED_STORE, &faults)] {
            assert!(output.starts_with(&format!("exit code: {code}\n")) && output.contains(":4: s1 read "), "{output}");
        }
    }
}

#[needs(perl, ptrace)]
#[test]
fn other_files_cause_no_warning() {
    let cases = [
        ("cat /tmp/input", &*format!("exec s1 \"cp server.sh /tmp/input\"\n{WIPE}")),
        ("echo row >> /tmp/rows", &format!("{WIPE}exec s1 \"cat /tmp/rows\"\n")),
        (STORE, "kill s1\nrestart s1\n"),
        ("echo row > /tmp/rows; cat /tmp/rows", WIPE),
        ("rm -f /tmp/rows; echo row >> /tmp/rows; cat /tmp/rows", WIPE),
        ("truncate -s0 /tmp/rows; echo row >> /tmp/rows; cat /tmp/rows", WIPE),
        (r#"perl -e 'open F, "+>>/tmp/events"; print F 1'"#, WIPE),
        ("cat /tmp/db.pid; echo $$ > /tmp/db.pid", WIPE),
        ("cat /tmp/db.lock; (echo ' '$$ $(hostname); date) > /tmp/db.lock", WIPE),
        ("mkdir -p .cache/uv; cat .cache/uv/index; echo 1 >> .cache/uv/index", WIPE),
        ("cat /run/rows; echo row >> /run/rows", WIPE),
        ("echo row >> $1/rows; cat $1/rows", WIPE),
    ];
    for (commands, faults) in sample(3, cases) {
        let output = output_of("virtual", commands, faults);
        assert!(output.starts_with("exit code: 0"), "{commands}\n{faults}{output}");
    }
}

#[needs(ptrace)]
#[test]
fn a_server_that_moves_old_files_into_its_data_directory_gets_a_warning() {
    let cases = [
        ("ln rows $1/rows; echo row >> rows", "rows"),
        ("mv rows-$(hostname) $1/rows; echo row >> rows-$(hostname)", "rows-s1"),
        ("mv $(hostname) $1/db; mkdir $(hostname); echo row > $(hostname)/rows", "s1/rows"),
    ];
    for (commands, file) in sample(2, cases) {
        let output = output_of("virtual", commands, WIPE);
        let warning = format!("s1 moved or linked {file} into {{data}}");
        assert!(output.starts_with("exit code: 1") && output.contains(&warning), "{commands}\n{output}");
    }
}

/// The kinds of nodes without a supervisor: the value of `--time`, the options of `run`, and what the server ends with.
type Unsupervised = [&'static str; 3];
/// The node protocol allows no unreported files in the data directory.
const LOCKSTEP: Unsupervised =
    ["virtual", "", concat!("rm -f $D/version $D/link $D/rows; exec '", env!("CARGO_BIN_EXE_server"), "'")];
const SHIM: Unsupervised = ["shims", "", "exec python3 idle.py errors"];
const PIPED_IN_REAL_TIME: Unsupervised = ["wall", "", "exec python3 idle.py errors"];
const SOCKETS_IN_REAL_TIME: Unsupervised = ["wall", "network=ip ready=started", "echo started; exec sleep 1000"];

const SHARED_STORE: &str = "cat rows; echo row >> rows";
/// Shell commands, faults, and the file that the warning names. `$OTHER` is a directory in the host's `/tmp`.
const WITHOUT_SUPERVISOR: [(&str, &str, Option<&str>); 21] = [
    (SHARED_STORE, WIPE, Some("s1 read rows")),
    ("cat $OTHER/rows; echo row >> $OTHER/rows", WIPE, Some("/rows")),
    ("echo row >> input; cat input", WIPE, Some("s1 read input")),
    ("mv rows old; cat old; echo row > rows", WIPE, Some("s1 read old")),
    ("ln -s $PWD/rows $D/link; cat $D/link; echo row >> $D/link", WIPE, Some("s1 read rows")),
    ("cat $D/../rows; echo row >> $D/../rows", WIPE, Some("/s1/rows")),
    ("echo row 1<> wal.log", WIPE, Some("s1 read wal.log")),
    ("mv rows $D/rows; cat $D/rows; echo row >> rows", WIPE, Some("rows")),
    ("echo row >> rows; ln rows $D/rows || cp rows $D/rows; cat $D/rows", WIPE, Some("rows")),
    ("cat rows.lock; echo row >> rows.lock", WIPE, Some("s1 read rows.lock")),
    ("test -e rows; ls; echo row >> rows", WIPE, None),
    ("mkdir -p .cache/uv; cat .cache/uv/index; echo 1 >> .cache/uv/index", WIPE, None),
    ("ln input $D/rows; cat $D/rows", WIPE, None),
    (SHARED_STORE, "kill s1\nrestart s1\n", None),
    ("cat input /etc/hosts /etc/resolv.conf /proc/self/status", WIPE, None),
    ("echo line >> server.log", WIPE, None),
    ("echo row > rows; cat rows", WIPE, None),
    ("rm -f rows; echo row >> rows; cat rows", WIPE, None),
    ("truncate -s0 rows; echo row >> rows; cat rows", WIPE, None),
    ("cat db.pid; echo $$ > db.pid", WIPE, None),
    ("echo row >> $D/rows; cat $D/rows", WIPE, None),
];

fn unsupervised_output(master: fn(&Project) -> Command, node: Unsupervised, commands: &str, faults: &str) -> String {
    let [time, options, server] = node;
    let project = Project::new();
    let other = tempfile::tempdir_in("/tmp").unwrap();
    project.write("input", "from before the run\n");
    project.write("idle.py", include_str!("../trust/programs/idle.py"));
    let start = format!("OTHER={}; D=$SPLITBRAIN_DATA; echo 1 > $D/version", other.path().display());
    project.write("server.sh", format!("{start}; ({commands}) > /dev/null 2>&1; {server}\n"));
    let script = format!("run \"sh server.sh\" {options}\ncluster servers=1\n{faults}");
    golden(&Run::begin(master(&project).args(["--time", time, "--deny-warnings"]), script).end())
}

fn plain_master(project: &Project) -> Command {
    master_in(project.path())
}

fn assert_warns_only_of_old_data(node: Unsupervised) {
    for (commands, faults, file) in sample(4, WITHOUT_SUPERVISOR) {
        let output = unsupervised_output(plain_master, node, commands, faults);
        let is_right = match file {
            Some(file) => output.starts_with("exit code: 1") && output.contains(&format!("{file}, which was written")),
            None => output.starts_with("exit code: 0"),
        };
        assert!(is_right, "{node:?}: {commands}\n{faults}{output}");
    }
}

#[needs(namespaces, perl)]
#[test]
fn a_lockstep_server_that_reads_its_old_data_gets_a_warning() {
    assert_warns_only_of_old_data(LOCKSTEP);
}

#[needs(namespaces, perl, python3)]
#[test]
#[ignore = "slow"]
fn an_unsupervised_maelstrom_server_that_reads_its_old_data_gets_a_warning() {
    assert_warns_only_of_old_data(SHIM);
    assert_warns_only_of_old_data(PIPED_IN_REAL_TIME);
}

#[needs(namespaces, perl, tun)]
#[test]
fn a_socket_server_in_real_time_that_reads_its_old_data_gets_a_warning() {
    assert_warns_only_of_old_data(SOCKETS_IN_REAL_TIME);
}

#[needs(namespaces, tun)]
#[test]
fn in_real_time_commands_and_the_private_tmp_are_watched() {
    let output_after = |command: &str| {
        let faults = format!("{WIPE}exec s1 \"{command}\"\n");
        unsupervised_output(plain_master, SOCKETS_IN_REAL_TIME, "echo row >> /tmp/rows", &faults)
    };
    let output = output_after("cat /tmp/rows");
    assert!(output.starts_with("exit code: 5") && output.contains("s1 read /tmp/rows"), "{output}");
    let output = output_after("cat input");
    assert!(output.starts_with("exit code: 0"), "{output}");
}

#[needs(namespaces, tun)]
#[test]
fn an_archive_can_be_restored_on_a_stopped_node_after_each_wipe() {
    let faults = "stop s1\ndisk s1 wipe\nexec s1 \"cp /tmp/archive {data}\"\nrestart s1\n".repeat(2);
    let output = unsupervised_output(plain_master, SOCKETS_IN_REAL_TIME, "echo row >> /tmp/archive", &faults);
    assert!(output.starts_with("exit code: 0"), "{output}");
}

#[needs(cc, ptrace, namespaces, tun)]
#[test]
fn a_host_that_cannot_watch_a_wiped_server_says_so() {
    let without_listener = |project: &Project| master_on("no-listener", project.path());
    let outputs = [
        unsupervised_output(without_listener, LOCKSTEP, SHARED_STORE, WIPE),
        unsupervised_output(without_listener, SOCKETS_IN_REAL_TIME, SHARED_STORE, WIPE),
        unsupervised_output(|project| master_on("posix", project.path()), LOCKSTEP, SHARED_STORE, WIPE),
    ];
    for output in outputs {
        assert!(
            output.starts_with("exit code: 1") && output.contains("does not show which files s1 opens"),
            "{output}"
        );
    }
}

#[needs(namespaces, tun)]
#[test]
fn a_change_after_the_wipe_does_not_hide_an_earlier_one() {
    let faults = "stop s1\ndisk s1 wipe\nexec s1 \"sh -c 'echo later >> input'\"\nrestart s1\n";
    let output = unsupervised_output(plain_master, SOCKETS_IN_REAL_TIME, "cat input; echo row >> input", faults);
    assert!(output.starts_with("exit code: 5") && output.contains("s1 read input"), "{output}");
}

#[needs(namespaces, no_seccomp, perl)]
#[test]
fn io_uring_causes_a_warning_unless_nodejs_asks_for_it() {
    let setup = "-e 'syscall 425, 1, $parameters = pack q(x120)'";
    let output = unsupervised_output(plain_master, LOCKSTEP, &format!("perl {setup}"), WIPE);
    assert!(output.starts_with("exit code: 1") && output.contains("`io_uring` hides which files s1"), "{output}");
    let as_nodejs = format!("cp $(command -v perl) $D/node; $D/node {setup}; rm $D/node");
    let output = unsupervised_output(plain_master, LOCKSTEP, &as_nodejs, WIPE);
    assert!(output.starts_with("exit code: 0"), "{output}");
}

#[needs(namespaces, tun)]
#[test]
fn background_jobs_do_not_hide_files_from_a_watched_shell() {
    let checks = "for j in 1 2 3 4 5; do test -f inpu? || echo missing >> $D/errors; done";
    let commands = format!("for i in $(seq 100); do sleep 0.002 & {checks}; done; wait");
    let faults = format!("{WIPE}exec s1 \"test ! -e {{data}}/errors\"\n");
    let output = unsupervised_output(plain_master, SOCKETS_IN_REAL_TIME, &commands, &faults);
    assert!(output.starts_with("exit code: 0"), "{output}");
}
