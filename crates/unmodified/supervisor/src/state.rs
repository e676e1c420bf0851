//! The supervisor's state, and the transitions of a thread between runnable and blocked.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use splitbrain_core::finding::Finding;
use splitbrain_core::node_options::NodeOptions;
use splitbrain_sys::arch::TraceeMode;

use crate::abi::{Address, NULL, Plain, Timespec};
use crate::action::Resume;
use crate::arch::RED_ZONE;
use crate::assertions::AssertionFiles;
use crate::backlog::state::Backlog;
use crate::captured_output::state::CapturedOutput;
use crate::clock::Clock;
use crate::console::ConsoleProgress;
use crate::debugger::state::Debugger;
use crate::disk::Disk;
use crate::disk::Wipe;
use crate::ids::{Pid, Tid, VirtualPid};
use crate::machine::credentials::Credentials;
use crate::machine::inodes::Inodes;
use crate::machine::ipc_ids::IpcIds;
use crate::machine::real_stat::RealStat;
use crate::machine::virtual_files::Substitutes;
use crate::memory::UserMemory;
use crate::namespaces::state::{EmulatedNamespaces, PathRedirection};
use crate::network::Network;
use crate::own_files::state::OwnFilesState;
use crate::placement::state::MappingPlacement;
use crate::poller::Poller;
use crate::process::VDSO_DATA_OFFSET;
use crate::random::Random;
use crate::registers::Registers;
use crate::run_queue::RunQueue;
use crate::sanitizers::NodeSanitizers;
use crate::spin::state::NodeSpin;
use crate::stacks::state::NodeStacks;
use crate::stalls::node::Stalls;
use crate::streams::Streams;
use crate::syscall_buffer::state::NodeBuffering;
use crate::syscall_log::state::SyscallLog;
use crate::tasks::Tasks;
use crate::terminal::EmulatedTerminal;
use crate::time::{Nanoseconds, SECOND, UPTIME_SECONDS};
use crate::timers::{CpuTimer, Timers};
use crate::tracing::{Signal, WaitStatus};
use crate::wait::{Wait, WaitReason};
use crate::watchdog::Watchdog;

/// The part of the kernel that is emulated for one node. Each field guards its own invariants.
pub struct Supervisor {
    /// The options of the node's `run` line.
    pub options: NodeOptions,
    pub program: Program,
    pub tasks: Tasks,
    pub run_queue: RunQueue,
    /// How each thread in the run queue is resumed, unless it just continues.
    pub resumes: BTreeMap<Tid, Resume>,
    pub poller: Poller,
    /// Whether the last fd of an IP socket may have been closed since the poller was last asked.
    pub has_closed_fds: bool,
    pub clock: Clock,
    pub timers: Timers,
    pub cpu_timers: Vec<CpuTimer>,
    pub kernel_signals: KernelSignals,
    pub random: Random,
    pub inodes: Inodes,
    pub substitutes: Substitutes,
    pub real_stat: RealStat,
    pub assertions: AssertionFiles,
    pub sanitizers: NodeSanitizers,
    pub ipc_ids: IpcIds,
    /// The unknown syscalls about which the log has a warning.
    pub unknown_syscalls: BTreeSet<i64>,
    pub streams: Streams,
    pub backlog: Backlog,
    pub buffering: NodeBuffering,
    /// `None` unless the user wants to see the syscalls of this node.
    pub syscall_log: Option<SyscallLog>,
    /// `None` unless the script has asked for a terminal.
    pub terminal: Option<EmulatedTerminal>,
    pub console: ConsoleProgress,
    /// `None` for a program that speaks the node protocol on stdin and stdout.
    pub network: Option<Network>,
    /// `None` unless the script can crash the node, or give its disk a fault.
    pub disk: Option<Disk>,
    /// `None` if there was no wipe, or once a warning about it has been reported.
    pub last_wipe: Option<Wipe>,
    pub unreported_gaps: Vec<Finding>,
    /// `None` if the node has real namespaces, or needs none.
    pub namespaces: Option<EmulatedNamespaces>,
    /// `None` if the kernel has all mounts of the node, as in an image.
    pub redirection: Option<PathRedirection>,
    /// The ids with which the program and commands start, if they are emulated and can change.
    pub credentials: Option<Credentials>,
    /// Whether its root directory is a container image. The host's files are then not visible.
    pub is_in_image: bool,
    /// `None` if the kernel chooses the addresses of mappings.
    pub placement: Option<MappingPlacement>,
    /// The path by which the supervisor reaches `{data}`.
    pub data_directory: Option<PathBuf>,
    /// `None` in an image or a sandbox, which keep the node from the host's files.
    pub own_files: Option<OwnFilesState>,
    pub captured_output: CapturedOutput,
    /// `None` unless `master debug` looks at this node.
    pub debugger: Option<Box<Debugger>>,
    pub spin: NodeSpin,
    /// `None` unless the master collects stacks.
    pub stacks: Option<NodeStacks>,
    /// `None` unless the script has the option `threads`.
    pub stalls: Option<Stalls>,
    pub watchdog: Arc<Watchdog>,
    pub step_limit_ms: u64,
    /// Whether the watchdog's thread runs. It starts with the first process.
    pub has_watchdog: bool,
    pub tracee_mode: TraceeMode,
    /// Why the node cannot continue. The supervisor exits after this step.
    pub end: Option<ExitReason>,
    /// Why the program cannot continue on this host, and the remedy. This takes precedence over `end`.
    pub host_refusal: Cell<Option<&'static str>>,
}

/// The node's main process, as opposed to its children and to the script's commands.
#[derive(Default)]
pub(crate) struct Program {
    pub virtual_pid: VirtualPid,
    /// `None` if the node has no program, or after the program has exited.
    pub pid: Option<Pid>,
    /// The process group in which it was started.
    pub pgid: Option<Pid>,
    /// How it has ended, until the master has been told.
    pub unreported_end: Option<ExitReason>,
    pub termination_request: Option<TerminationRequest>,
    /// The signals with which its processes have crashed, until the master has been told.
    pub unreported_crashes: BTreeSet<i32>,
}

/// Whether the supervisor has to look for signals from the kernel.
#[derive(Debug, Default)]
pub struct KernelSignals {
    /// Whether any syscall may now cause one.
    are_expected: bool,
    pub is_check_due: bool,
}

impl KernelSignals {
    pub fn are_expected(&self) -> bool {
        self.are_expected
    }

    pub fn expect(&mut self) {
        self.are_expected = true;
    }

    pub fn note_progress(&mut self) {
        self.is_check_due |= self.are_expected;
    }
}

/// Who has asked the program to exit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TerminationRequest {
    /// A command of the script, by a signal.
    Command,
    /// The master, which waits until no process of the program is left.
    Master,
}

/// How a process has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExitReason {
    Exited(u8),
    Killed(Signal),
    /// It uses something that virtual time lacks. The text says what.
    Unsupported(String),
    /// A thread computes without ever blocking. The text says where.
    Spinning(String),
}

impl ExitReason {
    pub fn of(status: WaitStatus) -> Self {
        match status {
            WaitStatus::Signaled(_, signal) => Self::Killed(signal),
            WaitStatus::Exited(_, code) => Self::Exited((code & 0xff) as u8),
            _ => Self::Exited(0),
        }
    }
}

impl Supervisor {
    /// Returns the memory to which the syscall arguments of a thread point.
    pub fn memory(&self, tid: Tid) -> UserMemory<'_> {
        self.tasks.process_of(tid).memory.as_user(tid)
    }

    /// Returns whether a scheduled crash has stopped the node in this step.
    pub fn has_lost_power(&self) -> bool {
        self.disk.as_ref().is_some_and(Disk::has_lost_power)
    }

    /// Without a network of its own a node uses the host's resolver, which does not know its name.
    pub fn hostname(&self) -> &str {
        let network = self.network.as_ref().filter(|network| !network.config().is_on_localhost());
        network.map_or("localhost", |network| &network.config().hostname)
    }

    /// Returns the date that directories, devices and pipes have until a node changes them.
    pub fn boot_date(&self) -> Nanoseconds {
        self.clock.start_date().saturating_sub(UPTIME_SECONDS * SECOND)
    }

    /// For code that only runs on a node with a network.
    pub fn network(&self) -> &Network {
        self.network.as_ref().expect("node has a network")
    }

    pub fn network_mut(&mut self) -> &mut Network {
        self.network.as_mut().expect("node has a network")
    }

    pub fn make_runnable(&mut self, tid: Tid, resume: Resume) {
        self.tasks.unblock(tid);
        self.resumes.insert(tid, resume);
        self.run_queue.push(tid);
    }

    pub fn remove_thread(&mut self, tid: Tid) {
        self.tasks.remove_thread(tid);
        self.run_queue.remove(tid);
        self.resumes.remove(&tid);
    }

    /// Wakes a blocked thread, whose syscall returns `result`. One that spins or is held just continues.
    pub fn wake(&mut self, tid: Tid, result: i64) {
        let Some(wait) = self.tasks.unblock(tid) else { return };
        let resume = match wait.reason {
            WaitReason::Spinning { .. } | WaitReason::Stall => Resume::Continue,
            _ => Resume::WithRegisters(wait.syscall.returning(result)),
        };
        self.make_runnable(tid, resume);
        if let WaitReason::Throttled { since, .. } = wait.reason {
            // The script may have paused the node beyond the deadline.
            let end = wait.deadline.unwrap_or(since).min(self.clock.now());
            self.note_end_of_pause(tid, end - since);
        }
        if let WaitReason::Throttled { since, .. } | WaitReason::Spinning { since, .. } = wait.reason {
            self.charge_cpu_time(tid, self.clock.now() - since);
        }
    }

    /// Wakes a blocked thread, which restarts its syscall with the original deadline.
    pub fn restart(&mut self, tid: Tid) {
        let Some(wait) = self.tasks.unblock(tid) else { return };
        let resume = self.prepare_restart(tid, wait);
        self.make_runnable(tid, resume);
    }

    /// Returns how to resume a thread so that it makes the syscall of `wait` again, and stops at it.
    pub fn prepare_restart(&mut self, tid: Tid, wait: Wait) -> Resume {
        let syscall = if wait.syscall.can_have_trap_mark() { wait.syscall.with_trap_mark() } else { wait.syscall };
        self.tasks[tid].interrupted = Some(wait);
        Resume::WithRegisters(syscall.rewound())
    }

    /// Puts an argument for a rewritten syscall into the scratch area, and returns its address.
    /// The area holds one argument at a time.
    pub fn write_scratch(&self, tid: Tid, bytes: &[u8]) -> Address {
        let address = self.scratch(tid);
        self.tasks.process_of(tid).memory.poke_bytes(address, bytes);
        address
    }

    /// Returns the address of the scratch area. The launcher has none, but a large stack.
    pub fn scratch(&self, tid: Tid) -> Address {
        match self.tasks.process_of(tid).scratch {
            NULL => Registers::of(tid).map_or(NULL, |registers| registers.sp() - RED_ZONE - VDSO_DATA_OFFSET),
            scratch => scratch,
        }
    }

    pub fn scratch_string(&self, tid: Tid, text: impl AsRef<[u8]>) -> Address {
        self.write_scratch(tid, &[text.as_ref(), &[0]].concat())
    }

    /// Returns the address of a zero timeout, which serves as a `timespec` and as a `timeval`.
    pub fn zero_timeout(&self, tid: Tid) -> Address {
        self.write_scratch(tid, &Timespec::zeroed().to_bytes())
    }
}
