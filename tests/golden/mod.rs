//! Tests of `master test` and `--snapshots`, on scripts and golden files in temporary directories.

mod accepting;
mod divergence;
mod evidence;
mod github_job;
mod html_reports;
mod init;
mod kinds;
mod marks;
mod matrix;
mod misses;
mod outcomes;
mod protocols;
mod reports;
mod resident_processes;
mod review;
mod selection;
mod skipping;
mod snapshot_files;
mod termination;
mod workflow;

use crate::support::project::Project;

/// A script that passes, and prints `a:1`.
const SMALL: &str = "joinServer 0\njoinClient 1 0\nput 1 a 1\nprintStore 0\n";
const SMALL_TRANSCRIPT: &str = "\
0.000000 joinServer 0
0.000000 joinClient 1 0
0.000000 put 1 a 1
         | success
         = s0 a:1
0.002000 printStore 0
         | a:1
0.002000 end: 2 messages, 0 lost, 0 in flight
";

/// Returns a project that has [`SMALL`] and its golden file under each of these names. Unlike [`Project::accepted`], it
/// runs nothing.
fn small_tests(names: &[&str]) -> Project {
    let project = Project::new();
    for name in names {
        project.write(format!("scripts/{name}.txt"), SMALL);
        project.write(format!("snapshots/{name}/transcript.txt"), SMALL_TRANSCRIPT);
    }
    project
}
