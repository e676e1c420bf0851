//! The paths of a node's directories, on the host and as the node sees them.

use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use splitbrain_container::{FOLDER_OF_NODES, RawPath};
use splitbrain_core::base::NodeName;
use splitbrain_files::NodeDirectories;

use crate::process::{Processes, absolute};

impl Processes {
    /// Returns the directory with all files of a node, which outlive its process.
    pub(super) fn directory_of(&self, name: NodeName) -> PathBuf {
        self.nodes.join(name.to_string())
    }

    /// Returns the directory `{data}` of a server. It is not `Spawner::files`, where servers that speak the node
    /// protocol keep what they report to the master.
    pub(super) fn data_of(&self, name: NodeName) -> PathBuf {
        absolute(&self.directory_of(name).join("files"))
    }

    /// Returns the path under which a node sees its data directory.
    pub(super) fn data_as_seen_by(&self, server: NodeName) -> PathBuf {
        let mut data = self.data_of(server);
        if self.renames_nodes
            && let Ok(inside) = data.strip_prefix(absolute(&self.nodes))
        {
            data = Path::new(FOLDER_OF_NODES).join(inside);
        }
        data
    }

    /// Returns the directories that stay shared even if they are in `/tmp`, which each node has of its own: nodes and
    /// the user exchange files in them. `directory` is where the program begins. A directory that this user cannot reach
    /// is left out.
    pub(super) fn shared_directories(&self, directory: Option<&str>) -> Vec<RawPath> {
        let shared = [Some(Path::new(".")), Some(self.nodes.as_path()), directory.map(Path::new)];
        shared.into_iter().flatten().filter_map(|directory| directory.canonicalize().ok()).map(RawPath::from).collect()
    }

    pub(super) fn keep_directories(&mut self, node: NodeName, private: [OwnedFd; 3]) {
        let data = self.data_of(node);
        let new = || NodeDirectories::new(node, data, &self.nodes, &self.user_files);
        self.directories.entry(node).or_insert_with(new).replace(private);
    }
}
