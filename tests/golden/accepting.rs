//! `--accept`: what is written, and what is left after whatever went wrong on the way.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read as _};
use std::os::unix::fs::symlink;
use std::process::Child;

use nix::fcntl::{Flock, FlockArg};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use test_needs::needs;
use test_series::one_of;

use super::{SMALL, small_tests};
use crate::support::messages::message;
use crate::support::project::Project;
use crate::support::waiting::wait_until;

/// A small script that shows what its server holds.
fn with_snapshot(name: &str) -> String {
    format!("{SMALL}snapshot {name}\n")
}

#[test]
fn accept_removes_obsolete_golden_files() {
    let options = ["--accept", "--bless", "--update"];
    for option in options.into_iter().step_by(one_of(3)) {
        let folder = Project::accepted(&[("a.txt", &with_snapshot("before"))]);
        assert_eq!(folder.names("snapshots/a"), ["before.txt", "transcript.txt"]);
        folder.write("scripts/a.txt", with_snapshot("after"));
        let output = folder.test(&[]);
        assert_eq!(output.code, 1);
        for sentence in [
            "snapshots/a/after.txt: there is no golden file yet",
            "snapshots/a/before.txt: the script no longer takes this snapshot",
        ] {
            assert!(output.out.contains(sentence), "{}", output.out);
        }
        let output = folder.test(&[option]);
        assert_eq!(output.code, 0);
        assert!(output.out.contains("removed snapshots/a/before.txt\n"), "{}", output.out);
        assert_eq!(folder.names("snapshots/a"), ["after.txt", "transcript.txt"]);
        assert_eq!(folder.test(&[]).code, 0);
    }
}

#[test]
fn accept_does_not_rewrite_matching_files() {
    let folder = small_tests(&["a"]);
    let file = folder.join("snapshots/a/transcript.txt");
    let before = file.metadata().unwrap().modified().unwrap();
    assert!(folder.test(&["--accept"]).out.starts_with("ok "));
    assert_eq!(file.metadata().unwrap().modified().unwrap(), before);
}

/// Editors write a byte-order mark, and nobody sees a blank at the end of a line.
#[test]
fn accept_keeps_wildcards_however_the_file_was_saved() {
    const GOLDEN: &str = "snapshots/a/transcript.txt";
    let first_lines = ["\u{feff}# with holes", "# with holes \t", "\u{feff}# with holes\r"];
    for first_line in first_lines.into_iter().step_by(one_of(3)) {
        let folder = small_tests(&["a"]);
        let golden = folder.read(GOLDEN).replace("end: 2 messages", "end: * messages");
        assert!(golden.contains('*'), "{golden}");
        folder.write(GOLDEN, format!("{first_line}\n# It is free.\n{golden}"));
        assert_eq!(folder.test(&[]).code, 0, "{first_line:?}");
        folder.write("scripts/a.txt", SMALL.replace("a 1", "a 2"));
        assert_eq!(folder.test(&["--accept"]).code, 0, "{first_line:?}");
        assert!(folder.read(GOLDEN).contains("# It is free.\n") && folder.read(GOLDEN).contains("end: * messages"));
    }
}

#[test]
fn accept_leaves_unrelated_files_alone() {
    let folder = small_tests(&["a"]);
    folder.write("snapshots/a/notes.txt", "buy milk\n");
    let output = folder.test(&["--accept"]);
    assert_eq!(output.code, 1, "{}", output.out);
    let sentence = "snapshots/a/notes.txt: this file is not a golden file and was left unchanged";
    assert!(output.out.contains(sentence), "{}", output.out);
    folder.write("scripts/a.txt", with_snapshot("notes"));
    assert_eq!(folder.test(&["--accept"]).code, 1);
    assert_eq!(folder.read("snapshots/a/notes.txt"), "buy milk\n");
    // Comments are written by hand, and only goldens with holes have them.
    let golden = "snapshots/a/transcript.txt";
    folder.write(golden, "# with a hole\n*\n");
    let output = folder.test(&["--accept"]);
    assert!(output.out.contains("directive at line 1; expected exactly `# with holes`"), "{}", output.out);
    assert_eq!(folder.read(golden), "# with a hole\n*\n");
    folder.write(golden, "# of the first lab\n*\n");
    let output = folder.test(&["--accept"]);
    assert!(output.out.contains("the header `# with holes`; make that the first line"), "{}", output.out);
    assert_eq!(folder.read(golden), "# of the first lab\n*\n");
}

#[test]
fn in_ci_nothing_is_written_and_nothing_is_run() {
    let folder = Project::with_scripts(&[("a.txt", SMALL)]);
    let with = |variable: &str, value: &str, arguments: &[&str]| {
        folder.output_of(&folder.test_command(arguments).env(variable, value).output().unwrap())
    };
    let in_ci = |value: &str, arguments: &[&str]| with("CI", value, arguments);
    let in_azure = with("TF_BUILD", "True", &["--accept"]);
    assert_eq!(in_azure.code, 2);
    assert!(in_azure.err.contains("the environment variable TF_BUILD is set"), "{}", in_azure.err);
    let output = in_ci("true", &["--accept"]);
    assert_eq!((output.code, output.out.as_str()), (2, ""));
    assert!(output.err.contains("the environment variable CI is set"), "{}", output.err);
    assert!(!folder.has("snapshots"));
    assert_eq!(in_ci("true", &[]).code, 1, "a golden that is missing is a failure");
    assert!(!folder.has("snapshots"));
    assert_eq!(in_ci("", &["--accept"]).code, 0, "set to nothing it is not set");
    assert_eq!(in_ci("true", &[]).code, 0);
}

/// The runner dies while it writes: a limit on the length of files ends it at the hundredth byte.
#[cfg(target_os = "linux")]
#[needs(linux)]
#[test]
fn a_crash_while_a_golden_file_is_written_leaves_the_old_one() {
    use rustix::process::{Pid, Resource, Rlimit, prlimit};

    use super::termination::{until_cleared, until_started, waiting_project};

    let folder = waiting_project(SMALL.replace("joinServer 0\n", ""));

    folder.write("snapshots/waits/transcript.txt", "old\n");
    let mut runner = folder.test_command(&["--accept"]).spawn().unwrap();
    until_started(&folder);
    for (resource, bytes) in [(Resource::Fsize, 100), (Resource::Core, 0)] {
        let limit = Rlimit { current: Some(bytes), maximum: Some(bytes) };
        prlimit(Some(Pid::from_child(&runner)), resource, limit).unwrap();
    }
    folder.write("go", "");
    let status = runner.wait().unwrap();
    assert_eq!(status.code(), None, "it was killed");

    assert_eq!(folder.read("snapshots/waits/transcript.txt"), "old\n");
    let partials = || folder.names("snapshots/waits").into_iter().filter(|name| name.ends_with(".partial")).count();
    assert_eq!(partials(), 1, "it died in the middle");
    until_cleared(&folder);
    let output = folder.test(&[]);
    assert!(output.out.contains("differs: ") && !output.out.contains("partial"), "{}", output.out);
    assert_eq!(folder.test(&["--accept"]).code, 0);
    assert_eq!(partials(), 0);
    assert_eq!(folder.test(&[]).code, 0);
}

#[test]
fn two_runners_may_accept_at_once() {
    let count = 12 / one_of(6);
    let names: Vec<_> = (0..count).map(|number| format!("{number}.txt")).collect();
    let text = with_snapshot("end");
    let scripts: Vec<_> = names.iter().map(|name| (name.as_str(), text.as_str())).collect();
    let folder = Project::with_scripts(&scripts);
    let runners = [folder.test_command(&["--accept"]).spawn(), folder.test_command(&["--accept"]).spawn()];
    for runner in runners {
        let output = runner.unwrap().wait_with_output().unwrap();
        assert_eq!(output.status.code(), Some(0), "{output:?}");
    }
    for number in 0..count {
        assert_eq!(folder.names(&format!("snapshots/{number}")), ["end.txt", "transcript.txt"]);
    }
    assert_eq!(folder.test(&[]).code, 0);
}

#[needs(linux)]
#[test]
fn accept_continues_after_unwritable_directory() {
    let folder = Project::with_scripts(&[("a.txt", SMALL), ("b.txt", SMALL)]);
    fs::create_dir(folder.join("snapshots")).unwrap();
    // Nobody makes a file there, root neither.
    symlink("/proc/self", folder.join("snapshots/a")).unwrap();
    let output = folder.test(&["--accept"]);
    assert_eq!(output.code, 4);
    assert!(output.out.contains("could not write snapshots/a/transcript.txt: "), "{}", output.out);
    assert!(output.out.contains("accepted  b "), "{}", output.out);
    assert!(folder.has("snapshots/b/transcript.txt"));
}

/// Somebody who holds a lock on the folder of the golden of `a`, and a runner that waits for it.
fn runner_that_waits(folder: &Project) -> (Flock<File>, Child) {
    folder.write("snapshots/a/.transcript.txt.begun.partial", "0.0");
    let path = folder.join("snapshots/a").canonicalize().unwrap();
    let lock = Flock::lock(File::open(&path).unwrap(), FlockArg::LockExclusive).map_err(|(_, error)| error).unwrap();
    let runner = folder.test_command(&["--accept"]).spawn().unwrap();
    let descriptors = format!("/proc/{}/fd", runner.id());
    wait_until("the runner wants the lock", || {
        let mut entries = fs::read_dir(&descriptors).unwrap();
        entries.any(|entry| entry.and_then(|entry| fs::read_link(entry.path())).is_ok_and(|target| target == path))
    });
    (lock, runner)
}

/// Nothing works, and the run passes. Somebody holds the lock, so nothing is written yet when the user is told.
#[test]
fn unanswered_requests_are_reported_before_accept_writes() {
    let folder = Project::with_scripts(&[("a.txt", "cluster servers=1 clients=1\nkill s1\nput c1 x 1\n")]);
    folder.write("snapshots/a/transcript.txt", "old\n");
    let path = folder.join("snapshots/a");
    let lock = Flock::lock(File::open(&path).unwrap(), FlockArg::LockExclusive).map_err(|(_, error)| error).unwrap();
    let mut runner = folder.test_command(&["--accept"]).spawn().unwrap();
    let mut out = BufReader::new(runner.stdout.take().unwrap());
    let mut line = String::new();
    out.read_line(&mut line).unwrap();
    assert_eq!(line, format!("accepting a  unanswered: {}\n", message("one-unanswered", &["scripts/a.txt:3"])));
    assert_eq!(folder.read("snapshots/a/transcript.txt"), "old\n");
    drop(lock);
    let mut rest = String::new();
    out.read_to_string(&mut rest).unwrap();
    assert!(rest.starts_with("accepted  a  ") && !rest.contains("unanswered"), "{rest}");
    assert_eq!(runner.wait().unwrap().code(), Some(0));
    assert!(folder.read("snapshots/a/transcript.txt").starts_with("0.000000 cluster"));
}

/// A leftover is removed under a lock only: what another runner has begun is none.
#[test]
fn accept_waits_for_a_locked_directory() {
    let folder = Project::with_scripts(&[("a.txt", SMALL)]);
    let (lock, runner) = runner_that_waits(&folder);
    assert!(folder.has("snapshots/a/.transcript.txt.begun.partial"));
    drop(lock);
    assert_eq!(runner.wait_with_output().unwrap().status.code(), Some(0));
    assert_eq!(folder.names("snapshots/a"), ["transcript.txt"]);
}

#[test]
fn an_interrupted_runner_does_not_wait_and_writes_nothing() {
    let folder = Project::with_scripts(&[("a.txt", SMALL)]);
    let (lock, runner) = runner_that_waits(&folder);
    kill(Pid::from_raw(runner.id().try_into().unwrap()), Signal::SIGINT).unwrap();
    let output = folder.output_of(&runner.wait_with_output().unwrap());
    assert_eq!(output.code, 130, "{output:?}");
    drop(lock);
    assert_eq!(folder.names("snapshots/a"), [".transcript.txt.begun.partial"]);
}

#[test]
#[ignore = "slow"]
fn lock_timeout_names_the_directory() {
    let folder = Project::with_scripts(&[("a.txt", SMALL)]);
    let (_lock, runner) = runner_that_waits(&folder);
    let output = folder.output_of(&runner.wait_with_output().unwrap());
    assert_eq!(output.code, 4, "{output:?}");
    let sentence = "could not create and lock the directory snapshots/a: another process has held a lock on it for \
                    10 s; retry when it has finished";
    assert!(output.out.contains(sentence), "{}", output.out);
    assert_eq!(folder.names("snapshots/a"), [".transcript.txt.begun.partial"]);
}
