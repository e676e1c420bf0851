//! Tests how checks, findings and gaps make a verdict.

use splitbrain_core::base::Time;
use splitbrain_core::gap::GapKind;

use super::*;

fn gap(impact: Impact, message: &str) -> Gap {
    Gap::new(GapKind::DiskModelLimit, impact, message)
}

#[test]
fn a_finding_outweighs_any_gap() {
    for (has_finding, impact, verdict) in [
        (false, None, Verdict::Passed),
        (false, Some(Impact::Warning), Verdict::Passed),
        (false, Some(Impact::Undecided), Verdict::Undecided),
        (true, None, Verdict::Failed),
        (true, Some(Impact::Undecided), Verdict::Failed),
    ] {
        let mut judge = Judge::default();
        if has_finding {
            judge.add_finding(ScriptFinding::default());
        }
        if let Some(impact) = impact {
            judge.add_gap(&gap(impact, "a"));
        }
        assert_eq!(judge.verdict(), verdict, "{has_finding}, {impact:?}");
    }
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
fn a_gap_that_waits_is_undecided_only_if_a_check_follows() {
    let mut judge = Judge::default();
    assert!(!judge.add_gap(&gap(Impact::LaterChecks, "before")));
    assert_eq!(judge.take_checked_gaps(), []);
    judge.note_printed_output();
    assert_eq!(judge.take_checked_gaps(), [gap(Impact::Undecided, "before")]);
    judge.add_gap(&gap(Impact::LaterChecks, "after"));
    assert_eq!(judge.take_checked_gaps(), []);
    assert_eq!(judge.take_unchecked_gaps(false), [gap(Impact::Warning, "after")]);
}

#[test]
fn a_flood_of_warnings_does_not_hide_that_a_run_is_undecided() {
    let mut judge = Judge::default();
    for number in 0..2_000 {
        judge.add_gap(&gap(Impact::Warning, &number.to_string()));
    }
    assert!(judge.add_gap(&gap(Impact::Undecided, "last")));
    assert_eq!(judge.gaps().len(), 1_001);
    assert_eq!(judge.verdict(), Verdict::Undecided);
}

#[test]
fn a_check_of_responses_covers_only_the_history_so_far() {
    let mut judge = Judge::default();
    assert!(!judge.has_checked_responses(0));
    judge.note_checked_responses(5);
    assert!(judge.has_checked_responses(5));
    assert!(!judge.has_checked_responses(6));
    judge.exempt_responses();
    judge.note_checked_responses(7);
    assert!(judge.has_checked_responses(8));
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
