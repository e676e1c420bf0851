//! The fields of the instructions that the supervisor has to understand. Source: the Arm Architecture Reference Manual,
//! chapter C4, whose names for fields and classes these are.

use crate::abi::Address;

pub const INSTRUCTION_BYTES: u64 = 4;
/// The most instructions from a load-exclusive to its store-exclusive. gdb has the same limit.
pub const MAX_ATOMIC_INSTRUCTIONS: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Instruction(pub u32);

/// A load or store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryOperand {
    pub offset: MemoryOffset,
    pub is_store: bool,
    /// Whether it reads and writes at once, is exclusive, or is a store that releases.
    pub is_atomic: bool,
}

/// How the address follows from the base register `rn`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemoryOffset {
    Immediate(i64),
    /// The register `rm`, extended and then shifted by so many bits.
    Register {
        shift: u32,
    },
    /// There is no base register. The constant has so many bytes, and is at this distance from the instruction.
    Literal {
        distance: i64,
        bytes: u64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Branch {
    /// `b`, with its distance.
    Jump(i64),
    /// `b.cond`, `cbz`, `tbz` and their opposites.
    Conditional(i64),
    Call(i64),
    JumpToRegister,
    CallOfRegister,
    Return,
}

/// Returns the instructions in some code.
pub fn decode_all(code: &[u8]) -> impl DoubleEndedIterator<Item = Instruction> + ExactSizeIterator {
    code.as_chunks().0.iter().map(|bytes| Instruction(u32::from_le_bytes(*bytes)))
}

/// If some instructions begin with a load-exclusive, returns the index of its last store-exclusive. A compare and swap of
/// 128 bits has two.
pub fn end_of_atomic(instructions: &[Instruction]) -> Option<usize> {
    let is_load = |it: &Instruction| it.is_exclusive() && !it.is_store_exclusive();
    instructions.first().filter(|it| is_load(it))?;
    let rest = (1..).zip(&instructions[1..]).take(MAX_ATOMIC_INSTRUCTIONS).take_while(|(_, it)| !is_load(it));
    rest.filter(|(_, it)| it.is_store_exclusive()).map(|(index, _)| index).last()
}

impl Instruction {
    /// Returns the bits from `high` down to `low`.
    pub fn bits(self, high: u32, low: u32) -> u32 {
        self.0 >> low & u32::MAX >> (31 - (high - low))
    }

    pub fn signed_bits(self, high: u32, low: u32) -> i64 {
        ((self.0 << (31 - high)).cast_signed() >> (31 - high + low)).into()
    }

    pub fn is_set(self, bit: u32) -> bool {
        self.bits(bit, bit) == 1
    }

    /// The target, which loads and stores call `rt`.
    pub fn rd(self) -> usize {
        self.bits(4, 0) as usize
    }

    pub fn rn(self) -> usize {
        self.bits(9, 5) as usize
    }

    /// The second source, which is `rs` in a store-exclusive.
    pub fn rm(self) -> usize {
        self.bits(20, 16) as usize
    }

    /// The second register of a pair.
    pub fn rt2(self) -> usize {
        self.bits(14, 10) as usize
    }

    /// Returns the width of the operands of arithmetic.
    pub fn width(self) -> u32 {
        if self.is_set(31) { 64 } else { 32 }
    }

    /// Returns whether it is `svc`, `brk`, `udf` or another instruction that always enters the kernel.
    pub fn raises_exception(self) -> bool {
        self.bits(31, 24) == 0xd4 || self.bits(31, 16) == 0
    }

    /// Returns whether it is a part of `memcpy` or `memset` in one instruction.
    pub fn copies_or_fills(self) -> bool {
        self.0 & 0x3b20_0c00 == 0x1900_0400
    }

    /// Returns whether it is `dc zva`, which clears the block at the address in `rd`.
    pub fn clears_block(self) -> bool {
        self.0 & !0x1f == 0xd50b_7420
    }

    /// Returns whether it is `mrs`, which the kernel may emulate.
    pub fn reads_system_register(self) -> bool {
        self.bits(31, 20) == 0xd53
    }

    pub fn is_exclusive(self) -> bool {
        // `casp` is in the place of pairs of bytes and halfwords.
        self.bits(29, 23) == 0b001_0000 && (self.is_set(31) || !self.is_set(21))
    }

    pub fn is_store_exclusive(self) -> bool {
        self.is_exclusive() && !self.is_set(22)
    }

    /// Returns whether it is `ldrh`, in any form of addressing.
    pub fn loads_halfword(self) -> bool {
        self.bits(31, 25) == 0b011_1100 && self.bits(23, 22) == 1 && self.memory().is_some_and(|it| !it.is_atomic)
    }

    pub fn memory(self) -> Option<MemoryOperand> {
        let plain = |offset| MemoryOperand { offset, is_store: !self.is_set(22), is_atomic: false };
        let at_base = plain(MemoryOffset::Immediate(0));
        Some(match (self.bits(29, 27), self.bits(26, 24)) {
            // Exclusive, ordered, or compare and swap. Of these only `ldar` is an ordinary load.
            (0b001, 0b000) => MemoryOperand { is_atomic: self.bits(23, 21) != 0b110, ..at_base },
            // Structures of vectors.
            (0b001, 0b100 | 0b101) => at_base,
            (0b011, 0b000 | 0b100) => {
                let bytes = if self.is_set(26) { 4 << self.bits(31, 30) } else { 4 << self.bits(30, 30) };
                let offset = MemoryOffset::Literal { distance: self.signed_bits(23, 5) * 4, bytes };
                MemoryOperand { is_store: false, ..plain(offset) }
            }
            // `ldapur` and `stlur`.
            (0b011, 0b001) if !self.is_set(21) && self.bits(11, 10) == 0 => {
                let (offset, is_store) = (MemoryOffset::Immediate(self.signed_bits(20, 12)), self.bits(23, 22) == 0);
                MemoryOperand { offset, is_store, is_atomic: is_store }
            }
            // A pair. One of the forms adds its offset only afterwards.
            (0b101, 0b000 | 0b100) if self.is_set(23) => at_base,
            (0b101, 0b000 | 0b001 | 0b100 | 0b101) => {
                let scale = 2 + if self.is_set(26) { self.bits(31, 30) } else { self.bits(31, 31) };
                plain(MemoryOffset::Immediate(self.signed_bits(21, 15) << scale))
            }
            (0b111, 0b000 | 0b001 | 0b100 | 0b101) => self.single_register_memory(),
            _ if self.is_set(31) && self.is_of_sve() => self.sve_memory(),
            _ => return None,
        })
    }

    fn is_of_sve(self) -> bool {
        self.bits(28, 25) == 0b0010
    }

    /// Offsets in whole vectors, and vectors of offsets, are left out.
    fn sve_memory(self) -> MemoryOperand {
        let (size, element) = (self.bits(24, 23), self.bits(22, 21));
        let is_store = self.bits(30, 29) == 0b11;
        let offset = match (self.bits(30, 29), self.bits(15, 13)) {
            // A load that extends the sign.
            (0b01, 0b010 | 0b011) if size > element => MemoryOffset::Register { shift: 3 - size },
            // This is `str` of a whole vector.
            (0b11, 0b010) if size > element => MemoryOffset::Immediate(0),
            (0b01, 0b110) | (0b01 | 0b11, 0b010 | 0b011) => MemoryOffset::Register { shift: size },
            _ => MemoryOffset::Immediate(0),
        };
        MemoryOperand { offset, is_store, is_atomic: false }
    }

    /// Returns whether it is `whilelo`, or another instruction with which SVE compares the index of a loop with its bound.
    pub fn compares_index(self) -> bool {
        self.0 & 0xff20_e000 == 0x2520_0000
    }

    fn single_register_memory(self) -> MemoryOperand {
        let is_vector = self.is_set(26);
        let scale = if is_vector && self.is_set(23) { 4 } else { self.bits(31, 30) };
        let is_store = !self.is_set(22) && (is_vector || !self.is_set(23));
        let offset = match (self.is_set(21), self.bits(11, 10)) {
            _ if self.is_set(24) => MemoryOffset::Immediate(i64::from(self.bits(21, 10)) << scale),
            // This form adds its offset only afterwards.
            (false, 0b01) => MemoryOffset::Immediate(0),
            (false, _) => MemoryOffset::Immediate(self.signed_bits(20, 12)),
            (true, 0b10) => MemoryOffset::Register { shift: if self.is_set(12) { scale } else { 0 } },
            (true, kind) => {
                // The others are `ldapr`, and loads that authenticate their pointer.
                let is_atomic = kind == 0 && self.bits(15, 12) != 0b1100;
                return MemoryOperand { offset: MemoryOffset::Immediate(0), is_store: is_atomic, is_atomic };
            }
        };
        MemoryOperand { offset, is_store, is_atomic: false }
    }

    pub fn branch(self) -> Option<Branch> {
        Some(match self.bits(31, 24) {
            0x14..=0x17 => Branch::Jump(self.signed_bits(25, 0) * 4),
            0x94..=0x97 => Branch::Call(self.signed_bits(25, 0) * 4),
            0x54 | 0x34 | 0x35 | 0xb4 | 0xb5 => Branch::Conditional(self.signed_bits(23, 5) * 4),
            0x36 | 0x37 | 0xb6 | 0xb7 => Branch::Conditional(self.signed_bits(18, 5) * 4),
            0xd6 | 0xd7 => match self.bits(22, 21) {
                0 => Branch::JumpToRegister,
                1 => Branch::CallOfRegister,
                _ => Branch::Return,
            },
            _ => return None,
        })
    }

    /// Returns the page that `adrp` at an address loads.
    pub fn loaded_page(self, address: Address) -> Option<Address> {
        let pages = self.signed_bits(23, 5) << 2 | i64::from(self.bits(30, 29));
        (self.is_set(31) && self.bits(28, 24) == 0b1_0000).then(|| (address & !0xfff).wrapping_add_signed(pages << 12))
    }

    /// Extends the value of `rm` as the field `option` says. SVE has no such field.
    pub fn extend(self, value: u64) -> u64 {
        if self.is_of_sve() {
            return value;
        }
        let unused = 64 - (8 << self.bits(14, 13));
        if self.is_set(15) {
            ((value << unused).cast_signed() >> unused).cast_unsigned()
        } else {
            value << unused >> unused
        }
    }

    /// Returns the constant of a logical instruction: a rotated run of ones that repeats.
    pub fn bit_mask(self) -> Option<u64> {
        let length = 1 << (self.bits(22, 22) << 6 | !self.bits(15, 10) & 0x3f).checked_ilog2()?;
        let (ones, rotation) = (self.bits(15, 10) % length + 1, self.bits(21, 16) % length);
        let run = u64::MAX >> (64 - ones);
        let repeated = (0..64).step_by(length as usize).fold(0, |mask, shift| mask | run << shift);
        Some(repeated.rotate_right(rotation) & u64::MAX >> (64 - self.width()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_of_addressing_has_its_offset() {
        use MemoryOffset::{Immediate, Literal, Register};
        let (load, store, atomic) = ([false, false], [true, false], [true, true]);
        let cases = [
            (0xf940_0c20, Immediate(24), load),                      // ldr x0, [x1, #24]
            (0x3900_0c20, Immediate(3), store),                      // strb w0, [x1, #3]
            (0xb980_0820, Immediate(8), load),                       // ldrsw x0, [x1, #8]
            (0x3d80_0820, Immediate(32), store),                     // str q0, [x1, #32]
            (0xf85f_b020, Immediate(-5), load),                      // ldur x0, [x1, #-5]
            (0xf81f_0c20, Immediate(-16), store),                    // str x0, [x1, #-16]!
            (0xf841_0420, Immediate(0), load),                       // ldr x0, [x1], #16
            (0xf862_7820, Register { shift: 3 }, load),              // ldr x0, [x1, x2, lsl #3]
            (0x7822_c820, Register { shift: 0 }, store),             // strh w0, [x1, w2, sxtw]
            (0xa9be_0820, Immediate(-32), store),                    // stp x0, x2, [x1, #-32]!
            (0x2941_0820, Immediate(8), load),                       // ldp w0, w2, [x1, #8]
            (0xad42_0820, Immediate(64), load),                      // ldp q0, q2, [x1, #64]
            (0xa8c1_0820, Immediate(0), load),                       // ldp x0, x2, [x1], #16
            (0x58ff_ffc0, Literal { distance: -8, bytes: 8 }, load), // ldr x0, .-8
            (0x88df_fc20, Immediate(0), load),                       // ldar w0, [x1]
            (0xb8bf_c020, Immediate(0), load),                       // ldapr w0, [x1]
            (0xd940_9020, Immediate(9), load),                       // ldapur x0, [x1, #9]
            (0x889f_fc20, Immediate(0), atomic),                     // stlr w0, [x1]
            (0xc803_7c20, Immediate(0), atomic),                     // stxr w3, x0, [x1]
            (0xc85f_fc20, Immediate(0), [false, true]),              // ldaxr x0, [x1]
            (0xc8e0_fc22, Immediate(0), [false, true]),              // casal x0, x2, [x1]
            (0xb8e0_0022, Immediate(0), atomic),                     // ldaddal w0, w2, [x1]
            (0x4c00_7020, Immediate(0), store),                      // st1 {v0.16b}, [x1]
            (0xa400_a020, Immediate(0), load),                       // ld1b {z0.b}, p0/z, [x1]
            (0xa542_4020, Register { shift: 2 }, load),              // ld1w {z0.s}, p0/z, [x1, x2, lsl #2]
            (0xa502_4020, Register { shift: 1 }, load),              // ld1sh {z0.d}, p0/z, [x1, x2, lsl #1]
            (0xa522_c020, Register { shift: 2 }, load),              // ld2w {z0.s, z1.s}, p0/z, [x1, x2, lsl #2]
            (0xe5e2_4020, Register { shift: 3 }, store),             // st1d {z0.d}, p0, [x1, x2, lsl #3]
            (0xe580_4820, Immediate(0), store),                      // str z0, [x1, #2, mul vl]
        ];
        for (word, offset, [is_store, is_atomic]) in cases {
            assert_eq!(Instruction(word).memory(), Some(MemoryOperand { offset, is_store, is_atomic }), "{word:#x}");
        }
    }

    #[test]
    fn masks_are_decoded() {
        let cases = [
            (0x1200_1c20, 0xff_u64),              // and w0, w1, #0xff
            (0x927c_ec20, !15),                   // and x0, x1, #~15
            (0xf200_f03f, 0x5555_5555_5555_5555), // tst x1, #0x5555555555555555
            (0x1201_0420, 0x8000_0001),           // and w0, w1, #0x80000001
            (0x920c_9c20, 0x0ff0_0ff0_0ff0_0ff0), // and x0, x1, #0x0ff00ff00ff00ff0
        ];
        for (word, mask) in cases {
            assert_eq!((Instruction(word).bit_mask(), Instruction(word).memory()), (Some(mask), None), "{word:#x}");
        }
    }

    #[test]
    fn branches_have_their_distances() {
        let cases = [
            (0x17ff_fffe, Branch::Jump(-8)),         // b .-8
            (0x9400_0400, Branch::Call(4_096)),      // bl .+4096
            (0x54ff_ffe1, Branch::Conditional(-4)),  // b.ne .-4
            (0xb400_0060, Branch::Conditional(12)),  // cbz x0, .+12
            (0xb747_ff60, Branch::Conditional(-20)), // tbnz x0, #40, .-20
            (0xd61f_0220, Branch::JumpToRegister),   // br x17
            (0xd63f_0020, Branch::CallOfRegister),   // blr x1
            (0xd65f_03c0, Branch::Return),           // ret
            (0xd65f_0bff, Branch::Return),           // retaa
        ];
        for (word, branch) in cases {
            assert_eq!(Instruction(word).branch(), Some(branch), "{word:#x}");
        }
    }
}
