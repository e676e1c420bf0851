//! Executes the faults of `intercept` once their calls have come, and ends them, whichever command is running.

use std::collections::BTreeMap;

use nix::sys::signal::Signal;
use splitbrain_core::base::{NodeName, Span, Time, limits};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::{Death, ScriptEvent};
use splitbrain_orchestrator::{RunError, SeenCall, SimulatedCluster};
use splitbrain_proxy::both_ways;

use crate::intercept_fault::{InterceptFault, VictimFault};
use crate::state::Experiment;
use crate::state::fired_calls::FiredCall;

/// How long programs get to react to the end of a fault. Many retry within 30 seconds.
const RECOVERY_TIME: Span = Span::seconds(35);
/// How long a server may wait for its clients after SIGTERM. PostgreSQL would wait forever.
const DRAIN_TIME: Span = Span::seconds(1);
/// How long a server runs between two stops.
const UPTIME: Span = Span::seconds(20);

/// The `intercept` commands of a run.
#[derive(Default)]
pub struct Intercepts {
    /// The index of a command is the ID of its trap.
    pub commands: Vec<InterceptCommand>,
    /// The calls at which faults have begun, in that order.
    pub(super) fired: Vec<FiredCall>,
    /// What is still to do, each with the index of its command.
    steps: BTreeMap<Time, Vec<(usize, FaultStep)>>,
    /// When the programs have had their time to recover from all faults so far.
    pub recovered_at: Time,
    /// Whether a fault has begun since the health checks were last repeated.
    pub needs_health_check: bool,
}

#[derive(Clone, Copy)]
pub struct InterceptCommand {
    pub line: usize,
    pub is_optional: bool,
    pub fault: &'static InterceptFault,
    pub duration: Span,
}

#[derive(Clone, Copy)]
enum FaultStep {
    Release,
    Pause(NodeName),
    Resume(NodeName),
    /// Sends the program its usual stop signal.
    Stop(NodeName),
    Kill(NodeName),
    /// Resets the connections of a server that is still shutting down.
    Disconnect(NodeName),
    /// Kills a server that is still shutting down.
    FinishStop(NodeName),
    Crash(NodeName),
    Restart(NodeName),
}

impl Intercepts {
    /// Returns the deadline of a wait, whose time counts only from the recovery.
    pub fn postponed(&self, begin: Time, deadline: Time) -> Time {
        deadline + (self.recovered_at.max(begin) - begin)
    }

    pub fn next_due(&self) -> Option<Time> {
        self.steps.keys().next().copied()
    }
}

impl InterceptCommand {
    /// Returns the steps of the fault, each with its time after the call.
    fn steps(self, call: &SeenCall) -> Vec<(Span, FaultStep)> {
        use FaultStep::*;
        let duration = self.duration;
        let Some((party, fault)) = self.fault.process else { return vec![(duration, Release)] };
        let node = call.node(party);
        let stop_at = |begin: Span| {
            let drained = begin + DRAIN_TIME.min(duration);
            let killed = begin + limits::STOPPING.min(duration);
            [
                (begin, Stop(node)),
                (drained, Disconnect(node)),
                (drained, Release),
                (killed, FinishStop(node)),
                (begin + duration, Restart(node)),
            ]
        };
        match fault {
            VictimFault::Pause => vec![(Span(0), Pause(node)), (duration, Resume(node))],
            VictimFault::Kill => vec![(Span(0), Kill(node)), (duration, Restart(node))],
            VictimFault::Crash => vec![(Span(0), Crash(node)), (duration, Restart(node))],
            VictimFault::Stop { times } => {
                (0..times).flat_map(|round| stop_at((duration + UPTIME).times(round))).collect()
            }
        }
    }
}

impl Experiment {
    /// Begins the faults whose calls have just been sent. Returns whether there were any.
    pub fn begin_call_faults(&mut self) -> Result<bool, RunError> {
        let triggered = self.system.cluster_mut().take_trapped_calls();
        let now = self.system.cluster().now();
        for (id, call) in &triggered {
            let command = self.intercepts.commands[*id];
            let [caller, callee] = [call.caller, call.callee].map(|node| self.render(node));
            let text = &command.fault.describe(&caller, &callee, &call.event.name.text, Some(command.duration));
            self.system.cluster_mut().record(ScriptEvent::ConditionMet { text, display: text })?;
            self.intercepts.fired.push(FiredCall::new(self.system.cluster(), call));
            self.judge.note_triggered_fault();
            self.intercepts.needs_health_check = true;
            self.faults.last_change = Some(now);
            self.system.node_commands_mut().may_excuse_load |= self.faults.is_in_period;
            for (after, step) in command.steps(call) {
                self.intercepts.recovered_at = self.intercepts.recovered_at.max(now + after + RECOVERY_TIME);
                if after == Span(0) {
                    self.take_fault_step(*id, step)?;
                } else {
                    self.intercepts.steps.entry(now + after).or_default().push((*id, step));
                }
            }
            self.system.node_commands_mut().count_limits_from(self.intercepts.recovered_at);
        }
        Ok(!triggered.is_empty())
    }

    /// Takes the steps that are due.
    pub fn continue_call_faults(&mut self) -> Result<(), RunError> {
        let now = self.system.cluster().now();
        while let Some(due) = self.intercepts.steps.first_entry().filter(|first| *first.key() <= now) {
            self.faults.last_change = Some(now);
            for (id, step) in due.remove() {
                self.take_fault_step(id, step)?;
            }
        }
        Ok(())
    }

    fn take_fault_step(&mut self, id: usize, step: FaultStep) -> Result<(), RunError> {
        let cluster = self.system.cluster_mut();
        match step {
            FaultStep::Release => cluster.release_call(id),
            FaultStep::Pause(node) if cluster.is_running(node) => {
                cluster.pause(node, self.intercepts.commands[id].line)
            }
            FaultStep::Resume(node) if cluster.is_paused(node) => cluster.resume(node).map(drop),
            FaultStep::Stop(node) if cluster.runs_program(node) => {
                let signal = cluster.usual_stop_signal(node)?;
                cluster.signal_program(node, signal).map(drop)
            }
            FaultStep::Kill(node) if cluster.runs_program(node) => {
                cluster.signal_program(node, Signal::SIGKILL).map(drop)
            }
            FaultStep::Disconnect(node) if cluster.is_stopping(node) => {
                let links: Vec<_> = cluster.node_names().into_iter().flat_map(|other| both_ways(node, other)).collect();
                cluster.reset_connections(&links).map(drop)
            }
            FaultStep::FinishStop(node) if cluster.is_stopping(node) => {
                cluster.signal_program(node, Signal::SIGKILL).map(drop)
            }
            FaultStep::Crash(node) if cluster.is_alive(node) => cluster.die(node, Death::Crashed),
            FaultStep::Restart(node) if cluster.is_stopping(node) => {
                cluster.die(node, Death::Killed)?;
                self.restart_and_introduce(node)
            }
            FaultStep::Restart(node) if cluster.was_asked_to_exit(node) || has_crashed(cluster, node) => {
                self.restart_and_introduce(node)
            }
            // The program, or another command, has got there first.
            _ => Ok(()),
        }
    }

    /// Removes the traps whose calls have not come, with a gap for each.
    pub fn cancel_intercepts(&mut self) -> Result<(), RunError> {
        for (id, trap) in self.system.cluster_mut().end_fault_period() {
            let message = format!(
                "`intercept` had no effect, because no such call `{}` came; take its name from `master show`, or \
                 sweep again if the program has changed",
                trap.name
            );
            let InterceptCommand { line, is_optional, .. } = self.intercepts.commands[id];
            self.report(Finding::new(Code::CallNeverCame, message).about(&trap.name).at(line).excused_if(is_optional))?;
        }
        Ok(())
    }
}

fn has_crashed(cluster: &SimulatedCluster, node: NodeName) -> bool {
    !cluster.is_alive(node) && matches!(cluster.last_death(node), Some((Death::Crashed, _)))
}
