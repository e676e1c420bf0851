//! Starts nodes as processes, each in a process group of its own.
//!
//! This file has the state and the settings. `spawner.rs` is the interface to the orchestrator. It starts nodes that
//! read and write lines with `launching.rs`. For TCP and UDP programs, `sockets.rs` chooses between virtual time
//! (`supervised.rs`) and real time (`with_device.rs`). `directories.rs` has the paths of a node, and `next_run.rs`
//! cleans up between runs. `images.rs` prepares the servers that run in container images. `wipes.rs` finds the files
//! that a wipe misses, and `file_hints.rs` those that explain a failure.

mod directories;
mod file_hints;
mod images;
mod launching;
mod next_run;
mod sockets;
mod spawner;
mod supervised;
mod wipes;
mod with_device;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_orchestrator::{Interruption, RunLoops, Runtime};
use splitbrain_os::fixed_modes;
use splitbrain_os::temporary::TemporaryDirectory;

use crate::confinement::Confinement;
use crate::context::{LaunchContext, TimeMode};
use crate::cpus::{pin_to_current_cpu, unpin};
use crate::debugging::DebugHook;
use crate::file_times::FileTimesJournal;
use crate::hosts_file::HostsFile;
use crate::pipes::NodePipes;
use crate::private_directories::ImageRoots;
use crate::process::wipes::LastWipe;
use crate::real_time_hosts::StartedNode;
use crate::resident_nodes::ResidentNodes;
use crate::shims::ShimFiles;
use crate::stacks::StackCollector;
use crate::storage::StorageSlot;
use crate::syscall_logs::SyscallLogs;
use crate::watchdog::Watchdog;

/// The directory, in that of a node, in which its supervisors keep the undo log of its disk between incarnations.
pub const UNDO_LOG_DIRECTORY: &str = "unsynced";
/// The directory of the shims, in that of all nodes.
const SHIM_DIRECTORY: &str = "shims";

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
    /// The processes that `Spawner::prepare` has started, and how, until their nodes are spawned.
    prepared: BTreeMap<NodeName, (Runtime, NodePipes)>,
    /// The nodes with a network of their own that `Spawner::prepare` has started, until they are spawned.
    prepared_with_device: BTreeMap<NodeName, StartedNode>,
    wipes: BTreeMap<NodeName, LastWipe>,
    /// The changes of each node that runs a user's program or commands.
    storages: BTreeMap<NodeName, StorageSlot>,
    /// Whether nodes find the directory of all nodes as [`splitbrain_container::FOLDER_OF_NODES`].
    renames_nodes: bool,
    image_roots: BTreeMap<NodeName, ImageRoots>,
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
        let shims = Rc::new(ShimFiles::new(absolute(&nodes).join(SHIM_DIRECTORY)));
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

    /// Takes the processes of built-in nodes from `residents`, and leaves them there at the end of the run.
    #[must_use]
    pub fn with_residents(mut self, residents: Option<Rc<ResidentNodes>>) -> Self {
        self.watchdog = residents.as_ref().and_then(|residents| residents.watchdog.borrow().clone());
        self.context.residents = residents;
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
