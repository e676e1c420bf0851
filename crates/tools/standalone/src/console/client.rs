//! The console of a client: executes what the user types, and prints the answers.
//!
//! The console reads the next line when the previous operation is answered. If that takes so long that the client
//! prints a remark, the console reads the next line without the answer. Answers are printed in the order of the
//! operations.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self as blocking, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crate::node::bounds;
use crate::node::client::{self, ClientCommand, ClientExit, ClientHandle};
use crate::node::engine::FatalError;
use crate::node::options::StandaloneOptions;
use crate::node::system;
use splitbrain_core::base::{NodeName, SystemError, Verdict};
use splitbrain_core::store::{Operation, WrittenValues};
use splitbrain_core::wire::{Completion, printed};
use tokio::sync::oneshot;

use crate::console::{Console, ConsoleCommand, ConsoleInput, ConsoleNode, PastLines, Printer};

/// Runs a client with its console. It ends when the user leaves, or when the input has ended and all operations are
/// answered.
///
/// # Errors
/// The terminal cannot be used.
pub fn run_client(options: StandaloneOptions) -> Result<Verdict, FatalError> {
    system::prepare_to_write_files();
    let (console, terminal) = Console::open(&options)?;
    let printer = console.printer.clone();
    let patience = Duration::from_micros(bounds::remark_after(options.delay).0);
    let has_timed_out = Arc::new(AtomicBool::new(false));
    let timeout_flag = Arc::clone(&has_timed_out);
    let result = client::run(options, printer.remarks(), move |handle| {
        let node = ClientConsole::begin(handle, console.printer.clone(), patience, timeout_flag)?;
        console.attend(node)
    });
    // From now on remarks are written at once. One that waits for the next prompt would be lost.
    terminal.restore();
    let ClientExit { result, unanswered } =
        result.unwrap_or_else(|error| ClientExit { result: Err(error), unanswered: Vec::new() });
    // A person has seen what became of each operation. A script may see only the exit code.
    let lacks_answers = !unanswered.is_empty() || has_timed_out.load(Ordering::SeqCst);
    let least = if lacks_answers && !printer.is_interactive() { Verdict::Undecided } else { Verdict::Passed };
    for (operation, was_sent) in unanswered {
        let fate = if was_sent { "got no response: it may or may not take effect" } else { "was never sent" };
        printer.remark(&format!("`{}` {fate}", printed::typed(&operation)));
    }
    Ok(result.map(|verdict| verdict.max(least)).unwrap_or_else(|error| {
        printer.remark(&format!("error: {error}"));
        error.verdict()
    }))
}

/// The client, as its console sees it.
struct ClientConsole {
    handle: ClientHandle,
    printer: Printer,
    /// The time for which the console waits for an answer before it reads the next line.
    patience: Duration,
    /// The channel to the thread that prints answers, and that thread. `None` after the end of the input.
    answers: Option<(blocking::Sender<PendingAnswer>, JoinHandle<()>)>,
}

/// An operation whose answer has to be printed.
struct PendingAnswer {
    operation: Operation,
    completion: oneshot::Receiver<Completion>,
    printed: blocking::Sender<()>,
}

impl ClientConsole {
    fn begin(
        handle: ClientHandle,
        printer: Printer,
        patience: Duration,
        has_timed_out: Arc<AtomicBool>,
    ) -> Result<Self, SystemError> {
        let (answers, pending) = blocking::channel();
        let (outlet, client) = (printer.clone(), handle.clone());
        let print = move || print_answers(pending, &outlet, &client, &has_timed_out);
        let thread = thread::Builder::new().name("answers".to_owned()).spawn(print);
        let thread =
            thread.map_err(SystemError::while_trying(|| "start the thread that prints responses".to_owned()))?;
        Ok(Self { handle, printer, patience, answers: Some((answers, thread)) })
    }

    /// Sends a command to the client, and waits for the answer. Returns `None` if the client has left.
    fn ask<T>(&self, command: impl FnOnce(oneshot::Sender<T>) -> ClientCommand) -> Option<T> {
        let (answer, answered) = oneshot::channel();
        if self.handle.give(command(answer)) { answered.blocking_recv().ok() } else { None }
    }

    /// Gives an operation to the client, and waits until the answer is printed, or for `patience`. Returns `None` if
    /// the client has left.
    fn invoke(&self, operation: Operation) -> Option<()> {
        let (answer, completion) = oneshot::channel();
        let (printed, is_printed) = blocking::channel();
        let (answers, _) = self.answers.as_ref()?;
        // The printing thread gets the operation first, so that it prints the answers in the order of the lines.
        answers.send(PendingAnswer { operation: operation.clone(), completion, printed }).ok()?;
        if !self.handle.give(ClientCommand::Invoke(operation, answer)) {
            return None;
        }
        match is_printed.recv_timeout(self.patience) {
            Ok(()) | Err(RecvTimeoutError::Timeout) => Some(()),
            Err(RecvTimeoutError::Disconnected) => None,
        }
    }
}

impl ConsoleNode for ClientConsole {
    fn execute(&mut self, command: ConsoleCommand) -> Option<Result<String, String>> {
        let remark = match command {
            ConsoleCommand::Operation(operation) => {
                self.invoke(operation)?;
                None
            }
            ConsoleCommand::Attach(server) => {
                let is_connected = self.ask(|answer| ClientCommand::Attach(server, answer))?;
                (!is_connected).then(|| not_connected(server))
            }
            ConsoleCommand::Nominate(server) => self.ask(|answer| ClientCommand::Nominate(server, answer))?,
            ConsoleCommand::Help(_) | ConsoleCommand::Leave => unreachable!("the console does that"),
            ConsoleCommand::Fail
            | ConsoleCommand::Show(_)
            | ConsoleCommand::Cut(_)
            | ConsoleCommand::Mend(_)
            | ConsoleCommand::Connect { .. } => unreachable!("the table offers it at a server only"),
        };
        Some(Err(remark.unwrap_or_default()))
    }

    fn answer_failed(&mut self, error: &SystemError) {
        leave_without_output(&self.handle, &self.printer, error);
    }

    fn leave(&mut self, verdict: Verdict) {
        self.handle.give(ClientCommand::Leave(verdict));
    }

    fn end(&mut self, end: ConsoleInput, past: PastLines) {
        if let ConsoleInput::Failed(error) = &end {
            self.printer.remark(&error.to_string());
        }
        let verdict = match end {
            ConsoleInput::Interrupted => Verdict::Interrupted,
            ConsoleInput::Line { .. } | ConsoleInput::BlockDropped | ConsoleInput::End | ConsoleInput::Failed(_) => {
                // The thread ends when it has printed all answers. Only then may the client leave.
                if let Some((answers, thread)) = self.answers.take() {
                    drop(answers);
                    // An error stands for a panic, which was printed.
                    let _ = thread.join();
                }
                if matches!(end, ConsoleInput::Failed(_)) {
                    past.verdict.max(Verdict::Environment)
                } else {
                    past.verdict
                }
            }
        };
        self.leave(verdict);
    }
}

fn not_connected(server: NodeName) -> String {
    format!("{} is not connected; the client will try it first once it is", server.in_words())
}

/// Prints answers in the order in which the operations were typed.
fn print_answers(
    pending: blocking::Receiver<PendingAnswer>,
    printer: &Printer,
    client: &ClientHandle,
    has_timed_out: &AtomicBool,
) {
    let mut written = WrittenValues::default();
    for PendingAnswer { operation, completion, printed } in pending {
        // The client has left. `run_client` prints the operations without an answer.
        let Ok(completion) = completion.blocking_recv() else { continue };
        if matches!(&completion, Completion::Error(error) if !error.code.is_definite()) {
            has_timed_out.store(true, Ordering::SeqCst);
        }
        let why = match &completion {
            Completion::Error(error) if printed::needs_explanation(error.code) => Some(error.text.clone()),
            Completion::Error(error) => printed::explain_look_alike(&operation, error.code, &written),
            Completion::Ok(_) => {
                written.note(&operation);
                None
            }
        };
        if let Some(why) = why {
            printer.remark(&format!("`{}`: {why}", printed::typed(&operation)));
        }
        if let Err(error) = printer.answer(&printed::answer(&operation, &completion)) {
            return leave_without_output(client, printer, &error);
        }
        // The console may have stopped waiting for this answer.
        let _ = printed.send(());
    }
}

/// Ends the client because answers cannot be printed.
fn leave_without_output(client: &ClientHandle, printer: &Printer, error: &SystemError) {
    if !error.is_closed_output() {
        printer.remark(&format!("error: {error}"));
    }
    client.give(ClientCommand::Leave(Verdict::Environment));
}
