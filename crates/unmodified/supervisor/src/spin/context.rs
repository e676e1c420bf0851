//! What the decisions about stopped threads may see of a node.

use crate::clock::Clock;
use crate::spin::state::NodeSpin;
use crate::tasks::Tasks;
use crate::timers::Timers;
use crate::watchdog::Watchdog;

/// The parts of a node that are borrowed to park or preempt a thread.
pub(super) struct SpinContext<'a> {
    pub spin: &'a mut NodeSpin,
    pub tasks: &'a mut Tasks,
    pub clock: &'a Clock,
    pub watchdog: &'a Watchdog,
    pub timers: &'a Timers,
    pub has_cpu_timers: bool,
    pub has_network: bool,
}
