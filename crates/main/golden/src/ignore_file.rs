//! Reads and writes ignore files, which list the files among the scripts that are something else.
//!
//! Each line is the path of a file or directory, relative to the ignore file, or a comment that begins with `#`.
//!
//! Deliberately missing: patterns, which could hide a test that is added later.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use splitbrain_core::base::input_text::decode;
use splitbrain_core::base::{SystemError, ToolError};

use crate::case::is_script;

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
    /// Each listed path, with the ignore file that lists it.
    listed: BTreeMap<PathBuf, PathBuf>,
}

impl IgnoredPaths {
    /// Reads the ignore files in a directory and above it. The path must be canonical.
    pub(super) fn in_directory(directory: &Path) -> Result<Self, ToolError> {
        let mut listed = BTreeMap::new();
        for parent in directory.ancestors() {
            let file = parent.join(IGNORE_FILE);
            let bytes = match fs::read(&file) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                result => result.map_err(SystemError::while_trying(|| format!("read {}", file.display())))?,
            };
            let text = decode(&bytes).map_err(|error| ToolError::usage(format!("{}: {error}", file.display())))?;
            for (number, line) in (1..).zip(text.lines()) {
                if !line.trim().is_empty() && !line.starts_with('#') {
                    check_line(&file, number, line)?;
                    listed.insert(parent.join(line), file.clone());
                }
            }
        }
        Ok(Self { directory: directory.to_owned(), listed })
    }

    /// Returns the ignore file that lists the entry with this name, or a directory above it.
    pub(super) fn file_that_lists(&self, name: &OsStr) -> Option<&PathBuf> {
        self.directory.join(name).ancestors().find_map(|path| self.listed.get(path))
    }
}

/// A file or directory that an ignore file keeps out of a search.
pub(super) struct IgnoredEntry {
    /// The path, relative to the searched directory.
    pub(super) path: PathBuf,
    pub(super) ignore_file: PathBuf,
}

impl IgnoredEntry {
    /// Returns the ignored files that have the extension of a script, relative to the searched directory `root`.
    pub(super) fn files(&self, root: &Path) -> Vec<PathBuf> {
        let mut files = Vec::new();
        let mut pending = vec![self.path.clone()];
        while let Some(relative) = pending.pop() {
            let path = root.join(&relative);
            if path.is_file() && is_script(&path) {
                files.push(relative);
            } else if relative == self.path || !path.is_symlink() {
                // A directory may be ignored because it cannot be read, so that is no error.
                let names = fs::read_dir(&path).into_iter().flatten().flatten().map(|entry| entry.file_name());
                let names = names.filter(|name| !name.as_encoded_bytes().starts_with(b"."));
                pending.extend(names.map(|name| relative.join(name)));
            }
        }
        files.sort();
        files
    }

    /// Returns the path of the ignore file for messages, which is relative if it is below the working directory.
    pub(super) fn shown_ignore_file(&self) -> String {
        // Without a working directory, the absolute path is shown.
        let working_directory = std::env::current_dir().unwrap_or_default();
        self.ignore_file.strip_prefix(working_directory).unwrap_or(&self.ignore_file).display().to_string()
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
