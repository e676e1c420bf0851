//! Keeps the processes of built-in nodes for the next run, because starting them costs more than most scripts do.
//!
//! Such a process gets a [`NodeAssignment`], and then speaks the node protocol. An empty line ends its run: the process
//! drops its machine, closes its data directory, and responds with an empty line.
//!
//! Only a node that is alive at the end of a run stays. `kill` and `crash` kill the process, as in any run.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::ffi::OsString;
use std::io;
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_container::{RawPath, receive_config};
use splitbrain_core::base::NodeName;
use splitbrain_os::fixed_modes;

use crate::cpus::unpin;
use crate::pipes::NodePipes;
use crate::watchdog::Watchdog;

/// The most processes that wait for the next run.
const MAX_WAITING: usize = 32;

/// What a resident node is in one run.
#[derive(Serialize, Deserialize)]
pub(super) struct NodeAssignment {
    /// The file for its standard error.
    pub log: RawPath,
    /// The role and the arguments that `master node` would get for this run alone.
    pub words: Vec<OsString>,
}

/// In a resident node, waits for the next run and switches to its log. Returns the node's role and arguments.
///
/// # Errors
/// The input has ended, or the log cannot be opened.
pub fn accept_assignment() -> io::Result<Vec<OsString>> {
    let assignment: NodeAssignment = receive_config()?;
    nix::unistd::dup2_stderr(fixed_modes::append(&assignment.log)?)?;
    Ok(assignment.words)
}

/// The built-in nodes that wait for the next run. All runs must have the same step limit and the same interruption.
#[derive(Default)]
pub struct ResidentNodes {
    /// The least recently used comes first. A process keeps its name, which `ps` shows.
    waiting: RefCell<VecDeque<(NodeName, NodePipes)>>,
    /// Pipes keep the watchdog of their first run, so all runs share that one.
    pub(super) watchdog: RefCell<Option<Rc<Watchdog>>>,
}

impl ResidentNodes {
    /// Lets the calling thread leave the CPU of the last run, which another job may take before the next one.
    pub fn end_run(&self) {
        unpin();
    }

    /// Takes out the process with this name, unless it has died meanwhile.
    pub(super) fn take(&self, name: NodeName) -> Option<NodePipes> {
        let mut waiting = self.waiting.borrow_mut();
        let index = waiting.iter().position(|(other, _)| *other == name)?;
        let (_, pipes) = waiting.remove(index)?;
        if pipes.is_silent() { Some(pipes.reset_for_next_run()) } else { None }
    }

    /// Ends the run of a node. Its process is killed unless it confirms that.
    pub(super) fn keep(&self, name: NodeName, mut pipes: NodePipes) {
        if pipes.send(b"\n").is_err() {
            return;
        }
        let has_confirmed = pipes.receive().is_ok_and(<[u8]>::is_empty);
        if !has_confirmed || pipes.finish().is_err() {
            return;
        }
        let mut waiting = self.waiting.borrow_mut();
        if waiting.len() == MAX_WAITING {
            waiting.pop_front();
        }
        waiting.push_back((name, pipes));
    }

    /// Kills the processes that wait for a run.
    pub(super) fn kill_waiting(&self) {
        let mut waiting = self.waiting.take();
        // All are killed before the first is waited for.
        for (_, pipes) in &mut waiting {
            pipes.close();
        }
    }
}

impl Drop for ResidentNodes {
    fn drop(&mut self) {
        self.kill_waiting();
    }
}
