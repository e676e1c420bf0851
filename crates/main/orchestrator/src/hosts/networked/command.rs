//! Commands of a script that run in the namespaces of a node, alongside its program.

use std::cell::OnceCell;
use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::process::Child;
use std::rc::Rc;

use nix::sys::signal::{Signal, killpg};
use nix::sys::wait::waitpid;
use nix::unistd::Pid;
use splitbrain_core::base::SystemError;
use splitbrain_core::late_output::{LateOutput, read_part};
use splitbrain_core::wire::supervisor::{CommandExit, output_files};

use crate::hosts::output_pipe::OutputPipe;

/// A command that runs in the namespaces of a node. Dropping this ends the command with everything that it has started.
pub enum NodeCommand {
    /// A command in real time.
    Process {
        /// A child of the master.
        child: Child,
        /// Its standard output, and its standard error if that has a file of its own.
        files: Vec<File>,
        /// The pipes that fill these files.
        pipes: Vec<OutputPipe>,
    },
    /// A command that the supervisor of the node runs: its number, the directory of its output files, and its exit.
    Supervised(u64, PathBuf, ExitSlot),
}

/// Where a node's host puts the exit of a command when the supervisor reports it in a
/// [`SupervisorEvent`](splitbrain_core::wire::supervisor::SupervisorEvent). It is shared, because the result of a command
/// is read even after its node has died.
pub type ExitSlot = Rc<OnceCell<CommandExit>>;

/// The result of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandResult {
    /// The exit code, or `None` if the command has not ended in time.
    pub code: Option<i32>,
    /// The beginning of its standard output, with its standard error unless that is separate.
    pub output: String,
    /// The beginning of its standard error, if that is separate.
    pub errors: String,
    /// Whether `output` lacks its end.
    pub is_truncated: bool,
}

/// Where a command writes its standard error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorStream {
    /// Interleaved with its standard output, as at a terminal.
    Joined,
    /// To a separate file.
    Apart,
}

/// The maximum number of bytes read from a command's output.
const OUTPUT_BYTES: u64 = 1 << 20;

impl NodeCommand {
    /// Returns whether the command has ended.
    ///
    /// # Errors
    /// The kernel has no exit status for the command.
    pub fn has_ended(&mut self) -> Result<bool, SystemError> {
        let child = match self {
            Self::Process { child, .. } => child,
            Self::Supervised(.., exit) => return Ok(exit.get().is_some()),
        };
        let status = child.try_wait().map_err(SystemError::while_trying(|| "wait for a command".to_owned()))?;
        Ok(status.is_some())
    }

    /// Returns the result so far, and ends the command if it still runs. Also returns the files to which processes
    /// write that it has left in the background, unless the supervisor of the node looks after them.
    ///
    /// # Errors
    /// The output cannot be read.
    pub fn result(mut self) -> Result<(CommandResult, Option<LateOutput>), SystemError> {
        self.read().map_err(SystemError::while_trying(|| "read the output of a command".to_owned()))
    }

    fn read(&mut self) -> io::Result<(CommandResult, Option<LateOutput>)> {
        let with_length = |file: File| file.metadata().map(|metadata| (file, metadata.len()));
        let (code, files, group) = match self {
            Self::Process { child, files, pipes } => {
                let code = child.try_wait()?.map(|status| status.code().unwrap_or(1));
                for pipe in pipes {
                    pipe.flush();
                }
                let files = std::mem::take(files).into_iter().map(with_length).collect::<io::Result<Vec<_>>>()?;
                (code, files, code.map(|_| group_of(child)))
            }
            Self::Supervised(number, directory, exit) => {
                let mut lengths = exit.get().into_iter().flat_map(|exit| &exit.output_lengths);
                let mut files = Vec::new();
                for file in output_files(*number).iter().filter_map(|name| File::open(directory.join(name)).ok()) {
                    let (file, length) = with_length(file)?;
                    files.push((file, lengths.next().copied().unwrap_or(length)));
                }
                (exit.get().map(|exit| exit.code), files, None)
            }
        };
        let texts = files.iter().map(|(file, length)| read_part(file, 0..OUTPUT_BYTES.min(*length)));
        let mut texts = texts.map(|text| text.map(|text| String::from_utf8_lossy(&text).into_owned()));
        let [output, errors] = [(); 2].map(|()| texts.next().unwrap_or_else(|| Ok(String::new())));
        let is_truncated = files.first().is_some_and(|(_, length)| *length > OUTPUT_BYTES);
        let result = CommandResult { code, output: output?, errors: errors?, is_truncated };
        drop(texts);
        // Signal 0 only checks whether the group still has a process.
        let has_left_some = group.is_some_and(|group| killpg(group, None).is_ok());
        Ok((result, has_left_some.then(|| LateOutput::after(files))))
    }
}

/// Returns the process group of a command.
fn group_of(child: &Child) -> Pid {
    Pid::from_raw(i32::try_from(child.id()).expect("a process id"))
}

impl Drop for NodeCommand {
    fn drop(&mut self) {
        if let Self::Process { child, .. } = self
            && let Ok(None) = child.try_wait()
        {
            let group = group_of(child);
            let _ = killpg(group, Signal::SIGKILL);
            // Processes that the command has started become children of the master, and the namespaces of the node
            // cannot end before these are reaped.
            while waitpid(Pid::from_raw(-group.as_raw()), None).is_ok() {}
        }
    }
}
