//! `master grade`: gives points to the submissions of a course.

use std::path::{Path, PathBuf};

use splitbrain_console::erase_progress;
use splitbrain_container::{Orphans, ResourceLimits};
use splitbrain_core::base::{SystemError, ToolError, Verdict, counted};
use splitbrain_grade::{BoxRules, Course, GradingEvent, SandboxKind, read_scripts, summary_line};
use splitbrain_os::workers;
use splitbrain_process::listen_for_signals;

use splitbrain_golden::SystemFile;

use crate::arguments::{GradeArguments, GradingTime, SandboxChoice, system_option};
use crate::shared::input::note_default_system;
use crate::shared::output::{print_for_reader, prose, tell};
use crate::shared::search_progress::ProgressLine;
use crate::shared::verdicts::final_verdict;

/// The most seeds of one script.
const MAX_SEEDS: u64 = 1_000;

/// Grades submissions, and prints a line for each. Points that are lost are no failure of this command.
pub fn grade(arguments: &GradeArguments) -> Result<Verdict, ToolError> {
    let course = course(arguments)?;
    let _orphans = Orphans::adopt()?;
    let interruption = listen_for_signals()?;
    let name_of = |directory: &PathBuf| directory.file_name().map_or(0, |name| name.to_string_lossy().chars().count());
    let name_width = course.submissions.iter().map(name_of).max().unwrap_or_default();
    let all = (course.submissions.len() * course.scripts.len() * course.seeds.len()) as u64;
    let progress = ProgressLine::begin();
    let mut done = 0;
    let mut resumed = 0;
    let mut printed = Ok(());
    let book = splitbrain_grade::grade(&course, &interruption, &mut |event| match event {
        GradingEvent::Run { is_resumed } => {
            done += 1;
            if is_resumed {
                resumed += 1;
            }
            progress.update(|elapsed| {
                let mut parts = vec![format!("{done} of {}", counted(all, "run"))];
                // Resumed runs take no time, so they do not count for the estimate.
                let executed = done - resumed;
                if let Some(seconds) = (elapsed.as_secs() * (all - done)).checked_div(executed) {
                    parts.push(time_left(seconds));
                }
                parts
            });
        }
        GradingEvent::Submission(marks) if printed.is_ok() => {
            erase_progress();
            printed = print_for_reader(prose(&summary_line(marks, name_width)) + "\n");
        }
        GradingEvent::Submission(_) => {}
        GradingEvent::LeftOut(names) => {
            erase_progress();
            tell(format_args!(
                "warning: the course reports now omit {} graded earlier, such as {}; list all submissions to include \
                 them (unchanged ones are not graded again)",
                counted(names.len() as u64, "submission"),
                names[0]
            ));
        }
    })?;
    drop(progress);
    let Some(book) = book else {
        tell(format_args!("interrupted after {done} of {}; use --resume to continue", counted(all, "run")));
        return Ok(Verdict::Interrupted);
    };
    tell(book.basis_line());
    tell(format_args!("written: {}", arguments.out.join("index.html").display()));
    for line in book.gap_lines() {
        tell(line);
    }
    let ungraded = book.submissions.iter().filter(|marks| marks.earned().is_none()).count() as u64;
    if ungraded > 0 {
        tell(format_args!("error: could not grade {}; use --resume to retry", counted(ungraded, "submission")));
    }
    printed?;
    let stop = (ungraded > 0).then_some(Verdict::Environment);
    // An undecided run earns no points, and lost points do not fail this command by default.
    let gaps = book.gaps().filter(|_| arguments.warnings.deny_warnings);
    Ok(final_verdict(gaps, stop, arguments.warnings.policy()))
}

fn time_left(seconds: u64) -> String {
    if seconds < 90 {
        format!("about {} s left", seconds.max(1))
    } else {
        format!("about {} min left", seconds.div_ceil(60))
    }
}

fn course(arguments: &GradeArguments) -> Result<Course, ToolError> {
    let GradeArguments { scripts, snapshots, program, .. } = arguments;
    let (first, last) = arguments.seeds;
    if last - first >= MAX_SEEDS {
        return Err(ToolError::usage(format!("--seeds: too many seeds; the maximum is {MAX_SEEDS}")));
    }
    let shared = arguments.share.iter().map(|directory| existing("--share", directory)).collect::<Result<_, _>>()?;
    let goldens = snapshots.as_deref().map(|directory| existing("--snapshots", directory)).transpose()?;
    let hidden = goldens.iter().cloned().chain([existing("--scripts", scripts)?]).collect();
    let system = SystemFile::chosen_by(system_option(arguments.system.as_deref(), program.is_some()).as_deref())?;
    if system.as_ref().is_some_and(|system| system.is_default) {
        note_default_system();
    }
    let limits = ResourceLimits {
        processor_seconds: arguments.cpu_limit,
        memory_bytes: arguments.memory_limit << 20,
        processes: arguments.process_limit,
        output_bytes: arguments.output_limit << 20,
        disk_bytes: arguments.disk_limit << 20,
        wall_seconds: None,
    };
    let skip = |path: &Path, need: &str| tell(format_args!("skipped {}: {need}", path.display()));
    Ok(Course {
        submissions: arguments.submissions.clone(),
        scripts: read_scripts(scripts, goldens.as_deref(), program.as_deref(), system.as_ref(), skip)?,
        seeds: (first..=last).collect(),
        build: arguments.build.clone(),
        uses_shims: arguments.time == GradingTime::Shims,
        rules: BoxRules { kind: sandbox_kind(arguments.sandbox)?, limits, shared, hidden },
        results: arguments.out.clone(),
        resume: arguments.resume,
        jobs: workers::count(arguments.jobs),
    })
}

fn sandbox_kind(choice: SandboxChoice) -> Result<SandboxKind, SystemError> {
    match choice {
        SandboxChoice::On => SandboxKind::protecting_files(),
        SandboxChoice::Weak => SandboxKind::of_host(),
        SandboxChoice::Off => Ok(SandboxKind::Off),
    }
}

/// Returns the path of an option's directory without links.
fn existing(option: &str, directory: &Path) -> Result<PathBuf, ToolError> {
    let found = directory.canonicalize().ok().filter(|directory| directory.is_dir() && directory.parent().is_some());
    found.ok_or_else(|| {
        ToolError::usage(format!(
            "{option}: expected an existing directory other than /, found {}",
            directory.display()
        ))
    })
}
