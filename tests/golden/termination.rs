//! How the runner ends before its time, and what it leaves: nothing.

use std::fs;

use crate::support::project::{Project, quoted};
use crate::support::waiting::wait_until;

/// A script whose server starts when it is told to, and a folder with nothing else.
pub struct WaitingScript {
    pub folder: Project,
}

impl WaitingScript {
    /// Joins server 0, waits, and then does the rest.
    pub fn new(rest: impl std::fmt::Display) -> Self {
        let folder = Project::new();

        folder.write(
            "scripts/waits.txt",
            format!("run \"sh {}\"\njoinServer 0\n{rest}", quoted(folder.join("waits.sh"))),
        );
        let server = quoted(env!("CARGO_BIN_EXE_server"));
        folder.write(
            "waits.sh",
            format!(": > started\nuntil [ -e go ]; do sleep 0.01; done\nexec {server} --protocol gossip\n"),
        );
        Self { folder }
    }

    pub fn until_started(&self) {
        wait_until("the server is started", || self.folder.has("started"));
    }

    #[cfg(target_os = "linux")]
    pub fn go_on(&self) {
        self.folder.write("go", "");
    }

    /// Waits until nothing is left of a runner that was killed.
    pub fn until_cleared(&self) {
        wait_until("no process and no file is left", || self.processes().is_empty() && !self.folder.has_temporary());
    }

    /// The processes in whose command line the folder stands.
    fn processes(&self) -> Vec<String> {
        let mark = self.folder.path().display().to_string();
        let processes = fs::read_dir("/proc").unwrap().filter_map(|entry| {
            let words = fs::read(entry.ok()?.path().join("cmdline")).ok()?;
            Some(String::from_utf8_lossy(&words).replace('\0', " "))
        });
        processes.filter(|words| words.contains(&mark)).collect()
    }
}

#[test]
fn an_interrupted_runner_leaves_no_process_and_no_file() {
    for signal in ["INT", "TERM", "HUP"] {
        let waiting = WaitingScript::new("");
        waiting.folder.write("scripts/a.txt", "joinServer 0\n");
        let runner = waiting.folder.test_command(&["--accept", "-j", "1"]).spawn().unwrap();
        waiting.until_started();
        assert!(!waiting.processes().is_empty());
        crate::support::binary::kill(runner.id().cast_signed(), signal);
        let output = waiting.folder.output_of(&runner.wait_with_output().unwrap());
        assert_eq!(output.code, 130, "{output:?}");
        assert!(
            output.out.contains("2 scripts: 1 accepted, 1 did not finish because the suite was interrupted"),
            "{}",
            output.out
        );
        assert_eq!(waiting.processes(), [""; 0]);
        assert!(!waiting.folder.has("snapshots/waits"));
    }
}

#[test]
fn a_killed_runner_leaves_no_process_and_no_file() {
    let waiting = WaitingScript::new("");
    let mut runner = waiting.folder.test_command(&["-j", "1"]).spawn().unwrap();
    waiting.until_started();
    runner.kill().unwrap();
    runner.wait().unwrap();
    waiting.until_cleared();
}

#[test]
fn a_closed_standard_output_ends_the_runner() {
    let waiting = WaitingScript::new("");
    waiting.folder.write("scripts/a.txt", "joinServer 0\n");
    let mut runner = waiting.folder.test_command(&["-j", "2"]).spawn().unwrap();
    drop(runner.stdout.take());
    let output = waiting.folder.output_of(&runner.wait_with_output().unwrap());
    assert_eq!(output.code, 4, "{output:?}");
    assert_eq!(output.err, "", "a reader that leaves needs no message");
    assert_eq!(waiting.processes(), [""; 0]);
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
