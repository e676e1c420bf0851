//! The operating system, as a node in real time uses it: clock, random numbers, signals, host names, and the thread on
//! which the node runs.
//!
//! The simulator uses none of this: its time is virtual, and every random choice follows from the seed.

use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use nix::sys::signal::SigSet;
use nix::sys::stat::{Mode, umask};
use splitbrain_core::base::{Span, SystemError, Time};
use splitbrain_os::open_files;
use splitbrain_os::signals::{ending_signals, note_signal};
use tokio::runtime::{Builder, LocalOptions};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep_until};
use tokio_stream::wrappers::SignalStream;
use tokio_stream::{StreamExt as _, StreamMap};

use crate::node::cluster::ServerAddress;

/// A clock that counts microseconds since its start, and never goes back.
#[derive(Clone, Copy, Debug)]
pub struct RealClock {
    began: Instant,
}

impl RealClock {
    /// Returns a clock that starts now, at zero.
    #[must_use]
    pub fn begin() -> Self {
        Self { began: Instant::now() }
    }

    /// Returns the current time.
    #[must_use]
    pub fn now(&self) -> Time {
        Time(u64::try_from(self.began.elapsed().as_micros()).unwrap_or(u64::MAX))
    }

    /// Waits until this time, or forever if there is none.
    pub async fn wait_until(&self, time: Option<Time>) {
        match time {
            Some(Time(microseconds)) => sleep_until(self.began + Duration::from_micros(microseconds)).await,
            None => std::future::pending().await,
        }
    }
}

/// Waits for this time.
pub async fn pause(span: Span) {
    tokio::time::sleep(Duration::from_micros(span.0)).await;
}

/// Returns the result of `work`, or `None` if it takes longer than `limit`.
pub async fn within<T>(limit: Span, work: impl Future<Output = T>) -> Option<T> {
    tokio::time::timeout(Duration::from_micros(limit.0), work).await.ok()
}

/// The number of random bits at the end of a session number. The bits above them are the time at which the session
/// started.
const RANDOM_BITS: u32 = 22;

/// Returns a random number of 64 bits, which practically no other disk or session has.
///
/// # Errors
/// The operating system provides no random numbers.
pub fn unique_number() -> Result<u64, SystemError> {
    getrandom::u64()
        .map_err(io::Error::other)
        .map_err(SystemError::while_trying(|| "generate a random number".to_owned()))
}

/// Returns the number of a new client session. It begins with the time, so it is greater than those of the client's
/// earlier sessions. It ends with random bits, so two sessions of the same millisecond differ.
///
/// # Errors
/// The operating system provides no random numbers.
pub fn session_number() -> Result<u64, SystemError> {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let milliseconds = u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX >> RANDOM_BITS);
    let random = unique_number()? & ((1 << RANDOM_BITS) - 1);
    Ok(milliseconds << RANDOM_BITS | random)
}

/// The [signals](ending_signals) that end a node.
pub struct Signals(StreamMap<i32, SignalStream>);

impl Signals {
    /// Installs handlers. From now on these signals do not end the process by themselves.
    ///
    /// # Errors
    /// The operating system refuses.
    pub fn listen() -> Result<Self, SystemError> {
        let listen = |number| Ok((number, SignalStream::new(signal(SignalKind::from_raw(number))?)));
        let signals: io::Result<_> = ending_signals().into_iter().map(listen).collect();
        Ok(Self(signals.map_err(SystemError::while_trying(|| "install signal handlers".to_owned()))?))
    }

    /// Waits for one of the signals, and stores which one it was.
    pub async fn received(&mut self) {
        let (signal, ()) = self.0.next().await.expect("streams of signals do not end");
        note_signal(signal);
    }
}

/// Resolves an address at this moment, because a host name may refer to another address later. IPv4 addresses come
/// first.
///
/// # Errors
/// The name is unknown, or no name server answers.
pub async fn look_up(address: &ServerAddress) -> io::Result<Vec<SocketAddr>> {
    let (host, port) = (address.host.clone(), address.port);
    if let Ok(known) = host.parse::<IpAddr>() {
        return Ok(vec![(known, port).into()]);
    }
    // Resolving a name blocks for as long as the name server takes. A thread of its own does not keep the process from
    // ending, as a thread of the runtime would.
    let (answer, answered) = oneshot::channel();
    std::thread::Builder::new().name("names".to_owned()).spawn(move || {
        let found = (host.as_str(), port).to_socket_addrs().map(Vec::from_iter);
        // The caller may have stopped waiting.
        let _ = answer.send(found);
    })?;
    let mut found = answered.await.map_err(io::Error::other)??;
    found.sort_by_key(SocketAddr::is_ipv6);
    Ok(found)
}

/// The number of tasks that run before the kernel is asked for new events. It usually exceeds the number of
/// connections, so messages that arrived together are handled together, and their records are synced once.
const TASKS_BETWEEN_POLLS: u32 = 1024;

/// Runs `main` and the tasks that it starts on this thread, until `main` is done.
///
/// # Errors
/// The operating system provides no event queue.
///
/// # Panics
/// If `main` panics.
pub fn run<T: 'static>(main: impl Future<Output = T> + 'static) -> Result<T, SystemError> {
    open_files::raise_limit();
    let runtime = Builder::new_current_thread()
        .enable_all()
        .event_interval(TASKS_BETWEEN_POLLS)
        .global_queue_interval(TASKS_BETWEEN_POLLS)
        .build_local(LocalOptions::default());
    let runtime = runtime.map_err(SystemError::while_trying(|| "start the event loop".to_owned()))?;
    // As a task, `main` runs after the readers that were woken together with it, and finds everything that they have
    // read.
    Ok(runtime.block_on(async { spawn_local(main).await.expect("nothing aborts this task") }))
}

/// Lets only the owner access the files that this process creates, and makes a write past `ulimit -f` fail with an
/// error, which can be reported. The process must not have other threads yet, because only later ones inherit that.
pub fn prepare_to_write_files() {
    umask(Mode::S_IRWXG | Mode::S_IRWXO);
    // Blocking a valid signal cannot fail.
    let _ = SigSet::from(nix::sys::signal::SIGXFSZ).thread_block();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_session_has_a_greater_number() {
        let first = session_number().unwrap();
        let later = || session_number().unwrap() >> RANDOM_BITS;
        while later() == first >> RANDOM_BITS {}
        assert!(first < session_number().unwrap());
        assert!(first >> RANDOM_BITS > 1_700_000_000_000, "milliseconds since 1970");
    }
}
