//! Watches the syscalls by which a wiped node without a supervisor could get at its old data. `old_files.rs` dates
//! the files that they name.

use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::libc;
use splitbrain_sys::{SyscallReply, arch};

use crate::linux::old_files::OldFiles;
use crate::linux::stopped_syscalls::{Caller, SyscallNumbers};
use crate::wipe_findings::{WipeFinding, WipeMonitorConfig};

pub(super) const WATCHED_SYSCALLS: [SyscallNumbers; 6] = [
    SyscallNumbers { native: arch::SYS_open, i386: 5, arm: 5 },
    SyscallNumbers { native: arch::SYS_creat, i386: 8, arm: 8 },
    SyscallNumbers { native: libc::SYS_openat, i386: 295, arm: 322 },
    SyscallNumbers { native: libc::SYS_openat2, i386: 437, arm: 437 },
    SyscallNumbers { native: libc::SYS_io_uring_setup, i386: 425, arm: 425 },
    SyscallNumbers { native: libc::SYS_rt_sigaction, i386: 174, arm: 174 },
];

/// Unlike Bash, these shells handle SIGCHLD without `SA_RESTART`. The end of a background job would interrupt a stopped
/// syscall, and a redirection or a glob would take `EINTR` for a missing file.
const SHELLS_WITHOUT_RESTART: [&str; 4] = ["ash", "busybox", "dash", "sh"];

/// Sees each file just before a process of the node uses it.
pub(super) struct WipeMonitor {
    config: WipeMonitorConfig,
    old_files: Mutex<OldFiles>,
    /// Whether the master knows that some files cannot be seen.
    has_reported_blindness: AtomicBool,
    has_program_ended: AtomicBool,
}

impl WipeMonitor {
    pub fn new(config: WipeMonitorConfig) -> Self {
        Self {
            old_files: Mutex::new(OldFiles::new(config.clone())),
            config,
            has_reported_blindness: AtomicBool::new(false),
            has_program_ended: AtomicBool::new(false),
        }
    }

    pub fn note_end_of_program(&self) {
        self.has_program_ended.store(true, Ordering::SeqCst);
    }

    /// Commands on a stopped node are not watched, so that they can restore an archive after the next wipe.
    pub fn watches_new_commands(&self) -> bool {
        !self.has_program_ended.load(Ordering::SeqCst)
    }

    /// Examines one of the [`WATCHED_SYSCALLS`]. There is no `caller` if its memory is unreadable.
    pub fn reply_to(&self, number: i64, caller: Option<&Caller<'_>>) -> SyscallReply {
        if number == libc::SYS_rt_sigaction {
            if let Some(shell) = caller.filter(|caller| caller.runs_one_of(&SHELLS_WITHOUT_RESTART)) {
                // This fails if the call only asks for the old action.
                let _ = shell.add_sigaction_flag(libc::SA_RESTART);
            }
            return SyscallReply::Execute;
        }
        let finding = match caller {
            // Node.js asks for a ring at every start, and works without one.
            Some(caller) if number == libc::SYS_io_uring_setup && caller.runs_one_of(&["node", "nodejs"]) => {
                return SyscallReply::Fail(libc::ENOSYS);
            }
            Some(_) if number == libc::SYS_io_uring_setup => self.once(WipeFinding::IoUring),
            Some(caller) => opened_file(number, caller)
                .and_then(|(path, flags)| self.old_files.lock().expect("no thread panics").check_open(&path, flags)),
            None => self.once(WipeFinding::Unwatched),
        };
        let Some(finding) = finding else { return SyscallReply::Execute };
        // The node may have the file only if the user can be told of it.
        if self.config.report(&finding).is_ok() { SyscallReply::Execute } else { SyscallReply::Fail(libc::EIO) }
    }

    fn once(&self, blindness: WipeFinding) -> Option<WipeFinding> {
        if self.has_reported_blindness.swap(true, Ordering::SeqCst) { None } else { Some(blindness) }
    }
}

/// Returns the path and the flags of a syscall that opens a file.
fn opened_file(number: i64, caller: &Caller<'_>) -> Option<(PathBuf, i32)> {
    Some(match number {
        arch::SYS_open => (caller.path(None, 0)?, caller.argument(1) as i32),
        arch::SYS_creat => (caller.path(None, 0)?, libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC),
        libc::SYS_openat => (caller.path(Some(0), 1)?, caller.argument(2) as i32),
        // `struct open_how` begins with the flags.
        libc::SYS_openat2 => (caller.path(Some(0), 1)?, caller.u64_at(2)? as i32),
        _ => unreachable!("syscall {number} opens no file"),
    })
}
