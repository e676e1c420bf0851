//! What the disk remembers about an open fd.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

/// The disk's part of a descriptor.
#[derive(Default)]
pub struct DescriptorOnDisk {
    name: RefCell<Option<CachedName>>,
    /// Whether the next sync must report that writeback has failed.
    pub(super) has_sync_error: Cell<bool>,
}

struct CachedName {
    /// How many renames the disk had seen at the lookup.
    renames: u64,
    /// `None` for a file outside the data directory.
    name: Option<Rc<str>>,
}

impl DescriptorOnDisk {
    /// Returns the file's path in the data directory. Any rename may change that, and causes a new lookup.
    pub(super) fn cached_name(&self, renames: u64, look_up: impl FnOnce() -> Option<Rc<str>>) -> Option<Rc<str>> {
        let mut cache = self.name.borrow_mut();
        if let Some(cached) = &*cache
            && cached.renames == renames
        {
            return cached.name.clone();
        }
        let name = look_up();
        *cache = Some(CachedName { renames, name: name.clone() });
        name
    }
}
