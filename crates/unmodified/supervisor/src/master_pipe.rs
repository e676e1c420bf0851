//! The pipe to the master, which holds back the outputs of a batch until its last step.
//!
//! Each write wakes the master, and so costs two context switches. But the master limits the real time of each step, and
//! must not blame one for those after it. So the watchdog's thread sends what it finds held.
//!
//! If the supervisor is killed, the held lines are lost, and the master reports its death at an earlier step.

use std::io::{self, Write as _};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// With more, the master would wake up for a full pipe anyway.
const MAX_HELD_BYTES: usize = 1 << 16;

/// The lines of finished steps. Like stdout, they belong to the whole process.
static HELD: Mutex<Vec<u8>> = Mutex::new(Vec::new());

/// Keeps lines until the next [`send`] or [`flush`].
pub fn hold(lines: &[u8]) -> io::Result<()> {
    let mut held = lock();
    held.extend_from_slice(lines);
    if held.len() > MAX_HELD_BYTES { write_held(&mut held) } else { Ok(()) }
}

/// Sends lines, after those that are held.
pub fn send(lines: &[u8]) -> io::Result<()> {
    let mut held = lock();
    if held.is_empty() {
        return write(lines);
    }
    held.extend_from_slice(lines);
    write_held(&mut held)
}

/// Sends the lines that are held. An error means that the master is gone, which the next read or write shows too.
pub fn flush() {
    let _ = write_held(&mut lock());
}

fn lock() -> MutexGuard<'static, Vec<u8>> {
    HELD.lock().unwrap_or_else(PoisonError::into_inner)
}

fn write_held(held: &mut Vec<u8>) -> io::Result<()> {
    let result = write(held);
    held.clear();
    result
}

fn write(lines: &[u8]) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(lines)?;
    out.flush()
}
