//! Writes `grades.csv` as RFC 4180 defines it, with one row for each submission.
//!
//! No cell has a line break, and none begins like a formula. `grades.json` has the names and reasons unchanged.

use splitbrain_diagram::visible;

use crate::marks::{Gradebook, Points, SubmissionMarks};
use crate::reports::words::{columns, first_reason};

/// The characters with which a formula of a spreadsheet can begin.
const FORMULA_SIGNS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

/// Returns `grades.csv`.
pub(super) fn grades(book: &Gradebook) -> String {
    let mut header = ["name", "points", "possible"].map(cell).to_vec();
    header.extend(columns(book).iter().map(|script| cell(&script.name)));
    header.push(cell("reason"));
    std::iter::once(header).chain(book.submissions.iter().map(row)).map(|cells| cells.join(",") + "\r\n").collect()
}

fn row(marks: &SubmissionMarks) -> Vec<String> {
    let number = |points: Option<Points>| points.map(|points| points.to_string()).unwrap_or_default();
    let mut cells = vec![cell(&marks.name), number(marks.earned()), marks.possible().to_string()];
    cells.extend(marks.scripts.iter().map(|script| number(script.earned())));
    cells.push(cell(&first_reason(marks).unwrap_or_default()));
    cells
}

fn cell(text: &str) -> String {
    // Where the decimal sign is a comma, spreadsheets split a line at semicolons: a cell can begin after each of them.
    let text = visible(text).split(';').map(without_formula).collect::<Vec<_>>().join(";");
    if text.contains([',', ';', '"']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
}

/// Puts an apostrophe before a string that a spreadsheet would evaluate.
fn without_formula(text: &str) -> String {
    let is_formula = text.trim_start_matches([' ', '"']).starts_with(FORMULA_SIGNS);
    if is_formula { format!("'{text}") } else { text.to_owned() }
}
