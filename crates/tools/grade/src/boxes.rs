//! Gives each node of a run, and each build, a sandbox with a fresh copy of the submission.
//!
//! Nodes share no directory, so they reach each other only by messages. All files of a node are below one directory,
//! whose size is limited. They outlive a restart of the node, and end with the run.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rustix::process::geteuid;
use serde::{Deserialize, Serialize};
use splitbrain_container::{
    EmulatedMounts, ExceededLimit, FOLDER_OF_NODES, LandlockOptions, NOBODY, ResourceLimits, SANDBOX_COMMAND, Sandbox,
    SandboxFolders, SandboxIsolation, SandboxReport, TURN_SECONDS, holds_more_than, is_disk_full, limit_folder,
};
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_core::node_options::UserIds;
use splitbrain_core::run_directory::remove_tree;
use splitbrain_orchestrator::Runtime;
use splitbrain_os::features::HostFeature;
use splitbrain_os::fixed_modes;
use splitbrain_process::{Confinement, SandboxEmulation, ScratchDirectory, UNDO_LOG_DIRECTORY};
use splitbrain_protocols::node::DATA_FOLDER;

use crate::files::{FileList, give_to_program, make_folder_for_program};

/// The path of the copy within a sandbox. It is equal in all runs, because programs write it into their logs.
const SUBMISSION: &str = "/submission";
/// The path of the directory `$SPLITBRAIN_DATA` within a sandbox.
const DATA: &str = "/data";
/// The name of the copy within the directory of a node.
pub(super) const COPY: &str = "copy";
/// Without namespaces, root gives each worker its own uid from this one on, so that submissions cannot signal each
/// other, or change the modes of each other's files. Distributions give these ids to no person.
const FIRST_WORKER_UID: u32 = 62_000;

/// What sandboxes are built from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SandboxKind {
    /// Nothing: programs only get their copies and limits.
    Off,
    /// Namespaces, which isolate best.
    Namespaces,
    /// Landlock, which a default container allows.
    Landlock,
}

impl SandboxKind {
    /// Returns the best kind that this host allows.
    ///
    /// # Errors
    /// It allows none.
    pub fn of_host() -> Result<Self, SystemError> {
        let master = Path::new("/proc/self/exe");
        let Some(no_namespaces) = HostFeature::Sandbox.refusal(master) else { return Ok(Self::Namespaces) };
        let Some(no_landlock) = HostFeature::Landlock.refusal(master) else { return Ok(Self::Landlock) };
        Err(refused_sandbox(&format!("{no_namespaces}, and {no_landlock}")))
    }

    /// Returns the best kind that this host allows, if it keeps submissions from changing the files of this user.
    /// Landlock does not cover modes and times, so it needs root, who runs submissions as other users.
    ///
    /// # Errors
    /// The host allows no such kind.
    pub fn protecting_files() -> Result<Self, SystemError> {
        let kind = Self::of_host()?;
        match HostFeature::Sandbox.refusal(Path::new("/proc/self/exe")) {
            Some(reason) if !geteuid().is_root() => Err(no_sandbox(format!(
                "{reason}\n  Without namespaces, a submission could change the modes and times of your files; {}. Or \
                 grade as root in a container, or accept that with --box weak.",
                HostFeature::Sandbox.remedy()
            ))),
            Some(_) | None => Ok(kind),
        }
    }
}

/// Returns the error for a sandbox that more privileges would allow.
pub(super) fn refused_sandbox(reason: &str) -> SystemError {
    no_sandbox(format!(
        "{reason}\n  The sandbox needs user, mount, pid and network namespaces, or else Landlock; {}. With --box off, \
         submissions run without a sandbox and have all of your permissions.",
        HostFeature::Sandbox.remedy()
    ))
}

fn no_sandbox(why: String) -> SystemError {
    SystemError { attempt: "create a sandbox for submissions".to_owned(), source: io::Error::other(why) }
}

/// What all sandboxes of a course have in common.
#[derive(Clone, Serialize, Deserialize)]
pub struct BoxRules {
    /// What they are built from.
    pub kind: SandboxKind,
    /// The limits of each node.
    pub limits: ResourceLimits,
    /// The directories that programs may read besides those of the system, as paths without links.
    pub shared: Vec<PathBuf>,
    /// The directories that programs must not see, as paths without links: scripts, golden files, submissions and
    /// results.
    pub hidden: Vec<PathBuf>,
}

/// The sandboxes of one run or build.
#[derive(Clone)]
pub(super) struct Boxes {
    pub rules: BoxRules,
    pub submission: FileList,
    /// The directory that has a directory for each sandbox.
    pub folder: PathBuf,
    /// The working directory that the build has seen, if that is not [`SUBMISSION`].
    pub built_in: Option<PathBuf>,
    /// The uid of the programs, if this process is root.
    user: u32,
    /// The directories of the sandboxes that have their copies.
    prepared: RefCell<BTreeSet<PathBuf>>,
}

impl Boxes {
    pub fn new(rules: BoxRules, submission: FileList, folder: PathBuf, worker: usize) -> Self {
        let user = if rules.kind == SandboxKind::Landlock { FIRST_WORKER_UID + worker as u32 } else { NOBODY };
        Self { rules, submission, folder, built_in: None, user, prepared: RefCell::default() }
    }

    /// Returns how many bytes the directory of a sandbox may hold.
    fn capacity(&self) -> u64 {
        self.submission.bytes + self.rules.limits.disk_bytes
    }

    /// Makes the directory of a sandbox with its copy, unless an earlier start has. Returns that directory.
    fn create_folder(&self, name: &str) -> io::Result<PathBuf> {
        let folder = self.folder.join(name);
        if self.prepared.borrow_mut().insert(folder.clone()) {
            fixed_modes::create_dir_all(&folder)?;
            if self.rules.kind == SandboxKind::Namespaces {
                limit_folder(&folder, self.capacity())?;
            }
            self.submission.copy_to(&folder.join(COPY), self.user)?;
            for name in ["tmp", "root"] {
                make_folder_for_program(&folder.join(name), self.user)?;
            }
        }
        Ok(folder)
    }

    /// Returns the directories of a sandbox, with those by which the master and a node's supervisor work together.
    fn sandbox_folders(&self, folder: &Path) -> SandboxFolders {
        let mut renamed = vec![(COPY, SUBMISSION), ("tmp", "/tmp"), ("tmp", "/dev/shm")];
        if has_plain_data(folder) {
            renamed.push(("data", DATA));
        }
        let mut writable: Vec<_> = renamed.into_iter().map(|(name, path)| (folder.join(name), path.into())).collect();
        // Only a program with a network of its own has the first two, and only one with a simulated disk the third.
        let parts = ["files", "commands", UNDO_LOG_DIRECTORY].map(|part| folder.join(part));
        writable.extend(parts.into_iter().filter(|part| part.exists()).map(|part| (part.clone(), part)));
        let mut readable = self.rules.shared.clone();
        readable.extend(["shims", "hosts"].map(|name| self.folder.join(name)));
        SandboxFolders { mount_point: folder.join("root"), writable, readable, hidden: self.rules.hidden.clone() }
    }

    /// Returns the sandbox of a node that starts with this runtime, or without one that of a build.
    pub fn sandbox(&self, name: &str, runtime: Option<Runtime>) -> io::Result<Sandbox> {
        let folder = self.create_folder(name)?;
        let folders = self.sandbox_folders(&folder);
        let log = folder.join("log");
        if self.rules.kind != SandboxKind::Off {
            for (writable, _) in &folders.writable {
                give_to_program(writable, self.user)?;
            }
            // Programs open `/dev/stderr` by its name.
            fs::File::options().create(true).append(true).open(&log)?;
            give_to_program(&log, self.user)?;
        }
        let (isolation, working_folder) = match self.rules.kind {
            SandboxKind::Off => (SandboxIsolation::None, folder.join(COPY)),
            SandboxKind::Namespaces => (SandboxIsolation::Namespaces(folders), SUBMISSION.into()),
            SandboxKind::Landlock => {
                let options = LandlockOptions {
                    user: self.user,
                    folder: folder.clone(),
                    capacity: self.capacity(),
                    has_emulated_network: runtime == Some(Runtime::SupervisedSockets),
                };
                (SandboxIsolation::Landlock(folders, options), folder.join(COPY))
            }
        };
        Ok(Sandbox {
            isolation,
            working_folder,
            variables: self.variables(&folder, runtime),
            limits: self.rules.limits,
            may_link: runtime.is_none(),
            report: folder.with_extension("report"),
            log,
        })
    }

    fn variables(&self, folder: &Path, runtime: Option<Runtime>) -> Vec<(String, String)> {
        let has_fixed_paths = match self.rules.kind {
            SandboxKind::Off => false,
            SandboxKind::Namespaces => true,
            SandboxKind::Landlock => matches!(runtime, Some(Runtime::Supervised | Runtime::SupervisedSockets)),
        };
        let home = if has_fixed_paths { "/tmp".to_owned() } else { folder.join("tmp").display().to_string() };
        let mut variables = vec![("TMPDIR", home.clone())];
        if self.rules.kind != SandboxKind::Off {
            variables.extend(["HOME", "XDG_CACHE_HOME"].map(|name| (name, home.clone())));
            // By this name, a wipe tells the cache from the server's data.
            variables.push(("GOCACHE", format!("{home}/go-build")));
        }
        if has_fixed_paths && has_plain_data(folder) {
            variables.push((DATA_FOLDER, DATA.to_owned()));
        }
        if runtime.is_some() {
            // An endless loop is found before the limit of CPU time is reached, since its line says more.
            variables.push((TURN_SECONDS, self.rules.limits.processor_seconds.div_ceil(3).to_string()));
        }
        variables.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }

    /// Returns the names of the sandboxes that were made, each with its directory.
    pub fn folders(&self) -> Vec<(String, PathBuf)> {
        let name_of = |folder: &Path| folder.file_name().unwrap_or_default().display().to_string();
        self.prepared.borrow().iter().map(|folder| (name_of(folder), folder.clone())).collect()
    }

    /// Returns why a sandbox was refused, or the limit that a program has gone over. The watch may have missed a full
    /// directory or a long log at the very end, so both are measured again.
    pub fn first_violation(&self) -> Option<SandboxReport> {
        let of_box = |folder: &PathBuf| {
            let has_long_log =
                folder.join("log").metadata().is_ok_and(|log| log.len() > self.rules.limits.output_bytes);
            let is_full = match self.rules.kind {
                SandboxKind::Off => false,
                SandboxKind::Namespaces => is_disk_full(folder),
                SandboxKind::Landlock => holds_more_than(folder, self.capacity()),
            };
            let limits = [has_long_log.then_some(ExceededLimit::Output), is_full.then_some(ExceededLimit::Disk)];
            let limits = limits.into_iter().flatten().map(SandboxReport::Exceeded);
            limits.chain(SandboxReport::read(&folder.with_extension("report"))).collect::<Vec<_>>()
        };
        self.prepared.borrow().iter().flat_map(of_box).min()
    }

    /// Returns the node with the lowest name that has used up its CPU time.
    pub fn node_over_cpu_limit(&self) -> Option<NodeName> {
        let is_over = |folder: &Path| {
            let reports = SandboxReport::read(&folder.with_extension("report"));
            reports.into_iter().any(|report| report == SandboxReport::Exceeded(ExceededLimit::ProcessorTime))
        };
        self.folders().into_iter().filter(|(_, folder)| is_over(folder)).filter_map(|(name, _)| name.parse().ok()).min()
    }

    /// Returns the mounts that give a node without namespaces the paths that it would have with them.
    fn emulated_mounts(&self, node: NodeName) -> io::Result<EmulatedMounts> {
        let folder = self.folder.join(node.to_string());
        // Virtual environments and library search paths refer to the directory of the build.
        let paths_of_copy = self.built_in.iter().cloned().chain([SUBMISSION.into()]);
        let mut others: Vec<_> = paths_of_copy.map(|path| (folder.join(COPY), path)).collect();
        if has_plain_data(&folder) {
            others.push((folder.join("data"), DATA.into()));
        } else {
            others.push((self.folder.clone(), FOLDER_OF_NODES.into()));
        }
        // These may be below the host's `/tmp`. The last row decides which path the sandbox's own has.
        others.extend(self.rules.shared.iter().map(|shared| (shared.clone(), shared.clone())));
        others.push((folder.join("tmp"), "/tmp".into()));
        // Without namespaces, the mount point of the root is free to serve as `/run`.
        let run = folder.join("root");
        let tmp = folder.join("tmp");
        let shm = tmp.clone();
        EmulatedMounts::of_sandbox(&[tmp, shm, run], &others)
    }
}

/// Returns whether this is the directory of a server without a network.
fn has_plain_data(folder: &Path) -> bool {
    folder.join("data").exists() && !folder.join("files").exists()
}

impl Confinement for Boxes {
    fn prepare(&self, node: NodeName) -> Result<(), SystemError> {
        self.create_folder(&node.to_string())
            .map(drop)
            .map_err(SystemError::while_trying(|| "copy the submission".to_owned()))
    }

    fn move_copy(&self, node: NodeName, data: &Path) -> io::Result<()> {
        let copy = self.folder.join(node.to_string()).join(COPY);
        // After a restart the files are there already.
        if fs::read_dir(data)?.next().is_some() {
            return Ok(());
        }
        // A wipe has removed the moved copy.
        if copy.is_symlink() {
            return self.submission.copy_to(data, self.user);
        }
        fs::rename(&copy, data)?;
        // The link keeps the files at their usual path in the sandbox, too.
        symlink(data, copy)
    }

    fn scratch_directories(&self, node: NodeName) -> Vec<ScratchDirectory> {
        let folder = self.folder.join(node.to_string());
        let tmp = ScratchDirectory { on_host: folder.join("tmp"), in_node: "/tmp", original: None };
        let original = Some(self.submission.folder.clone());
        let copy = ScratchDirectory { on_host: folder.join(COPY), in_node: SUBMISSION, original };
        let is_data_directory = copy.on_host.is_symlink();
        if is_data_directory { vec![tmp] } else { vec![copy, tmp] }
    }

    fn shares_host_files(&self) -> bool {
        self.rules.kind == SandboxKind::Off
    }

    fn reset(&self) -> io::Result<()> {
        // The directory itself may be a mount point. The next file system covers the empty one.
        for folder in self.prepared.take() {
            for entry in fs::read_dir(&folder)? {
                remove_tree(&entry?.path())?;
            }
            remove_tree(&folder.with_extension("report"))?;
        }
        Ok(())
    }

    fn emulation(&self, node: NodeName) -> Result<Option<SandboxEmulation>, SystemError> {
        if self.rules.kind != SandboxKind::Landlock {
            return Ok(None);
        }
        let mounts = self.emulated_mounts(node).map_err(SystemError::while_trying(|| "create a sandbox".to_owned()))?;
        Ok(Some(SandboxEmulation { mounts, user_ids: UserIds { uid: NOBODY, gid: NOBODY, groups: Vec::new() } }))
    }

    fn command(&self, node: NodeName, runtime: Runtime) -> Result<Vec<OsString>, SystemError> {
        let sandbox = self.sandbox(&node.to_string(), Some(runtime)).and_then(|sandbox| sandbox_command(&sandbox));
        sandbox.map_err(SystemError::while_trying(|| "create a sandbox".to_owned()))
    }
}

/// Returns the words that run the words after them in a sandbox.
pub(super) fn sandbox_command(sandbox: &Sandbox) -> io::Result<Vec<OsString>> {
    // The parent is 0 for none: the guard that starts the sandbox also ends it.
    let sandbox = serde_json::to_string(sandbox)?;
    let words = SANDBOX_COMMAND.into_iter().chain([sandbox.as_str(), "--"]);
    Ok(words.map(OsString::from).collect())
}
