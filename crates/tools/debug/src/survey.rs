//! Runs the script to the stop point, and chooses the node, the process and the moment to look at.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use nix::sys::signal::Signal;
use splitbrain_commands::{ScriptOutcome, named_services};
use splitbrain_container::debug_link::{DebugReport, DebugRequest, NodeMoment, ProcessFault, ProcessImage, StopPlan};
use splitbrain_core::base::{NamedServices, NodeName, SystemError, ToolError};
use splitbrain_core::trace::StopReason;
use splitbrain_os::features::HostFeature;
use splitbrain_os::platform::platform;

use crate::run::{BackgroundRun, DebugSetup, RunNews};
use crate::timeline::{StopPoint, SurveyedTrace, Surveyor};

/// Programs that start or wait for the one that matters.
const WRAPPERS: [&str; 14] =
    ["sh", "bash", "dash", "zsh", "busybox", "env", "timeout", "sleep", "tee", "cat", "tail", "make", "go", "cargo"];
const MAX_LISTED_PROCESSES: usize = 12;

/// A process, and when it could be stopped.
#[derive(Clone, Debug)]
pub struct SurveyedProcess {
    pub node: NodeName,
    pub image: ProcessImage,
    pub first: NodeMoment,
    /// Its last moment up to the stop point, and what is wrong then.
    pub last: NodeMoment,
    pub fault: Option<ProcessFault>,
    /// Whether it still exists after the node's last step.
    pub is_alive: bool,
}

impl SurveyedProcess {
    pub fn name(&self) -> String {
        self.image.executable.file_name().unwrap_or_default().display().to_string()
    }

    fn is_named(&self, name: &str) -> bool {
        name == self.name() || name.parse() == Ok(self.image.pid) || self.image.names.iter().any(|word| word == name)
    }

    fn is_wrapper(&self) -> bool {
        WRAPPERS.contains(&&*self.name())
    }
}

/// Returns what follows the name of a process in a sentence.
pub fn describe_fault(fault: ProcessFault) -> String {
    match fault {
        ProcessFault::Signal(number) => {
            format!("is about to die of {}", Signal::try_from(number).map_or("a signal", Signal::as_str))
        }
        ProcessFault::Exit(code) => format!("is about to exit with code {code}"),
        ProcessFault::Stuck => "cannot continue in virtual time".to_owned(),
    }
}

/// A run up to its stop point.
pub struct Survey {
    pub point: StopPoint,
    pub timeline: SurveyedTrace,
    pub services: NamedServices,
    processes: Vec<SurveyedProcess>,
    /// The node of a thread that hangs at the first failure.
    hung_node: Option<NodeName>,
}

impl Survey {
    pub fn take(setup: &DebugSetup, point: StopPoint) -> Result<Self, ToolError> {
        let services = named_services(&setup.script.statements);
        let mut survey =
            Self { point, timeline: SurveyedTrace::default(), services, processes: Vec::new(), hung_node: None };
        let failed = || SystemError::while_trying(|| "run the script".to_owned());
        let known_loops = setup.loops.discoveries().len();
        let mut outcome = survey.run(setup).map_err(failed())?;
        if setup.loops.discoveries().len() > known_loops {
            // The supervisors of abandoned attempts have reported their processes too.
            outcome = survey.run(setup).map_err(failed())?;
        }
        if outcome.uses_real_time {
            return Err(ToolError::usage(
                "this run uses real time, so it does not repeat and cannot be debugged; see `master help manual virtual-time`",
            ));
        }
        if !survey.timeline.has_reached_point {
            if outcome.stop_reason == Some(StopReason::Environment) {
                return Err(failed()(io::Error::other(outcome.stopped.unwrap_or_default())).into());
            }
            let SurveyedTrace { now, command: (line, _), .. } = survey.timeline;
            return Err(ToolError::usage(format!(
                "the run never reaches that point; it ends at {now}s, after line {line}"
            )));
        }
        survey.hung_node = outcome.failures.first().and_then(|it| it.details.hung.first()).map(|thread| thread.node);
        survey.cut_at_point();
        Ok(survey)
    }

    fn run(&mut self, setup: &DebugSetup) -> io::Result<ScriptOutcome> {
        let shared = Arc::new(Mutex::default());
        let (point, timeline) = (self.point, Arc::clone(&shared));
        let mut run =
            BackgroundRun::start(setup, None, Box::new(move |hash| Box::new(Surveyor { point, timeline, hash })))?;
        let mut processes: BTreeMap<(NodeName, u64, i32, PathBuf), SurveyedProcess> = BTreeMap::new();
        loop {
            match run.wait()? {
                RunNews::Report(link, DebugReport::Hello(_)) => link.send(&DebugRequest::Resume(StopPlan::default())),
                RunNews::Report(link, DebugReport::Seen(image, last, fault)) => {
                    let key = (link.node, link.incarnation, image.pid, image.executable.to_path_buf());
                    let first = processes.get(&key).map_or(last, |known| known.first);
                    processes
                        .insert(key, SurveyedProcess { node: link.node, image, first, last, fault, is_alive: false });
                }
                RunNews::Report(..) | RunNews::Silence => {}
                RunNews::Over => break,
            }
        }
        let (outcome, _) = run.join();
        self.processes = processes.into_values().collect();
        self.timeline = std::mem::take(&mut shared.lock().expect("the run has not panicked"));
        Ok(outcome)
    }

    /// Forgets what has happened after the stop point, which the trace shows only after the next step.
    fn cut_at_point(&mut self) {
        let timeline = &self.timeline;
        let is_at_failure = self.is_at_failure();
        self.processes.retain_mut(|process| {
            let Some(&end) = timeline.nodes.get(&process.node) else { return false };
            // The trace lacks the step in which a node has failed.
            let has_failed = is_at_failure && timeline.suspect == Some(process.node);
            if process.last > end && !has_failed {
                (process.last, process.fault) = (end, None);
            }
            process.is_alive = process.last == end;
            process.first <= process.last
        });
    }

    pub fn is_at_failure(&self) -> bool {
        matches!(self.point, StopPoint::Failure | StopPoint::Start)
    }

    /// Returns the started nodes for which a word of the script stands.
    fn resolve(&self, word: &str) -> Vec<NodeName> {
        let mut nodes = word.parse().map_or_else(|_| self.services.resolve(word), |node| vec![node]);
        nodes.retain(|node| self.timeline.nodes.contains_key(node));
        nodes
    }

    /// Returns the nodes that the user's word allows, the most likely one first.
    pub fn nodes(&self, word: Option<&str>) -> Result<Vec<NodeName>, ToolError> {
        let all: Vec<_> = self.timeline.nodes.keys().copied().collect();
        if all.is_empty() {
            return Err(ToolError::usage("no node has started at that point; choose a later one, or `--at start`"));
        }
        let mut nodes = word.map_or_else(|| all.clone(), |word| self.resolve(word));
        if nodes.is_empty() {
            let names: Vec<_> = all.iter().map(|node| self.services.name_of(*node)).collect();
            let word = word.unwrap_or_default();
            return Err(ToolError::usage(format!(
                "there is no node `{word}` at that point; the nodes are {}",
                names.join(", ")
            )));
        }
        let command = self.timeline.command.1.split(|it: char| !it.is_alphanumeric() && !"_-".contains(it));
        let mentioned: BTreeSet<_> = command.flat_map(|word| self.resolve(word)).collect();
        nodes.sort_by_cached_key(|node| {
            let is_suspect = self.is_at_failure() && self.timeline.suspect == Some(*node);
            let has_crash = self.processes.iter().any(|it| it.node == *node && self.has_crashed(it));
            let has_program = self.processes.iter().any(|it| it.node == *node && !it.image.is_command);
            Reverse((
                is_suspect,
                has_crash,
                self.is_at_failure() && self.hung_node == Some(*node),
                has_program,
                has_program && mentioned.contains(node),
                node.is_server(),
                mentioned.contains(node),
            ))
        });
        Ok(nodes)
    }

    /// Returns whether a process has crashed, and so may explain the failure.
    fn has_crashed(&self, process: &SurveyedProcess) -> bool {
        // The script has gone on after an earlier command, so it has expected that crash.
        let is_expected = process.image.is_command && !self.is_recent(process);
        self.is_at_failure()
            && !is_expected
            && matches!(process.fault, Some(ProcessFault::Signal(_) | ProcessFault::Stuck))
            && process.last.incarnation == self.timeline.nodes[&process.node].incarnation
    }

    /// Returns whether a process has run during the last command.
    fn is_recent(&self, process: &SurveyedProcess) -> bool {
        self.timeline.before_command.get(&process.node) < Some(&process.last)
    }

    /// Returns the most likely process on the first of these nodes that has one with this name or pid.
    pub fn process(&self, nodes: &[NodeName], name: Option<&str>) -> Result<&SurveyedProcess, ToolError> {
        for node in nodes {
            let processes = || self.processes.iter().filter(|it| it.node == *node);
            let is_running = processes().any(|it| it.is_alive && !it.image.is_command);
            let best = processes().filter(|it| name.is_none_or(|name| it.is_named(name))).max_by_key(|it| {
                // While the program runs, those of its processes that have ended were only helpers.
                let is_relevant = it.image.is_command || it.is_alive || !is_running;
                let kind = (self.has_crashed(it), is_relevant, !it.is_wrapper(), !it.image.is_command);
                (it.last.incarnation, kind, it.last, Reverse(it.first))
            });
            if let Some(best) = best {
                return Ok(best);
            }
        }
        let known = self.list(|it| nodes.contains(&it.node));
        if let Some(name) = name
            && !known.is_empty()
        {
            return Err(ToolError::usage(format!("no process `{name}` has started at that point; there are {known}")));
        }
        if let Some(why) = HostFeature::Ptrace.explanation(&platform().own_program()) {
            return Err(SystemError { attempt: "debug a node".to_owned(), source: io::Error::other(why) }.into());
        }
        Err(ToolError::usage(format!(
            "{} has run no program under the supervisor, which gdb and core files need; built-in nodes and programs that accept \
             lockstep run without it, so use --shell for their files, and `master show` for their messages",
            self.services.name_of(nodes[0])
        )))
    }

    /// Lists the live processes and the recent commands that the user could have chosen instead.
    pub fn alternatives(&self, chosen: &SurveyedProcess) -> String {
        let is_notable =
            |it: &SurveyedProcess| it.is_alive && !it.is_wrapper() || it.image.is_command && self.is_recent(it);
        self.list(|it| is_notable(it) && (it.node, &it.image) != (chosen.node, &chosen.image))
    }

    fn list(&self, is_listed: impl Fn(&SurveyedProcess) -> bool) -> String {
        let mut listed: Vec<_> = self.processes.iter().filter(|it| is_listed(it)).collect();
        listed.sort_by_key(|it| it.image.is_command);
        let mut labels: Vec<_> = listed.iter().map(|it| self.label(it)).collect();
        if labels.len() > MAX_LISTED_PROCESSES {
            let rest = labels.split_off(MAX_LISTED_PROCESSES).len();
            labels.push(format!("and {rest} more"));
        }
        labels.join(", ")
    }

    pub fn label(&self, process: &SurveyedProcess) -> String {
        format!(
            "{} (pid {}) on {}",
            process.image.names.first().cloned().unwrap_or_else(|| process.name()).escape_debug(),
            process.image.pid,
            self.services.name_of(process.node)
        )
    }
}
