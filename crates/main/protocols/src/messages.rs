//! Defines `protocol_messages!`, which generates the messages of a protocol from one list, with their two encodings.
//!
//! - JSON, on the pipes of lockstep: `{"type":"accepted","ballot":{"number":3,"server":"s1"},"length":7}`.
//! - Binary, between standalone servers: as `postcard` writes the enum, which is the position of the variant in the
//!   list and then the fields in order, without names. This form is short and fast, and does not describe itself.
//!
//! Messages carry no version. A change of a message, or of its position in the list, changes the binary form. It needs
//! a new version in the handshake of connections (splitbrain-standalone), or another build would misread the message.

use serde::Serialize;
use serde::de::{Deserialize as _, DeserializeOwned, Deserializer, Error as _};
use splitbrain_core::base::{NodeName, limits};
use splitbrain_core::machine::{DecodeError, Violation};

/// Refuses a term, or the number of a ballot, that is more than [`limits::TERMS_AHEAD`] ahead of `known`. Elections do
/// not get that far, and a forged number near the greatest one would leave none for the next leader.
pub fn check_term(from: NodeName, term: u64, known: u64) -> Result<(), Violation> {
    if term > known.saturating_add(limits::TERMS_AHEAD) {
        return Err(Violation(format!(
            "{from} sent term {term}, which is too far ahead of the highest known term, {known}"
        )));
    }
    Ok(())
}

/// Generates the messages of a protocol from a list: the enum, a conversion from each message, and
/// [`Message`](splitbrain_core::machine::Message) with both encodings.
///
/// ```text
/// protocol_messages! {
///     /// A message between servers.
///     #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
///     pub enum PaxosMessage {
///         /// See [`Heartbeat`].
///         Heartbeat(Heartbeat) = "heartbeat",
///         /// See [`Accept`].
///         Accept(Rc<Accept>) = "accept",
///     }
/// }
/// ```
///
/// Each message is a struct with named fields, none of them `type`, and a plain `serde` derive. `postcard` cannot read
/// back a type that writes other fields than it reads, or that has to know the type of the next value in advance.
/// Messages that are long or have several recipients are behind an `Rc`. The names of message types consist of letters
/// and `_`.
macro_rules! protocol_messages {
    (
        $(#[$attribute:meta])*
        pub enum $name:ident {
            $($(#[$of_variant:meta])* $variant:ident($message:ty) = $kind:literal,)+
        }
    ) => {
        $(#[$attribute])*
        pub enum $name {
            $($(#[$of_variant])* $variant($message),)+
        }

        $(impl From<$message> for $name {
            fn from(message: $message) -> Self {
                Self::$variant(message)
            }
        })+

        impl splitbrain_core::machine::Message for $name {
            fn kinds() -> &'static [&'static str] {
                &[$($kind),+]
            }

            fn kind(&self) -> &'static str {
                match self {
                    $(Self::$variant(_) => $kind,)+
                }
            }

            fn encode(&self, out: &mut Vec<u8>) {
                match self {
                    $(Self::$variant(message) => splitbrain_core::wire::json::write_typed(out, $kind, message),)+
                }
            }

            fn decode(kind: &str, body: &str) -> Option<serde_json::Result<Self>> {
                match kind {
                    $($kind => Some(serde_json::from_str(body).map(Self::$variant)),)+
                    _ => None,
                }
            }

            fn encode_binary(&self, out: &mut Vec<u8>) {
                crate::messages::encode_binary(self, out);
            }

            fn decode_binary(bytes: &[u8]) -> Result<Self, splitbrain_core::machine::DecodeError> {
                crate::messages::decode_binary(bytes)
            }
        }
    };
}

pub(crate) use protocol_messages;

/// Appends a message in the binary form of `postcard`.
pub fn encode_binary(message: &impl Serialize, out: &mut Vec<u8>) {
    postcard::to_io(message, out).expect("memory takes any number of bytes");
}

/// Decodes the one message that `bytes` consist of.
///
/// A forged length cannot reserve much memory: `postcard` knows how many bytes are left, and `serde` reserves at most a
/// mebibyte ahead of the elements.
///
/// # Errors
/// If `bytes` are not exactly one message.
pub fn decode_binary<M: DeserializeOwned>(bytes: &[u8]) -> Result<M, DecodeError> {
    match postcard::take_from_bytes(bytes) {
        Ok((message, [])) => Ok(message),
        Ok((_, rest)) => {
            Err(DecodeError(format!("{} trailing bytes after the message ({} in total)", rest.len(), bytes.len())))
        }
        Err(error) => Err(DecodeError(format!(
            "cannot decode {} bytes as a message of this protocol: {error}; all servers must run the same build",
            bytes.len()
        ))),
    }
}

/// Reads a term, or the number of a ballot. A message with a term above [`limits::GREATEST_TERM`] is refused: a server
/// that adopted the term would have no number left for the next election.
///
/// # Errors
/// If the value is not a number, or too great.
pub fn read_term<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    let term = u64::deserialize(deserializer)?;
    if term <= limits::GREATEST_TERM {
        Ok(term)
    } else {
        Err(D::Error::custom(format!("the term {term} is greater than the maximum, {}", limits::GREATEST_TERM)))
    }
}

#[cfg(test)]
pub mod forms;
