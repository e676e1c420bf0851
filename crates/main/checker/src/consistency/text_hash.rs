//! Hashes of texts. A search compares values millions of times, and texts with many appends are long.
//!
//! Two texts count as equal if their lengths and two hashes are equal. Different texts of one history have equal ones
//! less often than once in 10^30 histories. The hash of two joined texts is computed from their hashes.

/// The prime modulus of the hashes, 2^61 - 1.
const MODULUS: u64 = (1 << 61) - 1;
/// The bases of both hashes, which are polynomials: any large numbers.
const BASES: [u64; 2] = [1_162_261_467_981_234_567, 1_853_020_188_851_841_533];

/// A string, represented by its length and two hashes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TextHash {
    hashes: [u64; 2],
    /// Each base to the power of the text's length. The hashes of a string in front of this one are multiplied by it.
    powers: [u64; 2],
}

impl TextHash {
    /// The empty text.
    pub const EMPTY: Self = Self { hashes: [0, 0], powers: [1, 1] };

    /// Returns the hash of a string.
    pub fn of(text: &str) -> Self {
        let mut hash = Self::EMPTY;
        for byte in text.bytes() {
            // Without the 1, leading zero bytes would not change the hashes.
            hash = hash.concat(Self { hashes: [u64::from(byte) + 1; 2], powers: BASES });
        }
        hash
    }

    /// Returns both hashes as one number.
    pub fn fingerprint(self) -> u128 {
        u128::from(self.hashes[0]) << 64 | u128::from(self.hashes[1])
    }

    /// Returns the hash of this text with another one after it.
    pub fn concat(self, suffix: Self) -> Self {
        let hashes = std::array::from_fn(|base| {
            let shifted = product(self.hashes[base], suffix.powers[base]);
            (shifted + suffix.hashes[base]) % MODULUS
        });
        let powers = std::array::from_fn(|base| product(self.powers[base], suffix.powers[base]));
        Self { hashes, powers }
    }
}

/// Multiplies modulo [`MODULUS`].
fn product(one: u64, other: u64) -> u64 {
    // 2^61 is 1 under this modulus, so the high bits are added to the low ones. That spares a division of 128 bits.
    let product = u128::from(one) * u128::from(other);
    ((product >> 61) as u64 + (product as u64 & MODULUS)) % MODULUS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concatenated_hashes_equal_hash_of_concatenation() {
        assert_eq!(TextHash::of("ab").concat(TextHash::of("c")), TextHash::of("abc"));
        assert_eq!(TextHash::of("abc").concat(TextHash::EMPTY), TextHash::EMPTY.concat(TextHash::of("abc")));
        let texts = ["", "a", "b", "aa", "ab", "ba", "\0", "\0\0"];
        for one in texts {
            assert_eq!(texts.iter().filter(|other| TextHash::of(other) == TextHash::of(one)).count(), 1, "{one:?}");
        }
    }
}
