//! Checks the links and the map of the manual.

use std::fs;
use std::path::Path;

use crate::support::manual::{manual_pages, read_page};

fn read(page: &Path) -> String {
    fs::read_to_string(page).unwrap()
}

/// Returns the anchors that GitHub gives the headings of a page.
fn anchors(text: &str) -> Vec<String> {
    let headings = text.lines().filter(|line| line.starts_with('#')).map(|line| line.trim_start_matches(['#', ' ']));
    let is_dropped = |character: char| !character.is_alphanumeric() && !" -_".contains(character);
    headings.map(|heading| heading.to_lowercase().replace(is_dropped, "").replace(' ', "-")).collect()
}

#[test]
fn links_lead_to_files_and_headings_that_exist() {
    let others = [
        "README.md",
        "CONTRIBUTING.md",
        "docs/README.md",
        "examples/bugs/README.md",
        "examples/clusters/README.md",
        "tests/README.md",
        ".ci/README.md",
        "crates/unmodified/supervisor/DESIGN.md",
    ];
    let (mut links, mut broken) = (0, Vec::new());
    for page in manual_pages().into_iter().chain(others.map(|page| Path::new(env!("CARGO_MANIFEST_DIR")).join(page))) {
        for link in read(&page).split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            links += 1;
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let exists = target.exists() && (anchor.is_empty() || anchors(&read(&target)).contains(&anchor.to_owned()));
            if !exists && !link.contains("://") {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(links > 300, "only {links} links were found");
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn the_map_links_every_page() {
    for page in manual_pages() {
        let name = page.file_name().unwrap().display();
        assert!(read_page("docs/README.md").contains(&format!("/{name})")), "docs/README.md lacks {name}");
    }
}
