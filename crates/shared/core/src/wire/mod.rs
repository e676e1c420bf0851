//! The node protocol: the lines between the master and its nodes, each with one JSON object.
//!
//! `docs/reference/node-protocol.md` describes the protocol for authors of nodes in other languages; the types here describe it
//! for splitbrain's own nodes. The envelope, `init` and the lin-kv requests are Maelstrom's.
//!
//! Deliberately missing: the messages between nodes of one protocol, which that protocol defines, and any I/O.

pub mod assertion;
pub mod control;
pub mod disk;
pub mod drive;
pub mod envelope;
pub mod error;
pub mod json;
pub mod loops;
pub mod ports;
pub mod printed;
pub mod program_disk;
pub mod request;
pub mod stamp;
pub mod state;
pub mod supervisor;

pub use control::Completion;
pub use disk::DiskSpace;
pub use error::{ErrorBody, ErrorCode};
pub use request::{Request, Response};
pub use stamp::Stamp;
pub use state::{Digest, ServerRole, StateChange};

/// The environment variable with the directory for a server's files.
///
/// It is not a field of `init`: lines are hashed, compared and recorded, and a path is different on each machine.
pub const DATA_FOLDER: &str = "SPLITBRAIN_DATA";
