//! The syscalls that sync files, or map them for writing.
//!
//! No sync reaches the host's disk: killing a node leaves the host's page cache intact, so waiting would only slow
//! the run down. What a sync saves from a `crash` is up to `disk/`.

use std::fs;
use std::rc::Rc;

use nix::libc;
use rustix::fs::OFlags;
use rustix::io::Errno;
use splitbrain_disk::HostInode;

use crate::abi::{Address, page_bytes};
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, execute, on_success};
use crate::arguments::Syscall;
use crate::descriptors::{Descriptor, FileKind, fd_link};
use crate::disk::syncs::SyncEnd;
use crate::ids::Fd;
use crate::machine::virtual_files::Content;
use crate::maps::shared_mappings_in;
use crate::state::Supervisor;

/// `fsync` and `fdatasync`.
pub fn fsync(supervisor: &mut Supervisor, call: &Syscall, fd: Fd) -> Handled {
    let file = file_to_sync(supervisor, call, fd)?;
    if !is_syncable(&file) {
        return sync_special_file(&file);
    }
    supervisor.sync_open_file(call.tid, &file).action(0)
}

/// This promises nothing about a power loss, so the disk does not see it.
pub fn sync_file_range(supervisor: &mut Supervisor, call: &Syscall, fd: Fd) -> Handled {
    let file = file_to_sync(supervisor, call, fd)?;
    if is_syncable(&file) { Ok(Return(0)) } else { sync_special_file(&file) }
}

pub fn syncfs(supervisor: &mut Supervisor, call: &Syscall, fd: Fd) -> Handled {
    let file = file_to_sync(supervisor, call, fd)?;
    supervisor.sync_file_system(call.tid, &file).action(0)
}

/// Looks up an fd. As in Linux, one with `O_PATH` cannot be synced.
fn file_to_sync(supervisor: &Supervisor, call: &Syscall, fd: Fd) -> Result<Rc<Descriptor>, Errno> {
    let file = supervisor.descriptor(call.tid, fd)?;
    let is_path_only = *file.is_path_only.get_or_init(|| file.flags(call.tid).contains(OFlags::PATH));
    if is_path_only { Err(Errno::BADF) } else { Ok(file) }
}

fn is_syncable(file: &Descriptor) -> bool {
    matches!(file.kind, FileKind::Regular | FileKind::Directory | FileKind::Unknown)
}

/// Handles the sync of a file that is on no disk.
fn sync_special_file(file: &Descriptor) -> Handled {
    match &file.kind {
        FileKind::Substitute(it) if matches!(it.file.content, Content::Assertions) => Ok(Return(0)),
        FileKind::Substitute(_) => Err(Errno::INVAL),
        _ => Ok(PassThrough),
    }
}

pub fn sync(supervisor: &mut Supervisor, _: &Syscall) -> Handled {
    // `sync` never reports an error.
    SyncEnd { error: None, ..supervisor.sync_everything() }.action(0)
}

/// `mmap` of a file, shared and writable. The supervisor cannot see the writes, and the real times
/// depend on the host's writeback. So the file counts as modified now, and at each `msync`.
pub fn map_for_writing(supervisor: &mut Supervisor, call: &Syscall, fd: Fd) -> Handled {
    let tid = call.tid;
    let file = supervisor.descriptor(tid, fd)?;
    if supervisor.is_output(tid, &file) {
        return Err(Errno::NODEV);
    }
    on_success(call.registers, move |supervisor, address| {
        if matches!(file.kind, FileKind::Regular) {
            supervisor.note_modified(file.inode);
            supervisor.map_on_disk(tid, fd_link(tid, file.fd).as_ref());
        }
        Ok(address)
    })
}

/// An `mprotect` that makes memory writable, on a node with a simulated disk.
pub fn mprotect(supervisor: &mut Supervisor, call: &Syscall, address: Address, length: u64) -> Handled {
    let tid = call.tid;
    // glibc grows its heaps like this, page by page. A page that has been read tells quickly that it is private.
    supervisor.tasks.process_of(tid).memory.peek::<u8>(address);
    let mappings = shared_mappings_in(tid.as_pid(), address..address.saturating_add(length));
    for path in mappings.into_iter().filter_map(|mapping| mapping.path) {
        supervisor.map_on_disk(tid, path.as_ref());
    }
    Ok(PassThrough)
}

/// The kernel only checks the arguments.
pub fn msync(_: &mut Supervisor, call: &Syscall, address: Address, length: u64, flags: u64) -> Handled {
    const BOTH_MODES: u64 = (libc::MS_SYNC | libc::MS_ASYNC) as u64;
    let tid = call.tid;
    if flags & BOTH_MODES == BOTH_MODES {
        return Err(Errno::INVAL);
    }
    execute(call.with_arg(2, flags & !BOTH_MODES), move |supervisor, result| {
        if result < 0 {
            return Ok(PassThrough);
        }
        let mut end = SyncEnd::default();
        // The host's pages may be larger than those of the disk.
        let until = address.saturating_add(length).checked_next_multiple_of(page_bytes()).unwrap_or(u64::MAX);
        for mapping in shared_mappings_in(tid.as_pid(), address..address.saturating_add(length.max(1))) {
            // On some file systems, the device that the kernel lists for a mapping is not that of `stat`.
            if mapping.access.contains('w')
                && let Some(Ok(file)) = mapping.path.as_ref().map(fs::metadata)
            {
                supervisor.note_modified(HostInode::of(&file));
            }
            if flags & libc::MS_SYNC as u64 != 0 {
                end = end.and(supervisor.sync_mapping(&mapping, until));
            }
        }
        end.action(result)
    })
}
