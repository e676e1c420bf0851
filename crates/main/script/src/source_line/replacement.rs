//! Replaces parts of a line, and keeps the places of all others.

use std::ops::Range;

use crate::quoting::{is_word, quote_all};
use crate::reference::SourceSpan;
use crate::source_line::{LinePart, MappedLine, SourceLine};

/// Ranges of a text in ascending order, each with its new text.
pub(crate) type Replacements = Vec<(Range<usize>, String)>;

pub(crate) fn replaced(text: &str, replacements: &Replacements) -> String {
    pieces(text, replacements).into_iter().map(|(_, piece)| piece).collect()
}

/// Returns the place of some bytes of a text, or of the whole text if the script has it in another form.
pub(crate) fn part_of(place: SourceSpan, text: &str, range: Range<usize>) -> SourceSpan {
    if place.range().len() != text.len() {
        return place;
    }
    SourceSpan { start: place.start + range.start, end: place.start + range.end, ..place }
}

/// Returns the pieces of the new text, each with its range in the old one.
fn pieces<'t>(text: &'t str, replacements: &'t Replacements) -> Vec<(Range<usize>, &'t str)> {
    let mut pieces = Vec::new();
    let mut at = 0;
    for (range, new) in replacements {
        pieces.push((at..range.start, &text[at..range.start]));
        pieces.push((range.clone(), new.as_str()));
        at = range.end;
    }
    pieces.push((at..text.len(), &text[at..]));
    pieces
}

impl MappedLine {
    pub(crate) fn change_places(&mut self, mut change: impl FnMut(SourceSpan) -> SourceSpan) {
        for part in &mut self.parts {
            part.place = change(part.place);
        }
    }

    /// Returns the line with the replacements that `find` returns for each part. A key or value of a script in YAML
    /// remains one argument, whatever is inserted.
    pub(crate) fn with_replacements(&self, mut find: impl FnMut(&str, SourceSpan) -> Replacements) -> Self {
        let mut line = Self::default();
        let mut at = 0;
        for LinePart { range, place } in &self.parts {
            let datum = self.datum_in(range);
            let text = datum.unwrap_or(&self.text[range.clone()]);
            let replacements = find(text, *place);
            if datum.is_some() {
                line.push_key_or_value(&replaced(text, &replacements), *place);
            } else {
                line.text.push_str(&self.text[at..range.start]);
                for (old, piece) in pieces(text, &replacements) {
                    line.glue(piece, part_of(*place, text, old));
                }
            }
            at = range.end;
        }
        line
    }

    /// Appends a key or value, which may be any string.
    pub(crate) fn push_key_or_value(&mut self, text: &str, place: SourceSpan) {
        if is_word(text) {
            self.push(text, place);
            self.plain_data.push(self.text.len() - text.len());
        } else {
            self.push_datum(text, place);
        }
    }

    /// Returns the text as the line format has it, with quotes in place of placeholders.
    pub(crate) fn with_quoted_data(&self) -> String {
        let data = self.parts.iter().filter_map(|LinePart { range, .. }| Some((range.clone(), self.datum_in(range)?)));
        let start = data.clone().next().map_or(0, |(range, _)| range.start);
        let nodes = self.text[..start].split_whitespace().next_back().unwrap_or_default();
        let quoted = quote_all(&Vec::from_iter(data.clone().map(|(_, text)| text)), nodes);
        replaced(&self.text, &data.map(|(range, _)| range).zip(quoted).collect())
    }

    fn datum_in(&self, part: &Range<usize>) -> Option<&str> {
        if self.plain_data.contains(&part.start) {
            return Some(&self.text[part.clone()]);
        }
        SourceLine::of_mapped(self).datum_at(part.start)
    }
}
