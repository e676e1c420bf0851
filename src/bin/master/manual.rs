//! `master help manual`: prints the pages of the manual. They are embedded, because `cargo install` copies only programs.

use splitbrain_core::base::ToolError;
use splitbrain_script::nearest;
use splitbrain_sim::experiment::in_columns;

macro_rules! pages {
    ($($name:literal),* $(,)?) => {
        &[$(($name, include_str!(concat!("../../../docs/", $name, ".md")))),*]
    };
}

/// The name and the Markdown text of each page. The pages for developers are left out, and so are those that are
/// generated from the help.
const PAGES: &[(&str, &str)] = pages![
    "adapters",
    "any-program",
    "assertions",
    "by-hand",
    "campaigns",
    "checking",
    "ci",
    "comparing",
    "consoles",
    "course-projects",
    "courses",
    "crash-points",
    "disks",
    "expectations",
    "exploring",
    "faults",
    "first-crash-bug",
    "first-golden-test",
    "golden-tests",
    "grading",
    "installation",
    "library",
    "node-protocol",
    "record",
    "scopes",
    "scripts",
    "show",
    "stores",
    "threads",
    "troubleshooting",
    "upgrading",
    "verdicts",
    "virtual-time",
    "your-own-nodes",
];

/// Explains the links in a page, which are written for a reader of the repository.
const FOOTER: &str = "\
To follow a link to NAME.md, run `master help manual NAME`. Other links and
the files of examples are in the source repository of splitbrain.";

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

/// Returns the name of the page that a link such as `scripts.md#output` leads to.
pub fn name_in(link: &str) -> &str {
    let file = link.split_once('#').map_or(link, |(file, _)| file);
    file.strip_suffix(".md").unwrap_or(file)
}

/// Returns a page, without the comments for contributors. The name may be written as in a link.
pub fn page(name: &str) -> Result<String, ToolError> {
    let stem = name_in(name);
    if let Some((_, text)) = PAGES.iter().find(|(known, _)| *known == stem) {
        let text: String = text.split_inclusive('\n').filter(|line| !line.starts_with("<!--")).collect();
        return Ok(format!("{text}\n---\n{FOOTER}"));
    }
    let near = nearest(stem, names()).map_or_else(String::new, |near| format!("did you mean `{near}`? "));
    Err(ToolError::usage(format!("unknown manual page `{name}`; {near}`master help manual` lists all pages")))
}
