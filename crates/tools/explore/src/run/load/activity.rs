//! Measures how much of each fault window the load has really worked.
//!
//! A request works when it begins, and a workload from its first request to its last. A command works when its
//! client sends something to a server, or when its server makes a disk call.
//!
//! Deliberately missing: which process of a node has done so, and traffic within a node. So if all load of a window runs
//! at servers, any step of their nodes counts as work, unless the command [only sleeps](only_sleeps). Load can also
//! reach a server unseen, through a shared file or Unix socket. So if a run has no traffic of its load at all, a
//! successful command counts as work for as long as it has run, and the evidence says that no traffic was seen.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{Span, Time};

/// A pause of the load is idle time if it exceeds both this time and this share of its window.
const MAX_PAUSE: Span = Span::seconds(2);
const MAX_PAUSE_PERCENT: u64 = 20;
/// The share of a window that may be idle.
const MAX_IDLE_PERCENT: u64 = 80;

/// What shows that a line of load is working.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum WorkSign {
    Traffic,
    /// A request of a workload. Its pauses are no idle time, because a search may lower its rate.
    WorkloadRequest,
    DiskCall,
    /// A step of the server at which a command runs.
    ServerStep,
    /// A command runs, and succeeds in the end.
    Running,
}

impl WorkSign {
    fn is_traffic(self) -> bool {
        matches!(self, Self::Traffic | Self::WorkloadRequest)
    }
}

/// The work of the load in one run.
#[derive(Default)]
pub(super) struct LoadActivity {
    /// When each line has worked, by its index.
    work: BTreeMap<(usize, WorkSign), Vec<Interval>>,
    windows: Vec<ObservedWindow>,
}

struct ObservedWindow {
    time: Interval,
    /// The lines whose commands or workloads have run in it. A single request is short by design, unlike these.
    programs: BTreeSet<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Interval {
    begin: Time,
    end: Time,
}

impl LoadActivity {
    /// Returns a line for each window that has had commands or workloads, but was mostly idle.
    pub fn lines_of_idle_windows(&self) -> impl Iterator<Item = usize> {
        self.windows.iter().filter_map(|window| self.line_if_idle(window))
    }

    /// Returns whether the load has sent anything to a server in this run.
    pub fn has_traffic(&self) -> bool {
        self.work.keys().any(|(_, sign)| sign.is_traffic())
    }

    pub fn begin_window(&mut self, at: Time) {
        self.windows.push(ObservedWindow { time: Interval { begin: at, end: at }, programs: BTreeSet::new() });
    }

    pub fn end_window(&mut self, at: Time) {
        if let Some(window) = self.windows.last_mut() {
            window.time.end = at;
        }
    }

    /// Notes that a command or workload of this line runs in the open window.
    pub fn note_program(&mut self, line: usize) {
        if let Some(window) = self.windows.last_mut() {
            window.programs.insert(line);
        }
    }

    pub fn note_work(&mut self, line: usize, sign: WorkSign, at: Time) {
        let intervals = self.work.entry((line, sign)).or_default();
        match intervals.last_mut() {
            Some(last) if sign == WorkSign::WorkloadRequest || at <= last.end + MAX_PAUSE => last.end = at,
            _ => intervals.push(Interval { begin: at, end: at }),
        }
    }

    /// Notes how long a successful command of this line has run.
    pub fn note_running(&mut self, line: usize, begin: Time, end: Time) {
        self.work.entry((line, WorkSign::Running)).or_default().push(Interval { begin, end });
    }

    /// Returns the line that has worked last in an idle window, or else the first that has run in it.
    fn line_if_idle(&self, window: &ObservedWindow) -> Option<usize> {
        let first = *window.programs.first()?;
        let work = self.work_during(window.time);
        let idle = idle_time(window.time, work.iter().map(|(interval, _)| *interval));
        let of_programs = work.iter().filter(|(_, line)| window.programs.contains(line));
        let line = of_programs.max_by_key(|(interval, _)| interval.end).map_or(first, |(_, line)| *line);
        exceeds_share(idle, window.time, MAX_IDLE_PERCENT).then_some(line)
    }

    /// Returns the work that overlaps a window, each with its line, in the order in which it began.
    fn work_during(&self, window: Interval) -> Vec<(Interval, usize)> {
        let mut work = Vec::new();
        for (&(line, sign), intervals) in &self.work {
            let overlapping = intervals.iter().filter(|it| it.begin <= window.end && it.end >= window.begin);
            work.extend(overlapping.map(|interval| (*interval, line, sign)));
        }
        if work.iter().any(|(_, _, sign)| sign.is_traffic()) {
            work.retain(|(_, _, sign)| *sign != WorkSign::ServerStep);
        }
        if self.has_traffic() {
            work.retain(|(_, _, sign)| *sign != WorkSign::Running);
        }
        work.sort();
        work.into_iter().map(|(interval, line, _)| (interval, line)).collect()
    }
}

/// Returns whether a command is a plain `sleep`, so that whatever its node does is the work of another process.
pub(super) fn only_sleeps(command: &str) -> bool {
    let is_duration = |word: &str| word.trim_end_matches(['s', 'm', 'h', 'd']).parse::<f64>().is_ok();
    let mut words = command.split_whitespace();
    matches!(words.next(), Some("sleep" | "/bin/sleep" | "/usr/bin/sleep")) && words.all(is_duration)
}

/// Returns the sum of the long pauses in a window. `work` is sorted.
fn idle_time(window: Interval, work: impl Iterator<Item = Interval>) -> Span {
    let mut idle = Span(0);
    let mut busy_until = window.begin;
    for interval in work.chain([Interval { begin: window.end, end: window.end }]) {
        let pause = interval.begin - busy_until;
        if pause > MAX_PAUSE && exceeds_share(pause, window, MAX_PAUSE_PERCENT) {
            idle = idle + pause;
        }
        busy_until = busy_until.max(interval.end);
    }
    idle
}

fn exceeds_share(part: Span, window: Interval, percent: u64) -> bool {
    part.times(100) > (window.end - window.begin).times(percent)
}

#[cfg(test)]
mod tests {
    use super::WorkSign::{DiskCall, ServerStep, Traffic, WorkloadRequest};
    use super::*;

    /// Returns whether a window from second 10 to second 40 is idle, given the seconds with each sign of work.
    fn is_idle(work: &[(WorkSign, &[u64])]) -> bool {
        let at = |second| Time(0) + Span::seconds(second);
        let mut activity = LoadActivity::default();
        activity.begin_window(at(10));
        activity.end_window(at(40));
        for (line, (sign, seconds)) in work.iter().enumerate() {
            activity.note_program(line);
            for second in *seconds {
                activity.note_work(line, *sign, at(*second));
            }
        }
        activity.lines_of_idle_windows().count() > 0
    }

    #[test]
    fn a_command_that_does_more_than_sleep_may_work() {
        assert!(["sleep 8", "/bin/sleep 0.5s", "sleep infinity"].into_iter().all(only_sleeps));
        assert!(!["sleep 1; ./load", "sleep 1 && ./load", "sleeper 1", ""].into_iter().any(only_sleeps));
    }

    #[test]
    fn a_window_is_idle_if_long_pauses_fill_most_of_it() {
        let steady: &[u64] = &[10, 15, 20, 25, 30, 35];
        for seconds in [&[][..], &[10], &[25], &[10, 40], &[10, 11, 12, 13], &[1, 2, 3, 50]] {
            assert!(is_idle(&[(Traffic, seconds)]), "{seconds:?}");
        }
        assert!(!is_idle(&[]));
        assert!(!is_idle(&[(Traffic, steady)]));
        assert!(!is_idle(&[(Traffic, &[10, 14, 18])]));
        assert!(!is_idle(&[(WorkloadRequest, &[5, 45])]));
        assert!(is_idle(&[(WorkloadRequest, &[5, 11])]));
        assert!(!is_idle(&[(ServerStep, steady)]));
        assert!(is_idle(&[(Traffic, &[10]), (ServerStep, steady)]));
        assert!(!is_idle(&[(Traffic, &[10]), (DiskCall, steady)]));
    }
}
