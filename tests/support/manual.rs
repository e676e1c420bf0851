//! Finds the code blocks of the manual by their content, so that a page can be rearranged without breaking a test.

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::files::files_below;

/// Returns the pages in all parts of the manual.
pub fn manual_pages() -> Vec<PathBuf> {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs");
    files_below(&docs).into_iter().filter(|page| page.iter().count() == 2).map(|page| docs.join(page)).collect()
}

/// Returns the text of a page, given its path in the repository. With `include_str!`, each edit would recompile the suite.
pub fn read_page(path: &str) -> &'static str {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    // A test reads few pages, and leaking them lets it keep their blocks without an owner.
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display())).leak()
}

/// The Markdown text of a page or of a section.
#[derive(Clone, Copy)]
pub struct Page<'a>(pub &'a str);

impl<'a> Page<'a> {
    /// Reads a page, given its path in the repository.
    pub fn read(path: &str) -> Self {
        Self(read_page(path))
    }

    /// Returns all code blocks in a language, without their fences.
    pub fn blocks(self, language: &str) -> Vec<&'a str> {
        let fenced = self.0.split("```").skip(1).step_by(2);
        fenced.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
    }

    /// Returns the only code block in a language that contains `text`. A leading `^` matches the start of the block,
    /// and a trailing `$` the end of its last line.
    #[track_caller]
    pub fn block(self, language: &str, text: &str) -> &'a str {
        let mut blocks = self.blocks(language);
        blocks.retain(|block| format!("^{}$", block.trim_end()).contains(text));
        assert_eq!(blocks.len(), 1, "exactly one `{language}` block must contain {text:?}: {blocks:#?}");
        blocks[0]
    }
}
