//! Finds the parts of a plan in which a search injects faults, and fills them.
//!
//! A filled plan has all user lines in their order, and waits at least as long between them as the user's
//! script does: its checks may rely on both. Each window ends with lines that heal its faults. So shrinking can remove
//! any fault, and a correct program still passes.
//!
//! Deliberately missing: faults that begin or end while a line such as `exec` blocks. No script could repeat them.

use std::collections::BTreeMap;

use splitbrain_commands::{FaultMark, Statement};
use splitbrain_core::base::Span;
use splitbrain_script::{Nested, Phase};

#[cfg(feature = "processes")]
use crate::action::SelectedNodes;
use crate::action::{Action, total_wait};
use crate::error::SearchSetupError;
use crate::plan::{Origin, Plan, PlanLine, is_check, is_exec};

/// How long faults last if the script does not say.
pub const DEFAULT_FAULT_TIME: Span = Span::seconds(10);
/// How long a workload continues after the faults. Clients wait five seconds for a response that a fault has prevented,
/// and a workload fails if none of its requests succeeded.
pub const RECOVERY_TIME: Span = Span::seconds(6);

/// A part of a plan in which a search injects faults. They are healed after its last slot.
#[derive(Clone, Debug)]
pub struct FaultWindow {
    pub kind: WindowKind,
    /// Never empty. Only a period has several.
    pub slots: Vec<FaultSlot>,
}

/// What has placed a window. A plan has any number of periods, or else one other window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WindowKind {
    /// `nemesis` marks it. Its duration is part of the script, so shrinking keeps that.
    Period,
    /// It follows the last `workload`.
    Workload,
    /// It follows the last line.
    Default,
}

/// A place for faults between two user lines.
#[derive(Clone, Copy, Debug)]
pub struct FaultSlot {
    /// How many user lines precede it. No two slots have the same.
    pub position: usize,
    /// How long faults are injected here. In a period, this replaces the user's `wait` lines.
    pub time: Span,
}

/// The lines of a script that count as the installation of its servers.
#[cfg(feature = "processes")]
#[derive(Clone, Copy)]
pub enum Installation {
    /// Those that start them.
    Start,
    /// All before the faults. A command at a server may copy files, or may be a client.
    Setup,
}

/// The faults and waits of each slot, by its position.
pub type SlotFaults = BTreeMap<usize, Vec<Action>>;

impl Plan {
    /// Gives a compiled plan its windows: the marked periods, or else one after its workload, or else one at its end.
    ///
    /// # Errors
    /// No server starts before the first window.
    pub(crate) fn with_windows(mut self) -> Result<Self, SearchSetupError> {
        // Faults and their recovery may follow the last line.
        self.lines.pop_if(|line| line.statement().is_some_and(|statement| statement.command.phase == Phase::End));
        let mut plan = self.with_periods();
        if plan.windows.is_empty() {
            plan.windows.push(plan.unmarked_window());
        }
        if plan.startup().is_empty() {
            return Err(match plan.windows[0].kind {
                WindowKind::Period => SearchSetupError::NoServersBefore("first `nemesis`"),
                WindowKind::Workload => SearchSetupError::NoServersBefore("`workload`"),
                WindowKind::Default => SearchSetupError::NoServers,
            });
        }
        Ok(plan)
    }

    fn with_periods(self) -> Self {
        let mut lines = Vec::new();
        let mut windows = Vec::new();
        // The slots of the open period, if there is one.
        let mut slots = Vec::<FaultSlot>::new();
        let mut is_in_block = false;
        for line in self.lines {
            if let Some(mark) = line.statement().and_then(|statement| statement.action.facts().fault_mark) {
                if mark != FaultMark::End {
                    lines.push(PlanLine::user(Action::BeginPeriod));
                    let time = if let FaultMark::For(time) = mark { time } else { Span(0) };
                    slots.push(FaultSlot { position: lines.len(), time });
                }
                if mark != FaultMark::Begin {
                    windows.push(FaultWindow { kind: WindowKind::Period, slots: std::mem::take(&mut slots) });
                    lines.push(PlanLine::user(Action::EndPeriod));
                }
            } else if let (Some(slot), Some(time)) = (slots.last_mut(), line.action.wait_time()) {
                slot.time = slot.time + time;
            } else {
                let phase = line.statement().map(|statement| statement.command.phase);
                is_in_block = phase == Some(Phase::Block) || is_in_block && phase != Some(Phase::BlockEnd);
                lines.push(line);
                if !slots.is_empty() && !is_in_block {
                    slots.push(FaultSlot { position: lines.len(), time: Span(0) });
                }
            }
        }
        Self { lines, windows, recovery: None }
    }

    fn unmarked_window(&self) -> FaultWindow {
        for (index, line) in self.lines.iter().enumerate().rev() {
            let Some(time) = line.action.workload_time() else { continue };
            // Servers that join right after the `workload` line belong to the cluster that it tests.
            let joins = self.lines[index + 1..].iter().take_while(|line| starts_servers(line)).count();
            let time = Span(time.0.saturating_sub(RECOVERY_TIME.0).max(time.0 / 4));
            let slot = FaultSlot { position: index + 1 + joins, time };
            return FaultWindow { kind: WindowKind::Workload, slots: vec![slot] };
        }
        let slot = FaultSlot { position: self.lines.len(), time: DEFAULT_FAULT_TIME };
        FaultWindow { kind: WindowKind::Default, slots: vec![slot] }
    }

    /// Makes the installation of the servers durable. That ends before the first request of a client, whose write a crash
    /// must be able to lose.
    #[cfg(feature = "processes")]
    pub(crate) fn sync_installation(&mut self, extent: Installation) {
        let end = match extent {
            Installation::Start => self.startup().len(),
            Installation::Setup => self.first_slot().position - usize::from(self.has_periods()),
        };
        let is_request = |statement: &Statement| {
            let node = statement
                .canonical()
                .split(' ')
                .nth(1)
                .and_then(|word| word.parse::<splitbrain_core::base::NodeName>().ok());
            let is_at_client = is_exec(statement) && node.is_some_and(|node| !node.is_server());
            is_at_client || statement.action.operation().is_some() || statement.command.phase == Phase::Block
        };
        let mut lines = self.lines[..end].iter().map(PlanLine::statement);
        let first_request = lines.position(|statement| statement.is_some_and(|it| it.and_nested().any(is_request)));
        // A sync needs a server.
        let first_server = self.lines.iter().position(starts_servers).unwrap_or_default();
        let index = first_request.unwrap_or(end).max(first_server + 1);
        self.insert(index, PlanLine::user(Action::SyncDisks(SelectedNodes::All)));
    }

    pub(crate) fn has_periods(&self) -> bool {
        self.windows[0].kind == WindowKind::Period
    }

    /// Returns whether one workload runs during all windows, so that a search can set its rate and probe with it.
    pub(crate) fn has_steered_workload(&self) -> bool {
        let end = self.windows.iter().flat_map(|window| &window.slots).last().map_or(0, |slot| slot.position);
        let ends_workload = |line: &PlanLine| line.statement().is_some_and(|it| it.action.facts().ends_workload);
        let begin = self.lines[..end].iter().rposition(|line| line.action.workload_time().is_some());
        begin.is_some_and(|begin| {
            begin < self.first_slot().position && !self.lines[begin..end].iter().any(ends_workload)
        })
    }

    /// Returns whether nothing follows the faults of a workload, so that no user line depends on how long they take.
    #[cfg(feature = "processes")]
    pub(crate) fn ends_with_workload(&self) -> bool {
        self.windows[0].kind == WindowKind::Workload && self.first_slot().position == self.lines.len()
    }

    /// Returns whether a `healthcheck` precedes the faults.
    pub(crate) fn has_health_check(&self) -> bool {
        let end = self.windows.first().map_or(0, |window| window.slots[0].position);
        self.lines[..end].iter().filter_map(PlanLine::statement).any(|it| it.action.facts().adds_health_check)
    }

    pub(crate) fn first_slot(&self) -> FaultSlot {
        self.windows[0].slots[0]
    }

    /// Returns the lines up to the last one that starts servers before the first window.
    pub(crate) fn startup(&self) -> &[PlanLine] {
        let last = self.lines[..self.first_slot().position].iter().rposition(starts_servers);
        &self.lines[..last.map_or(0, |last| last + 1)]
    }

    /// Returns the user's statements before the first period, or all of them if there is none.
    pub(crate) fn statements_before_periods(&self) -> Vec<Statement> {
        let end = if self.has_periods() { self.first_slot().position } else { self.lines.len() };
        self.lines[..end].iter().filter_map(PlanLine::statement).cloned().collect()
    }

    /// Returns whether a check at or after the line with this index can fail a run.
    pub(crate) fn has_check_from(&self, first: usize) -> bool {
        // These begin earlier, and are checked when they end.
        let runs_in_background = |statement: &Statement| {
            let is_async = statement.command.nested == Some(Nested::Operation);
            statement.action.facts().workload_time.is_some() || is_async && statement.and_nested().any(is_exec)
        };
        let is_in_period = |index: usize| {
            let is_around = |slots: &[FaultSlot]| (slots[0].position..slots[slots.len() - 1].position).contains(&index);
            self.windows.iter().any(|window| is_around(&window.slots))
        };
        let is_check_at =
            |index: usize| self.lines[index].statement().is_some_and(|it| is_check(it, is_in_period(index)));
        self.generated_workload().is_some()
            || self.statements_before_periods().iter().flat_map(Statement::and_nested).any(runs_in_background)
            || (first..self.lines.len()).any(is_check_at)
    }

    /// Returns the plan with these faults in its windows, and with their recovery.
    pub(crate) fn with_faults(&self, faults: &SlotFaults) -> Self {
        let mut lines = Vec::new();
        let mut next = 0;
        for window in &self.windows {
            let begin = lines.len();
            for slot in &window.slots {
                lines.extend_from_slice(&self.lines[next..slot.position]);
                next = slot.position;
                let actions = faults.get(&slot.position).map_or(&[][..], Vec::as_slice);
                lines.extend(actions.iter().cloned().map(PlanLine::fault));
                let waited = total_wait(actions).unwrap_or_default();
                if window.kind == WindowKind::Period && waited < slot.time {
                    lines.push(PlanLine::fault(Action::Wait(Span(slot.time.0 - waited.0))));
                }
            }
            // A user's script may inject network faults too, which the schedule has healed.
            let resets_network =
                !self.is_generated() || lines[begin..].iter().any(|line| matches!(line.action, Action::Link(_)));
            lines.extend(self.recovery_of(&lines[begin..], resets_network));
        }
        lines.extend_from_slice(&self.lines[next..]);
        lines.into_iter().collect()
    }

    /// Returns the faults of a filled plan, or of the part of one that a run has reached.
    pub(crate) fn faults(&self) -> SlotFaults {
        let mut faults = SlotFaults::new();
        let mut position = 0;
        let mut has_recovered = false;
        for line in &self.lines {
            match line.origin {
                Origin::User => {
                    position += 1;
                    has_recovered = false;
                }
                // A run may wait for further responses after the recovery.
                Origin::Fault if has_recovered => {}
                Origin::Fault => faults.entry(position).or_default().push(line.action.clone()),
                Origin::Recovery => has_recovered = true,
            }
        }
        faults
    }
}

fn starts_servers(line: &PlanLine) -> bool {
    line.action.joined_nodes().iter().any(|node| node.is_server())
}
