//! Shows two runs side by side, and marks the first line that differs.
//!
//! `alignment.rs` pairs the lines of both runs. This file prints the pairs on a terminal, and `page.rs` makes a page of
//! them.

mod alignment;
mod page;

pub use page::comparison_page;

use alignment::{Alignment, Likeness};
use splitbrain_core::base::wrap::wrapped;
use textwrap::core::display_width;

use crate::Diagram;
use crate::columns::{Line, TIME, Tone, View, lines};
use crate::words::{clipped, fitted, padded, visible};

/// The number of equal lines that are shown before the first difference.
const BEFORE: usize = 8;
/// The most lines of each run that are shown from the first difference on.
const AFTER: usize = 400;

/// Returns the lines of two runs side by side. Each run comes with its title, and `paint` colours a string.
#[must_use]
pub fn side_by_side(runs: [(&Diagram, &str); 2], view: &View, paint: &dyn Fn(Tone, &str) -> String) -> String {
    let column = (view.width.saturating_sub(3)) / 2;
    let [left, right] = runs.map(|(diagram, _)| lines(diagram, view));
    let Alignment { before, after } = Alignment::new([&left, &right], AFTER);
    let [one, other] = runs.map(|(_, name)| title(name, column));
    let mut out = format!("{} | {other}\n", padded(&one, column));
    // The verdicts are the last lines, and are left out only if both runs passed.
    let verdict = |(diagram, name): &(&Diagram, &str)| {
        wrapped(&visible(&format!("{name}: {}", diagram.verdict())), view.width) + "\n"
    };
    let is_any_wrong = runs.iter().any(|(diagram, _)| diagram.verdict_class() != "right");
    let verdicts = if is_any_wrong { runs.iter().map(verdict).collect() } else { String::new() };
    if after.is_empty() {
        return format!("{out}all {} lines are the same\n{verdicts}", before.len());
    }
    let first = before.len().saturating_sub(BEFORE);
    if first > 0 {
        out.push_str(&paint(Tone::Faint, &format!("the first {first} lines are the same\n")));
    }
    for (index, row) in before.iter().chain(&after).enumerate().skip(first) {
        let mark = match row.likeness {
            // The texts of the first difference may be equal: then the times differ.
            _ if index == before.len() => "▶",
            Likeness::Equal | Likeness::Shifted => "|",
            Likeness::Different => "≠",
        };
        let [left, right] =
            [0, 1].map(|side| row.lines[side].map_or(String::new(), |line| cell(runs[side].0, line, column)));
        let [left_tone, right_tone] = row.lines.map(|line| line.map_or(Tone::Plain, |line| line.tone));
        let text = format!("{} {mark} {}", paint(left_tone, &padded(&left, column)), paint(right_tone, &right));
        out.push_str(text.trim_end());
        out.push('\n');
    }
    if left.len().max(right.len()) > before.len() + AFTER {
        out.push_str(&paint(
            Tone::Faint,
            &format!("at most {AFTER} lines of each run are shown; use --from TIME to see later ones\n"),
        ));
    }
    out + &verdicts
}

/// Returns the name of a run for the head of its column.
fn title(name: &str, column: usize) -> String {
    if display_width(name) <= column {
        return clipped(name, column);
    }
    // The seed or the protocol that tells two runs apart is at the end of their names.
    let mut ends = name.match_indices(['/', ' ']).map(|(index, _)| &name[index..]);
    ends.find(|end| display_width(end) < column).map_or_else(|| clipped(name, column), |end| format!("…{end}"))
}

/// Returns a line with its time and node, as far as it fits into a column.
fn cell(diagram: &Diagram, line: &Line, column: usize) -> String {
    let node = line.node.map_or("──".to_owned(), |node| diagram.services.name_of(node));
    fitted(&format!("{}{node} {}", padded(&line.moment.at.to_string(), TIME), line.text), column)
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use splitbrain_core::base::Time;
    use splitbrain_core::trace::TRACE_VERSION;

    use super::*;
    use crate::read_diagram;

    /// The time, the kind and the text of an event.
    pub(super) type Event<'a> = (u64, &'a str, &'a str);

    /// Returns the diagram of a trace with these events.
    pub(super) fn run(events: &[Event<'_>]) -> Diagram {
        let mut trace = format!("{}\n", json!({"format": "splitbrain trace", "version": TRACE_VERSION}));
        for (event, (at, kind, text)) in events.iter().chain([&(0, "end", "")]).enumerate() {
            let line =
                json!({"event": event, "at": at, "kind": kind, "node": "s1", "text": text, "output": text, "code": 0});
            trace += &format!("{line}\n");
        }
        read_diagram(trace.as_bytes()).unwrap()
    }

    pub(super) fn whole_view() -> View {
        View { width: 80, nodes: [].into(), types: Vec::new(), from: Time(0), to: Time(u64::MAX), past: None }
    }

    #[test]
    fn narrow_columns_are_clipped_between_words() {
        let one = run(&[(0, "command", "cluster servers=5 protocol=raft")]);
        let other = run(&[(0, "command", "a-word-that-is-longer-than-its-column")]);
        let runs = [(&one, "a.txt raft"), (&other, "scripts/consensus/quorum-loss.txt multi-paxos")];
        assert_eq!(
            side_by_side(runs, &whole_view(), &|_, text| text.to_owned()),
            "a.txt raft                             | …/quorum-loss.txt multi-paxos\n\
             0.000000  ── cluster servers=5 …       ▶ 0.000000  ── a-word-that-is-longer-th…\n"
        );
    }
}
