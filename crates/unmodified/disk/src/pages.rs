//! A copy of a part of a file, without its zeros. Logs are often preallocated, and maps are often sparse.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;

use rustix::fs::{SeekFrom, seek};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
pub use splitbrain_core::wire::program_disk::PAGE_BYTES;
/// How much is read with one syscall.
const READ_BYTES: u64 = 64 * PAGE_BYTES;
const ZEROS: [u8; PAGE_BYTES as usize] = [0; PAGE_BYTES as usize];

/// Pieces of a file by their offsets. None crosses a page boundary or is all zeros, and a page has at most one.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Pages(BTreeMap<u64, ByteBuf>);

/// How a file differs from its copy.
#[derive(Default)]
pub struct PageChanges {
    /// In ascending order.
    pub pages: Vec<Range<u64>>,
    /// What the file has in them.
    pub content: Pages,
}

/// `bytes` has at most the length of a page.
pub fn is_zeros(bytes: &[u8]) -> bool {
    bytes == &ZEROS[..bytes.len()]
}

/// Splits a range at the multiples of `unit`.
pub fn split(Range { start, end }: Range<u64>, unit: u64) -> impl DoubleEndedIterator<Item = Range<u64>> {
    let units = if start < end { start / unit..end.div_ceil(unit) } else { 0..0 };
    units.map(move |index| (index * unit).max(start)..((index + 1) * unit).min(end))
}

/// Passes `accept` the offset and the bytes of each page in a range of a file. It may skip holes. Fails with
/// `FileTooLarge` if a page is not accepted.
pub fn read_pieces(file: &File, range: Range<u64>, mut accept: impl FnMut(u64, &[u8]) -> bool) -> io::Result<()> {
    let mut next = range.start;
    let mut buffer = vec![0; READ_BYTES.min(range.end.saturating_sub(range.start)) as usize];
    while next < range.end {
        if range.end - next > READ_BYTES {
            match seek(file, SeekFrom::Data(next)) {
                Ok(data) if data < range.end => next = next.max(data - data % PAGE_BYTES),
                Ok(_) | Err(rustix::io::Errno::NXIO) => break,
                // Skipping holes only saves time, and not every file system supports it.
                Err(_) => {}
            }
        }
        let end = range.end.min(next - next % PAGE_BYTES + READ_BYTES);
        file.read_exact_at(&mut buffer[..(end - next) as usize], next)?;
        for piece in split(next..end, PAGE_BYTES) {
            if !accept(piece.start, &buffer[(piece.start - next) as usize..(piece.end - next) as usize]) {
                return Err(io::ErrorKind::FileTooLarge.into());
            }
        }
        next = end;
    }
    Ok(())
}

impl Pages {
    /// Copies a range that is within the file. Fails if that takes more than `limit` bytes.
    pub fn read(file: &File, range: Range<u64>, limit: u64) -> io::Result<Self> {
        let (mut pages, mut size) = (Self::default(), 0);
        read_pieces(file, range, |offset, bytes| {
            size += pages.insert(offset, bytes);
            size <= limit
        })?;
        Ok(pages)
    }

    /// Compares a range that is within the file, and copies only what differs. The range and the pieces of `self` must
    /// begin at page boundaries. Fails where [`Pages::read`] would.
    pub fn changes_in(&self, file: &File, range: Range<u64>, limit: u64) -> io::Result<PageChanges> {
        let (mut changes, mut size, end) = (PageChanges::default(), 0, range.end);
        let mut compare = |offset: u64, old: &[u8], new: &[u8]| {
            // The copy may have been made when the file had another length.
            let common = old.len().min(new.len());
            if old[..common] != new[..common] || !is_zeros(&new[common..]) {
                changes.pages.push(offset..offset + new.len() as u64);
                changes.content.insert(offset, new);
            }
        };
        let hole_at = |offset: u64| &ZEROS[..PAGE_BYTES.min(end - offset) as usize];
        let mut pieces = self.0.range(range.start..end.max(range.start)).peekable();
        read_pieces(file, range, |offset, new| {
            while let Some((skipped, old)) = pieces.next_if(|(start, _)| **start < offset) {
                compare(*skipped, old, hole_at(*skipped));
            }
            let old = pieces.next_if(|(start, _)| **start == offset);
            compare(offset, old.map_or(&[], |(_, old)| old.as_slice()), new);
            if !is_zeros(new) {
                size += new.len() as u64;
            }
            size <= limit
        })?;
        for (skipped, old) in pieces {
            compare(*skipped, old, hole_at(*skipped));
        }
        Ok(changes)
    }

    /// Returns at most how many bytes the pieces take, without visiting them.
    pub fn size_at_most(&self) -> u64 {
        self.0.len() as u64 * PAGE_BYTES
    }

    /// Replaces the piece of a page, and returns the bytes that it takes.
    pub fn insert(&mut self, offset: u64, bytes: &[u8]) -> u64 {
        if is_zeros(bytes) {
            self.0.remove(&offset);
            return 0;
        }
        self.0.insert(offset, bytes.to_vec().into());
        bytes.len() as u64
    }

    /// Returns the bytes of a range within one page.
    pub fn bytes(&self, range: &Range<u64>) -> Vec<u8> {
        let mut bytes = vec![0; (range.end - range.start) as usize];
        if let Some((offset, piece)) = self.0.range(range.start - range.start % PAGE_BYTES..range.end).next() {
            let (start, end) = (range.start.max(*offset), range.end.min(offset + piece.len() as u64));
            if start < end {
                let source = &piece[(start - offset) as usize..(end - offset) as usize];
                bytes[(start - range.start) as usize..][..source.len()].copy_from_slice(source);
            }
        }
        bytes
    }

    /// Returns a copy of a range.
    pub fn part(&self, range: Range<u64>) -> Self {
        let mut part = Self::default();
        for page in self.ranges_near(&range) {
            let piece = page.start.max(range.start)..page.end.min(range.end);
            if !piece.is_empty() {
                part.insert(piece.start, &self.bytes(&piece));
            }
        }
        part
    }

    /// Overwrites `range` with the bytes of `other`. This keeps the copy of a mapped file current after a `write`, so
    /// that a later comparison finds only the stores through the mapping. Pieces of `self` must begin at page boundaries.
    pub fn update(&mut self, range: Range<u64>, other: &Self) {
        for piece in split(range, PAGE_BYTES) {
            let page = piece.start - piece.start % PAGE_BYTES;
            let mut bytes = self.bytes(&(page..page + PAGE_BYTES));
            bytes[(piece.start - page) as usize..(piece.end - page) as usize].copy_from_slice(&other.bytes(&piece));
            self.insert(page, &bytes);
        }
    }

    /// Drops everything from `length` on.
    pub fn truncate(&mut self, length: u64) {
        self.0.split_off(&length);
        if let Some(mut last) = self.0.last_entry() {
            let kept = usize::try_from(length - last.key()).unwrap_or(usize::MAX);
            last.get_mut().truncate(kept);
        }
    }

    /// Returns the ranges of all pieces.
    pub fn ranges(&self) -> impl Iterator<Item = Range<u64>> {
        self.ranges_near(&(0..u64::MAX))
    }

    /// Returns the ranges of the pieces in the pages that a range overlaps.
    pub fn ranges_near(&self, range: &Range<u64>) -> impl Iterator<Item = Range<u64>> + use<'_> {
        let first = range.start - range.start % PAGE_BYTES;
        self.0.range(first..range.end.max(first)).map(|(offset, piece)| *offset..offset + piece.len() as u64)
    }

    pub fn size(&self) -> u64 {
        self.0.values().map(|piece| piece.len() as u64).sum()
    }

    /// Writes the pieces into a file that has zeros in between.
    pub fn write_to(&self, file: &File) -> io::Result<()> {
        for (offset, piece) in &self.0 {
            file.write_all_at(piece, *offset)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comparison_finds_stores_and_new_holes_and_copies_nothing_else() {
        let page = |index: u64| index * PAGE_BYTES..(index + 1) * PAGE_BYTES;
        let (file, mut copy, length) = (tempfile::tempfile().unwrap(), Pages::default(), page(900).start + 2);
        for index in [0, 200, 201, 202, 900, 901] {
            copy.insert(page(index).start, b"old");
        }
        for (index, text) in [(200, "old"), (201, "new"), (202, "older"), (203, "new")] {
            file.write_all_at(text.as_bytes(), page(index).start).unwrap();
        }
        file.set_len(length).unwrap();
        let changes = copy.changes_in(&file, 0..length, 4 * PAGE_BYTES).unwrap();
        assert_eq!(changes.pages, [page(0), page(201), page(202), page(203), page(900).start..length]);
        assert_eq!(changes.content.ranges().collect::<Vec<_>>(), [201, 202, 203].map(page));
        assert_eq!(copy.changes_in(&file, page(202), PAGE_BYTES).unwrap().pages, [page(202)]);
        assert!(copy.changes_in(&file, 0..length, 3 * PAGE_BYTES).is_err());
    }
}
