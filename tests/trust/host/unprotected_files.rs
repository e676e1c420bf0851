//! In real time, the user's files in `/tmp` are either protected from a node, or `master` says that they were not.

use std::fs;
use std::process::Command;

use tempfile::TempDir;
use test_needs::needs;

use crate::support::binary::{Run, golden, launcher_in, master_in};
use crate::support::hosts::master_on;

const WARNING: &str = "nothing protected them";

struct Project {
    work: TempDir,
    /// The user's directory in `/tmp`, which scripts call `SEED`.
    seed: TempDir,
}

impl Project {
    fn new() -> Self {
        let seed = tempfile::Builder::new().suffix("-seed").tempdir_in("/tmp").unwrap();
        fs::write(seed.path().join("file"), "").unwrap();
        fs::create_dir(seed.path().join("empty")).unwrap();
        Self { work: tempfile::tempdir().unwrap(), seed }
    }

    fn with_program() -> Self {
        let project = Self::new();
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/trust/host/unprotected_files.c");
        let status = Command::new("cc").args([source, "-o", "program"]).current_dir(&project.work).status();
        assert!(status.unwrap().success());
        project
    }

    /// Asserts the exit code of a run, and how often it has the warning. The transcript must never have it.
    #[track_caller]
    fn assert_run(&self, mut master: Command, lines: &str, code: i32, warnings: usize) {
        let lines = lines.replace("SEED", self.seed.path().to_str().unwrap());
        let script = format!("run \"sleep 1000\" network=ip\ncluster servers=2\n{lines}\n");
        // A `PATH` with a directory in `/tmp` would be a use of the user's files.
        master.args(["--time", "wall", "-v"]).env("PATH", "/usr/bin:/bin").env_remove("LD_LIBRARY_PATH");
        let output = Run::begin(master.env("TMPDIR", self.work.path()), script).end();
        let count = |bytes| String::from_utf8_lossy(bytes).matches(WARNING).count();
        assert_eq!(output.status.code(), Some(code), "{}", golden(&output));
        assert_eq!(count(&output.stderr), warnings, "{}", golden(&output));
        assert_eq!(count(&output.stdout), 0, "{}", golden(&output));
    }

    fn has_file(&self) -> bool {
        self.seed.path().join("file").exists()
    }
}

#[needs(cc, namespaces, tun)]
#[test]
fn io_uring_and_32_bit_syscalls_do_not_bypass_the_protection() {
    let project = Project::with_program();
    project.assert_run(master_in(project.work.path()), "exec s1 \"./program other-syscalls SEED\"", 0, 0);
    assert!(project.has_file());
}

#[needs(cc, namespaces, tun)]
#[test]
fn a_host_without_a_listener_warns_once_if_a_node_has_used_the_files() {
    for (lines, code, warnings) in [
        ("exec s1 \"sh -ec 'rm $(mktemp -p /tmp); touch /run/own'\"\nkill s1\nrestart s1", 0, 0),
        ("exec s1,s2 \"rm -f SEED/file\"", 0, 1),
        ("exec s1 \"rm SEED/file SEED\"\nkill s1\nrestart s1", 0, 1),
        ("exec s1 \"rm SEED/file SEED/missing\"", 1, 1),
    ] {
        let project = Project::new();
        project.assert_run(master_on("no-listener", project.work.path()), lines, code, warnings);
    }
}

#[needs(cc, setpriv, root, namespaces, tun)]
#[test]
fn an_undumpable_program_is_a_warning_only_if_its_memory_is_unreadable() {
    let project = Project::with_program();
    let without_ptrace = || {
        let mut master = launcher_in("setpriv", project.work.path());
        master.args(["--bounding-set=-sys_ptrace", env!("CARGO_BIN_EXE_master")]);
        master
    };
    let removal = "exec s1 \"./program undumpable SEED\"";
    project.assert_run(master_in(project.work.path()), removal, 0, 0);
    assert!(project.has_file());
    project.assert_run(without_ptrace(), "exec s1 \"./program undumpable {data}\"", 0, 0);
    project.assert_run(without_ptrace(), removal, 0, 1);
}
