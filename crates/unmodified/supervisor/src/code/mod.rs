//! Reads the code of programs: their functions, source lines and call frames. It knows nothing of the supervisor.
//!
//! | file | job |
//! |---|---|
//! | `file.rs`, `go_functions.rs` | the functions of an ELF file |
//! | `symbols.rs` | looks up a single symbol, without indexing the file |
//! | `sections.rs` | reads a single section |
//! | `debug_info.rs`, `go_lines.rs` | source lines and inlined calls |
//! | `unwind.rs` | finds the callers of a frame |

pub mod debug_info;
pub mod file;
mod go_functions;
mod go_lines;
pub mod sections;
pub mod symbols;
pub mod unwind;
