//! Where a node keeps its [own files](OwnFiles) from one start to the next. It ends with the run, unless a process
//! takes it along to the next one.

use std::cell::{OnceCell, Ref, RefCell};
use std::fs::{self, Permissions};
use std::io;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::SystemTime;

use rustix::process::geteuid;
use splitbrain_container::{EmulatedMounts, Mirror, NodeNamespaces, OwnFiles, ProjectCopies, TreeKind};
use splitbrain_core::run_directory::remove_tree;
use splitbrain_files::TreeState;
use splitbrain_os::fixed_modes;
use splitbrain_os::temporary::TemporaryDirectory;

use crate::file_clock::await_file_time;

/// The mirror of the host's root directory, within the storage.
const MIRROR: &str = "mirror";

/// The current storage of a node. Clones share it.
#[derive(Clone)]
pub(super) struct StorageSlot(Rc<RefCell<Rc<NodeStorage>>>);

impl StorageSlot {
    /// `node` is the absolute path of the node's directory.
    pub fn new(node: &Path) -> Self {
        Self(Rc::new(RefCell::new(Rc::new(NodeStorage::new(node.join(EmulatedMounts::DIRECTORY))))))
    }

    pub fn get(&self) -> Rc<NodeStorage> {
        Rc::clone(&self.0.borrow())
    }

    pub fn set(&self, storage: Rc<NodeStorage>) {
        self.0.replace(storage);
    }

    /// Lets the next start find none of the node's changes.
    pub fn clear(&self) {
        self.set(Rc::new(NodeStorage::new(self.get().parent.clone())));
    }
}

/// The changes of a node.
pub(super) struct NodeStorage {
    parent: PathBuf,
    /// A directory in `parent`, once one is needed.
    directory: OnceCell<TemporaryDirectory>,
    /// The file system in memory that has the changes, if the node has mounts.
    mount: RefCell<Option<OwnedFd>>,
    /// The directories of the node's latest start, if its mounts are emulated.
    volatile: RefCell<Option<TemporaryDirectory>>,
    /// When the node first ran without a supervisor. It may have written any file since then.
    first_start: OnceCell<SystemTime>,
    /// What its first process has found, if that may be reused by the next run.
    initial_state: OnceCell<TreeState>,
}

impl NodeStorage {
    fn new(parent: PathBuf) -> Self {
        Self {
            parent,
            directory: OnceCell::new(),
            mount: RefCell::new(None),
            volatile: RefCell::new(None),
            first_start: OnceCell::new(),
            initial_state: OnceCell::new(),
        }
    }

    /// Returns the directory of the host for this storage, without symbolic links.
    pub fn directory(&self) -> io::Result<&Path> {
        if let Some(directory) = self.directory.get() {
            return Ok(directory.path());
        }
        fixed_modes::create_dir_all(&self.parent)?;
        let directory = TemporaryDirectory::new_in(&self.parent.canonicalize()?)?;
        // Everybody may write to some directories within, and only root's programs can become another user.
        fs::set_permissions(directory.path(), Permissions::from_mode(if geteuid().is_root() { 0o711 } else { 0o700 }))?;
        Ok(self.directory.get_or_init(|| directory).path())
    }

    /// Returns `files` with their changes in the directory of this storage.
    pub fn holding(&self, files: &OwnFiles) -> io::Result<OwnFiles> {
        Ok(OwnFiles { storage: self.directory()?.join("own").into(), ..files.clone() })
    }

    /// Returns the mount that the node's last start has left.
    pub fn mount(&self) -> Ref<'_, Option<OwnedFd>> {
        self.mount.borrow()
    }

    pub fn keep_mount(&self, mount: OwnedFd) {
        self.mount.replace(Some(mount));
    }

    /// Creates the directories for a start of a node whose mounts the supervisor emulates.
    pub fn emulate_mounts(&self, node: &NodeNamespaces, nodes: &Path) -> io::Result<EmulatedMounts> {
        let volatile = TemporaryDirectory::new_in(self.directory()?)?;
        let mounts = EmulatedMounts::create(node, nodes, volatile.path());
        self.volatile.replace(Some(volatile));
        mounts
    }

    /// Returns a working directory that looks like the project, for a program with neither a supervisor nor mounts.
    pub fn mirror_project(&self, files: &OwnFiles, copies: ProjectCopies<'_>) -> io::Result<PathBuf> {
        let root = self.directory()?.join(MIRROR);
        let project = files.project.strip_prefix("/").expect("the path is absolute");
        let directory = root.join(project);
        if root.exists() {
            return Ok(directory);
        }
        // The ancestors are mirrored too, so that paths with `..` work.
        let mirror =
            Mirror { original: Path::new("/"), kind: TreeKind::User, inner: &[], project: Some(project), copies };
        if let Err(error) = mirror.create(&root) {
            // The next start must not take a part for the whole.
            remove_tree(&root)?;
            return Err(error);
        }
        for shared in files.shared.iter().filter(|shared| shared.parent() == Some(&files.project)) {
            let entry = directory.join(shared.file_name().unwrap_or_default());
            fs::remove_file(&entry)?;
            symlink(shared, entry)?;
        }
        Ok(directory)
    }

    /// Returns the path of the host for which a path in the mirror stands. Any other path stays as it is.
    pub fn outside_mirror(&self, path: &Path) -> PathBuf {
        let inside = self.directory.get().and_then(|it| path.strip_prefix(it.path().join(MIRROR)).ok());
        inside.map_or_else(|| path.to_owned(), |inside| Path::new("/").join(inside))
    }

    /// Notes that the node is about to start without a supervisor. If it `may_be_wiped`, this waits so that none of its
    /// files looks older.
    pub fn note_unsupervised_start(&self, may_be_wiped: bool) {
        self.first_start.get_or_init(if may_be_wiped { await_file_time } else { SystemTime::now });
    }

    pub fn first_unsupervised_start(&self) -> Option<SystemTime> {
        self.first_start.get().copied()
    }

    /// Notes the state that a new process without a supervisor finds, before it gets its first message.
    pub fn note_initial_state(&self) {
        if let Some(root) = self.root() {
            self.initial_state.get_or_init(|| TreeState::of(&root));
        }
    }

    /// Returns whether the program has changed anything since then, other than a cache.
    pub fn has_changed(&self) -> bool {
        self.initial_state.get().zip(self.root()).is_some_and(|(state, root)| state.has_changed(&root))
    }

    /// Returns this process's path of the changes.
    fn root(&self) -> Option<PathBuf> {
        let mounted = self.mount().as_ref().map(|mount| format!("/proc/self/fd/{}/.", mount.as_raw_fd()).into());
        mounted.or_else(|| Some(self.directory.get()?.path().to_owned()))
    }
}

impl Drop for NodeStorage {
    fn drop(&mut self) {
        if self.directory.take().is_some() {
            // This fails while another storage of the node is there.
            let _ = fs::remove_dir(&self.parent);
        }
    }
}
