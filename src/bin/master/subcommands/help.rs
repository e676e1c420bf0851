//! `master help`: explains the program, its subcommands and the commands of scripts, and prints the manual.

use clap::CommandFactory as _;
use splitbrain_commands::{nearest_command, overview, overview_of_topic, reference, reference_of, reference_of_yaml};
use splitbrain_core::base::{ToolError, Verdict};
use splitbrain_explore::planted::BUGS;

use crate::arguments::MasterArguments;
use crate::arguments::short_help::summary_of_master;
use crate::shared::manual;
use crate::shared::output::{print, prose};

/// Explains a topic. With the topic `commands`, `name` is the command to explain, and with `manual`, the page to
/// print. If it is empty, the common commands or all pages are listed.
pub fn help(topic: Option<&str>, name: &str) -> Result<Verdict, ToolError> {
    let text = match topic {
        None => Some(summary_of_master()),
        Some("all") => Some(reference()),
        Some("commands") if name.is_empty() => Some(overview()),
        Some("commands") if name == "all" => Some(reference()),
        Some("commands") => reference_of(name).or_else(|| overview_of_topic(name)),
        Some("manual") if name.is_empty() => Some(manual::contents()),
        // The manual links to these two pages, which are generated from the help.
        Some("manual") if manual::name_in(name) == "cli" => Some(MasterArguments::command().render_help().to_string()),
        Some("manual") if manual::name_in(name) == "commands" => Some(reference()),
        Some("manual") => Some(manual::page(name)?),
        Some("yaml") => Some(reference_of_yaml()),
        Some(topic) => subcommand_help(topic, name)
            .or_else(|| overview_of_topic(topic))
            .or_else(|| reference_of(topic))
            .or_else(|| manual::page(topic).ok()),
    };
    match (text, topic) {
        (Some(text), _) => print(format!("{}\n", text.trim_end())),
        (None, Some("commands")) => {
            let near = nearest_command(name).map_or_else(String::new, |near| format!("did you mean `{near}`? "));
            Err(ToolError::usage(format!("unknown command `{name}`; {near}`master help all` lists all commands")))
        }
        (None, topic) => Err(ToolError::usage(format!(
            "unknown help topic `{}`; try `master help`, `master help commands`, `master help yaml` or \
             `master help manual`",
            topic.unwrap_or_default()
        ))),
    }
}

/// Returns the help of a subcommand, or of its own subcommand `inner` if it has that.
fn subcommand_help(name: &str, inner: &str) -> Option<String> {
    let mut arguments = MasterArguments::command();
    // Without `build`, the usage line would lack the name of the program.
    arguments.build();
    let command = arguments.find_subcommand(name)?;
    let mut command = command.find_subcommand(inner).unwrap_or(command).clone();
    Some(command.render_help().to_string())
}

/// Prints the bugs that `--plant` accepts, each with what it does wrong.
pub fn list_planted_bugs() -> Result<Verdict, ToolError> {
    let width = BUGS.iter().map(|bug| bug.name.len()).max().unwrap_or(0);
    print(BUGS.iter().map(|bug| prose(&format!("{:width$}  {}\n", bug.name, bug.summary))).collect::<String>())
}
