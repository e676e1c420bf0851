//! The operations that a nemesis gives to clients: what they ask, and at which server.

use splitbrain_core::base::NodeName;
use splitbrain_orchestrator::SimulatedCluster;

use crate::action::{Action, KeyOperation, KeyRequest, LinkAction};
use crate::faults::testbed::Testbed;
use crate::run::live::RunEnd;
use crate::switches::ScheduleCheck;

/// The keys of operations.
const KEYS: [char; 6] = ['x', 'y', 'z', 'u', 'v', 'w'];

#[derive(Clone, Copy, PartialEq, Eq)]
enum OperationKind {
    Get,
    Put,
    Cas,
}

/// Writes the operations of one schedule.
#[derive(Clone)]
pub struct OperationWriter {
    kinds: [(u64, OperationKind); 3],
    /// One of so many operations goes to a server that is drawn for it.
    moves_one_in: u64,
    /// How many different values are written. Unique values prove more, but some bugs need equal ones.
    values: u64,
    /// How many of [`KEYS`] are used. On one key operations meet; on many a lost write is not overwritten.
    keys: usize,
    /// How many operations were begun. Their numbers are their names, and mostly their values.
    pub begun: u64,
    /// The number in the last value that was written.
    last_value: u64,
}

impl OperationWriter {
    pub fn draw(testbed: &mut Testbed<'_>) -> Self {
        let has_consensus = testbed.target.has_consensus;
        let rng = &mut testbed.rng;
        let usual = [(3, OperationKind::Get), (3, OperationKind::Put), (u64::from(has_consensus), OperationKind::Cas)];
        Self {
            kinds: usual.map(|(weight, kind)| (weight * rng.one_of(&[1, 2, 4]), kind)),
            moves_one_in: rng.one_of(&[1, 2, 4]),
            values: if rng.one_in(5) { 2 } else { u64::MAX },
            keys: rng.one_of(&if has_consensus { [1, 1, 1, 2] } else { [1, 1, 2, KEYS.len()] }),
            begun: 0,
            last_value: 0,
        }
    }

    /// Gives an idle client an operation. If all are busy, one of them repeats its request at another server.
    pub fn execute_next(&mut self, testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
        if !testbed.target.has_consensus && testbed.rng.one_in(10) {
            return stabilize(testbed);
        }
        let clients = testbed.target.clients.iter().copied();
        let idle: Vec<_> = clients.filter(|client| !testbed.run.runner.is_busy(*client)).collect();
        let Some(client) = testbed.rng.any_of(&idle) else {
            let client = testbed.rng.one_of(&testbed.target.clients);
            let server = testbed.draw_target_server();
            return move_client(testbed, client, server);
        };
        let kind = testbed.rng.weighted(&self.kinds);
        if let Some(server) = self.next_server(testbed, client, kind) {
            move_client(testbed, client, server)?;
        }
        self.begun += 1;
        let key = testbed.rng.one_of(&KEYS[..self.keys]);
        let value = if self.begun > self.values { 1 + testbed.rng.below(self.values) } else { self.begun };
        let request = match kind {
            OperationKind::Get => KeyRequest::Get,
            OperationKind::Put => KeyRequest::Put(value),
            OperationKind::Cas => KeyRequest::Cas { from: self.last_value, to: value },
        };
        if kind != OperationKind::Get {
            self.last_value = value;
        }
        testbed.perform(Action::Operation(KeyOperation { client, key, request, async_id: Some(self.begun) }))
    }

    /// Draws the server for an operation. `None` if the client stays where it is.
    fn next_server(&self, testbed: &mut Testbed<'_>, client: NodeName, kind: OperationKind) -> Option<NodeName> {
        // A write at the newest leader and a read at an outdated server are the likeliest to contradict each other.
        if let Some(outdated) = testbed.draw_stale_server()
            && !testbed.rng.one_in(4)
        {
            return if kind == OperationKind::Get { Some(outdated) } else { testbed.current_leader() };
        }
        // Without consensus a client has lost its server if that has died.
        let moves = !testbed.run.runner.has_server(client) || testbed.rng.one_in(self.moves_one_in);
        if moves { Some(testbed.draw_target_server()) } else { None }
    }
}

/// Without consensus a client may also get a further server, and then chooses among its servers.
fn move_client(testbed: &mut Testbed<'_>, client: NodeName, server: NodeName) -> Result<(), RunEnd> {
    let is_further = !testbed.target.has_consensus && testbed.rng.one_in(4);
    let action = if is_further { Action::Connect(client, server) } else { Action::Join(client, server) };
    if testbed.cluster().is_alive(server) { testbed.perform(action) } else { Ok(()) }
}

/// Lets servers without consensus exchange their stores, unless an active fault would make that fail.
fn stabilize(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let has_digest = |cluster: &SimulatedCluster, server| cluster.digest(server).is_some();
    let has_only_cuts = testbed.pending_heals.iter().all(|heal| matches!(heal, Action::Link(LinkAction::Mend(_))));
    let must_agree = testbed.allows(ScheduleCheck::Converged) && !testbed.servers_with(has_digest).is_empty();
    if has_only_cuts && must_agree { testbed.run.perform_without_judgment(Action::Stabilize) } else { Ok(()) }
}
