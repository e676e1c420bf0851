//! Counts the effects of each command that put a fault of the network in force.
//!
//! One command may put a fault in force on many links. The fault is over when it is in force on no link any more. If it
//! has had no effect on any message by then, or by the end of the run, there is a warning.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{Draw, NodeName, counted};
use splitbrain_core::fault::{LinkFault, ProbePurpose, UnusedFault};
use splitbrain_core::trace::FaultChange;
use splitbrain_core::wording::NoEffect;

/// One execution of a command of the script. If the same command is executed again, it has another id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultId {
    /// The position of the command among all that were registered, from 1.
    number: u64,
    /// The line of the command in the script.
    pub line: usize,
    /// The name of the command as typed.
    pub command: &'static str,
    /// Whether the command has the prefix `may`.
    pub is_optional: bool,
    /// The key of its random draws: the seed, its canonical text, and how often the same text came before.
    pub draw: Draw,
}

/// The number of all commands so far, and the effects of those whose faults are in force.
#[derive(Clone, Debug, Default)]
pub struct FaultRegistry {
    /// How often each command was executed, by its canonical text.
    occurrences: BTreeMap<String, u64>,
    /// The number of commands so far.
    registered: u64,
    /// The changes of links until [`FaultRegistry::take_changes`]. `None` if nobody asks for them.
    changes: Option<Vec<LinkChange>>,
    /// The faults in force, by the number of their command.
    in_force: BTreeMap<u64, FaultEffects>,
    /// The warnings about faults that are over and had no effect, until [`FaultRegistry::take_unused`].
    unused: Vec<UnusedFault>,
    /// The lines of the commands whose faults have had an effect on a link.
    effective_lines: BTreeSet<usize>,
}

/// A fault that was set or cleared on one link.
#[derive(Clone, Debug)]
struct LinkChange {
    /// The number of the command that has set the fault.
    command: u64,
    fault: &'static str,
    ends: (NodeName, NodeName),
    transition: Transition,
}

/// What has happened to a fault on one link.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Transition {
    Set,
    Cleared,
}

/// The effects of a command's faults so far.
#[derive(Clone, Debug)]
struct FaultEffects {
    id: FaultId,
    /// The message type that the faults apply to. `None` stands for all types.
    kind: Option<String>,
    /// The number of links on which the faults are in force.
    links: u64,
    /// The number of messages that the faults decided about, whether or not they did anything to them.
    decided: u64,
    /// The number of effects: messages that the faults changed or stopped, and effects apart from messages.
    effects: u64,
    /// See [`UnusedFault::was_probed`].
    was_probed: bool,
}

impl FaultRegistry {
    /// Registers a command that is executed now. Its canonical `text` must not depend on how the script names a node:
    /// otherwise `delay s0 s1` and `delay 0 1` would draw differently.
    pub fn register(&mut self, seed: u64, line: usize, command: &'static str, text: &str) -> FaultId {
        let occurrence = self.occurrences.entry(text.to_owned()).or_default();
        *occurrence += 1;
        self.registered += 1;
        let draw = Draw::of(seed).named(text).numbered(*occurrence);
        FaultId { number: self.registered, line, command, is_optional: false, draw }
    }

    /// Records that a command's fault is in force on one more link, for messages of this type, or of all types.
    pub(crate) fn add_link(&mut self, id: FaultId, kind: Option<&str>) {
        let new =
            || FaultEffects { id, kind: kind.map(str::to_owned), links: 0, decided: 0, effects: 0, was_probed: false };
        self.in_force.entry(id.number).or_insert_with(new).links += 1;
    }

    /// Records that a command's fault is in force on one link less. After the last link the fault is over.
    pub(crate) fn remove_link(&mut self, id: FaultId) {
        let effects = self.effects(id);
        effects.links -= 1;
        if effects.links == 0 {
            let over = self.in_force.remove(&id.number).expect("looked at above");
            if let Some(warning) = over.unused() {
                self.unused.push(warning);
            }
        }
    }

    /// Returns whether a command's fault is still in force on any link.
    pub fn is_in_force(&self, id: FaultId) -> bool {
        self.in_force.contains_key(&id.number)
    }

    /// Lets the registry collect the changes of links from now on.
    pub fn collect_changes(&mut self) {
        self.changes.get_or_insert_default();
    }

    /// Records that a fault was set or cleared on a link.
    pub(crate) fn note_change(
        &mut self,
        id: FaultId,
        fault: LinkFault,
        ends: (NodeName, NodeName),
        transition: Transition,
    ) {
        if let Some(changes) = &mut self.changes {
            changes.push(LinkChange { command: id.number, fault: fault.name(), ends, transition });
        }
    }

    /// Returns the changes of links since the last call, by command and kind. Changes that undo each other are left out.
    #[inline]
    pub fn take_changes(&mut self) -> Vec<FaultChange> {
        // This runs for every event, and few events change a link.
        match &mut self.changes {
            Some(changes) if !changes.is_empty() => net_changes(std::mem::take(changes)),
            Some(_) | None => Vec::new(),
        }
    }

    /// Records that a command's fault decided about a message, and whether it had an effect on it.
    pub(crate) fn count_message(&mut self, id: FaultId, has_effect: bool) {
        self.effects(id).decided += 1;
        self.count_effect(id, u64::from(has_effect));
    }

    /// Records a number of effects of a command's fault.
    pub(crate) fn count_effect(&mut self, id: FaultId, times: u64) {
        self.effects(id).effects += times;
        if times > 0 {
            self.effective_lines.insert(id.line);
        }
    }

    /// Records that a command has done without a link because of this fault.
    pub(crate) fn count_probe(&mut self, id: FaultId, purpose: ProbePurpose) {
        match purpose {
            ProbePurpose::Transfer => self.count_effect(id, 1),
            ProbePurpose::Comparison => self.effects(id).was_probed = true,
        }
    }

    /// Returns the script lines whose faults have had an effect on a link.
    pub fn effective_lines(&self) -> &BTreeSet<usize> {
        &self.effective_lines
    }

    /// Records an effect of a command apart from its effects on links. Does nothing if no fault of the command is in
    /// force.
    pub fn note_effect(&mut self, id: FaultId) {
        if let Some(effects) = self.in_force.get_mut(&id.number) {
            effects.effects += 1;
        }
    }

    /// Returns the warnings about faults that are over and had no effect, in the order of the script. Each warning is
    /// returned once.
    pub fn take_unused(&mut self) -> Vec<UnusedFault> {
        let mut unused = std::mem::take(&mut self.unused);
        unused.sort_by_key(|unused| unused.line);
        unused
    }

    /// Returns the warnings about faults that are in force and have had no effect so far.
    pub fn unused_so_far(&self) -> Vec<UnusedFault> {
        self.in_force.values().filter_map(FaultEffects::unused).collect()
    }

    fn effects(&mut self, id: FaultId) -> &mut FaultEffects {
        self.in_force.get_mut(&id.number).expect("only what is in force does something")
    }
}

/// Cancels changes that undo each other, and groups the links of the others by command and kind.
fn net_changes(changes: Vec<LinkChange>) -> Vec<FaultChange> {
    let mut balances: BTreeMap<_, i32> = BTreeMap::new();
    for LinkChange { command, fault, ends, transition } in changes {
        let balance = balances.entry((command, fault, ends)).or_default();
        match transition {
            Transition::Set => *balance += 1,
            Transition::Cleared => *balance -= 1,
        }
    }
    let mut groups: BTreeMap<_, Vec<(NodeName, NodeName)>> = BTreeMap::new();
    for ((command, fault, ends), balance) in balances {
        if balance != 0 {
            let is_cleared = balance < 0;
            groups.entry((command, fault, is_cleared)).or_default().push(ends);
        }
    }
    let mut net = Vec::new();
    for ((command, fault, is_cleared), links) in groups {
        let links = links.into_iter().collect();
        net.push(FaultChange { command, fault: fault.to_owned(), lifted: is_cleared, links, text: String::new() });
    }
    net
}

impl FaultEffects {
    /// Returns the warning if the faults have had no effect.
    fn unused(&self) -> Option<UnusedFault> {
        if self.effects > 0 {
            return None;
        }
        let Self { id: FaultId { line, command, is_optional, .. }, kind, decided, .. } = self;
        let reason = match (decided, kind) {
            (0, None) => NoEffect::NoMessage,
            (0, Some(kind)) => NoEffect::TypeNeverSent(kind.to_string()),
            (_, None) => NoEffect::MessagesSpared(counted(*decided, "message")),
            (_, Some(kind)) => NoEffect::MessagesSpared(counted(*decided, &format!("{kind} message"))),
        };
        let unused = UnusedFault::new(*line, command, reason);
        Some(UnusedFault { was_probed: self.was_probed, is_optional: *is_optional, ..unused })
    }
}
