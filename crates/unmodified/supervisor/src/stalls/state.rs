//! What stalls keep for a process and for a thread.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;

use crate::abi::Address;
use crate::arch::BreakpointCode;
use crate::stalls::policy::{PlaceName, SiteDensity};

/// An instruction that can have a breakpoint.
pub struct CodeSite {
    /// The address in its file.
    pub address: u64,
    /// The code that a breakpoint replaces.
    pub replaced: BreakpointCode,
    pub place: PlaceName,
    pub function: Rc<str>,
    /// The fingerprint of that function.
    pub code: u64,
    /// What the instruction does, in words.
    pub next: Option<String>,
    /// The least density that includes it. `None` if only a command can name it.
    pub density: Option<SiteDensity>,
}

/// The sites in an address space. A site stays known without its breakpoint, because a child may have inherited that.
#[derive(Clone, Default)]
pub struct Breakpoints {
    pub sites: BTreeMap<Address, Rc<CodeSite>>,
    /// The mappings that have been searched: their addresses, and the ids of their files.
    pub(super) searched: Vec<(Range<Address>, String)>,
    /// How many threads the process has created.
    pub(super) created_threads: u32,
    /// Whether it has mapped code since the last search.
    pub(super) has_new_code: bool,
}

impl Breakpoints {
    /// Returns those of a new child process, which has one thread.
    pub fn forked(&self) -> Self {
        Self { created_threads: 0, ..self.clone() }
    }
}

/// What stalls need to know of a thread.
#[derive(Default)]
pub struct ThreadStalls {
    /// Its number in its process, from 0 for the leader.
    pub index: u32,
    pub(super) hits: BTreeMap<PlaceName, u64>,
    /// The instructions whose hits have been counted, and which it has not executed yet. A signal handler can add one.
    pub(super) counted: BTreeSet<Address>,
}
