//! The registers of a stopped thread, and the syscall convention.
//!
//! `svc` finds the number in x8 and the arguments in x0 to x5. The result replaces x0.

use std::io;

use nix::libc;
use nix::sys::ptrace::getsiginfo;
use splitbrain_sys::ptrace::{read_register_set, write_register_set};

use crate::abi::{Address, Plain};
use crate::arch::types::FrameRegisters;
use crate::ids::Tid;
use crate::memory::AddressSpace;

/// The bytes below the stack pointer that a function may use.
pub const RED_ZONE: u64 = 0;
/// `svc #0`.
pub const SYSCALL: [u8; 4] = 0xd400_0001_u32.to_le_bytes();

// Indices in `struct user_pt_regs`, which begins with x0 to x30.
pub(super) const FRAME_POINTER: usize = 29;
pub(super) const LINK: usize = 30;
pub(super) const SP: usize = 31;
pub(super) const PC: usize = 32;
const PSTATE: usize = 33;
const NUMBER: usize = 8;
/// At the stops of `PTRACE_SYSCALL`, the kernel shows 0 for an entry or 1 for an exit in place of this register.
const DIRECTION: usize = 7;
/// The register set with the number of the syscall that the kernel is about to execute.
const NT_ARM_SYSTEM_CALL: i32 = 0x404;
/// The size of `struct user_fpsimd_state`: 32 vectors, two status words and padding.
const FLOAT_BYTES: usize = 528;

pub(super) type UserRegisters = [u64; 34];

/// The general-purpose registers that a loop can change. The program counter is first, then the stack pointer.
pub type GeneralRegisters = [u64; 34];

/// The general-purpose registers of a thread.
#[derive(Clone, Copy, Debug)]
pub struct Registers {
    words: UserRegisters,
    number: i32,
    /// Whether x7 may be only the direction of a stop, and so must not be stored.
    may_lack_x7: bool,
    /// The kernel does not show it after the syscall. Then it equals the result, until `with_args` restores it.
    first_arg: u64,
}

impl Registers {
    pub fn of(tid: Tid) -> nix::Result<Self> {
        let words: UserRegisters = read(tid, libc::NT_PRSTATUS)?;
        let number = read(tid, NT_ARM_SYSTEM_CALL)?;
        Ok(Self { words, number, may_lack_x7: words[DIRECTION] <= 1, first_arg: words[0] })
    }

    #[cfg(test)]
    pub fn zeroed() -> Self {
        Self { words: [0; 34], number: 0, may_lack_x7: false, first_arg: 0 }
    }

    /// Returns the fields of `user_regs_struct`.
    pub fn to_words(self) -> Vec<u64> {
        self.words.to_vec()
    }

    pub fn store(mut self, tid: Tid) -> nix::Result<()> {
        // The thread has run none of its own code since these registers were read, so it still has the right value.
        if self.may_lack_x7 {
            self.words[DIRECTION] = read::<[u64; DIRECTION + 1]>(tid, libc::NT_PRSTATUS)?[DIRECTION];
        }
        write_register_set(tid.as_pid(), libc::NT_PRSTATUS, &self.words.to_bytes())?;
        write_register_set(tid.as_pid(), NT_ARM_SYSTEM_CALL, &self.number.to_le_bytes())
    }

    /// Returns the syscall number; it is negative outside a syscall, and at every signal stop.
    pub fn number(&self) -> i64 {
        self.number.into()
    }

    pub fn args(&self) -> [u64; 6] {
        let [_, second, third, fourth, fifth, sixth, ..] = self.words;
        [self.first_arg, second, third, fourth, fifth, sixth]
    }

    /// This replaces the result too.
    pub fn with_args(mut self, args: [u64; 6]) -> Self {
        self.words[..args.len()].copy_from_slice(&args);
        Self { first_arg: args[0], ..self }
    }

    pub fn with_number(self, number: i64) -> Self {
        Self { number: number as i32, ..self }
    }

    /// Returns the result at a syscall exit: a negative errno on failure.
    pub fn result(&self) -> i64 {
        self.words[0].cast_signed()
    }

    pub fn with_result(self, result: i64) -> Self {
        self.with_word(0, result.cast_unsigned())
    }

    pub fn pc(&self) -> Address {
        self.words[PC]
    }

    pub fn with_pc(self, pc: Address) -> Self {
        /// Set after an indirect branch. It would make the CPU expect a landing pad at the new address.
        const BRANCH_TYPE: u64 = 0b11 << 10;
        self.with_word(PC, pc).with_word(PSTATE, self.words[PSTATE] & !BRANCH_TYPE)
    }

    pub fn sp(&self) -> Address {
        self.words[SP]
    }

    pub fn with_sp(self, sp: Address) -> Self {
        self.with_word(SP, sp)
    }

    /// Returns the number that a syscall instruction would find.
    pub fn loaded_number(&self) -> i64 {
        (self.words[NUMBER] as i32).into()
    }

    /// Prepares the registers for a syscall instruction.
    pub fn with_loaded_number(self, number: i64) -> Self {
        self.with_word(NUMBER, number.cast_unsigned())
    }

    /// Tells the two stops of `PTRACE_SYSCALL` apart.
    pub fn is_at_syscall_entry(&self) -> bool {
        self.words[DIRECTION] == 0
    }

    /// Returns whether the single step that has just ended has executed a syscall.
    pub fn has_stepped_over_syscall(&self, tid: Tid) -> bool {
        getsiginfo(tid.as_pid()).is_ok_and(|info| info.si_code == libc::SI_USER)
    }

    /// No register says this. `ThreadControl` remembers a hit, and an injected syscall needs no pass: no lasting
    /// breakpoint is on an `svc`.
    pub fn past_debug_registers(self) -> Self {
        self
    }

    /// Returns the registers at the start of a function that never returns. `sp` must be aligned to 16 bytes.
    pub fn calling(self, function: Address, sp: Address) -> Self {
        self.with_pc(function).with_sp(sp)
    }

    pub fn general(&self) -> GeneralRegisters {
        let mut general = [self.pc(), self.sp(), self.flags().into()].into_iter().chain(self.words);
        std::array::from_fn(|_| general.next().expect("x0 to x30 fill the rest"))
    }

    /// Returns the registers that a function preserves for its caller.
    pub fn callee_saved(&self) -> Vec<u64> {
        self.words[19..FRAME_POINTER].to_vec()
    }

    /// Returns the stack pointer of a goroutine while Go calls the vDSO on another stack.
    pub fn goroutine_sp(&self) -> Address {
        self.words[20]
    }

    pub fn frame(&self) -> FrameRegisters {
        frame_of(&self.words)
    }

    /// A program cannot see single steps.
    pub fn hide_single_step(&self, _: &AddressSpace, _: Address) {}

    /// Returns the bytes of gdb's `g` packet, given the [`float_registers`].
    pub fn gdb_packet(&self, floats: &[u8]) -> Vec<Option<u8>> {
        // The status register has 32 bits, and the floating-point registers end with padding.
        let general = &self.words.to_bytes()[..size_of::<UserRegisters>() - size_of::<u32>()];
        general.iter().chain(&floats[..FLOAT_BYTES - size_of::<u64>()]).copied().map(Some).collect()
    }

    /// Returns N, Z, C and V, from the highest bit to the lowest.
    pub(super) fn flags(&self) -> u32 {
        self.words[PSTATE] as u32 >> 28
    }

    /// Reads a register by its number in an instruction, where 31 is the zero register.
    pub(super) fn or_zero(&self, number: usize) -> u64 {
        if number == SP { 0 } else { self.words[number] }
    }

    /// Reads a register by its number in an instruction, where 31 is the stack pointer.
    pub(super) fn or_sp(&self, number: usize) -> u64 {
        self.words[number]
    }

    /// Writes a register by its number in an instruction, where 31 discards the value.
    pub(super) fn with_target(self, number: usize, value: u64) -> Self {
        if number == SP { self } else { self.with_word(number, value) }
    }

    fn with_word(mut self, index: usize, value: u64) -> Self {
        self.words[index] = value;
        self.may_lack_x7 &= index != DIRECTION;
        self
    }
}

pub(super) fn frame_of(words: &UserRegisters) -> FrameRegisters {
    FrameRegisters { pc: words[PC], sp: words[SP], frame_pointer: words[FRAME_POINTER], link: Some(words[LINK]) }
}

/// Returns the floating-point registers of a thread, as a core file has them.
pub fn float_registers(tid: Tid) -> io::Result<Vec<u8>> {
    vector_registers(tid)
}

/// Returns the vector registers of a thread, as bytes that are equal if the registers are. The upper parts that SVE adds
/// are left out: no call preserves them.
pub fn vector_registers(tid: Tid) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; FLOAT_BYTES];
    read_register_set(tid.as_pid(), libc::NT_PRFPREG, &mut bytes)?;
    bytes[FLOAT_BYTES - size_of::<u64>()..].fill(0);
    Ok(bytes)
}

fn read<T: Plain>(tid: Tid, set: i32) -> nix::Result<T> {
    let mut bytes = [0; size_of::<UserRegisters>()];
    read_register_set(tid.as_pid(), set, &mut bytes[..size_of::<T>()])?;
    Ok(T::decode(&bytes))
}
