//! How much space a regular file takes.
//!
//! File systems differ in what they allocate around a write. So a file without holes counts in full, and
//! in a file with holes only the blocks count that are not all zeros.

use std::fs::{File, Metadata};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;

use rustix::fs::{SeekFrom, seek};

use crate::abi::FILE_BLOCK_BYTES;

/// The unit of `st_blocks`.
pub const SECTOR_BYTES: u64 = 512;
/// How many blocks one `stat` may read. Further ones count if the host has allocated them.
const MAX_BLOCKS_READ: u64 = 1_024;
const ZEROS: [u8; FILE_BLOCK_BYTES as usize] = [0; FILE_BLOCK_BYTES as usize];

/// Returns how many bytes a file takes, in whole blocks; `None` if it has no holes, or cannot be read.
pub fn sparse_bytes(path: &Path, metadata: &Metadata) -> Option<u64> {
    // This spares most files the `open`. It also excludes preallocated space, which `lseek` takes for a hole.
    let may_have_holes =
        metadata.is_file() && metadata.size() > FILE_BLOCK_BYTES && metadata.blocks() * SECTOR_BYTES < metadata.size();
    let file = may_have_holes.then(|| File::open(path))?.ok()?;
    seek(&file, SeekFrom::Hole(0)).ok().filter(|hole| *hole < metadata.size())?;
    let (mut next_block, mut used, mut reads_left) = (0, 0, MAX_BLOCKS_READ);
    while let Ok(data) = seek(&file, SeekFrom::Data(next_block * FILE_BLOCK_BYTES)) {
        let first = data / FILE_BLOCK_BYTES;
        next_block = seek(&file, SeekFrom::Hole(data)).ok()?.div_ceil(FILE_BLOCK_BYTES).max(first + 1);
        let reads = reads_left.min(next_block - first);
        reads_left -= reads;
        used += next_block - first - (first..first + reads).filter(|block| is_zero(&file, *block)).count() as u64;
    }
    Some(used * FILE_BLOCK_BYTES)
}

fn is_zero(file: &File, block: u64) -> bool {
    let mut bytes = ZEROS;
    file.read_at(&mut bytes, block * FILE_BLOCK_BYTES).is_ok() && bytes == ZEROS
}
