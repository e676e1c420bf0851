//! The weaker sandbox for a host without namespaces: the program sees the host's files, and Landlock denies it most.
//!
//! Deliberately missing: what Landlock cannot deny, such as `stat` and `chmod`. `docs/teaching/grading.md` has
//! the list.

use std::path::{Path, PathBuf};
use std::{fs, io};

use landlock::{
    ABI, Access as _, AccessFs, BitFlags, CompatLevel, Compatible as _, Ruleset, RulesetAttr as _, RulesetCreated,
    RulesetCreatedAttr as _, RulesetError, Scope, path_beneath_rules,
};
use rustix::process::geteuid;
use serde::{Deserialize, Serialize};

use crate::linux::host_errors::refusal;
use crate::linux::mounts::DEVICES;
use crate::linux::sandbox::root::{SYSTEM_FOLDERS, SandboxFolders};

/// The newest version that has been tested. An older kernel enforces the part that it knows.
const NEWEST_ABI: ABI = ABI::V9;

/// What a sandbox without namespaces needs besides its directories.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LandlockOptions {
    /// The uid and gid of the program, if the master is root.
    pub user: u32,
    /// The directory with all that the program can write.
    pub folder: PathBuf,
    /// How many bytes that may hold.
    pub capacity: u64,
    /// Whether a supervisor emulates the program's IP sockets. Real ones would reach the host's network.
    pub has_emulated_network: bool,
}

/// Checks that the kernel has enough of Landlock.
///
/// # Errors
/// It has not.
pub fn probe_landlock() -> io::Result<()> {
    // Version 1 cannot move files between directories. Version 2 lets a program truncate all files of its user.
    let (oldest, linux) = if geteuid().is_root() { (ABI::V2, "5.19") } else { (ABI::V3, "6.2") };
    let strict = Ruleset::default().set_compatibility(CompatLevel::HardRequirement);
    let created = strict.handle_access(AccessFs::from_all(oldest)).and_then(Ruleset::create);
    created.map(drop).map_err(|_| refusal(format!("the kernel does not offer the Landlock of Linux {linux}")))
}

/// Denies this process, and all that it starts, everything but these directories and its log.
pub(super) fn restrict_files(folders: &SandboxFolders, log: &Path) -> io::Result<()> {
    probe_landlock()?;
    let restricted = ruleset_for(folders, log).and_then(RulesetCreated::restrict_self);
    restricted.map(drop).map_err(|error| refusal(format!("the kernel refused the rules of Landlock: {error}")))
}

fn ruleset_for(folders: &SandboxFolders, log: &Path) -> Result<RulesetCreated, RulesetError> {
    let all = AccessFs::from_all(NEWEST_ABI);
    let read = AccessFs::from_read(NEWEST_ABI);
    let mut rules: Vec<(PathBuf, BitFlags<AccessFs>)> = vec![
        // The supervisor writes to the memory of its program. Landlock hides that of all other processes.
        ("/proc".into(), read | AccessFs::WriteFile),
        ("/proc/self/exe".into(), read),
        (log.into(), all),
    ];
    rules.extend(DEVICES.map(|device| (device.into(), all)));
    rules.extend(folders.writable.iter().map(|(folder, _)| (folder.clone(), all)));

    let readable = SYSTEM_FOLDERS.iter().map(Path::new).chain(folders.readable.iter().map(PathBuf::as_path));
    let mut unvisited: Vec<_> = readable.filter_map(|path| path.canonicalize().ok()).collect();
    while let Some(path) = unvisited.pop() {
        if !folders.hidden.iter().any(|hidden| hidden.starts_with(&path)) {
            rules.push((path, read));
        } else if !folders.hidden.contains(&path) {
            // A rule has no exceptions, so each other entry gets its own. One for a link would apply to its target.
            let entries = fs::read_dir(&path).into_iter().flatten().flatten();
            unvisited.extend(entries.map(|entry| entry.path()).filter(|entry| !entry.is_symlink()));
            rules.push((path, AccessFs::ReadDir.into()));
        }
    }
    let ruleset = Ruleset::default().handle_access(all)?.scope(Scope::from_all(NEWEST_ABI))?.create()?;
    ruleset.add_rules(rules.into_iter().flat_map(|(path, access)| path_beneath_rules([path], access)))
}
