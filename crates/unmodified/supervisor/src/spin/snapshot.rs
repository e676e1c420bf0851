//! Copies of the memory that a process can write, and their differences.
//!
//! In `spin/`, a page has the least page size, whatever that of the host is.

use std::cell::RefCell;
use std::fs::File;
use std::os::unix::fs::FileExt as _;

use crate::abi::{Address, MIN_PAGE_BYTES, page_bytes};
use crate::ids::Tid;
use crate::maps::mappings_in;
use crate::memory::UserMemory;

/// A process with more written memory, or with larger writable mappings, is *large*. Single steps then find the
/// pages that a loop touches sooner than all can be copied.
const MAX_PAGES: usize = (32 << 20) / PAGE;
const MAX_MAPPED_BYTES: u64 = 4 << 30;
const MAX_SPARE_BUFFERS: usize = 4;
const PAGE: usize = MIN_PAGE_BYTES as usize;
const WORD: usize = size_of::<u64>();
/// Whether an untouched page is resident depends on the host, so a missing page counts as this.
static ZERO_PAGE: [u8; PAGE] = [0; PAGE];

thread_local! {
    /// The buffers of dropped snapshots. Allocating and freeing one costs more than filling it.
    static SPARE_BUFFERS: RefCell<Vec<Vec<u8>>> = const { RefCell::new(Vec::new()) };
}

/// Whole pages, in ascending order.
#[derive(Default)]
pub struct MemorySnapshot {
    addresses: Vec<Address>,
    /// It may be longer than the pages.
    bytes: Vec<u8>,
}

impl Drop for MemorySnapshot {
    fn drop(&mut self) {
        SPARE_BUFFERS.with_borrow_mut(|spare| {
            if !self.bytes.is_empty() && spare.len() < MAX_SPARE_BUFFERS {
                spare.push(std::mem::take(&mut self.bytes));
            }
        });
    }
}

/// An aligned word that differs between two snapshots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Difference {
    pub address: Address,
    pub old: u64,
    pub new: u64,
}

impl MemorySnapshot {
    /// Copies pages, which must be in ascending order.
    pub fn of(memory: UserMemory<'_>, pages: &[Address]) -> Self {
        let runs = pages.chunk_by(|page, next| page + MIN_PAGE_BYTES == *next);
        let ranges: Vec<_> = runs.map(|run| run[0]..run[run.len() - 1] + MIN_PAGE_BYTES).collect();
        let length = pages.len() * PAGE;
        let mut bytes = SPARE_BUFFERS.with_borrow_mut(Vec::pop).unwrap_or_default();
        bytes.resize(length.max(bytes.len()), 0);
        memory.read_ranges(&ranges, &mut bytes[..length]);
        Self { addresses: pages.to_vec(), bytes }
    }

    /// Returns the addresses of the pages that differ in a later snapshot.
    pub fn changed_pages<'a>(&'a self, later: &'a Self) -> impl Iterator<Item = Address> {
        self.unequal_pages(later).map(|(address, ..)| address)
    }

    /// Returns the words that differ in a later snapshot, in ascending order.
    pub fn differences<'a>(&'a self, later: &'a Self) -> impl Iterator<Item = Difference> {
        let words = |page: &'a [u8]| page.as_chunks::<WORD>().0.iter().map(|word| u64::from_le_bytes(*word));
        self.unequal_pages(later).flat_map(move |(page, old, new)| {
            let all = (page..).step_by(WORD).zip(words(old).zip(words(new)));
            all.filter(|(_, (old, new))| old != new).map(|(address, (old, new))| Difference { address, old, new })
        })
    }

    pub fn is_empty(&self) -> bool {
        self.addresses.is_empty()
    }

    fn pages(&self) -> impl Iterator<Item = (Address, &[u8])> {
        self.addresses.iter().copied().zip(self.bytes.chunks_exact(PAGE))
    }

    /// Merges both snapshots by address. Returns the address, old content and new content of each page that differs.
    fn unequal_pages<'a>(&'a self, later: &'a Self) -> impl Iterator<Item = (Address, &'a [u8], &'a [u8])> {
        let mut sides = [self.pages().peekable(), later.pages().peekable()];
        let pairs = std::iter::from_fn(move || {
            let address = sides.iter_mut().filter_map(|side| Some(side.peek()?.0)).min()?;
            let [old, new] = sides.each_mut().map(|side| side.next_if(|page| page.0 == address).map(|page| page.1));
            Some((address, old.unwrap_or(&ZERO_PAGE), new.unwrap_or(&ZERO_PAGE)))
        });
        pairs.filter(|(_, old, new)| old != new)
    }
}

/// Returns the start of the page that contains an address.
pub fn page_of(address: Address) -> Address {
    address & !(MIN_PAGE_BYTES - 1)
}

/// Returns the pages that the process of a thread may have written; `None` if there are too many, or `/proc` does not
/// tell. Source: `Documentation/admin-guide/mm/pagemap.rst` of Linux.
pub fn written_pages(tid: Tid) -> Option<Vec<Address>> {
    const ENTRIES_PER_READ: u64 = 8_192;
    // These are in the last byte of an entry.
    const PRESENT_OR_SWAPPED: u8 = 0xc0;
    const FILE_OR_SHARED: u8 = 0x20;
    let mut mappings = mappings_in(tid.as_pid(), &(0..Address::MAX));
    mappings.retain(|mapping| mapping.access.contains('w'));
    let mapped_bytes: u64 = mappings.iter().map(|it| it.addresses.end - it.addresses.start).sum();
    if !(1..=MAX_MAPPED_BYTES).contains(&mapped_bytes) {
        return None;
    }
    // Without the page map the process counts as large, which is only slower.
    let pagemap = File::open(format!("/proc/{tid}/pagemap")).ok()?;
    let page_bytes = page_bytes();
    let mut pages = Vec::new();
    let mut buffer = vec![0; ENTRIES_PER_READ as usize * WORD];
    for mapping in mappings {
        let is_shared = mapping.is_shared();
        let range = mapping.addresses;
        for start in range.clone().step_by((ENTRIES_PER_READ * page_bytes) as usize) {
            let count = ENTRIES_PER_READ.min((range.end - start) / page_bytes) as usize;
            pagemap.read_exact_at(&mut buffer[..count * WORD], start / page_bytes * WORD as u64).ok()?;
            for index in 0..count {
                let flags = buffer[index * WORD + WORD - 1];
                // A private page that is still backed by its file has never been written.
                let may_be_written = is_shared || flags & FILE_OR_SHARED == 0;
                if flags & PRESENT_OR_SWAPPED != 0 && may_be_written {
                    let page = start + index as u64 * page_bytes;
                    pages.extend((page..page + page_bytes).step_by(PAGE));
                }
            }
            if pages.len() > MAX_PAGES {
                return None;
            }
        }
    }
    Some(pages)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a snapshot of runs, each given by its first page and the first byte of each of its pages.
    fn snapshot(runs: &[(u64, &[u8])]) -> MemorySnapshot {
        let pages: Vec<_> = runs.iter().flat_map(|(first, bytes)| (*first..).zip(*bytes)).collect();
        MemorySnapshot {
            addresses: pages.iter().map(|(page, _)| page * MIN_PAGE_BYTES).collect(),
            bytes: pages.iter().flat_map(|(_, first)| [&[**first], &ZERO_PAGE[1..]].concat()).collect(),
        }
    }

    #[test]
    fn pages_of_zeros_make_no_difference() {
        let (one, other) = (snapshot(&[(1, &[7, 8, 0])]), snapshot(&[(0, &[0, 7]), (2, &[8]), (9, &[0])]));
        assert_eq!(one.differences(&other).chain(other.differences(&one)).count(), 0);
    }

    #[test]
    fn changed_new_and_lost_pages_differ() {
        let (old, new) = (snapshot(&[(1, &[1, 2, 3])]), snapshot(&[(2, &[2, 4]), (7, &[5])]));
        let found: Vec<_> = old.differences(&new).map(|it| (it.address / MIN_PAGE_BYTES, it.old, it.new)).collect();
        assert_eq!(found, [(1, 1, 0), (3, 3, 4), (7, 0, 5)]);
        assert_eq!(old.changed_pages(&new).collect::<Vec<_>>(), [0x1000, 0x3000, 0x7000]);
    }

    #[test]
    fn a_process_that_has_written_much_memory_is_large() {
        let memory = std::hint::black_box(vec![1_u8; (MAX_PAGES + 2) * PAGE]);
        assert_eq!(written_pages(Tid::from_raw(std::process::id().cast_signed())), None);
        drop(memory);
    }
}
