//! Explains a transcript that differs from its golden file only in the number of messages in its last line.
//!
//! A golden file has only the total, so the new messages are inferred: a type of which the run has sent exactly as many
//! messages as it has gained may be new. Several transcripts together usually leave one such type.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use splitbrain_core::base::{SystemError, Time, counted};
use splitbrain_core::trace::{Event, EventHeader, Interest, Measure, Observer, is_heartbeat};

use crate::difference::{DiffLine, DiffSide, TextDiff, visible};

/// How many messages of each type a run has sent. Heartbeats are left out, as in the last line of a transcript.
pub(super) type TypeCounts = BTreeMap<String, u64>;

/// Counts the messages of a run by type. Clones share the counts.
#[derive(Clone, Debug, Default)]
pub(super) struct SentTypes(Rc<RefCell<TypeCounts>>);

impl SentTypes {
    pub(super) fn counts(&self) -> TypeCounts {
        self.0.borrow().clone()
    }
}

impl Observer for SentTypes {
    fn observe(&mut self, _header: EventHeader, _event: &Event<'_>) -> Result<(), SystemError> {
        Ok(())
    }

    fn measure(&mut self, _at: Time, measure: &Measure<'_>) {
        if let Measure::Sent { message, .. } = measure
            && !is_heartbeat(message.kind)
        {
            *self.0.borrow_mut().entry(message.kind.to_owned()).or_default() += 1;
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Measures]
    }
}

/// Adds remarks on the messages of the run to a diff in which only their number differs. Returns the types that may be
/// new, or `None` if the diff is another one, or the run has sent fewer messages.
pub(super) fn explain_count(difference: &mut TextDiff, sent: &TypeCounts) -> Option<BTreeSet<String>> {
    if difference.more > 0 {
        return None;
    }
    let [hunk] = &mut difference.hunks[..] else { return None };
    let changed: Vec<_> =
        hunk.lines.iter().filter(|line| matches!(line.side, DiffSide::Golden | DiffSide::Found)).collect();
    let [golden, found] = changed[..] else { return None };
    let golden = total(&golden.text)?;
    let found = total(&found.text)?;
    let gained = found.checked_sub(golden);
    let new: BTreeSet<_> =
        sent.iter().filter(|(_, count)| Some(**count) == gained).map(|(kind, _)| kind.clone()).collect();
    let messages = counted(found.abs_diff(golden), "message");
    let change = match gained {
        Some(0) => return None,
        None => format!("{messages} fewer than in the golden file"),
        Some(_) if new.is_empty() => {
            format!("{messages} more than in the golden file; no single new message type explains the increase")
        }
        Some(_) => format!(
            "{messages} more than in the golden file; the increase equals the number of {} messages",
            in_words(&new)
        ),
    };
    let remark = |text: String| DiffLine { side: DiffSide::Remark, text: format!(" {}", visible(&text)) };
    hunk.lines.push(remark(change));
    if !sent.is_empty() {
        hunk.lines.push(remark(format!("the run sent {}", describe_counts(sent))));
    }
    if found > golden { Some(new) } else { None }
}

/// Returns `1 hello, 12 ack`.
fn describe_counts(sent: &TypeCounts) -> String {
    let mut counts: Vec<_> = sent.iter().map(|(kind, count)| (count, kind)).collect();
    // A long line is cut at its end, and the rare types say most.
    counts.sort();
    let counts: Vec<_> = counts.iter().map(|(count, kind)| format!("{count} {kind}")).collect();
    counts.join(", ")
}

/// Returns types as alternatives: `` `ack` or `hello` ``.
pub(super) fn in_words(types: &BTreeSet<String>) -> String {
    types.iter().map(|kind| format!("`{}`", visible(kind))).collect::<Vec<_>>().join(" or ")
}

/// Returns the number of messages, if this is the last line of a transcript.
fn total(line: &str) -> Option<u64> {
    match line.split(' ').collect::<Vec<_>>()[..] {
        [_, "end:", count, "message," | "messages,", ..] => count.parse().ok(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_difference_in_the_number_of_messages_is_explained() {
        let sent =
            TypeCounts::from([("ack", 2), ("hello", 1), ("write", 2)].map(|(kind, count)| (kind.to_owned(), count)));
        let end = |count: u64| format!("0.5 end: {}, 0 lost, 0 in flight\n", counted(count, "message"));
        for (golden, remark) in [
            (
                end(4),
                Some("1 message more than in the golden file; the increase equals the number of `hello` messages"),
            ),
            (
                end(3),
                Some(
                    "2 messages more than in the golden file; the increase equals the number of `ack` or \
                `write` messages",
                ),
            ),
            (end(1), Some("4 messages more than in the golden file; no single new message type explains the increase")),
            (end(7), Some("2 messages fewer than in the golden file")),
            (end(5).replace("0 lost", "1 lost"), None),
            (format!("0.0 put c1 a 1\n{}", end(4)), None),
            ("0.5 end: * messages, 1 lost, 0 in flight\n".to_owned(), None),
            (String::new(), None),
        ] {
            let mut difference = TextDiff::between(&golden, &end(5)).unwrap();
            let before = difference.to_string();
            explain_count(&mut difference, &sent);
            let added = remark.map(|remark| format!("\\ {remark}\n\\ the run sent 1 hello, 2 ack, 2 write\n"));
            assert_eq!(difference.to_string(), before + &added.unwrap_or_default());
        }
    }
}
