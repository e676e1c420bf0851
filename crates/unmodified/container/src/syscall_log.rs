//! The file in which a supervisor logs syscalls for `master show --syscalls`, and its settings.
//!
//! A record has the number of a step instead of a time, because a node knows only its own clock, which may be faulty.
//! The file lasts only as long as that command, so its format has no version.

use std::fmt;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::NodeName;

use crate::config::RawPath;

/// The size at which the log of one incarnation ends.
pub const MAX_SYSCALL_LOG_BYTES: usize = 1 << 30;

/// The syscall log of one incarnation of a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SyscallLogConfig {
    /// The file, which the supervisor creates.
    pub file: RawPath,
    /// What the log shows.
    pub options: SyscallLogOptions,
}

/// What the syscall logs of all nodes show.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SyscallLogOptions {
    /// The names of the syscalls; all if this is empty.
    pub syscalls: Vec<String>,
    /// The names of nodes within their services.
    pub node_names: Vec<(NodeName, String)>,
    /// Parts of paths that differ in each run, with what replaces them, in this order.
    pub replacements: Vec<(RawPath, String)>,
}

/// A line of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyscallRecord {
    /// Counts the steps of the incarnation from 1.
    pub step: u64,
    /// The virtual tid.
    pub thread: i32,
    /// What has happened.
    pub kind: SyscallRecordKind,
    /// Printable ASCII.
    pub text: String,
}

/// The kinds of records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyscallRecordKind {
    /// A syscall has begun.
    Entry,
    /// It is over. The text repeats the arguments.
    Exit,
    /// A signal, or the end of a thread or process.
    Event,
    /// The log has reached its limit, and ends here.
    Overflow,
}

impl SyscallRecord {
    /// Parses a line without its line break.
    #[must_use]
    pub fn parse(line: &str) -> Option<Self> {
        use SyscallRecordKind::{Entry, Event, Exit, Overflow};
        let mut fields = line.splitn(4, ' ');
        let (step, thread) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
        let number: u8 = fields.next()?.parse().ok()?;
        let kind = [Entry, Exit, Event, Overflow].into_iter().find(|kind| *kind as u8 == number)?;
        Some(Self { step, thread, kind, text: fields.next()?.to_owned() })
    }
}

impl fmt::Display for SyscallRecord {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {} {} {}", self.step, self.thread, self.kind as u8, self.text)
    }
}
