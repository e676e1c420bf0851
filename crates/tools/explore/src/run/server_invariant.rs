//! Invariants that users demand of their own servers. They are checked in memory, after each step of a server.

use std::fmt::{self, Debug, Formatter};
use std::sync::Arc;

use splitbrain_core::base::{NodeName, SystemError, Time};
use splitbrain_core::machine::Machine;
use splitbrain_core::trace::{Event, EventHeader, Interest, Observer, ServerActivity, ServerMachine};

use crate::run::failure::{FailureCause, FirstFailure, ScheduleFailure};

/// A function that checks the servers, and returns what is wrong.
type Check = dyn Fn(&[ServerMachine<'_>]) -> Result<(), String> + Send + Sync;

/// A condition on all servers that has to hold at any time.
#[derive(Clone)]
pub struct ServerInvariant {
    name: String,
    check: Arc<Check>,
}

impl Debug for ServerInvariant {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("ServerInvariant").field(&self.name).finish()
    }
}

impl ServerInvariant {
    /// Creates an invariant. `check` gets all running servers in the order of their names, and returns what is wrong if
    /// anything is.
    pub fn new<M: Machine + 'static>(
        name: impl Into<String>,
        check: impl Fn(&[(NodeName, &M)]) -> Result<(), String> + Send + Sync + 'static,
    ) -> Self {
        let check = move |machines: &[ServerMachine<'_>]| {
            check(&machines.iter().map(typed::<M>).collect::<Result<Vec<_>, _>>()?)
        };
        Self { name: name.into(), check: Arc::new(check) }
    }

    /// Returns an observer that checks these invariants, and records the first one that does not hold in `found`.
    /// Returns `None` if there are no invariants.
    #[must_use]
    pub fn watch(invariants: &[Self], found: &FirstFailure) -> Option<Box<dyn Observer>> {
        let observer = InvariantObserver { invariants: invariants.to_vec(), found: found.clone() };
        if invariants.is_empty() { None } else { Some(Box::new(observer)) }
    }
}

fn typed<'m, M: 'static>((name, machine): &ServerMachine<'m>) -> Result<(NodeName, &'m M), String> {
    let server =
        machine.downcast_ref().ok_or_else(|| format!("{name} is not of type `{}`", std::any::type_name::<M>()))?;
    Ok((*name, server))
}

struct InvariantObserver {
    /// The invariants to check. Empty after one of them was broken, because later violations are mostly its
    /// consequences.
    invariants: Vec<ServerInvariant>,
    found: FirstFailure,
}

impl Observer for InvariantObserver {
    fn observe(&mut self, _header: EventHeader, _event: &Event<'_>) -> Result<(), SystemError> {
        Ok(())
    }

    fn watch(&mut self, at: Time, server: NodeName, activity: &ServerActivity<'_>) {
        let ServerActivity::Stepped { machines, .. } = activity else { return };
        let broken = self.invariants.iter().find_map(|one| Some((&one.name, (one.check)(machines).err()?)));
        if let Some((name, found)) = broken {
            let text = format!("{name}: {found} (after a step of {server} at {at})");
            self.found.note_at(at, ScheduleFailure::new(FailureCause::Check, name, text));
            self.invariants.clear();
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Servers]
    }
}
