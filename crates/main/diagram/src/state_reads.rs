//! The states that a run has read from a user's servers, and the first entry in which they differ.
//!
//! Only servers that were asked together are compared, because states of different times may rightly differ.

use std::collections::BTreeSet;

use serde::Serialize;
use splitbrain_core::store::Value;
use splitbrain_core::trace::{ReadPart, ServerDump, StateRead};

use crate::Diagram;

/// A state that was read.
#[derive(Debug, Serialize)]
pub struct DrawnRead {
    /// The first event after the read.
    pub event: u64,
    /// What the servers have shown.
    #[serde(flatten)]
    pub read: StateRead,
    /// The first difference between the servers, if the recorded entries have one.
    pub difference: Option<StateDifference>,
}

/// The first entry in which servers differ.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct StateDifference {
    /// The key, or the height of the block.
    pub name: String,
    /// The value or the block at each server of the read. `None` where a server lacks it.
    pub values: Vec<Option<String>>,
}

impl DrawnRead {
    pub(super) fn new(event: u64, read: StateRead) -> Self {
        let difference = match read.part {
            ReadPart::Store => first_difference(&read.servers),
            ReadPart::Chain => first_difference(&from_common_height(&read.servers)),
        };
        Self { event, read, difference }
    }

    /// Returns the indices of the last writes of the values in which the stores differ, in ascending order.
    pub(super) fn differing_writes(&self, diagram: &Diagram) -> Vec<usize> {
        if self.read.part != ReadPart::Store {
            return Vec::new();
        }
        let Some(difference) = &self.difference else { return Vec::new() };
        let earlier = diagram.operations.partition_point(|operation| operation.begun.event < self.event);
        let last_write = |wanted: &String| {
            let is_wanted = |(key, value): (&Value, &Value)| {
                key.canonical().to_string() == difference.name && value.canonical().to_string() == *wanted
            };
            diagram.operations[..earlier].iter().rposition(|operation| operation.written().is_some_and(is_wanted))
        };
        let writes: BTreeSet<_> = difference.values.iter().flatten().filter_map(last_write).collect();
        writes.into_iter().collect()
    }
}

/// Returns chains without the blocks that some server has compacted. A chain need not begin at the first block.
fn from_common_height(chains: &[ServerDump]) -> Vec<ServerDump> {
    let height_of = |(height, _): &(String, String)| height.parse::<u64>().ok();
    let first_height = chains.iter().filter_map(|chain| height_of(chain.entries.first()?)).max();
    let shorten = |chain: &ServerDump| {
        let skipped = chain.entries.iter().take_while(|block| height_of(block) < first_height).count();
        ServerDump {
            node: chain.node,
            count: chain.count.saturating_sub(skipped),
            entries: chain.entries[skipped..].to_vec(),
        }
    };
    chains.iter().map(shorten).collect()
}

fn first_difference(dumps: &[ServerDump]) -> Option<StateDifference> {
    let longest = dumps.iter().map(|dump| dump.entries.len()).max()?;
    // What follows the recorded part of a large dump is unknown, and not missing.
    let partial = dumps.iter().filter(|dump| dump.entries.len() < dump.count);
    let known = partial.map(|dump| dump.entries.len()).min().unwrap_or(longest);
    let differs = |index: &usize| dumps.iter().any(|dump| dump.entries.get(*index) != dumps[0].entries.get(*index));
    let index = (0..known).find(differs)?;
    // Keys are in ascending order, so a server with a greater key here lacks the least one.
    let (name, _) = dumps.iter().filter_map(|dump| dump.entries.get(index)).min()?;
    let value_in = |dump: &ServerDump| {
        let (_, value) = dump.entries.get(index).filter(|(other, _)| other == name)?;
        Some(value.clone())
    };
    Some(StateDifference { name: name.clone(), values: dumps.iter().map(value_in).collect() })
}

impl Diagram {
    /// Returns the index of the last read of stores from `first` on, or else of chains, if the servers differ in it.
    pub(super) fn last_differing_read(&self, first: usize) -> Option<usize> {
        let last_of = |part| (first..self.reads.len()).rfind(|index| self.reads[*index].read.part == part);
        let mut last_reads = [ReadPart::Store, ReadPart::Chain].into_iter().filter_map(last_of);
        last_reads.find(|index| self.reads[*index].difference.is_some())
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::NodeName;

    use super::*;

    /// Returns the dump of entries such as `a=1 b=2`, with so many more that are not recorded.
    fn dump(entries: &str, more: usize) -> ServerDump {
        let pairs = entries.split(' ').filter_map(|entry| entry.split_once('='));
        let entries: Vec<_> = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        ServerDump { node: NodeName::server(1), count: entries.len() + more, entries }
    }

    #[test]
    fn the_first_difference_is_the_least_key_that_differs_or_is_missing() {
        for (one, other, name, values) in [
            ("a=1 b=2 c=3", "a=1 b=4 c=5", "b", [Some("2"), Some("4")]),
            ("a=1 c=3", "a=1 b=2 c=3", "b", [None, Some("2")]),
            ("a=1", "", "a", [Some("1"), None]),
        ] {
            let values = values.iter().map(|value| value.map(str::to_owned)).collect();
            let expected = StateDifference { name: name.to_owned(), values };
            assert_eq!(first_difference(&[dump(one, 0), dump(other, 0)]), Some(expected));
        }
    }

    #[test]
    fn chains_are_compared_by_height() {
        let chains = from_common_height(&[dump("9=a 10=b 11=c", 0), dump("10=b 11=d", 0)]);
        assert_eq!(first_difference(&chains).unwrap().name, "11");
    }

    #[test]
    fn entries_that_are_not_recorded_are_no_difference() {
        assert_eq!(first_difference(&[dump("a=1", 5), dump("a=1 b=2", 4)]), None);
    }
}
