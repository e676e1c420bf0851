//! Starts the process of a node that reads and writes lines: one of splitbrain's own, or a program of the user's.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;

use nix::unistd::gettid;

use crate::base::{NodeName, SystemError};
use crate::cluster::hosts::fork_server::{ForkServer, PipedProcess, PrivateFolders};
use crate::cluster::hosts::hash_seed::hash_seed;
use crate::cluster::hosts::interruption::Interruption;
use crate::cluster::hosts::node_process::NodeProcess;
use crate::cluster::hosts::pipes::NodePipes;
use crate::cluster::hosts::placeholders::fill_in;
use crate::cluster::hosts::processors::leave_this_processor;
use crate::cluster::hosts::shims::ShimFiles;
use crate::cluster::hosts::timekeeping::{ProgramTimekeeping, Timekeeping};
use crate::cluster::hosts::wall_clock_host::WallClockHost;
use crate::cluster::hosts::watchdog::Watchdog;
use crate::cluster::hosts::{Beginning, ServerProgram};
use crate::node::DATA_FOLDER;

/// Everything that it takes to start the process of one node, once or several times.
pub(super) struct Launcher {
    pub name: NodeName,
    pub program: ServerProgram,
    /// The file for the node's standard error.
    pub log: PathBuf,
    /// The folder for the files of a server.
    pub data: Option<PathBuf>,
    pub fork_server: Rc<ForkServer>,
    pub shims: Rc<ShimFiles>,
    pub timekeeping: ProgramTimekeeping,
    pub watchdog: Rc<Watchdog>,
    pub interruption: Interruption,
    pub planted_bug: Option<&'static str>,
    pub beginning: Beginning,
    pub confinement: Option<Rc<dyn Confinement>>,
}

/// Keeps programs that nobody trusts away from the machine and from each other.
pub trait Confinement {
    /// Makes the folder of a node, before any file is written there.
    ///
    /// # Errors
    /// The folder cannot be made.
    fn prepare(&self, node: NodeName) -> Result<(), SystemError>;

    /// Returns the words that run the words after them in confinement. The master has made all folders of the node.
    ///
    /// # Errors
    /// A folder cannot be made.
    fn command(&self, node: NodeName) -> Result<Vec<OsString>, SystemError>;
}

impl Launcher {
    /// Returns the command line of the program, if it is one of the user's.
    pub fn user_program(&self) -> Option<&[String]> {
        match &self.program {
            ServerProgram::Command(words, _) if self.name.is_server() => Some(words),
            ServerProgram::Command(..) | ServerProgram::Protocol(_) | ServerProgram::Networked(_) => None,
        }
    }

    /// Returns how the program keeps time, or `None` if that is not known. Nodes of splitbrain's own accept lockstep.
    pub fn known_timekeeping(&self) -> Option<Timekeeping> {
        self.user_program().map_or(Some(Timekeeping::Lockstep), |command| self.timekeeping.get(command))
    }

    /// Notes how the program keeps time, for its next starts.
    pub fn note(&self, timekeeping: Timekeeping) {
        self.user_program().into_iter().for_each(|command| self.timekeeping.note(command, timekeeping));
    }

    /// Starts the process, with the log as its standard error.
    ///
    /// # Errors
    /// The log or a shim cannot be written, or the kernel refuses to start a process.
    pub fn start(&self, timekeeping: Timekeeping) -> Result<NodePipes, SystemError> {
        let program = self.user_program();
        let arguments = match program {
            Some(program) => self.guard_arguments(program, timekeeping)?,
            None => self.node_arguments(),
        };
        let started = self.fork_server.fork(self.name.to_string(), arguments, &self.open_log()?);
        self.take_over(started.map_err(self.not_started())?, program.is_some())
    }

    /// Starts a program with a network of its own under a supervisor, or without `words` a place for commands. `place`
    /// are the options that tell the supervisor where the node is. Returns the node's private `/tmp` for its next start, if
    /// the kernel allows private folders.
    ///
    /// # Errors
    /// See [`Launcher::start`].
    pub fn start_with_network(
        &self,
        place: &[String],
        variables: &[(String, String)],
        words: &[String],
        folders: PrivateFolders<'_>,
    ) -> Result<(NodePipes, Option<OwnedFd>), SystemError> {
        let mut arguments: Vec<OsString> = vec!["guard".into(), "--thread".into(), gettid().to_string().into()];
        arguments.extend(variables.iter().flat_map(|(name, value)| ["--variable".into(), name.into(), value.into()]));
        arguments.push("--".into());
        arguments.extend(self.confining_command()?);
        arguments.extend(self.supervisor());
        arguments.extend(place.iter().map(OsString::from));
        arguments.push("--".into());
        arguments.extend(words.iter().map(OsString::from));
        let log = self.open_log()?;
        let started = self.fork_server.fork_with_folders(self.name.to_string(), arguments, &log, folders);
        let (process, private_tmp) = started.map_err(self.not_started())?;
        Ok((self.take_over(process, true)?, private_tmp))
    }

    fn confining_command(&self) -> Result<Vec<OsString>, SystemError> {
        let Some(confinement) = &self.confinement else { return Ok(Vec::new()) };
        // The log has to be there, so that the program can be made its owner.
        self.open_log()?;
        confinement.command(self.name)
    }

    fn open_log(&self) -> Result<File, SystemError> {
        let open = OpenOptions::new().create(true).append(true).open(&self.log);
        open.map_err(SystemError::while_trying(|| format!("open the log {}", self.log.display())))
    }

    fn not_started(&self) -> impl FnOnce(io::Error) -> SystemError {
        SystemError::while_trying(|| format!("start the process of {}", self.name))
    }

    /// Takes over the pipes of a process that was started.
    fn take_over(&self, started: PipedProcess, has_guard: bool) -> Result<NodePipes, SystemError> {
        let process = started.handle.id();
        let process = if has_guard { NodeProcess::Guard(process) } else { NodeProcess::Node(process) };
        let (watchdog, interruption) = (Rc::clone(&self.watchdog), self.interruption.clone());
        NodePipes::new(started, (self.name, process), self.log.clone(), watchdog, interruption)
    }

    /// Returns the command line of the supervisor, without what is to run there.
    fn supervisor(&self) -> impl Iterator<Item = OsString> {
        let Beginning { now, seed, incarnation } = self.beginning;
        // The supervisor ends a program that computes for ever before the master does, because it can say where.
        let step_limit = self.watchdog.limit().mul_f32(0.8).as_millis();
        let words = format!(
            "/proc/self/exe node --parent 0 supervise --node {} --now {} --seed {seed} --incarnation {} \
             --step-limit {step_limit}",
            self.name, now.0, incarnation.0
        );
        words.split(' ').map(OsString::from).collect::<Vec<_>>().into_iter()
    }

    /// Starts a program that runs by the wall clock. The master's thread leaves its processor, because such programs
    /// work at the same time.
    ///
    /// # Errors
    /// See [`Launcher::start`].
    pub fn start_by_wall_clock(&self) -> Result<WallClockHost, SystemError> {
        leave_this_processor();
        Ok(WallClockHost::new(self.name, self.start(Timekeeping::WallClock)?))
    }

    /// Returns the arguments of a guard that runs a program of the user's.
    fn guard_arguments(&self, program: &[String], timekeeping: Timekeeping) -> Result<Vec<OsString>, SystemError> {
        let data = self.data.iter().map(|data| (DATA_FOLDER, data.clone().into_os_string()));
        let shims = if timekeeping == Timekeeping::Shim { Some(self.shims.environment()?) } else { None };
        let hash_seed = ("PYTHONHASHSEED", hash_seed(self.name, self.beginning).to_string().into());
        let variables = data.chain(shims.into_iter().flatten()).chain([hash_seed]);
        let mut arguments: Vec<OsString> = vec!["guard".into(), "--thread".into(), gettid().to_string().into()];
        arguments.extend(variables.flat_map(|(name, value)| ["--variable".into(), name.into(), value]));
        arguments.push("--".into());
        arguments.extend(self.confining_command()?);
        if timekeeping == Timekeeping::Supervised {
            arguments.extend(self.supervisor());
            arguments.push("--".into());
        }
        arguments.extend(program.iter().map(|word| fill_in(word, self.name).into()));
        Ok(arguments)
    }

    /// Returns the arguments of a node of splitbrain's own.
    fn node_arguments(&self) -> Vec<OsString> {
        let (role, protocol) = match &self.program {
            ServerProgram::Protocol(protocol) if self.name.is_server() => ("server", Some(protocol.name)),
            program => ("client", program.protocol_of_clients()),
        };
        let bug = self.planted_bug.filter(|_| self.name.is_server());
        let options = [
            ("--protocol", protocol.map(OsStr::new)),
            ("--plant", bug.map(OsStr::new)),
            ("--data", self.data.as_deref().map(Path::as_os_str)),
        ];
        let given = options.into_iter().filter_map(|(option, value)| Some([option.into(), value?.into()]));
        std::iter::once(role.into()).chain(given.flatten()).collect()
    }

    /// Removes the files that a failed start of the program has left.
    ///
    /// # Errors
    /// The folder cannot be emptied.
    pub fn forget_files(&self) -> Result<(), SystemError> {
        let Some(data) = &self.data else { return Ok(()) };
        let emptied = fs::remove_dir_all(data).and_then(|()| fs::create_dir(data));
        emptied.map_err(SystemError::while_trying(|| format!("empty the folder {}", data.display())))
    }

    /// Empties the log, and returns what it held.
    pub fn take_log(&self) -> Vec<u8> {
        let text = fs::read(&self.log).unwrap_or_default();
        // An error is ignored: lines too many in a log are no reason to end a run.
        let _ = fs::write(&self.log, "");
        text
    }

    /// Replaces the log by what [`Launcher::take_log`] has returned.
    pub fn put_log_back(&self, text: &[u8]) {
        // An error is ignored, as in `take_log`.
        let _ = fs::write(&self.log, text);
    }
}

/// The variables of the user's environment that nodes keep. They name the places of programs, toolchains, libraries and
/// caches: without them `go run` has no cache, and `cargo` or `java` may not be found. They do not change what a
/// program does.
const PLACES: [&str; 22] = [
    "PATH",
    "HOME",
    "TMPDIR",
    "XDG_CACHE_HOME",
    "XDG_CONFIG_HOME",
    "XDG_DATA_HOME",
    "LD_LIBRARY_PATH",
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

/// Gives a command an environment that is equal on every machine, apart from [`PLACES`].
pub fn fix_environment(command: &mut Command) {
    command.env_clear().env("LANG", "C.UTF-8").env("LC_ALL", "C.UTF-8").env("TZ", "UTC").env("PYTHONHASHSEED", "0");
    // A step is over when its output has arrived, so Python must not buffer it.
    command.env("PYTHONUNBUFFERED", "1");
    // Without the variable HOME, as in some containers, the user database has the folder.
    command.envs(std::env::home_dir().map(|home| ("HOME", home)));
    command.envs(PLACES.iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
}
