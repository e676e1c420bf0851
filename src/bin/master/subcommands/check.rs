//! `master check`: judges a history, from a record of splitbrain or from another tool.

mod process;

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use splitbrain_checker::consistency::{Budget, Guarantee, HistoryVerdict, ModelName, Question, judge, verdict_word};
use splitbrain_checker::history::{Call, HistoryError, SavedHistory, on_keys};
use splitbrain_checker::workload::{ConsistencyModel, MODELS, SavedWorkload, drop_durable_keys, workloads_of};
use splitbrain_container::follow_parent;
use splitbrain_core::base::input_text::decode;
use splitbrain_core::base::{ShellCommand, SystemError, ToolError, Verdict};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_golden::looks_like_script;
use splitbrain_orchestrator::Interruption;
use splitbrain_record::{HISTORY, TRACE};

use crate::arguments::CheckArguments;
use crate::shared::input::is_standard_input;
use crate::shared::output::{print, print_for_reader, prose, tell};
use crate::shared::verdicts::final_verdict;
use crate::shared::waiting::listen;
use crate::subcommands::check::process::{CheckProcess, CheckedHistory};

/// The names of histories in a directory: those of a record, of Maelstrom and of Jepsen.
const HISTORIES: [&str; 4] = [HISTORY, "history.edn", "history.txt", "jepsen.log"];

/// What is said in place of "holds" if some events could not be read.
const PARTLY_CHECKED: &str = "no violation in the readable events";

/// Judges each history, and prints the verdicts with their reasons. Returns the worst verdict.
pub fn check(arguments: &CheckArguments) -> Result<Verdict, ToolError> {
    if let Some(parent) = arguments.parent {
        follow_parent(parent).map_err(SystemError::while_trying(|| "watch the parent `master check`".to_owned()))?;
        return check_for_parent(arguments);
    }
    let interruption = listen()?;
    let mut process = CheckProcess::new(arguments);
    let mut stop = None;
    let mut findings = Vec::new();
    for path in &arguments.histories {
        let path = history_in(path);
        let name = path.display();
        let limit = arguments.limits.limit(&interruption)?;
        let checking = interruption.begin_wait(|| {
            if path.is_file() {
                format!("the check of {name}")
            } else {
                format!("the history {name} to be read and checked")
            }
        });
        let judged = process.next(&interruption)?;
        // The time limit is for one history. The next one gets a limit of its own.
        drop((checking, limit));
        let Some(judged) = judged else { return Ok(Verdict::Interrupted) };
        let is_whole = !judged.gaps.iter().any(Finding::is_undecided);
        for gap in judged.gaps {
            tell(gap.in_script(&name));
            findings.push(gap);
        }
        match judged.parts {
            Ok(parts) => {
                for (verdict, text) in parts {
                    let word =
                        if verdict == Verdict::Passed && !is_whole { PARTLY_CHECKED } else { verdict_word(verdict) };
                    print_for_reader(prose(&format!("{name}: {word}: {text}\n")))?;
                    findings.extend(finding_of(verdict, text));
                }
            }
            Err(reason) => {
                tell(format_args!("error: {name}: {reason}"));
                stop = Some(Verdict::Mistake);
            }
        }
    }
    Ok(final_verdict(&findings, stop, arguments.warnings.policy()))
}

/// Returns the finding of a check that did not hold.
fn finding_of(verdict: Verdict, text: String) -> Option<Finding> {
    let code = if verdict == Verdict::Undecided { Code::Inconclusive } else { Code::InvalidHistory };
    (verdict != Verdict::Passed).then(|| Finding::new(code, text))
}

/// Judges each history, and prints a line of JSON for it: this is the process of [`CheckProcess`].
fn check_for_parent(arguments: &CheckArguments) -> Result<Verdict, ToolError> {
    let interruption = Interruption::default();
    let is_over = || interruption.early_end().is_some();
    for path in &arguments.histories {
        let path = history_in(path);
        let limit = arguments.limits.limit(&interruption)?;
        // To free a large history takes a second, so it stays until its verdict is out.
        let mut parts = read(&path).and_then(|bytes| parse(arguments, &path, bytes));
        let gaps = parts.as_ref().map(|parts| parts.gaps.clone()).unwrap_or_default();
        let judged = match &mut parts {
            Ok(parts) => check_parts(arguments, &path, parts, &is_over)
                .map(|all| all.into_iter().map(|one| (one.verdict, one.text)).collect()),
            Err(reason) => Err(reason.clone()),
        };
        drop(limit);
        let line = serde_json::to_string(&CheckedHistory { gaps, parts: judged }).expect("verdicts and texts are JSON");
        print(line + "\n")?;
    }
    Ok(Verdict::Passed)
}

/// A history, divided into its workloads and the single operations of other clients.
struct HistoryParts {
    workloads: Vec<SavedWorkload>,
    calls: Vec<Call>,
    /// Whether all of `calls` are requests of the only workload.
    is_one_workload: bool,
    /// Whether splitbrain has recorded the history.
    is_own: bool,
    gaps: Vec<Finding>,
}

/// Returns the path of the history in a directory, or the path itself if there is none.
fn history_in(path: &Path) -> PathBuf {
    let there = HISTORIES.iter().map(|name| path.join(name)).find(|path| path.is_file());
    there.unwrap_or_else(|| path.to_owned())
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    if path.is_dir() {
        return Err(format!("no history file in this directory; expected one of {}", HISTORIES.join(", ")));
    }
    let mut bytes = Vec::new();
    let result = if is_standard_input(Some(path)) {
        io::stdin().read_to_end(&mut bytes)
    } else {
        File::open(path).and_then(|mut file| file.read_to_end(&mut bytes))
    };
    match result {
        Ok(_) => Ok(bytes),
        // The parent reports this as it does any other allocation that fails.
        Err(error) if error.kind() == io::ErrorKind::OutOfMemory => {
            std::alloc::handle_alloc_error(std::alloc::Layout::new::<u8>())
        }
        Err(error) => Err(format!("cannot read the file: {error}")),
    }
}

/// Returns the value that belongs to a name on the command line.
fn named<T: Copy>(names: &[(&str, T)], name: Option<&str>) -> Option<T> {
    names.iter().find(|(known, _)| Some(*known) == name).map(|(_, meaning)| *meaning)
}

/// Reads a history, and divides it.
fn parse(arguments: &CheckArguments, path: &Path, bytes: Vec<u8>) -> Result<HistoryParts, String> {
    let text = decode(&bytes).map_err(|error| error.to_string())?;
    let model = named(&ModelName::ALL, arguments.model.as_deref());
    let workload = named(&MODELS, arguments.model.as_deref());
    let (mut history, gaps) =
        SavedHistory::read_with_warnings(&text).map_err(|error| unreadable_reason(path, &text, &error))?;
    drop(bytes);
    // A record of splitbrain may contain both kinds, and requests of `lin-kv` are judged again together with the
    // operations of other clients on their keys. A history of another tool has only one kind.
    let mut own_calls = history.is_own.then(|| on_keys(&history.calls));
    if model.is_none()
        && let Some(calls) = &mut own_calls
    {
        drop_durable_keys(calls);
    }
    let workloads = match model {
        Some(_) => Vec::new(),
        None => workloads_of(&mut history, workload).map_err(|error| error.to_string())?,
    };
    let is_one_workload = workloads.len() == 1 && history.calls.iter().all(|call| call.on_key().is_none());
    let calls = own_calls.unwrap_or(history.calls);
    Ok(HistoryParts { workloads, calls, is_one_workload, is_own: history.is_own, gaps })
}

/// Returns why a text is no history. The name `check` suggests that the subcommand takes a script.
fn unreadable_reason(path: &Path, text: &str, error: &HistoryError) -> String {
    if !looks_like_script(text) {
        return error.to_string();
    }
    let run = ShellCommand::new("master").script(path);
    format!("this looks like a script, but `master check` takes a history of operations; run the script with `{run}`")
}

/// Judges the requests of workloads, and the single operations of other clients.
fn check_parts(
    arguments: &CheckArguments,
    path: &Path,
    history: &mut HistoryParts,
    is_over: &dyn Fn() -> bool,
) -> Result<Vec<HistoryVerdict>, String> {
    let initial = arguments.initial.as_deref();
    let guarantee = named(&Guarantee::ALL, arguments.consistency.as_deref());
    let level = arguments.consistency.as_deref().and_then(ConsistencyModel::named);
    let mut parts = Vec::new();
    for workload in &mut history.workloads {
        // In a run of splitbrain the keys of a workload are new.
        if !history.is_own
            && let Some(state) = initial
        {
            workload.begin_with(state).map_err(|reason| format!("--initial: {reason}"))?;
        }
        if guarantee.is_some() {
            return Err(
                "--consistency: this model applies to single operations, but the history is from a workload".into()
            );
        }
        let (verdict, text) = workload.judge(level);
        parts.push(HistoryVerdict::new(verdict, text));
    }
    if parts.is_empty() && named(&MODELS, arguments.model.as_deref()).is_some() {
        return Err("--model: the history has no operations for this model".to_owned());
    }
    let calls = &history.calls;
    if calls.is_empty() {
        return if parts.is_empty() { Err(HistoryError::Empty.to_string()) } else { Ok(parts) };
    }
    if guarantee.is_none() && level.is_some() {
        return Err("--consistency: this model applies to transactions, but the history has none".to_owned());
    }
    // The same requests would only show the same violation again.
    if history.is_one_workload && parts.iter().any(|part| part.verdict == Verdict::Failed) {
        return Ok(parts);
    }
    let directory = path.parent().filter(|directory| history.is_own && directory.join(TRACE).is_file());
    let shown_by = directory.map(|directory| ShellCommand::new("master show").path(directory));
    let model = named(&ModelName::ALL, arguments.model.as_deref());
    let has_stale_reads = history.workloads.iter().any(|workload| workload.has_stale_reads);
    let guarantee = guarantee.unwrap_or(if has_stale_reads { Guarantee::Ordered } else { Guarantee::Linearizable });
    let question = Question { model, guarantee, initial, shown_by: shown_by.as_ref(), with_order: arguments.order };
    parts.push(judge(calls, &question, &Budget::until(is_over)).map_err(|error| error.to_string())?);
    Ok(parts)
}
