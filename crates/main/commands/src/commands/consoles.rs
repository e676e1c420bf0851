//! `type`, which is usually written `s1: TEXT`.

use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_script::{CommandInfo, Nodes, Text, arguments};

use crate::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::execution::handle_node_exits;
use crate::roles::resolve_targets;
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, SimulatedCluster};

/// The name of the command.
pub const TYPE: &str = "type";

arguments! {
    /// `type NODES "TEXT"`
    pub struct TypeLine { nodes: Nodes, text: Text }
}

impl Command for TypeLine {
    fn info() -> CommandInfo {
        CommandInfo {
            name: TYPE,
            summary: "Type a line at the standard input of your programs; `s1: TEXT` is short for this.",
            details: "The programs must have been started with the `network` option of `run`, in virtual time. The \
                      script continues when each program has read the line (within 10s), and has then printed nothing \
                      for 50ms (within 1s). Lines in a `par` block are typed at the same instant. The short form also \
                      takes several nodes, as in `s1,s2: TEXT` and `all: TEXT`. Without `console=terminal`, the short \
                      form of a built-in console command, such as `s1: failProcess`, runs that command instead. See \
                      `master help manual course-projects`.",
            example: "type s1,s2 \"printBlockchain\"",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        experiment.recheck_outputs()?;
        for node in resolve_targets(experiment, statement, &self.nodes, SimulatedCluster::runs_program)? {
            // Even if the line is dropped, earlier output must not count as its response.
            if let Some(output) = experiment.cluster_mut().console_output(node)? {
                output.note_own_line();
            }
            if !experiment.cluster().runs_program(node) {
                experiment.refuse(&RunWarning::InputForExited(node))?;
            } else if experiment.cluster().is_paused(node) {
                experiment.refuse(&RunWarning::InputForPaused(node))?;
            } else if !experiment.cluster_mut().type_line(node, &self.text)? {
                experiment.note_failure();
                experiment.report_failure(&CommandFailure::NoConsole(node))?;
            }
        }
        handle_node_exits(experiment)
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts {
            needs: NodeNeeds::NETWORK,
            may_write_keys: true,
            may_precede_expected_exit: true,
            types_line: true,
            ..CommandFacts::default()
        }
    }
}
