//! What the programs do differently on Linux and on other systems, such as macOS.
//!
//! `posix` is compiled everywhere, and also serves a Linux without `/proc` or `prctl`. So the code that a Mac runs can
//! be tested on Linux, with the same binaries.
//!
//! Deliberately missing: isolation and supervision. They exist only on Linux, and `features.rs` refuses them elsewhere.

#[cfg(target_os = "linux")]
mod linux;
mod posix;

use std::collections::BTreeSet;
use std::fs::Metadata;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::SystemTime;

use nix::errno::Errno;
use nix::sys::signal::Signal;
use nix::unistd::Pid;

#[cfg(target_os = "linux")]
pub use linux::Linux;
pub use posix::{ProcessMark, await_end_of_parent};

/// The locale of nodes. Older versions of macOS have no `C.UTF-8`.
pub const LOCALE: &str = if cfg!(target_os = "macos") { "en_US.UTF-8" } else { "C.UTF-8" };

/// Returns the platform of this host.
#[must_use]
pub fn platform() -> &'static dyn Platform {
    #[cfg(target_os = "linux")]
    if Linux::obstacle().is_none() {
        return &Linux;
    }
    &posix::Posix
}

/// Why a host has the portable platform.
#[derive(Clone, Copy, Debug)]
pub enum LinuxObstacle {
    /// The programs were built for another operating system.
    OtherSystem,
    /// The kernel has no subreapers, as under gVisor and CPU emulators.
    NoSubreaper(Errno),
    /// `/proc` is not mounted, as in a chroot.
    NoProc,
}

/// Returns why this host has the portable platform, if it has.
#[must_use]
pub fn linux_obstacle() -> Option<LinuxObstacle> {
    #[cfg(target_os = "linux")]
    return Linux::obstacle();
    #[cfg(not(target_os = "linux"))]
    Some(LinuxObstacle::OtherSystem)
}

/// The services of an operating system. Those with a default only add speed or detail.
pub trait Platform {
    /// Returns whether the features of Linux can be tried.
    fn is_linux(&self) -> bool;

    /// Returns a path that starts this program again.
    fn own_program(&self) -> PathBuf;

    /// Returns the path of the file that is standard input.
    fn path_of_stdin(&self) -> Option<PathBuf>;

    /// Returns a number that tells this thread from those of other processes. On Linux it is the thread's id.
    fn thread_id(&self) -> i32;

    /// Starts a child that inherits no pipe which another thread creates for its own child.
    ///
    /// # Errors
    /// The program cannot be started.
    fn spawn(&self, command: &mut Command) -> io::Result<Child>;

    /// Keeps the guard that `command` starts away from the signals of the terminal.
    fn detach_guard(&self, command: &mut Command);

    /// Has `signal` sent to this process when `parent` ends. On Linux the end of the thread that started it counts.
    ///
    /// # Errors
    /// The kernel refuses.
    fn signal_at_end_of(&self, parent: Pid, signal: Signal) -> io::Result<()>;

    /// Prepares for [`Platform::end_descendants`]. Returns the children that it should spare, because they exist already.
    ///
    /// # Errors
    /// The kernel refuses.
    fn track_descendants(&self) -> io::Result<BTreeSet<i32>>;

    /// Kills the process group of a child that is not reaped yet, and whose environment has `mark`.
    fn kill_group(&self, group: Pid, mark: &ProcessMark);

    /// Kills what is left of the processes below this one, in whatever group or session.
    fn end_descendants(&self, spared: &BTreeSet<i32>);

    /// Reaps the adopted children that have ended. The pid of `child` stays its own until it is reaped.
    fn reap_all_but(&self, _child: Pid) {}

    /// Keeps this process from leaving a core dump.
    fn forbid_core_dump(&self);

    /// Makes the first word of the command line the name of this process in `ps`.
    fn name_this_process(&self) {}

    /// Returns the CPU on which this thread runs.
    fn current_cpu(&self) -> Option<usize> {
        None
    }

    /// Returns the CPUs on which a thread may run. 0 is the calling thread.
    fn cpus_of(&self, _thread: Pid) -> Vec<usize> {
        Vec::new()
    }

    /// Binds a thread, and the processes that it starts from now on, to some CPUs, if that is possible.
    fn set_cpus(&self, _thread: Pid, _cpus: &[usize]) {}

    /// Returns when the file at `path`, which `file` describes, was created, if the file system knows that.
    fn birth_time(&self, _path: &Path, file: &Metadata) -> Option<SystemTime> {
        file.created().ok()
    }

    /// Returns whether a directory is known to be on a mount whose files cannot be executed.
    fn is_noexec(&self, _directory: &Path) -> bool {
        false
    }

    /// Returns the path of a file without symbolic links.
    ///
    /// # Errors
    /// The file cannot be reached.
    fn real_path(&self, path: &Path) -> io::Result<PathBuf> {
        path.canonicalize()
    }

    /// Returns whether the programs that this process starts get random addresses.
    fn has_random_addresses(&self) -> bool {
        true
    }

    /// Returns whether the supervisor can move a program to fixed addresses.
    fn can_place_mappings(&self) -> bool {
        false
    }

    /// Makes all files durable that are on the same file system as this one.
    ///
    /// # Errors
    /// The disk fails.
    fn sync_file_system(&self, _file: &std::fs::File) -> io::Result<()> {
        rustix::fs::sync();
        Ok(())
    }

    /// Asks for a pipe to hold so many bytes.
    fn enlarge_pipe(&self, _pipe: &io::PipeWriter, _bytes: usize) {}

    /// Returns whether a thread of `process`, given by its directory in `/proc`, is known to wait only for input.
    fn waits_for_input(&self, _process: i32, _thread: &Path) -> bool {
        false
    }
}
