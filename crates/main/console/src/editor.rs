//! The line editor of a terminal, with history and completion.
//!
//! The history of each program is a file below `XDG_STATE_HOME`, or else below `~/.local/state`. If it cannot be read
//! or written, the editor works without it.

use std::borrow::Cow;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{fs, io};

use nix::sys::termios::{SetArg, SpecialCharacterIndices, tcgetattr, tcsetattr};
use rustyline::completion::{Completer, Pair};
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::history::DefaultHistory;
use rustyline::validate::{ValidationContext, ValidationResult, Validator};
use rustyline::{
    Cmd, CompletionType, ConditionalEventHandler, Config, Context, Editor, Event, EventContext, EventHandler,
    ExternalPrinter, Helper, KeyEvent, Modifiers,
};
use splitbrain_core::base::{SystemError, limits};
use splitbrain_script::LineCompletion;

use crate::colour;
use crate::key_relay::KeyRelay;

/// The text that is shown after a line dropped with ^C, outside of a block and within one.
const DROPPED: &str = "^C  (press Ctrl-D or type `exit` to quit)";
const DROPPED_IN_BLOCK: &str = "^C  (Ctrl-C on an empty line discards the block)";

/// The prompt and the completion of the next line. Clones share them.
#[derive(Clone)]
pub struct Typing(Arc<Mutex<TypingState>>);

struct TypingState {
    prompt: String,
    /// Whether the next line belongs to an open block. ^C on an empty line then drops the block.
    in_block: bool,
    /// Whether the last key was ^C on a line that was not empty. The editor then accepts the line, as with Enter: an
    /// interrupt would lose the keys that were typed ahead.
    is_dropped: bool,
    complete: Box<dyn Fn(&str) -> LineCompletion + Send>,
}

impl Typing {
    /// Returns the state for a first line with this prompt and without completion.
    #[must_use]
    pub fn new(prompt: &str) -> Self {
        let complete = Box::new(|_: &str| LineCompletion::default());
        let state = TypingState { prompt: prompt.to_owned(), in_block: false, is_dropped: false, complete };
        Self(Arc::new(Mutex::new(state)))
    }

    /// Sets the function that completes lines. It gets the line up to the cursor.
    pub fn complete_by(&self, complete: impl Fn(&str) -> LineCompletion + Send + 'static) {
        self.state().complete = Box::new(complete);
    }

    /// Sets the prompt of the next line, and whether that line belongs to a block.
    pub fn set_prompt(&self, prompt: &str, in_block: bool) {
        let mut state = self.state();
        prompt.clone_into(&mut state.prompt);
        state.in_block = in_block;
    }

    /// Returns the prompt of the next line.
    pub(super) fn prompt(&self) -> String {
        self.state().prompt.clone()
    }

    fn state(&self) -> MutexGuard<'_, TypingState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Reads lines from a terminal with a line editor.
pub(super) struct LineEditor {
    editor: Editor<TypingHelper, DefaultHistory>,
    typing: Typing,
    history: Option<PathBuf>,
    relay: KeyRelay,
}

/// An event at standard input.
#[derive(Debug)]
pub enum ConsoleInput {
    /// A line, without its end.
    Line {
        /// The number of the line, from 1.
        number: usize,
        /// The text, or the reason why the line cannot be read.
        text: Result<String, UnreadableLine>,
    },
    /// The user pressed ^C on an empty line in a block, which is dropped. More lines may follow.
    BlockDropped,
    /// The end of the input.
    End,
    /// The user pressed ^C on an empty line outside of a block. Without a line editor ^C is a signal, and not an event
    /// here.
    Interrupted,
    /// Reading failed. No more lines follow.
    Failed(SystemError),
}

/// Why a line cannot be read. The lines after it can be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnreadableLine {
    /// The line is too long.
    #[error("the line is longer than {} bytes and was not executed", limits::SCRIPT_LINE_BYTES)]
    TooLong,
    /// The line is not UTF-8.
    #[error("the line is not valid UTF-8 and was not executed")]
    NotUtf8,
}

impl LineEditor {
    /// Opens the terminal. `history` is the name of the program, from which the name of the history file is made.
    /// `when_shown` is called whenever a line is about to be shown.
    pub(super) fn open(typing: &Typing, history: &str, when_shown: impl Fn() + Send + 'static) -> io::Result<Self> {
        // Without bracketed paste, each pasted line is executed at its end, as if it had been typed.
        let config = Config::builder()
            .bracketed_paste(false)
            .completion_type(CompletionType::List)
            .completion_show_all_if_ambiguous(true)
            .max_history_size(limits::HISTORY_LINES)
            .map_err(io::Error::other)?
            .build();
        let mut editor = Editor::with_config(config).map_err(io::Error::other)?;
        let relay = KeyRelay::new()?;
        editor.set_helper(Some(TypingHelper {
            relay: relay.clone(),
            typing: typing.clone(),
            when_shown: Box::new(when_shown),
            has_colours: colour::has_colours(&io::stdout()),
        }));
        let suspend = tcgetattr(io::stdin())?.control_chars[SpecialCharacterIndices::VSUSP as usize];
        let suspend = KeyEvent::new(suspend.into(), Modifiers::NONE);
        let keys = KeyHandler { typing: typing.clone(), suspend, relay: relay.clone() };
        editor.bind_sequence(Event::Any, EventHandler::Conditional(Box::new(keys)));
        let history = history_file(history);
        if let Some(file) = &history {
            // The file does not exist at first, and the editor works without it.
            let _ = editor.load_history(file);
        }
        Ok(Self { editor, typing: typing.clone(), history, relay })
    }

    /// Waits for the line with this number. Returns `None` if ^C has dropped a line that was not empty.
    pub(super) fn read(&mut self, number: usize) -> io::Result<Option<ConsoleInput>> {
        let prompt = self.typing.prompt();
        let mode = tcgetattr(io::stdin())?;
        let line = self.editor.readline(&prompt);
        self.relay.stop()?;
        if line.is_err() {
            // The editor could not restore the mode through the relay. An error means that the terminal is gone.
            let _ = tcsetattr(io::stdin(), SetArg::TCSADRAIN, &mode);
            // The rest of an unreadable line must not become a command.
            self.relay.discard()?;
        }
        let input = match line {
            Ok(line) => {
                let is_dropped = std::mem::take(&mut self.typing.state().is_dropped);
                if is_dropped {
                    return Ok(None);
                }
                self.remember(&line);
                let text = if line.len() > limits::SCRIPT_LINE_BYTES { Err(UnreadableLine::TooLong) } else { Ok(line) };
                ConsoleInput::Line { number, text }
            }
            Err(ReadlineError::Eof) => ConsoleInput::End,
            Err(ReadlineError::Interrupted) if self.typing.state().in_block => ConsoleInput::BlockDropped,
            Err(ReadlineError::Interrupted) => ConsoleInput::Interrupted,
            Err(ReadlineError::Io(error)) if error.kind() == io::ErrorKind::InvalidData => {
                ConsoleInput::Line { number, text: Err(UnreadableLine::NotUtf8) }
            }
            Err(ReadlineError::Io(error)) => return Err(error),
            Err(error) => return Err(io::Error::other(error)),
        };
        Ok(Some(input))
    }

    /// Adds a line to the history file at once, because the command in this line may kill the process.
    fn remember(&mut self, line: &str) {
        if line.trim().is_empty() || line.len() > limits::HISTORY_LINE_BYTES {
            return;
        }
        // The history is a convenience, so its errors must not keep the command from running.
        let _ = self.editor.add_history_entry(line);
        if let Some(file) = &self.history {
            let _ = self.editor.append_history(file);
        }
    }

    /// Returns a printer for lines above the prompt. Returns `None` on a terminal that cannot move its cursor.
    pub(super) fn external_printer(&mut self) -> Option<impl ExternalPrinter + Send + 'static> {
        self.editor.create_external_printer().ok()
    }
}

/// Returns the path of a history file, and creates its directory.
fn history_file(name: &str) -> Option<PathBuf> {
    // The XDG specification says to ignore relative paths.
    let absolute_path =
        |variable: &str| std::env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute());
    let state = match absolute_path("XDG_STATE_HOME") {
        Some(state) => state,
        None => absolute_path("HOME")?.join(".local/state"),
    };
    let directory = state.join("splitbrain");
    // With a read-only home directory, the editor works without a history file.
    fs::create_dir_all(&directory).ok()?;
    let file = directory.join(format!("{name}-history"));
    // Opening a named pipe would wait for its other end.
    if file.exists() && !file.is_file() {
        return None;
    }
    Some(file)
}

/// Sees every key before the editor handles it.
struct KeyHandler {
    typing: Typing,
    /// The key that suspends the process, usually ^Z.
    suspend: KeyEvent,
    relay: KeyRelay,
}

impl ConditionalEventHandler for KeyHandler {
    fn handle(&self, event: &Event, _count: u16, _positive: bool, context: &EventContext<'_>) -> Option<Cmd> {
        if event.get(0) == Some(&self.suspend) {
            // The editor restores the terminal's mode next, and reports an error if this has failed.
            let _ = self.relay.stop();
        }
        let is_dropped = event.get(0) == Some(&KeyEvent::ctrl('C')) && !context.line().is_empty();
        self.typing.state().is_dropped = is_dropped;
        is_dropped.then_some(Cmd::AcceptLine)
    }
}

/// The callbacks of the line editor.
struct TypingHelper {
    relay: KeyRelay,
    typing: Typing,
    when_shown: Box<dyn Fn() + Send>,
    has_colours: bool,
}

impl Completer for TypingHelper {
    type Candidate = Pair;

    fn complete(&self, line: &str, position: usize, _context: &Context<'_>) -> rustyline::Result<(usize, Vec<Pair>)> {
        let LineCompletion { start, words } = (self.typing.state().complete)(&line[..position]);
        let pair = |word: String| {
            // A value follows `servers=` without a space.
            let space = if word.ends_with('=') { "" } else { " " };
            Pair { replacement: format!("{word}{space}"), display: word }
        };
        Ok((start, words.into_iter().map(pair).collect()))
    }
}

impl Helper for TypingHelper {}
impl Highlighter for TypingHelper {
    fn highlight_prompt<'b, 's: 'b, 'p: 'b>(&'s self, prompt: &'p str, _default: bool) -> Cow<'b, str> {
        if self.has_colours { Cow::Owned(colour::prompt(prompt)) } else { Cow::Borrowed(prompt) }
    }
}
impl Validator for TypingHelper {
    /// Accepts every line. The returned text is shown after a dropped line.
    fn validate(&self, _context: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        // The editor restores the terminal's mode next.
        self.relay.stop()?;
        let state = self.typing.state();
        if !state.is_dropped {
            return Ok(ValidationResult::Valid(None));
        }
        let hint = if state.in_block { DROPPED_IN_BLOCK } else { DROPPED };
        Ok(ValidationResult::Valid(Some(hint.to_owned())))
    }
}
impl Hinter for TypingHelper {
    type Hint = String;

    /// Returns no hint. The editor asks for one right before it shows the line, and has no other callback at that
    /// moment.
    fn hint(&self, _line: &str, _position: usize, _context: &Context<'_>) -> Option<String> {
        // Without the relay the editor reads the terminal itself, which is good enough for typing.
        let _ = self.relay.start();
        (self.when_shown)();
        None
    }
}
