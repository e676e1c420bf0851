//! Checks every schedule of a small scope on servers with a user-defined state machine.

use std::fmt::Debug;
use std::num::NonZeroUsize;
use std::thread::available_parallelism;

use splitbrain_core::machine::Machine;
use splitbrain_explore::{Scope, ScopeEnd, ScopeOutcome, ScopeSearch, ScopeSubject, StateView, search_scope};
use splitbrain_orchestrator::Interruption;

use crate::library::cluster::Cluster;

impl Cluster {
    /// Checks every schedule of a scope by `verify all`, and every state by all [invariants](Self::with_invariant).
    /// Returns the number of schedules, or the first that fails, in its shortest form. `docs/bugs/scopes.md` says which
    /// schedules a scope has; [`Cluster::without_faults`] does not change them.
    ///
    /// Nothing limits the time of the search, so begin with one fault.
    pub fn explore_scope(&self, scope: Scope) -> ScopeOutcome {
        let interruption = &Interruption::default();
        let subject = ScopeSubject {
            servers: self.servers(),
            view: self.view,
            invariants: &self.invariants,
            interruption,
            at_end: &|_| {},
        };
        let jobs = available_parallelism().map_or(1, NonZeroUsize::get);
        let (outcome, _) = search_scope(&ScopeSearch { scope, subject, jobs, report: &|_| {} });
        match outcome.end {
            ScopeEnd::Fails(found) => ScopeOutcome { end: ScopeEnd::Fails(self.hand_over(found)), ..outcome },
            ScopeEnd::Holds | ScopeEnd::Incomplete(_) => outcome,
        }
    }

    /// Declares that the `Debug` text of the servers' machine shows its whole state, as a derived one does.
    /// [`Cluster::explore_scope`] then continues only one of the schedules that lead to the same state, which are often
    /// thousands. Without this, two states of a server are the same only if it has had the same inputs.
    #[must_use]
    pub fn with_debug_state<M: Machine + Debug + 'static>(mut self) -> Self {
        self.view = StateView::of::<M>();
        self
    }
}
