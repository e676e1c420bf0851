//! What all nodes of a run are started with, and what the next run inherits.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use splitbrain_image::UnpackedImage;
use splitbrain_orchestrator::{Interruption, RunLoops, Runtime};
use splitbrain_os::features::{HostFeature, allows_random_addresses};

use crate::debugging::DebugHook;
use crate::file_times::FileTimesJournal;
use crate::first_starts::FirstStarts;
use crate::idle::IdleNodes;
use crate::log_tail::LogTail;
use crate::resident_nodes::ResidentNodes;
use crate::shims::ShimFiles;
use crate::stacks::StackCollector;
use crate::syscall_logs::SyscallLogs;

/// The settings of successive runs. Clones share what these learn about programs.
#[derive(Clone, Default)]
pub(super) struct LaunchContext {
    /// The program `master`.
    pub executable: PathBuf,
    pub step_limit: Duration,
    pub interruption: Interruption,
    pub time_mode: TimeMode,
    pub log_tail: LogTail,
    pub syscall_logs: Option<Rc<SyscallLogs>>,
    /// The name of the bug that built-in servers have.
    pub planted_bug: Option<&'static str>,
    /// The number of this thread, if several threads execute runs at the same time.
    pub worker: Option<usize>,
    pub debugger: Option<DebugHook>,
    /// `None` unless a failure saves stacks.
    pub stacks: Option<Arc<StackCollector>>,
    /// The spin loops of this run. The next run does not inherit them, so that it repeats on its own.
    pub loops: RunLoops,
    pub shims: Rc<ShimFiles>,
    pub file_times: Rc<FileTimesJournal>,
    pub first_starts: Rc<FirstStarts>,
    /// The runtime of each program that has started, by its command line in the script.
    pub runtimes: Rc<RefCell<BTreeMap<Vec<String>, Runtime>>>,
    /// The images by their files. A file that is replaced during a search changes none of its runs.
    pub images: Rc<RefCell<BTreeMap<String, Rc<UnpackedImage>>>>,
    /// The warnings about features that this host lacks.
    pub fallbacks: Rc<RefCell<BTreeSet<String>>>,
    /// The processes that earlier runs have left for the next one, if runs follow each other.
    pub idle: Option<Rc<IdleNodes>>,
    /// The same for built-in nodes.
    pub residents: Option<Rc<ResidentNodes>>,
}

impl LaunchContext {
    pub fn lacks(&self, feature: HostFeature) -> bool {
        feature.refusal(&self.executable).is_some()
    }

    /// Returns the cause and the remedy if this run may use the supervisor, but the host has none.
    pub fn missing_supervisor(&self) -> Option<String> {
        if ![TimeMode::Auto, TimeMode::Virtual].contains(&self.time_mode) {
            return None;
        }
        let cause = HostFeature::Ptrace.refusal(&self.executable)?;
        let remedy = HostFeature::Ptrace.remedy();
        Some(format!("that needs the supervisor, but {cause}; {remedy}"))
    }

    /// Warns if a user's program with this runtime has random addresses.
    pub fn warn_of_random_addresses(&self, runtime: Runtime) {
        let feature = HostFeature::FixedAddresses;
        let is_supervised = matches!(runtime, Runtime::Supervised | Runtime::SupervisedSockets);
        let is_placed = is_supervised && feature.can_be_emulated();
        if is_placed || self.time_mode == TimeMode::Wall || allows_random_addresses() {
            return;
        }
        if let Some(warning) = feature.explanation(&self.executable) {
            self.fallbacks.borrow_mut().insert(warning);
        }
    }
}

/// How time passes in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TimeMode {
    /// Virtual time, until a program starts that cannot run in it. From then on the wall clock.
    #[default]
    Auto,
    /// Virtual time only. A program that cannot run in it fails the run.
    Virtual,
    /// The wall clock from the beginning.
    Wall,
    /// Like `Auto`, where no process may trace others: only programs with a shim run in virtual time.
    Shims,
}
