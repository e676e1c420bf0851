//! Finds the ways in which the load of a run gives its checks nothing to examine.
//!
//! Most invariants hold if nothing happens. But a script may also rightly have no load during the faults: it tests
//! recovery, or its servers are their own clients. So bad timing is a warning, and only if the script shows that it
//! meant the load to meet the faults, if the network was idle during network faults, or if nothing reads the data back.

use splitbrain_core::base::Span;
use splitbrain_core::finding::{Code, Finding};

use crate::action::Action;
use crate::run::gaps::SearchGap;
use crate::run::load::{LineNotes, LoadKind, LoadNotes, LoadObserver, RunPhase};

/// A line that takes less is one step of a load, and faults change between such steps.
const MIN_BLOCKING_TIME: Span = Span::milliseconds(500);

const ENDED_EARLY: &str =
    "this load was over before the first fault; make it last as long as the faults, for example with pauses in it";
const TOO_SHORT: &str = "without faults, no load works with a server during most of the fault period, so most faults hit \
                         an idle system; keep sending requests as long as the faults last, for example with pauses \
                         between them";
const NOT_READ_BACK: &str = "this load was over before the faults, and nothing read its data back after them; keep it \
                             running with `async` and `await` it after the faults, or read the data after them";
const BEGAN_LATE: &str = "this load began only after the faults, and no other ran during them; start it before them";
const ALL_FAILED: &str =
    "this load never succeeded, so only its failures were tested; let it retry, or choose milder --faults";
const NO_REQUESTS: &str = "no load ran during the faults, so network faults met no request; keep the load running with \
                           `async` or a longer workload, or test only recovery with --faults power or stops";

/// The gaps of a load that count only in a run without faults.
#[derive(Clone, Debug, Default)]
pub struct LoadGaps {
    /// All the load of the fault windows has failed, or all load if they have none.
    pub broken: Option<SearchGap>,
    /// A warning for each fault window that blocking lines have mostly filled, or that its load has left idle,
    /// and one if the load was over before the windows and nothing has examined its results.
    pub warnings: Vec<SearchGap>,
}

impl LoadObserver {
    /// Returns the warnings about the load of a schedule. A search shows those that all of its schedules have.
    pub(crate) fn warnings(&self) -> Vec<SearchGap> {
        let notes = self.0.borrow();
        let Some(has_network_faults) = notes.has_network_faults else { return Vec::new() };
        let is_idle = !notes.load().any(|line| notes.has_met_faults(line));
        let mut gaps = Vec::new();
        for line in notes.load() {
            if line.has_only_failures() && line.kind != Some(LoadKind::Workload) {
                gaps.push(line.gap(Finding::new(Code::LoadAlwaysFails, ALL_FAILED)));
                continue;
            }
            let problem = match line.phase {
                _ if notes.has_met_faults(line) => continue,
                RunPhase::BeforeWindows if line.is_awaited_late => ENDED_EARLY,
                RunPhase::InWindow if is_idle => ENDED_EARLY,
                RunPhase::AfterWindow if is_idle && line.is_async() => BEGAN_LATE,
                RunPhase::BeforeWindows | RunPhase::InWindow | RunPhase::AfterWindow => continue,
            };
            gaps.push(line.gap(Finding::new(Code::LoadMissesFaults, problem)));
        }
        let has_workload = notes.load().any(|line| line.kind == Some(LoadKind::Workload));
        let has_fallen_silent = !notes.has_message_in_window && notes.load().any(|line| line.has_sent_message);
        if is_idle && has_network_faults && (has_workload || has_fallen_silent) {
            gaps.push(Finding::new(Code::LoadMissesFaults, NO_REQUESTS).into());
        }
        gaps
    }

    /// `has_assertions` says whether the programs check themselves, so that the script need not.
    pub(crate) fn gaps_without_faults(&self, has_assertions: bool) -> LoadGaps {
        let notes = self.0.borrow();
        if notes.has_network_faults.is_none() {
            return LoadGaps::default();
        }
        let periods = notes.lines.split_inclusive(|line| line.line.action == Action::EndPeriod);
        let mut warnings: Vec<_> = periods.filter_map(gap_of_blocking_lines).collect();
        for line in notes.activity.lines_of_idle_windows() {
            warnings.push(notes.lines[line].gap(Finding::new(Code::ShortFaultPeriod, TOO_SHORT)));
        }
        if !notes.has_examined_servers
            && !has_assertions
            && let Some(line) = notes.load_that_was_over()
        {
            warnings.push(line.gap(Finding::new(Code::LoadNotReadBack, NOT_READ_BACK)));
        }
        LoadGaps { broken: notes.gap_of_broken_load(), warnings }
    }
}

/// Examines the period with which these lines end, if they end with one.
fn gap_of_blocking_lines(lines: &[LineNotes]) -> Option<SearchGap> {
    let begin = lines.iter().position(|line| line.line.action == Action::BeginPeriod)?;
    let period = lines.last()?.begun - lines[begin].begun;
    let is_blocking = |line: &&LineNotes| line.line.statement().is_some() && line.duration >= MIN_BLOCKING_TIME;
    let blocking = lines[begin..].iter().filter(is_blocking);
    let blocked = Span(blocking.clone().map(|line| line.duration.0).sum());
    let longest = blocking.max_by_key(|line| line.duration)?;
    let message = "no fault begins or ends while a line blocks, and such lines take most of this fault period; start \
                   the load with `async` before `nemesis for`, and `await` it afterwards";
    (blocked.times(2) > period).then(|| longest.gap(Finding::new(Code::ShortFaultPeriod, message)))
}

impl LoadNotes {
    fn gap_of_broken_load(&self) -> Option<SearchGap> {
        let has_load_in_window = self.load().any(|line| line.has_run_in_window);
        let load: Vec<_> = self.load().filter(|line| line.has_run_in_window || !has_load_in_window).collect();
        let gap = Finding::new(Code::LoadNeverSucceeds, "this load never succeeded, even without faults");
        let first = load.first()?;
        load.iter().all(|line| line.has_only_failures()).then(|| first.gap(gap))
    }

    /// Returns the last load before the fault windows, if they have had none.
    pub(super) fn load_that_was_over(&self) -> Option<&LineNotes> {
        if self.has_network_faults.is_none() || self.load().any(|line| line.has_run_in_window) {
            return None;
        }
        self.load().filter(|line| line.phase == RunPhase::BeforeWindows).last()
    }

    /// Returns the lines that have begun some load.
    fn load(&self) -> impl Iterator<Item = &LineNotes> {
        self.lines.iter().filter(|line| line.counts.operations > 0)
    }

    /// The load is not to blame if a schedule has no fault.
    fn has_met_faults(&self, line: &LineNotes) -> bool {
        if self.has_had_fault { line.counts.during_faults > 0 } else { line.has_run_in_window }
    }
}

impl LineNotes {
    fn has_only_failures(&self) -> bool {
        self.counts.failed == self.counts.operations
    }

    fn gap(&self, gap: Finding) -> SearchGap {
        SearchGap { command: Some(self.line.to_string()), ..gap.into() }
    }
}
