//! How the runner ends before its time, and what it leaves: nothing.

use std::fs;

use test_series::one_of;

use crate::support::project::{Project, quoted};
use crate::support::waiting::wait_until;

/// Returns a project whose script joins server 0, waits for the file `go`, and then does the rest.
pub fn waiting_project(rest: impl std::fmt::Display) -> Project {
    let folder = Project::new();

    folder.write(
        "scripts/waits.txt",
        format!("run \"sh {}\" share=.\njoinServer 0\n{rest}", quoted(folder.join("waits.sh"))),
    );
    let server = quoted(env!("CARGO_BIN_EXE_server"));
    folder.write(
        "waits.sh",
        format!(": > started\nuntil [ -e go ]; do sleep 0.01; done\nexec {server} --protocol gossip\n"),
    );
    folder
}

pub fn until_started(project: &Project) {
    wait_until("the server is started", || project.has("started"));
}

/// Waits until nothing is left of a runner that was killed.
pub fn until_cleared(project: &Project) {
    wait_until("no process and no file is left", || processes(project).is_empty() && !project.has_temporary());
}

/// The processes in whose command line the folder stands.
fn processes(project: &Project) -> Vec<String> {
    let mark = project.path().display().to_string();
    let processes = fs::read_dir("/proc").unwrap().filter_map(|entry| {
        let words = fs::read(entry.ok()?.path().join("cmdline")).ok()?;
        Some(String::from_utf8_lossy(&words).replace('\0', " "))
    });
    processes.filter(|words| words.contains(&mark)).collect()
}

#[test]
fn an_interrupted_runner_leaves_no_process_and_no_file() {
    let signals = ["INT", "TERM", "HUP"];
    for signal in signals.into_iter().step_by(one_of(3)) {
        let folder = waiting_project("");
        folder.write("scripts/a.txt", "joinServer 0\n");
        let runner = folder.test_command(&["--accept", "-j", "1"]).spawn().unwrap();
        until_started(&folder);
        assert!(!processes(&folder,).is_empty());
        crate::support::binary::kill(runner.id().cast_signed(), signal);
        let output = folder.output_of(&runner.wait_with_output().unwrap());
        assert_eq!(output.code, 130, "{output:?}");
        assert!(
            output.out.contains("2 scripts: 1 accepted, 1 did not finish because the suite was interrupted"),
            "{}",
            output.out
        );
        assert_eq!(processes(&folder,), [""; 0]);
        assert!(!folder.has("snapshots/waits"));
    }
}

#[test]
fn every_report_of_an_interrupted_suite_names_the_unfinished_cases() {
    for format in ["github", "json"] {
        let folder = waiting_project("");
        folder.write("scripts/z.txt", "joinServer 0\n");
        let reports = ["--junit", "junit.xml", "--summary", "summary.md", "--html", "html"];
        let runner = folder.test_command(&[&["-j", "1", "--format", format], &reports[..]].concat()).spawn().unwrap();
        until_started(&folder);
        crate::support::binary::kill(runner.id().cast_signed(), "TERM");
        let out = folder.output_of(&runner.wait_with_output().unwrap()).out;
        let expected = match format {
            "json" => {
                r#""unfinished":[{"script":"scripts/waits.txt","name":"waits","running":true},{"script":"scripts/z"#
            }
            _ => "did not finish:\n  scripts/waits.txt (was running)\n  scripts/z.txt\n",
        };
        assert!(
            out.contains(expected) && (format == "json" || out.contains("::error title=did not finish::")),
            "{out}"
        );
        assert!(folder.read("junit.xml").contains(r#"tests="2" skipped="0" failures="0" errors="2""#));
        assert!(folder.read("summary.md").contains("scripts/waits.txt (was running)\nscripts/z.txt"));
        assert!(folder.read("html/index.html").contains("was running"));
    }
}

#[test]
fn a_killed_runner_leaves_no_process_and_no_file() {
    let folder = waiting_project("");
    let mut runner = folder.test_command(&["-j", "1"]).spawn().unwrap();
    until_started(&folder);
    runner.kill().unwrap();
    runner.wait().unwrap();
    until_cleared(&folder);
}

#[test]
fn a_closed_standard_output_ends_the_runner() {
    let folder = waiting_project("");
    folder.write("scripts/a.txt", "joinServer 0\n");
    let mut runner = folder.test_command(&["-j", "2"]).spawn().unwrap();
    drop(runner.stdout.take());
    let output = folder.output_of(&runner.wait_with_output().unwrap());
    assert_eq!(output.code, 4, "{output:?}");
    assert_eq!(output.err, "", "a reader that leaves needs no message");
    assert_eq!(processes(&folder,), [""; 0]);
}

/// Pipes hold 64 KiB: what nobody reads would stop a run.
#[test]
#[ignore = "slow"]
fn large_output_on_both_streams_does_not_deadlock() {
    let folder = Project::new();
    let many: String = (0..3_000).map(|number| format!("put 9 key{number} {}\n", "x".repeat(100))).collect();
    // Each of these lines is a mistake, and each of those a line of the transcript.
    folder.write("scripts/mistakes.txt", &many);
    folder.write("scripts/long.txt", format!("joinServer 0\njoinClient 9 0\n{many}"));
    let output = folder.test(&["--accept"]);
    assert_eq!(output.code, 2);
    assert!(output.out.contains("accepted  long "), "{}", output.out);
    assert!(folder.read("snapshots/long/transcript.txt").len() > 300_000);
    assert!(output.out.lines().count() < 200, "what is shown is bounded");
}
