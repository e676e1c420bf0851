//! Compares the snapshots of one run with golden files, or writes them: `master run --snapshots`.
//!
//! This happens after the run, so that the run, its transcript and its trace do not depend on golden files. The caller
//! accepts snapshots only if the run passed.

use std::fmt;
use std::path::{Path, PathBuf};

use splitbrain_core::base::SystemError;
use splitbrain_core::trace::{Snapshot, TakenSnapshots};
use splitbrain_os::children::ChildProcesses;

use crate::case::{GOLDEN_EXTENSION, TRANSCRIPT};
use crate::cause::first_difference;
use crate::comparison;
use crate::directory::{LockedDirectory, golden_files};
use crate::header::GoldenKind;
use crate::outcome::DifferenceKind;
use crate::packet_counts::with_golden_counts;

/// Compares the snapshots with their golden files in `directory`. Returns those that differ, in the order in which
/// they were taken.
///
/// # Errors
/// If a golden file exists and cannot be read.
pub fn compare_snapshots(snapshots: &TakenSnapshots, directory: &Path) -> Result<Vec<SnapshotMismatch>, SystemError> {
    let mut mismatches = Vec::new();
    for Snapshot { line, name, text } in &*snapshots.in_order() {
        let path = directory.join(file_name(name));
        if let Some(what) = comparison::compare(read(&path)?.as_deref(), text) {
            mismatches.push(SnapshotMismatch { line: *line, name: name.clone(), path, what });
        }
    }
    Ok(mismatches)
}

/// Returns the golden files of snapshots in `directory` that the run did not take, each with the name of its snapshot.
///
/// # Errors
/// If the directory exists and cannot be read.
pub fn unused_snapshots(snapshots: &TakenSnapshots, directory: &Path) -> Result<Vec<(String, PathBuf)>, SystemError> {
    let mut files = golden_files(directory)?;
    files.remove(TRANSCRIPT);
    for snapshot in &*snapshots.in_order() {
        files.remove(&file_name(&snapshot.name));
    }
    let mut unused = Vec::new();
    for file in files {
        let path = directory.join(file);
        // The directory may also hold scripts and other text files, which need not be readable.
        let Ok(Some(bytes)) = read(&path) else { continue };
        if comparison::shows_servers(&String::from_utf8_lossy(&bytes)) {
            let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            unused.push((name, path));
        }
    }
    Ok(unused)
}

/// Writes the snapshots that differ to golden files in `directory`, which is created if it is absent. Lines with wildcards
/// stay if they match. Returns the paths of the written files.
///
/// # Errors
/// If a golden file cannot be read or written, or has malformed wildcards.
pub fn accept_snapshots(snapshots: &TakenSnapshots, directory: &Path) -> Result<Vec<PathBuf>, SystemError> {
    let mismatches = compare_snapshots(snapshots, directory)?;
    let texts = snapshots.texts();
    // No runs are in progress, so there are no processes whose shutdown must be observed.
    let processes = ChildProcesses::default();
    if mismatches.is_empty() {
        return Ok(Vec::new());
    }
    let locked = LockedDirectory::acquire(directory, &processes)?;
    for SnapshotMismatch { name, path, .. } in &mismatches {
        let attempt = || format!("accept {}", path.display());
        let accepted = comparison::accepted(&file_name(name), read(path)?.as_deref(), &texts[name]);
        let accepted = accepted.map_err(std::io::Error::other).map_err(SystemError::while_trying(attempt))?;
        locked.write(&file_name(name), &accepted)?;
    }
    Ok(mismatches.into_iter().map(|mismatch| mismatch.path).collect())
}

/// The output of a run that has passed.
pub struct RunOutput<'a> {
    /// What `master -v` prints.
    pub transcript: &'a str,
    /// What `master` prints without `-v`.
    pub printed: &'a str,
    /// The results of its commands.
    pub results: &'a str,
    /// Whether a program of the run uses sockets.
    pub has_network: bool,
    /// The snapshots that the run has taken.
    pub snapshots: &'a TakenSnapshots,
    /// The names of all snapshots in the script, taken or not.
    pub snapshot_names: &'a [&'a str],
}

/// The result of [`compare_run`].
pub enum GoldenComparison {
    /// All golden files match.
    Matches {
        /// How many files were compared with output.
        files: u64,
    },
    /// The first difference, in one line.
    Differs(String),
}

/// Compares a run with the golden files in `directory`. Only the transcript may be absent.
///
/// # Errors
/// If a golden file cannot be read, or is malformed.
pub fn compare_run(directory: &Path, run: &RunOutput<'_>) -> Result<GoldenComparison, SystemError> {
    let mut files = run.snapshots.in_order().len() as u64;
    let path = directory.join(TRANSCRIPT);
    if let Some(golden) = read(&path)? {
        let output = match comparison::kind_of(&golden) {
            GoldenKind::Transcript => Some(run.transcript),
            GoldenKind::Printed => Some(run.printed),
            GoldenKind::Results => Some(run.results),
            GoldenKind::Expectations => None,
        };
        if let Some(output) = output {
            let output = if run.has_network { with_golden_counts(output, &golden) } else { output.into() };
            if let Some(what) = comparison::compare(Some(&golden), &output) {
                return difference_of("the output", &path, &what);
            }
            // Empty output is no evidence.
            if !output.is_empty() {
                files += 1;
            }
        }
    }
    if let Some(SnapshotMismatch { name, path, what, .. }) = compare_snapshots(run.snapshots, directory)?.first() {
        return difference_of(&format!("the snapshot `{name}`"), path, what);
    }
    let taken = run.snapshots.texts();
    for name in run.snapshot_names.iter().filter(|name| !taken.contains_key(**name)) {
        if read(&directory.join(file_name(name)))?.is_some() {
            let reason = format!("the run never took the snapshot `{name}`, which has a golden file");
            return Ok(GoldenComparison::Differs(reason));
        }
    }
    Ok(GoldenComparison::Matches { files })
}

/// Returns whether `directory` has a golden file for the transcript or the printed lines of a run.
///
/// # Errors
/// If that file exists and cannot be read.
pub fn compares_output(directory: &Path) -> Result<bool, SystemError> {
    let golden = read(&directory.join(TRANSCRIPT))?;
    Ok(golden.is_some_and(|golden| comparison::kind_of(&golden) != GoldenKind::Expectations))
}

/// Describes the first line that differs. A mismatch without a diff is a fault of the golden file, and not of the run.
fn difference_of(subject: &str, path: &Path, what: &DifferenceKind) -> Result<GoldenComparison, SystemError> {
    match what.diff().and_then(first_difference) {
        Some(first) => Ok(GoldenComparison::Differs(format!("{subject} differs from its golden file at {first}"))),
        None => Err(SystemError {
            attempt: format!("compare with {}", path.display()),
            source: std::io::Error::other(what.sentence()),
        }),
    }
}

pub(super) fn file_name(name: &str) -> String {
    format!("{name}.{GOLDEN_EXTENSION}")
}

fn read(path: &Path) -> Result<Option<Vec<u8>>, SystemError> {
    comparison::read(path).map_err(SystemError::while_trying(|| format!("read {}", path.display())))
}

/// A snapshot that differs from its golden file.
pub struct SnapshotMismatch {
    /// The line number of the command in the script that took the snapshot.
    pub line: usize,
    name: String,
    path: PathBuf,
    what: DifferenceKind,
}

/// Writes a sentence, with the diff below it.
impl fmt::Display for SnapshotMismatch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, path, what, .. } = self;
        let path = path.display();
        match what {
            DifferenceKind::Missing { .. } => {
                write!(
                    formatter,
                    "the snapshot `{name}` has no golden file: {path} does not exist; use --accept to create it"
                )
            }
            DifferenceKind::Differs(difference) => {
                let difference = difference.to_string();
                write!(formatter, "the snapshot `{name}` differs from {path}\n{}", difference.trim_end())
            }
            other => {
                write!(formatter, "the snapshot `{name}` cannot be compared with {path}: {}", other.sentence())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use splitbrain_core::base::Time;
    use splitbrain_core::trace::{EventHeader, Observer as _, ScriptEvent};

    use super::*;

    /// Returns two snapshots, taken on lines 7 and 8.
    fn snapshots(texts: [&str; 2]) -> TakenSnapshots {
        let mut snapshots = TakenSnapshots::default();
        for ((line, name), text) in [(7, "a"), (8, "b")].into_iter().zip(texts) {
            snapshots
                .observe(EventHeader { event: 1, at: Time(0) }, &ScriptEvent::Snapshot { line, name, text }.into())
                .unwrap();
        }
        snapshots
    }

    fn messages(snapshots: &TakenSnapshots, directory: &Path) -> Vec<String> {
        let message = |mismatch: SnapshotMismatch| format!("{}: {mismatch}", mismatch.line);
        let path = directory.display().to_string();
        compare_snapshots(snapshots, directory)
            .unwrap()
            .into_iter()
            .map(message)
            .map(|text| text.replace(&path, "DIR"))
            .collect()
    }

    #[test]
    fn a_snapshot_that_was_not_taken_does_not_escape_its_golden_file() {
        let directory = tempfile::tempdir().unwrap();
        let taken = snapshots(["s1: x\n", "s1: y\n"]);
        accept_snapshots(&taken, directory.path()).unwrap();
        let run = RunOutput {
            results: "",
            has_network: false,
            transcript: "",
            printed: "",
            snapshots: &taken,
            snapshot_names: &["a", "b", "c"],
        };
        assert!(matches!(compare_run(directory.path(), &run), Ok(GoldenComparison::Matches { files: 2 })));
        fs::write(directory.path().join("c.txt"), "s1: z\n").unwrap();
        assert!(matches!(compare_run(directory.path(), &run), Ok(GoldenComparison::Differs(_))));
    }

    #[test]
    fn accept_writes_only_changed_snapshots() {
        let directory = tempfile::tempdir().unwrap();
        let goldens = directory.path().join("not/yet/there");
        let before = snapshots(["s1: x\n", "s1: y\n"]);
        assert_eq!(
            messages(&before, &goldens),
            [
                "7: the snapshot `a` has no golden file: DIR/a.txt does not exist; use --accept to create it",
                "8: the snapshot `b` has no golden file: DIR/b.txt does not exist; use --accept to create it"
            ]
        );
        assert_eq!(accept_snapshots(&before, &goldens).unwrap(), [goldens.join("a.txt"), goldens.join("b.txt")]);
        assert!(messages(&before, &goldens).is_empty());
        let after = snapshots(["s1: x\n", "s1: y\nz"]);
        assert_eq!(
            messages(&after, &goldens),
            ["8: the snapshot `b` differs from DIR/b.txt\n@@ -1,1 +1,2 @@\n s1: y\n+z\n\\ No newline at end of file"]
        );
        assert_eq!(accept_snapshots(&after, &goldens).unwrap(), [goldens.join("b.txt")]);
        // No partial file is left beside the golden files.
        assert_eq!(fs::read_dir(&goldens).unwrap().count(), 2);
        assert_eq!(fs::read_to_string(goldens.join("b.txt")).unwrap(), "s1: y\nz");
    }
}
