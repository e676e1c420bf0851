//! Basics for all other modules: names of nodes, time, random draws, limits, and the ways in which a run can fail.
//!
//! Nothing here imports another module.

#[doc(hidden)]
pub mod clock_rate;
#[doc(hidden)]
pub mod dice;
#[doc(hidden)]
pub mod draw;
#[doc(hidden)]
pub mod identity;
#[doc(hidden)]
pub mod input_text;
pub mod limits;
#[doc(hidden)]
pub mod node_map;
#[doc(hidden)]
pub mod offset;
#[doc(hidden)]
pub mod outside;
/// Reduces long series of test cases. Unit tests and the tests in `tests/` share this file.
#[cfg(test)]
#[path = "../../../tests/series.rs"]
pub mod series;
#[doc(hidden)]
pub mod shard;
mod shell_command;
#[doc(hidden)]
pub mod text;
#[doc(hidden)]
pub mod thread_status;
#[doc(hidden)]
pub mod time;
#[doc(hidden)]
pub mod traceback;
#[doc(hidden)]
pub mod verdict;
#[cfg(feature = "programs")]
#[doc(hidden)]
pub mod whole_file;
pub mod wrap;

#[doc(hidden)]
pub use clock_rate::ClockRate;
#[doc(hidden)]
pub use dice::Dice;
pub use draw::Draw;
pub use identity::{Incarnation, NodeKind, NodeName, NotANodeName};
#[doc(hidden)]
pub use node_map::NodeMap;
#[doc(hidden)]
pub use offset::Offset;
#[doc(hidden)]
pub use outside::OutsideService;
#[doc(hidden)]
pub use shard::{Shard, ShardError};
pub use shell_command::{ShellCommand, shell_word};
#[doc(hidden)]
pub use text::{beginning, counted, decimal, is_printable, parse_decimal, whole_number};
pub use time::{NotASpan, Span, Time};
pub use verdict::{SystemError, Verdict};
