//! Finds the files outside `{data}` from which a server could recover after a wipe, where no supervisor does.
//!
//! Without a supervisor, the guard of a wiped node watches which files it opens. In a sandbox, a node can write only
//! to a few directories of its own, and it is enough that a file exists there.

use std::fs::{self, Metadata};
use std::path::{Path, PathBuf};

use splitbrain_container::{WipeFinding, WipeWatch, path_outside_node};
use splitbrain_core::base::NodeName;
use splitbrain_core::gap::{Gap, GapKind};
use splitbrain_core::run_directory::OwnerAccess;
use splitbrain_files::files_below;
use splitbrain_os::file_names::may_hold_data;

use crate::confinement::ScratchDirectory;
use crate::first_starts::await_file_time;
use crate::process::{Processes, SHIM_DIRECTORY, absolute};

/// The last wipe of a server that has run without a supervisor.
pub(super) struct LastWipe(WipeWatch);

impl Drop for LastWipe {
    fn drop(&mut self) {
        // It has paths of the host, so it must not stay in the run directory. Mostly it does not exist.
        let _ = fs::remove_file(&self.0.findings);
    }
}

impl Processes {
    pub(super) fn last_wipe(&self, name: NodeName) -> Option<WipeWatch> {
        self.wipes.get(&name).map(|LastWipe(wipe)| wipe.clone())
    }

    /// Makes the guards of a node's later incarnations watch for the files that it may have written so far.
    pub(super) fn watch_for_old_files(&mut self, name: NodeName) {
        let Some(first_start) = self.context.first_starts.of(name) else { return };
        let period = first_start..await_file_time();
        if let Some(LastWipe(wipe)) = self.wipes.get_mut(&name) {
            wipe.period = period;
            return;
        }
        let directory = absolute(&self.directory_of(name));
        let shims = absolute(&self.nodes).join(SHIM_DIRECTORY);
        let ignored = [self.data_of(name), directory.join("data"), directory.join("log"), shims];
        // A node with a private `/tmp` finds its directory only under the real path.
        let findings = directory.canonicalize().unwrap_or(directory).join("wipe-findings");
        // It exists only if an earlier master was killed.
        let _ = fs::remove_file(&findings);
        let wipe = WipeWatch { period, ignored: ignored.map(Into::into).into(), findings: findings.into() };
        self.wipes.insert(name, LastWipe(wipe));
    }

    pub(super) fn wipe_gap(&self, node: NodeName) -> Option<Gap> {
        let finding = self.last_wipe(node)?.first_finding()?;
        let name = self.hosts.services.name_of(node);
        Some(match finding {
            WipeFinding::OldFile(path) => {
                let project = std::env::current_dir().unwrap_or_default();
                let path = path_outside_node(&path, &self.nodes, &project);
                let path = path.strip_prefix(project).unwrap_or(&path);
                let message = format!(
                    "{name} read {}, which was written between its first start and the wipe, but `wipe` empties only \
                     the data directory; keep the server's files in {{data}} or $SPLITBRAIN_DATA, and create \
                     its inputs before it starts",
                    path.to_string_lossy().escape_debug()
                );
                Gap::warning(GapKind::DataOutsideDisk, message)
            }
            WipeFinding::Unwatched => {
                let message = format!(
                    "this host does not show which files {name} opens, so it may have recovered from the wipe with \
                     files outside its data directory; see \"After a wipe\" in `master help manual disks`"
                );
                Gap::warning(GapKind::HostFallback, message)
            }
        })
    }
}

/// Returns the files that a node has written and that may hold data.
pub(super) fn data_files(directory: &ScratchDirectory) -> Vec<PathBuf> {
    let _access = OwnerAccess::to_directories(&directory.on_host);
    let written = files_below(&directory.on_host, usize::MAX).filter_map(|(path, file)| {
        let relative = path.strip_prefix(&directory.on_host).expect("it was found there");
        let is_input = directory.original.as_ref().is_some_and(|root| is_unchanged_copy(&file, &root.join(relative)));
        (file.len() > 0 && !is_input).then(|| Path::new(directory.in_node).join(relative))
    });
    written.filter(|path| may_hold_data(path)).collect()
}

fn is_unchanged_copy(copy: &Metadata, original: &Path) -> bool {
    let Ok(original) = original.symlink_metadata() else { return false };
    original.len() == copy.len() && original.modified().ok() == copy.modified().ok()
}
