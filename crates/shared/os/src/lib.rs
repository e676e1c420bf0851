//! Operating system services that `master`, `server` and `client` share: termination signals, the limit on open files,
//! file modes and locks, temporary directories, atomic file replacement, the diagnostic log, and the threads and
//! processes that run scripts in parallel. `features.rs` knows what the host allows, and `platform` what differs on
//! macOS. The processes of nodes are in splitbrain-container and splitbrain-process.

#[cfg(test)]
#[macro_use]
extern crate test_deadline;

pub mod capture;
pub mod children;
pub mod diagnostic_log;
pub mod features;
pub mod file_content;
pub mod file_lock;
pub mod fixed_modes;
pub mod open_files;
pub mod platform;
pub mod progress_line;
pub mod rooted_path;
pub mod signals;
pub mod temporary;
pub mod tree_copy;
pub mod whole_file;
pub mod workers;
