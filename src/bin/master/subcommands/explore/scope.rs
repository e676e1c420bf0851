//! `master explore --scope`: checks every schedule of a small scope, and saves the first that fails.

use std::path::Path;

use serde_json::json;
use splitbrain_core::base::{ToolError, Verdict, counted};
use splitbrain_core::checks::CheckCounts;
use splitbrain_explore::{
    FailingSchedule, ReportedSchedule, Scope, ScopeEnd, ScopeOutcome, ScopeProgress, ScopeSearch, ScopeSubject,
    ServersUnderTest, StateView, file_name, search_scope,
};
use splitbrain_process::WallLimit;
use splitbrain_process::listen_for_signals;

use crate::arguments::{ExploreArguments, ReportFormat};
use crate::shared::findings::{check_out, text_of_finding};
use crate::shared::output::{print, prose, tell};
use crate::shared::search_progress::ProgressLine;

/// Searches a scope, and prints what is known of it then.
pub fn explore_scope(scope: Scope, arguments: &ExploreArguments) -> Result<Verdict, ToolError> {
    check_out(&arguments.out)?;
    let interruption = listen_for_signals()?;
    let _limit = arguments.wall_limit.map(|seconds| WallLimit::start(seconds, &interruption)).transpose()?;
    let servers = arguments.built_in_servers();
    let view = StateView::of_included(servers);
    let subject = ScopeSubject { servers, view, invariants: &[], interruption: &interruption, at_end: &|_| {} };
    let progress = ProgressLine::begin();
    let report = |ScopeProgress { schedules, states, .. }| {
        progress.update(|_| vec![format!("so far: {states} states"), format!("{schedules} schedules")]);
    };
    let (outcome, checks) = search_scope(&ScopeSearch { scope, subject, jobs: arguments.jobs(), report: &report });
    drop(progress);
    let found = match &outcome.end {
        ScopeEnd::Fails(found) => Some(saved(found, servers, &arguments.out)),
        ScopeEnd::Holds | ScopeEnd::Incomplete(_) => None,
    };
    let checks = (outcome.verdict() == Verdict::Passed).then_some(&checks);
    print(match arguments.output.format {
        ReportFormat::Human => {
            let finding = found.as_ref().map(|found| text_of_finding("", found, None));
            let load = counted(u64::from(scope.operations), "operation");
            let grounds = checks.map(|checks| format!("evidence: {checks}; load: up to {load} in each schedule\n"));
            finding.unwrap_or_default() + &prose(&outcome.summary()) + &grounds.unwrap_or_default()
        }
        ReportFormat::Json => json_of(&outcome, found.as_ref(), checks),
    })?;
    Ok(match outcome.verdict() {
        Verdict::Undecided if interruption.happened() => Verdict::Interrupted,
        verdict => verdict,
    })
}

/// Saves a script that fails.
fn saved(found: &FailingSchedule, servers: ServersUnderTest, directory: &Path) -> ReportedSchedule {
    let mut found = ReportedSchedule::new(found.clone(), servers.bug.map(|bug| bug.name));
    if let Err(error) = found.save(directory, Path::new(&file_name(servers, &found.kind, "scope"))) {
        tell(format_args!("warning: the script was not saved: {error}"));
    }
    found
}

fn json_of(
    ScopeOutcome { scope, progress, end }: &ScopeOutcome,
    found: Option<&ReportedSchedule>,
    checks: Option<&CheckCounts>,
) -> String {
    let ScopeProgress { schedules, states, complete, is_narrowed } = progress;
    let (result, reason) = match end {
        ScopeEnd::Holds => ("holds", None),
        ScopeEnd::Fails(_) => ("fails", None),
        ScopeEnd::Incomplete(reason) => ("incomplete", Some(reason)),
    };
    let object = json!({
        "scope": scope, "result": result, "reason": reason, "schedules": schedules, "states": states,
        "complete": complete, "narrowed": is_narrowed, "found": found, "checks": checks,
    });
    format!("{object}\n")
}
