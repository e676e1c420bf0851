//! Shows the end of a command's output that the user has not seen, and where all of it is. That is not an event of the
//! trace, because the place may differ between runs.

use splitbrain_core::base::{NodeName, beginning};
use splitbrain_core::wire::printed::on_one_line;
use splitbrain_core::wording::LOG_PREFIX;
use splitbrain_logs::expand_tabs;
use splitbrain_orchestrator::OutputTail;

use crate::state::Experiment;

const MAX_LINES: usize = 10;
const MAX_LINE_BYTES: usize = 200;
/// The most commands whose output is shown when a run stops.
const MAX_COMMANDS: usize = 5;

impl Experiment {
    /// Shows the output of the commands that a stop of the run interrupts.
    pub fn print_unfinished_output(&mut self) {
        for (node, command, tail) in self.system.node_commands_mut().unfinished_output().into_iter().take(MAX_COMMANDS)
        {
            self.print_tail(node, &command, &tail);
        }
    }

    pub fn print_tail(&mut self, node: NodeName, command: &str, tail: &OutputTail) {
        let file = format!("nodes/{node}/commands/{}", tail.file_name);
        let command = beginning(command, MAX_LINE_BYTES);
        let mut note = self.render(format_args!("note: the output of `{command}` on {node} ends with:"));
        let lines: Vec<_> = tail.text.trim_end().lines().rev().take(MAX_LINES).collect();
        for line in lines.into_iter().rev() {
            note += &format!("\n{LOG_PREFIX}{}", on_one_line(&beginning(&expand_tabs(line), MAX_LINE_BYTES)));
        }
        if let Some((err, _)) = self.error_output() {
            // An error is ignored: if standard error is closed, nobody can be told.
            let _ = err.line(format_args!("{note}\n  the run directory has all of it in {file}"));
        }
        self.reports.partly_shown_files.push(file);
    }
}
