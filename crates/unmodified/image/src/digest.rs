//! The SHA-256 and SHA-512 digests by which the parts of an image refer to each other.

use std::fmt;
use std::io::{self, Read};

use serde::Deserialize;
use sha2::{Digest as _, Sha256, Sha512};

/// A digest. It has only hexadecimal digits, and is therefore safe in a path.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct BlobDigest {
    algorithm: DigestAlgorithm,
    hex: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DigestAlgorithm {
    Sha256,
    Sha512,
}

impl TryFrom<String> for BlobDigest {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let digest = text.split_once(':').and_then(|(_, digits)| Self::from_hex(digits));
        digest.filter(|digest| digest.to_string() == text).ok_or_else(|| {
            format!("expected `sha256:` and 64 hexadecimal digits, or `sha512:` and 128, found {text:?}")
        })
    }
}

impl fmt::Display for BlobDigest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.algorithm_name(), self.hex)
    }
}

impl BlobDigest {
    /// Returns the SHA-256 digest.
    pub fn of(bytes: &[u8]) -> Self {
        Self { algorithm: DigestAlgorithm::Sha256, hex: const_hex::encode(Sha256::digest(bytes)) }
    }

    /// The number of digits determines the algorithm.
    pub fn from_hex(digits: &str) -> Option<Self> {
        let algorithm = match digits.len() {
            64 => DigestAlgorithm::Sha256,
            128 => DigestAlgorithm::Sha512,
            _ => return None,
        };
        let is_valid = digits.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'));
        is_valid.then(|| Self { algorithm, hex: digits.to_owned() })
    }

    pub fn algorithm_name(&self) -> &'static str {
        match self.algorithm {
            DigestAlgorithm::Sha256 => "sha256",
            DigestAlgorithm::Sha512 => "sha512",
        }
    }

    pub fn hex(&self) -> &str {
        &self.hex
    }
}

/// Hashes what is read through it, to compare that with a digest.
pub struct DigestReader<'a> {
    inner: &'a mut dyn Read,
    expected: &'a BlobDigest,
    hasher: BlobHasher,
}

enum BlobHasher {
    Sha256(Sha256),
    Sha512(Sha512),
}

impl<'a> DigestReader<'a> {
    pub fn new(inner: &'a mut dyn Read, expected: &'a BlobDigest) -> Self {
        let hasher = match expected.algorithm {
            DigestAlgorithm::Sha256 => BlobHasher::Sha256(Sha256::new()),
            DigestAlgorithm::Sha512 => BlobHasher::Sha512(Sha512::new()),
        };
        Self { inner, expected, hasher }
    }

    /// Reads the rest, and fails unless everything has the expected digest.
    pub fn verify(mut self) -> io::Result<()> {
        io::copy(&mut self, &mut io::sink())?;
        let hex = match self.hasher {
            BlobHasher::Sha256(hasher) => const_hex::encode(hasher.finalize()),
            BlobHasher::Sha512(hasher) => const_hex::encode(hasher.finalize()),
        };
        let expected = self.expected;
        let found = BlobDigest { algorithm: expected.algorithm, hex };
        if found == *expected {
            return Ok(());
        }
        Err(io::Error::other(format!(
            "wrong digest: expected {expected}, found {found}; the image is damaged, so save it again"
        )))
    }
}

impl Read for DigestReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.inner.read(buffer)?;
        match &mut self.hasher {
            BlobHasher::Sha256(hasher) => hasher.update(&buffer[..length]),
            BlobHasher::Sha512(hasher) => hasher.update(&buffer[..length]),
        }
        Ok(length)
    }
}
