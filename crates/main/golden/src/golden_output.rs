//! The one comparison of a run with its golden files, for `master test`, `master run --snapshots` and `master grade`.
//!
//! It happens after the run, so that the run, its transcript and its trace do not depend on golden files.
//!
//! Deliberately missing: a verdict. Each difference is a [finding](GoldenDifference::finding), and `decide` has the last
//! word.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::SystemError;
use splitbrain_core::finding::{Code, Finding};

use crate::case::{GOLDEN_EXTENSION, TRANSCRIPT};
use crate::comparison::{self, compare, compare_transcript, kind_of, shows_servers};
use crate::directory::{golden_files, read};
use crate::header::GoldenKind;
use crate::outcome::{DifferenceKind, GoldenDifference, GoldenFiles, text};
use crate::packet_counts::with_golden_counts;

/// The forms of a run's output that `transcript.txt` may hold. Each is `None` if it is too long for a golden file.
#[derive(Debug, Serialize, Deserialize)]
pub struct RunTexts {
    /// What `master -v` prints.
    pub transcript: Option<String>,
    /// What `master` prints without `-v`.
    pub printed: Option<String>,
    /// The results of the commands.
    pub results: Option<String>,
}

impl RunTexts {
    fn of_kind(&self, kind: GoldenKind) -> Option<&str> {
        match kind {
            GoldenKind::Transcript => self.transcript.as_deref(),
            GoldenKind::Printed => self.printed.as_deref(),
            GoldenKind::Results => self.results.as_deref(),
            GoldenKind::Expectations => Some(""),
        }
    }
}

/// The output of a run, as its golden files should contain it.
pub struct GoldenOutput {
    /// What part of the run belongs in `transcript.txt`.
    pub(super) kind: GoldenKind,
    /// The snapshots, and `transcript.txt` unless the run does without it.
    pub(super) files: GoldenFiles,
}

/// Which golden files in a directory belong to a script.
#[derive(Clone, Copy)]
pub enum ComparedFiles<'a> {
    /// All of them.
    All,
    /// Those of the snapshots with these names. Other scripts may share the directory.
    Snapshots(&'a [&'a str]),
}

/// The result of [`GoldenOutput::compare`].
#[derive(Default)]
pub struct GoldenComparison {
    /// The differences: that of the transcript, those of snapshots, and then the files for which the run has no output.
    pub differences: Vec<GoldenDifference>,
    /// How many golden files were compared with output.
    pub compared_files: u64,
    /// A warning about the golden files that belong to no snapshot of the script.
    pub warning: Option<Finding>,
}

impl GoldenOutput {
    /// Returns the output of a run of which only the snapshots are compared. `snapshots` has their texts by name.
    #[must_use]
    pub fn of_snapshots(snapshots: &BTreeMap<String, String>) -> Self {
        let files = snapshots.iter().map(|(name, text)| (file_name(name), Some(text.clone()))).collect();
        Self { kind: GoldenKind::Expectations, files }
    }

    /// Adds the part of the run that `transcript.txt` in `directory` asks for. If that file is absent, adds a new one of
    /// the kind `new`, or none. `has_network` says whether a program of the run uses sockets.
    ///
    /// # Errors
    /// If that file exists and cannot be read.
    pub fn with_transcript(
        mut self,
        directory: &Path,
        texts: &RunTexts,
        has_network: bool,
        new: Option<GoldenKind>,
    ) -> Result<Self, SystemError> {
        let golden = read(&directory.join(TRANSCRIPT))?;
        let Some(kind) = golden.as_deref().map(kind_of).or(new) else { return Ok(self) };
        let content = texts.of_kind(kind).map(|content| match &golden {
            None => kind.golden(content),
            // Such a golden file contains nothing of the run, so it is compared with itself.
            Some(golden) if kind == GoldenKind::Expectations => String::from_utf8_lossy(golden).into_owned(),
            Some(golden) if has_network => with_golden_counts(content, golden).into_owned(),
            Some(_) => content.to_owned(),
        });
        self.kind = kind;
        self.files.insert(TRANSCRIPT.to_owned(), content);
        Ok(self)
    }

    /// Compares the output with the golden files in `directory`.
    ///
    /// # Errors
    /// If the directory or one of these files exists and cannot be read.
    pub fn compare(&self, directory: &Path, own: ComparedFiles<'_>) -> Result<GoldenComparison, SystemError> {
        let mut differences = self.mismatches(directory)?;
        let existing = golden_files(directory)?;
        let mut foreign = Vec::new();
        for file in existing.iter().filter(|file| !self.files.contains_key(*file)) {
            let path = directory.join(file);
            match own {
                ComparedFiles::Snapshots(names) if names.iter().all(|name| file_name(name) != *file) => {
                    if file != TRANSCRIPT && holds_snapshot(&path) {
                        foreign.push(path.display().to_string());
                    }
                }
                ComparedFiles::Snapshots(_) | ComparedFiles::All => {
                    differences.push(GoldenDifference { path, what: DifferenceKind::StaleSnapshot });
                }
            }
        }
        let compared_files = self.compared_names().filter(|name| existing.contains(*name)).count() as u64;
        Ok(GoldenComparison { differences, compared_files, warning: warning_of_foreign(&foreign) })
    }

    /// Returns how each file of the output differs from its golden file, the transcript first.
    pub(super) fn mismatches(&self, directory: &Path) -> Result<Vec<GoldenDifference>, SystemError> {
        let mut differences = Vec::new();
        let (transcript, snapshots): (Vec<_>, Vec<_>) = self.files.iter().partition(|(name, _)| *name == TRANSCRIPT);
        for (name, content) in transcript.into_iter().chain(snapshots) {
            let path = directory.join(name);
            let compare = if name == TRANSCRIPT { compare_transcript } else { compare };
            let what = match text(content) {
                Ok(found) => compare(read(&path)?.as_deref(), found),
                Err(reason) => Some(DifferenceKind::Problem(reason.to_owned())),
            };
            if let Some(what) = what {
                differences.push(GoldenDifference { path, what });
            }
        }
        Ok(differences)
    }

    /// Returns the names of the files that contain something of the run.
    pub(super) fn compared_names(&self) -> impl Iterator<Item = &String> {
        let has_only_header = self.kind == GoldenKind::Expectations || self.prints_nothing();
        self.files.keys().filter(move |name| *name != TRANSCRIPT || !has_only_header)
    }

    pub(super) fn prints_nothing(&self) -> bool {
        // A new golden file already has its header.
        let is_empty = |printed: &str| printed.is_empty() || printed == self.kind.golden("");
        self.files.get(TRANSCRIPT).is_some_and(|printed| text(printed).is_ok_and(is_empty))
    }
}

/// Returns whether `directory` has a golden file for the transcript or the printed lines of a run.
///
/// # Errors
/// If that file exists and cannot be read.
pub fn compares_output(directory: &Path) -> Result<bool, SystemError> {
    let golden = read(&directory.join(TRANSCRIPT))?;
    Ok(golden.is_some_and(|golden| kind_of(&golden) != GoldenKind::Expectations))
}

/// Returns the name of a snapshot's golden file.
#[must_use]
pub fn file_name(snapshot: &str) -> String {
    format!("{snapshot}.{GOLDEN_EXTENSION}")
}

/// A shared directory may also hold scripts and other text files, which need not be readable.
fn holds_snapshot(path: &Path) -> bool {
    comparison::read(path).ok().flatten().is_some_and(|bytes| shows_servers(&String::from_utf8_lossy(&bytes)))
}

fn warning_of_foreign(paths: &[String]) -> Option<Finding> {
    let (first, others) = paths.split_first()?;
    let (files, them) = match others.len() {
        0 => (format!("golden file `{first}` was"), "it"),
        more => (format!("{} golden files, including `{first}`, were", more + 1), "them"),
    };
    let text = format!("{files} not compared, because no `snapshot` command names {them}");
    Some(Finding::new(Code::ForeignGoldenFile, text))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn snapshots(texts: [&str; 2]) -> GoldenOutput {
        GoldenOutput::of_snapshots(&[("a".into(), texts[0].into()), ("b".into(), texts[1].into())].into())
    }

    fn signatures(output: &GoldenOutput, directory: &Path, own: ComparedFiles<'_>) -> Vec<String> {
        let GoldenComparison { differences, warning, .. } = output.compare(directory, own).unwrap();
        differences.iter().filter_map(GoldenDifference::finding).chain(warning).map(|it| it.signature()).collect()
    }

    #[test]
    fn a_snapshot_that_was_not_taken_does_not_escape_its_golden_file() {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        let taken = snapshots(["s1: x\n", "s1: y\n"]);
        taken.accept(directory).unwrap();
        let named = ComparedFiles::Snapshots(&["a", "b", "c"]);
        assert_eq!(taken.compare(directory, named).unwrap().compared_files, 2);
        assert!(signatures(&taken, directory, named).is_empty());
        fs::write(directory.join("c.txt"), "s1: z\n").unwrap();
        assert_eq!(signatures(&taken, directory, named), ["golden-file-unused c.txt"]);
        assert_eq!(signatures(&taken, directory, ComparedFiles::All), ["golden-file-unused c.txt"]);
        assert_eq!(signatures(&taken, directory, ComparedFiles::Snapshots(&["a", "b"])), ["foreign-golden-file"]);
    }

    #[test]
    fn accept_writes_only_changed_snapshots() {
        let directory = tempfile::tempdir().unwrap();
        let goldens = directory.path().join("not/yet/there");
        let before = snapshots(["s1: x\n", "s1: y\n"]);
        let missing = ["golden-file-missing a.txt", "golden-file-missing b.txt"];
        assert_eq!(signatures(&before, &goldens, ComparedFiles::All), missing);
        assert_eq!(before.accept(&goldens).unwrap(), [goldens.join("a.txt"), goldens.join("b.txt")]);
        assert!(signatures(&before, &goldens, ComparedFiles::All).is_empty());
        let after = snapshots(["s1: x\n", "s1: y\nz"]);
        assert_eq!(signatures(&after, &goldens, ComparedFiles::All), ["golden-file-differs b.txt"]);
        let finding = after.mismatches(&goldens).unwrap()[0].finding().unwrap();
        assert_eq!(finding.evidence, ["@@ -1,1 +1,2 @@", " s1: y", "+z", "\\ No newline at end of file"]);
        assert_eq!(after.accept(&goldens).unwrap(), [goldens.join("b.txt")]);
        // No partial file is left beside the golden files.
        assert_eq!(fs::read_dir(&goldens).unwrap().count(), 2);
        assert_eq!(fs::read_to_string(goldens.join("b.txt")).unwrap(), "s1: y\nz");
    }
}
