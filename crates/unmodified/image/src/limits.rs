//! The limits of an image, and a reader that enforces them before the work is done.

use std::cell::Cell;
use std::io::{self, Read};

/// The sum of the sizes of the files in all layers.
pub const MAX_BYTES: u64 = 16 << 30;
const MAX_ENTRIES: u64 = 1_000_000;
/// The size of a JSON file, of `/etc/passwd`, and of the headers of one entry. These are read into memory.
const MAX_METADATA_BYTES: u64 = 4 << 20;

/// What the archives of one image have used so far.
pub struct UnpackBudget<'a> {
    is_interrupted: &'a dyn Fn() -> bool,
    bytes: Cell<u64>,
    entries: Cell<u64>,
    /// How much may be read until the next entry is admitted.
    readable: Cell<u64>,
}

impl<'a> UnpackBudget<'a> {
    pub fn new(is_interrupted: &'a dyn Fn() -> bool) -> Self {
        Self { is_interrupted, bytes: Cell::new(0), entries: Cell::new(0), readable: Cell::new(0) }
    }

    /// Counts an entry, and allows reading its content.
    pub fn admit(&self, bytes: u64) -> io::Result<()> {
        self.bytes.set(self.bytes.get().saturating_add(bytes));
        self.entries.set(self.entries.get() + 1);
        if self.bytes.get() > MAX_BYTES {
            return Err(too_large());
        }
        if self.entries.get() > MAX_ENTRIES {
            return Err(io::Error::other(format!("the image exceeds the limit of {MAX_ENTRIES} files")));
        }
        self.readable.set(bytes + MAX_METADATA_BYTES);
        Ok(())
    }

    /// Begins to read an archive.
    pub fn meter<R>(&'a self, inner: R) -> MeteredReader<'a, R> {
        self.readable.set(MAX_METADATA_BYTES);
        MeteredReader { budget: self, inner }
    }
}

pub struct MeteredReader<'a, R> {
    budget: &'a UnpackBudget<'a>,
    inner: R,
}

impl<R: Read> Read for MeteredReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if (self.budget.is_interrupted)() {
            return Err(io::Error::other("interrupted"));
        }
        let length = self.inner.read(buffer)?;
        let rest = self.budget.readable.get().checked_sub(length as u64);
        self.budget.readable.set(rest.ok_or_else(too_much_metadata)?);
        Ok(length)
    }
}

impl<R: io::Seek> io::Seek for MeteredReader<'_, R> {
    fn seek(&mut self, position: io::SeekFrom) -> io::Result<u64> {
        self.budget.readable.set(MAX_METADATA_BYTES);
        self.inner.seek(position)
    }
}

/// Reads a file that describes the image.
pub fn read_metadata(file: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.take(MAX_METADATA_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_METADATA_BYTES { Err(too_much_metadata()) } else { Ok(bytes) }
}

pub fn too_large() -> io::Error {
    io::Error::other(format!("the image exceeds the limit of {} GiB", MAX_BYTES >> 30))
}

fn too_much_metadata() -> io::Error {
    io::Error::other(format!("a header or description exceeds the limit of {} MiB", MAX_METADATA_BYTES >> 20))
}
