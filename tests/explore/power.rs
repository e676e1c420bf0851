//! Tests `explore --faults power`, and the notice about faults that a search has not tried.

use std::fs;
use std::path::Path;

use tempfile::TempDir;
use test_needs::needs;

use crate::support::binary::{Run, golden};
use crate::support::python::python_interpreter;

/// A directory with a script, in which a search saves its findings.
struct Search(TempDir);

impl Search {
    fn of(script: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("s.txt"), script).unwrap();
        Self(directory)
    }

    fn of_store(mode: &str) -> Self {
        let run = format!("run \"{} log_store.py {mode}\"", python_interpreter());
        let search = Self::of(&format!("{run}\nnodes 1\nworkload durable rate=5 time=8s\n"));
        fs::write(search.0.path().join("log_store.py"), include_str!("log_store.py")).unwrap();
        search
    }

    #[track_caller]
    fn explore(&self, options: &str, code: i32) -> String {
        let line = format!("explore --script s.txt --out found --jobs 1 {options}");
        let output = Run::start_in(self.0.path(), &line.split(' ').collect::<Vec<_>>(), "").end();
        assert_eq!(output.status.code(), Some(code), "{}", golden(&output));
        golden(&output)
    }

    /// Returns the saved script, which must lose writes, and pass after a replacement that fixes the server.
    #[track_caller]
    fn finding(&self, (bug, fix): (&str, &str)) -> String {
        let found = fs::read_dir(self.0.path().join("found")).unwrap().next().unwrap().unwrap().path();
        let script = fs::read_to_string(found).unwrap();
        let run = |script: &str| golden(&Run::start_in(self.0.path(), &[], script).end());
        let (repeated, fixed) = (run(&script), run(&script.replace(bug, fix)));
        assert!(repeated.starts_with("exit code: 1\n") && repeated.contains(" lost:"), "{script}\n{repeated}");
        assert!(fixed.starts_with("exit code: 0\n"), "{script}\n{fixed}");
        script
    }
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_missing_sync_is_found_only_with_power() {
    let search = Search::of_store("never-syncs");
    let notice = "notice: faults not tried: power loss and slow disks; to include them, use `--faults all,power`";
    let default = search.explore("--seeds 1", 0);
    assert!(default.split_once("stderr:").is_some_and(|(_, stderr)| stderr.contains(notice)), "{default}");
    assert!(!search.explore("--faults power --seeds 1..5", 1).contains("not tried"));
    let script = search.finding(("never-syncs", "syncs"));
    assert!(script.matches("\ncrash ").count() == 1 && !script.contains("\ndisk "), "{script}");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn an_answer_before_the_end_of_a_sync_is_found() {
    let search = Search::of_store("syncs-late");
    search.explore("--faults power --seeds 1..10", 1);
    search.finding(("syncs-late", "syncs"));
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_store_that_syncs_is_not_accused() {
    let output = Search::of_store("syncs").explore("--faults all,power --seeds 1..6", 0);
    assert!(
        output.contains("changes of disks") && output.contains("durable 6") && !output.contains("not tried"),
        "{output}"
    );
}

#[needs("redis-server", namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn redis_loses_writes_unless_it_always_syncs() {
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/disks/explore/redis.txt");
    let search = Search::of(&fs::read_to_string(example).unwrap());
    search.explore("--faults power --seeds 1..5", 1);
    search.finding(("everysec", "always"));
}

#[test]
#[ignore = "slow"]
fn built_in_servers_of_a_script_lose_power_too() {
    let search = Search::of("cluster servers=3 protocol=raft\nwait 1s\nworkload durable rate=5 time=8s\n");
    let output = search.explore("--faults power --seeds 1..2", 0);
    assert!(output.contains("restarts") && output.contains("not tried: network faults, kills and pauses;"), "{output}");
}

#[needs(python3)]
#[test]
fn power_is_refused_without_a_simulated_disk() {
    let search = Search::of_store("syncs");
    for (time, reason) in [("wall", "requires virtual time"), ("shims", "requires a simulated disk, but n0")] {
        let output = search.explore(&format!("--faults power --seeds 1 --time {time}"), 2);
        assert!(output.contains(&format!("error: `--faults power` {reason}")), "{output}");
    }
}
