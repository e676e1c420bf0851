//! Makes a page of two runs side by side, which opens at their first difference.
//!
//! The size of the page is bounded, and the page says what it leaves out. Verdicts, answers and outputs are those of the
//! whole runs, whatever the view.
//!
//! Deliberately missing: arrows and states, which the page of one run has.

use std::collections::BTreeMap;

use similar::{Algorithm, DiffOp, capture_diff_slices};
use splitbrain_core::base::{NodeName, beginning, counted};

use crate::columns::{Line, Tone, View, lines};
use crate::comparison::alignment::{Alignment, Likeness, Row};
use crate::html::{document, escaped};
use crate::{Diagram, DrawnOperation, NoteKind};

const STYLE: &str = include_str!("../page/comparison.css");
const SCRIPT: &str = include_str!("../page/comparison.js");

/// The number of equal lines before the first difference that are not folded.
const OPEN_LINES: usize = 8;
/// The most equal lines before those, which are folded.
const FOLDED_LINES: usize = 500;
/// The most lines of each run from the first difference on.
const LINES_AFTER: usize = 1500;
/// The most characters that are shown of a line.
const MAX_CHARS: usize = 240;
/// The short names of the runs.
const SIDES: [&str; 2] = ["A", "B"];

/// Returns a page with two runs side by side. Each run comes with its title.
#[must_use]
pub fn comparison_page(runs: [(&Diagram, &str); 2], view: &View) -> String {
    let diagrams = runs.map(|(diagram, _)| diagram);
    let [left, right] = diagrams.map(|diagram| named_lines(diagram, view));
    let lines = [left.as_slice(), right.as_slice()];
    let mut alignment = Alignment::new(lines, LINES_AFTER);
    let left_out = trim_end(&mut alignment, lines);
    let results = [answers(diagrams), outputs(diagrams)];
    let heads: String = runs.iter().zip(SIDES).map(|((diagram, name), side)| head(diagram, name, side)).collect();
    let body = format!(
        "<header>\n<div class=\"runs\">{heads}</div>\n{}</header>\n<main>\n{}{}<section>\n\
         <h2>Line by line <small>≠ differs, ~ only the time differs</small></h2>\n{}{}{}{left_out}</section>\n</main>\n\
         <script>\n{SCRIPT}</script>\n",
        navigation(&alignment, &results),
        findings(diagrams),
        results.iter().flatten().map(ResultComparison::section).collect::<String>(),
        rows_before(&alignment.before),
        sentence(&alignment, lines),
        rows_behind(&alignment.after),
    );
    document(&format!("{} | {}", runs[0].1, runs[1].1), STYLE, &body)
}

/// Returns the lines of a run. Those of a service's member begin with its name in the service.
fn named_lines(diagram: &Diagram, view: &View) -> Vec<Line> {
    let mut lines = lines(diagram, view);
    for line in &mut lines {
        if let Some(member) = line.node.filter(|node| diagram.services.of(*node).is_some()) {
            line.text = format!("({}) {}", diagram.services.name_of(member), line.text);
        }
    }
    lines
}

/// Removes the last rows if they lack a line only because of [`LINES_AFTER`]. Returns a remark on what is left out.
fn trim_end(alignment: &mut Alignment<'_>, lines: [&[Line]; 2]) -> String {
    let Alignment { before, after } = alignment;
    let is_cut = lines.map(|lines| lines.len() > before.len() + LINES_AFTER);
    let is_sound = |row: &Row<'_>| (0..2).all(|side| row.lines[side].is_some() || !is_cut[side]);
    after.truncate(after.iter().rposition(is_sound).map_or(after.len(), |last| last + 1));
    let rests = [0, 1].map(|side| {
        let shown = after.iter().filter(|row| row.lines[side].is_some()).count();
        &lines[side][before.len() + shown..]
    });
    let Some(next) = rests.iter().filter_map(|rest| rest.first()).map(|line| line.moment.at).min() else {
        return String::new();
    };
    let [one, other] = rests.map(|rest| counted(rest.len() as u64, "more line"));
    format!("<p class=\"remark\">Omitted: {one} of A, {other} of B. Use <code>--from {next}s</code> to see more.</p>\n")
}

/// Returns the name and the verdict of a run.
fn head(diagram: &Diagram, name: &str, side: &str) -> String {
    let (class, verdict) = (diagram.verdict_class(), diagram.verdict());
    let (name, verdict) = (escaped(name), escaped(&beginning(&verdict, MAX_CHARS)));
    format!(
        "<div><h1><b>{side}</b> <span class=\"text\">{name}</span></h1>\
         <p class=\"text {class}\" title=\"{verdict}\">{verdict}</p></div>"
    )
}

/// Returns the first finding, at the moment at which the run went wrong.
fn finding(diagram: &Diagram) -> Option<Line> {
    let finding = diagram.findings.first()?;
    Some(Line { moment: finding.wrong_moment(diagram), node: None, text: finding.headline(diagram), tone: Tone::Loss })
}

/// Returns the first findings with their times, which the head has no room for, and what the records lack.
fn findings(diagrams: [&Diagram; 2]) -> String {
    let mut out = String::new();
    let [one, other] = diagrams.map(finding);
    if one.is_some() || other.is_some() {
        out += &format!("<section>\n<h2>First failure</h2>\n{}</section>\n", row(row_of(&one, &other), ""));
    }
    for (diagram, side) in diagrams.iter().zip(SIDES) {
        if let Some(missing) = &diagram.missing {
            out += &format!("<p class=\"remark\">Run {side} is incomplete: {}.</p>\n", escaped(missing));
        }
    }
    out
}

fn navigation(alignment: &Alignment<'_>, results: &[Option<ResultComparison>]) -> String {
    let steps = "<a href=\"#first\">▶ first difference</a><span id=\"steps\" hidden>\
        <button id=\"previous\" aria-label=\"previous difference\" title=\"previous difference (p)\">↑</button>\
        <output></output>\
        <button id=\"next\" aria-label=\"next difference\" title=\"next difference (n)\">↓</button></span>";
    let steps = if alignment.after.is_empty() { "" } else { steps };
    let links: String = results.iter().flatten().map(ResultComparison::link).collect();
    format!("<nav>{steps}{links}</nav>\n")
}

/// How the answers, or the outputs, of two runs compare. Their times do not count.
struct ResultComparison {
    /// `answers` or `outputs`.
    name: &'static str,
    /// The first pair that differs.
    difference: Option<[Option<Line>; 2]>,
}

impl ResultComparison {
    fn link(&self) -> String {
        let name = self.name;
        match self.difference {
            Some(_) => format!("<a href=\"#{name}\">≠ {name} differ</a>"),
            None => format!("<span class=\"faint\">= same {name}</span>"),
        }
    }

    fn section(&self) -> String {
        let (name, Some([one, other])) = (self.name, &self.difference) else { return String::new() };
        let row = row(row_of(one, other), "");
        format!("<section id=\"{name}\">\n<h2>Where the {name} first differ</h2>\n{row}</section>\n")
    }
}

/// Compares the operations of each client in their order, since clients may interleave in other ways. Returns `None` if
/// there are no operations.
fn answers(diagrams: [&Diagram; 2]) -> Option<ResultComparison> {
    let mut clients: BTreeMap<NodeName, [Vec<Line>; 2]> = BTreeMap::new();
    for (side, diagram) in diagrams.iter().enumerate() {
        for operation in &diagram.operations {
            clients.entry(operation.client).or_default()[side].push(answer_line(operation));
        }
    }
    let earliest = |pair: &[Option<Line>; 2]| pair.iter().flatten().map(|line| line.moment.at).min();
    let difference = clients.values().filter_map(first_difference).min_by_key(earliest);
    (!clients.is_empty()).then_some(ResultComparison { name: "answers", difference })
}

fn answer_line(operation: &DrawnOperation) -> Line {
    let answer = if operation.ended.is_some() { &operation.answer } else { "no answer" };
    let moment = operation.ended.unwrap_or(operation.begun);
    Line { moment, node: Some(operation.client), text: format!("{}: {answer}", operation.text), tone: Tone::Plain }
}

/// Compares the lines that the scripts printed. Returns `None` if there are none.
fn outputs(diagrams: [&Diagram; 2]) -> Option<ResultComparison> {
    let printed = diagrams.map(|diagram| {
        let notes = diagram.notes.iter().filter(|note| note.kind == NoteKind::Output);
        let texts = notes.flat_map(|note| note.text.lines().map(|text| (note.moment, text.to_owned())));
        texts.map(|(moment, text)| Line { moment, node: None, text, tone: Tone::Plain }).collect::<Vec<_>>()
    });
    let has_any = printed.iter().any(|lines| !lines.is_empty());
    has_any.then(|| ResultComparison { name: "outputs", difference: first_difference(&printed) })
}

/// Returns the first lines whose texts differ, or of which one is missing.
fn first_difference([left, right]: &[Vec<Line>; 2]) -> Option<[Option<Line>; 2]> {
    let same = left.iter().zip(right).take_while(|(left, right)| left.text == right.text).count();
    (same < left.len().max(right.len())).then(|| [left, right].map(|lines| lines.get(same).cloned()))
}

fn row_of<'a>(one: &'a Option<Line>, other: &'a Option<Line>) -> Row<'a> {
    match (one, other) {
        (Some(one), Some(other)) => Row::pair(one, other),
        _ => Row { lines: [one.as_ref(), other.as_ref()], likeness: Likeness::Different },
    }
}

/// Says what differs first. The sentence stands right above that row, where the page opens.
fn sentence(alignment: &Alignment<'_>, lines: [&[Line]; 2]) -> String {
    let text = match alignment.after.first() {
        None if alignment.before.is_empty() => "<b>No difference:</b> neither run has a line to show.".to_owned(),
        None => format!("<b>No difference</b> in {}.", counted(alignment.before.len() as u64, "line")),
        Some(first) => {
            let [left, right] = lines;
            let is_alike = |(left, right)| Row::pair(left, right).likeness != Likeness::Different;
            let only_times = left.len() == right.len() && left.iter().zip(right).all(is_alike);
            let lead = if only_times { "Only the times differ.</b> First," } else { "First difference:</b>" };
            format!("<b>{lead} {}.", difference_in_words(first))
        }
    };
    format!("<p class=\"sentence\" id=\"first\">{text}</p>\n")
}

fn difference_in_words(row: &Row<'_>) -> String {
    let [one, other] = texts(row).map(|text| format!("<q class=\"text\">{}</q>", escaped(&text)));
    match row.lines.map(|line| line.map(|line| line.moment.at)) {
        [Some(left), Some(right)] if row.likeness == Likeness::Shifted => {
            format!("{one} is at {left} s in A, and at {right} s in B")
        }
        [Some(left), Some(right)] if left == right => format!("at {left} s, A has {one} and B has {other}"),
        [Some(left), Some(right)] => format!("A has {one} at {left} s, and B has {other} at {right} s"),
        [Some(at), None] => format!("at {at} s, only A has {one}"),
        [None, Some(at)] => format!("at {at} s, only B has {other}"),
        [None, None] => unreachable!("a row has a line"),
    }
}

/// Returns the equal rows before the first difference. All but the last few are folded.
fn rows_before(rows: &[Row<'_>]) -> String {
    let (earlier, open) = rows.split_at(rows.len().saturating_sub(OPEN_LINES));
    let (left_out, folded) = earlier.split_at(earlier.len().saturating_sub(FOLDED_LINES));
    let [folded, open] = [folded, open].map(|rows| rows.iter().map(|one| row(*one, "")).collect::<String>());
    if earlier.is_empty() {
        return open;
    }
    let remark = match left_out.len() as u64 {
        0 => String::new(),
        count => format!("<p class=\"remark\">Omitted: the first {}.</p>\n", counted(count, "line")),
    };
    let count = counted(earlier.len() as u64, "identical line");
    format!("<details><summary>{count} before this point</summary>\n{remark}{folded}</details>\n{open}")
}

/// Returns the rows from the first difference on. Each group of different rows is a stop for “next difference”.
fn rows_behind(rows: &[Row<'_>]) -> String {
    let is_different = |index: usize| rows[index].likeness == Likeness::Different;
    let class = |index| match index {
        0 => " first stop",
        _ if is_different(index) && !is_different(index - 1) => " stop",
        _ => "",
    };
    rows.iter().enumerate().map(|(index, one)| row(*one, class(index))).collect()
}

fn row(row: Row<'_>, classes: &str) -> String {
    let texts = texts(&row);
    let (likeness, sign, texts) = match row.likeness {
        Likeness::Equal => ("equal", "", texts.map(|text| escaped(&text))),
        Likeness::Shifted => ("shifted", "~", texts.map(|text| escaped(&text))),
        Likeness::Different => ("different", "≠", marked(&texts)),
    };
    let [left, right] = [0, 1].map(|side| {
        let Some(line) = row.lines[side] else { return "<p class=\"none\"></p>".to_owned() };
        let tone = match line.tone {
            Tone::Command => " class=\"command\"",
            Tone::Loss => " class=\"loss\"",
            _ => "",
        };
        format!("<p><time>{}</time> <span{tone}>{}</span></p>", line.moment.at, texts[side])
    });
    format!("<div class=\"row {likeness}{classes}\">{left}<i>{sign}</i>{right}</div>\n")
}

/// Returns the node and the text of both lines. Long lines are shortened so that their first difference stays.
fn texts(row: &Row<'_>) -> [String; 2] {
    let text = |line: &Line| line.node.map_or_else(|| line.text.clone(), |node| format!("{node} {}", line.text));
    let texts = row.lines.map(|line| line.map(text).unwrap_or_default());
    let common = texts[0].chars().zip(texts[1].chars()).take_while(|(one, other)| one == other).count();
    let (context, is_far) = (MAX_CHARS / 4, common > MAX_CHARS * 3 / 4 && texts[0] != texts[1]);
    texts.map(|text| match text.char_indices().nth(common.saturating_sub(context)) {
        Some((rest, _)) if is_far => beginning(&text, context) + &beginning(&text[rest..], MAX_CHARS - context),
        Some(_) | None => beginning(&text, MAX_CHARS),
    })
}

/// Returns both texts as HTML, each with the words marked that the other lacks.
fn marked(texts: &[String; 2]) -> [String; 2] {
    let words = texts.each_ref().map(|text| text.split(' ').collect::<Vec<_>>());
    let mut parts = [Vec::new(), Vec::new()];
    for operation in capture_diff_slices(Algorithm::Myers, &words[0], &words[1]) {
        let (_, old, new) = operation.as_tag_tuple();
        for (side, range) in [old, new].into_iter().enumerate().filter(|(_, range)| !range.is_empty()) {
            let text = escaped(&words[side][range].join(" "));
            let is_equal = matches!(operation, DiffOp::Equal { .. });
            parts[side].push(if is_equal { text } else { format!("<mark>{text}</mark>") });
        }
    }
    parts.map(|parts| parts.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::comparison::tests::{Event, run, whole_view};

    fn page(one: &[Event<'_>], other: &[Event<'_>]) -> String {
        comparison_page([(&run(one), "one"), (&run(other), "<other>")], &whole_view())
    }

    /// Returns the sentence about the first difference, without its tags.
    fn said(one: &[Event<'_>], other: &[Event<'_>]) -> String {
        let page = page(one, other);
        let line = page.lines().find(|line| line.contains("id=\"first\"")).unwrap();
        line.split('<').filter_map(|part| Some(part.split_once('>')?.1)).collect()
    }

    #[test]
    fn summary_names_first_difference() {
        let (heal, put, late) = ((0, "command", "heal"), (1000, "command", "put a 1"), (3000, "command", "put a 1"));
        for (other, expected) in [
            (&[heal, put][..], "No difference in 2 lines."),
            (&[heal, late], "Only the times differ. First, put a 1 is at 0.001000 s in A, and at 0.003000 s in B."),
            (&[heal, (1000, "paused", "")], "First difference: at 0.001000 s, A has put a 1 and B has s1 paused."),
            (&[heal], "First difference: at 0.001000 s, only A has put a 1."),
            (&[heal, put, late], "First difference: at 0.003000 s, only B has put a 1."),
            (
                &[heal, late, (4000, "paused", "")],
                "First difference: put a 1 is at 0.001000 s in A, and at 0.003000 s in B.",
            ),
        ] {
            assert_eq!(said(&[heal, put], other), expected);
        }
    }

    #[test]
    fn header_shows_verdicts_and_html_is_escaped() {
        let page = page(&[(0, "printed", "<img a>")], &[(0, "printed", "<img b>"), (1, "finding", "<img c>\nmore")]);
        let (head, _) = page.split_once("</header>").unwrap();
        assert!(head.contains(">✓ no check failed<") && head.contains(">✗ &lt;img c&gt;<"), "{head}");
        assert!(!page.contains("<img") && !page.contains("<other>"));
    }

    #[test]
    fn an_incomplete_record_has_not_passed() {
        let cut = Diagram { is_whole: false, ..run(&[]) };
        assert!(head(&cut, "cut", "A").contains(">? no check failed in the part"));
    }

    #[test]
    fn different_words_are_marked_also_far_into_a_line() {
        assert_eq!(marked(&["put a 1".into(), "put b 1".into()]), ["put <mark>a</mark> 1", "put <mark>b</mark> 1"]);
        let [one, other] = ["red", "blue"].map(|word| format!("{0}{word} {0}", "ä ".repeat(5000)));
        let page = page(&[(0, "command", &one)], &[(0, "command", &other)]);
        assert!(page.contains("<mark>red") && page.contains("<mark>blue") && page.len() < 20_000);
    }

    #[test]
    fn answers_and_outputs_are_compared_without_their_times() {
        let events = |at, answer| [(0, "exec", "ls"), (at, "exited", answer), (at, "printed", "done")];
        let shifted = page(&events(1, "x"), &events(2, "x"));
        assert!(shifted.contains("= same answers") && shifted.contains("= same outputs"));
        let other = page(&events(1, "x"), &events(1, "y"));
        assert!(other.contains("≠ answers differ") && other.contains("= same outputs"));
        assert!(page(&events(1, "x"), &events(1, "x")[..2]).contains("≠ outputs differ"));
    }

    #[test]
    fn long_runs_give_a_small_page_that_says_what_is_left_out() {
        let texts: Vec<_> = (0..10_000).map(|number| format!("put c1 a {number}")).collect();
        let one: Vec<_> = (0..).zip(&texts).map(|(at, text)| (at, "command", text.as_str())).collect();
        let mut other = one.clone();
        other.remove(4_000);
        let page = page(&one, &other);
        assert!(page.len() < 600_000, "{}", page.len());
        assert!(page.contains("Omitted: the first 3492 lines."));
        assert!(page.contains("Omitted: 4500 more lines of A, 4500 more lines of B. Use <code>--from 0.005500s"));
        assert_eq!(page.matches("class=\"row different").count(), 1, "the end of what is shown is no difference");
    }
}
