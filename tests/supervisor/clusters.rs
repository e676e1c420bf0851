//! Tests that real clusters from `examples/clusters` pass, and that their records do not depend on the directory or umask.

use std::path::{Path, PathBuf};
use std::{env, fs};

use test_needs::needs;

use super::setup::master_after;
use crate::support::binary::stdout_of;
use crate::support::files::files_below;
use crate::support::project::Project;

/// Ends a run that hangs. A debug build on a loaded host can need more than `Run::end` allows.
const LIMIT_SECONDS: u32 = 900;

fn example(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/clusters").join(name)
}

fn record(name: &str, directory: &Path, umask: &str, out: &Path) {
    let mut master = master_after(&format!("umask {umask}; exec timeout {LIMIT_SECONDS}"), directory);
    master.env("PATH", format!("{}:/usr/sbin", env::var("PATH").unwrap()));
    stdout_of(&master.arg("--out").arg(out).arg(format!("{name}.txt")).output().unwrap());
}

fn assert_repeats(name: &str) {
    let example = example(name);
    let (copy, records) = (Project::new(), Project::new());
    for file in files_below(&example) {
        fs::copy(example.join(&file), copy.path().join(&file)).unwrap();
    }
    let (first, second) = (records.path().join("first"), records.path().join("second"));
    record(name, &example, "022", &first);
    record(name, copy.path(), "077", &second);

    let files = files_below(&first);
    assert!(files.contains(Path::new("trace.jsonl")), "{files:?}");
    assert_eq!(files, files_below(&second));
    for file in files {
        let [one, other] = [&first, &second].map(|record| fs::read(record.join(&file)).unwrap());
        let [one_text, other_text] = [&one, &other].map(|bytes| String::from_utf8_lossy(bytes));
        let difference = one_text.lines().zip(other_text.lines()).find(|(left, right)| left != right);
        assert!(one == other, "{} differs: {difference:#?}", file.display());
    }
}

#[needs(serf, ptrace)]
#[test]
#[ignore = "slow"]
fn serf_is_deterministic() {
    assert_repeats("serf");
}

#[needs("dqlite-demo", curl, ptrace)]
#[test]
#[ignore = "slow"]
fn dqlite_is_deterministic() {
    assert_repeats("dqlite");
}

#[needs("redis-server", "redis-sentinel", "redis-cli", ptrace)]
#[test]
#[ignore = "slow"]
fn redis_sentinel_is_deterministic() {
    assert_repeats("redis-sentinel");
}

#[needs("/usr/sbin/slapd", ldapadd, ptrace)]
#[test]
#[ignore = "slow"]
fn openldap_is_deterministic() {
    assert_repeats("openldap");
}
