//! Tells the recorders of splitbrain-files what programs do to the user's files.
//!
//! A handler announces the paths that its syscall may change, and they are examined again at the syscall's exit. If that
//! takes another ptrace stop, the stop does not count, so threads run in the same order wherever their files are.

pub mod state;

use std::fs::Metadata;
use std::path::Path;

use nix::libc;
use rustix::fs::{Access, access};
use rustix::io::Errno;
use splitbrain_container::{BackupConfig, PROJECT_FOLDER};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_disk::HostInode;
use splitbrain_files::{Backup, BackupWriter, ChangeRecorder, RemovalRecorder};

use crate::action::SyscallAction;
use crate::arch;
use crate::arguments::PositionedArgs;
use crate::descriptors::fd_link;
use crate::ids::{Fd, Tid};
use crate::machine::host_entries::state::in_real_directory;
use crate::machine::path_walk::LastLink;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::user_files::state::FileRecorders;

impl Supervisor {
    /// Begins to record, in the directory of all nodes.
    pub fn record_user_files(&mut self, nodes: &Path, backups: Option<BackupConfig>) {
        let removals = RemovalRecorder::new(self.inodes.node, nodes.to_owned(), self.data_directory.clone());
        // Without a working directory no path is below it.
        let project = std::env::current_dir().unwrap_or_else(|_| PROJECT_FOLDER.into());
        let backups = backups.map(|config| BackupWriter::new(config, self.inodes.node, nodes.into(), project.clone()));
        let changes = ChangeRecorder::new(nodes, project, self.inodes.mounts.special_devices());
        self.user_files =
            changes.map(|changes| FileRecorders { changes, removals, backups, has_warned: false, pending: Vec::new() });
    }

    /// Announces that the current syscall may create, change or remove the file at a path.
    pub fn before_change(&mut self, path: &Path, link: LastLink) {
        let Some(FileRecorders { changes, pending, .. }) = &mut self.user_files else { return };
        pending.extend(match link {
            LastLink::Follow => changes.begin_file_change(path),
            LastLink::Keep | LastLink::Entry => changes.begin_entry_change(path),
        });
    }

    /// Announces that the current syscall may change an open file.
    pub fn before_change_through(&mut self, tid: Tid, fd: Fd, file: HostInode) {
        if self.user_files.as_ref().is_some_and(|it| it.changes.follows(file.device, file.inode)) {
            self.before_change(fd_link(tid, fd).as_ref(), LastLink::Follow);
        }
    }

    /// Extends the action for a syscall, so that the changes that its handler has announced are recorded.
    pub fn recording_changes(&mut self, syscall: &Registers, action: SyscallAction) -> SyscallAction {
        let Some(recorders) = self.user_files.as_mut().filter(|it| !it.pending.is_empty()) else { return action };
        let pending = std::mem::take(&mut recorders.pending);
        let original = *syscall;
        action.followed_by(syscall, move |supervisor, result| {
            let (Some(recorders), Ok(result)) = (&mut supervisor.user_files, u64::try_from(result)) else { return };
            for change in pending {
                let max_length = max_length_after(&original, result, change.length());
                recorders.changes.finish(change, max_length);
            }
        })
    }

    /// Records the name of a Unix socket that a program has bound.
    pub fn record_bound_socket(&mut self, path: &Path) {
        if let Some(recorders) = &mut self.user_files {
            recorders.changes.note_creation(path);
        }
    }

    pub fn write_changes_of_step(&mut self) {
        if let Some(recorders) = &mut self.user_files {
            recorders.changes.end_step();
        }
    }

    /// Saves a file of the user's that is about to lose its name in a private directory. After an error it must keep
    /// that name.
    pub fn back_up(&mut self, path: &Path, file: &Metadata) -> Result<Option<Backup>, Errno> {
        let Some(FileRecorders { backups: Some(backups), has_warned, .. }) = &mut self.user_files else {
            return Ok(None);
        };
        if self.inodes.was_created(HostInode::of(file)) {
            return Ok(None);
        }
        let Some(path) = in_real_directory(path) else { return Ok(None) };
        backups.back_up(&path, file).or_else(|error| {
            // If the kernel would refuse the syscall anyway, the node gets that error, and the user no warning.
            access(path.parent().unwrap_or(&path), Access::WRITE_OK)?;
            if !std::mem::replace(has_warned, true) {
                let message = format!(
                    "a node was not allowed to remove or replace your file `{}` below /tmp or /dev/shm, because it \
                     could not be saved first: {error}; remove it yourself, or set TMPDIR to another directory",
                    path.file_name().unwrap_or_default().display()
                );
                self.unreported_gaps.push(Finding::new(Code::UserFiles, message));
            }
            Err(Errno::PERM)
        })
    }

    /// Notes that the syscall for which a backup was made has succeeded.
    pub fn confirm_backup(&mut self, backup: Option<Backup>) {
        if let Some(backup) = backup
            && let Some(FileRecorders { backups: Some(backups), .. }) = &mut self.user_files
        {
            backups.confirm(&backup);
        }
    }

    /// Notes that a file is about to be removed.
    pub fn before_removal(&mut self, path: &Path, file: &Metadata) {
        self.before_replacement(path, file);
        if !self.inodes.was_created(HostInode::of(file))
            && let Some(recorders) = &mut self.user_files
        {
            recorders.removals.report_removal(path, file);
        }
    }

    /// Notes that a file is about to lose a name.
    pub fn before_replacement(&self, path: &Path, file: &Metadata) {
        if let Some(recorders) = &self.user_files {
            recorders.removals.keep_if_moved(path, file, self.inodes.was_created(HostInode::of(file)));
        }
    }
}

/// Returns the greatest length of a file that a successful syscall explains.
fn max_length_after(syscall: &Registers, result: u64, length_before: u64) -> u64 {
    match syscall.number() {
        arch::SYS_open | arch::SYS_creat | libc::SYS_openat => length_before,
        libc::SYS_write | libc::SYS_writev | libc::SYS_sendfile => length_before + result,
        libc::SYS_pwrite64 | libc::SYS_pwritev => length_before.max(syscall.decode::<PositionedArgs>().offset) + result,
        libc::SYS_truncate | libc::SYS_ftruncate => {
            let (_path_or_fd, length): (u64, u64) = syscall.decode();
            length
        }
        _ => u64::MAX,
    }
}
