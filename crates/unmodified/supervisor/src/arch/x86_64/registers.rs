//! The registers of a stopped thread, and the syscall convention.

use std::io;
use std::ops::Range;

use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace;
use splitbrain_sys::ptrace::read_register_set;

use crate::abi::Address;
use crate::arch::types::FrameRegisters;
use crate::ids::Tid;
use crate::memory::AddressSpace;

/// The bytes below the stack pointer that a function may use (System V ABI, section 3.2.2).
pub const RED_ZONE: u64 = 128;
pub const SYSCALL: [u8; 2] = [0x0f, 0x05];

/// The general-purpose registers that a loop can change. The program counter is first, then the stack pointer.
pub type GeneralRegisters = [u64; 18];

/// The general-purpose registers of a thread.
#[derive(Clone, Copy, Debug)]
pub struct Registers(pub(super) user_regs_struct);

impl Registers {
    pub fn of(tid: Tid) -> nix::Result<Self> {
        ptrace::getregs(tid.as_pid()).map(Self)
    }

    #[rustfmt::skip]
    #[cfg(test)]
    pub fn zeroed() -> Self {
        Self(user_regs_struct {
            r15: 0, r14: 0, r13: 0, r12: 0, rbp: 0, rbx: 0, r11: 0, r10: 0, r9: 0, r8: 0, rax: 0, rcx: 0, rdx: 0, rsi: 0,
            rdi: 0, orig_rax: 0, rip: 0, cs: 0, eflags: 0, rsp: 0, ss: 0, fs_base: 0, gs_base: 0, ds: 0, es: 0, fs: 0, gs: 0,
        })
    }

    /// Returns the fields of `user_regs_struct`.
    #[rustfmt::skip]
    pub fn to_words(self) -> Vec<u64> {
        let it = self.0;
        vec![
            it.r15, it.r14, it.r13, it.r12, it.rbp, it.rbx, it.r11, it.r10, it.r9, it.r8, it.rax, it.rcx, it.rdx, it.rsi,
            it.rdi, it.orig_rax, it.rip, it.cs, it.eflags, it.rsp, it.ss, it.fs_base, it.gs_base, it.ds, it.es, it.fs, it.gs,
        ]
    }

    pub fn store(self, tid: Tid) -> nix::Result<()> {
        ptrace::setregs(tid.as_pid(), self.0)
    }

    /// Returns the syscall number; it is negative outside a syscall.
    pub fn number(&self) -> i64 {
        self.0.orig_rax.cast_signed()
    }

    pub fn args(&self) -> [u64; 6] {
        let user_regs_struct { rdi, rsi, rdx, r10, r8, r9, .. } = self.0;
        [rdi, rsi, rdx, r10, r8, r9]
    }

    pub fn with_args(mut self, args: [u64; 6]) -> Self {
        let registers = &mut self.0;
        [registers.rdi, registers.rsi, registers.rdx, registers.r10, registers.r8, registers.r9] = args;
        self
    }

    pub fn with_number(mut self, number: i64) -> Self {
        self.0.orig_rax = number.cast_unsigned();
        self
    }

    /// Returns the result at a syscall exit: a negative errno on failure.
    pub fn result(&self) -> i64 {
        self.0.rax.cast_signed()
    }

    pub fn with_result(mut self, result: i64) -> Self {
        self.0.rax = result.cast_unsigned();
        self
    }

    pub fn pc(&self) -> Address {
        self.0.rip
    }

    pub fn with_pc(mut self, pc: Address) -> Self {
        self.0.rip = pc;
        self
    }

    pub fn sp(&self) -> Address {
        self.0.rsp
    }

    pub fn with_sp(mut self, sp: Address) -> Self {
        self.0.rsp = sp;
        self
    }

    /// Returns the number that a syscall instruction would find.
    pub fn loaded_number(&self) -> i64 {
        self.result()
    }

    /// Prepares the registers for a syscall instruction.
    pub fn with_loaded_number(self, number: i64) -> Self {
        self.with_result(number)
    }

    /// Tells the two stops of `PTRACE_SYSCALL` apart.
    pub fn is_at_syscall_entry(&self) -> bool {
        self.result() == -i64::from(libc::ENOSYS)
    }

    /// Returns whether the single step that has just ended has executed a syscall.
    pub fn has_stepped_over_syscall(&self, _: Tid) -> bool {
        self.number() >= 0
    }

    /// Makes the CPU ignore a hardware breakpoint at the next instruction.
    pub fn past_debug_registers(mut self) -> Self {
        const RESUME_FLAG: u64 = 1 << 16;
        self.0.eflags |= RESUME_FLAG;
        self
    }

    /// Returns the registers at the start of a function that never returns. `sp` must be aligned to 16 bytes.
    pub fn calling(self, function: Address, sp: Address) -> Self {
        self.with_pc(function).with_sp(sp - size_of::<Address>() as u64)
    }

    pub fn general(&self) -> GeneralRegisters {
        /// The status flags and the direction flag. The others show how the thread was stopped.
        const PROGRAM_FLAGS: u64 = 0xcd5;
        let user_regs_struct { rip, rsp, rax, rbx, rcx, rdx, rsi, rdi, rbp, eflags, .. } = self.0;
        let user_regs_struct { r8, r9, r10, r11, r12, r13, r14, r15, .. } = self.0;
        [rip, rsp, rax, rbx, rcx, rdx, rsi, rdi, rbp, r8, r9, r10, r11, r12, r13, r14, r15, eflags & PROGRAM_FLAGS]
    }

    /// Returns the registers that a function preserves for its caller.
    pub fn callee_saved(&self) -> Vec<u64> {
        let user_regs_struct { rbx, rbp, r12, r13, r14, r15, .. } = self.0;
        vec![rbx, rbp, r12, r13, r14, r15]
    }

    /// Returns the stack pointer of a goroutine while Go calls the vDSO on another stack.
    pub fn goroutine_sp(&self) -> Address {
        self.0.r12
    }

    pub fn frame(&self) -> FrameRegisters {
        FrameRegisters { pc: self.0.rip, sp: self.0.rsp, frame_pointer: self.0.rbp, link: None }
    }

    /// Undoes what a single step from `executed` has shown to the program. A later `popf` would turn single steps on
    /// again, as when Go preempts a goroutine.
    pub fn hide_single_step(&self, memory: &AddressSpace, executed: Address) {
        const PUSHF: u8 = 0x9c;
        const TRAP_FLAG: u64 = 1 << 8;
        if self.pc() == executed.wrapping_add(1)
            && memory.peek(executed) == Some(PUSHF)
            && let Some(flags) = memory.peek::<u64>(self.sp())
        {
            memory.poke(self.sp(), &(flags & !TRAP_FLAG));
        }
    }

    /// Returns the bytes of gdb's `g` packet, given the [`float_registers`]. `None` stands for one that is unavailable.
    pub fn gdb_packet(&self, fxsave: &[u8]) -> Vec<Option<u8>> {
        let user_regs_struct { rax, rbx, rcx, rdx, rsi, rdi, rbp, rsp, rip, eflags, orig_rax, .. } = self.0;
        let user_regs_struct { r8, r9, r10, r11, r12, r13, r14, r15, .. } = self.0;
        let user_regs_struct { cs, ss, ds, es, fs, gs, fs_base, gs_base, .. } = self.0;
        let (mxcsr, x87_stack, xmm) = (&fxsave[24..28], &fxsave[32..160], &fxsave[160..416]);
        let general = [rax, rbx, rcx, rdx, rsi, rdi, rbp, rsp, r8, r9, r10, r11, r12, r13, r14, r15, rip];
        let mut first = general.map(u64::to_le_bytes).concat();
        first.extend([eflags, cs, ss, ds, es, fs, gs].map(|it| (it as u32).to_le_bytes()).concat());
        first.extend(x87_stack.chunks(16).flat_map(|slot| &slot[..10]));
        let last = [xmm, mxcsr, &[orig_rax, fs_base, gs_base].map(u64::to_le_bytes).concat()].concat();
        // The eight control registers of x87 are in between.
        first.into_iter().map(Some).chain([None; 8 * 4]).chain(last.into_iter().map(Some)).collect()
    }
}

/// Returns the floating-point registers of a thread, as a core file has them.
pub fn float_registers(tid: Tid) -> io::Result<Vec<u8>> {
    let mut bytes = vector_registers(tid)?;
    bytes.truncate(size_of::<libc::user_fpregs_struct>());
    Ok(bytes)
}

/// Returns the x87, SSE and AVX registers of a thread, as bytes that are equal if the registers are.
pub fn vector_registers(tid: Tid) -> io::Result<Vec<u8>> {
    const NT_X86_XSTATE: i32 = 0x202;
    /// The end of the registers of AVX-512 in the layout of `xsave`.
    const MAX_BYTES: usize = 2_688;
    /// These tell the last x87 instruction, and which registers the CPU has saved.
    const BOOKKEEPING: [Range<usize>; 2] = [6..24, 416..576];
    let mut bytes = vec![0_u8; MAX_BYTES];
    // A CPU without `xsave` has no AVX either.
    let length = read_register_set(tid.as_pid(), NT_X86_XSTATE, &mut bytes)
        .or_else(|_| read_register_set(tid.as_pid(), libc::NT_PRFPREG, &mut bytes))?;
    for range in BOOKKEEPING {
        bytes[range].fill(0);
    }
    bytes.truncate(length);
    Ok(bytes)
}
