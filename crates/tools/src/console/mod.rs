//! The prompt of `master`, output on terminals, and the folder in which a run is recorded.
//!
//! The consoles of servers and clients in real time are in [`crate::standalone::console`].

pub mod colour;
mod editor;
mod input;
mod key_relay;
mod prompt;
mod prose;
mod record;
mod terminal;
mod width;

pub use editor::{Typing, UnreadableLine};
pub use input::{ConsoleInput, InputLines, OpenedInput};
pub use prompt::prompt;
pub(crate) use prompt::{complete_with, help_topic};
pub use prose::{erase_progress, fitted, show_progress};
pub use record::{
    BadLimit, HISTORY, KeptRecord, KeptRecords, RecordDestination, RecordError, RunRecord, TRACE, command_outputs,
    node_log, node_logs, saved_files, server_logs, show_command,
};
pub use terminal::{Printer, Terminal, redirect_output_to_terminal};
pub use width::{terminal_width, width};

/// What `--version` prints after the name of a program. Scripts rely on the number being the first word.
pub const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (splitbrain)");
