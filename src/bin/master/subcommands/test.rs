//! `master test`: compares the transcripts of scripts with their golden files.

mod project;

use std::io;
use std::path::{Path, PathBuf};

use anstream::{AutoStream, StripStream};
use clap::ColorChoice;
use splitbrain_console::terminal_width;
use splitbrain_container::Orphans;
use splitbrain_core::base::{ToolError, Verdict};
use splitbrain_core::finding::VerdictPolicy;
use splitbrain_core::trace::Sink;
use splitbrain_golden::{
    HtmlReporter, HumanReporter, JsonReporter, JunitReporter, MarkdownReporter, Mode, Reporter, Reporters, Review,
    SNAPSHOTS, ScriptSelection, Suite, SystemFile, WorkflowEscaper, WorkflowReporter,
};
use splitbrain_os::platform::platform;
use splitbrain_os::whole_file::make_folder_of;
use splitbrain_os::workers;
use splitbrain_process::listen_for_signals;
use splitbrain_protocols::Protocol;

use crate::arguments::{Format, TestArguments, WallLimits, system_option, time_value};
use crate::shared::golden_mode::mode;
use crate::shared::output::{print, tell};
use crate::shared::repeat::limit_options;

/// The environment variable in which GitHub Actions names the file for the page of the job.
const STEP_SUMMARY: &str = "GITHUB_STEP_SUMMARY";
const STANDARD_OUTPUT: &str = "standard output";

/// Compares scripts with their golden files, or writes the golden files.
pub fn test(mut arguments: TestArguments) -> Result<Verdict, ToolError> {
    project::enter_project(&mut arguments)?;
    let arguments = &arguments;
    let mode = mode(arguments.accept)?;
    let system = system_option(arguments.system.as_deref(), arguments.protocol.is_some());
    let suite = suite(arguments, mode, SystemFile::chosen_by(system.as_deref())?);
    if arguments.list {
        return list(&suite.selection, arguments.format);
    }
    let out = standard_output(arguments.color, arguments.format);
    let width = terminal_width(&io::stdout()).unwrap_or(usize::MAX);
    let review = if arguments.review { Some(Review::new(out.clone(), width)?) } else { None };
    let mut reports = reports(arguments, out, width)?;
    // These come first, so that a signal leaves neither a process nor a temporary directory behind.
    let _orphans = Orphans::adopt()?;
    let interruption = listen_for_signals()?;
    splitbrain_golden::test(&suite, &interruption, &mut reports, review)
}

fn list(selection: &ScriptSelection, format: Format) -> Result<Verdict, ToolError> {
    let mut text = String::new();
    for case in splitbrain_golden::list(selection)? {
        text += &match format {
            Format::Human | Format::Github => case.to_string(),
            Format::Json => serde_json::to_string(&case).expect("strings become JSON"),
        };
        text.push('\n');
    }
    print(text)
}

fn suite(arguments: &TestArguments, mode: Mode, system: Option<SystemFile>) -> Suite {
    let mut search_options = Vec::new();
    if arguments.warnings.deny_warnings {
        search_options.push("--deny-warnings".to_owned());
    }
    if let Some(time) = time_value(arguments.time) {
        search_options.extend(["--time".to_owned(), time.to_owned()]);
    }
    let mut run_options = Vec::from_iter(arguments.strict.then(|| "--strict".to_owned()));
    run_options.extend(search_options.iter().cloned().chain(limit_options(&arguments.limits)));
    // --wall-limit is for one run, and would end a whole search.
    search_options.extend(limit_options(&WallLimits { run: None, ..arguments.limits }));
    Suite {
        selection: ScriptSelection {
            scripts: arguments.scripts.clone(),
            snapshots: arguments.snapshots.clone().unwrap_or_else(|| SNAPSHOTS.into()),
            is_snapshots_named: arguments.snapshots.is_some(),
            paths: arguments.paths.clone(),
            filters: arguments.filter.clone(),
            protocol: arguments.protocol.as_deref().and_then(Protocol::named),
            assignments: arguments.set.clone(),
            system,
            shard: arguments.shard,
        },
        program: platform().own_program(),
        jobs: workers::count(arguments.jobs),
        repeat: arguments.repeat,
        seeds: arguments.seeds.map(|(first, last)| first..=last),
        fails_fast: arguments.fail_fast,
        is_verbose: arguments.is_verbose(),
        mode,
        is_reviewed: arguments.review,
        policy: VerdictPolicy { is_strict: arguments.strict, ..arguments.warnings.policy() },
        new_goldens: arguments.golden,
        step_limit_seconds: arguments.limits.step,
        run_options,
        search_options,
        search_factor: arguments.longer,
        required: arguments.require.clone(),
    }
}

fn standard_output(color: ColorChoice, format: Format) -> Sink {
    let choice = match color {
        ColorChoice::Auto => AutoStream::choice(&io::stdout()),
        ColorChoice::Always => anstream::ColorChoice::AlwaysAnsi,
        ColorChoice::Never => anstream::ColorChoice::Never,
    };
    // Escaping comes last, because the removal of colours may form a workflow command.
    let stream: Box<dyn io::Write> = match format {
        Format::Human | Format::Json => Box::new(io::stdout()),
        Format::Github => Box::new(WorkflowEscaper::new(io::stdout())),
    };
    Sink::new(STANDARD_OUTPUT, AutoStream::new(stream, choice))
}

fn reports(arguments: &TestArguments, out: Sink, width: usize) -> Result<Reporters, ToolError> {
    let human = Box::new(HumanReporter::new(out.clone(), width).verbose(arguments.is_verbose()));
    let mut reports: Vec<Box<dyn Reporter>> = match arguments.format {
        Format::Human => vec![human],
        Format::Json => vec![Box::new(JsonReporter { out })],
        Format::Github => {
            // `out` would escape the annotations.
            let unescaped = Sink::new(STANDARD_OUTPUT, StripStream::new(io::stdout()));
            vec![human, Box::new(WorkflowReporter::new(unescaped))]
        }
    };
    if let Some(path) = &arguments.junit {
        reports.push(Box::new(JunitReporter::new(path.clone(), arguments.suite.as_deref())?));
    }
    if let Some(directory) = &arguments.html {
        reports.push(Box::new(HtmlReporter::new(directory.clone(), arguments.shard)?));
    }
    if let Some(path) = &arguments.summary {
        make_folder_of(path)?;
        reports.push(Box::new(MarkdownReporter::new(path.clone(), arguments.shard)?));
    }
    match step_summary(arguments).map(|path| MarkdownReporter::new(path, arguments.shard)) {
        Some(Ok(report)) => reports.push(Box::new(report)),
        // A container may inherit the variable without the file, which is no reason to run no test.
        Some(Err(error)) => tell(format_args!("warning: {STEP_SUMMARY}: {error}")),
        None => {}
    }
    Ok(Reporters::new(reports))
}

/// Returns the file for the page of a GitHub job, unless `--summary` names that file too.
fn step_summary(arguments: &TestArguments) -> Option<PathBuf> {
    if !matches!(arguments.format, Format::Github) {
        return None;
    }
    let path = PathBuf::from(std::env::var_os(STEP_SUMMARY).filter(|path| !path.is_empty())?);
    let resolved = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let is_named = arguments.summary.as_deref().is_some_and(|named| resolved(named) == resolved(&path));
    if is_named { None } else { Some(path) }
}
