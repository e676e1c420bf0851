//! The progress of a slow run, on a real terminal.

use std::fs;
use std::process::Command;

use test_needs::needs;

use crate::support::binary::path_with_programs;
use crate::support::project::Project;
use crate::support::pseudo_terminal::seen::Seen;

const ERASE: &str = "\r\u{1b}[K";
/// Its last command computes until the test creates the file `go`.
const SCRIPT: &str = "run \"sleep 1000\" network=ip\ncluster servers=2\nwait 1500ms\n\
                      exec s2 \"sh -c 'until [ -e go ]; do sleep 0.001; done; echo finished'\" within 100min\n";

/// Starts a line of the shell in which `master` is on the `PATH`.
fn start(terminal: &str, line: &str) -> (Seen, Project) {
    let directory = Project::new();
    directory.write("s.txt", SCRIPT);
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("stty cols 200 rows 24; {line}; echo THE-END")]).env("PATH", path_with_programs());
    (Seen::start(terminal, shell.current_dir(&directory).env("TMPDIR", directory.path())), directory)
}

fn release(directory: &Project) {
    directory.write("go", "");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn progress_is_erased_before_output_and_before_the_prompt() {
    let mut runs = ["master s.txt", "master -v s.txt", "master"].map(|line| start("xterm", line));
    for line in SCRIPT.lines() {
        runs[2].0.wait_for("> ");
        runs[2].0.press(&format!("{line}\r"));
        runs[2].0.wait_for("\n");
    }
    for (seen, directory) in &mut runs {
        seen.wait_for(&format!("{ERASE}running line 4, at "));
        seen.wait_for(" s, s2 is computing");
        release(directory);
        seen.wait_for("finished\r\n");
    }
    runs[2].0.wait_for("> ");
    runs[2].0.press("exit\r");
    for (seen, _) in &mut runs {
        seen.wait_for("THE-END");
        for update in seen.text.split(ERASE).filter(|part| part.starts_with("running line")) {
            assert!(update.ends_with(" s") || update.ends_with(" is computing"), "{update:?}");
        }
    }
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn no_progress_is_shown_where_it_could_not_be_erased() {
    let (mut redirected, files) = start("xterm", "master s.txt > file 2>&1");
    for (mut seen, directory) in [start("dumb", "master s.txt"), start("xterm", "master s.txt | cat")] {
        // The note is due after the progress.
        seen.wait_for("waiting for");
        release(&directory);
        seen.wait_for("THE-END");
        assert!(!seen.text.contains(ERASE), "{:?}", seen.text);
    }
    release(&files);
    redirected.wait_for("THE-END");
    assert_eq!(fs::read_to_string(files.path().join("file")).unwrap(), "finished\n");
}
