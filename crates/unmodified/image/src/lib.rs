//! Turns a container image into a directory and a configuration, without a daemon or root.
//!
//! | file | job |
//! |---|---|
//! | `cache.rs` | unpacks each image once, also if several runs want it at the same time |
//! | `source.rs` | reads the files of an archive or of a layout |
//! | `manifest.rs` | finds the configuration and the layers for this host |
//! | `layers.rs` | applies layers to a directory, with their whiteouts |
//! | `compression.rs`, `digest.rs`, `limits.rs` | the readers through which a layer passes |
//! | `config.rs`, `accounts.rs` | the command line, environment and user, by Docker's rules |
//!
//! Deliberately missing: pulling, building, signatures, and what only root could create: owners, devices and extended
//! attributes.

#[cfg(test)]
#[macro_use]
extern crate test_deadline;

mod accounts;
mod cache;
mod compression;
mod config;
mod digest;
mod layers;
mod limits;
mod manifest;
mod source;
#[cfg(test)]
mod tests;

pub use accounts::ImageAccount;
pub use cache::{ImageCache, UnpackedImage};
pub use config::ImageConfig;
