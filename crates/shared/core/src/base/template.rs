//! Removes the numbers and IDs from a text, so that messages or keys of one kind become equal.

/// The length of a group in a UUID, which may happen to have no digit.
const MIN_HEX_LETTERS: usize = 4;

/// Replaces each word that has a digit with `*`. A UUID, a decimal number or a list of values becomes one `*`.
#[must_use]
pub fn without_values(text: &str) -> String {
    let is_separator = |character: char| !character.is_alphanumeric();
    let mut template = String::new();
    // The length of the template after its last `*`, unless a word has followed.
    let mut after_value = None;
    for piece in text.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        let is_hex = word.len() >= MIN_HEX_LETTERS && word.chars().all(|character| character.is_ascii_hexdigit());
        if word.contains(char::is_numeric) || is_hex && template.ends_with("*-") {
            match after_value {
                Some(end) if template[end..].chars().all(|character| "-.,'\" ".contains(character)) => {
                    template.truncate(end);
                }
                Some(_) | None => template.push('*'),
            }
            after_value = Some(template.len());
        } else if !word.is_empty() {
            template += word;
            after_value = None;
        }
        template += &piece[word.len()..];
    }
    template
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_and_their_lists_become_one_star() {
        assert_eq!(without_values("lost ['o1', 'o22'] after 1.5 s"), "lost ['*'] after * s");
        assert_eq!(without_values("feed:7:8"), "feed:*:*");
    }
}
