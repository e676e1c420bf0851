//! Stalls: a supervisor holds one thread of a program for a while, and lets the others run.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::base::{NodeName, Span, Time};

/// The prefix of a [`StallCommand::place`] that names a syscall.
pub const SYSCALL_PREFIX: &str = "syscall ";
/// The syscalls before which a thread can be held. Each name also stands for its variants.
pub const STALLED_SYSCALLS: [&str; 13] = [
    "read", "write", "pwrite", "fsync", "open", "close", "rename", "unlink", "mkdir", "truncate", "flock", "accept",
    "connect",
];

/// The stalls that a script asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ThreadPlan {
    /// Whether the seed chooses further stalls.
    pub is_random: bool,
    /// Those of the `stall` commands.
    pub commands: Vec<StallCommand>,
}

impl ThreadPlan {
    /// Returns the part of the plan that concerns a node.
    #[must_use]
    pub fn of_node(&self, node: NodeName) -> Self {
        let commands = self.commands.iter().filter(|command| command.node == node).cloned().collect();
        Self { is_random: self.is_random, commands }
    }
}

/// One stall, as a `stall` command describes it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StallCommand {
    /// The node whose thread is held.
    pub node: NodeName,
    /// Hits of the place count from this time on, by the node's clock.
    pub after: Time,
    /// An instruction, as in `transfer` or `transfer+0x2c`, or a syscall, as in `syscall write`.
    pub place: String,
    /// The hit at which the thread is held, from 1.
    pub hit: u64,
    /// How long it is held.
    pub duration: Span,
    /// The only start of the node to which it applies, from 0. A time cannot tell apart two starts at one instant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incarnation: Option<u64>,
    /// The [fingerprint](Stall::code) of the function for which the command was written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<u64>,
}

/// Writes the command.
impl fmt::Display for StallCommand {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, after, place, hit, duration, incarnation, code } = self;
        write!(formatter, "stall {node} for {duration} at \"{place}\"")?;
        if after.0 > 0 {
            write!(formatter, " after {}", Span(after.0))?;
        }
        if *hit > 1 {
            write!(formatter, " hit {hit}")?;
        }
        if let Some(incarnation) = incarnation {
            write!(formatter, " incarnation {incarnation}")?;
        }
        if let Some(code) = code {
            write!(formatter, " code {code}")?;
        }
        Ok(())
    }
}

/// A stall that has begun.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stall {
    /// The command that has caused it, or one that would repeat it.
    pub command: StallCommand,
    /// Whether the seed has chosen it.
    pub is_random: bool,
    /// The number of the thread in its process, from 1, in the order of creation.
    pub thread: u32,
    /// The innermost function that belongs to the program and not to its runtime, if that is known.
    pub function: Option<String>,
    /// A hash of the instructions of that function. It depends on the compiler, so traces do not have it.
    pub code: Option<u64>,
    /// What the thread is about to do, as in `pthread_mutex_lock` or `an atomic operation`.
    pub next: Option<String>,
}

/// Writes the stall without its node: `thread 3 held for 12 ms in raft.(*node).step, before a select`.
impl fmt::Display for Stall {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let duration = self.command.duration.to_string();
        let unit_start = duration.find(char::is_alphabetic).expect("a duration has a unit");
        let (number, unit) = duration.split_at(unit_start);
        write!(formatter, "thread {} held for {number} {unit}", self.thread)?;
        if let Some(function) = &self.function {
            write!(formatter, " in {function}")?;
        }
        if let Some(next) = &self.next {
            write!(formatter, ", before {next}")?;
        }
        Ok(())
    }
}
