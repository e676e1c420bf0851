//! Keeps the processes of programs that can start over. Where runs follow each other, as in a search, the next run
//! reuses them, which spares the start of a program.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_core::base::NodeName;

use crate::pipes::NodePipes;

/// What a process was started with. Only a node with the same key can reuse it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ProcessKey {
    name: NodeName,
    command: Vec<String>,
    hash_seed: u64,
}

/// The processes that wait for the next run.
#[derive(Default)]
pub(super) struct IdleNodes {
    waiting: RefCell<BTreeMap<ProcessKey, NodePipes>>,
    /// Whether a run has reused a process since [`IdleNodes::forget`] was last called.
    were_reused: Cell<bool>,
}

impl IdleNodes {
    /// Returns whether a process waits that this node may be able to reuse.
    pub fn has(&self, name: NodeName, command: &[String]) -> bool {
        self.waiting.borrow().keys().any(|key| key.name == name && key.command == command)
    }

    /// Ends all waiting processes. Returns whether a run has reused any since the last call.
    pub fn forget(&self) -> bool {
        self.waiting.borrow_mut().clear();
        self.were_reused.take()
    }

    /// Returns the slot in which the process of this node waits, whether it is there or not.
    pub fn slot(self: &Rc<Self>, name: NodeName, command: &[String], hash_seed: u64) -> IdleSlot {
        let key = ProcessKey { name, command: command.to_vec(), hash_seed };
        IdleSlot { nodes: Rc::clone(self), key }
    }
}

/// The slot in which the process of one node waits for the next run.
pub(super) struct IdleSlot {
    nodes: Rc<IdleNodes>,
    key: ProcessKey,
}

impl IdleSlot {
    /// Takes the process out, if there is one that is fit for another run.
    pub fn take(&self) -> Option<NodePipes> {
        // A process that has died, or has written something since the last run, cannot be used again.
        let taken = self.nodes.waiting.borrow_mut().remove(&self.key).filter(NodePipes::is_silent)?;
        self.nodes.were_reused.set(true);
        Some(taken.reset_for_next_run())
    }

    /// Puts the process of a node here, unless the next run would find what it has changed in its files.
    pub fn fill(self, pipes: NodePipes) {
        if pipes.storage.as_ref().is_some_and(|storage| storage.has_changed()) {
            return;
        }
        self.nodes.waiting.borrow_mut().insert(self.key, pipes);
    }
}
