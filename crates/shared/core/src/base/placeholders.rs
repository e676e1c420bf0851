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
    let sum_at = |(at, start): (usize, &str)| {
        let (offset, _) = word[at + start.len()..].split_once('}')?;
        if !offset.starts_with(['+', '-']) || word[..at].ends_with('$') {
            return None;
        }
        let sum = i64::from(id) + i64::from(offset.parse::<i32>().ok()?);
        Some((format!("{start}{offset}}}"), sum.to_string()))
    };
    let sums: BTreeMap<_, _> = word.match_indices("{id").filter_map(sum_at).collect();
    let sums: Vec<_> = sums.iter().map(|(place, sum)| (place.as_str(), sum.clone())).collect();
    fill_in_places(&fill_in_places(word, &sums), &[("{id}", id.to_string()), ("{name}", name)])
}

/// Replaces each placeholder by its value. A placeholder in doubled braces becomes one in single braces.
#[must_use]
pub fn fill_in_places(word: &str, places: &[(&str, String)]) -> String {
    places.iter().fold(word.to_owned(), |text, (place, value)| {
        let doubled = format!("{{{place}}}");
        text.split(&doubled).map(|part| part.replace(place, value)).collect::<Vec<_>>().join(place)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_names_the_server_where_it_says_so_exactly() {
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
