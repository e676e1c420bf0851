//! Checks the responses of a workload, and reports its verdict and metrics.
//!
//! Deliberately missing: the rules of each workload, which are in splitbrain-checker. No time passes here.

use std::collections::BTreeMap;

use splitbrain_checker::history::{Call, CallOutcome};
use splitbrain_checker::workload::{
    NO_ACKNOWLEDGED_WRITE, NO_SUCCESSFUL_READ, WorkloadReport, WriteEvidence, common_figures, has_only_failed_reads,
    what_never_succeeded,
};
use splitbrain_core::base::{NodeName, beginning, counted, limits};
use splitbrain_core::finding::{Code, Finding, GapKind, REMEDIES};
use splitbrain_core::trace::{FailureKind, Problem};
use splitbrain_core::wire::ErrorCode;
use splitbrain_core::wire::printed::on_one_line;
use splitbrain_system::Evidence;

use crate::commands::workloads::access::has_lost_access;
use crate::commands::workloads::consoles::{describe_misunderstanding, describe_open_line, unproven_silence};
use crate::judge::{
    CheckOutcome, CheckScope, CheckViolation, Excuse, FailedAttempts, LinkFilter, RenderedViolation, SURPLUS_RESPONSE,
    UndecidedCause,
};
use crate::state::{Experiment, FinishedWorkload, WorkloadClient, WorkloadRun};
use splitbrain_orchestrator::RunError;

/// What to do about a workload that had too little to check.
const MORE_REQUESTS: &str = "increase `rate` or `time`";
const MORE_SUCCESSES: &str = "increase `rate` or `time`, and check that the servers respond once the faults are over";

/// Checks a workload that has ended, during which servers sent `messages` to each other.
pub(super) fn check_workload(experiment: &mut Experiment, mut run: WorkloadRun, messages: u64) -> Result<(), RunError> {
    let name = run.kind.name;
    leave_out_unsupported_cas(experiment, &mut run)?;
    let others = calls_of_others(experiment);
    run.workload.note_others(&others);
    let mut report = check_responses(experiment, &run);
    if experiment.judge().has_surplus_response() && !std::mem::take(&mut report.problems).is_empty() {
        report.unknown.push(SURPLUS_RESPONSE.to_owned());
    }
    // The reasons that follow only say that too few requests succeeded.
    let is_inconclusive = !report.unknown.is_empty();
    let mut gaps = check_liveness(experiment, &run, &mut report);
    if report.problems.is_empty() {
        report.problems.extend(describe_unserved(&run));
    }
    add_possible_causes(experiment, &run, &mut report);
    let writes = WriteEvidence::of(&*run.workload, &run.operations, &others);
    if report.unknown.is_empty() && writes == WriteEvidence::NoneAcknowledged {
        report.unknown.push(NO_ACKNOWLEDGED_WRITE.to_owned());
        experiment.judge_mut().note_unacknowledged_workload();
    }
    if report.unknown.is_empty() && has_only_failed_reads(&run.operations) {
        report.unknown.push(NO_SUCCESSFUL_READ.to_owned());
    }
    if report.unknown.is_empty() && run.needs_each_kind() {
        for kind in what_never_succeeded(&run.operations).rare {
            report.unknown.push(format!("no `{kind}` succeeded"));
        }
    }
    if let Some(gap) = too_few_requests(&run, writes) {
        gaps.push(gap);
    }
    let responses = count_responses(&run.operations);
    print_report(experiment, &run, &report, messages)?;
    experiment.workloads_mut().other_calls.append(&mut run.operations);
    if !report.problems.is_empty() {
        return experiment.conclude(name, describe_problems(name, report.problems));
    }
    if !report.unknown.is_empty() {
        return conclude_undecided(experiment, name, report.unknown, is_inconclusive);
    }
    experiment.judge_mut().note_pass(name);
    let held = CheckOutcome::held_for(responses, "response");
    experiment.conclude(name, if writes == WriteEvidence::Acknowledged { held } else { held.insufficient() })?;
    for gap in gaps {
        experiment.report(gap)?;
    }
    Ok(())
}

/// A gateway offers `cas` for every server. If a server lacks the commands for it, that breaks no promise.
fn leave_out_unsupported_cas(experiment: &mut Experiment, run: &mut WorkloadRun) -> Result<(), RunError> {
    let count = run.operations.len();
    run.operations.retain(|call| {
        let is_unsupported = call.kind() == "cas" && call.outcome == CallOutcome::Refused(ErrorCode::NOT_SUPPORTED);
        !(is_unsupported && experiment.system().has_gateway(call.asked()))
    });
    if run.operations.len() == count {
        return Ok(());
    }
    let message = "the servers lack the commands for `cas`, so it is not checked; `cas=no` on the `run` line says so";
    experiment.report(Finding::new(Code::CasLeftOut, message))
}

/// Reports a failure if the running workload has got an answer that is impossible whatever follows. Requests without an
/// answer may have taken effect or not.
pub fn check_so_far(experiment: &mut Experiment) -> Result<(), RunError> {
    let others = calls_of_others(experiment);
    let services = experiment.settings().services.clone();
    let Some(run) = &mut experiment.workloads_mut().running else { return Ok(()) };
    // Such a workload can be checked only with its final reads.
    if run.workload.measures_the_end() {
        return Ok(());
    }
    run.workload.note_others(&others);
    let name = run.kind.name;
    let mut problems = services.describe(|| run.workload.check(&run.operations).problems);
    problems.extend(describe_unserved(run));
    if !problems.is_empty() {
        return experiment.conclude(name, describe_problems(name, problems));
    }
    let has_success = run.operations.iter().any(|call| call.succeeded().is_some());
    // The check holds only with the evidence that the end of the workload would require.
    let has_evidence = WriteEvidence::of(&*run.workload, &run.operations, &others) == WriteEvidence::Acknowledged
        && what_never_succeeded(&run.operations).is_empty()
        && !has_only_failed_reads(&run.operations);
    let responses = count_responses(&run.operations);
    if has_success {
        experiment.judge_mut().note_pass(name);
    }
    if has_evidence {
        experiment.conclude(name, CheckOutcome::held_for(responses, "response"))?;
    }
    Ok(())
}

/// Checks the responses by the rules of the workload.
fn check_responses(experiment: &Experiment, run: &WorkloadRun) -> WorkloadReport {
    let mut report = experiment.settings().services.describe(|| run.workload.check(&run.operations));
    // The first wrong responses were reported when they arrived.
    if run.wrong_count > 0 {
        let text = format!("{} invalid; the first is reported above", counted_answers(run.wrong_count));
        report.problems.insert(0, Problem::from(text).with_code(Code::WrongResponse));
    }
    let has_excuse = |client: &WorkloadClient| server_excuse(experiment, run, client.server).is_some();
    if is_silence_unproven(experiment, run) || run.clients.iter().all(has_excuse) {
        report.excuse_final_silence();
    }
    report
}

/// Returns whether requests may never have reached the servers. An adapter that has never responded may be broken itself.
fn is_silence_unproven(experiment: &Experiment, run: &WorkloadRun) -> bool {
    adapter_excuse(experiment, run).is_some()
        || run.clients.iter().any(|client| has_lost_access(experiment, run, client.server))
        || run.has_adapters && run.operations.iter().all(|call| call.outcome == CallOutcome::Unknown)
}

/// Adds to a report without problems what never succeeded, and the servers that stopped responding. Returns the gaps for
/// those that are excused.
fn check_liveness(experiment: &Experiment, run: &WorkloadRun, report: &mut WorkloadReport) -> Vec<Finding> {
    if !report.problems.is_empty() {
        return Vec::new();
    }
    let services = &experiment.settings().services;
    let excuse_of = |server| server_excuse(experiment, run, server).or_else(|| adapter_excuse(experiment, run));
    let is_unproven = is_silence_unproven(experiment, run);
    let doubt_about = |client: &WorkloadClient| {
        if client.is_answered {
            return None;
        }
        describe_misunderstanding(experiment, client.console.as_ref()?.node)
    };
    let reason_of = |client| unproven_silence(experiment, client).or_else(|| doubt_about(client));
    let blocked: BTreeMap<_, _> =
        run.clients.iter().filter_map(|client| Some((client.server, reason_of(client)?))).collect();
    let is_excused = |server: &NodeName| is_unproven || excuse_of(*server).is_some() || blocked.contains_key(server);
    // Without a fault as its cause, such a console leaves open whether its server works.
    let unexplained = blocked.iter().find(|(server, _)| excuse_of(**server).is_none());
    report.unknown.extend(unexplained.map(|(_, reason)| reason.clone()));
    let never = services.describe(|| what_never_succeeded(&run.operations));
    report.unknown.extend(never.in_outage);
    if run.clients.iter().all(|client| is_excused(&client.server)) {
        report.unknown.extend(never.problems.into_iter().map(|problem| problem.text));
    } else if !never.problems.is_empty() {
        report.problems.extend(never.problems);
        return Vec::new();
    }
    let (excused, silent): (Vec<_>, Vec<_>) = run.silent_servers().into_iter().partition(is_excused);
    report.problems.extend(silent.into_iter().map(|server| unexcused_silence(experiment, run, server)));
    // Nobody expects a response from a dead or paused server.
    let running = excused.into_iter().filter(|server| experiment.cluster().is_running(*server));
    running.map(|server| services.describe(|| excused_silence(server, excuse_of(server)))).collect()
}

/// Returns a fault that the script has left in force, and that may keep a server from responding to this workload.
fn server_excuse(experiment: &Experiment, run: &WorkloadRun, server: NodeName) -> Option<Excuse> {
    let mut nodes = vec![server];
    let mut links: Option<LinkFilter<'_>> = None;
    if !run.workload.is_answered_alone() {
        // A server may wait for any other one.
        nodes.extend(experiment.system().joined_servers());
        links = Some(&|from, to| from.is_server() && to.is_server());
    }
    experiment.find_excuse(CheckScope { nodes: &nodes, links, since: run.until, attempts: FailedAttempts::One })
}

fn adapter_excuse(experiment: &Experiment, run: &WorkloadRun) -> Option<Excuse> {
    let nodes = if run.has_drivers() { &Vec::from_iter(run.servers()) } else { &run.client_nodes };
    experiment.active_faults().adapter_excuse(nodes)
}

fn unexcused_silence(experiment: &Experiment, run: &WorkloadRun, server: NodeName) -> Problem {
    let last = run.operations.iter().filter(|call| call.asked() == server).filter_map(Call::succeeded).max();
    let last = last.map(|last| format!("; a request last succeeded at {}", last.at)).unwrap_or_default();
    let unanswered = run.operations.iter().rfind(|call| call.asked() == server).map(|call| call.event);
    let mut text =
        experiment.render(format_args!("{server} stopped responding, and no active fault explains it{last}"));
    let mut clients = run.clients.iter().filter(|client| client.server == server);
    if let Some(line) = clients.find_map(|client| describe_open_line(experiment, client)) {
        text += &format!("; {line}");
    }
    Problem::of(unanswered, text).with_code(Code::StoppedResponding)
}

/// Describes the requests that had to succeed and did not, if there are any.
fn describe_unserved(run: &WorkloadRun) -> Option<Problem> {
    let first = &run.operations[*run.unserved.first()?];
    let count = run.unserved.len();
    let all = counted(run.operations.len() as u64, "request");
    let text = format!(
        "{count} of {all} got an error or no response from a running server; the first went to {} at {} s",
        first.asked(),
        first.begun.at
    );
    Some(Problem::of([first.event], text).with_code(Code::RequestsUnanswered).about(first.kind()))
}

/// Adds what may explain why a workload is invalid or undecided.
fn add_possible_causes(experiment: &mut Experiment, run: &WorkloadRun, report: &mut WorkloadReport) {
    let adapter_failure = || experiment.settings().services.describe(|| last_adapter_failure(run));
    if !report.problems.is_empty() {
        let mut causes = remaining_faults(experiment, run);
        causes.extend(adapter_failure());
        experiment.set_possible_causes(causes);
    } else if !report.unknown.is_empty()
        && let Some(failure) = adapter_failure()
    {
        report.unknown.push(failure);
    }
}

/// Describes what the script has done that may explain the violations of a workload.
fn remaining_faults(experiment: &Experiment, run: &WorkloadRun) -> Vec<String> {
    let mut causes = Vec::new();
    let mut servers: Vec<_> = run.clients.iter().map(|client| client.server).collect();
    let mut excuses = servers.iter().filter_map(|server| server_excuse(experiment, run, *server));
    let can_be_cleared = |excuse| !matches!(excuse, Excuse::DamagedDisk(_));
    if adapter_excuse(experiment, run).is_some() || excuses.any(can_be_cleared) {
        causes.push("faults were still active when the workload ended; clear them earlier, then `wait`".to_owned());
    }
    if !run.workload.is_answered_alone() {
        servers = experiment.system().joined_servers().iter().copied().collect();
    }
    if let Some(server) = experiment.active_faults().damaged_disk(&servers) {
        causes.push(experiment.render(format_args!("the script destroyed data on the disk of {server}")));
    }
    causes
}

/// Returns a gap if a workload that is valid proves little.
fn too_few_requests(run: &WorkloadRun, writes: WriteEvidence) -> Option<Finding> {
    let what = if run.operations.iter().all(|call| call.is_last) {
        "sent only its final requests"
    } else if writes == WriteEvidence::NoneRequested {
        "sent no write that could succeed"
    } else {
        return None;
    };
    let text = format!("the {} workload {what}, so it proves little; {MORE_REQUESTS}", run.kind.name);
    Some(Finding::new(Code::IdleWorkload, text))
}

/// Prints the verdict, the metrics and the warnings, and keeps the metrics for `require`.
fn print_report(
    experiment: &mut Experiment,
    run: &WorkloadRun,
    report: &WorkloadReport,
    messages: u64,
) -> Result<(), RunError> {
    let name = run.kind.name;
    let verdict = if !report.problems.is_empty() {
        "not valid"
    } else if !report.unknown.is_empty() {
        "undecided"
    } else {
        "valid"
    };
    experiment.print(&format!("{name}: {verdict}"))?;
    let common = common_figures(&*run.workload, &run.operations, messages);
    let figures: Vec<_> = common.into_iter().chain(report.figures.iter().cloned()).collect();
    for (name, figure) in &figures {
        experiment.print(&format!("  {name:<20} {figure}"))?;
    }
    experiment.workloads_mut().finished = Some(FinishedWorkload { name, figures });
    for warning in &report.warnings {
        experiment.warn(warning)?;
    }
    Ok(())
}

/// Reports why a workload is undecided. There is at least one reason.
fn conclude_undecided(
    experiment: &mut Experiment,
    name: &str,
    mut reasons: Vec<String>,
    is_inconclusive: bool,
) -> Result<(), RunError> {
    let (kind, remedy) =
        if is_inconclusive { (GapKind::Inconclusive, REMEDIES) } else { (GapKind::NoEvidence, MORE_SUCCESSES) };
    let first = UndecidedCause::new(kind, reasons.remove(0)).with_remedy(remedy);
    experiment.conclude(name, CheckOutcome::Undecided(first))?;
    for reason in reasons {
        experiment.report_outcome(name, CheckOutcome::Undecided(UndecidedCause::new(kind, reason)))?;
    }
    Ok(())
}

fn count_responses(calls: &[Call]) -> usize {
    calls.iter().filter(|call| call.outcome != CallOutcome::Unknown).count()
}

/// Returns the gap for a running server that has stopped responding. Without an `excuse`, its adapter may be the cause.
fn excused_silence(server: NodeName, excuse: Option<Excuse>) -> Finding {
    let cause = match excuse {
        Some(excuse) => excuse.to_string(),
        None => "its adapter may not have reached it".to_owned(),
    };
    let message = format!(
        "{server} did not respond to the last requests of the workload, which is inconclusive because {cause}; \
         {REMEDIES}"
    );
    Finding::new(Code::ExcusedSilence, message)
}

/// Returns the calls that are not those of the running workload.
fn calls_of_others(experiment: &Experiment) -> Vec<Call> {
    let mut others = experiment.system().evidence().map(Evidence::operations_of_joined_clients).unwrap_or_default();
    others.extend_from_slice(&experiment.workloads().other_calls);
    others
}

/// Describes the error of the first client whose adapter has failed in its last request.
fn last_adapter_failure(run: &WorkloadRun) -> Option<String> {
    for client in &run.clients {
        if let Some((_, text)) = &client.adapter_failure {
            let text = on_one_line(&beginning(text, 2 * limits::QUOTED_BYTES)).into_owned();
            return Some(match &client.console {
                Some(console) => format!("the last request at the console of {} failed: {text}", console.node),
                None => format!("the last request for {} failed in its adapter: {text}", client.server),
            });
        }
    }
    None
}

/// Returns `1 response was`, `7 responses were` and so on.
fn counted_answers(count: u64) -> String {
    format!("{} {}", counted(count, "response"), if count == 1 { "was" } else { "were" })
}

/// Returns the violation of a workload, which has at least one problem.
fn describe_problems(name: &str, problems: Vec<Problem>) -> CheckOutcome {
    let Problem { code, operand, .. } = &problems[0];
    let mut finding = Finding::new(code.unwrap_or(Code::InvalidWorkload), in_lines(name, &problems)).about(name);
    finding.operands.extend(operand.clone());
    CheckOutcome::Violated(CheckViolation::Property(RenderedViolation {
        finding,
        kind: FailureKind::InvalidWorkload,
        problems,
    }))
}

/// Returns the text of the finding for these problems, of which only the first are shown.
fn in_lines(name: &str, problems: &[Problem]) -> String {
    let mut text = format!("{name} is not valid:");
    for problem in problems.iter().take(Problem::MAX_SHOWN) {
        text += &format!("\n  {}", problem.text.replace('\n', "\n  "));
    }
    if problems.len() > Problem::MAX_SHOWN {
        text += &format!("\n  and {} more", problems.len() - Problem::MAX_SHOWN);
    }
    text
}
