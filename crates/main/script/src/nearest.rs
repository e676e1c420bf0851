//! Finds the known word that is most similar to a mistyped one, for `did you mean`.
//!
//! Of equally similar words the first is chosen. Long words are not compared, which bounds the work.
//!
//! Deliberately missing: suggestions by meaning.

/// The longest word that is compared, in bytes.
const MAX_COMPARED_BYTES: usize = 64;

/// Returns the most similar word of `known`, if one is similar enough: equal but for case, or with at most a third of
/// its characters different.
#[must_use]
pub fn nearest<'k>(typed: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
    if typed.len() > MAX_COMPARED_BYTES {
        return None;
    }
    let typed = typed.to_lowercase();
    known
        .into_iter()
        .map(|word| (strsim::damerau_levenshtein(&typed, &word.to_lowercase()), word))
        .filter(|(distance, word)| distance * 3 <= typed.chars().count().max(word.chars().count()))
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, word)| word)
}

/// The shortest word that counts as a part of another, in bytes. Shorter ones are in too many words by chance.
const MIN_PART_BYTES: usize = 3;

/// Returns the [`nearest`] of some enumerated values, or else the first that contains `typed` or is contained in it,
/// whatever their case: `multi-paxos` for `Paxos`.
#[must_use]
pub fn nearest_choice<'k>(typed: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
    let known: Vec<_> = known.into_iter().collect();
    let is_part = |part: &str, whole: &str| {
        part.len() >= MIN_PART_BYTES
            && whole.len() <= MAX_COMPARED_BYTES
            && whole.to_lowercase().contains(&part.to_lowercase())
    };
    nearest(typed, known.iter().copied())
        .or_else(|| known.into_iter().find(|word| is_part(typed, word) || is_part(word, typed)))
}

#[cfg(test)]
mod tests {
    use super::nearest;

    const KNOWN: [&str; 6] = ["put", "get", "e", "killServer", "breakConnection", "exit"];

    #[test]
    fn typo_gets_a_suggestion() {
        for (typed, meant) in [
            ("putt", "put"),
            ("gte", "get"),
            ("PUT", "put"),
            ("killserver", "killServer"),
            ("break_connection", "breakConnection"),
            ("exot", "exit"),
        ] {
            assert_eq!(nearest(typed, KNOWN), Some(meant), "{typed}");
        }
    }

    #[test]
    fn dissimilar_word_gets_no_suggestion() {
        for typed in ["", "x", "frobnicate", &"put".repeat(100)] {
            assert_eq!(nearest(typed, KNOWN), None, "{typed}");
        }
    }
}
