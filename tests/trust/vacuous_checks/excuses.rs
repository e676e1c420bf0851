//! A violation is excused only by a fault that could explain it, and is then a gap.

use splitbrain::base::Verdict;
use splitbrain::{GapKind, Options};
use test_needs::needs;

use super::{assert_says, master, project_with};

fn run_with_mute_servers(servers: u32, lines: &str) -> String {
    let script = format!("run \"python3 mute.py\" agreement consensus\ncluster servers={servers} clients=1\n{lines}\n");
    let directory = project_with(&script);
    directory.write("mute.py", include_str!("../programs/mute_after_restart.py"));
    master(&directory, "s.txt")
}

fn verify_dead_cluster(servers: u32, fault: &str) -> String {
    run_with_mute_servers(servers, &format!("{fault}\nput c1 a 1\nkill all\nrestart all\nverify all"))
}

#[needs(python3)]
#[test]
fn a_small_delay_does_not_hide_a_dead_cluster() {
    assert_says(&verify_dead_cluster(1, "delay * * 5ms"), 1, "the `progress` check found a violation");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn only_a_large_and_active_fault_makes_a_dead_cluster_undecided() {
    for harmless in [
        "rate * * 100mbit",
        "duplicate s1 s2 100%",
        "clock s1 rate 1.01",
        "clock s1 jump +60min",
        "wait 10s\nclock s1 jump -5s\nwait 10s",
        "crash s1 after 1000 outputs",
        "when s1 sends never to s2: kill s2",
    ] {
        assert_says(&verify_dead_cluster(2, harmless), 1, "the `progress` check found a violation");
    }
    for (fault, cause) in [
        ("delay * * 2s", "because `delay` is still active"),
        ("rate s1 s2 1kbit", "because `rate` is still active"),
        ("clock s1 rate 0.1", "because the clock of s1 is wrong"),
        ("wait 10s\nclock s1 jump -5s", "because the clock of s1 is wrong"),
    ] {
        assert_says(&verify_dead_cluster(2, fault), 5, cause);
    }
}

#[needs(python3, ptrace)]
#[test]
fn a_server_that_stops_responding_to_a_workload_is_a_failure_or_a_gap() {
    let run =
        |fault| run_with_mute_servers(1, &format!("workload echo time=2s\nwait 1s\nkill s1\nrestart s1\n{fault}"));
    assert_says(&run("clock s1 rate 1.1"), 1, "s1 stopped responding");
    assert_says(&run("clock s1 rate 0.1"), 0, "s1 did not respond to the last requests");
}

fn verdict_and_last_gap(script: &str) -> (Verdict, Option<GapKind>) {
    let outcome = splitbrain::run(script, &Options::default());
    (outcome.verdict, outcome.gaps.last().map(|gap| gap.kind))
}

#[test]
fn an_excused_divergence_stays_a_gap_in_verify_all_unless_it_ends_with_the_fault() {
    let script = |protocol| {
        format!("cluster servers=3 clients=1 protocol={protocol}\nloss s1,s2 s3 100%\nput c1 a 1\nverify all\n")
    };
    let before_a_line = script("gossip") + "get c1 a\n";
    assert_eq!(verdict_and_last_gap(&before_a_line), (Verdict::Undecided, Some(GapKind::Inconclusive)));
    // As the last line, the check ends the loss.
    assert_eq!(verdict_and_last_gap(&script("gossip")), (Verdict::Passed, None));
    // `progress` clears the loss, and sees the servers converge.
    assert_eq!(verdict_and_last_gap(&script("raft")), (Verdict::Passed, None));
}

#[test]
fn a_damaged_disk_excuses_only_later_violations() {
    let start = "cluster servers=3 clients=2 protocol=gossip\nput c1 a 1\nstabilize\n";
    let stale_read = "put c1 a 2\nget c2 a\n";
    let damage = "kill s3\ndisk s3 wipe\n";
    let verdict = |lines: [&str; 2]| {
        verdict_and_last_gap(&format!("{start}cut s1 s2,s3\n{}verify linearizable\n", lines.concat())).0
    };
    assert_eq!(verdict([stale_read, damage]), Verdict::Failed);
    assert_eq!(verdict([damage, stale_read]), Verdict::Undecided);
}
