//! The frames of a log. All records of one write form one frame, so that a torn write can be recognized.
//!
//! ```text
//! offset  bytes
//!      0      4  magic: "SBF1"
//!      4      4  CRC-32 of everything behind it, the zeros at the end included
//!      8      8  sequence number, from 0
//!     16      4  length of the records, in bytes
//!     20        records: each its length (4 bytes), then its bytes
//!               zeros, up to the next multiple of 512
//! ```
//!
//! All numbers are little-endian. A disk writes 512 bytes as a whole or not at all. Frames begin at multiples of 512,
//! so a good frame after a corrupt one is found without the length in the corrupt one.
//!
//! Deliberately missing: the contents of records, and access to files.

use serde::{Deserialize, Serialize};

/// The offset and the length of each frame are multiples of this, in bytes.
pub const SECTOR_BYTES: usize = 512;
/// The first bytes of a frame. The digit is the version of the format.
const MAGIC: &[u8; 4] = b"SBF1";
const CHECKSUM: std::ops::Range<usize> = 4..8;
const SEQUENCE: std::ops::Range<usize> = 8..16;
const LENGTH: std::ops::Range<usize> = 16..20;
/// The length of a header, in bytes.
pub const HEADER_BYTES: usize = 20;
/// The size of the length that precedes each record, in bytes.
const RECORD_PREFIX_BYTES: usize = 4;

/// Appends one frame to `out`.
///
/// # Panics
/// If the records take more than 4 GiB, which is far above the limit for one step.
pub fn write(sequence: u64, records: &[Vec<u8>], out: &mut Vec<u8>) {
    let start = out.len();
    let length: usize = records.iter().map(|record| RECORD_PREFIX_BYTES + record.len()).sum();
    let encode_length = |length: usize| u32::try_from(length).expect("a frame takes less than 4 GiB").to_le_bytes();
    out.extend_from_slice(MAGIC);
    // The checksum covers everything after it, so it is filled in last.
    out.extend_from_slice(&[0; 4]);
    out.extend_from_slice(&sequence.to_le_bytes());
    out.extend_from_slice(&encode_length(length));
    for record in records {
        out.extend_from_slice(&encode_length(record.len()));
        out.extend_from_slice(record);
    }
    let padded_length = (HEADER_BYTES + length).next_multiple_of(SECTOR_BYTES);
    out.resize(start + padded_length, 0);
    let checksum = crc32fast::hash(&out[start + CHECKSUM.end..]);
    out[start..][CHECKSUM].copy_from_slice(&checksum.to_le_bytes());
}

/// The first bytes of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FrameHeader {
    checksum: u32,
    /// The number of the frame in its log, from 0.
    pub sequence: u64,
    records_length: u32,
}

impl FrameHeader {
    /// Reads the header with which `bytes` begin, if they begin with one. It may be corrupt.
    #[must_use]
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let header = bytes.get(..HEADER_BYTES)?;
        if !header.starts_with(MAGIC) {
            return None;
        }
        Some(Self {
            checksum: u32::from_le_bytes(header[CHECKSUM].try_into().ok()?),
            sequence: u64::from_le_bytes(header[SEQUENCE].try_into().ok()?),
            records_length: u32::from_le_bytes(header[LENGTH].try_into().ok()?),
        })
    }

    /// Returns the length of the frame in bytes, with its header and the zeros at its end.
    #[must_use]
    pub fn frame_length(&self) -> u64 {
        (HEADER_BYTES as u64 + u64::from(self.records_length)).next_multiple_of(SECTOR_BYTES as u64)
    }

    /// Returns the records of the frame with this header, or `None` if it is incomplete or its checksum is wrong.
    #[must_use]
    pub fn records(&self, frame: &[u8]) -> Option<Vec<Vec<u8>>> {
        if frame.len() as u64 != self.frame_length() || crc32fast::hash(&frame[CHECKSUM.end..]) != self.checksum {
            return None;
        }
        let length = usize::try_from(self.records_length).ok()?;
        records_of(&frame[HEADER_BYTES..][..length])
    }
}

/// Returns whether `bytes` begin with the magic of a frame, or are a prefix of it.
#[must_use]
pub fn begins_as_frame(bytes: &[u8]) -> bool {
    bytes.iter().zip(MAGIC).all(|(found, expected)| found == expected)
}

/// Splits the contents of a frame into its records. Returns `None` if a length exceeds the frame.
fn records_of(mut bytes: &[u8]) -> Option<Vec<Vec<u8>>> {
    let mut records = Vec::new();
    while !bytes.is_empty() {
        let (prefix, rest) = bytes.split_first_chunk::<RECORD_PREFIX_BYTES>()?;
        let length = usize::try_from(u32::from_le_bytes(*prefix)).ok()?;
        let (record, rest) = rest.split_at_checked(length)?;
        records.push(record.to_vec());
        bytes = rest;
    }
    Some(records)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_has_the_documented_bytes() {
        let mut log = Vec::new();
        write(5, &[b"abc".to_vec()], &mut log);
        assert_eq!(log.len(), 512);
        assert_eq!(&log[..4], b"SBF1");
        assert_eq!(log[4..8], crc32fast::hash(&log[8..]).to_le_bytes());
        assert_eq!(&log[8..27], b"\x05\0\0\0\0\0\0\0\x07\0\0\0\x03\0\0\0abc");
        assert!(log[27..].iter().all(|byte| *byte == 0));
    }
}
