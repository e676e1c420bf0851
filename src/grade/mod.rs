//! `master grade`: runs scripts on the programs of many students, and gives points.

mod marks;

pub use marks::{Gradebook, Points, RunGrade, ScriptMarks, SubmissionMarks};
