//! Records when each fault was in force, and which command has ordered it.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{ClockRate, NodeName};
use splitbrain_core::fault::{ClockFault, DiskFault};
use splitbrain_core::trace::{Death, Event, EventHeader, FaultChange, NodeEvent};

/// The faults of a run so far.
#[derive(Default)]
pub struct FaultRecord {
    /// In the order of their beginnings.
    periods: Vec<FaultPeriod>,
    /// The indices of the periods that have not ended.
    open_periods: BTreeMap<FaultTarget, Vec<usize>>,
    /// The command of each fault of links, by its number.
    link_commands: BTreeMap<u64, FaultCommand>,
    /// On how many links each of those is in force.
    link_counts: BTreeMap<u64, usize>,
    /// The changes of links that the next event follows.
    new_link_changes: Vec<FaultChange>,
    /// The changes of cuts, each with the event that follows it.
    cuts: Vec<(EventHeader, FaultChange)>,
    /// The event in which each node first started.
    starts: BTreeMap<NodeName, EventHeader>,
    /// The nodes whose programs the script has asked to exit.
    stopping: BTreeSet<NodeName>,
}

/// What a fault affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultTarget {
    /// The links of the command with this number.
    Links(u64),
    Down(NodeName),
    Paused(NodeName),
    Disk(NodeName),
    ClockRate(NodeName),
    /// A clock that has jumped stays wrong.
    ClockOffset(NodeName),
    Threads(NodeName),
    /// The command has no lasting effect yet, such as a reset of connections or a scheduled crash.
    Unspecified,
}

/// The line and the text of a command.
pub type FaultCommand = (usize, String);

pub struct FaultPeriod {
    pub target: FaultTarget,
    /// `None` if it has begun outside a fault command, as a scheduled crash does.
    pub command: Option<FaultCommand>,
    /// Whether a server has exited without the script's request.
    pub is_own_exit: bool,
    pub begun: EventHeader,
    pub ended: Option<EventHeader>,
}

/// How much had been recorded when a command began.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct FaultCounts {
    periods: usize,
    link_commands: usize,
}

impl FaultPeriod {
    /// Returns whether the fault was in force at any event from `first` to `last`.
    pub fn overlaps(&self, first: u64, last: u64) -> bool {
        self.begun.event <= last && self.ended.is_none_or(|ended| ended.event > first)
    }
}

/// What the script tells the record.
impl FaultRecord {
    /// Notes the command that gets the next number among the faults of links.
    pub fn note_link_command(&mut self, command: FaultCommand) {
        let number = self.link_commands.len() as u64 + 1;
        self.link_commands.insert(number, command);
    }

    /// Notes that the next exit of a node's program is the script's doing.
    pub fn note_stopping(&mut self, node: NodeName) {
        self.stopping.insert(node);
    }

    pub fn counts(&self) -> FaultCounts {
        FaultCounts { periods: self.periods.len(), link_commands: self.link_commands.len() }
    }

    /// Gives a command the faults that have begun since it began.
    pub fn attribute(&mut self, earlier: FaultCounts, command: &FaultCommand) {
        for period in self.periods[earlier.periods..].iter_mut().filter(|period| !period.is_own_exit) {
            period.command.get_or_insert_with(|| command.clone());
        }
    }
}

/// What explanations ask.
impl FaultRecord {
    pub(super) fn periods(&self) -> &[FaultPeriod] {
        &self.periods
    }

    pub(super) fn has_started(&self, node: NodeName, event: u64) -> bool {
        self.starts.get(&node).is_some_and(|start| start.event <= event)
    }

    /// Returns when a node was last restarted, unless it has died since.
    pub(super) fn last_restart(&self, node: NodeName) -> Option<EventHeader> {
        self.periods.iter().rfind(|period| period.target == FaultTarget::Down(node))?.ended
    }

    /// Returns whether a link had a fault other than a cut, at any event from `first` to `last`.
    pub(super) fn has_other_link_fault(&self, first: u64, last: u64) -> bool {
        let cut_commands: BTreeSet<_> = self.cuts.iter().map(|(_, change)| change.command).collect();
        self.periods.iter().any(|period| {
            let is_other = matches!(period.target, FaultTarget::Links(command) if !cut_commands.contains(&command));
            is_other && period.overlaps(first, last)
        })
    }

    /// Returns the directions that were cut at an event.
    pub(super) fn cut_links(&self, event: u64) -> BTreeSet<(NodeName, NodeName)> {
        let mut cuts = BTreeSet::new();
        for (_, change) in self.cuts.iter().take_while(|(since, _)| since.event <= event) {
            for link in change.links.links() {
                if change.lifted {
                    cuts.remove(&(link, change.command));
                } else {
                    cuts.insert((link, change.command));
                }
            }
        }
        cuts.into_iter().map(|(link, _)| link).collect()
    }

    /// Returns in order the events after `first`, up to `last`, at which a cut, a death or a pause begins or ends.
    pub(super) fn topology_changes(&self, first: u64, last: u64) -> Vec<EventHeader> {
        let is_of_node = |period: &&FaultPeriod| matches!(period.target, FaultTarget::Down(_) | FaultTarget::Paused(_));
        let mut changes: Vec<_> = self.starts.values().copied().collect();
        changes.extend(self.cuts.iter().map(|(moment, _)| *moment));
        for period in self.periods.iter().filter(is_of_node) {
            changes.push(period.begun);
            changes.extend(period.ended);
        }
        changes.retain(|change| first < change.event && change.event <= last);
        changes.sort_by_key(|change| change.event);
        changes.dedup_by_key(|change| change.event);
        changes
    }
}

/// What the trace tells the record.
impl FaultRecord {
    /// Notes changes of links, which take effect with the next event.
    pub(super) fn note_link_changes(&mut self, changes: &[FaultChange]) {
        self.new_link_changes.extend_from_slice(changes);
    }

    pub(super) fn observe(&mut self, moment: EventHeader, event: &Event<'_>) {
        if !self.new_link_changes.is_empty() {
            self.apply_link_changes(moment);
        }
        if let Event::Node(node, event) = event {
            self.note_node(moment, *node, event);
        }
    }

    fn note_node(&mut self, moment: EventHeader, node: NodeName, event: &NodeEvent<'_>) {
        match event {
            NodeEvent::Started { .. } => {
                self.starts.entry(node).or_insert(moment);
                self.close(FaultTarget::Down(node), moment);
            }
            NodeEvent::Died { death, .. } => self.note_death(moment, node, *death),
            NodeEvent::Paused => self.open(FaultTarget::Paused(node), moment),
            NodeEvent::Resumed => self.close(FaultTarget::Paused(node), moment),
            NodeEvent::DiskFault { fault, .. } => self.note_disk_fault(FaultTarget::Disk(node), moment, *fault),
            NodeEvent::ClockFault(ClockFault::Rate { rate }) => {
                self.close(FaultTarget::ClockRate(node), moment);
                if *rate != ClockRate::TRUE {
                    self.open(FaultTarget::ClockRate(node), moment);
                }
            }
            NodeEvent::ClockFault(ClockFault::Jump { .. }) => self.open(FaultTarget::ClockOffset(node), moment),
            // Random stalls are many, so one period stands for all.
            NodeEvent::Stalled(_) if !self.is_open(FaultTarget::Threads(node)) => {
                self.open(FaultTarget::Threads(node), moment);
            }
            NodeEvent::Stalled(_)
            | NodeEvent::Step { .. }
            | NodeEvent::DiskCall(_)
            | NodeEvent::DiskOrdered(_)
            | NodeEvent::DiskLost(_)
            | NodeEvent::ThreadsPlanned(_)
            | NodeEvent::TimerShifted { .. }
            | NodeEvent::InputDeferred { .. }
            | NodeEvent::CommandStarted { .. }
            | NodeEvent::CommandEnded { .. }
            | NodeEvent::Printed { .. } => {}
        }
    }

    fn note_death(&mut self, moment: EventHeader, node: NodeName, death: Death) {
        self.close(FaultTarget::Paused(node), moment);
        let was_stopped = self.stopping.remove(&node);
        // The machine may die after its program.
        if self.is_open(FaultTarget::Down(node)) {
            return;
        }
        let index = self.periods.len();
        self.open(FaultTarget::Down(node), moment);
        self.periods[index].is_own_exit = matches!(death, Death::Ended | Death::Refused) && !was_stopped;
    }

    fn note_disk_fault(&mut self, disk: FaultTarget, moment: EventHeader, fault: DiskFault) {
        match fault {
            DiskFault::Heal => self.close(disk, moment),
            DiskFault::Torn | DiskFault::Flip { .. } | DiskFault::Truncate { .. } | DiskFault::Wipe => {
                self.add_instant(disk, moment);
            }
            DiskFault::Lie
            | DiskFault::Fail(_)
            | DiskFault::Full
            | DiskFault::Slow { .. }
            | DiskFault::SlowCalls { .. } => self.open(disk, moment),
        }
    }

    fn apply_link_changes(&mut self, moment: EventHeader) {
        for change in std::mem::take(&mut self.new_link_changes) {
            let links = change.links.links().count();
            let count = self.link_counts.entry(change.command).or_default();
            *count = if change.lifted { count.saturating_sub(links) } else { *count + links };
            let target = FaultTarget::Links(change.command);
            if *count == 0 {
                self.link_counts.remove(&change.command);
                self.close(target, moment);
            } else if !self.is_open(target) {
                let index = self.periods.len();
                self.open(target, moment);
                self.periods[index].command = self.link_commands.get(&change.command).cloned();
            }
            if change.fault == "cut" {
                self.cuts.push((moment, change));
            }
        }
    }

    fn is_open(&self, target: FaultTarget) -> bool {
        self.open_periods.contains_key(&target)
    }

    fn open(&mut self, target: FaultTarget, begun: EventHeader) {
        self.open_periods.entry(target).or_default().push(self.periods.len());
        self.periods.push(FaultPeriod { target, command: None, is_own_exit: false, begun, ended: None });
    }

    fn close(&mut self, target: FaultTarget, moment: EventHeader) {
        for index in self.open_periods.remove(&target).unwrap_or_default() {
            self.periods[index].ended = Some(moment);
        }
    }

    pub fn add_instant(&mut self, target: FaultTarget, moment: EventHeader) {
        self.periods.push(FaultPeriod {
            target,
            command: None,
            is_own_exit: false,
            begun: moment,
            ended: Some(moment),
        });
    }
}
