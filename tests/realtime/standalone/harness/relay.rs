//! A network that loses everything from one moment on: a relay that stops forwarding, and closes nothing.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU32, Ordering};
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
                    let ends = [from, to].map(|end| end.try_clone().expect("a socket"));
                    let shared = Arc::clone(&shared);
                    thread::spawn(move || forward(ends, &shared, began));
                }
            }
        });
        relay
    }

    /// Forwards nothing more on the connections that there are, and keeps them open. Later ones are as good as ever.
    pub fn fall_silent(&self) {
        self.shared.silences.fetch_add(1, Ordering::Relaxed);
    }
}

fn forward([mut from, mut to]: [TcpStream; 2], shared: &Shared, began: u32) {
    let mut buffer = [0; 4096];
    loop {
        let count = from.read(&mut buffer).unwrap_or(0);
        if shared.silences.load(Ordering::Relaxed) != began {
            return shared.silent.lock().unwrap().push([from, to]);
        }
        if count == 0 || to.write_all(&buffer[..count]).is_err() {
            // Either end may have closed it already.
            let _ = (from.shutdown(Shutdown::Both), to.shutdown(Shutdown::Both));
            return;
        }
    }
}
