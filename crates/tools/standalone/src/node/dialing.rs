//! Opens connections: listens for them, and connects to servers, with growing pauses between the attempts.

use std::rc::Rc;
use std::sync::Arc;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, Semaphore};

use crate::node::bounds;
use crate::node::cluster::ServerAddress;
use crate::node::connection::{Inbox, InboxEvent};
use crate::node::system::{self, RealClock};
use splitbrain_core::base::{NodeName, Time};

/// Connects to a server, and again whenever `lost` is notified. Each connection goes to the inbox.
pub async fn dial(server: NodeName, address: ServerAddress, slots: Arc<Semaphore>, inbox: Rc<Inbox>, lost: Rc<Notify>) {
    let mut pause = bounds::FIRST_PAUSE;
    loop {
        let slot = Arc::clone(&slots).acquire_owned().await.expect("nothing closes the semaphore");
        match connect(server, &address).await {
            Ok(stream) => {
                let life = RealClock::begin();
                inbox.put(InboxEvent::Dialed(server, stream, slot));
                lost.notified().await;
                // A connection that ended soon was probably refused. The next attempt then waits for longer, as after a
                // failure.
                if life.now() >= Time(0) + bounds::STABLE_CONNECTION_TIME {
                    pause = bounds::FIRST_PAUSE;
                    continue;
                }
            }
            Err(event) => {
                drop(slot);
                inbox.put(event);
            }
        }
        system::pause(pause).await;
        pause = pause.times(2).min(bounds::LONGEST_PAUSE);
    }
}

/// Tries to connect to a server once. On failure it returns the event for the inbox.
async fn connect(server: NodeName, address: &ServerAddress) -> Result<TcpStream, InboxEvent> {
    let found = system::look_up(address).await.map_err(|error| InboxEvent::Unknown(server, error.to_string()))?;
    match system::within(bounds::CONNECT_LIMIT, TcpStream::connect(&*found)).await {
        Some(Ok(stream)) if !is_own(&stream) => Ok(stream),
        Some(_) | None => Err(InboxEvent::Unreachable(server)),
    }
}

/// Returns whether the kernel has connected a stream with itself. This happens on one machine, at a port without a
/// listener, if the kernel chooses the same port for the local end.
fn is_own(stream: &TcpStream) -> bool {
    match (stream.local_addr(), stream.peer_addr()) {
        (Ok(local), Ok(peer)) => local == peer,
        // The connection is broken already, and is discarded in the same way.
        (Err(_), _) | (_, Err(_)) => true,
    }
}

/// Accepts all connections, and puts them into the inbox.
pub async fn accept(listener: TcpListener, inbox: Rc<Inbox>) {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => inbox.put(InboxEvent::Accepted(stream)),
            // The process has too many open files. Some connections will close soon.
            Err(_) => system::pause(bounds::FIRST_PAUSE).await,
        }
    }
}
