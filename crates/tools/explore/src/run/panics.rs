//! Catches the panics of servers in memory, and keeps them from being printed.
//!
//! Shrinking a script repeats its panic hundreds of times. The hook that prints panics belongs to the whole program,
//! whose other tests run in other threads. So it is wrapped once, and skipped only in a thread that is catching.

use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;
use std::thread;

thread_local! {
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
}

/// A panic. Displayed, it is its message.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct CaughtPanic(String);

/// Calls `run`. If that panics, prints nothing.
///
/// # Errors
/// If `run` panics.
pub fn catch_quietly<T>(run: impl FnOnce() -> T) -> Result<T, CaughtPanic> {
    static WRAPPING: Once = Once::new();
    // A thread that panics may not change the hook. And if a panic aborts, the hook prints its only trace.
    if cfg!(panic = "unwind") && !thread::panicking() {
        WRAPPING.call_once(wrap_hook);
    }
    let was_catching = IS_CATCHING.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(run));
    IS_CATCHING.set(was_catching);
    result.map_err(|panic| {
        let formatted = panic.downcast_ref::<String>().map(String::as_str);
        let literal = panic.downcast_ref::<&str>().copied();
        CaughtPanic(formatted.or(literal).unwrap_or("no panic message").to_owned())
    })
}

fn wrap_hook() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        if !IS_CATCHING.get() {
            print(panic);
        }
    }));
}
