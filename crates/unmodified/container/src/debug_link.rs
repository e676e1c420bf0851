//! The messages between `master debug` and a supervisor. They have a socket of their own, so no trace sees them.
//!
//! The supervisor says [`DebugReport::Hello`], and waits for [`DebugRequest::Resume`]. After each
//! [`DebugReport::Stopped`] it answers requests until the next `Resume`. If the socket closes, it runs on alone.

use std::collections::BTreeMap;
use std::io::{self, Read as _, Write as _};
use std::ops::Range;
use std::os::unix::net::UnixStream;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::config::RawPath;
use crate::stack_files::NamedFrame;

/// How many aligned words of 8 bytes a user can watch. Spin detection and reruns need the other debug registers.
pub const MAX_WATCHED_WORDS: usize = 2;

/// A point in the life of a node that is the same in every run. Between two of them only one thread runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NodeMoment {
    /// How often the node has been restarted.
    pub incarnation: u64,
    /// The node's step, or 0 before the first.
    pub step: u64,
    /// How often the scheduler has resumed a thread in this step.
    pub index: u64,
}

impl NodeMoment {
    /// The index at which all threads are blocked again.
    pub const END_OF_STEP: u64 = u64::MAX - 1;

    /// Returns the least later moment.
    #[must_use]
    pub fn next(self) -> Self {
        Self { index: self.index + 1, ..self }
    }
}

/// A process between two calls of `execve`. All pids and tids in this file are virtual, unless their names differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessImage {
    /// Its pid.
    pub pid: i32,
    /// The path by which the supervisor reaches its executable.
    pub executable: RawPath,
    /// The file names in the first words of its command line.
    pub names: Vec<String>,
    /// Whether it descends from a command of the script, and not from the node's program.
    pub is_command: bool,
}

/// Why a process is about to end badly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProcessFault {
    /// It has no handler for this signal of a crash.
    Signal(i32),
    /// It exits with this code, which is not 0.
    Exit(u8),
    /// It computes without end, or uses what virtual time lacks.
    Stuck,
}

/// Where a process stops next.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct StopPlan {
    /// It stops as soon as this moment has come.
    pub until: Option<NodeMoment>,
    /// Each breakpoint, with the code there. It is inactive while something else is mapped at its address.
    pub breakpoints: BTreeMap<u64, Vec<u8>>,
    /// The breakpoint that may lie within an instruction, and therefore needs a debug register.
    pub guessed_breakpoint: Option<u64>,
    /// It stops when the content of one of these ranges has changed.
    pub watched: Vec<Range<u64>>,
    /// This thread stops at its first instruction outside the range.
    pub step: Option<(i32, Range<u64>)>,
    /// The only thread that may report a breakpoint. The others run all the same.
    pub only_thread: Option<i32>,
}

/// Returns the addresses of the aligned words that overlap these ranges.
pub fn watched_words(ranges: &[Range<u64>]) -> impl Iterator<Item = u64> {
    ranges.iter().flat_map(|range| (range.start / 8 * 8..range.end).step_by(8))
}

/// A stop of the debugged process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DebugStop {
    /// The last moment that has come.
    pub moment: NodeMoment,
    /// The thread that has caused the stop, or else any.
    pub thread: i32,
    /// The address of that thread's next instruction.
    pub address: u64,
    /// Why it has stopped.
    pub cause: DebugStopCause,
}

/// Why the debugged process has stopped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DebugStopCause {
    /// [`StopPlan::until`] has come, or an interrupt.
    Reached,
    /// The thread has arrived at a breakpoint, or at the end of its step.
    Arrived,
    /// The step of [`StopPlan::only_thread`] has blocked in a syscall, and another thread is next.
    StepBlocked,
    /// Watched memory has changed.
    Changed {
        /// The ranges that have changed.
        ranges: Vec<Range<u64>>,
        /// Whether the change happened before the moment, as by an emulated syscall.
        is_before_moment: bool,
    },
    /// The process is about to end.
    Fault(ProcessFault),
}

/// A thread of a stopped process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoppedThread {
    /// Its tid.
    pub id: i32,
    /// Its name, and what it waits for.
    pub description: String,
    /// The address of its next instruction.
    pub pc: u64,
    /// Its registers as gdb expects them. `None` stands for a byte that is unavailable.
    pub gdb_packet: Vec<Option<u8>>,
    /// Its general-purpose registers, as a core file has them.
    pub registers: Vec<u64>,
    /// Likewise its floating-point registers.
    #[serde(with = "serde_bytes")]
    pub float_registers: Vec<u8>,
}

/// What `master debug` asks of a supervisor.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum DebugRequest {
    /// Debug the process with this executable and pid, or without a pid the first that is no command. Has no response.
    Attach(RawPath, Option<i32>),
    /// Run until the plan says to stop.
    Resume(StopPlan),
    /// Stop at the next moment, or at once if this is repeated. A stopped supervisor ignores it.
    Interrupt,
    /// Respond with [`DebugReport::Threads`].
    Threads,
    /// Respond with the [`DebugReport::Bytes`] at these addresses, as far as they are mapped.
    Read(Range<u64>),
    /// Respond with the [`DebugReport::Path`] by which other processes reach this file of the node.
    Locate(RawPath),
    /// Respond with the [`DebugReport::Addresses`] of the instruction that seems to end at this address, if any.
    InstructionBefore(u64),
    /// Respond with the [`DebugReport::Addresses`] at which Go and Rust begin to die of a panic.
    PanicFunctions,
    /// Respond with the [`DebugReport::Frames`] of the instruction that has just changed memory.
    Writer,
}

/// What a supervisor tells `master debug`.
#[derive(Debug, Serialize, Deserialize)]
pub enum DebugReport {
    /// The supervisor has started. A node with a network has its own `tmp`, in the directory that others reach by this
    /// path.
    Hello(Option<RawPath>),
    /// A process could be stopped at this moment. This is sent at its start, at the end of each step, and before it ends.
    Seen(ProcessImage, NodeMoment, Option<ProcessFault>),
    /// The debugged process has stopped.
    Stopped(DebugStop),
    /// The threads of the process, starting with that of the stop.
    Threads(Vec<StoppedThread>),
    /// The content of memory.
    Bytes(#[serde(with = "serde_bytes")] Vec<u8>),
    /// A stack, innermost first.
    Frames(Vec<NamedFrame>),
    /// A path of the host.
    Path(RawPath),
    /// Addresses of instructions.
    Addresses(Vec<u64>),
}

/// Sends a message.
///
/// # Errors
/// The other end is closed.
pub fn send_message(mut socket: &UnixStream, message: &impl Serialize) -> io::Result<()> {
    let body = postcard::to_stdvec(message).map_err(io::Error::other)?;
    socket.write_all(&[&body.len().to_ne_bytes()[..], &body].concat())
}

/// Waits for a message, and reads nothing beyond it.
///
/// # Errors
/// The other end is closed.
pub fn receive_message<T: DeserializeOwned>(mut socket: &UnixStream) -> io::Result<T> {
    let mut length = [0; size_of::<usize>()];
    socket.read_exact(&mut length)?;
    let mut body = vec![0; usize::from_ne_bytes(length)];
    socket.read_exact(&mut body)?;
    postcard::from_bytes(&body).map_err(io::Error::other)
}
