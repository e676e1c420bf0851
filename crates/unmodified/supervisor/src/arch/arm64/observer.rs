//! Decodes which memory each single step uses, and which values it compares.
//!
//! An atomic sequence is one step, of which only the address is seen.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::io;

use crate::abi::Address;
use crate::arch::arm64::encoding::{Instruction, MemoryOffset};
use crate::arch::arm64::registers::{Registers, SP as ZERO, vector_registers};
use crate::arch::types::{ComparedAs, MAX_PYTHON_DIGIT, MAX_TAG, Operands, StepEffects, is_python_digit_limit};
use crate::ids::Tid;
use crate::memory::AddressSpace;

/// Follows the consecutive single steps of a thread.
pub struct StepObserver {
    tid: Tid,
    pub registers: Registers,
    /// What has set the flags, unless that is ignored.
    compared: Option<Operands>,
    /// In CPython, a bit for each register with a unit of bytecode, which may be a counter of `spin/cpython.rs`.
    bytecode_registers: Option<u32>,
}

/// What is known of a step before it is taken.
pub struct PendingStep {
    effects: StepEffects,
    flags: FlagChange,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FlagChange {
    Kept,
    Compared(Operands),
    /// Floats only show whether they recur.
    ComparedFloats,
    /// They bound no loop.
    Ignored,
}

impl StepObserver {
    pub fn new(tid: Tid, is_cpython: bool) -> nix::Result<Self> {
        Ok(Self { tid, registers: Registers::of(tid)?, compared: None, bytecode_registers: is_cpython.then_some(0) })
    }

    /// Decodes the next instruction. Returns `None` if it must not be executed in a single step.
    pub fn before_step(&mut self, memory: &AddressSpace) -> Option<PendingStep> {
        let word = Instruction(memory.peek(self.registers.pc())?);
        (!word.raises_exception() && !word.copies_or_fills()).then(|| self.decode(word))
    }

    pub fn after_step(&mut self, step: &PendingStep, _: &AddressSpace) -> io::Result<StepEffects> {
        self.registers = Registers::of(self.tid)?;
        self.compared = match step.flags {
            FlagChange::Kept => self.compared,
            FlagChange::Compared(operands) => Some(operands),
            FlagChange::ComparedFloats => {
                let left = BuildHasherDefault::<DefaultHasher>::new().hash_one(vector_registers(self.tid)?);
                Some(Operands { left, right: 0, bits: 64 })
            }
            FlagChange::Ignored => None,
        };
        Ok(step.effects)
    }

    fn decode(&mut self, word: Instruction) -> PendingStep {
        let is_bytecode = self.follow_bytecode(word);
        let flags = match self.flag_change(word) {
            // CPython compares one of its own counters or limits here, which bound no loop of the program.
            FlagChange::Compared(it)
                if is_bytecode || self.bytecode_registers.is_some() && is_python_digit_limit(it.right) =>
            {
                FlagChange::Ignored
            }
            change => change,
        };
        let of_flags = self.compared.zip(condition(word).and_then(compared_as));
        let effects = StepEffects {
            accessed: [self.accessed_address(word), None],
            comparison: if is_bytecode { None } else { self.direct_comparison(word).or(of_flags) },
            reduction: self.reduction(word),
            reads_bytecode: is_bytecode && word.loads_halfword(),
        };
        PendingStep { effects, flags }
    }

    fn accessed_address(&self, word: Instruction) -> Option<Address> {
        if word.clears_block() {
            return Some(self.registers.or_zero(word.rd()));
        }
        let base = self.registers.or_sp(word.rn());
        Some(match word.memory()?.offset {
            MemoryOffset::Immediate(offset) => base.wrapping_add_signed(offset),
            MemoryOffset::Register { shift } => {
                base.wrapping_add(word.extend(self.registers.or_zero(word.rm())) << shift)
            }
            MemoryOffset::Literal { distance, .. } => self.registers.pc().wrapping_add_signed(distance),
        })
    }

    fn flag_change(&self, word: Instruction) -> FlagChange {
        let compared = |left, right| FlagChange::Compared(Operands { left, right, bits: word.width() });
        let (sets_flags, subtracts) = (word.is_set(29), word.is_set(30));
        if word.bits(31, 24) == 0x1e && word.is_set(21) && (word.bits(15, 10) == 0b1000 || word.bits(11, 10) == 1) {
            return FlagChange::ComparedFloats;
        }
        if sets_flags && let Some([left, right]) = self.summands(word) {
            return match (subtracts, word.rd()) {
                (true, _) => compared(left, right),
                (false, ZERO) => compared(left, right.wrapping_neg()),
                (false, _) => compared(left.wrapping_add(right), 0),
            };
        }
        if sets_flags && let Some([left, right]) = self.masked(word) {
            return compared(left & right, 0);
        }
        match word.bits(29, 21) {
            // `ccmp` and `ccmn`.
            0b1_1101_0010 if holds(word.bits(15, 12), self.registers.flags()) => {
                let right = if word.is_set(11) { word.rm() as u64 } else { self.source(word, word.rm()) };
                compared(self.source(word, word.rn()), if subtracts { right } else { right.wrapping_neg() })
            }
            // These with a false condition, and sums with a carry.
            0b1_1101_0010 | 0b1_1101_0000 => FlagChange::Ignored,
            _ if word.is_exclusive() || word.compares_index() => FlagChange::Ignored,
            _ => FlagChange::Kept,
        }
    }

    /// Returns the operands of `add` and `sub`.
    fn summands(&self, word: Instruction) -> Option<[u64; 2]> {
        let (left, right) = match (word.bits(28, 23), word.is_set(21)) {
            (0b10_0010, _) => {
                (self.registers.or_sp(word.rn()), u64::from(word.bits(21, 10)) << (12 * word.bits(22, 22)))
            }
            (0b01_0110 | 0b01_0111, false) => (self.source(word, word.rn()), self.shifted_source(word)),
            (0b01_0110, true) => {
                (self.registers.or_sp(word.rn()), word.extend(self.registers.or_zero(word.rm())) << word.bits(12, 10))
            }
            _ => return None,
        };
        Some([truncate(word, left), truncate(word, right)])
    }

    /// Returns the operands of `and`, and those of `bic` as if it were one.
    fn masked(&self, word: Instruction) -> Option<[u64; 2]> {
        let mask = match word.bits(28, 23) {
            _ if word.is_set(29) != word.is_set(30) => return None,
            0b10_0100 => word.bit_mask()?,
            0b01_0100 | 0b01_0101 if word.is_set(21) => truncate(word, !self.shifted_source(word)),
            0b01_0100 | 0b01_0101 => self.shifted_source(word),
            _ => return None,
        };
        Some([self.source(word, word.rn()), mask])
    }

    /// Returns what `cbz`, `tbz`, `whilelo` and their relatives compare.
    fn direct_comparison(&self, word: Instruction) -> Option<(Operands, ComparedAs)> {
        if word.compares_index() {
            let bits = if word.is_set(12) { 64 } else { 32 };
            let [left, right] = [word.rn(), word.rm()].map(|it| self.registers.or_zero(it) & u64::MAX >> (64 - bits));
            let kind = if word.is_set(11) { ComparedAs::Unsigned } else { ComparedAs::Signed };
            return Some((Operands { left, right, bits }, kind));
        }
        let operands = |left, bits| Operands { left, right: 0, bits };
        let value = self.registers.or_zero(word.rd());
        match tested_bit(word) {
            Some(sign @ (31 | 63)) => Some((operands(value, sign + 1), ComparedAs::Signed)),
            Some(bit) => Some((operands(value & 1 << bit, 64), ComparedAs::Equality)),
            None => (word.bits(30, 25) == 0b01_1010).then(|| (operands(value, word.width()), ComparedAs::Equality)),
        }
    }

    fn reduction(&self, word: Instruction) -> Option<[u64; 2]> {
        let of_mask =
            |[left, right]: [u64; 2]| (left.min(right) > MAX_TAG).then_some([left.wrapping_add(right), left & right]);
        let shifted = |value: u64, count: u32| {
            let is_carry = self.bytecode_registers.is_some() && count == MAX_PYTHON_DIGIT.count_ones();
            (count != word.width() - 1 && !is_carry).then_some([value, value >> count])
        };
        if let Some(bit) = tested_bit(word) {
            let is_sign = bit % 32 == 31;
            return if is_sign { None } else { of_mask([self.registers.or_zero(word.rd()), 1 << bit]) };
        }
        let (left, right) = (self.source(word, word.rn()), self.source(word, word.rm()));
        let (first_bit, last_bit) = (word.bits(21, 16), word.bits(15, 10));
        match word.bits(28, 21) {
            // `lsr`, `asr`, `ubfx` and `sbfx`.
            0b1001_1000..=0b1001_1011 if !word.is_set(29) && (1..=last_bit).contains(&first_bit) => {
                shifted(left, first_bit)
                    .map(|[input, result]| [input, result & u64::MAX >> (63 - (last_bit - first_bit))])
            }
            0b1101_0110 if word.bits(30, 29) == 0 => match word.bits(15, 10) {
                0b00_0010 | 0b00_0011 => Some([left, left.checked_div(right)?]),
                0b00_1001 | 0b00_1010 => shifted(left, right as u32 % word.width()),
                _ => None,
            },
            // A sum or a comparison whose second operand is shifted to the right.
            0b0101_1010 | 0b0101_1100 => shifted(right, word.bits(15, 10)),
            _ => self.masked(word).and_then(of_mask),
        }
    }

    /// In CPython, returns whether an instruction loads a unit of bytecode, or works with nothing else.
    fn follow_bytecode(&mut self, word: Instruction) -> bool {
        let Some(registers) = &mut self.bytecode_registers else { return false };
        let has = |number: usize| *registers >> number & 1 == 1;
        let is_move = word.0 & 0x7fe0_ffe0 == 0x2a00_03e0;
        let is_bytecode = match word.bits(28, 23) {
            _ if word.bits(30, 26) == 0b0_1101 => return has(word.rd()),
            _ if word.memory().is_some_and(|it| !it.is_store) => word.loads_halfword(),
            _ if is_move => has(word.rm()),
            // Sums, masks and shifts with a constant.
            0b10_0010 | 0b10_0100 | 0b10_0110 => has(word.rn()),
            class if class >> 3 == 0b100 || word.bits(27, 25) == 0b101 => false,
            _ => return false,
        };
        *registers = *registers & !(1 << word.rd()) | u32::from(is_bytecode && word.rd() != ZERO) << word.rd();
        is_bytecode
    }

    fn source(&self, word: Instruction, number: usize) -> u64 {
        truncate(word, self.registers.or_zero(number))
    }

    fn shifted_source(&self, word: Instruction) -> u64 {
        let (value, width) = (self.source(word, word.rm()), word.width());
        let count = word.bits(15, 10) % width;
        let shifted = match word.bits(23, 22) {
            0 => value << count,
            1 => value >> count,
            2 => ((value << (64 - width)).cast_signed() >> (64 - width + count)).cast_unsigned(),
            _ => value >> count | value << ((width - count) % width),
        };
        truncate(word, shifted)
    }
}

fn truncate(word: Instruction, value: u64) -> u64 {
    value & u64::MAX >> (64 - word.width())
}

fn tested_bit(word: Instruction) -> Option<u32> {
    (word.bits(30, 25) == 0b01_1011).then(|| word.bits(31, 31) << 5 | word.bits(23, 19))
}

/// Returns the condition of a branch, a selection or a conditional comparison.
fn condition(word: Instruction) -> Option<u32> {
    let is_of_floats = word.bits(31, 24) == 0x1e && word.is_set(21) && word.is_set(10);
    if word.bits(31, 24) == 0x54 {
        Some(word.bits(3, 0))
    } else {
        (is_of_floats || [0b1101_0010, 0b1101_0100].contains(&word.bits(28, 21))).then(|| word.bits(15, 12))
    }
}

/// Conditions come in opposite pairs. A test for an overflow bounds no loop.
fn compared_as(condition: u32) -> Option<ComparedAs> {
    match condition / 2 {
        0 => Some(ComparedAs::Equality),
        1 | 4 => Some(ComparedAs::Unsigned),
        2 | 5 | 6 => Some(ComparedAs::Signed),
        _ => None,
    }
}

fn holds(condition: u32, flags: u32) -> bool {
    let [negative, zero, carry, overflow] = [3, 2, 1, 0].map(|bit| flags >> bit & 1 == 1);
    let tests = [zero, carry, negative, overflow, carry && !zero, negative == overflow, negative == overflow && !zero];
    tests.get(condition as usize / 2).is_none_or(|is_true| *is_true != (condition % 2 == 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns an observer of a thread in which x1 is 0x1234 and x2 is 16.
    fn observer(is_cpython: bool) -> StepObserver {
        let registers = Registers::zeroed().with_args([0, 0x1234, 16, 0, 0, 0]);
        StepObserver { tid: Tid::from_raw(0), registers, compared: None, bytecode_registers: is_cpython.then_some(0) }
    }

    #[test]
    fn comparisons_have_their_operands() {
        let compared = |left, right, bits| FlagChange::Compared(Operands { left, right, bits });
        let cases = [
            (0xf100_143f, compared(0x1234, 5, 64)),        // cmp x1, #5
            (0x6b02_103f, compared(0x1234, 256, 32)),      // cmp w1, w2, lsl #4
            (0xeb22_043f, compared(0x1234, 32, 64)),       // cmp x1, w2, uxtb #1
            (0xb100_043f, compared(0x1234, u64::MAX, 64)), // cmn x1, #1
            (0xab02_0020, compared(0x1244, 0, 64)),        // adds x0, x1, x2
            (0x721c_0c3f, compared(0x30, 0, 32)),          // tst w1, #0xf0
            (0xea22_003f, compared(0x1224, 0, 64)),        // bics xzr, x1, x2
            (0xfa43_1820, compared(0x1234, 3, 64)),        // ccmp x1, #3, #0, ne
            (0xfa42_0020, FlagChange::Ignored),            // ccmp x1, x2, #0, eq
            (0x1e61_2000, FlagChange::ComparedFloats),     // fcmp d0, d1
            (0x1e61_2800, FlagChange::Kept),               // fadd d0, d0, d1
            (0xcb02_0020, FlagChange::Kept),               // sub x0, x1, x2
            (0xaa02_0020, FlagChange::Kept),               // orr x0, x1, x2
        ];
        for (word, expected) in cases {
            assert_eq!(observer(false).decode(Instruction(word)).flags, expected, "{word:#x}");
        }
    }

    #[test]
    fn a_loop_with_scalable_vectors_has_its_bound() {
        let cases = [
            (0x25a2_0c20, 32, ComparedAs::Unsigned), // whilelo p0.s, w1, w2
            (0x2522_1420, 64, ComparedAs::Signed),   // whilelt p0.b, x1, x2
        ];
        for (word, bits, kind) in cases {
            let step = observer(false).decode(Instruction(word));
            assert_eq!(step.effects.comparison, Some((Operands { left: 0x1234, right: 16, bits }, kind)));
            assert_eq!(step.flags, FlagChange::Ignored);
        }
    }

    #[test]
    fn masks_shifts_and_divisions_are_reductions() {
        let cases = [
            (0xd348_fc20, Some([0x1234, 0x12])),   // lsr x0, x1, #8
            (0xd344_1c20, Some([0x1234, 3])),      // ubfx x0, x1, #4, #4
            (0x1ac2_2820, Some([0x1234, 0])),      // asr w0, w1, w2
            (0xeb41_33ff, Some([0x1234, 1])),      // cmp xzr, x1, lsr #12
            (0x9ac2_0820, Some([0x1234, 0x123])),  // udiv x0, x1, x2
            (0x9278_0c20, Some([0x2134, 0x200])),  // and x0, x1, #0xf00
            (0x3660_0001, Some([0x2234, 0x1000])), // tbz x1, #12, .
            (0x9240_0820, None),                   // and x0, x1, #7
            (0x937f_fc20, None),                   // asr x0, x1, #63
            (0xd378_dc20, None),                   // lsl x0, x1, #8
            (0x9340_7c20, None),                   // sxtw x0, w1
        ];
        for (word, expected) in cases {
            assert_eq!(observer(false).decode(Instruction(word)).effects.reduction, expected, "{word:#x}");
        }
    }

    #[test]
    fn cpython_s_tests_of_its_bytecode_are_ignored() {
        let code = [
            0x7940_0023, // ldrh w3, [x1]
            0x5304_7c64, // lsr w4, w3, #4
            0x3400_0004, // cbz w4, .
            0xb940_0024, // ldr w4, [x1]
            0x3400_0004, // cbz w4, .
        ];
        let is_compared = |is_cpython| {
            let mut observer = observer(is_cpython);
            code.map(|word| observer.decode(Instruction(word)).effects.comparison.is_some())
        };
        assert_eq!(is_compared(false), [false, false, true, false, true]);
        assert_eq!(is_compared(true), [false, false, false, false, true]);
    }
}
