//! Tests how checks, findings and gaps make a verdict.

use splitbrain_core::base::Time;
use splitbrain_core::finding::{Code, Finding, Severity};

use super::*;

/// Reports a finding at a line, and returns its severity at that time.
fn report(judge: &mut Judge, code: Code, line: usize) -> Severity {
    let finding = judge.weigh(Finding::new(code, line.to_string()).at(line));
    judge.add(&finding);
    finding.severity
}

#[test]
fn only_sufficient_evidence_is_a_judgment() {
    let mut judge = Judge::default();
    judge.count("messages", &CheckOutcome::held_for(3, "message").insufficient());
    judge.count("leaders", &CheckOutcome::NotApplicable("no leader".to_owned()));
    judge.count("durable", &CheckOutcome::no_evidence("no write"));
    judge.note_negated_result();
    assert_eq!(judge.judgments(), 0);
    judge.count("expect", &CheckOutcome::held_for(1, "server"));
    assert_eq!(judge.judgments(), 1);
    assert_eq!(judge.results(), 5);
    assert_eq!(judge.counts().to_string(), "2 checks held, 1 undecided, 1 skipped (leaders)");
}

#[test]
fn a_miss_is_undecided_only_if_a_check_runs_later() {
    let mut judge = Judge::default();
    // Lines 2 and 3 are the body of a loop.
    for (line, is_check) in [(1, false), (2, true), (3, false), (2, true), (3, false), (5, false)] {
        judge.plan_line(line, if is_check { LineRole::Check } else { LineRole::NoCheck });
    }
    assert_eq!(report(&mut judge, Code::EmptyRole, 5), Severity::Warning);
    assert_eq!(judge.verdict(), Verdict::Passed);
    assert_eq!(report(&mut judge, Code::EmptyRole, 3), Severity::Undecided);
    assert_eq!(judge.verdict(), Verdict::Undecided);
}

#[test]
fn a_check_or_output_that_was_not_planned_raises_earlier_gaps() {
    let mut judge = Judge::default();
    judge.plan_line(1, LineRole::NoCheck);
    report(&mut judge, Code::EmptyRole, 1);
    report(&mut judge, Code::DiskModelLimit, 1);
    assert_eq!(judge.weigh_again(), []);
    let raised = |judge: &mut Judge| judge.weigh_again().iter().map(|it| it.code).collect::<Vec<_>>();
    judge.note_printed_output();
    assert_eq!(raised(&mut judge), [Code::DiskModelLimit]);
    judge.plan_line(2, LineRole::Check);
    assert_eq!(raised(&mut judge), [Code::EmptyRole]);
}

#[test]
fn a_flood_of_warnings_does_not_hide_that_a_run_is_undecided() {
    let mut judge = Judge::default();
    for line in 1..=2_000 {
        report(&mut judge, Code::EmptyRole, line);
    }
    judge.plan_line(2_001, LineRole::Check);
    report(&mut judge, Code::EmptyRole, 2_001);
    assert_eq!(judge.gaps_and_notes().len(), 1_001);
    assert_eq!(judge.verdict(), Verdict::Undecided);
}

#[test]
fn a_check_of_responses_covers_only_the_history_so_far() {
    let mut judge = Judge::default();
    assert!(!judge.has_checked_responses(0));
    judge.note_checked_responses(5);
    assert!(judge.has_checked_responses(5));
    assert!(!judge.has_checked_responses(6));
}

#[test]
fn a_triggered_fault_excuses_only_the_check_that_it_has_met() {
    let scope = CheckScope { nodes: &[], links: None, since: Time(0), attempts: FailedAttempts::Many };
    let mut judge = Judge::default();
    judge.note_triggered_fault();
    assert_eq!(judge.find_excuse(&ActiveFaults::default(), scope), Some(Excuse::TriggeredFault));
    judge.begin_check();
    assert_eq!(judge.find_excuse(&ActiveFaults::default(), scope), None);
}
