//! The words in which all views of a run show changes, and how texts are fitted into a width.

use splitbrain_core::base::is_printable;
use splitbrain_core::base::wrap::wrapped_line;
use splitbrain_core::wire::{StateChange, printed};

/// Returns a string for each kind of change in a node: `leader term=2`, `= a:1`. `term` is the word for a term.
pub(super) fn changes_in_words(changes: &StateChange, term: &str) -> Vec<String> {
    let role = changes.role.map(|role| role.to_string());
    let numbers = [(term, changes.term), ("waiting", changes.queued)];
    let numbers = numbers.iter().filter_map(|(name, number)| Some(format!("{name}={}", (*number)?)));
    let status: Vec<_> = role.into_iter().chain(numbers).collect();
    let store = changes.store.iter().map(|(key, value)| {
        let entry = printed::on_one_line(&format!("{key}:{value}")).into_owned();
        format!("= {}", visible(&entry))
    });
    (!status.is_empty()).then(|| status.join(" ")).into_iter().chain(store).collect()
}

/// Returns untrusted text with its control characters and direction marks escaped. Otherwise the text could
/// move the cursor, or reverse what follows it.
#[must_use]
pub fn visible(text: &str) -> String {
    if text.chars().all(is_printable) {
        return text.to_owned();
    }
    text.chars().map(|c| if is_printable(c) { c.to_string() } else { c.escape_unicode().to_string() }).collect()
}

/// Returns a string with spaces after it, up to a width. The width of a string is that on a terminal, where some
/// characters take two columns.
pub(super) fn padded(text: &str, width: usize) -> String {
    let missing = width.saturating_sub(textwrap::core::display_width(text));
    format!("{text}{}", " ".repeat(missing))
}

/// Returns a string in at most `most` rows of a width, broken between words.
pub(super) fn in_rows(text: &str, width: usize, most: usize) -> Vec<String> {
    let mut rows: Vec<_> = wrapped_line(text, width, "").split('\n').map(|row| clipped(row, width)).collect();
    if rows.len() > most {
        rows[most - 1] = clipped(&format!("{} {} …", rows[most - 1], rows[most]), width);
        rows.truncate(most);
    }
    rows
}

/// Returns the end of the line of a lost message.
pub(super) fn lost_because(reason: &str) -> String {
    format!("{LOST}{reason}")
}

/// What separates a lost message from its reason, which is one word.
const LOST: &str = " lost: ";

/// Returns a line of a diagram as far as it fits into a width. A loss keeps its reason, in a shorter form.
pub(super) fn fitted(line: &str, width: usize) -> String {
    let loss = line.rsplit_once(LOST).filter(|(message, reason)| message.contains('✗') && !reason.contains(' '));
    match loss {
        Some((message, reason)) if textwrap::core::display_width(line) > width && reason.len() + 3 < width => {
            format!("{} ({reason})", clipped(message, width - reason.len() - 3))
        }
        Some(_) | None => clipped(line, width),
    }
}

/// Returns the beginning of a string that fits into a width, with `…` if the rest is cut off. The cut is between words,
/// unless that leaves less than half: a part of a number would be read as another number.
pub(super) fn clipped(text: &str, width: usize) -> String {
    if textwrap::core::display_width(text) <= width {
        return text.to_owned();
    }
    let mut clipped = String::new();
    let mut used = 1;
    for c in text.chars() {
        used += textwrap::core::display_width(c.encode_utf8(&mut [0; 4]));
        if used > width {
            if let Some(space) = clipped.rfind(' ').filter(|space| c != ' ' && *space >= clipped.len() / 2) {
                clipped.truncate(space + 1);
            }
            break;
        }
        clipped.push(c);
    }
    clipped.push('…');
    clipped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clipped_label_keeps_reason_for_message_loss() {
        let line = format!("✗ s2 tcp:6379{}", lost_because("cut"));
        assert_eq!([23, 22, 17].map(|width| fitted(&line, width)), [&line, "✗ s2 tcp:6379 (cut)", "✗ s2 … (cut)"]);
        assert_eq!(fitted("| connection to s2 lost: EOF", 22), "| connection to s2 …");
    }
}
