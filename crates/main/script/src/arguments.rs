//! Parses the arguments of a line into the fields of its command.
//!
//! A [`ParameterKind`] defines the values and the syntax of a parameter; the kinds are in one file for each family.
//! [`arguments!`] declares a command's struct by the kinds of its fields, and [`ArgumentReader`] parses a line into
//! them.
//!
//! Deliberately missing: the effects of a line on later lines, which are in `parser`.

mod kind;
mod pattern;
mod phrases;
mod reader;
mod reports;

mod choices;
mod comparison;
mod conditions;
mod expectation;
mod links;
mod message_claim;
mod named_services;
mod names;
mod node_lists;
mod nodes;
mod numbers;
mod text_condition;
mod texts;

pub use choices::{Choice, Choices, List};
pub use comparison::NumberCondition;
pub(super) use comparison::is_operator;
pub use conditions::{MessagePattern, SendingPoint, WhenCondition};
pub use expectation::{Claim, ClaimSense, Expectation, PrintedPart};
pub use kind::{Arguments, ParameterKind, ReadValue, parameter};
pub use links::{AllMessages, BothWays, Grouping, Groups, LinkEnd, LinkSelector, LinkWays, MessageSelector};
pub use message_claim::MessageCountClaim;
pub use named_services::NewService;
pub use names::{BegunOperation, NewOperation, NewServerName, NewSnapshot, ServersToName};
pub(super) use nodes::spelled_out;
pub use nodes::{
    Client, ConnectionEnd, NewClient, NewClients, NewNodes, NewServer, NewServers, Node, Nodes, Programs, Server,
    ServerList, Servers, SingleNode,
};
pub use numbers::{
    Actions, CalendarDate, CallNumber, Count, Decimal, Duration, Factor, Jump, Number, Percent, Port, Rate, Seed,
};
pub use pattern::OutputPattern;
pub(super) use phrases::expected_one_of;
pub use reader::ArgumentReader;
pub(super) use reader::ParsedLine;
pub use text_condition::TextCondition;
pub use texts::{CommandLine, CommandLineOrEmpty, Datum, Name, Object, OutsideServices, Text, Variables};
