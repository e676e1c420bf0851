//! Starts nodes as processes, each in a process group of its own.
//!
//! `launcher.rs` starts nodes that read and write lines, and `starting.rs` finds out how user programs run.
//! Programs with a network of their own are started here.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use splitbrain_container::{
    DeviceConfig, FOLDER_OF_NODES, NetworkConfig, NodeNamespaces, PROJECT_FOLDER, RawPath, escape_variable,
    node_command,
};
use splitbrain_core::addresses::{SHARED_ADDRESS, address_of};
use splitbrain_core::base::log_target::PROCESSES;
use splitbrain_core::base::{NodeKind, NodeName, SystemError};
use splitbrain_core::gap::{Gap, GapKind};
use splitbrain_core::gateway::{Access, ClientCommands};
use splitbrain_core::run_directory::remove_tree;
use splitbrain_core::wire::program_disk::DiskSetup;
use splitbrain_files::{NodeDirectories, UserFiles};
use splitbrain_orchestrator::{
    Beginning, FailureMoment, Host, Interruption, LineCapture, NodeFiles, NodeSpec, NodeStart, OptionRequirement,
    Ports, ProgramNetwork, ReadinessProbe, ReadinessSigns, RunLoops, Runtime, ServerProgram, Spawner, Transport,
    WorkingDirectory,
};
use splitbrain_os::features::{HostFeature, needs_linux};
use splitbrain_os::platform::platform;
use splitbrain_os::temporary::TemporaryDirectory;
use splitbrain_os::{fixed_modes, open_files};
use splitbrain_protocols::node::DATA_FOLDER;

use crate::context::{LaunchContext, TimeMode};
use crate::cpus::{on_all_cpus, pin_to_current_cpu, pin_to_nth_cpu, unpin};
use crate::debugging::DebugHook;
use crate::file_times::FileTimesJournal;
use crate::launcher::{Confinement, Launcher, fix_environment, open_log, unusable_option};
use crate::listener::listener_below;
use crate::log_tail::LogTail;
use crate::networked::{HostsFile, NetworkedHost, StartedNode};
use crate::node_process::NodeProcess;
use crate::pipes::NodePipes;
use crate::private_folders::{EmulatedFolders, PrivateFolders};
use crate::process_host::ProcessHost;
use crate::project_copy::copy_working_directory;
use crate::reruns;
use crate::shims::ShimFiles;
use crate::stacks::StackCollector;
use crate::starting;
use crate::syscall_logs::SyscallLogs;
use crate::watchdog::Watchdog;

/// The directory, in that of a node, in which its supervisors keep the undo log of its disk between incarnations.
pub const UNDO_LOG_DIRECTORY: &str = "unsynced";

const LOCALHOST: &str = "network=localhost";

/// Starts nodes as processes.
#[derive(Default)]
pub struct Processes {
    context: LaunchContext,
    /// The directory in which each node has a directory of its name.
    nodes: PathBuf,
    /// `None` until the first node starts.
    watchdog: Option<Rc<Watchdog>>,
    /// The directories of undo logs. These have the host's inode numbers, so they must not stay in the run directory.
    undo_logs: BTreeMap<NodeName, TemporaryDirectory>,
    /// The processes that [`Spawner::prepare`] has started, and how, until their nodes are spawned.
    prepared: BTreeMap<NodeName, (Runtime, NodePipes)>,
    /// The nodes with a network of their own that [`Spawner::prepare`] has started, until they are spawned.
    prepared_with_network: BTreeMap<NodeName, StartedNode>,
    /// The directories of each node with a network.
    directories: BTreeMap<NodeName, NodeDirectories>,
    /// The data directory of each server that runs a user's program without a network.
    plain_directories: BTreeMap<NodeName, Rc<NodeDirectories>>,
    user_files: Rc<RefCell<UserFiles>>,
    /// Whether nodes find the directory of all nodes as [`FOLDER_OF_NODES`].
    renames_nodes: bool,
    /// This follows `directories`, which save files from it when they are dropped.
    emulated_folders: EmulatedFolders,
    hosts: HostsFile,
    confinement: Option<Rc<dyn Confinement>>,
    /// Whether this is a later attempt at the run.
    is_rerun: bool,
}

impl Processes {
    /// Binds the calling thread to the CPU on which it runs, and starts nodes there with `executable`, which must
    /// be the master's own program. A node keeps its files in a directory of its name below `nodes`. A step may take
    /// `step_limit` of wall time. The nodes are killed when this thread ends.
    #[must_use]
    pub fn on_this_processor(
        executable: PathBuf,
        nodes: PathBuf,
        step_limit: Duration,
        interruption: Interruption,
    ) -> Self {
        pin_to_current_cpu();
        let shims = Rc::new(ShimFiles::new(absolute(&nodes).join("shims")));
        let file_times = Rc::new(FileTimesJournal::new(absolute(&nodes).join("file-times")));
        Self::new(
            LaunchContext { executable, step_limit, interruption, shims, file_times, ..Default::default() },
            nodes,
        )
    }

    fn new(context: LaunchContext, nodes: PathBuf) -> Self {
        let hosts = HostsFile { path: absolute(&nodes).join("hosts"), ..HostsFile::default() };
        Self { context, nodes, hosts, ..Self::default() }
    }

    /// Lets later runs reuse the processes of programs that can start over.
    #[must_use]
    pub fn with_idle_nodes(mut self) -> Self {
        self.context.idle = Some(Rc::default());
        self
    }

    /// Lets a failure quote the error of a program even if a long stack trace follows that. This changes transcripts.
    #[must_use]
    pub fn quoting_errors(mut self) -> Self {
        self.context.log_tail = LogTail::WithError;
        self
    }

    /// Saves the stacks of supervised programs if the run fails. This is for a single run.
    #[must_use]
    pub fn saving_stacks(mut self) -> Self {
        self.context.stacks = Some(StackCollector::new(&self.context.interruption));
        self
    }

    /// Makes supervisors log the syscalls of their programs.
    #[must_use]
    pub fn logging_syscalls(mut self, logs: SyscallLogs) -> Self {
        self.context.syscall_logs = Some(Rc::new(logs));
        self
    }

    /// Gives later runs a CPU of their own for each `worker`, the number of a thread that executes runs.
    #[must_use]
    pub fn for_worker(mut self, worker: usize) -> Self {
        self.context.worker = Some(worker);
        self
    }

    /// Confines all user programs, in this run.
    #[must_use]
    pub fn confined_by(self, confinement: Rc<dyn Confinement>) -> Self {
        Self { confinement: Some(confinement), ..self }
    }

    /// Connects supervisors to a debugger.
    #[must_use]
    pub fn debugged_by(mut self, hook: DebugHook) -> Self {
        self.context.debugger = Some(hook);
        self
    }

    /// Tells supervisors the spin loops of an earlier run of the same script. Those that this run finds are added.
    #[must_use]
    pub fn knowing_loops(mut self, loops: RunLoops) -> Self {
        self.context.loops = loops;
        self
    }

    /// Plants a bug in built-in servers: one of `planted::BUGS` in splitbrain-explore.
    #[must_use]
    pub fn with_planted_bug(mut self, planted_bug: Option<&'static str>) -> Self {
        self.context.planted_bug = planted_bug;
        self
    }

    /// Sets how time passes in the run. In real time nodes get several messages at once and work at the same time,
    /// so the calling thread leaves its CPU.
    #[must_use]
    pub fn with_time(mut self, mode: TimeMode) -> Self {
        self.context.time_mode = mode;
        if mode == TimeMode::Wall {
            unpin();
        }
        self
    }

    /// Ends the processes that wait for the next run. Returns whether the last run has reused any.
    pub fn forget_idle_nodes(&self) -> bool {
        self.context.idle.as_ref().is_some_and(|idle| idle.forget())
    }

    /// Prepares the next run: empties the directories of the nodes, and keeps what was learned about programs.
    ///
    /// # Errors
    /// The files of the last run cannot be removed.
    pub fn for_next_run(&self) -> Result<Self, SystemError> {
        if let Some(worker) = self.context.worker {
            // A program that runs in real time may have made the thread leave its CPU. The process id lets
            // searches that run side by side on this machine begin with different CPUs.
            pin_to_nth_cpu(worker + std::process::id() as usize);
        }
        self.context.file_times.remove();
        self.user_files.borrow_mut().forget_found();
        self.forget_nodes().map_err(SystemError::while_trying(|| format!("empty {}", self.nodes.display())))?;
        Ok(self.without_nodes().knowing_loops(RunLoops::default()))
    }

    fn without_nodes(&self) -> Self {
        Self { user_files: Rc::clone(&self.user_files), ..Self::new(self.context.clone(), self.nodes.clone()) }
    }

    /// Empties the directories of the nodes. A log is emptied and not removed, because an idle process still writes to
    /// it.
    fn forget_nodes(&self) -> io::Result<()> {
        let entries = match fs::read_dir(&self.nodes) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            entries => entries?,
        };
        for entry in entries {
            let directory = entry?.path();
            if !directory.is_dir() {
                continue;
            }
            for name in ["data", "files"] {
                remove_tree(&directory.join(name))?;
            }
            let log = directory.join("log");
            if log.exists() {
                fs::write(log, "")?;
            }
        }
        Ok(())
    }

    fn watchdog(&mut self) -> Result<Rc<Watchdog>, SystemError> {
        if self.watchdog.is_none() {
            self.watchdog = Some(Rc::new(Watchdog::start(self.context.step_limit, self.context.interruption.clone())?));
        }
        Ok(Rc::clone(self.watchdog.as_ref().expect("started above")))
    }

    /// Returns the directory with all files of a node, which outlive its process.
    fn directory_of(&self, name: NodeName) -> PathBuf {
        self.nodes.join(name.to_string())
    }

    /// Creates the directory for the undo log of a node, and returns the path of the log.
    fn undo_log(&mut self, name: NodeName) -> Result<PathBuf, SystemError> {
        let directory = self.directory_of(name).join(UNDO_LOG_DIRECTORY);
        create_directory(&directory)?;
        Ok(self
            .undo_logs
            .entry(name)
            .or_insert_with(|| TemporaryDirectory::adopt(absolute(&directory)))
            .path()
            .join("log"))
    }

    /// Makes the directories of a node, and returns what starts its process.
    fn launcher(
        &mut self,
        name: NodeName,
        program: &ServerProgram,
        beginning: Beginning,
        disk: Option<&DiskSetup>,
    ) -> Result<Launcher, SystemError> {
        open_files::raise_limit_if_near();
        let directory = self.directory_of(name);
        // Clients are built in, unless they have a network, in which they run user commands.
        if (name.is_server() || program.networked().is_some())
            && let Some(confinement) = &self.confinement
        {
            confinement.prepare(name)?;
        }
        create_directory(&directory)?;
        let data = if name.is_server() {
            let data = directory.join("data");
            create_directory(&data)?;
            // Absolute, because a program may change its working directory.
            Some(absolute(&data))
        } else {
            None
        };
        if let (Some(spec), Some(data)) = (program.piped(), &data) {
            self.before_command(&spec.words);
            let new = || Rc::new(NodeDirectories::new(name, data.clone(), &self.nodes, &self.user_files));
            self.plain_directories.entry(name).or_insert_with(new);
        }
        Ok(Launcher {
            name,
            program: program.clone(),
            log: directory.join("log"),
            data,
            directories: self.plain_directories.get(&name).map(Rc::downgrade).unwrap_or_default(),
            context: self.context.clone(),
            watchdog: self.watchdog()?,
            beginning,
            disk: disk.map(|setup| self.undo_log(name).map(|log| (setup.clone(), log))).transpose()?,
            confinement: self.confinement.clone(),
        })
    }

    /// Starts the process of a node that is spawned later, unless the node can continue with an idle process.
    fn start_early(
        &mut self,
        name: NodeName,
        program: &ServerProgram,
        beginning: Beginning,
    ) -> Result<(), SystemError> {
        let launcher = self.launcher(name, program, beginning, None)?;
        let is_idle = |words| self.context.idle.as_ref().is_some_and(|idle| idle.has(name, words));
        let start = starting::expected_runtime(&launcher);
        // A supervisor must know its disk before the program starts.
        let must_wait = start == Runtime::RealTime || start == Runtime::Supervised && beginning.may_have_disk;
        if !must_wait && !launcher.user_program().is_some_and(is_idle) {
            self.prepared.insert(name, (start, launcher.start(start)?));
        }
        Ok(())
    }
}

impl Spawner for Processes {
    fn run_begins_by_wall_clock(&self) -> bool {
        self.context.time_mode == TimeMode::Wall
    }

    fn fallbacks(&self) -> Vec<Gap> {
        self.context.fallbacks.borrow().iter().map(|message| Gap::warning(GapKind::HostFallback, message)).collect()
    }

    fn missing_supervisor(&self) -> Option<String> {
        self.context.missing_supervisor()
    }

    fn runs_nodes_in_parallel(&self) -> bool {
        true
    }

    fn fill_in(&self, word: &str, server: NodeName) -> String {
        self.hosts.fill_in(word, server, &self.data_as_seen_by(server))
    }

    fn files(&mut self, name: NodeName) -> NodeFiles {
        NodeFiles::Folder(self.directory_of(name).join("data"))
    }

    fn log_of(&self, name: NodeName) -> Option<PathBuf> {
        Some(self.directory_of(name).join("log"))
    }

    fn files_of_socket_program(&self, name: NodeName) -> Option<NodeFiles> {
        Some(NodeFiles::Folder(self.data_of(name)))
    }

    fn prepared_listener(&self) -> Option<(NodeName, Transport)> {
        self.prepared.iter().find_map(|(name, (_, pipes))| match pipes.process {
            NodeProcess::Guard(guard) => Some((*name, listener_below(guard)?)),
            NodeProcess::Node(_) => None,
        })
    }

    fn before_command(&self, words: &[String]) {
        // A confined program cannot move the user's files.
        if self.confinement.is_none() {
            self.user_files.borrow_mut().list(words);
        }
    }

    fn save_stacks(&self, failure: &FailureMoment<'_>) -> String {
        self.context.stacks.as_ref().map(|stacks| stacks.save(failure)).unwrap_or_default()
    }

    fn save_user_files(&self, name: NodeName) {
        for directories in
            self.directories.get(&name).into_iter().chain(self.plain_directories.get(&name).map(Rc::as_ref))
        {
            directories.save_data();
        }
    }

    fn save_all_user_files(&self) -> BTreeSet<NodeName> {
        let plain = self.plain_directories.iter().map(|(name, directories)| (name, directories.as_ref()));
        let mut nodes = BTreeSet::new();
        for (name, directories) in self.directories.iter().chain(plain) {
            directories.save_all();
            if directories.has_had_moved_files() {
                nodes.insert(*name);
            }
        }
        nodes
    }

    fn loops(&self) -> Option<&RunLoops> {
        Some(&self.context.loops)
    }

    fn obstacle_to_rerun(&self, is_interactive: bool) -> Option<String> {
        let has_parallel_runs = self.context.worker.is_some() || self.confinement.is_some();
        reruns::obstacle(&self.context, &self.nodes, is_interactive || has_parallel_runs)
    }

    fn reset(&mut self) -> Result<(), SystemError> {
        // This ends the prepared processes, and removes the private directories.
        *self = Self { confinement: self.confinement.take(), is_rerun: true, ..self.without_nodes() };
        self.forget_idle_nodes();
        // Each must be found again at the same start, which may be the one that was abandoned.
        self.context.fallbacks.take();
        if let Some(stacks) = &mut self.context.stacks {
            *stacks = StackCollector::new(&self.context.interruption);
        }
        let reset = self.confinement.as_ref().map_or(Ok(()), |confinement| confinement.reset());
        let reset = reset.and_then(|()| reruns::reset_files(&self.context, &self.nodes));
        reset.map_err(SystemError::while_trying(|| "reset the files of the run, to start it again".to_owned()))
    }

    fn prepare(
        &mut self,
        names: &[NodeName],
        program: &ServerProgram,
        beginning: Beginning,
    ) -> Result<(), SystemError> {
        if let Some(program) = program.networked() {
            self.add_to_hosts(names, program)?;
            if self.uses_supervisor(program)? {
                return Ok(());
            }
            for name in names {
                let started = self.start_networked(*name, program)?;
                self.prepared_with_network.insert(*name, started);
            }
            return Ok(());
        }
        // How an unknown program has to start is only known when the first node has begun. The names of Maelstrom are
        // an exception: its programs mostly run under a supervisor.
        let is_unknown = program.spec().is_some_and(|spec| !self.context.runtimes.borrow().contains_key(&spec.words));
        let has_other_names = names.iter().any(|name| name.kind != NodeKind::Node);
        if names.len() < 2 || is_unknown && has_other_names && names.iter().any(|name| name.is_server()) {
            return Ok(());
        }
        // The first attempt may have started them one by one.
        if self.is_rerun {
            return Ok(());
        }
        // The start of a program takes long, so all CPUs help. A program that has begun joins the master's
        // CPU.
        on_all_cpus(|| {
            for name in names {
                self.start_early(*name, program, beginning)?;
            }
            Ok(())
        })
    }

    fn spawn(&mut self, node: NodeStart<'_>) -> Result<Box<dyn Host>, SystemError> {
        let NodeStart { name, program, lines, beginning, disk, .. } = node;
        if let Some(networked) = program.networked() {
            if self.uses_supervisor(networked)? {
                self.add_to_hosts(&[name], networked)?;
                let launcher = self.launcher(name, program, beginning, disk)?;
                return self.spawn_supervised(&launcher, networked, lines);
            }
            return self.spawn_networked(name, networked);
        }
        if let Some(option) =
            program.spec_of(name).and_then(|spec| spec.option_requiring(OptionRequirement::Supervisor))
        {
            if ![TimeMode::Auto, TimeMode::Virtual].contains(&self.context.time_mode) {
                return Err(unusable_option(option, "it needs the supervisor, which this value of `--time` rules out"));
            }
            if let Some(why) = self.context.missing_supervisor() {
                return Err(unusable_option(option, &why));
            }
        }
        let launcher = self.launcher(name, program, beginning, disk)?;
        starting::spawn(launcher, self.prepared.remove(&name), lines)
    }
}

/// Programs with a network of their own.
impl Processes {
    /// Returns the path under which a node sees its data directory.
    fn data_as_seen_by(&self, server: NodeName) -> PathBuf {
        let mut data = self.data_of(server);
        if self.renames_nodes
            && let Ok(inside) = data.strip_prefix(absolute(&self.nodes))
        {
            data = Path::new(FOLDER_OF_NODES).join(inside);
        }
        data
    }

    /// Lets all nodes find these, and what their program may use outside.
    fn add_to_hosts(&mut self, names: &[NodeName], program: &NodeSpec) -> Result<(), SystemError> {
        let is_localhost = program.network == Some(ProgramNetwork::Localhost);
        if is_localhost != self.hosts.is_localhost && !self.hosts.names.is_empty() {
            return Err(unusable_option(LOCALHOST, "either all programs with sockets in a run must have it, or none"));
        }
        self.hosts.is_localhost = is_localhost;
        for service in program.services.all() {
            self.hosts.services.add(service);
        }
        self.hosts.is_dual |= program.network == Some(ProgramNetwork::Dual);
        for &server in names.iter().filter(|name| name.is_server()) {
            let aliases = program.names.iter().map(|alias| self.hosts.fill_in(alias, server, Path::new("")));
            self.hosts.aliases.insert(server, aliases.collect());
            if let Some(alias) = self.hosts.ambiguous_alias(server) {
                return Err(unusable_option("names", &format!("another service has the name `{alias}` too")));
            }
        }
        self.hosts.add(names, &program.outside)?;
        self.hosts.note_command(names, &program.words);
        for &member in names.iter().filter(|name| self.hosts.services.of(**name).is_some()) {
            // Only people use the link. It exists after a restart, and some file systems have none.
            let _ =
                std::os::unix::fs::symlink(member.to_string(), self.nodes.join(self.hosts.services.name_of(member)));
        }
        Ok(())
    }

    fn spawn_networked(&mut self, name: NodeName, program: &NodeSpec) -> Result<Box<dyn Host>, SystemError> {
        let started = match self.prepared_with_network.remove(&name) {
            Some(started) => started,
            None => {
                self.add_to_hosts(&[name], program)?;
                self.start_networked(name, program)?
            }
        };
        let log_start = started.log_start;
        let log_pipe = started.log_pipe.clone();
        let (child, network, directories) = started.await_network(name)?;
        self.keep_directories(name, directories);
        let log = self.directory_of(name).join("log");
        let (watchdog, interruption) = (self.watchdog()?, self.context.interruption.clone());
        let mut pipes = NodePipes::new(child, name, NodeProcess::Guard, log, watchdog, interruption)?;
        pipes.log_pipe = Some(log_pipe);
        let signs = ReadinessSigns::of(program, name)?;
        let hosts = self.hosts.path.clone();
        Ok(Box::new(NetworkedHost::new(pipes, network, self.context.executable.clone(), signs, log_start, hosts)))
    }

    /// Returns whether a program with a network of its own runs in virtual time. Services outside of the run know no other
    /// clock than that of the machine.
    ///
    /// # Errors
    /// The user wants virtual time, and this machine has none for such programs. Or an option cannot work in this run.
    fn uses_supervisor(&mut self, program: &NodeSpec) -> Result<bool, SystemError> {
        if !platform().is_linux() {
            return Err(needs_linux("run a TCP or UDP program"));
        }
        let mode = self.context.time_mode;
        let wants_virtual_time = mode == TimeMode::Virtual || mode == TimeMode::Auto && program.outside.is_empty();
        let option = program.option_requiring(OptionRequirement::PrivateDirectories);
        if self.confinement.is_some()
            && let Some(option) = option
        {
            return Err(unusable_option(option, "`master grade` chooses the user and the directory of its sandboxes"));
        }
        let in_real_time = |why: &str| match option.or_else(|| program.option_requiring(OptionRequirement::Supervisor))
        {
            Some(option) => Err(unusable_option(option, &format!("it needs virtual time, but {why}"))),
            None => Ok(false),
        };
        if !wants_virtual_time {
            let has_outside = mode == TimeMode::Auto;
            return in_real_time(if has_outside { "`outside` selects real time" } else { "this run uses real time" });
        }
        let Some(reason) = HostFeature::Ptrace.refusal(&self.context.executable) else { return Ok(true) };
        let remedy = HostFeature::Ptrace.remedy();
        if mode == TimeMode::Virtual || self.context.lacks(HostFeature::NetworkDevices) {
            let attempt = "run a TCP or UDP program in virtual time".to_owned();
            return Err(SystemError { attempt, source: io::Error::other(format!("{reason}; {remedy}")) });
        }
        in_real_time(&format!("{reason}; {remedy}"))?;
        log::warn!(target: PROCESSES, "programs with sockets fall back to real time: {reason}");
        self.context.fallbacks.borrow_mut().insert(format!(
            "programs with sockets run in real time on this host ({reason}), so the run may not repeat and assertions \
             are off; {remedy}, or choose real time with `--time wall`"
        ));
        Ok(false)
    }

    /// Starts a server, or a client in which commands can run, under a supervisor.
    fn spawn_supervised(
        &mut self,
        launcher: &Launcher,
        program: &NodeSpec,
        lines: LineCapture,
    ) -> Result<Box<dyn Host>, SystemError> {
        let name = launcher.name;
        let data = self.data_of(name);
        create_directory(&data)?;
        self.before_command(program.words_of(name.kind));
        let commands = self.directory_of(name).join("commands");
        // Those of the last incarnation are over.
        let _ = remove_tree(&commands);
        create_directory(&commands)?;
        let commands = absolute(&commands);
        let fill_in = |word: &String| self.hosts.fill_in_at_start(word, name, &data);
        let mut variables = vec![(DATA_FOLDER.to_owned(), data.display().to_string())];
        let mut network = NetworkConfig {
            hostname: self.hosts.services.name_of(name),
            services: self.hosts.services.clone(),
            address: if self.hosts.is_localhost { SHARED_ADDRESS } else { address_of(name) },
            hosts: RawPath::from(&self.hosts.path),
            output_directory: RawPath::from(&commands),
            project_directory: self.prepare_project(name, program)?,
            working_directory: None,
            access: None,
        };
        let signs = ReadinessSigns::of(program, name)?;
        let words: Vec<_> = program.words_of(name.kind).iter().map(fill_in).collect();
        if program.has_terminal(name.kind) {
            // Programs then neither move the cursor nor choose colors.
            variables.push(("TERM".to_owned(), "dumb".to_owned()));
        }
        if !words.is_empty() {
            variables.extend(program.environment.iter().map(|(name, value)| (escape_variable(name), fill_in(value))));
            let directory = match &program.folder {
                WorkingDirectory::Copy(Some(inside)) => Some(data.join(fill_in(inside)).display().to_string()),
                other => other.path().map(fill_in),
            };
            if let Some(directory) = directory {
                // The directory of a confined program is none of this machine.
                if self.confinement.is_none() {
                    check_working_directory(&directory, name)?;
                }
                network.working_directory = Some(directory.into());
            }
        }
        match &program.access {
            Some(Access::Adapter(words)) => {
                network.access = Some(Access::Adapter(self.hosts.adapter_commands(words, &data)));
            }
            Some(Access::Gateway(gateway, port)) if name.is_server() => {
                network.access = Some(Access::Gateway(*gateway, signs.port.unwrap_or(*port)));
            }
            Some(Access::Commands(ClientCommands { read, write })) if name.is_server() => {
                let [read, write] = [read, write].map(|words| words.iter().map(fill_in).collect());
                network.access = Some(Access::Commands(ClientCommands { read, write }));
            }
            Some(Access::Gateway(..) | Access::Commands(_)) | None => {}
        }
        let log_start = launcher.log_length();
        let directory = if words.is_empty() { None } else { program.folder.path().map(fill_in) };
        let private = self.private_folders(name, program, directory.as_deref())?;
        let (pipes, directories) = launcher.start_with_network(network, &variables, &words, &private)?;
        launcher.collect_stacks_of(&pipes);
        self.renames_nodes = true;
        self.keep_directories(name, directories);
        let ports = if self.hosts.is_localhost { Ports::Shared(Vec::new()) } else { Ports::Reported(Vec::new()) };
        let mut host = ProcessHost::new(launcher, pipes, Runtime::SupervisedSockets, lines);
        host.mailbox.readiness = Some(ReadinessProbe::new(signs, ports, &launcher.log, log_start));
        host.mailbox.output_directory = commands;
        Ok(Box::new(host))
    }

    /// Prepares the private directories of a supervised node. `directory` is where its program begins.
    fn private_folders(
        &mut self,
        name: NodeName,
        program: &NodeSpec,
        directory: Option<&str>,
    ) -> Result<PrivateFolders<'_>, SystemError> {
        let mounts = NodeNamespaces {
            name: self.hosts.services.name_of(name),
            shared: self.shared_directories(directory),
            nodes: Some(absolute(&self.nodes).into()),
            device: None,
            user: program.options.user.clone(),
        };
        let needed = if mounts.user.is_some() { HostFeature::UserNamespaces } else { HostFeature::Mounts };
        let mut emulated = None;
        if self.context.lacks(needed) {
            self.check_is_executable(&self.nodes, &[])?;
            let created = self.emulated_folders.create(name, &absolute(&self.directory_of(name)), &mounts);
            emulated =
                Some(created.map_err(SystemError::while_trying(|| format!("create the directories of {name}")))?);
        }
        Ok(PrivateFolders { mounts, emulated, kept_tmp: self.directories.get(&name).and_then(NodeDirectories::tmp) })
    }

    /// Warns if a node cannot execute files in one of its directories, and refuses a program that is among them.
    fn check_is_executable(&self, directory: &Path, words: &[String]) -> Result<(), SystemError> {
        if !platform().is_noexec(directory) {
            return Ok(());
        }
        let feature = HostFeature::ExecutableTmp;
        let why =
            format!("the run directory is mounted with `noexec`, so {}; {}", feature.consequence(), feature.remedy());
        if let Some(program) = words.first().filter(|it| it.contains('/') && platform().is_noexec(&directory.join(it)))
        {
            return Err(SystemError { attempt: format!("execute `{program}`"), source: io::Error::other(why) });
        }
        self.context.fallbacks.borrow_mut().insert(why);
        Ok(())
    }

    /// Returns the directory in which a node's program and commands start, unless they inherit the master's.
    fn prepare_project(&self, name: NodeName, program: &NodeSpec) -> Result<Option<RawPath>, SystemError> {
        match program.folder {
            WorkingDirectory::Project => {
                fs::read_dir(".").map_err(SystemError::while_trying(|| "open the working directory".to_owned()))?;
                Ok(Some(PROJECT_FOLDER.into()))
            }
            WorkingDirectory::Copy(_) => {
                let (data, attempt) = (self.data_of(name), || format!("copy the working directory for {name}"));
                let copied = match &self.confinement {
                    Some(confinement) => confinement.move_copy(name, &data),
                    None => copy_working_directory(&data, &self.nodes),
                };
                copied.map_err(SystemError::while_trying(attempt))?;
                self.check_is_executable(&data, program.words_of(name.kind))?;
                Ok(Some(data.into()))
            }
            WorkingDirectory::Inherited | WorkingDirectory::Path(_) => Ok(None),
        }
    }

    fn keep_directories(&mut self, node: NodeName, private: [OwnedFd; 3]) {
        let data = self.data_of(node);
        let new = || NodeDirectories::new(node, data, &self.nodes, &self.user_files);
        self.directories.entry(node).or_insert_with(new).replace(private);
    }

    /// Returns the directory `{data}` of a server. It is not [`Spawner::files`], where servers that speak the node
    /// protocol keep what they report to the master.
    fn data_of(&self, name: NodeName) -> PathBuf {
        absolute(&self.directory_of(name).join("files"))
    }

    /// Returns the directories that stay shared even if they are in `/tmp`, which each node has of its own: nodes and
    /// the user exchange files in them. `directory` is where the program begins. A directory that this user cannot reach
    /// is left out.
    fn shared_directories(&self, directory: Option<&str>) -> Vec<RawPath> {
        let shared = [Some(Path::new(".")), Some(self.nodes.as_path()), directory.map(Path::new)];
        shared.into_iter().flatten().filter_map(|directory| directory.canonicalize().ok()).map(RawPath::from).collect()
    }

    /// Starts a server, or a client in which commands can run.
    fn start_networked(&self, name: NodeName, program: &NodeSpec) -> Result<StartedNode, SystemError> {
        assert!(self.confinement.is_none(), "confined programs run in virtual time");
        // No supervisor reports what this program removes, so every path of its `run` line counts.
        let mut words = program.words.clone();
        words.extend(program.environment.iter().map(|(_, value)| value).chain(program.folder.path()).cloned());
        self.before_command(&words);
        // Programs that run in real time work at the same time.
        unpin();
        let data = self.data_of(name);
        create_directory(&data)?;
        let log = open_log(&self.directory_of(name).join("log"))?;
        let mut command = node_command(&self.context.executable, std::process::id());
        fix_environment(&mut command);
        command.env(DATA_FOLDER, &data).arg0(name.to_string()).args(["guard", "--"]);
        let fill_in = |word: &String| self.hosts.fill_in_at_start(word, name, &self.data_as_seen_by(name));
        let directory = if name.is_server() { program.folder.path().map(fill_in) } else { None };
        if let Some(directory) = &directory {
            check_working_directory(directory, name)?;
            command.current_dir(directory);
        }
        let outside = program.outside.iter().map(|service| self.hosts.route_to(service)).collect();
        let device = Some(DeviceConfig { address: address_of(name), hosts: RawPath::from(&self.hosts.path), outside });
        let shared = self.shared_directories(directory.as_deref());
        let namespaces =
            NodeNamespaces { name: self.hosts.services.name_of(name), shared, device, ..NodeNamespaces::default() };
        if name.is_server() {
            command.args(program.words.iter().map(fill_in));
            command.envs(program.environment.iter().map(|(name, value)| (escape_variable(name), fill_in(value))));
        }
        StartedNode::start(&namespaces, &mut command, log, self.directories.get(&name).and_then(NodeDirectories::tmp))
    }
}

fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}

fn check_working_directory(path: &str, node: NodeName) -> Result<(), SystemError> {
    let attempt = || format!("open `{path}`, the working directory of {node}");
    fs::read_dir(path).map(drop).map_err(SystemError::while_trying(attempt))
}

fn create_directory(path: &Path) -> Result<(), SystemError> {
    fixed_modes::create_dir_all(path)
        .map_err(SystemError::while_trying(|| format!("create the directory {}", path.display())))
}
