//! Forwards connections from a node with a network of its own to services outside of the run.
//!
//! The relay is a process in the network of the host. For each service the node's guard opens a listening socket in
//! the node's network, and sends it to the relay. The relay accepts connections there, and connects each of them with
//! the service.

use std::io::{self, Write as _};
use std::net::TcpListener;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::process::Stdio;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, copy_bidirectional};
use tokio::net::TcpStream;

use crate::command::own_command;
use crate::config::encode_config;
use crate::descriptors::{receive_descriptors, send_descriptors};
use crate::node_namespaces::RelayRoute;

/// The pause after a connection could not be accepted, for instance because too many files are open.
const PAUSE: Duration = Duration::from_millis(50);

/// Starts a relay in the current network namespace of this process. It ends when the returned socket is closed.
pub(super) fn start_relay(routes: &[RelayRoute]) -> io::Result<UnixStream> {
    let (mut socket, theirs) = UnixStream::pair()?;
    let mut command = own_command(std::process::id());
    command.arg("relay").stdin(OwnedFd::from(theirs)).stdout(Stdio::null()).spawn()?;
    socket.write_all(encode_config(&routes).as_bytes())?;
    Ok(socket)
}

/// Opens the listening sockets in the current network namespace of this process, and sends them to the relay.
pub(super) fn open_routes(relay: &UnixStream, routes: &[RelayRoute]) -> io::Result<()> {
    for route in routes {
        send_descriptors(relay, &[TcpListener::bind(route.from)?.as_fd()], &[0])?;
    }
    Ok(())
}

/// Forwards connections on these routes until the guard ends.
///
/// # Errors
/// The kernel refuses something.
pub fn relay(routes: &[RelayRoute]) -> io::Result<()> {
    let guard = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let _runtime_context = runtime.enter();
    for route in routes {
        let (_, mut listeners) = receive_descriptors(&guard, &mut [0])?;
        // No socket comes if the guard has ended, or could not make the network.
        let Some(listener) = listeners.pop().map(TcpListener::from) else { return Ok(()) };
        listener.set_nonblocking(true)?;
        runtime.spawn(serve(tokio::net::TcpListener::from_std(listener)?, route.clone()));
    }
    guard.set_nonblocking(true)?;
    let mut guard = tokio::net::UnixStream::from_std(guard)?;
    // The guard sends nothing else, so this read returns when the guard ends.
    runtime.block_on(guard.read_u8()).map(drop).or(Ok(()))
}

/// Accepts connections for one service, and forwards each of them in a task of its own.
async fn serve(listener: tokio::net::TcpListener, route: RelayRoute) {
    loop {
        match listener.accept().await {
            Ok((connection, _)) => drop(tokio::spawn(forward(connection, route.clone()))),
            Err(error) => {
                let (host, port) = &route.to;
                eprintln!("{host}:{port}, outside of the run, gets no more connections for now: {error}");
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}

/// Forwards one connection. If the service fails or cannot be reached, the node gets a reset, which it cannot take for
/// an ordinary end of the stream.
async fn forward(mut inside: TcpStream, route: RelayRoute) {
    let (host, port) = route.to;
    let forwarded = match TcpStream::connect((&*host, port)).await {
        Ok(mut outside) => copy_bidirectional(&mut inside, &mut outside).await.map(drop),
        Err(error) => {
            eprintln!("{host}:{port}, outside of the run, cannot be reached: {error}");
            Err(error)
        }
    };
    if forwarded.is_err() {
        // Without lingering the kernel resets the connection when it is closed. An error means that the node has closed
        // it already.
        let _ = inside.set_zero_linger();
    }
}
