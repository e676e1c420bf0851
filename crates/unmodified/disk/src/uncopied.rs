//! Finds the stores into a mapped file of which the log has no copy. They cannot be undone, but must be reported.

use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;

use xxhash_rust::xxh3::xxh3_64;

use crate::kept::LogLimit;
use crate::page_set::{WHOLE_FILE, overlap, pages_around};
use crate::pages::{PAGE_BYTES, Pages, is_zeros, read_pieces};
use crate::tree::HostInode;

/// How much of one file is hashed in all. After that, any page counts as changed while the file is mapped.
const MAX_HASHED_BYTES: u64 = 16 << 30;

pub struct UncopiedMapping {
    pub inode: HostInode,
    pub path: String,
    pub limit: LogLimit,
    /// `None` if it is not compared.
    file: Option<File>,
    /// The pages that are not all zeros, by their offsets.
    hashes: BTreeMap<u64, u64>,
    hashed_bytes: u64,
}

impl UncopiedMapping {
    /// `known` is the content without the stores that are yet to be found. By default there are none.
    pub fn new(inode: HostInode, path: String, file: Option<File>, known: Option<&Pages>) -> Self {
        let limit = if file.is_some() { LogLimit::MappingSize } else { LogLimit::Unreadable };
        let mut mapping = Self { inode, path, limit, file, hashes: BTreeMap::new(), hashed_bytes: 0 };
        if let Some(known) = known {
            mapping.hashes = known.ranges().filter_map(|page| Some((page.start, hash(&known.bytes(&page))?))).collect();
        } else {
            mapping.take_changes(&WHOLE_FILE);
        }
        mapping
    }

    /// Returns the pages around a range that may have changed since they were last asked for.
    pub fn take_changes(&mut self, range: &Range<u64>) -> Vec<Range<u64>> {
        let range = pages_around(range);
        if range.is_empty() {
            return Vec::new();
        }
        let Some(new) = self.read_hashes(&range) else {
            self.file = None;
            return vec![range];
        };
        let old = self.hashes.range(range).map(|(offset, _)| *offset);
        let mut changed: Vec<_> = old.filter(|offset| !new.contains_key(offset)).collect();
        for offset in &changed {
            self.hashes.remove(offset);
        }
        for (offset, hash) in new {
            if self.hashes.insert(offset, hash) != Some(hash) {
                changed.push(offset);
            }
        }
        changed.into_iter().map(|offset| offset..offset + PAGE_BYTES).collect()
    }

    /// Returns `None` if the file cannot be hashed. The caller then counts the whole range as changed.
    fn read_hashes(&mut self, range: &Range<u64>) -> Option<BTreeMap<u64, u64>> {
        let (file, mut hashes) = (self.file.as_ref()?, BTreeMap::new());
        let read = read_pieces(file, overlap(range, &(0..file.metadata().ok()?.len())), |offset, bytes| {
            if let Some(hash) = hash(bytes) {
                hashes.insert(offset, hash);
                self.hashed_bytes += PAGE_BYTES;
            }
            self.hashed_bytes <= MAX_HASHED_BYTES
        });
        read.is_ok().then_some(hashes)
    }
}

/// Returns `None` for zeros. The hash of the last page stays the same when the file grows.
fn hash(piece: &[u8]) -> Option<u64> {
    if is_zeros(piece) {
        return None;
    }
    if piece.len() as u64 == PAGE_BYTES {
        return Some(xxh3_64(piece));
    }
    let mut page = [0; PAGE_BYTES as usize];
    page[..piece.len()].copy_from_slice(piece);
    Some(xxh3_64(&page))
}
