//! A child process that handles one request after the other.
//!
//! It reads each request from its standard input. Then it either exits, or writes [`SUCCEEDED`] to its standard output,
//! which stands for the exit code 0, and waits for the next request. It must exit at the end of its input.

use std::io::{self, ErrorKind, Read, Write as _};
use std::os::fd::AsFd as _;
use std::process::{Child, ChildStderr, ChildStdout, Command, ExitStatus, Stdio};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use super::{ChildProcesses, ShutdownStage, pid_of};
use crate::capture::{Capture, STDERR_LIMIT};

/// What a resident child writes instead of exiting with code 0.
pub const SUCCEEDED: [u8; 1] = [0];

/// A child that stays for further requests. Dropping this ends its input, and waits for its exit.
#[derive(Debug)]
pub struct ResidentChild {
    child: Child,
    output: ResidentOutput,
    processes: ChildProcesses,
    is_reaped: bool,
}

impl ResidentChild {
    /// Starts a process that ends with the shutdown of `processes`.
    ///
    /// # Errors
    /// The process cannot be started.
    pub fn start(processes: &ChildProcesses, mut command: Command) -> io::Result<Self> {
        let mut child = processes.start(command.stdin(Stdio::piped()))?;
        let stdout = child.stdout.take().expect("started with a pipe");
        let stderr = child.stderr.take().expect("started with a pipe");
        let output = ResidentOutput { stdout, stderr };
        let resident = Self { child, output, processes: processes.clone(), is_reaped: false };
        rustix::io::ioctl_fionbio(&resident.output.stderr, true)?;
        Ok(resident)
    }

    /// Sends a request, and waits for its end. Returns its exit status, and what it has written to standard error.
    ///
    /// # Errors
    /// The exit status cannot be read.
    ///
    /// # Panics
    /// If an earlier request has ended the child.
    pub fn request(&mut self, request: &[u8]) -> io::Result<(ExitStatus, Capture)> {
        let input = self.child.stdin.as_mut().expect("open until the child has exited");
        // An error means that the child has exited, and its exit status says more.
        let _ = input.write_all(request);
        let stderr = Capture::of(&mut self.output, STDERR_LIMIT);
        let mut response = [0];
        if self.output.stdout.read_exact(&mut response).is_ok() {
            if response == SUCCEEDED {
                return Ok((ExitStatus::default(), stderr));
            }
            // After stray output, a response could be taken for that to another request.
            ShutdownStage::Killed.apply(pid_of(&self.child));
        }
        Ok((self.wait()?, stderr))
    }

    /// Returns whether the child has exited, in its last request or since.
    #[must_use]
    pub fn has_exited(&self) -> bool {
        // An idle child writes nothing, so any event is the end of the pipe.
        let mut stdout = [PollFd::new(self.output.stdout.as_fd(), PollFlags::POLLIN)];
        self.is_reaped || poll(&mut stdout, PollTimeout::ZERO) == Ok(1)
    }

    fn wait(&mut self) -> io::Result<ExitStatus> {
        self.is_reaped = true;
        self.child.stdin = None;
        self.processes.wait(&mut self.child)
    }
}

impl Drop for ResidentChild {
    fn drop(&mut self) {
        if !self.is_reaped {
            // Every request has its result, so the exit status does not matter.
            let _ = self.wait();
        }
    }
}

/// Reads standard error, which is non-blocking, up to the end of a request.
#[derive(Debug)]
struct ResidentOutput {
    stdout: ChildStdout,
    stderr: ChildStderr,
}

impl Read for ResidentOutput {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut pipes = [self.stdout.as_fd(), self.stderr.as_fd()].map(|pipe| PollFd::new(pipe, PollFlags::POLLIN));
        poll(&mut pipes, PollTimeout::NONE)?;
        match self.stderr.read(buffer) {
            // So it is the response that has arrived, and the child writes that last.
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(0),
            result => result,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starts a shell for which each line is a request.
    fn shell(processes: &ChildProcesses) -> ResidentChild {
        let mut command = Command::new("sh");
        command.args(["-c", r#"while read -r line; do eval "$line"; printf '\000'; done"#]);
        ResidentChild::start(processes, command).unwrap()
    }

    fn result_of(child: &mut ResidentChild, line: &str) -> (Option<i32>, String) {
        let (end, stderr) = child.request(format!("{line}\n").as_bytes()).unwrap();
        (end.code(), stderr.text())
    }

    #[test]
    fn each_request_has_its_own_status_and_standard_error() {
        let mut child = shell(&ChildProcesses::default());
        let (code, more_than_a_pipe_holds) = result_of(&mut child, "seq 50000 >&2");
        assert_eq!(code, Some(0));
        assert!(more_than_a_pipe_holds.ends_with("\n50000\n"));
        assert_eq!(result_of(&mut child, "kept=3"), (Some(0), String::new()));
        assert!(!child.has_exited());
        assert_eq!(result_of(&mut child, "echo last >&2; exit $kept"), (Some(3), "last\n".to_owned()));
        assert!(child.has_exited());
    }

    #[test]
    fn a_death_between_requests_is_noticed() {
        let mut child = shell(&ChildProcesses::default());
        assert_eq!(result_of(&mut child, ":").0, Some(0));
        ShutdownStage::Killed.apply(pid_of(&child.child));
        child.output.stdout.read_to_end(&mut Vec::new()).unwrap();
        assert!(child.has_exited());
    }

    #[test]
    fn stray_output_is_no_success() {
        let mut child = shell(&ChildProcesses::default());
        assert_eq!(result_of(&mut child, "echo stray").0, None);
        assert!(child.has_exited());
    }

    #[test]
    fn a_shutdown_reaches_a_child_between_requests() {
        let processes = ChildProcesses::default();
        let mut child = shell(&processes);
        assert_eq!(result_of(&mut child, ":").0, Some(0));
        processes.shut_down(ShutdownStage::Killed);
        assert_eq!(result_of(&mut child, ":").0, None);
    }
}
