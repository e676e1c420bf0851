//! `master show`: draws a run on the terminal, as a page or as a picture.

mod picture_watch;
mod syscalls;

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, IsTerminal as _, Read as _};
use std::path::{Path, PathBuf};

use anstyle::{AnsiColor, Style};
use splitbrain_commands::{RunOptions, check, own_program, parse_checked, run_script};
use splitbrain_console::colour::{has_colours, standard_error};
use splitbrain_console::width;
use splitbrain_container::Orphans;
use splitbrain_core::base::wrap::wrapped;
use splitbrain_core::base::{NodeName, ShellCommand, SystemError, Time, ToolError, Verdict, listed};
use splitbrain_core::gap::Gap;
use splitbrain_core::trace::{Memory, Observer, Sink, TraceError, TraceHash, TraceLines};
use splitbrain_core::wire::control::Revision;
use splitbrain_diagram::{
    DISK_CALL_TYPE, Diagram, DiagramLength, DrawnOperation, Judgement, LogMargin, MAX_PICTURE_HEIGHT, PAGE_MARK,
    PICTURE_MARK, Tone, View, columns, comparison_page, log_as_text, log_rows, message_types, page, picture,
    read_diagram, read_states, side_by_side, visible,
};
use splitbrain_explore::planted::PlantedBug;
use splitbrain_orchestrator::{Interruption, ReplayStop, RunLoops, Spawner, under_matching_revision};
use splitbrain_os::whole_file::may_be_replaced;
use splitbrain_process::{SyscallLogs, TimeMode};
use splitbrain_protocols::Protocol;
use splitbrain_record::{TRACE, recorded_loops, stack_files};

use crate::arguments::ShowArguments;
use crate::shared::input::{Extent, open_trace, read_source};
use crate::shared::output::{print_for_reader, tell};
use crate::shared::scratch::scratch_directory;
use crate::shared::spawning::{processes, spawner};
use crate::shared::verdicts::conclude;
use crate::shared::waiting::listen;
use crate::subcommands::show::picture_watch::PictureWatch;
use crate::subcommands::show::syscalls::merging::SyscallMerger;

/// The width of lines that no terminal shows, in characters.
const WIDTH: usize = 120;

/// A function that colours text.
type Paint = &'static dyn Fn(Tone, &str) -> String;

/// A run that the user has chosen.
struct ChosenRun<'a> {
    source: &'a Path,
    seed: Option<u64>,
    protocol: Option<&'static Protocol>,
}

/// A run whose trace is in a file.
struct TracedRun {
    trace: PathBuf,
    verdict: Verdict,
    gaps: Vec<Gap>,
    syscall_logs: Option<SyscallLogs>,
}

/// A run whose trace was read.
struct DrawnRun {
    name: String,
    trace: PathBuf,
    diagram: Diagram,
    verdict: Verdict,
    /// What the run would have written to standard error, if that was kept back from a pager's screen.
    errors: String,
    syscall_logs: Option<SyscallLogs>,
}

/// Draws a run, or two side by side.
pub fn show(arguments: &ShowArguments) -> Result<Verdict, ToolError> {
    let runs = chosen_runs(arguments)?;
    for file in arguments.html.iter().chain(&arguments.svg) {
        refuse_foreign(file)?;
    }
    let _orphans = Orphans::adopt()?;
    // The signal handlers come before the temporary directory, so that a signal does not leave it behind.
    let interruption = listen()?;
    let (directory, _removal) = scratch_directory(&interruption)?;
    let viewer = Viewer { arguments, directory: directory.path(), interruption: &interruption };
    let mut drawn = Vec::new();
    for (index, run) in runs.iter().enumerate() {
        drawn.push(viewer.draw(run, &directory.path().join(index.to_string()))?);
        if interruption.happened() {
            return Ok(Verdict::Interrupted);
        }
    }
    let paint: Paint = if has_colours(&io::stdout()) { &painted } else { &|_, text| text.to_owned() };
    match drawn.as_mut_slice() {
        [run] => viewer.show_one(run, paint),
        [one, other] => {
            let view = view(arguments, &[&one.diagram, &other.diagram])?;
            let runs = [(&one.diagram, &*one.name), (&other.diagram, &*other.name)];
            match &arguments.html {
                Some(file) => write(file, &comparison_page(runs, &view))?,
                None => print_for_reader(side_by_side(runs, &view, paint) + &one.errors + &other.errors)?,
            }
            Ok(one.verdict.max(other.verdict))
        }
        _ => unreachable!("one run or two are chosen"),
    }
}

/// What the runs of one command line share.
struct Viewer<'a> {
    arguments: &'a ShowArguments,
    /// The temporary directory for traces, and for the files of nodes.
    directory: &'a Path,
    interruption: &'a Interruption,
}

impl Viewer<'_> {
    fn show_one(&self, run: &mut DrawnRun, paint: Paint) -> Result<Verdict, ToolError> {
        let arguments = self.arguments;
        let DrawnRun { name, trace, diagram, verdict, errors, syscall_logs } = run;
        let view = view(arguments, &[diagram])?;
        if let Some(logs) = syscall_logs {
            // A node that could not start has no log either, and the run's own error says why.
            if *verdict != Verdict::Environment {
                syscalls::check_nodes(arguments, logs, diagram, &view)?;
            }
            self.print_syscalls(logs, diagram, &view, paint)?;
            print_for_reader(errors)?;
            return Ok(if self.interruption.happened() { Verdict::Interrupted } else { *verdict });
        }
        if let Some(file) = &arguments.svg {
            let picture = picture(diagram, name, &view).map_err(too_high)?;
            write(file, &picture)?;
        }
        if let Some(file) = &arguments.html {
            // Only the page shows states. To find them, the whole trace has to be replayed.
            // Programs that talk TCP or have a simulated disk have none to show.
            if !diagram.has_packets && diagram.disk_calls.is_empty() && diagram.disk_losses.is_empty() {
                self.add_states(diagram, trace)?;
            }
            let files = trace.parent().map(stack_files).unwrap_or_default();
            // The report is still useful without a stack that cannot be read.
            diagram.stacks = files.iter().filter_map(|file| fs::read_to_string(file).ok()).collect();
            write(file, &page(diagram, name, &view))?;
        }
        if arguments.svg.is_none() && arguments.html.is_none() {
            let length = if io::stdout().is_terminal() { DiagramLength::Screens } else { DiagramLength::Whole };
            let text = if arguments.logs {
                log_as_text(diagram, &view, paint)
            } else {
                columns(diagram, &view, length, paint)
            };
            print_for_reader(with_verdict(text, arguments.logs, diagram, &view, paint) + errors)?;
        }
        Ok(*verdict)
    }

    fn print_syscalls(
        &self,
        logs: &SyscallLogs,
        diagram: &Diagram,
        view: &View,
        paint: Paint,
    ) -> Result<(), ToolError> {
        let verdict = with_verdict(String::new(), true, diagram, view, paint);
        let (before, after) = if io::stdout().is_terminal() { ("", &*verdict) } else { (&*verdict, "") };
        print_for_reader(before)?;
        let mut rows = log_rows(diagram, view, paint);
        rows.retain(|row| self.arguments.logs || !row.is_from_node);
        let margin = LogMargin::of(diagram);
        let out = &mut BufWriter::new(io::stdout());
        let merger =
            SyscallMerger { diagram, view, margin, rows: rows.into(), paint, out, interruption: self.interruption };
        match merger.write(logs) {
            Err(source) if source.kind() != io::ErrorKind::BrokenPipe => {
                Err(SystemError { attempt: "print the syscall log".to_owned(), source }.into())
            }
            Ok(()) | Err(_) => print_for_reader(after),
        }
    }

    /// Reads a recorded run, or runs a script. `directory` is for the files of that run.
    fn draw(&self, run: &ChosenRun<'_>, directory: &Path) -> Result<DrawnRun, ToolError> {
        let arguments = self.arguments;
        // Standard error would write over the screen of a pager.
        let is_paged = arguments.html.is_none() && arguments.svg.is_none() && !io::stdout().is_terminal();
        let errors = (is_paged && io::stderr().is_terminal()).then(Memory::default);
        // Which operation `--why` and `--around` mean is known only at the end of the run.
        // The same holds for the servers of a named service.
        let has_fixed_nodes = arguments.node.iter().all(|name| name.parse::<NodeName>().is_ok());
        let is_watched =
            arguments.svg.is_some() && has_fixed_nodes && arguments.why.is_none() && arguments.around.is_none();
        let watch = is_watched.then(|| PictureWatch::new(chosen_part(arguments)));
        let TracedRun { trace, verdict, gaps, syscall_logs } = match saved_trace(run.source) {
            Some(_) if arguments.warnings.deny_warnings => {
                return Err(ToolError::usage("--deny-warnings needs a script; a saved run is only shown"));
            }
            Some(_) if !arguments.parameters.set.is_empty() => {
                return Err(ToolError::usage("--set needs a script; a saved run is only shown"));
            }
            Some(trace) => {
                if let Some(watch) = &watch {
                    watch.read(&trace);
                }
                TracedRun { trace, verdict: Verdict::Passed, gaps: Vec::new(), syscall_logs: None }
            }
            None => {
                fs::create_dir(directory)
                    .map_err(SystemError::while_trying(|| format!("create {}", directory.display())))?;
                self.record(run, errors.clone(), watch.as_ref(), &directory.join(TRACE))?
            }
        };
        if watch.is_some_and(|watch| watch.is_too_high()) {
            return Err(too_high(format_args!("more than {MAX_PICTURE_HEIGHT}")));
        }
        let mut diagram = read_diagram(open_trace(&trace)?).map_err(|error| match error {
            TraceError::OutOfMemory { .. } => ToolError::Environment(SystemError {
                attempt: format!("read {}", trace.display()),
                source: std::io::Error::other(error),
            }),
            _ => ToolError::usage(format!("{}: {error}", trace.display())),
        })?;
        diagram.add_missing_warnings(&gaps);
        let name = self.title_of(run);
        diagram.failed_test.clone_from(&arguments.failed_test);
        // The diagram has warnings and findings already, but not all details of a run that could not continue.
        let errors = match errors {
            Some(errors) if verdict > Verdict::Failed => errors.text(),
            _ => String::new(),
        };
        Ok(DrawnRun { name, trace, diagram, verdict, errors, syscall_logs })
    }

    /// Returns `--title`, or else the path with the choices that tell two runs apart: `a.txt seed 3 raft`.
    fn title_of(&self, run: &ChosenRun<'_>) -> String {
        if let Some(title) = &self.arguments.title {
            return title.clone();
        }
        let mut title = run.source.display().to_string();
        if let Some(seed) = run.seed {
            title += &format!(" seed {seed}");
        }
        if let Some(bug) = &self.arguments.plant {
            title += &format!(" {bug}");
        } else if let Some(protocol) = run.protocol {
            title += &format!(" {}", protocol.name);
        }
        title
    }

    /// Runs a script, and writes its trace. Warnings and errors go to `errors`, or else to standard error.
    fn record(
        &self,
        run: &ChosenRun<'_>,
        errors: Option<Memory>,
        watch: Option<&PictureWatch>,
        trace: &Path,
    ) -> Result<TracedRun, ToolError> {
        let Self { arguments, interruption, .. } = *self;
        let (source, _) = read_source(Some(run.source), None, Extent::UpToExit, &arguments.parameters.set)?;
        let script = parse_checked(&source, |statements| check(statements, run.protocol))?;
        // Nodes in memory are faster, and behave like processes. Only the user's programs need processes.
        let in_process = own_program(&script.statements).is_none();
        if !in_process && arguments.plant.is_some() {
            return Err(ToolError::usage("--plant works only with the built-in servers, but the script uses `run`"));
        }
        let nodes = trace.with_file_name("nodes");
        let prepare_logs = || syscalls::prepare_logs(arguments, &script.statements, self.directory, &nodes);
        let syscall_logs = arguments.syscalls.then(prepare_logs).transpose()?;
        let spawner = match syscall_logs.clone() {
            Some(logs) => Box::new(processes(nodes, &arguments.limits, interruption).logging_syscalls(logs)),
            None => self.spawner(in_process, nodes, RunLoops::default()),
        };
        let file = File::create(trace).map_err(SystemError::while_trying(|| format!("write {}", trace.display())))?;
        let lines = TraceLines::new(match watch {
            Some(watch) => Sink::new("a file", watch.trace(BufWriter::new(file), trace)),
            None => Sink::new("a file", BufWriter::new(file)),
        })?;
        let options = RunOptions {
            seed: run.seed,
            protocol: run.protocol,
            err: match (errors, watch) {
                (Some(errors), _) => Sink::new("memory", errors),
                (None, Some(watch)) => Sink::new("standard error", watch.errors(standard_error())),
                (None, None) => Sink::new("standard error", standard_error()),
            },
            ..RunOptions::silent(spawner, interruption)
        };
        let _limit = arguments.limits.limit(interruption)?;
        let hash = arguments.trace_hash.then(TraceHash::default);
        let mut observers: Vec<Box<dyn Observer>> = vec![Box::new(lines)];
        if let Some(hash) = &hash {
            observers.push(Box::new(hash.clone()));
        }
        let outcome = run_script(&script, options, observers);
        if let Some(hash) = hash {
            tell(format_args!("trace hash: {}", hash.text()));
        }
        let verdict = conclude(outcome.verdict, &outcome.gaps, arguments.warnings);
        Ok(TracedRun { trace: trace.to_owned(), verdict, gaps: outcome.gaps, syscall_logs })
    }

    /// Returns what starts the nodes of a run, with the planted bug if there is one.
    fn spawner(&self, in_process: bool, nodes: PathBuf, loops: RunLoops) -> Box<dyn Spawner> {
        let correct = spawner(in_process, || {
            processes(nodes, &self.arguments.limits, self.interruption)
                .with_time(TimeMode::Auto)
                .saving_stacks()
                .knowing_loops(loops)
        });
        match planted_bug(self.arguments) {
            Some(bug) if in_process => bug.nodes(correct),
            Some(_) | None => correct,
        }
    }

    /// Adds the state of the servers at each step, by replaying the trace.
    fn add_states(&self, diagram: &mut Diagram, trace: &Path) -> Result<(), ToolError> {
        let in_process = !diagram.has_own_program;
        let attempt = |assumed: Revision| {
            // Each attempt needs empty disks.
            let nodes = self.directory.join(format!("replayed-{}", assumed.name()));
            let mut spawner = self.spawner(in_process, nodes, recorded_loops(trace)?);
            Ok::<_, ToolError>(read_states(open_trace(trace)?, assumed, &mut *spawner, self.interruption))
        };
        let (states, stop) = under_matching_revision(attempt, |(_, stop)| stop.as_ref())?;
        diagram.states = states;
        // A program with a network has no states to show, even if it has sent no packet.
        if let Some(stop) = stop.filter(|stop| !matches!(stop, ReplayStop::Networked(_))) {
            let text = format!("server states are available for only part of the run: {stop}");
            tell(format_args!("warning: {text}"));
            diagram.missing.get_or_insert(text);
        }
        Ok(())
    }
}

fn too_high(height: impl std::fmt::Display) -> ToolError {
    let hint =
        "use --html FILE for the whole run, or select a part with --why, --around, --from, --to, --node or --type";
    ToolError::usage(format!(
        "the SVG diagram would be {height} pixels high, but the limit is {MAX_PICTURE_HEIGHT}; {hint}"
    ))
}

/// Adds the verdict of a failed run to its text, where the reader looks first: at the end on a terminal, and at the
/// beginning in a pager or a file.
fn with_verdict(body: String, is_log: bool, diagram: &Diagram, view: &View, paint: Paint) -> String {
    let is_terminal = io::stdout().is_terminal();
    let wrap = |text: &str| wrapped(text, view.width);
    if let Some(past) = &view.past {
        let DrawnOperation { client, text, answer, judgement, .. } = &diagram.operations[past.operation];
        let mark = if *judgement == Judgement::Wrong { judgement.mark() } else { "" };
        return format!("{}\n{body}", wrap(&visible(&format!("{mark}{client} {text}: {answer}"))));
    }
    let Some(finding) = diagram.findings.first() else {
        let verdict = diagram.undecided.as_ref().map(|_| wrap(&diagram.verdict()) + "\n").unwrap_or_default();
        return if is_terminal { body + &verdict } else { verdict + &body };
    };
    let operation = finding.operation(diagram).map(|index| &diagram.operations[index]);
    let why = operation.map(|one| ShellCommand::new("").option("--why", format!("{} {}", one.client, one.text)));
    let why = why.map(|why| format!("what led to it: {why}\n")).unwrap_or_default();
    let verdict = diagram.verdict();
    let at = finding.wrong_moment(diagram).at;
    // Such a verdict would only repeat a line of the log, as that of an assertion does.
    if is_log && why.is_empty() && body.contains(&verdict) {
        return body;
    }
    let verdict =
        wrap(&if verdict.contains(&format!(" at {at} s")) { verdict } else { format!("{verdict} (at {at})") });
    let verdict = format!("{}\n{why}", paint(Tone::Loss, &verdict));
    if is_terminal { body + &verdict } else { verdict + &body }
}

/// Returns one run; or two, if there are two scripts, seeds or protocols.
fn chosen_runs(arguments: &ShowArguments) -> Result<Vec<ChosenRun<'_>>, ToolError> {
    let ShowArguments { source, other, seed, protocol, .. } = arguments;
    let sources: Vec<_> = std::iter::once(source).chain(other).collect();
    let count = sources.len().max(seed.len()).max(protocol.len());
    if arguments.syscalls {
        syscalls::check_options(arguments, count, saved_trace(source).is_some())?;
    } else if arguments.logs && !arguments.message_type.is_empty() {
        return Err(ToolError::usage("--logs shows no messages, so --type can be used with it only for --syscalls"));
    }
    if count > 2 {
        return Err(ToolError::usage("at most two runs can be shown side by side"));
    }
    let for_one = [
        ("--svg", arguments.svg.is_some()),
        ("--logs", arguments.logs),
        ("--around", arguments.around.is_some()),
        ("--why", arguments.why.is_some()),
    ];
    if let Some((option, _)) = for_one.iter().find(|(_, is_given)| *is_given && count == 2) {
        return Err(ToolError::usage(format!("{option} cannot be used when comparing two runs")));
    }
    let planted = planted_bug(arguments).map(|bug| &bug.protocol);
    // An option that is given once is used for both runs.
    let run = |index: usize| ChosenRun {
        source: sources[index.min(sources.len() - 1)],
        seed: seed.get(index).or(seed.last()).copied(),
        protocol: protocol.get(index).or(protocol.last()).and_then(|name| Protocol::named(name)).or(planted),
    };
    Ok((0..count).map(run).collect())
}

/// Returns the trace of a recorded run, or `None` if the path is none.
fn saved_trace(path: &Path) -> Option<PathBuf> {
    if path.is_dir() {
        return Some(path.join(TRACE)).filter(|trace| trace.exists());
    }
    // The file may be one huge line, and a header names its format at the beginning.
    const HEADER_BYTES: u64 = 4_096;
    let mut first_line = String::new();
    // A file that cannot be read is taken for a script, and reading that reports the error.
    let _ = BufReader::new(File::open(path).ok()?.take(HEADER_BYTES)).read_line(&mut first_line);
    first_line.contains("\"splitbrain trace\"").then(|| path.to_owned())
}

fn planted_bug(arguments: &ShowArguments) -> Option<&'static PlantedBug> {
    arguments.plant.as_deref().and_then(PlantedBug::named)
}

/// Returns an error if a file would be replaced that is not a drawing of splitbrain.
fn refuse_foreign(file: &Path) -> Result<(), ToolError> {
    if ![PAGE_MARK, PICTURE_MARK].iter().any(|mark| may_be_replaced(file, mark)) {
        return Err(ToolError::usage(format!(
            "{} exists and is not a splitbrain report or diagram; choose another name",
            file.display()
        )));
    }
    Ok(())
}

fn write(file: &Path, text: &str) -> Result<(), ToolError> {
    fs::write(file, text).map_err(SystemError::while_trying(|| format!("write {}", file.display())))?;
    tell(format_args!("written: {}", file.display()));
    Ok(())
}

/// Returns the view of the options that do not depend on the run.
fn chosen_part(arguments: &ShowArguments) -> View {
    View {
        width: width().unwrap_or(WIDTH),
        nodes: arguments.node.iter().filter_map(|name| name.parse().ok()).collect(),
        types: if arguments.syscalls { Vec::new() } else { arguments.message_type.clone() },
        from: Time(0) + arguments.from.unwrap_or_default(),
        to: arguments.to.map_or(Time(u64::MAX), |to| Time(0) + to),
        past: None,
    }
}

fn view(arguments: &ShowArguments, diagrams: &[&Diagram]) -> Result<View, ToolError> {
    let [diagram, ..] = diagrams else { unreachable!("at least one run is shown") };
    let mut view = chosen_part(arguments);
    let end = diagrams.iter().map(|diagram| diagram.end).max().unwrap_or_default();
    if view.from > end {
        return Err(ToolError::usage(format!("--from is after the end of the run, which is at {end} s")));
    }
    let is_known = |node: &NodeName| diagrams.iter().any(|diagram| diagram.nodes.contains(node));
    for name in &arguments.node {
        let nodes = name.parse().map_or_else(|_| diagram.services.resolve(name), |node| vec![node]);
        if !nodes.iter().any(is_known) {
            let known: Vec<_> = diagram.nodes.iter().map(|node| diagram.services.label_of(*node)).collect();
            return Err(ToolError::usage(format!("--node: unknown node {name}; the nodes are {}", listed(&known))));
        }
        view.nodes.extend(nodes);
    }
    let mut types: Vec<_> = diagrams.iter().flat_map(|diagram| message_types(diagram)).collect();
    if diagrams.iter().any(|diagram| !diagram.disk_calls.is_empty()) {
        types.push(DISK_CALL_TYPE);
    }
    if let Some(unknown) = view.types.iter().find(|one| !types.contains(&one.as_str())) {
        types.sort_unstable();
        types.dedup();
        return Err(ToolError::usage(format!(
            "--type: the run has no message of type `{unknown}`; its types are {}",
            types.join(", ")
        )));
    }
    if let Some(text) = &arguments.around {
        let operation = &diagram.operations[find_operation(diagram, text, "--around")?];
        view.from = operation.begun.at;
        view.to = operation.ended.map_or(diagram.end, |ended| ended.at);
    }
    if let Some(text) = &arguments.why {
        view = view.with_past_of(diagram, find_operation(diagram, text, "--why")?);
    }
    Ok(view)
}

/// Returns the index of the operation that is written as `text`: `get c1 x`, or `get x`. For a request of a workload the
/// values are enough, as in the workload's report: `cas 0 1` finds `cas from=0 key=5 to=1`. Of several it is the first
/// whose answer is wrong, or else the last.
fn find_operation(diagram: &Diagram, text: &str, option: &str) -> Result<usize, ToolError> {
    let wanted = unquoted_words(text);
    let find = |matches: &dyn Fn(&[String]) -> bool| {
        let is_meant = |operation: &DrawnOperation| spellings(operation).iter().any(|words| matches(words));
        let is_wrong = |operation: &DrawnOperation| operation.judgement == Judgement::Wrong && is_meant(operation);
        diagram.operations.iter().position(is_wrong).or_else(|| diagram.operations.iter().rposition(is_meant))
    };
    if let Some(index) = find(&|words| words.starts_with(&wanted)) {
        return Ok(index);
    }
    if let Some(index) = find(&|words| has_values(words, &wanted)) {
        return Ok(index);
    }
    let problem = format!("{option}: no operation matches `{text}`");
    if diagram.operations.is_empty() {
        return Err(ToolError::usage(format!("{problem}; the run has no client operations")));
    }
    let mut message = format!("{problem}; the operations include:");
    for operation in diagram.operations.iter().take(10) {
        message += &format!("\n  {} {}", operation.client, operation.text);
    }
    Err(ToolError::usage(message))
}

fn unquoted_words(text: &str) -> Vec<String> {
    text.replace(['\'', '"'], "").split_whitespace().map(str::to_owned).collect()
}

/// Returns the ways to write an operation: `get x`, `get c1 x` and `c1 get x`.
fn spellings(operation: &DrawnOperation) -> [Vec<String>; 3] {
    let without_client = unquoted_words(&operation.text);
    let mut as_in_script = without_client.clone();
    as_in_script.insert(without_client.len().min(1), operation.client.to_string());
    let mut as_in_diagram = without_client.clone();
    as_in_diagram.insert(0, operation.client.to_string());
    [without_client, as_in_script, as_in_diagram]
}

/// Returns whether a request with `name=value` words has the wanted values as a subsequence.
fn has_values(words: &[String], wanted: &[String]) -> bool {
    let has_names = words.iter().any(|word| word.contains('='));
    let mut values = words.iter().map(|word| word.split_once('=').map_or(word.as_str(), |(_, value)| value));
    has_names && wanted.iter().all(|word| values.any(|value| value == word))
}

/// Colours a string. All colours are readable on a light and on a dark background.
fn painted(tone: Tone, text: &str) -> String {
    const TYPES: [AnsiColor; 4] = [AnsiColor::Cyan, AnsiColor::Magenta, AnsiColor::BrightBlue, AnsiColor::Green];
    let style = match tone {
        Tone::Faint => Style::new().dimmed(),
        Tone::Command => Style::new().bold(),
        Tone::Message(index) => TYPES[index % TYPES.len()].on_default(),
        Tone::Change => AnsiColor::Green.on_default().bold(),
        Tone::Loss => AnsiColor::Red.on_default(),
        Tone::Plain => Style::new(),
    };
    format!("{style}{text}{style:#}")
}
