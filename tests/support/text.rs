//! Assertions about text.

/// Asserts that a text contains the parts in this order, without overlaps.
#[track_caller]
pub fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        let Some((_, after)) = rest.split_once(part) else { panic!("`{part}` is missing or out of order:\n{text}") };
        rest = after;
    }
}
