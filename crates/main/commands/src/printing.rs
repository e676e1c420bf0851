//! Runs a print command for each of the nodes that it names.
//!
//! If the command can name several nodes, the lines of each are indented below its name. That depends on the command
//! alone, not on how many servers a role stands for, so that the output always has the same form.

use std::fmt::Display;

use splitbrain_core::base::NodeName;
use splitbrain_script::Target;

use crate::command::Statement;
use crate::roles::{Eligible, resolve_targets};
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

/// Prints lines, each after `prefix`.
pub fn print_lines(
    experiment: &mut Experiment,
    prefix: &str,
    lines: impl IntoIterator<Item: Display>,
) -> Result<(), RunError> {
    for line in lines {
        experiment.print(&format!("{prefix}{line}"))?;
    }
    Ok(())
}

/// Calls `print` with each node and the indentation of its lines. Roles stand for `eligible` servers only.
pub fn print_each(
    experiment: &mut Experiment,
    statement: &Statement,
    targets: &[Target],
    eligible: Eligible,
    print: fn(&mut Experiment, NodeName, &str) -> Result<(), RunError>,
) -> Result<(), RunError> {
    let is_single = matches!(targets, [only] if only.is_single());
    for node in resolve_targets(experiment, statement, targets, eligible)? {
        if !is_single {
            experiment.print(&format!("{}:", experiment.settings().services.name_of(node)))?;
        }
        print(experiment, node, if is_single { "" } else { "  " })?;
    }
    Ok(())
}
