//! Lists of nodes: `s1,s2`, `leader,old`, `all except old`.

use splitbrain_core::base::NodeKind;
use splitbrain_core::base::identity::parse_number;

use crate::arguments::reader::{ArgumentReader, SpacedList};
use crate::names::NodeId;
use crate::reference::{EXCEPT, Exclusion, Target};
use crate::words::{Word, WordForm};

impl<'r> ArgumentReader<'r> {
    /// Parses the list with commas that begins with `first`.
    pub(super) fn listed_targets(&mut self, wanted: Option<NodeKind>, first: &Word<'r>) -> Option<Vec<Target>> {
        let words = self.list_words(first);
        let targets = self.targets(wanted, &words)?;
        self.spaced_list = self.find_spaced_list(&words);
        Some(targets)
    }

    /// Returns the elements of the list that begins with `first`. If `except` follows, so do it and its list.
    pub(super) fn list_words(&mut self, first: &Word<'r>) -> Vec<Word<'r>> {
        let mut words = self.comma_separated(first);
        let mut ahead = self.words.clone();
        let Some(except) = ahead.next(WordForm::Plain).filter(|word| word.text == EXCEPT) else { return words };
        let excluded = ahead.next(WordForm::Plain);
        // In `expect store s1 except == 1` the word is a key.
        if excluded.as_ref().is_some_and(|word| word.text.starts_with(['=', '!'])) {
            return words;
        }
        self.words = ahead;
        words.push(except);
        if let Some(excluded) = excluded {
            words.extend(self.comma_separated(&excluded));
        }
        words
    }

    /// Parses nodes of the kind `wanted`, or of any kind. All words after an `except` are excluded.
    pub(super) fn targets(&mut self, wanted: Option<NodeKind>, words: &[Word<'r>]) -> Option<Vec<Target>> {
        let Some(at) = self.find_except(words) else { return self.each_target(wanted, words) };
        let is_client = |word: &&Word<'_>| NodeId::of(word.text).is_some_and(|id| id.kind == Some(NodeKind::Client));
        if let Some(client) = words[at + 1..].iter().find(is_client) {
            let label = format!("only servers can; to add a client, write it first: `{},all except s1`", client.text);
            return self.refuse(client, "cannot follow `except`", label);
        }
        let earlier_selectors = self.parsed.selectors.len();
        let candidates = self.each_target(wanted, &words[..at]);
        let excluded = self.each_target(Some(NodeKind::Server), &words[at + 1..]);
        let exclusion = Target::Except(Exclusion { candidates: candidates?.into(), excluded: excluded?.into() });
        // The roles of both lists are resolved with the exclusion, not on their own.
        self.parsed.selectors.truncate(earlier_selectors);
        self.parsed.selectors.push(exclusion.clone());
        Some(vec![exclusion])
    }

    /// Returns the index of the `except` between two lists.
    pub(super) fn find_except(&self, words: &[Word<'r>]) -> Option<usize> {
        let index = words.iter().position(|word| word.text == EXCEPT)?;
        let is_between_lists = index > 0 && index + 1 < words.len();
        is_between_lists.then_some(index)
    }

    fn each_target(&mut self, wanted: Option<NodeKind>, words: &[Word<'r>]) -> Option<Vec<Target>> {
        // All words are parsed before the results are combined, so that each error is reported.
        let read: Vec<_> = words.iter().map(|word| self.target(wanted, word)).collect();
        read.into_iter().collect()
    }

    /// Looks for further nodes after the elements of a list.
    fn find_spaced_list(&self, list: &[Word<'r>]) -> Option<SpacedList> {
        let first = list.first()?;
        let last = list.last()?;
        let is_node = |word: &Word<'_>| match parse_number(word.text) {
            // After `s1`, a number is more likely a time or a factor.
            Some(number) => parse_number(last.text).is_some() && self.known.nodes.iter().any(|it| it.number == number),
            None => self.known.are_targets(word.text),
        };
        let mut ahead = self.words.clone();
        let next = ahead.next(WordForm::Plain)?;
        if self.console.is_some() || !is_node(&next) {
            return None;
        }
        let mut corrected = format!("{},{}", &self.line.text[first.range.start..last.range.end], next.text);
        let mut last_suspect = next.range.start;
        while let Some(word) = ahead.next(WordForm::Plain) {
            last_suspect = word.range.start;
            if !is_node(&word) {
                break;
            }
            corrected.extend([",", word.text]);
        }
        Some(SpacedList { suspect: next.range.start..last_suspect + 1, corrected })
    }
}
