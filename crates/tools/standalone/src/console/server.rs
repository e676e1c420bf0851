//! The console of a server: executes what the user types, and prints parts of the server's state.

use std::collections::BTreeSet;

use crate::node::engine::FatalError;
use crate::node::options::StandaloneOptions;
use crate::node::server::{self, PeerLink, PeerStates, ServerHandle, ServerOptions};
use crate::node::system;
use nix::sys::signal::{Signal, raise};
use splitbrain_commands::ShownState;
use splitbrain_core::base::{NodeName, SystemError, Verdict, listed};
use splitbrain_core::ledger::{BlockRecord, EntryRecord};
use splitbrain_core::wire::control::{InspectOk, Part};
use splitbrain_core::wire::printed::{self, CutDirection};

use crate::console::{Console, ConsoleCommand, ConsoleInput, ConsoleNode, PastLines, Printer};

/// The number of clients that `reconnect` names. A benchmark has up to a thousand.
const LISTED_CLIENTS: usize = 10;

/// Runs a server with its console until it is told to leave.
///
/// If the input ends before its first line, as for a process in the background, the server runs without a console.
///
/// # Errors
/// The terminal cannot be used, or the server cannot start or continue.
pub fn run_server(options: StandaloneOptions, server: ServerOptions) -> Result<Verdict, FatalError> {
    system::prepare_to_write_files();
    let (console, terminal) = Console::open(&options)?;
    let (node, printer) = (options.node, console.printer.clone());
    let result = server::serve(options, server, printer.remarks(), move |server| {
        let printer = console.printer.clone();
        console.attend(ServerConsole { node, server, printer, is_output_incomplete: false })
    });
    // From now on remarks are written at once. One that waits for the next prompt would be lost.
    terminal.restore();
    result
}

/// The server, as its console sees it.
struct ServerConsole {
    node: NodeName,
    server: ServerHandle,
    printer: Printer,
    /// Whether something was not printed, because the log is damaged or standard output has failed.
    is_output_incomplete: bool,
}

impl ConsoleNode for ServerConsole {
    fn execute(&mut self, command: ConsoleCommand) -> Option<Result<String, String>> {
        let remarks = match command {
            ConsoleCommand::Fail => crash(),
            ConsoleCommand::Show(shown) => return self.show(shown).map(|shown| shown.map(|lines| lines.join("\n"))),
            ConsoleCommand::Cut(others) => self.set_links(others, PeerLink::Cut)?,
            ConsoleCommand::Mend(others) => self.set_links(others, PeerLink::Open)?,
            ConsoleCommand::Connect { but } => {
                let PeerStates { connected, not_connected, cut } =
                    self.server.ask(move |server| server.connect(&but))?;
                let mut lines = vec![format!("connected: {}", nodes_in_words(&connected))];
                if !not_connected.is_empty() {
                    lines.push(format!("not connected: {}", nodes_in_words(&not_connected)));
                }
                lines.extend(cut.iter().map(|other| format!("the link {} {other} is cut", self.node)));
                lines
            }
            ConsoleCommand::Nominate(other) => {
                self.server.ask(move |server| server.nominate(other))?.into_iter().collect()
            }
            ConsoleCommand::Help(_) | ConsoleCommand::Leave => unreachable!("the console does that"),
            ConsoleCommand::Operation(_) | ConsoleCommand::Attach(_) => {
                unreachable!("the table offers it at a client only")
            }
        };
        Some(Err(remarks.join("\n")))
    }

    fn answer_failed(&mut self, error: &SystemError) {
        self.is_output_incomplete = true;
        self.printer.remark(&error.to_string());
    }

    fn leave(&mut self, verdict: Verdict) {
        // A program that has read the printed chain must not take it for the whole chain.
        let verdict = if self.is_output_incomplete { verdict.max(Verdict::Environment) } else { verdict };
        // The server may have left already.
        let _ = self.server.ask(move |server| server.leave(verdict));
    }

    fn end(&mut self, end: ConsoleInput, past: PastLines) {
        match end {
            ConsoleInput::Failed(error) => {
                self.printer.remark(&format!("{error}; the server keeps running without a console"));
            }
            ConsoleInput::Interrupted => self.leave(Verdict::Interrupted),
            ConsoleInput::End | ConsoleInput::Line { .. } | ConsoleInput::BlockDropped => {
                // If the input ends before its first line, the server was probably started in the background, and
                // continues.
                if past.was_used || self.printer.is_interactive() {
                    self.leave(past.verdict);
                }
            }
        }
    }
}

impl ServerConsole {
    /// Cuts or restores links. Returns a remark for each link that was already in that state.
    fn set_links(&self, others: BTreeSet<NodeName>, link: PeerLink) -> Option<Vec<String>> {
        let unchanged: Vec<_> = self
            .server
            .ask(move |server| others.into_iter().filter(|other| !server.set_link(*other, link)).collect())?;
        let state = if link == PeerLink::Cut { "already cut" } else { "not cut" };
        Some(unchanged.into_iter().map(|other| format!("the link {} {other} is {state}", self.node)).collect())
    }

    /// Returns the lines that show a part of the server's state, or the reason if it has no such part. Returns `None`
    /// if the server has left. Decided blocks are printed at once instead, because they may not fit into memory.
    fn show(&mut self, shown: ShownState) -> Option<Result<Vec<String>, String>> {
        Some(match shown {
            ShownState::Blockchain => match self.server.ask(|server| server.depth())? {
                Ok(depth) => self.print_blocks(depth, |block| block.to_string())?.map(|()| Vec::new()),
                Err(why) => Err(why),
            },
            ShownState::Log => self.show_log()?,
            ShownState::Queue => self.entries(Part::Queue, |piece| piece.queue)?.map(|requests| as_lines(&requests)),
            ShownState::Depth => self.server.ask(|server| server.depth())?.map(|depth| vec![depth.to_string()]),
            ShownState::Store => {
                let entries = self.entries(Part::Store, |piece| piece.store)?;
                entries.map(|entries| printed::store(entries.iter().map(|(key, value)| (key, value))))
            }
            ShownState::Role => {
                let role = self.server.ask(|server| server.role())?;
                role.map(|(role, term, queued)| vec![printed::role(role, term, queued)])
            }
            ShownState::BrokenLinks => {
                let others = self.server.ask(|server| server.cut_links())?;
                Ok(others.into_iter().map(|other| printed::cut_link(self.node, other, CutDirection::Both)).collect())
            }
        })
    }

    /// Prints the decided entries of the log, and returns the lines of the others.
    fn show_log(&mut self) -> Option<Result<Vec<String>, String>> {
        // Undecided entries may change, so they are taken in the same turn as the number of decided ones.
        let snapshot = self.server.ask(|server| {
            let decided = server.depth()?;
            Ok((decided, server.inspect(Part::Log, decided, |piece| piece.log)?))
        })?;
        Some(match snapshot {
            Ok((decided, undecided)) => {
                self.print_blocks(decided, |block| EntryRecord::from(block).to_string())?.map(|()| as_lines(&undecided))
            }
            Err(why) => Err(why),
        })
    }

    /// Prints the first `count` blocks, piece by piece, while the server goes on.
    fn print_blocks(&mut self, count: u64, line: fn(BlockRecord) -> String) -> Option<Result<(), String>> {
        let mut printed = 0;
        while printed < count {
            let (blocks, read) = self.server.ask(move |server| server.blocks(printed, count))?;
            printed += blocks.len() as u64;
            let lines: Vec<_> = blocks.into_iter().map(line).collect();
            if !lines.is_empty()
                && let Err(error) = self.printer.answer(&lines.join("\n"))
            {
                self.is_output_incomplete = true;
                return Some(Err(error.to_string()));
            }
            if let Err(error) = read {
                self.is_output_incomplete = true;
                return Some(Err(format!("error: {error}")));
            }
        }
        Some(Ok(()))
    }

    /// Asks the server for all entries of a part of its state.
    fn entries<T: Send + 'static>(
        &self,
        part: Part,
        entries: fn(InspectOk) -> Option<Vec<T>>,
    ) -> Option<Result<Vec<T>, String>> {
        self.server.ask(move |server| server.inspect(part, 0, entries))
    }
}

/// Lists nodes that are in ascending order, which has the servers first: `s2, s3, c1`.
fn nodes_in_words(nodes: &[NodeName]) -> String {
    let servers = nodes.partition_point(|node| node.is_server());
    match nodes.split_at(nodes.len().min(servers + LISTED_CLIENTS)) {
        ([], _) => "none".to_owned(),
        (shown, []) => listed(shown),
        (shown, others) => format!("{} and {} more", listed(shown), others.len()),
    }
}

fn as_lines(entries: &[impl ToString]) -> Vec<String> {
    entries.iter().map(ToString::to_string).collect()
}

/// Ends this process at once, like a power failure: nothing is flushed, closed or sent.
fn crash() -> ! {
    // No process can handle SIGKILL, so `raise` returns only if the signal could not be sent.
    let _ = raise(Signal::SIGKILL);
    std::process::abort()
}
