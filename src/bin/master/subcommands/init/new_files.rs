//! Creates files that belong together: all of them, or none.
//!
//! `init` keeps whatever exists. So an empty or missing file would stay after a failed write, as on a full disk.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use splitbrain_core::base::SystemError;

/// Creates files with their directories. After an error, removes all that it has created.
pub fn create_all(files: &[(PathBuf, &str)]) -> Result<(), SystemError> {
    let mut created = Vec::new();
    for (path, text) in files {
        if let Err(source) = create(path, text, &mut created) {
            for path in created.iter().rev() {
                // The first error says more than one of these would.
                let _ = fs::remove_file(path).or_else(|_| fs::remove_dir(path));
            }
            return Err(SystemError { attempt: format!("write {}", path.display()), source });
        }
    }
    Ok(())
}

/// Creates a file, and adds it and its new directories to `created`.
fn create(path: &Path, text: &str, created: &mut Vec<PathBuf>) -> io::Result<()> {
    let directories: Vec<_> = path.ancestors().skip(1).collect();
    for directory in directories.into_iter().rev() {
        if !directory.as_os_str().is_empty() && !directory.is_dir() {
            fs::create_dir(directory)?;
            created.push(directory.to_owned());
        }
    }
    let mut file = File::create_new(path)?;
    created.push(path.to_owned());
    file.write_all(text.as_bytes())
}
