//! Merges the syscall logs of all nodes with the script's commands and faults.
//!
//! A syscall has the time of its step in the trace. The logs are streamed: memory holds one record for each node, and
//! one for each blocked thread.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Write};

use splitbrain_container::SyscallRecordKind::{Entry, Event, Exit, Overflow};
use splitbrain_container::{MAX_SYSCALL_LOG_BYTES, SyscallRecord};
use splitbrain_core::base::{Incarnation, NodeName, Time};
use splitbrain_diagram::{Diagram, LogMargin, LogRow, Step, StepKind, TimePoint, Tone, View};
use splitbrain_orchestrator::Interruption;
use splitbrain_process::SyscallLogs;

/// Writes the merged log.
pub struct SyscallMerger<'a> {
    pub diagram: &'a Diagram,
    pub view: &'a View,
    pub margin: LogMargin<'a>,
    /// The other lines that have not been written yet.
    pub rows: VecDeque<LogRow>,
    pub paint: &'a dyn Fn(Tone, &str) -> String,
    pub out: &'a mut dyn Write,
    pub interruption: &'a Interruption,
}

/// The log of one incarnation.
struct NodeLog {
    node: NodeName,
    file: BufReader<File>,
    next: Option<SyscallRecord>,
    steps: u64,
    /// The unfinished syscall of each thread, and when it began.
    unfinished: BTreeMap<i32, (String, Time)>,
}

impl SyscallMerger<'_> {
    pub fn write(mut self, logs: &SyscallLogs) -> io::Result<()> {
        let mut open = BTreeMap::<NodeName, NodeLog>::new();
        let mut starts = BTreeMap::new();
        let ends = ends_of_incarnations(&self.diagram.steps);
        for &Step { moment, node, ref what, .. } in &self.diagram.steps {
            if self.interruption.happened() {
                return self.out.flush();
            }
            if ends.contains(&moment.event)
                && let Some(mut log) = open.remove(&node)
            {
                self.write_failed_step(&mut log, moment)?;
                self.write_unfinished(&log, moment, "never returned")?;
            }
            if let StepKind::Started { .. } = what {
                let incarnation = Incarnation(*starts.entry(node).and_modify(|count| *count += 1).or_insert(0));
                open.extend(NodeLog::open(logs, node, incarnation)?.map(|log| (node, log)));
            } else if has_run(what)
                && let Some(log) = open.get_mut(&node)
            {
                self.write_step(log, moment)?;
            }
        }
        let end = TimePoint { event: u64::MAX, at: self.diagram.end };
        let failure = self.diagram.findings.last().map(|finding| finding.moment).filter(|moment| moment.at == end.at);
        for log in open.values_mut() {
            self.write_failed_step(log, failure.unwrap_or(end))?;
        }
        for log in open.values() {
            self.write_unfinished(log, end, "unfinished at the end of the run")?;
        }
        self.write_rows_until(end)?;
        if let Some(missing) = &self.diagram.missing {
            writeln!(self.out, "{}", (self.paint)(Tone::Loss, &format!("incomplete: {missing}")))?;
        }
        self.out.flush()
    }

    /// Of a step in which the node has died, the trace has only the `outcome`.
    fn write_failed_step(&mut self, log: &mut NodeLog, outcome: TimePoint) -> io::Result<()> {
        self.write_step(log, TimePoint { event: outcome.event.saturating_sub(1), ..outcome })
    }

    fn write_step(&mut self, log: &mut NodeLog, moment: TimePoint) -> io::Result<()> {
        self.write_rows_until(moment)?;
        log.steps += 1;
        while let Some(SyscallRecord { step, thread, kind, text }) = log.next.take_if(|next| next.step <= log.steps) {
            log.advance()?;
            let returns_at_once =
                log.next.as_ref().is_some_and(|it| (it.step, it.thread, it.kind) == (step, thread, Exit));
            let (tone, text) = match kind {
                Entry if returns_at_once => continue,
                Entry => {
                    log.unfinished.insert(thread, (text.clone(), moment.at));
                    (Tone::Faint, text + " <unfinished ...>")
                }
                Exit => match log.unfinished.remove(&thread) {
                    Some((_, since)) => (Tone::Plain, with_duration(&text, since, moment.at)),
                    None => (Tone::Plain, text),
                },
                Event => (Tone::Change, text),
                Overflow => return self.write_overflow(log, moment.at),
            };
            self.write_line(moment.at, log.node, thread, tone, &text)?;
        }
        Ok(())
    }

    /// This ignores `--from`, because it explains why later syscalls are missing.
    fn write_overflow(&mut self, log: &mut NodeLog, at: Time) -> io::Result<()> {
        log.unfinished.clear();
        let node = self.diagram.services.label_of(log.node);
        let limit = MAX_SYSCALL_LOG_BYTES >> 20;
        let text = format!("incomplete: the syscalls of {node} exceed {limit} MiB at {at} s; select some with --type");
        writeln!(self.out, "{}", (self.paint)(Tone::Loss, &text))
    }

    fn write_unfinished(&mut self, log: &NodeLog, moment: TimePoint, why: &str) -> io::Result<()> {
        self.write_rows_until(moment)?;
        for (thread, (text, since)) in &log.unfinished {
            let text = with_duration(&format!("{text} = ? ({why})"), *since, moment.at);
            self.write_line(moment.at, log.node, *thread, Tone::Plain, &text)?;
        }
        Ok(())
    }

    /// What a node logs in a step follows the syscalls of that step.
    fn write_rows_until(&mut self, moment: TimePoint) -> io::Result<()> {
        while let Some(row) = self.rows.front()
            && (row.moment.at, row.moment.event, row.is_from_node) <= (moment.at, moment.event, false)
        {
            self.out.write_all(row.text.as_bytes())?;
            self.rows.pop_front();
        }
        Ok(())
    }

    fn write_line(&mut self, at: Time, node: NodeName, thread: i32, tone: Tone, text: &str) -> io::Result<()> {
        if !(self.view.from..=self.view.to).contains(&at) {
            return Ok(());
        }
        let start = self.margin.text(at, Some(node), self.paint);
        writeln!(self.out, "{start}[{thread}] {}", (self.paint)(tone, text))
    }
}

impl NodeLog {
    fn open(logs: &SyscallLogs, node: NodeName, incarnation: Incarnation) -> io::Result<Option<Self>> {
        let file = match File::open(logs.file_of(node, incarnation)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => BufReader::new(file?),
        };
        let mut log = Self { node, file, next: None, steps: 0, unfinished: BTreeMap::new() };
        log.advance()?;
        Ok(Some(log))
    }

    fn advance(&mut self) -> io::Result<()> {
        let mut line = String::new();
        self.file.read_line(&mut line)?;
        // A supervisor that is killed may leave half a line.
        let parse = |line| SyscallRecord::parse(line).ok_or(io::ErrorKind::InvalidData);
        self.next = line.strip_suffix('\n').map(parse).transpose()?;
        Ok(())
    }
}

fn has_run(step: &StepKind) -> bool {
    matches!(step, StepKind::Init | StepKind::Message | StepKind::Timer(_) | StepKind::Control(_))
}

/// Returns the events at which a node's supervisor is gone. It may outlive its program, and run commands.
fn ends_of_incarnations(steps: &[Step]) -> BTreeSet<u64> {
    let mut ends = BTreeSet::new();
    let mut running_later = BTreeSet::new();
    for step in steps.iter().rev() {
        if has_run(&step.what) {
            running_later.insert(step.node);
        } else if let StepKind::Started { .. } = step.what {
            running_later.remove(&step.node);
            ends.insert(step.moment.event);
        } else if matches!(step.what, StepKind::Died(_)) && !running_later.contains(&step.node) {
            ends.insert(step.moment.event);
        }
    }
    ends
}

fn with_duration(text: &str, since: Time, until: Time) -> String {
    format!("{text} <{}>", Time(until.0 - since.0))
}
