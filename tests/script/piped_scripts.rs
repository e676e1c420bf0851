//! Tests scripts that come through a pipe, which their writer may keep open.

use std::io::{Read as _, Write as _};
use std::process::{Command, Output, Stdio};

fn master() -> Command {
    let mut master = Command::new(env!("CARGO_BIN_EXE_master"));
    master.arg("--in-process");
    master.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    master
}

/// The writer of the script waits for the answers before it closes the pipe.
#[test]
fn exit_ends_a_script_before_the_pipe_is_closed() {
    for exit in ["exit", "quit", "  done # that is all", "exit()"] {
        let mut master = master().spawn().expect("master starts");
        let mut pipe = master.stdin.take().expect("a pipe");
        write!(pipe, "cluster servers=1 clients=1\nput c1 a 1\nget c1 a\n{exit}\n").expect("master reads");
        let mut printed = String::new();
        master.stdout.take().expect("a pipe").read_to_string(&mut printed).expect("text");
        assert_eq!(printed, "a:1\n", "{exit}");
        assert!(master.wait().expect("it ends").success());
        drop(pipe);
    }
}

/// A word or comment that only looks like `exit` does not end the script.
#[test]
fn exit_as_data_does_not_end_a_script() {
    let lines = "# exit\ncluster servers=1 clients=1\nput c1 exit 1\nc1: exit\nprintStore s1\n";
    let yaml = "steps:\n  - cluster: {servers: 1, clients: 1}\n  - put:\n    - c1\n    -\n      exit\n    - 1\n  - printStore: s1\n";
    for script in [lines, yaml] {
        let mut master = master().spawn().expect("master starts");
        master.stdin.take().expect("a pipe").write_all(script.as_bytes()).expect("master reads");
        let output = master.wait_with_output().expect("it ends");
        assert_eq!(String::from_utf8_lossy(&output.stdout), "exit:1\n", "{script}");
    }
}

/// Runs a script that has these bytes after its `exit`, from a pipe that stays open.
fn run_with_rest(rest: &[u8]) -> Output {
    let (reader, mut writer) = std::io::pipe().expect("a pipe");
    writer.write_all(&[b"cluster servers=1\nexit\n", rest].concat()).expect("the pipe has room");
    master().arg("--deny-warnings").stdin(reader).stderr(Stdio::piped()).output().expect("master runs")
}

#[test]
fn a_check_that_has_arrived_with_exit_is_a_warning() {
    // The comments exceed the buffer of the reader.
    for rest in ["verify all".to_owned(), "# comment\n".repeat(1_000) + "verify all\n"] {
        let output = run_with_rest(rest.as_bytes());
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(1) && errors.contains("`verify` never runs"), "{errors}");
    }
}

#[test]
fn other_data_after_exit_is_ignored() {
    for rest in [&b"notes\n"[..], b"\xff\n", b"\xc3", &[0; 100], b"param\nrepeat $x\n", b"---\nsteps:\n- kill: s1\n"] {
        let output = run_with_rest(rest);
        assert!(output.status.success(), "{rest:?}: {output:?}");
    }
}
