//! `verify all` on servers with sockets: its probes, its reads at every server, and what it prints.

use test_needs::needs;

use super::{FILE_STORE, assert_says, file_store, run};
use crate::support::project::Project;

/// Runs `lines`, which semicolons separate, on the file store. `prelude` comes first in each of its operations.
fn run_with(agreement: &str, prelude: &str, lines: &str) -> String {
    let project = file_store();
    project.write("kv.sh", format!("{prelude}\n{}", project.read("kv.sh")));
    let system = FILE_STORE.replace(" network", &format!(" agreement {agreement} timeout=500ms network"));
    run(&project, &format!("{system}\n{}\n", lines.replace("; ", "\n")))
}

const ONE_SERVER: &str = "cluster servers=1 clients=1; must put c1 x 1";

#[needs(ptrace)]
#[test]
fn no_check_holds_that_the_procedure_finds_violated() {
    for agreement in ["eventual", "consensus"] {
        let output = run_with(agreement, "exit 0", &format!("{ONE_SERVER}; verify all"));
        assert_says(&output, 1, "found a violation");
        assert!(!output.contains("holds"), "{output}");
    }
}

#[needs(ptrace)]
#[test]
fn pending_probes_excuse_nothing() {
    let drops_writes = "case $3 in *c2) sleep 0.1 ;; esac; exit 0";
    let output = run_with("consensus", drops_writes, "cluster servers=1 clients=2; must put c1 x 1; verify all");
    assert_says(&output, 1, "the `progress` check found a violation");
}

#[needs(ptrace)]
#[test]
fn a_store_that_serves_no_read_does_not_pass() {
    let fails_reads = "test $2 != get || { echo index not loaded >&2; exit 1; }";
    for (agreement, code) in [("consensus", 1), ("eventual", 5)] {
        let output = run_with(agreement, fails_reads, &format!("{ONE_SERVER}; verify all"));
        assert_says(&output, code, "index not loaded");
        assert!(!output.contains("all: holds"), "{output}");
    }
}

#[needs(ptrace)]
#[test]
fn probe_keys_are_plain_and_avoid_those_of_the_script() {
    let takes_plain_keys = "case $3 in *[!a-z0-9]*) exit 1 ;; esac";
    let lines = format!("{ONE_SERVER}; verify all; get c1 verifyc1; exec s1 \"ls {{data}}\"");
    assert_says(&run_with("consensus", takes_plain_keys, &lines), 0, "verifyc1:ERR_KEY\nverifyxc1\nx\n");
}

#[needs(ptrace)]
#[test]
fn every_server_that_serves_is_read() {
    let lines = "cluster servers=3 clients=1; must put c1 x 1; verify all";
    for sequel in ["", "; kill s2,s3"] {
        assert_says(&run_with("consensus", "", &format!("{lines}{sequel}")), 1, "on s2, key `x` has no value");
    }
    let only_first_serves = "test $(hostname) = s1 || { echo not the leader >&2; exit 1; }";
    assert_says(&run_with("consensus", only_first_serves, lines), 0, "no read was served by s2, s3");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn only_a_dump_with_all_writes_limits_the_reads_to_a_sample() {
    let dump = "store=\"sh kv.sh {data} dump\"";
    let run_hiding = |key: &str, option: &str, prelude: &str| {
        let project = file_store();
        project
            .write("kv.sh", format!("test \"$2 $3\" != 'get {key}' || exit 0\n{prelude}\n{}", project.read("kv.sh")));
        let writes: Vec<_> = (10..41).map(|number| format!("must put c1 k{number} 1\n")).collect();
        let system = format!("{FILE_STORE} agreement eventual timeout=500ms {option}");
        run(&project, &format!("{system}\ncluster servers=1 clients=1\n{}verify all\n", writes.concat()))
    };
    // The sample has every second key.
    assert_says(&run_hiding("k11", dump, ""), 0, "all: holds");
    assert_says(&run_hiding("k40", dump, ""), 1, "key `k40` has no value");
    assert_says(&run_hiding("k11", "", ""), 1, "key `k11` has no value");
    let omits_key = "test $2 != dump || rm -f $1/k11";
    assert_says(&run_hiding("k11", dump, omits_key), 1, "key `k11` has no value");
}

#[needs(ptrace)]
#[test]
fn reading_back_leaves_clients_and_later_counts_alone() {
    let only_second_serves = "test $(hostname) = s2 || exit 1";
    let lines = "cluster servers=2 clients=1; must put c1 x 1; verify all; verify linearizable";
    assert_says(&run_with("consensus", only_second_serves, lines), 0, "linearizable: holds: 3 operations");
    let lines = "cluster servers=2 clients=2; put c1 x 1; put c2 x 1; verify all; put c1 y 1; exec s1 \"ls {data}\"";
    assert_says(&run_with("eventual", "", lines), 0, "x\ny\n");
}

#[needs(ptrace)]
#[test]
fn faults_end_only_in_the_last_line() {
    let lines = "cluster servers=2 clients=1; must put c1 x 1; kill s2; verify all";
    assert_says(&run_with("eventual", "", lines), 1, "on s1, and no value on s2");
    assert_says(&run_with("eventual", "", &format!("{lines}; exit")), 1, "on s1, and no value on s2");
    let lines = format!("{lines}; expect not alive s2");
    assert_says(&run_with("eventual", "", &lines), 0, "only at s1, as far as they could get there, because s2 is not");
    assert_says(&run_with("eventual", "exit 0", &lines), 5, "on s1, key `x` has no value");
    let lines = format!("{ONE_SERVER}; isolate c1; verify all; heal");
    assert_says(&run_with("eventual", "", &lines), 5, "not read back, because no idle client reaches a server");
}

#[needs(ptrace)]
#[test]
fn servers_that_all_exit_at_their_start_end_the_run() {
    let system = FILE_STORE.replace("sleep infinity", "sh server.sh");
    let project = Project::with_files(&[("server.sh", "echo cannot open peers.conf >&2; exit 1")]);
    let output = run(&project, &format!("{system}\ncluster servers=2 clients=1\nmust put c1 x 1\n"));
    assert_says(&output, 1, "cannot open peers.conf");
    assert_says(&output, 1, "s.txt:3: skipping the rest of the script (all servers have exited at their start)");
    assert!(!output.contains("must put"), "{output}");
}
