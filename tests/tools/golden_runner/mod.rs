//! `master test` through the real binary, on scripts and goldens of its own.

mod accepting;
mod divergence;
mod ending;
pub mod folder;
mod kinds;
mod outcomes;
mod pages;
mod protocols;
mod reports;
mod selection;
