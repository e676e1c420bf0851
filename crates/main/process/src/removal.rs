//! A process that removes the temporary directory of a run if the master is killed, and cannot do that itself.

use std::io;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::thread::{self, JoinHandle};

use splitbrain_container::{SMALL_ALLOCATOR, node_command};
use splitbrain_orchestrator::Interruption;
use splitbrain_os::platform::platform;

/// The process that removes a directory after the master was killed. Dropping this ends it, and leaves the directory.
#[derive(Debug)]
#[must_use]
pub struct Removal(Option<JoinHandle<io::Result<Child>>>);

impl Removal {
    /// Has a directory removed if the master exits at a second signal, and, while the returned value lives, even if the
    /// master is killed. `executable` is the program `master`. A thread starts the process, so that the run does not wait.
    pub fn at_exit(interruption: &Interruption, directory: &Path, executable: PathBuf) -> Self {
        interruption.note_temporary(directory.to_owned());
        let mut command = node_command(executable, std::process::id());
        command.arg0("master").arg("remove").arg(directory).envs(SMALL_ALLOCATOR);
        // Signals of a terminal go to its whole process group, and are meant for the master only.
        command.process_group(0).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        // An error is ignored: it only means that the directory stays if the master is killed.
        Self(thread::Builder::new().spawn(move || platform().spawn(&mut command)).ok())
    }
}

impl Drop for Removal {
    fn drop(&mut self) {
        let started = self.0.take().and_then(|thread| thread.join().ok());
        if let Some(Ok(mut process)) = started {
            // Errors are ignored: the process has ended already.
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}
