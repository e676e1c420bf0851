//! `master`: runs a script on a cluster of nodes, and records the run.
//!
//! Each other subcommand has a file of its own. It calls the library, and its verdict becomes the exit code.

mod answers;
mod arguments;
mod check;
mod check_process;
mod common;
mod compare;
mod completions;
mod crashes;
mod explore;
mod explore_scope;
mod findings;
mod fmt;
mod grade;
mod help;
mod history;
mod maelstrom;
mod man;
mod manual;
mod memory;
mod merge;
mod nemesis;
mod node;
mod picture_watch;
mod repeat;
mod replay;
mod search_progress;
mod show;
mod snapshots;
mod test;

use std::cell::Cell;
use std::fs::File;
use std::io::{self, BufWriter, IsTerminal as _};
use std::path::Path;
use std::process::ExitCode;

use answers::broken_promise;
use arguments::{MaelstromCommand, MasterArguments, MasterCommand, RunArguments, ShownPackets};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory as _, Parser as _};
use common::{Extent, Failure, conclude, is_standard_input, listen, mode, read_source, remove_at_exit, spawner, tell};
use mimalloc::MiMalloc;
use repeat::{can_be_read_again, record_line, repeat_line};
use snapshots::FinishedRun;
use splitbrain_console::colour::{exit_with, has_colours, standard_error, transcript_sink, with_suggestion};
use splitbrain_console::{prompt, redirect_output_to_terminal};
use splitbrain_container::{Orphans, follow_parent};
use splitbrain_core::base::{ShellCommand, SystemError, Verdict};
use splitbrain_core::gap::{Gap, GapKind};
use splitbrain_core::trace::{ConnectionCounts, Observer, Sink, TakenSnapshots, TraceHash};
use splitbrain_golden::{Mode, SentTypes, UNANSWERED};
use splitbrain_host::whole_file::may_be_replaced;
use splitbrain_host::{diagnostic_log, signals};
use splitbrain_protocols::Protocol;
use splitbrain_record::{PacketCapture, PacketLog, RecordDestination, RunRecord, WRITTEN_BY};
use splitbrain_script::Source;
use splitbrain_sim::cluster::Interruption;
use splitbrain_sim::experiment::{
    OnFinding, OutputForm, PlainOutput, RunOptions, Script, ScriptOutcome, SnapshotOutput, check, own_program,
    parse_checked, run_script_in_revision,
};

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    let mut words = std::env::args_os().skip(1);
    // `master node` is handled without clap, whose parser would delay the start of each node.
    if words.next().is_some_and(|command| command == "node") {
        return node::be_a_node(words);
    }
    memory::exit_when_allocation_fails();
    let arguments =
        MasterArguments::try_parse().map_err(with_suggestion).unwrap_or_else(|error| refuse_arguments(&error));
    if let Err(error) = diagnostic_log::start() {
        tell(format_args!("error: {error}"));
        return signals::exit_code(Verdict::Mistake);
    }
    let result = match arguments.command {
        None => run(&arguments.run),
        Some(MasterCommand::Run(arguments)) => run(&arguments),
        Some(MasterCommand::Fmt(arguments)) => fmt::fmt(&arguments),
        Some(MasterCommand::Test(arguments)) => test::test(&arguments),
        Some(MasterCommand::Grade(arguments)) => grade::grade(&arguments),
        Some(MasterCommand::Compare(arguments)) => compare::compare(&arguments),
        Some(MasterCommand::Replay(arguments)) => replay::replay(&arguments),
        Some(MasterCommand::Show(arguments)) => show::show(&arguments),
        Some(MasterCommand::Explore(arguments)) if arguments.plant == Some(None) => help::list_planted_bugs(),
        Some(MasterCommand::Explore(arguments)) => match arguments.scope {
            Some(scope) => explore_scope::explore_scope(scope, &arguments),
            None => explore::explore(&arguments),
        },
        Some(MasterCommand::Crashes(arguments)) => crashes::crashes(&arguments),
        Some(MasterCommand::Check(arguments)) => check::check(&arguments),
        Some(MasterCommand::History(arguments)) => history::history(&arguments),
        Some(MasterCommand::Maelstrom(MaelstromCommand::Test(arguments))) => maelstrom::maelstrom(&arguments),
        Some(MasterCommand::Help { topic, name }) => help::help(topic.as_deref(), &name.join(" ")),
        Some(MasterCommand::Completions { shell }) => completions::completions(shell),
        Some(MasterCommand::Man { directory }) => man::man(&directory),
    };
    let verdict = result.unwrap_or_else(|failure| match failure {
        Failure::Mistake(text) => {
            tell(text);
            Verdict::Mistake
        }
        Failure::Environment(error) => explain(error),
    });
    signals::exit_code(verdict)
}

/// Prints a failure of the environment, and returns its verdict.
#[expect(clippy::needless_pass_by_value, reason = "it is given to `unwrap_or_else`")]
fn explain(failure: SystemError) -> Verdict {
    if !failure.is_closed_output() {
        tell(format_args!("error: {failure}"));
    }
    Verdict::Environment
}

/// Prints what is wrong with the command line, and exits.
fn refuse_arguments(error: &clap::Error) -> ! {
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
    let (option, name) = (text(ContextKind::InvalidArg)?, text(ContextKind::InvalidValue)?);
    let near = text(ContextKind::SuggestedValue).map_or_else(String::new, |near| format!("did you mean `{near}`? "));
    let list = "`master explore --plant` without a name lists the deliberate bugs";
    option.starts_with("--plant").then(|| format!("unknown bug name `{name}` for --plant; {near}{list}"))
}

/// Explains a script that clap takes for an unknown subcommand: the second one of `master *.txt`, or that of
/// `master explore SCRIPT`. Also explains a subcommand that follows a script.
fn advice_on_script(error: &clap::Error) -> Option<String> {
    const SCRIPT: &str = "[SCRIPT]";
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else { return None };
    if std::env::args_os().nth(1).is_some_and(|command| command == "explore") {
        let path = Path::new(word);
        return (path.extension().is_some() || path.is_file()).then(|| {
            format!(
                "unexpected argument `{word}`; a script must be given with --script: `{}`",
                ShellCommand::new("master explore").option("--script", path)
            )
        });
    }
    let follows_script = match error.get(ContextKind::PriorArg) {
        Some(ContextValue::String(prior)) => prior == SCRIPT,
        Some(ContextValue::Strings(prior)) => prior.iter().any(|prior| prior == SCRIPT),
        _ => false,
    };
    let is_subcommand = MasterArguments::command().get_subcommands().any(|known| known.get_name() == word);
    (error.kind() == ErrorKind::ArgumentConflict && follows_script).then(|| {
        if is_subcommand {
            return format!("the subcommand `{word}` must be the first argument, as in `master {word} ...`");
        }
        format!("unexpected second script `{word}`; run one script at a time, or a whole directory with `master test`")
    })
}

/// Runs a script, or the prompt if standard input is a terminal and there is no script.
fn run(arguments: &RunArguments) -> Result<Verdict, Failure> {
    let mode = mode(arguments.accept)?;
    if is_standard_input(arguments.script.as_deref()) && io::stdin().is_terminal() {
        let for_scripts = [("--wall-limit", arguments.limits.run.is_some()), ("--strict", arguments.strict)];
        if let Some((option, _)) = for_scripts.iter().find(|(_, is_given)| *is_given) {
            return Err(Failure::usage(format!("{option} cannot be used at the interactive prompt")));
        }
        return recorded(arguments, mode, RunSource::Prompt, None, |recording| {
            let (verdict, gaps) =
                prompt(options(arguments, recording), recording.readers()?, recording.record.script())?;
            // The cause of the exit code may have scrolled away.
            if let Some(gap) = gaps.iter().find(|gap| gap.is_undecided()) {
                tell(gap.in_script("prompt"));
            }
            Ok(conclude(verdict, &gaps, arguments.warnings))
        });
    }
    let (source, bytes) = read_source(arguments.script.as_deref(), arguments.format, Extent::UpToExit)?;
    let is_repeatable = can_be_read_again(arguments.script.as_deref());
    run_parsed(arguments, mode, &source, &bytes, RunSource::Script { is_repeatable }, &|_| Ok(()))
}

/// Runs a script that was generated, and is in no file. `look` is called with the directory of the nodes after the run.
fn run_written(
    arguments: &RunArguments,
    source: &Source,
    bytes: &[u8],
    look: &dyn Fn(&Path) -> Result<(), SystemError>,
) -> Result<Verdict, Failure> {
    run_parsed(arguments, Mode::Compare, source, bytes, RunSource::Written, look)
}

/// Parses a script, checks it against the options, and runs it.
fn run_parsed(
    arguments: &RunArguments,
    mode: Mode,
    source: &Source,
    bytes: &[u8],
    kind: RunSource,
    look: &dyn Fn(&Path) -> Result<(), SystemError>,
) -> Result<Verdict, Failure> {
    let script = parse_checked(source, |statements| check(statements, chosen_protocol(arguments)))?;
    let own_program = own_program(&script.statements);
    if arguments.in_process
        && let Some(own) = own_program
    {
        return Err(Failure::usage(format!(
            "{}:{}: `run` starts a separate process, so it cannot be used with --in-process",
            script.source_name, own.place.line
        )));
    }
    // A program of the user's may behave differently in the next run, so such a run cannot be repeated exactly.
    let kind = match kind {
        RunSource::Script { is_repeatable } => {
            RunSource::Script { is_repeatable: is_repeatable && own_program.is_none() }
        }
        other => other,
    };
    recorded(arguments, mode, kind, Some(&script), |recording| {
        recording.record.script().bytes(bytes)?;
        recording.record.script().flush()?;
        let _limit = arguments.limits.limit(&recording.interruption)?;
        let mut options = options(arguments, recording);
        if options.form == OutputForm::Transcript {
            options.out = transcript_sink(&options.out);
        }
        let (mut readers, sent) = (recording.readers()?, SentTypes::default());
        readers.extend(arguments.sent.is_some().then(|| Box::new(sent.clone()) as Box<dyn Observer>));
        let mut outcome = run_script_in_revision(&script, options, readers, arguments.revision.unwrap_or_default());
        look(&recording.record.nodes())?;
        let verdict = judge_answers(recording, &mut outcome, arguments.strict)?;
        recording.outcome.set(Some(outcome.clone()));
        if let Some(path) = &arguments.sent {
            create(path)?.bytes(sent.to_json().as_bytes())?;
        }
        if let Some(path) = &arguments.outcome {
            let json = serde_json::to_string(&outcome).expect("an outcome has text keys only");
            create(path)?.bytes(json.as_bytes())?;
        }
        let verdict = judge_unanswered(&outcome, arguments.strict).max(verdict);
        Ok(conclude(verdict, &outcome.gaps, arguments.warnings))
    })
}

/// Prints how many operations have no answer although they should. With `--strict` there is no verdict then.
fn judge_unanswered(outcome: &ScriptOutcome, is_strict: bool) -> Verdict {
    let verdict = outcome.verdict;
    let Some(unanswered) = &outcome.unanswered else { return verdict };
    tell(format_args!("{UNANSWERED}{unanswered}"));
    if is_strict { verdict.max(Verdict::Undecided) } else { verdict }
}

/// Adds a warning if clients got an impossible answer. With `--strict` the run fails then.
fn judge_answers(recording: &Recording, outcome: &mut ScriptOutcome, is_strict: bool) -> Result<Verdict, SystemError> {
    let Some(promise) = outcome.unjudged_promise else { return Ok(Verdict::Passed) };
    let Some(flaw) = recording.record.history()?.and_then(|history| broken_promise(&history, promise)) else {
        return Ok(Verdict::Passed);
    };
    tell(format_args!("{}: {}", if is_strict { "failed" } else { "warning" }, flaw.replace('\n', "\n  ")));
    outcome
        .gaps
        .insert(0, Gap::warning(GapKind::Other, flaw.lines().map(str::trim).take(2).collect::<Vec<_>>().join(" ")));
    Ok(if is_strict { Verdict::Failed } else { Verdict::Passed })
}

/// Returns the protocol that the command line names, if any.
fn chosen_protocol(arguments: &RunArguments) -> Option<&'static Protocol> {
    arguments.protocol.as_deref().and_then(Protocol::named)
}

/// The source of a run's commands.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RunSource {
    /// Commands that are typed at the prompt.
    Prompt,
    /// A script. `is_repeatable` says whether the run can be repeated.
    Script { is_repeatable: bool },
    /// A script that the master has generated, and prints after the run.
    Written,
}

/// Returns the sink for the output of commands. If the prompt takes the terminal for itself, this is the original
/// standard output.
fn standard_output(source: RunSource) -> Result<Sink, SystemError> {
    let own = if source == RunSource::Prompt { redirect_output_to_terminal()? } else { None };
    Ok(match own {
        Some(own) => Sink::new("standard output", BufWriter::new(own)),
        None => Sink::new("standard output", BufWriter::new(io::stdout()))
            .on_terminal(io::stdout().is_terminal())
            .with_colours(has_colours(&io::stdout())),
    })
}

/// Creates a file for packets, or replaces the one of an earlier run.
fn create_capture(path: &Path) -> Result<Sink, Failure> {
    // A capture begins with the number of its first block, and names the program within that block.
    if !(may_be_replaced(path, WRITTEN_BY) && may_be_replaced(path, "\n\r\r\n")) {
        let path = path.display();
        return Err(Failure::usage(format!(
            "`{path}` exists and is not a capture written by --pcap; choose another name"
        )));
    }
    Ok(create(path)?)
}

/// The parts that record a run.
struct Recording {
    record: RunRecord,
    hash: Option<TraceHash>,
    packets: ShownPackets,
    /// The file for the packets of programs (`--pcap`).
    pcap: Option<Sink>,
    /// Counts the connections of programs (`--connections`).
    connections: Option<ConnectionCounts>,
    /// The file for the output of commands, which `master test` compares.
    printed: Option<Sink>,
    snapshots: TakenSnapshots,
    /// Set after the run of a script.
    outcome: Cell<Option<ScriptOutcome>>,
    interruption: Interruption,
    out: Sink,
}

impl Recording {
    /// Returns the observers of the run, except for those that write to standard output.
    fn readers(&self) -> Result<Vec<Box<dyn Observer>>, SystemError> {
        let mut readers = self.record.readers()?;
        readers.push(Box::new(self.snapshots.clone()));
        readers.push(Box::<memory::MemoryWatch>::default());
        let printed = self.printed.clone().map(|file| PlainOutput::new(file, SnapshotOutput::Separate));
        readers.extend(printed.map(|printed| Box::new(printed) as Box<dyn Observer>));
        if let Some(file) = &self.pcap {
            readers.push(Box::new(PacketCapture::new(file.clone())?));
        }
        readers.extend(self.connections.clone().map(|connections| Box::new(connections) as Box<dyn Observer>));
        let ShownPackets { sent: shows_sent, received: shows_received } = self.packets;
        if shows_sent || shows_received {
            let out = Sink::new("standard error", standard_error());
            readers.push(Box::new(PacketLog { out, shows_sent, shows_received }));
        }
        readers.extend(self.hash.clone().map(|hash| Box::new(hash) as Box<dyn Observer>));
        Ok(readers)
    }
}

/// Runs `run` with a record. The record ends when all processes of the run have ended, because they write to it.
fn recorded(
    arguments: &RunArguments,
    mode: Mode,
    source: RunSource,
    script: Option<&Script>,
    run: impl FnOnce(&Recording) -> Result<Verdict, SystemError>,
) -> Result<Verdict, Failure> {
    if let Some(parent) = arguments.parent {
        follow_parent(parent).map_err(SystemError::while_trying(|| "watch the parent `master test`".to_owned()))?;
    }
    let orphans = if arguments.in_process { None } else { Some(Orphans::adopt()?) };
    // The signal handlers come before the temporary directory, so that a signal does not leave it behind.
    let interruption = listen()?;
    let record = RunRecord::begin(&destination(arguments, source))?;
    let removal = record.temporary().map(|folder| remove_at_exit(folder, &interruption));
    let out = standard_output(source)?;
    let hash = arguments.trace_hash.then(TraceHash::default);
    let printed = arguments.printed.as_deref().map(create).transpose()?;
    let pcap = arguments.pcap.as_deref().map(create_capture).transpose()?;
    let connections = arguments.connections.then(ConnectionCounts::default);
    let (packets, snapshots) = (arguments.packets, TakenSnapshots::default());
    let recording = Recording {
        record,
        hash,
        packets,
        pcap,
        connections,
        printed,
        snapshots,
        outcome: Cell::new(None),
        interruption,
        out,
    };
    let verdict = run(&recording).unwrap_or_else(explain);
    let Recording { snapshots, outcome, interruption, .. } = &recording;
    let finished = FinishedRun { arguments, script, verdict, snapshots, outcome: outcome.take(), interruption };
    let verdict = finished.conclude_snapshots(mode).unwrap_or_else(|error| verdict.max(explain(error)));
    // This ends all processes of the run.
    drop((removal, orphans));
    if let Some(connections) = &recording.connections {
        tell(connections);
    }
    if let Some(hash) = &recording.hash {
        tell(format_args!("trace hash: {}", hash.text()));
    }
    let is_worth_repeating = (verdict != Verdict::Passed || arguments.transcript) && !recording.out.is_closed();
    if matches!(source, RunSource::Script { .. }) && is_worth_repeating {
        tell(format_args!("repeat: {}", repeat_line(arguments)));
    }
    // A reader that closes standard output early does not need the record.
    let evidence = if recording.out.is_closed() { Verdict::Interrupted } else { verdict };
    match recording.record.conclude(evidence) {
        Ok(Some(record)) => {
            if !record.is_whole {
                tell(format_args!("the record omits part of the run; to record it all: {}", record_line(arguments)));
            }
            tell(record);
        }
        Ok(None) => {}
        Err(failure) => tell(format_args!("warning: {failure}")),
    }
    Ok(verdict)
}

fn create(path: &Path) -> Result<Sink, SystemError> {
    let file = File::create(path).map_err(SystemError::while_trying(|| format!("write {}", path.display())))?;
    Ok(Sink::new("a file", BufWriter::new(file)))
}

/// Returns the place for the record of a run.
fn destination(arguments: &RunArguments, source: RunSource) -> RecordDestination {
    let is_repeatable = source == RunSource::Script { is_repeatable: true };
    match (&arguments.out, &arguments.record) {
        (Some(folder), _) if arguments.force => RecordDestination::Replaced(folder.clone()),
        (Some(folder), _) => RecordDestination::Absent(folder.clone()),
        (None, Some(folder)) => RecordDestination::OfRunner { folder: folder.clone(), is_repeatable },
        (None, None) => RecordDestination::Temporary { is_repeatable },
    }
}

fn options(arguments: &RunArguments, recording: &Recording) -> RunOptions {
    let interruption = recording.interruption.clone();
    let nodes = recording.record.nodes();
    RunOptions {
        seed: arguments.seed,
        protocol: chosen_protocol(arguments),
        form: if arguments.transcript { OutputForm::Transcript } else { OutputForm::Plain },
        snapshots: if arguments.snapshots.is_some() { SnapshotOutput::Separate } else { SnapshotOutput::Printed },
        on_finding: if arguments.fail_fast { OnFinding::SkipRest } else { OnFinding::Continue },
        spawner: spawner(arguments.in_process, nodes, &arguments.limits, arguments.time, &interruption),
        interruption,
        out: recording.out.clone(),
        err: Sink::new("standard error", standard_error()).on_terminal(io::stderr().is_terminal()),
    }
}
