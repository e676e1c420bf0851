//! Joins the reports of the shards of a search into the one that a single machine would have written.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use serde::Deserialize;
use splitbrain_core::base::Shard;

use crate::run::tally::Tally;
use crate::search::SeedRange;
use crate::search::coverage::Coverage;
use crate::search::merge_error::{ShardFileError, ShardMergeError};
use crate::search::report::{REPORT_VERSION, SearchReport, SearchedPart};

/// Parses a result, and checks its digest.
fn read(text: &str) -> Result<(Shard, SearchReport), ShardFileError> {
    #[derive(Deserialize)]
    struct Version {
        version: Option<u64>,
    }
    let unreadable = |reason: &dyn Display| ShardFileError::Unreadable(reason.to_string());
    if text.trim().is_empty() {
        return Err(ShardFileError::Empty);
    }
    // The version is read first: another version may lack fields, and would only be called unreadable.
    let Version { version } = serde_json::from_str(text).map_err(|error| unreadable(&error))?;
    let version = version.ok_or_else(|| unreadable(&"missing field `version`"))?;
    if version != REPORT_VERSION {
        return Err(ShardFileError::Version { found: version, expected: REPORT_VERSION });
    }
    let mut report: SearchReport = serde_json::from_str(text).map_err(|error| unreadable(&error))?;
    if report.digest != report.computed_digest() {
        return Err(ShardFileError::Corrupt);
    }
    report.restore_unstored_fields();
    let shard = report.shard.as_ref().ok_or(ShardFileError::WholeSearch)?;
    let shard = shard.parse().map_err(|error| unreadable(&error))?;
    Ok((shard, report))
}

/// Joins the results of all shards of a search. Each is given with the name of its file. The result equals that of one
/// machine that has tried all seeds. If some shards ended early, it contains what they have.
///
/// # Errors
/// If a file is no result of a shard, or belongs to another search, or if a shard is missing or occurs twice.
pub fn merge(files: &[(String, String)]) -> Result<SearchReport, ShardMergeError> {
    let mut shards = BTreeMap::<Shard, (&str, SearchReport)>::new();
    for (file, text) in files {
        let (shard, report) = read(text).map_err(|reason| ShardMergeError::File { file: file.clone(), reason })?;
        if let Some((other, first)) = shards.values().next() {
            check_same_search(file, &report, other, first)?;
        }
        if let Some((other, _)) = shards.insert(shard, (file, report)) {
            return Err(ShardMergeError::Duplicate { file: file.clone(), other: other.to_owned(), shard });
        }
    }
    let Some((any, (_, first))) = shards.first_key_value() else {
        return Err(ShardMergeError::NoReports);
    };
    let missing: Vec<_> = any.all().filter(|shard| !shards.contains_key(shard)).collect();
    if !missing.is_empty() {
        return Err(ShardMergeError::Missing { search: first.search.clone(), shards: missing });
    }
    Ok(joined(&shards.into_values().map(|(_, report)| report).collect::<Vec<_>>()))
}

fn check_same_search(file: &str, one: &SearchReport, other: &str, first: &SearchReport) -> Result<(), ShardMergeError> {
    let file = file.to_owned();
    let other = other.to_owned();
    if one.search != first.search {
        return Err(ShardMergeError::OtherSearch {
            file,
            other,
            search: one.search.clone(),
            other_search: first.search.clone(),
        });
    }
    if one.release != first.release {
        return Err(ShardMergeError::OtherRelease {
            file,
            other,
            release: one.release.clone(),
            other_release: first.release.clone(),
        });
    }
    if one.script_digest != first.script_digest {
        return Err(ShardMergeError::OtherScript { file, other });
    }
    let shard = one.range().shard;
    let other_shard = first.range().shard;
    if shard.count() != other_shard.count() {
        return Err(ShardMergeError::OtherShardCount { file, other, shard, other_shard });
    }
    Ok(())
}

/// Joins the results of all shards, given in the order of the shards.
fn joined(shards: &[SearchReport]) -> SearchReport {
    if let Some(broken) = shards.iter().filter(|shard| shard.broken_without_faults).max_by_key(|it| it.verdict()) {
        // Each shard has made the same run. Only in real time, others may have got further.
        let searched = shards.iter().filter(|shard| !shard.broken_without_faults);
        let found_later = searched.flat_map(|shard| shard.found.iter().cloned()).collect();
        return SearchReport { shard: None, found_later, ..broken.clone() }.with_digest();
    }
    let mut found: Vec<_> = shards.iter().flat_map(|shard| shard.found.iter().cloned()).collect();
    found.sort_by_key(|found| found.seed);
    let mut ids = BTreeSet::new();
    found.retain(|found| found.id.clone().is_none_or(|id| ids.insert(id)));
    let mut coverage = Coverage::default();
    for shard in shards {
        coverage.join(&shard.coverage);
    }
    let SearchReport { release, search, time, script_digest, first, last, findings, mut accepted, .. } =
        shards[0].clone();
    // A shard of a sweep that has ended early does not know all schedules.
    let last = shards.iter().map(|shard| shard.last).fold(last, u64::max);
    let counts: Vec<_> = shards.iter().map(|shard| shard.schedules).collect();
    // One machine would stop at the last finding that was asked for. Shards may have gone further.
    let end = findings.checked_sub(1).and_then(|index| found.get(index)).map(|found| found.seed);
    // That finding is certain only if no shard has left out an earlier seed.
    let end = end.filter(|seed| shards.iter().all(|shard| shard.has_tried(*seed)));
    let (schedules, found_later) = match end {
        Some(end) => {
            coverage.truncate_after(end);
            (end - first + 1, found.split_off(findings))
        }
        None => (counts.iter().sum(), Vec::new()),
    };
    let part = SearchedPart { search, time, script_digest, seeds: SeedRange::all(first, last), findings };
    let mut tally = Tally::default();
    for tried in shards.iter().flat_map(|shard| &shard.tried) {
        tally.add(tried);
    }
    for (index, failure) in accepted.iter_mut().enumerate() {
        let parts: Vec<_> = shards.iter().filter_map(|shard| shard.accepted.get(index)).collect();
        failure.join(&parts, end.unwrap_or(u64::MAX));
    }
    let report =
        SearchReport { accepted, ..SearchReport::new(release, part, schedules, found, coverage) }.with_tally(tally);
    let mut untried = shards[0].untried.clone();
    untried.retain(|kind, _| shards.iter().all(|shard| shard.untried.contains_key(kind)));
    let has_gaps = end.is_none() && has_gaps(&counts);
    SearchReport { found_later, untried, schedules_of_shards: if has_gaps { counts } else { Vec::new() }, ..report }
        .with_digest()
}

/// Returns whether some shards have tried later seeds while others have left out earlier ones.
fn has_gaps(counts: &[u64]) -> bool {
    let all = counts.iter().sum::<u64>();
    let shards = counts.len() as u64;
    (0..).zip(counts).any(|(index, count)| *count != all.saturating_sub(index).div_ceil(shards))
}

#[cfg(test)]
mod tests {
    use crate::search::report::ReportedSchedule;
    use crate::{FailureCause, ScheduleFailure, ScheduleOutcome, Search, search};

    use super::*;

    /// Returns the report of a search in which the seeds `failing` fail, and whose time is over after `ends_after`
    /// schedules.
    fn report(shard: Shard, findings: usize, failing: &[u64], ends_after: u64) -> SearchReport {
        let seeds = SeedRange { first: 1, last: 40, shard };
        let mut coverage = Coverage::default();
        let tried = std::sync::atomic::AtomicU64::new(0);
        let options = Search {
            seeds,
            // With several threads the last schedule may have begun before the time is over.
            jobs: if ends_after == u64::MAX { 3 } else { 1 },
            findings,
            runner: &|_| {
                Box::new(|seed| {
                    let failure = ScheduleFailure::new(FailureCause::Check, "odd", format!("{seed} is odd"));
                    let states = [0, 1, 2].map(|part| u32::try_from(seed * part / 3).unwrap()).into();
                    ScheduleOutcome {
                        failure: failing.contains(&seed).then_some(failure),
                        states,
                        ..ScheduleOutcome::default()
                    }
                })
            },
            keep: &|found| ReportedSchedule::new(found.into(), None),
            is_over: &|| tried.load(std::sync::atomic::Ordering::Relaxed) >= ends_after,
        };
        let (found, schedules) = search(&options, &mut |seed, outcome| {
            tried.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
            coverage.add(seed, &outcome.states);
        });
        let part = SearchedPart { search: "explore".to_owned(), time: None, script_digest: None, seeds, findings };
        SearchReport::new("1".to_owned(), part, schedules, found, coverage).with_tally(Tally::default())
    }

    fn shards(count: usize) -> impl Iterator<Item = Shard> {
        format!("1/{count}").parse::<Shard>().unwrap().all()
    }

    fn file(report: &SearchReport) -> (String, String) {
        let shard = report.shard.as_deref().unwrap_or("all").replace('/', "-of-");
        (format!("{shard}.json"), serde_json::to_string(report).unwrap())
    }

    #[test]
    fn shards_together_have_the_result_of_one_machine() {
        for (findings, failing) in
            [(1, &[][..]), (1, &[7, 9, 23]), (2, &[7, 9, 23]), (2, &[1, 4, 40]), (9, &[2, 3, 39])]
        {
            let one = report(Shard::WHOLE, findings, failing, u64::MAX);
            assert_eq!(one.found.len(), failing.len().min(findings));
            for count in 2..6 {
                let files: Vec<_> =
                    shards(count).map(|shard| file(&report(shard, findings, failing, u64::MAX))).collect();
                let merged = merge(&files).unwrap();
                assert_eq!(merged.digest, one.digest, "{count} shards, {findings} of {failing:?}");
                assert_eq!(SearchReport { found_later: Vec::new(), ..merged }, one);
            }
        }
    }

    #[test]
    fn merge_keeps_findings_of_interrupted_shards() {
        let early = |shard: Shard| report(shard, 9, &[3, 8], if shard.index() == 1 { 4 } else { u64::MAX });
        let files: Vec<_> = shards(3).map(|shard| file(&early(shard))).collect();
        let merged = merge(&files).unwrap();
        assert_eq!(merged.found.iter().map(|found| found.seed).collect::<Vec<_>>(), [3, 8]);
        let [first, second, third] = merged.schedules_of_shards[..] else { panic!("{merged:?}") };
        assert_eq!((second, third, merged.schedules), (13, 13, first + 26));
        assert!((4..14).contains(&first), "{first}");
        let early: Vec<_> = merged.early_shards().collect();
        assert_eq!(early, [format!("shard 1/3 ran only {first} of 14 schedules")]);
    }

    #[test]
    fn what_cannot_be_joined_says_what_would_be_right() {
        let one = |shard: &str| report(shard.parse().unwrap(), 1, &[], u64::MAX);
        let refused = |files: &[(String, String)]| merge(files).unwrap_err().to_string();
        let [first, second] = ["1/3", "2/3"].map(one);
        let other = SearchReport { search: "explore --plant x".to_owned(), ..second.clone() }.with_digest();
        let later = SearchReport { release: "2".to_owned(), ..second.clone() }.with_digest();
        let changed = SearchReport { schedules: 3, ..second.clone() };
        let newer = SearchReport { version: 2, ..second };
        let named = |name: &str, text: &str| (name.to_owned(), text.to_owned());
        let texts = [
            refused(&[]),
            refused(&[file(&first)]),
            refused(&[file(&one("7/20"))]),
            refused(&[file(&first), named("again.json", &file(&first).1)]),
            refused(&[file(&first), file(&other)]),
            refused(&[file(&first), file(&later)]),
            refused(&[file(&first), file(&one("2/4"))]),
            refused(&[file(&first), file(&changed)]),
            refused(&[file(&newer)]),
            refused(&[file(&report(Shard::WHOLE, 1, &[], u64::MAX))]),
            refused(&[named("empty.json", "\n")]),
            refused(&[named("old.json", r#"{"first":1,"last":9,"schedules":9,"found":[]}"#)]),
            refused(&[named("page.json", "<html>")]),
        ];
        insta::assert_snapshot!(texts.join("\n"));
    }
}
