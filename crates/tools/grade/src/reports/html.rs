//! Writes `index.html` for the teacher: a table of submissions and scripts, and below it the reasons.
//!
//! The page has no script. A sign stands beside each colour. Links are relative, so the directory of results can be
//! moved.

use std::path::Path;

use splitbrain_core::base::counted;
use splitbrain_diagram::{document, escaped};

use crate::marks::{Gradebook, PAGE_FILE, Points, ScriptMarks, SubmissionMarks};
use crate::reports::words::{FailedRuns, NO_GRADE, REPORT, columns, failed_runs, has_passed, sign, total};

const STYLE: &str = include_str!("index.css");
const LEGEND: &str = "✓ all seeds passed · ✗ a seed failed · ? a system error prevented grading. \
                      Click a name to see the reasons, or ✗ to open the first failed run.";

/// Returns `index.html`.
pub(super) fn index(book: &Gradebook) -> String {
    let sections: String = book.submissions.iter().enumerate().map(|(place, marks)| section(place, marks)).collect();
    let (overview, table) = (overview(book), table(book));
    let gaps: String =
        book.gap_lines().iter().map(|line| format!("<p class=\"text ungraded\">{}</p>\n", escaped(line))).collect();
    let notes = format!("<p class=\"faint\">{}</p>\n{gaps}", escaped(&book.basis_line()));
    let body = format!(
        "<main>\n<h1>Grades</h1>\n<p>{overview}</p>\n{notes}<p class=\"faint\">{LEGEND}</p>\n{table}{sections}</main>\n"
    );
    document("Grades", STYLE, &body)
}

fn overview(book: &Gradebook) -> String {
    let earned: Vec<_> = book.submissions.iter().filter_map(|marks| Some(marks.earned()?.0)).collect();
    let mut parts = vec![counted(book.submissions.len() as u64, "submission")];
    if let Some(mean) = earned.iter().sum::<u64>().checked_div(earned.len() as u64) {
        parts.push(format!("a mean of {} of {} points", Points(mean), book.submissions[0].possible()));
    }
    let ungraded = book.submissions.len() - earned.len();
    if ungraded > 0 {
        parts.push(format!("<strong class=\"ungraded\">{ungraded} without a grade</strong>"));
    }
    parts.join(", ")
}

fn table(book: &Gradebook) -> String {
    let Some(first) = book.submissions.first() else { return String::new() };
    let (mut names, mut worth, mut passed) = (String::new(), String::new(), String::new());
    for (column, script) in columns(book).iter().enumerate() {
        let passes = |marks: &&SubmissionMarks| marks.scripts.get(column).is_some_and(has_passed);
        names += &format!("<th scope=\"col\"><span class=\"text\">{}</span></th>", escaped(&script.name));
        worth += &format!("<td>{}</td>", script.points);
        passed += &format!("<td>{}</td>", book.submissions.iter().filter(passes).count());
    }
    let rows: String = book.submissions.iter().enumerate().map(|(place, marks)| row(place, marks)).collect();
    format!(
        "<table>\n<thead>\n<tr><th scope=\"col\">name</th><th scope=\"col\"><span>points</span></th>{names}</tr>\n\
         </thead>\n<tbody class=\"figures\">\n<tr><th scope=\"row\">possible</th><td>{}</td>{worth}</tr>\n\
         <tr><th scope=\"row\">passed by</th><td></td>{passed}</tr>\n</tbody>\n<tbody>\n{rows}</tbody>\n</table>\n",
        first.possible()
    )
}

fn row(place: usize, marks: &SubmissionMarks) -> String {
    let name = escaped(&marks.name);
    // A submission that passed everything has no section.
    let target = if marks.scripts.iter().all(has_passed) { report_address(marks) } else { format!("#s{place}") };
    let points = match marks.earned() {
        Some(earned) => format!("<td class=\"total\">{earned}</td>"),
        None => format!("<td class=\"total ungraded\">{NO_GRADE}</td>"),
    };
    let cells: String = marks.scripts.iter().map(|script| cell(marks, script)).collect();
    format!("<tr><th scope=\"row\"><a class=\"text\" href=\"{target}\">{name}</a></th>{points}{cells}</tr>\n")
}

fn cell(marks: &SubmissionMarks, script: &ScriptMarks) -> String {
    let Some(earned) = script.earned() else { return format!("<td class=\"ungraded\">{}</td>", sign(script)) };
    let content = format!("{} <span>{earned}</span>", sign(script));
    let class = if has_passed(script) { "good" } else { "loss" };
    let content = linked(&content, marks, failed_runs(script).iter().find_map(|runs| runs.evidence));
    format!("<td class=\"{class}\">{content}</td>")
}

fn section(place: usize, marks: &SubmissionMarks) -> String {
    let failures = marks.scripts.iter().map(|script| (script.name.as_str(), failed_runs(script)));
    let mut failures: Vec<_> = failures.filter(|(_, runs)| !runs.is_empty()).collect();
    let Some((_, first)) = failures.first() else { return String::new() };
    // A failed build would repeat its reason for each script.
    if failures.len() > 1 && failures.len() == marks.scripts.len() && failures.iter().all(|(_, runs)| runs == first) {
        failures.truncate(1);
        failures[0].0 = "all scripts";
    }
    let list: String = failures.iter().map(|(script, runs)| reasons(marks, script, runs)).collect();
    format!(
        "<section id=\"s{place}\">\n<h2><a class=\"text\" href=\"{}\">{}</a>: {}</h2>\n<dl>\n{list}</dl>\n</section>\n",
        report_address(marks),
        escaped(&marks.name),
        total(marks)
    )
}

fn reasons(marks: &SubmissionMarks, script: &str, failures: &[FailedRuns<'_>]) -> String {
    let reason = |runs: &FailedRuns<'_>| {
        let label = linked(&runs.label(), marks, runs.evidence);
        let others: String = runs.other_lines().map(|line| format!("<br>{}", escaped(&line))).collect();
        format!("<dd>{label}: <span class=\"text\">{}{others}</span></dd>\n", escaped(&runs.reason))
    };
    format!("<dt class=\"text\">{}</dt>\n{}", escaped(script), failures.iter().map(reason).collect::<String>())
}

/// Makes HTML a link to the page of a run, if the run has evidence.
fn linked(content: &str, marks: &SubmissionMarks, evidence: Option<&Path>) -> String {
    let Some(evidence) = evidence else { return content.to_owned() };
    format!("<a href=\"{}\">{content}</a>", address(&Path::new(&marks.name).join(evidence).join(PAGE_FILE)))
}

fn report_address(marks: &SubmissionMarks) -> String {
    address(&Path::new(&marks.name).join(REPORT))
}

/// Percent-encodes a relative path (RFC 3986). Colons are encoded too, so no name can be taken for a scheme.
fn address(path: &Path) -> String {
    let encoded = |&byte: &u8| match byte {
        b'-' | b'.' | b'_' | b'~' | b'/' => char::from(byte).to_string(),
        _ if byte.is_ascii_alphanumeric() => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    path.as_os_str().as_encoded_bytes().iter().map(encoded).collect()
}
