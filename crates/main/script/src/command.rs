//! Describes a command: its names, parameters, place in a script, help and examples.
//!
//! Usage lines, help, completion, suggestions and the parser are derived from this description.

use splitbrain_core::base::NodeKind;

use crate::parameter::{Parameter, Syntax};

/// The description of a command: everything except what it does.
#[derive(Clone, Debug, Default)]
pub struct CommandInfo {
    /// The name of the command, as transcripts and help write it: `breakConnection`.
    pub name: &'static str,
    /// Other names for the same command.
    pub aliases: &'static [&'static str],
    /// The topic under which help lists the command. The table sets it.
    pub topic: Topic,
    /// The parameters of the command. They are derived from the fields of the command's type; if the command takes a
    /// [nested](Self::nested) one, that is the last parameter.
    pub parameters: Vec<Parameter>,
    /// The commands that may be nested in this one, at the end of its line. `None` if it takes none.
    pub nested: Option<Nested>,
    /// The part of a script in which the command is allowed.
    pub phase: Phase,
    /// Whether the command only describes the servers' program. Settings may still follow it in a script.
    pub describes_system: bool,
    /// Whether the command is a check. A check states itself what must hold, so that `!` cannot state that it must
    /// fail, unless it [can be negated](Self::can_be_negated).
    pub is_check: bool,
    /// Whether `!` may precede the command although it is a check. The check must then find a violation.
    pub can_be_negated: bool,
    /// Whether the run fails if the command does not succeed, though it is no check.
    pub must_succeed: bool,
    /// The forms in which the command can be typed at consoles: `s1: printStore` is `printStore s1`. Several forms for
    /// one kind of node differ in what they do at a standalone console.
    pub consoles: &'static [ConsoleForm],
    /// What the command does, in one sentence.
    pub summary: &'static str,
    /// Further explanations for help.
    pub details: &'static str,
    /// The words that the command accepts, each with its meaning, if help lists them.
    pub glossary: Vec<(&'static str, &'static str)>,
    /// An example of a line with the command.
    pub example: &'static str,
    /// Scripts that show the effect of the command, each as its path below `scripts/` without its ending. A command for
    /// faults has one for each kind of fault.
    pub scripts: &'static [&'static str],
}

/// The topic of a command. Help lists the commands of each topic together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    /// The start and the end of a run.
    #[default]
    Start,
    /// Servers: starting, stopping and faults of them.
    Servers,
    /// Clients and their operations.
    Clients,
    /// Links between nodes.
    Network,
    /// Messages on links.
    Messages,
    /// Printing the state of nodes and links.
    State,
    /// Time and expectations.
    Checks,
}

impl Topic {
    /// All topics, in the order of help.
    pub const ALL: [Self; 7] =
        [Self::Start, Self::Servers, Self::Clients, Self::Network, Self::Messages, Self::State, Self::Checks];

    /// Returns the name of the topic, as `help` takes it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Servers => "servers",
            Self::Clients => "clients",
            Self::Network => "network",
            Self::Messages => "messages",
            Self::State => "state",
            Self::Checks => "checks",
        }
    }
}

/// The part of a script in which a command is allowed, and whether the command takes time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Phase {
    /// A setting, such as `seed`: allowed once, before the first command that is no setting.
    Setting,
    /// A command that takes no time, such as `cut`: allowed anywhere, any number of times.
    #[default]
    Step,
    /// An operation of a client, such as `put`, or a command at nodes, during which time passes: allowed anywhere, any number
    /// of times. The script may go on meanwhile.
    Operation,
    /// A command that lets time pass until some condition holds, such as `wait` or `stabilize`: allowed anywhere, any
    /// number of times.
    TakesTime,
    /// The command `par`, which begins a block. The lines of a block start at one instant.
    Block,
    /// The command `end`, which ends a block.
    BlockEnd,
    /// The command `cluster`, which starts nodes: allowed once, before the first node joins. Its arguments with the
    /// name of a setting count as that setting, and are allowed only where settings are. Named services may follow.
    ClusterSetup,
    /// A command that ends the script. Later lines are not parsed.
    End,
}

impl Phase {
    /// The name of the command that begins a block.
    pub(super) const BLOCK: &str = "par";
    /// The name of the command that ends a block.
    pub(super) const BLOCK_END: &str = "end";

    /// Returns whether the command is allowed anywhere, any number of times.
    #[must_use]
    pub fn is_step(self) -> bool {
        match self {
            Self::Step | Self::Operation | Self::TakesTime | Self::Block | Self::BlockEnd => true,
            Self::Setting | Self::ClusterSetup | Self::End => false,
        }
    }
}

/// The commands that may be nested in another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Nested {
    /// Commands that take no time.
    Instant,
    /// Operations of clients, and commands at nodes.
    Operation,
    /// Commands that can fail: all that do something, except checks.
    Fallible,
}

impl Nested {
    /// Returns whether `command` may be nested.
    pub(super) fn allows(self, command: &CommandInfo) -> bool {
        match self {
            Self::Instant => command.phase == Phase::Step,
            Self::Operation => command.phase == Phase::Operation,
            Self::Fallible => {
                matches!(command.phase, Phase::Step | Phase::Operation | Phase::TakesTime) && !command.is_check
            }
        }
    }
}

/// The form in which a command is typed at the console of a node.
///
/// In a script, the text after `s1:` is a line at the console of server 1. There, commands have the names that the
/// courses use, some of them two words, and the node itself is not typed again. Keys and values are Python literals. A
/// standalone server or client, which is a process in a terminal of its own, has the same console without `s1:`.
#[derive(Clone, Copy, Debug)]
pub struct ConsoleForm {
    /// The kind of node that has this console.
    pub of: NodeKind,
    /// The names of the command at this console: at least one, of one or two words. Standalone help shows the first.
    pub names: &'static [&'static str],
    /// The arguments that are typed after the name.
    pub shape: ConsoleShape,
    /// An example of a line, in a cluster of three servers and a client.
    pub example: &'static str,
    /// What the command does at a standalone console, in one sentence.
    pub summary: &'static str,
}

/// The arguments that are typed after a command's name at a console.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsoleShape {
    /// All arguments but the first, which is the node of the console.
    Own,
    /// Either all arguments but the first, which is then the node of the console, or all arguments.
    OwnUnlessNamed,
    /// All arguments. The node of the console is none of them.
    Whole,
    /// The ends of a link: either both, or only the other end, if the node of the console is one. An end may be the
    /// port of a server.
    Link,
}

impl CommandInfo {
    /// Returns the name, then the aliases.
    pub fn names(&self) -> impl Iterator<Item = &'static str> + use<> {
        std::iter::once(self.name).chain(self.aliases.iter().copied())
    }

    /// Returns whether this is `must` or `!`, which may stand wherever their command may.
    pub(super) fn is_prefix(&self) -> bool {
        self.nested == Some(Nested::Fallible)
    }

    /// Returns whether a parameter of the command is or may contain a key or value.
    pub(super) fn takes_datum(&self) -> bool {
        self.parameters.iter().any(|parameter| matches!(parameter.syntax, Syntax::Datum | Syntax::Claim))
    }
}

impl ConsoleForm {
    /// Returns the example as it is typed at a standalone console, without the node of the console.
    #[must_use]
    pub fn example_by_hand(self) -> &'static str {
        self.example.split_once(": ").map_or(self.example, |(_, line)| line)
    }
}
