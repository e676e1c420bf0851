//! Reads the [frames](frame) of a log from its file, with memory for one window or one frame, whichever is larger.
//!
//! Deliberately missing: the contents of records, and changes to the file.

use std::cell::RefCell;
use std::io;
use std::rc::Rc;

use serde::{Deserialize, Serialize};

use crate::node::log::frame::{self, FrameHeader, HEADER_BYTES, SECTOR_BYTES};
use crate::node::log::medium::{MemoryFolder, SharedMedium};

/// The number of bytes that are read at once.
const WINDOW_BYTES: usize = 256 * 1024;

/// The end of a frame in a log. It also identifies the frame, so that it is not taken for a position in another log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FrameEnd {
    /// The number of bytes of the log up to there.
    pub offset: u64,
    /// The header of the frame; none at the beginning of the log.
    last: Option<FrameHeader>,
}

impl FrameEnd {
    /// Returns the number of frames up to there, which is the sequence number of the next one.
    #[must_use]
    pub fn frames(&self) -> u64 {
        self.last.map_or(0, |last| last.sequence + 1)
    }

    /// Moves past the next frame.
    pub(super) fn advance(&mut self, header: FrameHeader) {
        self.offset += header.frame_length();
        self.last = Some(header);
    }
}

/// A frame is missing or corrupt although there is a later one. A torn write cannot be the reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the frame at offset {offset} is corrupt, but a later frame at offset {good} is intact, so a power failure cannot \
     be the cause"
)]
pub struct Corrupt {
    /// The offset of the missing frame, in bytes.
    pub offset: u64,
    /// The offset of the first good frame after it.
    pub good: u64,
}

/// Reads frames at any offset. It does not see what is written to a part of the file after it has read that part.
pub struct LogReader {
    medium: SharedMedium,
    /// The bytes that were read last. They begin at `window_offset` in the log.
    window: Vec<u8>,
    window_offset: u64,
}

impl LogReader {
    pub(super) fn new(medium: SharedMedium) -> Self {
        Self { medium, window: Vec::new(), window_offset: 0 }
    }

    /// Returns `count` bytes from `offset`, or fewer at the end of the file.
    fn bytes(&mut self, offset: u64, count: usize) -> io::Result<&[u8]> {
        if let Some(start) = offset.checked_sub(self.window_offset)
            && let Ok(start) = usize::try_from(start)
            && start.saturating_add(count) <= self.window.len()
        {
            return Ok(&self.window[start..start + count]);
        }
        self.window = self.medium.borrow().read(offset, count.max(WINDOW_BYTES))?;
        self.window_offset = offset;
        Ok(&self.window[..count.min(self.window.len())])
    }

    /// Returns the header and the records of the frame at an offset, or `None` if no good frame begins there.
    pub fn frame_at(&mut self, offset: u64) -> io::Result<Option<(FrameHeader, Vec<Vec<u8>>)>> {
        let Some(header) = FrameHeader::read(self.bytes(offset, HEADER_BYTES)?) else { return Ok(None) };
        let length = usize::try_from(header.frame_length()).unwrap_or(usize::MAX);
        let frame = self.bytes(offset, length)?;
        Ok(header.records(frame).map(|records| (header, records)))
    }

    /// Returns the records of the frame after `end`, and moves `end` past it. Returns `None` if there is no such frame.
    pub(super) fn next_frame(&mut self, end: &mut FrameEnd) -> io::Result<Option<Vec<Vec<u8>>>> {
        let Some((header, records)) = self.frame_at(end.offset)? else { return Ok(None) };
        // A checksum does not show whether the frame belongs at this offset.
        if header.sequence != end.frames() {
            return Ok(None);
        }
        end.advance(header);
        Ok(Some(records))
    }

    /// Returns whether this log has the header of the frame that ends at `end`.
    pub(super) fn has(&mut self, end: FrameEnd) -> io::Result<bool> {
        let Some(expected) = end.last else { return Ok(false) };
        let Some(start) = end.offset.checked_sub(expected.frame_length()) else { return Ok(false) };
        let found = FrameHeader::read(self.bytes(start, HEADER_BYTES)?);
        Ok(found == Some(expected))
    }

    /// Returns whether the file has at least `length` bytes.
    pub(super) fn reaches(&mut self, length: u64) -> io::Result<bool> {
        if length == 0 {
            return Ok(true);
        }
        let last_byte = self.bytes(length - 1, 1)?;
        Ok(!last_byte.is_empty())
    }

    /// Searches the rest of the file for a good frame. If there is none, whatever follows `end` is a torn write.
    pub(super) fn find_corruption(&mut self, end: FrameEnd) -> io::Result<Option<Corrupt>> {
        let mut offset = end.offset;
        while self.reaches(offset + 1)? {
            // A frame with a smaller number does not belong after this point, and does not prove that one is missing.
            if let Some((header, _)) = self.frame_at(offset)?
                && header.sequence >= end.frames()
            {
                return Ok(Some(Corrupt { offset: end.offset, good: offset }));
            }
            offset += SECTOR_BYTES as u64;
        }
        Ok(None)
    }

    /// Returns whether a file without any good frame may be the torn first write of a log. If it is not, the user has
    /// written something else to the file, and that must not be cut off.
    pub(super) fn may_be_torn(&mut self) -> io::Result<bool> {
        if frame::begins_as_frame(self.bytes(0, HEADER_BYTES)?) {
            return Ok(true);
        }
        // The disk may have reserved the space for the frame without writing the frame.
        let mut offset = 0;
        while self.reaches(offset + 1)? {
            if self.bytes(offset, WINDOW_BYTES)?.iter().any(|byte| *byte != 0) {
                return Ok(false);
            }
            offset += WINDOW_BYTES as u64;
        }
        Ok(true)
    }
}

/// The contents of a log.
#[derive(Debug, PartialEq, Eq)]
pub struct Recovered {
    /// The records of all good frames, in order.
    pub records: Vec<Vec<u8>>,
    /// The number of good frames.
    pub frames: u64,
    /// The end of the last good frame, in bytes from the beginning of the log. Everything after it is a torn write.
    pub length: usize,
}

/// Reads the frames of a log in memory, whoever owns it.
///
/// # Errors
/// A frame is missing or corrupt, and a later one is good.
///
/// # Panics
/// Never: memory can be read.
pub fn recover_frames(log: &[u8]) -> Result<Recovered, Corrupt> {
    let mut reader = reader_of(log);
    let mut end = FrameEnd::default();
    let mut records = Vec::new();
    while let Some(more) = reader.next_frame(&mut end).expect("memory can be read") {
        records.extend(more);
    }
    match reader.find_corruption(end).expect("memory can be read") {
        Some(corrupt) => Err(corrupt),
        None => Ok(Recovered { records, frames: end.frames(), length: end.offset as usize }),
    }
}

fn reader_of(log: &[u8]) -> LogReader {
    let directory = MemoryFolder::default();
    directory.with(|files| files.insert(String::new(), log.to_vec()));
    LogReader::new(Rc::new(RefCell::new(Box::new(directory.file("")))))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::node::log::frame::write;

    fn log_of(frames: &[Vec<Vec<u8>>]) -> Vec<u8> {
        let mut log = Vec::new();
        for (sequence, records) in (0..).zip(frames) {
            write(sequence, records, &mut log);
        }
        log
    }

    fn corrupt(offset: usize, good: usize) -> Result<Recovered, Corrupt> {
        Err(Corrupt { offset: offset as u64, good: good as u64 })
    }

    #[test]
    fn frames_are_read_across_windows_and_beyond_their_size() {
        let frames = [WINDOW_BYTES - 1_000, 2_000, 3 * WINDOW_BYTES, 1].map(|length| vec![vec![7; length]]);
        let mut log = log_of(&frames);
        assert_eq!(recover_frames(&log).unwrap().records, frames.concat());
        log[2 * WINDOW_BYTES] ^= 1;
        assert_eq!(recover_frames(&log), corrupt(log_of(&frames[..2]).len(), log_of(&frames[..3]).len()));
    }

    /// Returns a log of three frames, the second of which takes two sectors, and the offsets at which the frames end.
    fn three() -> (Vec<u8>, [usize; 3]) {
        let frames = [vec![b"one".to_vec()], vec![vec![7; 600], b"two".to_vec()], vec![b"three".to_vec()]];
        (log_of(&frames), [512, 512 + 1024, 512 + 1024 + 512])
    }

    #[test]
    fn an_empty_log_holds_nothing() {
        assert_eq!(recover_frames(&[]), Ok(Recovered { records: Vec::new(), frames: 0, length: 0 }));
    }

    /// A torn write of the last frame loses that frame, and nothing else.
    #[test]
    fn truncation_anywhere_in_last_frame_is_recovered() {
        let (log, [_, second, third]) = three();
        for end in second..third {
            let recovered = recover_frames(&log[..end]).unwrap();
            assert_eq!((recovered.frames, recovered.length, recovered.records.len()), (2, second, 3), "{end}");
        }
        assert_eq!(recover_frames(&log).unwrap().records.concat().len(), 3 + 600 + 3 + 5);
    }

    #[test]
    fn bit_flip_before_last_frame_is_reported_with_its_offset() {
        let (log, [first, second, _]) = three();
        for at in 0..second {
            for bit in 0..8 {
                let mut log = log.clone();
                log[at] ^= 1 << bit;
                let (offset, good) = if at < first { (0, first) } else { (first, second) };
                assert_eq!(recover_frames(&log), corrupt(offset, good), "byte {at}, bit {bit}");
            }
        }
    }

    /// This cannot be distinguished from a torn write: the last frame is lost, and all others are kept.
    #[test]
    fn bit_flip_in_last_frame_is_treated_as_torn_write() {
        let (log, [_, second, third]) = three();
        for at in second..third {
            let mut log = log.clone();
            log[at] ^= 1;
            let recovered = recover_frames(&log).unwrap();
            assert_eq!((recovered.frames, recovered.length), (2, second), "byte {at}");
        }
    }

    #[test]
    fn unrelated_file_is_not_treated_as_torn_write() {
        for torn in [&b""[..], b"S", b"SBF", b"SBF1", b"SBF1 and so on", &[0; 700]] {
            assert!(reader_of(torn).may_be_torn().unwrap(), "{torn:?}");
        }
        for other in [&b"a"[..], b"2026-01-01 started", b"SBF2", b"\0\0a", b"sbf1"] {
            assert!(!reader_of(other).may_be_torn().unwrap(), "{other:?}");
        }
    }

    #[test]
    fn out_of_sequence_frame_is_rejected() {
        let (log, [first, second, _]) = three();
        let without_the_second = [&log[..first], &log[second..]].concat();
        assert_eq!(recover_frames(&without_the_second), corrupt(first, first));
        let repeated = [&log[..first], &log[..first], &log[first..]].concat();
        assert_eq!(recover_frames(&repeated), corrupt(first, 2 * first));
    }

    proptest! {
        #[test]
        fn written_records_are_recovered(frames in prop::collection::vec(
            prop::collection::vec(prop::collection::vec(any::<u8>(), 0..700), 0..4), 0..5)
        ) {
            let log = log_of(&frames);
            let recovered = recover_frames(&log).unwrap();
            prop_assert_eq!(recovered.length, log.len());
            prop_assert_eq!(recovered.records, frames.concat());
        }

        /// Random bytes are refused or taken for a torn write. Nothing panics, and no records are returned that were
        /// never written.
        #[test]
        fn any_bytes_are_read_without_panic(log in prop::collection::vec(any::<u8>(), 0..2_000)) {
            if let Ok(recovered) = recover_frames(&log) {
                prop_assert_eq!(recovered.frames, 0);
            }
        }
    }
}
