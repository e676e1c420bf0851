//! `-h`: help that fits on a small terminal. It explains the common options and subcommands, and names all others.

use clap::{Arg, Command, CommandFactory as _};
use splitbrain_sim::experiment::in_columns;

use crate::arguments::MasterArguments;

/// A small terminal has 24 lines, and the next prompt takes one.
const SCREEN_LINES: usize = 23;

/// The name of a subcommand or of a long option, and what it does.
type Row = (&'static str, &'static str);

const TRANSCRIPT: Row = ("transcript", "Print every command with its time and effects");
const SEED: Row = ("seed", "Use this random seed");
const JOBS: Row = ("jobs", "Number of parallel runs");

/// Returns the help for a command line that asks for help, or `None` if that is the full help.
pub fn short_help() -> Option<String> {
    let words: Vec<_> = std::env::args_os().skip(1).collect();
    if words.iter().any(|word| word == "--help" || word == "help") {
        return None;
    }
    let mut command = MasterArguments::command();
    // Without `build`, a subcommand would not know its full name.
    command.build();
    for word in &words {
        let Some(inner) = command.find_subcommand(word) else { break };
        command = inner.clone();
    }
    (command.render_help().to_string().lines().count() > SCREEN_LINES).then(|| summary(&command))
}

fn summary(command: &Command) -> String {
    let head = command.clone().help_template("{about}\n\n{usage-heading} {usage}").render_help().to_string();
    let name = command.get_bin_name().unwrap_or("master");
    let common = common_rows(name);
    let (mut rows, mut others) = (Vec::new(), Vec::new());
    let explanation = |name: &str| common.iter().find(|(known, _)| *known == name).map(|(_, text)| *text);
    for inner in command.get_subcommands().filter(|inner| !inner.is_hide_set()).map(Command::get_name) {
        match explanation(inner) {
            Some(text) => rows.push((format!("  {inner}"), text)),
            None => others.push(inner.to_owned()),
        }
    }
    for option in command.get_arguments().filter(|option| !option.is_hide_set()) {
        let Some(long) = option.get_long().filter(|long| *long != "help") else { continue };
        match explanation(long) {
            Some(text) => rows.push((label(option), text)),
            None => others.push(format!("--{long}")),
        }
    }
    let rows: Vec<_> = rows.iter().map(|(label, text)| (label.as_str(), *text)).collect();
    // A line must not be broken at a hyphen within the name of an option.
    let others = in_columns(&[("Also:", &others.join(" ").replace('-', "_"))]).replace('_', "-");
    format!("{}\n\n{}\n\n{others}\n`{name} --help` explains them all.\n", head.trim_end(), in_columns(&rows))
}

fn label(option: &Arg) -> String {
    let short = option.get_short().map(|short| format!("-{short}, ")).unwrap_or_default();
    format!("  {short}{option}")
}

fn common_rows(command: &str) -> &'static [Row] {
    COMMON.iter().find(|(name, _)| *name == command).map_or(&[], |(_, rows)| rows)
}

const COMMON: &[(&str, &[Row])] = &[
    (
        "master",
        &[
            ("run", "Run SCRIPT or standard input (the default)"),
            ("init", "Write a first test and a CI workflow"),
            ("test", "Compare scripts with their golden files"),
            ("show", "Show a run as a diagram"),
            ("explore", "Search for faults that make a check fail"),
            ("help", "`master help commands` lists the script commands"),
            TRANSCRIPT,
        ],
    ),
    (
        "master debug",
        &[
            ("at", "Stop at a time (2.5s), a line (8) or the `start`"),
            ("process", "Look at the process with this name or pid"),
            ("core", "Write a core file instead"),
            ("shell", "Open a shell in a copy of the node's files"),
            ("listen", "Serve an editor on this Unix socket"),
            SEED,
        ],
    ),
    (
        "master run",
        &[
            SEED,
            TRANSCRIPT,
            ("protocol", "Run the built-in servers with this protocol"),
            ("out", "Save the output, trace, history and logs"),
            ("fail-fast", "Stop at the first failure"),
            ("snapshots", "Compare each `snapshot NAME` with DIR/NAME.txt"),
            ("accept", "Write those files instead"),
        ],
    ),
    ("master fmt", &[("write", "Rewrite the file in place"), ("to", "Convert to `lines` or `yaml`")]),
    (
        "master test",
        &[
            ("accept", "Write the golden files"),
            ("review", "Show each diff, and ask whether to accept it"),
            ("list", "List the cases without running them"),
            ("seeds", "Also run each script's checks with these seeds"),
            ("fail-fast", "Stop at the first case that fails"),
            ("filter", "Run only scripts whose path contains TEXT"),
            ("html", "Also write HTML reports"),
            JOBS,
        ],
    ),
    (
        "master grade",
        &[
            ("scripts", "Directory of test scripts"),
            ("out", "Directory for the results"),
            ("resume", "Keep the results that are up to date"),
            ("program", "Command that starts a submission's server"),
            ("build", "Command that builds a submission"),
            JOBS,
        ],
    ),
    ("master compare", &[("protocols", "Comma-separated protocols to compare"), SEED]),
    ("master replay", &[("in-process", "Run the nodes inside the `master` process")]),
    (
        "master show",
        &[
            ("html", "Write an HTML report"),
            ("logs", "Print the merged logs of all nodes"),
            ("syscalls", "Print the syscalls of all nodes, like strace"),
            ("node", "Show only these nodes"),
            ("from", "Hide earlier events"),
            ("to", "Hide later events"),
            ("why", "Show only what could have influenced this operation"),
        ],
    ),
    (
        "master explore",
        &[
            ("protocol", "Built-in protocol to test"),
            ("run", "Command that starts one of your own servers"),
            ("script", "Your own script, into which faults are inserted"),
            ("faults", "Kinds of faults, such as `survivable`"),
            ("seeds", "Seeds to try; each gives one fault schedule"),
            ("out", "Directory for scripts that reproduce failures"),
            JOBS,
        ],
    ),
    (
        "master crashes",
        &[
            ("node", "Server whose crash points to test"),
            ("torn", "Also keep a random part of the unsynced changes"),
            ("calls", "Crash only before these disk calls"),
            ("out", "Directory for scripts that reproduce failures"),
            JOBS,
        ],
    ),
    (
        "master check",
        &[
            ("model", "Data type or workload of the operations"),
            ("consistency", "Consistency model to check"),
            ("order", "Print an order that explains all responses"),
        ],
    ),
    (
        "master maelstrom test",
        &[
            ("workload", "Workload to run and check"),
            ("bin", "Program that each node runs"),
            ("node-count", "Number of nodes"),
            ("time-limit", "How long the clients send requests"),
            ("rate", "Requests per second"),
            ("nemesis", "Faults to inject: partition, kill, pause"),
        ],
    ),
];
