//! What `master`, `server` and `client` all need from the host: the signals that end a program, the limit on open
//! files, and atomic replacement of a file. It leaves out child processes, which are in splitbrain-container and
//! splitbrain-process.

pub mod open_files;
pub mod signals;
pub mod whole_file;
