//! Resolves a path as if a directory were the root, so that no symbolic link and no `..` leads out of it.
//!
//! Deliberately missing: protection against a process that changes the directory at the same time.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rustix::io::Errno;

/// The limit of Linux.
const MAX_LINKS: usize = 40;

/// Returns the path below `root`, without symbolic links, to which `path` leads. It need not exist.
///
/// # Errors
/// The links form a loop, or a part of the path cannot be examined.
pub fn resolve_in(root: &Path, path: &Path) -> io::Result<PathBuf> {
    let mut resolved = root.to_owned();
    let mut rest: Vec<_> = path.iter().rev().map(OsString::from).collect();
    let mut links = 0;
    while let Some(name) = rest.pop() {
        match name.as_encoded_bytes() {
            b"/" => root.clone_into(&mut resolved),
            b".." if resolved != root => _ = resolved.pop(),
            b"." | b".." => {}
            _ => match link_target(&resolved.join(&name))? {
                None => resolved.push(name),
                Some(_) if links == MAX_LINKS => return Err(Errno::LOOP.into()),
                Some(target) => {
                    links += 1;
                    rest.extend(target.iter().rev().map(OsString::from));
                }
            },
        }
    }
    Ok(resolved)
}

fn link_target(path: &Path) -> io::Result<Option<PathBuf>> {
    match fs::read_link(path) {
        Err(error) if matches!(Errno::from_io_error(&error), Some(Errno::INVAL | Errno::NOENT | Errno::NOTDIR)) => {
            Ok(None)
        }
        target => target.map(Some),
    }
}
