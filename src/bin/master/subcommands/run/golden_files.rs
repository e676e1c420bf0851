//! `master run --snapshots DIR`: compares the snapshots of a run with golden files, or writes them.

use std::path::Path;

use splitbrain_commands::{Script, snapshot_names};
use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::TakenSnapshots;
use splitbrain_golden::{Mode, SystemFile};

use crate::arguments::RunArguments;
use crate::shared::input::name_of;
use crate::shared::output::tell;
use crate::shared::verdicts::conclude;

/// A run that has ended.
pub struct FinishedRun<'a> {
    pub arguments: &'a RunArguments,
    pub system: Option<&'a SystemFile>,
    /// `None` at the prompt.
    pub script: Option<&'a Script>,
    pub verdict: Verdict,
    pub snapshots: &'a TakenSnapshots,
}

/// The paths of golden files whose snapshots a run did not take.
#[derive(Default)]
struct UnusedFiles {
    /// Those that the script names, in a command that never ran.
    skipped: Vec<String>,
    /// Those that may belong to another script.
    foreign: Vec<String>,
}

impl FinishedRun<'_> {
    /// Compares the snapshots with their golden files, or accepts them if the run has passed. Returns the final
    /// verdict.
    pub fn conclude_snapshots(&self, mode: Mode) -> Result<Verdict, SystemError> {
        let Some(named) = &self.arguments.snapshots else { return Ok(self.verdict) };
        let directory = &self.system.map_or_else(|| named.clone(), |system| system.golden_directory(named));
        match mode {
            Mode::Accept(_) => self.accept(directory).map(|()| self.verdict),
            Mode::Compare => self.compare(directory),
        }
    }

    fn accept(&self, directory: &Path) -> Result<(), SystemError> {
        if self.verdict != Verdict::Passed {
            tell("accepted: no golden files were written, because the run did not pass");
        } else if self.snapshots.in_order().is_empty() {
            tell("accepted: no golden files were written, because the run took no snapshot");
        } else {
            if let Some(system) = self.system {
                splitbrain_golden::claim_for_system(directory, system)?;
            }
            for path in splitbrain_golden::accept_snapshots(self.snapshots, directory)? {
                tell(format_args!("accepted: {}", path.display()));
            }
        }
        Ok(())
    }

    fn compare(&self, directory: &Path) -> Result<Verdict, SystemError> {
        let name = name_of(self.arguments.script.as_deref());
        let mismatches = splitbrain_golden::compare_snapshots(self.snapshots, directory)?;
        let mut failures: Vec<_> = mismatches.iter().map(|one| format!("{name}:{}: {one}", one.line)).collect();
        let mut verdict = self.verdict;
        // A run that did not pass may have stopped before its snapshots, and has a better explanation.
        let has_passed = verdict == Verdict::Passed;
        let UnusedFiles { skipped, foreign } =
            if has_passed { self.unused_files(self.snapshots, directory)? } else { UnusedFiles::default() };
        let reason = "the `snapshot` command that names it never ran";
        failures.extend(skipped.iter().map(|path| format!("{name}: golden file `{path}` was not compared: {reason}")));
        if has_passed && failures.is_empty() && self.snapshots.in_order().is_empty() {
            failures.push(format!(
                "{name}: nothing was compared with the golden files in `{}`, because the run took no snapshot; add \
                     `snapshot NAME` to the script, or omit --snapshots",
                directory.display()
            ));
        }
        // Several scripts may share a directory, so this is no failure.
        if let Some((first, others)) = foreign.split_first() {
            let (files, them) = match others.len() {
                0 => (format!("golden file `{first}` was"), "it"),
                more => (format!("{} golden files, including `{first}`, were", more + 1), "them"),
            };
            let text = format!("{files} not compared, because no `snapshot` command names {them}");
            let gap = Finding::new(Code::GoldenFileUnused, text);
            tell(gap.in_script(&name));
            verdict = conclude(verdict, [&gap], self.arguments.warnings);
        }
        for failure in failures.iter() {
            tell(format_args!("failed: {failure}"));
        }
        Ok(if failures.is_empty() { verdict } else { verdict.max(Verdict::Failed) })
    }

    /// Returns the golden files of snapshots that were not taken: those that the script names, and the others.
    fn unused_files(&self, taken: &TakenSnapshots, directory: &Path) -> Result<UnusedFiles, SystemError> {
        let named = self.script.map(|script| snapshot_names(&script.statements)).unwrap_or_default();
        let mut unused = UnusedFiles::default();
        for (name, path) in splitbrain_golden::unused_snapshots(taken, directory)? {
            let path = path.display().to_string();
            if named.contains(&name.as_str()) {
                unused.skipped.push(path);
            } else {
                unused.foreign.push(path);
            }
        }
        Ok(unused)
    }
}
