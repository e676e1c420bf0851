//! What stays of a record: where `--out` may point, what `--force` removes, and what each exit code leaves.

use std::fs;
use std::fs::{File, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use test_needs::needs;

use super::{Record, assert_golden, recorded};
use crate::support::binary::{Run, golden, kill, master_in, record_of};
use crate::support::messages::message;
use crate::support::process_state::limited;
use crate::support::project::Project;
use crate::support::waiting::wait_until;

const SCRIPT: &str = "joinServer 0\njoinClient 1 0\nput 1 a 1\nget 1 a\n";
/// Its run ends with exit code 3.
const FAILING: &str = "run \"sh -c 'exit 7'\"\njoinServer 0\n";

/// What `master` says of a folder that it does not take, and that it begins no run.
#[track_caller]
fn refused(project: &Project, code: i32, arguments: &[&str]) -> String {
    let output = project.run(arguments, SCRIPT);
    let printed = golden(&output);
    assert_eq!(output.status.code(), Some(code), "{printed}");
    assert!(!printed.contains("repeat:"), "a run began: {printed}");
    printed
}

#[test]
fn a_directory_that_is_not_empty_is_refused() {
    let project = Project::new();
    project.write("out/notes.txt", "");
    project.write("out/.hidden", "");
    assert_golden("a_folder_that_is_not_empty_is_refused", &refused(&project, 2, &["--out", "out"]));
    assert_eq!(Record::read(&project.join("out")).names(), [".hidden", "notes.txt"]);
}

#[test]
fn a_file_is_refused_with_and_without_force() {
    let project = Project::new();
    project.write("out", "text");
    let output = refused(&project, 2, &["--out", "out"]);
    assert_eq!(output, refused(&project, 2, &["--out", "out", "--force"]));
    assert_golden("a_file_is_refused_with_and_without_force", &output);
    assert_eq!(fs::read_to_string(project.join("out")).expect("it is still there"), "text");
}

#[test]
fn uncreatable_directory_is_an_environment_error() {
    let project = Project::new();
    project.write("file", "");
    assert_golden(
        "a_folder_that_cannot_be_made_is_the_environments_fault",
        &refused(&project, 4, &["--out", "file/out"]),
    );
}

#[needs(linux)]
#[test]
fn unwritable_directory_is_an_environment_error() {
    assert_golden(
        "a_folder_where_nothing_can_be_made_is_the_environments_fault",
        &refused(&Project::new(), 4, &["--out", "/proc/out"]),
    );
}

#[test]
fn force_alone_is_refused() {
    assert_golden("force_alone_is_refused", &refused(&Project::new(), 2, &["--force"]));
}

#[test]
fn empty_out_path_is_rejected() {
    assert_golden("without_a_name_it_is_refused", &refused(&Project::new(), 2, &["--out", ""]));
}

/// Nothing is made for a script that is not carried out.
#[test]
fn a_script_with_an_error_makes_no_directory() {
    let project = Project::new();
    assert_eq!(project.run(&["--out", "out"], "joinSrever 0\n").status.code(), Some(2));
    assert!(!project.join("out").exists());
}

#[test]
fn an_empty_directory_is_taken_and_an_absent_one_made_with_its_parents() {
    let project = Project::new();
    fs::create_dir(project.join("empty")).expect("a folder");
    let record = recorded(&project, "empty", &[], SCRIPT, 0);
    assert_eq!(record, recorded(&project, "a/b/c", &[], SCRIPT, 0));
}

/// Whoever repeats the run finds its first record there.
#[test]
fn repeat_command_reproduces_the_run() {
    let project = Project::new();
    let output = project.run(&["-v", "--out", "my out"], SCRIPT);
    let err = String::from_utf8_lossy(&output.stderr).into_owned();
    let input = message("piped-script", &[]);
    assert_eq!(err, format!("repeat: master --transcript --out 'my out' --force {input}\n"));
    let record = Record::read(&project.join("my out"));
    assert_eq!(project.run(&["-v", "--out", "my out", "--force"], SCRIPT).stderr, output.stderr);
    assert_eq!(Record::read(&project.join("my out")), record);
}

#[test]
fn force_keeps_unrelated_files() {
    let (project, elsewhere) = (Project::new(), Project::new());
    recorded(&project, "out", &[], "joinServer 0\njoinServer 7\njoinServer 8\n", 0);
    let others = ["notes.txt", "nodes/README", "nodes/s8/notes", "nodes/mine/log", "trace.jsonl.gz"];
    others.iter().for_each(|name| project.write(format!("out/{name}"), "mine"));
    project.write("out/nodes/s7/data/log", "of an earlier run");
    elsewhere.write("linked/log", "somebody else's");
    symlink(elsewhere.join("linked"), project.join("out/nodes/s9")).expect("a link");

    let output = project.run(&["--out", "out", "--force"], SCRIPT);
    assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
    let names = ["nodes/README", "nodes/mine/log", "nodes/s8/notes", "nodes/s9/log", "notes.txt", "trace.jsonl.gz"];
    let mut record = Record::read(&project.join("out"));
    for name in names {
        let text = record.0.remove(name).unwrap_or_else(|| panic!("{name} is gone"));
        assert!(text == b"mine" || text == b"somebody else's");
    }
    assert_eq!(record, other_record(), "what is left is the record of this run alone");
}

/// Files of these names that no run has left are the user's.
#[test]
fn force_replaces_nothing_in_a_directory_without_a_record() {
    let (project, elsewhere) = (Project::new(), Project::new());
    let own = ["a/script.txt", "b/stdout.txt", "c/nodes/s1/data/log", "d/trace.jsonl"];
    for name in own {
        project.write(name, "mine");
        let folder = &name[..1];
        let output = refused(&project, 2, &["--out", folder, "--force"]);
        assert!(output.contains("was not saved by an earlier run, so --force will not replace it"), "{output}");
    }
    // In a record, too, a link is the user's.
    recorded(&project, "e", &[], SCRIPT, 0);
    elsewhere.write("notes", "mine");
    fs::remove_file(project.join("e/script.txt")).expect("it is there");
    symlink(elsewhere.join("notes"), project.join("e/script.txt")).expect("a link");
    refused(&project, 2, &["--out", "e", "--force"]);
    for name in own.into_iter().chain(["e/script.txt"]) {
        assert_eq!(fs::read_to_string(project.join(name)).expect("it is still there"), "mine", "{name}");
    }
}

/// A run that is killed early leaves files, of which some are empty.
#[test]
fn force_replaces_the_record_of_a_run_that_was_killed() {
    let project = Project::new();
    for name in ["script.txt", "stdout.txt", "transcript.txt", "trace.jsonl", "history.jsonl"] {
        project.write(format!("out/{name}"), "");
    }
    assert_eq!(project.run(&["--out", "out", "--force"], SCRIPT).status.code(), Some(0));
    assert_eq!(Record::read(&project.join("out")), other_record());
}

/// The record of the script in a folder of its own.
fn other_record() -> Record {
    recorded(&Project::new(), "out", &[], SCRIPT, 0)
}

/// `end` looks whether something else is left.
#[needs(ptrace)]
#[test]
fn without_out_only_failed_runs_are_kept() {
    let failing = "cluster servers=3 protocol=multi-paxos\nkill s1,s2\nstabilize\n";
    for (script, code) in [(SCRIPT, 0), ("joinSrever 0\n", 2)] {
        let output = Run::start(&[], script).end();
        assert_eq!((output.status.code(), record_of(&output)), (Some(code), None), "{script}");
    }
    for (script, code) in [(failing, 1), (FAILING, 3), ("wait 1000000s\nwait 1s\n", 5)] {
        let output = Run::start(&[], script).end();
        assert_eq!((output.status.code(), record_of(&output).is_some()), (Some(code), true), "{script}");
    }
}

/// The script has changed since, and the record shows what happened.
#[test]
fn last_line_has_the_command_that_shows_the_run() {
    let (temporary, project) = (Project::new(), Project::new());
    project.write("script", format!("{SCRIPT}expect get 1 a == 2\n"));
    let master = |arguments: &[&str]| {
        let mut command = master_in(project.path());
        command.args(arguments).env("TMPDIR", temporary.path()).output().expect("it ends")
    };
    let record = record_of(&master(&["script"])).expect("it is named last");
    project.write("script", SCRIPT);
    let shown = golden(&master(&["show", record.to_str().expect("UTF-8")]));
    assert!(shown.contains("! `expect get 1 a == 2` failed: found the value `1`"), "{shown}");
}

#[test]
fn the_environment_says_whether_records_are_kept() {
    let script = "joinServer 0\njoinClient 1 0\nexpect get 1 a == 2\n";
    let run = |megabytes| Run::begin(master_in(Path::new("/")).env("SPLITBRAIN_KEEP_MB", megabytes), script).end();
    assert_eq!(record_of(&run("0")), None);
    assert!(record_of(&run("")).is_some());
    let refused = golden(&run("much"));
    let sentence =
        "error: invalid value `much` for the environment variable SPLITBRAIN_KEEP_MB: expected an integer from 0 to";
    assert!(refused.starts_with("exit code: 2") && refused.contains(sentence), "{refused}");
}

/// The path is the last line on standard error, and what it names is whole.
#[needs(ptrace)]
#[test]
fn a_failing_node_leaves_the_record_of_its_run() {
    let (temporary, script) = (Project::new(), Project::new());
    script.write("script", FAILING);
    let mut command = Command::new(env!("CARGO_BIN_EXE_master"));
    command.arg("--trace-hash").arg(script.join("script")).env("TMPDIR", temporary.path());
    let output = command.output().expect("it ends");
    assert_eq!(output.status.code(), Some(3), "{}", golden(&output));
    let folder = record_of(&output).expect("it is named last");
    let mut kept = Record::read(&folder);
    assert!(kept.0.remove("title.txt").is_some());
    assert_eq!(kept, recorded(&Project::new(), "out", &[], FAILING, 3), "it is the record that --out keeps");
}

/// With `--out` the user knows where it is.
#[test]
fn failure_keeps_the_out_directory_without_a_hint() {
    let project = Project::new();
    let output = project.run(&["--out", "out"], FAILING);
    assert!(!golden(&output).contains("show:"));
    assert!(project.join("out/trace.jsonl").exists());
}

/// Standard output is full; the record is whole all the same, and names no path.
#[needs(linux)]
#[test]
fn a_full_standard_output_leaves_the_record_of_its_run() {
    let temporary = Project::new();
    let script = temporary.join("script");
    fs::write(&script, SCRIPT).expect("a file");
    let full = File::options().write(true).open("/dev/full").expect("Linux");
    let mut command = Command::new(env!("CARGO_BIN_EXE_master"));
    command.arg(&script).env("TMPDIR", temporary.path()).stdout(full);
    let output = command.output().expect("it ends");
    assert_eq!(output.status.code(), Some(4), "{}", golden(&output));
    let folder = record_of(&output).expect("it is named last");
    let record = Record::read(&folder);
    assert_eq!(record.text("stdout.txt"), "a:1\n");
    assert!(record.text("transcript.txt").ends_with("| a:1\n         ! stopped: the environment failed\n"));
    assert_eq!(record.objects("history.jsonl").len(), 5, "two operations are whole");
    assert_eq!(record.objects("trace.jsonl").last().expect("a line")["text"], "the environment failed");
}

#[test]
fn a_temporary_directory_that_cannot_be_made_is_named() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_master"));
    command.args(["--in-process", "-"]).env("TMPDIR", "/no/such/folder").stdin(Stdio::null());
    let output = command.output().expect("it ends");
    assert_eq!(output.status.code(), Some(4));
    let sentence = "error: could not create a directory for the record of the run in /no/such/folder: No such file";
    assert!(golden(&output).contains(sentence), "{}", golden(&output));
}

/// Root has no limit of processes, so another user runs a copy then.
#[needs(linux)]
#[test]
fn process_limit_is_an_environment_error() {
    let folder = Project::new();
    fs::set_permissions(folder.path(), Permissions::from_mode(0o777)).expect("it is ours");
    let copy = folder.join("master");
    folder.install("master", Path::new(env!("CARGO_BIN_EXE_master")));
    let script = folder.join("script");
    fs::write(&script, "joinServer 0\n").expect("a file");
    for processes in 1..=3 {
        // dash calls this limit `-p`.
        let mut command = limited(&format!("ulimit -u {processes} 2> /dev/null || ulimit -p {processes}"), &copy);
        if rustix::process::geteuid().is_root() {
            command.uid(65533).gid(65533);
        }
        command.current_dir(&folder).arg(&script).env("TMPDIR", folder.path());
        let output = command.output().expect("it ends");
        let printed = golden(&output);
        assert_eq!(output.status.code(), Some(4), "{printed}");
        assert!(
            printed.contains("error: could not start ") && printed.contains("temporarily unavailable"),
            "{printed}"
        );
    }
}

/// The node never answers: the signal comes while the master waits for it.
#[test]
fn an_interrupted_run_keeps_a_chosen_directory() {
    let project = Project::new();
    let silent = "joinServer 0\nrun \"sh -c 'echo waits >&2; exec sleep 600'\"\njoinServer 1\n";
    let run = Run::start_in(project.path(), &["--out", "out"], silent);
    let log = project.join("out/nodes/s1/log");
    wait_until("s1 has started", || !fs::read_to_string(&log).unwrap_or_default().is_empty());
    kill(run.process(), "INT");
    assert_eq!(run.end().status.code(), Some(130));
    let record = Record::read(&project.join("out"));
    let last = record.objects("trace.jsonl").pop().expect("a line");
    assert_eq!((&last["kind"], &last["text"]), (&"stopped".into(), &"interrupted: all nodes were stopped".into()));
}

/// The same run can be had again, so a long one leaves no more than its beginning and its end, and says how.
#[needs(linux)]
#[test]
fn a_long_run_that_fails_leaves_its_beginning_and_its_end() {
    let project = Project::new();
    // Long values fill the trace with few events. Each fits the buffer of standard output, so the run reaches its end.
    let puts: String = (0..70).map(|number| format!("put 1 a x{number:06000}\n")).collect();
    project.write("script", format!("joinServer 0\njoinClient 1 0\n{puts}get 1 a\n"));
    let full = File::options().write(true).open("/dev/full").expect("Linux");
    let temporary = Project::new();
    let mut command = master_in(project.path());
    command.args(["--in-process", "script"]).env("TMPDIR", temporary.path()).stdout(full);
    let output = command.output().expect("it ends");
    assert_eq!(output.status.code(), Some(4), "{}", golden(&output));
    let err = String::from_utf8_lossy(&output.stderr).into_owned();
    let hint = "the record omits part of the run; to record it all: master --in-process --out DIR script\nshow: ";
    assert!(err.contains(hint), "{err}");

    let left = fs::read_to_string(record_of(&output).expect("it is named last").join("trace.jsonl")).expect("a trace");
    recorded(&project, "out", &["--in-process", "script"], "", 0);
    let whole = fs::read_to_string(project.join("out/trace.jsonl")).expect("a trace");
    let (beginning, end) = left.split_once("{\"kind\":\"omitted\",\"lines\":").expect("something is left out");
    let (omitted, end) = end.split_once("}\n").expect("a line");
    assert!(beginning.len() > 200_000 && whole.starts_with(beginning));
    assert_eq!(left.lines().count() - 1 + omitted.parse::<usize>().expect("a number"), whole.lines().count());
    assert!(end.len() > 1_000_000 && whole.contains(end.lines().next().expect("lines")));
}

#[needs(linux)]
#[test]
fn a_run_has_more_pipes_than_the_soft_limit_on_open_files() {
    let project = Project::new();
    project.write("script", "cluster servers=1 clients=40\n");
    let mut command = limited("ulimit -Sn 64", env!("CARGO_BIN_EXE_master"));
    command.arg(project.join("script"));
    let output = command.env("TMPDIR", project.path()).output().expect("it ends");
    assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
}
