//! Chooses what to say about an operation, by the way in which it has ended.

use splitbrain_core::store::Operation;
use splitbrain_core::wire::{Completion, ErrorCode};
use splitbrain_orchestrator::Quoted;

use crate::explanation::facts::{Explainer, FailureSubject};
use crate::explanation::faults;
use crate::explanation::journal::{OperationEnd, OperationRecord, shown};

impl Explainer<'_> {
    /// Returns the lines that explain the subject of a failure.
    pub fn explain(&self, subject: &FailureSubject) -> Vec<String> {
        match subject {
            FailureSubject::Operation(index) => self.explain_operation(&self.journal.operations()[*index]),
            FailureSubject::StoredValue { key, value } => self.explain_value(key, value.as_deref(), None),
        }
    }

    /// Returns what has kept an operation from a response, for a message that says already that it had none.
    pub fn explain_silence(&self, index: usize) -> Vec<String> {
        self.circumstances(&self.journal.operations()[index])
    }

    fn explain_operation(&self, record: &OperationRecord) -> Vec<String> {
        let Some(begun) = record.begun else { return Vec::new() };
        let began = begun.at.in_words();
        let mut lines = vec![format!("{} began at {began}, and {}", record.command(), self.ending(record))];
        lines.extend(self.describe_doubt(record));
        let key = record.operation.key().to_string();
        let is_read = matches!(record.operation, Operation::Get { .. });
        lines.extend(match record.end.as_ref().map(|end| &end.completion) {
            Some(Completion::Ok(ok)) if is_read => {
                let value = ok.value.as_ref().map(ToString::to_string);
                self.explain_value(&key, value.as_deref(), Some(record))
            }
            Some(Completion::Error(error)) => match error.code {
                ErrorCode::KEY_DOES_NOT_EXIST => self.explain_value(&key, None, Some(record)),
                ErrorCode::PRECONDITION_FAILED | ErrorCode::DEPENDENCIES_NOT_SATISFIED => {
                    self.explain_key(&key, record)
                }
                ErrorCode::NO_SERVER => Vec::from_iter(faults::describe_all(self.journal, begun.event)),
                _ => self.circumstances(record),
            },
            Some(Completion::Ok(_)) if self.follows_checker => self.describe_faults(begun.event, record.last_event()),
            Some(Completion::Ok(_)) | None => self.circumstances(record),
        });
        lines
    }

    /// Returns why the result of a write is unknown. The timeout of a built-in client says nothing new.
    fn describe_doubt(&self, record: &OperationRecord) -> Option<String> {
        let Completion::Error(error) = &record.end.as_ref()?.completion else { return None };
        let is_informative = self.has_sockets || record.has_indefinite_error;
        let is_in_doubt = record.written_value().is_some() && !error.code.is_definite();
        let has_reason = is_in_doubt && is_informative && !error.text.is_empty();
        has_reason.then(|| format!("the last attempt: {}", Quoted::whole(error.text.trim_end())))
    }

    /// Returns how an operation has ended, as the end of a sentence about it.
    pub(super) fn ending(&self, record: &OperationRecord) -> String {
        let Some(OperationEnd { moment, completion, server, .. }) = &record.end else {
            return "had no response yet".to_owned();
        };
        let at = moment.at.in_words();
        let server = if self.knows_servers { *server } else { None };
        let by = server.map(|server| format!(" by {server}")).unwrap_or_default();
        let Completion::Error(error) = completion else {
            let verb = if record.written_value().is_some() { "acknowledged" } else { "answered" };
            return format!("was {verb}{by} at {at}");
        };
        // The reason of a failed write is in a note, or on a line of its own. The timeout of a built-in client says nothing new.
        let is_informative = self.has_sockets || error.code != ErrorCode::TIMEOUT;
        let has_reason = is_informative && record.written_value().is_none() && !error.text.is_empty();
        let reason = if has_reason { format!(": {}", shown(&error.text)) } else { String::new() };
        match error.code {
            ErrorCode::TIMEOUT if record.has_indefinite_error => {
                format!("got an error at {at}, which leaves its result unknown")
            }
            ErrorCode::TIMEOUT => format!("timed out at {at}{reason}"),
            ErrorCode::NO_SERVER => format!("failed, because {} was not connected to any server", record.client),
            ErrorCode::KEY_DOES_NOT_EXIST => format!("was answered{by} at {at}, without a value"),
            code => format!("was answered{by} at {at} with {}{reason}", code.err_name()),
        }
    }

    /// Returns what the client of an operation could reach, and the faults of that time.
    fn circumstances(&self, record: &OperationRecord) -> Vec<String> {
        let Some(begun) = record.begun else { return Vec::new() };
        let mut lines = self.describe_reach(record, begun);
        lines.extend(self.describe_connections(begun.event));
        lines.push(faults::describe_period(self.journal.faults.periods().iter(), begun.event, record.last_event()));
        lines
    }

    /// Returns the faults between two events, if the script has injected any. The last event may lie in the future.
    pub fn describe_faults(&self, first: u64, last: u64) -> Vec<String> {
        // The exit of a server is a failure of its own.
        let injected = self.journal.faults.periods().iter().filter(|period| !period.is_own_exit);
        if injected.clone().next().is_none() {
            return Vec::new();
        }
        vec![faults::describe_period(injected, first, last)]
    }
}
