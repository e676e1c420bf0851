//! Tests what `Cluster::explore` draws and judges, and how failures of a user's machine show themselves.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{env, fs};

use splitbrain::{Cluster, ScheduleCheck, ScheduleFault, Scope};
use splitbrain_core::base::{NodeName, Time, Verdict};
use splitbrain_core::machine::{Input, Machine, Outputs, Setup, Violation};
use splitbrain_core::wire::control::{Inspect, InspectOk, PreVoteMode};
use splitbrain_core::wire::{Request, StateChange};
use splitbrain_explore::{SearchSwitches, ServersUnderTest, draw_schedule};
use splitbrain_orchestrator::Interruption;
use splitbrain_protocols::raft::{self, RaftServer};
use splitbrain_protocols::replicated::{Store, respond};
use test_series::one_of;

use crate::support::manual::read_page;
use crate::support::messages::message;

#[path = "../../examples/primary_backup.rs"]
#[expect(dead_code, reason = "an example has a main function")]
mod primary_backup;

#[test]
fn the_primary_backup_example_passes_all_checks() {
    primary_backup::check(20 / one_of(10) as u64);
}

/// A server that keeps a store in memory, and tells nobody of it.
#[derive(Default)]
struct Loner {
    store: Store,
    writes: u64,
}

impl Machine for Loner {
    type Peer = Infallible;

    fn step(&mut self, _now: Time, input: Input<'_, Infallible>, outputs: &mut Outputs) -> Result<(), Violation> {
        if let Input::Request { from, request } = input {
            self.writes += u64::from(matches!(request, Request::Write(_)));
            respond(request.id(from), &self.store.apply(&request.operation()), outputs);
        }
        Ok(())
    }

    fn inspect(&self, question: &Inspect) -> Option<InspectOk> {
        let pairs = self.store.pairs().skip(question.skipped());
        (question.part == splitbrain_core::wire::control::Part::Store).then(|| InspectOk::store(question, pairs))
    }
}

fn loners() -> Cluster {
    Cluster::new(|_| Loner::default())
}

/// An invariant that the first write violates.
fn has_no_writes(servers: &[(NodeName, &Loner)]) -> Result<(), String> {
    if servers.iter().any(|(_, loner)| loner.writes > 0) { Err("one".to_owned()) } else { Ok(()) }
}

/// A loner that reports its digest.
#[derive(Default)]
struct OpenLoner(Loner);

impl Machine for OpenLoner {
    type Peer = Infallible;

    fn step(&mut self, now: Time, input: Input<'_, Infallible>, outputs: &mut Outputs) -> Result<(), Violation> {
        self.0.step(now, input, outputs)
    }

    fn take_changes(&mut self) -> StateChange {
        StateChange { digest: Some(self.0.store.summary().digest), ..StateChange::default() }
    }
}

const STALE_READ: &str = "cluster servers=2 clients=2\nput c1 x 1\nget c2 x\nverify linearizable\n";

/// Returns the kind of fault that a line of a schedule sets.
fn fault_of(line: &str) -> Option<ScheduleFault> {
    Some(match line.trim_start_matches("may ").split(' ').collect::<Vec<_>>()[..] {
        ["drop" | "loss", ..] => ScheduleFault::Losses,
        ["hold" | "delay", ..] => ScheduleFault::Delays,
        ["duplicate", ..] => ScheduleFault::Duplicates,
        ["cut", ..] => ScheduleFault::Partitions,
        ["crash" | "kill", ..] => ScheduleFault::Crashes,
        ["pause", ..] => ScheduleFault::Pauses,
        ["clock", ..] => ScheduleFault::Clocks,
        ["disk", _, "slow", _] => ScheduleFault::SlowDisks,
        ["disk", _, "full"] => ScheduleFault::FullDisks,
        ["disk", _, "torn"] => ScheduleFault::TornWrites,
        ["disk", _, "wipe"] => ScheduleFault::WipedDisks,
        ["nominate", ..] => ScheduleFault::Nominations,
        _ => return None,
    })
}

#[test]
#[ignore = "slow"]
fn schedules_have_the_faults_that_are_switched_on_and_no_others() {
    use ScheduleFault::{Crashes, FullDisks, TornWrites, WipedDisks};
    let none = SearchSwitches::usual().with_faults(ScheduleFault::ALL, false);
    for &kind in ScheduleFault::ALL {
        let needs_crashes = [FullDisks, TornWrites, WipedDisks].contains(&kind);
        let allowed = if needs_crashes { vec![kind, Crashes] } else { vec![kind] };
        let switches = none.with_faults(&allowed, true);
        let servers = ServersUnderTest { switches, ..(&raft::PROTOCOL).into() };
        let has_kind = |seed: u64| {
            let script = draw_schedule(seed, servers, &Interruption::default(), &|_| None).plan.to_string();
            let faults: Vec<_> = script.lines().filter_map(fault_of).collect();
            assert!(faults.iter().all(|fault| allowed.contains(fault)), "only {allowed:?}:\n{script}");
            faults.contains(&kind)
        };
        let with_kind = (1..=100).filter(|seed| has_kind(*seed)).take(3).count();
        assert_eq!(with_kind, 3, "{kind:?} is hardly ever drawn");
    }
}

#[test]
#[ignore = "slow"]
fn raft_without_prevotes_fails_only_if_it_is_asked_to_be_available() {
    let cluster = Cluster::new(|mut setup: Setup| {
        setup.protocol_options.prevote = PreVoteMode::Off;
        RaftServer::new(&setup, Default::default())
    });
    let cluster = cluster.with_consensus();
    let found = cluster.clone().with_checks(&[ScheduleCheck::Available]).explore(1..=200).expect("a deaf server");
    assert_eq!(found.flaw.kind, "available", "{found}");
    cluster.assert_survives(1..=found.seed);
}

#[test]
#[ignore = "slow"]
fn a_primary_fails_only_if_its_disk_may_be_wiped() {
    let others = ScheduleFault::ALL;
    let cluster = primary_backup::cluster().without_faults(others).with_faults(&[ScheduleFault::Crashes]);
    let found = cluster.clone().with_faults(&[ScheduleFault::WipedDisks]).explore(1..=200).expect("s1 loses its log");
    assert!(found.script.contains("disk s1 wipe"), "{found}");
    cluster.assert_survives(1..=found.seed);
}

#[test]
fn a_check_fails_schedules_only_while_it_is_switched_on() {
    use ScheduleCheck::{Converged, Linearizable, Progress, Sequential, Sessions};
    let open = Cluster::new(|_| OpenLoner::default());
    let silent = primary_backup::cluster().without_faults(ScheduleFault::ALL);
    let unjudged = open.clone().without_checks(ScheduleCheck::ALL);
    let checks = [Linearizable, Sequential, Sessions, Converged];
    for check in checks.into_iter().step_by(one_of(4)) {
        let cluster = unjudged.clone().with_checks(&[check]);
        let found = cluster.explore(1..=50).unwrap_or_else(|| panic!("{check:?} finds nothing"));
        let is_stabilize = check == Converged && found.flaw.kind.starts_with("stabilize");
        assert!(found.flaw.kind == check.name() || is_stabilize, "{found}");
        assert_eq!(cluster.run(&found.script).verdict, Verdict::Failed);
        unjudged.assert_survives(found.seed..=found.seed);
    }
    // Progress does not bring back the demand that servers agree.
    let script = "cluster servers=2 clients=1\nput c1 x 1\nverify all\n";
    assert_eq!(open.clone().with_consensus().run(script).verdict, Verdict::Failed);
    open.with_consensus()
        .without_checks(&[Converged, ScheduleCheck::Durable, Linearizable])
        .run(script)
        .assert_passed();
    assert!(silent.run(script).transcript.contains("progress: holds"));
    assert!(!silent.without_checks(&[Progress]).run(script).transcript.contains("progress: holds"));
}

#[test]
fn the_manual_names_every_fault_and_every_check_of_verify() {
    let manual = read_page("docs/programs/library.md");
    let faults = ScheduleFault::ALL.iter().map(|fault| format!("`{fault:?}`"));
    let names = faults.chain(ScheduleCheck::ALL.iter().map(|check| format!("`{check:?}`")));
    assert_eq!(names.filter(|name| !manual.contains(name)).collect::<Vec<_>>(), [""; 0]);
    let table = read_page("docs/writing/checks.md").split("| `verify` |").nth(1).unwrap().split("\n\n").next().unwrap();
    let checks: BTreeSet<_> = table.lines().filter_map(|row| row.strip_prefix("| `")?.split('`').next()).collect();
    // Only a program can declare `agreement ordered`.
    assert_eq!(checks, ScheduleCheck::ALL.iter().map(|check| check.name()).chain(["ordered", "all"]).collect());
}

#[test]
fn stabilize_says_where_a_missing_digest_comes_from() {
    let reported = loners().run("cluster servers=2 clients=1\nstabilize\n").reported;
    assert!(reported.contains("without a digest") && reported.contains("`Machine::take_changes`"), "{reported}");
}

#[test]
fn a_failed_run_draws_its_own_machine_and_offers_no_other() {
    let outcome = loners().run(STALE_READ);
    let drawing = outcome.drawing();
    let text = drawing.text();
    assert!(text.starts_with("✗ not linearizable: c2 get x → ERR_KEY, but the key held 1\n"), "{text}");
    // The servers of `master` would have told each other of the write. And the states were replayed without a remark.
    assert!(!text.contains("s1 → s2") && !text.contains("incomplete: "), "{text}");
    assert!(
        outcome.reported.contains(&format!("{} `.drawing().why()`", message("cause", &[]))),
        "{}",
        outcome.reported
    );
    let why = drawing.why().unwrap();
    assert!(why.text().lines().count() < text.lines().count(), "{why}");
    for shown in [&outcome.reported, &outcome.transcript, &text, &why.text(), &drawing.picture().unwrap()] {
        assert!(!shown.contains("master show") && !shown.contains("--why"), "{shown}");
    }
    assert!(splitbrain::run(STALE_READ, &Default::default()).drawing().why().is_none());
}

#[test]
fn the_verdict_of_a_diagram_is_that_of_the_run() {
    static STARTS: AtomicU64 = AtomicU64::new(0);
    let fickle = Cluster::new(|_| {
        let mut loner = Loner::default();
        let value = splitbrain_core::store::Value::text(&STARTS.fetch_add(1, Ordering::Relaxed).to_string());
        loner
            .store
            .apply(&splitbrain_core::store::Operation::Put { key: splitbrain_core::store::Value::text("x"), value });
        loner
    });
    for (cluster, script, verdict) in [
        (loners(), "cluster servers=1 clients=1\nput c1 x 1\n", "✓ no check failed"),
        (
            loners().with_invariant("no writes", has_no_writes),
            STALE_READ,
            "✗ no writes: one (after a step of s1 at 0.001000)",
        ),
        (loners(), "heel\n", "✗ error: "),
        (loners(), "cluster servers=1 clients=1\nverify all\n", "? no verdict"),
        (fickle, STALE_READ, "a server is not deterministic"),
    ] {
        let text = cluster.run(script).drawing().text();
        assert!(text.starts_with(verdict) || verdict.starts_with('a') && text.contains(verdict), "{verdict}\n{text}");
    }
}

/// Returns the page that the message of a failed assertion names, and removes its file.
fn page_of_failure(assertion: impl FnOnce()) -> String {
    let message = *catch_unwind(AssertUnwindSafe(assertion)).unwrap_err().downcast::<String>().unwrap();
    let path = message.lines().last().and_then(|line| line.strip_prefix("HTML report of the run: ")).expect(&message);
    let folder = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("splitbrain");
    assert!(path.starts_with(folder.to_str().unwrap()), "{path}");
    let page = fs::read_to_string(path).unwrap();
    fs::remove_file(path).unwrap();
    page
}

#[test]
fn a_failed_assertion_leaves_a_page_and_names_it() {
    let scope = Scope { servers: 1, operations: 2, faults: 1 };
    // The first write ends a schedule, which leaves little to shrink.
    let read_only = loners().with_invariant("no writes", has_no_writes);
    for (page, verdict) in [
        (page_of_failure(|| loners().run(STALE_READ).assert_passed()), "✗ not linearizable"),
        (page_of_failure(|| read_only.assert_survives(1..=50)), "✗ no writes"),
        (page_of_failure(|| _ = loners().explore_scope(scope).assert_holds()), "✗ read-your-writes"),
    ] {
        assert!(page.contains(verdict), "{}", page.split("</title>").next().unwrap());
    }
}

/// A loner that panics at its second write.
#[derive(Default)]
struct Fragile(Loner);

impl Machine for Fragile {
    type Peer = Infallible;

    fn step(&mut self, now: Time, input: Input<'_, Infallible>, outputs: &mut Outputs) -> Result<(), Violation> {
        self.0.step(now, input, outputs)?;
        assert!(self.0.writes < 2, "one write is enough");
        Ok(())
    }
}

#[test]
fn a_schedule_in_which_a_server_panics_is_drawn() {
    let found = Cluster::new(|_| Fragile::default()).without_checks(ScheduleCheck::ALL).explore(1..=50).unwrap();
    assert!(found.drawing().text().starts_with("✗ a server panicked: one write is enough\n"), "{}", found.drawing());
    assert!(catch_unwind(|| panic!("other panics are still printed")).is_err());
}

#[test]
fn a_search_prints_a_panic_once() {
    let test = "library::search::a_schedule_in_which_a_server_panics_is_drawn";
    let mut suite = Command::new(env::current_exe().unwrap());
    // Resolving a backtrace takes longer than the search.
    suite.env("RUST_BACKTRACE", "0");
    let output = suite.args([test, "--exact", "--nocapture"]).output().unwrap();
    let printed = String::from_utf8(output.stderr).unwrap();
    let counts = ["one write is enough", "other panics are still printed"].map(|text| printed.matches(text).count());
    assert_eq!(counts, [1, 1], "{printed}");
}
