//! Writes the usage line and example of a command, for lines, consoles and YAML.

use crate::command::{CommandInfo, ConsoleForm, ConsoleShape, Phase};
use crate::directives::directive_in_yaml;
use crate::parameter::{ArgumentPosition, Parameter, Syntax};
use crate::quoting::json_string;

/// The name of the command [`MUST_FAIL`] in YAML, where `!` would begin a tag.
pub(super) const FAILS: &str = "fails";
/// The mark before a command that must fail.
pub(super) const MUST_FAIL: &str = "!";
/// The key of a nested command in YAML.
pub(super) const NESTED_KEY: &str = "do";
/// An example of a block in YAML, whose steps start at one instant.
pub(super) const PAR_EXAMPLE: &str = "par: [{put: [c1, x, 1]}, {put: [c2, x, 2]}]";

impl CommandInfo {
    /// Returns the usage line of the command: `delay A B DELAY [jitter JITTER]`.
    #[must_use]
    pub fn usage(&self) -> String {
        let mut usage = self.name.to_owned();
        for parameter in &self.parameters {
            // A parameter that needs the one before it is written inside the brackets of that one: `pop` removes the
            // closing bracket.
            let is_inner = matches!(parameter.place, ArgumentPosition::Behind { needs: Some(_), .. });
            if is_inner {
                usage.pop();
            }
            usage.push(' ');
            usage.push_str(&parameter.in_usage());
            if is_inner {
                usage.push(']');
            }
        }
        usage
    }

    /// Returns the usage line at a standalone console: `failLink [SRC] DEST`.
    #[must_use]
    pub fn usage_by_hand(&self, console: ConsoleForm) -> String {
        self.usage_at(console, console.names[0])
    }

    /// Returns the usage line at a console, with this name of the command.
    pub(super) fn usage_at(&self, console: ConsoleForm, name: &str) -> String {
        let usage_of = |parameters: &[Parameter]| -> String {
            parameters.iter().map(|parameter| format!(" {}", parameter.in_usage())).collect()
        };
        match console.shape {
            ConsoleShape::Own => format!("{name}{}", usage_of(&self.parameters[1..])),
            ConsoleShape::OwnUnlessNamed => format!("{name} [{}]", usage_of(&self.parameters).trim_start()),
            ConsoleShape::Whole => format!("{name}{}", usage_of(&self.parameters)),
            ConsoleShape::Link => format!("{name} [SRC] DEST"),
        }
    }
}

/// Returns the usage and an example of a command in YAML.
pub fn hint_in_yaml(command: &CommandInfo) -> String {
    if let Some(hint) = directive_in_yaml(command.name) {
        return hint.to_owned();
    }
    let name = name_in_yaml(command.name);
    let pairs: Vec<_> = command.parameters.iter().map(pair_in_usage).collect();
    let usage = if pairs.is_empty() { name.to_owned() } else { format!("{name}: {{{}}}", pairs.join(", ")) };
    format!("usage: - {usage}\nexample: - {}", example_in_yaml(command))
}

/// Returns the text for a parameter in the usage of YAML: `client: CLIENT`, in brackets if it is optional.
fn pair_in_usage(parameter: &Parameter) -> String {
    let shown = match parameter.syntax {
        Syntax::Command => "STEP".to_owned(),
        Syntax::Name => parameter.in_capitals(),
        Syntax::Condition => "(A sends TYPE to B | A dies)".to_owned(),
        // In YAML, `[->]` would look like a list.
        Syntax::Links | Syntax::Messages => parameter.shown().replace("A [->] B", "(A B | A -> B)"),
        _ => parameter.shown(),
    };
    let pair = format!("{}: {shown}", key_in_yaml(parameter));
    if parameter.is_optional { format!("[{pair}]") } else { pair }
}

impl CommandInfo {
    /// Returns the text after `example: ` in help. For a block it has several lines.
    #[must_use]
    pub fn example_in_help(&self) -> &'static str {
        if self.phase == Phase::Block {
            "par\n           put c1 x 1\n           put c2 x 2\n         end"
        } else {
            self.example
        }
    }
}

/// Returns the command's example as a step in YAML.
fn example_in_yaml(command: &CommandInfo) -> String {
    let name = name_in_yaml(command.name);
    let words = command.example.strip_prefix(command.name).unwrap_or_default().trim_start();
    if matches!(command.phase, Phase::Block | Phase::BlockEnd) {
        return PAR_EXAMPLE.to_owned();
    }
    match (words, command.parameters.as_slice()) {
        ("", _) => name.to_owned(),
        (_, [first, ..]) if first.syntax == Syntax::Text && words.ends_with('"') => {
            format!("{name}: {}", flow_scalar(words.trim_matches('"')))
        }
        (_, [only]) if only.syntax == Syntax::Links => {
            format!("{name}: {{{}: {}}}", key_in_yaml(only), flow_scalar(words))
        }
        (_, parameters) => match pairs_of_example(words, parameters) {
            Some(pairs) => format!("{name}: {{{}}}", pairs.join(", ")),
            None => format!("{name}: {}", flow_scalar(words)),
        },
    }
}

/// Returns the words of an example with their keys, as `key: value`. `None` if the words do not correspond to the
/// parameters one by one.
fn pairs_of_example(words: &str, parameters: &[Parameter]) -> Option<Vec<String>> {
    let words: Vec<_> = words.split(' ').collect();
    let are_single = parameters.iter().take(words.len()).all(|parameter| parameter.syntax.is_one_word());
    let is_one_bare_word = words.len() < 2 && !words[0].contains('=');
    if is_one_bare_word || words.len() > parameters.len() || !are_single {
        return None;
    }
    let pair = |(word, parameter): (&&str, &Parameter)| match word.split_once('=') {
        Some((key, value)) if value.contains(',') => Some(format!("{key}: [{}]", value.replace(',', ", "))),
        Some((key, value)) => Some(format!("{key}: {}", flow_scalar(value))),
        None if parameter.place == ArgumentPosition::InOrder => {
            Some(format!("{}: {}", key_in_yaml(parameter), flow_scalar(word)))
        }
        None => None,
    };
    words.iter().zip(parameters).map(pair).collect()
}

/// Returns the name of a command in YAML.
pub(super) fn name_in_yaml(name: &str) -> &str {
    if name == MUST_FAIL { FAILS } else { name }
}

/// Returns the key of a parameter in YAML: its key, its keyword, `do` for a nested command, or its name.
pub(super) fn key_in_yaml(parameter: &Parameter) -> String {
    match (parameter.key().or(parameter.keyword()), parameter.syntax) {
        (Some(key), _) => key.to_owned(),
        (None, Syntax::Command) => NESTED_KEY.to_owned(),
        (None, _) => parameter.name.to_lowercase(),
    }
}

/// The characters that have a special meaning in a flow collection of YAML.
const INDICATORS: [char; 10] = [',', '[', ']', '{', '}', '"', '\'', '#', ':', '\\'];

/// Writes a text as a YAML scalar that is valid anywhere, also in a flow collection. It has
/// quotes only if it needs them.
pub(super) fn flow_scalar(text: &str) -> String {
    let begins_plain = text.starts_with(|first: char| first.is_alphanumeric() || "_./+$".contains(first));
    let is_plain = begins_plain && !text.contains(INDICATORS) && !text.ends_with(' ') && !is_null(text);
    if text.contains(char::is_control) {
        json_string(text)
    } else if is_plain {
        text.to_owned()
    } else if text.contains(['"', '\\']) {
        format!("'{}'", text.replace('\'', "''"))
    } else {
        format!("\"{text}\"")
    }
}

/// Returns whether an unquoted scalar is null in YAML's core schema.
pub(super) fn is_null(text: &str) -> bool {
    matches!(text, "" | "~" | "null" | "Null" | "NULL")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scalar_is_quoted_only_if_necessary() {
        for plain in ["a", "s1 -> s3", "s1 s2 | s3", "1.5", "+5s", "/x", "true", "é"] {
            assert_eq!(flow_scalar(plain), plain);
        }
        let quoted = [
            ("", "\"\""),
            ("null", "\"null\""),
            ("~", "\"~\""),
            ("-1", "\"-1\""),
            ("a:b", "\"a:b\""),
            ("s1,s2", "\"s1,s2\""),
            ("it's", "\"it's\""),
            ("a\"b", "'a\"b'"),
            ("a\"b'c", "'a\"b''c'"),
            ("a\\b", "'a\\b'"),
            ("a ", "\"a \""),
            ("*", "\"*\""),
        ];
        for (text, expected) in quoted {
            assert_eq!(flow_scalar(text), expected);
        }
    }
}
