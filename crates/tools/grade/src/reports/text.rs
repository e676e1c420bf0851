//! Writes plain text: the line of a submission on the terminal, and `report.txt` for its student.
//!
//! Control characters become visible escapes, so a reason cannot add a line or move the cursor.

use std::path::Path;

use splitbrain_core::base::ShellCommand;
use splitbrain_diagram::visible;
use textwrap::core::display_width;

use crate::marks::{RunGrade, SCRIPT_FILE, ScriptMarks, SubmissionMarks};
use crate::reports::words::{NO_GRADE, NO_GRADE_ADVICE, failed_runs, first_reason, seeds_passed, sign, total};

const EVIDENCE_ADVICE: &str = "\
Each evidence directory contains:
  run.html     an HTML report of the run; open it in a browser
  output.txt   what the script printed
  NODE.log     the log of each node that wrote one
  script.txt   the script, including the command that starts your program
To repeat a run, copy all of these results into your program's directory and run the `repeat:` command there.";

const BUILD_ADVICE: &str = "Seeds that list no evidence directory were not run. If the build failed, its output is \
    in build.log.";

/// Returns the line of a submission for the terminal, without a line break. The name is padded to `name_width` columns,
/// and two spaces follow.
#[must_use]
pub fn summary_line(marks: &SubmissionMarks, name_width: usize) -> String {
    let name = visible(&marks.name);
    let padding = " ".repeat(name_width.saturating_sub(display_width(&name)));
    // The widths follow from the possible points alone, so that lines printed one by one form columns.
    let possible = marks.possible().to_string();
    let earned_width = possible.find('.').unwrap_or(possible.len()) + ".00".len();
    let points_width = earned_width + " of ".len() + possible.len();
    let points =
        marks.earned().map_or_else(|| NO_GRADE.to_owned(), |earned| format!("{earned:<earned_width$} of {possible}"));
    match first_reason(marks) {
        Some(reason) => format!("{name}{padding}  {points:<points_width$}   {}", visible(&reason)),
        None => format!("{name}{padding}  {points}"),
    }
}

/// Returns `report.txt`.
pub(super) fn report(marks: &SubmissionMarks) -> String {
    let mut paragraphs = vec![format!("{}: {}", visible(&marks.name), total(marks))];
    paragraphs.extend(marks.earned().is_none().then(|| NO_GRADE_ADVICE.to_owned()));
    paragraphs.push(marks.scripts.iter().flat_map(script_lines).collect::<Vec<_>>().join("\n"));
    let runs = marks.scripts.iter().flat_map(|script| &script.runs).map(|(_, grade)| grade);
    if runs.clone().any(|grade| matches!(grade, RunGrade::Failed { evidence: Some(_), .. })) {
        paragraphs.push(EVIDENCE_ADVICE.to_owned());
    }
    if runs.clone().any(|grade| matches!(grade, RunGrade::Failed { evidence: None, .. })) {
        paragraphs.push(BUILD_ADVICE.to_owned());
    }
    paragraphs.join("\n\n") + "\n"
}

fn script_lines(script: &ScriptMarks) -> Vec<String> {
    let points =
        script.earned().map_or_else(|| NO_GRADE.to_owned(), |earned| format!("{earned} of {} points", script.points));
    let mut lines = vec![format!("{} {}: {points}, {}", sign(script), script.name, seeds_passed(script))];
    lines.extend(script.basis_line().map(|basis| format!("    {basis}")));
    lines.extend(script.warnings().map(|warning| format!("    {warning}")));
    for failure in failed_runs(script) {
        lines.push(format!("    {}: {}", failure.label(), failure.reason));
        lines.extend(failure.other_lines().map(|line| format!("      {line}")));
        if let Some(evidence) = failure.evidence {
            lines.push(format!("      evidence: {}", evidence.display()));
            lines.push(format!("      repeat:   {}", repeat_command(script, evidence, failure.seeds[0])));
        }
    }
    lines.iter().map(|line| visible(line)).collect()
}

fn repeat_command(script: &ScriptMarks, evidence: &Path, seed: u64) -> String {
    ShellCommand::new("master")
        .script(evidence.join(SCRIPT_FILE))
        .option("--seed", seed.to_string())
        .optional("--time", script.uses_shims.then_some("shims"))
        .to_string()
}
