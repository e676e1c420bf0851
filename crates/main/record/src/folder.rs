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
use splitbrain_process::{LOOPS_FILE, SAVED_FILES, STACKS_FILE, read_loops};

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
/// The name of the directory that contains a directory for each node.
pub(super) const NODES: &str = "nodes";
/// The names of a node's log and of the directories for its disk, for `{data}`, and for the results of commands, in the
/// directory of the node.
pub(super) const NODE_LOG: &str = "log";
pub(super) const NODE_FOLDERS: [&str; 3] = ["data", "files", COMMANDS];
const COMMANDS: &str = "commands";

/// The place for the record of a run.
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
pub(super) fn prepare(place: &RecordDestination) -> Result<(PathBuf, Option<TemporaryDirectory>), ToolError> {
    let path = match place {
        RecordDestination::Temporary { .. } => {
            let temporary = make_temporary()?;
            return Ok((temporary.path().to_owned(), Some(temporary)));
        }
        RecordDestination::OfRunner { folder, .. } => folder,
        RecordDestination::Absent(path) => {
            expect_folder(path)?;
            expect_empty(path)?;
            path
        }
        RecordDestination::Replaced(path) => {
            expect_folder(path)?;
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
fn expect_folder(path: &Path) -> Result<(), ToolError> {
    match fs::metadata(path) {
        Ok(found) if found.is_dir() => Ok(()),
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
    let name = |entry: io::Result<fs::DirEntry>| Ok(entry?.file_name().to_string_lossy().into_owned());
    let names: io::Result<Vec<_>> = fs::read_dir(path).and_then(|folder| folder.map(name).collect());
    let mut names = names.map_err(SystemError::while_trying(|| format!("read the directory {}", path.display())))?;
    names.sort();
    Ok(names)
}

/// The names of the files of a record.
pub(super) const FILES: [&str; 5] = [SCRIPT, STDOUT, TRANSCRIPT, TRACE, HISTORY];
/// The beginning of the first line of a trace or a history.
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
    let there: Vec<_> = FILES.into_iter().filter(|name| fs::symlink_metadata(path.join(name)).is_ok()).collect();
    // A record contains plain files only. Anything else with these names belongs to the user.
    if let Some(link_or_folder) = there.iter().find(|name| !is_file(&path.join(name))) {
        return foreign(link_or_folder);
    }
    // A file may be shorter than the mark, if the run was killed while it wrote the first line.
    let marked = [TRACE, HISTORY].map(|name| (name, head(&path.join(name))));
    if let Some((name, _)) = marked.iter().find(|(_, head)| head.as_ref().is_some_and(|head| !MARK.starts_with(head))) {
        return foreign(name);
    }
    // A run that was killed early leaves all of its files, but some of them may be empty.
    let is_record = there.len() == FILES.len() || marked.iter().any(|(_, head)| head.as_deref() == Some(MARK));
    match there.first() {
        Some(first) if !is_record => foreign(first),
        None if !node_folders(path)?.is_empty() => foreign(NODES),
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
    if is_folder(&path.join(NODES)) {
        remove_file(&path.join(NODES).join(SAVED_FILES))?;
        remove_file(&path.join(NODES).join(LOOPS_FILE))?;
        remove_member_links(&path.join(NODES))?;
    }
    for node in node_folders(path)? {
        remove_file(&node.join(NODE_LOG))?;
        remove_file(&node.join(STACKS_FILE))?;
        for folder in NODE_FOLDERS.map(|name| node.join(name)) {
            or_absent(remove_tree(&folder), &folder)?;
        }
        // This fails if the user has put other files into the directory, which are kept.
        let _ = fs::remove_dir(&node);
    }
    Ok(())
}

/// Removes links such as `db2 -> s4`, because the next run may number its services differently.
fn remove_member_links(nodes: &Path) -> Result<(), SystemError> {
    for name in entries(nodes)?.into_iter().filter(|name| name.ends_with(|c: char| c.is_ascii_digit())) {
        let link = nodes.join(name);
        if fs::read_link(&link).is_ok_and(|target| target.to_string_lossy().parse::<NodeName>().is_ok()) {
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
pub(super) fn node_folders(path: &Path) -> Result<Vec<PathBuf>, SystemError> {
    let nodes = path.join(NODES);
    if !is_folder(&nodes) {
        return Ok(Vec::new());
    }
    let names = entries(&nodes)?.into_iter().filter(|name| name.parse::<NodeName>().is_ok());
    Ok(names.map(|name| nodes.join(name)).filter(|node| is_folder(node)).collect())
}

/// Returns the logs of all nodes in a record.
#[must_use]
pub fn node_logs(record: &Path) -> BTreeMap<NodeName, PathBuf> {
    let log = |node: PathBuf| Some((node.file_name()?.to_str()?.parse().ok()?, node.join(NODE_LOG)));
    node_folders(record).into_iter().flatten().filter_map(log).collect()
}

/// Returns the name of a node within its service, which a link in the record shows, or else its own.
#[must_use]
pub fn name_in_record(record: &Path, node: NodeName) -> String {
    let (nodes, own) = (record.join(NODES), node.to_string());
    let is_link = |name: &String| fs::read_link(nodes.join(name)).is_ok_and(|target| target == Path::new(&own));
    entries(&nodes).into_iter().flatten().find(is_link).unwrap_or(own)
}

/// Returns the files with stacks in a record.
#[must_use]
pub fn stack_files(record: &Path) -> Vec<PathBuf> {
    node_logs(record).values().map(|log| log.with_file_name(STACKS_FILE)).filter(|file| is_file(file)).collect()
}

/// Returns the command that prints the stacks in a record, if it has any.
#[must_use]
pub fn stacks_command(record: &Path) -> Option<String> {
    let (nodes, mut patterns) = (shell_word(record.join(NODES)), BTreeSet::new());
    for file in stack_files(record) {
        // `*` would match the links of services too, and so print their files twice.
        let names = file.parent()?.file_name()?.to_str()?.replace(|it: char| it.is_ascii_digit(), "[0-9]");
        patterns.insert(format!("{nodes}/{names}/{STACKS_FILE}"));
    }
    (!patterns.is_empty()).then(|| format!("cat {}", Vec::from_iter(patterns).join(" ")))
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
        let output = |name: String| Some((name.split_once('.')?.0.parse().ok()?, node, directory.join(&name)));
        outputs.extend(entries(&record.join(&directory)).into_iter().flatten().filter_map(output));
    }
    outputs.sort();
    outputs
}

/// Returns the warnings in a record about the user's files that nodes have moved, one per line.
#[must_use]
pub fn saved_files(record: &Path) -> String {
    fs::read_to_string(record.join(NODES).join(SAVED_FILES)).unwrap_or_default()
}

fn is_file(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|found| found.is_file())
}

/// Returns whether a path is a directory. A link to a directory is not one, because its target does not belong to the
/// record.
fn is_folder(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|found| found.is_dir())
}

fn remove_file(path: &Path) -> Result<(), SystemError> {
    or_absent(fs::remove_file(path), path)
}

/// Turns the error that a removed file was absent into success.
fn or_absent(removed: io::Result<()>, path: &Path) -> Result<(), SystemError> {
    match removed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => {
            removed.map_err(SystemError::while_trying(|| format!("remove {} from the earlier record", path.display())))
        }
    }
}
