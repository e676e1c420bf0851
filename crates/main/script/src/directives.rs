//! Describes the directives `param`, `repeat` and `include` for help, and explains wrong guesses at them.
//!
//! Directives are not in the command table, because they are expanded before a run and never become statements.

use std::sync::LazyLock;

use crate::arguments::{Name, parameter};
use crate::command::CommandInfo;
use crate::parameter::Parameter;

pub(super) const PARAM: &str = "param";
pub(super) const REPEAT: &str = "repeat";
pub(super) const INCLUDE: &str = "include";
pub(super) const NAMES: [&str; 3] = [PARAM, REPEAT, INCLUDE];
/// The keys of `repeat` in YAML: the count, the name of the counter, and the body.
pub(super) const REPEAT_KEYS: [&str; 3] = ["times", "as", "steps"];

/// The most lines that an expansion reads, counting each repetition.
pub(super) const MAX_EXPANDED_LINES: usize = 100_000;
/// The deepest nesting of `repeat` and `include`.
pub(super) const MAX_EXPANSION_DEPTH: usize = 8;
/// The most combinations of the values that parameters list.
pub(super) const MAX_COMBINATIONS: usize = 256;

const LONGEST_TYPO_BYTES: usize = INCLUDE.len() + 1;

/// The descriptions of the directives.
pub static DIRECTIVES: LazyLock<[CommandInfo; 3]> = LazyLock::new(|| {
    let with_usage = |usage| vec![Parameter { usage, ..parameter::<Name>("arguments") }];
    [
        CommandInfo {
            name: PARAM,
            parameters: with_usage(|_| "NAME = VALUE [| VALUE...]".to_owned()),
            summary: "Declare a parameter, used as `$NAME` or `${NAME}`. `--set NAME=VALUE` overrides it.",
            details: "Several values form a test matrix: `master test` runs every combination (at most 256), each \
                with its own golden files. `grade` refuses them; other subcommands use the first. Quote values with \
                spaces.\n\n\
                Values are inserted as text, also inside quotes. With `param`, `repeat` or `include`, an unknown \
                `$name` is an error unless it is in capitals, like `$HOME`. Write `$$name` for a literal `$name`.",
            example: "param servers = 3 | 5",
            ..CommandInfo::default()
        },
        CommandInfo {
            name: REPEAT,
            parameters: with_usage(|_| "TIMES [as NAME]".to_owned()),
            summary: "Repeat the lines up to `end`. `$NAME` counts from 1.",
            details: "Use the counter in names that must be unique, as in `snapshot round-$i`. `repeat` and `include` \
                nest up to 8 deep, and a script may expand to 100000 lines.",
            example: "repeat 3 as i",
            ..CommandInfo::default()
        },
        CommandInfo {
            name: INCLUDE,
            parameters: with_usage(|_| "FILE".to_owned()),
            summary: "Insert the commands of another file, in either format.",
            details: "The path is relative to the including file, or to the working directory for standard input. \
                The file sees all parameters and counters, and its own `param` lines only supply defaults. `master \
                test` leaves out an included file unless it has golden files, or nodes and checks.",
            example: "include common/setup.txt",
            ..CommandInfo::default()
        },
    ]
});

/// Returns the description of the directive with this name.
#[must_use]
pub fn find_directive(name: &str) -> Option<&'static CommandInfo> {
    DIRECTIVES.iter().find(|directive| directive.name == name)
}

/// Returns the usage and an example of a directive in YAML.
pub(super) fn directive_in_yaml(name: &str) -> Option<&'static str> {
    Some(match name {
        PARAM => "usage: param: {NAME: VALUE, NAME: [VALUE, ...]}\nexample: param: {servers: [3, 5]}",
        REPEAT => {
            "usage: - repeat: {times: TIMES, [as: NAME], steps: [STEP, ...]}\n\
             example: - repeat: {times: 3, as: i, steps: [put: [c1, k$i, $i]]}"
        }
        INCLUDE => "usage: - include: FILE\nexample: - include: common/setup.yaml",
        _ => return None,
    })
}

/// Returns the help for a word that means a directive in other languages. `rest` is the text after it.
pub(super) fn meant_directive(word: &str, rest: &str, is_yaml: bool) -> Option<String> {
    let name = match word.trim_end_matches(':') {
        REPEAT | "for" | "foreach" | "loop" | "times" => REPEAT,
        PARAM | "params" | "parameter" | "parameters" | "var" | "vars" | "variables" | "define" | "matrix" => PARAM,
        INCLUDE | "includes" | "import" | "source" => INCLUDE,
        "endfor" | "endrepeat" | "}" if !is_yaml => return Some("write `end` to close a block".to_owned()),
        // A looser match would take suggestions from commands such as `reset` and `par`.
        _ if word.len() > LONGEST_TYPO_BYTES || word.contains('$') => return None,
        _ => NAMES.into_iter().find(|name| strsim::osa_distance(name, word) == 1)?,
    };
    if is_yaml {
        let place = if name == PARAM { "at the top level, and `$NAME` for a value" } else { "as a step under `steps`" };
        return Some(format!("write `{name}` {place}\n{}", directive_in_yaml(name)?));
    }
    let directive = find_directive(name)?;
    let line = match meant_arguments(name, rest) {
        Some(arguments) => format!("{name} {arguments}"),
        None => directive.example.to_owned(),
    };
    Some(format!("write `{line}` on its own line\nusage: {}\n{}", directive.usage(), directive.summary))
}

/// Translates the arguments of a guess, such as `i in 1..5` or `n=[3, 5]`.
fn meant_arguments(directive: &str, rest: &str) -> Option<String> {
    let words = |marks: &'static str| rest.split(move |c| marks.contains(c)).filter(|word| !word.is_empty());
    match directive {
        REPEAT => {
            let mut words = words(" \t=.,:;(){}");
            // The last number is the count, also in a range such as `1..5`.
            let times = words.clone().rfind(|word| word.starts_with('$') || word.parse().is_ok_and(|n: u32| n > 0))?;
            let counter = words.find(|word| is_name(word) && !["as", "in", "times", "do"].contains(word));
            match counter {
                Some(counter) => Some(format!("{times} as {counter}")),
                None => Some(times.to_owned()),
            }
        }
        PARAM => {
            let mut words = words(" \t=,:|[]");
            let name = words.next()?;
            let values: Vec<_> = words.collect();
            if !is_name(name) || rest.contains('"') || values.is_empty() {
                return None;
            }
            Some(format!("{name} = {}", values.join(" | ")))
        }
        _ => words(" \t\"").next().map(str::to_owned),
    }
}

/// Returns the name of a parameter or counter with which a text begins. It is empty if there is none.
pub(super) fn leading_name(text: &str) -> &str {
    if !text.starts_with(|c: char| c.is_ascii_alphabetic()) {
        return "";
    }
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(text.len());
    &text[..end]
}

pub(super) fn is_name(text: &str) -> bool {
    !text.is_empty() && leading_name(text) == text
}
