//! Presents writes as a blockchain, by the rules in `docs/writing/stores.md`.

use crate::json::{field, unquoted};

/// Returns a block for each `write` request.
pub fn blocks(requests: &[String]) -> Vec<String> {
    let mut blocks = Vec::new();
    let mut previous: Option<String> = None;
    for request in requests {
        let body = field(request, "body");
        let operation = format!("put {} {}", unquoted(field(body, "key")), unquoted(field(body, "value")));
        let nonce = (0..).find(|nonce| sha256(&format!("{operation}{nonce}")).ends_with(['0', '1', '2'])).unwrap();
        let hash = sha256(&format!("{operation}{nonce}{}", previous.as_deref().unwrap_or("None")));
        let link = previous.map_or("null".to_owned(), |previous| format!(r#""{previous}""#));
        let origin = format!(r#""client":{},"request":{}"#, field(request, "src"), field(body, "msg_id"));
        let proof = format!(r#""nonce":{nonce},"previous":{link},"hash":"{hash}""#);
        blocks.push(format!(r#"{{"height":{},"operation":"{operation}",{origin},{proof}}}"#, blocks.len() + 1));
        previous = Some(hash);
    }
    blocks
}

/// SHA-256, whose constants are the fractional parts of roots of the first primes.
fn sha256(text: &str) -> String {
    let primes = (2..312_u32).filter(|number| (2..*number).all(|divisor| number % divisor != 0)).map(f64::from);
    let fraction = |root: f64| (root.fract() * 2_f64.powi(32)) as u32;
    let constants: Vec<u32> = primes.clone().map(f64::cbrt).map(fraction).collect();
    let mut hash: Vec<u32> = primes.take(8).map(f64::sqrt).map(fraction).collect();

    let mut padded = text.as_bytes().to_vec();
    padded.push(0x80);
    padded.resize((padded.len() + 8).next_multiple_of(64) - 8, 0);
    padded.extend((text.len() as u64 * 8).to_be_bytes());
    for chunk in padded.chunks(64) {
        let mut state: [u32; 8] = hash[..].try_into().unwrap();
        for (word, constant) in schedule(chunk).into_iter().zip(&constants) {
            state = round(state, word.wrapping_add(*constant));
        }
        hash = hash.iter().zip(state).map(|(old, new)| old.wrapping_add(new)).collect();
    }
    hash.iter().map(|word| format!("{word:08x}")).collect()
}

fn schedule(chunk: &[u8]) -> Vec<u32> {
    let mix = |word: u32, first, second, shift| word.rotate_right(first) ^ word.rotate_right(second) ^ (word >> shift);
    let mut words: Vec<u32> = chunk.chunks(4).map(|bytes| u32::from_be_bytes(bytes.try_into().unwrap())).collect();
    for index in 16..64 {
        let early = mix(words[index - 15], 7, 18, 3);
        let late = mix(words[index - 2], 17, 19, 10);
        words.push(sum([words[index - 16], early, words[index - 7], late]));
    }
    words
}

fn round([a, b, c, d, e, f, g, h]: [u32; 8], input: u32) -> [u32; 8] {
    let mix = |word: u32, bits: [u32; 3]| bits.iter().fold(0, |mixed, bits| mixed ^ word.rotate_right(*bits));
    let first = sum([h, mix(e, [6, 11, 25]), (e & f) ^ (!e & g), input]);
    let second = sum([mix(a, [2, 13, 22]), (a & b) ^ (a & c) ^ (b & c)]);
    [sum([first, second]), a, b, c, sum([d, first]), e, f, g]
}

fn sum<const N: usize>(words: [u32; N]) -> u32 {
    words.into_iter().fold(0, u32::wrapping_add)
}
