//! Runs a thread in single steps, and decodes which memory each instruction uses, and which values it compares.
//!
//! This is the only part of `spin/` that knows instructions. It never executes a syscall or a breakpoint.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::ops::Range;

use iced_x86::{Decoder, DecoderOptions, Instruction, Mnemonic, OpKind, Register, RflagsBits};
use splitbrain_sys::ptrace::vector_registers;

use crate::abi::Address;
use crate::ids::Tid;
use crate::memory::AddressSpace;
use crate::registers::Registers;
use crate::spin::probe::ProbeEnd;
use crate::spin::state::LoopRuntime;
use crate::spin::waiting::{CodePosition, ExecutedInstruction, Margin};
use crate::state::Supervisor;
use crate::tracing::{Signal, TraceEvent, Until, WaitStatus};

const MAX_INSTRUCTION_BYTES: usize = 15;
/// Only a test for an overflow reads none of these, and that bounds no loop.
const ORDER_FLAGS: u32 = RflagsBits::CF | RflagsBits::ZF | RflagsBits::SF;
/// CPython compares each sum with this or more, to see whether it needs another digit.
const MAX_PYTHON_DIGIT: u64 = (1 << 30) - 1;

/// A stopped thread that is being stepped.
pub struct Stepper {
    tid: Tid,
    registers: Registers,
    /// The address of a debug register whose hits are counted. The steps end before it.
    site: Option<Address>,
    code: BTreeMap<Address, Instruction>,
    /// What has set the flags, unless that is ignored.
    compared: Option<Operands>,
    /// The code whose instructions all look alike.
    ignored: Range<Address>,
    /// In CPython, the registers with a unit of bytecode, which may be a counter of `cpython.rs`.
    bytecode_registers: Option<BTreeSet<Register>>,
}

#[derive(Clone, Copy)]
struct Operands {
    left: u64,
    right: u64,
    bits: u32,
}

impl Stepper {
    pub fn new(tid: Tid, site: Option<Address>, runtime: LoopRuntime) -> nix::Result<Self> {
        let (registers, bytecode_registers) =
            (Registers::of(tid)?, (runtime == LoopRuntime::Cpython).then(BTreeSet::new));
        let ignored = if let LoopRuntime::Go { select } = runtime { select } else { 0..0 };
        Ok(Self { tid, registers, site, code: BTreeMap::new(), compared: None, ignored, bytecode_registers })
    }

    pub fn next_address(&self) -> Address {
        self.registers.0.rip
    }

    /// Executes one instruction.
    pub fn step(&mut self, supervisor: &mut Supervisor) -> Result<ExecutedInstruction, ProbeEnd> {
        let memory = &supervisor.tasks.process_of(self.tid).memory;
        let position = CodePosition { address: self.next_address(), stack: self.registers.0.rsp };
        let instruction = *self.code.entry(position.address).or_insert_with(|| {
            let code = memory.peek_bytes(position.address, MAX_INSTRUCTION_BYTES);
            Decoder::with_ip(64, &code, position.address, DecoderOptions::NONE).decode()
        });
        if self.site == Some(position.address) || !can_step(&instruction) {
            return Err(ProbeEnd::NoCycle);
        }
        let accessed = self.accessed_addresses(&instruction);
        let margin = self.compared.and_then(|operands| operands.margin(instruction.rflags_read()));
        let inputs = self.compared_inputs(&instruction, memory, accessed[0]);
        let reduction = self.reduction(&instruction, memory, accessed[0]);
        supervisor.execute_instruction(self.tid)?;
        self.registers = Registers::of(self.tid)?;
        let is_bookkeeping = self.follow_bookkeeping(&instruction);
        if instruction.rflags_modified() & ORDER_FLAGS != 0 {
            let memory = &supervisor.tasks.process_of(self.tid).memory;
            self.compared = match inputs {
                _ if is_bookkeeping => None,
                Some(inputs) => Some(inputs),
                None => Some(self.result(&instruction, memory, accessed[0])?),
            };
        }
        if self.ignored.contains(&position.address) {
            return Ok(ExecutedInstruction::default());
        }
        let reads_bytecode = is_bookkeeping && instruction.mnemonic() == Mnemonic::Movzx;
        Ok(ExecutedInstruction {
            position,
            accessed,
            margin,
            reduction,
            bytecode: if reads_bytecode { accessed[0] } else { None },
        })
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

    /// Returns the input and the result of a mask, a shift or a division. Tests of tags, signs and carries are left out.
    fn reduction(&self, instruction: &Instruction, memory: &AddressSpace, at: Option<Address>) -> Option<[u64; 2]> {
        const MAX_TAG: u64 = 7;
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
    fn result(
        &self,
        instruction: &Instruction,
        memory: &AddressSpace,
        at: Option<Address>,
    ) -> Result<Operands, ProbeEnd> {
        if let Some(left) = self.operand(instruction, 0, memory, at) {
            return Ok(Operands { left, right: 0, bits: operand_bits(instruction) });
        }
        let inputs = (vector_registers(self.tid.as_pid())?, self.operand(instruction, 1, memory, at));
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
        let is_digit_limit = immediate.is_some_and(|it| (MAX_PYTHON_DIGIT..=2 * MAX_PYTHON_DIGIT + 1).contains(&it));
        is_bytecode || is_digit_limit && instruction.mnemonic() == Mnemonic::Cmp
    }
}

impl Operands {
    /// Returns their difference, as an instruction sees it that reads these flags.
    fn margin(self, flags: u32) -> Option<Margin> {
        let unused = u64::BITS - self.bits;
        let unsigned = |value: u64| i128::from(value << unused >> unused);
        let signed = |value: u64| i128::from((value << unused).cast_signed() >> unused);
        let (difference, modulus) = match flags & ORDER_FLAGS {
            0 => return None,
            RflagsBits::ZF => (signed(self.left.wrapping_sub(self.right)), Some(1 << self.bits)),
            flags if flags & RflagsBits::CF != 0 => (unsigned(self.left) - unsigned(self.right), None),
            _ => (signed(self.left) - signed(self.right), None),
        };
        Some(Margin { difference, modulus })
    }
}

impl Supervisor {
    /// Takes one step. Real time has no effect on the result.
    pub(super) fn execute_instruction(&mut self, tid: Tid) -> Result<(), ProbeEnd> {
        loop {
            match self.await_event(tid, Until::Instruction.into(), None)? {
                TraceEvent::Stop(WaitStatus::Stopped(_, Signal::SIGTRAP)) => return Ok(()),
                // It was sent just before the thread's last stop.
                TraceEvent::Interrupt => {}
                event @ TraceEvent::Stop(_) => return Err(ProbeEnd::Event(event)),
            }
        }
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
        let operands = Operands { left: 0xabc_0000_0001, right: 0xffff_fffe, bits: 32 };
        let margin = |flags| operands.margin(flags).map(|it| (it.difference, it.modulus));
        assert_eq!(margin(RflagsBits::CF), Some((-0xffff_fffd, None)));
        assert_eq!(margin(RflagsBits::SF | RflagsBits::OF), Some((3, None)));
        assert_eq!(margin(RflagsBits::ZF), Some((3, Some(1 << 32))));
        assert_eq!(margin(RflagsBits::OF), None);
    }
}
