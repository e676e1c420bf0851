//! `master help manual`: prints the pages of the manual. They are embedded, because `cargo install` copies only programs.

use splitbrain_script::nearest;
use splitbrain_sim::experiment::in_columns;

use crate::common::Failure;

macro_rules! pages {
    ($($name:literal),* $(,)?) => {
        &[$(($name, include_str!(concat!("../../../docs/", $name, ".md")))),*]
    };
}

/// The name and the Markdown text of each page. The pages for developers are left out, and so are those that are
/// generated from the help.
const PAGES: &[(&str, &str)] = pages![
    "any-program",
    "by-hand",
    "campaigns",
    "checking",
    "ci",
    "comparing",
    "courses",
    "expectations",
    "exploring",
    "faults",
    "first-golden-test",
    "golden-tests",
    "grading",
    "library",
    "node-protocol",
    "record",
    "scopes",
    "scripts",
    "show",
    "stores",
    "troubleshooting",
    "upgrading",
    "virtual-time",
    "your-own-nodes",
];

/// Explains the links in a page, which are written for a reader of the repository.
const FOOTER: &str = "\
To follow a link to NAME.md, run `master help manual NAME`. For cli.md, use
--help, and for commands.md, `master help commands`. Other links lead to files
in the source repository of splitbrain.";

/// Returns the names of all pages.
pub fn names() -> impl Iterator<Item = &'static str> {
    PAGES.iter().map(|(name, _)| *name)
}

/// Returns the names and titles of all pages.
pub fn contents() -> String {
    let title = |text: &'static str| text.lines().next().unwrap_or_default().trim_start_matches("# ");
    let rows: Vec<_> = PAGES.iter().map(|&(name, text)| (name, title(text))).collect();
    format!("Pages of the manual. Use `master help manual NAME` to print one, as Markdown.\n\n{}", in_columns(&rows))
}

/// Returns a page. The name may have the extension that it has in links.
pub fn page(name: &str) -> Result<String, Failure> {
    let stem = name.strip_suffix(".md").unwrap_or(name);
    if let Some((_, text)) = PAGES.iter().find(|(known, _)| *known == stem) {
        return Ok(format!("{text}\n---\n{FOOTER}"));
    }
    let near = nearest(stem, names()).map_or_else(String::new, |near| format!("did you mean `{near}`? "));
    Err(Failure::Mistake(format!("error: unknown manual page `{name}`; {near}`master help manual` lists all pages")))
}
