//! Tests of `master test` and `--snapshots`, on scripts and golden files in temporary directories.

mod accepting;
mod basis;
mod divergence;
mod ending;
pub mod folder;
mod init;
mod kinds;
mod matrix;
mod outcomes;
mod pages;
mod protocols;
mod reports;
mod review;
mod selection;
mod skipping;
mod snapshot_files;
mod workflow;
