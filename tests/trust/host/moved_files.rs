//! A file that a node moves into a private directory is saved, with a warning.

use std::fs;
use std::path::Path;

use test_needs::needs;

use super::{Outcome, Workspace};

fn run(time: &str, commands: &str) -> (Workspace, Outcome) {
    let script = format!("run \"sleep 60\" network=ip\ncluster servers=1\n{commands}\n");
    let workspace = Workspace::with(&[("ada/notes", "only copy\n"), ("script.txt", &script)]);
    let outcome = workspace.master(&["--time", time, "script.txt"]);
    assert_eq!(outcome.code, Some(0), "{}", outcome.text);
    (workspace, outcome)
}

#[needs(ptrace, namespaces, tun)]
#[test]
fn a_moved_file_is_saved() {
    for time in ["virtual", "wall"] {
        for (commands, saved, content) in [
            ("exec s1 \"mv ada/notes /tmp/moved-notes\"", "tmp/moved-notes", "only copy\n"),
            ("exec s1 \"mv ada /tmp/moved-ada\"\nkill s1\nrestart s1", "tmp/moved-ada/notes", "only copy\n"),
            ("exec s1 \"mv ada/notes /dev/shm\"\nkill s1\nrestart s1", "dev/shm/notes", "only copy\n"),
            ("exec s1 \"sh -c 'mv ada/notes /run; echo more >> /run/notes'\"", "run/notes", "only copy\nmore\n"),
        ] {
            let (_workspace, outcome) = run(time, commands);
            let (_, directory) =
                outcome.text.split_once("; saved in ").unwrap_or_else(|| panic!("{commands}: {outcome:?}"));
            assert!(outcome.text.starts_with("warning: s1 has moved"), "{}", outcome.text);
            assert_eq!(fs::read_to_string(Path::new(directory.trim()).join(saved)).unwrap(), content);
        }
    }
}

#[needs(ptrace, namespaces, tun)]
#[test]
fn own_files_copies_and_files_that_were_moved_back_bring_no_warning() {
    let commands = "exec s1 \"sh -c 'echo > /tmp/own-file; cp -p ada/notes /dev/shm; mv ada/notes /tmp/away'\"\n\
                    exec s1 \"mv /tmp/away ada/notes\"";
    for time in ["virtual", "wall"] {
        assert_eq!(run(time, commands).1.text, "");
    }
}
