//! `master show`: draws a run on the terminal, as a page or as a picture.

mod picture_watch;
mod runs;
mod states;
mod syscalls;
mod text;
mod view;

use std::fs;
use std::io::{self, BufWriter, IsTerminal as _};
use std::path::Path;

use splitbrain_console::colour::has_colours;
use splitbrain_container::Orphans;
use splitbrain_core::base::{SystemError, ToolError, Verdict};
use splitbrain_diagram::{
    Diagram, DiagramLength, LogMargin, PAGE_MARK, PICTURE_MARK, View, columns, comparison_page, log_as_text, log_rows,
    page, picture, side_by_side,
};
use splitbrain_os::whole_file::may_be_replaced;
use splitbrain_process::SyscallLogs;
use splitbrain_record::stack_files;

use crate::arguments::ShowArguments;
use crate::shared::output::{print_for_reader, tell};
use crate::shared::scratch::scratch_directory;
use crate::shared::waiting::listen;
use crate::subcommands::show::picture_watch::too_high;
use crate::subcommands::show::runs::{DrawnRun, Viewer, chosen_runs};
use crate::subcommands::show::syscalls::merging::SyscallMerger;
use crate::subcommands::show::text::{Paint, painted, with_verdict};
use crate::subcommands::show::view::view;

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
            // Only the page shows states, and finding them may take a replay of the whole trace.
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
