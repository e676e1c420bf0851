//! The parts of a system that scripts use, and how a user's program offers each.
//!
//! Commands ask only [`NodeSpec::source_of`], so that all kinds of systems get the same commands and checks.

use splitbrain_core::base::Span;
use splitbrain_core::gateway::Access;
use splitbrain_core::store::Operation;

use crate::node_spec::{DumpSource, NodeSpec};

/// Something that a script can ask of a system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SystemPart {
    /// To write a key.
    Put,
    /// To read a key.
    Get,
    /// To compare and set a key.
    Cas,
    /// A server's own keys and values.
    Store,
    /// A server's own blocks.
    Chain,
    /// Whether a server leads.
    Leader,
}

impl SystemPart {
    /// All parts.
    pub const ALL: [Self; 6] = [Self::Put, Self::Get, Self::Cas, Self::Store, Self::Chain, Self::Leader];

    /// Returns the part that performs an operation.
    #[must_use]
    pub fn of(operation: &Operation) -> Self {
        match operation {
            Operation::Put { .. } => Self::Put,
            Operation::Get { .. } => Self::Get,
            Operation::Cas { .. } => Self::Cas,
        }
    }

    /// Returns the name of the part in scripts.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Put => "put",
            Self::Get => "get",
            Self::Cas => "cas",
            Self::Store => "store",
            Self::Chain => "chain",
            Self::Leader => "leader",
        }
    }

    /// Returns whether clients perform it, and not the master at a server.
    #[must_use]
    pub fn is_operation(self) -> bool {
        matches!(self, Self::Put | Self::Get | Self::Cas)
    }
}

/// A `console` line: the text to type, and the regular expressions that pick the response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsoleLine {
    /// The text to type, with placeholders such as `{key}`.
    pub text: String,
    /// The operation has succeeded, the dump has been printed, or the server leads.
    pub ok: Option<String>,
    /// One key with its value, or one block.
    pub entry: Option<String>,
    /// The key has no value.
    pub missing: Option<String>,
    /// The key of a `cas` has another value.
    pub mismatch: Option<String>,
    /// The operation certainly had no effect.
    pub refused: Option<String>,
    /// The program has given up, and the operation may still take effect.
    pub unknown: Option<String>,
    /// The time after which a typed operation gets no response anymore.
    pub within: Option<Span>,
    /// How many further responses follow the first one.
    pub repeats: u64,
}

impl ConsoleLine {
    /// Returns the line with `fill_in` applied to its text and its patterns.
    #[must_use]
    pub fn filled(&self, fill_in: impl Fn(&str) -> String) -> Self {
        let filled = |pattern: &Option<String>| pattern.as_deref().map(&fill_in);
        Self {
            text: fill_in(&self.text),
            ok: filled(&self.ok),
            entry: filled(&self.entry),
            missing: filled(&self.missing),
            mismatch: filled(&self.mismatch),
            refused: filled(&self.refused),
            unknown: filled(&self.unknown),
            within: self.within,
            repeats: self.repeats,
        }
    }
}

/// A line that is typed at each new program of one kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartLine {
    /// The text to type, with placeholders such as `{id}`.
    pub text: String,
    /// Whether it is for the programs of clients, and not for servers.
    pub is_for_clients: bool,
    /// The only kind of start after which it is typed.
    pub after: Option<StartKind>,
    /// The regular expression for the response that the script waits for.
    pub ok: Option<String>,
    /// How long it waits, if not as long as for an operation.
    pub within: Option<Span>,
}

/// Whether a node has run before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartKind {
    /// It has not.
    First,
    /// It has.
    Restart,
}

/// What one `console` line adds to a system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsoleDescription {
    /// How to ask for a part.
    Part(SystemPart, ConsoleLine),
    /// What to type first.
    Start(StartLine),
}

/// How a system offers a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartSource<'s> {
    /// The program reads the master's messages itself. Its state is read without time passing.
    NodeProtocol,
    /// A gateway or an adapter at the server translates the request.
    Translator,
    /// This command runs at the server.
    Command(&'s [String]),
    /// This line is typed at the program.
    Console(&'s ConsoleLine),
}

impl NodeSpec {
    /// Adds a `console` line.
    pub fn describe_console(&mut self, description: ConsoleDescription) {
        match description {
            ConsoleDescription::Part(part, line) => _ = self.consoles.insert(part, line),
            ConsoleDescription::Start(line) => self.start_lines.push(line),
        }
    }

    /// Adds a `driver` line. If nothing else takes requests at the servers, the same command is their adapter.
    pub fn describe_driver(&mut self, words: &[String]) {
        self.driver = Some(words.to_vec());
        self.access.get_or_insert_with(|| Access::Adapter(words.to_vec()));
    }

    /// Returns whether the driver is the only way to send requests.
    #[must_use]
    pub fn has_only_driver(&self) -> bool {
        matches!((&self.access, &self.driver), (Some(Access::Adapter(adapter)), Some(driver)) if adapter == driver)
    }

    /// Returns how the program offers a part, or `None` if it lacks that. A `role` line is not considered.
    #[must_use]
    pub fn source_of(&self, part: SystemPart) -> Option<PartSource<'_>> {
        if part == SystemPart::Cas && self.lacks_cas {
            return None;
        }
        if self.network.is_none() {
            return Some(PartSource::NodeProtocol);
        }
        if let Some(line) = self.consoles.get(&part) {
            return Some(PartSource::Console(line));
        }
        match self.dump_of(part) {
            Some(DumpSource::Command(words)) => Some(PartSource::Command(words)),
            Some(DumpSource::Adapter) => Some(PartSource::Translator),
            None => source_in(self.access.as_ref()?, part),
        }
    }

    /// Returns whether the program offers a part.
    #[must_use]
    pub fn offers(&self, part: SystemPart) -> bool {
        self.source_of(part).is_some()
    }

    /// Returns whether the script says how to read a store or a chain, and does not leave that to a gateway.
    #[must_use]
    pub fn describes_state(&self) -> bool {
        let is_described = |part| self.dump_of(part).is_some() || self.consoles.contains_key(&part);
        is_described(SystemPart::Store) || is_described(SystemPart::Chain)
    }

    fn dump_of(&self, part: SystemPart) -> Option<&DumpSource> {
        match part {
            SystemPart::Store => self.store.as_ref(),
            SystemPart::Chain => self.chain.as_ref(),
            SystemPart::Put | SystemPart::Get | SystemPart::Cas | SystemPart::Leader => None,
        }
    }
}

/// Returns how the way for requests offers a part without further options.
fn source_in(access: &Access, part: SystemPart) -> Option<PartSource<'_>> {
    match (access, part) {
        (Access::Commands(commands), SystemPart::Put) => Some(PartSource::Command(&commands.write)),
        (Access::Commands(commands), SystemPart::Get) => Some(PartSource::Command(&commands.read)),
        (Access::Commands(commands), SystemPart::Cas) => commands.cas.as_deref().map(PartSource::Command),
        (Access::Commands(_), _) | (Access::Gateway(..), SystemPart::Chain) => None,
        (Access::Gateway(..), _) => Some(PartSource::Translator),
        (Access::Adapter(_), _) => part.is_operation().then_some(PartSource::Translator),
    }
}
