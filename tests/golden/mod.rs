//! Tests of `master test` and `--snapshots`, on scripts and golden files in temporary directories.

mod accepting;
mod divergence;
mod evidence;
pub mod folder;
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
