//! Decodes which memory each single step uses, and which values it compares.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::io;

use iced_x86::{Decoder, DecoderOptions, Instruction, Mnemonic, OpKind, Register, RflagsBits};

use crate::abi::Address;
use crate::arch::types::{ComparedAs, MAX_PYTHON_DIGIT, MAX_TAG, Operands, StepEffects, is_python_digit_limit};
use crate::arch::x86_64::registers::{Registers, vector_registers};
use crate::ids::Tid;
use crate::memory::AddressSpace;

const MAX_INSTRUCTION_BYTES: usize = 15;
/// Only a test for an overflow reads none of these, and that bounds no loop.
const ORDER_FLAGS: u32 = RflagsBits::CF | RflagsBits::ZF | RflagsBits::SF;

/// Follows the consecutive single steps of a thread.
pub struct StepObserver {
    tid: Tid,
    pub registers: Registers,
    code: BTreeMap<Address, Instruction>,
    /// What has set the flags, unless that is ignored.
    compared: Option<Operands>,
    /// In CPython, the registers with a unit of bytecode, which may be a counter of `spin/cpython.rs`.
    bytecode_registers: Option<BTreeSet<Register>>,
}

/// What is known of a step before it is taken.
pub struct PendingStep {
    instruction: Instruction,
    effects: StepEffects,
    inputs: Option<Operands>,
}

impl StepObserver {
    pub fn new(tid: Tid, is_cpython: bool) -> nix::Result<Self> {
        let (registers, bytecode_registers) = (Registers::of(tid)?, is_cpython.then(BTreeSet::new));
        Ok(Self { tid, registers, code: BTreeMap::new(), compared: None, bytecode_registers })
    }

    /// Decodes the next instruction. Returns `None` if it must not be executed in a single step.
    pub fn before_step(&mut self, memory: &AddressSpace) -> Option<PendingStep> {
        let address = self.registers.pc();
        let instruction = *self.code.entry(address).or_insert_with(|| {
            let code = memory.peek_bytes(address, MAX_INSTRUCTION_BYTES);
            Decoder::with_ip(64, &code, address, DecoderOptions::NONE).decode()
        });
        if !can_step(&instruction) {
            return None;
        }
        let accessed = self.accessed_addresses(&instruction);
        let comparison = self.compared.zip(compared_as(instruction.rflags_read()));
        let reduction = self.reduction(&instruction, memory, accessed[0]);
        let effects = StepEffects { accessed, comparison, reduction, reads_bytecode: false };
        Some(PendingStep { instruction, effects, inputs: self.compared_inputs(&instruction, memory, accessed[0]) })
    }

    pub fn after_step(&mut self, step: &PendingStep, memory: &AddressSpace) -> io::Result<StepEffects> {
        let PendingStep { instruction, effects, inputs } = step;
        self.registers = Registers::of(self.tid)?;
        let is_bookkeeping = self.follow_bookkeeping(instruction);
        if instruction.rflags_modified() & ORDER_FLAGS != 0 {
            self.compared = match *inputs {
                _ if is_bookkeeping => None,
                Some(inputs) => Some(inputs),
                None => Some(self.result(instruction, memory, effects.accessed[0])?),
            };
        }
        Ok(StepEffects { reads_bytecode: is_bookkeeping && instruction.mnemonic() == Mnemonic::Movzx, ..*effects })
    }

    fn accessed_addresses(&self, instruction: &Instruction) -> [Option<Address>; 2] {
        if [Mnemonic::Lea, Mnemonic::Nop].contains(&instruction.mnemonic()) {
            return [None; 2];
        }
        let mut addresses = (0..instruction.op_count())
            .filter(|operand| is_memory(instruction.op_kind(*operand)))
            .filter_map(|operand| instruction.virtual_address(operand, 0, |register, _, _| self.value_of(register)));
        [addresses.next(), addresses.next()]
    }

    /// Returns the operands of an instruction whose result does not tell them.
    fn compared_inputs(
        &self,
        instruction: &Instruction,
        memory: &AddressSpace,
        at: Option<Address>,
    ) -> Option<Operands> {
        let operand = |index| self.operand(instruction, index, memory, at);
        let (left, right) = match instruction.mnemonic() {
            Mnemonic::Cmp | Mnemonic::Sub => (operand(0)?, operand(1)?),
            Mnemonic::Test => (operand(0)? & operand(1)?, 0),
            _ => return None,
        };
        Some(Operands { left, right, bits: operand_bits(instruction) })
    }

    fn reduction(&self, instruction: &Instruction, memory: &AddressSpace, at: Option<Address>) -> Option<[u64; 2]> {
        let (bits, rax) = (operand_bits(instruction), self.registers.0.rax);
        let operand = |index| Some(self.operand(instruction, index, memory, at)? & u64::MAX >> (u64::BITS - bits));
        let shifted = |value: u64, count: u64| {
            let count = count as u32 % bits.max(u32::BITS);
            let is_carry = self.bytecode_registers.is_some() && count == MAX_PYTHON_DIGIT.count_ones();
            (count != bits - 1 && !is_carry).then_some([value, value >> count])
        };
        match instruction.mnemonic() {
            Mnemonic::And | Mnemonic::Test => {
                let (left, right) = (operand(0)?, operand(1)?);
                (left.min(right) > MAX_TAG).then_some([left.wrapping_add(right), left & right])
            }
            Mnemonic::Shr | Mnemonic::Sar | Mnemonic::Bt => shifted(operand(0)?, operand(1)?),
            Mnemonic::Shrx | Mnemonic::Sarx => shifted(operand(1)?, operand(2)?),
            Mnemonic::Div | Mnemonic::Idiv => Some([rax, rax.checked_div(operand(0)?)?]),
            _ => None,
        }
    }

    /// Other instructions compare their result with zero. Floats and vectors only show whether they recur.
    fn result(&self, instruction: &Instruction, memory: &AddressSpace, at: Option<Address>) -> io::Result<Operands> {
        if let Some(left) = self.operand(instruction, 0, memory, at) {
            return Ok(Operands { left, right: 0, bits: operand_bits(instruction) });
        }
        let inputs = (vector_registers(self.tid)?, self.operand(instruction, 1, memory, at));
        Ok(Operands { left: BuildHasherDefault::<DefaultHasher>::new().hash_one(inputs), right: 0, bits: 64 })
    }

    fn operand(
        &self,
        instruction: &Instruction,
        index: u32,
        memory: &AddressSpace,
        at: Option<Address>,
    ) -> Option<u64> {
        match instruction.op_kind(index) {
            OpKind::Register => self.value_of(instruction.op_register(index)),
            kind if is_memory(kind) => {
                let bytes = memory.peek_bytes(at?, instruction.memory_size().size().min(size_of::<u64>()));
                Some(bytes.iter().rev().fold(0, |value, byte| value << 8 | u64::from(*byte)))
            }
            _ => instruction.try_immediate(index).ok(),
        }
    }

    /// Returns a general-purpose register with the bits above it, or the base of a segment.
    fn value_of(&self, register: Register) -> Option<u64> {
        let it = &self.registers.0;
        let numbered = [
            it.rax, it.rcx, it.rdx, it.rbx, it.rsp, it.rbp, it.rsi, it.rdi, it.r8, it.r9, it.r10, it.r11, it.r12,
            it.r13, it.r14, it.r15,
        ];
        match register {
            Register::FS => Some(it.fs_base),
            Register::GS => Some(it.gs_base),
            Register::CS | Register::DS | Register::ES | Register::SS => Some(0),
            Register::AH | Register::BH | Register::CH | Register::DH => {
                Some(numbered[register.full_register().number()] >> 8)
            }
            _ => register.is_gpr().then(|| numbered[register.full_register().number()]),
        }
    }

    /// Returns whether CPython compares one of its own counters or limits here, which bound no loop of the program.
    fn follow_bookkeeping(&mut self, instruction: &Instruction) -> bool {
        let Some(registers) = &mut self.bytecode_registers else { return false };
        let [target, source] = [0, 1].map(|index| instruction.op_register(index).full_register());
        let immediate = instruction.try_immediate(1).ok();
        let is_bytecode = match instruction.mnemonic() {
            _ if instruction.op_kinds().any(is_memory) => instruction.memory_size().size() == size_of::<u16>(),
            Mnemonic::Mov | Mnemonic::Movzx => registers.contains(&source),
            _ => registers.contains(&target) && (immediate.is_some() || source == target),
        };
        if is_bytecode && target.is_gpr() {
            registers.insert(target);
        } else {
            registers.remove(&target);
        }
        let is_digit_limit = immediate.is_some_and(is_python_digit_limit);
        is_bytecode || is_digit_limit && instruction.mnemonic() == Mnemonic::Cmp
    }
}

/// Returns how an instruction that reads these flags sees a comparison.
fn compared_as(flags: u32) -> Option<ComparedAs> {
    match flags & ORDER_FLAGS {
        0 => None,
        RflagsBits::ZF => Some(ComparedAs::Equality),
        flags if flags & RflagsBits::CF != 0 => Some(ComparedAs::Unsigned),
        _ => Some(ComparedAs::Signed),
    }
}

/// Rejects what stops the thread, shows the trap flag, branches without flags, or uses many addresses.
fn can_step(instruction: &Instruction) -> bool {
    use Mnemonic::{INVALID, Int, Int3, Jecxz, Jrcxz, Loop, Popfq, Pushfq, Syscall};
    ![INVALID, Int, Int3, Syscall, Pushfq, Popfq, Loop, Jecxz, Jrcxz].contains(&instruction.mnemonic())
        && !instruction.is_vsib()
}

fn is_memory(kind: OpKind) -> bool {
    matches!(kind, OpKind::Memory | OpKind::MemorySegRSI | OpKind::MemorySegRDI | OpKind::MemoryESRDI)
}

fn operand_bits(instruction: &Instruction) -> u32 {
    let bytes = match instruction.op0_kind() {
        OpKind::Register => instruction.op0_register().size(),
        _ => instruction.memory_size().size(),
    };
    (8 * bytes as u32).clamp(8, u64::BITS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flags_that_are_read_decide_whether_operands_are_signed_or_wrap() {
        let flags = [RflagsBits::CF | RflagsBits::ZF, RflagsBits::SF | RflagsBits::OF, RflagsBits::ZF, RflagsBits::OF];
        let expected = [Some(ComparedAs::Unsigned), Some(ComparedAs::Signed), Some(ComparedAs::Equality), None];
        assert_eq!(flags.map(compared_as), expected);
    }
}
