//! How time passes for a run and for its programs: virtually, or in real time.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_sim::cluster::Runtime;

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

/// The time mode of a run, and how each program keeps time that has started so far. Clones share the latter, so that
/// the next run does not have to find it out again.
#[derive(Clone, Default)]
pub(super) struct ProgramTimekeeping {
    pub mode: TimeMode,
    /// The programs by their command lines, as the script has them.
    known: Rc<RefCell<BTreeMap<Vec<String>, Runtime>>>,
}

impl ProgramTimekeeping {
    /// Returns how a program keeps time, or `None` if it has never started.
    pub fn get(&self, command: &[String]) -> Option<Runtime> {
        self.known.borrow().get(command).copied()
    }

    /// Notes how a program keeps time, for its next starts.
    pub fn note(&self, command: &[String], runtime: Runtime) {
        self.known.borrow_mut().insert(command.to_vec(), runtime);
    }
}
