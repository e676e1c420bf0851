//! The private directories of a supervised node with a network, and the paths that follow from them.

use std::ffi::OsString;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use splitbrain_container::{
    DiskConfig, EmulatedMounts, FOLDER_OF_NODES, ImageMounts, ImageVolumes, NetworkConfig, NodeNamespaces,
    SupervisorConfig,
};
use splitbrain_core::gateway::Access;
use splitbrain_core::node_options::UserIds;
use splitbrain_os::temporary::TemporaryDirectory;

/// What a node finds in its private directories.
pub(super) struct NodeMounts<'a> {
    pub mounts: NodeNamespaces,
    /// The storage of the node's last start, or its root if it runs in an image.
    pub kept: Option<&'a OwnedFd>,
    /// `None` if the kernel mounts the directories.
    pub emulated: Option<EmulatedMounts>,
    /// The ids of its user, if the supervisor emulates them.
    pub user_ids: Option<UserIds>,
}

impl NodeMounts<'_> {
    fn nodes(&self) -> &Path {
        self.mounts.nodes.as_ref().expect("a supervised node mounts the directory of nodes")
    }

    /// Rewrites host paths in an argument of the program to the node's mount point.
    pub fn renamed(&self, word: &str) -> String {
        word.replace(&*self.nodes().to_string_lossy(), FOLDER_OF_NODES)
    }

    /// Does the same for a process above the supervisor, which sees only real mounts.
    pub fn for_helper(&self, word: OsString) -> OsString {
        if self.emulated.is_some() { word } else { self.renamed(&word.to_string_lossy()).into() }
    }

    /// Rewrites the host paths in a configuration. The patterns are exhaustive, so that new fields get noticed.
    pub fn applied_to(&self, mut config: SupervisorConfig) -> SupervisorConfig {
        let mut paths = Vec::new();
        let mut supervisor_paths = vec![&mut config.file_times];
        if let Some(DiskConfig { setup: _, log_file }) = &mut config.disk {
            supervisor_paths.push(log_file);
        }
        if let Some(stacks) = &mut config.stacks {
            supervisor_paths.push(&mut stacks.directory);
        }
        if let Some(log) = &mut config.syscall_log {
            supervisor_paths.push(&mut log.file);
        }
        if let Some(network) = &mut config.network {
            let NetworkConfig {
                hostname: _,
                services: _,
                address: _,
                hosts,
                output_directory,
                project_directory,
                working_directory,
                access,
                driver,
                lookups: _,
            } = network;
            supervisor_paths.extend([hosts, output_directory]);
            paths.extend(project_directory.iter_mut().chain(working_directory));
            let commands = match access {
                Some(Access::Adapter(commands)) => commands.values_mut().collect(),
                Some(Access::Commands(commands)) => commands.commands_mut().collect(),
                Some(Access::Gateway(..)) | None => Vec::new(),
            };
            for word in commands.into_iter().chain(driver).flatten() {
                *word = self.renamed(word);
            }
        }
        // Only the program sees emulated mounts. Its supervisor then needs the host's paths.
        if self.emulated.is_none() {
            paths.extend(supervisor_paths);
        }
        for path in paths {
            if let Ok(inside) = path.strip_prefix(self.nodes()) {
                *path = Path::new(FOLDER_OF_NODES).join(inside).into();
            }
        }
        let image = self.mounts.image.as_ref().map(|image| {
            let new = image.volumes.iter().filter(|volume| !image.storage_of(volume).exists());
            ImageVolumes { all: image.volumes.clone(), new: new.cloned().collect() }
        });
        let own_files = self.mounts.files.clone();
        SupervisorConfig {
            own_files,
            emulated_mounts: self.emulated.clone(),
            user_ids: self.user_ids.clone(),
            image,
            ..config
        }
    }
}

/// The root file systems of one server. The latest outlives a restart, but neither a wipe nor a new image.
pub(super) struct ImageRoots {
    /// The earlier ones stay, so that no other root gets their device numbers during the run.
    mounted: Vec<(ImageMounts, OwnedFd)>,
    scratch: TemporaryDirectory,
    /// Whether the server has been wiped since its last start.
    was_wiped: bool,
}

impl ImageRoots {
    pub fn new(scratch: PathBuf) -> Self {
        Self { mounted: Vec::new(), scratch: TemporaryDirectory::adopt(scratch), was_wiped: false }
    }

    /// Gives the next start a new root, so that the server cannot recover with files outside its volumes.
    pub fn note_wipe(&mut self) {
        self.was_wiped = true;
    }

    /// Returns the root of the server's last start, if that had the same mounts.
    pub fn kept_for(&self, mounts: &ImageMounts) -> Option<&OwnedFd> {
        self.mounted.last().filter(|(last, _)| last == mounts).map(|(_, root)| root)
    }

    pub fn keep(&mut self, mounts: ImageMounts, root: OwnedFd) {
        self.mounted.pop_if(|(last, _)| *last == mounts);
        self.mounted.push((mounts, root));
        self.was_wiped = false;
    }

    /// Returns the path of a new copy that a volume from an earlier start would cover.
    pub fn covered_copy<'m>(&self, mounts: &'m ImageMounts) -> Option<&'m Path> {
        let earlier = self.mounted.last().map_or(&[][..], |(last, _)| &last.copies);
        let is_covered = |path: &&Path| {
            mounts.volumes.iter().any(|volume| path.starts_with(volume) && mounts.storage_of(volume).exists())
        };
        mounts.copies.iter().filter(|copy| !earlier.contains(copy)).map(|(_, path)| &**path).find(is_covered)
    }

    /// Gives mounts the scratch directory of the last start if nothing else differs, and otherwise a new one.
    pub fn with_own_scratch(&self, mounts: ImageMounts) -> ImageMounts {
        let numbered = |number: usize| self.scratch.path().join(format!("image-{number}")).into();
        let as_before = ImageMounts { scratch: numbered(self.mounted.len()), ..mounts };
        if self.kept_for(&as_before).is_some() && !self.was_wiped {
            return as_before;
        }
        ImageMounts { scratch: numbered(self.mounted.len() + 1), ..as_before }
    }
}
