//! Adds colors and the verdict to a diagram that is printed as text.

use std::io::{self, IsTerminal as _};

use anstyle::{AnsiColor, Style};
use splitbrain_core::base::ShellCommand;
use splitbrain_core::base::wrap::wrapped;
use splitbrain_diagram::{Diagram, DrawnOperation, Judgement, Tone, View, visible};

/// A function that colours text.
pub(super) type Paint = &'static dyn Fn(Tone, &str) -> String;

/// Adds the verdict of a failed run to its text, where the reader looks first: at the end on a terminal, and at the
/// beginning in a pager or a file.
pub(super) fn with_verdict(body: String, is_log: bool, diagram: &Diagram, view: &View, paint: Paint) -> String {
    let is_terminal = io::stdout().is_terminal();
    let wrap = |text: &str| wrapped(text, view.width);
    if let Some(past) = &view.past {
        let DrawnOperation { client, text, answer, judgement, .. } = &diagram.operations[past.operation];
        let mark = if *judgement == Judgement::Wrong { judgement.mark() } else { "" };
        return format!("{}\n{body}", wrap(&visible(&format!("{mark}{client} {text}: {answer}"))));
    }
    let Some(finding) = diagram.findings.first() else {
        let verdict = diagram.undecided.as_ref().map(|_| wrap(&diagram.verdict()) + "\n").unwrap_or_default();
        return if is_terminal { body + &verdict } else { verdict + &body };
    };
    let operation = finding.operation(diagram).map(|index| &diagram.operations[index]);
    let why = operation.map(|one| ShellCommand::new("").option("--why", format!("{} {}", one.client, one.text)));
    let why = why.map(|why| format!("what led to it: {why}\n")).unwrap_or_default();
    let verdict = diagram.verdict();
    let at = finding.wrong_moment(diagram).at;
    // Such a verdict would only repeat a line of the log, as that of an assertion does.
    if is_log && why.is_empty() && body.contains(&verdict) {
        return body;
    }
    let has_time = [format!(" at {at} s"), format!(" at {}", at.in_words())].iter().any(|it| verdict.contains(it));
    let verdict = wrap(&if has_time { verdict } else { format!("{verdict} (at {at})") });
    let verdict = format!("{}\n{why}", paint(Tone::Loss, &verdict));
    if is_terminal { body + &verdict } else { verdict + &body }
}

/// Colours a string. All colours are readable on a light and on a dark background.
pub(super) fn painted(tone: Tone, text: &str) -> String {
    const TYPES: [AnsiColor; 4] = [AnsiColor::Cyan, AnsiColor::Magenta, AnsiColor::BrightBlue, AnsiColor::Green];
    let style = match tone {
        Tone::Faint => Style::new().dimmed(),
        Tone::Command => Style::new().bold(),
        Tone::Message(index) => TYPES[index % TYPES.len()].on_default(),
        Tone::Change => AnsiColor::Green.on_default().bold(),
        Tone::Loss => AnsiColor::Red.on_default(),
        Tone::Plain => Style::new(),
    };
    format!("{style}{text}{style:#}")
}
