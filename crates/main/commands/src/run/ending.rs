//! Ends a run: waits for what the script has left unfinished, reports the last gaps, and stops the nodes.

use splitbrain_core::base::Verdict;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_system::names;

use crate::commands::actions::finish_actions;
use crate::commands::concurrency::{end_operations, run_block};
use crate::commands::health::recover_from_intercepts;
use crate::commands::verification::{check_the_unchecked, test_doubtful_dumps};
use crate::commands::workloads::finish_workload;
use crate::execution::{await_compared_outputs, await_consoles, report_held_exits, wait};
use crate::final_gaps::report_final_gaps;
use crate::run::Runner;
use crate::state::{Experiment, PolicyRestarts};
use splitbrain_orchestrator::RunError;

impl Runner {
    /// Waits for all operations and the workload, warns of faults without effect, and ends all nodes and the trace.
    ///
    /// # Errors
    /// If the run cannot continue, or if a user's program had died unnoticed or did not exit as it should.
    pub fn end(&mut self) -> Result<(), RunError> {
        self.with_reruns(Self::end_attempt)
    }

    fn end_attempt(&mut self) -> Result<(), RunError> {
        let experiment = &mut self.experiment;
        let _wait = experiment.cluster().interruption().begin_wait(|| match &experiment.workloads().running {
            Some(run) => {
                format!("the workload {}: requests until {} s, final requests, check", run.kind.name, run.until)
            }
            None => "the last operations to finish and the nodes to exit".to_owned(),
        });
        experiment.set_current(None);
        experiment.begin()?;
        await_unfinished_work(experiment)?;
        // Faults may have an effect until the last operation ends, so they are checked after it.
        warn_of_unused_faults(experiment)?;
        report_final_gaps(experiment)?;
        experiment.report_remaining_hints()?;
        warn_of_unanswered_init(experiment)?;
        experiment.report_refused_writes()?;
        experiment.report_last_gaps()?;
        check_the_unchecked(experiment)?;
        if experiment.judge().failures().is_empty() {
            let truncated = experiment.client().check_ends_of_dumps()?;
            experiment.report_all(truncated)?;
            test_doubtful_dumps(experiment, true)?;
        }
        // An undecided run has saved no stacks yet, and a process may have crashed since the last finding.
        if self.verdict() != Verdict::Passed {
            self.experiment.print_stacks("", false);
        }
        self.experiment.sum_up_unanswered(&self.script_name);
        self.shut_down()?;
        // Programs may have read or written more while they exited.
        self.experiment.report_gaps_of_programs()
    }

    /// Ends all nodes and the trace, without waiting for anything.
    ///
    /// # Errors
    /// If a user's program had died unnoticed or did not exit as it should.
    pub fn shut_down(&mut self) -> Result<(), RunError> {
        self.experiment.cluster_mut().shut_down()
    }
}

fn await_unfinished_work(experiment: &mut Experiment) -> Result<(), RunError> {
    // The input at a prompt may end inside a `par` block.
    if experiment.block().is_some() {
        run_block(experiment)?;
    }
    await_consoles(experiment)?;
    await_compared_outputs(experiment)?;
    end_operations(experiment)?;
    recover_from_intercepts(experiment)?;
    finish_actions(experiment)?;
    finish_workload(experiment)?;
    await_restarted_servers(experiment)?;
    report_held_exits(experiment)
}

/// A short script must not pass just because it ends before a crash loop shows.
fn await_restarted_servers(experiment: &mut Experiment) -> Result<(), RunError> {
    let limit = experiment.cluster().now() + PolicyRestarts::longest_loop();
    while let Some(until) = experiment.restarts().stable_at().map(|time| time.min(limit))
        && until > experiment.cluster().now()
    {
        wait(experiment, until - experiment.cluster().now())?;
    }
    if experiment.restarts().stable_at().is_some_and(|time| time > limit) {
        let message =
            "a server with `restart` keeps exiting, which a fault may explain; end all faults, and see the logs";
        experiment.report(Finding::new(Code::KeepsExiting, message))?;
    }
    Ok(())
}

/// Warns of faults and `when` commands without effect, in the order of their lines.
fn warn_of_unused_faults(experiment: &mut Experiment) -> Result<(), RunError> {
    let mut unused = experiment.take_unused_conditions();
    unused.extend(experiment.cluster().unused_faults());
    unused.sort_by_key(|unused| unused.line);
    experiment.warn_of_unused(unused)
}

fn warn_of_unanswered_init(experiment: &mut Experiment) -> Result<(), RunError> {
    let silent = experiment.cluster_mut().confirm_starts()?;
    if !silent.is_empty() {
        let silent = experiment.settings().services.describe(|| names(&silent));
        let text = format!("the run ended without a response to `init` from {silent}");
        experiment.report(Finding::new(Code::NoInitResponse, text))?;
    }
    Ok(())
}
