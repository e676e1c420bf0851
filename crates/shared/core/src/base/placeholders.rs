//! Replaces the placeholders for a node's name and number in a user's text.
//!
//! Other text in braces stays as it is, because shells, awk and JSON use braces as well.

use std::collections::BTreeMap;

use crate::base::identity::NodeName;

/// Replaces `{id}` by the number of a server, and `{name}` by its name. `{{id}}` becomes the text `{id}`.
#[must_use]
pub fn fill_in(word: &str, server: NodeName) -> String {
    fill_in_places(word, &[("{id}", server.number.to_string()), ("{name}", server.to_string())])
}

/// Replaces `{id+N}` and `{id-N}` by the sums, and what [`fill_in`] replaces. `${id-1}` belongs to a shell.
#[must_use]
pub fn fill_in_with_sums(word: &str, server: NodeName) -> String {
    fill_in_as(word, server.number, server.to_string())
}

/// Does the same as [`fill_in_with_sums`] for a server with this number and name.
#[must_use]
pub fn fill_in_as(word: &str, id: u32, name: String) -> String {
    let mut sums = BTreeMap::new();
    for (start, opening) in word.match_indices("{id") {
        let Some((addend, _)) = word[start + opening.len()..].split_once('}') else { continue };
        let is_shell_variable = word[..start].ends_with('$');
        if is_shell_variable || !addend.starts_with(['+', '-']) {
            continue;
        }
        let Ok(number) = addend.parse::<i64>() else { continue };
        let placeholder = format!("{opening}{addend}}}");
        sums.insert(placeholder, i128::from(id) + i128::from(number));
    }
    let sums: Vec<_> = sums.iter().map(|(placeholder, sum)| (placeholder.as_str(), sum.to_string())).collect();
    let with_sums = fill_in_places(word, &sums);
    fill_in_places(&with_sums, &[("{id}", id.to_string()), ("{name}", name)])
}

/// Replaces each placeholder by its value. A placeholder in doubled braces becomes one in single braces.
#[must_use]
pub fn fill_in_places(word: &str, values: &[(&str, String)]) -> String {
    let mut text = word.to_owned();
    for (placeholder, value) in values {
        // Splitting at the escaped form keeps the placeholder inside it from being replaced.
        let escaped = format!("{{{placeholder}}}");
        let parts: Vec<_> = text.split(&escaped).map(|part| part.replace(placeholder, value)).collect();
        text = parts.join(placeholder);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_exact_placeholders_are_replaced() {
        let cases = [
            ("{id}", "7"),
            ("--data=/tmp/{name}/{id}{id}", "--data=/tmp/s7/77"),
            ("{{id}} {{name}} {id}", "{id} {name} 7"),
            ("{} {ID} { id } {ids} ${id} {\"a\":{}} {{}}", "{} {ID} { id } {ids} $7 {\"a\":{}} {{}}"),
        ];
        for (word, expected) in cases {
            assert_eq!(fill_in(word, NodeName::server(7)), expected);
        }
    }
}
