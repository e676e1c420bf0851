//! Decides whether a file that a wiped node uses may hold its data from before the wipe.
//!
//! Only the times of a file tell its age, so a node needs no filter until it is wiped. They do not tell who has
//! written it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use nix::libc;
use splitbrain_os::file_names::{belongs_to_runtime, may_hold_data};
use splitbrain_os::marker_files::{
    entries_that_may_be_data, is_marker, may_be_data_name, may_serve_as_marker, real_path_of_entry, tests_existence,
};
use splitbrain_os::platform::platform;

use crate::config::RawPath;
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

/// What a file may have kept from the time between the node's first start and the wipe.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Remnant {
    Nothing,
    Name,
    Content,
}

/// The files that a node has used since its start.
pub(super) struct OldFiles {
    config: WipeMonitorConfig,
    /// Has the files that existed at the wipe. Once the node writes to one, its times no longer tell.
    remnants: BTreeMap<FileIdentity, Remnant>,
    /// A long listing takes many syscalls, and is checked only at the first.
    listed: BTreeSet<FileIdentity>,
    /// The old files that the node has found, and has not changed since its start.
    suspects: BTreeMap<FileIdentity, RawPath>,
    /// The old files that the node has opened for writing, renamed or removed.
    changed: BTreeSet<FileIdentity>,
}

impl OldFiles {
    pub fn new(config: WipeMonitorConfig) -> Self {
        Self {
            config,
            remnants: BTreeMap::new(),
            listed: BTreeSet::new(),
            suspects: BTreeMap::new(),
            changed: BTreeSet::new(),
        }
    }

    pub fn check_open(&mut self, path: &Path, flags: i32) -> Option<WipeFinding> {
        if flags & libc::O_PATH != 0 || flags & libc::O_NOFOLLOW != 0 && path.is_symlink() {
            return self.check_lookup(path);
        }
        let file = path.metadata().ok().filter(Metadata::is_file)?;
        let must_create = flags & libc::O_CREAT != 0 && flags & libc::O_EXCL != 0;
        let truncates = flags & libc::O_TRUNC != 0 && !must_create;
        let may_read = flags & libc::O_WRONLY == 0 && !must_create && !truncates;
        let remnant = self.remnant_of(path, &file)?;
        let before = *remnant;
        if truncates {
            *remnant = Remnant::Nothing;
        }
        let is_used = match before {
            Remnant::Nothing => false,
            Remnant::Name => file.len() == 0 && tests_existence(flags),
            Remnant::Content => may_read,
        };
        if is_used {
            self.finding(path, &file, before)
        } else if must_create {
            self.check_lookup(path)
        } else {
            None
        }
    }

    /// Checks a syscall whose result shows whether a path exists.
    pub fn check_lookup(&mut self, path: &Path) -> Option<WipeFinding> {
        let file = path.metadata().or_else(|_| path.symlink_metadata()).ok()?;
        if is_marker(path, &file) {
            return self.check_name(path, &file);
        }
        if !may_serve_as_marker(&file) {
            return None;
        }
        let found = self.check_name(path, &file)?;
        let WipeFinding::OldName(real) = found else { return Some(found) };
        let identity = FileIdentity::of(path, &file);
        if self.changed.contains(&identity) || self.suspects.contains_key(&identity) {
            return None;
        }
        self.suspects.insert(identity, real.clone());
        Some(WipeFinding::Suspected(real))
    }

    /// Notes that the node is about to write, rename or remove a file. Returns its real path, if it was a suspect.
    pub fn note_change(&mut self, path: &Path, file: &Metadata) -> Option<RawPath> {
        if !file.is_file() || self.remnant_of(path, file).is_none() {
            return None;
        }
        let identity = FileIdentity::of(path, file);
        let suspect = self.suspects.remove(&identity);
        self.changed.insert(identity);
        suspect
    }

    /// Takes back a suspicion that has not been reported.
    pub fn forget_suspect(&mut self, real: &RawPath) {
        self.suspects.retain(|_, suspect| suspect != real);
    }

    pub fn check_listing(&mut self, directory: &Path) -> Option<WipeFinding> {
        if !self.listed.insert(FileIdentity::of(directory, &directory.metadata().ok()?)) {
            return None;
        }
        entries_that_may_be_data(directory).find_map(|(path, entry)| self.check_name(&path, &entry))
    }

    fn check_name(&mut self, path: &Path, entry: &Metadata) -> Option<WipeFinding> {
        match self.remnant_of(path, entry)? {
            Remnant::Nothing => None,
            Remnant::Name | Remnant::Content => self.finding(path, entry, Remnant::Name),
        }
    }

    /// Returns `None` for a file that was created after the wipe.
    fn remnant_of(&mut self, path: &Path, file: &Metadata) -> Option<&mut Remnant> {
        let identity = FileIdentity::of(path, file);
        let period = &self.config.period;
        let modified = file.modified().ok()?;
        let birth = identity.birth.unwrap_or(modified);
        // A copy that is made after the wipe may have the modification time of its original.
        if birth >= period.end && !period.contains(&modified) && !self.remnants.contains_key(&identity) {
            return None;
        }
        // A change after the wipe, as by another node, hides whether there was one before.
        let was_changed = !file.is_dir() && (period.start..=SystemTime::now()).contains(&modified);
        let present = if file.is_file() && file.len() > 0 { Remnant::Content } else { Remnant::Name };
        let first = if was_changed || period.contains(&birth) { present } else { Remnant::Nothing };
        let remnant = self.remnants.entry(identity).or_insert(first);
        if *remnant == Remnant::Content && present == Remnant::Name {
            // The file has been emptied since.
            *remnant = Remnant::Nothing;
        }
        Some(remnant)
    }

    /// Returns the finding about a node that uses the name or the content of an old file, unless that file is exempt.
    fn finding(&self, path: &Path, file: &Metadata, used: Remnant) -> Option<WipeFinding> {
        let real = real_path_of_entry(path, file)?;
        // The whole project may be in the cache of a runtime.
        let project =
            std::env::current_dir().ok().filter(|directory| belongs_to_runtime(directory)).unwrap_or_default();
        let name = real.strip_prefix(project).unwrap_or(&real);
        let may_be_data = if used == Remnant::Name { may_be_data_name(name) } else { may_hold_data(name, path) };
        let is_ignored =
            path_below(&SYSTEM_PATHS, &real).is_some() || path_below(&self.config.ignored, &real).is_some();
        if is_ignored || !may_be_data {
            return None;
        }
        match path_below(&self.config.data, &real) {
            Some(name) => {
                // The master and the script may copy files here, with their modification times.
                let is_copy = platform().birth_time(path, file)? >= self.config.period.end;
                let is_root = name.as_os_str().is_empty();
                (!is_copy && !is_root).then(|| WipeFinding::MovedIntoData(name.into()))
            }
            None if used == Remnant::Name => Some(WipeFinding::OldName(real.into())),
            None => Some(WipeFinding::OldFile(real.into())),
        }
    }
}

/// Returns the rest of a real path that is at or below one of the `roots`, which may be symbolic links.
fn path_below(roots: &[impl AsRef<Path>], real: &Path) -> Option<PathBuf> {
    roots.iter().flat_map(std::fs::canonicalize).find_map(|root| Some(real.strip_prefix(root).ok()?.to_owned()))
}
