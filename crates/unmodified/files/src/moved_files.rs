//! Saves the user's files that a node has moved into its private directories or into `{data}`, before a fault or the
//! end of the run changes or deletes them. Each file is saved once.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fs::{self, Metadata};
use std::io::{self, Write as _};
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::SystemTime;

use splitbrain_container::{MissingProtection, PRIVATE_DIRECTORIES};
use splitbrain_core::base::{NodeName, counted};
use splitbrain_core::run_directory::OwnerAccess;
use splitbrain_os::fixed_modes;
use splitbrain_os::platform::platform;
use splitbrain_os::progress_line::print_over_progress;
use splitbrain_os::temporary::{create_untracked_directory, keep_directory};

use crate::backups::take_backup_notes;
use crate::original_file::{Fingerprint, removed_data_directory};
use crate::originals::{UserFiles, files_below};
use crate::saving::{copy_with_time, create_saved_directory};

/// The file in the directory of all nodes that has the messages about saved files, one per line.
pub const SAVED_FILES: &str = "saved-files";

/// The directories of a node that end with the run. Dropping this saves the files that were moved there.
pub struct NodeDirectories {
    node: NodeName,
    /// The private directories, in the order of [`PRIVATE_DIRECTORIES`], if the node has a network.
    private: Option<[OwnedFd; 3]>,
    data: PathBuf,
    /// When `data` was created, as found at the node's first start.
    data_born: Option<SystemTime>,
    /// The directory of all nodes.
    nodes: PathBuf,
    user_files: Rc<RefCell<UserFiles>>,
    saved: RefCell<BTreeSet<FileIdentity>>,
    has_had_moved_files: Cell<bool>,
    /// What the private directories of the node's earlier starts have shown.
    missing_protection: Option<MissingProtection>,
}

/// A directory: its path for this process, and its name for the user.
type Directory = (PathBuf, &'static str);

/// A device and an inode number, with a fingerprint because the numbers are reused.
type FileIdentity = (u64, u64, Option<Fingerprint>);

fn identity_of(path: &Path, file: &Metadata) -> FileIdentity {
    (file.dev(), file.ino(), Fingerprint::all_of(path, file).next())
}

impl NodeDirectories {
    /// Takes the data directory of a node. `nodes` is the directory of all nodes.
    pub fn new(node: NodeName, data: PathBuf, nodes: &Path, user_files: &Rc<RefCell<UserFiles>>) -> Self {
        // Without this time, moved files are still recognized by their fingerprints and samples.
        let data_born = data.metadata().ok().and_then(|status| platform().birth_time(&data, &status));
        let (nodes, user_files) = (nodes.to_owned(), Rc::clone(user_files));
        Self {
            node,
            private: None,
            data,
            data_born,
            nodes,
            user_files,
            saved: RefCell::default(),
            has_had_moved_files: Cell::new(false),
            missing_protection: None,
        }
    }

    /// Returns the node's `/tmp`, which its next start gets again.
    pub fn tmp(&self) -> Option<&OwnedFd> {
        self.private.as_ref().map(|[tmp, ..]| tmp)
    }

    /// Takes the private directories of a node that has started. Only `/tmp` still has its earlier files.
    pub fn replace(&mut self, private: [OwnedFd; 3]) {
        self.save_moved_files(self.private_directories().skip(1));
        self.missing_protection = self.missing_protection();
        self.private = Some(private);
    }

    /// Saves the moved files in `{data}`.
    pub fn save_data(&self) {
        self.save_moved_files(self.data_directories());
    }

    /// Saves the moved files in all directories, and reports the backups of removed files.
    pub fn save_all(&self) {
        self.save_moved_files(self.private_directories().chain(self.data_directories()));
        // A warning would fail the second run of a script that replaces its own results, under `--deny-warnings`.
        for note in take_backup_notes(&self.nodes, self.node) {
            self.tell("note", &note);
        }
    }

    /// Returns whether a moved file has been found so far.
    pub fn has_had_moved_files(&self) -> bool {
        self.has_had_moved_files.get()
    }

    /// Returns the cause if the node has ever used the user's files without protection.
    pub fn missing_protection(&self) -> Option<MissingProtection> {
        let (run, _) = self.private_directories().find(|(_, name)| *name == "/run")?;
        self.missing_protection.or_else(|| MissingProtection::find_in(&run))
    }

    fn private_directories(&self) -> impl Iterator<Item = Directory> {
        // They are not mounted in the namespace of this process. With the dot, the path is not that of a link.
        let path_of = |directory: &OwnedFd| format!("/proc/self/fd/{}/.", directory.as_raw_fd()).into();
        self.private.iter().flatten().map(path_of).zip(PRIVATE_DIRECTORIES)
    }

    fn data_directories(&self) -> [Directory; 2] {
        [(self.data.clone(), "{data}"), (removed_data_directory(&self.nodes, self.node), "{data}.removed")]
    }

    fn save_moved_files(&self, directories: impl IntoIterator<Item = Directory>) {
        let (mut user_files, mut saved) = (self.user_files.borrow_mut(), self.saved.borrow_mut());
        user_files.add_removed(&self.nodes);
        let (mut moved, mut access) = (Vec::new(), Vec::new());
        for (root, name) in directories.into_iter().filter(|(root, _)| !root.is_symlink() && may_have_files(root)) {
            access.push(OwnerAccess::to_directories(&root));
            for (source, metadata) in files_below(&root, usize::MAX) {
                if saved.contains(&identity_of(&source, &metadata))
                    || !user_files.was_moved(&source, &metadata, self.data_born)
                {
                    continue;
                }
                let path = Path::new(name).join(source.strip_prefix(&root).expect("it was found there"));
                moved.push(MovedFile { source, path, metadata });
            }
        }
        let Some(example) = moved.iter().map(|file| &file.path).min() else { return };
        self.has_had_moved_files.set(true);
        let (node, count) = (self.node, counted(moved.len() as u64, "file"));
        let outcome = match save(&moved) {
            Ok(directory) => {
                saved.extend(moved.iter().map(|file| identity_of(&file.source, &file.metadata)));
                format!("saved in {}", directory.display())
            }
            Err(error) => format!("LOST, because saving failed: {error}"),
        };
        let warning =
            format!("{node} moved {count} of yours into a temporary directory, for example {example:?}; {outcome}");
        self.tell("warning", &warning);
    }

    fn tell(&self, label: &str, message: &str) {
        // This is printed at once, because the run may stop before it reports its gaps.
        print_over_progress(&format!("{label}: {message}\n"));
        // An error is ignored: the message is on standard error too.
        let file = fixed_modes::append(&self.nodes.join(SAVED_FILES));
        let _ = file.and_then(|mut file| writeln!(file, "{message}"));
    }
}

impl Drop for NodeDirectories {
    fn drop(&mut self) {
        self.save_all();
        // It depends on the host, so it must not stay in the record.
        // Most nodes have no such directory, so an error is expected.
        let _ = fs::remove_dir_all(removed_data_directory(&self.nodes, self.node));
    }
}

/// Returns `false` if there is certainly no regular file below `root`. Most private directories have none, and this
/// needs no status of any entry.
fn may_have_files(root: &Path) -> bool {
    let mut unread = vec![root.to_owned()];
    while let Some(directory) = unread.pop() {
        // After an error the caller must do the full scan, for which it makes directories accessible.
        let Ok(entries) = fs::read_dir(directory) else { return true };
        for entry in entries {
            let Ok(entry) = entry else { return true };
            match entry.file_type() {
                Ok(kind) if kind.is_dir() => unread.push(entry.path()),
                Ok(kind) if !kind.is_file() => {}
                _ => return true,
            }
        }
    }
    false
}

/// A user file in a directory of a node.
struct MovedFile {
    /// Its path for this process, and for the user.
    source: PathBuf,
    path: PathBuf,
    metadata: Metadata,
}

/// Copies files into a new directory, and returns that directory.
fn save(files: &[MovedFile]) -> io::Result<PathBuf> {
    let parent = keep_directory();
    let kept = create_untracked_directory(&parent).and_then(|()| create_saved_directory(&parent));
    // Any place is better than none.
    let directory = kept.or_else(|_| create_saved_directory(&std::env::temp_dir()))?;
    let copy = |file: &MovedFile| {
        let target = directory.join(file.path.strip_prefix("/").unwrap_or(&file.path));
        if let Some(parent) = target.parent() {
            fs::create_dir_all(parent)?;
        }
        let _access = OwnerAccess::to_read(&file.source);
        copy_with_time(&file.source, &file.metadata, &target)
    };
    // One failure must not keep the other files from being saved.
    let errors: Vec<_> = files.iter().filter_map(|file| copy(file).err()).collect();
    match errors.first() {
        Some(error) => Err(io::Error::other(format!("{error}; any others are in {}", directory.display()))),
        None => Ok(directory),
    }
}
