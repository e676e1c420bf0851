//! Collects the snapshots that the commands of a script take.

use std::cell::{Ref, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use crate::base::SystemError;
use crate::trace::{Event, EventHeader, Observer, ScriptEvent};

/// The snapshots that a run has taken. Clones share them: one clone observes the run, and another compares at the end.
#[derive(Clone, Debug, Default)]
pub struct TakenSnapshots(Rc<RefCell<Vec<Snapshot>>>);

/// A snapshot that a command of the script has taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// The line number of the command in the script.
    pub line: usize,
    /// The name that the command gives.
    pub name: String,
    /// The content.
    pub text: String,
}

impl Observer for TakenSnapshots {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        if let Event::Script(ScriptEvent::Snapshot { line, name, text }) = event {
            let snapshot = Snapshot { line: *line, name: (*name).to_owned(), text: (*text).to_owned() };
            self.0.borrow_mut().push(snapshot);
        }
        Ok(())
    }
}

impl TakenSnapshots {
    /// Returns the texts of the snapshots by name.
    #[must_use]
    pub fn texts(&self) -> BTreeMap<String, String> {
        self.0.borrow().iter().map(|Snapshot { name, text, .. }| (name.clone(), text.clone())).collect()
    }

    /// Returns the snapshots in the order in which they were taken.
    #[must_use]
    pub fn in_order(&self) -> Ref<'_, Vec<Snapshot>> {
        self.0.borrow()
    }
}
