//! Chooses which unsynced changes survive a torn power loss.
//!
//! Each choice depends on the seed and on positions in the log, never on inode numbers.

use splitbrain_core::base::Draw;
use splitbrain_core::wire::program_disk::DiskModel;

use crate::file_log::{Edit, Position};
use crate::names::NameEntry;
use crate::pages::PAGE_BYTES;

/// A sector is written completely or not at all.
pub const SECTOR_BYTES: u64 = 512;

/// What survives of the unsynced writes to one file.
pub struct Survivors {
    pub length: u64,
    count: usize,
    sectors: Sectors,
}

enum Sectors {
    /// Every sector has this many of the writes.
    Prefix(usize),
    /// Each unit of so many bytes has reached the disk at a time of its own.
    Scattered(Draw, u64),
}

impl Survivors {
    /// `writes` is not empty. Without `draw`, none survives.
    pub fn choose(writes: &[Edit], draw: Option<Draw>) -> Self {
        let count = writes.len();
        let Some(draw) = draw else { return Self { length: writes[0].old_length, count, sectors: Sectors::Prefix(0) } };
        let (kept, sectors) = (any_prefix(draw.named("prefix"), count), draw.named("sectors"));
        let sectors = match draw.named("unit").below(4) {
            0 => Sectors::Prefix(kept),
            1 => Sectors::Scattered(sectors, PAGE_BYTES),
            _ => Sectors::Scattered(sectors, SECTOR_BYTES),
        };
        let last = &writes[kept.min(count - 1)];
        let (before, after) = (last.old_length, last.old_length.max(last.range().end));
        // The length grows with a whole write, or with the writeback of a page.
        let boundaries = before / PAGE_BYTES + 1..after.div_ceil(PAGE_BYTES);
        let length = match boundaries.end.saturating_sub(boundaries.start) {
            _ if kept == count => after,
            pages if pages > 0 && draw.named("is partial").below(4) > 0 => {
                (boundaries.start + draw.named("pages").below(pages)) * PAGE_BYTES
            }
            _ => before,
        };
        Self { length, count, sectors }
    }

    /// Returns how many of the writes had been made when the sector at an offset was last written back.
    pub fn writes_in_sector(&self, offset: u64) -> usize {
        match self.sectors {
            Sectors::Prefix(count) => count,
            Sectors::Scattered(draw, unit) => any_prefix(draw.numbered(offset / unit), self.count),
        }
    }
}

/// Returns a number up to `count`. None and all are likely, however many there are.
fn any_prefix(draw: Draw, count: usize) -> usize {
    match draw.named("extreme").below(4) {
        0 => 0,
        1 => count,
        _ => draw.below(count as u64 + 1) as usize,
    }
}

/// Returns a test for the changes of names that survive.
pub fn surviving_names(model: DiskModel, positions: &[Position], draw: Draw) -> impl Fn(&NameEntry) -> bool + use<> {
    // A torn file matters only if its name survives, so that is the most likely case.
    let keeps_all = draw.named("all").below(2) == 0;
    let kept =
        if keeps_all { positions.len() } else { draw.named("prefix").below(positions.len().max(1) as u64) as usize };
    let first_lost = positions.get(kept).copied().unwrap_or(Position::END);
    move |entry| match model {
        DiskModel::Posix if !keeps_all => draw.numbered(entry.position.0).below(2) == 0,
        DiskModel::Posix | DiskModel::Journal => entry.position < first_lost,
    }
}

/// Returns the last position at which a change of a file's length survives, if lengths are not ordered with names.
pub fn last_surviving_resize(resizes: &[Position], draw: Draw) -> Position {
    resizes[..any_prefix(draw.named("resizes"), resizes.len())].last().copied().unwrap_or_default()
}
