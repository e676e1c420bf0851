//! Computes where Linux loads a program without address randomization. The rules are those of `fs/binfmt_elf.c` and of
//! `mmap_base` in the kernel.

use std::ops::Range;

use crate::abi::{Address, page_bytes};
use crate::arch::stack_top;
use crate::placement::free_ranges::FreeRanges;

/// The least distance between the top of the stack and the other mappings.
const MIN_STACK_ROOM: u64 = 128 << 20;
/// The default of `stack_guard_gap`.
const STACK_GUARD_PAGES: u64 = 256;

/// Mappings that move together, in ascending order.
pub type MappingGroup = Vec<Range<Address>>;

/// The mappings of a program that has not executed an instruction.
#[derive(Default)]
pub struct LoadedProgram {
    pub executable: MappingGroup,
    /// The alignment that the executable needs, if it is position-independent.
    pub alignment: Option<u64>,
    pub interpreter: MappingGroup,
    /// The vDSO with its data.
    pub vdso: MappingGroup,
    pub stack: Range<Address>,
}

#[derive(Clone, Debug)]
pub struct MappingMove {
    pub from: Range<Address>,
    pub to: Address,
}

/// The fixed addresses of a program.
pub struct FixedLayout {
    moves: Vec<MappingMove>,
    /// Later mappings lie below this address.
    pub mmap_base: Address,
    pub heap: Address,
}

impl MappingMove {
    pub fn length(&self) -> u64 {
        self.from.end - self.from.start
    }

    pub fn target(&self) -> Range<Address> {
        self.to..self.to + self.length()
    }
}

impl FixedLayout {
    /// Returns `None` if the program does not fit.
    pub fn of(program: &LoadedProgram, max_stack_bytes: u64) -> Option<Self> {
        let LoadedProgram { executable, alignment, interpreter, vdso, stack } = program;
        let top = stack_top(stack.start);
        let stack_room = max_stack_bytes.saturating_add(STACK_GUARD_PAGES * page_bytes());
        let mmap_base = (top - stack_room.clamp(MIN_STACK_ROOM, top / 6 * 5)).next_multiple_of(page_bytes());
        // This is `ELF_ET_DYN_BASE`.
        let pie_base = top / 3 * 2;
        let stack = MappingMove { from: stack.clone(), to: top - (stack.end - stack.start) };
        let mut layout = Self { moves: vec![stack], mmap_base, heap: pie_base.next_multiple_of(page_bytes()) };

        let length = length_of(executable);
        let is_static_pie = alignment.is_some() && interpreter.is_empty();
        let start = match *alignment {
            None => executable.first()?.start,
            Some(alignment) if is_static_pie => {
                layout.free_ranges().highest_aligned(mmap_base, length, 0)? / alignment * alignment
            }
            Some(alignment) => pie_base / alignment * alignment,
        };
        layout.add(executable, start);
        if !is_static_pie {
            layout.heap = start + length;
        }
        for group in [interpreter, vdso] {
            let start = layout.free_ranges().highest(mmap_base, length_of(group))?;
            layout.add(group, start);
        }
        Some(layout)
    }

    fn add(&mut self, group: &MappingGroup, start: Address) {
        for mapping in group {
            self.moves.push(MappingMove { from: mapping.clone(), to: start + (mapping.start - group[0].start) });
        }
    }

    fn free_ranges(&self) -> FreeRanges {
        FreeRanges::around(self.moves.iter().map(MappingMove::target))
    }

    /// Returns where the byte at an address will be.
    pub fn translate(&self, address: Address) -> Address {
        let containing = self.moves.iter().find(|it| it.from.contains(&address));
        containing.map_or(address, |it| it.to + (address - it.from.start))
    }

    /// Returns the moves in an order in which none overwrites a mapping.
    pub fn safe_moves(&self) -> Option<Vec<MappingMove>> {
        let outside_targets = self.free_ranges();
        let mut unused = FreeRanges::around(self.moves.iter().flat_map(|it| [it.from.clone(), it.target()]));
        let mut detours = Vec::new();
        let mut moves = self.moves.clone();
        moves.retain(|it| it.from.start != it.to);
        for obstacle in moves.iter_mut().filter(|it| !outside_targets.is_free(it.from.clone())) {
            let to = unused.highest(self.mmap_base, obstacle.length())?;
            let detour = MappingMove { from: obstacle.from.clone(), to };
            unused.occupy(detour.target());
            obstacle.from = detour.target();
            detours.push(detour);
        }
        Some([detours, moves].concat())
    }
}

fn length_of(group: &MappingGroup) -> u64 {
    group.first().zip(group.last()).map_or(0, |(first, last)| last.end - first.start)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The kernel chooses such addresses too rarely for a test with real programs.
    #[test]
    fn mappings_near_their_targets_are_not_overwritten() {
        let page = page_bytes();
        let top = stack_top(0x7fff_0000_0000);
        let pair = |start| vec![start..start + 2 * page, start + 2 * page..start + 5 * page];
        for shift in (0..12).map(|pages| pages * page) {
            let program = LoadedProgram {
                executable: pair(top / 3 * 2 / page * page + shift),
                alignment: Some(page),
                interpreter: pair(top - MIN_STACK_ROOM - 5 * page - shift),
                vdso: pair(top - MIN_STACK_ROOM - 10 * page - shift),
                stack: top - 8 * page - shift..top - shift,
            };
            let layout = FixedLayout::of(&program, 8 << 20).unwrap();
            let mut mappings: Vec<_> = layout.moves.iter().map(|it| it.from.clone()).collect();
            for step in layout.safe_moves().unwrap() {
                assert!(FreeRanges::around(mappings.clone()).is_free(step.target()), "{step:x?}");
                *mappings.iter_mut().find(|it| **it == step.from).unwrap() = step.target();
            }
            assert_eq!(mappings, layout.moves.iter().map(MappingMove::target).collect::<Vec<_>>());
        }
    }
}
