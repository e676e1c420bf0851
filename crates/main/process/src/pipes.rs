//! A node's process and its pipes: lines go in, lines come out, and the process ends somehow.
//!
//! A user's node may do anything: it may write lines that nobody asked for, close its pipes, die, or leave processes
//! that keep its pipes open. Each case ends in an error that says what happened. `exchange.rs` moves the lines, and
//! `ending.rs` handles the end of the process.

mod ending;
mod exchange;

use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout};
use std::rc::Rc;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use splitbrain_container as container;
use splitbrain_core::base::log_target::PROCESSES;
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_orchestrator::{HostedProcess, Interruption, ProtocolError, Runtime, Transport};
use splitbrain_os::platform::platform;
use splitbrain_os::temporary::full_file_system;
use splitbrain_protocols::node;

use crate::cpus::THIS_THREAD;
use crate::listener::ListenerMonitor;
use crate::log_tail::last_lines;
use crate::node_process::NodeProcess;
use crate::process_log::ProcessLog;
use crate::storage::NodeStorage;
use crate::watchdog::Watchdog;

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
    pub log: ProcessLog,
    /// The files of a program without a supervisor, which last as long as its process.
    pub storage: Option<Rc<NodeStorage>>,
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
    /// See [`HostedProcess::stop_signal`].
    pub stop_signal: Result<Signal, String>,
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
            storage: None,
            child,
            process,
            input: Some(input),
            output: BufReader::with_capacity(node::PIPE_BYTES, output),
            line: Vec::new(),
            log: ProcessLog::new(stderr),
            last_input: Vec::new(),
            last_input_length: 0,
            watchdog,
            interruption,
            is_debugged: false,
            is_ended: false,
            is_supervisor: false,
            stop_signal: Ok(Signal::SIGTERM),
            listener: None,
        };
        // This comes after `pipes` exists, because an early return then drops them, which ends the process.
        made_nonblocking.map_err(SystemError::while_trying(|| "create a non-blocking pipe".to_owned()))?;
        Ok(pipes)
    }

    /// Binds the process to the CPUs of the calling thread. A message to the same CPU arrives soonest.
    pub fn join_master(&self) {
        match self.process {
            NodeProcess::Node(process) => platform().set_cpus(process, &platform().cpus_of(THIS_THREAD)),
            NodeProcess::Guard(_) => self.process.send(container::JOIN_PROCESSOR),
        }
    }

    /// Prepares the process for the next run, in which its log starts over.
    pub fn reset_for_next_run(mut self) -> Self {
        self.log.close();
        self.last_input.clear();
        self
    }

    /// See [`ProcessLog::read`]. The log of a built-in node is not read.
    pub fn read_log(&mut self, text: &mut String) -> Option<[u64; 2]> {
        if self.process.is_built_in() { None } else { self.log.read(text) }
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

fn has_unread(input: Option<&ChildStdin>) -> bool {
    input.is_some_and(|input| rustix::io::ioctl_fionread(input).is_ok_and(|bytes| bytes > 0))
}

impl HostedProcess for NodePipes {
    fn log(&self) -> &Path {
        self.log.flush();
        &self.log.path
    }

    fn stop_signal(&self) -> Result<Signal, String> {
        self.stop_signal.clone()
    }

    fn last_log_lines(&self, offset: u64) -> Vec<String> {
        last_lines(self.log(), offset)
    }

    fn full_disk(&self) -> Option<SystemError> {
        let directory = self.log.path.parent()?;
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
