//! Decodes the code of a function, without running it.

use std::collections::BTreeSet;

use crate::arch::arm64::encoding::{Branch, INSTRUCTION_BYTES, Instruction, MemoryOffset, decode_all, end_of_atomic};
use crate::arch::arm64::registers::{FRAME_POINTER, SP};
use crate::arch::types::{BranchTarget, FunctionInstruction, InstructionKind};

/// The longest entry of a procedure linkage table.
pub const PLT_ENTRY_BYTES: u64 = 16;
/// Go's linker pads functions with zeros.
pub const GO_PADDING: u8 = 0;
/// The beginnings of the names of functions that consist of one atomic operation. GCC and Rust call these, so that
/// programs can use the instructions of Armv8.1 where the CPU has them.
pub const ATOMIC_HELPERS: &[&str] =
    &["__aarch64_cas", "__aarch64_swp", "__aarch64_ldadd", "__aarch64_ldclr", "__aarch64_ldeor", "__aarch64_ldset"];

/// Decodes a function. Leaves out constants, and what no jump leads to.
pub fn instructions_in(code: &[u8], start: u64) -> Vec<FunctionInstruction> {
    let words: Vec<_> = decode_all(code).collect();
    let (mut targets, mut constants) = (BTreeSet::new(), BTreeSet::new());
    let addresses = || (start..).step_by(INSTRUCTION_BYTES as usize).take(words.len());
    for (address, word) in addresses().zip(&words) {
        if let Some(Branch::Jump(distance) | Branch::Conditional(distance)) = word.branch() {
            targets.insert(address.wrapping_add_signed(distance));
        } else if let Some(MemoryOffset::Literal { distance, bytes }) = word.memory().map(|it| it.offset) {
            constants.extend((0..bytes).map(|offset| address.wrapping_add_signed(distance).wrapping_add(offset)));
        }
    }
    let (mut instructions, mut is_reached, mut has_jump_table, mut atomic_end) = (Vec::new(), true, false, None);
    for (index, address) in addresses().enumerate() {
        let word = words[index];
        let is_code = (is_reached || has_jump_table || targets.contains(&address)) && !constants.contains(&address);
        is_reached = is_code && !ends_block(word);
        if is_code {
            // The targets of a `switch` are unknown, and only compilers write one.
            has_jump_table |= word.branch() == Some(Branch::JumpToRegister);
            instructions.push(describe(word, address, Some(index) <= atomic_end));
            atomic_end = end_of_atomic(&words[index..]).map(|length| index + length).or(atomic_end);
        }
    }
    instructions
}

/// Returns the slot through which an entry of a procedure linkage table jumps: `adrp x16, PAGE; ldr x17, [x16, OFFSET]`.
pub fn slot_of_plt_entry(code: &[u8], address: u64) -> Option<u64> {
    const BTI_C: Instruction = Instruction(0xd503_245f);
    let mut words = (address..).step_by(INSTRUCTION_BYTES as usize).zip(decode_all(code)).filter(|it| it.1 != BTI_C);
    let ((address, first), (_, load)) = (words.next()?, words.next()?);
    let MemoryOffset::Immediate(offset) = load.memory()?.offset else { return None };
    if [first.rd(), load.rn(), load.rd()] != [16, 16, 17] {
        return None;
    }
    first.loaded_page(address)?.checked_add_signed(offset)
}

/// Returns whether a function of Go is likely to follow this code.
pub fn ends_go_function(code: &[u8]) -> bool {
    code.last_chunk().is_some_and(|word| *word == [GO_PADDING; 4] || ends_block(Instruction(u32::from_le_bytes(*word))))
}

/// Returns the length of the instruction with which some code ends.
pub fn length_of_last_instruction(code: &[u8]) -> Option<usize> {
    code.last_chunk::<4>().map(|word| word.len())
}

fn ends_block(word: Instruction) -> bool {
    let is_syscall = word.0 & 0xffe0_001f == 0xd400_0001;
    word.raises_exception() && !is_syscall
        || matches!(word.branch(), Some(Branch::Jump(_) | Branch::JumpToRegister | Branch::Return))
}

fn describe(word: Instruction, address: u64, is_amid_atomic: bool) -> FunctionInstruction {
    let kind = match (word.memory(), word.branch()) {
        (Some(memory), _) if memory.is_atomic => InstructionKind::Atomic,
        (Some(memory), _) if memory.is_store && ![SP, FRAME_POINTER].contains(&word.rn()) => InstructionKind::Store,
        (_, Some(Branch::Call(_) | Branch::CallOfRegister)) => InstructionKind::Call,
        _ => InstructionKind::Other,
    };
    let target = match word.branch() {
        Some(Branch::Call(distance) | Branch::Jump(distance)) => {
            Some(BranchTarget::Code(address.wrapping_add_signed(distance)))
        }
        _ => None,
    };
    let can_have_breakpoint =
        !is_amid_atomic && !word.is_store_exclusive() && !word.raises_exception() && !word.reads_system_register();
    // All lengths are equal. These bits tell the class of an instruction, and belong to no address.
    FunctionInstruction { address, shape: word.bits(28, 26).into(), kind, target, can_have_breakpoint }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::abi::encode_all;

    #[test]
    fn constants_are_left_out_and_an_atomic_sequence_has_one_breakpoint() {
        use InstructionKind::{Atomic, Call, Other, Store};
        let code: &[u32] = &[
            0xc85f_7c01, // ldxr x1, [x0]
            0x9100_0421, // add x1, x1, #1
            0xc802_7c01, // stxr w2, x1, [x0]
            0x35ff_ffa2, // cbnz w2, .-12
            0xf900_0001, // str x1, [x0]
            0xf900_03e1, // str x1, [sp]
            0xd63f_0060, // blr x3
            0x1800_0044, // ldr w4, .+8
            0xd61f_00a0, // br x5
            0xf900_0001, // .word 0xf9000001
        ];
        let found: Vec<_> =
            instructions_in(&encode_all(code), 0).iter().map(|it| (it.kind, it.can_have_breakpoint)).collect();
        let sequence = [(Atomic, true), (Other, false), (Atomic, false), (Other, true)];
        assert_eq!(found, [&sequence[..], &[Store, Other, Call, Other, Other].map(|kind| (kind, true))].concat());
    }

    #[test]
    fn an_entry_of_the_procedure_linkage_table_names_its_slot() {
        // adrp x16, +0x21000; ldr x17, [x16, #24]
        let entry = [0xb000_0110_u32, 0xf940_0e11];
        assert_eq!(slot_of_plt_entry(&encode_all(&entry), 0x1234), Some(0x2_2018));
        assert_eq!(slot_of_plt_entry(&encode_all(&[entry[1], entry[0]]), 0x1234), None);
    }
}
