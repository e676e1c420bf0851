//! The unmapped parts of an address space, and Linux's top-down search in them.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::abi::{Address, page_bytes};

/// The usual value of `vm.mmap_min_addr`.
const LOWEST_ADDRESS: Address = 1 << 16;

/// The end of each free range, by its start. No two ranges touch.
#[derive(Debug, PartialEq, Eq)]
pub struct FreeRanges(BTreeMap<Address, Address>);

/// Returns the size of a huge page, which one page of 64-bit table entries covers.
pub fn huge_page_bytes() -> u64 {
    page_bytes() * (page_bytes() / 8)
}

impl FreeRanges {
    pub fn around(mapped: impl IntoIterator<Item = Range<Address>>) -> Self {
        let mut free = Self(BTreeMap::from([(LOWEST_ADDRESS, Address::MAX)]));
        for range in mapped {
            free.occupy(range);
        }
        free
    }

    pub fn is_free(&self, range: Range<Address>) -> bool {
        self.0.range(..=range.start).next_back().is_some_and(|(_, end)| *end >= range.end)
    }

    pub fn occupy(&mut self, range: Range<Address>) {
        while let Some((&start, &end)) = self.0.range(..range.end).next_back()
            && end > range.start
        {
            self.0.remove(&start);
            if start < range.start {
                self.0.insert(start, range.start);
            }
            if end > range.end {
                self.0.insert(range.end, end);
            }
        }
    }

    pub fn release(&mut self, range: Range<Address>) {
        self.occupy(range.clone());
        let end = self.0.remove(&range.end).unwrap_or(range.end);
        let adjacent = self.0.range(..range.start).next_back().filter(|(_, end)| **end == range.start);
        let start = adjacent.map_or(range.start, |(start, _)| *start);
        self.0.insert(start, end);
    }

    /// Returns the lowest address at which `length` bytes fit within a range.
    pub fn lowest(&self, within: &Range<Address>, length: u64) -> Option<Address> {
        let mut parts = self.0.range(..within.end).map(|(start, end)| within.start.max(*start)..within.end.min(*end));
        parts.find(|part| part.end.saturating_sub(part.start) >= length).map(|part| part.start)
    }

    /// Returns the highest address at which `length` bytes fit below `ceiling`.
    pub fn highest(&self, ceiling: Address, length: u64) -> Option<Address> {
        let mut ranges = self.0.range(..ceiling).rev();
        ranges.find_map(|(start, end)| ceiling.min(*end).checked_sub(length).filter(|address| address >= start))
    }

    /// Like [`Self::highest`], but aligns a mapping from this file offset if it could then have a huge page.
    pub fn highest_aligned(&self, ceiling: Address, length: u64, offset: u64) -> Option<Address> {
        let huge = huge_page_bytes();
        let unaligned_bytes = offset.wrapping_neg() % huge;
        if length < unaligned_bytes + huge {
            return self.highest(ceiling, length);
        }
        let highest = self.highest(ceiling, length.checked_add(huge)?)? + huge;
        Some(highest - highest.wrapping_sub(offset) % huge)
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::Draw;

    use super::*;

    #[test]
    fn random_changes_agree_with_a_bitmap() {
        const SIZE: usize = 64;
        let address = |index: usize| LOWEST_ADDRESS + index as u64;
        let mut free = FreeRanges::around([]);
        let mut is_mapped = [false; SIZE];
        for step in 0..2_000 {
            let draw = |name, limit: usize| Draw::of(step).named(name).below(limit as u64) as usize;
            let length = 1 + draw("length", 9);
            let start = draw("start", SIZE - length);
            let range = address(start)..address(start + length);
            assert_eq!(free.is_free(range.clone()), !is_mapped[start..start + length].contains(&true));
            let highest = is_mapped.windows(length).rposition(|window| !window.contains(&true));
            assert_eq!(free.highest(address(SIZE), length as u64), highest.map(address));

            let maps = draw("maps", 2) == 0;
            is_mapped[start..start + length].fill(maps);
            if maps {
                free.occupy(range);
            } else {
                free.release(range);
            }
        }
    }
}
