//! The prompt of `master`, and output on terminals. The consoles of `server` and `client` are in splitbrain-standalone.

pub mod colour;
mod editor;
mod input;
mod key_relay;
mod progress;
mod prompt;
mod prose;
mod terminal;
mod width;

pub use editor::{ConsoleInput, Typing, UnreadableLine};
pub use input::{InputLines, OpenedInput};
pub use progress::{enable_run_progress, show_progress, show_progress_bar};
pub use prompt::{PromptOutcome, complete_with, help_topic, prompt};
pub use prose::fitted;
pub use splitbrain_os::progress_line::erase_progress;
pub use terminal::{Printer, Terminal, redirect_output_to_terminal};
pub use width::{terminal_width, width};
