//! Encrypts the byte stream of a connection as Noise transport messages, each preceded by its length in two bytes.
//!
//! Messages are independent of frames: one message holds all frames of a batch, and a long frame spans several. A
//! message that was changed, dropped, repeated or reordered fails to decrypt, and none of its bytes is passed on.
//!
//! Deliberately missing: padding, so sizes and times are visible; and rekeying within a connection.

use std::cell::{Cell, RefCell};

use bytes::{Buf as _, BufMut as _, BytesMut};
use snow::TransportState;

/// The size of a message's length field, in bytes.
const LENGTH_BYTES: usize = 2;
/// The size of a message's authentication tag, in bytes.
const TAG_BYTES: usize = 16;
/// The longest plaintext of one message, in bytes (Noise specification, section 3).
const MAX_PLAINTEXT_BYTES: usize = u16::MAX as usize - TAG_BYTES;

/// The keys and nonces of one connection, for both directions.
#[derive(Debug)]
pub struct Cipher {
    transport: RefCell<TransportState>,
    has_decrypted: Cell<bool>,
}

/// A message is not the next one that the other end has encrypted.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("received data that fails authentication; it was changed in transit")]
pub struct DecryptionError;

impl Cipher {
    /// Returns the cipher that a key exchange has produced.
    pub fn new(transport: TransportState) -> Self {
        Self { transport: RefCell::new(transport), has_decrypted: Cell::new(false) }
    }

    /// Encrypts `plaintext` in as few messages as possible, and appends them to `wire`.
    pub fn encrypt(&self, plaintext: &[u8], wire: &mut BytesMut) {
        let mut transport = self.transport.borrow_mut();
        for piece in plaintext.chunks(MAX_PLAINTEXT_BYTES) {
            let length = piece.len() + TAG_BYTES;
            wire.put_u16(u16::try_from(length).expect("a piece fits into a message"));
            transport.write_message(piece, grow(wire, length)).expect("there is room, and 2^64 nonces last");
        }
    }

    /// Takes the first message from `wire`, and appends its contents to `plaintext`. Returns false if the message is
    /// incomplete.
    ///
    /// # Errors
    /// The message is not authentic. The connection must be closed.
    pub fn decrypt(&self, wire: &mut BytesMut, plaintext: &mut BytesMut) -> Result<bool, DecryptionError> {
        let Some((length, rest)) = wire.split_first_chunk::<LENGTH_BYTES>() else { return Ok(false) };
        let length = usize::from(u16::from_be_bytes(*length));
        let Some(message) = rest.get(..length) else { return Ok(false) };
        let authentic = plaintext.len();
        let room = grow(plaintext, length.checked_sub(TAG_BYTES).ok_or(DecryptionError)?);
        if self.transport.borrow_mut().read_message(message, room).is_err() {
            plaintext.truncate(authentic);
            return Err(DecryptionError);
        }
        wire.advance(LENGTH_BYTES + length);
        self.has_decrypted.set(true);
        Ok(true)
    }

    /// Returns whether an authentic message has arrived since the last call.
    pub fn take_activity(&self) -> bool {
        self.has_decrypted.take()
    }
}

/// Appends `bytes` zeros to a buffer, and returns them.
fn grow(buffer: &mut BytesMut, bytes: usize) -> &mut [u8] {
    let start = buffer.len();
    buffer.resize(start + bytes, 0);
    &mut buffer[start..]
}
