//! Basics for all other modules: names of nodes, time, random draws, limits, and the ways in which a run can fail.
//!
//! Nothing here imports another module.

mod aliases;
pub mod byte_text;
pub mod clock_rate;
pub mod date;
pub mod draw;
pub mod escape_sequences;
pub mod identity;
pub mod input_text;
pub mod limits;
pub mod log_target;
mod named_services;
pub mod node_map;
pub mod offset;
pub mod outside;
pub mod placeholders;
pub mod rng;
pub mod server_port;
pub mod shard;
mod shell_command;
mod template;
pub mod text;
pub mod thread_status;
pub mod time;
pub mod user_json;
pub mod verdict;
pub mod wrap;

pub use clock_rate::ClockRate;
pub use date::{Date, NodeDate};
pub use draw::Draw;
pub use identity::{Incarnation, NodeKind, NodeName, NotANodeName};
pub use named_services::{NamedService, NamedServices};
pub use node_map::NodeMap;
pub use offset::Offset;
pub use outside::OutsideService;
pub use rng::Rng;
pub use server_port::ServerPort;
pub use shard::{Shard, ShardError};
pub use shell_command::{ShellCommand, shell_word};
pub use template::without_values;
pub use text::{beginning, counted, decimal, grouped, is_printable, listed, parse_decimal, whole_number};
pub use time::{NotASpan, Span, Time, whole_units};
pub use verdict::{SystemError, ToolError, Verdict};
