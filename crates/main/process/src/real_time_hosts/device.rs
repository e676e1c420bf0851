//! The network device of a node, which the master gets from the node's guard.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, ChildStdout, Command, Stdio};

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use splitbrain_container::{
    NodeNamespaces, REFUSED, WipeMonitorConfig, receive_descriptors, send_configs, send_descriptors,
};
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_orchestrator::OutputPipe;
use splitbrain_os::features::HostFeature;

use crate::launcher::{guard_config, output_pipe};

/// A node that was started, and whose guard may still be making the network.
pub struct StartedNode {
    child: Child,
    /// The length that the log of the node had before this start.
    pub log_start: u64,
    pub log_pipe: OutputPipe,
    socket: UnixStream,
}

/// The network of a node.
pub struct NodeNetwork {
    pub device: File,
    /// The pid of the first process in the namespaces of the node.
    pub first_pid: i32,
}

impl StartedNode {
    /// Starts a guard that makes a network. `storage` is that of the node's last incarnation.
    pub fn start(
        namespaces: &NodeNamespaces,
        wipe: Option<WipeMonitorConfig>,
        command: &mut Command,
        log: File,
        storage: Option<&OwnedFd>,
    ) -> Result<Self, SystemError> {
        let attempt = || format!("start {}", namespaces.name);
        let (socket, theirs) = UnixStream::pair().map_err(SystemError::while_trying(attempt))?;
        let log_start = log.metadata().map_err(SystemError::while_trying(attempt))?.len();
        let (log_pipe, stderr) = output_pipe(log).map_err(SystemError::while_trying(attempt))?;
        command.process_group(0).stdin(Stdio::piped()).stdout(OwnedFd::from(theirs)).stderr(stderr);
        let storage: Vec<_> = storage.iter().map(|directory| directory.as_fd()).collect();
        send_descriptors(&socket, &storage, b"-").map_err(SystemError::while_trying(attempt))?;
        let mut child = command.spawn().map_err(SystemError::while_trying(attempt))?;
        send_configs(&mut child, &guard_config(namespaces, wipe));
        Ok(Self { child, log_start, log_pipe, socket })
    }

    /// Waits until the guard has sent the network device, and the node's storage.
    /// From then on the socket serves as the child's output, because it ends with the node.
    pub fn await_network(self, name: NodeName) -> Result<(Child, NodeNetwork, OwnedFd), SystemError> {
        let Self { mut child, socket, .. } = self;
        let received = receive_device(&socket).and_then(|(network, storage)| {
            fcntl(&network.device, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
            Ok((network, storage))
        });
        let (network, storage) =
            received.map_err(SystemError::while_trying(|| format!("create a network namespace for {name}")))?;
        child.stdout = Some(ChildStdout::from(OwnedFd::from(socket)));
        Ok((child, network, storage))
    }
}

fn receive_device(socket: &UnixStream) -> io::Result<(NodeNetwork, OwnedFd)> {
    let mut text = [0; 1024];
    let (length, files) = receive_descriptors(socket, &mut text)?;
    let text = String::from_utf8_lossy(&text[..length]).into_owned();
    // The text is the pid if the guard has succeeded, and otherwise its error.
    if let Ok([device, storage]) = <[OwnedFd; 2]>::try_from(files)
        && let Ok(first_pid) = text.parse()
    {
        return Ok((NodeNetwork { device: File::from(device), first_pid }, storage));
    }
    if text.is_empty() {
        return Err(io::Error::other("its guard process has exited"));
    }
    let reason = match text.strip_prefix(char::from(REFUSED)) {
        Some(refusal) => format!("{refusal}; {}", HostFeature::NetworkDevices.remedy()),
        None => text,
    };
    Err(io::Error::other(reason))
}
