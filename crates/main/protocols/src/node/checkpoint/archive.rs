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
        self.blocks.get(usize::try_from(height.checked_sub(self.skip + 1)?).ok()?)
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
        let (decided, chain) = (machine.decided(), machine.chain());
        let ArchiveState { marks, end, candidate, .. } = &mut *self.state.borrow_mut();
        *end = Mark { offset, height: decided, hash: chain.hash_at(decided) };
        let (last, height) = (marks.last().copied().unwrap_or_default(), chain.length());
        if candidate.is_none() && offset - last.offset >= self.segment_bytes && height > last.height {
            *candidate =
                chain.block(height).map(|block| (Mark { offset, height, hash: Some(block.hash) }, Rc::clone(block)));
        }
        let Some((mark, block)) = candidate.take_if(|(mark, _)| mark.height <= decided) else { return };
        if chain.block(mark.height).is_some_and(|kept| Rc::ptr_eq(kept, &block)) {
            marks.push(mark);
            machine.evict(marks[marks.len().saturating_sub(RECENT_SEGMENTS + 1)].height);
        }
    }

    /// Returns why a block could not be read, once.
    pub fn take_error(&self) -> Option<LogError> {
        self.state.borrow_mut().error.take()
    }

    fn read_block(&self, height: u64) -> Result<Rc<Block>, LogProblem> {
        let ArchiveState { marks, end, cache, .. } = &mut *self.state.borrow_mut();
        let cached = cache.iter().position(|segment| segment.block(height).is_some());
        let segment = match cached.and_then(|index| cache.remove(index)) {
            Some(segment) => segment,
            None => {
                cache.truncate(CACHED_SEGMENTS - 1);
                let next = marks.partition_point(|mark| mark.height < height);
                self.read_segment(marks[next - 1], *marks.get(next).unwrap_or(end))?
            }
        };
        let block = Rc::clone(segment.block(height).expect("only decided blocks are evicted"));
        cache.push_front(segment);
        // Each block is checked when it is first served, because a whole segment would hold up the server for too long.
        let damaged = |why| LogProblem::DamagedBlocks { first: height, last: height, why };
        check_block(&block, height, &mut String::new()).map_err(|error| damaged(error.to_string()))?;
        Ok(block)
    }

    fn read_segment(&self, start: Mark, end: Mark) -> Result<Segment, LogProblem> {
        let damaged = |why| LogProblem::DamagedBlocks { first: start.height + 1, last: end.height, why };
        let (mut reader, mut offset, mut blocks) = (self.log.reader(), start.offset, Vec::new());
        while offset < end.offset {
            let in_frame = |what| damaged(format!("the frame at offset {} {what}", self.log.offset_in_file(offset)));
            let frame = reader.frame_at(offset).map_err(LogProblem::Unreadable)?;
            let (header, records) = frame.ok_or_else(|| in_frame("is corrupt".to_owned()))?;
            // The first record of a log names its owner.
            for record in &records[usize::from(offset == 0).min(records.len())..] {
                let last = blocks.last().map_or(start.hash, |block: &Rc<Block>| Some(block.hash));
                let more = (self.blocks_in_record)(record, last);
                for block in more.map_err(|why| in_frame(format!("has an invalid record: {why}")))? {
                    let kept = kept_before(&block, &blocks, start.hash);
                    blocks.truncate(kept.ok_or_else(|| in_frame("has a block that continues no other".to_owned()))?);
                    blocks.push(block);
                }
            }
            offset += header.frame_length();
        }
        let count = usize::try_from(end.height - start.height).unwrap_or(usize::MAX);
        blocks.truncate(count);
        if blocks.len() < count || blocks.last().map(|block| block.hash) != end.hash {
            return Err(damaged("their hashes do not lead to the blocks after them".to_owned()));
        }
        Ok(Segment { skip: start.height, blocks })
    }
}

/// Returns how many of `blocks` precede `block`, which replaces the others. `base` is the hash of the block before them.
fn kept_before(block: &Block, blocks: &[Rc<Block>], base: Option<Hash>) -> Option<usize> {
    let previous = blocks.iter().rposition(|before| Some(before.hash) == block.previous);
    previous.map(|index| index + 1).or((block.previous == base).then_some(0))
}

impl BlockArchive for LogArchive {
    fn block(&self, height: u64) -> Option<Rc<Block>> {
        let block = self.read_block(height);
        block.map_err(|problem| self.state.borrow_mut().error = Some(self.log.error(problem))).ok()
    }
}

impl fmt::Debug for LogArchive {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("LogArchive").field(&self.log.place).finish()
    }
}
