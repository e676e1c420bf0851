//! The messages between a node and its disk: what the node did to its files, and whether the disk is full.
//!
//! A node writes its files itself, in its own directory, and reports each change here, in order among its other
//! outputs. So the master knows for every output what a power loss would leave.

use std::borrow::Cow;
use std::fmt;

use serde::Deserialize;
use serde::Serialize;
use serde::de::{Deserializer, Error as _};

use crate::wire::json::{ObjectWriter, parse_whole};

/// The name of the pseudo-node for files. It receives `append`, `sync`, `rename` and `truncate`, and sends `full` and
/// `space`.
pub const DISK: &str = "disk";

/// The name of the file that most nodes write to. It is a constant so that parsing it needs no allocation.
const LOG: &str = "log";

/// The longest name of a file, in bytes.
const FILE_NAME_BYTES: usize = 64;

/// The name of a file in a node's directory: letters, digits, `_`, `-` and `.`, but no `.` at the beginning.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(transparent)]
pub struct FileName(Cow<'static, str>);

impl FileName {
    /// Returns the name of the file in which splitbrain's own servers keep their records.
    pub fn log() -> Self {
        Self(Cow::Borrowed(LOG))
    }

    /// Returns the name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for FileName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for FileName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = Cow::<'de, str>::deserialize(deserializer)?;
        if name == LOG {
            return Ok(Self::log());
        }
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.');
        let fits = (1..=FILE_NAME_BYTES).contains(&name.len()) && !name.starts_with('.');
        if fits && name.bytes().all(is_allowed) {
            Ok(Self(Cow::Owned(name.into_owned())))
        } else {
            Err(D::Error::custom(format!(
                "`{}` is not a valid file name (a name has 1 to {FILE_NAME_BYTES} characters from A-Z, a-z, 0-9, `_`, \
                 `-` and `.`, and does not start with `.`)",
                name.escape_debug()
            )))
        }
    }
}

/// A change that a node made to its files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskOutput {
    /// The node appended to a file, which was created if it did not exist.
    Append {
        /// The file.
        file: FileName,
        /// The length of the file after the change, in bytes.
        length: u64,
    },
    /// The node needs the present content of a file to survive a power loss.
    Sync {
        /// The file.
        file: FileName,
    },
    /// The node wants a file renamed, in place of any file that has the new name. The change is durable at once. The
    /// master renames the file after `done`: if the node did, a crash before this output could not bring back the
    /// replaced file.
    Rename {
        /// The file.
        file: FileName,
        /// The new name of the file.
        to: FileName,
    },
    /// The node shortened a file, for example to remove a frame that a power loss left incomplete. The change is
    /// durable at once, even if the node crashes in this step: the removed bytes are gone, and nothing depended on
    /// them.
    Truncate {
        /// The file.
        file: FileName,
        /// The length of the file after the change, in bytes.
        length: u64,
    },
}

impl DiskOutput {
    /// Appends the output as JSON.
    pub fn encode(&self, out: &mut Vec<u8>) {
        // `parse_encoded` relies on this order of the fields.
        let mut object = ObjectWriter::begin(out);
        match self {
            Self::Append { file, length } => {
                object.word("type", "append").word("file", file.as_str()).number("length", *length)
            }
            Self::Sync { file } => object.word("type", "sync").word("file", file.as_str()),
            Self::Rename { file, to } => {
                object.word("type", "rename").word("file", file.as_str()).word("to", to.as_str())
            }
            Self::Truncate { file, length } => {
                object.word("type", "truncate").word("file", file.as_str()).number("length", *length)
            }
        };
        object.end();
    }

    /// Parses the most common outputs, which splitbrain's own servers write at nearly every step, as
    /// [`DiskOutput::encode`] writes them. Returns `None` for any other text, valid or not, which the caller gives to
    /// the JSON parser.
    fn parse_encoded(body: &str) -> Option<Self> {
        if body == r#"{"type":"sync","file":"log"}"# {
            return Some(Self::Sync { file: FileName::log() });
        }
        let length = body.strip_prefix(r#"{"type":"append","file":"log","length":"#)?.strip_suffix('}')?;
        Some(Self::Append { file: FileName::log(), length: parse_whole(length)? })
    }

    /// Decodes a body of the type `kind`. Returns `None` if `kind` is no type of a disk output.
    ///
    /// # Errors
    /// If the body has such a type but not its fields.
    pub fn decode(kind: &str, body: &str) -> Option<serde_json::Result<Self>> {
        #[derive(Deserialize)]
        struct FileOnly {
            file: FileName,
        }
        #[derive(Deserialize)]
        struct WithLength {
            file: FileName,
            length: u64,
        }
        #[derive(Deserialize)]
        struct WithName {
            file: FileName,
            to: FileName,
        }
        if let Some(common) = Self::parse_encoded(body) {
            return Some(Ok(common));
        }
        match kind {
            "append" => {
                Some(serde_json::from_str(body).map(|WithLength { file, length }| Self::Append { file, length }))
            }
            "sync" => Some(serde_json::from_str(body).map(|FileOnly { file }| Self::Sync { file })),
            "rename" => Some(serde_json::from_str(body).map(|WithName { file, to }| Self::Rename { file, to })),
            "truncate" => {
                Some(serde_json::from_str(body).map(|WithLength { file, length }| Self::Truncate { file, length }))
            }
            _ => None,
        }
    }
}

/// Writes the output as transcripts name it: `append log`.
impl fmt::Display for DiskOutput {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Append { file, .. } => write!(formatter, "append {file}"),
            Self::Sync { file } => write!(formatter, "sync {file}"),
            Self::Rename { file, to } => write!(formatter, "rename {file} {to}"),
            Self::Truncate { file, .. } => write!(formatter, "truncate {file}"),
        }
    }
}

/// Whether a node's disk has free space. While it is full, the node must make its appends fail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskSpace {
    /// The disk has free space.
    #[default]
    Space,
    /// The disk is full.
    Full,
}

impl DiskSpace {
    /// Returns the `type` of the line that reports this state to the node.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Space => "space",
            Self::Full => "full",
        }
    }
}

/// A line from the disk: `{"type":"full"}` or `{"type":"space"}`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, serde::Deserialize)]
pub struct DiskSpaceChange {
    /// The state from now on.
    #[serde(rename = "type")]
    pub room: DiskSpace,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_outputs_have_the_documented_format() {
        let file = FileName::log;
        for (kind, output, expected) in [
            (
                "append",
                DiskOutput::Append { file: file(), length: 512 },
                r#"{"type":"append","file":"log","length":512}"#,
            ),
            ("sync", DiskOutput::Sync { file: file() }, r#"{"type":"sync","file":"log"}"#),
            (
                "rename",
                DiskOutput::Rename { file: file(), to: FileName("log.old".into()) },
                r#"{"type":"rename","file":"log","to":"log.old"}"#,
            ),
            (
                "truncate",
                DiskOutput::Truncate { file: file(), length: 0 },
                r#"{"type":"truncate","file":"log","length":0}"#,
            ),
        ] {
            let mut json = Vec::new();
            output.encode(&mut json);
            assert_eq!(String::from_utf8(json).unwrap(), expected);
            assert_eq!(DiskOutput::decode(kind, expected).unwrap().unwrap(), output);
        }
    }

    #[test]
    fn file_name_cannot_leave_the_data_directory() {
        for name in ["", ".", "..", "a/b", "../log", "/etc/passwd", "a b", "é", "a\0", &"x".repeat(65)] {
            assert!(serde_json::from_value::<FileName>(name.into()).is_err(), "{name}");
        }
        for name in ["log", "vote.tmp", "a-b_C.9", &"x".repeat(64)] {
            assert!(serde_json::from_value::<FileName>(name.into()).is_ok(), "{name}");
        }
    }
}
