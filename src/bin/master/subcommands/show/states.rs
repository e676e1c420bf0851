//! Adds to a diagram what the servers held after each step.
//!
//! A run directory has the states of its built-in servers. They are replayed only for a trace that comes without them.
//! A user's servers are always replayed, because the run has not asked them for their states.

use std::path::Path;

use splitbrain_core::base::ToolError;
use splitbrain_core::trace::StepState;
use splitbrain_diagram::Diagram;
use splitbrain_orchestrator::{ReplayStop, ReplayedNodes, replay_states, under_matching_revision};
use splitbrain_record::{recorded_loops, saved_states};

use crate::shared::input::open_trace;
use crate::shared::output::tell;
use crate::subcommands::show::runs::Viewer;

impl Viewer<'_> {
    /// Adds the states of all servers of a trace, as far as they can be found.
    pub(super) fn add_states(&self, diagram: &mut Diagram, trace: &Path) -> Result<(), ToolError> {
        let (mut states, mut stop) = match saved_states(trace) {
            Some(states) => (states, None),
            None => self.replay(trace, ReplayedNodes::BuiltInServers)?,
        };
        if diagram.has_own_program {
            let (user_states, user_stop) = self.replay(trace, ReplayedNodes::UserServers)?;
            states.extend(user_states);
            states.sort_by_key(|state| state.event);
            stop = stop.or(user_stop);
        }
        diagram.states = states;
        // A program with a network has no states to show, even if it has sent no packet.
        if let Some(stop) = stop.filter(|stop| !matches!(stop, ReplayStop::Networked(_))) {
            let text = format!("server states are available for only part of the run: {stop}");
            tell(format_args!("warning: {text}"));
            diagram.missing.get_or_insert(text);
        }
        Ok(())
    }

    /// Returns the states of some servers, and the reason why their replay ended early, if it did.
    fn replay(&self, trace: &Path, servers: ReplayedNodes) -> Result<(Vec<StepState>, Option<ReplayStop>), ToolError> {
        // Only built-in servers depend on the revision, so a user's servers run once, and find their directories empty.
        let attempt = |assumed| {
            let in_process = matches!(servers, ReplayedNodes::BuiltInServers);
            let mut spawner = self.spawner(in_process, self.directory.join("replayed"), recorded_loops(trace)?);
            let mut states = Vec::new();
            let mut add = |state| {
                states.push(state);
                Ok(())
            };
            let result =
                replay_states(open_trace(trace)?, servers, assumed, &mut *spawner, self.interruption, &mut add);
            Ok((states, result.err()))
        };
        under_matching_revision(attempt, |(_, stop)| stop.as_ref())
    }
}
