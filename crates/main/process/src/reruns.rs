//! Resets the files of a run that starts again for a spin loop, and keeps its loops in the run directory.

use std::fs;
use std::io::{self, Write as _};
use std::path::Path;

use splitbrain_container::{EmulatedMounts, FileUse, UseKind};
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_core::run_directory::remove_tree;
use splitbrain_orchestrator::{RunLoops, Runtime};
use splitbrain_os::fixed_modes;

use crate::context::LaunchContext;
use crate::stacks::STACKS_FILE;

/// The file in the directory of all nodes that lists the spin loops of a run, if it has any.
pub const LOOPS_FILE: &str = "spin-loops.json";
/// The entries in the directory of a node that each attempt at a run creates again.
const NODE_ENTRIES: [&str; 6] = ["data", "files", "commands", "log", EmulatedMounts::DIRECTORY, STACKS_FILE];

/// Returns the loops of an earlier run, from its directory of all nodes.
///
/// # Errors
/// The file exists, but cannot be read.
pub fn read_loops(nodes: &Path) -> Result<RunLoops, SystemError> {
    let path = nodes.join(LOOPS_FILE);
    let loops = RunLoops::default();
    if path.exists() {
        let read = fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        *loops.discoveries() = read.map_err(SystemError::while_trying(|| format!("read {}", path.display())))?;
    }
    Ok(loops)
}

/// Returns why a run cannot start again.
pub(super) fn obstacle(context: &LaunchContext, nodes: &Path) -> Option<String> {
    if context.debugger.as_ref().is_some_and(|hook| hook.node.is_some()) {
        return Some("a debugger is attached (choose a later `--at`)".to_owned());
    }
    if context.runtimes.borrow().values().any(|runtime| *runtime != Runtime::Supervised) {
        return Some("a program without the supervisor may have changed shared files".to_owned());
    }
    let changed = FileUse::read_all(nodes).into_iter().find(|entry| entry.kind == UseKind::ChangedShared)?.path;
    let project = std::env::current_dir().unwrap_or_default();
    Some(format!(
        "a program has changed the shared file `{}`",
        changed.strip_prefix(project).unwrap_or(&changed).display()
    ))
}

/// Removes what an attempt has written. Its nodes must have ended. The user may keep other files in `nodes`.
pub(super) fn reset_files(context: &LaunchContext, nodes: &Path) -> io::Result<()> {
    context.file_times.remove();
    for entry in fs::read_dir(nodes)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() && entry.file_name().to_string_lossy().parse::<NodeName>().is_ok() {
            for name in NODE_ENTRIES {
                remove_tree(&entry.path().join(name))?;
            }
        }
    }
    if let Some(logs) = &context.syscall_logs {
        for log in fs::read_dir(&logs.directory)? {
            fs::remove_file(log?.path())?;
        }
    }
    let path = nodes.join(LOOPS_FILE);
    let loops = serde_json::to_string(&*context.loops.discoveries())?;
    remove_tree(&path)?;
    writeln!(fixed_modes::append(&path)?, "{loops}")
}
