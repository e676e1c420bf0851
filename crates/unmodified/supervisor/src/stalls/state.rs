//! What stalls keep for a process and for a thread.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;

use crate::abi::Address;
use crate::arch::BreakpointCode;
use crate::maps::Mapping;
use crate::stalls::policy::{PlaceName, SiteDensity};

/// An instruction that can have a breakpoint.
pub(super) struct CodeSite {
    /// The address in its file.
    pub address: u64,
    /// The code that a breakpoint replaces.
    pub replaced: BreakpointCode,
    pub place: PlaceName,
    pub function: Rc<str>,
    /// The fingerprint of that function.
    pub fingerprint: u64,
    /// What the instruction does, in words.
    pub description: Option<String>,
    /// The least density that includes it. `None` if only a command can name it.
    pub density: Option<SiteDensity>,
}

/// The sites in an address space. A site stays known without its breakpoint, because a child may have inherited that.
#[derive(Clone, Default)]
pub struct Breakpoints {
    pub(super) sites: BTreeMap<Address, Rc<CodeSite>>,
    /// The mappings that have been searched for sites.
    pub(super) searched: Vec<MappingId>,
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

    pub fn is_empty(&self) -> bool {
        self.sites.is_empty()
    }

    /// Returns the original code at an address, if that is a site.
    pub fn replaced_code(&self, address: Address) -> Option<BreakpointCode> {
        self.sites.get(&address).map(|site| site.replaced)
    }
}

/// Tells a mapping from a later one at the same addresses.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct MappingId {
    pub addresses: Range<Address>,
    file_id: String,
}

impl MappingId {
    pub fn of(mapping: &Mapping) -> Self {
        Self { addresses: mapping.addresses.clone(), file_id: mapping.file_id.clone() }
    }
}

/// What stalls need to know of a thread.
#[derive(Default)]
pub struct ThreadStalls {
    /// Its number in its process, from 0 for the leader.
    pub(super) index: u32,
    pub(super) hits: BTreeMap<PlaceName, u64>,
    /// The instructions whose hits have been counted, and which it has not executed yet. A signal handler can add one.
    counted: BTreeSet<Address>,
}

impl ThreadStalls {
    /// Returns the number that reports give the thread, from 1 for the leader.
    pub(super) fn number(&self) -> u32 {
        self.index + 1
    }

    /// Notes that the thread's next arrival at an instruction only repeats a hit.
    pub(super) fn mark_counted(&mut self, address: Address) {
        self.counted.insert(address);
    }

    /// Returns whether this arrival at an instruction only repeats a hit. The next one counts again.
    pub(super) fn take_counted(&mut self, address: Address) -> bool {
        self.counted.remove(&address)
    }
}
