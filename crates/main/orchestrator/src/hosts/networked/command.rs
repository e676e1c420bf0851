//! Commands of a script that run in the namespaces of a node, alongside its program.

use std::cell::OnceCell;
use std::fs::File;
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::rc::Rc;

use nix::libc;
use nix::sys::signal::{Signal, killpg};
use nix::sys::wait::waitpid;
use nix::unistd::Pid;
use splitbrain_core::base::SystemError;
use splitbrain_core::base::byte_text::{length_of_whole_characters, text_of_bytes};
use splitbrain_core::http_request::HttpRequest;
use splitbrain_core::late_output::{LateOutput, read_part};
use splitbrain_core::wire::supervisor::{CommandExit, output_files};

use crate::hosts::output_pipe::OutputPipe;

/// A command that runs in the namespaces of a node. Dropping this ends the command with everything that it has started.
pub enum NodeCommand {
    /// A command in real time.
    Process {
        /// The number that names its output files.
        number: u64,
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

/// The end of what a command has written to its standard output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutputTail {
    /// At most as much as is read of the beginning.
    pub text: String,
    /// The name of the file in the node's directory `commands` that has the whole output.
    pub file_name: String,
}

/// What a command is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandKind {
    /// Its standard error is interleaved with its standard output, as at a terminal.
    Plain,
    /// Its standard output is data, so its standard error goes to a separate file.
    Query,
    /// Like `Plain`, and it can order script lines. Only a supervisor can run it.
    Driver,
    /// Like `Query`, but its words are an HTTP request, which a supervisor sends to its own program.
    HttpRequest,
}

impl CommandKind {
    /// Returns the kind for words that describe a system, and so may be an HTTP request.
    #[must_use]
    pub fn or_request_in(self, words: &[String]) -> Self {
        if HttpRequest::is_meant_by(words) { Self::HttpRequest } else { self }
    }
}

/// The maximum number of bytes read from a command's output.
const MAX_OUTPUT_BYTES: u64 = 1 << 20;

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

    /// Returns the end of the output so far.
    ///
    /// # Errors
    /// The output cannot be read.
    pub fn tail(&mut self) -> Result<OutputTail, SystemError> {
        self.read_tail().map_err(SystemError::while_trying(|| "read the output of a command".to_owned()))
    }

    fn read_tail(&mut self) -> io::Result<OutputTail> {
        let (Self::Process { number, .. } | Self::Supervised(number, ..)) = *self;
        let [file_name, _] = output_files(number);
        let bytes = match self.outputs()?.first() {
            Some((file, length)) => read_part(file, length.saturating_sub(MAX_OUTPUT_BYTES)..*length)?,
            None => Vec::new(),
        };
        Ok(OutputTail { text: String::from_utf8_lossy(&bytes).into_owned(), file_name })
    }

    /// Returns the output files, each with the length that belongs to the command.
    fn outputs(&mut self) -> io::Result<Vec<(File, u64)>> {
        match self {
            Self::Process { files, pipes, .. } => {
                for pipe in pipes {
                    pipe.flush();
                }
                files.iter().map(|file| Ok((file.try_clone()?, file.metadata()?.len()))).collect()
            }
            Self::Supervised(number, directory, exit) => open_supervised_outputs(*number, directory, exit.get()),
        }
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
        let code = match self {
            // A command that a signal has killed has no exit code, and counts as failed.
            Self::Process { child, .. } => child.try_wait()?.map(|status| status.code().unwrap_or(1)),
            Self::Supervised(.., exit) => exit.get().map(|exit| exit.code),
        };
        let outputs = self.outputs()?;
        let result = read_result(code, &outputs)?;
        let has_background_processes = match self {
            // Signal 0 only checks whether the group still has a process.
            Self::Process { child, .. } => code.is_some() && killpg(group_of(child), None).is_ok(),
            Self::Supervised(..) => false,
        };
        Ok((result, has_background_processes.then(|| LateOutput::after(outputs))))
    }
}

/// Opens the output files of a supervised command, each with its length at the exit, or else its current length.
fn open_supervised_outputs(number: u64, directory: &Path, exit: Option<&CommandExit>) -> io::Result<Vec<(File, u64)>> {
    let mut outputs = Vec::new();
    for name in output_files(number) {
        // Standard error has no file unless it is separate.
        let Ok(file) = open_output(&directory.join(name)) else { continue };
        let current_length = file.metadata()?.len();
        let length_at_exit = exit.and_then(|exit| exit.output_lengths.get(outputs.len()).copied());
        outputs.push((file, length_at_exit.unwrap_or(current_length)));
    }
    Ok(outputs)
}

/// Opens an output file. A program in a sandbox may have replaced it with a link to a file outside, or with a FIFO.
pub(super) fn open_output(path: &Path) -> io::Result<File> {
    File::options().read(true).custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(path)
}

/// Reads the result of a command. `outputs` has its standard output and then its standard error, with their lengths.
fn read_result(code: Option<i32>, outputs: &[(File, u64)]) -> io::Result<CommandResult> {
    let output = read_text(outputs.first())?;
    let errors = read_text(outputs.get(1))?;
    let is_truncated = outputs.first().is_some_and(|(_, length)| *length > MAX_OUTPUT_BYTES);
    Ok(CommandResult { code, output, errors, is_truncated })
}

fn read_text(output: Option<&(File, u64)>) -> io::Result<String> {
    let Some((file, length)) = output else { return Ok(String::new()) };
    let bytes = read_part(file, 0..MAX_OUTPUT_BYTES.min(*length))?;
    // The limit may have split a character.
    let end = if *length > MAX_OUTPUT_BYTES { length_of_whole_characters(&bytes) } else { bytes.len() };
    Ok(text_of_bytes(&bytes[..end]))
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
            // An error is ignored: the group may have exited meanwhile.
            let _ = killpg(group, Signal::SIGKILL);
            // Processes that the command has started become children of the master, and the namespaces of the node
            // cannot end before these are reaped.
            while waitpid(Pid::from_raw(-group.as_raw()), None).is_ok() {}
        }
    }
}
