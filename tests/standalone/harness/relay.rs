//! An untrusted network: a relay that records what it forwards, and can change a bit or stop without closing anything.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

/// Forwards what it gets to a server, over a connection of its own for each that it accepts.
pub struct Relay {
    /// Where it listens.
    pub port: u16,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    /// How often it has fallen silent.
    silences: AtomicU32,
    /// The ends of silent connections, which stay open as long as the relay.
    silent: Mutex<Vec<[TcpStream; 2]>>,
    /// The bytes of each connection so far: those to the server, then those from it.
    recordings: Mutex<Vec<Vec<u8>>>,
    /// Whether to change the next bytes from the server.
    must_flip: AtomicBool,
}

impl Relay {
    /// A relay to the server at that port of this machine.
    pub fn to(server: u16) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("there are free ports");
        let port = listener.local_addr().expect("it listens").port();
        let shared = Arc::new(Shared::default());
        let relay = Self { port, shared: Arc::clone(&shared) };
        thread::spawn(move || {
            for near in listener.incoming().flatten() {
                // The server may not run yet: the connection is closed then.
                let Ok(far) = TcpStream::connect((Ipv4Addr::LOCALHOST, server)) else { continue };
                let began = shared.silences.load(Ordering::Relaxed);
                for (from, to) in [(&near, &far), (&far, &near)] {
                    // Otherwise small frames wait for delayed acknowledgments. This fails if the end is already closed.
                    let _ = to.set_nodelay(true);
                    let ends = [from, to].map(|end| end.try_clone().expect("a socket"));
                    let mut recordings = shared.recordings.lock().unwrap();
                    let (shared, index) = (Arc::clone(&shared), recordings.len());
                    recordings.push(Vec::new());
                    thread::spawn(move || forward(ends, &shared, began, index));
                }
            }
        });
        relay
    }

    /// Forwards nothing more on the connections that there are, and keeps them open. Later ones are as good as ever.
    pub fn fall_silent(&self) {
        self.shared.silences.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the bytes of each connection so far: those to the server, then those from it.
    pub fn recordings(&self) -> Vec<Vec<u8>> {
        self.shared.recordings.lock().unwrap().clone()
    }

    /// Flips the last bit of the next bytes that the server sends.
    pub fn flip_a_bit_from_the_server(&self) {
        self.shared.must_flip.store(true, Ordering::Relaxed);
    }
}

fn forward([mut from, mut to]: [TcpStream; 2], shared: &Shared, began: u32, recording: usize) {
    let is_from_server = recording % 2 == 1;
    let mut buffer = [0; 4096];
    loop {
        let count = from.read(&mut buffer).unwrap_or(0);
        if shared.silences.load(Ordering::Relaxed) != began {
            return shared.silent.lock().unwrap().push([from, to]);
        }
        shared.recordings.lock().unwrap()[recording].extend(&buffer[..count]);
        if count > 0 && is_from_server && shared.must_flip.swap(false, Ordering::Relaxed) {
            buffer[count - 1] ^= 1;
        }
        if count == 0 || to.write_all(&buffer[..count]).is_err() {
            // Either end may have closed it already.
            let _ = (from.shutdown(Shutdown::Both), to.shutdown(Shutdown::Both));
            return;
        }
    }
}
