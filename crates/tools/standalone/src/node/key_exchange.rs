//! Begins a connection between nodes with a secret: a Noise handshake, which yields the connection's [`Cipher`].
//!
//! The node that has dialed sends an offer, and the other one replies or refuses. In the pattern `NNpsk0` both messages
//! carry a fresh public key and are authenticated with the secret, so recorded traffic stays private even if the secret
//! leaks later. An offer can be replayed, so it carries no data and proves nothing: a node counts as authenticated only
//! when its introduction has been decrypted, with keys that depend on the reply.
//!
//! Both messages begin like an introduction of [another version](ProtocolVersion::encrypted), which a node
//! without a secret refuses with a reason.
//!
//! Deliberately missing: any negotiation, so there is nothing to downgrade; and a key for each node.

use serde::{Deserialize, Serialize};
use snow::{Builder, HandshakeState};
use splitbrain_core::base::NodeName;

use crate::node::cipher::Cipher;
use crate::node::frame::{self, Frame};
use crate::node::handshake::{HandshakeError, ProtocolVersion};
use crate::node::secret::Secret;

/// The Noise protocol. With hardware support, AES-GCM is several times as fast as ChaChaPoly on short messages.
const NOISE_PROTOCOL: &str = "Noise_NNpsk0_25519_AESGCM_SHA256";
/// Binds the keys to this product and version.
const PROLOGUE: &[u8] = b"splitbrain 2";
/// The size of both Noise handshake messages, in bytes: a public key, and the tag of an empty payload.
const MESSAGE_BYTES: usize = 32 + 16;

/// Why a key exchange failed. Anything in it that came from the other end is unauthenticated.
#[derive(Debug, PartialEq, Eq)]
pub enum KeyExchangeError {
    /// The other end refuses this node, with this reason.
    RefusedByPeer(String),
    /// This node refuses the other end, which may have claimed a name.
    Refused(Option<NodeName>, HandshakeError),
    /// The connection has ended, with the reason in words.
    Closed(String),
}

/// An offer or a reply.
#[derive(Serialize, Deserialize)]
struct KeyFrame<'a> {
    /// The number of [`Frame::Introduction`].
    kind: u32,
    version: ProtocolVersion,
    #[serde(with = "serde_bytes")]
    message: &'a [u8],
}

/// The key exchange of a node that has dialed, and waits for the reply.
pub struct Offer(HandshakeState);

impl Offer {
    /// Begins a key exchange. Returns the frame to send, with its length field.
    ///
    /// # Errors
    /// The operating system provides no random numbers.
    pub fn new(secret: &Secret) -> Result<(Self, Vec<u8>), KeyExchangeError> {
        let mut state = builder(secret).build_initiator().map_err(failed)?;
        let offer = write(&mut state)?;
        Ok((Self(state), offer))
    }

    /// Ends the key exchange with the first frame of the other end.
    ///
    /// # Errors
    /// The frame is a refusal, or is not the reply of a node with the secret to this very offer.
    pub fn finish(mut self, reply: &[u8]) -> Result<Cipher, KeyExchangeError> {
        if let Ok(Frame::Refused(why)) = frame::read(reply) {
            return Err(KeyExchangeError::RefusedByPeer(why));
        }
        read(&mut self.0, reply)?;
        Ok(Cipher::new(self.0.into_transport_mode().map_err(failed)?))
    }
}

/// Answers the first frame of a connection that this node has accepted. Returns the frame to send, with its length
/// field.
///
/// # Errors
/// The frame is not an offer that was made with the secret.
pub fn reply(secret: &Secret, offer: &[u8]) -> Result<(Cipher, Vec<u8>), KeyExchangeError> {
    let mut state = builder(secret).build_responder().map_err(failed)?;
    read(&mut state, offer)?;
    let reply = write(&mut state)?;
    Ok((Cipher::new(state.into_transport_mode().map_err(failed)?), reply))
}

fn builder(secret: &Secret) -> Builder<'_> {
    let builder = Builder::new(NOISE_PROTOCOL.parse().expect("the name is valid"));
    builder.prologue(PROLOGUE).and_then(|builder| builder.psk(0, secret.key())).expect("each is set once")
}

fn write(state: &mut HandshakeState) -> Result<Vec<u8>, KeyExchangeError> {
    let mut message = [0; MESSAGE_BYTES];
    state.write_message(&[], &mut message).map_err(failed)?;
    Ok(frame::encode(&KeyFrame { kind: 0, version: ProtocolVersion::encrypted(), message: &message }))
}

fn read(state: &mut HandshakeState, bytes: &[u8]) -> Result<(), KeyExchangeError> {
    let refuse = |error| KeyExchangeError::Refused(None, error);
    if frame::read_version(bytes).map_err(refuse)? != ProtocolVersion::encrypted() {
        let introduction = frame::read_introduction(bytes).map_err(refuse)?;
        return Err(KeyExchangeError::Refused(Some(introduction.node), HandshakeError::missing_secret()));
    }
    match postcard::take_from_bytes(bytes) {
        Ok((KeyFrame { message, .. }, [])) if message.len() == MESSAGE_BYTES => {
            state.read_message(message, &mut []).map(drop).map_err(|_| refuse(HandshakeError::wrong_secret()))
        }
        Ok(_) | Err(_) => Err(refuse(HandshakeError("the peer sent an invalid key exchange".to_owned()))),
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is an argument of `map_err`")]
fn failed(error: snow::Error) -> KeyExchangeError {
    KeyExchangeError::Closed(format!("the key exchange failed: {error}"))
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;

    use bytes::BytesMut;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use test_series::case_count;
    use tokio::io::AsyncWriteExt as _;
    use tokio::task::spawn_local;

    use super::*;
    use crate::node::cipher::DecryptionError;
    use crate::node::frame::FrameReader;
    use crate::node::system;

    fn secret() -> Secret {
        Secret::repeating(b's')
    }

    /// Returns a frame without its length field.
    fn body(frame: &[u8]) -> &[u8] {
        &frame[4..]
    }

    /// Returns the ciphers of the node that has dialed, and of the other one.
    fn ciphers() -> (Cipher, Cipher) {
        let (state, offer) = Offer::new(&secret()).unwrap();
        let (accepted, reply) = reply(&secret(), body(&offer)).unwrap();
        (state.finish(body(&reply)).unwrap(), accepted)
    }

    fn encrypted(cipher: &Cipher, plaintext: &[u8]) -> BytesMut {
        let mut wire = BytesMut::new();
        cipher.encrypt(plaintext, &mut wire);
        wire
    }

    fn decrypted(cipher: &Cipher, wire: &[u8]) -> Result<BytesMut, DecryptionError> {
        let (mut wire, mut plaintext) = (BytesMut::from(wire), BytesMut::new());
        while cipher.decrypt(&mut wire, &mut plaintext)? {}
        Ok(plaintext)
    }

    #[test]
    fn another_secret_is_refused() {
        let (_, offer) = Offer::new(&Secret::repeating(b't')).unwrap();
        let error = reply(&secret(), body(&offer)).unwrap_err();
        assert_eq!(error, KeyExchangeError::Refused(None, HandshakeError::wrong_secret()));
    }

    #[test]
    fn a_node_without_a_secret_recognizes_an_offer() {
        let (_, offer) = Offer::new(&secret()).unwrap();
        assert_eq!(frame::read_introduction(body(&offer)), Err(HandshakeError::unexpected_secret()));
    }

    #[test]
    fn a_changed_or_truncated_offer_is_refused() {
        let (_, offer) = Offer::new(&secret()).unwrap();
        for index in 0..body(&offer).len() {
            let mut changed = body(&offer).to_vec();
            assert!(reply(&secret(), &changed[..index]).is_err(), "{index}");
            changed[index] ^= 1;
            assert!(reply(&secret(), &changed).is_err(), "{index}");
        }
    }

    #[test]
    fn replay_from_another_connection_is_rejected() {
        let (state, offer) = Offer::new(&secret()).unwrap();
        let (_, first_reply) = reply(&secret(), body(&offer)).unwrap();
        let recorded = encrypted(&state.finish(body(&first_reply)).unwrap(), b"introduction");
        let (again, _) = reply(&secret(), body(&offer)).unwrap();
        assert_eq!(decrypted(&again, &recorded), Err(DecryptionError));
        assert!(Offer::new(&secret()).unwrap().0.finish(body(&first_reply)).is_err());
        let (state, offer) = Offer::new(&secret()).unwrap();
        assert!(state.finish(body(&offer)).is_err(), "an echo is no reply");
    }

    #[test]
    fn a_repeated_dropped_or_reflected_message_fails() {
        let (sender, receiver) = ciphers();
        let [first, _, third] = [b"1", b"2", b"3"].map(|plaintext| encrypted(&sender, plaintext));
        assert_eq!(decrypted(&sender, &first), Err(DecryptionError));
        assert_eq!(decrypted(&receiver, &first).unwrap(), b"1"[..]);
        assert_eq!(decrypted(&receiver, &first), Err(DecryptionError));
        assert_eq!(decrypted(&receiver, &third), Err(DecryptionError));
    }

    #[test]
    fn a_message_with_a_flipped_bit_yields_no_data_and_is_no_keepalive() {
        let (sender, receiver) = ciphers();
        let wire = encrypted(&sender, b"put a 1");
        for bit in 0..wire.len() * 8 {
            let (mut changed, mut plaintext) = (wire.clone(), BytesMut::new());
            changed[bit / 8] ^= 1 << (bit % 8);
            // With a greater length, the message is incomplete.
            assert_ne!(receiver.decrypt(&mut changed, &mut plaintext), Ok(true), "{bit}");
            assert!(plaintext.is_empty() && !receiver.take_activity(), "{bit}");
        }
        assert!(decrypted(&receiver, &wire).is_ok() && receiver.take_activity());
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(case_count(32, 8)))]

        /// The reply is in the same stream, because encrypted bytes may be read together with it.
        #[test]
        fn frames_survive_any_batches_and_any_splits_of_the_stream(
            sizes in vec(prop_oneof![4 => 0..200usize, 1 => 65_500..65_530usize, 1 => 0..140_000usize], 1..5),
            batches in vec(prop_oneof![1..50usize, 1..200_000usize], 0..6),
            reads in vec(prop_oneof![1..4usize, 1..100usize, 1..100_000usize], 0..40),
        ) {
            let payloads: Vec<Vec<u8>> = sizes.iter().map(|size| (0..=250).cycle().take(*size).collect()).collect();
            let plaintext: Vec<_> = payloads.iter().flat_map(|payload| Frame::Peer(payload).to_bytes()).collect();
            let (state, offer) = Offer::new(&secret()).unwrap();
            let (sender, reply) = reply(&secret(), body(&offer)).unwrap();
            let mut wire = BytesMut::from(&reply[..]);
            for batch in split(&plaintext, &batches) {
                sender.encrypt(&batch, &mut wire);
            }
            let received = system::run(receive(state, split(&wire, &reads))).unwrap();
            let received: Vec<_> = received.iter().map(|bytes| frame::read(bytes).unwrap()).collect();
            prop_assert!(received == payloads.iter().map(|payload| Frame::Peer(payload)).collect::<Vec<_>>());
        }
    }

    /// Splits bytes into pieces of these sizes, and the rest.
    fn split(mut bytes: &[u8], sizes: &[usize]) -> Vec<Vec<u8>> {
        let mut take = |size: usize| bytes.split_off(..size.min(bytes.len())).unwrap().to_vec();
        sizes.iter().chain([&usize::MAX]).map(|size| take(*size)).collect()
    }

    /// Reads a reply and all frames after it from a stream that arrives in pieces.
    async fn receive(offer: Offer, pieces: Vec<Vec<u8>>) -> Vec<BytesMut> {
        let (mut writer, stream) = tokio::io::duplex(1 << 20);
        spawn_local(async move {
            for piece in pieces {
                writer.write_all(&piece).await.unwrap();
                tokio::task::yield_now().await;
            }
        });
        let (mut reader, mut frames) = (FrameReader::new(stream), Vec::new());
        let cipher = offer.finish(&reader.next().await.unwrap()).unwrap();
        reader.decrypt_with(Rc::new(cipher));
        reader.set_limit(1 << 20);
        while let Ok(frame) = reader.next().await {
            frames.push(frame);
        }
        frames
    }
}
