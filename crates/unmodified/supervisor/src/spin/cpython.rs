//! Recognizes the bookkeeping of CPython that changes in every round of many loops. No Python program
//! can tell, so a proof ignores it. Objects are recognized by their types, without any symbol.
//!
//! - From 3.11 on, an instruction that cannot be specialized counts down to its next attempt, for up to
//!   4,095 rounds. These inline caches are part of the bytecode at the end of a code object (PEP 659).
//! - Up to 3.13, each change of a dictionary, and so of a global variable, takes a new version from a
//!   counter (PEP 509).
//! - Python 2 counts how often a thread has offered the GIL to others.

use crate::abi::{Address, MIN_PAGE_BYTES};
use crate::spin::snapshot::Difference;

/// How far before a cache its code object may begin.
const MAX_CODE_PAGES: u64 = 16;
/// The size of an instruction, or of one unit of its cache.
const CODE_UNIT_BYTES: u64 = 2;
/// More than the fields of `PyCodeObject` take in any version.
const MAX_HEADER_BYTES: u64 = 256;
const WORD_BYTES: u64 = size_of::<u64>() as u64;
/// The offset of `tp_name` in `PyTypeObject`. `tp_basicsize` and `tp_itemsize` follow.
const TP_NAME: u64 = 24;

/// Returns the changed words that are not bookkeeping. `read` returns as many of the requested bytes as are mapped.
pub fn without_bookkeeping(words: &[Difference], read: &impl Fn(Address, usize) -> Vec<u8>) -> Vec<Difference> {
    let versions: Vec<_> =
        words.iter().filter(|word| word.new > word.old && is_dict_version(word.address, read)).collect();
    // The counter itself, and the caches that remember a version, keep step with the dictionary.
    let follows = |word: &Difference, version: &Difference| {
        let growth = version.new - version.old;
        let grows_alike = word.new.wrapping_sub(word.old) == growth;
        let is_close = word.new.abs_diff(version.new) <= growth.min(version.old / 16);
        grows_alike && is_close
    };
    let is_version = |word: &Difference| versions.iter().any(|version| follows(word, version));
    let is_counter = |address| is_tick_counter(address, read) || is_in_bytecode(address, read);
    words.iter().copied().filter(|word| !is_version(word) && !is_counter(word.address)).collect()
}

/// Returns whether a word has the `tick_counter` of a `PyThreadState` in Python 2.7, whose frame points back to it.
fn is_tick_counter(address: Address, read: &impl Fn(Address, usize) -> Vec<u8>) -> bool {
    const TICK_COUNTER: u64 = 128;
    const FRAME: u64 = 16;
    const F_TSTATE: u64 = 112;
    let state = address.wrapping_sub(TICK_COUNTER);
    pointer_at(state.wrapping_add(FRAME), read).is_some_and(|frame| {
        pointer_at(frame.wrapping_add(F_TSTATE), read) == Some(state) && has_type(frame, b"frame\0", read)
    })
}

fn has_type(object: Address, name: &[u8], read: &impl Fn(Address, usize) -> Vec<u8>) -> bool {
    let ob_type = pointer_at(object.wrapping_add(WORD_BYTES), read);
    let tp_name = ob_type.and_then(|ob_type| pointer_at(ob_type.wrapping_add(TP_NAME), read));
    tp_name.is_some_and(|address| read(address, name.len()) == name)
}

fn pointer_at(address: Address, read: &impl Fn(Address, usize) -> Vec<u8>) -> Option<Address> {
    read(address, WORD_BYTES as usize).try_into().ok().map(u64::from_le_bytes)
}

/// Returns whether a word is the `ma_version_tag` of a dictionary, which follows `ob_type` and `ma_used`.
fn is_dict_version(address: Address, read: &impl Fn(Address, usize) -> Vec<u8>) -> bool {
    has_type(address.wrapping_sub(3 * WORD_BYTES), b"dict\0", read)
}

/// Returns whether an aligned word is in the bytecode of a code object.
fn is_in_bytecode(address: Address, read: &impl Fn(Address, usize) -> Vec<u8>) -> bool {
    // Nothing points from bytecode to its object, so the memory before it is searched for the object's head.
    let last_page = address / MIN_PAGE_BYTES;
    let first_page = last_page.saturating_sub(MAX_CODE_PAGES);
    for page in (first_page..=last_page).rev() {
        let start = page * MIN_PAGE_BYTES;
        // An object begins with `ob_refcnt`, `ob_type` and `ob_size`, which may reach into the next page.
        let length = (address - start).min(MIN_PAGE_BYTES + 2 * WORD_BYTES);
        for (index, head) in words_at(start, length, read).windows(3).enumerate().rev() {
            let object = ObjectHead { address: start + index as u64 * WORD_BYTES, ob_type: head[1], ob_size: head[2] };
            if object.may_reach(address) && object.has_bytecode_at(address, read) {
                return true;
            }
        }
    }
    false
}

/// Words that may be the head of a `PyVarObject`.
struct ObjectHead {
    address: Address,
    ob_type: Address,
    ob_size: u64,
}

impl ObjectHead {
    /// Rules out most candidates without another read of memory.
    fn may_reach(&self, address: Address) -> bool {
        let is_plausible = (1..1 << 24).contains(&self.ob_size) && (MIN_PAGE_BYTES..1 << 56).contains(&self.ob_type);
        is_plausible && self.address + MAX_HEADER_BYTES + self.ob_size * CODE_UNIT_BYTES > address
    }

    fn has_bytecode_at(&self, address: Address, read: &impl Fn(Address, usize) -> Vec<u8>) -> bool {
        let type_fields = words_at(self.ob_type + TP_NAME, 3 * WORD_BYTES, read);
        let [name, basic_size, item_size] = type_fields[..] else { return false };
        let start = self.address + basic_size.min(MAX_HEADER_BYTES);
        let bytecode = start..start + self.ob_size * CODE_UNIT_BYTES;
        item_size == CODE_UNIT_BYTES && bytecode.contains(&address) && read(name, 5) == b"code\0"
    }
}

fn words_at(start: Address, length: u64, read: &impl Fn(Address, usize) -> Vec<u8>) -> Vec<u64> {
    read(start, length as usize).as_chunks().0.iter().map(|word| u64::from_le_bytes(*word)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TYPE: Address = 0x1000;
    /// Its head spans two pages.
    const OBJECT: Address = 0x2ff8;
    const BYTECODE: Address = OBJECT + 184;

    /// Returns the reader of a memory with one object, which has 3,000 items of this type.
    fn memory_with(name: [u8; 8], item_size: u64) -> impl Fn(Address, usize) -> Vec<u8> {
        let mut words = vec![0; 0x1000];
        let mut set = |at: Address, values: &[u64]| words[at as usize / 8..][..values.len()].copy_from_slice(values);
        set(TYPE + TP_NAME, &[TYPE + 0x100, BYTECODE - OBJECT, item_size]);
        set(TYPE + 0x100, &[u64::from_le_bytes(name)]);
        set(OBJECT, &[1, TYPE, 3_000]);
        let bytes: Vec<_> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
        move |start, length| bytes.iter().skip(start as usize).take(length).copied().collect()
    }

    fn is_bytecode(address: Address, name: [u8; 8], item_size: u64) -> bool {
        is_in_bytecode(address, &memory_with(name, item_size))
    }

    #[test]
    fn only_words_that_keep_step_with_the_version_of_a_dictionary_are_ignored() {
        let word = |address, old, new| Difference { address, old, new };
        let versions = [word(OBJECT + 24, 9_000, 9_004), word(0x100, 9_002, 9_006)];
        let others = [word(0x108, 70, 74), word(0x110, 9_000, 9_001), word(OBJECT + 16, 1, 2)];
        let words = [versions.as_slice(), &others].concat();
        assert_eq!(without_bookkeeping(&words, &memory_with(*b"dict\0\0\0\0", 0)), others);
        assert_eq!(without_bookkeeping(&words, &memory_with(*b"list\0\0\0\0", 0)), words);
    }

    #[test]
    fn only_the_bytecode_of_a_code_object_counts() {
        let found = [BYTECODE - 8, BYTECODE, BYTECODE + 5_992, BYTECODE + 6_000]
            .map(|address| is_bytecode(address, *b"code\0\0\0\0", 2));
        assert_eq!(found, [false, true, true, false]);
    }

    #[test]
    fn other_types_have_no_bytecode() {
        assert!(!is_bytecode(BYTECODE, *b"codec\0\0\0", 2));
        // Before 3.11 the bytecode is an object of its own.
        assert!(!is_bytecode(BYTECODE, *b"code\0\0\0\0", 0));
    }
}
