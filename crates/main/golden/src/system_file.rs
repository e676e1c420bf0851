//! The file of `--system` or the project's own, and the directory of its golden files.
//!
//! Each golden directory of a script has a subdirectory for each system, such as `snapshots/failover/@etcd.txt`. So no
//! system overwrites the golden files of another one, or those of the built-in servers.

use std::path::{Component, Path, PathBuf};

use splitbrain_commands::{Statement, TABLE, own_program};
use splitbrain_core::base::ToolError;
use splitbrain_script::{Source, parse};

use crate::marks::comment_in;

/// The system file that applies without `--system`, in the working directory.
pub const PROJECT_SYSTEM: &str = "my-store.txt";
/// The value of `--system` that chooses no file.
pub const BUILT_IN: &str = "built-in";

/// The first character in the name of such a directory.
const MARK: char = '@';

/// A system file that exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SystemFile {
    /// The path as the user has written it.
    pub path: PathBuf,
    canonical: PathBuf,
    /// The name of its directory: its path from the working directory, as one file name.
    directory: String,
    /// Whether no option has named it.
    pub is_default: bool,
}

impl SystemFile {
    /// Returns the file that the option `--system` chooses. Without the option, that is the project's own file, once it
    /// has more than comments.
    ///
    /// # Errors
    /// The file does not exist.
    pub fn chosen_by(option: Option<&Path>) -> Result<Option<Self>, ToolError> {
        match option {
            Some(path) if path == Path::new(BUILT_IN) => Ok(None),
            Some(path) => Self::find(path).map(Some),
            None if describes_system(PROJECT_SYSTEM.as_ref()) => Self::find_default(PROJECT_SYSTEM.as_ref()).map(Some),
            None => Ok(None),
        }
    }

    /// Returns whether a script runs on this system. The default leaves alone one that has its own `run` line. Every
    /// system leaves alone one that has a copy of it, as a script that a search has saved does.
    #[must_use]
    pub fn applies_to(&self, script: &Source) -> bool {
        let Ok(script) = parse(&TABLE, script) else { return true };
        own_program(&script.statements).is_none() || !(self.is_default || self.is_copied_in(&script.statements))
    }

    fn is_copied_in(&self, statements: &[Statement]) -> bool {
        let description = |statements: &[Statement]| -> Vec<String> {
            // A script may choose its own route.
            let describes =
                |it: &&Statement| it.command.describes_system && it.action.facts().routes_to_drivers.is_none();
            statements.iter().filter(describes).map(Statement::canonical).collect()
        };
        let Ok(source) = Source::from_file(&self.path) else { return false };
        parse(&TABLE, &source).is_ok_and(|system| description(&system.statements) == description(statements))
    }

    /// Finds a file that no option has named.
    ///
    /// # Errors
    /// It does not exist.
    pub fn find_default(path: &Path) -> Result<Self, ToolError> {
        Ok(Self { is_default: true, ..Self::find(path)? })
    }

    /// Finds a file.
    ///
    /// # Errors
    /// It does not exist.
    pub fn find(path: &Path) -> Result<Self, ToolError> {
        let invalid = |error: std::io::Error| ToolError::usage(format!("--system {}: {error}", path.display()));
        let canonical = path.canonicalize().map_err(invalid)?;
        let here = Path::new(".").canonicalize().map_err(invalid)?;
        let relative = relative_to(&canonical, &here);
        let directory = format!("{MARK}{}", as_file_name(&relative.to_string_lossy()));
        Ok(Self { path: path.to_owned(), canonical, directory, is_default: false })
    }

    /// Returns the directory of this system's golden files, below that of a script.
    #[must_use]
    pub fn golden_directory(&self, of_script: &Path) -> PathBuf {
        of_script.join(&self.directory)
    }

    /// Returns whether a path names this file.
    #[must_use]
    pub fn is_at(&self, path: &Path) -> bool {
        path.canonicalize().is_ok_and(|path| path == self.canonical)
    }
}

/// Returns whether a script needs `--system built-in` to run on the built-in servers here.
#[must_use]
pub fn has_project_system() -> bool {
    nearest_project_system().is_some()
}

/// Returns the project's system file in the working directory or above it, within the repository.
#[must_use]
pub fn nearest_project_system() -> Option<PathBuf> {
    for directory in std::env::current_dir().ok()?.ancestors() {
        let path = directory.join(PROJECT_SYSTEM);
        if describes_system(&path) {
            return Some(path);
        }
        if directory.join(".git").exists() {
            break;
        }
    }
    None
}

/// A file that cannot be read counts, so that its error is reported, and the built-in servers do not pass in its place.
fn describes_system(path: &Path) -> bool {
    let has_command = |source: Source| {
        source.lines().map(|line| line.text.trim()).any(|line| !line.is_empty() && comment_in(line).is_none())
    };
    path.symlink_metadata().is_ok() && Source::from_file(path).map_or(true, has_command)
}

/// Returns whether a golden file, by its path below the root of all golden files, is one of `system`, or else of the
/// script's own servers.
pub(super) fn belongs_to(golden: &Path, system: Option<&SystemFile>) -> bool {
    let mut directories = golden.parent().into_iter().flat_map(Path::components);
    let own = directories.find(|directory| directory.as_os_str().to_string_lossy().starts_with(MARK));
    own.map(Component::as_os_str) == system.map(|system| system.directory.as_ref())
}

/// Escapes the bytes that are unsafe in file names, as in URLs.
pub(super) fn as_file_name(text: &str) -> String {
    let escape = |byte: u8| {
        let is_safe = byte.is_ascii_alphanumeric() || b"=-_.+".contains(&byte);
        if is_safe { char::from(byte).to_string() } else { format!("%{byte:02X}") }
    };
    text.bytes().map(escape).collect()
}

/// Returns the path from one canonical path to another.
pub(super) fn relative_to(path: &Path, base: &Path) -> PathBuf {
    let shared = path.components().zip(base.components()).take_while(|(one, other)| one == other).count();
    let upwards = base.components().skip(shared).map(|_| Component::ParentDir);
    upwards.chain(path.components().skip(shared)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_does_not_depend_on_where_the_project_is() {
        let name = |path: &str, base: &str| as_file_name(&relative_to(path.as_ref(), base.as_ref()).to_string_lossy());
        assert_eq!(name("/a/b/etcd.txt", "/a/b"), "etcd.txt");
        assert_eq!(name("/a/b/c/etcd.txt", "/a/b"), "c%2Fetcd.txt");
        assert_eq!(name("/a/c/etcd.txt", "/a/b"), "..%2Fc%2Fetcd.txt");
    }
}
