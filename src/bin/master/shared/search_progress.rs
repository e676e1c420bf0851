//! Prints the progress of a search on standard error: on a terminal as one line that is overwritten, and
//! elsewhere as a line from time to time.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use splitbrain_commands::ROUND_PLACEHOLDER;
use splitbrain_console::{erase_progress, show_progress};
use splitbrain_core::base::counted;
use splitbrain_explore::{CampaignEvent, Counterexample, SweepOverview, summary_of};

use crate::shared::output::tell;

/// The time between two updates on a terminal.
const TERMINAL_INTERVAL: Duration = Duration::from_secs(1);
/// The time between two updates in a log, which keeps every line.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// A sweep that spends less time on start-up is not worth a change of its script.
const MIN_TIME_FOR_ADVICE: Duration = Duration::from_secs(30);

/// Prints progress at intervals. Dropping it removes the line from the terminal.
pub struct ProgressLine {
    begun: Instant,
    is_terminal: bool,
    /// The time of the last update, since the beginning.
    last: Mutex<Duration>,
}

impl ProgressLine {
    /// Starts the first interval.
    pub fn begin() -> Self {
        Self { begun: Instant::now(), is_terminal: io::stderr().is_terminal(), last: Mutex::default() }
    }

    /// Prints the progress if the next update is due. `parts` gets the time since the beginning, and returns the most
    /// important part first.
    pub fn update(&self, parts: impl FnOnce(Duration) -> Vec<String>) {
        let mut last = self.last.lock().expect("no thread panics with it");
        let now = self.begun.elapsed();
        let interval = if self.is_terminal { TERMINAL_INTERVAL } else { LOG_INTERVAL };
        if now - *last < interval {
            return;
        }
        *last = now;
        if self.is_terminal { show_progress(&parts(now)) } else { tell(parts(now).join(", ")) }
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        erase_progress();
    }
}

/// The progress of a search.
pub struct SearchProgress {
    line: ProgressLine,

    /// The time limit of the search.
    limit: Option<Duration>,
    /// How many schedules run at once.
    jobs: usize,
    counts: Mutex<Counts>,
}

#[derive(Default)]
struct Counts {
    /// The number of all schedules.
    seeds: u64,
    schedules: u64,
    found: u64,
    failure_ids: BTreeSet<String>,
    states: u64,
    /// The number of shorter scripts that were tried.
    attempts: u64,
}

impl SearchProgress {
    /// Starts the progress of a search with this number of schedules.
    pub fn begin(seeds: u64, limit: Option<u64>, jobs: usize) -> Self {
        Self {
            line: ProgressLine::begin(),
            limit: limit.map(Duration::from_secs),
            jobs,
            counts: Mutex::new(Counts { seeds, ..Counts::default() }),
        }
    }

    /// Counts an event of the search, or prints it.
    pub fn show(&self, event: CampaignEvent<'_>) {
        let mut counts = self.counts.lock().expect("no thread panics with it");
        match event {
            CampaignEvent::Tried(outcome, states) => {
                counts.schedules += 1;
                let is_new = outcome.failure_id.clone().is_none_or(|id| counts.failure_ids.insert(id));
                counts.found += u64::from(outcome.failure.is_some() && is_new);
                counts.states = states;
            }
            CampaignEvent::Surveyed(overview) => return tell(overview_notice(overview, self.jobs)),
            CampaignEvent::Planned(seeds) => {
                counts.seeds = seeds;
                return;
            }
            CampaignEvent::Attempt => counts.attempts += 1,
            CampaignEvent::Shrinking(Counterexample { seed, failure, .. }) => {
                return tell(format_args!("found: seed {seed}: {}; shrinking", summary_of(&failure.text)));
            }
            CampaignEvent::Warning(text) => return tell(format_args!("warning: {text}")),
        }
        self.line.update(|now| self.parts(&counts, now));
    }

    fn parts(&self, counts: &Counts, now: Duration) -> Vec<String> {
        let Counts { seeds, schedules, found, states, attempts, .. } = counts;
        let rate = *schedules as f64 / now.as_secs_f64();
        // Without a finished schedule the rate is 0, and the conversion of the quotient fails.
        let for_rest = Duration::try_from_secs_f64(seeds.saturating_sub(*schedules) as f64 / rate).ok();
        let until_limit = self.limit.map(|limit| limit.saturating_sub(now));
        let time_left = [for_rest, until_limit].into_iter().flatten().min();
        let shrinking =
            if *attempts > 0 { format!(" (shrinking: {})", counted(*attempts, "run")) } else { String::new() };
        let mut parts = vec![format!("{schedules} of {seeds} schedules"), format!("found: {found}{shrinking}")];
        // The time of shrinking would count as that of schedules, and spoil the estimate.
        if let Some(left) = time_left
            && !left.is_zero()
            && *attempts == 0
        {
            parts.push(format!("about {} left", in_words(left)));
        }
        if rate >= 1.0 {
            parts.push(format!("{rate:.0}/s"));
        } else if 60.0 * rate >= 1.0 {
            parts.push(format!("{:.0}/min", 60.0 * rate));
        }
        parts.push(format!("states: {states}"));
        parts
    }
}

/// Returns the calls and the size of a sweep. Its time is a lower bound, because each fault adds a recovery.
fn overview_notice(overview: &SweepOverview, jobs: usize) -> String {
    let SweepOverview { calls, schedules, rounds, has_check_without_round, setup_time, round_time } = overview;
    let mut text = format!("notice: the fault period has {}:", counted(calls.len() as u64, "call"));
    for (call, requests) in calls {
        text += &format!("\n  {call} ({})", counted(*requests, "request"));
    }
    let setups = setup_time.mul_f64(*schedules as f64);
    let total = setups + round_time.mul_f64(rounds.unwrap_or(*schedules) as f64);
    let with_rounds = rounds.map(|rounds| format!(" with {}", counted(rounds, "round"))).unwrap_or_default();
    text += &format!(
        "\nnotice: the sweep has at least {}{with_rounds}, and takes at least {} with {}",
        counted(*schedules, "schedule"),
        in_words(total.div_f64(jobs as f64).max(Duration::from_secs(1))),
        counted(jobs as u64, "job")
    );
    if *has_check_without_round {
        text += &format!(
            "\nnotice: each fault gets a start of its own, because the checks might miss a later round; put \
             `{ROUND_PLACEHOLDER}` into the command of each check (see `master help manual applications`)"
        );
    } else if rounds.is_none() && setup_time > round_time && setups >= MIN_TIME_FOR_ADVICE {
        text += &format!(
            "\nnotice: start-up takes {:.0}% of that; put `{ROUND_PLACEHOLDER}` into the IDs of the load and of the checks, \
             so that many faults share one start (see `master help manual applications`)",
            100.0 * setups.div_duration_f64(total)
        );
    }
    text
}

/// Writes a duration in its greatest unit of which there are at least two.
fn in_words(time: Duration) -> String {
    let seconds = time.as_secs();
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        7_200..172_800 => format!("{} h", seconds / 3_600),
        _ => format!("{} days", seconds / 86_400),
    }
}
