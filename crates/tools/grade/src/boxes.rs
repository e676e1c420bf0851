//! Gives each node of a run, and each build, a sandbox with a fresh copy of the submission.
//!
//! Nodes share no directory, so they reach each other only by messages. All files of a node are in one file system in
//! memory, whose size is its limit. They outlive a restart of the node, and end with the run.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};
use splitbrain_container::{
    ExceededLimit, ResourceLimits, SANDBOX_COMMAND, Sandbox, SandboxFolders, SandboxReport, TURN_SECONDS, is_disk_full,
    limit_folder,
};
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_core::run_directory::remove_tree;
use splitbrain_process::{Confinement, UNDO_LOG_DIRECTORY};
use splitbrain_protocols::node::DATA_FOLDER;

use crate::files::{FileList, give_to_program, make_folder_for_program};

/// The path of the copy within a sandbox. It is equal in all runs, because programs write it into their logs.
const SUBMISSION: &str = "/submission";
/// The path of the directory `$SPLITBRAIN_DATA` within a sandbox.
const DATA: &str = "/data";
/// The name of the copy within the directory of a node.
pub(super) const COPY: &str = "copy";

/// What all sandboxes of a course have in common.
#[derive(Clone, Serialize, Deserialize)]
pub struct BoxRules {
    /// Whether programs run in sandboxes. If not, they only get their copies and limits.
    pub is_on: bool,
    /// The limits of each node.
    pub limits: ResourceLimits,
    /// The directories that programs may read besides those of the system, as paths without links.
    pub shared: Vec<PathBuf>,
    /// The directories that programs must not see, as paths without links: scripts, golden files, submissions and
    /// results.
    pub hidden: Vec<PathBuf>,
}

/// The sandboxes of one run or build.
pub(super) struct Boxes {
    pub rules: BoxRules,
    pub submission: FileList,
    /// The directory that has a directory for each sandbox.
    pub folder: PathBuf,
    /// The directories of the sandboxes that have their copies.
    prepared: RefCell<BTreeSet<PathBuf>>,
}

impl Boxes {
    pub fn new(rules: BoxRules, submission: FileList, folder: PathBuf) -> Self {
        Self { rules, submission, folder, prepared: RefCell::default() }
    }

    /// Makes the directory of a sandbox with its copy, unless an earlier start has, and returns the sandbox.
    pub fn sandbox(&self, name: &str) -> io::Result<Sandbox> {
        let BoxRules { is_on, limits, shared, hidden } = &self.rules;
        let folder = self.folder.join(name);
        let [copy, temporary, mount_point] = [COPY, "tmp", "root"].map(|name| folder.join(name));
        if self.prepared.borrow_mut().insert(folder.clone()) {
            fs::create_dir_all(&folder)?;
            if *is_on {
                limit_folder(&folder, self.submission.bytes + limits.disk_bytes)?;
            }
            self.submission.copy_to(&copy)?;
            [&temporary, &mount_point].into_iter().try_for_each(|folder| make_folder_for_program(folder))?;
        }
        let writable = [(&copy, SUBMISSION), (&temporary, "/tmp"), (&temporary, "/dev/shm")];
        let writable = writable.map(|(folder, path)| (folder.clone(), PathBuf::from(path))).to_vec();
        let folders = SandboxFolders { mount_point, writable, readable: shared.clone(), hidden: hidden.clone() };
        let (working_folder, home) = if *is_on { (SUBMISSION.into(), "/tmp".into()) } else { (copy, temporary) };
        let names: &[_] = if *is_on { &["HOME", "TMPDIR", "XDG_CACHE_HOME", "GOCACHE"] } else { &["TMPDIR"] };
        let variables = names.iter().map(|name| ((*name).to_owned(), home.display().to_string())).collect();
        let (folders, report) = (is_on.then_some(folders), folder.with_extension("report"));
        Ok(Sandbox {
            folders,
            working_folder,
            variables,
            limits: *limits,
            may_link: false,
            report,
            log: folder.join("log"),
        })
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
            let is_full = self.rules.is_on && is_disk_full(folder);
            let limits = [has_long_log.then_some(ExceededLimit::Output), is_full.then_some(ExceededLimit::Disk)];
            let limits = limits.into_iter().flatten().map(SandboxReport::Exceeded);
            limits.chain(SandboxReport::read(&folder.with_extension("report"))).collect::<Vec<_>>()
        };
        self.prepared.borrow().iter().flat_map(of_box).min()
    }

    /// Returns the sandbox of a node, with the directories by which the master and the node's supervisor work together.
    fn sandbox_of_node(&self, node: NodeName) -> io::Result<Sandbox> {
        let name = node.to_string();
        let (mut sandbox, folder) = (self.sandbox(&name)?, self.folder.join(&name));
        // An endless loop is found before the limit of processor time is reached, since its line says more.
        sandbox.variables.push((TURN_SECONDS.to_owned(), sandbox.limits.processor_seconds.div_ceil(3).to_string()));
        let Some(folders) = &mut sandbox.folders else { return Ok(sandbox) };
        folders.readable.extend(["shims", "hosts"].map(|name| self.folder.join(name)));
        // Only a program with a network of its own has the first two, and only one with a simulated disk the third.
        let parts = ["files", "commands", UNDO_LOG_DIRECTORY].map(|part| folder.join(part));
        folders.writable.extend(parts.into_iter().filter(|part| part.exists()).map(|part| (part.clone(), part)));
        if folder.join("data").exists() && !folder.join("files").exists() {
            folders.writable.push((folder.join("data"), DATA.into()));
            sandbox.variables.push((DATA_FOLDER.to_owned(), DATA.to_owned()));
        }
        folders.writable.iter().try_for_each(|(folder, _)| give_to_program(folder))?;
        // Programs open `/dev/stderr` by its name.
        let _ = give_to_program(&folder.join("log"));
        Ok(sandbox)
    }
}

impl Confinement for Boxes {
    fn prepare(&self, node: NodeName) -> Result<(), SystemError> {
        self.sandbox(&node.to_string())
            .map(drop)
            .map_err(SystemError::while_trying(|| "copy the submission".to_owned()))
    }

    fn move_copy(&self, node: NodeName, data: &Path) -> io::Result<()> {
        let copy = self.folder.join(node.to_string()).join(COPY);
        // After a restart the files are there already. The link keeps them at their usual path in the sandbox, too.
        if fs::read_dir(data)?.next().is_none() && !copy.is_symlink() {
            fs::rename(&copy, data)?;
            symlink(data, copy)?;
        }
        Ok(())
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

    fn command(&self, node: NodeName) -> Result<Vec<OsString>, SystemError> {
        let sandbox = self.sandbox_of_node(node).and_then(|sandbox| sandbox_command(&sandbox));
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
