//! The programs `server` and `client` when they run without `master`: over TCP, in real time, and on a real disk.
//!
//! [`node`] runs the built-in protocols, and uses no part of the simulator. On top of it are the [`console`]s, which
//! take the commands of scripts, and the [`load`] of `client bench`. [`restore`] starts a cluster from a backup.

#[cfg(test)]
#[macro_use]
extern crate test_deadline;

pub mod arguments;
pub mod console;
pub mod load;
mod load_timeline;
pub mod node;
pub mod resizing;
pub mod restore;
