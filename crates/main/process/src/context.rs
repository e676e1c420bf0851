//! What all nodes of a run are started with, and what the next run inherits.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use splitbrain_core::finding::{Code, Finding};
use splitbrain_image::UnpackedImage;
use splitbrain_orchestrator::{Interruption, RunLoops, Runtime};
use splitbrain_os::features::{HostFeature, allows_random_addresses};
use splitbrain_os::platform::platform;

use crate::debugging::DebugHook;
use crate::file_times::FileTimesJournal;
use crate::idle::IdleNodes;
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
    /// The runtime of each program that has started, by its command line in the script.
    pub runtimes: Rc<RefCell<BTreeMap<Vec<String>, Runtime>>>,
    /// The images by their files. A file that is replaced during a search changes none of its runs.
    pub images: Rc<RefCell<BTreeMap<String, Rc<UnpackedImage>>>>,
    /// The warnings about features that this host lacks.
    pub fallbacks: Rc<RefCell<BTreeSet<String>>>,
    /// The gaps of programs that have fallen back from the supervisor. Like `runtimes`, they outlive a run.
    pub unsupervised: Rc<RefCell<BTreeSet<Finding>>>,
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
        if !self.time_mode.allows_supervisor() {
            return None;
        }
        let cause = HostFeature::Ptrace.refusal(&self.executable)?;
        let remedy = HostFeature::Ptrace.remedy();
        Some(format!("that needs the supervisor, but {cause}; {remedy}"))
    }

    /// Notes that `subject` runs with a shim or in real time. No run passes then, unless the user has chosen that.
    pub fn note_unsupervised(&self, subject: &str, runtime: Runtime) {
        if !self.time_mode.allows_supervisor() {
            return;
        }
        let (cause, remedy) = match HostFeature::Ptrace.refusal(&self.executable) {
            Some(cause) => (cause, HostFeature::Ptrace.remedy()),
            None => ("it does not finish its start there", "make its loops block or sleep".to_owned()),
        };
        let (loss, mode) = if runtime == Runtime::Shim {
            ("its random numbers differ", "shims")
        } else {
            ("the run uses real time", "wall")
        };
        let message = format!(
            "{subject} ran without the supervisor, because {cause}, so assertions are not read, and {loss}; {remedy}, \
             or accept that with `--time {mode}`"
        );
        self.unsupervised.borrow_mut().insert(Finding::new(Code::Unsupervised, message));
    }

    /// Warns if a node cannot execute the files that it writes in a directory of the run.
    pub fn warn_if_noexec(&self, directory: &Path) {
        if platform().is_noexec(directory) {
            let feature = HostFeature::ExecutableTmp;
            let cause = "the run directory is mounted with `noexec`";
            self.fallbacks.borrow_mut().insert(format!("{cause}, so {}; {}", feature.consequence(), feature.remedy()));
        }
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
    /// Virtual time, until a program starts that cannot run in it. From then on the wall clock, and the run cannot pass.
    #[default]
    Auto,
    /// Virtual time only. A program that cannot run in it fails the run.
    Virtual,
    /// The wall clock from the beginning.
    Wall,
    /// No supervisor: programs with a shim run in virtual time, and any other switches the run to the wall clock.
    Shims,
    /// Like `Shims`, but a program that cannot run in virtual time fails the run.
    OnlyShims,
}

impl TimeMode {
    /// Returns whether programs that do not accept lockstep are meant to run under the supervisor.
    pub(super) fn allows_supervisor(self) -> bool {
        matches!(self, Self::Auto | Self::Virtual)
    }
}
