//! The paths of a node's directories, on the host and as the node sees them.

use std::path::{Path, PathBuf};

use splitbrain_container::{FOLDER_OF_NODES, OwnFiles};
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_orchestrator::NodeSpec;

use crate::launcher::unusable_option;
use crate::own_files::own_files;
use crate::process::{Processes, absolute};
use crate::storage::StorageSlot;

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

    /// Returns the own files of a node, unless a sandbox hides the host's from it. `directory` is where its program
    /// begins, if the script has named that.
    pub(super) fn files_of(
        &self,
        name: NodeName,
        program: &NodeSpec,
        directory: Option<&str>,
    ) -> Result<Option<OwnFiles>, SystemError> {
        let Some(confinement) = &self.confinement else {
            return own_files(name, program, directory, &self.nodes).map(Some);
        };
        if program.shared.iter().any(|path| !confinement.shares_host_files() || !path.starts_with(['/', '~'])) {
            let reason =
                "`master grade` gives each node its own copy, and shares only absolute paths under `--box off`";
            return Err(unusable_option("share", reason));
        }
        confinement.shares_host_files().then(|| own_files(name, program, directory, &self.nodes)).transpose()
    }

    pub(super) fn storage_of(&mut self, name: NodeName) -> StorageSlot {
        let directory = absolute(&self.directory_of(name));
        self.storages.entry(name).or_insert_with(|| StorageSlot::new(&directory)).clone()
    }
}
