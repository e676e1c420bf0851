//! Removes the temporary directory of a master that was killed.

use std::path::Path;
use std::time::Duration;
use std::{io, thread};

use nix::unistd::Pid;
use splitbrain_core::run_directory::remove_tree;
use splitbrain_os::platform::await_end_of_parent;

/// The number of attempts to remove the directory. Nodes may still write to it until the kernel or their guards have
/// killed them.
const ATTEMPTS: usize = 100;
const BETWEEN_ATTEMPTS: Duration = Duration::from_millis(20);

/// Waits until the master, which is the parent of this process, has ended; then removes its directory if it still
/// exists.
///
/// # Errors
/// The directory cannot be removed.
pub fn remove_after_master(master: i32, folder: &Path) -> io::Result<()> {
    await_end_of_parent(Pid::from_raw(master));
    let mut result = Ok(());
    for _ in 0..ATTEMPTS {
        result = remove_tree(folder);
        if result.is_ok() {
            break;
        }
        thread::sleep(BETWEEN_ATTEMPTS);
    }
    result
}
