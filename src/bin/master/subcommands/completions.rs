//! `master completions`: prints the script with which a shell completes the command line of `master`.

use clap::{Command, CommandFactory as _};
use clap_complete::{Shell, generate};
use splitbrain_commands::TABLE;
use splitbrain_core::base::{ToolError, Verdict};

use crate::arguments::MasterArguments;
use crate::shared::manual;
use crate::shared::output::print;

/// Prints the completions of a shell.
pub fn completions(shell: Shell) -> Result<Verdict, ToolError> {
    let mut text = Vec::new();
    generate(shell, &mut command_for_completion(), "master", &mut text);
    print(text)
}

/// Returns the command line as it is completed: without hidden subcommands, and with the topics of `help` as
/// subcommands. The completions of some shells do not offer values of arguments.
fn command_for_completion() -> Command {
    let whole = MasterArguments::command();
    let visible = || whole.get_subcommands().filter(|one| !one.is_hide_set());
    let bare = Command::new("master").disable_help_subcommand(true).args(whole.get_arguments().cloned());
    let others = visible().filter(|one| one.get_name() != "help").cloned();
    bare.subcommands(others).subcommand(help(visible()))
}

fn help<'a>(subcommands: impl Iterator<Item = &'a Command>) -> Command {
    let topics = subcommands.map(|one| described(one.get_name().to_owned(), one.get_about().map(ToString::to_string)));
    let commands =
        TABLE.commands().chain(&*splitbrain_script::DIRECTIVES).chain([&*splitbrain_script::MAY_INFO]).flat_map(
            |command| command.names().map(|name| described(name.to_owned(), Some(command.summary.to_owned()))),
        );
    let commands =
        described("commands".to_owned(), Some("List the common script commands".to_owned())).subcommands(commands);
    let manual = described("manual".to_owned(), Some("List the pages of the manual".to_owned()));
    let manual = manual.subcommands(manual::names().map(|name| described(name.to_owned(), None)));
    let all = described("all".to_owned(), Some("List all script commands".to_owned()));
    let courses = described("courses".to_owned(), Some("List the courses' spellings".to_owned()));
    Command::new("help").disable_help_subcommand(true).subcommands(topics).subcommands([commands, all, courses, manual])
}

fn described(name: String, about: Option<String>) -> Command {
    let command = Command::new(name).disable_help_subcommand(true).disable_help_flag(true);
    match about {
        Some(about) => command.about(about),
        None => command,
    }
}
