//! Prints answers and remarks while the user is typing, and restores the mode of the terminal when the process ends.
//!
//! What a [`Printer`] guarantees:
//! 1. Lines are whole. The lines of one thread keep their order, except as 3 says.
//! 2. On a terminal with a line editor, a line that is printed while the user is typing appears above the prompt.
//! 3. Printing does not wait for the user: such a line is passed to a thread that waits. If the user ends the typed
//!    line at that moment, the printed line may appear after later ones, at the latest with the next prompt. If
//!    [`limits::LATE_LINES`] wait, the next one is written at once, over the prompt.
//! 4. Printed text does not move the cursor: control characters except line breaks are escaped.

use std::fs::File;
use std::io::{self, IsTerminal as _, Write};
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::fs::OpenOptionsExt as _;
use std::rc::Rc;
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use nix::fcntl::OFlag;
use nix::sys::termios::{SetArg, Termios, tcgetattr, tcsetattr};
use nix::unistd::{dup2_stdout, ttyname};
use rustyline::ExternalPrinter;
use splitbrain_core::base::{SystemError, limits};
use splitbrain_core::wire::printed;

use crate::colour::message;

/// The time that the line editor may take to change the mode of the terminal, once it has started.
const EDITOR_TIMEOUT: Duration = Duration::from_secs(1);

/// The state of the last line of the terminal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LastLine {
    /// The line is empty, and output can be written there.
    Free,
    /// The line editor has started, and will show the prompt as soon as it has changed the mode of the terminal.
    PromptPending,
    /// The line has the prompt, and what the user has typed so far.
    Prompt,
    /// The line is empty, and no prompt will follow, because the process is ending.
    Closed,
}

impl LastLine {
    /// Returns whether lines have to be printed above a prompt.
    fn has_prompt(self) -> bool {
        matches!(self, Self::PromptPending | Self::Prompt)
    }
}

/// The state of the last line, which all threads share.
#[derive(Clone, Debug)]
pub(super) struct Screen(Arc<SharedScreen>);

#[derive(Debug)]
struct SharedScreen {
    last_line: Mutex<LastLine>,
    changed: Condvar,
}

impl Screen {
    pub(super) fn free() -> Self {
        Self(Arc::new(SharedScreen { last_line: Mutex::new(LastLine::Free), changed: Condvar::new() }))
    }

    /// Locks the state. Until the guard is dropped nothing is printed, and the prompt neither appears nor disappears.
    fn lock(&self) -> MutexGuard<'_, LastLine> {
        // The state is a single value, so it is valid even if a thread panicked while it had the lock.
        self.0.last_line.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether the process is ending.
    pub(super) fn is_closed(&self) -> bool {
        *self.lock() == LastLine::Closed
    }

    /// Changes the state, unless the process is ending. Returns whether it was changed.
    pub(super) fn change(&self, to: LastLine) -> bool {
        let mut last_line = self.lock();
        let is_open = *last_line != LastLine::Closed;
        if is_open {
            *last_line = to;
        }
        self.0.changed.notify_all();
        is_open
    }

    /// Waits until the line editor has changed the mode of the terminal. If the mode were restored earlier, the editor
    /// would change it again.
    fn wait_for_editor(&self) -> MutexGuard<'_, LastLine> {
        let is_pending = |last_line: &mut LastLine| *last_line == LastLine::PromptPending;
        let waited = self.0.changed.wait_timeout_while(self.lock(), EDITOR_TIMEOUT, is_pending);
        waited.unwrap_or_else(PoisonError::into_inner).0
    }
}

/// Restores the mode in which the process found the terminal, when this is dropped or earlier. Does nothing if standard
/// input is not a terminal.
pub struct Terminal {
    /// The terminal and its mode. Standard input itself is replaced while a line is edited.
    found: Option<(OwnedFd, Termios)>,
    screen: Screen,
}

impl Terminal {
    /// Stores the current mode of standard input.
    pub(super) fn found(screen: Screen) -> Self {
        let stdin = io::stdin();
        // Errors mean that standard input is not a usable terminal, so there is no mode to restore.
        if let Ok(mode) = tcgetattr(&stdin)
            && let Ok(terminal) = stdin.as_fd().try_clone_to_owned()
        {
            return Self { found: Some((terminal, mode)), screen };
        }
        Self { found: None, screen }
    }

    /// Restores the mode now. No prompt is shown after that. What the user has typed so far stays visible, on a line of
    /// its own.
    pub fn restore(&self) {
        let Some((terminal, mode)) = &self.found else { return };
        let mut last_line = self.screen.wait_for_editor();
        // Without a prompt, the line editor has restored the mode itself. A process in the background must not change
        // it.
        if last_line.has_prompt() {
            // An error means that the terminal is gone. Then there is nothing to restore.
            let _ = tcsetattr(terminal, SetArg::TCSANOW, mode);
            let _ = io::stdout().write_all(b"\n").and_then(|()| io::stdout().flush());
        }
        *last_line = LastLine::Closed;
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        self.restore();
    }
}

/// Redirects standard output to the terminal if only standard input is one, so that prompts are visible. Returns the
/// original standard output, or `None` if nothing was redirected.
///
/// # Errors
/// The terminal cannot be written to.
pub fn redirect_output_to_terminal() -> Result<Option<File>, SystemError> {
    if io::stdout().is_terminal() || !io::stdin().is_terminal() {
        return Ok(None);
    }
    let original = replace_stdout().map_err(SystemError::while_trying(|| "write to the terminal".to_owned()))?;
    Ok(Some(original))
}

/// Makes the terminal of standard input the standard output, and returns the original one.
fn replace_stdout() -> io::Result<File> {
    let original = io::stdout().as_fd().try_clone_to_owned()?;
    // The terminal is opened again, because standard input may be open for reading only.
    let path = ttyname(io::stdin()).unwrap_or_else(|_| "/dev/fd/0".into());
    let terminal = File::options().write(true).custom_flags(OFlag::O_NOCTTY.bits()).open(path)?;
    dup2_stdout(terminal)?;
    Ok(original.into())
}

/// Prints answers on standard output and remarks on standard error. Clones print to the same streams.
#[derive(Clone)]
pub struct Printer {
    screen: Screen,
    /// The channel for lines that are printed while the user is typing. `None` without a line editor.
    late: Option<SyncSender<String>>,
}

/// The stream for a line.
#[derive(Clone, Copy)]
enum Stream {
    Out,
    Err,
}

impl Printer {
    /// Returns a printer without a line editor, which writes each line at once.
    pub(super) fn plain(screen: Screen) -> Self {
        Self { screen, late: None }
    }

    /// Returns a printer that prints above the prompt of a line editor.
    ///
    /// # Errors
    /// No thread can be started.
    pub(super) fn above_prompt(editor: impl ExternalPrinter + Send + 'static, screen: Screen) -> io::Result<Self> {
        let (late, lines) = mpsc::sync_channel(limits::LATE_LINES);
        let shared = screen.clone();
        thread::Builder::new().name("printer".to_owned()).spawn(move || print_late(&lines, editor, &shared))?;
        Ok(Self { screen, late: Some(late) })
    }

    /// Returns whether there is a line editor.
    #[must_use]
    pub fn is_interactive(&self) -> bool {
        self.late.is_some()
    }

    /// Prints an answer, of one line or several, on standard output.
    ///
    /// # Errors
    /// Standard output is closed, or full.
    pub fn answer(&self, text: &str) -> Result<(), SystemError> {
        self.print(Stream::Out, text).map_err(SystemError::while_trying(|| "write to standard output".to_owned()))
    }

    /// Prints a remark, of one line or several, on standard error. A closed standard error is ignored.
    pub fn remark(&self, text: &str) {
        let _ = self.print(Stream::Err, text);
    }

    /// Returns a function that prints remarks.
    #[must_use]
    pub fn remarks(&self) -> Rc<dyn Fn(&str)> {
        let printer = self.clone();
        Rc::new(move |text| printer.remark(text))
    }

    fn print(&self, stream: Stream, text: &str) -> io::Result<()> {
        // Parts of the text may come from other nodes, so control characters are escaped.
        let text = text.split('\n').map(printed::on_one_line).collect::<Vec<_>>().join("\n");
        let text = &match stream {
            Stream::Err => message(&text),
            Stream::Out => text,
        };
        let last_line = self.screen.lock();
        // The lock is held until the line is written, so the prompt cannot appear in between. If the channel is full,
        // the line is written over the prompt, because printing must not wait.
        if last_line.has_prompt()
            && let Some(late) = &self.late
            && stream.is_terminal()
            && late.try_send(text.to_owned()).is_ok()
        {
            return Ok(());
        }
        stream.write(text)
    }
}

impl Stream {
    fn is_terminal(self) -> bool {
        match self {
            Self::Out => io::stdout().is_terminal(),
            Self::Err => io::stderr().is_terminal(),
        }
    }

    /// Writes a string and its line break at once, so that no other process writes between them.
    fn write(self, text: &str) -> io::Result<()> {
        let mut stream: Box<dyn Write> = match self {
            Self::Out => Box::new(io::stdout().lock()),
            Self::Err => Box::new(io::stderr().lock()),
        };
        stream.write_all(format!("{text}\n").as_bytes())?;
        stream.flush()
    }
}

/// Prints lines above the prompt that came while the user was typing.
fn print_late(lines: &Receiver<String>, mut editor: impl ExternalPrinter, screen: &Screen) {
    for line in lines {
        let last_line = screen.lock();
        if last_line.has_prompt() {
            // The editor may accept the line only when it reads the next one. This thread may wait for that, but
            // without the lock, which other threads need.
            drop(last_line);
            if editor.print(format!("{line}\n")).is_ok() {
                continue;
            }
        }
        // An error means that the terminal is gone. Then the line is lost.
        let _ = Stream::Out.write(&line);
    }
}
