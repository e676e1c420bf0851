//! Starts the process of a node that reads and writes lines: a built-in one, or a user program.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, PipeWriter, Write as _};
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::rc::Rc;

use nix::unistd::Pid;
use splitbrain_container::{
    DiskConfig, FileProtection, GuardConfig, Guarded, NO_PATCHING, NetworkConfig, NodeNamespaces, NodeUser, OwnFiles,
    ProjectCopies, RawPath, SMALL_ALLOCATOR, STRESS_INTERVAL, SUPERVISOR_COMMAND, StackFiles, SupervisorConfig,
    SyscallLogConfig, WipeMonitorConfig, encode_config, node_command, receive_descriptors, send_configs,
    send_descriptors,
};
use splitbrain_core::base::log_target::PROCESSES;
use splitbrain_core::base::placeholders::fill_in_with_sums;
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_core::run_directory::remove_tree;
use splitbrain_core::wire::program_disk::DiskSetup;
use splitbrain_orchestrator::{Beginning, OptionRequirement, OutputPipe, Runtime, ServerProgram};
use splitbrain_os::features::HostFeature;
use splitbrain_os::platform::{LOCALE, platform};
use splitbrain_os::{diagnostic_log, fixed_modes};
use splitbrain_protocols::node::DATA_FOLDER;

use crate::confinement::{Confinement, SandboxEmulation};
use crate::context::LaunchContext;
use crate::hash_seed::hash_seed;
use crate::idle::IdleSlot;
use crate::node_process::NodeProcess;
use crate::own_files::writable_without_mounts;
use crate::pipes::NodePipes;
use crate::private_directories::NodeMounts;
use crate::resident_nodes::{NodeAssignment, ResidentNodes};
use crate::storage::StorageSlot;
use crate::watchdog::Watchdog;

/// The longest text in which a guard says why it could not enter its directories.
const MAX_REASON_BYTES: usize = 1024;
/// The capacity of a pipe for output. Node.js holds back what does not fit, and loses that if it exits.
const OUTPUT_PIPE_BYTES: usize = 1 << 18;

/// Everything that it takes to start the process of one node, once or several times.
pub(super) struct Launcher {
    pub name: NodeName,
    pub program: ServerProgram,
    /// The file for the node's standard error.
    pub log: PathBuf,
    /// The directory for the files of a server.
    pub data: Option<PathBuf>,
    /// The own files of a user's program without a network, unless it is in a sandbox.
    pub files: Option<OwnFiles>,
    pub storage: StorageSlot,
    pub context: LaunchContext,
    pub watchdog: Rc<Watchdog>,
    pub beginning: Beginning,
    /// The simulated disk that a supervisor gives the program, and the file for its undo log.
    pub disk: Option<(DiskSetup, PathBuf)>,
    /// What the guard watches if the program runs without a supervisor.
    pub wipe: Option<WipeMonitorConfig>,
    pub confinement: Option<Rc<dyn Confinement>>,
}

impl Launcher {
    /// Returns the command line of the program, if it is one of the user's.
    pub fn user_program(&self) -> Option<&[String]> {
        if self.name.is_server() { Some(&self.program.piped()?.words) } else { None }
    }

    /// Returns how the program keeps time, or `None` if that is not known. Built-in nodes accept lockstep.
    /// If an option needs the supervisor, no other runtime counts as known, so that a first start refuses it.
    pub fn known_runtime(&self) -> Option<Runtime> {
        let runtimes = self.context.runtimes.borrow();
        let known = match self.user_program() {
            Some(command) => *runtimes.get(command)?,
            None => Runtime::Lockstep,
        };
        if known != Runtime::Supervised && self.supervisor_option().is_some() {
            return None;
        }
        Some(known)
    }

    /// Returns an option of this node that only the supervisor can apply.
    pub fn supervisor_option(&self) -> Option<&'static str> {
        self.program.spec_of(self.name)?.option_requiring(OptionRequirement::Supervisor)
    }

    /// Notes how the program keeps time, for its next starts.
    pub fn remember_runtime(&self, runtime: Runtime) {
        if let Some(command) = self.user_program() {
            self.context.runtimes.borrow_mut().insert(command.to_vec(), runtime);
            self.context.warn_of_random_addresses(runtime);
        }
    }

    /// Starts the process, with the log as its standard error.
    ///
    /// # Errors
    /// The log or a shim cannot be written, or the kernel refuses to start a process.
    pub fn start(&self, runtime: Runtime) -> Result<NodePipes, SystemError> {
        log::info!(target: PROCESSES, "{} t={} starts as {runtime:?}", self.name, self.beginning.now);
        match self.user_program() {
            Some(program) => self.start_program(program, runtime),
            None => self.start_built_in(),
        }
    }

    /// Starts a program with a network of its own under a supervisor, or without `words` a node for commands.
    /// Returns the mount that its next start needs, unless its mounts are emulated.
    ///
    /// # Errors
    /// See [`Launcher::start`]. The kernel may also refuse the directories.
    pub fn start_with_network(
        &self,
        network: NetworkConfig,
        variables: &[(String, String)],
        words: &[String],
        private: &NodeMounts<'_>,
    ) -> Result<(NodePipes, Option<OwnedFd>), SystemError> {
        log::info!(target: PROCESSES, "{} t={} starts with a network: {words:?}", self.name, self.beginning.now);
        self.context.warn_of_random_addresses(Runtime::SupervisedSockets);
        let mut command = self.guard_command()?;
        if private.mounts.image.is_some() {
            // The image has its own paths and locale.
            command.env_clear();
        }
        diagnostic_log::pass_to(&mut command);
        if let Some(name) = &private.mounts.user {
            command.envs(NodeUser { name }.variables());
        }
        command
            .args(self.confining_command(Runtime::SupervisedSockets)?.into_iter().map(|word| private.for_helper(word)));
        command.envs(SMALL_ALLOCATOR).args(SUPERVISOR_COMMAND).args(words.iter().map(|word| private.renamed(word)));
        command.envs(variables.iter().map(|(name, value)| (name, private.renamed(value))));
        let config = self.supervisor_config(Some(network), &mut command)?;
        let config = encode_config(&private.applied_to(config));
        let Some(emulated) = &private.emulated else {
            let guard = guard_config(&private.mounts, None);
            let (pipes, mount) = self.spawn_with_mounts(command, &guard, private.kept, &config)?;
            return Ok((pipes, Some(mount)));
        };
        let guard = GuardConfig { ipc_keys: Some(emulated.ipc_keys.clone()), ..GuardConfig::new(Guarded::Helper) };
        let configs = encode_config(&guard) + &config;
        let pipes = self.spawn(command, NodeProcess::Guard, &configs)?;
        Ok((pipes, None))
    }

    /// Starts a guard that mounts private directories, and returns it with the mount that its next start needs.
    /// `config` is for the process below the guard.
    fn spawn_with_mounts(
        &self,
        command: Command,
        guard: &str,
        kept: Option<&OwnedFd>,
        config: &str,
    ) -> Result<(NodePipes, OwnedFd), SystemError> {
        let log_length = self.log_length();
        let (mut child, socket) = spawn_with_socket(command, guard, kept).map_err(self.start_error())?;
        send_configs(&mut child, config);
        // This comes before the wait, so that an interruption or an early return ends the guard.
        let pipes = self.take_over(child, NodeProcess::Guard, log_length)?;
        let mut reason = [0; MAX_REASON_BYTES];
        let (length, mut files) = receive_descriptors(&socket, &mut reason).map_err(self.start_error())?;
        if let Some(mount) = files.pop() {
            return Ok((pipes, mount));
        }
        let reason = if length == 0 { "it has exited".into() } else { String::from_utf8_lossy(&reason[..length]) };
        Err(self.start_error()(io::Error::other(reason)))
    }

    fn confining_command(&self, runtime: Runtime) -> Result<Vec<OsString>, SystemError> {
        let Some(confinement) = &self.confinement else { return Ok(Vec::new()) };
        // The log has to be there, so that the program can be made its owner.
        open_log(&self.log)?;
        confinement.command(self.name, runtime)
    }

    fn start_error(&self) -> impl FnOnce(io::Error) -> SystemError {
        SystemError::while_trying(|| format!("start the process of {}", self.name))
    }

    fn spawn(
        &self,
        mut command: Command,
        kind: fn(Pid) -> NodeProcess,
        configs: &str,
    ) -> Result<NodePipes, SystemError> {
        let log_length = self.log_length();
        log::debug!(target: PROCESSES, "{} runs {:?}", self.name, command.get_args().collect::<Vec<_>>());
        let mut child = platform().spawn(&mut command).map_err(self.start_error())?;
        send_configs(&mut child, configs);
        self.take_over(child, kind, log_length)
    }

    /// Returns the length of the log, which holds the lines of earlier incarnations.
    pub fn log_length(&self) -> u64 {
        fs::metadata(&self.log).map_or(0, |log| log.len())
    }

    /// Takes over the pipes of a process that was started when the log had `log_length` bytes.
    fn take_over(&self, child: Child, kind: fn(Pid) -> NodeProcess, log_length: u64) -> Result<NodePipes, SystemError> {
        let watchdog = Rc::clone(&self.watchdog);
        let interruption = self.context.interruption.clone();
        let mut pipes = NodePipes::new(child, self.name, kind, self.log.clone(), watchdog, interruption)?;
        pipes.is_debugged = self.context.debugger.as_ref().is_some_and(|hook| hook.node == Some(self.name));
        pipes.log.length = log_length;
        Ok(pipes)
    }

    /// Lets a failure ask this supervisor for stacks.
    pub fn collect_stacks_of(&self, supervisor: &NodePipes) {
        if let Some(collector) = &self.context.stacks
            && let Some(files) = self.stack_files()
        {
            collector.add(self.name, supervisor.process, files);
        }
    }

    fn stack_files(&self) -> Option<StackFiles> {
        // Stacks only help to explain a failure, so the run continues without them.
        let directory = std::path::absolute(self.log.parent()?).ok()?;
        Some(StackFiles { directory: directory.into() })
    }

    fn supervisor_config(
        &self,
        network: Option<NetworkConfig>,
        command: &mut Command,
    ) -> Result<SupervisorConfig, SystemError> {
        let Beginning { now, date, seed, incarnation, .. } = self.beginning;
        let spec = self.program.spec_of(self.name).expect("a supervised node has a `run` line");
        let debug_link = match &self.context.debugger {
            Some(hook) => hook.link(self.name, incarnation, command)?,
            None => None,
        };
        Ok(SupervisorConfig {
            debug_link,
            loops: self.context.loops.for_node(seed, self.name, incarnation),
            name: self.name,
            now,
            date,
            seed,
            incarnation: incarnation.0.into(),
            wiped_after_incarnation: self.beginning.wiped_after.map(|last| last.0.into()),
            // The supervisor ends a program that computes forever before the master does, because it can say where.
            step_limit_ms: self.context.step_limit.mul_f32(0.8).as_millis().try_into().unwrap_or(u64::MAX),
            may_patch: std::env::var_os(NO_PATCHING).is_none_or(|value| value.is_empty() || value == "0"),
            stress_interval_us: std::env::var(STRESS_INTERVAL).ok().and_then(|value| value.parse().ok()),
            file_times: RawPath::from(self.context.file_times.path()),
            own_files: None,
            stacks: if self.context.stacks.is_some() { self.stack_files() } else { None },
            options: spec.options_of(self.name),
            syscall_log: self.syscall_log(),
            network,
            emulated_mounts: None,
            user_ids: None,
            image: None,
            disk: self.disk.clone().map(|(setup, log)| DiskConfig { setup, log_file: log.into() }),
        })
    }

    pub fn syscall_log(&self) -> Option<SyscallLogConfig> {
        self.context.syscall_logs.as_ref()?.config_of(self.name, self.beginning.incarnation)
    }

    /// Returns the slot in which the process may wait for the next run.
    pub fn idle_slot(&self) -> Option<IdleSlot> {
        // A supervisor gets its options only when it starts, and so does a guard.
        if self.supervisor_option().is_some() || self.wipe.is_some() {
            return None;
        }
        let idle = self.context.idle.as_ref()?;
        let command = self.user_program()?;
        Some(idle.slot(self.name, command, hash_seed(self.name, self.beginning)))
    }

    /// Returns the command of `master node` in this role, without the arguments of the role.
    fn command(&self, role: &str) -> Result<Command, SystemError> {
        let mut command = node_command(&self.context.executable, std::process::id());
        fix_environment(&mut command);
        command.arg0(self.name.to_string()).arg(role);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(open_log(&self.log)?);
        Ok(command)
    }

    /// Returns the command of a guard, without its program. The program inherits the guard's environment.
    fn guard_command(&self) -> Result<Command, SystemError> {
        let mut command = self.command("guard")?;
        platform().detach_guard(command.arg("--"));
        Ok(command)
    }

    /// Starts a user program that has no network, under a guard.
    fn start_program(&self, program: &[String], runtime: Runtime) -> Result<NodePipes, SystemError> {
        // An attempt with a runtime that turns out to be wrong is no part of the run.
        if self.known_runtime().is_some() {
            self.context.warn_of_random_addresses(runtime);
        }
        let mut command = self.guard_command()?;
        if let Some(data) = &self.data {
            command.env(DATA_FOLDER, data);
        }
        if runtime == Runtime::Shim {
            command.envs(self.context.shims.environment()?);
        }
        command.env("PYTHONHASHSEED", hash_seed(self.name, self.beginning).to_string());
        command.args(self.confining_command(runtime)?);
        let words = program.iter().map(|word| fill_in_with_sums(word, self.name));
        if runtime == Runtime::Supervised {
            command.envs(SMALL_ALLOCATOR).args(SUPERVISOR_COMMAND).args(words);
            diagnostic_log::pass_to(&mut command);
            let guard = encode_config(&GuardConfig::new(Guarded::Helper));
            let mut config = self.supervisor_config(None, &mut command)?;
            if let Some(confinement) = &self.confinement
                && let Some(SandboxEmulation { mounts, user_ids }) = confinement.emulation(self.name)?
            {
                config.emulated_mounts = Some(mounts);
                config.user_ids = Some(user_ids);
            }
            let files = self.files.as_ref().map(|files| self.storage.get().holding(files));
            config.own_files = files.transpose().map_err(self.start_error())?;
            let supervisor = encode_config(&config);
            let pipes = self.spawn(command, NodeProcess::Guard, &(guard + &supervisor))?;
            self.collect_stacks_of(&pipes);
            return Ok(pipes);
        }
        if let Some(log) = self.syscall_log() {
            // It exists only if an attempt under the supervisor has failed, which is no part of the run.
            let _ = fs::remove_file(&log.file);
        }
        command.args(words);
        // Without a supervisor, only a pipe keeps the program from truncating its log.
        let (log_pipe, stderr) = output_pipe(open_log(&self.log)?).map_err(self.start_error())?;
        command.stderr(stderr);
        let mut pipes = self.spawn_unsupervised(command)?;
        pipes.log.pipe = Some(log_pipe);
        Ok(pipes)
    }

    /// Starts the guard of a program without a supervisor, with its own files as far as the host allows.
    fn spawn_unsupervised(&self, mut command: Command) -> Result<NodePipes, SystemError> {
        let storage = self.storage.get();
        let guarded = if self.confinement.is_some() { Guarded::Helper } else { Guarded::Program };
        let protection = self.protect_files(&mut command).map_err(self.start_error())?;
        let has_mounts = matches!(protection, Some(FileProtection::Mounts(_)));
        let guard = encode_config(&GuardConfig { wipe: self.wipe.clone(), protection, ..GuardConfig::new(guarded) });
        storage.note_unsupervised_start(self.beginning.may_be_wiped);
        let mut pipes = if has_mounts {
            let (pipes, mount) = self.spawn_with_mounts(command, &guard, storage.mount().as_ref(), "")?;
            storage.keep_mount(mount);
            pipes
        } else {
            self.spawn(command, NodeProcess::Guard, &guard)?
        };
        if self.idle_slot().is_some() {
            storage.note_initial_state();
        }
        pipes.storage = Some(storage);
        Ok(pipes)
    }

    /// Chooses how a guard protects the host's files. Without mounts, the program starts in a mirror of the project.
    fn protect_files(&self, command: &mut Command) -> io::Result<Option<FileProtection>> {
        // A confined program has its own copy of the submission.
        let Some(files) = self.files.as_ref().filter(|_| self.confinement.is_none()) else { return Ok(None) };
        let storage = self.storage.get();
        if !self.context.lacks(HostFeature::Mounts) {
            return Ok(Some(FileProtection::Mounts(storage.holding(files)?)));
        }
        let writable = writable_without_mounts(files);
        if files.trees.iter().any(|tree| tree.path == files.project) {
            let copies = if self.context.lacks(HostFeature::Landlock) {
                ProjectCopies::AllExcept(&writable)
            } else {
                ProjectCopies::SmallFiles
            };
            command.current_dir(storage.mirror_project(files, copies)?);
        }
        let tmp = storage.directory()?.join(OwnFiles::TMP);
        fixed_modes::create_dir_all(&tmp)?;
        command.env("TMPDIR", tmp);
        Ok(Some(FileProtection::WritesOnlyBelow(writable)))
    }

    fn start_built_in(&self) -> Result<NodePipes, SystemError> {
        let (role, protocol, bug) = match &self.program {
            ServerProgram::Protocol(protocol) if self.name.is_server() => {
                ("server", Some(protocol.name), self.context.planted_bug)
            }
            program => ("client", program.protocol_of_clients(), None),
        };
        let mut arguments = Vec::from_iter(protocol.map(OsString::from));
        arguments.extend(self.data.clone().map(OsString::from));
        arguments.extend(bug.map(OsString::from));
        let Some(residents) = &self.context.residents else { return self.spawn_built_in(role, &arguments) };
        let mut pipes = self.resident(residents)?;
        arguments.insert(0, role.into());
        let assignment = NodeAssignment { log: self.log.clone().into(), words: arguments };
        // An error is ignored here, and found again when the node gets `init`.
        let _ = pipes.send_rest(encode_config(&assignment).as_bytes());
        self.watchdog.end();
        Ok(pipes)
    }

    /// Returns a process that waits for its assignment: that of an earlier run, or a new one.
    fn resident(&self, residents: &ResidentNodes) -> Result<NodePipes, SystemError> {
        let Some(mut pipes) = residents.take(self.name) else {
            return self.spawn_built_in("resident", &[]).or_else(|_| {
                // The waiting processes count against the limits on fds and pids.
                residents.kill_waiting();
                self.spawn_built_in("resident", &[])
            });
        };
        log::info!(target: PROCESSES, "{} has pid {}", self.name, pipes.process.pid());
        // The node could not report that its log cannot be created.
        open_log(&self.log)?;
        pipes.log.path.clone_from(&self.log);
        pipes.log.length = 0;
        pipes.join_master();
        Ok(pipes)
    }

    fn spawn_built_in(&self, role: &str, arguments: &[OsString]) -> Result<NodePipes, SystemError> {
        let mut command = self.command(role)?;
        // Signals of a terminal go to its whole process group, and are meant for the master only.
        command.process_group(0).envs(SMALL_ALLOCATOR).args(arguments);
        self.spawn(command, NodeProcess::Node, "")
    }

    /// Removes the files that a failed start of the program has left.
    ///
    /// # Errors
    /// The directory cannot be emptied.
    pub fn forget_files(&self) -> Result<(), SystemError> {
        let Some(data) = &self.data else { return Ok(()) };
        self.storage.clear();
        let emptied = remove_tree(data).and_then(|()| fixed_modes::create_dir_all(data));
        emptied.map_err(SystemError::while_trying(|| format!("empty the directory {}", data.display())))
    }

    /// Empties the log, and returns what it held.
    pub fn take_log(&self) -> Vec<u8> {
        // Errors are ignored: missing or extra lines in a log are no reason to end a run.
        let text = fs::read(&self.log).unwrap_or_default();
        let _ = fs::write(&self.log, "");
        text
    }

    /// Replaces the log by what [`Launcher::take_log`] has returned.
    pub fn put_log_back(&self, text: &[u8]) {
        // An error is ignored, as in `take_log`.
        let _ = fs::write(&self.log, text);
    }
}

/// Returns the encoded configuration of a guard that creates namespaces.
pub(super) fn guard_config(namespaces: &NodeNamespaces, wipe: Option<WipeMonitorConfig>) -> String {
    encode_config(&GuardConfig { namespaces: Some(namespaces.clone()), wipe, ..GuardConfig::new(Guarded::Helper) })
}

/// Starts a guard with a socket as its standard input, over which it gets its configuration, the `kept` mount, and the
/// pipe that replaces the socket. The command is dropped here, so that the socket ends with the guard.
fn spawn_with_socket(mut command: Command, guard: &str, kept: Option<&OwnedFd>) -> io::Result<(Child, UnixStream)> {
    let (socket, guard_socket) = UnixStream::pair()?;
    let (guard_input, input) = io::pipe()?;
    (&socket).write_all(guard.as_bytes())?;
    let mut files = Vec::from_iter(kept.map(|mount| mount.as_fd()));
    files.push(guard_input.as_fd());
    // Descriptors travel only with at least one byte.
    send_descriptors(&socket, &files, b"-")?;
    let mut child = command.stdin(OwnedFd::from(guard_socket)).spawn()?;
    child.stdin = Some(OwnedFd::from(input).into());
    Ok((child, socket))
}

/// Returns a pipe to a file, with the end for a program.
pub(super) fn output_pipe(file: File) -> io::Result<(OutputPipe, PipeWriter)> {
    let (pipe, writer) = OutputPipe::to_file(file)?;
    platform().enlarge_pipe(&writer, OUTPUT_PIPE_BYTES);
    Ok((pipe, writer))
}

pub(super) fn open_log(path: &Path) -> Result<File, SystemError> {
    fixed_modes::append(path).map_err(SystemError::while_trying(|| format!("open the log {}", path.display())))
}

/// Returns the error for an option of `run` that cannot work in this run.
pub(super) fn unusable_option(option: &str, reason: &str) -> SystemError {
    SystemError { attempt: format!("apply the `run` option `{option}`"), source: io::Error::other(reason.to_owned()) }
}

/// The user's environment variables that nodes keep. They hold the paths of programs, toolchains, libraries and
/// caches: without them `go run` has no cache, and `cargo` or `java` may not be found. They do not change what a
/// program does.
const INHERITED_VARIABLES: [&str; 21] = [
    "PATH",
    "HOME",
    "LD_LIBRARY_PATH",
    "DYLD_LIBRARY_PATH",
    "DEVELOPER_DIR",
    "SDKROOT",
    "GOROOT",
    "GOPATH",
    "GOCACHE",
    "GOMODCACHE",
    "GOTOOLCHAIN",
    "JAVA_HOME",
    "NVM_DIR",
    "NODE_PATH",
    "PYENV_ROOT",
    "PYENV_VERSION",
    "PYTHONPATH",
    "VIRTUAL_ENV",
    "CARGO_HOME",
    "RUSTUP_HOME",
    "RUSTUP_TOOLCHAIN",
];

/// Gives a command an environment that is equal on every machine, apart from `INHERITED_VARIABLES`.
pub fn fix_environment(command: &mut Command) {
    command.env_clear().env("LANG", LOCALE).env("LC_ALL", LOCALE).env("TZ", "UTC").env("PYTHONHASHSEED", "0");
    // A step is over when its output has arrived, so Python must not buffer it.
    command.env("PYTHONUNBUFFERED", "1");
    // Without the variable HOME, as in some containers, the user database may have the directory.
    command.env("HOME", std::env::home_dir().unwrap_or_else(|| "/tmp".into()));
    for name in INHERITED_VARIABLES {
        if let Some(value) = std::env::var_os(name) {
            command.env(name, value);
        }
    }
}
