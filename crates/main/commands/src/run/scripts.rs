//! Runs a whole script, from its first command to its outcome.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::{Observer, Sink};
use splitbrain_script::Phase;

use crate::command::{Script, Statement};
use crate::judge::ProgramFailure;
use crate::run::options::{OnFinding, RunOptions};
use crate::run::outcome::ScriptOutcome;
use crate::run::{Runner, Sequel};
use splitbrain_orchestrator::{RunError, ServerProgram};

/// The most nodes that are started together if each joins by a command of its own.
const MAX_JOINS_TOGETHER: usize = 16;

/// Runs a whole script, and reports every error to the user. `observers` also get the events of the trace.
pub fn run_script(script: &Script, options: RunOptions, observers: Vec<Box<dyn Observer>>) -> ScriptOutcome {
    run_script_with_promises(script, options, observers, &BTreeMap::new())
}

/// Runs a whole script as [`run_script`] does, with [other checks](Runner::set_promises) in `verify all`.
pub fn run_script_with_promises(
    script: &Script,
    options: RunOptions,
    observers: Vec<Box<dyn Observer>>,
    promises: &BTreeMap<&'static str, bool>,
) -> ScriptOutcome {
    let err = options.err.clone();
    let mut runner = Runner::for_statements(options, &script.source_name, &script.statements);
    runner.set_promises(promises);
    for observer in observers {
        runner.add_observer(observer);
    }
    run_to_end(runner, script, &err)
}

fn run_to_end(mut runner: Runner, script: &Script, err: &Sink) -> ScriptOutcome {
    let _run = runner.cluster().interruption().waits().begin_run();
    let result = runner.with_reruns(|runner| {
        runner.prepare(&script.statements);
        runner.run_all(script)?;
        runner.end()
    });
    // As in `master < script | head`, a closed pipe needs no message.
    let has_reader_left = matches!(&result, Err(RunError::System(error)) if error.is_closed_output());
    let mut outcome = runner.outcome(&result);
    if !has_reader_left {
        runner.experiment.print_hidden_findings();
    }
    if !has_reader_left && let Some(reason) = outcome.stopped.as_ref() {
        let reason = runner.experiment.verbosity().shorten_logs(reason);
        // An error is ignored here: if standard error is closed, nobody can be told.
        let _ = err.line(format_args!("error: {reason}"));
    }
    if let Err(error) = &result {
        if !has_reader_left {
            runner.experiment.print_unfinished_output();
        }
        runner.print_stacks(error);
    }
    outcome.partly_shown_files = runner.experiment.take_partly_shown_files();
    outcome
}

impl Runner {
    /// Executes all commands. With [`OnFinding::SkipRest`] it stops after the first finding.
    fn run_all(&mut self, script: &Script) -> Result<(), RunError> {
        let statements = &script.statements;
        self.report_all(script.warnings.gaps())?;
        if statements.is_empty() {
            self.report_all([Finding::new(Code::EmptyScript, "the script contains no commands")])?;
        }
        // The index of the first command that `start_together` has not examined yet.
        let mut unseen = 0;
        for (index, statement) in statements.iter().enumerate() {
            if index == unseen {
                unseen += self.start_together(&statements[index..]).max(1);
            }
            let next = statements.get(index + 1).filter(|next| next.command.phase != Phase::End);
            self.run_followed_by(statement, next.map_or(Sequel::Nothing, Sequel::Command))?;
            if let Some(next) = next
                && let Some(reason) = self.reason_to_skip_rest()
            {
                if let Some((err, script)) = self.experiment.error_output() {
                    let line = next.place.line;
                    err.line(format_args!("stopped: {script}:{line}: skipping the rest of the script ({reason})"))?;
                }
                break;
            }
        }
        Ok(())
    }

    fn reason_to_skip_rest(&self) -> Option<&'static str> {
        if self.on_finding == OnFinding::SkipRest && self.has_findings() {
            return Some("--fail-fast");
        }
        // Later lines would only fail as a consequence, and bury the cause.
        let experiment = &self.experiment;
        let servers = experiment.system().joined_servers();
        let exits =
            experiment.judge().failures().iter().filter(|failure| failure.program == Some(ProgramFailure::Exited));
        let have_all_exited = !experiment.roles().election_wait.has_script_waited
            && exits.count() >= servers.len().max(1)
            && servers.iter().all(|server| !experiment.cluster().runs_program(*server));
        (have_all_exited && !servers.is_empty()).then_some("all servers have exited at their start")
    }

    /// Starts the processes of several nodes at once, if `statements` begins with commands that each join a node.
    /// Returns the number of these commands, at most [`MAX_JOINS_TOGETHER`].
    ///
    /// Only included protocols start early. User programs start when they join, because they may build
    /// themselves at their start, or share a resource.
    fn start_together(&mut self, statements: &[Statement]) -> usize {
        let joining = statements.iter().map_while(|statement| statement.action.facts().joins).take(MAX_JOINS_TOGETHER);
        let joining: Vec<_> = joining.collect();
        let known = self.cluster().node_names();
        let new: BTreeSet<_> = joining.iter().copied().filter(|name| !known.contains(name)).collect();
        if new.len() > 1
            && let program @ ServerProgram::Protocol(_) = self.experiment.settings().server_program.clone()
        {
            // An error is ignored here, because the command that joins the node runs into it again.
            let _ = self.experiment.cluster_mut().prepare(&Vec::from_iter(new), &program);
        }
        joining.len()
    }
}
