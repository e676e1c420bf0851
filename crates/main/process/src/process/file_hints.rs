//! Explains a failure by what a node could not do with the user's files.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use splitbrain_container::{FileUse, PROJECT_FOLDER, UseKind};
use splitbrain_core::base::NodeName;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wire::supervisor::NOT_STARTED;
use splitbrain_files::is_cache_path;

use crate::log_tail::last_lines;
use crate::process::Processes;

/// What the C library calls `EROFS`, and the `EACCES` of Landlock.
const READ_ONLY: &str = "read-only file system";
const DENIED: &str = "permission denied";
/// The `EOVERFLOW` of an overlay that cannot copy a file of another user or group.
const FOREIGN_OWNER: &str = "value too large for defined data type";

/// A node has looked for a file whose latest version only another node has.
#[derive(Debug, PartialEq, Eq)]
struct MissedFile<'a> {
    reader: NodeName,
    writer: NodeName,
    path: &'a Path,
}

impl Processes {
    /// Returns a note on the last refused write, and one on the last file that a node has missed.
    pub(super) fn hints_on_files(&self) -> Vec<Finding> {
        let mut uses = FileUse::read_all(&self.nodes);
        for entry in &mut uses {
            entry.path = for_user(&entry.path);
        }
        // Programs do without the caches that they cannot write.
        uses.retain(|entry| !is_cache_path(&entry.path));
        let refused = uses.iter().rfind(|entry| entry.kind == UseKind::Refused);
        let refusal = refused.map(|entry| self.of_refusal(entry)).or_else(|| self.of_logged_refusal());
        refusal.into_iter().chain(last_missed_file(&uses).map(|missed| self.of_missed_file(&missed))).collect()
    }

    fn of_refusal(&self, FileUse { node, path, .. }: &FileUse) -> Finding {
        let node = self.hosts.services.name_of(*node);
        let message = format!(
            "{node} was not allowed to change `{}`, because only {{data}}, the project, the home directory and /tmp are \
             writable; let it write there, or give it your own access with `share={}` on `run`",
            quoted(path),
            share_value(path)
        );
        Finding::new(Code::WriteOutsideNode, message).about(node)
    }

    /// Without a supervisor, only the program knows of a refusal.
    fn of_logged_refusal(&self) -> Option<Finding> {
        self.storages.iter().find_map(|(node, storage)| {
            let storage = storage.get();
            storage.first_unsupervised_start()?;
            let errors: &[&str] = if storage.mount().is_some() { &[READ_ONLY, FOREIGN_OWNER] } else { &[DENIED] };
            let mut lines = last_lines(&self.directory_of(*node).join("log"), 0);
            // A file that is not executable gives the same error as a refused write.
            lines.retain(|line| !line.starts_with(NOT_STARTED));
            let error = errors.iter().find(|error| lines.iter().any(|line| line.to_lowercase().contains(*error)))?;
            let node = self.hosts.services.name_of(*node);
            let message = format!(
                "{node} has logged `{error}`, and may not change the files of the host; to give it real access to a \
                 directory, add `share=PATH` to `run`"
            );
            Some(Finding::new(Code::WriteOutsideNode, message).about(node))
        })
    }

    fn of_missed_file(&self, missed: &MissedFile<'_>) -> Finding {
        let reader = self.hosts.services.name_of(missed.reader);
        let writer = self.hosts.services.name_of(missed.writer);
        let message = format!(
            "{reader} looked for `{}`, which {writer} has written, but each node has its own files; if they are meant to \
             exchange files, add `share={}` to `run`",
            quoted(missed.path),
            share_value(missed.path)
        );
        Finding::new(Code::FileOfOtherNode, message).about(reader).about(writer)
    }
}

/// A node that has written a file itself does not miss it.
fn last_missed_file(uses: &[FileUse]) -> Option<MissedFile<'_>> {
    let mut writers: BTreeMap<&Path, BTreeSet<NodeName>> = BTreeMap::new();
    for entry in uses.iter().filter(|entry| entry.kind == UseKind::ChangedOwn) {
        writers.entry(&entry.path).or_default().insert(entry.node);
    }
    uses.iter().rev().filter(|entry| entry.kind == UseKind::Looked).find_map(|entry| {
        let writers = writers.get(entry.path.as_path())?;
        let writer = *writers.first().filter(|_| !writers.contains(&entry.node))?;
        Some(MissedFile { reader: entry.node, writer, path: &entry.path })
    })
}

/// Returns a path of a node relative to the project, if it is in there.
fn for_user(path: &Path) -> PathBuf {
    let project = std::env::current_dir().unwrap_or_default();
    path.strip_prefix(PROJECT_FOLDER).or(path.strip_prefix(project)).unwrap_or(path).to_owned()
}

/// Returns the value of `share` that covers a path: its directory, unless that would share the whole host.
fn share_value(path: &Path) -> String {
    let shared = match path.parent() {
        Some(parent) if parent.as_os_str().is_empty() => Path::new("."),
        Some(parent) if parent != Path::new("/") => parent,
        _ => path,
    };
    let text = quoted(shared);
    if text.contains(' ') { format!("\"'{text}'\"") } else { text }
}

fn quoted(path: &Path) -> String {
    path.to_string_lossy().escape_debug().to_string()
}

#[cfg(test)]
mod tests {
    use super::UseKind::{ChangedOwn, ChangedShared, Looked};
    use super::*;

    #[test]
    fn the_advice_is_one_word_and_never_the_root_directory() {
        let values = ["a", "a/b", "/data", "/var/log/a", "a b/c"].map(|path| share_value(path.as_ref()));
        assert_eq!(values, [".", "a", "/data", "/var/log", "\"'a b'\""]);
    }

    #[test]
    fn a_file_is_missed_only_by_a_node_that_cannot_see_its_change() {
        for (uses, is_missed) in [
            (&[("s1", ChangedOwn), ("s2", Looked)][..], true),
            (&[("s2", Looked), ("s1", ChangedOwn)], true),
            (&[("s1", ChangedOwn), ("s1", Looked)], false),
            (&[("s1", ChangedOwn), ("s2", Looked), ("s2", ChangedOwn)], false),
            (&[("c1", ChangedShared), ("s2", Looked)], false),
        ] {
            let entry =
                |(node, kind): &(&str, UseKind)| FileUse { kind: *kind, node: node.parse().unwrap(), path: "a".into() };
            assert_eq!(last_missed_file(&Vec::from_iter(uses.iter().map(entry))).is_some(), is_missed, "{uses:?}");
        }
    }
}
