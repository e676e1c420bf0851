//! A pool of threads that work through a list, while the calling thread collects their messages.
//!
//! Items begin in the order of the list, and every item that has begun is finished before [`run`] returns.

use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use splitbrain_core::base::SystemError;

/// Calls `work` on up to `jobs` threads, and `collect` on this one. The receiver disconnects when all workers have
/// returned. If `collect` returns earlier, no further item begins.
///
/// # Errors
/// No thread can be started, or `collect` fails.
pub fn run<T: Sync, M: Send, R, E: From<SystemError>>(
    items: &[T],
    jobs: NonZeroUsize,
    work: impl Fn(&Worker<'_, T, M>) + Sync,
    collect: impl FnOnce(Receiver<M>) -> Result<R, E>,
) -> Result<R, E> {
    let next = &AtomicUsize::new(0);
    let work = &work;
    thread::scope(|scope| {
        let (sender, receiver) = channel();
        for index in 0..jobs.get().min(items.len()) {
            let worker = Worker { index, items, next, sender: sender.clone() };
            let started = thread::Builder::new().spawn_scoped(scope, move || work(&worker));
            // Without the other threads, the work only takes longer.
            if index == 0 {
                started.map_err(SystemError::while_trying(|| "start a thread to run scripts".to_owned()))?;
            }
        }
        // The receiver disconnects only when this sender is gone too.
        drop(sender);
        let result = collect(receiver);
        // The scope waits for the workers, which must not begin items that nobody collects.
        next.store(items.len(), Ordering::Relaxed);
        result
    })
}

/// Returns the number of threads that the user has chosen, or else the number of CPU cores.
#[must_use]
pub fn count(chosen: Option<NonZeroUsize>) -> NonZeroUsize {
    chosen.or_else(|| thread::available_parallelism().ok()).unwrap_or(NonZeroUsize::MIN)
}

/// One thread of the pool.
#[derive(Debug)]
pub struct Worker<'a, T, M> {
    /// The number of the thread, from 0.
    pub index: usize,
    items: &'a [T],
    next: &'a AtomicUsize,
    sender: Sender<M>,
}

impl<T, M> Worker<'_, T, M> {
    /// Takes the next item, with its position in the list.
    pub fn take(&self) -> Option<(usize, &T)> {
        let position = self.next.fetch_add(1, Ordering::Relaxed);
        Some((position, self.items.get(position)?))
    }

    /// Sends a message to the collector. The message is dropped if the collector has returned.
    pub fn send(&self, message: M) {
        if self.sender.send(message).is_err() {
            self.cancel_rest();
        }
    }

    /// Keeps all workers from taking further items.
    pub fn cancel_rest(&self) {
        self.next.store(self.items.len(), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finished(jobs: usize, cancel_at: char) -> String {
        let work = |worker: &Worker<'_, char, char>| {
            while let Some((_, &item)) = worker.take() {
                if item == cancel_at {
                    worker.cancel_rest();
                }
                worker.send(item);
            }
        };
        let collect = |items: Receiver<char>| Ok::<_, SystemError>(Vec::from_iter(items));
        let mut items = run(&['a', 'b', 'c', 'd'], NonZeroUsize::new(jobs).unwrap(), work, collect).unwrap();
        items.sort_unstable();
        items.into_iter().collect()
    }

    #[test]
    fn each_item_is_taken_once_until_the_rest_is_cancelled() {
        assert_eq!([1, 2, 9].map(|jobs| finished(jobs, 'd')), ["abcd"; 3]);
        assert_eq!(finished(1, 'b'), "ab");
    }
}
