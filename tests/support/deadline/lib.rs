//! Gives each test a deadline, so that no wait in it can hang `cargo test`.
//!
//! `#[macro_use] extern crate test_deadline;` replaces `#[test]` throughout a crate. At its deadline a test fails, the
//! children of its thread are killed, and the other tests go on.
//!
//! Deliberately missing: stopping the test's threads, which end with the test program.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;
use std::{env, fs, panic, thread};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
pub use test_deadline_macro::test;

/// Long enough for any quick test on a busy machine.
const DEADLINE: Duration = Duration::from_secs(15 * 60);
/// Long enough for the whole series of a slow test without optimization, and for QEMU.
const LONG_DEADLINE: Duration = Duration::from_secs(60 * 60);

/// Runs the body of a test.
pub fn run(body: fn()) {
    let runs_slow_tests = env::args_os().any(|argument| argument == "--ignored" || argument == "--include-ignored");
    // `.ci/arm64` sets the variable.
    let is_emulated = option_env!("SPLITBRAIN_TESTS_EMULATED").is_some();
    let is_long = runs_slow_tests || test_series::runs_all_cases() || is_emulated;
    run_within(if is_long { LONG_DEADLINE } else { DEADLINE }, body);
}

fn run_within(deadline: Duration, body: fn()) {
    // The thread sends its directory in `/proc`, and drops the sender when it ends.
    let (sender, receiver) = channel();
    // The message of a panic names the test by its thread.
    let name = thread::current().name().unwrap_or("test").to_owned();
    let spawned = thread::Builder::new().name(name).spawn(move || {
        sender.send(fs::canonicalize("/proc/thread-self")).expect("the receiver waits");
        body();
    });
    let test = spawned.expect("a thread");
    let directory = receiver.recv().expect("the thread has started");
    if let Err(RecvTimeoutError::Timeout) = receiver.recv_timeout(deadline) {
        // Not every kernel lists children.
        let children = directory.and_then(|directory| fs::read_to_string(directory.join("children")));
        for pid in children.unwrap_or_default().split_whitespace().flat_map(str::parse) {
            // An error means that the child has just ended.
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
        }
        panic!("the test has not ended within {deadline:?}");
    }
    if let Err(payload) = test.join() {
        panic::resume_unwind(payload);
    }
}

#[cfg(test)]
mod tests {
    use std::thread;
    use std::time::Duration;

    #[test]
    #[should_panic = "has not ended within 1ms"]
    fn a_test_that_hangs_fails() {
        super::run_within(Duration::from_millis(1), || thread::sleep(Duration::MAX));
    }

    #[test]
    #[should_panic = "its own message"]
    fn a_test_that_panics_fails() {
        super::run(|| panic!("its own message"));
    }
}
