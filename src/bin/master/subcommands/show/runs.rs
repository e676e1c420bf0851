//! Gets the diagram of a run: from a saved trace, or by running a script.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, BufWriter, IsTerminal as _, Read as _};
use std::path::{Path, PathBuf};

use splitbrain_commands::{RunOptions, check, own_program, parse_checked, run_script};
use splitbrain_console::colour::standard_error;
use splitbrain_core::base::{NodeName, SystemError, ToolError, Verdict};
use splitbrain_core::finding::Finding;
use splitbrain_core::trace::{Memory, Observer, Sink, TraceError, TraceHash, TraceLines};
use splitbrain_diagram::{Diagram, MAX_PICTURE_HEIGHT, read_diagram};
use splitbrain_explore::planted::PlantedBug;
use splitbrain_orchestrator::{Interruption, RunLoops, Spawner};
use splitbrain_process::{SyscallLogs, TimeMode};
use splitbrain_protocols::Protocol;
use splitbrain_record::{TRACE, recorded_title};

use crate::arguments::ShowArguments;
use crate::shared::input::{Extent, open_trace, read_source};
use crate::shared::output::tell;
use crate::shared::spawning::{processes, spawner};
use crate::shared::verdicts::final_verdict;
use crate::subcommands::show::picture_watch::{PictureWatch, too_high};
use crate::subcommands::show::syscalls;
use crate::subcommands::show::view::chosen_part;

/// A run that the user has chosen.
pub(super) struct ChosenRun<'a> {
    source: &'a Path,
    seed: Option<u64>,
    protocol: Option<&'static Protocol>,
}

/// A run whose trace is in a file.
struct TracedRun {
    trace: PathBuf,
    verdict: Verdict,
    gaps: Vec<Finding>,
    syscall_logs: Option<SyscallLogs>,
}

/// A run whose trace was read.
pub(super) struct DrawnRun {
    pub(super) name: String,
    pub(super) trace: PathBuf,
    pub(super) diagram: Diagram,
    pub(super) verdict: Verdict,
    /// What the run would have written to standard error, if that was kept back from a pager's screen.
    pub(super) errors: String,
    pub(super) syscall_logs: Option<SyscallLogs>,
}

/// What the runs of one command line share.
pub(super) struct Viewer<'a> {
    pub(super) arguments: &'a ShowArguments,
    /// The temporary directory for traces, and for the files of nodes.
    pub(super) directory: &'a Path,
    pub(super) interruption: &'a Interruption,
}

impl Viewer<'_> {
    /// Reads a recorded run, or runs a script. `directory` is for the files of that run.
    pub(super) fn draw(&self, run: &ChosenRun<'_>, directory: &Path) -> Result<DrawnRun, ToolError> {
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
            Some(_) if arguments.parameters.system.is_some() => {
                return Err(ToolError::usage("--system needs a script; a saved run is only shown"));
            }
            Some(_) if !arguments.parameters.set.is_empty() => {
                return Err(ToolError::usage("--set needs a script; a saved run is only shown"));
            }
            Some(_) if arguments.time != TimeMode::Auto => {
                return Err(ToolError::usage("--time needs a script; a saved run is only shown"));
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

    /// Returns `--title`, or else the script or the directory, with the choices that tell two runs apart:
    /// `a.txt seed 3 raft`.
    fn title_of(&self, run: &ChosenRun<'_>) -> String {
        if let Some(title) = &self.arguments.title {
            return title.clone();
        }
        // Two saved runs may be of one script, and then only their directories tell them apart.
        let script = if self.arguments.other.is_none() { recorded_title(run.source) } else { None };
        let mut title = script.unwrap_or_else(|| run.source.display().to_string());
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
        let parameters = arguments.parameters.for_built_in(run.protocol.is_some() || arguments.plant.is_some());
        let (source, _) = read_source(Some(run.source), None, Extent::UpToExit, &parameters)?;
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
            Some(logs) => Box::new(
                processes(nodes, &arguments.limits, interruption).with_time(arguments.time).logging_syscalls(logs),
            ),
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
        let verdict = final_verdict(outcome.findings(), outcome.stop, arguments.warnings.policy());
        Ok(TracedRun { trace: trace.to_owned(), verdict, gaps: outcome.gaps, syscall_logs })
    }

    /// Returns what starts the nodes of a run, with the planted bug if there is one.
    pub(super) fn spawner(&self, in_process: bool, nodes: PathBuf, loops: RunLoops) -> Box<dyn Spawner> {
        let correct = spawner(in_process, || {
            processes(nodes, &self.arguments.limits, self.interruption)
                .with_time(self.arguments.time)
                .saving_stacks()
                .knowing_loops(loops)
        });
        match planted_bug(self.arguments) {
            Some(bug) if in_process => bug.nodes(correct),
            Some(_) | None => correct,
        }
    }
}

/// Returns one run; or two, if there are two scripts, seeds or protocols.
pub(super) fn chosen_runs(arguments: &ShowArguments) -> Result<Vec<ChosenRun<'_>>, ToolError> {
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
