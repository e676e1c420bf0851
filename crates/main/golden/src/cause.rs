//! Finds the one line that explains best why a case did not pass, and the whole explanation that follows it.
//!
//! Many readers of reports show only the first line. If a node died, that line is from its log, such as `SyntaxError:
//! invalid syntax`.

use std::path::Path;

use splitbrain_commands::{ScriptFailure, ScriptOutcome};
use splitbrain_core::base::Verdict;
use splitbrain_core::finding::Finding;
use splitbrain_core::trace::{FailureKind, StopReason};
use splitbrain_core::wording::LOG_PREFIX;
use splitbrain_logs::last_error;

use crate::difference::TextDiff;
use crate::outcome::{CaseOutcome, CaseStatus, GoldenDifference, UNANSWERED};

/// Returns in one line why a case did not pass, or `None` if it passed.
pub(super) fn cause(outcome: &CaseOutcome) -> Option<String> {
    if outcome.status.is_passed() {
        return None;
    }
    let cause = match cause_from_run(outcome) {
        Some(cause) => cause.text,
        None => cause_of_difference(outcome.differences_snapshots_first().first()?),
    };
    match (&outcome.evidence.divergence, outcome.status) {
        (Some(divergence), CaseStatus::NotDeterministic) => Some(format!("{cause}; {}", divergence.summary)),
        _ => Some(cause),
    }
}

/// Returns why a case did not pass, in several lines, the cause first. If the run itself names the cause, the
/// differences of its transcript are left out, because they contain the same.
pub(super) fn explanation(outcome: &CaseOutcome) -> String {
    let run_cause = cause_from_run(outcome);
    let mut comparisons = String::new();
    for difference in outcome.differences_snapshots_first() {
        let repeats_cause = run_cause.is_some() && difference.what.diff().is_some();
        if !repeats_cause {
            comparisons += &describe_difference(difference);
        }
    }
    if let Some(divergence) = &outcome.evidence.divergence {
        comparisons += &divergence.to_string();
    }
    match &run_cause {
        Some(cause) => with_cause_first(&outcome.stderr, cause) + &comparisons,
        None => comparisons + &outcome.stderr,
    }
}

/// Formats a difference with its path and the lines that differ.
fn describe_difference(GoldenDifference { path, what }: &GoldenDifference) -> String {
    let place = what.line().map(|line| format!(":{line}")).unwrap_or_default();
    let difference = what.diff().map(TextDiff::shown).unwrap_or_default();
    format!("{}{place}: {}\n{difference}", path.display(), what.sentence())
}

/// Returns the cause if the run itself did not pass. `None` if only a comparison with a golden file or another run
/// failed.
fn cause_from_run(outcome: &CaseOutcome) -> Option<RunCause> {
    let is_of_comparison =
        matches!(outcome.status, CaseStatus::New | CaseStatus::Differs | CaseStatus::NotDeterministic);
    if outcome.status.is_passed() || is_of_comparison {
        return None;
    }
    let Some(run) = &outcome.run else { return outcome.error.clone().map(RunCause::line) };
    let script = &outcome.case.script;
    // The comparison may have gaps that the run lacks.
    let of_case = outcome.gaps.iter().max_by_key(|gap| gap.severity).filter(|_| run.verdict == Verdict::Passed);
    match of_case {
        Some(gap) if gap.is_undecided() => Some(cause_of_gap(gap, script)),
        Some(_) | None => cause_of_run(run, script).or_else(|| Some(cause_of_gap(of_case?, script))),
    }
}

/// Returns the cause, followed by the standard error of the run without the lines that contain the cause.
fn with_cause_first(stderr: &str, RunCause { text, lines }: &RunCause) -> String {
    let rest = stderr.lines().filter(|line| !lines.iter().any(|known| known == line));
    std::iter::once(text.as_str()).chain(rest).map(|line| format!("{line}\n")).collect()
}

fn cause_of_difference(difference: &GoldenDifference) -> String {
    format!("{}: {}", difference.path.display(), difference.in_one_line())
}

/// The reason why a run did not pass.
#[derive(Debug, PartialEq, Eq)]
struct RunCause {
    text: String,
    /// The lines of standard error that contain the reason.
    lines: Vec<String>,
}

impl RunCause {
    /// Returns a cause that is one whole line of standard error.
    fn line(text: String) -> Self {
        Self { lines: vec![text.clone()], text }
    }
}

/// Returns what stopped the run, or else its first finding, or else its worst gap or its unanswered operations.
fn cause_of_run(run: &ScriptOutcome, script: &Path) -> Option<RunCause> {
    let ScriptOutcome { failures, stopped, stop_reason, stop_log, unanswered, gaps, .. } = run;
    let of_gap = |gap| cause_of_gap(gap, script);
    if let Some(reason) = stopped {
        return Some(cause_in_words("error: ", reason, stop_log, *stop_reason));
    }
    if let Some(finding) = failures.first() {
        return Some(cause_of_failure(finding, script));
    }
    if let Some(gap) = gaps.iter().find(|gap| gap.is_undecided()) {
        return Some(of_gap(gap));
    }
    if let Some(unanswered) = unanswered {
        return Some(RunCause::line(format!("{UNANSWERED}{unanswered}")));
    }
    // Under `--deny-warnings`, a warning alone fails the run.
    gaps.first().map(of_gap)
}

fn cause_of_gap(gap: &Finding, script: &Path) -> RunCause {
    RunCause { lines: vec![gap.in_script(script.display())], ..cause_in_evidence(&gap.located(script.display())) }
}

/// Makes a cause from a finding. If its first line only says which check failed, the first problem follows.
fn cause_of_failure(finding: &ScriptFailure, script: &Path) -> RunCause {
    let mut cause = cause_in_evidence(&finding.finding.located(script.display()));
    // Standard error has this label before a finding.
    cause.lines[0].insert_str(0, "failed: ");
    let is_bare_check = finding.kind != FailureKind::Command && !finding.finding.message.contains(": ");
    let lacks_cause = cause.lines.len() == 1 && (is_bare_check || finding.finding.message.ends_with(':'));
    if lacks_cause && let Some(problem) = finding.finding.evidence.first() {
        let summary = finding.summary.as_deref().unwrap_or(problem.trim().trim_end_matches(':'));
        cause.text = format!("{}: {summary}", cause.text.trim_end_matches(':'));
        cause.lines.push(format!("  {problem}"));
    }
    cause
}

/// Makes a cause from a finding or a gap. Its evidence is free text, in which the output of a program may be quoted.
fn cause_in_evidence(text: &str) -> RunCause {
    let log: Vec<_> = text.lines().filter_map(|line| Some(line.strip_prefix(LOG_PREFIX)?.to_owned())).collect();
    cause_in_words("", text, &log, None)
}

/// Makes a cause from a reason, whose first line follows `label` on standard error. If a line of `log` names an error,
/// it comes first, because it explains more.
fn cause_in_words(label: &str, reason: &str, log: &[String], stop: Option<StopReason>) -> RunCause {
    let first = reason.lines().next().unwrap_or_default();
    let heading = format!("{label}{first}");
    let texts: Vec<_> = log.iter().map(|line| line.trim()).collect();
    // Without a line that names an error, the last line of the log of a node that died is the best one.
    let named = match last_error(&texts) {
        Some(lines) => lines,
        None if stop.is_some_and(StopReason::is_death) && !log.is_empty() => log.len() - 1..log.len(),
        None => return RunCause::line(heading),
    };
    let text = format!("{} ({first})", texts[named.clone()].join(" "));
    let lines = log[named].iter().map(|line| format!("{LOG_PREFIX}{line}"));
    RunCause { text, lines: std::iter::once(heading).chain(lines).collect() }
}

#[cfg(test)]
mod tests {
    use splitbrain_commands::{RunOptions, TABLE, UnansweredOperations, run_script};
    use splitbrain_core::base::NodeName;
    use splitbrain_core::finding::{Code, Finding};
    use splitbrain_orchestrator::{InMemory, Interruption};
    use splitbrain_script::Source;

    use super::*;

    fn failure(message: &str, evidence: Vec<String>) -> Finding {
        let mut finding = Finding::new(Code::Unexpected, message);
        finding.evidence = evidence;
        finding
    }

    fn passed_run() -> ScriptOutcome {
        let source = Source::from_bytes("a.txt", "wait 1s\n".into()).unwrap();
        let script = splitbrain_script::parse(&TABLE, &source).unwrap();
        run_script(&script, RunOptions::silent(Box::new(InMemory), &Interruption::default()), Vec::new())
    }

    #[test]
    fn the_log_of_a_node_that_died_says_why_in_every_language() {
        for (log, cause) in [
            (
                "  File \"server.py\", line 1\n    store = {\n            ^\nSyntaxError: '{' was never closed",
                "SyntaxError: '{' was never closed",
            ),
            (
                "Traceback (most recent call last):\n  File \"s.py\", line 3, in <module>\nlab.Stop: over",
                "lab.Stop: over",
            ),
            (
                "/lab/server.js:1\nconst = 1\n      ^\n\nSyntaxError: Unexpected token '='\n    at wrapSafe (node:internal)\n\nNode.js v22.1.0",
                "SyntaxError: Unexpected token '='",
            ),
            (
                "Exception in thread \"main\" java.lang.IllegalStateException: x\n\tat Lab.main(Lab.java:3)\nCaused by: java.io.IOException: y\n\t... 1 more",
                "Caused by: java.io.IOException: y",
            ),
            (
                "panic: assignment to entry in nil map\n\ngoroutine 1 [running]:\nmain.main()\n\t/lab/main.go:5 +0x1d\nexit status 2",
                "panic: assignment to entry in nil map",
            ),
            (
                "thread 'main' panicked at src/main.rs:2:5:\nno such key\nnote: run with `RUST_BACKTRACE=1`",
                "thread 'main' panicked at src/main.rs:2:5: no such key",
            ),
            ("sh: 1: pyhton3: not found", "sh: 1: pyhton3: not found"),
        ] {
            let stop_log = log.lines().map(str::to_owned).collect();
            let log: String = log.lines().map(|line| format!("\n{LOG_PREFIX}{line}")).collect();
            let reason = format!("s1 died: exit status 1\n  the last lines of its log:{log}\n  while x");
            let stop_reason = Some(StopReason::NodeDied { node: NodeName::server(1) });
            let run = ScriptOutcome { stopped: Some(reason.clone()), stop_reason, stop_log, ..passed_run() };
            let stderr = format!("warning: a.txt:1: w\nerror: {reason}\n");
            let expected = format!("{cause} (s1 died: exit status 1)");
            let cause = cause_of_run(&run, Path::new("a.txt")).expect("it says why");
            assert_eq!(cause.text, expected);
            let told = with_cause_first(&stderr, &cause);
            assert!(
                told.starts_with(&format!("{expected}\nwarning: a.txt:1: w\n  the last lines of its log:\n")),
                "{told}"
            );
            assert_eq!(told.matches("s1 died").count(), 1, "{told}");
        }
    }

    #[test]
    fn the_first_problem_follows_a_line_that_only_names_the_check() {
        let violation = || FailureKind::Violation { reason: String::new() };
        for (kind, text, expected) in [
            (FailureKind::InvalidWorkload, "g-set is not valid:", "a.txt:4: g-set is not valid: one\n  two\n"),
            (violation(), "a violation (checked 2 keys)", "a.txt:4: a violation (checked 2 keys): one\n  two\n"),
            (violation(), "a violation: s1 differs", "a.txt:4: a violation: s1 differs\n  one\n  two\n"),
        ] {
            let evidence = vec!["one".to_owned(), "two".to_owned()];
            let finding = ScriptFailure { kind, finding: failure(text, evidence).at(4), ..ScriptFailure::default() };
            let cause = cause_of_failure(&finding, Path::new("a.txt"));
            assert_eq!(with_cause_first(&format!("failed: a.txt:4: {finding}\n"), &cause), expected);
        }
    }

    #[test]
    fn the_summary_of_a_problem_replaces_its_first_line() {
        let text = "invalid:".to_owned();
        let evidence = vec!["see below".to_owned()];
        let finding = ScriptFailure {
            finding: failure(&text, evidence),
            summary: Some("c2 read 1".to_owned()),
            ..ScriptFailure::default()
        };
        assert_eq!(cause_of_failure(&finding, Path::new("a.txt")).text, "a.txt: invalid: c2 read 1");
    }

    #[test]
    fn what_stopped_a_run_comes_before_findings_and_these_before_unanswered_operations() {
        let evidence = vec!["state".to_owned()];
        let finding = ScriptFailure { finding: failure("f", evidence).at(4), ..ScriptFailure::default() };
        let unanswered = UnansweredOperations { count: 1, first: "a.txt:2".to_owned() };
        let unanswered = ScriptOutcome { unanswered: Some(unanswered), ..passed_run() };
        let failed = ScriptOutcome { failures: vec![finding], ..unanswered.clone() };
        let hangs = "s1: it did not end its answer within 5 s\n  the last lines of its log:\n  | ready";
        let stopped =
            ScriptOutcome { stopped: Some(hangs.to_owned()), stop_log: vec!["ready".to_owned()], ..failed.clone() };
        for (run, expected) in [
            (stopped, Some("error: s1: it did not end its answer within 5 s")),
            (failed, Some("a.txt:4: f")),
            (unanswered, Some("unanswered: 1 operation got no response; it is at a.txt:2")),
            (passed_run(), None),
        ] {
            let cause = cause_of_run(&run, Path::new("a.txt"));
            assert_eq!(cause.map(|cause| cause.text).as_deref(), expected);
        }
    }
}
