//! Appends scalars to the line of a step, and refuses those that would mean something else in a line.

use crate::excerpt::in_backquotes;
use crate::quoting::begins_comment;
use crate::reference::EXCEPT;
use crate::table::in_quotes;
use crate::yaml::document::{Content, Node, Text};
use crate::yaml::steps::StepWriter;

impl<A> StepWriter<'_, A> {
    /// Appends a text as one word. Returns whether it was one. If not, that is reported.
    pub(super) fn word(&mut self, text: &Text) -> bool {
        let is_word = self.check_word(text);
        if is_word {
            self.line.push(&text.text, text.place);
        }
        is_word
    }

    /// Returns whether a text is one word. If not, that is reported.
    fn check_word(&mut self, Text { text, place }: &Text) -> bool {
        let (what, label, help) = if text.is_empty() {
            ("this argument cannot be an empty string".to_owned(), "expected a value", "")
        } else if text.contains(char::is_control) {
            let shown = in_backquotes(&text.escape_debug().to_string());
            let label = "contains a tab, a newline or another control character";
            (format!("the argument {shown} cannot contain control characters"), label, "")
        } else if text.contains(' ') {
            let help = "to give several values, write each as its own list item, as in [s1, s2]";
            (format!("the argument {} must be a single word", in_backquotes(text)), "contains a space", help)
        } else if begins_comment(text) {
            let label = "this would start a comment in the line format";
            (format!("the argument {} cannot start with `#` or `//`", in_backquotes(text)), label, "")
        } else {
            return true;
        };
        self.refuse(*place, what, label, help);
        false
    }

    /// Appends the words of a text, each with its own place. With `has_data`, a word may be a key or value.
    pub(super) fn words(&mut self, text: &Text, has_data: bool) {
        if text.text.trim_matches(' ').is_empty() || text.text.contains(char::is_control) {
            // `check_word` reports the text.
            self.check_word(text);
            return;
        }
        let mut start = 0;
        for word in text.text.split(' ') {
            let place = text.part(start..start + word.len());
            if has_data && begins_comment(word) {
                self.line.push_datum(word, place);
            } else if !word.is_empty() {
                self.word(&Text { text: word.to_owned(), place });
            }
            start += word.len() + 1;
        }
    }

    /// Appends a text unchanged.
    pub(super) fn verbatim(&mut self, text: &Text) {
        if text.text.trim_matches(' ').is_empty() || text.text.contains(char::is_control) {
            self.check_word(text);
        } else {
            self.line.push(&text.text, text.place);
        }
    }

    /// Appends a text in double quotes, after its key if it has one.
    pub(super) fn in_quotes(&mut self, text: &Text, key: &str) {
        if text.text.contains(char::is_control) {
            self.check_word(text);
        } else {
            self.line.push(&(key.to_owned() + &in_quotes(&text.text)), text.place);
        }
    }

    /// Appends words separated by commas, as one word of the line.
    pub(super) fn joined(&mut self, nodes: &[Node]) {
        self.line.separate();
        self.glued(nodes);
    }

    /// Appends words separated by commas, without a space before the first.
    pub(super) fn glued(&mut self, nodes: &[Node]) {
        for (index, node) in nodes.iter().enumerate() {
            let Content::Text(text) = &node.content else {
                let what = format!("expected a string, found {}", node.content.called());
                self.refuse(node.place, what, "not expected here", "write related arguments as a flat list of strings");
                continue;
            };
            if is_exclusion(&text.text) || self.check_word(text) {
                if index > 0 {
                    self.line.mark(",");
                }
                self.line.glue(&text.text, text.place);
            }
        }
    }

    /// Appends groups of nodes, separated by `|`.
    pub(super) fn groups(&mut self, nodes: &[Node]) {
        for (index, node) in nodes.iter().enumerate() {
            if index > 0 {
                self.line.mark(" |");
            }
            for node in node.as_list() {
                let Content::Text(text) = &node.content else {
                    let what = format!("a group must be a list of nodes, found {}", node.content.called());
                    self.refuse(node.place, what, "not expected here", "example: - partition: [[s1, s2], [s3]]");
                    continue;
                };
                if is_exclusion(&text.text) {
                    self.words(text, false);
                } else {
                    self.word(text);
                }
            }
        }
    }
}

/// Returns whether a text has the form `A except B`, which can stand in a list of nodes although it has spaces.
fn is_exclusion(text: &str) -> bool {
    let words: Vec<_> = text.split(' ').collect();
    words.contains(&EXCEPT) && !text.contains(char::is_control) && !words.into_iter().any(begins_comment)
}
