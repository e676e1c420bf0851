//! Expectations of a script: `stores equal`, `not alive s3`, `get c1 x == 1`.
//!
//! ```text
//! get C KEY == VALUE         the value that `get` would print after `KEY:`
//! store SERVERS KEY == VALUE the value that each of these servers holds
//! chain SERVERS length == N  the number of blocks of each
//! role SERVERS == ROLE       the role that each reports
//! store SERVERS == "TEXT"    all that `printStore` prints for each; likewise `chain`, `log` and `queue`
//! leader count == N          the number of servers that report that they lead
//! leader == S                the server that leads
//! term SERVERS == N          the term or ballot of each of these servers
//! term leader == N           that of whichever server leads
//! messages ... == N          the number of sent messages; see `message_claim.rs`
//! stores equal [SERVERS]     for all live servers, or for these
//! chains equal [SERVERS]
//! chain S prefix-of S        the second chain begins with all blocks of the first
//! alive SERVERS
//! answered NAME              an operation that `async` began
//! exec NODES "COMMAND" == X  the output of a command at each of these nodes, which have a network of their own
//! output NODES == X          what the programs of these nodes have printed
//! outputs equal [SERVERS]    the programs of all running servers, or of these, have printed the same
//! exit NODES                 the programs of these nodes have exited
//! ```
//!
//! `!=` can replace each `==`. Whatever a command can print also has `contains` and `matches`, and whatever can be a number
//! has `<`, `<=`, `>` and `>=`.
//!
//! Deliberately missing: the check whether an expectation holds.

mod parsing;

use std::fmt;

use crate::arguments::comparison::NumberCondition;
use crate::arguments::message_claim::MessageCountClaim;
use crate::arguments::text_condition::TextCondition;
use crate::quoting::quote_all;
use crate::reference::{NodeReference, Target, join_targets};
use crate::table::in_quotes;

/// An expectation of a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expectation {
    /// Whether the claim must hold or must not hold.
    pub sense: ClaimSense,
    /// The claim about the cluster.
    pub claim: Claim,
    /// Whether the script negates the claim with `!=`, and not with `not`.
    is_inequality: bool,
}

/// Whether a claim must hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClaimSense {
    /// The claim must hold.
    Holds,
    /// The claim must not hold.
    HoldsNot,
}

/// A claim about servers and clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Claim {
    /// A `get` of this client has this answer.
    Get {
        /// The client.
        client: NodeReference,
        /// The key.
        key: String,
        /// The condition on the text that is printed after `KEY:` in the answer.
        wanted: TextCondition,
    },
    /// The store of each of these servers has this value.
    Store {
        /// The servers.
        servers: Vec<Target>,
        /// The key.
        key: String,
        /// The condition on the value as `get` would print it.
        wanted: TextCondition,
    },
    /// A print command shows such a text for each of these servers. The leader has no servers.
    Printed(PrintedPart, Vec<Target>, TextCondition),
    /// The chain of each of these servers has such a number of blocks.
    ChainLength(Vec<Target>, NumberCondition),
    /// Such a number of servers report that they lead.
    LeaderCount(NumberCondition),
    /// One of the servers leads.
    Leader(Target),
    /// There is a leader, and it is none of the servers.
    OtherLeader(Target),
    /// Each of these servers has such a term, or a ballot with such a number.
    Term(Vec<Target>, NumberCondition),
    /// There is a leader, and it has such a term. Unlike a role, this follows a change of the leader.
    LeaderTerm(NumberCondition),
    /// Nodes have sent such a number of messages.
    Messages(MessageCountClaim),
    /// The servers have equal stores. An empty list stands for all live servers.
    StoresEqual(Vec<Target>),
    /// The servers have equal chains. An empty list stands for all live servers.
    ChainsEqual(Vec<Target>),
    /// The chain of the second server begins with the whole chain of the first.
    Prefix([Target; 2]),
    /// Each of the servers is alive.
    Alive(Vec<Target>),
    /// The operation with this name has been answered.
    Answered(String),
    /// A command has this output at each of these nodes.
    Exec {
        /// The nodes.
        nodes: Vec<Target>,
        /// The command as the script has it, and split into words.
        command: (String, Vec<String>),
        /// The expected output.
        wanted: TextCondition,
    },
    /// The program of each of these nodes has printed this.
    Output(Vec<Target>, TextCondition),
    /// The programs of the servers have printed the same. An empty list stands for all whose programs run.
    OutputsEqual(Vec<Target>),
    /// The program of each of these nodes has exited.
    Exit(Vec<Target>),
}

/// What a print command shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PrintedPart {
    /// The first word of `printRole`.
    Role,
    /// The term that `printRole` shows.
    Term,
    /// The output of `printLeader`.
    Leader,
    /// The output of `printStore`.
    Store,
    /// The output of `printBlockchain`.
    Chain,
    /// The output of `printDepth`.
    ChainLength,
    /// The output of `printLog`.
    Log,
    /// The output of `printQueue`.
    Queue,
}

impl PrintedPart {
    /// Returns the word with which a claim about it begins.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Role => "role",
            Self::Term => "term",
            Self::Leader => "leader",
            Self::Store => "store",
            Self::Chain | Self::ChainLength => "chain",
            Self::Log => "log",
            Self::Queue => "queue",
        }
    }
}

impl Claim {
    /// Returns the servers of a claim about their state.
    #[must_use]
    pub fn targets(&self) -> &[Target] {
        match self {
            Self::Store { servers, .. }
            | Self::ChainLength(servers, _)
            | Self::Term(servers, _)
            | Self::Printed(_, servers, _)
            | Self::StoresEqual(servers)
            | Self::ChainsEqual(servers)
            | Self::Alive(servers) => servers,
            Self::Leader(server) | Self::OtherLeader(server) => std::slice::from_ref(server),
            Self::Prefix(servers) => servers,
            Self::Get { .. }
            | Self::LeaderCount(_)
            | Self::LeaderTerm(_)
            | Self::Messages(_)
            | Self::Answered(_)
            | Self::Exec { .. }
            | Self::Output(..)
            | Self::OutputsEqual(_)
            | Self::Exit(_) => &[],
        }
    }

    /// Returns whether the claim is about leaders.
    #[must_use]
    pub fn is_about_leaders(&self) -> bool {
        matches!(
            self,
            Self::LeaderCount(_)
                | Self::Leader(_)
                | Self::OtherLeader(_)
                | Self::Printed(PrintedPart::Role | PrintedPart::Leader, ..)
        )
    }
}

/// Writes the expectation as scripts do.
impl fmt::Display for Expectation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.sense == ClaimSense::HoldsNot && !self.is_inequality {
            formatter.write_str("not ")?;
        }
        let equals = if self.is_inequality { " != " } else { " == " };
        let of = |targets: &[Target]| match targets {
            [] => String::new(),
            targets => format!(" {}", join_targets(targets, ",")),
        };
        // In an inequality, the first `==` of the condition is its operator.
        let output = |wanted: &TextCondition| format!(" {wanted}").replacen(" == ", equals, 1);
        let entry = |nodes: &str, key: &str, wanted: &TextCondition| match wanted {
            TextCondition::Equal(value) => quote_all(&[key, value], nodes).join(equals),
            _ => quote_all(&[key], nodes).concat() + &output(wanted),
        };
        match &self.claim {
            Claim::Get { client, key, wanted } => {
                write!(formatter, "get {client} {}", entry(&client.to_string(), key, wanted))
            }
            Claim::Store { servers, key, wanted } => {
                write!(formatter, "store{} {}", of(servers), entry(of(servers).trim_start(), key, wanted))
            }
            Claim::Printed(PrintedPart::Role, servers, TextCondition::Equal(role)) => {
                write!(formatter, "role{}{equals}{role}", of(servers))
            }
            Claim::Printed(PrintedPart::ChainLength, servers, wanted) => {
                write!(formatter, "chain{} length{}", of(servers), output(wanted))
            }
            Claim::Printed(part, servers, wanted) => {
                write!(formatter, "{}{}{}", part.word(), of(servers), output(wanted))
            }
            Claim::ChainLength(servers, wanted) => write!(formatter, "chain{} length {wanted}", of(servers)),
            Claim::LeaderCount(wanted) => write!(formatter, "leader count {wanted}"),
            Claim::Leader(server) => write!(formatter, "leader == {server}"),
            Claim::OtherLeader(server) => write!(formatter, "leader != {server}"),
            Claim::Term(servers, wanted) => write!(formatter, "term{} {wanted}", of(servers)),
            Claim::LeaderTerm(wanted) => write!(formatter, "term leader {wanted}"),
            Claim::Messages(messages) => write!(formatter, "{messages}"),
            Claim::StoresEqual(targets) => write!(formatter, "stores equal{}", of(targets)),
            Claim::ChainsEqual(targets) => write!(formatter, "chains equal{}", of(targets)),
            Claim::Prefix([part, whole]) => write!(formatter, "chain {part} prefix-of {whole}"),
            Claim::Alive(servers) => write!(formatter, "alive{}", of(servers)),
            Claim::Answered(name) => write!(formatter, "answered {name}"),
            Claim::Exec { nodes, command: (command, _), wanted } => {
                write!(formatter, "exec{} {}{}", of(nodes), in_quotes(command), output(wanted))
            }
            Claim::Output(nodes, wanted) => write!(formatter, "output{}{}", of(nodes), output(wanted)),
            Claim::OutputsEqual(targets) => write!(formatter, "outputs equal{}", of(targets)),
            Claim::Exit(nodes) => write!(formatter, "exit{}", of(nodes)),
        }
    }
}
