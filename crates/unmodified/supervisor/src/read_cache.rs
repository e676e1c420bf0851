//! Keeps the bytes around the last small read from a tracee.
//!
//! The arguments of a syscall are mostly close to each other on the stack, and the handler of a blocked syscall reads
//! them again. The copy is dropped whenever any tracee has run or has been written to, because tracees share memory.
//! `tracing.rs` and `memory.rs` are the only places where that happens, and have no `Supervisor` at hand.
//!
//! Deliberately missing: changes by other nodes to the arguments of a blocked syscall. Linux has copied those too.

use std::cell::RefCell;

use crate::abi::{Address, MIN_PAGE_BYTES};
use crate::ids::Tid;

/// The longest read that is cached, and how much is kept on either side of it.
const REACH_BYTES: u64 = 512;
const MAX_BYTES: usize = 3 * REACH_BYTES as usize;

thread_local! {
    static CACHE: RefCell<ReadCache> = const { RefCell::new(ReadCache { tid: None, start: 0, length: 0, bytes: [0; MAX_BYTES] }) };
}

struct ReadCache {
    /// `None` if the bytes are stale.
    tid: Option<Tid>,
    start: Address,
    length: usize,
    bytes: [u8; MAX_BYTES],
}

/// Passes bytes of a tracee to `decode`. On a miss, `fetch` fills a buffer from an address, and returns whether it could.
/// Returns `None` if it could not, or if the read is empty, long or spans pages.
pub fn read<T>(
    tid: Tid,
    address: Address,
    length: usize,
    fetch: impl FnOnce(Address, &mut [u8]) -> bool,
    decode: impl FnOnce(&[u8]) -> T,
) -> Option<T> {
    let (offset, length) = (address % MIN_PAGE_BYTES, length as u64);
    if !(1..=REACH_BYTES).contains(&length) || offset + length > MIN_PAGE_BYTES {
        return None;
    }
    CACHE.with_borrow_mut(|cache| {
        let end = address.wrapping_sub(cache.start).saturating_add(length);
        if cache.tid != Some(tid) || end > cache.length as u64 {
            // Another page may have another protection, and reading it could make it resident.
            let (before, after) = (offset.min(REACH_BYTES), (MIN_PAGE_BYTES - offset - length).min(REACH_BYTES));
            cache.start = address - before;
            cache.length = (before + length + after) as usize;
            cache.tid = fetch(cache.start, &mut cache.bytes[..cache.length]).then_some(tid);
        }
        cache.tid.map(|_| decode(&cache.bytes[(address - cache.start) as usize..][..length as usize]))
    })
}

/// Notes that the memory of some tracee may have changed.
pub fn invalidate() {
    CACHE.with_borrow_mut(|cache| cache.tid = None);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads from a memory in which all bytes have one value; 0 stands for a fault.
    fn first_byte(tid: i32, address: Address, value: u8) -> Option<u8> {
        let fetch = |start: Address, bytes: &mut [u8]| {
            assert!(start % MIN_PAGE_BYTES + bytes.len() as u64 <= MIN_PAGE_BYTES);
            bytes.fill(value);
            value != 0
        };
        read(Tid::from_raw(tid), address, 8, fetch, |bytes| bytes[0])
    }

    #[test]
    fn only_nearby_reads_of_the_same_thread_hit_until_memory_changes() {
        assert_eq!([first_byte(1, 4_200, 1), first_byte(1, 4_096, 2), first_byte(1, 4_712, 2)], [Some(1); 3]);
        assert_eq!([first_byte(1, 4_713, 2), first_byte(2, 4_713, 3)], [Some(2), Some(3)]);
        invalidate();
        assert_eq!([first_byte(2, 4_713, 4), first_byte(2, 4_088, 5)], [Some(4), Some(5)]);
    }

    #[test]
    fn faults_and_reads_across_pages_are_left_to_the_caller() {
        assert_eq!([first_byte(1, 4_089, 1), first_byte(1, u64::MAX - 7, 0), first_byte(1, 0, 0)], [None; 3]);
        assert_eq!(first_byte(1, 0, 1), Some(1));
    }
}
