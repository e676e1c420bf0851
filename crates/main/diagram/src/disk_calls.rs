//! The disk calls of supervised programs, and what crashes have undone of them.
//!
//! Disk calls are no steps, so they do not use up the past of an answer. A call with a fault, or one that a crash has
//! undone, always has a line of its own. Other calls are folded, because a database makes tens of thousands.
//!
//! Deliberately missing: the order of a step's calls among its messages, which the trace does not have.

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, counted, grouped};
use splitbrain_core::wire::program_disk::{CallFault, DiskCall, DiskLoss, DiskOperation};

use crate::words::visible;
use crate::{Diagram, StepKind, TimePoint};

/// The name under which `--type` selects each disk call. It is the kind of their events in the trace.
pub const DISK_CALL_TYPE: &str = "io";

/// The most lines for the losses of one crash, unless all are asked for.
const LOSS_LINES: usize = 6;

/// A disk call of a node.
#[derive(Debug)]
pub struct DrawnDiskCall {
    /// The position of the event in the run.
    pub moment: TimePoint,
    /// The position of the step that made the call, or else `moment`.
    pub step: TimePoint,
    /// The node that made the call.
    pub node: NodeName,
    /// The call, as the trace has it.
    pub call: DiskCall,
    /// The index in [`Diagram::steps`] of the crash that has undone the call, wholly or in part.
    pub lost_in: Option<usize>,
}

impl DrawnDiskCall {
    /// Returns whether the call has neither met a fault nor been undone.
    pub(super) fn is_ordinary(&self) -> bool {
        self.call.fault.is_none() && self.lost_in.is_none()
    }

    /// Returns `io #5 write wal, 2 B at 8`. What went wrong comes before the file, where a narrow column still has it.
    pub(super) fn in_words(&self) -> String {
        let fault = self.call.fault.map(|fault| match fault {
            CallFault::Full => "ENOSPC",
            CallFault::Short => "short",
            CallFault::Fail => "EIO",
            CallFault::Lie => "lie",
            CallFault::Slow => "slow",
            CallFault::Crash => "power fails",
            CallFault::WriteBack => "all written back",
        });
        let troubles: Vec<_> = self.lost_in.map(|_| "lost").into_iter().chain(fault).collect();
        let troubles = if troubles.is_empty() { String::new() } else { format!(" {}:", troubles.join(", ")) };
        let is_in_vain = self.lost_in.is_some()
            || self
                .call
                .fault
                .is_some_and(|fault| ![CallFault::Short, CallFault::Slow, CallFault::WriteBack].contains(&fault));
        let mark = if is_in_vain { "✗ " } else { "" };
        let number = self.call.number.map(|number| format!(" #{number}")).unwrap_or_default();
        let bytes = self.call.bytes.map(|bytes| format!(", {} B", grouped(bytes))).unwrap_or_default();
        let offset = self.call.offset.map(|offset| format!(" at {}", grouped(offset))).unwrap_or_default();
        visible(&format!("{mark}io{number}{troubles} {}{bytes}{offset}", self.call))
    }
}

/// Returns one text for consecutive calls of a node: `io #1–4 1 create, 3 writes (30 B)`.
pub(super) fn folded(calls: &[&DrawnDiskCall]) -> String {
    let [first, .., last] = calls else { return calls.iter().map(|only| only.in_words()).collect() };
    let mut sums: BTreeMap<DiskOperation, (u64, u64)> = BTreeMap::new();
    for DrawnDiskCall { call, .. } in calls {
        let (count, bytes) = sums.entry(call.operation).or_default();
        (*count, *bytes) = (*count + 1, bytes.saturating_add(call.bytes.unwrap_or_default()));
    }
    let part = |(operation, (count, bytes)): (DiskOperation, (u64, u64))| match operation {
        DiskOperation::Write => format!("{} ({} B)", counted(count, "write"), grouped(bytes)),
        other => counted(count, &other.to_string()),
    };
    let [from, to] = [first, last].map(|end| end.call.number.unwrap_or_default());
    format!("io #{from}–{to} {}", sums.into_iter().map(part).collect::<Vec<_>>().join(", "))
}

/// Returns a string for each loss of a crash.
pub(super) fn all_losses_in_words(losses: &[DiskLoss]) -> Vec<String> {
    let texts = losses.iter().map(|loss| visible(&format!("✗ lost {loss}")));
    texts.chain(losses.is_empty().then(|| "lost nothing".to_owned())).collect()
}

/// Returns a string for each of the first losses of a crash, and one for the rest.
pub(super) fn losses_in_words(losses: &[DiskLoss]) -> Vec<String> {
    if losses.len() <= LOSS_LINES {
        return all_losses_in_words(losses);
    }
    let (named, rest) = losses.split_at(LOSS_LINES - 1);
    let mut texts = all_losses_in_words(named);
    texts.push(format!("✗ lost {}", counted(rest.len() as u64, "more change")));
    texts
}

/// Joins the losses of crashes with earlier calls, while a trace is read.
#[derive(Default)]
pub(super) struct DiskCallReader {
    /// The index in [`Diagram::disk_calls`] of each call, by its node and number.
    indices: BTreeMap<(NodeName, u64), usize>,
}

impl DiskCallReader {
    /// Reads an `io` event, which follows that of its step.
    pub fn read_call(&mut self, diagram: &mut Diagram, moment: TimePoint, node: NodeName, call: DiskCall) {
        let step = diagram.steps.last().filter(|step| {
            let is_input =
                matches!(step.what, StepKind::Init | StepKind::Message | StepKind::Timer(_) | StepKind::Control(_));
            is_input && (step.node, step.moment.at) == (node, moment.at)
        });
        let step = step.map_or(moment, |step| step.moment);
        self.indices.extend(call.number.map(|number| ((node, number), diagram.disk_calls.len())));
        diagram.disk_calls.push(DrawnDiskCall { moment, step, node, call, lost_in: None });
    }

    /// Reads an `undone` event, whose crash is the last step. A record that omits events may lack the calls.
    pub fn read_losses(&self, diagram: &mut Diagram, node: NodeName, losses: Vec<DiskLoss>) {
        let crash = diagram.steps.len() - 1;
        for index in losses.iter().flat_map(|loss| &loss.calls).filter_map(|call| self.indices.get(&(node, *call))) {
            diagram.disk_calls[*index].lost_in = Some(crash);
        }
        diagram.disk_losses.insert(crash, losses);
    }
}
