//! The directory of results: reports, the files of runs that failed, and the grades from which `--resume` goes on.
//!
//! A grade is saved under a hash of all that it depends on. So `--resume` also grades again what has changed.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use splitbrain_core::base::{SystemError, ToolError};
use splitbrain_os::whole_file::write_whole;

use crate::assignment::usage_error;
use crate::job::EVIDENCE;
use crate::marks::{RunGrade, RunResult};

/// The directory with the saved grades. Only a directory of results has it.
pub(super) const SAVED: &str = ".graded";
/// The file with the output of a build that has failed, in the directory of its submission.
pub(super) const BUILD_LOG: &str = "build.log";

/// The directory of results, which no other `master grade` uses meanwhile.
pub(super) struct ResultFolder {
    pub path: PathBuf,
    _lock: nix::fcntl::Flock<File>,
}

impl ResultFolder {
    /// Opens the directory. It may have results only if `resume` is set.
    pub fn open(path: &Path, resume: bool) -> Result<Self, ToolError> {
        let shown = path.display();
        let is_empty = !path.exists() || fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_none());
        if !is_empty && !path.join(SAVED).is_dir() {
            return usage_error(format!("--out: {shown} exists and is not a results directory; choose another name"));
        }
        if !is_empty && !resume {
            return usage_error(format!(
                "--out: {shown} already contains results; use --resume to keep those that are still valid and \
                 grade the rest"
            ));
        }
        let opened = fs::create_dir_all(path.join(SAVED))
            .and_then(|()| Ok((path.canonicalize()?, File::open(path.join(SAVED))?)));
        let (path, saved) = opened.map_err(SystemError::while_trying(|| format!("create the directory {shown}")))?;
        match nix::fcntl::Flock::lock(saved, nix::fcntl::FlockArg::LockExclusiveNonblock) {
            Ok(lock) => Ok(Self { path, _lock: lock }),
            Err(_) => usage_error(format!("--out: another `master grade` is writing to {shown}")),
        }
    }

    /// Returns the grade of a run if it was saved with this hash. `run` is the directory for its evidence, below the
    /// results.
    pub fn saved_grade(&self, run: &Path, hash: &str) -> Option<RunResult> {
        let (saved_hash, grade): (String, RunResult) =
            serde_json::from_slice(&fs::read(self.file_of(run)).ok()?).ok()?;
        (saved_hash == hash).then_some(grade)
    }

    /// Saves the grade of a run. A failure of the machine is not saved, so that `--resume` tries again.
    pub fn save_grade(&self, run: &Path, hash: &str, result: &RunResult) -> Result<(), SystemError> {
        if matches!(result.grade, RunGrade::NotGraded { .. }) {
            return Ok(());
        }
        // A file that a crash has cut short is no JSON, and its run is graded again.
        let file = self.file_of(run);
        let written = file.parent().into_iter().try_for_each(fs::create_dir_all);
        let written = written.and_then(|()| fs::write(&file, serde_json::json!((hash, result)).to_string()));
        written.map_err(SystemError::while_trying(|| format!("write {}", file.display())))
    }

    /// Removes the grade and the evidence of a run. Files that the teacher has added stay.
    pub fn forget(&self, run: &Path) {
        // Errors are ignored: most runs have no earlier results.
        let _ = fs::remove_file(self.file_of(run));
        let folder = self.path.join(run);
        for file in fs::read_dir(&folder).into_iter().flatten().flatten() {
            let name = file.file_name().display().to_string();
            let is_log =
                name.strip_suffix(".log").is_some_and(|node| node.parse::<splitbrain_core::base::NodeName>().is_ok());
            if is_log || EVIDENCE.contains(&&*name) {
                let _ = fs::remove_file(file.path());
            }
        }
        let _ = folder.ancestors().take(2).try_for_each(fs::remove_dir);
    }

    /// Forgets the runs of a submission that are not among `current`, so that no student gets evidence of an old script.
    pub fn forget_all_but(&self, submission: &str, current: &BTreeSet<PathBuf>) {
        for script in names_in(&self.path.join(SAVED).join(submission)) {
            let below = Path::new(submission).join(script);
            let runs = names_in(&self.path.join(SAVED).join(&below)).into_iter();
            let runs = runs.map(|file| below.join(file).with_extension(""));
            for run in runs.filter(|run| !current.contains(run)) {
                self.forget(&run);
            }
        }
    }

    /// Returns the names of the submissions that have saved grades, and still have their reports.
    pub fn saved_submissions(&self) -> Vec<String> {
        names_in(&self.path.join(SAVED)).into_iter().filter(|name| self.path.join(name).is_dir()).collect()
    }

    /// Writes reports into a directory below the results.
    pub fn write(&self, below: &str, files: Vec<(&str, String)>) -> Result<(), SystemError> {
        let folder = self.path.join(below);
        let made: io::Result<()> = fs::create_dir_all(&folder);
        made.map_err(SystemError::while_trying(|| format!("create the directory {}", folder.display())))?;
        files.into_iter().try_for_each(|(name, text)| write_whole(&folder.join(name), &text))
    }

    fn file_of(&self, run: &Path) -> PathBuf {
        self.path.join(SAVED).join(run).with_extension("json")
    }
}

fn names_in(folder: &Path) -> BTreeSet<String> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.file_name().display().to_string()).collect()
}
