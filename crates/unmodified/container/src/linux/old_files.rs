//! Decides whether a file that a wiped node opens has content from before the wipe.
//!
//! Only the times of a file tell its age, so a node needs no filter until it is wiped. They do not tell who has
//! written it.

use std::collections::BTreeMap;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use nix::libc;
use splitbrain_os::file_content::FileContent;
use splitbrain_os::platform::platform;

use crate::wipe_findings::{WipeFinding, WipeMonitorConfig};

/// The kernel, the host or the master change these during a run.
const SYSTEM_PATHS: [&str; 7] =
    ["/proc", "/sys", "/etc/gai.conf", "/etc/hosts", "/etc/ld.so.cache", "/etc/nsswitch.conf", "/etc/resolv.conf"];

/// A new file may get the inode number of a removed one, but not its birth time.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct FileIdentity {
    device: u64,
    inode: u64,
    birth: Option<SystemTime>,
}

impl FileIdentity {
    fn of(path: &Path, file: &Metadata) -> Self {
        Self { device: file.dev(), inode: file.ino(), birth: platform().birth_time(path, file) }
    }
}

/// The files that a node has opened since its start.
pub(super) struct OldFiles {
    config: WipeMonitorConfig,
    /// Whether each file that existed at the wipe has old content of which the master does not know. Once the node
    /// writes to a file, its times no longer tell.
    is_old: BTreeMap<FileIdentity, bool>,
}

impl OldFiles {
    pub fn new(config: WipeMonitorConfig) -> Self {
        Self { config, is_old: BTreeMap::new() }
    }

    /// Returns a finding the first time that old content of a file can be read.
    pub fn check_open(&mut self, path: &Path, flags: i32) -> Option<WipeFinding> {
        let must_create = flags & libc::O_CREAT != 0 && flags & libc::O_EXCL != 0;
        let stops_at_link = flags & libc::O_NOFOLLOW != 0 && path.is_symlink();
        if must_create || stops_at_link || flags & libc::O_PATH != 0 {
            return None;
        }
        let file = path.metadata().ok().filter(Metadata::is_file)?;
        let is_old = self.age_of(path, &file)?;
        if flags & libc::O_TRUNC != 0 || file.len() == 0 {
            *is_old = false;
        }
        if !*is_old || flags & libc::O_WRONLY != 0 {
            return None;
        }
        *is_old = false;
        self.finding(path, &file)
    }

    /// Returns the entry of a file in `is_old`, or `None` if it was created after the wipe.
    fn age_of(&mut self, path: &Path, file: &Metadata) -> Option<&mut bool> {
        let identity = FileIdentity::of(path, file);
        let period = &self.config.period;
        let modified = file.modified().ok()?;
        let birth = identity.birth.unwrap_or(modified);
        // A copy that is made after the wipe may have the modification time of its original.
        if birth >= period.end && !period.contains(&modified) && !self.is_old.contains_key(&identity) {
            return None;
        }
        // A change after the wipe, as by another node, hides whether there was one before.
        let was_changed = (period.start..=SystemTime::now()).contains(&modified);
        Some(self.is_old.entry(identity).or_insert(was_changed || period.contains(&birth)))
    }

    fn finding(&self, path: &Path, file: &Metadata) -> Option<WipeFinding> {
        let real = platform().real_path(path).ok()?;
        if path_below(&SYSTEM_PATHS, &real).is_some() || path_below(&self.config.ignored, &real).is_some() {
            return None;
        }
        let content = FileContent::of(path);
        let Some(name) = path_below(&self.config.data, &real) else {
            return Some(WipeFinding::OldFile(real.into(), content));
        };
        // The master and the script may copy files here, with their modification times.
        let is_copy = platform().birth_time(path, file)? >= self.config.period.end;
        if is_copy { None } else { Some(WipeFinding::MovedIntoData(name.into(), content)) }
    }
}

/// Returns the rest of a real path that is at or below one of the `roots`, which may be symbolic links.
fn path_below(roots: &[impl AsRef<Path>], real: &Path) -> Option<PathBuf> {
    roots.iter().flat_map(std::fs::canonicalize).find_map(|root| Some(real.strip_prefix(root).ok()?.to_owned()))
}
