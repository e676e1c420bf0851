//! Refuses the picture of a long run by the beginning of its trace, so that the rest is neither run nor read.

use std::cell::Cell;
use std::fs::File;
use std::io::{self, BufWriter, Read as _, Write};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use splitbrain_core::base::ToolError;
use splitbrain_diagram::{MAX_PICTURE_HEIGHT, View, is_far_too_high, read_diagram};

use crate::shared::input::open_trace;

/// The lengths of the beginnings that are tried, in bytes. Each is read again, so they are few.
const PREFIX_LENGTHS: [u64; 4] = [1 << 20, 1 << 22, 1 << 24, 1 << 26];

/// Watches whether a picture gets too high. Clones share the result.
#[derive(Clone)]
pub struct PictureWatch {
    view: View,
    is_too_high: Rc<Cell<bool>>,
}

impl PictureWatch {
    /// Creates the watch for a picture of this view.
    pub fn new(view: View) -> Self {
        Self { view, is_too_high: Rc::default() }
    }

    /// Returns whether a beginning was too high.
    pub fn is_too_high(&self) -> bool {
        self.is_too_high.get()
    }

    /// Tries the beginnings of a saved trace.
    pub fn read(&self, trace: &Path) {
        let length = trace.metadata().map_or(0, |found| found.len());
        for bytes in PREFIX_LENGTHS.into_iter().filter(|bytes| *bytes < length) {
            self.check_prefix(trace, bytes);
        }
    }

    /// Returns a stream to the file of a trace. It fails once the picture is too high, which ends the run.
    pub fn trace(&self, file: BufWriter<File>, path: &Path) -> impl Write + use<> {
        WatchedTrace { watch: self.clone(), file, path: path.to_owned(), written: 0 }
    }

    /// Returns a stream for the errors of a run, which leaves out the failure of [`Self::trace`].
    pub fn errors<W: Write + 'static>(&self, stream: W) -> impl Write + use<W> {
        WatchedErrors { watch: self.clone(), stream }
    }

    fn check_prefix(&self, trace: &Path, bytes: u64) {
        if self.is_too_high() {
            return;
        }
        // Errors are reported when the whole trace is read.
        let Ok(file) = open_trace(trace) else { return };
        let Ok(diagram) = read_diagram(file.take(bytes)) else { return };
        self.is_too_high.set(is_far_too_high(diagram, &self.view));
    }
}

struct WatchedTrace {
    watch: PictureWatch,
    file: BufWriter<File>,
    path: PathBuf,
    written: u64,
}

impl Write for WatchedTrace {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write_all(bytes)?;
        let added = self.written..self.written + bytes.len() as u64;
        self.written = added.end;
        if PREFIX_LENGTHS.iter().any(|beginning| added.contains(beginning)) {
            self.file.flush()?;
            self.watch.check_prefix(&self.path, self.written);
        }
        if self.watch.is_too_high() { Err(io::Error::other("the SVG diagram is too tall")) } else { Ok(bytes.len()) }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

struct WatchedErrors<W> {
    watch: PictureWatch,
    stream: W,
}

impl<W: Write> Write for WatchedErrors<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.watch.is_too_high() { Ok(bytes.len()) } else { self.stream.write(bytes) }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.flush()
    }
}

/// Returns the error for an SVG diagram of this height in pixels.
pub(super) fn too_high(height: impl std::fmt::Display) -> ToolError {
    let hint =
        "use --html FILE for the whole run, or select a part with --why, --around, --from, --to, --node or --type";
    ToolError::usage(format!(
        "the SVG diagram would be {height} pixels high, but the limit is {MAX_PICTURE_HEIGHT}; {hint}"
    ))
}
