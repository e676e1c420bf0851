//! Watches the syscalls by which a wiped node without a supervisor could get at its old data. `old_files.rs` judges
//! the files that they name.

use std::collections::BTreeSet;
use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard};

use nix::libc;
use splitbrain_os::marker_files::only_replaces_files;
use splitbrain_sys::{SyscallReply, arch};

use crate::linux::old_files::OldFiles;
use crate::linux::stopped_syscalls::{Caller, SyscallNumbers};
use crate::wipe_findings::{WipeFinding, WipeMonitorConfig};

/// The 32-bit numbers of the `stat` family are those of `stat64`, `lstat64` and `fstatat64`.
pub(super) const WATCHED_SYSCALLS: [SyscallNumbers; 16] = [
    SyscallNumbers { native: arch::SYS_open, i386: 5, arm: 5 },
    SyscallNumbers { native: arch::SYS_creat, i386: 8, arm: 8 },
    SyscallNumbers { native: libc::SYS_openat, i386: 295, arm: 322 },
    SyscallNumbers { native: libc::SYS_openat2, i386: 437, arm: 437 },
    SyscallNumbers { native: arch::SYS_stat, i386: 195, arm: 195 },
    SyscallNumbers { native: arch::SYS_lstat, i386: 196, arm: 196 },
    SyscallNumbers { native: libc::SYS_newfstatat, i386: 300, arm: 327 },
    SyscallNumbers { native: libc::SYS_statx, i386: 383, arm: 397 },
    SyscallNumbers { native: arch::SYS_access, i386: 33, arm: 33 },
    SyscallNumbers { native: libc::SYS_faccessat, i386: 307, arm: 334 },
    SyscallNumbers { native: libc::SYS_faccessat2, i386: 439, arm: 439 },
    SyscallNumbers { native: arch::SYS_readlink, i386: 85, arm: 85 },
    SyscallNumbers { native: libc::SYS_readlinkat, i386: 305, arm: 332 },
    SyscallNumbers { native: libc::SYS_getdents64, i386: 220, arm: 217 },
    SyscallNumbers { native: libc::SYS_io_uring_setup, i386: 425, arm: 425 },
    SyscallNumbers { native: libc::SYS_rt_sigaction, i386: 174, arm: 174 },
];

/// Unlike Bash, these shells handle SIGCHLD without `SA_RESTART`. The end of a background job would interrupt a stopped
/// syscall, and `test` or a glob would take `EINTR` for a missing file.
const SHELLS_WITHOUT_RESTART: [&str; 4] = ["ash", "busybox", "dash", "sh"];

/// Sees each file just before a process of the node uses it.
pub(super) struct WipeMonitor {
    config: WipeMonitorConfig,
    old_files: Mutex<OldFiles>,
    /// One finding of each rank is enough, and a store may have thousands of files.
    reported_ranks: Mutex<BTreeSet<u8>>,
    has_program_ended: AtomicBool,
}

impl WipeMonitor {
    pub fn new(config: WipeMonitorConfig) -> Self {
        Self {
            old_files: Mutex::new(OldFiles::new(config.clone())),
            config,
            reported_ranks: Mutex::default(),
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

    /// Examines one of the [`WATCHED_SYSCALLS`] or [`NAME_CHANGES`](super::host_links::NAME_CHANGES).
    /// There is no `caller` if its memory is unreadable.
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
            Some(caller) => match self.finding_of(number, caller) {
                Some(WipeFinding::OldName(_)) if only_replaces_files(&caller.process) => None,
                Some(WipeFinding::Suspected(path)) if only_replaces_files(&caller.process) => {
                    lock(&self.old_files).forget_suspect(&path);
                    None
                }
                finding => finding,
            },
            None => Some(WipeFinding::Unwatched),
        };
        let Some(finding) = finding else { return SyscallReply::Execute };
        // The node may have the file only if the user can be told of it.
        if self.report(&finding).is_ok() { SyscallReply::Execute } else { SyscallReply::Fail(libc::EIO) }
    }

    fn report(&self, finding: &WipeFinding) -> io::Result<()> {
        // A suspicion may be cleared, so it must not hide other findings.
        if matches!(finding, WipeFinding::Suspected(_)) {
            return self.config.report(finding);
        }
        let mut reported_ranks = lock(&self.reported_ranks);
        if !reported_ranks.contains(&finding.rank()) {
            self.config.report(finding)?;
            reported_ranks.insert(finding.rank());
        }
        Ok(())
    }

    fn finding_of(&self, number: i64, caller: &Caller<'_>) -> Option<WipeFinding> {
        let mut files = lock(&self.old_files);
        let files = &mut *files;
        match number {
            arch::SYS_open => self.check_open(files, &caller.path(None, 0)?, caller.argument(1) as i32),
            arch::SYS_creat => {
                self.check_open(files, &caller.path(None, 0)?, libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC)
            }
            libc::SYS_openat => self.check_open(files, &path_at(caller)?, caller.argument(2) as i32),
            // `struct open_how` begins with the flags.
            libc::SYS_openat2 => self.check_open(files, &path_at(caller)?, caller.u64_at(2)? as i32),
            arch::SYS_symlink => files.check_lookup(&caller.path(None, 1)?),
            libc::SYS_symlinkat => files.check_lookup(&caller.path(Some(1), 2)?),
            arch::SYS_unlink => self.note_lost_names(files, &[&caller.path(None, 0)?]),
            libc::SYS_unlinkat => self.note_lost_names(files, &[&path_at(caller)?]),
            arch::SYS_rename => self.note_lost_names(files, &[&caller.path(None, 0)?, &caller.path(None, 1)?]),
            libc::SYS_renameat2 if caller.argument(4) as u32 & libc::RENAME_NOREPLACE != 0 => {
                self.note_lost_names(files, &[&path_at(caller)?])
            }
            libc::SYS_renameat | libc::SYS_renameat2 => {
                self.note_lost_names(files, &[&path_at(caller)?, &caller.path(Some(2), 3)?])
            }
            arch::SYS_rmdir => None,
            arch::SYS_stat | arch::SYS_lstat | arch::SYS_access | arch::SYS_readlink => {
                files.check_lookup(&caller.path(None, 0)?)
            }
            libc::SYS_newfstatat
            | libc::SYS_statx
            | libc::SYS_faccessat
            | libc::SYS_faccessat2
            | libc::SYS_readlinkat => files.check_lookup(&path_at(caller)?),
            // A directory is checked only once, so this listing must not count as that check.
            libc::SYS_getdents64 if only_replaces_files(&caller.process) => None,
            libc::SYS_getdents64 => {
                files.check_listing(&caller.process.join(format!("fd/{}", caller.argument(0) as i32)))
            }
            libc::SYS_io_uring_setup => Some(WipeFinding::IoUring),
            _ => unreachable!("syscall {number} is not in the table"),
        }
    }

    fn check_open(&self, files: &mut OldFiles, path: &Path, flags: i32) -> Option<WipeFinding> {
        let finding = files.check_open(path, flags);
        let is_for_writing = flags & (libc::O_WRONLY | libc::O_RDWR) != 0 && flags & libc::O_EXCL == 0;
        if is_for_writing && let Ok(file) = path.metadata() {
            self.note_change(files, path, &file);
        }
        finding
    }

    /// Notes that entries are about to be removed, renamed or replaced. That never is a finding.
    fn note_lost_names(&self, files: &mut OldFiles, paths: &[&Path]) -> Option<WipeFinding> {
        for path in paths {
            // A file with another hard link may still have the name under which it was found.
            if let Some(entry) = path.symlink_metadata().ok().filter(|entry| entry.nlink() == 1) {
                self.note_change(files, path, &entry);
            }
        }
        None
    }

    fn note_change(&self, files: &mut OldFiles, path: &Path, file: &Metadata) {
        if let Some(suspect) = files.note_change(path, file) {
            // After an error the suspicion stays, which is the safe side.
            let _ = self.config.clear_suspicion(suspect);
        }
    }
}

/// Returns the path of a syscall that begins with a directory fd. An empty one names a file that is open already.
fn path_at(caller: &Caller<'_>) -> Option<PathBuf> {
    if caller.text(1)?.as_os_str().is_empty() { None } else { caller.path(Some(0), 1) }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no thread panics")
}
