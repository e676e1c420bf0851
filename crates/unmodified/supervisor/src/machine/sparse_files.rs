//! How much space a regular file takes.
//!
//! File systems differ in what they allocate around a write. So a file without holes counts in full, and
//! in a file with holes only the blocks count that are not all zeros.
//!
//! What `fallocate` reserves stays a hole on the host, where it would cost memory in a tmpfs, and time for every copy. The
//! node still counts it as allocated, if no other hole precedes it.

use std::fs::{File, Metadata};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;

use rustix::fs::{SeekFrom, seek};
use splitbrain_disk::HostInode;

use crate::abi::FILE_BLOCK_BYTES;
use crate::machine::inodes::Inodes;

/// The unit of `st_blocks`.
pub const SECTOR_BYTES: u64 = 512;
/// How many blocks one `stat` may read. Further ones count if the host has allocated them.
const MAX_BLOCKS_READ: u64 = 1_024;
const ZEROS: [u8; FILE_BLOCK_BYTES as usize] = [0; FILE_BLOCK_BYTES as usize];

impl Inodes {
    /// Returns how many bytes a file takes, in whole blocks; `None` if it has no holes, or cannot be read.
    pub fn sparse_bytes(&mut self, path: &Path, metadata: &Metadata) -> Option<u64> {
        let (file, _) = self.first_hole(path, metadata)?;
        bytes_with_data(&file)
    }

    /// Notes that `fallocate` has reserved a range. `before` is the earlier state of the file.
    pub fn note_reserved(&mut self, path: &Path, before: &Metadata, range: Range<u64>) {
        let hole = self.first_hole(path, before).map_or(before.size(), |(_, hole)| hole);
        let record = self.changed_record(HostInode::of(before));
        if range.start <= hole.max(record.reserved_bytes) {
            record.reserved_bytes = record.reserved_bytes.max(range.end);
        }
    }

    /// Notes that a file loses space at an offset, by a truncation or a new hole.
    pub fn note_freed(&mut self, file: &Metadata, offset: u64) {
        if offset < self.record(HostInode::of(file)).reserved_bytes {
            self.changed_record(HostInode::of(file)).reserved_bytes = offset;
        }
    }

    /// Returns the open file and the offset of its first hole that is not reserved.
    fn first_hole(&mut self, path: &Path, metadata: &Metadata) -> Option<(File, u64)> {
        // This spares most files the `open`.
        let may_have_holes = metadata.is_file()
            && metadata.size() > FILE_BLOCK_BYTES
            && metadata.blocks() * SECTOR_BYTES < metadata.size();
        if !may_have_holes {
            return None;
        }
        let reserved = self.record(HostInode::of(metadata)).reserved_bytes.next_multiple_of(FILE_BLOCK_BYTES);
        let file = (reserved < metadata.size()).then(|| File::open(path))?.ok()?;
        let hole = seek(&file, SeekFrom::Hole(reserved)).ok().filter(|hole| *hole < metadata.size())?;
        Some((file, hole))
    }
}

fn bytes_with_data(file: &File) -> Option<u64> {
    let (mut next_block, mut used, mut reads_left) = (0, 0, MAX_BLOCKS_READ);
    while let Ok(data) = seek(file, SeekFrom::Data(next_block * FILE_BLOCK_BYTES)) {
        let first = data / FILE_BLOCK_BYTES;
        next_block = seek(file, SeekFrom::Hole(data)).ok()?.div_ceil(FILE_BLOCK_BYTES).max(first + 1);
        let reads = reads_left.min(next_block - first);
        reads_left -= reads;
        used += next_block - first - (first..first + reads).filter(|block| is_zero(file, *block)).count() as u64;
    }
    Some(used * FILE_BLOCK_BYTES)
}

fn is_zero(file: &File, block: u64) -> bool {
    let mut bytes = ZEROS;
    file.read_at(&mut bytes, block * FILE_BLOCK_BYTES).is_ok() && bytes == ZEROS
}
