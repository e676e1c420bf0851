//! The console of a server or client: reads what users type, and prints answers.
//!
//! [`InputLines`] reads lines, and [`ConsoleReader`] parses each into a [`ConsoleCommand`]. [`run_client`] and
//! [`run_server`] run a node that executes these commands. A [`Printer`] prints without disturbing the line that is
//! being typed.
//!
//! What is guaranteed:
//! 1. The next line is read after the previous one has been executed.
//! 2. No input ends the process by itself: errors are explained.
//! 3. Output never waits for the user.
//! 4. A line with an error is not executed, and the next one is. Without a terminal nobody may see the error, so
//!    the node then ends with the exit code for wrong usage.

mod arguments;
mod client;
mod commands;
mod server;

pub use arguments::{ClusterArguments, DebugArguments};
pub(crate) use arguments::{client_number, server_number};
pub use client::run_client;
pub use commands::{ConsoleCommand, ConsoleReader};
pub use server::run_server;
pub use splitbrain_console::{ConsoleInput, InputLines, OpenedInput, Printer, Terminal, Typing, UnreadableLine};

use std::io::{self, IsTerminal as _};
use std::ops::ControlFlow;
use std::process::ExitCode;

use crate::node::engine::FatalError;
use crate::node::options::StandaloneOptions;
use splitbrain_console::colour::standard_error;
use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_core::wire::printed;
use splitbrain_os::signals;

/// A server or client, as its console sees it.
trait ConsoleNode: Send + 'static {
    /// Executes a command other than `help` and `leave`. Returns an answer or a remark to print, either of which may
    /// be empty. Returns `None` if the node has left.
    fn execute(&mut self, command: ConsoleCommand) -> Option<Result<String, String>>;

    /// Handles the failure to print an answer.
    fn answer_failed(&mut self, error: &SystemError);

    /// Ends the node with this verdict.
    fn leave(&mut self, verdict: Verdict);

    /// Handles the end of the input, its failure, or an interruption by the user.
    fn end(&mut self, end: ConsoleInput, past: PastLines);
}

/// What the console has read so far.
#[derive(Clone, Copy, Default)]
struct PastLines {
    /// Whether there was any line.
    was_used: bool,
    /// The verdict with which the node ends if it leaves now.
    verdict: Verdict,
}

/// An open console.
struct Console {
    reader: ConsoleReader,
    typing: Typing,
    lines: InputLines,
    printer: Printer,
}

impl Console {
    /// Opens the console of a node. The returned terminal must be kept until the node has left.
    fn open(options: &StandaloneOptions) -> Result<(Self, Terminal), SystemError> {
        let servers: Vec<_> = options.cluster.servers().collect();
        let mut reader = ConsoleReader::new(options.node, &servers);
        if options.node.is_server() {
            let ports = options.cluster.addresses.iter().map(|(server, address)| (*server, address.port));
            reader = reader.with_ports(ports);
        }
        let typing = reader.typing();
        let OpenedInput { lines, printer, terminal } = InputLines::open(&typing, &options.node.kind.to_string())?;
        Ok((Self { reader, typing, lines, printer }, terminal))
    }

    /// Starts a thread that reads lines and lets the node execute them.
    fn attend(self, mut node: impl ConsoleNode) -> Result<(), SystemError> {
        let Self { mut reader, typing, lines, printer } = self;
        let is_seen = io::stdin().is_terminal();
        let mut past = PastLines::default();
        let take = move |input| {
            let (number, text) = match input {
                ConsoleInput::Line { number, text } => (number, text),
                end => {
                    node.end(end, past);
                    return ControlFlow::Break(());
                }
            };
            past.was_used = true;
            let command =
                text.map_err(|error| format!("line {number}: {error}")).and_then(|text| reader.read(number, &text));
            // The line may contain new keys, which can be completed in the next one.
            reader.complete(&typing);
            let result = match command {
                Ok(None) => return ControlFlow::Continue(()),
                Ok(Some(ConsoleCommand::Help(text))) => Ok(text),
                Ok(Some(ConsoleCommand::Leave)) => {
                    node.leave(past.verdict);
                    return ControlFlow::Break(());
                }
                Ok(Some(command)) => match node.execute(command) {
                    Some(result) => result,
                    None => return ControlFlow::Break(()),
                },
                Err(mistake) => {
                    // A user at a terminal has seen the explanation, and can correct the line.
                    past.verdict = if is_seen { Verdict::Passed } else { Verdict::Mistake };
                    Err(mistake)
                }
            };
            match result {
                Ok(answer) if !answer.is_empty() => {
                    if let Err(error) = printer.answer(&answer) {
                        node.answer_failed(&error);
                    }
                }
                Err(remark) if !remark.is_empty() => printer.remark(&remark),
                Ok(_) | Err(_) => {}
            }
            ControlFlow::Continue(())
        };
        lines.on_a_thread(take).map(drop)
    }
}

/// Returns the exit code of `server` or `client`. Prints an error on standard error.
#[must_use]
pub fn exit(result: Result<Verdict, FatalError>) -> ExitCode {
    exit_with_advice(result, None)
}

/// Like [`exit`], and prints `advice` below the error.
#[must_use]
pub fn exit_with_advice(result: Result<Verdict, FatalError>, advice: Option<&str>) -> ExitCode {
    let verdict = result.unwrap_or_else(|error| {
        let text = format!("error: {error}");
        // Parts of the text may come from files or from other nodes, so control characters are escaped.
        let lines = text.split('\n').chain(advice.into_iter().flat_map(str::lines)).map(printed::on_one_line);
        // An error means that nobody reads standard error.
        let _ = writeln!(standard_error(), "{}", lines.collect::<Vec<_>>().join("\n"));
        error.verdict()
    });
    signals::exit_code(verdict)
}
