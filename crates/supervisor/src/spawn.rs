//! Starts the program under ptrace: what the supervisor does, and the new process before it becomes the program.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use nix::libc;
use nix::sched::{CpuSet, sched_getcpu, sched_setaffinity};
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::{Signal, raise};
use nix::sys::wait::{WaitPidFlag, waitpid};
use nix::unistd::Pid;
use rustix::process::{TimeStampCounterReadability, set_time_stamp_counter_readability};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter, SeccompRule, TargetArch,
};
use splitbrain_container::{
    SERVER_CAPABILITIES, TURN_SECONDS, keep_capabilities, node_command, not_started, restrict_socket_families,
};
use splitbrain_core::base::{Dice, Draw};

use crate::calls::{CALLS, CALLS_WITH_NETWORK, Stops};
use crate::process::{Process, is_go};
use crate::program_end::EndRequest;
use crate::state::Supervisor;
use crate::streams::Streams;
use crate::thread::Thread;
use crate::time::{EPOCH, SECOND};
use crate::watch::Watch;

/// How many bytes a program may write before it has taken its first line. One that writes more writes without end.
pub(super) const OUTPUT_AT_THE_BEGINNING: usize = 1 << 24;
/// The virtual pid of the first process of node 0, and how far those of the nodes are apart. A restarted
/// node has the next number.
const FIRST_NUMBER: u64 = 10_000;
const NUMBERS_OF_A_NODE: u64 = 100;
/// The number of the first thread or process that a program of node 0 starts, and how many of these a node has.
const FIRST_STARTED: u64 = 1_000_000;
const STARTED_BY_A_NODE: u64 = 1_000;

impl Supervisor {
    /// Returns the supervisor of the node with this number, and the standard input and output for its program, which was not
    /// started yet. `incarnation` counts the restarts of the node, and `chance` is the key of all that the program draws.
    ///
    /// # Errors
    /// The kernel refuses a file, or a processor of its own.
    pub fn new(node: u64, incarnation: u64, chance: Draw, step_limit: u64) -> io::Result<(Self, [OwnedFd; 2])> {
        let place = node % 1_000;
        // A switch between two processors takes three times as long as one on the same processor.
        let mut processors = CpuSet::new();
        processors.set(sched_getcpu()?)?;
        sched_setaffinity(Pid::from_raw(0), &processors)?;
        let number = |number| i32::try_from(number).expect("it is small");
        let (streams, ends) = Streams::new()?;
        let supervisor = Self {
            program: Pid::from_raw(0),
            group_of_program: Pid::from_raw(0),
            program_end: None,
            end_request: EndRequest::None,
            first_number: number(FIRST_NUMBER + NUMBERS_OF_A_NODE * place + incarnation % NUMBERS_OF_A_NODE),
            processes: BTreeMap::new(),
            threads: BTreeMap::new(),
            stopped_early: Vec::new(),
            ready: VecDeque::new(),
            now: 0,
            date_at_start: EPOCH * SECOND,
            timer_file_clocks: BTreeMap::new(),
            timers: Vec::new(),
            timer_signals: Vec::new(),
            end: None,
            looks: 0,
            rounds_of_looks: 0,
            other_waits: 0,
            events: 0,
            waits: 0,
            stops: 0,
            busy_steps: 0,
            counter: 0,
            random_files: BTreeSet::new(),
            next_number: number(FIRST_STARTED + STARTED_BY_A_NODE * place),
            node,
            random: Dice::new(chance),
            streams,
            network: None,
            output_limit: OUTPUT_AT_THE_BEGINNING,
            watch: Watch::start(step_limit),
        };
        Ok((supervisor, ends))
    }

    /// Starts the program of the node, stopped before its first instruction.
    ///
    /// # Errors
    /// The kernel refuses, for example to trace processes.
    pub fn start(&mut self, words: &[String], [input, output]: [Stdio; 2]) -> io::Result<()> {
        let folder = self.network.as_ref().and_then(|network| network.place.folder.clone());
        self.program = self.start_process(words, [input, output, Stdio::inherit()], self.first_number, folder)?;
        self.group_of_program = self.program;
        Ok(())
    }

    /// Starts a process with this number, and these files as its standard input, output and error. It begins in the
    /// folder of the master if none is given.
    pub(super) fn start_process(
        &mut self,
        words: &[String],
        [input, output, errors]: [Stdio; 3],
        number: i32,
        folder: Option<PathBuf>,
    ) -> io::Result<Pid> {
        let mut command = node_command("/proc/self/exe", 0);
        command.arg("traced").args(self.network.is_some().then_some("--with-network")).arg("--").args(words);
        if let Some(folder) = folder {
            command.current_dir(folder);
        }
        // A program may signal its whole process group.
        command.stdin(input).stdout(output).stderr(errors).process_group(0).env_remove(TURN_SECONDS);
        let process = Pid::from_raw(i32::try_from(command.spawn()?.id()).expect("a process id"));
        waitpid(process, Some(WaitPidFlag::__WALL | WaitPidFlag::WUNTRACED))?;
        let events = Options::PTRACE_O_TRACESECCOMP
            | Options::PTRACE_O_TRACECLONE
            | Options::PTRACE_O_TRACEFORK
            | Options::PTRACE_O_TRACEVFORK
            | Options::PTRACE_O_TRACEEXEC
            | Options::PTRACE_O_TRACESYSGOOD;
        // When the supervisor ends, the kernel kills the program and what that has started.
        ptrace::setoptions(process, events | Options::PTRACE_O_EXITKILL)?;
        let id = process.as_raw();
        self.processes.insert(id, Process::new(process, number, 0)?);
        self.threads.insert(id, Thread::new(id, number));
        self.ready.push_back(id);
        Ok(process)
    }
}

/// Lets the parent trace this process, and becomes the program. Returns only on failure.
pub fn become_program(words: &[String], has_network: bool) -> io::Error {
    // The filter stays as it is if a launcher starts a Go program later.
    let is_go = words.first().and_then(|name| find(name)).is_some_and(|program| is_go(&program));
    match prepare(is_go, has_network) {
        Ok(()) => match words.split_first() {
            // Python then draws the order of its sets from the seed.
            Some((name, arguments)) => {
                let error = Command::new(name).args(arguments).env_remove("PYTHONHASHSEED").exec();
                not_started(name, &error)
            }
            None => io::Error::new(io::ErrorKind::InvalidInput, "no program to run"),
        },
        Err(error) => error,
    }
}

fn prepare(is_go: bool, has_network: bool) -> io::Result<()> {
    ptrace::traceme()?;
    // The supervisor takes over while this process is stopped.
    raise(Signal::SIGSTOP)?;
    keep_capabilities(SERVER_CAPABILITIES)?;
    if has_network {
        restrict_socket_families()?;
    }
    let filter = filter(is_go, has_network).map_err(io::Error::other)?;
    // The counter of the processor would tell the true time: reading it is a signal, and `stops.rs` answers it.
    set_time_stamp_counter_readability(TimeStampCounterReadability::RaiseSIGSEGV)?;
    seccompiler::apply_filter(&filter_of_syncs().map_err(io::Error::other)?).map_err(io::Error::other)?;
    seccompiler::apply_filter(&filter).map_err(io::Error::other)
}

/// Returns the file of a program, which is searched for as the kernel does it.
fn find(name: &str) -> Option<PathBuf> {
    if name.contains('/') {
        return Some(PathBuf::from(name));
    }
    let folders = std::env::var_os("PATH")?;
    std::env::split_paths(&folders).map(|folder| folder.join(name)).find(|file| file.is_file())
}

/// Returns the filter that stops the program at the calls in [`CALLS`], and with a network at [`CALLS_WITH_NETWORK`].
fn filter(is_go: bool, has_network: bool) -> Result<BpfProgram, seccompiler::BackendError> {
    let rule = |argument, operator, value| {
        SeccompCondition::new(argument, SeccompCmpArgLen::Dword, operator, value)
            .and_then(|condition| SeccompRule::new(vec![condition]))
    };
    let mut rules: BTreeMap<i64, Vec<SeccompRule>> = BTreeMap::new();
    let with_network = if has_network { CALLS_WITH_NETWORK } else { &[] };
    for call in CALLS.iter().chain(with_network) {
        rules.entry(call.number).or_default().extend(match call.stops {
            Stops::Always | Stops::UnlessInGo(..) if !is_go => Vec::new(),
            Stops::Always => Vec::new(),
            Stops::IfBit(argument, bit) => vec![rule(argument, SeccompCmpOp::MaskedEq(bit), bit)?],
            Stops::If(argument, value) => vec![rule(argument, SeccompCmpOp::Eq, value)?],
            Stops::Unless(argument, value) | Stops::UnlessInGo(argument, value) => {
                vec![rule(argument, SeccompCmpOp::Ne, value)?]
            }
        });
    }
    SeccompFilter::new(rules, SeccompAction::Allow, SeccompAction::Trace(0), TargetArch::x86_64)?.try_into()
}

/// Returns the filter that lets `fsync` and `fdatasync` succeed at once. A sync takes no virtual time, and a node never loses
/// what the kernel has, so the wait for the disk would only slow the run. The standard streams are left out: loggers sync
/// them, and a pipe answers with an error.
fn filter_of_syncs() -> Result<BpfProgram, seccompiler::BackendError> {
    const STANDARD_ERROR: u64 = 2;
    let is_other_file = SeccompCondition::new(0, SeccompCmpArgLen::Dword, SeccompCmpOp::Gt, STANDARD_ERROR)?;
    let rule = SeccompRule::new(vec![is_other_file])?;
    let rules = [libc::SYS_fsync, libc::SYS_fdatasync].map(|call| (call, vec![rule.clone()]));
    SeccompFilter::new(rules.into(), SeccompAction::Allow, SeccompAction::Errno(0), TargetArch::x86_64)?.try_into()
}
