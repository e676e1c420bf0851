//! `master help manual`: prints the pages of the manual. They are embedded, because `cargo install` copies only programs.

mod terminal;

use splitbrain_commands::in_columns;
use splitbrain_core::base::ToolError;
use splitbrain_script::nearest;

/// The name and the Markdown text of a page.
type Page = (&'static str, &'static str);

macro_rules! pages {
    ($directory:literal: $($name:literal)*) => {
        &[$(($name, include_str!(concat!("../../../../docs/", $directory, "/", $name, ".md")))),*]
    };
}

/// The parts of the manual. The pages for developers are left out, and so are those that are generated from the help.
const PARTS: [(&str, &[Page]); 7] = [
    (
        "Start",
        pages!("start":
            "installation" "first-golden-test" "first-system" "first-crash-bug" "maelstrom" "first-cluster"),
    ),
    (
        "Write tests",
        pages!("writing":
            "scripts" "faults" "checks" "verdicts" "golden-tests" "scenarios" "ci" "stores"),
    ),
    (
        "Test your programs",
        pages!("programs":
            "system-files" "servers" "networking" "disks" "virtual-time" "workloads" "actions" "drivers" "images"
            "existing-tests" "assertions" "library"),
    ),
    (
        "Find bugs",
        pages!("bugs":
            "exploring" "applications" "crash-points" "threads" "scopes" "show" "debugging" "troubleshooting"),
    ),
    ("Teach", pages!("teaching": "course-projects" "grading")),
    ("Run standalone servers", pages!("operating": "standalone" "backups")),
    (
        "Reference",
        pages!("reference":
            "findings" "formats" "node-protocol" "histories" "glossary" "performance" "upgrading"),
    ),
];

/// Explains the links in a page.
const FOOTER: &str = "\
To read a page that is named in brackets, run `master help manual NAME`.
Paths and examples are in the source repository of splitbrain.";

fn pages() -> impl Iterator<Item = &'static Page> {
    PARTS.iter().flat_map(|(_, pages)| *pages)
}

/// Returns the names of all pages.
pub fn names() -> impl Iterator<Item = &'static str> {
    pages().map(|(name, _)| *name)
}

/// Returns the names and titles of all pages.
pub fn contents() -> String {
    let title = |text: &'static str| text.lines().next().unwrap_or_default().trim_start_matches("# ");
    let mut contents = "Pages of the manual. Use `master help manual NAME` to print one.".to_owned();
    for (part, pages) in PARTS {
        let rows: Vec<_> = pages.iter().map(|&(name, text)| (name, title(text))).collect();
        contents += &format!("\n\n{part}:\n{}", in_columns(&rows).trim_end());
    }
    contents
}

/// Returns the name of the page that a link such as `scripts.md#output` leads to.
pub fn name_in(link: &str) -> &str {
    let file = link.split_once('#').map_or(link, |(file, _)| file);
    let file = file.rsplit_once('/').map_or(file, |(_, name)| name);
    file.strip_suffix(".md").unwrap_or(file)
}

/// Returns a page, laid out for a terminal. The name may be written as in a link.
pub fn page(name: &str) -> Result<String, ToolError> {
    let stem = name_in(name);
    if let Some((_, text)) = pages().find(|(known, _)| *known == stem) {
        return Ok(format!("{}\n\n---\n{FOOTER}", terminal::laid_out(text)));
    }
    let near = nearest(stem, names()).map_or_else(String::new, |near| format!("did you mean `{near}`? "));
    Err(ToolError::usage(format!("unknown manual page `{name}`; {near}`master help manual` lists all pages")))
}
