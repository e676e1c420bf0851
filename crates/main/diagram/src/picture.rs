//! A diagram as a picture in SVG, for papers, web pages and chats: a vertical line for each node, with time downwards.
//!
//! The picture explains itself: it has a background, a title, the verdict, the commands of the script, and the faults. Each
//! event has a row of its own at its node, below its cause and below all events of earlier times. So the picture shows
//! the order of events, but no durations.

mod layout;

use std::collections::BTreeSet;

use layout::{Layout, ROW, TEXT_LINE};
use splitbrain_core::base::{NodeName, decimal};

use crate::columns::View;
use crate::html::escaped;
use crate::labels::body_in_words;
use crate::words::{clipped, in_rows};
use crate::{Diagram, DrawnFault, DrawnMessage, Fate, TimePoint};

/// The greatest height of a picture, in pixels. Nobody finds anything in a higher one, and viewers fail to draw it.
pub const MAX_PICTURE_HEIGHT: usize = 10_000;

/// The text among the first bytes of every picture. Only a file that has it is replaced by another picture.
pub const PICTURE_MARK: &str = "<!-- drawn by splitbrain -->";

/// The left margin, which has the times. This and the next three lengths are in pixels.
const MARGIN: usize = 70;
/// The width of a node's column.
const COLUMN: usize = 190;
/// The least width of a picture, which its verdict needs.
const LEAST_WIDTH: usize = 560;
/// The width of a character, on average.
const CHAR_WIDTH: usize = 7;
/// The most characters of a string at a node or an arrow.
const MAX_CHARS: usize = 26;
/// The most characters of the text of a message that fit between the lines of two nodes.
const GAP_CHARACTERS: usize = COLUMN / (CHAR_WIDTH - 1) - 1;
/// The most rows of the verdict.
const VERDICT_ROWS: usize = 4;

const STYLE: &str = include_str!("page/picture.css");

/// Draws a diagram.
///
/// # Errors
/// If the picture would be higher than [`MAX_PICTURE_HEIGHT`]. The error is that height.
pub fn picture(diagram: &Diagram, title: &str, view: &View) -> Result<String, usize> {
    let layout = Layout::of(diagram, view);
    // A label of the last node needs a whole column on its right.
    let width = (MARGIN + COLUMN * layout.nodes.len() + COLUMN / 2).max(LEAST_WIDTH);
    let verdict = in_rows(&diagram.verdict(), width / (CHAR_WIDTH + 1), VERDICT_ROWS);
    let top = (verdict.len() + 3) * (TEXT_LINE + 3);
    let height = top + layout.height + ROW;
    if height > MAX_PICTURE_HEIGHT {
        return Err(height);
    }
    let mut canvas =
        Canvas { layout: &layout, width, top, shapes: String::new(), texts: String::new(), taken: Vec::new() };
    canvas.text("strong", 10, TEXT_LINE + 3, &clipped(title, width / (CHAR_WIDTH + 1)));
    for (row, text) in verdict.iter().enumerate() {
        canvas.text(&format!("verdict {}", diagram.verdict_class()), 10, (row + 2) * (TEXT_LINE + 3), text);
    }
    for fault in &diagram.faults {
        canvas.fault(fault);
    }
    canvas.nodes(diagram, height);
    canvas.events();
    canvas.messages();
    let Canvas { shapes, texts, .. } = canvas;
    // Texts come last, so that they are above all lines.
    Ok(format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width} {height}\" width=\"{width}\" height=\"{height}\">\n\
         {PICTURE_MARK}\n<title>{}</title>\n<style>\n{STYLE}</style>\n\
         <defs><marker id=\"h\" markerWidth=\"8\" markerHeight=\"8\" refX=\"7\" refY=\"4\" orient=\"auto\">\
         <path class=\"arrow\" d=\"M0 1L7 4L0 7\"/></marker>\
         <pattern id=\"f\" width=\"8\" height=\"8\" patternUnits=\"userSpaceOnUse\"><path class=\"fault\" d=\"M0 8L8 0\"/></pattern></defs>\n\
         <rect class=\"background\" width=\"{width}\" height=\"{height}\"/>\n{shapes}{texts}</svg>\n",
        escaped(&format!("{title}: {}", diagram.verdict()))
    ))
}

/// Returns whether the beginning of a run proves that its picture is too high, whatever follows.
#[must_use]
pub fn is_far_too_high(mut beginning: Diagram, view: &View) -> bool {
    if view.past.is_some() {
        return false;
    }
    // A message that is under way may arrive outside of the view.
    beginning.messages.retain(|message| message.fate != Fate::Open);
    // Later events let a few labels share their rows. The factor is a wide margin for that.
    Layout::of(&beginning, view).height > 2 * MAX_PICTURE_HEIGHT
}

/// Returns the middle nearest to `x` for a string that crosses no line of a node. `half` is half of its width.
fn between_lines(x: usize, half: usize) -> usize {
    let left = x - x.saturating_sub(MARGIN + COLUMN / 2) % COLUMN;
    let distance = (half + CHAR_WIDTH).min(COLUMN / 2);
    x.clamp(left + distance, left + COLUMN - distance)
}

/// The elements of a picture so far.
struct Canvas<'l> {
    layout: &'l Layout<'l>,
    width: usize,
    /// The height of the head: title, verdict and names of nodes.
    top: usize,
    shapes: String,
    texts: String,
    /// The left end, the right end and the baseline of each text at a node or an arrow.
    taken: Vec<(usize, usize, usize)>,
}

impl Canvas<'_> {
    fn x(&self, node: NodeName) -> usize {
        MARGIN + COLUMN / 2 + COLUMN * self.layout.nodes.iter().position(|shown| *shown == node).unwrap_or(0)
    }

    fn y(&self, moment: TimePoint, node: NodeName) -> usize {
        self.top + self.layout.dots[&(moment, Some(node))].top + TEXT_LINE
    }

    fn text(&mut self, class: &str, x: usize, y: usize, text: &str) {
        self.texts += &format!("<text class=\"{class}\" x=\"{x}\" y=\"{y}\">{}</text>\n", escaped(text));
    }

    fn nodes(&mut self, diagram: &Diagram, height: usize) {
        for &node in &self.layout.nodes {
            let (x, y) = (self.x(node), self.top - 6);
            self.text("node", x, y - 4, &diagram.services.label_of(node));
            self.shapes += &format!("<line x1=\"{x}\" y1=\"{y}\" x2=\"{x}\" y2=\"{height}\"/>\n");
        }
    }

    /// Hatches the lines of the nodes that a fault touches, and the space between neighbours whose link has it.
    fn fault(&mut self, fault: &DrawnFault) {
        let Some((from, to)) = self.layout.rows_of(fault) else { return };
        let nodes = &self.layout.nodes;
        let lines = nodes.iter().filter(|node| fault.touches(**node)).map(|node| (self.x(*node) - 8, 16));
        let links = nodes
            .windows(2)
            .filter(|pair| fault.links.contains(pair[0], pair[1]) || fault.links.contains(pair[1], pair[0]));
        let grounds: Vec<_> = lines.chain(links.map(|pair| (self.x(pair[0]) + 8, COLUMN - 16))).collect();
        let (y, height, text) = (self.top + from, to - from, escaped(&fault.text));
        for (x, width) in grounds {
            let place = format!("x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\"");
            self.shapes += &format!("<rect {place} fill=\"url(#f)\"><title>{text}</title></rect>\n");
        }
    }

    fn messages(&mut self) {
        let mut labelled = BTreeSet::new();
        // Texts of messages that did not arrive get their places first.
        let (arrived, others): (Vec<&DrawnMessage>, Vec<_>) =
            self.layout.messages.iter().partition(|one| one.fate == Fate::Arrived);
        for message in others.into_iter().chain(arrived) {
            let (class, places, remark) = match (&message.fate, message.ended) {
                (Fate::Arrived, Some(ended)) => ("message", self.arrow(message, ended), message.marks.first().copied()),
                (Fate::Lost(reason), _) => ("message wrong", self.broken_arrow(message), Some(reason.as_str())),
                _ => ("message wrong", self.broken_arrow(message), Some("in flight")),
            };
            let remark = remark.map(|remark| format!(" ({remark})")).unwrap_or_default();
            let room = MAX_CHARS.min(GAP_CHARACTERS.saturating_sub(remark.len()));
            let text = clipped(&body_in_words(&message.kind, &message.body), room) + &remark;
            // A message to several nodes has its text only at one of its lines.
            let name = (message.sent, message.from, text.clone());
            if !labelled.contains(&name) && self.label(class, &places, &text) {
                labelled.insert(name);
            }
        }
    }

    /// Writes a centred text at the first of these places where it covers no other. Returns whether there is one.
    fn label(&mut self, class: &str, places: &[(usize, usize)], text: &str) -> bool {
        let half = text.chars().count() * (CHAR_WIDTH - 1) / 2;
        let is_free = |(x, y): &(usize, usize)| {
            let is_apart = |(left, right, line): &(usize, usize, usize)| {
                x + half < *left || *x > right + half || line.abs_diff(*y) >= TEXT_LINE - 4
            };
            self.taken.iter().all(is_apart)
        };
        let mut places = places.iter().map(|(x, y)| (between_lines(*x, half), *y));
        let Some((x, y)) = places.find(is_free) else { return false };
        self.taken.push((x.saturating_sub(half), x + half, y));
        self.text(class, x, y, text);
        true
    }

    /// Draws a message that arrived. Returns places for its text: between the lines of nodes, from the sender on.
    fn arrow(&mut self, message: &DrawnMessage, ended: TimePoint) -> Vec<(usize, usize)> {
        let (x1, y1) = (self.x(message.from), self.y(message.sent, message.from));
        let (x2, y2) = (self.x(message.to), self.y(ended, message.to));
        self.shapes += &format!(
            "<line class=\"arrow\" x1=\"{x1}\" y1=\"{y1}\" x2=\"{x2}\" y2=\"{y2}\" marker-end=\"url(#h)\"/>\n"
        );
        let length = x1.abs_diff(x2).max(1);
        let places = (COLUMN / 2..length.max(COLUMN)).step_by(COLUMN).flat_map(|part| {
            let (x, y) =
                (if x2 < x1 { x1 - part } else { x1 + part }, y1 + y2.saturating_sub(y1) * part.min(length) / length);
            [(x, y - 4), (x, y + TEXT_LINE - 3)]
        });
        places.collect()
    }

    /// Draws a message that did not arrive, which ends between the two nodes. Returns places for its text.
    fn broken_arrow(&mut self, message: &DrawnMessage) -> Vec<(usize, usize)> {
        let (x1, y1) = (self.x(message.from), self.y(message.sent, message.from));
        let (x2, y2) = ((x1 * 2 + self.x(message.to) * 3) / 5, y1 + ROW / 2);
        self.shapes += &format!("<line class=\"lost\" x1=\"{x1}\" y1=\"{y1}\" x2=\"{x2}\" y2=\"{y2}\"/>\n");
        if matches!(message.fate, Fate::Lost(_)) {
            self.shapes += &format!("<path d=\"M{} {}l8 8m0-8l-8 8\"/>\n", x2 - 4, y2 - 4);
        }
        self.taken.push((x2 - 4, x2 + 4, y2 + 4));
        vec![(x2, y2 + TEXT_LINE + 1), (x2, y2 + 2 * TEXT_LINE), (x2, y2 - TEXT_LINE / 2)]
    }

    /// Draws the events of nodes and the lines of the script, with their times.
    fn events(&mut self) {
        let mut last = None;
        for (&(moment, node), dot) in &self.layout.dots {
            let y = self.top + dot.top + TEXT_LINE;
            if last.replace(moment.at) != Some(moment.at) {
                self.text("time", 4, y + 4, &format!("{}s", decimal(moment.at.0, 6)));
            }
            let (x, chars) = match node {
                Some(node) => (self.x(node), MAX_CHARS),
                None => (MARGIN - 8, (self.width - MARGIN) / CHAR_WIDTH),
            };
            if node.is_some() {
                self.shapes += &format!("<circle cx=\"{x}\" cy=\"{y}\" r=\"3\"/>\n");
            }
            for (row, (text, class)) in dot.labels.iter().enumerate() {
                let (text, y) = (clipped(text, chars), y + 4 + row * TEXT_LINE);
                self.taken.push((x, x + 8 + text.chars().count() * CHAR_WIDTH, y));
                self.text(class, x + 8, y, &text);
            }
        }
    }
}
