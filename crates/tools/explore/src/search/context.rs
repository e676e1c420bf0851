//! What a search runs on: threads, processes, and the user who follows it.

use std::path::{Path, PathBuf};

use splitbrain_core::base::SystemError;
use splitbrain_orchestrator::Interruption;
use splitbrain_os::temporary::TemporaryDirectory;
use splitbrain_process::Processes;

use crate::run::ScheduleOutcome;
use crate::search::ScheduleRunner;
use crate::search::processes::ProgramRunner;
use crate::shrink::Counterexample;
use crate::sweep::overview::SweepOverview;

/// The resources of a search.
pub struct SearchContext<'c> {
    /// The number of threads.
    pub jobs: usize,
    /// A temporary directory for the files of nodes.
    pub directory: &'c Path,
    /// Returns what starts nodes whose files are in this directory. Each thread calls it.
    pub processes: &'c (dyn Fn(PathBuf) -> Processes + Sync),
    /// Ends the search early.
    pub interruption: &'c Interruption,
    /// The seconds of real time that shrinking one failure of a program may take, if the user has set it.
    pub shrink_limit: Option<u64>,
    /// Receives the events, from any thread.
    pub notify: &'c (dyn Fn(CampaignEvent<'_>) + Sync),
}

/// Something that a user should see while a search runs.
pub enum CampaignEvent<'e> {
    /// A schedule has ended. The number counts the abstract states so far.
    Tried(&'e ScheduleOutcome, u64),
    /// A program has failed. Shrinking may take minutes, because each attempt starts its processes again.
    Shrinking(&'e Counterexample),
    /// The run without faults of a sweep has passed.
    Surveyed(&'e SweepOverview),
    /// A sweep has this many schedules, as far as is known.
    Planned(u64),
    /// A shorter plan is about to run.
    Attempt,
    /// Something has gone wrong with a finding, which is still reported.
    Warning(String),
}

impl SearchContext<'_> {
    pub(super) fn warn(&self, text: String) {
        (self.notify)(CampaignEvent::Warning(text));
    }

    pub(super) fn is_over(&self) -> bool {
        self.interruption.early_end().is_some()
    }

    pub(super) fn new_processes(&self) -> Result<(TemporaryDirectory, Processes), SystemError> {
        let directory = TemporaryDirectory::new_in(self.directory)
            .map_err(SystemError::while_trying(|| "create a temporary directory".to_owned()))?;
        let processes = (self.processes)(directory.path().join("nodes"));
        Ok((directory, processes))
    }

    /// Returns a runner for a few runs on this thread.
    pub(super) fn program_runner(&self) -> Result<ProgramRunner, SystemError> {
        let (directory, processes) = self.new_processes()?;
        Ok(ProgramRunner::new(processes, directory, self.interruption))
    }

    /// Returns what executes the schedules of a worker, by calling `run` with the worker's processes.
    pub(super) fn worker<'r>(
        &self,
        index: usize,
        run: impl Fn(&ProgramRunner, u64) -> ScheduleOutcome + 'r,
    ) -> ScheduleRunner<'r> {
        match self.new_processes() {
            Ok((directory, processes)) => {
                let processes = if self.jobs > 1 { processes.for_worker(index) } else { processes };
                let runner = ProgramRunner::new(processes.with_idle_nodes(), directory, self.interruption);
                Box::new(move |seed| run(&runner, seed))
            }
            Err(error) => {
                let outcome = ScheduleOutcome::from(error);
                Box::new(move |_| outcome.clone())
            }
        }
    }
}

/// A thread that starts processes is bound to one CPU together with them, and the caller continues the search.
pub(super) fn on_own_thread<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| scope.spawn(work).join()).expect("panics are caught within it")
}
