//! `master`: parses the command line, and runs the subcommand.
//!
//! `arguments` defines the command line, `subcommands` has a module for each subcommand, and `shared` has what
//! several of them need.

mod arguments;
mod shared;
mod subcommands;

use std::path::Path;
use std::process::ExitCode;

use arguments::{MaelstromCommand, MasterArguments, MasterCommand, short_help};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory as _, Parser as _};
use mimalloc::MiMalloc;
use shared::memory;
use shared::output::{print, tell};
use shared::verdicts::report_error;
use splitbrain_console::colour::{exit_with, with_suggestion};
use splitbrain_core::base::{ShellCommand, ToolError, Verdict};
use splitbrain_os::{diagnostic_log, features, signals};
use subcommands::{
    check, compare, completions, crashes, debug, doctor, explore, fmt, help, history, init, maelstrom, man, node,
    replay, run, schema, show, test,
};

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    let mut words = std::env::args_os().skip(1);
    // `master node` is handled without clap, whose parser would delay the start of each node.
    if words.next().is_some_and(|first| first == "node") {
        return node::run_node(words);
    }
    memory::exit_when_allocation_fails();
    let arguments =
        MasterArguments::try_parse().map_err(with_suggestion).unwrap_or_else(|error| refuse_arguments(&error));
    if let Err(error) = diagnostic_log::start() {
        tell(format_args!("error: {error}"));
        return signals::exit_code(Verdict::Mistake);
    }
    let verdict = run_subcommand(arguments).unwrap_or_else(report_error);
    signals::exit_code(verdict)
}

/// Runs what the command line asks for.
fn run_subcommand(arguments: MasterArguments) -> Result<Verdict, ToolError> {
    match arguments.command {
        None => run::run(&arguments.run),
        Some(MasterCommand::Run(arguments)) => run::run(&arguments),
        Some(MasterCommand::Fmt(arguments)) => fmt::fmt(&arguments),
        Some(MasterCommand::Init { directory, suite, source, rev }) => {
            init::init(directory.as_deref(), suite, source, rev)
        }
        Some(MasterCommand::Schema) => schema::schema(),
        Some(MasterCommand::Test(arguments)) => test::test(arguments),
        #[cfg(target_os = "linux")]
        Some(MasterCommand::Grade(arguments)) if splitbrain_os::platform::platform().is_linux() => {
            subcommands::grade::grade(&arguments)
        }
        Some(MasterCommand::Grade(_)) => Err(features::needs_linux("grade submissions").into()),
        Some(MasterCommand::Compare(arguments)) => compare::compare(&arguments),
        Some(MasterCommand::Replay(arguments)) => replay::replay(&arguments),
        Some(MasterCommand::Show(arguments)) => show::show(&arguments),
        Some(MasterCommand::Explore(arguments)) if arguments.plant == Some(None) => help::list_planted_bugs(),
        Some(MasterCommand::Explore(arguments)) => match arguments.scope {
            Some(scope) => explore::scope::explore_scope(scope, &arguments),
            None => explore::explore(&arguments),
        },
        Some(MasterCommand::Debug(arguments)) => debug::debug(arguments),
        Some(MasterCommand::Crashes(arguments)) => crashes::crashes(&arguments),
        Some(MasterCommand::Check(arguments)) => check::check(&arguments),
        Some(MasterCommand::History(arguments)) => history::history(&arguments),
        Some(MasterCommand::Maelstrom(MaelstromCommand::Test(arguments))) => maelstrom::maelstrom(&arguments),
        Some(MasterCommand::Help { topic, name }) => help::help(topic.as_deref(), &name.join(" ")),
        Some(MasterCommand::Doctor { system: None }) => doctor::doctor(),
        Some(MasterCommand::Doctor { system: Some(path) }) => doctor::system::examine_system(&path),
        Some(MasterCommand::Completions { shell }) => completions::completions(shell),
        Some(MasterCommand::Man { directory }) => man::man(&directory),
    }
}

/// Prints what is wrong with the command line, or the help that it asks for, and exits.
fn refuse_arguments(error: &clap::Error) -> ! {
    if error.kind() == ErrorKind::DisplayHelp
        && let Some(help) = short_help::short_help()
    {
        let verdict = print(help).unwrap_or(Verdict::Environment);
        std::process::exit(i32::from(verdict.exit_code()));
    }
    let Some(advice) = advice_on_script(error).or_else(|| advice_on_bug(error)) else { exit_with(error) };
    tell(format_args!("error: {advice}"));
    std::process::exit(i32::from(Verdict::Mistake.exit_code()))
}

/// Explains an unknown name after `--plant`. Clap would list all names, which are too many to read.
fn advice_on_bug(error: &clap::Error) -> Option<String> {
    let text = |kind| match error.get(kind) {
        Some(ContextValue::String(text)) if !text.is_empty() => Some(text.as_str()),
        _ => None,
    };
    let option = text(ContextKind::InvalidArg)?;
    let name = text(ContextKind::InvalidValue)?;
    if !option.starts_with("--plant") {
        return None;
    }
    let near = text(ContextKind::SuggestedValue).map_or_else(String::new, |near| format!("did you mean `{near}`? "));
    let list = "`master explore --plant` without a name lists the deliberate bugs";
    Some(format!("unknown bug name `{name}` for --plant; {near}{list}"))
}

/// Explains a script that clap takes for an unknown subcommand: the second one of `master *.txt`, or that of
/// `master explore SCRIPT`. Also explains a subcommand that follows a script.
fn advice_on_script(error: &clap::Error) -> Option<String> {
    const SCRIPT: &str = "[SCRIPT]";
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else { return None };
    if std::env::args_os().nth(1).is_some_and(|command| command == "explore") {
        let path = Path::new(word);
        if path.extension().is_none() && !path.is_file() {
            return None;
        }
        let command = ShellCommand::new("master explore").option("--script", path);
        return Some(format!("unexpected argument `{word}`; a script must be given with --script: `{command}`"));
    }
    let follows_script = match error.get(ContextKind::PriorArg) {
        Some(ContextValue::String(prior)) => prior == SCRIPT,
        Some(ContextValue::Strings(prior)) => prior.iter().any(|prior| prior == SCRIPT),
        _ => false,
    };
    if error.kind() != ErrorKind::ArgumentConflict || !follows_script {
        return None;
    }
    let is_subcommand = MasterArguments::command().get_subcommands().any(|known| known.get_name() == word);
    let advice = if is_subcommand {
        format!("the subcommand `{word}` must be the first argument, as in `master {word} ...`")
    } else {
        format!("unexpected second script `{word}`; run one script at a time, or a whole directory with `master test`")
    };
    Some(advice)
}
