//! Decodes the code of a function, without running it.

use std::collections::BTreeSet;

use iced_x86::{Decoder, DecoderOptions, Instruction, Mnemonic, OpKind, Register};

use crate::arch::types::{BranchTarget, FunctionInstruction, InstructionKind};

/// The longest entry of a procedure linkage table.
pub const PLT_ENTRY_BYTES: u64 = 16;
/// Go's linker pads functions with `int3`.
pub const GO_PADDING: u8 = 0xcc;
/// The beginnings of the names of functions that consist of one atomic operation.
pub const ATOMIC_HELPERS: &[&str] = &[];

/// Decodes a function. Leaves out what no jump leads to, because assembly can have data after a `ret`.
pub fn instructions_in(code: &[u8], start: u64) -> Vec<FunctionInstruction> {
    use Mnemonic::{Int3, Jmp, Ret, Ud2};
    let decoder = Decoder::with_ip(64, code, start, DecoderOptions::NONE);
    let mut instructions: Vec<_> = decoder.into_iter().take_while(|it| !it.is_invalid()).collect();
    let targets: BTreeSet<_> = instructions.iter().map(Instruction::near_branch_target).collect();
    let (mut is_reached, mut has_jump_table) = (true, false);
    instructions.retain(|it| {
        let is_code = is_reached || has_jump_table || targets.contains(&it.ip());
        is_reached = is_code && !matches!(it.mnemonic(), Ret | Jmp | Ud2 | Int3);
        // The targets of a `switch` are unknown, and only compilers write one.
        has_jump_table |= is_code && it.mnemonic() == Jmp && it.op0_kind() != OpKind::NearBranch64;
        is_code
    });
    instructions.iter().map(describe).collect()
}

/// Returns the slot through which an entry of a procedure linkage table jumps.
pub fn slot_of_plt_entry(code: &[u8], address: u64) -> Option<u64> {
    let mut instructions = Decoder::with_ip(64, code, address, DecoderOptions::NONE).into_iter();
    let first = instructions.find(|it| it.mnemonic() != Mnemonic::Endbr64)?;
    (first.mnemonic() == Mnemonic::Jmp && first.is_ip_rel_memory_operand()).then(|| first.ip_rel_memory_address())
}

/// Returns whether a function of Go is likely to follow this code.
pub fn ends_go_function(code: &[u8]) -> bool {
    code.last() == Some(&GO_PADDING)
}

/// Returns the length of the instruction with which some code ends. The code may begin in the middle of another one.
///
/// Instructions cannot be decoded backwards. But decoders that start at different offsets soon agree, so they vote.
pub fn length_of_last_instruction(code: &[u8]) -> Option<usize> {
    const VOTERS: usize = 32;
    let mut votes = Vec::new();
    for start in 0..code.len().min(VOTERS) {
        if let Some(last) = Decoder::new(64, &code[start..], DecoderOptions::NONE).into_iter().last()
            && !last.is_invalid()
        {
            votes.push(last.len());
        }
    }
    votes.iter().copied().max_by_key(|length| votes.iter().filter(|vote| *vote == length).count())
}

fn describe(instruction: &Instruction) -> FunctionInstruction {
    let kind = match instruction.mnemonic() {
        _ if is_atomic(instruction) => InstructionKind::Atomic,
        _ if is_store(instruction) => InstructionKind::Store,
        Mnemonic::Call => InstructionKind::Call,
        _ => InstructionKind::Other,
    };
    let target = match instruction.op0_kind() {
        _ if !matches!(instruction.mnemonic(), Mnemonic::Call | Mnemonic::Jmp) => None,
        OpKind::NearBranch64 => Some(BranchTarget::Code(instruction.near_branch64())),
        _ => instruction.is_ip_rel_memory_operand().then(|| BranchTarget::Slot(instruction.ip_rel_memory_address())),
    };
    // The lengths determine what an offset means.
    let (address, shape) = (instruction.ip(), instruction.len() as u64);
    FunctionInstruction { address, shape, kind, target, can_have_breakpoint: can_be_stepped_over(instruction) }
}

/// A single step over these would enter the kernel, show the trap flag, or execute only a part.
fn can_be_stepped_over(instruction: &Instruction) -> bool {
    use Mnemonic::{Cpuid, Int3, Pushfq, Rdtsc, Rdtscp, Syscall};
    let repeats = instruction.has_rep_prefix() || instruction.has_repne_prefix();
    !repeats && !matches!(instruction.mnemonic(), Syscall | Int3 | Pushfq | Cpuid | Rdtsc | Rdtscp)
}

fn is_atomic(instruction: &Instruction) -> bool {
    instruction.has_lock_prefix() || instruction.mnemonic() == Mnemonic::Xchg && has_shared_target(instruction)
}

fn is_store(instruction: &Instruction) -> bool {
    use Mnemonic::{Add, And, Dec, Inc, Mov, Movaps, Movdqa, Movdqu, Movq, Movsd, Movups, Or, Sub};
    let writes = matches!(
        instruction.mnemonic(),
        Mov | Movaps | Movups | Movdqa | Movdqu | Movq | Movsd | Add | Sub | Inc | Dec | And | Or
    );
    writes && has_shared_target(instruction)
}

/// Returns whether the first operand is memory that is not obviously the thread's own.
fn has_shared_target(instruction: &Instruction) -> bool {
    instruction.op0_kind() == OpKind::Memory
        && !matches!(instruction.memory_base(), Register::RSP | Register::RBP)
        && instruction.segment_prefix() != Register::FS
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arch::SYSCALL;

    #[test]
    fn bytes_after_a_return_are_code_only_if_a_jump_leads_there() {
        // jz +3; ret; two bytes of data that read as `mov [rax], ecx`; mov [rax], ecx; ret
        let code = [0x74, 0x03, 0xc3, 0x89, 0x08, 0x89, 0x08, 0xc3];
        let addresses: Vec<_> = instructions_in(&code, 100).iter().map(|it| it.address).collect();
        assert_eq!(addresses, [100, 102, 105, 107]);
    }

    #[test]
    fn only_stores_outside_the_stack_count() {
        use InstructionKind::{Atomic, Call, Other, Store};
        let cases: [(&[u8], _); 8] = [
            (&[0xf0, 0x0f, 0xb1, 0x0a], Atomic), // lock cmpxchg [rdx], ecx
            (&[0x87, 0x08], Atomic),             // xchg [rax], ecx
            (&[0x87, 0xc8], Other),              // xchg eax, ecx
            (&[0x89, 0x08], Store),              // mov [rax], ecx
            (&[0x89, 0x0c, 0x24], Other),        // mov [rsp], ecx
            (&[0x8b, 0x08], Other),              // mov ecx, [rax]
            (&[0x39, 0x08], Other),              // cmp [rax], ecx
            (&[0xff, 0xd0], Call),               // call rax
        ];
        for (code, expected) in cases {
            assert_eq!(instructions_in(code, 0)[0].kind, expected, "{code:x?}");
        }
    }

    #[test]
    fn the_last_instruction_is_found_wherever_the_code_begins() {
        // The bytes of `syscall` are also the end of the second instruction.
        let instructions: [&[u8]; 4] = [&[0x48, 0x89, 0x07], &[0xb8, 0, 0, 0x0f, 0x05], &SYSCALL, &[0x55]];
        for count in 40..44 {
            let code = instructions.repeat(11)[..=count].concat();
            for start in 0..11 {
                assert_eq!(length_of_last_instruction(&code[start..]), Some(instructions[count % 4].len()));
            }
        }
    }
}
