//! The parts of the definition of a fault.

use crate::faults::kinds::{FaultKind, FaultKinds};
use crate::faults::shape::ClusterShape;
use crate::faults::stage::Injector;
use crate::faults::testbed::Testbed;
use crate::run::live::RunEnd;
use crate::switches::ScheduleFault;

/// A fault, and how each generator injects it. Its heal follows from the [actions](crate::action) that it injects.
pub struct Fault {
    /// The value of `--faults` that selects it for programs. `None` if only state machines have it.
    pub kind: Option<&'static FaultKind>,
    pub rapid: Option<RapidForm>,
    pub episode: Option<EpisodeForm>,
}

impl Fault {
    pub fn is_selected_by(&self, kinds: &FaultKinds) -> bool {
        self.kind.is_some_and(|kind| kinds.contains(kind))
    }
}

/// How the nemesis injects a fault: aimed at the messages in flight.
pub struct RapidForm {
    /// How often the fault is drawn, relative to the others.
    pub weight: u64,
    pub applies_to: fn(&ClusterShape) -> bool,
    /// For state machines, one of these must be on. A fault that executes further ones checks those itself.
    pub switches: &'static [ScheduleFault],
    pub inject: RapidInjector,
}

/// A function that draws the details of a rapid fault, and executes it.
pub type RapidInjector = fn(&mut Testbed<'_>) -> Result<(), RunEnd>;

/// How an episode injects a fault: aimed at a server that its scenario has chosen.
pub struct EpisodeForm {
    /// How often the fault is drawn, relative to the others.
    pub weight: u64,
    pub applies_to: fn(&ClusterShape) -> bool,
    pub effect: Effect,
    pub inject: Injector,
}

/// What a fault does to its target.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// It keeps its state, but the others hear nothing from it.
    Silences,
    /// Its process dies.
    Ends,
    DiskError,
    /// It goes on, and the others may still hear from it.
    Disturbs,
    /// An operator works on the cluster, or a file is damaged. The fault has its own outline, and heals all faults.
    Maintains,
}
