//! Creates the directory of a record, and removes an earlier record from it.
//!
//! Only files of a record are removed. They are recognized by their names, and by the first line of the trace or the
//! history. The user may keep other files in the directory. In a directory without a record, files with these names
//! belong to the user.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use splitbrain_core::base::{NodeName, SystemError, ToolError, shell_word};
use splitbrain_core::run_directory::remove_tree;
use splitbrain_orchestrator::RunLoops;
use splitbrain_os::temporary::TemporaryDirectory;
use splitbrain_process::{LOOPS_FILE, STACKS_FILE, read_loops};

/// The name of the script, as it was read or typed.
pub const SCRIPT: &str = "script.txt";
/// The name of the file with the output of commands.
pub(super) const STDOUT: &str = "stdout.txt";
/// The name of the transcript.
pub(super) const TRANSCRIPT: &str = "transcript.txt";
/// The name of the trace.
pub const TRACE: &str = "trace.jsonl";
/// The name of the history.
pub const HISTORY: &str = "history.jsonl";
/// The name of the file with the states of the built-in servers.
pub(super) const STATES: &str = "states.jsonl";
/// The name of the file with the name of the script. Only a record whose directory the user has not named has it.
pub(super) const TITLE: &str = "title.txt";
/// The name of the directory that contains a directory for each node.
pub(super) const NODES: &str = "nodes";
/// The names of a node's log and of the directories for its disk, for `{data}`, and for the results of commands, in the
/// directory of the node.
pub(super) const NODE_LOG: &str = "log";
pub(super) const NODE_DIRECTORIES: [&str; 3] = ["data", "files", COMMANDS];
const COMMANDS: &str = "commands";

/// Where a run is recorded.
pub enum RecordDestination {
    /// A temporary directory.
    Temporary {
        /// Whether the run can be repeated.
        is_repeatable: bool,
    },
    /// This new directory, which `master test` removes or keeps. Otherwise the record is like a temporary one.
    OfRunner {
        /// The directory.
        folder: PathBuf,
        /// Whether the run can be repeated.
        is_repeatable: bool,
    },
    /// This directory, which is absent or empty. Missing parents are created.
    Absent(PathBuf),
    /// This directory, in place of the record of an earlier run. Other files in it are not changed.
    Replaced(PathBuf),
}

/// Prepares the directory of a record. A temporary one is removed when the second value is dropped.
pub(super) fn prepare(destination: &RecordDestination) -> Result<(PathBuf, Option<TemporaryDirectory>), ToolError> {
    let path = match destination {
        RecordDestination::Temporary { .. } => {
            let temporary = make_temporary()?;
            return Ok((temporary.path().to_owned(), Some(temporary)));
        }
        RecordDestination::OfRunner { folder, .. } => folder,
        RecordDestination::Absent(path) => {
            ensure_directory(path)?;
            expect_empty(path)?;
            path
        }
        RecordDestination::Replaced(path) => {
            ensure_directory(path)?;
            expect_record(path)?;
            remove_earlier_record(path)?;
            path
        }
    };
    Ok((path.clone(), None))
}

fn make_temporary() -> Result<TemporaryDirectory, SystemError> {
    let made = TemporaryDirectory::with_prefix("splitbrain-");
    made.map_err(SystemError::while_trying(|| {
        format!("create a directory for the record of the run in {}", std::env::temp_dir().display())
    }))
}

/// Creates a directory and its missing parents. The directory may exist already.
pub(super) fn make(path: &Path) -> Result<(), SystemError> {
    fs::create_dir_all(path)
        .map_err(SystemError::while_trying(|| format!("create the output directory `{}`", path.display())))
}

/// Creates the directory if it is absent, and fails if the path is something else.
fn ensure_directory(path: &Path) -> Result<(), ToolError> {
    match fs::metadata(path) {
        Ok(metadata) if metadata.is_dir() => Ok(()),
        Ok(_) => Err(ToolError::usage(format!(
            "the --out path `{}` is not a directory; choose an empty directory, or one that does not exist yet",
            path.display()
        ))),
        // If `metadata` failed for another reason, creating the directory fails too, with a better message.
        Err(_) => Ok(make(path)?),
    }
}

/// Fails if a directory is not empty.
fn expect_empty(path: &Path) -> Result<(), ToolError> {
    match entries(path)?.into_iter().next() {
        Some(entry) => Err(ToolError::usage(format!(
            "the --out directory `{}` is not empty (it contains `{entry}`); choose a new or empty directory, or use \
             --force to overwrite the files of an earlier run",
            path.display()
        ))),
        None => Ok(()),
    }
}

/// Returns the names in a directory, in ascending order.
fn entries(path: &Path) -> Result<Vec<String>, SystemError> {
    let read = || -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(path)? {
            names.push(entry?.file_name().to_string_lossy().into_owned());
        }
        names.sort();
        Ok(names)
    };
    read().map_err(SystemError::while_trying(|| format!("read the directory {}", path.display())))
}

/// The names of the files that are written during the run.
pub(super) const FILES: [&str; 5] = [SCRIPT, STDOUT, TRANSCRIPT, TRACE, HISTORY];
/// The beginning of the first line of a trace, a history or the states.
const MARK: &str = "{\"format\":\"splitbrain ";

/// Fails if a file would be replaced that does not belong to a record.
fn expect_record(path: &Path) -> Result<(), ToolError> {
    let foreign = |name: &str| {
        Err(ToolError::usage(format!(
            "`{name}` in the --out directory `{}` was not saved by an earlier run, so --force will not replace it; \
             choose another directory, or move the file",
            path.display()
        )))
    };
    let present: Vec<_> = FILES.into_iter().filter(|name| fs::symlink_metadata(path.join(name)).is_ok()).collect();
    // A record contains plain files only. Anything else with these names belongs to the user.
    if let Some(link_or_directory) = present.iter().find(|name| !is_file(&path.join(name))) {
        return foreign(link_or_directory);
    }
    let states = path.join(STATES);
    if states.is_symlink() || states.is_dir() {
        return foreign(STATES);
    }
    let mut has_mark = false;
    for name in [TRACE, HISTORY, STATES] {
        let Some(head) = head(&path.join(name)) else { continue };
        // A file may be shorter than the mark, if the run was killed while it wrote the first line.
        if !MARK.starts_with(&head) {
            return foreign(name);
        }
        has_mark |= head == MARK;
    }
    // A run that was killed early leaves all of its files, but some of them may be empty.
    let is_record = present.len() == FILES.len() || has_mark;
    match present.first() {
        Some(first) if !is_record => foreign(first),
        None if !node_directories(path)?.is_empty() => foreign(NODES),
        Some(_) | None => Ok(()),
    }
}

/// Returns the first bytes of a file, as many as the mark has. Returns `None` if the file cannot be read.
fn head(path: &Path) -> Option<String> {
    let mut bytes = Vec::new();
    File::open(path).ok()?.take(MARK.len() as u64).read_to_end(&mut bytes).ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// Removes the files of an earlier record. Other files in the directory are not changed.
fn remove_earlier_record(path: &Path) -> Result<(), SystemError> {
    for name in FILES {
        remove_file(&path.join(name))?;
    }
    remove_file(&path.join(STATES))?;
    let nodes = path.join(NODES);
    if is_directory(&nodes) {
        remove_file(&nodes.join(LOOPS_FILE))?;
        remove_member_links(&nodes)?;
    }
    for node in node_directories(path)? {
        remove_file(&node.join(NODE_LOG))?;
        remove_file(&node.join(STACKS_FILE))?;
        for directory in NODE_DIRECTORIES.map(|name| node.join(name)) {
            ignore_not_found(remove_tree(&directory), &directory)?;
        }
        // This fails if the user has put other files into the directory, which are kept.
        let _ = fs::remove_dir(&node);
    }
    Ok(())
}

/// Removes links such as `db2 -> s4`, because the next run may number its services differently.
fn remove_member_links(nodes: &Path) -> Result<(), SystemError> {
    for name in entries(nodes)? {
        if !name.ends_with(|c: char| c.is_ascii_digit()) {
            continue;
        }
        let link = nodes.join(name);
        // An error means that the entry is not a link.
        let Ok(target) = fs::read_link(&link) else { continue };
        if target.to_string_lossy().parse::<NodeName>().is_ok() {
            remove_file(&link)?;
        }
    }
    Ok(())
}

/// Returns the spin loops of the record whose script or trace this is. Any other file has none.
///
/// # Errors
/// The record has a list of loops that cannot be read.
pub fn recorded_loops(file: &Path) -> Result<RunLoops, SystemError> {
    let is_of_record = file.ends_with(SCRIPT) || file.ends_with(TRACE);
    if is_of_record { read_loops(&file.with_file_name(NODES)) } else { Ok(RunLoops::default()) }
}

/// Returns the directories of the nodes in a record.
pub(super) fn node_directories(path: &Path) -> Result<Vec<PathBuf>, SystemError> {
    let nodes = path.join(NODES);
    if !is_directory(&nodes) {
        return Ok(Vec::new());
    }
    let names = entries(&nodes)?.into_iter().filter(|name| name.parse::<NodeName>().is_ok());
    Ok(names.map(|name| nodes.join(name)).filter(|node| is_directory(node)).collect())
}

/// Returns the logs of all nodes in a record.
#[must_use]
pub fn node_logs(record: &Path) -> BTreeMap<NodeName, PathBuf> {
    let mut logs = BTreeMap::new();
    // Logs only add detail to a report, which an unreadable directory must not prevent.
    for directory in node_directories(record).unwrap_or_default() {
        if let Some(name) = directory.file_name()
            && let Ok(node) = name.to_string_lossy().parse()
        {
            logs.insert(node, directory.join(NODE_LOG));
        }
    }
    logs
}

/// Returns the name of a node within its service, which a link in the record shows, or else its own.
#[must_use]
pub fn name_in_record(record: &Path, node: NodeName) -> String {
    let nodes = record.join(NODES);
    let own_name = node.to_string();
    // If the directory cannot be read, the node's own name is still correct.
    for name in entries(&nodes).unwrap_or_default() {
        if fs::read_link(nodes.join(&name)).is_ok_and(|target| target == Path::new(&own_name)) {
            return name;
        }
    }
    own_name
}

/// Returns the name of the script of a record whose directory the user has not named.
#[must_use]
pub fn recorded_title(record: &Path) -> Option<String> {
    fs::read_to_string(record.join(TITLE)).ok().filter(|title| !title.is_empty())
}

/// Returns the files with stacks in a record.
#[must_use]
pub fn stack_files(record: &Path) -> Vec<PathBuf> {
    node_logs(record).values().map(|log| log.with_file_name(STACKS_FILE)).filter(|file| is_file(file)).collect()
}

/// Returns the command that prints the stacks in a record, if it has any.
#[must_use]
pub fn stacks_command(record: &Path) -> Option<String> {
    let nodes = shell_word(record.join(NODES));
    let mut patterns = BTreeSet::new();
    for file in stack_files(record) {
        let node = file.parent()?.file_name()?.to_str()?;
        // `*` would match the links of services too, and so print their files twice.
        let glob = node.replace(|c: char| c.is_ascii_digit(), "[0-9]");
        patterns.insert(format!("{nodes}/{glob}/{STACKS_FILE}"));
    }
    if patterns.is_empty() {
        return None;
    }
    Some(format!("cat {}", Vec::from_iter(patterns).join(" ")))
}

/// Returns the path of a node's log in a record.
#[must_use]
pub fn node_log(record: &Path, node: NodeName) -> PathBuf {
    record.join(NODES).join(node.to_string()).join(NODE_LOG)
}

/// Returns the files with the output of commands in a record, relative to it, each with its node and the number that
/// its command has in the node's input. Earlier commands come first.
#[must_use]
pub fn command_outputs(record: &Path) -> Vec<(u64, NodeName, PathBuf)> {
    let mut outputs = Vec::new();
    for node in node_logs(record).into_keys() {
        let directory = Path::new(NODES).join(node.to_string()).join(COMMANDS);
        // A node that has run no command may lack the directory.
        let Ok(names) = entries(&record.join(&directory)) else { continue };
        for name in names {
            if let Some((number, _extension)) = name.split_once('.')
                && let Ok(number) = number.parse()
            {
                outputs.push((number, node, directory.join(&name)));
            }
        }
    }
    outputs.sort();
    outputs
}

fn is_file(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|metadata| metadata.is_file())
}

/// Returns whether a path is a directory. A link to a directory is not one, because its target does not belong to the
/// record.
fn is_directory(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|metadata| metadata.is_dir())
}

fn remove_file(path: &Path) -> Result<(), SystemError> {
    ignore_not_found(fs::remove_file(path), path)
}

/// Turns the error that a removed file was absent into success.
fn ignore_not_found(removed: io::Result<()>, path: &Path) -> Result<(), SystemError> {
    match removed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => {
            removed.map_err(SystemError::while_trying(|| format!("remove {} from the earlier record", path.display())))
        }
    }
}
