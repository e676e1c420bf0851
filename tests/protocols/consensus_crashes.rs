//! Lets servers crash at every output of runs with elections, puts of several clients, changes of leaders, and servers
//! that catch up. Nothing that was acknowledged is lost, every answer fits the position of its operation in the log, no
//! request occurs twice in a chain, and all chains that are ever shown are prefixes of one chain.
//!
//! The tests also check themselves: if servers send messages before the sync that these depend on, the loop must find
//! that.

mod hasty;
mod outputs;
mod scenarios;

use std::cell::RefCell;
use std::rc::Rc;

use hasty::FAMILIES;
use outputs::{Collector, Steps};
use scenarios::{SCENARIOS, SLOW_LEADER, Scenario, WHOLE_STORY};
use splitbrain_protocols::Protocol;
use test_series::one_of;

use crate::support::consensus::words::{in_words_of, protocols};
use crate::support::consensus::{self, Ended, Objection};
use crate::support::sampling::staggered;

const SERVERS: [u32; 3] = [1, 2, 3];
/// A number of outputs that no server reaches in these runs.
const NEVER: u64 = 1_000_000;

/// A crash point: a loss of power when a server has had this many outputs.
#[derive(Clone, Copy)]
struct Point {
    whose: Whose,
    server: u32,
    outputs: u64,
}

/// The servers that lose power at a crash point.
#[derive(Clone, Copy, Debug)]
enum Whose {
    /// Only the server whose outputs are counted.
    Its,
    /// All servers, when that server crashes.
    Everybodys,
}

impl Point {
    fn script(self, scenario: &Scenario) -> String {
        let Self { whose, server, outputs } = self;
        let crash = format!("crash s{server} after {outputs} outputs");
        let crash = match whose {
            Whose::Its => crash,
            Whose::Everybodys => format!("when s{server} dies: crash all\n{crash}"),
        };
        let disarm = format!("crash s{server} after {NEVER} outputs");
        scenario.text(&crash, &disarm)
    }

    /// Runs the scenario with this crash, and returns its verdict. Returns `None` if the server has fewer outputs.
    fn judge(self, scenario: &Scenario, protocol: &'static Protocol) -> Option<Result<(), Finding>> {
        let ended = consensus::run(&in_words_of(protocol, &self.script(scenario)), protocol, Vec::new());
        has_crashed(&ended).then(|| self.check(scenario, &ended))
    }

    fn check(self, scenario: &Scenario, ended: &Ended) -> Result<(), Finding> {
        let objections = ended.objections();
        let mut words: Vec<_> = objections.iter().map(Objection::to_string).collect();
        let answers = ended.seen.answers.len();
        if answers < scenario.least_answers {
            words.push(format!("only {answers} operations were answered"));
        }
        if words.is_empty() {
            return Ok(());
        }
        let Self { whose, server, outputs } = self;
        let place = format!("{}, {whose:?} power fails after {outputs} outputs of s{server}", scenario.name);
        Err(Finding { objections, text: format!("{place}: {}\n{}", words.join("\n"), ended.transcript) })
    }
}

/// What is wrong with the run of a crash point.
struct Finding {
    objections: Vec<Objection>,
    /// A description of all objections, followed by the transcript.
    text: String,
}

impl Finding {
    /// Returns whether safety is violated: an acknowledged write is lost, chains differ, or somebody got a wrong
    /// answer.
    fn is_harm(&self) -> bool {
        self.objections.iter().any(|objection| match objection {
            Objection::Lost { .. } | Objection::Forked(..) | Objection::Wrong { .. } | Objection::TooEarly(_) => true,
            Objection::NotPassed(..) | Objection::Twice(_) | Objection::Behind(_) => false,
        })
    }
}

fn has_crashed(ended: &Ended) -> bool {
    ended.transcript.lines().any(|line| line.contains(" crashed after ") || line.contains(" crashed at an output "))
}

/// Returns the verdicts on every `part`-th crash point of a scenario.
fn verdicts(
    whose: Whose,
    scenario: &Scenario,
    protocol: &'static Protocol,
    part: usize,
) -> impl Iterator<Item = Result<(), Finding>> {
    let points = move |server| (1..).step_by(part).map(move |outputs| Point { whose, server, outputs });
    let verdicts_on = move |server| points(server).map_while(move |point| point.judge(scenario, protocol));
    SERVERS.into_iter().flat_map(verdicts_on)
}

/// Returns the approximate number of crash points of a scenario, or what is wrong at the first that fails. Only one of
/// `part` points is tried.
fn loop_over(whose: Whose, scenario: &Scenario, protocol: &'static Protocol, part: usize) -> Result<usize, String> {
    verdicts(whose, scenario, protocol, part).try_fold(0, |points, verdict| match verdict {
        Ok(()) => Ok(points + part),
        Err(finding) => Err(finding.text),
    })
}

/// Returns the outputs of all steps in a run without a crash.
fn steps_of(scenario: &Scenario, protocol: &'static Protocol) -> Steps {
    let steps = Rc::default();
    let script = Point { whose: Whose::Its, server: 1, outputs: NEVER }.script(scenario);
    let ended =
        consensus::run(&in_words_of(protocol, &script), protocol, vec![Box::new(Collector::new(Rc::clone(&steps)))]);
    assert_eq!(ended.objections(), []);
    RefCell::take(&steps)
}

/// Checks that nothing is wrong at any crash point of any scenario, under any protocol.
fn nothing_is_lost(whose: Whose) {
    for protocol in protocols() {
        for scenario in SCENARIOS {
            let points = loop_over(whose, scenario, protocol, one_of(7));
            let points = points.unwrap_or_else(|found| panic!("{}: {found}", protocol.name));
            assert!(points >= 50, "{}, {}: only {points} points", protocol.name, scenario.name);
        }
    }
}

#[test]
#[ignore = "slow"]
fn single_crash_at_any_output_loses_no_acknowledged_write() {
    nothing_is_lost(Whose::Its);
}

#[test]
#[ignore = "slow"]
fn cluster_crash_at_any_output_loses_no_acknowledged_write() {
    nothing_is_lost(Whose::Everybodys);
}

#[test]
fn full_scenario_has_two_hundred_nontrivial_crash_points() {
    for protocol in protocols() {
        let count = steps_of(&WHOLE_STORY, protocol).count();
        assert!(count >= 200, "{}: {count} points", protocol.name);
    }
}

#[test]
#[ignore = "slow"]
fn crash_sweep_detects_a_message_sent_before_its_sync() {
    for family in FAMILIES {
        for (kind, protocol) in family.harmful {
            // The first scenario is long, and not made for a certain type of message. The others find the bug sooner.
            let mut verdicts = SCENARIOS.iter().rev().flat_map(|scenario| verdicts(Whose::Its, scenario, protocol, 1));
            let is_found = verdicts.any(|verdict| verdict.is_err_and(|finding| finding.is_harm()));
            assert!(is_found, "{kind} of {} before its sync is not found", protocol.name);
        }
    }
}

/// If all servers crash at once, messages between servers are lost with them. An answer to a client is not.
#[test]
fn an_answer_before_its_sync_is_found_where_all_servers_crash() {
    for family in staggered(FAMILIES, 2, 0) {
        let (_, protocol) = family.harmful.iter().find(|(kind, _)| *kind == "write_ok").expect("it is among them");
        // The scenario's leader, s3, sends the answers.
        let points = (1..).map(|outputs| Point { whose: Whose::Everybodys, server: 3, outputs });
        let mut verdicts = points.map_while(|point| point.judge(&SLOW_LEADER, protocol));
        let found = verdicts.find_map(Result::err).expect("it is found").text;
        assert!(found.contains("was acknowledged, and s1 lacks it"), "{found}");
    }
}

#[test]
#[ignore = "slow"]
fn messages_allowed_before_a_sync_are_safe() {
    for family in FAMILIES {
        for scenario in SCENARIOS {
            loop_over(Whose::Its, scenario, family.harmless, 1).unwrap_or_else(|objection| panic!("{objection}"));
        }
    }
}

/// The test above would prove nothing for messages that are never sent. Most of these messages do not depend on records
/// of their own step. They overtake earlier syncs of a slow disk.
#[test]
fn each_message_allowed_before_a_sync_is_exercised() {
    for family in staggered(FAMILIES, 2, 1) {
        let steps: Vec<_> = SCENARIOS.iter().map(|scenario| steps_of(scenario, family.harmless)).collect();
        for kind in family.harmless_kinds {
            let count: usize = steps.iter().map(|steps| steps.count_sent(kind)).sum();
            assert!(count > 0, "no {kind} of {} is said", family.harmless.name);
        }
    }
}
