//! Creates the supervisor, and starts processes under ptrace by way of `launcher.rs`.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::os::fd::{AsFd as _, OwnedFd};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use nix::sched::{CpuSet, sched_getcpu, sched_setaffinity};
use nix::sys::ptrace::{self, Options};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use splitbrain_container::{RawPath, SupervisorConfig, is_foreign_program, program_paths};
use splitbrain_core::base::log_target::SCHEDULER;
use splitbrain_core::base::{Draw, NodeName};
use splitbrain_core::node_options::NodeOptions;
use splitbrain_core::wire::DATA_FOLDER;
use splitbrain_disk::HostInode;
use splitbrain_sys::arch::TraceeMode;

use crate::assertions::AssertionFiles;
use crate::backlog::state::Backlog;
use crate::captured_output::state::CapturedOutput;
use crate::clock::Clock;
use crate::console::ConsoleProgress;
use crate::ids::{Pid, Tid, VirtualPid};
use crate::launcher::{TracedCommand, Variable};
use crate::machine::inodes::Inodes;
use crate::machine::ipc_ids::IpcIds;
use crate::machine::paths::LastLink;
use crate::machine::real_stat::RealStat;
use crate::machine::virtual_files::Substitutes;
use crate::namespaces::files::emulate_mounts;
use crate::own_files::state::PathUse;
use crate::placement::state::MappingPlacement;
use crate::poller::Poller;
use crate::process::{Process, is_go};
use crate::random::Random;
use crate::run_queue::RunQueue;
use crate::sanitizers::NodeSanitizers;
use crate::spin::state::NodeSpin;
use crate::state::{KernelSignals, Program, Supervisor};
use crate::streams::Streams;
use crate::syscall_buffer::state::NodeBuffering;
use crate::syscalls::directories::number_working_directories;
use crate::syscalls::{DiskStops, Profile};
use crate::tasks::Tasks;
use crate::thread::Thread;
use crate::timers::Timers;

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
        splitbrain_sys::ptrace::skip_signals_for_stops();
        // The supervisor holds a duplicate of each file for which a thread may wait.
        splitbrain_os::open_files::raise_limit();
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
            backlog: Backlog::default(),
            buffering: NodeBuffering::default(),
            syscall_log: None,
            terminal: None,
            console: ConsoleProgress::default(),
            network: None,
            disk: None,
            last_wipe: None,
            real_stat: RealStat::default(),
            unreported_gaps: Vec::new(),
            namespaces: None,
            redirection: None,
            credentials: None,
            is_in_image: false,
            placement: MappingPlacement::if_needed(),
            data_directory: None,
            own_files: None,
            captured_output: CapturedOutput::of_this_process(),
            debugger: None,
            spin: NodeSpin::default(),
            stacks: None,
            stalls: None,
            watchdog: Arc::default(),
            step_limit_ms,
            has_watchdog: false,
            tracee_mode: TraceeMode::set()?,
            end: None,
            host_refusal: Cell::new(None),
        };
        Ok((supervisor, program_ends))
    }

    /// Gives the files that the master has prepared for the node virtual numbers and times.
    pub fn adopt_files(&mut self, config: &SupervisorConfig) -> io::Result<()> {
        self.inodes.open_journal(&config.file_times);
        if let Some(mounts) = &config.emulated_mounts {
            emulate_mounts(self, mounts);
        }
        if let Some((files, nodes)) = config.own_files.as_ref().zip(config.file_times.parent()) {
            self.use_own_files(files, nodes, config.network.is_some())?;
        }
        self.data_directory = std::env::var_os(DATA_FOLDER).map(|it| self.path_on_host(it.as_ref(), LastLink::Keep));
        number_working_directories(self);
        // The master may have given a new or wiped directory the inode of a file that a node has known.
        let data =
            self.data_directory.clone().filter(|data| fs::read_dir(data).is_ok_and(|mut it| it.next().is_none()));
        for file in data.into_iter().chain(["/proc/self/fd/2".into()]).filter_map(|path| fs::metadata(path).ok()) {
            self.note_created(HostInode::of(&file));
        }
        self.inodes.end_step();
        Ok(())
    }

    /// Notes the files of a volume that has just been filled. They may have the inodes of files that a node has known.
    pub fn adopt_volume(&mut self, path: &Path) -> io::Result<()> {
        let file = path.symlink_metadata()?;
        self.note_created(HostInode::of(&file));
        if file.is_dir() {
            let children: BTreeSet<_> = fs::read_dir(path)?.flatten().map(|entry| entry.path()).collect();
            for child in children {
                self.adopt_volume(&child)?;
            }
        }
        Ok(())
    }

    /// Starts the node's program, which stays stopped until the first step.
    ///
    /// # Errors
    /// The kernel refuses, for example to allow ptrace.
    pub fn start_program(&mut self, argv: &[String], [stdin, stdout]: [OwnedFd; 2]) -> io::Result<()> {
        let directory = self.network.as_ref().and_then(|network| network.config().working_directory.clone());
        let stderr = io::stderr().as_fd().try_clone_to_owned()?;
        let pid = self.spawn(argv, &[], [stdin, stdout, stderr], self.program.virtual_pid, directory)?;
        (self.program.pid, self.program.pgid) = (Some(pid), Some(pid));
        Ok(())
    }

    /// Starts a traced process, by default in the master's working directory.
    pub fn spawn(
        &mut self,
        argv: &[String],
        variables: &[Variable],
        streams: [OwnedFd; 3],
        virtual_pid: VirtualPid,
        directory: Option<RawPath>,
    ) -> io::Result<Pid> {
        let directory = directory.or_else(|| self.network.as_ref()?.config().project_directory.clone());
        let executable = argv.first().and_then(|name| self.find_executable(name, directory.as_deref()));
        let profile = Profile {
            is_foreign: executable.as_deref().is_some_and(is_foreign_program),
            // The filter is fixed here, also if the program is a wrapper that later executes a Go program.
            is_go: executable.is_some_and(|path| is_go(&path)),
            emulates_namespaces: self.namespaces.is_some(),
            emulates_mounts: self.redirection.is_some(),
            places_mappings: self.placement.is_some(),
            emulates_ids: self.credentials.is_some(),
            is_in_image: self.is_in_image,
            is_ordinary_user: self.initial_uid().is_some_and(|uid| uid != 0),
            has_network: self.network.is_some(),
            has_terminal: self.terminal.is_some(),
            notes_refusals: self.stacks.is_some(),
            has_stalls: self.stalls.is_some(),
            has_cost: self.options.cost.is_some(),
            disk: match &self.disk {
                Some(disk) if disk.may_fail_reads() => DiskStops::Reads,
                Some(_) => DiskStops::Changes,
                None => DiskStops::None,
            },
        };
        let on_host = directory.as_ref().map(|directory| self.prepare_directory(directory)).transpose()?;
        log::info!(target: SCHEDULER, "process {virtual_pid} starts: {argv:?}");
        let pid = self.launch(TracedCommand { profile, argv, variables, streams, directory: on_host })?;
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
        self.tasks[pid].credentials.clone_from(&self.credentials);
        self.tasks.add_thread(Tid::leader_of(pid), Thread::new(pid, virtual_pid));
        self.run_queue.push(Tid::leader_of(pid));
        if let Some(directory) = directory.or_else(|| std::env::current_dir().ok().map(RawPath::from)) {
            self.note_entered_directory(pid, &directory);
        }
        Ok(pid)
    }

    /// Returns the kernel's path of the directory in which a process is about to start.
    fn prepare_directory(&mut self, directory: &Path) -> io::Result<PathBuf> {
        let Some(mut path) = self.resolve_own_path(directory, LastLink::Follow) else {
            return Ok(directory.to_owned());
        };
        self.redirection_mut().paths.prefer_mount(&path);
        self.prepare_resolved(&mut path, PathUse::Hold)?;
        Ok(path.on_host)
    }

    fn launch(&mut self, command: TracedCommand<'_>) -> io::Result<Pid> {
        if !self.has_watchdog {
            self.has_watchdog = true;
            // The watchdog's thread, which reads the clock often, must not inherit the trap.
            self.tracee_mode.suspended(|| self.watchdog.start(self.step_limit_ms))?;
        }
        self.tracee_mode.suspended(|| command.spawn())
    }

    /// Searches `PATH`, as `execvp` does in `directory`.
    fn find_executable(&self, name: &str, directory: Option<&Path>) -> Option<PathBuf> {
        let paths = program_paths(name).into_iter().map(|path| directory.unwrap_or(".".as_ref()).join(path));
        paths.map(|path| self.path_on_host(&path, LastLink::Follow)).find(|file| file.is_file())
    }
}
