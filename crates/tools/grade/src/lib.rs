//! `master grade`: runs scripts on the programs of many students, and gives points.
//!
//! `assignment.rs` reads the scripts. `course.rs` starts a process for each build and each run (`job.rs`), in which every
//! node gets a sandbox (`boxes.rs`) with a copy of the submission (`files.rs`). `reason.rs` says why a run has failed.
//! `marks.rs` adds up the points, `reports.rs` writes them down, and `results.rs` keeps the directory of results.
//!
//! A submission changes no mark but its own, and no mark depends on the load of the machine. If the machine fails, the
//! submission has no grade: it does not get 0 points.
//!
//! Deliberately missing: archives, late penalties and the search for plagiarism.

#![cfg(target_os = "linux")]

mod assignment;
mod boxes;
mod course;
mod files;
mod job;
mod marks;
mod other_user;
mod reason;
mod reports;
mod results;

pub use assignment::{GradedScript, read_scripts};
pub use boxes::{BoxRules, SandboxKind};
pub use course::{Course, GradingEvent, grade};
pub use job::do_job;
pub use marks::{Gradebook, Points, RunGrade, ScriptMarks, SubmissionMarks};
pub use reports::summary_line;
