//! Checks of the JSON and the binary form of a protocol's messages.

use proptest::prelude::*;
use splitbrain_core::machine::Message;
use splitbrain_core::wire::envelope::kind_of;

/// Huge numbers, to be put where a message may have a length.
const HUGE_LENGTHS: [u64; 3] = [1 << 32, 1 << 60, u64::MAX];

/// Asserts that each message survives both encodings. Its binary form has to be refused if it is truncated or extended.
/// With a huge number instead of a byte it has to be refused, or to be another valid message.
///
/// `samples` hold at least one message of each type, in the order of the protocol's list. Returns their JSON, one line
/// for each message.
pub fn assert_both_forms<M: Message + PartialEq>(samples: &[M]) -> String {
    let mut kinds: Vec<_> = samples.iter().map(Message::kind).collect();
    kinds.dedup();
    assert_eq!(kinds, M::kinds(), "of each type a message, in this order");
    assert!(M::decode("nonsense", "{}").is_none());
    for sample in samples.iter() {
        assert_binary(sample);
    }
    samples.iter().map(|message| assert_json(message) + "\n").collect()
}

fn assert_json<M: Message + PartialEq>(message: &M) -> String {
    let mut json = Vec::new();
    message.encode(&mut json);
    let json = String::from_utf8(json).unwrap();
    let kind = kind_of(&json).unwrap();
    assert_eq!(kind, message.kind());
    assert_eq!(&M::decode(&kind, &json).expect("a listed type").unwrap(), message);
    json
}

fn assert_binary<M: Message + PartialEq>(message: &M) {
    let bytes = encoded(message);
    let index = M::kinds().iter().position(|kind| *kind == message.kind());
    assert_eq!(index, Some(bytes[0].into()), "a message begins with its index in the list");
    assert_eq!(M::decode_binary(&bytes).as_ref(), Ok(message));
    for length in 0..bytes.len() {
        assert!(M::decode_binary(&bytes[..length]).is_err(), "{message:?} is taken from {length} of its bytes");
    }
    assert!(M::decode_binary(&[&bytes[..], &[0]].concat()).is_err(), "{message:?} is taken with a byte behind it");
    for at in 0..bytes.len() {
        for length in HUGE_LENGTHS {
            let length = postcard::to_stdvec(&length).unwrap();
            assert_taken_or_refused::<M>(&[&bytes[..at], &length, &bytes[at + 1..]].concat());
        }
    }
}

/// Asserts that bytes are refused, or decode to a message that survives another encoding.
pub fn assert_taken_or_refused<M: Message + PartialEq>(bytes: &[u8]) {
    if let Ok(message) = M::decode_binary(bytes) {
        assert_eq!(M::decode_binary(&encoded(&message)), Ok(message));
    }
}

fn encoded<M: Message>(message: &M) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.encode_binary(&mut bytes);
    bytes
}

/// Generates invalid messages: arbitrary bytes, arbitrary bytes after the position of a variant, and samples with
/// changed bytes in the middle.
pub fn garbage<M: Message>(samples: &[M]) -> impl Strategy<Value = Vec<u8>> {
    let indices = 0..samples.len() as u8 + 1;
    let messages: Vec<_> = samples.iter().map(encoded).collect();
    let any_bytes = || prop::collection::vec(any::<u8>(), 0..64);
    let small_bytes = prop::collection::vec(0..4_u8, 0..64);
    let behind =
        (indices, prop_oneof![any_bytes(), small_bytes]).prop_map(|(index, rest)| [&[index], &rest[..]].concat());
    let within = (prop::sample::select(messages), any::<prop::sample::Index>(), 0..4_usize, any_bytes());
    let within = within.prop_map(|(mut message, at, removed, mut added)| {
        let at = at.index(message.len());
        added.truncate(4);
        message.splice(at..(at + removed).min(message.len()), added);
        message
    });
    prop_oneof![any_bytes(), behind, within]
}
