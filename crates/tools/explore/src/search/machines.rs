//! The schedules of the built-in protocols, whose servers run in memory.

use splitbrain_core::base::SystemError;

use crate::error::SearchError;
use crate::nemesis::machines::draw_schedule;
use crate::run::{ServersUnderTest, run_schedule};
use crate::search::ScheduleRunner;
use crate::search::context::{CampaignEvent, SearchContext, on_own_thread};
use crate::search::generator::{Generator, NamedFailure};
use crate::search::processes::is_same_on_processes;
use crate::search::report::ReportedSchedule;
use crate::search::saving::file_name;
use crate::shrink::Counterexample;

impl Generator for ServersUnderTest {
    fn runner<'r>(&'r self, context: &'r SearchContext<'_>, _worker: usize) -> ScheduleRunner<'r> {
        Box::new(|seed| draw_schedule(seed, *self, context.interruption, &|_| None))
    }

    fn shrink(&self, found: Counterexample, context: &SearchContext<'_>) -> Result<NamedFailure, SearchError> {
        let found = found.shrunk_against_correct_servers(*self, context.interruption, &|plan| {
            // Even an interrupted run parses its script, and thousands of attempts may be left.
            if context.is_over() {
                return None;
            }
            (context.notify)(CampaignEvent::Attempt);
            run_schedule(&plan.to_string(), *self, context.interruption).failure
        });
        confirm_on_processes(&found, *self, context);
        let file_name = file_name(*self, &found.failure.kind, found.seed);
        Ok(NamedFailure { file_name, reported: ReportedSchedule::of(found, self.bug.map(|bug| bug.name)) })
    }
}

/// Repeats a failure of servers in memory with servers as processes, which must behave alike.
fn confirm_on_processes(found: &Counterexample, servers: ServersUnderTest, context: &SearchContext<'_>) {
    let compare = || -> Result<bool, SystemError> {
        let (_directory, processes) = context.new_processes()?;
        Ok(is_same_on_processes(&found.plan.to_string(), servers, processes, context.interruption))
    };
    match on_own_thread(compare) {
        Ok(false) if !context.is_over() => context.warn(format!(
            "seed {}: the script behaves differently when the servers run as separate processes; this is a bug in \
             splitbrain, please report it with the script",
            found.seed
        )),
        Ok(_) => {}
        Err(error) => context.warn(error.to_string()),
    }
}
