//! Draws the rate and the latency of operations over time, with faults, changes of leader and findings.
//!
//! Memory and the size of the chart are bounded, whatever the number of operations and the length of the run. An
//! interval in which no operation ended is a gap: nothing is interpolated. A timeout counts with the time that its
//! client waited, because a chart of responses alone would look best during an outage.
//!
//! Deliberately missing: single operations, and a script. Percentiles are exact to about 3 %; the maximum is exact.

use std::collections::BTreeMap;

use splitbrain_core::base::{Span, Time, beginning, counted, decimal};

use crate::html::escaped;

const STYLE: &str = include_str!("page/timeline.css");

/// The most buckets that are kept. When a run outgrows them, every ten become one, so their width stays a round time.
const BUCKETS: u64 = 1000;
/// The leading bits of a latency that are kept.
const LATENCY_BITS: u32 = 6;
/// The most faults, changes of leader, and findings that are kept apart, of each kind.
const MARKS: usize = 256;
/// The most texts that are kept of marks that were merged.
const MARK_TEXTS: usize = 6;
/// The longest text of a mark, in characters.
const MARK_CHARACTERS: usize = 120;
/// The most rows of faults above the plots.
const FAULT_ROWS: usize = 3;
/// The bounds for the number of intervals in a plot. Between them, the number follows [`OPERATIONS_PER_INTERVAL`].
const INTERVALS: (u64, u64) = (40, 200);
/// The least mean number of operations in an interval. With fewer, chance leaves gaps that look like outages.
const OPERATIONS_PER_INTERVAL: u64 = 5;
/// The most steps of the time axis.
const TIME_TICKS: u64 = 12;
/// The least height of a rate above zero, in percent, so that one failure among thousands of successes is visible.
const LEAST_HEIGHT: f64 = 7.0;

/// The operations, faults, changes of leader and findings of a run. They may be added in any order.
#[derive(Clone, Debug, Default)]
pub struct Timeline {
    buckets: Vec<Bucket>,
    /// The width of a bucket in microseconds, as a power of ten.
    width_exponent: u32,
    /// The time of the last operation or finding.
    last: Time,
    faults: Marks,
    leaders: Marks,
    findings: Marks,
}

/// How an operation ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimedOutcome {
    /// The operation took effect.
    Succeeded,
    /// The operation certainly had no effect.
    Failed,
    /// The operation may have taken effect. Its latency is how long the client waited, or zero if that is not known.
    Unknown,
}

impl Timeline {
    /// Counts an operation at the time of its end.
    pub fn add_operation(&mut self, ended: Time, latency: Span, outcome: TimedOutcome) {
        while ended.0 / self.bucket_width() >= BUCKETS {
            self.buckets = self.buckets.chunks(10).map(Bucket::sum).collect();
            self.width_exponent += 1;
        }
        let index = (ended.0 / self.bucket_width()) as usize;
        if index >= self.buckets.len() {
            self.buckets.resize_with(index + 1, Bucket::default);
        }
        self.buckets[index].add(latency, outcome);
        self.last = self.last.max(ended);
    }

    /// Adds a fault. The part of it after the end of the chart is not drawn.
    pub fn add_fault(&mut self, from: Time, to: Time, text: &str) {
        self.faults.add(Mark::new(from, to.max(from), text));
    }

    /// Adds a change of leader. `text` is its label, such as `s2 leads`.
    pub fn add_leader(&mut self, at: Time, text: &str) {
        self.leaders.add(Mark::new(at, at, text));
    }

    /// Adds the moment at which something went wrong.
    pub fn add_finding(&mut self, at: Time) {
        self.findings.add(Mark::new(at, at, "finding"));
        self.last = self.last.max(at);
    }

    /// Returns the chart as HTML with its own style, for the body of a [`document`](crate::document).
    ///
    /// Each of the two plots has the class `timeline-plot`, and spans the time from 0 to its `data-end`, in
    /// microseconds. That is `end`, or the time of the last operation or finding if that is later.
    #[must_use]
    pub fn chart(&self, end: Time) -> String {
        let axis = TimeAxis { end: end.max(self.last).max(Time(1)) };
        let intervals = self.intervals(axis);
        let [faults, leaders, findings] = [&self.faults, &self.leaders, &self.findings].map(|all| all.until(axis.end));
        let list = mark_list(&faults, &leaders, &findings);
        let faults = fault_rows(faults, axis);
        // Marks that are closer than this would cover each other on a phone.
        let [leaders, findings] = [leaders, findings].map(|marks| merged(marks, axis.part(40)));
        let rows = faults.iter().map(|row| label_row("fault", row, axis));
        let labels: String = rows.chain([label_row("leader", &leaders, axis)]).collect();
        let grounds = [("fault", &faults.concat()), ("leader", &leaders), ("finding", &findings)];
        let grounds: String = grounds.iter().map(|(kind, marks)| ground(kind, marks, axis)).collect();
        format!(
            "<div class=\"timeline\">\n<style>\n{STYLE}</style>\n{labels}\
             <div class=\"timeline-plots\">\n{grounds}\n{}{}</div>\n{}{list}</div>\n",
            rate_plot(&intervals, axis),
            latency_plot(&intervals, axis),
            axis.ticks(),
        )
    }

    fn bucket_width(&self) -> u64 {
        10_u64.pow(self.width_exponent)
    }

    /// Divides the axis into intervals of a round length, and sums up the buckets of each.
    fn intervals(&self, axis: TimeAxis) -> Vec<Interval> {
        let operations: u64 = self.buckets.iter().map(Bucket::operations).sum();
        let most = (operations / OPERATIONS_PER_INTERVAL).clamp(INTERVALS.0, INTERVALS.1);
        let length = round_up(axis.end.0.div_ceil(most).max(self.bucket_width()));
        // A short rest joins the last interval: alone, a few operations in it would give an absurd rate.
        let count = (axis.end.0.saturating_add(length / 2) / length).max(1);
        let bucket_at = |time: u64| (time / self.bucket_width()).min(self.buckets.len() as u64) as usize;
        let interval = |index: u64| {
            let from = index * length;
            let is_last = index + 1 == count;
            let (to, past) =
                if is_last { (axis.end.0, self.buckets.len()) } else { (from + length, bucket_at(from + length)) };
            Interval { from: Time(from), to: Time(to), sum: Bucket::sum(&self.buckets[bucket_at(from)..past]) }
        };
        (0..count).map(interval).collect()
    }
}

/// The operations that ended within some time.
#[derive(Clone, Debug, Default)]
struct Bucket {
    succeeded: u64,
    failed: u64,
    unknown: u64,
    /// The number of operations for each latency in microseconds, rounded down to [`LATENCY_BITS`].
    latencies: BTreeMap<u64, u64>,
    longest: Option<Span>,
    /// The longest latency of an operation with an unknown outcome.
    longest_unknown: Option<Span>,
}

impl Bucket {
    fn add(&mut self, latency: Span, outcome: TimedOutcome) {
        match outcome {
            TimedOutcome::Succeeded => self.succeeded += 1,
            TimedOutcome::Failed => self.failed += 1,
            TimedOutcome::Unknown if latency == Span(0) => return self.unknown += 1,
            TimedOutcome::Unknown => {
                self.unknown += 1;
                self.longest_unknown = self.longest_unknown.max(Some(latency));
            }
        }
        let dropped = (u64::BITS - latency.0.leading_zeros()).saturating_sub(LATENCY_BITS);
        *self.latencies.entry(latency.0 >> dropped << dropped).or_default() += 1;
        self.longest = self.longest.max(Some(latency));
    }

    fn sum(buckets: &[Self]) -> Self {
        let mut sum = Self::default();
        for bucket in buckets {
            sum.succeeded += bucket.succeeded;
            sum.failed += bucket.failed;
            sum.unknown += bucket.unknown;
            sum.longest = sum.longest.max(bucket.longest);
            sum.longest_unknown = sum.longest_unknown.max(bucket.longest_unknown);
            for (latency, count) in &bucket.latencies {
                *sum.latencies.entry(*latency).or_default() += count;
            }
        }
        sum
    }

    fn operations(&self) -> u64 {
        self.succeeded + self.failed + self.unknown
    }

    /// Returns the latency within which `percent` of the operations ended, or `None` if no latency is known.
    fn percentile(&self, percent: u64) -> Option<Span> {
        let rank = (self.latencies.values().sum::<u64>() * percent).div_ceil(100);
        let mut seen = 0;
        let mut latencies = self.latencies.iter();
        let (latency, _) = latencies.find(|(_, count)| {
            seen += **count;
            seen >= rank
        })?;
        // The greatest latency is known exactly.
        if latencies.next().is_none() { self.longest } else { Some(Span(*latency)) }
    }
}

/// One step of the plots.
struct Interval {
    from: Time,
    to: Time,
    sum: Bucket,
}

impl Interval {
    fn per_second(&self, count: u64) -> f64 {
        count as f64 * 1e6 / (self.to - self.from).0 as f64
    }
}

/// A fault, a change of leader or a finding, or several of one kind that were merged.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Mark {
    from: Time,
    to: Time,
    /// The texts of the last [`MARK_TEXTS`] marks that this one stands for.
    texts: Vec<String>,
    count: u64,
}

impl Mark {
    fn new(from: Time, to: Time, text: &str) -> Self {
        Self { from, to, texts: vec![beginning(text, MARK_CHARACTERS)], count: 1 }
    }

    /// Merges a mark that does not begin earlier into this one.
    fn absorb(&mut self, later: Self) {
        self.to = self.to.max(later.to);
        self.count += later.count;
        self.texts.extend(later.texts);
        self.texts.drain(..self.texts.len().saturating_sub(MARK_TEXTS));
    }

    /// Returns the label, as HTML. Of merged marks it names the last, because that leader stays.
    fn label(&self) -> String {
        let text = escaped(self.texts.last().expect("a mark has a text"));
        if self.count == 1 { text } else { format!("{text} +{}", self.count - 1) }
    }

    /// Returns the time and all texts, as HTML.
    fn description(&self) -> String {
        let left_out = self.count - self.texts.len() as u64;
        let more = if left_out > 0 { format!("; and {left_out} more") } else { String::new() };
        format!("{}: {}{more}", period(self.from, self.to), escaped(&self.texts.join("; ")))
    }
}

/// At most [`MARKS`] marks of one kind.
#[derive(Clone, Debug, Default)]
struct Marks(Vec<Mark>);

impl Marks {
    fn add(&mut self, mark: Mark) {
        self.0.push(mark);
        if self.0.len() > MARKS {
            self.0.sort();
            // Half of the room becomes free, so that merging is rare.
            let distance = (self.0[MARKS].from - self.0[0].from).0 / (MARKS as u64 / 2);
            self.0 = merged(std::mem::take(&mut self.0), Span(distance));
        }
    }

    /// Returns the marks in the order of time, cut off at `end`.
    fn until(&self, end: Time) -> Vec<Mark> {
        let marks = self.0.iter().filter(|mark| mark.from <= end);
        let mut marks: Vec<_> = marks.map(|mark| Mark { to: mark.to.min(end), ..mark.clone() }).collect();
        marks.sort_by_key(|mark| mark.from);
        marks
    }
}

/// Merges marks that begin within `distance` of the first of their group. The marks are in the order of time.
fn merged(marks: Vec<Mark>, distance: Span) -> Vec<Mark> {
    let mut groups: Vec<Mark> = Vec::new();
    for mark in marks {
        match groups.last_mut() {
            Some(group) if mark.from - group.from <= distance => group.absorb(mark),
            Some(_) | None => groups.push(mark),
        }
    }
    groups
}

/// Distributes faults to rows in which none overlap. A fault that fits into no row is merged with another.
fn fault_rows(faults: Vec<Mark>, axis: TimeAxis) -> [Vec<Mark>; FAULT_ROWS] {
    let mut rows: [Vec<Mark>; FAULT_ROWS] = Default::default();
    for fault in faults {
        // A label may be longer than its fault, so a row that leaves room for the label before is preferred.
        let free_at = |row: &[Mark], room| row.last().map_or(Time(0), |last| last.to.max(last.from + room));
        let roomy = rows.iter().position(|row| free_at(row, axis.part(4)) <= fault.from);
        let earliest = (0..FAULT_ROWS).min_by_key(|row| free_at(&rows[*row], axis.part(40))).expect("there are rows");
        let row = &mut rows[roomy.unwrap_or(earliest)];
        let is_free = free_at(row, axis.part(40)) <= fault.from;
        match row.last_mut() {
            Some(last) if !is_free => last.absorb(fault),
            Some(_) | None => row.push(fault),
        }
    }
    rows
}

/// The time from 0 to `end`, which is not 0.
#[derive(Clone, Copy)]
struct TimeAxis {
    end: Time,
}

impl TimeAxis {
    fn percent(self, time: Time) -> f64 {
        time.0 as f64 * 100.0 / self.end.0 as f64
    }

    /// Returns the length of the axis, divided by `parts`.
    fn part(self, parts: u64) -> Span {
        Span(self.end.0 / parts)
    }

    /// Returns the attribute that lays an element over a time.
    fn place(self, from: Time, to: Time) -> String {
        format!("style=\"left:{:.2}%;width:{:.2}%\"", self.percent(from), self.percent(to) - self.percent(from))
    }

    fn ticks(self) -> String {
        let step = round_up(self.end.0.div_ceil(TIME_TICKS));
        let tick = |time| format!("<span style=\"left:{:.2}%\">{}</span>", self.percent(Time(time)), duration(time));
        let ticks: String = (0..=self.end.0 / step).map(|index| tick(index * step)).collect();
        format!("<div class=\"timeline-axis\">{ticks}</div>\n")
    }
}

/// Returns a row of labels. Each has the room up to the next one.
fn label_row(kind: &str, marks: &[Mark], axis: TimeAxis) -> String {
    let mut row = String::new();
    for (index, mark) in marks.iter().enumerate() {
        let (title, bar) = (mark.description(), axis.place(mark.from, mark.to));
        let room = axis.place(mark.from, marks.get(index + 1).map_or(axis.end, |next| next.from));
        row += &format!("<i {bar} title=\"{title}\"></i><span {room} title=\"{title}\">{}</span>", mark.label());
    }
    if row.is_empty() { row } else { format!("<div class=\"timeline-row timeline-{kind}s\">{row}</div>\n") }
}

/// Returns the marks as they lie behind both plots.
fn ground(kind: &str, marks: &[Mark], axis: TimeAxis) -> String {
    marks.iter().map(|mark| format!("<i class=\"timeline-{kind}\" {}></i>", axis.place(mark.from, mark.to))).collect()
}

/// Returns the legend of the marks, which unfolds to a list of them: labels are clipped, and phones show no titles.
fn mark_list(faults: &[Mark], leaders: &[Mark], findings: &[Mark]) -> String {
    let (mut legend, mut items) = (String::new(), Vec::new());
    for (kind, noun, marks) in
        [("fault", "fault", faults), ("leader", "leader", leaders), ("finding", "finding", findings)]
    {
        let key = format!("<i class=\"timeline-key-{kind}\"></i>");
        if !marks.is_empty() {
            legend += &format!("<span>{key}{}</span>", counted(marks.iter().map(|mark| mark.count).sum(), noun));
        }
        items.extend(marks.iter().map(|mark| (mark.from, format!("<li>{key}{}</li>", mark.description()))));
    }
    if items.is_empty() {
        return String::new();
    }
    items.sort_by_key(|(from, _)| *from);
    let items: String = items.into_iter().map(|(_, item)| item).collect();
    format!("<details><summary class=\"timeline-legend\">{legend}</summary><ul>{items}</ul></details>\n")
}

/// Returns the plot of operations per second, with the outcomes stacked.
fn rate_plot(intervals: &[Interval], axis: TimeAxis) -> String {
    let highest = intervals.iter().map(|one| one.per_second(one.sum.operations())).fold(0.0, f64::max);
    let unit = round_up((highest / 10.0).ceil() as u64);
    let top = (highest / unit as f64).ceil().max(1.0) * unit as f64;
    // Failures lie lowest, where their heights can be compared. Each area is drawn over the taller ones.
    let heights = |one: &Interval| {
        let height = |count| one.per_second(count) * 100.0 / top;
        let visible = |count| if count == 0 { 0.0 } else { height(count).max(LEAST_HEIGHT) };
        let failed = visible(one.sum.failed);
        [height(one.sum.operations()), (failed + visible(one.sum.unknown)).min(100.0), failed]
    };
    let kinds = ["succeeded", "unknown", "failed"].iter().enumerate();
    let areas: String = kinds.map(|(index, kind)| area(kind, intervals, axis, |one| heights(one)[index])).collect();
    let titles = titles(intervals, axis, |Bucket { succeeded, failed, unknown, .. }| {
        format!("{succeeded} succeeded, {failed} failed, {unknown} unknown")
    });
    let content = format!("{areas}{}{}{titles}", level(0.0, "0"), level(100.0, &amount(top as u64)));
    plot("operations/s", &["succeeded", "failed", "unknown"], &content, axis)
}

/// Returns an area under steps. It is a clipped box, because a pattern in a stretched SVG would be stretched too.
fn area(kind: &str, intervals: &[Interval], axis: TimeAxis, height: impl Fn(&Interval) -> f64) -> String {
    let (mut corners, mut before) = (String::new(), 0.0);
    for one in intervals {
        let (x, height) = (axis.percent(one.from), height(one));
        if height != before {
            corners += &format!("{x:.2}% {:.1}%,{x:.2}% {:.1}%,", 100.0 - before, 100.0 - height);
        }
        before = height;
    }
    if corners.is_empty() {
        return corners;
    }
    let outline = format!("polygon({corners}100% {:.1}%,100% 100%)", 100.0 - before);
    format!("<div class=\"timeline-area timeline-{kind}\" style=\"clip-path:{outline}\"></div>")
}

/// Returns the plot of latencies, on a logarithmic axis of whole powers of ten.
fn latency_plot(intervals: &[Interval], axis: TimeAxis) -> String {
    let sums = || intervals.iter().map(|one| &one.sum);
    let legend = &["median", "p99", "max", "timeout"];
    let Some(longest) = sums().filter_map(|sum| sum.longest).max() else {
        return plot("latency", legend, "<p>no operation was answered</p>", axis);
    };
    // In virtual time an answer may take no time. A logarithmic axis has no zero, so such answers lie on its floor.
    let medians = || sums().filter_map(|sum| sum.percentile(50));
    let low = medians().chain([longest]).filter_map(|latency| latency.0.checked_ilog10()).min().unwrap_or(0);
    let high = (longest.0.max(2) - 1).ilog10().max(low) + 1;
    let height = |power: f64| (power - f64::from(low)).max(0.0) * 100.0 / f64::from(high - low);
    let y = |latency: Span| 100.0 - height((latency.0.max(1) as f64).log10());
    let line = |percent| line(intervals, axis, |sum| sum.percentile(percent).map(y));
    let dots = |latency: fn(&Bucket) -> Option<Span>| -> String {
        let dot = |one: &Interval| Some(format!("M{:.2} {:.1}h.001", middle(one, axis), y(latency(&one.sum)?)));
        intervals.iter().filter_map(dot).collect()
    };
    let (timeouts, maxima) = (dots(|sum| sum.longest_unknown), dots(|sum| sum.longest));
    let paths = [("p99", line(99)), ("median", line(50)), ("timeout", timeouts), ("max", maxima)];
    let paths = paths.map(|(kind, path)| format!("<path class=\"timeline-{kind}\" d=\"{path}\"/>")).concat();
    let floor = if medians().any(|median| median == Span(0)) { "≤" } else { "" };
    let levels = (low..=high).step_by((high - low).div_ceil(4) as usize).map(|power| {
        let text = duration(10_u64.saturating_pow(power));
        level(height(f64::from(power)), &format!("{}{text}", if power == low { floor } else { "" }))
    });
    let levels: String = levels.collect();
    let titles = titles(intervals, axis, latencies_in_words);
    let content = format!("{levels}<svg viewBox=\"0 0 100 100\" preserveAspectRatio=\"none\">{paths}</svg>{titles}");
    plot("latency", legend, &content, axis)
}

/// Returns a path through the middles of intervals, which is interrupted where an interval has no value.
fn line(intervals: &[Interval], axis: TimeAxis, y: impl Fn(&Bucket) -> Option<f64>) -> String {
    let points: Vec<_> = intervals.iter().map(|one| Some((one, y(&one.sum)?))).collect();
    let mut path = String::new();
    for run in points.split(Option::is_none) {
        let (Some(Some((first, y))), Some(Some((last, _)))) = (run.first(), run.last()) else { continue };
        path += &format!("M{:.2} {y:.1}", axis.percent(first.from));
        path.extend(run.iter().flatten().map(|(one, y)| format!("L{:.2} {y:.1}", middle(one, axis))));
        path += &format!("H{:.2}", axis.percent(last.to));
    }
    path
}

fn middle(interval: &Interval, axis: TimeAxis) -> f64 {
    f64::midpoint(axis.percent(interval.from), axis.percent(interval.to))
}

fn latencies_in_words(sum: &Bucket) -> String {
    match [50, 99, 100].map(|percent| sum.percentile(percent).map(|latency| duration(latency.0))) {
        [Some(median), Some(p99), Some(max)] => {
            let timeout = sum.longest_unknown.map(|waited| format!(", timeout after {}", duration(waited.0)));
            format!("median {median}, p99 {p99}, max {max}{}", timeout.unwrap_or_default())
        }
        _ => "no answer".to_owned(),
    }
}

/// Returns a plot with its legend.
fn plot(name: &str, kinds: &[&str], content: &str, axis: TimeAxis) -> String {
    let keys =
        kinds.iter().map(|kind| format!("<span><i class=\"timeline-{kind}\"></i>{kind}</span>")).collect::<String>();
    format!(
        "<div class=\"timeline-legend\"><b>{name}</b>{keys}</div>\n\
         <div class=\"timeline-plot\" data-end=\"{}\" role=\"img\" aria-label=\"{name} over time\">{content}</div>\n",
        axis.end.0
    )
}

/// Returns a horizontal line of a plot, with its label.
fn level(height: f64, text: &str) -> String {
    format!("<div class=\"timeline-level\" style=\"bottom:{height:.1}%\"><span>{text}</span></div>")
}

/// Returns a box over each interval, whose title has the figures.
fn titles(intervals: &[Interval], axis: TimeAxis, text: impl Fn(&Bucket) -> String) -> String {
    let title = |Interval { from, to, sum }: &Interval| {
        format!("<i {} title=\"{}: {}\"></i>", axis.place(*from, *to), period(*from, *to), text(sum))
    };
    intervals.iter().map(title).collect()
}

/// Returns the least of 1, 2, 5, 10, 20, 50 and so on that is at least `number`.
fn round_up(number: u64) -> u64 {
    let power = 10_u64.pow(number.max(1).ilog10());
    let mut round = [1, 2, 5, 10].into_iter().map(|factor| power.saturating_mul(factor));
    round.find(|round| *round >= number).expect("the next power of ten is greater")
}

/// Returns a time or two in seconds: `1.5–2 s`.
fn period(from: Time, to: Time) -> String {
    let seconds = |time: Time| decimal(time.0, 6);
    if from == to { format!("{} s", seconds(from)) } else { format!("{}–{} s", seconds(from), seconds(to)) }
}

/// Returns microseconds in the unit that suits them: `250 µs`, `1.25 ms`, `90 s`.
fn duration(microseconds: u64) -> String {
    match microseconds {
        0 => "0".to_owned(),
        1..1_000 => format!("{microseconds} µs"),
        1_000..1_000_000 => format!("{} ms", decimal(microseconds / 10, 2)),
        1_000_000.. => format!("{} s", decimal(microseconds / 10_000, 2)),
    }
}

/// Returns a round number in few characters: `800`, `25k`, `1.2M`.
fn amount(number: u64) -> String {
    match number {
        0..1_000 => number.to_string(),
        1_000..1_000_000 => format!("{}k", decimal(number, 3)),
        1_000_000.. => format!("{}M", decimal(number, 6)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at_ms(milliseconds: u64) -> Time {
        Time(milliseconds * 1000)
    }

    /// Returns a timeline with one success in each of these milliseconds, which took 2 ms.
    fn steady(milliseconds: impl Iterator<Item = u64>) -> Timeline {
        let mut timeline = Timeline::default();
        for at in milliseconds {
            timeline.add_operation(at_ms(at), Span(2000), TimedOutcome::Succeeded);
        }
        timeline
    }

    #[test]
    fn a_steady_load_has_its_rate_in_every_interval() {
        // The second end leaves a short rest.
        for end in [10_000, 10_003, 777] {
            for one in steady(0..end).intervals(TimeAxis { end: at_ms(end) }) {
                assert_eq!(one.per_second(one.sum.succeeded), 1000.0, "{end}: from {}", one.from);
            }
        }
    }

    #[test]
    fn the_order_of_operations_does_not_matter() {
        assert_eq!(steady(0..3000).chart(at_ms(3000)), steady((0..3000).rev()).chart(at_ms(3000)));
    }

    #[test]
    fn an_outage_is_a_gap_in_both_plots() {
        let mut timeline = steady((0..4000).chain(6000..10_000));
        timeline.add_operation(at_ms(5000), Span(0), TimedOutcome::Unknown);
        let chart = timeline.chart(at_ms(10_000));
        assert_eq!(chart.matches("H40.00M60.00 ").count(), 2, "the median and p99 stop and begin again");
        assert!(chart.contains("40.00% 0.0%,40.00% 100.0%,"), "the rate falls to zero");
        assert!(chart.contains("5–5.05 s: 0 succeeded, 0 failed, 1 unknown") && chart.contains("5–5.05 s: no answer"));
    }

    #[test]
    fn a_timeout_counts_with_the_time_that_its_client_waited() {
        let mut timeline = steady(0..10_000);
        timeline.add_operation(at_ms(5000), Span::seconds(1), TimedOutcome::Unknown);
        let chart = timeline.chart(at_ms(10_000));
        assert!(chart.contains("p99 1 s, max 1 s, timeout after 1 s"), "{chart}");
        assert!(chart.contains("class=\"timeline-timeout\" d=\"M50.25 0.0h.001\""), "{chart}");
    }

    #[test]
    fn percentiles_are_close_and_the_maximum_is_exact() {
        let mut bucket = Bucket::default();
        for latency in 1..=10_000 {
            bucket.add(Span(latency), TimedOutcome::Failed);
        }
        assert!((4850..=5000).contains(&bucket.percentile(50).unwrap().0));
        assert!((9600..=9900).contains(&bucket.percentile(99).unwrap().0));
        assert_eq!(bucket.percentile(100), Some(Span(10_000)));
    }

    #[test]
    fn a_long_run_is_bounded_and_loses_no_count() {
        let mut timeline = Timeline::default();
        for number in 0..20_000 {
            let at = Time(number * number * 1000);
            timeline.add_operation(at, Span(number * 37), TimedOutcome::Succeeded);
            timeline.add_fault(at, at + Span::seconds(5000), "cut s1 s2");
            timeline.add_leader(at, "s1 leads");
            timeline.add_finding(at);
            assert!(timeline.buckets.len() as u64 <= BUCKETS && timeline.faults.0.len() <= MARKS);
        }
        let intervals = timeline.intervals(TimeAxis { end: timeline.last });
        assert_eq!(intervals.iter().map(|one| one.sum.succeeded).sum::<u64>(), 20_000);
        let chart = timeline.chart(Time(0));
        assert!(chart.contains("20000 faults"));
        assert!(chart.len() < 300_000, "{}", chart.len());
    }

    #[test]
    fn faults_in_a_row_do_not_overlap() {
        let faults = (0..20).map(|number| Mark::new(at_ms(number * 40), at_ms(number * 40 + 200), "pause")).collect();
        let rows = fault_rows(faults, TimeAxis { end: at_ms(1000) });
        assert!(rows.iter().flat_map(|row| row.windows(2)).all(|pair| pair[0].to <= pair[1].from));
        assert_eq!(rows.iter().flatten().map(|mark| mark.count).sum::<u64>(), 20);
    }

    #[test]
    fn html_in_labels_is_escaped() {
        let mut timeline = Timeline::default();
        timeline.add_fault(Time(0), Time(5), "\"><script>");
        timeline.add_leader(Time(1), "<script>");
        assert!(!timeline.chart(Time(10)).contains("<script"));
    }

    #[test]
    fn extreme_times_give_finite_coordinates() {
        let extremes = [0, 1, u64::MAX];
        for (at, latency) in extremes.into_iter().flat_map(|at| extremes.map(|latency| (at, latency))) {
            let mut timeline = Timeline::default();
            timeline.add_operation(Time(at), Span(latency), TimedOutcome::Succeeded);
            timeline.add_fault(Time(0), Time(u64::MAX), "for ever");
            for chart in [timeline.chart(Time(0)), Timeline::default().chart(Time(at))] {
                assert_eq!(chart.matches(&format!("data-end=\"{}\"", at.max(1))).count(), 2);
                assert!(!chart.contains("NaN") && !chart.contains("inf%"), "{at} {latency}");
            }
        }
    }
}
