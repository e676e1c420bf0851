//! Remembers the node's path for each beginning of a path that the kernel may report.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// A map from paths of the host to paths of the node.
#[derive(Default)]
pub(super) struct NodePaths {
    by_host_path: BTreeMap<OsString, PathBuf>,
    /// The same pairs, in an order that keeps a directory of the node together with all that is below it.
    by_node_path: BTreeSet<(PathBuf, OsString)>,
}

impl NodePaths {
    pub const fn new() -> Self {
        Self { by_host_path: BTreeMap::new(), by_node_path: BTreeSet::new() }
    }

    pub fn get(&self, on_host: &Path) -> Option<&PathBuf> {
        self.by_host_path.get(on_host.as_os_str())
    }

    pub fn insert(&mut self, on_host: OsString, in_node: PathBuf) {
        if let Some(old) = self.by_host_path.insert(on_host.clone(), in_node.clone()) {
            self.by_node_path.remove(&(old, on_host.clone()));
        }
        self.by_node_path.insert((in_node, on_host));
    }

    /// Returns the paths of the node at or below a directory, each with its path on the host.
    pub fn below(&self, directory: &Path) -> impl Iterator<Item = &(PathBuf, OsString)> {
        let rest = self.by_node_path.range((directory.to_owned(), OsString::new())..);
        rest.take_while(move |(in_node, _)| in_node.starts_with(directory))
    }
}
