//! The platform of macOS, which needs nothing of Linux. A thread watches the parent, and `ps` finds descendants.

mod descendants;

use std::collections::BTreeSet;
use std::path::{self, PathBuf};
use std::process::{self, Child, Command};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use std::{env, io, thread};

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Pid, getppid};
use rustix::process::{Resource, Rlimit, setrlimit};

use super::Platform;

pub use descendants::ProcessMark;

/// The time between two checks whether the parent has ended.
const PARENT_POLL: Duration = Duration::from_millis(50);

pub(super) struct Posix;

impl Platform for Posix {
    fn is_linux(&self) -> bool {
        false
    }

    fn own_program(&self) -> PathBuf {
        let path = env::current_exe().unwrap_or_else(|_| env::args_os().next().unwrap_or_default().into());
        // A bare name is looked up in PATH again.
        if path.components().count() == 1 { path } else { path::absolute(&path).unwrap_or(path) }
    }

    fn path_of_stdin(&self) -> Option<PathBuf> {
        #[cfg(target_os = "macos")]
        if let Ok(path) = rustix::fs::getpath(io::stdin()) {
            return Some(path.into_string().ok()?.into());
        }
        path::Path::new("/dev/fd/0").read_link().ok()
    }

    fn thread_id(&self) -> i32 {
        process::id().cast_signed()
    }

    fn spawn(&self, command: &mut Command) -> io::Result<Child> {
        // Without `pipe2`, a new pipe is inheritable for a moment. Its reader would then never see its end.
        static SPAWNING: Mutex<()> = Mutex::new(());
        let _alone = SPAWNING.lock().unwrap_or_else(PoisonError::into_inner);
        command.spawn()
    }

    fn detach_guard(&self, command: &mut Command) {
        splitbrain_sys::start_new_session(command);
    }

    fn signal_at_end_of(&self, parent: Pid, signal: Signal) -> io::Result<()> {
        let watch = move || {
            // The caller reports a parent that is gone already.
            thread::sleep(PARENT_POLL);
            await_end_of_parent(parent);
            kill(Pid::this(), signal)
        };
        thread::Builder::new().spawn(watch).map(drop)
    }

    fn track_descendants(&self) -> io::Result<BTreeSet<i32>> {
        Ok(BTreeSet::new())
    }

    fn kill_group(&self, group: Pid, mark: &ProcessMark) {
        // The group is only stopped at first, because its children are known by their parents.
        // Errors are ignored: it may have ended already.
        let _ = killpg(group, Signal::SIGSTOP);
        descendants::kill_marked(mark, Some(group));
        let _ = killpg(group, Signal::SIGKILL);
    }

    fn end_descendants(&self, _spared: &BTreeSet<i32>) {
        if let Some(mark) = ProcessMark::common_prefix() {
            descendants::kill_marked(mark, None);
        }
    }

    fn forbid_core_dump(&self) {
        // An error costs at most a needless dump.
        let _ = setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) });
    }
}

/// Returns when `parent` is no longer the parent of this process.
pub fn await_end_of_parent(parent: Pid) {
    while getppid() == parent {
        thread::sleep(PARENT_POLL);
    }
}
