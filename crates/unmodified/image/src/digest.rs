//! The SHA-256 digests by which the parts of an image refer to each other.

use std::io::{self, Read};

use serde::Deserialize;
use sha2::{Digest as _, Sha256};

/// A digest, as 64 hexadecimal digits. It is therefore safe in a path.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct BlobDigest(String);

impl TryFrom<String> for BlobDigest {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let digest = text.strip_prefix("sha256:").and_then(Self::from_hex);
        digest.ok_or_else(|| format!("expected `sha256:` and 64 hexadecimal digits, found {text:?}"))
    }
}

impl BlobDigest {
    pub fn of(bytes: &[u8]) -> Self {
        Self(const_hex::encode(Sha256::digest(bytes)))
    }

    pub fn from_hex(digits: &str) -> Option<Self> {
        let is_valid = digits.len() == 64 && digits.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'));
        is_valid.then(|| Self(digits.to_owned()))
    }

    pub fn hex(&self) -> &str {
        &self.0
    }

    pub fn expect(&self, expected: &Self) -> io::Result<()> {
        if self == expected {
            return Ok(());
        }
        Err(io::Error::other(format!(
            "wrong digest: expected sha256:{}, found sha256:{}; the image is damaged, so save it again",
            expected.0, self.0
        )))
    }
}

/// Hashes what is read through it.
pub struct DigestReader<'a> {
    inner: &'a mut dyn Read,
    hasher: Sha256,
}

impl<'a> DigestReader<'a> {
    pub fn new(inner: &'a mut dyn Read) -> Self {
        Self { inner, hasher: Sha256::new() }
    }

    /// Reads the rest, and returns the digest of everything.
    pub fn finish(mut self) -> io::Result<BlobDigest> {
        io::copy(&mut self, &mut io::sink())?;
        Ok(BlobDigest(const_hex::encode(self.hasher.finalize())))
    }
}

impl Read for DigestReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.inner.read(buffer)?;
        self.hasher.update(&buffer[..length]);
        Ok(length)
    }
}
