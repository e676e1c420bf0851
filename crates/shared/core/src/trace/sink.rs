//! Output streams that several observers of a run share.

use std::cell::{Cell, RefCell};
use std::io::{self, Write};
use std::rc::Rc;

use crate::base::SystemError;

/// A stream that several observers may write to. Clones share it.
#[derive(Clone)]
pub struct Sink {
    name: Rc<str>,
    stream: Rc<RefCell<dyn Write>>,
    /// Whether the reader has closed its end.
    is_closed: Rc<Cell<bool>>,
    is_terminal: bool,
    is_merged: bool,
    shows_colours: bool,
}

impl Sink {
    /// Returns a sink that writes to `stream`. Errors call it by `name`, such as "standard output".
    pub fn new(name: &str, stream: impl Write + 'static) -> Self {
        Self {
            name: name.into(),
            stream: Rc::new(RefCell::new(stream)),
            is_closed: Rc::default(),
            is_terminal: false,
            is_merged: false,
            shows_colours: false,
        }
    }

    /// Sets whether the stream is a terminal.
    #[must_use]
    pub fn on_terminal(self, is_terminal: bool) -> Self {
        Self { is_terminal, ..self }
    }

    /// Returns whether the stream is a terminal.
    #[must_use]
    pub fn is_terminal(&self) -> bool {
        self.is_terminal
    }

    /// Sets whether the stream goes to the file of standard output, as after `> FILE 2>&1`.
    #[must_use]
    pub fn merged(self, is_merged: bool) -> Self {
        Self { is_merged, ..self }
    }

    /// Returns whether the stream goes to the file of standard output.
    #[must_use]
    pub fn is_merged(&self) -> bool {
        self.is_merged
    }

    /// Sets whether the stream is a terminal that shows colours.
    #[must_use]
    pub fn with_colours(self, shows_colours: bool) -> Self {
        Self { shows_colours, ..self }
    }

    /// Returns whether the stream is a terminal that shows colours.
    #[must_use]
    pub fn shows_colours(&self) -> bool {
        self.shows_colours
    }

    /// Writes one line.
    ///
    /// # Errors
    /// The stream is closed, or full.
    pub fn line(&self, text: impl std::fmt::Display) -> Result<(), SystemError> {
        self.check_write(writeln!(self.stream.borrow_mut(), "{text}"))
    }

    /// Writes bytes as they are.
    ///
    /// # Errors
    /// The stream is closed, or full.
    pub fn bytes(&self, bytes: &[u8]) -> Result<(), SystemError> {
        self.check_write(self.stream.borrow_mut().write_all(bytes))
    }

    /// Flushes the stream.
    ///
    /// # Errors
    /// The stream is closed, or full.
    pub fn flush(&self) -> Result<(), SystemError> {
        self.check_write(self.stream.borrow_mut().flush())
    }

    /// Returns whether a write has found that the reader closed its end, as `head` does after some lines.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.is_closed.get()
    }

    fn check_write(&self, result: io::Result<()>) -> Result<(), SystemError> {
        if result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::BrokenPipe) {
            self.is_closed.set(true);
        }
        result.map_err(SystemError::while_trying(|| format!("write to {}", self.name)))
    }
}

impl Write for Sink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.bytes(bytes).map(|()| bytes.len()).map_err(|error| error.source)
    }

    fn flush(&mut self) -> io::Result<()> {
        Self::flush(self).map_err(|error| error.source)
    }
}

/// A stream in memory. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Memory(Rc<RefCell<Vec<u8>>>);

impl Memory {
    /// Returns how many bytes were written so far.
    #[must_use]
    pub fn length(&self) -> usize {
        self.0.borrow().len()
    }

    /// Returns everything that was written so far.
    ///
    /// # Panics
    /// If it is not UTF-8, which everything that observers write is.
    #[must_use]
    pub fn text(&self) -> String {
        String::from_utf8(self.0.borrow().clone()).expect("observers write UTF-8")
    }
}

impl Write for Memory {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
