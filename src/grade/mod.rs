//! `master grade`: runs scripts on the programs of many students, and gives points.

mod marks;
mod reports;

pub use marks::{Gradebook, Points, RunGrade, ScriptMarks, SubmissionMarks};
pub use reports::{course_files, submission_files, summary_line};
