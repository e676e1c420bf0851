//! `SPLITBRAIN_LOG` shows what all layers do, and changes nothing else.

use std::fs;

use test_needs::needs;

use super::{GRADE, MASTER, Outcome, master, open_project};
use crate::support::project::Project;

/// Prints what a program could learn about the log.
const PROBE: &str = "env; ls /proc/self/fd; grep stack /proc/self/maps";
const SERVER: &str = "sh probe.sh; echo saved > $SPLITBRAIN_DATA/file; sync; sleep 0.1; sleep 100";
const SCRIPT: &str = "run \"sh server.sh\" network=ip\ncluster servers=1\nwait 1s\nexec s1 \"sh probe.sh\"\n\
                      crash s1\nrestart s1\nexpect exec s1 \"echo up\" contains up\n";

fn prepared_project() -> Project {
    open_project(&[
        ("probe.sh", PROBE),
        ("server.sh", SERVER),
        ("ada/probe.sh", PROBE),
        ("ada/server.sh", SERVER),
        ("hw/a.txt", SCRIPT),
    ])
}

/// Runs `master` with the full log on standard error. Returns the rest of its output, and the log.
fn logged(project: &Project, arguments: &[&str]) -> (Outcome, String) {
    let outcome = Outcome::of(project.master(arguments).env("SPLITBRAIN_LOG", "trace"));
    let is_logged = |line: &&str| ["TRACE ", "DEBUG ", "INFO ", "WARN "].iter().any(|level| line.starts_with(level));
    let (log, text): (String, String) = outcome.text.split_inclusive('\n').partition(is_logged);
    for layer in [" master::", " process::", " supervisor::"] {
        assert!(log.contains(layer), "{arguments:?} logs nothing of{layer}\n{text}");
    }
    (Outcome { text, ..outcome }, log)
}

#[needs(grep, diff, ptrace, fixed_addresses)]
#[test]
fn the_log_changes_neither_the_trace_nor_the_record() {
    let project = prepared_project();
    let arguments = ["hw/a.txt", "--trace-hash", "--out", "record"];
    let off = master(&project, &arguments);
    assert!(off.code == Some(0) && off.text.contains("[stack]"), "{off:?}");
    fs::rename(project.join("record"), project.join("off")).unwrap();
    let (on, log) = logged(&project, &arguments);
    assert_eq!((on.code, on.text), (off.code, off.text));
    // The journal of file times has inodes of the host.
    let difference = Outcome::of(project.command("diff").args(["-r", "-x", "file-times", "off", "record"]));
    assert_eq!(difference.code, Some(0), "{difference:?}");
    for part in ["line 3: wait 1s", "s1 has pid", "s1 <- {", "s1 t=0.1", "waits for Sleep"] {
        assert!(log.contains(part), "the log lacks `{part}`");
    }
}

#[needs(grep, ptrace, namespaces)]
#[test]
#[ignore = "slow"]
fn commands_with_many_runs_log_them_and_keep_their_verdicts() {
    let project = prepared_project();
    let test = ["test", "--scripts", "hw", "--snapshots", "golden"];
    let accepted = Outcome::of(project.command(MASTER).args(test).arg("--accept"));
    assert_eq!(accepted.code, Some(0), "{accepted:?}");
    for arguments in [&test[..], &GRADE, &["explore", "--script", "hw/a.txt", "--seeds", "1"], &["crashes", "hw/a.txt"]]
    {
        let off = master(&project, arguments);
        // `grade` does not overwrite results.
        let _ = fs::remove_dir_all(project.join("out"));
        let (on, _) = logged(&project, arguments);
        // Reports differ in their durations.
        let words = |text: &str| text.replace(|character: char| !character.is_alphabetic(), "");
        let first_line = |outcome: &Outcome| outcome.text.lines().next().map(words);
        assert_eq!((on.code, first_line(&on)), (off.code, first_line(&off)), "{arguments:?}");
    }
}

#[test]
fn a_file_gets_only_the_selected_modules() {
    let project = open_project(&[("a.txt", "cluster servers=1\n")]);
    let variables = [("SPLITBRAIN_LOG", "master=info"), ("SPLITBRAIN_LOG_FILE", "log")];
    let outcome = Outcome::of(project.command(MASTER).arg("a.txt").envs(variables));
    assert_eq!(outcome.text, master(&project, &["a.txt"]).text);
    let log = project.read("log");
    assert!(log.starts_with("INFO  master::script ") && log.lines().count() == 1, "{log}");
}

#[test]
fn a_bad_value_is_an_error_that_names_it() {
    let project = open_project(&[("a.txt", "cluster servers=1\n")]);
    for (filter, file, named) in [("loud", "", "`loud`"), ("super=info", "", "`super`"), ("info", "no/log", "`no/log`")]
    {
        let variables = [("SPLITBRAIN_LOG", filter), ("SPLITBRAIN_LOG_FILE", file)];
        let outcome = Outcome::of(project.command(MASTER).arg("a.txt").envs(variables));
        assert!(outcome.code == Some(2) && outcome.text.contains(named), "{outcome:?}");
    }
}
