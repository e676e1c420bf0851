//! `master check`: judges a history, from a record of splitbrain or from another tool.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use splitbrain::base::Verdict;
use splitbrain::checker::{Budget, Guarantee, HistoryVerdict, ModelName, Question, judge, verdict_word};
use splitbrain::console::{HISTORY, TRACE};
use splitbrain::history::{HistoryError, SavedHistory, on_keys};
use splitbrain::workload::{ConsistencyModel, MODELS, workloads_of};

use crate::arguments::CheckArguments;
use crate::common::{Failure, is_standard_input, listen, print_for_reader, prose, tell};

/// The names of histories in a folder: those of a record, of Maelstrom and of Jepsen.
const HISTORIES: [&str; 4] = [HISTORY, "history.edn", "history.txt", "jepsen.log"];

/// The options of the user for all histories.
struct CheckOptions<'a> {
    model: Option<ModelName>,
    workload: Option<&'static str>,
    promise: Option<Promise>,
    initial: Option<&'a str>,
    with_order: bool,
    is_over: &'a dyn Fn() -> bool,
}

/// The consistency that clients were promised.
#[derive(Clone, Copy)]
enum Promise {
    Operations(Guarantee),
    Transactions(ConsistencyModel),
}

/// Judges each history, and prints the verdicts with their reasons. Returns the worst verdict.
pub fn check(arguments: &CheckArguments) -> Result<Verdict, Failure> {
    let interruption = listen()?;
    let is_over = || interruption.early_end().is_some();
    let options = CheckOptions::of(arguments, &is_over);
    let mut worst = Verdict::Passed;
    for path in &arguments.histories {
        let path = history_in(path);
        let name = path.display();
        let limit = arguments.limits.limit(&interruption)?;
        let reading = interruption.waits().begin(|| format!("the end of the history {name}; there is no limit"));
        let bytes = read(&path);
        drop(reading);
        let checking = interruption.begin_wait(|| format!("the check of {name}"));
        let judged = bytes.and_then(|bytes| options.judge(&path, &String::from_utf8_lossy(&bytes)));
        // The time limit is for one history. The next one gets a limit of its own.
        drop((checking, limit));
        if interruption.happened() {
            return Ok(Verdict::Interrupted);
        }
        match judged {
            Ok(parts) => {
                for HistoryVerdict { verdict, text, .. } in parts {
                    print_for_reader(prose(&format!("{name}: {}: {text}\n", verdict_word(verdict))))?;
                    worst = worst.max(verdict);
                }
            }
            Err(reason) => {
                tell(format_args!("error: {name}: {reason}"));
                worst = worst.max(Verdict::Mistake);
            }
        }
    }
    Ok(worst)
}

/// Returns the path of the history in a folder, or the path itself if there is none.
fn history_in(path: &Path) -> PathBuf {
    let there = HISTORIES.iter().map(|name| path.join(name)).find(|path| path.is_file());
    there.unwrap_or_else(|| path.to_owned())
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    if path.is_dir() {
        return Err(format!("there is no history in this folder, which would be called {}", HISTORIES.join(", ")));
    }
    let mut bytes = Vec::new();
    let result = match is_standard_input(Some(path)) {
        true => io::stdin().read_to_end(&mut bytes),
        false => File::open(path).and_then(|mut file| file.read_to_end(&mut bytes)),
    };
    result.map(|_| bytes).map_err(|error| format!("it cannot be read: {error}"))
}

/// Returns the value that belongs to a name on the command line.
fn named<T: Copy>(names: &[(&str, T)], name: Option<&str>) -> Option<T> {
    names.iter().find(|(known, _)| Some(*known) == name).map(|(_, meaning)| *meaning)
}

impl<'a> CheckOptions<'a> {
    fn of(arguments: &'a CheckArguments, is_over: &'a dyn Fn() -> bool) -> Self {
        let (model, promise) = (arguments.model.as_deref(), arguments.consistency.as_deref());
        Self {
            model: named(&ModelName::ALL, model),
            workload: named(&MODELS, model),
            promise: named(&Guarantee::ALL, promise)
                .map(Promise::Operations)
                .or_else(|| promise.and_then(ConsistencyModel::named).map(Promise::Transactions)),
            initial: arguments.initial.as_deref(),
            with_order: arguments.order,
            is_over,
        }
    }

    /// Judges the requests of workloads, and the single operations of other clients.
    fn judge(&self, path: &Path, text: &str) -> Result<Vec<HistoryVerdict>, String> {
        let history = SavedHistory::read(text).map_err(|error| error.to_string())?;
        let workloads = match self.model {
            Some(_) => Vec::new(),
            None => workloads_of(&history, self.workload).map_err(|error| error.to_string())?,
        };
        let mut parts = Vec::new();
        for mut workload in workloads {
            // In a run of ours the keys of a workload are new.
            if let Some(state) = self.initial.filter(|_| !history.is_own) {
                workload.begin_with(state).map_err(|reason| format!("--initial: {reason}"))?;
            }
            let level = match self.promise {
                Some(Promise::Transactions(level)) => Some(level),
                None => None,
                Some(Promise::Operations(_)) => {
                    return Err(
                        "--consistency: this is for single operations, and the history is of a workload".to_owned()
                    );
                }
            };
            let (verdict, text) = workload.judge(level);
            parts.push(HistoryVerdict::new(verdict, text));
        }
        if parts.is_empty() && self.workload.is_some() {
            return Err("--model: the history has no operation of that kind".to_owned());
        }
        // A record of splitbrain may contain both kinds, and requests of `lin-kv` are judged again together with the
        // operations of other clients on their keys. A history of another tool has only one kind.
        let calls = match history.is_own {
            true => on_keys(&history.calls),
            false if parts.is_empty() => history.calls,
            false => Vec::new(),
        };
        if calls.is_empty() {
            return if parts.is_empty() { Err(HistoryError::Empty.to_string()) } else { Ok(parts) };
        }
        let guarantee = match self.promise {
            Some(Promise::Operations(guarantee)) => guarantee,
            None => Guarantee::default(),
            Some(Promise::Transactions(_)) => {
                return Err("--consistency: this is for transactions, and the history has none".to_owned());
            }
        };
        let folder = path.parent().filter(|folder| history.is_own && folder.join(TRACE).is_file());
        let shown_by = folder.map(|folder| format!("master show {}", folder.display()));
        let Self { model, initial, with_order, .. } = *self;
        let question = Question { model, guarantee, initial, shown_by: shown_by.as_deref(), with_order };
        parts.push(judge(&calls, &question, &Budget::until(self.is_over)).map_err(|error| error.to_string())?);
        Ok(parts)
    }
}
