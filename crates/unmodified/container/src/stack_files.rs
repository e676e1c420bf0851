//! The files in which a supervisor hands the stacks of threads to the master.
//!
//! They bypass the node protocol, so they also work in the middle of a step, and never reach a trace.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::Path;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::Time;

use crate::config::RawPath;

const LIVE: &str = "stacks.live";
const UNFINISHED: &str = "stacks.unfinished";
/// The older and the newer ends of processes. Those of commands are apart, so that they cannot displace a server's.
const ENDED: [&str; 2] = ["stacks.ended.old", "stacks.ended"];
const ENDED_COMMANDS: [&str; 2] = ["stacks.commands.old", "stacks.commands"];
/// At this size the newer file replaces the older one.
const ROTATION_BYTES: u64 = 256 << 10;
/// How much of a file the master reads.
const MAX_FILE_BYTES: u64 = 64 << 20;

/// The files of one node, each with a [`ThreadStack`] per line. They exist only until the master has read them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StackFiles {
    /// The directory of the node.
    pub directory: RawPath,
}

/// A thread or a goroutine. Times are on the clock of its node.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ThreadStack {
    /// As in `thread 10100 (server)`.
    pub name: String,
    /// As in `waits in accept for fd 3 (TCP port 80)`.
    pub state: String,
    /// When its wait times out.
    pub deadline: Option<Time>,
    /// Since when it has waited without a deadline on a connection that its node has opened.
    pub awaits_reply_since: Option<Time>,
    /// When its process ended, if it has.
    pub ended: Option<Time>,
    /// The id of the script's command as part of which it ended, if any.
    pub command: Option<u64>,
    /// Why it may explain a failure.
    pub suspicion: Suspicion,
    /// Innermost first.
    pub frames: Vec<NamedFrame>,
}

/// A call in a stack.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NamedFrame {
    /// `None` if the file is stripped.
    pub function: Option<String>,
    /// As in `at main.c:12` or `in libc.so.6`.
    pub place: String,
    /// Whether it is part of the program, and not of a runtime or a standard library.
    pub is_own: bool,
}

/// Why a thread may explain a failure, from the weakest reason to the strongest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Suspicion {
    /// It waits as the threads of an idle server do.
    #[default]
    None,
    /// It spins, its command has timed out, or no input or deadline can wake its process.
    Stuck,
    /// It waits for a lock, or holds one for which another thread waits.
    Locked,
    /// It has exited with an error, right after a refused syscall.
    Refused,
    /// It keeps the step from ending.
    Running,
    /// It is part of a cycle of waits.
    Deadlocked,
    /// It has caused a fatal signal.
    Crashed,
}

impl StackFiles {
    /// Answers [`SAVE_STACKS`](crate::SAVE_STACKS).
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn write_live(&self, threads: &[ThreadStack]) -> io::Result<()> {
        fs::write(self.directory.join(UNFINISHED), lines_of(threads)?)?;
        fs::rename(self.directory.join(UNFINISHED), self.directory.join(LIVE))
    }

    /// Adds the threads of a process that is about to end. The oldest ones make room.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn append_ended(&self, threads: &[ThreadStack]) -> io::Result<()> {
        let names = if threads.iter().any(|thread| thread.command.is_some()) { ENDED_COMMANDS } else { ENDED };
        let [older, newer] = names.map(|name| self.directory.join(name));
        // The file is missing before the first append. Opening it below reports other errors.
        if fs::metadata(&newer).is_ok_and(|file| file.len() >= ROTATION_BYTES) {
            fs::rename(&newer, older)?;
        }
        File::options().create(true).append(true).open(newer)?.write_all(&lines_of(threads)?)
    }

    /// Returns whether the supervisor has answered.
    #[must_use]
    pub fn has_live(&self) -> bool {
        self.directory.join(LIVE).exists()
    }

    /// Returns all threads that have been saved since the last call.
    #[must_use]
    pub fn take(&self) -> Vec<ThreadStack> {
        let names = ENDED.into_iter().chain(ENDED_COMMANDS).chain([LIVE]);
        names.flat_map(|name| take_file(&self.directory.join(name)).unwrap_or_default()).collect()
    }

    /// Removes the files.
    pub fn remove(&self) {
        for name in [[LIVE, UNFINISHED], ENDED, ENDED_COMMANDS].as_flattened() {
            // They rarely exist.
            let _ = fs::remove_file(self.directory.join(name));
        }
    }
}

fn lines_of(threads: &[ThreadStack]) -> io::Result<Vec<u8>> {
    let mut lines = Vec::new();
    for thread in threads {
        serde_json::to_writer(&mut lines, thread)?;
        lines.push(b'\n');
    }
    Ok(lines)
}

fn take_file(path: &Path) -> io::Result<Vec<ThreadStack>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(MAX_FILE_BYTES).read_to_end(&mut bytes)?;
    fs::remove_file(path)?;
    // The size limit, or the death of the writer, may have truncated the last line.
    Ok(String::from_utf8_lossy(&bytes).lines().filter_map(|line| serde_json::from_str(line).ok()).collect())
}
