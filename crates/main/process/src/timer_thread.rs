//! A thread that mostly sleeps, and ends when its handle is dropped.

use std::io;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Dropping this wakes the thread, and joins it.
#[derive(Debug)]
pub(super) struct TimerThread(Option<(Sender<()>, JoinHandle<()>)>);

impl TimerThread {
    /// Starts `work` with a function that sleeps. If that returns false, the handle was dropped, and `work` must return.
    pub fn start(work: impl FnOnce(&dyn Fn(Duration) -> bool) + Send + 'static) -> io::Result<Self> {
        let (stop, stopped) = channel();
        let sleep = move |time| stopped.recv_timeout(time) == Err(RecvTimeoutError::Timeout);
        let thread = thread::Builder::new().spawn(move || work(&sleep))?;
        Ok(Self(Some((stop, thread))))
    }
}

impl Drop for TimerThread {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            // An error is ignored: it stands for a panic of the thread, which was printed.
            let _ = thread.join();
        }
    }
}
