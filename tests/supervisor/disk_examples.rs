//! Runs the scripts in `examples/disks`, each also with the change that its comment names, and the code of
//! `docs/start/first-crash-bug.md`.

use std::path::Path;
use std::process::Output;
use std::{env, fs};

use test_needs::needs;

use crate::support::binary::{Run, golden, master_in, stdout_of};
use crate::support::manual::Page;
use crate::support::messages::message;
use crate::support::project::Project;

const PAGE: &str = "docs/start/first-crash-bug.md";

/// Returns a `PATH` with Debian's servers, and with Debian's Python first, which has the packaged modules.
fn debian_path() -> String {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten();
    let mut directories = vec!["/usr/bin".to_owned(), "/usr/sbin".to_owned()];
    directories.extend(versions.map(|version| format!("{}/bin", version.unwrap().path().display())));
    directories.push(env::var("PATH").unwrap());
    directories.join(":")
}

pub(super) fn run(directory: &Path, arguments: &[&str], script: &str) -> Output {
    Run::begin(master_in(directory).env("PATH", debian_path()).args(arguments), script).end()
}

/// Asserts that a script passes, and that it fails with `symptom` once `old` is replaced by `new`.
#[track_caller]
fn assert_passes_until_changed(name: &str, (old, new): (&str, &str), symptom: &str) {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/disks");
    let script = fs::read_to_string(directory.join(name)).unwrap();
    stdout_of(&run(&directory, &["--time", "virtual"], &script));

    let changed = run(&directory, &["--time", "virtual", "--fail-fast"], &script.replace(old, new));
    let text = golden(&changed);
    assert!(changed.status.code() == Some(1) && text.contains(symptom), "{text}");
}

#[needs("/usr/bin/python3 >= 3.10", ptrace)]
#[test]
#[ignore = "slow"]
fn sqlite_and_renamed_files_need_their_syncs() {
    assert_passes_until_changed("sqlite.txt", ("FULL", "NORMAL"), "k3 is lost");
    assert_passes_until_changed("rename.txt", ("file,directory", "file"), "k5 is lost");
    assert_passes_until_changed("rename.txt", ("file,directory", "directory"), "k0 is lost");
}

#[needs("/usr/bin/python3 >= 3.10", "/usr/bin/python3 with lmdb", ptrace)]
#[test]
#[ignore = "slow"]
fn lmdb_needs_its_syncs() {
    assert_passes_until_changed("lmdb.txt", ("lmdb sync", "lmdb nosync"), "k0 is lost");
}

#[needs("redis-server", "redis-cli", ptrace)]
#[test]
#[ignore = "slow"]
fn redis_needs_a_sync_for_each_write() {
    assert_passes_until_changed("redis.txt", ("always", "everysec"), "on s1 exited with code 1");
}

#[needs(etcd, ptrace)]
#[test]
#[ignore = "slow"]
fn etcd_needs_its_syncs() {
    assert_passes_until_changed("etcd.txt", ("--name", "--unsafe-no-fsync --name"), &message("lost-writes", &[]));
}

#[needs(pg_ctlcluster, ptrace)]
#[test]
#[ignore = "slow"]
fn postgres_needs_synchronous_commits() {
    assert_passes_until_changed("postgres.txt", ("commit=on", "commit=off"), "found the output \"6 rows lost\"");
}

/// Runs the command in the first line of a `console` block, and asserts that it prints the other lines.
#[track_caller]
fn assert_prints(directory: &Path, block: &str, code: i32) {
    let (command, expected) = block.split_once('\n').unwrap();
    let arguments: Vec<_> = command.strip_prefix("$ master ").unwrap().split(' ').collect();
    let output = run(directory, &arguments, "");
    let text = golden(&output);
    assert_eq!(output.status.code(), Some(code), "{text}");
    for line in expected.lines().filter(|line| *line != "...") {
        assert!(text.lines().any(|printed| printed == line), "{line}\nis not in\n{text}");
    }
}

#[needs("/usr/bin/python3", ptrace)]
#[test]
#[ignore = "slow"]
fn the_tutorial_finds_two_bugs_and_fixes_them() {
    let directory = Project::new();
    let directory = directory.path();
    let program = Page::read(PAGE).block("python", "def load");
    let first_save = &program[program.find("def save").unwrap()..program.find("def put").unwrap()];
    let use_save = |save: &str| fs::write(directory.join("store.py"), program.replace(first_save, save)).unwrap();
    fs::write(directory.join("store.txt"), Page::read(PAGE).block("text", "store.py")).unwrap();

    use_save(first_save);
    assert_prints(directory, Page::read(PAGE).block("console", "master store.txt"), 1);
    use_save(Page::read(PAGE).block("python", "os.fsync(file.fileno())$"));
    stdout_of(&run(directory, &["store.txt"], ""));
    assert_prints(directory, Page::read(PAGE).block("console", "failed: 6"), 1);
    use_save(Page::read(PAGE).block("python", "os.rename"));
    assert_prints(directory, Page::read(PAGE).block("console", "at 16 crash points"), 0);
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn a_sweep_finds_the_early_rename() {
    let directory = Project::new();
    directory.write("a.txt", include_str!("../../examples/disks/early-rename.txt"));
    let text = golden(&run(directory.path(), &["crashes", "a.txt"], ""));
    assert!(text.starts_with("exit code: 1") && text.contains("1 crash point of s1 before `sync .`"), "{text}");
}
