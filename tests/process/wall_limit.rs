//! Tests `--wall-limit`: a run that takes too long ends with exit code 5, whatever it is waiting for, and leaves
//! nothing behind.

use std::process::Stdio;

use test_series::one_of;

use crate::support::binary::{Run, golden, master_in};
use crate::support::project::{Project, quoted};
use crate::support::waiting::{wait_for, with_sufficient_limit};

/// A script that runs for much longer than the limit.
const LONG: &str = "cluster servers=3 clients=1 protocol=raft\nput c1 x 1\nwait 900000s\n";

/// Returns what `master` prints when it reaches a limit.
fn limited(seconds: &str, arguments: &[&str], script: &str) -> String {
    let output = Run::start(&[arguments, &["--wall-limit", seconds]].concat(), script).end();
    assert_eq!(output.status.code(), Some(5), "{}", golden(&output));
    golden(&output)
}

#[test]
fn long_run_stops_and_reports_its_position() {
    // A run in virtual time uses the CPU until its limit. `each_compared_run_has_its_own_limit` always has such runs.
    for options in [&["--time", "wall"][..], &[], &["--in-process"]].into_iter().step_by(one_of(3)) {
        let (seconds, output) = with_sufficient_limit("wait 900000s", |seconds| limited(seconds, options, LONG));
        let expected = format!(
            "error: the run reached its limit of {seconds} s of real time (--wall-limit); raise the limit, or use -v \
             to see what is slow\n  while executing standard input:3: wait 900000s\n"
        );
        assert!(output.contains(&expected), "{output}");
    }
}

#[test]
fn a_node_that_hangs_is_named() {
    let script = "run \"sh tests/nodes/mute.sh\"\njoinServer 0\n";
    let (_, output) = with_sufficient_limit("waiting for s0", |seconds| limited(seconds, &[], script));
    assert!(
        output.contains(
            "of real time (--wall-limit) while waiting for s0; if it waits in a loop, add a sleep there, or use \
             --step-limit to stop it sooner and see \
             its last input\n  while executing standard input:2: joinServer 0\n"
        ),
        "{output}"
    );
}

/// The limit applies to each run separately.
#[test]
fn each_compared_run_has_its_own_limit() {
    with_sufficient_limit("2 runs reached the last line", |seconds| {
        let output = limited(seconds, &["compare", "--protocols", "raft,multi-paxos"], LONG);
        format!("{} runs reached the last line:\n{output}", output.matches(":3: wait 900000s\n").count())
    });
}

#[test]
fn wall_limit_applies_to_replay() {
    let folder = Project::new();
    let at = |name: &str| folder.join(name).display().to_string();
    let server = format!("exec {} --protocol gossip\n", quoted(env!("CARGO_BIN_EXE_server")));
    std::fs::write(
        at("once.sh"),
        format!("if [ -e {0} ]; then exec sleep 100; fi\n: > {0}\n{server}", quoted(at("mark"))),
    )
    .expect("a file");
    let script = format!("run \"sh {}\" share=\"{}\"\njoinServer 0\n", quoted(at("once.sh")), quoted(folder.path()));
    let output = Run::start(&["--out", &at("record")], script).end();
    assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
    let printed = limited("1", &["replay", &at("record")], "");
    assert!(printed.contains("the run reached its limit of 1 s of real time"), "{printed}");
}

/// The master blocks on a full pipe, and so cannot check the limit itself.
#[test]
#[ignore = "slow"]
fn wall_limit_applies_when_stdout_is_blocked() {
    let folder = Project::new();
    let script = folder.join("long.txt");
    std::fs::write(&script, format!("joinServer 0\n{}", "printStore 0\nwait 1us\n".repeat(20_000))).expect("a file");
    let mut command = master_in(folder.path());
    command.args(["-v", "--in-process", "--wall-limit", "1"]).arg(&script).env("TMPDIR", folder.path());
    let mut master = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("master starts");
    let status = wait_for("master exits", || master.try_wait().expect("master is our child"));
    assert_eq!(status.code(), Some(5));
    assert_eq!(folder.path().read_dir().expect("our own folder").count(), 1, "its record goes with it");
}
