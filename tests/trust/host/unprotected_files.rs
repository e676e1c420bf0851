//! In real time, the user's files in `/tmp` are either protected from a node, or `master` says that they were not.

use std::fs;
use std::process::Command;

use tempfile::TempDir;
use test_needs::needs;
use test_series::one_of;

use crate::support::binary::{Run, golden, launcher_in, master_in};
use crate::support::hosts::master_on;
use crate::support::project::Project;

const WARNING: &str = "nothing protected them";

const BUILD: &str = "cc tests/trust/host/unprotected_files.c";

/// Returns the user's directory in `/tmp`, which scripts call `SEED`.
fn seed_directory() -> TempDir {
    let seed = tempfile::Builder::new().suffix("-seed").tempdir_in("/tmp").unwrap();
    fs::write(seed.path().join("file"), "").unwrap();
    fs::create_dir(seed.path().join("empty")).unwrap();
    seed
}

/// Asserts the exit code of a run, and how often it has the warning. The transcript must never have it.
#[track_caller]
fn assert_run(seed: &TempDir, mut master: Command, lines: &str, code: i32, warnings: usize) {
    let lines = lines.replace("SEED", seed.path().to_str().unwrap());
    let script = format!("run \"sleep 1000\" network=ip\ncluster servers=2\n{lines}\n");
    // A `PATH` with a directory in `/tmp` would be a use of the user's files.
    master.args(["--time", "wall", "-v"]).env("PATH", "/usr/bin:/bin").env_remove("LD_LIBRARY_PATH");
    // A directory that the user's shell has only visited must not count as one.
    master.env("PWD", seed.path()).env("OLDPWD", seed.path());
    let output = Run::begin(&mut master, script).end();
    let count = |bytes| String::from_utf8_lossy(bytes).matches(WARNING).count();
    assert_eq!(output.status.code(), Some(code), "{}", golden(&output));
    assert_eq!(count(&output.stderr), warnings, "{}", golden(&output));
    assert_eq!(count(&output.stdout), 0, "{}", golden(&output));
}

#[needs(cc, namespaces, tun)]
#[test]
fn io_uring_and_32_bit_syscalls_do_not_bypass_the_protection() {
    let project = Project::with_program("program", BUILD);
    let seed = seed_directory();
    assert_run(&seed, master_in(project.path()), "exec s1 \"./program other-syscalls SEED\"", 0, 0);
    assert!(seed.path().join("file").exists());
}

#[needs(cc, namespaces, tun)]
#[test]
fn a_host_without_a_listener_warns_once_if_a_node_has_used_the_files() {
    let cases = [
        ("exec s1 \"sh -ec 'rm $(mktemp -p /tmp); touch /run/own'\"\nkill s1\nrestart s1", 0, 0),
        ("exec s1,s2 \"rm -f SEED/file\"", 0, 1),
        ("exec s1 \"rm SEED/file SEED\"\nkill s1\nrestart s1", 0, 1),
        ("exec s1 \"rm SEED/file SEED/missing\"", 1, 1),
    ];
    for (lines, code, warnings) in cases.into_iter().step_by(one_of(2)) {
        let project = Project::new();
        let seed = seed_directory();
        assert_run(&seed, master_on("no-listener", project.path()), lines, code, warnings);
    }
}

#[needs(cc, setpriv, root, namespaces, tun)]
#[test]
fn an_undumpable_program_is_a_warning_only_if_its_memory_is_unreadable() {
    let project = Project::with_program("program", BUILD);
    let seed = seed_directory();
    let without_ptrace = || {
        let mut master = launcher_in("setpriv", project.path());
        master.args(["--bounding-set=-sys_ptrace", env!("CARGO_BIN_EXE_master")]);
        master
    };
    let removal = "exec s1 \"./program undumpable SEED\"";
    assert_run(&seed, master_in(project.path()), removal, 0, 0);
    assert!(seed.path().join("file").exists());
    assert_run(&seed, without_ptrace(), "exec s1 \"./program undumpable {data}\"", 0, 0);
    assert_run(&seed, without_ptrace(), removal, 0, 1);
}
