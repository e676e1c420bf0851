//! Tests servers of users that store files. The master truncates these files after a crash, as it does for the included
//! servers.

use std::fs;
use std::path::Path;

use test_needs::needs;

use crate::support::binary::{Run, golden};
use crate::support::messages::assert_output;
use crate::support::project::quoted;

/// Returns what `master` prints for a script that has to pass.
fn passes(script: String) -> String {
    let output = Run::start(&["--transcript"], script).end();
    assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
    String::from_utf8(output.stdout).unwrap()
}

/// A correct server, written in shell, that stores its writes in a file.
const KEEPS: &str = "run \"sh tests/nodes/keeps.sh\"\n";

#[needs(grep)]
#[test]
fn shell_server_recovers_synced_data() {
    let script = "joinServer 0\njoinClient 2 0\nput 2 a 1\ncrash 0\nrestart 0\nprintStore 0\njoinClient 2 0\nput 2 b 2\n\
                  kill 0\nrestart 0\nprintStore 0\njoinClient 2 0\ncrash 0 after 1 output\nput 2 c 3\nrestart 0\n\
                  printStore 0\njoinClient 2 0\ncrash 0 after 2 outputs\nput 2 d 4\nrestart 0\nprintStore 0\n";
    assert_output!(passes(KEEPS.to_owned() + script));
}

#[needs(grep)]
#[test]
fn shell_server_truncates_torn_writes_and_loses_falsely_synced_data() {
    let script = "joinServer 0\njoinClient 2 0\nput 2 a 1\ndisk 0 torn\ncrash 0 after 1 output\nput 2 torn 2\nrestart 0\n\
                  printStore 0\njoinClient 2 0\nput 2 b 2\ncrash 0\nrestart 0\nprintStore 0\ndisk 0 lie\njoinClient 2 0\n\
                  put 2 lost 3\ncrash 0\ndisk 0 heal\nrestart 0\nprintStore 0\nkill 0\ndisk 0 wipe\nrestart 0\n\
                  printStore 0\njoinClient 2 0\nput 2 anew 4\nprintStore 0\n";
    assert_output!(passes(KEEPS.to_owned() + script));
}

#[needs(grep)]
#[test]
fn slow_disk_delays_shell_server_responses() {
    let script = "joinServer 0\njoinClient 2 0\ndisk 0 slow 50ms\nput 2 a 1\ndisk 0 heal\nput 2 b 2\nprintStore 0\n";
    assert_output!(passes(KEEPS.to_owned() + script));
}

/// A script has the same effects on an included server, and on the same server run as a user's program.
#[test]
#[ignore = "slow"]
fn external_server_with_a_disk_matches_the_built_in_one() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/process");
    let run = format!(
        "run \"sh -c 'exec \\\"$0\\\" --data \\\"$SPLITBRAIN_DATA\\\"' {}\"\n",
        quoted(env!("CARGO_BIN_EXE_server"))
    );
    // The line `run` is only in one transcript, and shifts the numbers of later lines by one.
    let run_line = |transcript: &str| {
        let lines = transcript.lines().filter(|line| !line.contains(" run \""));
        let without_number = |line: &str| line.split(" (line ").next().unwrap_or_default().to_owned();
        lines.map(without_number).collect::<Vec<_>>().join("\n")
    };
    let mut scripts = 0;
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let script = fs::read_to_string(&path).unwrap();
        let (built_in, foreign) = (passes(script.clone()), passes(run.clone() + &script));
        assert_eq!(run_line(&built_in), run_line(&foreign), "{}", path.display());
        scripts += 1;
    }
    assert!(scripts > 10);
}
