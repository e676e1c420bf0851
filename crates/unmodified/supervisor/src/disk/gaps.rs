//! Says what a crash could not test, and what to do about it.

use std::path::Path;

use splitbrain_core::base::grouped;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_disk::{KeptChange, LOG_BYTES, LogLimit, MAX_OUTSIDE_FILES, RecoveredFile};
use splitbrain_files::SurvivedFault;

use crate::disk::ROOT;

const USE_DATA_DIRECTORY: &str =
    "pass {data} to the program as its data directory, or add `folder={copy}` to `run` if its paths are relative";

pub fn of_kept_change(node: &str, KeptChange { path, limit }: &KeptChange) -> Finding {
    let size = format!("{} MiB", LOG_BYTES >> 20);
    let (cause, remedy) = match limit {
        LogLimit::Size => {
            (format!("the undo log holds only {size}, and each change takes 4 KiB or more"), "write less")
        }
        LogLimit::MappingSize => (format!("the file is mapped and holds more than {size}"), "use a smaller file"),
        LogLimit::Unreadable => ("a file was changed that its owner cannot read".into(), "make the files readable"),
        LogLimit::Boundary => (
            "a move into or out of {data}, or a change of that directory itself, cannot be undone".into(),
            "move and remove files only within {data}",
        ),
        LogLimit::ShiftedRange => ("collapsing or inserting a range cannot be undone".into(), "rewrite the file"),
        LogLimit::ExtendedAttribute => ("extended attributes are not undone".into(), "keep the data in the file"),
        LogLimit::HiddenProcess => ("a process that is not dumpable hides its files".into(), "leave it dumpable"),
        LogLimit::MissingLog => ("the last supervisor could not save its undo log".into(), "see the node's log"),
    };
    let file = if path == ROOT || path.is_empty() { "{data}".to_owned() } else { format!("{{data}}/{path}") };
    let message = format!(
        "the crash of {node} kept unsynced changes of {}, because {cause}; {remedy}, or sync them before the crash",
        file.escape_debug()
    );
    Finding::new(Code::DiskModelLimit, message)
}

pub fn of_recovered_file(
    node: &str,
    RecoveredFile { path, fault, code }: &RecoveredFile,
    is_in_image: bool,
) -> Finding {
    let file = escaped(path);
    let cause = if *fault == SurvivedFault::CrashBeforeSync {
        format!("read unsynced data in {file} that was written before its crash")
    } else {
        format!("read data in {file} that was synced before its crash")
    };
    of_outside_file(node, *code, &cause, is_in_image)
}

pub fn of_unfollowed_file(node: &str, path: &Path, is_in_image: bool) -> Finding {
    let count = grouped(MAX_OUTSIDE_FILES as u64);
    let cause = format!("wrote {} and at least {count} other files outside {{data}}", escaped(path));
    of_outside_file(node, Code::DataOutsideDisk, &cause, is_in_image)
}

fn of_outside_file(node: &str, code: Code, cause: &str, is_in_image: bool) -> Finding {
    let remedy = if is_in_image { "add the file's directory to the option `volumes`" } else { USE_DATA_DIRECTORY };
    let message =
        format!("{node} {cause}, but a crash affects only {{data}}; {remedy}, and keep scratch files in /run");
    Finding::new(code, message)
}

/// What a wiped server has done with a file from before the wipe.
#[derive(Clone, Copy)]
pub enum OldFileUse {
    Read,

    MovedIntoData,
}

pub fn of_file_older_than_wipe(node: &str, usage: OldFileUse, path: &Path, code: Code) -> Finding {
    let file = escaped(path);
    let cause = match usage {
        OldFileUse::Read => format!("read {file}, which it had opened for writing"),
        OldFileUse::MovedIntoData => format!("moved or linked {file} into {{data}}, and had written it"),
    };
    let message = format!(
        "{node} {cause} before the wipe, but `wipe` empties only {{data}}; \
         {USE_DATA_DIRECTORY}, and keep scratch files in /run"
    );
    Finding::new(code, message)
}

fn escaped(path: &Path) -> String {
    path.to_string_lossy().escape_debug().to_string()
}
