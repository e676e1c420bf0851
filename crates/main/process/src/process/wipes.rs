//! Finds the files outside `{data}` from which a server could recover after a wipe, where no supervisor does.
//!
//! Without a supervisor, the guard of a wiped node watches which files it opens. In a sandbox, a node can write only
//! to a few directories of its own, and it is enough that a file exists there.

use std::fs;
use std::path::{Path, PathBuf};

use splitbrain_container::{WipeFinding, WipeMonitorConfig};
use splitbrain_core::base::NodeName;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::run_directory::OwnerAccess;
use splitbrain_files::{SurvivorRead, files_below};
use splitbrain_os::file_content::FileContent;

use crate::confinement::ScratchDirectory;
use crate::file_clock::await_file_time;
use crate::process::{Processes, SHIM_DIRECTORY, absolute};

/// The last wipe of a server that has run without a supervisor.
pub(super) struct LastWipe(WipeMonitorConfig);

impl Drop for LastWipe {
    fn drop(&mut self) {
        // It has paths of the host, so it must not stay in the run directory. Mostly it does not exist.
        let _ = fs::remove_file(&self.0.findings);
    }
}

impl Processes {
    pub(super) fn last_wipe(&self, name: NodeName) -> Option<WipeMonitorConfig> {
        self.wipes.get(&name).map(|LastWipe(wipe)| wipe.clone())
    }

    /// Makes the guards of a node's later incarnations watch for the files that it may have written so far.
    pub(super) fn watch_for_old_files(&mut self, name: NodeName) {
        let Some(first_start) = self.storage_of(name).get().first_unsupervised_start() else { return };
        let period = first_start..await_file_time();
        if let Some(LastWipe(wipe)) = self.wipes.get_mut(&name) {
            wipe.period = period;
            return;
        }
        let directory = absolute(&self.directory_of(name));
        let shims = absolute(&self.nodes).join(SHIM_DIRECTORY);
        let data = vec![self.data_of(name).into(), directory.join("data").into()];
        let ignored = vec![directory.join("log").into(), shims.into()];
        // A node with a private `/tmp` finds its directory only under the real path.
        let findings = directory.canonicalize().unwrap_or(directory).join("wipe-findings");
        // It exists only if an earlier master was killed.
        let _ = fs::remove_file(&findings);
        let wipe = WipeMonitorConfig { period, data, ignored, findings: findings.into() };
        self.wipes.insert(name, LastWipe(wipe));
    }

    /// Returns the gap of the first old file that matters, or else says that files could not be watched.
    pub(super) fn wipe_gap(&self, node: NodeName) -> Option<Finding> {
        let name = self.hosts.services.name_of(node);
        let mut blindness = None;
        for finding in self.last_wipe(node)?.read_findings() {
            let (action, path, content) = match finding {
                WipeFinding::OldFile(path, content) => ("read", self.path_for_user(node, &path), content),
                WipeFinding::MovedIntoData(path, content) => {
                    ("used the moved or linked file", Path::new("{data}").join(path), content)
                }
                WipeFinding::IoUring => {
                    blindness.get_or_insert(format!("`io_uring` hides which files {name} opens"));
                    continue;
                }
                WipeFinding::Unwatched => {
                    blindness.get_or_insert(format!("this host does not show which files {name} opens"));
                    continue;
                }
            };
            if let Some(code) = SurvivorRead::after_wipe(&path, content).code() {
                return Some(old_data_gap(&name, action, &path, code));
            }
        }
        blindness.as_deref().map(unwatched_gap)
    }

    fn path_for_user(&self, node: NodeName, in_node: &Path) -> PathBuf {
        let project = std::env::current_dir().unwrap_or_default();
        let path = self.storages[&node].get().outside_mirror(in_node);
        path.strip_prefix(project).unwrap_or(&path).to_owned()
    }
}

fn old_data_gap(node: &str, action: &str, path: &Path, code: Code) -> Finding {
    let message = format!(
        "{node} {action} {}, which was written after its first start and has survived the wipe, because `wipe` empties \
         only the data directory; keep the server's files in {{data}} or $SPLITBRAIN_DATA, and create its inputs \
         before it starts, or as new files after the wipe",
        path.to_string_lossy().escape_debug()
    );
    Finding::new(code, message)
}

fn unwatched_gap(cause: &str) -> Finding {
    let message = format!(
        "{cause}, so it may have recovered from the wipe with files outside its data directory; see `master help \
         manual disks`"
    );
    Finding::new(Code::WipeUnwatched, message)
}

/// Returns the files that a node has written and that may hold data.
pub(super) fn data_files(directory: &ScratchDirectory) -> Vec<PathBuf> {
    let _access = OwnerAccess::to_directories(&directory.on_host);
    let written = files_below(&directory.on_host).filter_map(|(path, file)| {
        let relative = path.strip_prefix(&directory.on_host).expect("it was found there");
        let in_node = Path::new(directory.in_node).join(relative);
        let may_be_data = SurvivorRead::after_wipe(&in_node, FileContent::of(&path)).code().is_some();
        let is_input = directory.original.as_ref().is_some_and(|root| is_unchanged_copy(&file, &root.join(relative)));
        (may_be_data && !is_input).then_some(in_node)
    });
    written.collect()
}

/// Returns whether a file is as it was when it was copied, with its modification time, from `original`.
fn is_unchanged_copy(copy: &std::fs::Metadata, original: &Path) -> bool {
    let Ok(original) = original.symlink_metadata() else { return false };
    original.len() == copy.len() && original.modified().ok() == copy.modified().ok()
}
