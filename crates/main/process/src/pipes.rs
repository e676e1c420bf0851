//! A node's process and its pipes: lines go in, lines come out, and the process ends somehow.
//!
//! An exchange is one line to the node, and the lines that the node answers. The node of a user may do anything: it may
//! write lines that nobody asked for, close its pipes, die, or leave processes that keep its pipes open. Each case
//! ends in an error that says what happened.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, ExitStatus};
use std::rc::Rc;
use std::time::Duration;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use splitbrain_container as container;
use splitbrain_core::base::log_target::{LINES, PROCESSES};
use splitbrain_core::base::{NodeName, SystemError, limits};
use splitbrain_core::wire::printed::on_one_line;
use splitbrain_orchestrator::{
    Activity, HostedProcess, Interruption, LineProblem, OutputPipe, ProtocolError, QUOTABLE_BYTES, Quoted, Runtime,
    Transport, how_it_died,
};
use splitbrain_os::platform::platform;
use splitbrain_os::temporary::full_file_system;
use splitbrain_protocols::node;

use crate::cpus::{THIS_THREAD, allowed_cpus};
use crate::listener::ListenerMonitor;
use crate::log_tail::{LogTail, MAX_TAIL_BYTES};
use crate::node_process::NodeProcess;
use crate::watchdog::Watchdog;

/// How long a pipe may be silent until the master checks whether the process is still alive, in milliseconds.
const SILENCE_MS: u16 = (limits::LISTENER_POLL.0 / 1_000) as u16;
/// How long a process may take to end after it has closed its pipe, in wall time.
const EXIT_WAIT: Duration = Duration::from_secs(1);
/// How long a killed node may take to end with everything that it has started, in wall time.
const KILL_WAIT: Duration = Duration::from_secs(limits::LEAVE_WALL_SECONDS);
/// The most reads for one unexpected line, which may arrive in pieces.
const UNEXPECTED_READS: usize = 20;
/// The time between the first two checks whether a process has ended. Each further interval is twice as long.
const FIRST_POLL: Duration = Duration::from_micros(100);
/// The longest time between two such checks.
const LONGEST_POLL: Duration = Duration::from_millis(10);

/// A node's process and its pipes.
pub struct NodePipes {
    name: NodeName,
    child: Child,
    /// The process, for signals.
    pub process: NodeProcess,
    /// `None` after [`NodePipes::close`].
    input: Option<ChildStdin>,
    output: BufReader<ChildStdout>,
    /// The line that was read last, or the part of it that has arrived.
    line: Vec<u8>,
    /// The log: the file that receives the node's standard error.
    pub stderr: PathBuf,
    /// The pipe to the log, if the node does not write to that directly.
    pub log_pipe: Option<OutputPipe>,
    /// The open log, after what [`NodePipes::read_log`] has returned so far.
    log: Option<File>,
    /// The length of the log at the end of the last step, or at the start of the process.
    pub log_length: u64,
    pub log_tail: LogTail,
    /// Whether [`NodePipes::read_log`] may have left a rest.
    pub has_unread_log: bool,
    /// The beginning of the last line that the node was given, which errors quote. Empty before the first line.
    last_input: Vec<u8>,
    /// The length of that whole line.
    last_input_length: usize,
    watchdog: Rc<Watchdog>,
    interruption: Interruption,
    /// Whether a debugger may stop it. Only its supervisor then knows which time counts towards the step limit.
    pub is_debugged: bool,
    /// Whether [`NodePipes::close`] has killed the process.
    is_ended: bool,
    /// Whether only a supervisor writes to the pipe. It writes only responses, and the pipe ends with it, so the master
    /// need not poll.
    pub is_supervisor: bool,
    /// Present from `init` until a program under test has answered it.
    listener: Option<ListenerMonitor>,
}

impl NodePipes {
    /// Takes over a child that has both pipes. `kind` is the variant of [`NodeProcess`] that says how it is ended.
    ///
    /// # Errors
    /// The pipe to the node cannot be made non-blocking.
    pub fn new(
        mut child: Child,
        name: NodeName,
        kind: fn(Pid) -> NodeProcess,
        stderr: PathBuf,
        watchdog: Rc<Watchdog>,
        interruption: Interruption,
    ) -> Result<Self, SystemError> {
        let input = child.stdin.take().expect("started with pipes");
        let output = child.stdout.take().expect("started with pipes");
        let process = kind(Pid::from_raw(i32::try_from(child.id()).expect("a process id")));
        log::info!(target: PROCESSES, "{name} has pid {}", process.pid());
        process.end_with(&interruption);
        let made_nonblocking = fcntl(&input, FcntlArg::F_SETFL(OFlag::O_NONBLOCK));
        let pipes = Self {
            name,
            child,
            process,
            input: Some(input),
            output: BufReader::with_capacity(node::PIPE_BYTES, output),
            line: Vec::new(),
            stderr,
            log_pipe: None,
            log: None,
            log_length: 0,
            has_unread_log: false,
            log_tail: LogTail::default(),
            last_input: Vec::new(),
            last_input_length: 0,
            watchdog,
            interruption,
            is_debugged: false,
            is_ended: false,
            is_supervisor: false,
            listener: None,
        };
        // This comes after `pipes` exists, because an early return then drops them, which ends the process.
        made_nonblocking.map_err(SystemError::while_trying(|| "create a non-blocking pipe".to_owned()))?;
        Ok(pipes)
    }

    /// Returns the error of a node whose output ended in the middle of an exchange.
    fn explain_end(&mut self) -> ProtocolError {
        match self.wait_for(EXIT_WAIT) {
            Some(status) => self.explain_death(status),
            // A process under a debugger was killed, and ends only when the debugger lets it go.
            None if self.watchdog.has_killed(self.process) => self.step_timeout(),
            None => ProtocolError::ClosedOutput,
        }
    }

    /// Returns the error of a node whose output ended while a line was read, of which a part may have arrived.
    fn explain_end_of_line(&mut self) -> ProtocolError {
        let line = Quoted::new(&self.line);
        let mut end = self.explain_end();
        if self.line.is_empty() {
            return end;
        }
        if let ProtocolError::StepTimeout { last, .. } = &mut end {
            *last = Some(line.clone());
        }
        LineProblem::Incomplete(Box::new(end)).of(line)
    }

    /// Returns an error if the node has closed its input and lives on. A dead node is no error here: the master first
    /// reads what the node wrote before, and then finds the end of its output.
    fn explain_closed_input(&mut self) -> Result<(), ProtocolError> {
        match self.wait_for(EXIT_WAIT) {
            Some(_) => Ok(()),
            None => Err(ProtocolError::ClosedInput),
        }
    }

    fn explain_death(&self, status: ExitStatus) -> ProtocolError {
        let is_killed = status.signal().is_some_and(|signal| self.process.is_ended_by(signal));
        if is_killed && self.watchdog.has_killed(self.process) {
            return self.step_timeout();
        }
        ProtocolError::Died {
            how: how_it_died(status),
            line: Quoted::of_length(&self.last_input, self.last_input_length),
        }
    }

    fn step_timeout(&self) -> ProtocolError {
        let ignores_init = |monitor: &ListenerMonitor| monitor.ignores_init(has_unread(self.input.as_ref()));
        let activity = self.watchdog.last_activity();
        if activity == Activity::Waits && self.listener.as_ref().is_some_and(ignores_init) {
            // The question whether it flushes would mislead.
            return ProtocolError::InitUnanswered;
        }
        ProtocolError::StepTimeout {
            line: Quoted::of_length(&self.last_input, self.last_input_length),
            seconds: self.watchdog.limit.as_secs(),
            last: None,
            activity,
        }
    }

    /// Waits for the end of the process, at most for `bound`. Returns `None` if the process lives on.
    fn wait_for(&mut self, bound: Duration) -> Option<ExitStatus> {
        let mut interval = FIRST_POLL;
        let mut waited = Duration::ZERO;
        loop {
            match self.child.try_wait() {
                Ok(Some(status)) => {
                    log::info!(target: PROCESSES, "{} has ended, {status}", self.name);
                    return Some(status);
                }
                Ok(None) if waited < bound => std::thread::sleep(interval),
                // After an error the kernel has no exit status of the process, so waiting would not help.
                Ok(None) | Err(_) => return None,
            }
            waited += interval;
            interval = LONGEST_POLL.min(interval * 2);
        }
    }

    /// Returns whether the node's output needs no polls.
    fn is_trusted(&self) -> bool {
        self.process.is_built_in() || self.is_supervisor && self.listener.is_none()
    }

    /// Returns whether the pipe has something to read, or has ended.
    fn is_readable(&self, within: PollTimeout) -> bool {
        let mut pipes = [PollFd::new(self.output.get_ref().as_fd(), PollFlags::POLLIN)];
        poll(&mut pipes, within).is_ok_and(|ready| ready > 0)
    }

    /// Waits until there is something to read, or the node has died. The end of the pipe alone does not show that: a
    /// process that the node has started may outlive it, and keep the pipe open.
    fn await_output(&mut self) -> Result<(), ProtocolError> {
        if self.is_trusted() {
            return Ok(());
        }
        while !self.is_readable(PollTimeout::from(SILENCE_MS)) {
            // Lines that the node wrote before it died are in the pipe by now, and come first.
            if let Ok(Some(status)) = self.child.try_wait()
                && !self.is_readable(PollTimeout::ZERO)
            {
                return Err(self.explain_death(status));
            }
            self.poll_listener()?;
        }
        Ok(())
    }

    /// Writes all bytes, unless the node dies. The pipe is non-blocking, because a process that the node has started
    /// may outlive it, and keep the pipe open without reading.
    fn write(&mut self, mut bytes: &[u8]) -> Result<(), ProtocolError> {
        while !bytes.is_empty() {
            let input = self.input.as_mut().expect("open until the run ends");
            match write_logged(self.name, input, bytes) {
                Ok(count) => bytes = &bytes[count..],
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.await_room()?,
                Err(_) => return self.explain_closed_input(),
            }
        }
        Ok(())
    }

    /// Waits until the pipe has room, or the node has died.
    fn await_room(&mut self) -> Result<(), ProtocolError> {
        let input = self.input.as_ref().expect("open until the run ends");
        let mut pipes = [PollFd::new(input.as_fd(), PollFlags::POLLOUT)];
        let is_silent = poll(&mut pipes, PollTimeout::from(SILENCE_MS)).is_ok_and(|ready| ready == 0);
        match self.child.try_wait() {
            Ok(Some(status)) if is_silent => Err(self.explain_death(status)),
            Ok(Some(_) | None) | Err(_) => Ok(()),
        }
    }

    /// Returns the error of a node that did something between two exchanges: it wrote a line, or died.
    fn explain_unexpected_output(&mut self) -> ProtocolError {
        let Some(line) = self.unexpected_line() else { return self.explain_end() };
        LineProblem::AfterDone.of(line)
    }

    /// Reads the first line that does not belong to an exchange, or as much of it as an error quotes.
    fn unexpected_line(&mut self) -> Option<Quoted> {
        self.line.clear();
        for _ in 0..UNEXPECTED_READS {
            let is_enough = self.line.ends_with(b"\n") || self.line.len() > limits::QUOTED_BYTES;
            let has_more = || !self.output.buffer().is_empty() || self.is_readable(PollTimeout::from(SILENCE_MS));
            if is_enough || !has_more() || self.read_chunk() == 0 {
                break;
            }
        }
        match self.line.strip_suffix(b"\n") {
            Some(line) => Some(Quoted::new(line)),
            None if self.line.is_empty() => None,
            None => Some(Quoted::beginning_of(&self.line)),
        }
    }

    /// Refuses a line that is too long, even before its end has arrived. The line break does not count.
    fn check_line_length(&self) -> Result<(), ProtocolError> {
        let content = self.line.strip_suffix(b"\n").unwrap_or(&self.line);
        if content.len() > limits::LINE_BYTES {
            return Err(LineProblem::TooLong.of(Quoted::beginning_of(&self.line)));
        }
        Ok(())
    }

    /// Appends what has arrived of the next line to `line`, after at most one read. Returns the number of bytes, which
    /// is 0 at the end of the pipe.
    fn read_chunk(&mut self) -> usize {
        while self.output.fill_buf().is_err_and(|error| error.kind() == io::ErrorKind::Interrupted) {}
        let available = self.output.buffer();
        let length = memchr::memchr(b'\n', available).map_or(available.len(), |end| end + 1);
        log::trace!(target: LINES, "{} -> {}", self.name, shown(&available[..length]));
        self.line.extend_from_slice(&available[..length]);
        self.output.consume(length);
        length
    }
}

/// Programs that listen on a socket instead of answering `init`.
impl NodePipes {
    /// Notes that the node is given `init`.
    pub fn begin_init(&mut self, runtime: Runtime) {
        self.listener = ListenerMonitor::new(self.name, self.process, runtime);
    }

    /// Notes that the node has answered `init`. Its sockets are no error then.
    pub fn end_init(&mut self) {
        self.listener = None;
    }

    /// See [`WallClockProgram::poll_listener`](splitbrain_orchestrator::WallClockProgram::poll_listener).
    pub fn poll_listener(&mut self) -> Result<(), ProtocolError> {
        if !self.is_debugged
            && let Some(monitor) = self.listener.as_mut()
        {
            monitor.poll(has_unread(self.input.as_ref()))?;
        }
        Ok(())
    }

    /// See [`ListenerMonitor::await_listener`].
    pub fn await_listener(&mut self) {
        if let Some(monitor) = &mut self.listener {
            monitor.await_listener(|| has_unread(self.input.as_ref()) && matches!(self.child.try_wait(), Ok(None)));
        }
    }
}

fn write_logged(node: NodeName, input: &mut ChildStdin, bytes: &[u8]) -> io::Result<usize> {
    let count = input.write(bytes)?;
    log::trace!(target: LINES, "{node} <- {}", shown(&bytes[..count]));
    Ok(count)
}

fn shown(lines: &[u8]) -> String {
    on_one_line(String::from_utf8_lossy(lines).trim_end()).into_owned()
}

fn has_unread(input: Option<&ChildStdin>) -> bool {
    input.is_some_and(|input| rustix::io::ioctl_fionread(input).is_ok_and(|bytes| bytes > 0))
}

/// Exchanges.
impl NodePipes {
    /// Sends lines whose exchanges have not begun, as far as the pipe has room for them. Returns the number of bytes
    /// that were sent.
    pub fn send_ahead(&mut self, lines: &[u8]) -> usize {
        if lines.is_empty() || !self.is_trusted() && self.is_readable(PollTimeout::ZERO) {
            return 0;
        }
        // An error is ignored here, and found when the first of these exchanges begins.
        self.write_some(lines).unwrap_or(0)
    }

    /// Begins an exchange, and sends the `rest` of its line. The part before was sent ahead.
    ///
    /// # Errors
    /// The node is dead, or has closed its input.
    pub fn send_rest(&mut self, rest: &[u8]) -> Result<(), ProtocolError> {
        if !self.is_debugged {
            self.watchdog.begin(self.name, self.process);
            if self.is_supervisor {
                splitbrain_sys::enter_tracee_mode();
            }
        }
        self.write(rest)
    }

    /// Begins an exchange, and sends its line, which ends with a line break.
    ///
    /// # Errors
    /// The node has written a line since the last exchange, is dead, or has closed its input.
    pub fn send(&mut self, line: &[u8]) -> Result<(), ProtocolError> {
        let is_first = self.last_input.is_empty();
        self.note_input(line);
        // Before the first exchange this check would depend on how fast the program starts. A line that comes too early
        // is then found in the answer.
        if !is_first && !self.is_trusted() && self.is_readable(PollTimeout::ZERO) {
            return Err(self.explain_unexpected_output());
        }
        self.send_rest(line)
    }

    /// Waits for the next line of the node, and returns it without its line break.
    ///
    /// # Errors
    /// The node died or closed its output, the line is too long, or the step took too long.
    pub fn receive(&mut self) -> Result<&[u8], ProtocolError> {
        self.line.clear();
        while !self.line.ends_with(b"\n") {
            if self.output.buffer().is_empty() {
                self.await_output()?;
            }
            let count = self.read_chunk();
            self.check_line_length()?;
            if count == 0 {
                return Err(self.explain_end_of_line());
            }
        }
        Ok(&self.line[..self.line.len() - 1])
    }

    /// Ends an exchange.
    ///
    /// # Errors
    /// The node has written more lines than belong to the exchange.
    pub fn finish(&mut self) -> Result<(), ProtocolError> {
        self.watchdog.end();
        if self.output.buffer().is_empty() { Ok(()) } else { Err(self.explain_unexpected_output()) }
    }

    /// Ends an exchange while the node has lines of the next ones. Lines that have arrived may belong to those.
    pub fn finish_before_next(&mut self) {
        self.watchdog.end();
    }

    /// See [`Host::kill`](splitbrain_orchestrator::Host::kill).
    pub fn kill(&mut self) {
        splitbrain_sys::leave_tracee_mode();
        // The node may have died in a step, and the run may continue after that.
        self.watchdog.end();
        // After the end of a process its pid may belong to another one, so only a living one is killed.
        if let Ok(None) = self.child.try_wait() {
            self.process.end();
            if self.wait_for(KILL_WAIT).is_none() {
                // The guard cannot end its program. The master kills that at the end.
                let _ = self.child.kill();
                let _ = self.wait_for(EXIT_WAIT);
            }
        }
        self.interruption.unregister_node(self.process.pid());
        self.flush_log();
    }

    /// Makes sure that the log has all that the node has written so far.
    pub fn flush_log(&self) {
        if let Some(pipe) = &self.log_pipe {
            pipe.flush();
        }
    }

    /// Notes the line that the node has now, for the error if the node dies.
    pub fn note_input(&mut self, line: &[u8]) {
        self.last_input.clear();
        self.last_input.extend_from_slice(&line[..line.len().min(QUOTABLE_BYTES)]);
        self.last_input_length = line.len();
    }

    /// Writes as much as the pipe has room for, without waiting. Returns the number of bytes.
    ///
    /// # Errors
    /// The node has closed its input, and lives on.
    pub fn write_some(&mut self, bytes: &[u8]) -> Result<usize, ProtocolError> {
        if bytes.is_empty() {
            return Ok(0);
        }
        let Some(input) = &mut self.input else { return Ok(0) };
        match write_logged(self.name, input, bytes) {
            Ok(count) => Ok(count),
            Err(error) if [io::ErrorKind::Interrupted, io::ErrorKind::WouldBlock].contains(&error.kind()) => Ok(0),
            // The bytes count as written if the node is dead: the end of its output shows that.
            Err(_) => self.explain_closed_input().map(|()| bytes.len()),
        }
    }

    /// Returns the next line without its line break, or `None` if no whole line has arrived.
    ///
    /// # Errors
    /// The output has ended, or the line is too long.
    pub fn try_receive(&mut self) -> Result<Option<&[u8]>, ProtocolError> {
        if self.line.ends_with(b"\n") {
            self.line.clear();
        }
        while !self.line.ends_with(b"\n") {
            // Only Linux kills a program together with its guard, which closes the pipe.
            let end = if platform().is_linux() { None } else { self.child.try_wait().ok().flatten() };
            if self.is_silent() {
                if let Some(status) = end {
                    return Err(self.explain_death(status));
                }
                return Ok(None);
            }
            if self.read_chunk() == 0 {
                return Err(self.explain_end());
            }
            self.check_line_length()?;
        }
        Ok(Some(&self.line[..self.line.len() - 1]))
    }

    /// Returns file descriptors that are ready when the node has written something, and, if `wants_room` is set, when
    /// it can take more input.
    pub fn poll_fds(&self, wants_room: bool) -> Vec<PollFd<'_>> {
        let mut fds = vec![PollFd::new(self.output.get_ref().as_fd(), PollFlags::POLLIN)];
        if wants_room && let Some(input) = &self.input {
            fds.push(PollFd::new(input.as_fd(), PollFlags::POLLOUT));
        }
        fds
    }

    /// Binds the process to the CPUs of the calling thread. A message to the same CPU arrives soonest.
    pub fn join_master(&self) {
        match self.process {
            NodeProcess::Node(process) => platform().set_cpus(process, &platform().cpus_of(THIS_THREAD)),
            NodeProcess::Guard(_) => self.process.send(container::JOIN_PROCESSOR),
        }
    }

    /// Returns whether a signal has ended the process, other than SIGABRT, which programs raise themselves when they
    /// fail.
    pub fn was_killed_from_outside(&mut self) -> bool {
        let Ok(Some(status)) = self.child.try_wait() else { return false };
        status.signal().is_some_and(|signal| signal != Signal::SIGABRT as i32)
    }

    /// Returns whether the node is alive and has written nothing that was not read.
    pub fn is_silent(&self) -> bool {
        self.output.buffer().is_empty() && !self.is_readable(PollTimeout::ZERO)
    }

    /// Prepares the process for the next run, in which its log starts over.
    pub fn reset_for_next_run(mut self) -> Self {
        self.flush_log();
        self.log = None;
        self.last_input.clear();
        self
    }

    /// See [`Host::close`](splitbrain_orchestrator::Host::close).
    pub fn close(&mut self) {
        if let (NodeProcess::Node(process), Ok(None)) = (self.process, self.child.try_wait()) {
            // The exit of a process takes as long as many steps, and all nodes exit now, so all CPUs help.
            platform().set_cpus(process, allowed_cpus());
            // A built-in node has nothing to finish, because it writes its records before it answers.
            self.process.end();
            self.is_ended = true;
        }
        self.input = None;
    }

    /// See [`Host::wait`](splitbrain_orchestrator::Host::wait).
    pub fn wait(&mut self) -> Result<(), ProtocolError> {
        if self.is_ended {
            self.kill();
            return Ok(());
        }
        let bound = Duration::from_secs(limits::LEAVE_WALL_SECONDS);
        let mut status = self.wait_for(bound);
        if status.is_none() {
            self.process.send(Signal::SIGTERM);
            status = self.wait_for(bound);
        }
        // The check comes first because a process that the node has started may keep the pipe open without writing.
        let stray = if self.is_readable(PollTimeout::ZERO) { self.unexpected_line() } else { None };
        let result = match (stray, status) {
            (Some(line), _) => Err(LineProblem::AfterDone.of(line)),
            (None, None) => Err(ProtocolError::DidNotLeave { signal: Signal::SIGKILL.as_str() }),
            (None, Some(status)) if status.success() => Ok(()),
            (None, Some(status)) if status.signal() == Some(Signal::SIGTERM as i32) => {
                Err(ProtocolError::DidNotLeave { signal: Signal::SIGTERM.as_str() })
            }
            (None, Some(status)) => Err(ProtocolError::DiedAtTheEnd { how: how_it_died(status) }),
        };
        self.kill();
        result
    }

    /// Appends to `text` what a user program has written to its standard error since the last call. Of a
    /// long text, later calls return the rest. Returns the offsets between which the log has grown, if it has.
    pub fn read_log(&mut self, text: &mut String) -> Option<[u64; 2]> {
        if self.process.is_built_in() {
            return None;
        }
        // Errors are ignored: the log is only shown to people, and does not change the run.
        if self.log.is_none() {
            let mut log = File::open(&self.stderr).ok()?;
            log.seek(SeekFrom::Start(self.log_length)).ok()?;
            self.log = Some(log);
        }
        let log = self.log.as_ref()?;
        let mut bytes = Vec::new();
        let count = log.take(MAX_TAIL_BYTES).read_to_end(&mut bytes).ok()?;
        self.has_unread_log = count as u64 == MAX_TAIL_BYTES;
        if bytes.is_empty() {
            return None;
        }
        text.push_str(&String::from_utf8_lossy(&bytes));
        let end = log.metadata().ok()?.len();
        let start = std::mem::replace(&mut self.log_length, end);
        (start < end).then_some([start, end])
    }
}

impl HostedProcess for NodePipes {
    fn log(&self) -> &Path {
        self.flush_log();
        &self.stderr
    }

    fn last_log_lines(&self, offset: u64) -> Vec<String> {
        self.log_tail.read(self.log(), offset)
    }

    fn full_disk(&self) -> Option<SystemError> {
        let directory = self.stderr.parent()?;
        let attempt = || format!("write the files of a node in {}", directory.display());
        full_file_system(directory).map(SystemError::while_trying(attempt))
    }

    fn listener(&self) -> Option<Transport> {
        self.listener.as_ref()?.listener()
    }

    fn owes_init_ok(&self) -> bool {
        self.listener.is_some()
    }

    fn pause(&self) {
        self.process.send(container::PAUSE);
    }

    fn resume(&self) {
        self.process.send(Signal::SIGCONT);
    }
}

/// Ends the process, so that none outlives the run.
impl Drop for NodePipes {
    fn drop(&mut self) {
        self.kill();
    }
}
