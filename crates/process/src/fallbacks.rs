//! The features that this host lacks, as gaps of every run that needed them.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use splitbrain_core::gap::{Gap, GapKind};

/// The fallbacks so far. Clones share them, because later runs reuse a fallback without probing again.
#[derive(Clone, Default)]
pub(super) struct HostFallbacks(Rc<RefCell<BTreeSet<String>>>);

impl HostFallbacks {
    pub fn note_shared_directories(&self, reason: &str) {
        self.0.borrow_mut().insert(format!(
            "{reason}, so all nodes share `/tmp`, `/run`, `/dev/shm` and System V memory with this machine"
        ));
    }

    pub fn note_real_time(&self, reason: &str) {
        self.0.borrow_mut().insert(format!(
            "programs with sockets run in real time on this host ({reason}), so the run may not repeat and assertions \
             are off; allow ptrace, or choose real time with `--time wall`"
        ));
    }

    pub fn note_shim(&self) {
        let message = "the supervisor cannot run the program here, so a module in its interpreter provides virtual \
                       time, without disk faults and assertions; see `master help manual virtual-time`";
        self.0.borrow_mut().insert(message.to_owned());
    }

    pub fn gaps(&self) -> Vec<Gap> {
        self.0.borrow().iter().map(|message| Gap::warning(GapKind::HostFallback, message)).collect()
    }
}
