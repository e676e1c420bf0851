//! Tests of `master test` and `--snapshots`, on scripts and golden files in temporary directories.

mod accepting;
mod divergence;
mod evidence;
mod html_reports;
mod init;
mod kinds;
mod matrix;
mod outcomes;
mod protocols;
mod reports;
mod review;
mod selection;
mod skipping;
mod snapshot_files;
mod termination;
mod workflow;

/// A script that passes, and prints `a:1`.
const SMALL: &str = "joinServer 0\njoinClient 1 0\nput 1 a 1\nprintStore 0\n";
