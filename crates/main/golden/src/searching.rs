//! Runs a scenario that is a search as a child process, `master explore`, and turns its report into an outcome.
//!
//! The seed of the script selects a set of schedules, so a search repeats exactly, and another seed tries others.
//!
//! Deliberately missing: a record of the failed run. The saved script repeats it.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use serde::Deserialize;
use splitbrain_commands::seed_of;
use splitbrain_core::base::{ShellCommand, SystemError, Verdict, counted, shell_word};
use splitbrain_core::checks::CheckCounts;
use splitbrain_core::finding::Finding;
use splitbrain_os::children::end_in_words;

use crate::case::{Case, statements};
use crate::difference::visible;
use crate::header::GoldenKind;
use crate::marks::SearchMark;
use crate::outcome::{CaseOutcome, CaseStatus};
use crate::run::{RunStarter, Suite};
use crate::wall_time::now;

/// The directory for failing scripts. It is outside the scripts, so that a failure does not change the suite.
const FOUND: &str = "found";
/// Seeds repeat after this many sets of schedules, which keeps the numbers of schedules within their range.
const SETS: u64 = 1_000_000;

/// The fields of `master explore --format json` that a suite needs.
#[derive(Deserialize)]
struct SearchResult {
    schedules: u64,
    found: Vec<FoundScript>,
    tried: Option<TriedCounts>,
    #[serde(default)]
    gaps: Vec<Finding>,
    undecided: Option<String>,
    #[serde(default)]
    untried: BTreeMap<String, String>,
    #[serde(default)]
    accepted: Vec<AcceptedSchedules>,
}

#[derive(Deserialize)]
struct AcceptedSchedules {
    id: String,
    seeds: Vec<u64>,
}

#[derive(Deserialize)]
struct FoundScript {
    seed: u64,
    text: String,
    script: String,
    saved: Option<PathBuf>,
    id: Option<String>,
    #[serde(default)]
    faults: Vec<String>,
    without: Option<String>,
}

#[derive(Deserialize)]
struct TriedCounts {
    evidence: Option<TriedEvidence>,
    #[serde(default)]
    refused_starts: u64,
}

#[derive(Deserialize)]
struct TriedEvidence {
    checks: CheckCounts,
}

/// Runs the search of a case: with its own seed, and then with those of `--seeds`.
pub(super) fn run_search(starter: &RunStarter<'_>, case: &Case, mark: &SearchMark) -> Result<CaseOutcome, SystemError> {
    // Each search uses all jobs.
    let _turn = starter.search_turn.lock().expect("no thread panics with it");
    let own = statements(case).map_or(1, |statements| seed_of(&statements));
    let extra = starter.suite.seeds.clone();
    if let Some(sets) = extra.clone().filter(|sets| sets.contains(&own)) {
        return search_sets(starter, case, mark, &sets);
    }
    let first = search_sets(starter, case, mark, &(own..=own))?;
    let (Some(sets), true) = (extra, first.status.is_passed()) else { return Ok(first) };
    let mut second = search_sets(starter, case, mark, &sets)?;
    second.wall += first.wall;
    second.basis.add(&first.basis);
    if let (Some(own), Some(further)) = (first.notice, &second.notice) {
        second.notice = Some(format!("{own}; with --seeds: {further}"));
    }
    Ok(second)
}

fn search_sets(
    starter: &RunStarter<'_>,
    case: &Case,
    mark: &SearchMark,
    sets: &RangeInclusive<u64>,
) -> Result<CaseOutcome, SystemError> {
    let arguments = arguments(starter.suite, case, mark, sets);
    let repeat = ShellCommand::new("master explore").arguments(&arguments).to_string();
    let mut command = starter.command();
    command.arg("explore").args(&arguments).arg("--format=json").arg(format!("--jobs={}", starter.suite.jobs));
    let start = now();
    let (end, stdout, stderr) = starter.processes.run_to_end(command, &format!("the search of {}", case.shown()))?;
    let verdict = end.code().and_then(Verdict::of_exit_code);
    let result: Option<SearchResult> = stdout.whole().and_then(|json| serde_json::from_slice(&json).ok());
    // Only a report can confirm a pass.
    let stop = match verdict {
        Some(Verdict::Passed) if result.as_ref().is_some_and(|it| it.found.is_empty()) => None,
        Some(Verdict::Passed) | None => Some(Verdict::Environment),
        other => other,
    };
    let status = CaseStatus::decided([], stop, starter.suite.policy);
    let mut outcome = CaseOutcome::new(case, status, repeat);
    outcome.end = Some(end);
    outcome.wall = start.elapsed();
    outcome.golden = GoldenKind::Expectations;
    if let Some(result) = result {
        result.describe(&mut outcome);
        // The report has no field for these, such as a script that is not fully shrunk.
        let text = stderr.text();
        let warnings = text.lines().filter_map(|line| line.strip_prefix("warning: ")).map(visible);
        outcome.notice = outcome.notice.take().into_iter().chain(warnings).reduce(|all, next| format!("{all}; {next}"));
    } else {
        outcome.stderr = stderr.text();
        let headline = outcome.stderr.lines().find(|line| line.starts_with("error")).map(str::to_owned);
        outcome.error = Some(headline.unwrap_or_else(|| format!("the search {}", end_in_words(end))));
    }
    Ok(outcome)
}

/// Returns the arguments of `master explore` for some sets of schedules.
fn arguments(suite: &Suite, case: &Case, mark: &SearchMark, sets: &RangeInclusive<u64>) -> Vec<OsString> {
    let size = mark.schedules * u64::from(suite.search_factor.get());
    // The seed 0 has the schedules of the seed 1.
    let start = *sets.start().max(&1);
    let end = *sets.end().max(&1);
    let first = (start - 1) % SETS * size + 1;
    let count = (end - start).min(SETS) + 1;
    let mut words: Vec<_> = case.set_options().chain(case.measured_options()).collect();
    words.extend(case.protocol.map(|protocol| format!("--protocol={}", protocol.name)));
    words.extend([format!("--seeds={first}..{}", first + count * size - 1), format!("--out={FOUND}")]);
    words.extend(suite.search_options.iter().chain(&mark.options).cloned());
    let mut script = OsString::from("--script=");
    script.push(&case.script);
    std::iter::once(script).chain(words.into_iter().map(OsString::from)).collect()
}

impl SearchResult {
    fn describe(self, outcome: &mut CaseOutcome) {
        let refused_starts = self.tried.as_ref().map_or(0, |tried| tried.refused_starts);
        outcome.basis.checks = self.tried.and_then(|it| it.evidence).map(|it| it.checks).unwrap_or_default();
        outcome.gaps = self.gaps;
        if let Some(found) = self.found.first() {
            outcome.stderr = self.found.iter().map(FoundScript::to_text).collect();
            outcome.error = outcome.stderr.lines().next().map(str::to_owned);
            if let Some(path) = &found.saved {
                outcome.repeat = ShellCommand::new("master -v").script(path).to_string();
            }
        } else if outcome.status.is_passed() {
            let failure = if self.accepted.is_empty() { "failure" } else { "new failure" };
            let mut notice = format!("no {failure} found in {}", counted(self.schedules, "schedule"));
            if refused_starts > 0 {
                notice += &format!(", of which {refused_starts} ended at a refusal to start after a disk error");
            }
            for AcceptedSchedules { id, seeds } in &self.accepted {
                notice += &format!("; accepted: {id} in {}", counted(seeds.len() as u64, "schedule"));
            }
            if !self.untried.is_empty() {
                notice += &format!("; faults not tried: {}", Vec::from_iter(self.untried.into_keys()).join(", "));
            }
            outcome.notice = Some(notice);
        } else {
            let worst = outcome.gaps.iter().max_by_key(|gap| gap.severity).map(|gap| gap.message.clone());
            outcome.error = worst.or(self.undecided.map(|reason| reason.replace('_', " ")));
        }
    }
}

impl FoundScript {
    /// Writes the failure, its script, and what a user can do with both.
    fn to_text(&self) -> String {
        let mut text = format!("seed {}: {}\n\n{}\n", self.seed, self.text, self.script);
        if let Some(harshest) = self.faults.last() {
            text += &format!("faults: {}\n", self.faults.join(", "));
            if let Some(option) = &self.without {
                text += &format!("to leave out {harshest}, add to the comment `# master test: search`: {option}\n");
            }
        }
        text.extend(self.id.iter().map(|id| format!("id: {id}\n")));
        if let Some(path) = &self.saved {
            text += &format!("saved: {}; to keep it as a test, move it beside the search\n", shell_word(path));
        }
        text
    }
}
