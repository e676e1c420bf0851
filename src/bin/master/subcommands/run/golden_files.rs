//! `master run --snapshots DIR`: compares the snapshots of a run with golden files, or writes them.

use std::path::Path;

use splitbrain_commands::{
    OnFinding, RunOptions, Script, ScriptOutcome, own_program, run_script_in_revision, snapshot_names,
};
use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_core::gap::{Gap, GapKind, verdict_with};
use splitbrain_core::trace::TakenSnapshots;
use splitbrain_core::wire::control::Revision;
use splitbrain_golden::{ComparedRun, EarlierRules, Mode, SystemFile};
use splitbrain_orchestrator::Interruption;
use splitbrain_os::temporary::TemporaryDirectory;
use splitbrain_protocols::Protocol;

use crate::arguments::RunArguments;
use crate::shared::input::name_of;
use crate::shared::output::tell;
use crate::shared::spawning::{processes, spawner};
use crate::shared::verdicts::conclude;

/// A run that has ended.
pub struct FinishedRun<'a> {
    pub arguments: &'a RunArguments,
    pub system: Option<&'a SystemFile>,
    /// `None` at the prompt.
    pub script: Option<&'a Script>,
    pub verdict: Verdict,
    pub snapshots: &'a TakenSnapshots,
    /// `None` at the prompt, or if the script did not start.
    pub outcome: Option<ScriptOutcome>,
    pub interruption: &'a Interruption,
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
        let differs = if has_passed { !failures.is_empty() } else { mismatches.iter().any(|one| one.differs()) };
        if let Some(notice) = self.match_earlier_revision(directory, differs)? {
            tell(format_args!("notice: {name}: {notice}"));
            failures.clear();
            verdict = Verdict::Passed;
        } else if has_passed && failures.is_empty() && self.snapshots.in_order().is_empty() {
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
            let gap = Gap::warning(GapKind::NoEvidence, text);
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

    /// Returns a notice if the script passes under an earlier revision, with exactly the snapshots of the golden files.
    fn match_earlier_revision(&self, directory: &Path, differs: bool) -> Result<Option<String>, SystemError> {
        let (Some(script), Some(outcome)) = (self.script, &self.outcome) else { return Ok(None) };
        let runs_program = own_program(&script.statements).is_some();
        let has_revision = splitbrain_golden::snapshots_have_revision(&snapshot_names(&script.statements), directory)?;
        let current = ComparedRun {
            outcome,
            verdict: self.verdict,
            differs,
            compares_transcript: false,
            has_revision,
            runs_program,
        };
        EarlierRules::unless(self.arguments.no_earlier_rules).find_match(current, |revision| {
            let Some(taken) = self.run_again(script, revision)? else { return Ok(None) };
            let matches = !taken.in_order().is_empty()
                && splitbrain_golden::compare_snapshots(&taken, directory)?.is_empty()
                && self.unused_files(&taken, directory)?.skipped.is_empty();
            Ok(matches.then(|| current.notice("--accept updates them")))
        })
    }

    /// Runs the script without output. Returns its snapshots if it passes.
    fn run_again(&self, script: &Script, revision: Revision) -> Result<Option<TakenSnapshots>, SystemError> {
        let Self { arguments, interruption, .. } = *self;
        let attempt = || "create a temporary directory for nodes".to_owned();
        let in_process = own_program(&script.statements).is_none();
        let nodes = if in_process {
            None
        } else {
            Some(TemporaryDirectory::new().map_err(SystemError::while_trying(attempt))?)
        };
        let path = nodes.as_ref().map(|nodes| nodes.path().join("nodes")).unwrap_or_default();
        let spawner =
            spawner(in_process, || processes(path, &arguments.limits, interruption).with_time(arguments.time));
        let options = RunOptions {
            seed: arguments.seed,
            protocol: arguments.protocol.as_deref().and_then(Protocol::named),
            on_finding: OnFinding::SkipRest,
            ..RunOptions::silent(spawner, interruption)
        };
        let _limit = arguments.limits.limit(interruption)?;
        let taken = TakenSnapshots::default();
        let outcome = run_script_in_revision(script, options, vec![Box::new(taken.clone())], revision);
        let verdict = verdict_with(outcome.verdict_under(arguments.strict), &outcome.gaps, arguments.warnings.policy());
        Ok(if verdict == Verdict::Passed { Some(taken) } else { None })
    }
}
