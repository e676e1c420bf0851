//! Passes a configuration to a helper process, as the first bytes of its standard input.
//!
//! Unlike an argument, it may have any size. Each helper of a chain reads exactly its own bytes, so it leaves the next
//! helper its configuration, and a program only its input. Processes that need just a few short values get arguments.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Read, Write as _};
use std::ops::Deref;
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::process::Child;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The number of decimal digits in the length that precedes the JSON.
const LENGTH_DIGITS: usize = 10;

/// Returns the text that [`receive_config`] reads.
#[must_use]
pub fn encode_config(config: &impl Serialize) -> String {
    let json = serde_json::to_string(config).expect("a configuration has text keys and raw paths");
    format!("{:0LENGTH_DIGITS$}{json}", json.len())
}

/// Writes [encoded](encode_config) configurations to the standard input of a child, which must be a pipe.
pub fn send_configs(child: &mut Child, configs: &str) {
    // An error means that the child has exited, and its exit status says more.
    let _ = child.stdin.as_mut().expect("started with a pipe").write_all(configs.as_bytes());
}

/// Reads the configuration of this process.
///
/// # Errors
/// Standard input does not begin with one.
pub fn receive_config<T: DeserializeOwned>() -> io::Result<T> {
    // `Stdin` would read ahead.
    let mut input = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    Ok(serde_json::from_str(&read_frame(&mut input)?)?)
}

fn read_frame(input: &mut dyn Read) -> io::Result<String> {
    let length = io::read_to_string(input.take(LENGTH_DIGITS as u64))?;
    let length = length.parse().map_err(|_| io::Error::other("standard input has no configuration"))?;
    io::read_to_string(input.take(length))
}

/// A path in a configuration. Unlike a `PathBuf`, it can be serialized if it is not UTF-8.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RawPath(OsString);

impl<T: Into<PathBuf>> From<T> for RawPath {
    fn from(path: T) -> Self {
        Self(path.into().into_os_string())
    }
}

impl Deref for RawPath {
    type Target = Path;

    fn deref(&self) -> &Path {
        Path::new(&self.0)
    }
}

impl AsRef<Path> for RawPath {
    fn as_ref(&self) -> &Path {
        self
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStringExt as _;

    use super::*;

    #[test]
    fn each_helper_reads_only_its_own_configuration() {
        let paths = [b"/tmp/\xff\n".to_vec(), vec![b'x'; 1_000]].map(|path| RawPath(OsString::from_vec(path)));
        let text = paths.each_ref().map(encode_config).concat() + "for the program";
        let mut input = text.as_bytes();
        for path in paths {
            assert_eq!(serde_json::from_str::<RawPath>(&read_frame(&mut input).unwrap()).unwrap(), path);
        }
        assert_eq!(input, b"for the program");
        assert!(read_frame(&mut input).is_err());
    }
}
