//! Finds where the records of two runs of one script first differ, and describes that for `--repeat`.
//!
//! `events.rs` compares the traces, `output.rs` the logs and the output of commands, and `timeline.rs` says when a byte
//! of a log was written. Files are streamed, and the description has a bounded length.
//!
//! Deliberately missing: a verdict, which `variation.rs` gives, and a comparison of the nodes' data directories.

mod events;
mod output;
mod timeline;

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use events::{EventDifference, TraceComparison};
use output::Excerpt;
use serde::Serialize;
use splitbrain_commands::ScriptOutcome;
use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::trace::TraceError;
use splitbrain_record::{command_outputs, node_log, node_logs};
use timeline::Position;

use crate::difference::{DiffSide, visible};

/// The first difference between the first run of a case and a repeated run.
#[derive(Clone)]
pub(super) struct Divergence {
    /// The number of the repeated run.
    pub(super) run: u32,
    /// The difference in one line.
    pub(super) summary: String,
    /// `None` if the difference was not found.
    pub(super) origin: Option<Origin>,
    pub(super) sections: Vec<Section>,
}

/// The first differing event or, if the events are equal, the first differing output of a node.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Origin {
    source: Source,
    node: Option<NodeName>,
    event: Option<u64>,
    at: Option<Time>,
    script_line: Option<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Source {
    Event,
    Log,
    Command,
}

/// A sentence, and the rows that it announces. Invisible characters are escaped.
#[derive(Clone)]
pub(super) struct Section {
    pub(super) sentence: String,
    pub(super) rows: Vec<Row>,
}

type Row = (DiffSide, String);

impl Divergence {
    pub(super) fn is_in_events(&self) -> bool {
        self.origin.is_some_and(|origin| origin.source == Source::Event)
    }
}

impl fmt::Display for Divergence {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Section { sentence, rows } in &self.sections {
            writeln!(formatter, "{sentence}")?;
            for (_, row) in rows {
                writeln!(formatter, "{row}")?;
            }
        }
        Ok(())
    }
}

impl Origin {
    fn new(source: Source, node: Option<NodeName>, position: Option<&Position>) -> Self {
        let script_line = position.and_then(|position| Some(position.command.as_ref()?.line));
        let event = position.map(|position| position.event);
        let at = position.map(|position| position.at);
        Self { source, node, event, at, script_line }
    }
}

/// The first byte in which the logs of a node differ.
struct LogDifference {
    node: NodeName,
    offset: u64,
    /// The earlier of the steps that wrote this byte. `None` if no step did.
    position: Option<Position>,
}

impl LogDifference {
    /// Returns the number of the event that wrote the byte. What a process writes as it exits sorts last.
    fn event(&self) -> u64 {
        self.position.as_ref().map_or(u64::MAX, |position| position.event)
    }
}

/// The first run of a case, and the repeated run with this number.
pub(super) struct RunPair<'a> {
    pub(super) script: &'a Path,
    pub(super) number: u32,
    pub(super) records: [&'a Path; 2],
    /// `None` for a run that did not execute the script.
    pub(super) outcomes: [Option<&'a ScriptOutcome>; 2],
}

impl RunPair<'_> {
    /// Describes two runs whose results differ.
    pub(super) fn explain(&self) -> Divergence {
        if self.uses_real_time() {
            return self.unlocated("used real time, in which no two runs have the same events");
        }
        match self.find() {
            Ok(found) => found.unwrap_or_else(|| self.unlocated("have no difference in their recorded events or logs")),
            Err(error) => self.unreadable(&error),
        }
    }

    /// Returns the first difference between two runs with the same results, if they were meant to have none.
    pub(super) fn compare(&self) -> Option<Divergence> {
        let was_executed = self.outcomes.iter().all(Option::is_some);
        if !was_executed || self.uses_real_time() {
            return None;
        }
        self.find().unwrap_or_else(|error| Some(self.unreadable(&error)))
    }

    fn uses_real_time(&self) -> bool {
        self.outcomes.iter().flatten().any(|outcome| outcome.uses_real_time)
    }

    fn unreadable(&self, error: &TraceError) -> Divergence {
        self.unlocated(&format!("could not be compared event by event: {}", visible(&error.to_string())))
    }

    /// Returns a divergence without an origin. `predicate` completes the sentence `run 1 and run 2 …`.
    fn unlocated(&self, predicate: &str) -> Divergence {
        let summary = format!("run 1 and run {} {predicate}", self.number);
        let sections = vec![Section { sentence: summary.clone(), rows: Vec::new() }];
        Divergence { run: self.number, summary, origin: None, sections }
    }

    /// Returns the first difference in the events, or else in the logs, or else in the output of commands.
    fn find(&self) -> Result<Option<Divergence>, TraceError> {
        let traces = events::compare(self.records)?;
        let logs = self.log_differences()?;
        let premise = match traces {
            TraceComparison::Differ(event) => return self.in_events(&event, &logs).map(Some),
            TraceComparison::Equal => "have the same events".to_owned(),
            TraceComparison::EqualUpTo(last) => {
                format!("have the same first {last} events (the records omit the rest)")
            }
        };
        let (origin, section) = match logs.first() {
            Some(log) => (Origin::new(Source::Log, Some(log.node), log.position.as_ref()), self.log_section(log)?),
            None => match self.command_difference()? {
                Some(found) => found,
                None => return Ok(None),
            },
        };
        let summary = format!("run 1 and run {} {premise}, but {}", self.number, section.sentence);
        let sections = vec![Section { sentence: summary.clone(), ..section }];
        Ok(Some(Divergence { run: self.number, summary, origin: Some(origin), sections }))
    }

    /// Describes the event, the logs of its nodes around it, and the logs that differ no later.
    fn in_events(&self, event: &EventDifference, logs: &[LogDifference]) -> Result<Divergence, TraceError> {
        let position = timeline::position_of_event(self.records[event.earlier_run()], event.number)?;
        let nodes = event.nodes();
        let names: Vec<_> = nodes.iter().map(ToString::to_string).collect();
        let on = if names.is_empty() { String::new() } else { format!(" on {}", names.join(" and ")) };
        let mut summary = format!(
            "run 1 and run {} first differ in event {}{on}, {}",
            self.number,
            event.number,
            self.when(&position)
        );
        let mut sections = vec![Section { sentence: summary.clone(), rows: event.rows(self.number) }];
        // The nodes whose excerpts show the first difference of their logs, which need not be shown again below.
        let mut marked = BTreeSet::new();
        for &node in &nodes {
            let difference = logs.iter().find(|log| log.node == node).map(|log| log.offset);
            let excerpt =
                |record| Excerpt::of_log(record, node, timeline::log_length_at(record, node, &position)?, difference);
            let excerpts = [excerpt(self.records[0])?, excerpt(self.records[1])?];
            if excerpts.iter().all(Excerpt::has_difference) {
                marked.insert(node);
            }
            sections.push(if excerpts.iter().all(Excerpt::is_empty) {
                Section { sentence: format!("the log of {node} is empty in both runs"), rows: Vec::new() }
            } else {
                let remark = if difference.is_none() { " (it is the same in both runs)" } else { "" };
                Section { sentence: format!("the log of {node} around this event{remark}"), rows: self.rows(&excerpts) }
            });
        }
        for (index, log) in logs.iter().enumerate() {
            // A log that differs before any event does is closer to the cause.
            let is_earliest = index == 0 && log.event() < event.number;
            if !is_earliest && !nodes.contains(&log.node) {
                continue;
            }
            let Section { mut sentence, mut rows } = self.log_section(log)?;
            if is_earliest {
                sentence = format!("before that, {sentence}");
                summary = format!("{summary}; {sentence}");
            }
            if marked.contains(&log.node) {
                rows.clear();
            }
            sections.push(Section { sentence, rows });
        }
        let origin = Origin::new(Source::Event, nodes.first().copied(), Some(&position));
        Ok(Divergence { run: self.number, summary, origin: Some(origin), sections })
    }

    /// Returns the first difference in the log of each node, the earliest first.
    fn log_differences(&self) -> Result<Vec<LogDifference>, TraceError> {
        let nodes: BTreeSet<_> = self.records.into_iter().flat_map(|record| node_logs(record).into_keys()).collect();
        let mut bytes = Vec::new();
        for node in nodes {
            let [one, other] = self.records.map(|record| node_log(record, node));
            if let Some(offset) = output::first_difference([&one, &other])? {
                bytes.push((node, offset));
            }
        }
        let [one, other] = self.records.map(|record| timeline::writers(record, &bytes));
        let one = one?;
        let other = other?;
        let mut differences = Vec::new();
        for (index, (node, offset)) in bytes.into_iter().enumerate() {
            let position = one[index].iter().chain(&other[index]).min_by_key(|step| (step.at, step.event)).cloned();
            differences.push(LogDifference { node, offset, position });
        }
        differences.sort_by_key(LogDifference::event);
        Ok(differences)
    }

    fn log_section(&self, LogDifference { node, offset, position }: &LogDifference) -> Result<Section, TraceError> {
        let [one, other] = self.records.map(|record| Excerpt::of_log(record, *node, *offset, Some(*offset)));
        let when = position.as_ref().map_or_else(|| "as its process ends".to_owned(), |position| self.when(position));
        Ok(Section { sentence: format!("the log of {node} first differs {when}"), rows: self.rows(&[one?, other?]) })
    }

    /// Returns the first command whose output differs. The trace has only a part of a long output.
    fn command_difference(&self) -> Result<Option<(Origin, Section)>, TraceError> {
        for (number, node, file) in command_outputs(self.records[0]) {
            let [one, other] = self.records.map(|record| record.join(&file));
            let Some(offset) = output::first_difference([&one, &other])? else { continue };
            let start = timeline::start_of_command(self.records[0], node, number)?;
            let when =
                start.as_ref().map(|start| format!("; the command starts {}", self.when(start))).unwrap_or_default();
            let sentence = format!("the output of a command on {node} differs ({}){when}", file.display());
            let rows =
                self.rows(&[Excerpt::read(&one, offset, Some(offset))?, Excerpt::read(&other, offset, Some(offset))?]);
            return Ok(Some((Origin::new(Source::Command, Some(node), start.as_ref()), Section { sentence, rows })));
        }
        Ok(None)
    }

    /// Returns the excerpts of both runs, one after the other, or one of them if they are equal.
    fn rows(&self, [one, other]: &[Excerpt; 2]) -> Vec<Row> {
        let titled = |title: String, excerpt: &Excerpt, side| {
            std::iter::once((DiffSide::Remark, title)).chain(excerpt.rows(side)).collect::<Vec<_>>()
        };
        if one == other && !one.has_difference() {
            return titled("both runs:".to_owned(), one, DiffSide::Both);
        }
        let mut rows = titled("run 1:".to_owned(), one, DiffSide::Golden);
        rows.extend(titled(format!("run {}:", self.number), other, DiffSide::Found));
        rows
    }

    /// Returns the time and the script line: ``at 1.500000 s, during scripts/a.txt:4 `wait 2s` ``.
    fn when(&self, Position { at, command, .. }: &Position) -> String {
        let Some(command) = command else { return format!("at {at} s") };
        let relation = if command.has_ended { "after" } else { "during" };
        format!("at {at} s, {relation} {}:{} `{}`", self.script.display(), command.line, command.text)
    }
}
