//! `master help manual`: prints the pages of the manual. They are embedded, because `cargo install` copies only programs.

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
const PARTS: [(&str, &[Page]); 4] = [
    (
        "Tutorials",
        pages!("tutorials":
            "first-golden-test" "first-crash-bug" "your-own-nodes" "by-hand"),
    ),
    (
        "How-to guides",
        pages!("guides":
            "kinds-of-nodes" "own-system" "scenarios" "any-program" "images" "backups" "existing-tests" "course-projects" "adapters" "library" "ci" "show"
            "debugging" "troubleshooting" "comparing" "exploring" "crash-points" "threads" "scopes" "campaigns" "grading"
            "applications" "upgrading"),
    ),
    (
        "Reference",
        pages!("reference":
            "installation" "glossary" "systems" "scripts" "expectations" "faults" "verdicts" "golden-tests" "courses"
            "workloads" "checking" "histories" "processes" "networking" "node-files" "consoles" "disks"
            "assertions" "supervisor" "node-protocol" "schedules" "record" "record-formats" "standalone"
            "calls" "library-reference" "grading-reference"),
    ),
    (
        "Explanation",
        pages!("explanation":
            "virtual-time" "stores"),
    ),
];

/// Explains the links in a page, which are written for a reader of the repository.
const FOOTER: &str = "\
To follow a link to NAME.md, run `master help manual NAME`. Other links and
the files of examples are in the source repository of splitbrain.";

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
    let mut contents = "Pages of the manual. Use `master help manual NAME` to print one, as Markdown.".to_owned();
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

/// Returns a page, without the comments for contributors. The name may be written as in a link.
pub fn page(name: &str) -> Result<String, ToolError> {
    let stem = name_in(name);
    if let Some((_, text)) = pages().find(|(known, _)| *known == stem) {
        let text: String = text.split_inclusive('\n').filter(|line| !line.starts_with("<!--")).collect();
        return Ok(format!("{text}\n---\n{FOOTER}"));
    }
    let near = nearest(stem, names()).map_or_else(String::new, |near| format!("did you mean `{near}`? "));
    Err(ToolError::usage(format!("unknown manual page `{name}`; {near}`master help manual` lists all pages")))
}
