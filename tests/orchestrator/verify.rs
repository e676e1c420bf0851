//! Tests `verify`: each check passes with a correct cluster, and finds a planted bug with the same script.

use std::fs;
use std::path::PathBuf;

use splitbrain_commands::OutputForm;
use splitbrain_core::base::{NodeName, Verdict};
use splitbrain_core::machine::Output;
use splitbrain_explore::planted::{BUGS, Bug, planted};
use splitbrain_orchestrator::InMemory;
use splitbrain_protocols::{Consistency, Protocol, gossip, multi_paxos, raft};
use test_needs::needs;

use crate::support::binary::{Run, golden};
use crate::support::in_memory;
use crate::support::messages::assert_output;
use crate::support::project::{Project, quoted};

/// Returns how a run ended, and what it printed.
fn run(script: &str, protocol: &'static Protocol) -> (Verdict, String) {
    let setup = in_memory::Setup { protocol, form: OutputForm::Plain, spawner: InMemory };
    let in_memory::Run { verdict, out, err } = in_memory::run(script, setup, Vec::new());
    (verdict, out + &err)
}

/// Returns the protocol with this bug.
fn with(bug: &str) -> &'static Protocol {
    &BUGS.iter().find(|known| known.name == bug).expect("it is in the table").protocol
}

/// Runs a script with correct servers, which have to pass, and with wrong ones, which have to fail. Returns what is
/// printed about the wrong ones.
fn catches(script: &str, right: &'static Protocol, wrong: &'static Protocol) -> String {
    let (verdict, output) = run(script, right);
    assert_eq!(verdict, Verdict::Passed, "{output}");
    let (verdict, output) = run(script, wrong);
    assert_eq!(verdict, Verdict::Failed, "{output}");
    output
}

/// A write on one side of a partition, and then a read on the other. With consensus the read has to wait.
const ACROSS_A_CUT: &str = "cluster servers=3 clients=2\nput c1 x 1\nwait 1s\npartition s1 c1 | s2 s3 c2\n\
                            async a = put c1 x 2\nwait 5s\nget c2 x\n";

/// Gossip servers that claim consensus.
static PROMISES_TOO_MUCH: Protocol = Protocol { consistency: Consistency::Consensus, ..gossip::PROTOCOL };

#[test]
fn linearizable_finds_a_stale_read() {
    let script = format!("{ACROSS_A_CUT}verify linearizable\n");
    assert_output!(catches(&script, &raft::PROTOCOL, &PROMISES_TOO_MUCH));
}

#[test]
fn chains_finds_a_fork() {
    let script = format!("{ACROSS_A_CUT}put c2 x 3\nheal\nwait 5s\nverify chains\n");
    assert_output!(catches(&script, &raft::PROTOCOL, &PROMISES_TOO_MUCH));
}

/// Each client writes one key, and does not see the write of the other. No single order of the operations explains
/// that.
#[test]
fn sequential_finds_two_writes_that_miss_each_other() {
    let script =
        "cluster servers=3 clients=2\ncut s1 s2\nput c1 x 1\nput c2 y 1\nget c1 y\nget c2 x\nverify sequential\n";
    assert_output!(catches(script, &raft::PROTOCOL, &gossip::PROTOCOL));
}

#[test]
fn sessions_finds_a_client_that_does_not_read_its_write() {
    let script = "cluster servers=2 clients=1\nput c1 x 1\nwait 1s\ncut s1 s2\nput c1 x 2\njoinClient c1 s2\nget c1 x\n\
                  verify sessions\n";
    assert_output!(catches(script, &gossip::PROTOCOL, with("gossip-answers-anyway")));
}

/// s3 crashes as it votes for one server, and is then asked for its vote by another.
#[test]
fn leaders_finds_a_vote_that_was_given_twice() {
    let script = "cluster servers=3\npartition s1 s3 | s2\ncrash s3 when sends vote_ok to s1\nnominate s1\nwait 100ms\n\
                  partition s1 | s2 s3\nrestart s3\nnominate s2\nwait 2s\nverify leaders\n";
    assert_output!(catches(script, &raft::PROTOCOL, with("raft-forgets-votes")));
}

/// The bug of a server that writes no log entries to its disk. Record type 3 is an entry.
struct KeepsNothing;

impl Bug for KeepsNothing {
    fn alter(&mut self, output: Output) -> Option<Output> {
        Some(output).filter(|output| !matches!(output, Output::Persist(record) if record.first() == Some(&3)))
    }
}

/// Raft servers of which only s1 keeps its entries.
static KEEPS_NOTHING: Protocol = Protocol {
    server: &|setup| {
        let (is_right, right) = (setup.name == NodeName::server(1), (raft::PROTOCOL.server)(setup));
        if is_right { right } else { planted(KeepsNothing, right) }
    },
    ..raft::PROTOCOL
};

#[test]
fn durable_finds_a_write_that_is_on_one_disk() {
    let script = "cluster servers=3 clients=1\nnominate s1\nwait 1s\nput c1 x 1\nverify durable\n";
    assert_output!(catches(script, &raft::PROTOCOL, &KEEPS_NOTHING));
    // Data that the script has removed from a disk is no fault of the servers.
    let wiped = script.replace("verify", "kill s1 s2\ndisk s1 wipe\ndisk s2 wipe\nverify").replace("s1 s2", "s1,s2");
    let (verdict, output) = run(&wiped, &raft::PROTOCOL);
    assert_eq!(verdict, Verdict::Undecided, "{output}");
    assert!(output.contains("the script damaged the disk of s1, s2"), "{output}");
}

const BOTH_SIDES: &str = "cluster servers=2 clients=2\nput c1 x 1\ncut s1 s2\nput c1 x 2\nput c2 y 3\nmend s1 s2\n";

#[test]
fn converged_finds_servers_that_stay_apart() {
    let script = format!("{BOTH_SIDES}verify converged\n");
    assert_output!(catches(&script, &gossip::PROTOCOL, with("gossip-never-stabilizes")));
}

/// Returns the server of the documentation with one line changed, and the temporary folder that contains it.
fn wrong_server(right: &str, wrong: &str) -> (Project, PathBuf) {
    let server = fs::read_to_string("examples/register.py").unwrap();
    assert!(server.contains(right));
    let folder = Project::new();
    let path = folder.join("server.py");
    fs::write(&path, server.replace(right, wrong)).unwrap();
    (folder, path)
}

/// The servers end with equal stores, which lack the writes of one side.
#[needs(python3)]
#[test]
fn converged_finds_a_write_that_was_replaced_by_nothing() {
    let merges = "        self.merge(body[\"entries\"])  # merging";
    let (_folder, wrong) = wrong_server(merges, &format!("        self.entries, self.digest = {{}}, 0\n{merges}"));
    let output_for = |program: &str| {
        golden(&Run::start(&[], format!("run \"python3 {program}\"\n{BOTH_SIDES}verify converged\n").as_str()).end())
    };
    assert!(output_for("examples/register.py").contains("converged: holds: 1 connected group"));
    assert_output!(output_for(&quoted(&wrong)));
}

#[test]
fn progress_finds_a_cluster_that_does_not_come_back() {
    let script = "cluster servers=3 clients=2\nput c1 x 1\ncrash all\nverify progress\n";
    assert_output!(catches(script, &raft::PROTOCOL, with("raft-deaf-after-restart")));
}

/// The leader can still send, and its fast clock makes it a candidate before the other servers.
#[test]
fn available_finds_servers_that_wait_for_one_that_hears_nobody() {
    let script = "cluster servers=3 clients=2\nwait 1s\nclock leader rate 4\ncut * -> leader\nverify available\n";
    assert_output!(catches(script, &raft::PROTOCOL, with("raft-restarts-timer-at-prevote")));
}

#[test]
fn available_asks_for_what_a_majority_without_faults_can_do() {
    let (three, five) = ("cluster servers=3 clients=1\n", "cluster servers=5 clients=1\n");
    let scripts = [
        (Verdict::Passed, three, "delay * * 20ms"),
        (Verdict::Passed, three, "cut s1 s2\ncut c1 s1"),
        // Here the largest group without faults does not include the server with the fewest cuts.
        (Verdict::Passed, five, "cut s1 s2\ncut s2 s5\ncut s3 s5\ncut s3 s4"),
        (Verdict::Undecided, five, "cut s1 s2\ncut s2 s3\ncut s3 s4\ncut s4 s5\ncut s5 s1"),
        (Verdict::Undecided, three, "kill s1,s2"),
        (Verdict::Undecided, three, "leave c1"),
        (Verdict::Undecided, three, "loss s1 s2 50%\ndisk s3 full"),
        (Verdict::Undecided, three, "when s1 sends * to s2: kill s2,s3"),
        (Verdict::Undecided, three, "rate s1,s2 * 80bit\nwait 3s\nnetwork reset"),
    ];
    for (expected, cluster, faults) in scripts {
        for protocol in [&raft::PROTOCOL, &multi_paxos::PROTOCOL] {
            let (verdict, output) = run(&format!("{cluster}wait 1s\n{faults}\nverify available\n"), protocol);
            assert_eq!(verdict, expected, "{faults}\n{output}");
        }
    }
}

/// A check without anything to judge is undecided, and does not count as passed.
#[test]
fn events_that_never_happened_are_not_checked() {
    let script = "cluster servers=3 protocol=raft\n";
    for check in [
        "linearizable",
        "sequential",
        "sessions",
        "leaders",
        "durable",
        "chains",
        "available",
        "converged",
        "progress",
        "all",
    ] {
        let (verdict, output) = run(&format!("{script}verify {check}\n"), &raft::PROTOCOL);
        assert_eq!(verdict, Verdict::Undecided, "{check}: {output}");
    }
}

/// Without `verify` the responses are judged too.
#[needs(python3)]
#[test]
fn script_without_checks_fails_by_an_anomaly() {
    let (_folder, wrong) = wrong_server("        if after and (", "        if False and (");
    let script = format!(
        "run \"python3 {}\"\ncluster servers=2 clients=1\nput c1 x 1\ncut s1 s2\nput c1 x 2\njoinClient c1 s2\nget c1 x\n",
        quoted(&wrong)
    );
    assert_output!(golden(&Run::start(&[], script.as_str()).end()));
}

/// Faults that the script leaves active must not count as faults of the servers.
#[test]
fn correct_cluster_has_no_violations() {
    let scripts = [
        (&raft::PROTOCOL, "cluster servers=3 clients=1\nput c1 x 1\nkill s1,s2\nverify all\n"),
        (&raft::PROTOCOL, "cluster servers=3 clients=1\nput c1 x 1\ndisk s2 full\nverify durable\n"),
        (
            &raft::PROTOCOL,
            "cluster servers=1 clients=1\nput c1 x 1\ncrash s1 when sends write_ok to c1\nverify progress\n",
        ),
        (
            &raft::PROTOCOL,
            "cluster servers=3 clients=1\nput c1 x 1\nclock s1,s2,s3 rate 0.001\nkill leader\nverify progress\n",
        ),
        (&raft::PROTOCOL, "cluster servers=1 clients=1\nverify progress\njoinServer s2\n"),
        (
            &raft::PROTOCOL,
            "cluster servers=3 clients=2\ndisk all lie\nput c1 x 1\ncrash all\nrestart all\nget c2 x\nverify all\n",
        ),
        (&multi_paxos::PROTOCOL, "cluster servers=3 clients=2\ncut s3 s2\nget c2 y\nverify converged\n"),
        (&multi_paxos::PROTOCOL, "cluster servers=3 clients=2\nput c1 x 1\nloss s1 * 100%\nput c2 x 2\nverify all\n"),
        (
            &gossip::PROTOCOL,
            "cluster servers=2 clients=1\nput c1 x 1\ncut s1 -> c1\nasync a = put c1 x 2\nwait 50ms\nverify all\n",
        ),
        (
            &gossip::PROTOCOL,
            "cluster servers=2 clients=1\nput c1 x 1\ncall s1 {\"type\":\"write\",\"key\":\"x\",\"value\":\"5\"}\nverify all\n",
        ),
        (
            &raft::PROTOCOL,
            "cluster servers=3 clients=1\nput c1 x 1\nput c1 x 5\ncall s1 {\"type\":\"write\",\"key\":\"x\",\"value\":\"1\"}\nget c1 x\nverify all\n",
        ),
        (&gossip::PROTOCOL, "cluster servers=2 clients=1\nkill s1,s2\nverify converged\n"),
    ];
    for (protocol, script) in scripts {
        let (verdict, output) = run(script, protocol);
        assert_ne!(verdict, Verdict::Failed, "{script}{output}");
    }
}
