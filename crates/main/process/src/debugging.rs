//! Connects supervisors to `master debug`.

use std::os::fd::{AsRawFd as _, RawFd};
use std::os::unix::net::UnixStream;
use std::process::Command;
use std::rc::Rc;

use splitbrain_core::base::{Incarnation, NodeName, SystemError};

/// How a debugger takes part in a run.
#[derive(Clone)]
pub struct DebugHook {
    /// The node that it may stop for any time. With `None` it follows all supervised nodes, and stops none.
    pub node: Option<NodeName>,
    /// Takes the socket to a supervisor that is starting.
    pub connect: Rc<dyn Fn(NodeName, Incarnation, UnixStream)>,
}

impl DebugHook {
    /// Lets a supervisor inherit a socket to the debugger, if that is interested in it.
    pub(super) fn link(
        &self,
        node: NodeName,
        incarnation: Incarnation,
        supervisor: &mut Command,
    ) -> Result<Option<RawFd>, SystemError> {
        if self.node.is_some_and(|debugged| debugged != node) {
            return Ok(None);
        }
        let (ours, theirs) =
            UnixStream::pair().map_err(SystemError::while_trying(|| format!("connect the debugger to {node}")))?;
        (self.connect)(node, incarnation, ours);
        let fd = theirs.as_raw_fd();
        splitbrain_sys::pass_fd(supervisor, theirs);
        Ok(Some(fd))
    }
}
