//! Keeps the text of the manual that is generated from the code up to date.

use std::fs;
use std::path::Path;

const BEGIN: &str =
    "<!-- Generated from the code. To renew: INSTA_UPDATE=always cargo test --test suite generated_ -->\n";
const END: &str = "<!-- End of the generated text. -->\n";

/// Fails if the generated part of a page is not `text`. With `INSTA_UPDATE=always` it writes the page instead.
///
/// The name of the calling test must begin with `generated_`, so that one command renews all pages.
pub fn assert_current(page: &str, text: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(page);
    let old = fs::read_to_string(&path).unwrap();
    let (before, rest) = old.split_once(BEGIN).unwrap_or_else(|| panic!("{page} lacks the line {BEGIN}"));
    let (_, after) = rest.split_once(END).unwrap_or_else(|| panic!("{page} lacks the line {END}"));
    let new = format!("{before}{BEGIN}\n{}\n\n{END}{after}", text.trim());
    if new == old {
        return;
    }
    assert!(
        std::env::var_os("INSTA_UPDATE").is_some_and(|value| value == "always"),
        "{page} is stale. To renew it: INSTA_UPDATE=always cargo test --test suite generated_\n{}",
        similar::TextDiff::from_lines(&old, &new).unified_diff()
    );
    fs::write(path, new).unwrap();
}
