//! `stop`: asks the programs of servers to end, on machines that live on.

use std::collections::BTreeMap;

use nix::sys::signal::Signal;
use splitbrain_core::base::{NodeName, Span, Time, limits};
use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_script::{Choice, Choices, CommandInfo, Duration, Phase, Programs, arguments};

use crate::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::execution::{advance, advance_or_idle, handle_node_exits};
use crate::roles::resolve_targets;
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, SimulatedCluster};

/// The interval at which the master checks in real time whether processes are left.
const POLL_INTERVAL: Span = Span::milliseconds(1);

arguments! {
    /// `stop SERVERS [within TIME] [signal=SIGNAL] [timeout=fail|kill]`
    pub struct Stop {
        servers: Programs,
        time: Option<Duration> => behind("within"),
        signal: Option<EndingSignal> => key_and_name("signal", "SIGNAL"),
        timeout: Option<StopTimeout> => key_and_name("timeout", "ACTION"),
    }
}

/// What happens to the run if a program has to be killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopTimeout {
    Fail,
    Kill,
}

impl Choices for StopTimeout {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("fail", Self::Fail), Choice::word("kill", Self::Kill)]
    }
}

/// A signal that asks a program to end, or ends it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndingSignal(Signal);

impl Choices for EndingSignal {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        Signal::iterator().map(|signal| Choice::word(signal.as_str().trim_start_matches("SIG"), Self(signal))).collect()
    }
}

impl Command for Stop {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "stop",
            phase: Phase::TakesTime,
            summary: "Send SIGTERM to TCP or UDP servers, and wait for them to exit. For others, use `kill`.",
            details: "The servers must have been started with `run \"…\" network=ip`. SIGNAL is a name such as INT or USR1. It is sent to the \
                      program's whole process group. An image stops as in Docker: its STOPSIGNAL is the default, only \
                      its main process gets the signal, and its other processes are killed when that exits. If a program has not exited after TIME (10s by default), it is \
                      killed and the run fails; with `timeout=kill` it is only killed, as by a service manager. \
                      The run also fails if a process crashes meanwhile, for example with \
                      SIGSEGV or SIGABRT. `signal=KILL` kills the program immediately. The server's host stays \
                      up, so the host closes the program's open connections and refuses new ones. By contrast, \
                      `killServer` takes down the host, which then does not respond at all. Use `restart` to start the \
                      program again.",
            example: "stop s1 within 5s",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let limit = self.time.unwrap_or(limits::STOPPING);
        let mut stopping = Vec::new();
        let mut signals = BTreeMap::new();
        for server in resolve_targets(experiment, statement, &self.servers, SimulatedCluster::runs_program)? {
            // Its restart policy would bring it back.
            if experiment.restarts_mut().cancel(server) && !experiment.cluster().runs_program(server) {
                continue;
            }
            if let Some(obstacle) = obstacle(experiment.cluster(), server) {
                experiment.refuse(&obstacle)?;
                continue;
            }
            let signal = match self.signal {
                Some(EndingSignal(signal)) => signal,
                None => experiment.cluster().usual_stop_signal(server)?,
            };
            experiment.explanations().edit_journal(|journal| journal.faults.note_stopping(server));
            if experiment.cluster_mut().signal_program(server, signal)? {
                stopping.push(server);
                signals.insert(server, signal);
            } else {
                experiment.refuse(&RunWarning::StopWithoutNetwork(server))?;
            }
        }
        let deadline = experiment.cluster().present() + limit;
        for server in await_ends(experiment, &stopping, deadline)? {
            experiment.cluster_mut().signal_program(server, Signal::SIGKILL)?;
            if self.timeout != Some(StopTimeout::Kill) {
                experiment.note_failure();
                experiment.report_failure(&CommandFailure::StopTimedOut(
                    server,
                    limit,
                    signals[&server].to_string(),
                ))?;
            }
            let deadline = experiment.cluster().present() + limits::STOPPING;
            await_ends(experiment, &[server], deadline)?;
        }
        if experiment.cluster().goes_by_wall_clock() {
            // The report of a crash may still be unread when its process is gone.
            let until = experiment.cluster().present() + POLL_INTERVAL;
            while advance(experiment, until)? {}
        }
        handle_node_exits(experiment)
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { needs: NodeNeeds::NETWORK, sets_state: true, ..CommandFacts::default() }
    }
}

/// Returns why a server cannot be asked to end now.
fn obstacle(cluster: &SimulatedCluster, server: NodeName) -> Option<RunWarning> {
    if !cluster.is_alive(server) {
        Some(RunWarning::AlreadyDead(server))
    } else if !cluster.runs_program(server) {
        Some(RunWarning::AlreadyExited(server))
    } else if cluster.is_paused(server) {
        Some(RunWarning::StopOfPaused(server))
    } else {
        None
    }
}

/// Lets time pass until these programs have ended, at most until `deadline`. Returns those that have not.
fn await_ends(experiment: &mut Experiment, servers: &[NodeName], deadline: Time) -> Result<Vec<NodeName>, RunError> {
    loop {
        let mut left = servers.to_vec();
        left.retain(|server| !experiment.cluster_mut().has_stopped(*server));
        let now = experiment.cluster().present();
        if left.is_empty() || now >= deadline {
            return Ok(left);
        }
        let next = deadline.min(now + POLL_INTERVAL);
        advance_or_idle(experiment, next)?;
    }
}
