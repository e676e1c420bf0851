//! The bytes that wait to be written to one connection.
//!
//! With a secret, frames are held until the key exchange has ended, and are then encrypted a batch at a time. So no
//! frame leaves in plaintext accidentally.

use std::rc::Rc;

use bytes::{Buf as _, BytesMut};

use crate::node::bounds;
use crate::node::cipher::Cipher;

/// The send buffer of a connection.
#[derive(Debug)]
pub struct Outbound {
    protection: Protection,
    /// The frames that are not encrypted yet. Without a secret there are none.
    batch: BytesMut,
    /// The bytes that the kernel has not accepted yet.
    wire: BytesMut,
}

/// How the frames of a connection are protected.
#[derive(Clone, Debug)]
pub enum Protection {
    /// The node has no secret.
    Plaintext,
    /// The key exchange has not succeeded yet.
    AwaitingKeys,
    /// The key exchange has produced this cipher.
    Encrypted(Rc<Cipher>),
}

impl Outbound {
    /// Returns an empty buffer.
    pub fn new(protection: Protection) -> Self {
        Self { protection, batch: BytesMut::new(), wire: BytesMut::new() }
    }

    /// Returns how frames are protected.
    pub fn protection(&self) -> &Protection {
        &self.protection
    }

    /// Encrypts the frames that were held, and all later ones.
    pub fn encrypt_with(&mut self, cipher: Rc<Cipher>) {
        self.protection = Protection::Encrypted(cipher);
    }

    /// Adds frames.
    pub fn add(&mut self, frames: &[u8]) {
        match self.protection {
            Protection::Plaintext => self.wire.extend_from_slice(frames),
            Protection::AwaitingKeys | Protection::Encrypted(_) => self.batch.extend_from_slice(frames),
        }
    }

    /// Adds a frame of the key exchange, which is not encrypted.
    pub fn add_key_exchange(&mut self, frame: &[u8]) {
        assert!(matches!(self.protection, Protection::AwaitingKeys), "a key exchange is in progress");
        self.wire.extend_from_slice(frame);
    }

    /// Returns the number of bytes that wait.
    pub fn bytes(&self) -> usize {
        self.batch.len() + self.wire.len()
    }

    /// Returns the bytes that can be written now.
    pub fn writable(&mut self) -> &[u8] {
        if let Protection::Encrypted(cipher) = &self.protection {
            cipher.encrypt(&self.batch, &mut self.wire);
            self.batch.clear();
            shrink(&mut self.batch);
        }
        &self.wire
    }

    /// Removes the first `count` of the [writable](Self::writable) bytes.
    pub fn advance(&mut self, count: usize) {
        self.wire.advance(count);
        shrink(&mut self.wire);
    }
}

/// Returns the memory after a long backlog: a node may have thousands of connections.
fn shrink(buffer: &mut BytesMut) {
    if buffer.is_empty() && buffer.capacity() > bounds::BACKLOG_BYTES {
        *buffer = BytesMut::new();
    }
}
