//! Reads and writes ignore files, which list the files among the scripts that are something else.
//!
//! Each line is the path of a file or directory, relative to the ignore file, or a comment that begins with `#`.
//!
//! Deliberately missing: patterns, which could hide a test that is added later.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use splitbrain_core::base::{SystemError, ToolError};

/// The name of an ignore file.
pub const IGNORE_FILE: &str = ".splitbrainignore";

const HEADER: &str = "# These paths are not scripts. `master test` and `master fmt` leave them out.\n";

/// Returns the text of an ignore file that lists these relative paths.
#[must_use]
pub fn ignore_file_text(paths: &[PathBuf]) -> String {
    let mut text = HEADER.to_owned();
    for path in paths {
        let path = path.display().to_string();
        let prefix = if path.starts_with(['#', '!']) || path.contains('*') { "./" } else { "" };
        text.extend([prefix, &path, "\n"]);
    }
    text
}

/// The paths that are ignored in one directory.
pub(super) struct IgnoredPaths {
    directory: PathBuf,
    listed: BTreeSet<PathBuf>,
}

impl IgnoredPaths {
    /// Reads the ignore files in a directory and above it. The path must be canonical.
    pub(super) fn in_directory(directory: &Path) -> Result<Self, ToolError> {
        let mut listed = BTreeSet::new();
        for parent in directory.ancestors() {
            let file = parent.join(IGNORE_FILE);
            let text = match fs::read_to_string(&file) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                result => result.map_err(SystemError::while_trying(|| format!("read {}", file.display())))?,
            };
            for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').lines()) {
                if !line.trim().is_empty() && !line.starts_with('#') {
                    check_line(&file, number, line)?;
                    listed.insert(parent.join(line));
                }
            }
        }
        Ok(Self { directory: directory.to_owned(), listed })
    }

    /// Returns whether the entry with this name is listed, or a directory above it.
    pub(super) fn contains(&self, name: &OsStr) -> bool {
        self.directory.join(name).ancestors().any(|path| self.listed.contains(path))
    }
}

/// Refuses what other ignore files allow, and this one would not understand. After `./` every character is literal.
fn check_line(file: &Path, number: usize, line: &str) -> Result<(), ToolError> {
    let is_pattern = !line.starts_with("./") && (line.starts_with('!') || line.contains('*'));
    let leaves = Path::new(line).components().any(|part| matches!(part, Component::RootDir | Component::ParentDir));
    if is_pattern || leaves {
        return Err(ToolError::usage(format!(
            "{}:{number}: `{}` is not a path below this directory; list each file or directory, as in \
             `requirements.txt`, without patterns",
            file.display(),
            line.escape_debug()
        )));
    }
    Ok(())
}
