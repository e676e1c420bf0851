//! Saves a file in the host's `/tmp` or `/dev/shm` before a node removes or replaces it.
//!
//! A node takes these directories for its own, but the host's entries there are the user's originals. The removal must
//! reach the host, because nodes exchange files and deliver results there. So the supervisor first writes a backup to
//! its final place, where it survives any end of the run, and the master only reports it.
//!
//! Only files from before the [cutoff](backup_cutoff) are saved. Each can be removed once, so the backups of a search do
//! not grow with the number of its runs.
//!
//! A node may also clear `$TMPDIR`, with the backups in it. These are then saved again, directly in the host's `/tmp`,
//! whose entries a node cannot list.
//!
//! Deliberately missing: empty directories, sockets and named pipes, which hold no data.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Metadata};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use splitbrain_container::{BackupConfig, PRIVATE_DIRECTORIES, RawPath, host_directory_of, host_link_target};
use splitbrain_core::base::{NodeName, counted};
use splitbrain_os::fixed_modes;
use splitbrain_os::platform::platform;

use crate::saving::{copy_or_link, create_saved_directory, free_name, is_saved};

/// A longer file gets a hard link if possible, because copying it could exceed the time limit of a step.
const MAX_COPIED_BYTES: u64 = 64 << 20;

static CUTOFF: OnceLock<Duration> = OnceLock::new();

/// Returns the time since 1970 after which new files count as the work of nodes. It is that of the first call, and so
/// the same for all runs of this process.
pub fn backup_cutoff() -> Duration {
    *CUTOFF.get_or_init(|| SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default())
}

/// Adopts the cutoff of the process that has started this one for one of its runs. No node may have started yet.
pub fn inherit_backup_cutoff(cutoff: Duration) {
    CUTOFF.get_or_init(|| cutoff);
}

/// Makes the backups of one supervisor.
pub struct BackupWriter {
    config: BackupConfig,
    node: NodeName,
    /// The directory of all nodes.
    nodes: PathBuf,
    /// The master's working directory.
    project: PathBuf,
    /// The directories with confirmed backups.
    directories: BTreeSet<PathBuf>,
}

/// The backup of a file. Dropping it deletes the copy if the original is still in its place, as after a failed syscall.
pub struct Backup {
    original: PathBuf,
    file: Metadata,
    directory: PathBuf,
    copy: PathBuf,
    record: BackupRecord,
}

/// What a supervisor tells the master about a backup, as a line of JSON. The paths are the host's.
#[derive(Serialize, Deserialize)]
struct BackupRecord {
    original: RawPath,
    directory: RawPath,
}

impl BackupWriter {
    /// Takes the directory of all nodes, and the master's working directory.
    #[must_use]
    pub fn new(config: BackupConfig, node: NodeName, nodes: PathBuf, project: PathBuf) -> Self {
        Self { config, node, nodes, project, directories: BTreeSet::new() }
    }

    /// Saves a file that is about to lose the name `path`, whose directory has no symbolic links. Returns `None` if it
    /// needs no backup.
    ///
    /// # Errors
    /// The file needs a backup, and has none.
    pub fn back_up(&self, path: &Path, file: &Metadata) -> io::Result<Option<Backup>> {
        let born = platform().birth_time(path, file).or(file.modified().ok());
        let is_new = born.is_some_and(|born| born > SystemTime::UNIX_EPOCH + self.config.cutoff);
        // A link that only stands for an entry of the host can seem old, because birth times lag by a kernel tick.
        let is_users_link = file.is_symlink() && host_link_target(path).is_none();
        let has_data = file.is_file() || is_users_link;
        let is_backup = is_saved(path);
        if (is_new && !is_backup) || !has_data {
            return Ok(None);
        }
        let view = HostView::new();
        let on_host = view.on_host(path);
        let is_in_run = self.nodes.canonicalize().is_ok_and(|nodes| path.starts_with(nodes));
        if is_in_run || !(is_backup || view.is_protected(&on_host, &self.project)) {
            return Ok(None);
        }
        let temporary = view.lasting_directory(&self.config.temporary);
        let may_be_cleared = is_backup || view.is_in_same_entry(path, &temporary) || !temporary.exists();
        let directory = self.directory_in(if may_be_cleared { view.tmp() } else { &temporary })?;
        let copy = free_name(directory.join(on_host.strip_prefix("/").unwrap_or(&on_host)))?;
        let record = BackupRecord { original: on_host.into(), directory: view.on_host(&directory).into() };
        let backup = Backup { original: path.to_owned(), file: file.clone(), directory, copy, record };
        let Err(error) = backup.write() else { return Ok(Some(backup)) };
        backup.discard();
        // A parallel run may just have saved and removed the file.
        if error.kind() == io::ErrorKind::NotFound && !backup.is_original_in_place() { Ok(None) } else { Err(error) }
    }

    fn directory_in(&self, parent: &Path) -> io::Result<PathBuf> {
        match self.directories.iter().find(|directory| directory.parent() == Some(parent)) {
            Some(directory) => Ok(directory.clone()),
            None => create_saved_directory(parent),
        }
    }

    /// Tells the master about a backup whose original has been removed.
    pub fn confirm(&mut self, backup: &Backup) {
        self.directories.insert(backup.directory.clone());
        let line = serde_json::to_string(&backup.record).expect("raw paths can be serialized") + "\n";
        // The file is safe even without the note.
        let list = fixed_modes::append(&list_of(&self.nodes, self.node));
        let _ = list.and_then(|mut list| list.write_all(line.as_bytes()));
    }
}

impl Backup {
    fn write(&self) -> io::Result<()> {
        if self.file.is_symlink() {
            return symlink(fs::read_link(&self.original)?, &self.copy);
        }
        if self.file.len() > MAX_COPIED_BYTES && fs::hard_link(&self.original, &self.copy).is_ok() {
            return Ok(());
        }
        copy_or_link(&self.original, &self.file, &self.copy)
    }

    fn is_original_in_place(&self) -> bool {
        // A parallel run may already have created a file with the same name and inode number.
        let identity = |file: &Metadata| (file.dev(), file.ino(), file.len(), file.modified().ok());
        self.original.symlink_metadata().is_ok_and(|file| identity(&file) == identity(&self.file))
    }

    fn discard(&self) {
        // The copy may be missing, and the directories may have other backups.
        let _ = fs::remove_file(&self.copy);
        for directory in self.copy.ancestors().skip(1).take_while(|above| above.starts_with(&self.directory)) {
            let _ = fs::remove_dir(directory);
        }
    }
}

impl Drop for Backup {
    fn drop(&mut self) {
        if self.is_original_in_place() {
            self.discard();
        }
    }
}

/// Where a supervisor finds the host's directories that its node's private ones cover.
struct HostView {
    /// The host's `/tmp` and `/dev/shm`, each with the supervisor's path for it.
    covered: [(PathBuf, PathBuf); 2],
    /// The host's `/run`, which is out of reach.
    run: PathBuf,
}

impl HostView {
    fn new() -> Self {
        let [tmp, memory, run] = PRIVATE_DIRECTORIES.map(|path| fs::canonicalize(path).unwrap_or_else(|_| path.into()));
        let covered = [tmp, memory].map(|on_host| {
            let mount = host_directory_of(&on_host);
            // There is no such mount if mounts are emulated, or all of the directory is shared.
            let reachable = if mount.exists() { mount } else { on_host.clone() };
            (on_host, reachable)
        });
        Self { covered, run }
    }

    fn on_host(&self, path: &Path) -> PathBuf {
        for (on_host, reachable) in &self.covered {
            if let Ok(inside) = path.strip_prefix(reachable) {
                return on_host.join(inside);
            }
        }
        path.to_owned()
    }

    /// Returns whether a path of the host is in a covered directory, but not in a project that the user keeps there.
    fn is_protected(&self, path: &Path, project: &Path) -> bool {
        self.covered.iter().any(|(covered, _)| {
            let is_in_project = project.starts_with(covered) && path.starts_with(project);
            path.starts_with(covered) && !is_in_project
        })
    }

    /// Returns the supervisor's path for a directory of the host, or for the host's `/tmp` if that one is out of reach.
    fn lasting_directory(&self, directory: &Path) -> PathBuf {
        for (on_host, reachable) in &self.covered {
            if let Ok(inside) = directory.strip_prefix(on_host) {
                return reachable.join(inside);
            }
        }
        if directory.starts_with(&self.run) { self.tmp().to_owned() } else { directory.to_owned() }
    }

    /// Returns the supervisor's path for the host's `/tmp`.
    fn tmp(&self) -> &Path {
        let [(_, tmp), _] = &self.covered;
        tmp
    }

    /// Returns whether two paths of the supervisor are in the same entry of a covered directory, such as `/tmp/app`.
    fn is_in_same_entry(&self, path: &Path, other: &Path) -> bool {
        let is_covered = |directory: &Path| self.covered.iter().any(|(_, reachable)| reachable == directory);
        path.ancestors().any(|entry| entry.parent().is_some_and(is_covered) && other.starts_with(entry))
    }
}

fn list_of(nodes: &Path, node: NodeName) -> PathBuf {
    nodes.join(format!("backups-of-{node}"))
}

/// Returns a note for each directory of backups that the supervisors of a node have reported since the last call.
pub(super) fn take_backup_notes(nodes: &Path, node: NodeName) -> Vec<String> {
    let list = list_of(nodes, node);
    // Most nodes have no list.
    let Ok(lines) = fs::read_to_string(&list) else { return Vec::new() };
    // It describes the host, so it must not stay in the record. If it does, its notes are only repeated.
    let _ = fs::remove_file(list);
    let mut originals = BTreeMap::<PathBuf, Vec<PathBuf>>::new();
    for record in lines.lines().flat_map(serde_json::from_str::<BackupRecord>) {
        originals.entry(record.directory.to_path_buf()).or_default().push(record.original.to_path_buf());
    }
    let note = |(directory, files): (PathBuf, Vec<PathBuf>)| {
        let count = counted(files.len() as u64, "file");
        let example = files[0].display();
        format!(
            "{node} removed or replaced {count} of yours, for example `{example}`; saved in {}",
            directory.display()
        )
    };
    originals.into_iter().map(note).collect()
}
