//! Writes the command lines that reports suggest for a case.

use std::path::Path;

use splitbrain_core::base::ShellCommand;

use crate::case::{Case, SCRIPTS, SNAPSHOTS};
use crate::discovery::ScriptSelection;
use crate::header::GoldenKind;
use crate::mode::Mode;
use crate::run::Suite;

/// Returns the command that runs the script without its golden files, with its own seed or with another.
pub(super) fn run_command(suite: &Suite, case: &Case, seed: Option<u64>) -> String {
    let command = ShellCommand::new("master -v").optional("--seed", seed.as_ref());
    with_case(command, suite, case).arguments(case.measured_options()).to_string()
}

/// Returns the command that tests the case again.
pub(super) fn test_command(suite: &Suite, case: &Case) -> ShellCommand {
    let ScriptSelection { scripts, snapshots, .. } = &suite.selection;
    let mut command = ShellCommand::new("master test");
    for (option, directory, default) in [("--scripts", scripts, SCRIPTS), ("--snapshots", snapshots, SNAPSHOTS)] {
        if directory != Path::new(default) {
            command = command.option(option, directory);
        }
    }
    with_case(command, suite, case)
}

/// Returns the command that tests the case again in the same mode. Golden files that are about to be written count for
/// its verdict.
pub(super) fn same_test_command(suite: &Suite, case: &Case) -> String {
    test_command(suite, case)
        .flag("--accept", suite.mode != Mode::Compare)
        .flag("--review", suite.is_reviewed)
        .optional("--golden", suite.new_goldens.map(GoldenKind::name))
        .to_string()
}

/// Returns the command that writes the golden files of the case.
pub(super) fn accept_command(suite: &Suite, case: &Case) -> String {
    test_command(suite, case).literal("--accept").to_string()
}

/// Returns the command that compares repeated runs of the case again.
pub(super) fn repeating_command(suite: &Suite, case: &Case) -> String {
    test_command(suite, case).option("--repeat", suite.repeat.to_string()).to_string()
}

/// Adds the options of the runs and the arguments of the case to a command.
fn with_case(command: ShellCommand, suite: &Suite, case: &Case) -> ShellCommand {
    command
        .arguments(&suite.run_options)
        .script(&case.script)
        .arguments(case.set_options())
        .optional("--protocol", case.protocol.map(|protocol| protocol.name))
}
