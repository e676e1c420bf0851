//! Turns marks into text: a line for the terminal, files for the teacher, and files for each student.
//!
//! 1. Equal marks give equal bytes.
//! 2. Names and reasons come from students. In every format they stay text: never markup, a formula or a command.
//! 3. A submission without a grade has no number of points in any format, not even 0.
//!
//! Deliberately missing: I/O. The caller writes the files, and the evidence that they refer to.

mod csv;
mod html;
mod json;
mod text;
mod words;

#[cfg(test)]
mod tests;

use crate::marks::{Gradebook, SubmissionMarks};

pub use text::summary_line;

/// Returns the name and the content of each file for the teacher. The files belong in the directory of results.
#[must_use]
pub fn course_files(book: &Gradebook) -> Vec<(&'static str, String)> {
    vec![("grades.csv", csv::grades(book)), ("grades.json", json::grades(book)), ("index.html", html::index(book))]
}

/// Returns the name and the content of each file for one student. The files belong in the directory that has the name
/// of the submission, and name no other submission.
#[must_use]
pub fn submission_files(marks: &SubmissionMarks) -> Vec<(&'static str, String)> {
    vec![
        (words::REPORT, text::report(marks)),
        ("results.json", json::gradescope(marks)),
        ("classroom.json", json::classroom(marks)),
    ]
}
