//! Counts the effects of each command that put a fault of the network in force.
//!
//! One command may put a fault in force on many links. The fault is over when it is in force on no link any more. If it
//! has had no effect on any message by then, or by the end of the run, there is a warning.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{Draw, NodeName};
use splitbrain_core::fault::{LinkFault, UnusedFault};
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
    /// The key of its random draws: the seed, its canonical text, and how often the same text came before.
    pub draw: Draw,
}

/// The number of all commands so far, and the effects of those whose faults are in force.
#[derive(Clone, Debug, Default)]
pub struct FaultRegistry {
    /// How often each command was executed, by its canonical text.
    occurrences: BTreeMap<String, u64>,
    /// The number of commands so far.
    given: u64,
    /// The changes of links until [`FaultRegistry::take_changes`]. `None` if nobody asks for them.
    changes: Option<Vec<LinkChange>>,
    /// The faults in force, by the number of their command.
    in_force: BTreeMap<u64, FaultEffects>,
    /// The warnings about faults that are over and had no effect, until [`FaultRegistry::take_unused`].
    unused: Vec<UnusedFault>,
    /// The lines of the commands whose faults have had an effect on a link.
    effective_lines: BTreeSet<usize>,
}

/// The number of a command, the kind of its fault, a link, and 1 if the fault has begun there or -1 if it was cleared.
type LinkChange = (u64, &'static str, (NodeName, NodeName), i32);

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
}

impl FaultRegistry {
    /// Registers a command that is executed now. Its canonical `text` must not depend on how the script names a node:
    /// otherwise `delay s0 s1` and `delay 0 1` would draw differently.
    pub fn register(&mut self, seed: u64, line: usize, command: &'static str, text: &str) -> FaultId {
        let occurrence = self.occurrences.entry(text.to_owned()).or_default();
        *occurrence += 1;
        self.given += 1;
        let draw = Draw::of(seed).named(text).numbered(*occurrence);
        FaultId { number: self.given, line, command, draw }
    }

    /// Records that a command's fault is in force on one more link, for messages of this type, or of all types.
    pub fn add_link(&mut self, id: FaultId, kind: Option<&str>) {
        let new = || FaultEffects { id, kind: kind.map(str::to_owned), links: 0, decided: 0, effects: 0 };
        self.in_force.entry(id.number).or_insert_with(new).links += 1;
    }

    /// Records that a command's fault is in force on one link less. After the last link the fault is over.
    pub fn remove_link(&mut self, id: FaultId) {
        let effects = self.effects(id);
        effects.links -= 1;
        if effects.links == 0 {
            let over = self.in_force.remove(&id.number).expect("looked at above");
            self.unused.extend(over.unused());
        }
    }

    pub fn is_in_force(&self, id: FaultId) -> bool {
        self.in_force.contains_key(&id.number)
    }

    /// Lets the registry collect the changes of links from now on.
    pub fn collect_changes(&mut self) {
        self.changes.get_or_insert_default();
    }

    /// Records that a fault has begun on a link, with a `sign` of 1, or was cleared there, with -1.
    pub fn note_change(&mut self, id: FaultId, fault: LinkFault, ends: (NodeName, NodeName), sign: i32) {
        if let Some(changes) = &mut self.changes {
            changes.push((id.number, fault.name(), ends, sign));
        }
    }

    /// Returns the changes of links since the last call, by command and kind. Changes that undo each other are left out.
    pub fn take_changes(&mut self) -> Vec<FaultChange> {
        let Some(changes) = self.changes.as_mut().filter(|changes| !changes.is_empty()) else { return Vec::new() };
        let mut sums: BTreeMap<_, i32> = BTreeMap::new();
        for (command, fault, ends, sign) in changes.drain(..) {
            *sums.entry((command, fault, ends)).or_default() += sign;
        }
        let mut groups: BTreeMap<_, Vec<(NodeName, NodeName)>> = BTreeMap::new();
        for ((command, fault, ends), sum) in sums.into_iter().filter(|(_, sum)| *sum != 0) {
            groups.entry((command, fault, sum < 0)).or_default().push(ends);
        }
        let changes = groups.into_iter().map(|((command, fault, lifted), links)| {
            let (fault, links) = (fault.to_owned(), links.into_iter().collect());
            FaultChange { command, fault, lifted, links, text: String::new() }
        });
        changes.collect()
    }

    /// Records that a command's fault decided about a message, and whether it had an effect on it.
    pub fn count_message(&mut self, id: FaultId, has_effect: bool) {
        self.effects(id).decided += 1;
        self.count_effect(id, u64::from(has_effect));
    }

    /// Records a number of effects of a command's fault.
    pub fn count_effect(&mut self, id: FaultId, times: u64) {
        self.effects(id).effects += times;
        if times > 0 {
            self.effective_lines.insert(id.line);
        }
    }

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

impl FaultEffects {
    fn unused(&self) -> Option<UnusedFault> {
        let Self { id: FaultId { line, command, .. }, kind, decided, .. } = self;
        let kind = kind.as_ref().map(|kind| format!("{kind} ")).unwrap_or_default();
        let reason = match decided {
            0 => NoEffect::NoMessage(kind),
            1 => NoEffect::OneMessageSpared(kind),
            decided => NoEffect::MessagesSpared(kind, *decided),
        };
        (self.effects == 0).then(|| UnusedFault::new(*line, command, reason))
    }
}
