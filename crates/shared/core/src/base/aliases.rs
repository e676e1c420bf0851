//! The names that servers have while one message is rendered.
//!
//! A message is built from parts with `format_args!`, or by a `Display` implementation: prose, nodes and users' data.
//! Only the parts that are nodes ask this module for their names, so data cannot be mistaken for a node. `Display` takes
//! no further argument, which is why the names are in a thread-local variable.
//!
//! Deliberately missing: names that outlast a message. Paths, seeds, hashes and wire formats use the nodes' own names.

use std::cell::RefCell;
use std::ops::Range;

/// The name of each service, with the numbers of its servers.
pub(super) type Aliases = Vec<(String, Range<u32>)>;

thread_local! {
    static CURRENT: RefCell<Aliases> = const { RefCell::new(Vec::new()) };
}

/// Calls `render` with these aliases.
pub(super) fn with_aliases<T>(aliases: Aliases, render: impl FnOnce() -> T) -> T {
    /// Restores the aliases also after a panic, which a search survives.
    struct Previous(Aliases);
    impl Drop for Previous {
        fn drop(&mut self) {
            CURRENT.set(std::mem::take(&mut self.0));
        }
    }
    let _previous = Previous(CURRENT.replace(aliases));
    render()
}

/// Returns the alias that the server with this number has now, such as `db2`.
pub(super) fn alias_of(number: u32) -> Option<String> {
    let find = |aliases: &RefCell<Aliases>| {
        let aliases = aliases.borrow();
        let (service, numbers) = aliases.iter().find(|(_, numbers)| numbers.contains(&number))?;
        Some(format!("{service}{}", number - numbers.start + 1))
    };
    // The variable is gone while a thread ends.
    CURRENT.try_with(find).ok()?
}
