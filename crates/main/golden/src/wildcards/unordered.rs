//! Matches an unordered block of a golden with lines of a run.
//!
//! Lines without wildcards are counted by text. Lines with names need a search with backtracking, because a name that
//! one line binds must fit the others. The rest needs a maximum bipartite matching: `* a` must leave `1 a` to `1 *` if
//! it can have `2 a`. The work is bounded, and a golden file that exceeds the bound is refused.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use splitbrain_core::base::limits::{UNORDERED_COMPARISONS, UNORDERED_LOOKS, UNORDERED_PATTERNS, UNORDERED_TRIES};

use crate::wildcards::pattern::{Bindings, Pattern, WildcardError};
use crate::wildcards::template::{Template, TemplateLine, UnorderedBlock};

/// The shapes of the lines of a block.
pub(super) struct Shapes<'a> {
    /// The texts of lines without wildcards.
    literals: BTreeSet<&'a str>,
    /// The patterns of lines with wildcards.
    with_wildcards: BTreeSet<&'a Pattern>,
}

impl<'a> Shapes<'a> {
    /// Collects the shapes of a block.
    ///
    /// # Errors
    /// If the block has too many lines with wildcards.
    pub(super) fn of(template: &'a Template<'_>, block: &UnorderedBlock) -> Result<Self, WildcardError> {
        let mut literals = BTreeSet::new();
        let mut with_wildcards = BTreeSet::new();
        for slot in &template.slots[block.slots.clone()] {
            if let Some(text) = slot.pattern.text() {
                literals.insert(text);
            } else {
                with_wildcards.insert(&slot.pattern);
            }
        }
        if with_wildcards.len() <= UNORDERED_PATTERNS {
            return Ok(Self { literals, with_wildcards });
        }
        let what = format!(
            "this `# unordered` block has {} distinct lines with wildcards, but the limit is {UNORDERED_PATTERNS}; \
             split it into several blocks",
            with_wildcards.len()
        );
        Err(WildcardError { line: block.line, what })
    }

    /// Returns whether a line has one of these shapes.
    pub(super) fn match_any(&self, line: &str) -> bool {
        self.literals.contains(line) || self.with_wildcards.iter().any(|pattern| pattern.has_shape_of(line))
    }
}

/// The lines that are left when a block is matched.
#[derive(Default)]
pub(super) struct Unmatched<'a> {
    /// The numbers of the lines of the golden file.
    pub(super) missing: BTreeSet<usize>,
    /// The lines of the run, in their order.
    pub(super) extra: Vec<&'a str>,
}

/// The error of a block for which a limit was reached before the best match was known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this `# unordered` block can be matched in too many ways; use fewer wildcards in it")]
pub(super) struct TooManyWays;

/// Matches the lines of a block with lines of the run, and binds names. Matches all lines if that is possible.
/// Otherwise each line with names takes the first text that it can have.
///
/// # Errors
/// If a limit is reached before it is known whether all lines match.
pub(super) fn match_block<'a>(
    slots: &[TemplateLine],
    lines: &[&'a str],
    bindings: &mut Bindings,
) -> Result<Unmatched<'a>, TooManyWays> {
    let mut left = BTreeMap::<&str, usize>::new();
    for line in lines.iter() {
        *left.entry(line).or_default() += 1;
    }
    let mut with_wildcards = Vec::new();
    let mut missing = BTreeSet::new();
    for slot in slots {
        let Some(text) = slot.pattern.text() else {
            with_wildcards.push(slot);
            continue;
        };
        // A line without wildcards matches only its own text, so taking that text cannot prevent a better match.
        if !take(&mut left, text) {
            missing.insert(slot.line);
        }
    }
    let mut texts = Vec::new();
    let mut unmatched = Vec::new();
    // Removing each entry lists its text once, at its first appearance in the run.
    for line in lines {
        if let Some(count) = left.remove(line)
            && count > 0
        {
            texts.push(*line);
            unmatched.push(count);
        }
    }
    let mut search = Search::new(with_wildcards, &texts, unmatched, bindings);
    if search.match_all()? {
        return Ok(Unmatched { missing, extra: Vec::new() });
    }
    let mut left = texts.iter().copied().zip(search.match_greedily(&mut missing)).collect();
    // Of several lines with one text, the last ones are extra.
    let mut extra: Vec<_> = lines.iter().copied().rev().filter(|line| take(&mut left, line)).collect();
    extra.reverse();
    Ok(Unmatched { missing, extra })
}

/// Takes one from the count of a text. Returns whether there was one.
fn take(counts: &mut BTreeMap<&str, usize>, text: &str) -> bool {
    match counts.get_mut(text) {
        Some(count) if *count > 0 => {
            *count -= 1;
            true
        }
        Some(_) | None => false,
    }
}

/// A search that matches the lines with wildcards. Lines with the same pattern are of one kind. Kinds and texts are given
/// by their indices.
struct Search<'a> {
    /// The lines with their kinds. The most specific come first, because they leave the search the fewest choices.
    slots: Vec<(&'a TemplateLine, usize)>,
    /// How many of the first lines have names. The others have none.
    named: usize,
    /// The different texts of the run, in the order of their first appearance.
    texts: &'a [&'a str],
    /// How many lines of the run with each text are unmatched.
    unmatched: Vec<usize>,
    /// The texts that fit each kind, if names may have any value.
    fits: Vec<Vec<usize>>,
    bindings: &'a mut Bindings,
    /// How many more times a text may be tried for a line with names.
    tries: usize,
    /// How many more steps matchings may take.
    steps_left: usize,
}

impl<'a> Search<'a> {
    fn new(
        mut with_wildcards: Vec<&'a TemplateLine>,
        texts: &'a [&'a str],
        unmatched: Vec<usize>,
        bindings: &'a mut Bindings,
    ) -> Self {
        with_wildcards.sort_by_key(|slot| (!slot.pattern.has_names(), slot.pattern.has_any()));
        let named = with_wildcards.partition_point(|slot| slot.pattern.has_names());
        let patterns: BTreeSet<_> = with_wildcards.iter().map(|slot| &slot.pattern).collect();
        let kinds: BTreeMap<_, _> = patterns.iter().copied().zip(0..).collect();
        let slots = with_wildcards.iter().map(|&slot| (slot, kinds[&slot.pattern])).collect();
        let compared = texts.len().min(UNORDERED_COMPARISONS / patterns.len().max(1));
        let fits = |pattern: &Pattern| (0..compared).filter(|&text| pattern.has_shape_of(texts[text])).collect();
        let fits = patterns.into_iter().map(fits).collect();
        Self { slots, named, texts, unmatched, fits, bindings, tries: UNORDERED_TRIES, steps_left: UNORDERED_LOOKS }
    }

    /// Returns whether each line can have a text, with no text left over. Only then are names bound.
    fn match_all(&mut self) -> Result<bool, TooManyWays> {
        if self.slots.len() != self.unmatched.iter().sum::<usize>() {
            return Ok(false);
        }
        if self.fits.len() * self.texts.len() > UNORDERED_COMPARISONS {
            return Err(TooManyWays);
        }
        // Most blocks that differ do so whatever their names are, and need no search.
        if !self.shapes_match(0)? {
            return Ok(false);
        }
        let mut choices = Vec::new();
        let mut from = 0;
        loop {
            if choices.len() == self.named {
                if self.shapes_match(self.named)? {
                    return Ok(true);
                }
            } else if let Some(choice) = self.choose(choices.len(), from)? {
                choices.push(choice);
                from = 0;
                continue;
            }
            // Backtrack: undo the last choice, and try the next text for its line.
            let Some((text, names)) = choices.pop() else { return Ok(false) };
            self.unmatched[text] += 1;
            self.bindings.unbind(&names);
            from = text + 1;
        }
    }

    /// Matches without going back, and adds the lines that get no text to `missing`. Returns how many of each text are left.
    /// The run is known to differ, so reaching a limit only makes the difference longer.
    fn match_greedily(mut self, missing: &mut BTreeSet<usize>) -> Vec<usize> {
        self.tries = UNORDERED_TRIES;
        for at in 0..self.named {
            if !matches!(self.choose(at, 0), Ok(Some(_))) {
                missing.insert(self.slots[at].0.line);
            }
        }
        let mut matching = Matching::new(&self.fits, &self.unmatched, &mut self.steps_left);
        for (slot, kind) in &self.slots[self.named..] {
            if matching.add(*kind) != Ok(true) {
                missing.insert(slot.line);
            }
        }
        self.unmatched.iter().zip(&matching.holders).map(|(unmatched, holders)| unmatched - holders.len()).collect()
    }

    /// Returns whether each line from the index `first` on can have a text, if names may have any value.
    fn shapes_match(&mut self, first: usize) -> Result<bool, TooManyWays> {
        let mut matching = Matching::new(&self.fits, &self.unmatched, &mut self.steps_left);
        for (_, kind) in &self.slots[first..] {
            if !matching.add(*kind)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Takes the first text from the index `from` on that matches a line and its bound names. Returns it with the names
    /// that it has bound.
    fn choose(&mut self, at: usize, from: usize) -> Result<Option<(usize, Vec<String>)>, TooManyWays> {
        let (slot, kind) = self.slots[at];
        let fits = &self.fits[kind];
        let first_untried = fits.partition_point(|&text| text < from);
        for &text in &fits[first_untried..] {
            if self.unmatched[text] == 0 {
                continue;
            }
            self.tries = self.tries.checked_sub(1).ok_or(TooManyWays)?;
            if let Some(names) = slot.pattern.bind(self.texts[text], slot.line, self.bindings) {
                self.unmatched[text] -= 1;
                return Ok(Some((text, names)));
            }
        }
        Ok(None)
    }
}

/// A bipartite matching of kinds with texts, which grows by augmenting paths.
struct Matching<'a> {
    fits: &'a [Vec<usize>],
    unmatched: &'a [usize],
    steps_left: &'a mut usize,
    /// The kinds of the lines that have each text.
    holders: Vec<Vec<usize>>,
    /// How many of the first texts that fit each kind are known to be full. A full text stays full.
    full: Vec<usize>,
    /// The kinds from which no path leads to a free text. That stays so, too.
    dead: BTreeSet<usize>,
}

/// An edge of an augmenting path: a line of the kind `taker` takes over `holders[text][index]`.
#[derive(Clone, Copy)]
struct Takeover {
    taker: usize,
    text: usize,
    index: usize,
}

impl<'a> Matching<'a> {
    fn new(fits: &'a [Vec<usize>], unmatched: &'a [usize], steps_left: &'a mut usize) -> Self {
        let holders = vec![Vec::new(); unmatched.len()];
        let full = vec![0; fits.len()];
        Self { fits, unmatched, steps_left, holders, full, dead: BTreeSet::new() }
    }

    /// Finds a text for one more line of a kind, breadth-first. Other lines may move on for it. Returns whether there
    /// is one.
    fn add(&mut self, start: usize) -> Result<bool, TooManyWays> {
        // Each kind that the search has reached, with the edge that led to it.
        let mut reached = BTreeMap::from([(start, None)]);
        let mut waiting = VecDeque::from([start]);
        let mut seen = BTreeSet::new();
        while let Some(mut kind) = waiting.pop_front() {
            if self.dead.contains(&kind) {
                continue;
            }
            let fits = &self.fits[kind];
            let is_full = |text: &&usize| self.holders[**text].len() == self.unmatched[**text];
            self.full[kind] += fits[self.full[kind]..].iter().take_while(is_full).count();
            if let Some(&free) = fits.get(self.full[kind]) {
                self.holders[free].push(kind);
                // Back along the path, each line takes the text that the next one has given up.
                while let Some(Takeover { taker, text, index }) = reached[&kind] {
                    self.holders[text][index] = taker;
                    kind = taker;
                }
                return Ok(true);
            }
            *self.steps_left = self.steps_left.checked_sub(fits.len()).ok_or(TooManyWays)?;
            for &text in fits {
                if !seen.insert(text) {
                    continue;
                }
                for (index, &holder) in self.holders[text].iter().enumerate() {
                    reached.entry(holder).or_insert_with(|| {
                        waiting.push_back(holder);
                        Some(Takeover { taker: kind, text, index })
                    });
                }
            }
        }
        self.dead.extend(reached.keys());
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    /// Returns how many lines can be matched at most, by trying every order.
    fn most_matched(slots: &[TemplateLine], lines: &[&str], bindings: &Bindings) -> usize {
        let Some((first, rest)) = slots.split_first() else { return 0 };
        let with_line = |at: usize| {
            let mut bindings = bindings.clone();
            first.pattern.bind(lines[at], first.line, &mut bindings)?;
            Some(1 + most_matched(rest, &[&lines[..at], &lines[at + 1..]].concat(), &bindings))
        };
        (0..lines.len()).filter_map(with_line).fold(most_matched(rest, lines, bindings), usize::max)
    }

    #[test]
    fn a_line_moves_on_for_another_only_once() {
        let mut steps_left = UNORDERED_LOOKS;
        let fits = [vec![0, 1, 2], vec![0]];
        let mut matching = Matching::new(&fits, &[1, 1, 1], &mut steps_left);
        assert_eq!([0, 1, 1].map(|kind| matching.add(kind)), [Ok(true), Ok(true), Ok(false)]);
    }

    #[test]
    fn matching_has_a_step_limit() {
        let mut steps_left = 0;
        let fits = [vec![0]];
        let mut matching = Matching::new(&fits, &[1], &mut steps_left);
        assert_eq!([matching.add(0), matching.add(0)], [Ok(true), Err(TooManyWays)]);
    }

    proptest! {
        #[test]
        fn a_block_matches_if_any_order_does(
            pairs in prop_oneof![
                vec(("[12*] [12*]", "[12] [12]"), 0..7),
                vec((r"([1*]|\{[xy]\}) ([1*]|\{[xy]\})", "[12] [12]"), 0..6),
            ],
        ) {
            let golden: String = pairs.iter().map(|(pattern, _)| format!("{pattern}\n")).collect();
            let lines: Vec<_> = pairs.iter().map(|(_, line)| line.as_str()).collect();
            let slots = Template::read(&golden).unwrap().slots;
            let fewest = slots.len() - most_matched(&slots, &lines, &Bindings::default());
            let Unmatched { missing, extra } = match_block(&slots, &lines, &mut Bindings::default()).unwrap();
            prop_assert_eq!(missing.len(), extra.len());
            prop_assert_eq!(missing.is_empty(), fewest == 0);
            // Without names, the difference is also the shortest.
            prop_assert!(slots.iter().any(|slot| slot.pattern.has_names()) || missing.len() == fewest);
        }
    }
}
