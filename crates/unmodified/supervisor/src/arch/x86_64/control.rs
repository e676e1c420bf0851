//! The debug registers of a stopped thread. Those from 0 to 3 hold addresses.

use std::io;
use std::mem::offset_of;

use nix::libc;
use nix::sys::ptrace;

use crate::abi::Address;
use crate::arch::x86_64::registers::Registers;
use crate::ids::Tid;
use crate::memory::AddressSpace;
use crate::tracing::{Resumption, WaitStatus};

/// Has a bit for each address that has caused the last debug exception.
const STATUS: usize = 6;
/// Enables the addresses, and has their types and lengths.
const CONTROL: usize = 7;
/// The first two registers are for a probe.
const SITE_REGISTER: usize = 2;
/// The registers for the debugger, if they are free. `spin/` never uses the first, and the second only in a proven cycle.
const BY_PREFERENCE: [usize; 4] = [3, 1, 2, 0];
/// The type and length in [`CONTROL`] for writes to 8 bytes.
const WRITES_TO_WORD: u64 = 0b1001;

/// Resumes a thread, and sets its hardware breakpoints. The kernel has all the state.
#[derive(Clone, Copy, Default)]
pub struct ThreadControl {}

/// The debug registers that the debugger has set for one resumption.
pub struct DebuggerTraps {
    control_of_spin: u64,
    is_changed: bool,
}

impl ThreadControl {
    /// Resumes a thread by means of `run`, which makes one ptrace request and waits for the next stop.
    pub fn resume(
        &mut self,
        _: Tid,
        wanted: Resumption,
        mut run: impl FnMut(Resumption) -> io::Result<WaitStatus>,
    ) -> io::Result<WaitStatus> {
        run(wanted)
    }

    /// Stores the registers with which a thread continues.
    pub fn store(&mut self, tid: Tid, registers: &Registers) -> nix::Result<()> {
        registers.store(tid)
    }

    /// Makes a thread trap before it executes the instructions at these addresses, and at no others.
    pub fn set_breakpoints(&mut self, tid: Tid, of_probe: &[Address], site: Option<Address>) -> nix::Result<()> {
        let mut enabled = 0;
        for (register, address) in of_probe.iter().copied().enumerate().chain(site.map(|site| (SITE_REGISTER, site))) {
            write(tid, register, address)?;
            enabled |= enable_bit(register);
        }
        write(tid, CONTROL, enabled)
    }

    /// Lets a thread execute its next instruction, as after the hit of a hardware breakpoint there.
    pub fn pass_breakpoint(&mut self, tid: Tid) -> nix::Result<()> {
        Registers::of(tid)?.past_debug_registers().store(tid)
    }

    /// Adds traps after writes to aligned words, and a breakpoint if there is room.
    pub fn add_debugger_traps(
        &mut self,
        tid: Tid,
        words: impl IntoIterator<Item = Address>,
        breakpoint: Option<Address>,
    ) -> io::Result<DebuggerTraps> {
        // Some sandboxes have no debug registers.
        let control_of_spin = read(tid, CONTROL).unwrap_or(0);
        let mut control = control_of_spin;
        let mut free = BY_PREFERENCE.into_iter().filter(|register| control_of_spin & enable_bit(*register) == 0);
        // Without it, the debugger falls back on single steps.
        if let Some(address) = breakpoint
            && let Some(register) = free.next()
            && write(tid, register, address).is_ok()
        {
            control |= enable_bit(register);
        }
        for (register, word) in free.zip(words) {
            write(tid, register, word)?;
            control |= enable_bit(register) | WRITES_TO_WORD << (16 + 4 * register);
        }
        let is_changed = control != control_of_spin;
        if is_changed {
            write(tid, CONTROL, control)?;
        }
        Ok(DebuggerTraps { control_of_spin, is_changed })
    }

    /// Returns whether the thread's last debug exception was at a breakpoint of `spin/`.
    pub fn remove_debugger_traps(&mut self, tid: Tid, traps: &DebuggerTraps) -> io::Result<bool> {
        if traps.is_changed {
            write(tid, CONTROL, traps.control_of_spin)?;
        }
        if traps.control_of_spin == 0 {
            return Ok(false);
        }
        let hits = read(tid, STATUS)?;
        Ok(BY_PREFERENCE
            .into_iter()
            .any(|register| hits >> register & 1 == 1 && traps.control_of_spin & enable_bit(register) != 0))
    }
}

/// Returns whether an address is inside a sequence of instructions that any trap would make fail.
pub fn is_amid_atomic(_: &AddressSpace, _: Address) -> bool {
    false
}

/// Returns the bit of [`CONTROL`] that enables an address.
fn enable_bit(register: usize) -> u64 {
    1 << (2 * register)
}

fn read(tid: Tid, register: usize) -> nix::Result<u64> {
    ptrace::read_user(tid.as_pid(), offset(register)).map(i64::cast_unsigned)
}

fn write(tid: Tid, register: usize, value: u64) -> nix::Result<()> {
    ptrace::write_user(tid.as_pid(), offset(register), value.cast_signed())
}

fn offset(register: usize) -> ptrace::AddressType {
    (offset_of!(libc::user, u_debugreg) + register * size_of::<u64>()) as ptrace::AddressType
}
