//! Shows the line that was meant if a user has guessed the syntax of another tool: `assert`, `wait until`, `&`.
//!
//! A corrected line is shown only if it parses. Deliberately missing: accepting a guess, which would make it a synonym.

mod expectations;
mod vocabulary;

use crate::command::Phase;
use crate::diagnostic::Diagnostic;
use crate::may::MAY;
use crate::parser::LineParser;
use crate::quoting::begins_comment;
use crate::source_line::SourceLine;
use crate::usage::{flow_scalar, name_in_yaml};
use crate::words::command_name;

/// The longest line that is corrected, in bytes. The help repeats it.
const MAX_LINE_BYTES: usize = 200;
/// The most corrections that are combined in one line.
const MAX_CORRECTIONS: usize = 3;
/// The most corrected lines that are parsed for each number of corrections.
const MAX_CANDIDATES: usize = 16;

impl<A> LineParser<A> {
    /// If a line with errors is a known guess, replaces them by the first one, with the line that was meant. `before` is
    /// the number of errors in earlier lines.
    pub(super) fn explain_guess(&mut self, line: SourceLine<'_>, before: usize) {
        let Some(first) = self.diagnostics.first_since(before) else { return };
        if line.text.len() > MAX_LINE_BYTES {
            return;
        }
        let words = words_of(line.text);
        // The error at the `let` explains the uses of its name too.
        let is_refused =
            |word: &&str| self.known.refused_variables.iter().any(|name| name == word.trim_start_matches('$'));
        if before > 0 && words.first() == Some(&"expect") && words.iter().any(is_refused) {
            return self.diagnostics.keep_first(before);
        }
        if let ["let", name, "=", "term" | "ballot" | "get", _, ..] = words[..] {
            self.known.refused_variables.push(name.to_owned());
        }
        let show = |text: &str| shown(text, line.is_mapped());
        let (advice, meant) = if let Some(lines) = self.corrected(line, &words) {
            let all: Vec<_> = lines.lines().map(show).collect();
            (format!("write {}", all.join(", then ")), lines)
        } else if let Some((purpose, example)) = example_for(&words) {
            (format!("{purpose} {}", show(example)), example.to_owned())
        } else {
            return;
        };
        let mut error = Diagnostic { help: Some(advice), ..first.clone() };
        if let Some(command) = meant.split(' ').next().and_then(|name| self.table.find(name)) {
            error = error.more_help(&line.hint(command, None));
        }
        self.diagnostics.replace_since(before, || error);
    }

    /// Returns the valid lines to which the fewest corrections lead.
    fn corrected(&self, line: SourceLine<'_>, words: &[&str]) -> Option<String> {
        // `cut s1 s2 for 3s` becomes three lines: the fault, a wait, and the end of the fault.
        if let [name, arguments @ .., "for", time] = words
            && let Some(end) = end_of_fault(name, &arguments.join(" "))
        {
            let fault = &words[..words.len() - 2];
            let text = fault.join(" ");
            let fault = if self.is_valid(line, &text) { text } else { self.corrected(line, fault)? };
            let lines = format!("{fault}\nwait {time}\n{end}");
            return lines.lines().all(|text| self.is_valid(line, text)).then_some(lines);
        }
        // The search is breadth-first, so the first valid line has the fewest corrections.
        let mut candidates = vec![words.join(" ")];
        for _ in 0..MAX_CORRECTIONS {
            candidates =
                candidates.iter().flat_map(|text| self.corrections(&words_of(text))).take(MAX_CANDIDATES).collect();
            if let Some(valid) = candidates.iter().find(|text| self.is_valid(line, text)) {
                return Some(valid.clone());
            }
        }
        None
    }

    /// Returns whether a text could replace the line, which has defined its names already.
    fn is_valid(&self, line: SourceLine<'_>, text: &str) -> bool {
        let Some(name) = command_name(text, 0) else { return false };
        let mut parser = Self::new(self.table);
        if self.table.find(name.text).is_none_or(|command| command.phase != Phase::ClusterSetup) {
            parser.known = self.known.clone();
        }
        parser.read_from(line.with_text(text), name, None).is_some()
    }

    /// Returns the lines that differ from these words by one correction.
    fn corrections(&self, words: &[&str]) -> Vec<String> {
        let mut lines = rephrased(words);
        lines.extend(expectations::rephrased(words));
        lines.extend(vocabulary::rephrased(words));
        if let [MAY, command @ ..] = words {
            lines.extend(self.corrections(command).into_iter().map(|line| format!("{MAY} {line}")));
        }
        if let ["joinServer", name] = words
            && self.known.servers.contains_key(*name)
        {
            lines.push(format!("restart {name}"));
        }
        let Some(command) = words.first().and_then(|name| self.table.find(name)) else { return lines };
        let is_key = |word| command.parameters.iter().any(|parameter| parameter.key() == Some(word));
        for index in 1..words.len() {
            let before = words[..index].join(" ");
            let word = words[index];
            let after = words[index + 1..].join(" ");
            let line = match word.split_once('=') {
                Some(("", "")) if command.name == "expect" => format!("{before} == {after}"),
                Some((key, value)) if key.starts_with("election") => format!("{before} timeout={value} {after}"),
                None if is_key(word) => format!("{before} {word}={after}"),
                None if word == "length" => format!("{before} length == {after}"),
                None if word == "blockchain" || word == "blockchains" => {
                    format!("{before} {} {after}", word.trim_start_matches("block"))
                }
                _ => continue,
            };
            lines.push(line.trim_end().to_owned());
        }
        lines
    }
}

/// Returns the words of a line before its comment.
fn words_of(text: &str) -> Vec<&str> {
    text.split_whitespace().take_while(|word| !begins_comment(word)).collect()
}

/// Returns the lines that may say in our words what these words say in those of another tool.
fn rephrased(words: &[&str]) -> Vec<String> {
    let line = |before: &str, rest: &[&str]| format!("{before} {}", rest.join(" "));
    match words {
        [command @ .., "&"] => ["a", "b", "c"].map(|name| line(&format!("async {name} ="), command)).into(),
        ["assert" | "check", rest @ ..] => vec![line("expect", rest), line("verify", rest)],
        ["wait", "until" | "for", rest @ ..] => {
            vec![line("wait", rest), line("expect", rest) + " within 10s", line("expect", rest)]
        }
        ["expect", command @ .., "fails"] => vec![line("!", command)],
        ["expect", command @ .., "succeeds" | "ok"] => vec![line("must", command)],
        ["expect", "converged", "within", time] => vec![format!("expect stores equal within {time}")],
        ["expect", "leader", "within", time] => vec![format!("expect leader count == 1 within {time}")],
        ["expect", property] if !["chains", "messages"].contains(property) => vec![format!("verify {property}")],
        [name @ ("wait" | "sleep"), number] if number.parse::<f64>().is_ok() => {
            // Large numbers are usually meant as milliseconds.
            let is_large = number.parse::<f64>().is_ok_and(|number| number >= 50.0);
            vec![format!("{name} {number}{}", if is_large { "ms" } else { "s" })]
        }
        ["drop", .., share] if share.ends_with('%') => vec![line("loss", &words[1..])],
        [name @ ("delay" | "loss" | "duplicate" | "rate"), "all" | "*", rest @ ..] => {
            vec![line(&format!("{name} * *"), rest)]
        }
        ["partition", groups @ ..] if groups.iter().any(|word| word.contains(['{', '['])) => {
            let text = groups.join(" ").replace(['{', '[', ','], " ");
            let groups = text.split(['}', ']', '|']).map(|group| words_of(group).join(" "));
            vec![format!("partition {}", groups.filter(|group| !group.is_empty()).collect::<Vec<_>>().join(" | "))]
        }
        ["put", client, key, value, ..] if value.starts_with(['{', '[']) => {
            vec![line(&format!("{client}: put {key}"), &words[3..])]
        }
        ["let", name, servers] => vec![format!("let {} = {servers}", name.trim_end_matches(':'))],
        [_, "=", _] => vec![line("let", words)],
        _ => Vec::new(),
    }
}

/// Returns the line that ends a fault.
fn end_of_fault(command: &str, arguments: &str) -> Option<String> {
    Some(match command {
        "partition" | "isolate" | "cut" => "heal".to_owned(),
        "delay" | "loss" | "drop" | "duplicate" | "rate" => "network reset".to_owned(),
        "hold" => format!("release {arguments}"),
        // A role would select other servers by then, and `all` selects those to which the command applies.
        "crash" | "kill" | "stop" => "restart all".to_owned(),
        "pause" => "resume all".to_owned(),
        _ => return None,
    })
}

/// Returns the beginning of a sentence and an example, for a guess that cannot be corrected word by word.
fn example_for(words: &[&str]) -> Option<(&'static str, &'static str)> {
    Some(match words {
        ["assert", ..] => ("to assert a condition, write a line such as", "expect get c1 color == blue"),
        ["expect", "not", "verify", ..] => ("to expect a violation, write a line such as", "! verify linearizable"),
        ["expect", "message" | "msgs" | "sent" | "count", ..] | ["expect", "messages", "next", ..] => {
            ("to count messages, write a line such as", "expect messages append s1 -> s2 >= 1")
        }
        ["check", ..] => ("to check the run so far, write a line such as", "verify linearizable"),
        ["parallel" | "concurrently" | "concurrent" | "together", ..] => {
            ("to start commands together, put them in a block that begins with", "par")
        }
        ["wait", "until", ..] => {
            ("to wait for a condition, write a line such as", "expect leader count == 1 within 10s")
        }
        ["wait"] => ("`await NAME` waits for an `async` operation; to let time pass, write", "wait 1s"),
        ["delete" | "del", ..] => ("keys cannot be deleted; overwrite the value, as in", "put c1 color none"),
        _ => return vocabulary::example_for(words),
    })
}

/// Returns a line in backquotes, as a step if the script is in YAML.
fn shown(line: &str, is_yaml: bool) -> String {
    match line.split_once(' ') {
        _ if !is_yaml => format!("`{line}`"),
        Some((name, rest)) => format!("`- {}: {}`", name_in_yaml(name.trim_end_matches(':')), flow_scalar(rest)),
        None if line == Phase::BLOCK => format!("`- {line}:`"),
        None => format!("`- {line}`"),
    }
}
