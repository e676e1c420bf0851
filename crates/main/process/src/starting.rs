//! Decides how a user program runs: in steps of virtual time, or in real time.
//!
//! A program does not say beforehand how it can run, so its first node finds out: it is started in one way after the
//! other ([`candidate_runtimes`]), and gets `init`, until one of them works:
//!
//! | start | the program runs | if not |
//! |---|---|---|
//! | as it is | in steps, if its `init_ok` accepts lockstep | it answers as under Maelstrom, or dies of fields that it does not know |
//! | under a supervisor (splitbrain-supervisor) | in steps | the kernel does not let processes trace others, or the program does what the supervisor does not know |
//! | with a shim | in steps, if its interpreter loads the shim | the program answers as under Maelstrom |
//! | in real time | whenever it wants to | |
//!
//! Servers that are named as in Maelstrom (n0, n1, …) take the first way only if they die under the supervisor.
//!
//! The last two ways check less than the supervisor, so they leave the run undecided unless `--time` has chosen them.
//!
//! All other nodes with this program start at once in the way that has worked.
//!
//! Deliberately missing: programs with a network of their own. The script names them (`network=ip`), and they never get
//! `init`.

use std::collections::VecDeque;
use std::rc::Rc;

use splitbrain_core::base::log_target::PROCESSES;
use splitbrain_core::base::{NodeKind, SystemError};
use splitbrain_core::wire::envelope::{GiveUp, StepHeader};
use splitbrain_core::wire::supervisor::NOT_STARTED;
use splitbrain_orchestrator::{Host, LineCapture, LineProblem, ProtocolError, Runtime};
use splitbrain_os::features::HostFeature;
use splitbrain_protocols::node::{StepInput, StepOutput};

use crate::context::TimeMode;
use crate::cpus::unpin;
use crate::launcher::Launcher;
use crate::pipes::NodePipes;
use crate::process_host::ProcessHost;
use crate::real_time_hosts::MaelstromHost;
use crate::resident_host::ResidentHost;

/// Returns the ways in which a program may run, the most likely one first.
fn candidate_runtimes(launcher: &Launcher) -> Vec<Runtime> {
    use Runtime::{Lockstep, RealTime, Shim, Supervised};
    let runtimes: &[_] = match launcher.context.time_mode {
        TimeMode::Auto => &[Lockstep, Supervised, Shim, RealTime],
        TimeMode::Virtual => &[Lockstep, Supervised, Shim],
        TimeMode::Shims => &[Lockstep, Shim, RealTime],
        TimeMode::OnlyShims => &[Lockstep, Shim],
        TimeMode::Wall => &[Lockstep, RealTime],
    };
    // Servers that are named as in Maelstrom mostly run programs for it, which do not know lockstep. One that does accepts it
    // from the shim's line.
    let is_of_maelstrom = launcher.name.kind == NodeKind::Node;
    let mut runtimes = runtimes.to_vec();
    if is_of_maelstrom {
        runtimes.retain(|runtime| *runtime != Lockstep);
    }
    if runtimes.contains(&Supervised) && launcher.context.lacks(HostFeature::Ptrace) {
        runtimes.retain(|runtime| *runtime != Supervised);
    }
    if launcher.supervisor_option().is_some() {
        // Lockstep is still tried, to tell the user why the option cannot work.
        runtimes.retain(|runtime| [Lockstep, Supervised].contains(runtime));
    }
    runtimes
}

/// Returns how to start a node: in the way that is known of its program, or else in the most likely one.
pub(super) fn expected_runtime(launcher: &Launcher) -> Runtime {
    // No way is left for options that `--time` rules out, and these are refused before the node gets `init`.
    launcher
        .known_runtime()
        .unwrap_or_else(|| candidate_runtimes(launcher).first().copied().unwrap_or(Runtime::Supervised))
}

/// Returns the host of a node that waits for `init`. The node continues with a process that an earlier run has left
/// idle, or else with `prepared`, if that was started as [`expected_runtime`] says; without either a process is
/// started.
pub(super) fn spawn(
    launcher: Launcher,
    prepared: Option<(Runtime, NodePipes)>,
    lines: LineCapture,
) -> Result<Box<dyn Host>, SystemError> {
    let start = expected_runtime(&launcher);
    // The first node of this program may have shown meanwhile that it has to start in another way.
    let prepared = prepared.filter(|(runtime, _)| *runtime == start).map(|(_, pipes)| pipes);
    if launcher.known_runtime().is_none() {
        return Ok(Box::new(FirstStart { launcher, lines, prepared, successor: None }));
    }
    if start == Runtime::RealTime {
        return Ok(Box::new(launcher.start_in_real_time()?));
    }
    let pipes = match launcher.idle_slot().and_then(|slot| slot.take()).or(prepared) {
        Some(pipes) => pipes,
        None => launcher.start(start)?,
    };
    if let Some(storage) = &pipes.storage {
        // A process from an earlier run brings its own.
        launcher.storage.set(Rc::clone(storage));
    }
    let host = ProcessHost::new(&launcher, pipes, start, lines);
    let residents = launcher.context.residents;
    if residents.is_some() && host.pipes.process.is_built_in() {
        return Ok(Box::new(ResidentHost { name: launcher.name, host, residents }));
    }
    Ok(Box::new(host))
}

/// The first node with a program, of which nobody knows yet how it runs.
struct FirstStart {
    launcher: Launcher,
    lines: LineCapture,
    /// The process for the first way, if there is one already.
    prepared: Option<NodePipes>,
    /// The host with which the node continues after `init`.
    successor: Option<Box<dyn Host>>,
}

/// An attempt with one runtime, and what the program has logged in it.
struct FailedStart {
    error: ProtocolError,
    log: Vec<u8>,
}

impl FirstStart {
    /// Returns the error to report after the last attempt, and restores the log that belongs to it.
    fn choose_error(&self, earlier: Option<FailedStart>, last: ProtocolError) -> ProtocolError {
        match earlier {
            // The program fails with both runtimes, so the runtime is not the cause.
            Some(FailedStart { error: error @ (ProtocolError::Died { .. } | ProtocolError::GaveUp(_)), log }) => {
                self.launcher.put_log_back(&log);
                error
            }
            _ => last,
        }
    }
}

impl Host for FirstStart {
    fn runtime(&self) -> Runtime {
        // Until the first step shows otherwise.
        Runtime::Lockstep
    }

    fn step(&mut self, header: StepHeader, input: StepInput<'_>, output: &mut StepOutput) -> Result<(), ProtocolError> {
        let cannot_start =
            |SystemError { attempt, source }| ProtocolError::HostRefused { attempt, cause: source.to_string() };
        let mut reported: Option<FailedStart> = None;
        let mut candidates = VecDeque::from(candidate_runtimes(&self.launcher));
        let has_maelstrom_name = self.launcher.name.kind == NodeKind::Node;
        while let Some(runtime) = candidates.pop_front() {
            if runtime == Runtime::RealTime {
                self.launcher.note_unsupervised(runtime);
                self.launcher.remember_runtime(runtime);
                let host = self.launcher.start_in_real_time().map_err(cannot_start)?;
                return self.successor.insert(Box::new(host)).step(header, input, output);
            }
            let pipes = match self.prepared.take() {
                Some(pipes) => pipes,
                None => self.launcher.start(runtime).map_err(cannot_start)?,
            };
            let mut host = ProcessHost::new(&self.launcher, pipes, runtime, self.lines);
            let result = host.step(header, input, output).and_then(|()| self.launcher.check_options(runtime));
            let error = match result {
                Ok(()) => {
                    if host.runtime() == Runtime::Shim {
                        self.launcher.note_unsupervised(Runtime::Shim);
                    }
                    self.launcher.remember_runtime(runtime);
                    self.successor = Some(Box::new(host));
                    return Ok(());
                }
                Err(error) => error,
            };
            let may_retry = match (runtime, &error) {
                // Maelstrom's `init` lacks fields that a server for the node protocol may need.
                (Runtime::Supervised, ProtocolError::Died { .. })
                    if has_maelstrom_name && self.launcher.supervisor_option().is_none() =>
                {
                    candidates.push_front(Runtime::Lockstep);
                    may_die_of_fields(&mut host, output)
                }
                (Runtime::Lockstep, _) if has_maelstrom_name => false,
                _ => next_may_work(runtime, &error, &mut host, output),
            };
            host.kill();
            if !may_retry {
                // The report is about the supervised attempt, which says more.
                let was_last_resort = has_maelstrom_name && runtime == Runtime::Lockstep;
                if !was_last_resort {
                    self.successor = Some(Box::new(host));
                }
                return Err(self.choose_error(reported, error));
            }
            log::info!(target: PROCESSES, "{} cannot run as {runtime:?}: {error:?}", self.launcher.name);
            let log = self.launcher.take_log();
            // A supervisor says more than any other way: where the program is.
            if reported.is_none() || matches!(error, ProtocolError::GaveUp(_)) {
                reported = Some(FailedStart { error, log });
            }
            // An error is ignored: files that stay do no harm, since the program itself has written them.
            let _ = self.launcher.forget_files();
            // If no runtime works, the failure report takes the node's log from the last host.
            self.successor = Some(Box::new(host));
        }
        let is_crash = matches!(reported, Some(FailedStart { error: ProtocolError::Died { .. }, .. }));
        if !is_crash && let Some(why) = HostFeature::Ptrace.explanation(&self.launcher.context.executable) {
            return Err(ProtocolError::NoSupervisor(why));
        }
        match reported {
            Some(start) => Err(start.error),
            None => Err(ProtocolError::NoVirtualTime),
        }
    }

    fn successor(&mut self) -> Option<Box<dyn Host>> {
        self.successor.take()
    }
}

/// Returns whether the next runtime is worth trying after this one has failed with `error`.
fn next_may_work(runtime: Runtime, error: &ProtocolError, host: &mut ProcessHost, output: &StepOutput) -> bool {
    match (runtime, error) {
        (_, ProtocolError::NoVirtualTime) => true,
        (Runtime::Supervised, ProtocolError::GaveUp(why)) => why.may_run_otherwise,
        (Runtime::Lockstep, ProtocolError::Line { problem: LineProblem::NoLockstep, .. }) => true,
        (Runtime::Lockstep | Runtime::Shim, ProtocolError::Died { .. }) => may_die_of_fields(host, output),
        _ => false,
    }
}

/// Returns whether the fields of `init` may be why a program has died. It then exits without output.
fn may_die_of_fields(host: &mut ProcessHost, output: &StepOutput) -> bool {
    let lines = host.last_stderr_lines();
    // A supervisor writes one line before the program starts.
    let own_lines = usize::from(host.runtime() == Runtime::Supervised);
    output.lines.split_inclusive(|byte| *byte == b'\n').count() <= own_lines
        && !lines.iter().any(|line| line.starts_with(NOT_STARTED))
        && !host.pipes.was_killed_from_outside()
}

impl Launcher {
    fn note_unsupervised(&self, runtime: Runtime) {
        self.context.note_unsupervised(&format!("the program of {}", self.name), runtime);
    }

    /// Refuses a program that has started without the supervisor, if one of its options needs that.
    fn check_options(&self, runtime: Runtime) -> Result<(), ProtocolError> {
        let (refused, advice) = match self.supervisor_option() {
            None => return Ok(()),
            Some(_) if runtime == Runtime::Supervised => return Ok(()),
            Some("threads") => {
                ("stalls", "remove `threads` from `run` or --faults; no thread of such a program outlives a step")
            }
            Some(option) => (option, "remove that option from `run`"),
        };
        Err(ProtocolError::GaveUp(GiveUp {
            reason: format!("cannot have {refused}: the program accepts lockstep, so it runs without the supervisor"),
            advice: advice.to_owned(),
            may_run_otherwise: false,
        }))
    }

    /// Starts a program in real time. The master's thread leaves its CPU, because such programs work at the same time.
    fn start_in_real_time(&self) -> Result<MaelstromHost, SystemError> {
        unpin();
        Ok(MaelstromHost::new(self.name, self.start(Runtime::RealTime)?))
    }
}
