//! A whole search as `master explore` and `master crashes` run it: runs a script without faults, executes the schedules
//! of a [generator](Generator), and shrinks and saves each failure.
//!
//! Deliberately missing: printing. The caller gets [events](CampaignEvent) and a report.

use std::path::Path;

use crate::error::SearchError;
use crate::run::ServersUnderTest;
use crate::run::gaps::SearchGap;
use crate::run::tally::Tally;
use crate::search::accepted::AcceptedFailure;
use crate::search::baseline::Baseline;
use crate::search::context::{CampaignEvent, SearchContext, on_own_thread};
use crate::search::coverage::Coverage;
use crate::search::generator::{Generator, NamedFailure, blaming_servers};
use crate::search::points::{CrashSearch, PointSweep};
use crate::search::program::ProgramSearch;
use crate::search::random::RandomFaults;
use crate::search::report::{ReportedSchedule, SearchReport, SearchedPart};
use crate::search::sweep::CallSweep;
use crate::search::{Search, search};
use crate::shrink::Counterexample;

/// The servers that a search tests, and its faults.
pub enum SearchSubject {
    /// A built-in protocol, in memory.
    Protocol(ServersUnderTest),
    /// A user's program, under random faults or faults at its calls.
    Program(Box<ProgramSearch>),
    /// A user's program, with a power loss before each of its disk calls.
    CrashPoints(Box<CrashSearch>),
}

/// A search, and how it is run.
pub struct Campaign<'c> {
    /// The servers.
    pub subject: &'c SearchSubject,
    /// The seeds, and what identifies the search in its report.
    pub part: SearchedPart,
    /// The directory for failing scripts.
    pub out: &'c Path,
    /// The threads and processes.
    pub context: SearchContext<'c>,
}

impl Campaign<'_> {
    /// Runs the search.
    ///
    /// # Errors
    /// A schedule fails for a reason that is not a finding.
    pub fn run(&self) -> Result<SearchReport, SearchError> {
        match self.subject {
            // These schedules have no script, and no load whose failure is excused.
            SearchSubject::Protocol(servers) => self.search_seeds(servers, &[]),
            SearchSubject::Program(search) if search.call_faults.is_empty() => {
                let (faults, baseline) = on_own_thread(|| RandomFaults::begin(search, &self.context))?;
                self.search_after(baseline, &faults)
            }
            SearchSubject::Program(search) => {
                let (sweep, baseline) = on_own_thread(|| CallSweep::begin(search, self.part.findings, &self.context))?;
                self.search_after(baseline, &sweep)
            }
            // The run that counts the calls takes the place of the one without faults.
            SearchSubject::CrashPoints(search) => self.search_seeds(&PointSweep::begin(search, &self.context)?, &[]),
        }
    }

    /// Executes the seeds if the run without faults allows it.
    fn search_after(&self, baseline: Baseline, generator: &dyn Generator) -> Result<SearchReport, SearchError> {
        let empty = SearchReport::new(SearchedPart::release(), self.part_of(generator), 0, vec![], Coverage::default());
        match baseline {
            Baseline::Searchable(gaps) => self.search_seeds(generator, &gaps),
            Baseline::Undecided(_) if self.context.is_over() => Ok(empty.with_tally(Tally::default())),
            Baseline::Undecided(gaps) => Ok(empty.undecided_without_faults(gaps)),
            Baseline::Failed(found) => Ok(empty.failed_without_faults(on_own_thread(|| self.keep(generator, *found))?)),
        }
    }

    /// Executes the seeds. Each schedule gets `common_gaps`.
    fn search_seeds(&self, generator: &dyn Generator, common_gaps: &[SearchGap]) -> Result<SearchReport, SearchError> {
        let context = &self.context;
        let options = Search {
            seeds: self.part.seeds,
            jobs: context.jobs,
            findings: self.part.findings,
            runner: &|worker| {
                let mut run = generator.runner(context, worker);
                Box::new(move |seed| {
                    let mut outcome = run(seed);
                    outcome.gaps.splice(..0, common_gaps.iter().cloned());
                    outcome
                })
            },
            keep: &|found| self.keep(generator, found),
            is_over: &|| context.is_over(),
        };
        let mut coverage = Coverage::default();
        let mut tally = Tally::default();
        let mut accepted = self.accepted_failures();
        let (found, schedules) = search(&options, &mut |seed, outcome| {
            coverage.add(seed, &outcome.states);
            tally.add(&outcome.tally);
            for failure in &outcome.accepted {
                if let Some(known) = accepted.iter_mut().find(|known| known.covers(failure)) {
                    known.add_schedule(seed, failure);
                }
            }
            if generator.count().is_some() {
                (context.notify)(CampaignEvent::Planned(self.part_of(generator).seeds.count()));
            }
            (context.notify)(CampaignEvent::Tried(outcome, coverage.states()));
        });
        let found = found.into_iter().collect::<Result<_, _>>()?;
        let mut report =
            SearchReport::new(SearchedPart::release(), self.part_of(generator), schedules, found, coverage);
        report.accepted = accepted;
        generator.complete(report.with_tally(tally), context)
    }

    fn accepted_failures(&self) -> Vec<AcceptedFailure> {
        match self.subject {
            SearchSubject::Program(search) => search.accepted.clone(),
            SearchSubject::Protocol(_) | SearchSubject::CrashPoints(_) => Vec::new(),
        }
    }

    fn part_of(&self, generator: &dyn Generator) -> SearchedPart {
        let mut part = self.part.clone();
        part.seeds.last = part.seeds.last.min(generator.count().unwrap_or(u64::MAX));
        part
    }

    /// Shrinks a schedule that has failed, and saves its script.
    fn keep(&self, generator: &dyn Generator, found: Counterexample) -> Result<ReportedSchedule, SearchError> {
        let NamedFailure { file_name, mut reported } = generator.shrink(blaming_servers(found)?, &self.context)?;
        if self.context.is_over() {
            self.context.warn(format!("the search stopped before {file_name} was fully shrunk"));
        }
        if let Err(error) = reported.save(self.out, Path::new(&file_name)) {
            self.context.warn(format!("{file_name} was not saved: {error}"));
        }
        Ok(reported)
    }
}
