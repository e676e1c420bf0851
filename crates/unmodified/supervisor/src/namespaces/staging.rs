//! A syscall on its way to the kernel, and the memory for its translated arguments.

use nix::libc;
use rustix::io::Errno;

use crate::abi::Address;
use crate::action::{AfterSyscall, SyscallAction};
use crate::ids::Tid;
use crate::process::VDSO_DATA_OFFSET;
use crate::registers::Registers;
use crate::state::Supervisor;

/// The handler keeps the scratch area below this offset.
const FIRST_OFFSET: u64 = VDSO_DATA_OFFSET / 2;

/// A syscall that its handler has left to the kernel.
pub struct KernelCall {
    pub tid: Tid,
    pub registers: Registers,
    /// The offset of the unused part of the scratch area.
    free_offset: u64,
    at_exit: Vec<AfterSyscall>,
}

impl KernelCall {
    /// Returns `None` if the kernel has nothing to do.
    pub fn of(tid: Tid, syscall: &Registers, action: &SyscallAction) -> Option<Self> {
        let registers = match action {
            SyscallAction::PassThrough => *syscall,
            SyscallAction::Execute(rewritten, _) | SyscallAction::PassAs(rewritten, _) => *rewritten,
            _ => return None,
        };
        Some(Self { tid, registers, free_offset: FIRST_OFFSET, at_exit: Vec::new() })
    }

    /// Returns the action with all changes applied.
    pub fn into_action(self, syscall: &Registers, action: SyscallAction) -> SyscallAction {
        let Self { registers, at_exit, .. } = self;
        let is_unchanged =
            at_exit.is_empty() && (registers.number(), registers.args()) == (syscall.number(), syscall.args());
        let finish = move |supervisor: &mut Supervisor, result| {
            for step in at_exit {
                step(supervisor, result);
            }
        };
        match action {
            SyscallAction::Execute(_, on_exit) => SyscallAction::Execute(
                registers,
                Box::new(move |supervisor, result| {
                    finish(supervisor, result);
                    on_exit(supervisor, result)
                }),
            ),
            SyscallAction::PassAs(_, after) => SyscallAction::PassAs(
                registers,
                Box::new(move |supervisor, result| {
                    finish(supervisor, result);
                    after(supervisor, result);
                }),
            ),
            _ if is_unchanged => action,
            _ => SyscallAction::PassAs(registers, Box::new(finish)),
        }
    }

    pub fn set_arg(&mut self, index: usize, value: u64) {
        self.registers = self.registers.with_arg(index, value);
    }

    /// Makes the syscall return `result` without being executed.
    pub fn skip(&mut self, result: i64) {
        self.registers = self.registers.returning(result);
    }

    /// Runs `step` with the kernel's result, before the handler gets that.
    pub fn at_exit(&mut self, step: impl FnOnce(&mut Supervisor, i64) + 'static) {
        self.at_exit.push(Box::new(step));
    }

    /// Has the thread release a resource by another syscall when this one is over.
    pub fn release_at_exit(&mut self, number: i64, args: [u64; 2]) {
        let tid = self.tid;
        // This fails only if the thread has been killed.
        self.at_exit(move |supervisor, _| _ = supervisor.inject(tid).and_then(|mut it| it.syscall(number, &args)));
    }

    /// Leaves more of the scratch area to the handler than usual.
    pub fn skip_scratch_to(&mut self, offset: u64) {
        self.free_offset = self.free_offset.max(offset);
    }

    /// Copies bytes into the tracee for the duration of the syscall, and returns their address.
    pub fn stage(&mut self, supervisor: &Supervisor, bytes: &[u8]) -> Result<Address, Errno> {
        let (offset, length) = (self.free_offset, bytes.len() as u64);
        let address = if offset + length <= VDSO_DATA_OFFSET {
            self.free_offset += length;
            supervisor.scratch(self.tid) + offset
        } else {
            let [access, flags] = [libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS];
            let args = [0, length, access as u64, flags as u64, u64::MAX];
            let address = supervisor.inject(self.tid)?.syscall(libc::SYS_mmap, &args)?;
            self.release_at_exit(libc::SYS_munmap, [address, length]);
            address
        };
        supervisor.memory(self.tid).write_bytes(address, bytes).map(|()| address)
    }

    pub fn stage_string(&mut self, supervisor: &Supervisor, text: &[u8]) -> Result<Address, Errno> {
        self.stage(supervisor, &[text, &[0]].concat())
    }
}
