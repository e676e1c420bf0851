//! Resumes and steps a thread, and sets its hardware breakpoints and watchpoints.
//!
//! Deliberately missing: a remedy for a store-exclusive that fails because an interrupt has come after its load. The
//! program then repeats the sequence, which matters only if it counts such failures.

use std::io::{self, IoSlice};

use nix::libc;
use nix::sys::ptrace;
use nix::sys::uio::{RemoteIoVec, process_vm_writev};
use splitbrain_sys::ptrace::{siginfo, write_register_set};

use crate::abi::{Address, Plain as _, encode_all};
use crate::arch::arm64::encoding::{
    INSTRUCTION_BYTES, Instruction, MAX_ATOMIC_INSTRUCTIONS, decode_all, end_of_atomic,
};
use crate::arch::arm64::registers::{Registers, SYSCALL};
use crate::ids::Tid;
use crate::memory::AddressSpace;
use crate::read_cache;
use crate::tracing::{Resumption, Signal, Until, WaitStatus};

const NT_ARM_HW_BREAK: i32 = 0x402;
const NT_ARM_HW_WATCH: i32 = 0x403;
/// The control word for the four bytes of an instruction, and for writes to eight bytes, both in user space.
const ON_EXECUTION: u64 = 0xf << 5 | 0b101;
const ON_WRITE: u64 = 0xff << 5 | 0b10 << 3 | 0b101;
/// The index of the breakpoint for the site of a spin loop. A probe has the two before it.
const SITE: usize = 2;
/// The index of the one that the debugger may use.
const GUESS: usize = 3;

type Addresses = [Option<Address>; 4];

/// Resumes a thread, and sets its hardware breakpoints.
///
/// The rest of the supervisor can rely on what this adds to ptrace:
///
/// 1. A thread that has hit a hardware breakpoint executes that instruction when it is resumed.
/// 2. A watchpoint stops a thread after the write, and not before it.
/// 3. One single step goes from a load-exclusive past its store-exclusive. Any trap in between would make that store fail.
/// 4. A syscall that the kernel restarts has the program's first argument.
#[derive(Clone, Copy, Default)]
pub struct ThreadControl {
    breakpoints: Addresses,
    watchpoints: Addresses,
    /// The instruction whose breakpoint has been hit, and which has not been executed yet.
    passed: Option<Address>,
    /// Whether that hit was the last stop.
    is_at_hit: bool,
    /// The instruction and the first argument of a syscall that the kernel is about to rewind.
    restarted: Option<(Address, u64)>,
}

/// The debug registers that the debugger has set for one resumption.
pub struct DebuggerTraps {}

/// Makes one ptrace request, and waits for the next stop.
trait Run: FnMut(Resumption) -> io::Result<WaitStatus> {}

impl<T: FnMut(Resumption) -> io::Result<WaitStatus>> Run for T {}

impl ThreadControl {
    /// Resumes a thread by means of `run`, which makes one ptrace request and waits for the next stop.
    pub fn resume(
        &mut self,
        tid: Tid,
        wanted: Resumption,
        mut run: impl FnMut(Resumption) -> io::Result<WaitStatus>,
    ) -> io::Result<WaitStatus> {
        self.is_at_hit = false;
        let status = match self.passed.take() {
            _ if wanted.signal != Signal::NONE => run(wanted)?,
            Some(address) if self.breakpoints.contains(&Some(address)) && Registers::of(tid)?.pc() == address => {
                self.resume_past_breakpoint(tid, address, wanted.until, &mut run)?
            }
            _ if wanted.until == Until::Instruction => step(tid, &mut run)?,
            _ => run(wanted)?,
        };
        if let Some((address, first_arg)) = self.restarted.take()
            && let WaitStatus::Stopped(..) = status
            && let registers = Registers::of(tid)?
            && registers.pc() == address
        {
            // Recent kernels would restart it with the first argument of a rewritten syscall.
            registers.with_target(0, first_arg).store(tid)?;
        }
        let has_traps = self.breakpoints.iter().chain(&self.watchpoints).any(Option::is_some);
        if has_traps && trap_code(status) == Some(libc::TRAP_HWBKPT) {
            self.on_hit(tid, status, &mut run)
        } else {
            Ok(status)
        }
    }

    /// Stores the registers with which a thread continues.
    pub fn store(&mut self, tid: Tid, registers: &Registers) -> nix::Result<()> {
        self.restarted = registers.awaits_restart().then(|| (registers.syscall_address(), registers.args()[0]));
        registers.store(tid)
    }

    /// Makes a thread trap before it executes the instructions at these addresses, and at no others.
    pub fn set_breakpoints(&mut self, tid: Tid, of_probe: &[Address], site: Option<Address>) -> nix::Result<()> {
        self.change_breakpoints(tid, [of_probe.first().copied(), of_probe.get(1).copied(), site, None])
    }

    /// Lets a thread execute its next instruction, as after the hit of a hardware breakpoint there.
    pub fn pass_breakpoint(&mut self, tid: Tid) -> nix::Result<()> {
        self.passed = Some(Registers::of(tid)?.pc());
        Ok(())
    }

    /// Adds traps after writes to aligned words, and a breakpoint if there is room.
    pub fn add_debugger_traps(
        &mut self,
        tid: Tid,
        words: impl IntoIterator<Item = Address>,
        breakpoint: Option<Address>,
    ) -> io::Result<DebuggerTraps> {
        let mut breakpoints = self.breakpoints;
        breakpoints[GUESS] = breakpoint;
        // Without it, the debugger falls back on single steps.
        let _ = self.change_breakpoints(tid, breakpoints);
        let mut words = words.into_iter();
        self.change_watchpoints(tid, std::array::from_fn(|_| words.next()))?;
        Ok(DebuggerTraps {})
    }

    /// Returns whether the thread's last debug exception was at a breakpoint of `spin/`.
    pub fn remove_debugger_traps(&mut self, tid: Tid, _: &DebuggerTraps) -> io::Result<bool> {
        let mut breakpoints = self.breakpoints;
        breakpoints[GUESS] = None;
        self.change_breakpoints(tid, breakpoints)?;
        self.change_watchpoints(tid, Addresses::default())?;
        Ok(self.is_at_hit && breakpoints[..=SITE].contains(&self.passed))
    }

    fn resume_past_breakpoint(
        &mut self,
        tid: Tid,
        address: Address,
        until: Until,
        run: &mut impl Run,
    ) -> io::Result<WaitStatus> {
        // A step would skip the stops of a syscall.
        let enters_syscall =
            until != Until::Instruction && instruction_at(tid, address).is_some_and(|it| it.0.to_le_bytes() == SYSCALL);
        let all = self.breakpoints;
        self.change_breakpoints(tid, all.map(|it| it.filter(|it| *it != address)))?;
        let status = if enters_syscall { run(Until::Syscall.into())? } else { step(tid, run)? };
        let Ok(registers) = Registers::of(tid) else { return Ok(status) };
        self.change_breakpoints(tid, all)?;
        let has_stepped = trap_code(status) == Some(libc::TRAP_TRACE);
        if !has_stepped && registers.pc() == address {
            self.passed = Some(address);
        }
        let is_wanted = match status {
            WaitStatus::PtraceSyscall(_) => until == Until::Syscall,
            _ => !has_stepped || until == Until::Instruction,
        };
        if is_wanted { Ok(status) } else { run(until.into()) }
    }

    /// Handles the trap of a hardware breakpoint or watchpoint.
    fn on_hit(&mut self, tid: Tid, hit: WaitStatus, run: &mut impl Run) -> io::Result<WaitStatus> {
        let pc = Registers::of(tid)?.pc();
        // A breakpoint comes before a watchpoint of the same instruction.
        if self.breakpoints.contains(&Some(pc)) && fault_address(tid)? == pc {
            (self.passed, self.is_at_hit) = (Some(pc), true);
            return Ok(hit);
        }
        if let Some(store) = instruction_at(tid, pc).filter(|it| it.is_store_exclusive())
            && emulate_store_exclusive(tid, store)?
        {
            return Ok(hit);
        }
        let (breakpoints, watchpoints, info) = (self.breakpoints, self.watchpoints, ptrace::getsiginfo(tid.as_pid())?);
        self.change_breakpoints(tid, Addresses::default())?;
        self.change_watchpoints(tid, Addresses::default())?;
        let status = run(Until::Instruction.into())?;
        let Ok(registers) = Registers::of(tid) else { return Ok(status) };
        self.change_breakpoints(tid, breakpoints)?;
        self.change_watchpoints(tid, watchpoints)?;
        self.passed = (registers.pc() == pc).then_some(pc);
        if trap_code(status) == Some(libc::TRAP_TRACE) {
            ptrace::setsiginfo(tid.as_pid(), &info)?;
        }
        Ok(status)
    }

    fn change_breakpoints(&mut self, tid: Tid, new: Addresses) -> nix::Result<()> {
        change(tid, NT_ARM_HW_BREAK, ON_EXECUTION, &mut self.breakpoints, new)
    }

    fn change_watchpoints(&mut self, tid: Tid, new: Addresses) -> nix::Result<()> {
        change(tid, NT_ARM_HW_WATCH, ON_WRITE, &mut self.watchpoints, new)
    }
}

/// Returns whether an address is inside a sequence of instructions that any trap would make fail.
pub fn is_amid_atomic(memory: &AddressSpace, address: Address) -> bool {
    let reach = MAX_ATOMIC_INSTRUCTIONS as u64 * INSTRUCTION_BYTES;
    let code: Vec<_> = decode_all(&memory.peek_bytes(address.wrapping_sub(reach), 2 * reach as usize)).collect();
    let ends =
        (0..code.len().min(MAX_ATOMIC_INSTRUCTIONS)).filter_map(|start| Some(start + end_of_atomic(&code[start..])?));
    ends.max() >= Some(MAX_ATOMIC_INSTRUCTIONS)
}

/// Executes one instruction, or a whole atomic sequence.
fn step(tid: Tid, run: &mut impl Run) -> io::Result<WaitStatus> {
    let before = Registers::of(tid)?;
    let start = before.pc();
    let mut code = Vec::from_iter(instruction_at(tid, start));
    if code.first().is_some_and(|it| it.is_exclusive()) {
        let addresses = (start..).step_by(INSTRUCTION_BYTES as usize).skip(1).take(MAX_ATOMIC_INSTRUCTIONS);
        code.extend(addresses.map_while(|address| instruction_at(tid, address)));
    }
    let mut status = run(Until::Instruction.into())?;
    let Some(end) = end_of_atomic(&code) else { return Ok(status) };
    for _ in 0..end {
        if trap_code(status) != Some(libc::TRAP_TRACE) {
            break;
        }
        let index = (Registers::of(tid)?.pc().wrapping_sub(start) / INSTRUCTION_BYTES) as usize;
        if !(1..=end).contains(&index) || code[index].is_store_exclusive() && emulate_store_exclusive(tid, code[index])?
        {
            break;
        }
        status = run(Until::Instruction.into())?;
        if status == WaitStatus::Stopped(tid, Signal::SIGSTOP) {
            // Real time must not decide where a step ends. Nothing has been stored yet.
            before.with_number(-1).store(tid)?;
        }
    }
    Ok(status)
}

/// Lets a store-exclusive succeed, which is right because no other thread has run since its load. Returns false if the
/// memory is not writable.
fn emulate_store_exclusive(tid: Tid, store: Instruction) -> nix::Result<bool> {
    let (registers, size) = (Registers::of(tid)?, 1 << store.bits(31, 30));
    let sources = [store.rd(), store.rt2()].map(|number| registers.or_zero(number).to_le_bytes());
    let bytes = [&sources[0][..size], &sources[1][..if store.is_set(21) { size } else { 0 }]].concat();
    let target = RemoteIoVec { base: registers.or_sp(store.rn()) as usize, len: bytes.len() };
    read_cache::invalidate();
    if process_vm_writev(tid.as_pid(), &[IoSlice::new(&bytes)], &[target]) != Ok(bytes.len()) {
        return Ok(false);
    }
    registers.with_target(store.rm(), 0).with_pc(registers.pc() + INSTRUCTION_BYTES).store(tid).map(|()| true)
}

fn instruction_at(tid: Tid, address: Address) -> Option<Instruction> {
    // A word that is not aligned could reach into an unmapped page.
    let word = ptrace::read(tid.as_pid(), (address & !7) as ptrace::AddressType).ok()?;
    Some(Instruction((word >> (8 * (address & 4))) as u32))
}

/// Returns the `si_code` of a stop by `SIGTRAP`.
fn trap_code(status: WaitStatus) -> Option<i32> {
    let WaitStatus::Stopped(tid, Signal::SIGTRAP) = status else { return None };
    ptrace::getsiginfo(tid.as_pid()).ok().map(|info| info.si_code)
}

fn fault_address(tid: Tid) -> io::Result<Address> {
    const SI_ADDR: usize = 16;
    Ok(Address::decode(&siginfo(tid.as_pid())?[SI_ADDR..]))
}

/// Replaces the addresses of a register set. After an error they are as before.
fn change(tid: Tid, set: i32, control: u64, current: &mut Addresses, new: Addresses) -> nix::Result<()> {
    // The kernel reserves each register that is written, and a CPU may have only two.
    let Some(last) = (0..new.len()).rfind(|index| new[*index] != current[*index]) else { return Ok(()) };
    let write = |addresses: &Addresses| {
        let registers = addresses[..=last].iter().flat_map(|address| address.map_or([0, 0], |it| [it, control]));
        // `struct user_hwdebug_state` begins with a word that is only read.
        write_register_set(tid.as_pid(), set, &encode_all(&Vec::from_iter([0].into_iter().chain(registers))))
    };
    write(&new).inspect_err(|_| _ = write(current))?;
    *current = new;
    Ok(())
}
