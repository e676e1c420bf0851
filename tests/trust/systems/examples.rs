//! The scripts of the README run unchanged on the systems in `examples`.

use std::path::Path;
use std::{env, fs};

use test_needs::needs;

use super::assert_says;
use crate::support::binary::{Run, golden, master_in};
use crate::support::manual::{Page, read_page};

/// What `scripts/failover.yaml` shows on every store.
const SPLIT: &str = "s1: store of 1 key\n  color: blue\ns2, s3: store of 1 key\n  color: red\n";

/// Runs `master` in a directory of `examples`.
fn master_at(directory: &str, arguments: &[&str], script: &str) -> String {
    let mut master = master_in(&Path::new(env!("CARGO_MANIFEST_DIR")).join("examples").join(directory));
    // Debian keeps servers there.
    master.env("PATH", format!("{}:/usr/sbin", env::var("PATH").unwrap()));
    golden(&Run::begin(master.arg("--deny-warnings").args(arguments), script).end())
}

/// Returns the script that the README shows with `cat`.
fn readme_script(name: &str) -> &'static str {
    let command = format!("$ cat {name}\n");
    let block = Page::read("README.md").block("console", &command);
    block.split_once(&command).unwrap().1.split("$ master").next().unwrap()
}

/// `split` is a part of what `scripts/failover.yaml` must show.
fn assert_runs_the_readme(directory: &str, system: &str, split: &str) {
    let scripts = [
        ("examples/input.txt", "color:blue\n"),
        ("scripts/failover.yaml", split),
        ("examples/minority.txt", "all: holds"),
    ];
    for (name, printed) in scripts {
        assert_says(&master_at(directory, &["--system", system], readme_script(name)), 0, printed);
    }
}

#[needs(etcd, ptrace)]
#[test]
#[ignore = "slow"]
fn etcd_runs_the_readme() {
    assert_runs_the_readme("systems", "etcd.txt", SPLIT);
}

#[needs("/usr/sbin/ovsdb-server", python3, ptrace)]
#[test]
#[ignore = "slow"]
fn ovsdb_runs_the_readme() {
    assert_runs_the_readme("systems/ovsdb", "system.txt", SPLIT);
}

#[needs(consul, ptrace)]
#[test]
#[ignore = "slow"]
fn consul_runs_the_readme() {
    // The follower learns of the commit only with a later message, which the snapshot does not wait for.
    let split = "s1, s3: store of 1 key\n  color: blue\ns2: store of 1 key\n  color: red\n";
    assert_runs_the_readme("systems", "consul.txt", split);
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn the_homework_runs_what_needs_no_leader() {
    let run = |name| master_at("homework", &["--system", "system.txt"], readme_script(name));
    assert_says(&run("scripts/failover.yaml"), 0, SPLIT);
    assert_says(&run("examples/input.txt"), 2, "cannot determine the leader");
    let guide = Page::read("docs/programs/system-files.md");
    assert!(read_page("examples/homework/system.txt").ends_with(guide.block("text", "console put")));
}

#[needs(litecoind, ptrace)]
#[test]
#[ignore = "slow"]
fn litecoin_forks_heals_and_repeats() {
    // The program uses `rdrand`, which only such a CPU can hide. Its blocks do not depend on it, but its logs do.
    let hides_rdrand = fs::read_to_string("/proc/cpuinfo").unwrap().contains(" cpuid_fault");
    let arguments: &[_] = if hides_rdrand { &["--trace-hash", "fork.txt"] } else { &["fork.txt"] };
    let run = || master_at("systems/litecoin", arguments, "");
    let first = run();
    assert_says(&first, 0, "s1: chain of 2 blocks");
    assert_says(&first, 0, "s1, s2, s3: chain of 3 blocks");
    assert_eq!(first, run());
}
