//! Fits errors, warnings and findings to the terminal on which they are shown.
//!
//! Only a stream that is itself a terminal is changed. Programs read files and pipes line by line, so these get each
//! message in one line, however long it is.

use std::os::fd::AsFd;

use splitbrain_core::base::wrap::{wrapped, wrapped_line};

use crate::width::terminal_width;

/// Breaks the lines of a message between words, if `stream` is a terminal.
#[must_use]
pub fn fitted(text: &str, stream: &impl AsFd) -> String {
    let Some(width) = terminal_width(stream) else { return text.to_owned() };
    text.split('\n').map(|line| fitted_line(line, width)).collect::<Vec<_>>().join("\n")
}

fn fitted_line(line: &str, width: usize) -> String {
    if let Some((number, rest)) = line.split_once(" |")
        && number.trim().chars().all(|c| c.is_ascii_digit())
    {
        // A line of a script has to stay above the marks that point into it.
        if !number.trim().is_empty() {
            return line.to_owned();
        }
        let caret_column = rest.len() - rest.trim_start_matches(' ').len();
        let indent = " ".repeat(caret_column.min(width / 2));
        return wrapped_line(line, width, &format!("{number} |{indent}"));
    }
    match line.split_once("= help: ") {
        Some((margin, help)) if margin.trim().is_empty() => {
            wrapped_line(line, width, &" ".repeat(line.len() - help.len()))
        }
        _ => wrapped(line, width),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrapped_diagnostic_keeps_its_margin() {
        for (line, fitted) in [
            ("3 | put c1 a-long-key a-long-value", "3 | put c1 a-long-key a-long-value"),
            ("  |     ^^ no client has this name", "  |     ^^ no client has this\n  |     name"),
            ("  = help: did you mean `get` or `put`?", "  = help: did you mean `get`\n          or `put`?"),
        ] {
            assert_eq!(fitted_line(line, 30), fitted);
        }
    }
}
