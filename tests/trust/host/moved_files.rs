//! A file that a node moves into a private directory or `{data}` is saved, with a warning.

use std::fs::{self, File, FileTimes};
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use test_needs::needs;

use super::{Outcome, master, open_project};
use crate::support::project::Project;
use crate::support::sampling::staggered;

fn prepared_project(commands: &str) -> Project {
    let script = format!("run \"sleep 60\" network=ip\ncluster servers=1\n{commands}\n");
    let project = open_project(&[("ada/notes", "only copy\n"), ("ada/old", "of 2000\n"), ("script.txt", &script)]);
    let start_of_virtual_time = UNIX_EPOCH + Duration::from_secs(946_684_800);
    let times = FileTimes::new().set_modified(start_of_virtual_time).set_accessed(start_of_virtual_time);
    File::open(project.join("ada/old")).unwrap().set_times(times).unwrap();
    project
}

fn run(time: &str, commands: &str) -> (Project, Outcome) {
    let project = prepared_project(commands);
    let outcome = master(&project, &["--time", time, "script.txt"]);
    assert_eq!(outcome.code, Some(0), "{}", outcome.text);
    (project, outcome)
}

fn saved_file(outcome: &Outcome, path: &str) -> String {
    let (_, rest) = outcome.text.split_once("; saved in ").unwrap_or_else(|| panic!("{path}: {outcome:?}"));
    fs::read_to_string(Path::new(rest.lines().next().unwrap()).join(path)).unwrap()
}

#[needs(ptrace, namespaces, tun)]
#[test]
fn a_moved_file_is_saved() {
    for (index, time) in ["virtual", "wall"].into_iter().enumerate() {
        let cases = [
            ("exec s1 \"mv ada/notes /tmp/moved-notes\"", "tmp/moved-notes", "only copy\n"),
            ("exec s1 \"mv ada /tmp/moved-ada\"\nkill s1\nrestart s1", "tmp/moved-ada/notes", "only copy\n"),
            ("exec s1 \"mv ada/notes /dev/shm\"\nkill s1\nrestart s1", "dev/shm/notes", "only copy\n"),
            ("exec s1 \"sh -c 'mv ada/notes /run; echo more >> /run/notes'\"", "run/notes", "only copy\nmore\n"),
            ("exec s1 \"mv ada/old /run\"", "run/old", "of 2000\n"),
            ("exec s1 \"mv ada/notes {data}/\"", "{data}/notes", "only copy\n"),
            ("exec s1 \"mv ada/notes {data}/\"\nkill s1\ndisk s1 wipe", "{data}/notes", "only copy\n"),
            (
                "exec s1 \"cp -p ada/notes /dev/shm\"\nkill s1\nrestart s1\nexec s1 \"mv ada/notes /dev/shm\"",
                "dev/shm/notes",
                "only copy\n",
            ),
        ];
        for (commands, saved, content) in staggered(cases, 8, 5 * index) {
            let (_project, outcome) = run(time, commands);
            assert!(outcome.text.starts_with("warning: s1 moved"), "{}", outcome.text);
            assert_eq!(saved_file(&outcome, saved), content);
        }
    }
}

#[needs(ptrace, namespaces, tun)]
#[test]
fn own_files_copies_and_files_that_were_moved_back_bring_no_warning() {
    let commands = "exec s1 \"sh -c 'echo > /tmp/own-file; cp -p ada/notes /dev/shm; cp -p /etc/passwd /run; cp -a ada \\\"{data}\\\"; mv ada/notes /tmp/away'\"\n\
                    exec s1 \"mv /tmp/away ada/notes\"";
    for time in ["virtual", "wall"] {
        assert_eq!(run(time, commands).1.text, "");
    }
}

#[needs(sed, ptrace)]
#[test]
fn a_moved_file_is_saved_before_a_tool_replaces_it() {
    for (index, way) in ["mv ada/notes {data}", "cp ada/notes {data}; rm ada/notes"].into_iter().enumerate() {
        let tools = [("sed -i s/only/a/ notes", "crash s1\nrestart s1"), ("tr o a < notes > new; rm notes", "")];
        for (tool, fault) in staggered(tools, 2, index) {
            let (_project, outcome) =
                run("virtual", &format!("exec s1 \"sh -c '{way}; cd {{data}}; {tool}'\"\n{fault}"));
            assert_eq!(outcome.text.matches("moved 1 file").count(), 1, "{way}; {tool}: {outcome:?}");
            assert_eq!(saved_file(&outcome, "{data}.removed/notes"), "only copy\n");
        }
    }
}

#[needs(sed, ptrace)]
#[test]
fn deleted_scratch_files_and_copies_bring_no_warning() {
    let commands = "exec s1 \"sh -c 'rm ada/old; cp -p ada/notes {data}; ln ada/notes {data}/link; cd {data}; \
                    echo scratch > own; sync; sed -i s/c/b/ *; rm *'\"\ncrash s1\nrestart s1\nexec s1 \"sh -c 'rm {data}/*'\"";
    let (_project, outcome) = run("virtual", commands);
    assert!(!outcome.text.contains("moved"), "{outcome:?}");
}

#[needs(ptrace)]
#[test]
fn a_file_from_outside_the_working_directory_is_saved() {
    let outside = open_project(&[("far away", "only copy\n")]);
    let (_project, outcome) = run("virtual", &format!("exec s1 \"mv '{}/far away' /run\"", outside.path().display()));
    assert_eq!(saved_file(&outcome, "run/far away"), "only copy\n");
}

#[needs(ptrace)]
#[test]
fn a_moved_file_fails_a_run_that_denies_warnings() {
    let cases = [("mv ada/notes /run", 1), ("mv ada/notes {data}", 1), ("cp ada/notes {data}", 0)];
    for (index, (command, code)) in staggered(cases.into_iter().enumerate(), 3, 1) {
        for arguments in staggered([&["script.txt"][..], &["test", "--scripts", "hw"]], 2, index) {
            let project = prepared_project(&format!("exec s1 \"{command}\"\nexpect exec s1 \"echo a\" == a"));
            fs::copy(project.join("script.txt"), project.join("hw/a.txt")).unwrap();
            let outcome = master(&project, &[arguments, &["--deny-warnings"]].concat());
            assert_eq!(outcome.code, Some(code), "{command}: {outcome:?}");
            assert_eq!(outcome.text.contains("files that s1 took away"), code == 1, "{command}: {outcome:?}");
        }
    }
}

#[needs(ptrace)]
#[test]
fn a_passing_test_names_the_saved_file() {
    let project = prepared_project("exec s1 \"mv ada/notes /run\"\nexpect exec s1 \"echo a\" == a");
    fs::copy(project.join("script.txt"), project.join("hw/a.txt")).unwrap();
    let outcome = master(&project, &["test", "--scripts", "hw"]);
    assert!(outcome.code == Some(0) && outcome.text.contains("notice: s1 moved 1 file"), "{outcome:?}");
    assert_eq!(saved_file(&outcome, "run/notes"), "only copy\n");
}
