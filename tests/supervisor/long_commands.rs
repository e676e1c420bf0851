//! A command that runs long or prints much does not hide its output, and `go test` does not repeat an old result.

use std::fs;

use test_needs::needs;

use super::setup::{IDLE_SERVER, output_of};
use crate::support::binary::{Run, golden, kill, launcher_in};
use crate::support::project::Project;

#[needs(ptrace)]
#[test]
fn a_failure_shows_the_real_tail_and_a_file_that_outlasts_a_restart() {
    let project = Project::new();
    let script =
        format!("{IDLE_SERVER}exec s1 \"sh -c 'seq -f %099g 20000; echo FAILED; exit 1'\"\nkill s1\nrestart s1\n");
    let errors = String::from_utf8(project.run(&["--out", "record"], script).stderr).unwrap();
    assert!(errors.contains("last output: FAILED") && errors.contains("020000\n  | FAILED\n"), "{errors}");
    let file = errors.lines().find_map(|line| line.strip_prefix("output: cat ")).expect(&errors);
    assert_eq!(fs::metadata(project.join(file)).unwrap().len(), 2_000_007);
}

#[needs(ptrace)]
#[test]
fn a_test_prints_as_it_runs_and_an_interrupt_shows_what_other_commands_have_printed() {
    let project = Project::with_files(&[("test", "printf 'a\\tb\\n'; while sleep 0.01; do :; done")]);
    let script = format!(
        "{IDLE_SERVER}async a = exec s1 \"sh -c 'printf hangs; sleep infinity'\" within 600min\n\
         drive s1 \"sh test\" within 600min\n"
    );
    let mut command = launcher_in("sh", project.path());
    command.args(["-c", "exec \"$0\" --out record >&2", env!("CARGO_BIN_EXE_master")]);
    let mut run = Run::begin(&mut command, script);
    run.skip_stderr_until("a       b");
    kill(run.process(), "INT");
    let output = golden(&run.end());
    assert!(output.contains("ends with:\n  | hangs\n"), "{output}");
}

#[needs(ptrace)]
#[test]
fn a_cached_result_is_undecided() {
    let project = Project::with_files(&[("result", "ok  \tpackage\t(cached)\n")]);
    let output = project.run(&[], format!("{IDLE_SERVER}exec s1 \"cat result\"\n"));
    assert_eq!(output.status.code(), Some(5), "{output:?}");
}

#[needs(ptrace, "/usr/bin/go")]
#[test]
#[ignore = "slow: compiles Go"]
fn go_test_runs_again_behind_a_wrapper_that_hides_its_output() {
    // Go's cache does not depend on the hostname, as it does not on the state of a server.
    let test = r#"package t
        import ("os"; "testing")
        func TestHost(t *testing.T) { if name, _ := os.Hostname(); name != "s1" { t.Fail() } }"#;
    let wrapper = "GOFLAGS=-vet=off GOCACHE=$PWD/cache /usr/bin/go test ./... >/dev/null";
    let project = Project::with_files(&[("go.mod", "module t\n"), ("host_test.go", test), ("wrapper", wrapper)]);
    let cluster = IDLE_SERVER.replace("servers=1", "servers=2");
    let script = format!("{cluster}exec s1 \"sh wrapper\" within 5min\n! exec s2 \"sh wrapper\" within 5min\n");
    assert_eq!(output_of(project.path(), &script), "");
}
