//! Removes the temporary directory of a master that was killed.

use std::os::fd::AsFd as _;
use std::path::Path;
use std::time::Duration;
use std::{io, thread};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::unistd::getppid;
use rustix::process::{Pid, PidfdFlags, pidfd_open};
use splitbrain_core::run_directory::remove_tree;

/// The number of attempts to remove the directory. Nodes may still write to it until the kernel or their guards have
/// killed them.
const ATTEMPTS: usize = 100;
const BETWEEN_ATTEMPTS: Duration = Duration::from_millis(20);

/// Waits until the master, which is the parent of this process, has ended; then removes its directory if it still
/// exists.
///
/// # Errors
/// The kernel does not report the end of the master, or the directory cannot be removed.
pub fn remove_after_master(master: i32, folder: &Path) -> io::Result<()> {
    let process = Pid::from_raw(master).ok_or(io::ErrorKind::InvalidInput)?;
    match pidfd_open(process, PidfdFlags::empty()) {
        // If the master is still the parent after the descriptor was opened, its pid was not used again in between,
        // and the descriptor is the master's.
        Ok(process) if getppid().as_raw() == master => {
            poll(&mut [PollFd::new(process.as_fd(), PollFlags::POLLIN)], PollTimeout::NONE)?;
        }
        Err(error) if getppid().as_raw() == master => return Err(error.into()),
        // The master has already ended.
        Ok(_) | Err(_) => {}
    }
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
