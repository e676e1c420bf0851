//! Finds misspelt placeholders in the command of a program: `{nam}`, `{adress}`, `{server:NAME}`.
//!
//! Deliberately missing: errors for text in braces that resembles no placeholder. awk, shells and JSON use braces
//! too.

use splitbrain_script::{Diagnostic, SourceSpan, nearest};
use splitbrain_system::ROUND_PLACEHOLDER;

use splitbrain_orchestrator::is_service_list;

/// The placeholders in commands of servers with a network of their own.
const KNOWN: [&str; 5] = ["{name}", "{id}", "{address}", "{data}", "{servers:PATTERN}"];
/// The words in `PATTERN` that are replaced by a property of each server.
const IN_PATTERN: [&str; 3] = ["NAME", "ADDRESS", "ID"];

/// Returns the error in the first misspelt placeholder of these texts, if there is one.
pub fn check_placeholder_spelling<'t>(
    texts: impl IntoIterator<Item = &'t String>,
    place: SourceSpan,
) -> Option<Diagnostic> {
    let (typed, meant) = texts.into_iter().find_map(|text| find_misspelling(text))?;
    let diagnostic = Diagnostic::new(format!("unknown placeholder `{typed}`"), place);
    let known = KNOWN.join(", ");
    let in_pattern = IN_PATTERN.join(", ");
    let help = format!(
        "the placeholders are {known}\n`{{servers:PATTERN}}` repeats PATTERN for each server, replacing the words \
         {in_pattern} with that server's values"
    );
    Some(diagnostic.label(format!("this command contains `{typed}`; did you mean `{meant}`?")).help(help))
}

/// Returns an error if a text in which it is not replaced has [`ROUND_PLACEHOLDER`].
pub fn refuse_round_placeholder(text: &str, place: SourceSpan) -> Option<Diagnostic> {
    if !text.contains(ROUND_PLACEHOLDER) {
        return None;
    }
    let error = Diagnostic::new(format!("`{ROUND_PLACEHOLDER}` is replaced only in the command of `exec`"), place);
    Some(error.help("pass it to a command, and let that command use or compare it"))
}

/// Returns the first misspelt placeholder of a text, and the known one that it resembles.
fn find_misspelling(text: &str) -> Option<(String, &'static str)> {
    text.match_indices('{').find_map(|(at, _)| {
        let (inside, _) = text[at + 1..].split_once('}')?;
        let (name, pattern) = match inside.split_once(':') {
            Some((name, pattern)) => (name, Some(pattern)),
            None => (inside, None),
        };
        let is_word =
            !name.is_empty() && name.chars().all(|character| character.is_ascii_alphabetic() || character == '_');
        // `${name}` is a variable of a shell, and `{{name}}` stands for the text `{name}`.
        if !is_word || text[..at].ends_with(['$', '{']) {
            return None;
        }
        // Only `{servers:PATTERN}` has a colon, so text with a colon can be no other placeholder. It may be JSON or
        // similar.
        let possible = || KNOWN.into_iter().filter(|known| pattern.is_none() || known.contains(':'));
        let near = nearest(name, possible().map(name_of))?;
        let meant = possible().find(|known| name_of(known) == near)?;
        let names_servers = pattern.is_some_and(|pattern| IN_PATTERN.iter().any(|part| pattern.contains(part)));
        // `{servers}` needs a pattern that names servers, and the other placeholders take none.
        let is_correct = name == near && meant.contains(':') == names_servers;
        if is_correct { None } else { Some((format!("{{{inside}}}"), meant)) }
    })
}

/// Returns the names of services in the placeholders of a text: `db` for `{db:NAME}`.
pub fn listed_services(text: &str) -> impl Iterator<Item = &str> {
    text.match_indices('{').filter_map(|(at, _)| {
        let (inside, _) = text[at + 1..].split_once('}')?;
        let (name, pattern) = inside.split_once(':')?;
        let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
        (is_name && name != "servers" && is_service_list(&text[..at], pattern)).then_some(name)
    })
}

/// Returns the name of a known placeholder, without braces and pattern.
fn name_of(known: &'static str) -> &'static str {
    known.trim_matches(['{', '}']).split(':').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspelled_placeholder_gets_a_suggestion() {
        for (text, meant) in [
            ("--name={nam}", "{name}"),
            ("{name} http://{adress}:80", "{address}"),
            ("{NAME}", "{name}"),
            ("{server:NAME=http://NAME}", "{servers:PATTERN}"),
            ("{servers}", "{servers:PATTERN}"),
            ("{servers:name}", "{servers:PATTERN}"),
        ] {
            assert_eq!(find_misspelling(text).map(|(_, meant)| meant), Some(meant), "{text}");
        }
    }

    #[test]
    fn braces_of_other_languages_are_accepted() {
        for text in [
            "{name}{id} {address} {data}/x {servers:NAME=http://ADDRESS:1}",
            "awk '{print}' awk '{ print $1 }' {} {a,b} {1..3}",
            r#"{"name":"x"} {name: .x, id: 1} [{}]"#,
            "${names} {{nam}} ${data:-x} {servers:NAME",
        ] {
            assert_eq!(find_misspelling(text), None, "{text}");
        }
    }
}
