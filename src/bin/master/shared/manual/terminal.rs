//! Lays out a page of the manual for a terminal: fills its paragraphs, shortens its links, and unfolds its wide tables.
//!
//! Code blocks stay as they are, so that they can be copied. Deliberately missing: Markdown that the manual does not use.

use splitbrain_commands::HELP_WIDTH;
use splitbrain_core::base::wrap::wrapped_line;

use super::name_in;

const FENCE: &str = "```";

/// A longer target of a link would not fit into an indented line, and is left out.
const MAX_TARGET_WIDTH: usize = HELP_WIDTH - 8;

/// Returns a page without its comments. Outside code blocks, no line is wider than the help.
pub fn laid_out(page: &str) -> String {
    let mut blocks = Vec::new();
    let mut lines = page.lines().filter(|line| !line.starts_with("<!--")).peekable();
    while let Some(first) = lines.next() {
        let mut block = vec![first];
        if is_fence(first) {
            block.extend(std::iter::from_fn(|| lines.next_if(|line| !is_fence(line))));
            block.extend(lines.next());
            blocks.push(block.join("\n"));
        } else if !first.is_empty() {
            block.extend(std::iter::from_fn(|| lines.next_if(|line| !line.is_empty() && !is_fence(line))));
            blocks.push(if first.starts_with('|') { table(&block) } else { prose(&block) });
        }
    }
    blocks.join("\n\n")
}

fn is_fence(line: &str) -> bool {
    line.trim_start().starts_with(FENCE)
}

/// Fills a paragraph, or each item of a list.
fn prose(lines: &[&str]) -> String {
    let items = lines.chunk_by(|_, next| marker_width(next).is_none());
    let filled = items.map(|item| {
        let text = item.iter().map(|line| line.trim()).collect::<Vec<_>>().join(" ");
        let margin = " ".repeat(marker_width(item[0]).unwrap_or(0));
        wrapped_line(&with_short_links(&text), HELP_WIDTH, &margin)
    });
    filled.collect::<Vec<_>>().join("\n")
}

/// Returns the width of the `- ` or `1. ` with which a line begins an item of a list.
fn marker_width(line: &str) -> Option<usize> {
    let (marker, _) = line.split_once(' ')?;
    let is_number = marker.strip_suffix('.').is_some_and(|digits| digits.parse::<u8>().is_ok());
    (marker == "-" || is_number).then_some(marker.len() + 1)
}

/// Aligns the columns of a table if they fit. Otherwise each row becomes a paragraph.
fn table(lines: &[&str]) -> String {
    let rows: Vec<_> = lines.iter().filter(|line| !line.starts_with("|--")).map(|line| cells(line)).collect();
    let aligned = aligned(&rows);
    if aligned.iter().all(|line| line.chars().count() <= HELP_WIDTH) {
        return aligned.join("\n");
    }
    rows[1..].iter().map(|row| unfolded(&rows[0], row)).collect::<Vec<_>>().join("\n\n")
}

fn cells(row: &str) -> Vec<String> {
    // An escaped bar follows a backslash, so only the bars between cells follow a space.
    let inner = row.strip_prefix('|').unwrap_or(row);
    let cells = inner.split_terminator(" |");
    cells.map(|cell| with_short_links(&cell.trim().replace("\\|", "|").replace("<br>", ", "))).collect()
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

/// Replaces each link with its text, and with its target in brackets unless that would add nothing.
fn with_short_links(text: &str) -> String {
    let mut shortened = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("](")
        && let Some((before, label)) = before.rsplit_once('[')
        && let Some((target, after)) = after.split_once(')')
    {
        shortened.extend([before, label]);
        let target = short_target(target);
        let is_path_in_label = label.contains('/') && target.contains(label.trim_matches('`'));
        if (1..=MAX_TARGET_WIDTH).contains(&target.len()) && !is_path_in_label {
            shortened.extend([" [", target, "]"]);
        }
        rest = after;
    }
    shortened + rest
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
