//! Operations of clients, from the command to the answer: `put`, `get` and `cas`.

use splitbrain_core::base::{NodeKind, NodeName};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::trace::Purpose;
use splitbrain_core::wire::control::InvokeOk;
use splitbrain_core::wire::{Completion, ErrorBody, ErrorCode, printed};
use splitbrain_core::wording::RunWarning;
use splitbrain_script::{Client, CommandInfo, ConsoleForm, ConsoleShape, Datum, Phase, arguments, without_punctuation};
use splitbrain_system::{OperationTicket, quoted};

use crate::command::{Command, Statement};
use crate::state::{BufferedOutput, Experiment, OperationCommand};
use splitbrain_orchestrator::RunError;

arguments! {
    /// `put CLIENT KEY VALUE`
    pub struct Put { client: Client, key: Datum, value: Datum }
}

impl Command for Put {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "put",
            phase: Phase::Operation,
            consoles: &[ConsoleForm {
                of: NodeKind::Client,
                names: &["put", "Operation put"],
                shape: ConsoleShape::Own,
                example: "c1: put 'color' {'name': 'blue'}",
                summary: "Set KEY to VALUE, and print `success` once the write is committed.",
            }],
            summary: "Set KEY to VALUE through a client, and wait for the response.",
            details: "Under the gossip protocol, a put completes when one server has accepted it. Under a consensus \
                      protocol, a put completes when a majority has committed it. A successful put prints nothing in a \
                      script, and prints `success` at the interactive prompt of a standalone `client`. If the client \
                      is not connected to any server, or if the put times out, a note is printed.",
            example: "put c1 color blue",
            scripts: &[
                "gossip/put-goes-to-the-neighbours-at-once",
                "consensus/every-operation-is-a-block-of-one-chain",
            ],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        run_operation(experiment, statement)
    }

    fn operation(&self) -> Option<(NodeName, Operation)> {
        Some((self.client, Operation::Put { key: self.key.clone(), value: self.value.clone() }))
    }
}

arguments! {
    /// `get CLIENT KEY`
    pub struct Get { client: Client, key: Datum }
}

impl Command for Get {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "get",
            phase: Phase::Operation,
            consoles: &[ConsoleForm {
                of: NodeKind::Client,
                names: &["get", "Operation get"],
                shape: ConsoleShape::Own,
                example: "c1: get 'color'",
                summary: "Print the value of KEY, or KEY_DOES_NOT_EXIST.",
            }],
            summary: "Read KEY through a client, and print `key:value`.",
            details: "Under a consensus protocol, a get is committed to the replicated log like a put, and returns the \
                      value that the key has at that point in the log. With `cluster reads=index`, gets bypass the \
                      log. If the get fails, one of the following errors is printed in place of the value. \
                      `key:ERR_KEY`: the key does not exist. `key:ERR_DEP`: the server is missing a write that this \
                      client has already made or observed. `key:ERR_NO_SERVER`: the client is not connected to any \
                      server. `key:ERR_TIMEOUT`: the request timed out.",
            example: "get c1 color",
            scripts: &["gossip/read-your-writes", "consensus/every-operation-is-a-block-of-one-chain"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        run_operation(experiment, statement)
    }

    fn operation(&self) -> Option<(NodeName, Operation)> {
        Some((self.client, Operation::Get { key: self.key.clone() }))
    }
}

arguments! {
    /// `cas CLIENT KEY FROM TO`
    pub struct CompareAndSwap { client: Client, key: Datum, from: Datum, to: Datum }
}

impl Command for CompareAndSwap {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "cas",
            phase: Phase::Operation,
            consoles: &[ConsoleForm {
                of: NodeKind::Client,
                names: &["cas", "Operation cas"],
                shape: ConsoleShape::Own,
                example: "c1: cas 'color' 'blue' 'green'",
                summary: "Compare-and-set: if KEY has the value FROM, replace that value with TO.",
            }],
            summary: "Compare-and-set: if KEY has the value FROM, replace that value with TO.",
            details: "This command requires a consensus protocol. The operation is committed to the replicated log \
                      like a put. The command prints nothing on success. It prints a note if the key's value is not \
                      FROM, or if the key does not exist. The transcript (the run's event log) shows a value mismatch \
                      as `ERR_PRECONDITION`, and a missing key as `ERR_KEY`. The interactive prompt of a standalone \
                      `client` shows `PRECONDITION_FAILED` and `KEY_DOES_NOT_EXIST` instead.",
            example: "cas c1 color blue green",
            scripts: &["consensus/cas-is-decided-at-its-place"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        run_operation(experiment, statement)
    }

    fn operation(&self) -> Option<(NodeName, Operation)> {
        let Self { client, key, from, to } = self;
        Some((*client, Operation::Cas { key: key.clone(), from: from.clone(), to: to.clone() }))
    }
}

/// Executes an operation and prints its answer. In a `par` block the answer is awaited only after all lines have
/// started.
fn run_operation(experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
    let command = operation_command(experiment, statement);
    let ticket = submit(experiment, command.client, command.operation.clone(), Purpose::Script)?;
    if let Some(buffer) = experiment.output_buffer() {
        buffer.push(BufferedOutput::Answer(ticket, command));
        return Ok(());
    }
    let completion = experiment.client().await_answer(ticket)?;
    report_answer(experiment, ticket, &command, &completion, "")
}

/// Returns the operation of a statement. Its command must have the phase [`Phase::Operation`].
pub fn operation_command(experiment: &Experiment, statement: &Statement) -> OperationCommand {
    let (client, operation) = statement.action.operation().expect("such a command has one");
    OperationCommand {
        client,
        operation,
        line: statement.place.line,
        text: statement.canonical_without_may(),
        is_at_console: statement.console.is_some(),
        is_optional: experiment.is_optional() || statement.is_optional,
        is_expected_to_time_out: false,
    }
}

/// Starts an operation, or queues it behind earlier operations of its client.
pub fn submit(
    experiment: &mut Experiment,
    client: NodeName,
    operation: Operation,
    purpose: Purpose,
) -> Result<OperationTicket, RunError> {
    experiment.note_tested_workload("lin-kv");
    if experiment.expects_failure()
        && let Some(word) = misquoted_word(experiment, &operation)
    {
        let message = format!(
            "`{}` was written only without its punctuation, so the command fails in any case; remove that",
            quoted(&word)
        );
        experiment.report(Finding::new(Code::MisquotedWord, message))?;
    }
    experiment.client().submit(client, operation, purpose)
}

/// Returns the key or value that an operation looks for, if the script has written that only without its punctuation.
pub fn misquoted_word(experiment: &Experiment, operation: &Operation) -> Option<String> {
    let written = &experiment.operations().written;
    let bare =
        |word: &Value| if let Value::Text(text) = word { Value::text(without_punctuation(text)) } else { word.clone() };
    match operation {
        Operation::Get { key } | Operation::Cas { key, .. } if !written.has_key(key) && written.has_key(&bare(key)) => {
            Some(key.to_string())
        }
        Operation::Cas { key, from, .. } if !written.has(key, from) && written.has(key, &bare(from)) => {
            Some(from.to_string())
        }
        Operation::Get { .. } | Operation::Put { .. } | Operation::Cas { .. } => None,
    }
}

/// Prints the value of a `get`, and at a console the result of every operation. Other results go to the transcript
/// only, after `prefix`.
pub fn report_answer(
    experiment: &mut Experiment,
    ticket: OperationTicket,
    command: &OperationCommand,
    completion: &Completion,
    prefix: &str,
) -> Result<(), RunError> {
    experiment.set_failed_operation(ticket);
    if has_failed(command, completion) && !may_be_stale(experiment, command, completion) {
        experiment.note_failure();
    }
    match (&command.operation, completion) {
        (operation, _) if command.is_at_console => experiment.print(&printed::answer(operation, completion))?,
        (Operation::Get { key }, _) => experiment.print(&format!("{key}:{}", printed_value(completion)))?,
        (_, Completion::Ok(_)) => experiment.transcribe(&format!("{prefix}success"))?,
        (_, Completion::Error(error)) => experiment.transcribe(&format!("{prefix}{}", error.code.err_name()))?,
    }
    match completion {
        Completion::Error(error) if !command.is_get() => explain_failed_write(experiment, ticket, command, error)?,
        Completion::Error(error) => explain_failed_read(experiment, ticket, command, error)?,
        Completion::Ok(_) => experiment.operations_mut().written.note(&command.operation),
    }
    experiment.note_completion(command, completion)
}

/// Returns whether a read has missed a key only as the promise of stale reads allows. That does not fail `must`.
fn may_be_stale(experiment: &Experiment, command: &OperationCommand, completion: &Completion) -> bool {
    experiment.settings().server_program.has_stale_reads()
        && command.is_get()
        && !experiment.expects_failure()
        && printed_value(completion) == ErrorCode::KEY_DOES_NOT_EXIST.err_name()
        && experiment.operations().written.has_key(command.operation.key())
}

/// Returns whether an operation has failed in the sense of `must` and `!`.
pub fn has_failed(command: &OperationCommand, completion: &Completion) -> bool {
    match completion {
        Completion::Ok(InvokeOk { value, .. }) => value.is_none() && command.is_get(),
        Completion::Error(_) => true,
    }
}

/// Returns what `get` prints after `KEY:`: the value, or an error such as `ERR_KEY`.
pub fn printed_value(completion: &Completion) -> String {
    match completion {
        Completion::Ok(InvokeOk { value: Some(value), .. }) => value.to_string(),
        Completion::Ok(InvokeOk { value: None, .. }) => ErrorCode::KEY_DOES_NOT_EXIST.err_name(),
        Completion::Error(error) => error.code.err_name(),
    }
}

/// Notes a write that failed, or whose result is unknown, unless the command must fail.
pub fn explain_failed_write(
    experiment: &mut Experiment,
    ticket: OperationTicket,
    command: &OperationCommand,
    error: &ErrorBody,
) -> Result<(), RunError> {
    // After `must`, the failure says why the result is unknown.
    if experiment.expects_failure() || experiment.expects_success() && !error.code.is_definite() {
        return Ok(());
    }
    let reason = match (error.text.as_str(), error.code) {
        // A user's own server may leave the text out.
        ("", code) => format!("the server returned {}", code.name()),
        (text, ErrorCode::TIMEOUT | ErrorCode::NO_SERVER) => quoted(text),
        (text, code) => format!("the error was {} ({})", code.name(), quoted(text)),
    };
    let result = if error.code.is_definite() { RunWarning::WriteFailed } else { RunWarning::WriteUncertain };
    let finding = experiment.describe(|| result(quoted(&command.text), reason).finding());
    let details = printed::explain_look_alike(&command.operation, error.code, &experiment.operations().written);
    let details = details.or_else(|| how_to_reconnect(experiment, command.client, error.code)).unwrap_or_default();
    let explanation = if command.is_expected_to_time_out {
        Vec::new()
    } else {
        explain_unless_required(experiment, ticket, error.code)
    };
    experiment.report_with(finding, &details, &explanation)
}

/// Explains a timeout. After `must`, the failure does that.
fn explain_unless_required(experiment: &mut Experiment, ticket: OperationTicket, code: ErrorCode) -> Vec<String> {
    if code == ErrorCode::TIMEOUT && !experiment.expects_success() {
        experiment.explain_timeout(ticket)
    } else {
        Vec::new()
    }
}

/// Says on standard error why a `get` has printed an error, unless the command must fail.
fn explain_failed_read(
    experiment: &mut Experiment,
    ticket: OperationTicket,
    command: &OperationCommand,
    error: &ErrorBody,
) -> Result<(), RunError> {
    if experiment.expects_failure() {
        return Ok(());
    }
    let get = quoted(&command.text);
    if let Some(advice) = how_to_reconnect(experiment, command.client, error.code) {
        let text = format!("`{get}` failed: the client is not connected to any server; {advice}");
        return experiment.report(Finding::new(Code::ReadFailed, text));
    }
    // The other errors of built-in servers say all with their names.
    let has_own_text = experiment.cluster().capabilities(command.client).network && !error.text.is_empty();
    let needs_explanation =
        error.code == ErrorCode::TIMEOUT || has_own_text && error.code != ErrorCode::KEY_DOES_NOT_EXIST;
    if !needs_explanation || experiment.expects_success() || command.is_expected_to_time_out {
        return Ok(());
    }
    let explanation = explain_unless_required(experiment, ticket, error.code);
    let result = if has_own_text { format!("failed: {}", quoted(&error.text)) } else { "timed out".to_owned() };
    experiment.report_with(Finding::new(Code::ReadFailed, format!("`{get}` {result}")), "", &explanation)
}

fn how_to_reconnect(experiment: &Experiment, client: NodeName, code: ErrorCode) -> Option<String> {
    if code == ErrorCode::NO_SERVER { experiment.how_to_reconnect(client) } else { None }
}
