//! Reads the shared secret of a cluster from its file (`--secret-file`).
//!
//! Only a key derived from the secret is kept, and neither an error nor `Debug` shows it.
//!
//! Deliberately missing: key stretching. The secret is a random string, not a password.

use std::fmt;
use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use sha2::{Digest as _, Sha256};
use splitbrain_core::base::shell_word;

use crate::node::bounds::{MAX_SECRET_BYTES, MIN_SECRET_BYTES};

/// The command that creates a secret file.
const RECIPE: &str = "(umask 077; head -c 32 /dev/urandom | base64 > FILE)";
/// Separates our key from other uses of the same secret.
const KEY_LABEL: &[u8] = b"splitbrain shared secret\0";
/// The permission bits that let the group and other users read a file.
const READABLE_BY_OTHERS: u32 = 0o044;

/// The secret that all nodes of a cluster share.
#[derive(Clone)]
pub struct Secret {
    key: [u8; 32],
}

/// Why a secret file cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("cannot use the secret file {}: {problem}. Use a copy of the cluster's secret, or create the first one with `{RECIPE}`", .path.display())]
pub struct SecretError {
    path: PathBuf,
    problem: Problem,
}

#[derive(Debug, thiserror::Error)]
enum Problem {
    #[error(transparent)]
    Unreadable(#[from] io::Error),
    #[error("it is a directory")]
    Directory,
    #[error("it is empty")]
    Empty,
    #[error("the secret is shorter than {MIN_SECRET_BYTES} bytes, so it could be guessed")]
    Short,
    #[error("it is larger than {MAX_SECRET_BYTES} bytes")]
    Large,
}

impl Secret {
    /// Reads the secret in a file or pipe. Also returns a warning if other users can read the file.
    ///
    /// # Errors
    /// The file cannot be read, or its size is out of range.
    pub fn in_file(path: &Path) -> Result<(Self, Option<String>), SecretError> {
        Self::read(path).map_err(|problem| SecretError { path: path.to_owned(), problem })
    }

    fn read(path: &Path) -> Result<(Self, Option<String>), Problem> {
        let file = File::open(path)?;
        let metadata = file.metadata()?;
        if metadata.is_dir() {
            return Err(Problem::Directory);
        }
        let mut contents = Vec::new();
        // A device such as /dev/urandom has no end.
        file.take(MAX_SECRET_BYTES as u64 + 1).read_to_end(&mut contents)?;
        let is_exposed = metadata.is_file() && metadata.permissions().mode() & READABLE_BY_OTHERS != 0;
        let warning =
            is_exposed.then(|| format!("other users can read the secret file; run `chmod 600 {}`", shell_word(path)));
        Ok((Self::parse(&contents)?, warning))
    }

    fn parse(mut contents: &[u8]) -> Result<Self, Problem> {
        if contents.len() > MAX_SECRET_BYTES {
            return Err(Problem::Large);
        }
        // Editors add and convert the last line break.
        while let [rest @ .., b'\r' | b'\n'] = contents {
            contents = rest;
        }
        match contents.len() {
            0 => Err(Problem::Empty),
            1..MIN_SECRET_BYTES => Err(Problem::Short),
            _ => Ok(Self { key: Sha256::new_with_prefix(KEY_LABEL).chain_update(contents).finalize().into() }),
        }
    }

    /// Returns the pre-shared key for Noise.
    pub(crate) fn key(&self) -> &[u8; 32] {
        &self.key
    }

    /// Returns a secret that consists of one repeated byte.
    #[cfg(test)]
    pub(crate) fn repeating(byte: u8) -> Self {
        Self::parse(&[byte; MIN_SECRET_BYTES]).unwrap()
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Secret").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_trailing_line_breaks_are_ignored() {
        let key = |end: &str| Secret::parse(format!("{}{end}", "s".repeat(32)).as_bytes()).unwrap().key;
        for end in ["\n", "\r\n", "\n\n"] {
            assert_eq!(key(end), key(""), "{end:?}");
        }
        for end in [" ", "\nsecond line", "\0"] {
            assert_ne!(key(end), key(""), "{end:?}");
        }
    }

    #[test]
    fn the_size_is_checked_at_both_limits() {
        let parse = |size, end: &[u8]| Secret::parse(&[&vec![b's'; size], end].concat());
        assert!(matches!(parse(0, b"\r\n"), Err(Problem::Empty)));
        assert!(matches!(parse(MIN_SECRET_BYTES - 1, b"\n"), Err(Problem::Short)));
        assert!(parse(MIN_SECRET_BYTES, b"").is_ok() && parse(MAX_SECRET_BYTES, b"").is_ok());
        assert!(matches!(parse(MAX_SECRET_BYTES + 1, b""), Err(Problem::Large)));
    }

    #[test]
    fn debug_output_hides_the_key() {
        assert_eq!(format!("{:?}", Secret::repeating(b's')), "Secret { .. }");
    }
}
