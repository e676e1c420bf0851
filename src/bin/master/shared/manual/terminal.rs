//! Lays out a page of the manual for a terminal: fills its paragraphs, shortens its links, and unfolds its wide tables.
//!
//! Code blocks stay as they are, so that they can be copied. Deliberately missing: Markdown that the manual does not use.

use std::mem::take;
use std::ops::Range;

use pulldown_cmark::{CowStr, Event, Options, Parser, Tag, TagEnd};
use splitbrain_commands::HELP_WIDTH;
use splitbrain_core::base::wrap::wrapped_line;

use super::name_in;

/// A longer target of a link would not fit into an indented line, and is left out.
const MAX_TARGET_WIDTH: usize = HELP_WIDTH - 8;

/// Returns a page without its comments. Outside code blocks, no line is wider than the help.
pub fn laid_out(page: &str) -> String {
    let mut layout = Layout { page, ..Layout::default() };
    for (event, range) in Parser::new_ext(page, Options::ENABLE_TABLES).into_offset_iter() {
        layout.add(event, range);
    }
    layout.output.trim_end().to_owned()
}

#[derive(Default)]
struct Layout<'p> {
    page: &'p str,
    output: String,
    /// The text of the current paragraph or cell.
    text: String,
    /// The width of the marker of each enclosing item of a list.
    marker_widths: Vec<usize>,
    /// The marker of an item that has no text yet, such as `- ` or `1. `.
    marker: &'p str,
    /// Where the label of the current link begins in `text`, and the link's target.
    link: Option<(usize, CowStr<'p>)>,
    rows: Vec<Vec<String>>,
}

impl<'p> Layout<'p> {
    /// `range` is the whole element in the page.
    fn add(&mut self, event: Event<'p>, range: Range<usize>) {
        let source = &self.page[range.clone()];
        match event {
            Event::Text(text) => self.text += &text,
            Event::Code(code) => self.text += &format!("`{code}`"),
            Event::SoftBreak | Event::HardBreak => self.text += " ",
            Event::InlineHtml(html) => self.text += if &*html == "<br>" { ", " } else { &html },
            Event::Start(Tag::Emphasis) | Event::End(TagEnd::Emphasis) => self.text += "*",
            Event::Start(Tag::Strong) | Event::End(TagEnd::Strong) => self.text += "**",
            Event::Start(Tag::Heading { level, .. }) => self.text = "#".repeat(level as usize) + " ",
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                self.link = Some((self.text.len(), dest_url));
            }
            Event::End(TagEnd::Link | TagEnd::Image) => self.end_link(),
            Event::Start(Tag::Item) => self.begin_item(source),
            Event::End(TagEnd::Item) => {
                self.fill();
                self.marker_widths.pop();
            }
            Event::Start(Tag::CodeBlock(_)) | Event::End(TagEnd::Paragraph | TagEnd::Heading(_) | TagEnd::List(_)) => {
                self.end_block();
            }
            Event::End(TagEnd::CodeBlock) => self.end_code(range),
            Event::Start(Tag::TableHead | Tag::TableRow) => self.rows.push(Vec::new()),
            Event::End(TagEnd::TableCell) => self.rows.last_mut().expect("a row has begun").push(take(&mut self.text)),
            Event::End(TagEnd::Table) => self.output += &(table(&take(&mut self.rows)) + "\n\n"),
            _ => {}
        }
    }

    fn begin_item(&mut self, source: &'p str) {
        self.fill();
        self.marker = source.trim_start().split_inclusive(' ').next().unwrap_or_default();
        self.marker_widths.push(self.marker.len());
    }

    /// Writes the text so far as a filled paragraph.
    fn fill(&mut self) {
        if self.text.is_empty() {
            return;
        }
        let indent = self.marker_widths.iter().sum();
        let line = format!("{:>indent$}{}", take(&mut self.marker), take(&mut self.text));
        self.output += &(wrapped_line(&line, HELP_WIDTH, &" ".repeat(indent)) + "\n");
    }

    fn end_block(&mut self) {
        self.fill();
        if !self.output.is_empty() && !self.output.ends_with("\n\n") {
            self.output += "\n";
        }
    }

    /// Writes a code block as it is in the page, with its fences and its indentation.
    fn end_code(&mut self, range: Range<usize>) {
        let line_start = self.page[..range.start].trim_end_matches(' ').len();
        self.output.extend([&self.page[line_start..range.end], "\n\n"]);
        self.text.clear();
    }

    /// Appends the target of a link to its label, in brackets, unless that would add nothing.
    fn end_link(&mut self) {
        let Some((label_start, target)) = self.link.take() else { return };
        let label = &self.text[label_start..];
        let target = short_target(&target);
        let is_path_in_label = label.contains('/') && target.contains(label.trim_matches('`'));
        if (1..=MAX_TARGET_WIDTH).contains(&target.len()) && !is_path_in_label {
            self.text.extend([" [", target, "]"]);
        }
    }
}

/// Aligns the columns of a table if they fit. Otherwise each row becomes a paragraph.
fn table(rows: &[Vec<String>]) -> String {
    let aligned = aligned(rows);
    if aligned.iter().all(|line| line.chars().count() <= HELP_WIDTH) {
        return aligned.join("\n");
    }
    rows[1..].iter().map(|row| unfolded(&rows[0], row)).collect::<Vec<_>>().join("\n\n")
}

fn aligned(rows: &[Vec<String>]) -> Vec<String> {
    let width = |column: usize| rows.iter().filter_map(|row| row.get(column)).map(|cell| cell.chars().count()).max();
    let widths: Vec<_> = (0..).map_while(width).collect();
    let line = |row: &Vec<String>| {
        let cells: Vec<_> = row.iter().zip(&widths).map(|(cell, &width)| format!("{cell:width$}")).collect();
        cells.join("  ").trim_end().to_owned()
    };
    let mut lines: Vec<_> = rows.iter().map(line).collect();
    lines.insert(1, line(&widths.iter().map(|&width| "-".repeat(width)).collect()));
    lines
}

/// Gives each cell of a row its own line, after the heading of its column.
fn unfolded(headings: &[String], row: &[String]) -> String {
    let mut lines = Vec::new();
    for (heading, cell) in headings.iter().zip(row).filter(|(_, cell)| !cell.is_empty()) {
        let marker = if lines.is_empty() { "- " } else { "  " };
        let colon = if heading.is_empty() { "" } else { ": " };
        lines.push(wrapped_line(&format!("{marker}{heading}{colon}{cell}"), HELP_WIDTH, "    "));
    }
    lines.join("\n")
}

/// Returns the name of a page, a path in the repository, or a URL. A heading on the same page has no target.
fn short_target(target: &str) -> &str {
    match target.strip_prefix("../../") {
        Some(path) => path,
        None if target.contains("://") => target,
        None => name_in(target),
    }
}

#[cfg(test)]
mod tests {
    use super::laid_out;

    #[test]
    fn links_name_their_pages() {
        let page =
            "See [the\nrules](../writing/scripts.md#output), [below](#limits) and [examples/a](../../examples/a).";
        assert_eq!(laid_out(page), "See the rules [scripts], below and examples/a.");
    }

    #[test]
    fn items_keep_their_markers_and_code() {
        let page = "<!-- hidden -->\n\n1. a\n   **b**\n\n   ```sh\n   [c](d)\n   ```\n\n   e\n\n## f\n\n- g\n  - h\n";
        assert_eq!(laid_out(page), "1. a **b**\n\n   ```sh\n   [c](d)\n   ```\n\n   e\n\n## f\n\n- g\n  - h");
    }

    #[test]
    fn a_narrow_table_is_aligned() {
        let page = "| line | effect |\n|---|---|\n| `a \\| b` | |\n| c | none |\n";
        assert_eq!(laid_out(page), "line     effect\n-------  ------\n`a | b`\nc        none");
    }

    #[test]
    fn a_wide_table_is_unfolded() {
        let words = "word ".repeat(14);
        let page = format!("| line | effect |\n|---|---|\n| a | {words}and more |\n");
        assert_eq!(laid_out(&page), format!("- line: a\n  effect: {}\n    and more", words.trim_end()));
    }
}
