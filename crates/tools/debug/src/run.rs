//! Runs the script once, on a thread of its own, and collects what its supervisors report.

use std::io;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use splitbrain_commands::{RunOptions, Script, ScriptOutcome, run_script};
use splitbrain_container::debug_link::{DebugReport, DebugRequest, receive_message, send_message};
use splitbrain_core::base::{Incarnation, NodeName};
use splitbrain_core::finding::Code;
use splitbrain_core::run_directory::remove_tree;
use splitbrain_core::trace::{Observer, TraceHash};
use splitbrain_orchestrator::{Interruption, RunLoops, Waits};
use splitbrain_os::platform::platform;
use splitbrain_process::{DebugHook, Processes};

/// How often a wait checks for signals and for Ctrl-C in gdb.
pub const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What all runs of a session share.
#[derive(Clone)]
pub struct DebugSetup {
    /// The script.
    pub script: Arc<Script>,
    /// The seed of the command line.
    pub seed: Option<u64>,
    /// The spin loops that the record has, or that the survey has found.
    pub loops: RunLoops,
    /// How long a node may compute in one step.
    pub step_limit: Duration,
    /// An empty directory, which the caller removes.
    pub scratch: PathBuf,
    /// Ends the session.
    pub interruption: Interruption,
    /// Prints a line for the user.
    pub tell: fn(&str),
    /// Lets a run show its progress. Only the first does, before a tool has the terminal.
    pub show_progress: fn(&Waits),
}

impl DebugSetup {
    /// It is the same in each run, because programs can see it.
    pub(crate) fn nodes(&self) -> PathBuf {
        self.scratch.join("nodes")
    }

    pub(crate) fn check_interruption(&self) -> io::Result<()> {
        if self.interruption.happened() { Err(io::Error::other("interrupted")) } else { Ok(()) }
    }
}

/// The connection to one supervisor.
pub struct SupervisorLink {
    pub node: NodeName,
    pub incarnation: u64,
    socket: UnixStream,
}

impl SupervisorLink {
    pub fn send(&self, request: &DebugRequest) {
        // An error means that the node is dead, which the next report or the end of the run shows.
        let _ = send_message(&self.socket, request);
    }
}

type LinkReport = (Arc<SupervisorLink>, DebugReport);

/// What ends a wait for a run.
pub enum RunNews {
    Report(Arc<SupervisorLink>, DebugReport),
    /// Nothing has come for [`POLL_INTERVAL`].
    Silence,
    /// The run has ended, and all reports have been taken.
    Over,
}

/// A run in progress. Dropping it kills the nodes.
pub struct BackgroundRun {
    setup: DebugSetup,
    /// Ends only this run.
    pub interruption: Interruption,
    reports: Receiver<LinkReport>,
    thread: Option<JoinHandle<(ScriptOutcome, String)>>,
}

impl BackgroundRun {
    /// Starts a run that links `node`, or all nodes. The observer gets the hash of the events that it has received.
    pub fn start(
        setup: &DebugSetup,
        node: Option<NodeName>,
        observer: Box<dyn FnOnce(TraceHash) -> Box<dyn Observer> + Send>,
    ) -> io::Result<Self> {
        remove_tree(&setup.nodes())?;
        let (sender, reports) = channel();
        let mut run = Self { setup: setup.clone(), interruption: Interruption::default(), reports, thread: None };
        if node.is_none() {
            (setup.show_progress)(run.interruption.waits());
        }
        let (setup, interruption) = (setup.clone(), run.interruption.clone());
        run.thread = Some(thread::Builder::new().spawn(move || {
            let connect = Rc::new(move |node, incarnation: Incarnation, socket| {
                forward_reports(
                    Arc::new(SupervisorLink { node, incarnation: incarnation.0.into(), socket }),
                    sender.clone(),
                );
            });
            let processes = Processes::on_this_processor(
                platform().own_program(),
                setup.nodes(),
                setup.step_limit,
                interruption.clone(),
            );
            // The stacks show which node hangs.
            let processes = if node.is_none() { processes.saving_stacks() } else { processes };
            let spawner =
                Box::new(processes.knowing_loops(setup.loops.clone()).debugged_by(DebugHook { node, connect }));
            let options = RunOptions { seed: setup.seed, ..RunOptions::silent(spawner, &interruption) };
            let hash = TraceHash::default();
            let outcome = run_script(&setup.script, options, vec![Box::new(hash.clone()), observer(hash.clone())]);
            if node.is_some()
                && let Some(gap) = outcome.gaps.iter().find(|gap| gap.code == Code::MayNotRepeat)
            {
                (setup.tell)(&format!("warning: {}", gap.message));
            }
            (outcome, hash.text())
        })?);
        Ok(run)
    }

    pub fn wait(&self) -> io::Result<RunNews> {
        self.setup.check_interruption()?;
        Ok(match self.reports.recv_timeout(POLL_INTERVAL) {
            Ok((link, report)) => RunNews::Report(link, report),
            Err(RecvTimeoutError::Timeout) => RunNews::Silence,
            Err(RecvTimeoutError::Disconnected) => RunNews::Over,
        })
    }

    /// Returns the outcome and the trace hash of a run that is [over](RunNews::Over).
    pub fn join(&mut self) -> (ScriptOutcome, String) {
        self.thread
            .take()
            .expect("a run is joined once")
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    pub fn kill(&mut self) {
        self.interruption.mark_interrupted();
        self.interruption.end_all();
        if let Some(thread) = self.thread.take() {
            // An error stands for a panic, which was printed.
            let _ = thread.join();
        }
    }
}

impl Drop for BackgroundRun {
    fn drop(&mut self) {
        self.kill();
    }
}

fn forward_reports(link: Arc<SupervisorLink>, sender: Sender<LinkReport>) {
    thread::spawn(move || {
        // The socket closes when the node dies, and the channel when the run is dropped.
        while let Ok(report) = receive_message(&link.socket)
            && sender.send((Arc::clone(&link), report)).is_ok()
        {}
    });
}
