//! The settings of a run: its seed, its protocols, and how nodes are started.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{NamedServices, NodeName, Span, limits};
use splitbrain_core::store::Value;
use splitbrain_core::wire::control::{ProtocolOptions, Timeouts};
use splitbrain_protocols::{PROTOCOLS, Protocol};

use splitbrain_core::gateway::Access;
use splitbrain_orchestrator::{CrashAtCall, DumpSource, ServerProgram, SystemPart};

/// The seed if neither the command line nor the script chooses one.
pub const DEFAULT_SEED: u64 = 1;

/// How many message delays a default timeout allows for.
pub const DELAYS_IN_A_TIMEOUT: u64 = 6;

/// The beginning of the keys that checks write.
const PROBE_WORD: &str = "verify";

/// The settings of a run. The command line takes precedence over the script.
#[derive(Default)]
pub struct Settings {
    /// The seed of the command line.
    pub chosen_seed: Option<u64>,
    /// The line of the `date` command, until the user is warned of a server that ignores it.
    pub date_line: Option<usize>,
    /// The protocol of the command line.
    chosen_protocol: Option<&'static Protocol>,
    /// What servers run that start from now on.
    pub server_program: ServerProgram,
    /// The protocols that the script is for. Servers run the first one, unless `run` chose a program.
    pub protocols: Vec<&'static Protocol>,
    /// The options of the built-in protocols.
    pub protocol_options: ProtocolOptions,
    /// The command of `role`, for programs that use TCP or UDP. It exits with 0 at the server that leads.
    pub leader_command: Option<Vec<String>>,
    /// The option `of` of `role`: the servers that have a leader and a majority.
    pub role_servers: Option<Vec<NodeName>>,
    /// The servers that the script joins. At the prompt, those of later commands are not known yet.
    pub members: BTreeSet<NodeName>,
    /// The clients that the script joins. At the prompt, those of later commands are not known yet.
    pub clients: BTreeSet<NodeName>,
    /// The services that the script names. At the prompt, those of later commands are not known yet.
    pub services: NamedServices,
    /// Whether requests go to the servers although clients have a driver.
    pub bypasses_drivers: bool,
    /// The keys of the script that the keys of probes must avoid.
    probe_like_keys: BTreeSet<String>,
    /// Whether the run will be checked, so that evidence must be collected from the beginning.
    pub wants_evidence: bool,
    /// Whether a command compares the outputs of programs, so that their start-up output must be told from the rest.
    pub compares_outputs: bool,
    /// Whether the script has `console` lines, which are typed at programs while time passes.
    pub has_console_lines: bool,
    /// Whether the script has a `driver` line.
    pub has_driver_line: bool,
    /// Whether a command counts messages, so that they must be counted from the beginning.
    pub counts_messages: bool,
    /// Whether a command counts messages since an operation, so that each `async` must keep the counts.
    pub counts_since_operations: bool,
    /// The checks that a user of the library has added to `verify all` (`true`) or taken from it, by name.
    pub promises: BTreeMap<&'static str, bool>,
    /// The option `timeout` of `cluster`.
    pub timeout: Option<Span>,
    /// The largest delay of a link that a command has set, or that timeouts must allow for from the beginning.
    pub largest_link_delay: Span,
    /// The longest time that a sync takes once a command has slowed the disk.
    pub largest_disk_delay: Span,
    /// Whether a command can crash a server or give its disk a fault, so that supervisors must log unsynced changes.
    pub wants_disks: bool,
    /// Whether the script wipes a disk.
    pub has_wipe_command: bool,
    /// Whether a command needs the calls between programs, so that connections must be followed from their beginning.
    pub follows_calls: bool,
    /// Whether a command can make reads fail or slow, so that supervisors must intercept them.
    pub may_fail_reads: bool,
    /// The `crash S at call N` commands that the cluster does not know yet.
    pub crashes_at_calls: Vec<CrashAtCall>,
}

impl Settings {
    /// Returns whether a server can be the leader, a follower, or part of a majority.
    pub fn has_role(&self, server: NodeName) -> bool {
        self.role_servers.as_ref().is_none_or(|servers| servers.contains(&server))
    }

    /// Returns the default settings, with the seed and the protocol of the command line.
    pub fn new(seed: Option<u64>, protocol: Option<&'static Protocol>) -> Self {
        let first = protocol.unwrap_or(&PROTOCOLS[0]);
        let server_program = ServerProgram::Protocol(first);
        let protocols = vec![first];
        Self { chosen_seed: seed, chosen_protocol: protocol, server_program, protocols, ..Self::default() }
    }

    /// Notes a key that the script uses.
    pub fn note_key(&mut self, key: &str) {
        if key.starts_with(PROBE_WORD) {
            self.probe_like_keys.insert(key.to_owned());
        }
    }

    /// Returns the key that a client writes for a check.
    pub fn probe_key(&self, client: NodeName) -> Value {
        Value::text(&format!("{}{client}", self.probe_prefix()))
    }

    /// Returns whether a key is one that a check writes.
    pub fn is_probe_key(&self, key: &Value) -> bool {
        let Value::Text(text) = key else { return false };
        text.starts_with(PROBE_WORD) && text.strip_prefix(&self.probe_prefix()).is_some_and(is_client_name)
    }

    /// Returns what comes before the client's name in such a key. A program may take only letters and digits. Snapshots
    /// of state machines show the form with the slash.
    fn probe_prefix(&self) -> String {
        let is_machine = matches!(self.server_program, ServerProgram::Protocol(_));
        let mut prefix = if is_machine { format!("{PROBE_WORD}/") } else { PROBE_WORD.to_owned() };
        while !is_machine
            && self.probe_like_keys.iter().any(|key| key.strip_prefix(&prefix).is_some_and(is_client_name))
        {
            prefix.push('x');
        }
        prefix
    }

    /// Has evidence and message counts collected for checks that are not known yet.
    pub fn expect_any_check(&mut self) {
        self.wants_evidence = true;
        self.follows_calls = true;
        self.counts_messages = true;
        self.counts_since_operations = true;
    }

    /// Returns whether servers do not report their role, but can be asked for it.
    pub fn polls_leader(&self) -> bool {
        self.leader_command.is_some() || self.server_program.networked().is_some_and(|it| it.offers(SystemPart::Leader))
    }

    /// Returns whether the script has `role "adapter"`, and its servers have an adapter.
    pub fn asks_adapter_for_role(&self) -> bool {
        let has_adapter =
            self.server_program.spec().is_some_and(|spec| matches!(spec.access, Some(Access::Adapter(_))));
        has_adapter && self.leader_command.as_deref().map(DumpSource::of) == Some(DumpSource::Adapter)
    }

    /// Returns whether servers use sockets. Reading their state takes time, so it can only be sampled.
    pub fn is_sampled(&self) -> bool {
        self.server_program.networked().is_some()
    }

    /// Returns the time limit of an operation, and of a question about a server's state.
    pub fn operation_limit(&self) -> Span {
        let chosen = self.server_program.spec().and_then(|spec| spec.operation_limit);
        chosen.unwrap_or(limits::operation_limit(self.largest_delay()))
    }

    /// Sets the protocols that the script lists. Has no effect if it lists none, or if the command line or `run` has
    /// chosen the servers.
    pub fn set_protocols(&mut self, listed: &[&'static Protocol]) {
        if self.chosen_protocol.is_none()
            && self.server_program.spec().is_none()
            && let Some(first) = listed.first()
        {
            self.server_program = ServerProgram::Protocol(first);
            self.protocols = listed.to_vec();
        }
    }

    /// Returns whether servers run a machine of a user of the library, which `master` cannot run.
    pub fn has_own_machine(&self) -> bool {
        matches!(self.server_program, ServerProgram::Protocol(protocol) if Protocol::named(protocol.name).is_none())
    }

    /// Returns the largest known delay of a message. It includes the delay of a sync, because a server may have to sync
    /// before it sends a message. Time limits are derived from it, so it is at least what `timeout` allows for.
    pub fn largest_delay(&self) -> Span {
        let allowed = Span(self.timeout.unwrap_or_default().0 / DELAYS_IN_A_TIMEOUT);
        let link_delay = self.largest_link_delay.max(limits::DEFAULT_DELAY);
        allowed.max(link_delay + self.largest_disk_delay)
    }

    /// Explains why a leader is replaced late, if delays have lengthened the timeouts.
    pub fn timeout_hint(&self) -> Option<String> {
        let actual = self.timeouts().election;
        let usual = Timeouts::for_delay(Span(0)).election;
        if self.timeout.is_some() || actual <= usual {
            return None;
        }
        Some(format!(
            "\n  the script's delays have raised the election timeout to {actual}; give `cluster` `timeout={usual}`"
        ))
    }

    /// Returns the timeouts of a node that starts now.
    pub fn timeouts(&self) -> Timeouts {
        match self.timeout {
            Some(timeout) => Timeouts { retry: timeout, election: timeout },
            None => Timeouts::for_delay(self.largest_delay()),
        }
    }
}

fn is_client_name(text: &str) -> bool {
    text.parse::<NodeName>().is_ok_and(|name| !name.is_server())
}
