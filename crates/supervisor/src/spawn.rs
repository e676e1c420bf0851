//! Starts a process under ptrace.
//!
//! The supervisor spawns its own executable as a launcher (`master node traced PROFILE -- COMMAND`). The
//! launcher asks to be traced, restricts itself, and executes the command.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::{fs, io};

use nix::sched::{CpuSet, sched_getcpu, sched_setaffinity};
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::{SigSet, Signal, raise};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use rustix::thread::CapabilitySet;
use splitbrain_container::{
    EmulatedMounts, RawPath, SERVER_CAPABILITIES, TURN_SECONDS, exec_program, keep_capabilities, node_command,
    not_started, program_variable, restrict_socket_families_of_tracee, unescape_variables,
};
use splitbrain_core::base::log_target::SCHEDULER;
use splitbrain_core::base::{Draw, NodeName};
use splitbrain_core::node_options::NodeOptions;
use splitbrain_core::wire::DATA_FOLDER;
use splitbrain_core::wire::assertion::ASSERTION_VARIABLES;
use splitbrain_core::wire::supervisor::ConsoleStatus;
use splitbrain_disk::HostInode;
use splitbrain_host::diagnostic_log;
use splitbrain_sys::TscTrap;

use crate::assertions::AssertionFiles;
use crate::clock::Clock;
use crate::ids::{Pid, Tid, VirtualPid};
use crate::instructions::trap_rdtsc;
use crate::machine::inodes::Inodes;
use crate::machine::ipc_ids::IpcIds;
use crate::machine::limits::Limits;
use crate::machine::paths::LastLink;
use crate::machine::virtual_files::Substitutes;
use crate::poller::Poller;
use crate::process::{Process, is_go};
use crate::random::Random;
use crate::run_queue::RunQueue;
use crate::sanitizers::NodeSanitizers;
use crate::seccomp::install_filter;
use crate::spin::state::NodeSpin;
use crate::state::{KernelSignals, Program, Supervisor};
use crate::streams::Streams;
use crate::syscalls::{DiskStops, Profile};
use crate::tasks::Tasks;
use crate::thread::Thread;
use crate::timers::Timers;
use crate::watchdog::Watchdog;

/// A cache that the first run wrote would change the addresses, and so the order of sets, in the second.
const NO_BYTECODE_CACHE: (&str, &str) = ("PYTHONDONTWRITEBYTECODE", "1");
/// With the one CPU that a node has, a stall would hold all goroutines.
const GO_THREADS: (&str, &str) = ("GOMAXPROCS", "4");

impl Supervisor {
    /// Returns the supervisor of a node, and the stdin and stdout for its program, which has not
    /// been started yet. `incarnation` counts the restarts of the node.
    ///
    /// # Errors
    /// The kernel refuses a pipe, or to set the CPU affinity.
    pub fn new(name: NodeName, incarnation: u64, seed: Draw, step_limit_ms: u64) -> io::Result<(Self, [OwnedFd; 2])> {
        let node = u64::from(name.number);
        // A ptrace stop takes three times as long if tracer and tracee are on different CPUs.
        let mut cpus = CpuSet::new();
        cpus.set(sched_getcpu()?)?;
        sched_setaffinity(Pid::from_raw(0), &cpus)?;
        // The supervisor holds a duplicate of each file for which a thread may wait.
        splitbrain_host::open_files::raise_limit();
        let (streams, program_ends) = Streams::new()?;
        let virtual_pid = VirtualPid::of_main_process(node, incarnation);
        let supervisor = Self {
            options: NodeOptions::default(),
            program: Program { virtual_pid, ..Program::default() },
            tasks: Tasks::new(node),
            run_queue: RunQueue::default(),
            resumes: BTreeMap::new(),
            poller: Poller::new()?,
            has_closed_fds: false,
            clock: Clock::new(node),
            timers: Timers::default(),
            random: Random::new(seed),
            cpu_timers: Vec::new(),
            kernel_signals: KernelSignals::default(),
            inodes: Inodes::new(name, incarnation),
            substitutes: Substitutes::default(),
            assertions: AssertionFiles::new(name),
            sanitizers: NodeSanitizers::default(),
            ipc_ids: IpcIds::default(),
            unknown_syscalls: BTreeSet::new(),
            streams,
            syscall_log: None,
            terminal: None,
            line_reader: None,
            console_status: ConsoleStatus::default(),
            network: None,
            disk: None,
            namespaces: None,
            data_directory: None,
            debugger: None,
            spin: NodeSpin::default(),
            stacks: None,
            stalls: None,
            watchdog: Watchdog::start(step_limit_ms),
            // The watchdog's thread, which reads the clock often, must not inherit this.
            tsc_trap: TscTrap::set()?,
            end: None,
            host_refusal: Cell::new(None),
        };
        Ok((supervisor, program_ends))
    }

    /// Gives the files that the master has prepared for the node virtual numbers and times.
    pub fn adopt_files(&mut self, journal: &Path, mounts: Option<&EmulatedMounts>) {
        self.inodes.open_journal(journal);
        if let Some(mounts) = mounts {
            self.emulate_mounts(mounts);
        }
        self.data_directory = std::env::var_os(DATA_FOLDER).map(|it| self.path_on_host(it.as_ref(), LastLink::Keep));
        self.number_working_directories();
        // The master may have given a new or wiped directory the inode of a file that a node has known.
        let data =
            self.data_directory.clone().filter(|data| fs::read_dir(data).is_ok_and(|mut it| it.next().is_none()));
        for file in data.into_iter().chain(["/proc/self/fd/2".into()]).filter_map(|path| fs::metadata(path).ok()) {
            self.note_created(HostInode::of(&file));
        }
        self.inodes.end_step();
    }

    /// Starts the node's program, which stays stopped until the first step.
    ///
    /// # Errors
    /// The kernel refuses, for example to allow ptrace.
    pub fn start_program(&mut self, argv: &[String], [stdin, stdout]: [Stdio; 2]) -> io::Result<()> {
        let directory = self.network.as_ref().and_then(|network| network.config.working_directory.clone());
        let pid = self.spawn(argv, [stdin, stdout, Stdio::inherit()], self.program.virtual_pid, directory)?;
        (self.program.pid, self.program.pgid) = (Some(pid), Some(pid));
        Ok(())
    }

    /// Starts a traced process, by default in the master's working directory.
    pub fn spawn(
        &mut self,
        argv: &[String],
        [stdin, stdout, stderr]: [Stdio; 3],
        virtual_pid: VirtualPid,
        directory: Option<RawPath>,
    ) -> io::Result<Pid> {
        let directory = directory.or_else(|| self.network.as_ref()?.config.project_directory.clone());
        let executable = argv.first().and_then(|name| self.find_executable(name, directory.as_deref()));
        let profile = Profile {
            // The filter is fixed here, also if the program is a wrapper that later executes a Go program.
            is_go: executable.is_some_and(|path| is_go(&path)),
            emulates_namespaces: self.namespaces.is_some(),
            is_ordinary_user: self.user().is_some_and(|user| user.id() != 0),
            has_network: self.network.is_some(),
            has_terminal: self.terminal.is_some(),
            notes_refusals: self.stacks.is_some(),
            has_stalls: self.stalls.is_some(),
            disk: match &self.disk {
                Some(disk) if disk.may_fail_reads => DiskStops::Reads,
                Some(_) => DiskStops::Changes,
                None => DiskStops::None,
            },
        };
        let mut command = node_command("/proc/self/exe", 0);
        command.arg("traced").arg(serde_json::to_string(&profile)?).arg("--").args(argv);
        if profile.has_stalls && program_variable(GO_THREADS.0).is_none() {
            command.envs([GO_THREADS]);
        }
        if let Some(directory) = &directory {
            command.current_dir(self.path_on_host(directory, LastLink::Follow));
        }
        // A program may signal its whole process group, so it gets one of its own.
        command.stdin(stdin).stdout(stdout).stderr(stderr).process_group(0);
        command.env_remove(TURN_SECONDS).env_remove(diagnostic_log::INHERITED);
        log::info!(target: SCHEDULER, "process {virtual_pid} starts: {argv:?}");
        let pid = Pid::from_raw(self.tsc_trap.suspended(|| command.spawn())?.id().cast_signed());
        if let WaitStatus::Exited(..) = waitpid(pid, Some(WaitPidFlag::__WALL | WaitPidFlag::WUNTRACED))? {
            return Err(io::Error::other("the kernel refused ptrace"));
        }
        let events = Options::PTRACE_O_TRACESECCOMP
            | Options::PTRACE_O_TRACECLONE
            | Options::PTRACE_O_TRACEFORK
            | Options::PTRACE_O_TRACEVFORK
            | Options::PTRACE_O_TRACEEXEC
            | Options::PTRACE_O_TRACESYSGOOD;
        // When the supervisor exits, the kernel kills all tracees.
        ptrace::setoptions(pid, events | Options::PTRACE_O_EXITKILL)?;
        self.tasks.add_process(pid, Process::new(pid, virtual_pid, self.clock.now())?);
        self.tasks.add_thread(Tid::leader_of(pid), Thread::new(pid, virtual_pid));
        self.run_queue.push(Tid::leader_of(pid));
        if let Some(directory) = directory.or_else(|| std::env::current_dir().ok().map(RawPath::from)) {
            self.note_entered_directory(pid, &directory);
        }
        Ok(pid)
    }

    /// Searches `PATH`, as `execvp` does in `directory`.
    fn find_executable(&self, name: &str, directory: Option<&Path>) -> Option<PathBuf> {
        let search_path = if name.contains('/') { ".".into() } else { program_variable("PATH")? };
        let candidates =
            std::env::split_paths(&search_path).map(|it| directory.unwrap_or(".".as_ref()).join(it).join(name));
        candidates.map(|path| self.path_on_host(&path, LastLink::Follow)).find(|file| file.is_file())
    }
}

/// The launcher: lets the parent trace this process, and executes `argv`. Returns only on failure.
///
/// # Errors
/// The kernel refuses, or the program cannot be started.
pub fn exec_traced(profile: Profile, argv: &[String]) -> io::Result<Infallible> {
    become_tracee(profile)?;
    let error = exec_program(argv, |command| {
        unescape_variables(command);
        // Without this variable Python seeds its hashes with `getrandom`, and so from the run's seed.
        command.env_remove("PYTHONHASHSEED");
        let defaults = [NO_BYTECODE_CACHE].into_iter().chain(ASSERTION_VARIABLES);
        command.envs(defaults.filter(|(variable, _)| program_variable(variable).is_none()))
    });
    Err(not_started(&argv[0], &error))
}

fn become_tracee(profile: Profile) -> io::Result<()> {
    ptrace::traceme()?;
    // The supervisor sets its ptrace options during this stop.
    raise(Signal::SIGSTOP)?;
    // Nothing of the shell that has started the master may reach the program.
    splitbrain_sys::close_other_fds_on_exec()?;
    splitbrain_sys::reset_signal_actions();
    SigSet::empty().thread_set_mask()?;
    Limits::default().apply_to_this_process()?;
    keep_capabilities(if profile.is_ordinary_user { CapabilitySet::empty() } else { SERVER_CAPABILITIES })?;
    if profile.has_network {
        restrict_socket_families_of_tracee()?;
    }
    trap_rdtsc()?;
    install_filter(profile)
}
