//! `master run`: runs a script or the prompt on a cluster of nodes, and records the run.

mod golden_files;

use std::cell::Cell;
use std::fs::File;
use std::io::{self, BufWriter, IsTerminal as _};
use std::path::Path;
use std::rc::Rc;

use splitbrain_commands::{
    OnFinding, OutputForm, RunOptions, Script, ScriptOutcome, SnapshotOutput, Verbosity, check, own_program,
    parse_checked, run_script,
};
use splitbrain_console::colour::{has_colours, run_output, standard_error, transcript_sink};
use splitbrain_console::{PromptOutcome, prompt, redirect_output_to_terminal};
use splitbrain_container::{Orphans, follow_parent};
use splitbrain_core::base::{Span, SystemError, ToolError, Verdict, counted, shell_word};
use splitbrain_core::finding::{Finding, VerdictPolicy};
use splitbrain_core::trace::{ConnectionCounts, Observer, Sink, TakenSnapshots, TraceHash};
use splitbrain_golden::{Mode, RunReporter, SystemFile, UNANSWERED};
use splitbrain_orchestrator::{Interruption, RunError};
use splitbrain_os::features::share_probes_in;
use splitbrain_os::whole_file::may_be_replaced;
use splitbrain_process::ResidentNodes;
use splitbrain_protocols::Protocol;
use splitbrain_record::{PacketCapture, PacketLog, RecordDestination, RunRecord, WRITTEN_BY, stacks_command};
use splitbrain_script::Source;

use crate::arguments::{ParameterOptions, RunArguments, ShownPackets};
use crate::shared::golden_mode::mode;
use crate::shared::input::{Extent, is_standard_input, read_source, system_of};
use crate::shared::memory::MemoryMonitor;
use crate::shared::notes::{note_first_protocol, note_first_values};
use crate::shared::output::{are_outputs_merged, tell};
use crate::shared::repeat::{can_be_read_again, debug_line, record_line, repeat_line};
use crate::shared::scratch::remove_at_exit;
use crate::shared::spawning::{processes, spawner};
use crate::shared::verdicts::{explain, final_verdict};
use crate::shared::waiting::listen;
use crate::subcommands::run::golden_files::FinishedRun;

/// Runs a script, or the prompt if standard input is a terminal and there is no script.
pub fn run(arguments: &RunArguments) -> Result<Verdict, ToolError> {
    run_in(arguments, None)
}

/// What the runs of a process share, if it runs several scripts for `master test`.
pub struct ResidentMaster {
    pub interruption: Interruption,
    pub nodes: Rc<ResidentNodes>,
}

/// Runs a script as one of the runs of `resident`, or else as the only run of this process.
pub fn run_in(arguments: &RunArguments, resident: Option<&ResidentMaster>) -> Result<Verdict, ToolError> {
    let Some(directory) = &arguments.for_test else { return run_source(arguments, None, resident) };
    let reporter = RunReporter::open(directory)?;
    // The directories of all runs of one `master test` have the same temporary parent.
    if let Some(parent) = directory.parent() {
        share_probes_in(parent);
    }
    let result = run_source(arguments, Some(&reporter), resident);
    if let Err(error) = &result
        && let Err(failure) = reporter.report_error(error)
    {
        explain(failure);
    }
    result
}

/// What was asked of a run.
#[derive(Clone, Copy)]
struct Invocation<'a> {
    arguments: &'a RunArguments,
    mode: Mode,
    /// Set if `master test` has started the run.
    reporter: Option<&'a RunReporter>,
    resident: Option<&'a ResidentMaster>,
    /// What was found before the run, and counts for its verdict.
    earlier_findings: &'a [Finding],
}

impl Invocation<'_> {
    fn policy(&self) -> VerdictPolicy {
        VerdictPolicy { is_strict: self.arguments.strict, ..self.arguments.warnings.policy() }
    }
}

/// What the verdict of a run follows from.
struct RunEnd {
    findings: Vec<Finding>,
    /// The verdict of the error that has ended the run.
    stop: Option<Verdict>,
}

fn run_source(
    arguments: &RunArguments,
    reporter: Option<&RunReporter>,
    resident: Option<&ResidentMaster>,
) -> Result<Verdict, ToolError> {
    let invocation = Invocation { arguments, mode: mode(arguments.accept)?, reporter, resident, earlier_findings: &[] };
    if is_standard_input(arguments.script.as_deref()) && io::stdin().is_terminal() {
        return run_prompt(invocation);
    }
    let (source, bytes) =
        read_source(arguments.script.as_deref(), arguments.format, Extent::UpToExit, &parameters(arguments))?;
    let is_repeatable = can_be_read_again(arguments.script.as_deref());
    run_parsed(invocation, &source, &bytes, RunSource::Script { is_repeatable }, &|_| Ok(()))
}

fn parameters(arguments: &RunArguments) -> ParameterOptions {
    arguments.parameters.for_built_in(arguments.protocol.is_some() || arguments.in_process)
}

/// Returns the lines of the system file, with which the prompt begins.
fn system_lines(arguments: &RunArguments) -> Result<Vec<String>, ToolError> {
    let mut source = Source::empty("prompt");
    source.system = system_of(&source, None, &parameters(arguments))?;
    if source.system.is_none() {
        return Ok(Vec::new());
    }
    if arguments.protocol.is_some() || arguments.in_process {
        return Err(ToolError::usage(
            "--system conflicts with --protocol and --in-process, which need built-in servers",
        ));
    }
    let script = parse_checked(&source, |_| Vec::new())?;
    Ok(script.statements.iter().map(|statement| statement.canonical()).collect())
}

/// Runs the commands that the user types.
fn run_prompt(invocation: Invocation<'_>) -> Result<Verdict, ToolError> {
    let arguments = invocation.arguments;
    let for_scripts = [
        ("--wall-limit", arguments.limits.run.is_some()),
        ("--strict", arguments.strict),
        ("--set", !arguments.parameters.set.is_empty()),
    ];
    if let Some((option, _)) = for_scripts.iter().find(|(_, is_given)| *is_given) {
        return Err(ToolError::usage(format!("{option} cannot be used at the interactive prompt")));
    }
    let first_lines = system_lines(arguments)?;
    recorded(invocation, RunSource::Prompt, None, None, &|recording| {
        recording.record.save_title("prompt");
        let PromptOutcome { findings, stop } = prompt(
            options(invocation, recording),
            recording.observers(arguments.packets)?,
            recording.record.script(),
            &first_lines,
        )?;
        // The cause of the exit code may have scrolled away.
        if let Some(gap) = findings.iter().find(|gap| gap.is_undecided()) {
            tell(gap.in_script("prompt"));
        }
        Ok(RunEnd { findings, stop })
    })
}

/// Runs a script that was generated, and is in no file. `after_run` is called with the directory of the nodes after the run.
pub fn run_generated(
    arguments: &RunArguments,
    source: &Source,
    bytes: &[u8],
    earlier_findings: &[Finding],
    after_run: &dyn Fn(&Path) -> Result<(), SystemError>,
) -> Result<Verdict, ToolError> {
    let invocation = Invocation { arguments, mode: Mode::Compare, reporter: None, resident: None, earlier_findings };
    run_parsed(invocation, source, bytes, RunSource::Written, after_run)
}

/// Parses a script, checks it against the options, and runs it.
fn run_parsed(
    invocation: Invocation<'_>,
    source: &Source,
    bytes: &[u8],
    mut kind: RunSource,
    after_run: &dyn Fn(&Path) -> Result<(), SystemError>,
) -> Result<Verdict, ToolError> {
    let Invocation { arguments, reporter, .. } = invocation;
    if source.system.is_some() && arguments.protocol.is_some() {
        return Err(ToolError::usage("--system conflicts with --protocol: both choose the servers"));
    }
    let script = parse_checked(source, |statements| check(statements, chosen_protocol(arguments)))?;
    let own_program = own_program(&script.statements);
    if arguments.in_process
        && let Some(own) = own_program
    {
        return Err(ToolError::usage(format!(
            "{}:{}: `run` starts a separate process, so it cannot be used with --in-process",
            script.source_name, own.place.line
        )));
    }
    // A resident master would not clean up after a user's program.
    if invocation.resident.is_some() && own_program.is_some() {
        return Err(ToolError::usage(format!(
            "{} has changed during `master test`; test it again",
            script.source_name
        )));
    }
    if reporter.is_none() {
        note_first_values(source);
        if arguments.protocol.is_none() {
            note_first_protocol(&script);
        }
    }
    // A user's program may behave differently in the next run, so such a run cannot be repeated exactly.
    if let RunSource::Script { is_repeatable } = &mut kind {
        *is_repeatable &= own_program.is_none();
    }
    recorded(invocation, kind, Some(&script), source.system.as_deref(), &|recording| {
        // The saved script must repeat the run without included files and without --set.
        if script.is_expanded {
            recording.record.script().bytes(script.canonical().as_bytes())?;
        } else {
            recording.record.script().bytes(bytes)?;
        }
        recording.record.script().flush()?;
        recording.record.save_title(&source.name);
        let _limit = arguments.limits.limit(&recording.interruption)?;
        let mut options = options(invocation, recording);
        if options.form == OutputForm::Transcript {
            options.out = transcript_sink(&options.out);
        }
        let mut observers = recording.observers(arguments.packets)?;
        if let Some(reporter) = reporter {
            observers.extend(reporter.observers(&script.statements));
        }
        let outcome = run_script(&script, options, observers);
        after_run(&recording.record.nodes())?;
        recording.outcome.set(Some(outcome.clone()));
        let shows_count = outcome.failures.is_empty() || arguments.verbosity() == Verbosity::Full;
        if shows_count && let Some(unanswered) = &outcome.unanswered {
            tell(format_args!("{UNANSWERED}{unanswered}"));
            if arguments.strict {
                tell("undecided: --strict needs a response to every operation; put `!` before one that must time out");
            }
        }
        let findings = invocation.earlier_findings.iter().chain(outcome.findings()).cloned().collect();
        Ok(RunEnd { findings, stop: outcome.stop })
    })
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
        None => Sink::new("standard output", BufWriter::new(run_output()))
            .on_terminal(io::stdout().is_terminal())
            .with_colours(has_colours(&io::stdout())),
    })
}

/// Creates a file for packets, or replaces the one of an earlier run.
fn create_capture(path: &Path) -> Result<Sink, ToolError> {
    // A capture begins with the number of its first block, and names the program within that block.
    if !(may_be_replaced(path, WRITTEN_BY) && may_be_replaced(path, "\n\r\r\n")) {
        let path = path.display();
        return Err(ToolError::usage(format!(
            "`{path}` exists and is not a capture written by --pcap; choose another name"
        )));
    }
    Ok(create(path)?)
}

/// The parts that record a run.
struct Recording {
    record: RunRecord,
    hash: Option<TraceHash>,
    /// The file for the packets of programs (`--pcap`).
    pcap: Option<Sink>,
    /// Counts the connections of programs (`--connections`).
    connections: Option<ConnectionCounts>,
    snapshots: TakenSnapshots,
    /// Set after the run of a script.
    outcome: Cell<Option<ScriptOutcome>>,
    interruption: Interruption,
    out: Sink,
}

impl Recording {
    /// Returns the observers of the run, except for those that write to standard output.
    fn observers(&self, packets: ShownPackets) -> Result<Vec<Box<dyn Observer>>, SystemError> {
        let mut observers = self.record.readers()?;
        observers.push(Box::new(self.snapshots.clone()));
        observers.push(Box::<MemoryMonitor>::default());
        if let Some(file) = &self.pcap {
            observers.push(Box::new(PacketCapture::new(file.clone())?));
        }
        if let Some(connections) = &self.connections {
            observers.push(Box::new(connections.clone()));
        }
        let ShownPackets { sent: shows_sent, received: shows_received } = packets;
        if shows_sent || shows_received {
            let out = Sink::new("standard error", standard_error());
            observers.push(Box::new(PacketLog { out, shows_sent, shows_received }));
        }
        if let Some(hash) = &self.hash {
            observers.push(Box::new(hash.clone()));
        }
        Ok(observers)
    }
}

/// Runs `run` with a record. The record ends when all processes of the run have ended, because they write to it.
fn recorded(
    invocation: Invocation<'_>,
    source: RunSource,
    script: Option<&Script>,
    system: Option<&Path>,
    run: &dyn Fn(&Recording) -> Result<RunEnd, SystemError>,
) -> Result<Verdict, ToolError> {
    let Invocation { arguments, mode, reporter, resident, .. } = invocation;
    if let Some(reporter) = reporter
        && resident.is_none()
    {
        let attempt = || "watch the parent `master test`".to_owned();
        follow_parent(reporter.request.parent).map_err(SystemError::while_trying(attempt))?;
    }
    let system = system.map(SystemFile::find).transpose()?;
    // Built-in nodes start no processes.
    let orphans = if arguments.in_process || resident.is_some() { None } else { Some(Orphans::adopt()?) };
    // The signal handlers come before the temporary directory, so that a signal does not leave it behind.
    let interruption = match resident {
        Some(resident) => resident.interruption.clone(),
        None => listen()?,
    };
    let record = RunRecord::begin(&destination(invocation, source))?;
    let removal = record.temporary().map(|directory| remove_at_exit(directory, &interruption));
    let recording = Recording {
        out: match reporter {
            Some(reporter) => reporter.transcript(),
            None => standard_output(source)?,
        },
        hash: arguments.trace_hash.then(TraceHash::default),
        pcap: arguments.pcap.as_deref().map(create_capture).transpose()?,
        connections: arguments.connections.then(ConnectionCounts::default),
        snapshots: TakenSnapshots::default(),
        outcome: Cell::new(None),
        record,
        interruption,
    };
    let result = run(&recording);
    let Recording { snapshots, outcome, interruption, .. } = &recording;
    let outcome = outcome.take();
    let is_debuggable = outcome.as_ref().is_some_and(|outcome| outcome.is_debuggable);
    // A limit of real time does not repeat, so a debugger has to stop at the virtual time.
    let has_timed_out = matches!(interruption.early_end(), Some(RunError::Limit(_)));
    let at = has_timed_out.then(|| Span(interruption.waits().position().now.0));
    let debug_command = |record: Option<&Path>| match script {
        Some(script) if is_debuggable => debug_line(arguments, script, record, at),
        Some(_) | None => None,
    };
    if let Some(reporter) = reporter {
        // This ends all processes of the run.
        drop((removal, orphans));
        let result = result.map(|end| final_verdict(&end.findings, end.stop, invocation.policy()));
        return report(reporter, recording.record, result, outcome, debug_command(None));
    }
    if arguments.verbosity() == Verbosity::Full {
        for (check, reason) in outcome.iter().flat_map(|outcome| &outcome.omitted_checks) {
            tell(format_args!("note: `verify all` skipped `{check}`: {reason}"));
        }
    }
    let mut end = result.unwrap_or_else(|error| RunEnd { findings: Vec::new(), stop: Some(explain(error)) });
    let pass = outcome.as_ref().and_then(pass_in_words);
    let partly_shown_files = outcome.as_ref().map(|outcome| outcome.partly_shown_files.clone()).unwrap_or_default();
    let finished = FinishedRun { arguments, system: system.as_ref(), script, snapshots, policy: invocation.policy() };
    if let Err(error) = finished.conclude_snapshots(mode, &mut end) {
        end.stop = end.stop.max(Some(explain(error)));
    }
    let verdict = final_verdict(&end.findings, end.stop, invocation.policy());
    // This ends all processes of the run.
    drop((removal, orphans));
    // Programs that read standard error may take any line there for a problem.
    if let Some(pass) = pass
        && verdict == Verdict::Passed
        && io::stderr().is_terminal()
    {
        tell(format_args!("passed: {pass}"));
    }
    if let Some(connections) = &recording.connections {
        tell(connections);
    }
    if let Some(hash) = &recording.hash {
        tell(format_args!("trace hash: {}", hash.text()));
    }
    finish_record(recording, arguments, source, verdict, &debug_command, &partly_shown_files);
    Ok(verdict)
}

/// Keeps or removes the record, and prints the command that shows it. A verbose run also prints those that repeat and
/// debug it. `debug_command` gets the directory of the record, if that is kept.
fn finish_record(
    recording: Recording,
    arguments: &RunArguments,
    source: RunSource,
    verdict: Verdict,
    debug_command: &dyn Fn(Option<&Path>) -> Option<String>,
    partly_shown_files: &[String],
) {
    let is_verbose = arguments.verbosity() == Verbosity::Full || source == RunSource::Prompt;
    let is_of_interest = verdict != Verdict::Passed || arguments.transcript;
    let is_worth_repeating = is_verbose && is_of_interest && !recording.out.is_closed();
    if matches!(source, RunSource::Script { .. }) && is_worth_repeating {
        tell(format_args!("repeat: {}", repeat_line(arguments)));
    }
    // A reader that closes standard output early does not need the record.
    let evidence = if recording.out.is_closed() { Verdict::Passed } else { verdict };
    let kept = recording.record.conclude(evidence, &recording.interruption);
    let directory = if let Ok(Some(record)) = &kept { Some(record.path.as_path()) } else { arguments.out.as_deref() };
    if is_worth_repeating && let Some(line) = debug_command(directory) {
        tell(format_args!("debug: {line}"));
    }
    if let Some(directory) = directory {
        for file in partly_shown_files {
            tell(format_args!("output: cat {}", shell_word(directory.join(file))));
        }
    }
    if is_verbose && let Some(command) = directory.and_then(stacks_command) {
        tell(format_args!("stacks: {command}"));
    }
    match kept {
        Ok(Some(record)) => {
            if !record.is_whole {
                tell(format_args!("the record omits part of the run; to record it all: {}", record_line(arguments)));
            }
            tell(record);
        }
        Ok(None) => {}
        Err(failure) => tell(format_args!("warning: {failure}")),
    }
}

/// Returns what a pass of the run rests on: `3 checks held, with 1 warning`. `None` if no check has held.
fn pass_in_words(outcome: &ScriptOutcome) -> Option<String> {
    let ScriptOutcome { checks, gaps, .. } = outcome;
    if checks.held == 0 {
        return None;
    }
    if gaps.is_empty() {
        return Some(checks.to_string());
    }
    Some(format!("{checks}, with {}", counted(gaps.len() as u64, "warning")))
}

/// Completes the record, and reports to `master test`, which compares the output and suggests commands itself.
fn report(
    reporter: &RunReporter,
    record: RunRecord,
    result: Result<Verdict, SystemError>,
    outcome: Option<ScriptOutcome>,
    debug_command: Option<String>,
) -> Result<Verdict, ToolError> {
    if let Err(failure) = record.conclude(*result.as_ref().unwrap_or(&Verdict::Environment), &Interruption::default()) {
        tell(format_args!("warning: {failure}"));
    }
    let verdict = result?;
    let outcome = outcome.ok_or_else(|| ToolError::usage("--for-test cannot be used at the interactive prompt"))?;
    reporter.report_execution(verdict, outcome, debug_command)?;
    Ok(verdict)
}

fn create(path: &Path) -> Result<Sink, SystemError> {
    let file = File::create(path).map_err(SystemError::while_trying(|| format!("write {}", path.display())))?;
    Ok(Sink::new("a file", BufWriter::new(file)))
}

/// Returns the place for the record of a run.
fn destination(invocation: Invocation<'_>, source: RunSource) -> RecordDestination {
    let Invocation { arguments, reporter, .. } = invocation;
    let is_repeatable = source == RunSource::Script { is_repeatable: true };
    match (&arguments.out, reporter) {
        (Some(directory), _) if arguments.force => RecordDestination::Replaced(directory.clone()),
        (Some(directory), _) => RecordDestination::Absent(directory.clone()),
        (None, Some(reporter)) => RecordDestination::OfRunner { folder: reporter.directory.clone(), is_repeatable },
        (None, None) => RecordDestination::Temporary { is_repeatable },
    }
}

fn options(invocation: Invocation<'_>, recording: &Recording) -> RunOptions {
    let arguments = invocation.arguments;
    let residents = invocation.resident.map(|resident| Rc::clone(&resident.nodes));
    let interruption = recording.interruption.clone();
    let nodes = recording.record.nodes();
    let compares_snapshots = arguments.snapshots.is_some() || arguments.for_test.is_some();
    RunOptions {
        seed: arguments.seed,
        protocol: chosen_protocol(arguments),
        form: if arguments.transcript { OutputForm::Transcript } else { OutputForm::Plain },
        snapshots: if compares_snapshots { SnapshotOutput::Separate } else { SnapshotOutput::Printed },
        on_finding: if arguments.fail_fast { OnFinding::SkipRest } else { OnFinding::Continue },
        verbosity: arguments.verbosity(),
        has_golden_files: invocation.reporter.map_or(arguments.snapshots.is_some(), |it| it.request.has_golden_files),
        spawner: spawner(arguments.in_process, || {
            processes(nodes, &arguments.limits, &interruption)
                .with_time(arguments.time)
                .with_residents(residents)
                .saving_stacks()
        }),
        interruption,
        out: recording.out.clone(),
        err: Sink::new("standard error", standard_error())
            .on_terminal(io::stderr().is_terminal())
            // `master test` gets the transcript in another way than on standard output.
            .merged(arguments.for_test.is_none() && are_outputs_merged()),
    }
}
