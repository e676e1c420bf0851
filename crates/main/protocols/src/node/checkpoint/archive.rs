//! Reads evicted blocks back from the log.
//!
//! A [`Mark`] divides the log and the chain alike: the decided blocks up to its height were written before its offset, and
//! all others after it. Between two marks the log may also hold blocks that a later leader replaced. A block names the hash
//! of the one before it, so the links alone tell which blocks remain, under every protocol.
//!
//! A block is served only if the checksums of its segment are right, the segment's links lead from the hash of one mark to
//! that of the next, and its own nonce and hash are right.

use std::cell::{Ref, RefCell};
use std::collections::VecDeque;
use std::fmt;
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_core::ledger::chain::check_block;
use splitbrain_core::ledger::{Block, BlockArchive, BlocksInRecord, Hash};
use splitbrain_core::machine::StandaloneMachine;

use crate::node::log::{LogContents, LogError, LogProblem};

/// The usual distance between two marks, in bytes of the log. A segment is read as a whole, and each mark takes 56 bytes of
/// memory.
const SEGMENT_BYTES: u64 = 1024 * 1024;
/// The number of segments whose blocks stay in the machine's memory, for followers that are slightly behind.
const RECENT_SEGMENTS: usize = 4;
/// The number of old segments that are cached. Each follower that catches up, and the console, reads its own.
const CACHED_SEGMENTS: usize = 3;

/// A position in the log at which the chain had `height` blocks, all of which were decided later.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    offset: u64,
    height: u64,
    /// The hash of the block at that height.
    hash: Option<Hash>,
}

/// The old blocks in a log.
///
/// Invariants:
/// 1. The first mark is at the beginning of the log. Offsets and heights ascend.
/// 2. `end` is at or after the last mark, and no block above its height is evicted.
pub struct LogArchive {
    log: LogContents,
    blocks_in_record: BlocksInRecord,
    segment_bytes: u64,
    state: RefCell<ArchiveState>,
}

#[derive(Default)]
struct ArchiveState {
    marks: Vec<Mark>,
    /// The end of the log with the last decided block. It ends the last segment, but is no mark: undecided blocks may
    /// precede its offset.
    end: Mark,
    /// The next mark with its last block. It becomes valid if this very block is decided: one that replaces it may have
    /// the same hash, but is written after the offset.
    candidate: Option<(Mark, Rc<Block>)>,
    /// The segments that were read, the most recently used one first.
    cache: VecDeque<Segment>,
    /// Why a block could not be read.
    error: Option<LogError>,
}

/// The blocks after the first `skip`.
struct Segment {
    skip: u64,
    blocks: Vec<Rc<Block>>,
}

impl Segment {
    fn block(&self, height: u64) -> Option<&Rc<Block>> {
        let index = height.checked_sub(self.skip + 1)?;
        self.blocks.get(usize::try_from(index).ok()?)
    }
}

impl LogArchive {
    /// Creates the archive of a new machine. With a short interval between checkpoints, the segments are short too.
    pub fn attach(machine: &mut dyn StandaloneMachine, log: LogContents, interval_bytes: u64) -> Rc<Self> {
        let archive = Rc::new(Self {
            log,
            blocks_in_record: machine.blocks_in_record(),
            segment_bytes: SEGMENT_BYTES.min(interval_bytes / RECENT_SEGMENTS as u64),
            state: RefCell::new(ArchiveState { marks: vec![Mark::default()], ..ArchiveState::default() }),
        });
        machine.chain().set_archive(Rc::clone(&archive) as Rc<dyn BlockArchive>);
        archive
    }

    /// Returns the marks, for a checkpoint.
    pub fn marks(&self) -> Ref<'_, [Mark]> {
        Ref::map(self.state.borrow(), |state| state.marks.as_slice())
    }

    /// Takes over the marks of a checkpoint.
    pub fn restore(&self, marks: Vec<Mark>) {
        self.state.borrow_mut().marks = marks;
    }

    /// Notes that all blocks of the machine are in the first `offset` bytes of the log, and evicts the old ones.
    pub fn advance(&self, machine: &mut dyn StandaloneMachine, offset: u64) {
        let decided = machine.decided();
        let chain = machine.chain();
        let ArchiveState { marks, end, candidate, .. } = &mut *self.state.borrow_mut();
        *end = Mark { offset, height: decided, hash: chain.hash_at(decided) };

        let last = marks.last().copied().unwrap_or_default();
        let height = chain.length();
        if candidate.is_none()
            && offset - last.offset >= self.segment_bytes
            && height > last.height
            && let Some(block) = chain.block(height)
        {
            let mark = Mark { offset, height, hash: Some(block.hash) };
            *candidate = Some((mark, Rc::clone(block)));
        }

        // The candidate waits until its height is decided, and is dropped if a leader has replaced its block.
        let Some((mark, block)) = candidate.take_if(|(mark, _)| mark.height <= decided) else { return };
        let has_survived = chain.block(mark.height).is_some_and(|kept| Rc::ptr_eq(kept, &block));
        if has_survived {
            marks.push(mark);
            let first_recent = marks.len().saturating_sub(RECENT_SEGMENTS + 1);
            machine.evict(marks[first_recent].height);
        }
    }

    /// Returns why a block could not be read, once.
    pub fn take_error(&self) -> Option<LogError> {
        self.state.borrow_mut().error.take()
    }

    /// Reads and verifies an evicted block. Its segment becomes the most recently used one in the cache.
    fn read_block(&self, height: u64) -> Result<Rc<Block>, LogProblem> {
        let ArchiveState { marks, end, cache, .. } = &mut *self.state.borrow_mut();
        let cached = cache.iter().position(|segment| segment.block(height).is_some());
        let segment = match cached.and_then(|index| cache.remove(index)) {
            Some(segment) => segment,
            None => {
                cache.truncate(CACHED_SEGMENTS - 1);
                let next = marks.partition_point(|mark| mark.height < height);
                let segment_end = *marks.get(next).unwrap_or(end);
                self.read_segment(marks[next - 1], segment_end)?
            }
        };
        let block = Rc::clone(segment.block(height).expect("only decided blocks are evicted"));
        cache.push_front(segment);
        // Each block is checked when it is first served, because a whole segment would hold up the server for too long.
        let damaged = |why| LogProblem::DamagedBlocks { first: height, last: height, why };
        check_block(&block, height, &mut String::new()).map_err(|error| damaged(error.to_string()))?;
        Ok(block)
    }

    /// Replays the frames between two marks, and returns the decided blocks in them.
    fn read_segment(&self, start: Mark, end: Mark) -> Result<Segment, LogProblem> {
        let damaged = |why| LogProblem::DamagedBlocks { first: start.height + 1, last: end.height, why };
        let mut reader = self.log.reader();
        let mut offset = start.offset;
        let mut blocks = Vec::new();
        while offset < end.offset {
            let in_frame = |what| damaged(format!("the frame at offset {} {what}", self.log.offset_in_file(offset)));
            let frame = reader.frame_at(offset).map_err(LogProblem::Unreadable)?;
            let (header, records) = frame.ok_or_else(|| in_frame("is corrupt".to_owned()))?;
            // The first record of a log names its owner.
            let owner_records = usize::from(offset == 0);
            for record in records.iter().skip(owner_records) {
                self.replay_record(record, start.hash, &mut blocks).map_err(in_frame)?;
            }
            offset += header.frame_length();
        }
        // Blocks above the end's height were not decided yet.
        let count = usize::try_from(end.height - start.height).unwrap_or(usize::MAX);
        blocks.truncate(count);
        if blocks.len() < count || blocks.last().map(|block| block.hash) != end.hash {
            return Err(damaged("their hashes do not lead to the blocks after them".to_owned()));
        }
        Ok(Segment { skip: start.height, blocks })
    }

    /// Adds the blocks in a record to `blocks`, and removes those that they replace. `base` is the hash of the block
    /// before `blocks`. An error says what is wrong with the record's frame.
    fn replay_record(&self, record: &[u8], base: Option<Hash>, blocks: &mut Vec<Rc<Block>>) -> Result<(), String> {
        let previous = match blocks.last() {
            Some(last) => Some(last.hash),
            None => base,
        };
        let added = (self.blocks_in_record)(record, previous).map_err(|why| format!("has an invalid record: {why}"))?;
        for block in added {
            let Some(kept) = kept_before(&block, blocks, base) else {
                return Err("has a block that continues no other".to_owned());
            };
            blocks.truncate(kept);
            blocks.push(block);
        }
        Ok(())
    }
}

/// Returns how many of `blocks` precede `block`, which replaces the others. `base` is the hash of the block before them.
fn kept_before(block: &Block, blocks: &[Rc<Block>], base: Option<Hash>) -> Option<usize> {
    match blocks.iter().rposition(|before| Some(before.hash) == block.previous) {
        Some(index) => Some(index + 1),
        None if block.previous == base => Some(0),
        None => None,
    }
}

impl BlockArchive for LogArchive {
    fn block(&self, height: u64) -> Option<Rc<Block>> {
        match self.read_block(height) {
            Ok(block) => Some(block),
            Err(problem) => {
                // The machine only sees a missing block. The shell fetches the error before it sends any output.
                self.state.borrow_mut().error = Some(self.log.error(problem));
                None
            }
        }
    }
}

impl fmt::Debug for LogArchive {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("LogArchive").field(&self.log.place).finish()
    }
}
