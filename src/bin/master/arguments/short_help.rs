//! `-h`, and `master --help`: help that fits on a small terminal. It explains every subcommand, and the common options.

use clap::{Arg, Command, CommandFactory as _};
use splitbrain_commands::in_columns;

use crate::arguments::MasterArguments;

/// A small terminal has 24 lines, and the next prompt takes one.
const SCREEN_LINES: usize = 23;

const MASTER: &str = "master";

/// So many subcommands at the top of the list are all that a new user needs.
const EVERYDAY_SUBCOMMANDS: usize = 6;

/// The name of a subcommand or of a long option, and what it does.
type Row = (&'static str, &'static str);

const TRANSCRIPT: Row = ("transcript", "Print every command with its time and effects");
const SEED: Row = ("seed", "Use this random seed");
const STATISTICS: Row = ("verbose", "Also print the statistics of the search");
const JOBS: Row = ("jobs", "Number of parallel runs");

/// Returns the help for a command line that asks for help, or `None` if that is the full help.
pub fn short_help() -> Option<String> {
    let words: Vec<_> = std::env::args_os().skip(1).collect();
    let mut command = MasterArguments::command();
    // Without `build`, a subcommand would not know its full name.
    command.build();
    for word in &words {
        let Some(inner) = command.find_subcommand(word) else { break };
        command = inner.clone();
    }
    if command.get_name() == MASTER {
        return Some(summary_of_master());
    }
    if words.iter().any(|word| word == "--help" || word == "help") {
        return None;
    }
    let full_help = command.render_help().to_string();
    if full_help.lines().count() > SCREEN_LINES { Some(summary(&command)) } else { None }
}

fn summary(command: &Command) -> String {
    let name = command.get_bin_name().unwrap_or(MASTER);
    let rows = table_of(command, common_rows(name));
    let head = command.clone().help_template("{about}\n\n{usage-heading} {usage}").render_help().to_string();
    format!("{}\n\n{rows}\n\n`{name} --help` explains all options.\n", head.trim_end())
}

/// Returns the help of `master` itself. Its subcommands leave no room for options, or for blank lines.
pub fn summary_of_master() -> String {
    let master = MasterArguments::command();
    let (everyday, others) = common_rows(MASTER).split_at(EVERYDAY_SUBCOMMANDS);
    format!(
        "Test a distributed system with a script that controls network, clocks and disks.\n\
         Usage: master SCRIPT, or master COMMAND. Example: master init && master test\n\
         {}\n\
         Other commands:\n\
         {}\n\
         `master COMMAND -h` shows options; `master run --help` also has the exit codes.\n",
        table_of(&master, everyday),
        table_of(&master, others)
    )
}

fn table_of(command: &Command, common: &[Row]) -> String {
    let rows = rows_of(command, common);
    let rows: Vec<_> = rows.iter().map(|(label, text)| (label.as_str(), *text)).collect();
    in_columns(&rows)
}

/// Returns the subcommands and options that `common` explains, in its order, each with its label.
fn rows_of(command: &Command, common: &[Row]) -> Vec<(String, &'static str)> {
    let row = |(name, text): &Row| match command.get_arguments().find(|option| has_name(option, name)) {
        Some(option) if command.find_subcommand(name).is_none() => (label(option), *text),
        Some(_) | None => (format!("  {name}"), *text),
    };
    common.iter().map(row).collect()
}

fn has_name(option: &Arg, name: &str) -> bool {
    if option.is_positional() { option.get_id() == name } else { option.get_long() == Some(name) }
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
        MASTER,
        &[
            ("init", "Write a first test, or ready fault tests for your store"),
            ("test", "Run all scripts, and compare them with their golden files"),
            ("explore", "Search for faults that make a check fail"),
            ("show", "Show a run as a diagram"),
            ("run", "Run SCRIPT or standard input (the default); -v prints every step"),
            ("help", "`help commands` lists the script commands, `help manual` the manual"),
            ("crashes", "Crash a server before each of its disk calls in turn"),
            ("debug", "Open gdb on a node at a failure"),
            ("compare", "Compare the performance of protocols on one script"),
            ("replay", "Check that the nodes of a recorded run repeat their output"),
            ("check", "Check a recorded history for consistency violations"),
            ("history", "Export the operations of a run for Knossos or Elle"),
            ("maelstrom", "Run Maelstrom workloads against a program"),
            ("grade", "Run test scripts against student submissions"),
            ("fmt", "Format scripts, or convert them to or from YAML"),
            ("schema", "Print a JSON Schema of YAML scripts, for editors"),
            ("doctor", "Show what works on this host"),
            ("completions", "Print a shell completion script"),
            ("man", "Write man pages"),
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
        "master init",
        &[
            ("suite", "Write ready fault tests for a `consensus` or `eventual` store"),
            ("source", "Write a workflow that installs splitbrain from this URL"),
        ],
    ),
    (
        "master run",
        &[
            SEED,
            TRANSCRIPT,
            ("protocol", "Run the built-in servers with this protocol"),
            ("set", "Override a `param` of the script"),
            ("deny-warnings", "Fail if there is a warning"),
            ("out", "Save the output, trace, history and logs"),
            ("fail-fast", "Stop at the first failure"),
            ("snapshots", "Compare each `snapshot NAME` with DIR/NAME.txt"),
            ("accept", "Write those files instead"),
        ],
    ),
    (
        "master fmt",
        &[
            ("write", "Rewrite the file in place"),
            ("check", "Only report what is not formatted"),
            ("to", "Convert to `lines` or `yaml`"),
        ],
    ),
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
            ("merge", "Merge the results of a search on several machines"),
            ("protocol", "Built-in protocol to test"),
            ("run", "Command that starts one of your own servers"),
            ("script_argument", "Your own script, into which faults are inserted"),
            ("faults", "Only these kinds of faults, such as `network`"),
            ("calls", "Try each fault at each call between services"),
            ("seeds", "Seeds to try; each gives one fault schedule"),
            ("out", "Directory for scripts that reproduce failures"),
            STATISTICS,
            JOBS,
        ],
    ),
    (
        "master crashes",
        &[
            ("node", "Server whose crash points to test"),
            ("torn", "Whether to keep a random part of the unsynced data"),
            ("calls", "Crash only before these disk calls"),
            ("out", "Directory for scripts that reproduce failures"),
            STATISTICS,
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
