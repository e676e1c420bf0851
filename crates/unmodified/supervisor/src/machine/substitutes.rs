//! The anonymous files that stand in for open virtual files.
//!
//! The thread creates one itself, so it can read that under any uid. The supervisor fills it when the
//! virtual file is opened, and later knows it by its inode, in whichever process it turns up.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::LazyLock;

use nix::libc;
use rustix::fs::{MemfdFlags, memfd_create};
use splitbrain_disk::HostInode;

use crate::action::{Handled, on_success};
use crate::descriptors::{FileKind, fd_link};
use crate::ids::{Fd, Tid};
use crate::machine::paths::LastLink;
use crate::machine::virtual_files::{Content, Substitute, VirtualFile};
use crate::registers::Registers;
use crate::state::Supervisor;

/// The size of the file that stands in for `/dev/urandom`. Reads are emulated and never run out. Other
/// syscalls, such as `sendfile`, get these bytes.
const RANDOM_FILE_BYTES: usize = 1 << 16;

/// Turns the `open` of a virtual file into the creation of its substitute.
pub fn open_substitute(
    supervisor: &mut Supervisor,
    tid: Tid,
    syscall: &Registers,
    file: VirtualFile,
    flags: i32,
) -> Handled {
    /// A sandbox denies `memfd_create`, to the supervisor as well as to its program.
    static HAS_MEMFD: LazyLock<bool> = LazyLock::new(|| memfd_create("probe", MemfdFlags::CLOEXEC).is_ok());
    let cloexec = flags & libc::O_CLOEXEC;
    // The file systems of some containers lack `O_TMPFILE`.
    let named = (!*HAS_MEMFD).then(|| temporary_path(supervisor));
    let create = if let Some(path) = &named {
        let flags = (libc::O_CREAT | libc::O_EXCL | libc::O_RDWR | cloexec) as u64;
        let path = supervisor.scratch_string(tid, path.as_os_str().as_encoded_bytes());
        syscall.replaced_by(libc::SYS_openat, [libc::AT_FDCWD as u64, path, flags, 0o600, 0, 0])
    } else {
        let flags = if cloexec == 0 { 0 } else { u64::from(libc::MFD_CLOEXEC) };
        syscall.replaced_by(libc::SYS_memfd_create, [supervisor.scratch_string(tid, "substitute"), flags, 0, 0, 0, 0])
    };
    on_success(create, move |supervisor, fd| {
        // After an error the program finds an empty file, and can report that itself.
        let _ = fill_substitute(supervisor, tid, Fd(fd as i32), file);
        if let Some(path) = named {
            rustix::fs::unlink(path)?;
        }
        Ok(fd)
    })
}

/// Returns the name that a substitute has until its `open` returns. Outside a sandbox, nodes may share `/tmp`.
fn temporary_path(supervisor: &Supervisor) -> PathBuf {
    let path = format!("/tmp/.splitbrain-substitute-{}", std::process::id());
    supervisor.path_on_host(path.as_ref(), LastLink::Keep)
}

fn fill_substitute(supervisor: &mut Supervisor, tid: Tid, fd: Fd, file: VirtualFile) -> std::io::Result<()> {
    // A duplicate is cheaper than a path in `/proc`. It shares the program's file offset, which must stay at 0.
    let backing = match supervisor.tasks.process_of(tid).getfd(fd) {
        Ok(dup) if !matches!(file.content, Content::Assertions) => File::from(dup),
        _ => File::options().read(true).write(true).open(fd_link(tid, fd))?,
    };
    match &file.content {
        Content::Text(text) => backing.write_all_at(text, 0)?,
        Content::Random => backing.write_all_at(&supervisor.random.bytes(RANDOM_FILE_BYTES), 0)?,
        Content::Uuid => backing.write_all_at(uuid_line(&supervisor.random.bytes(16)).as_bytes(), 0)?,
        Content::Assertions | Content::Directory(_) | Content::Link(_) => {}
    }
    let key = HostInode::of(&backing.metadata()?);
    let substitute = Rc::new(Substitute { file, backing });
    if matches!(substitute.file.content, Content::Assertions) {
        supervisor.assertions.add(Rc::clone(&substitute));
    }
    supervisor.note_descriptor(tid, fd, FileKind::Substitute(Rc::clone(&substitute)), key);
    supervisor.give_file_slot(tid, fd);
    supervisor.substitutes.insert(key, substitute);
    if supervisor.substitutes.needs_sweep() {
        drop_closed_substitutes(supervisor);
    }
    Ok(())
}

fn drop_closed_substitutes(supervisor: &mut Supervisor) {
    let files = supervisor.tasks.all_fds().flat_map(|(tid, fd)| fs::metadata(fd_link(tid, fd)));
    let open: BTreeSet<_> = files.map(|file| HostInode::of(&file)).collect();
    supervisor.substitutes.keep_only(&open);
}

/// Formats 16 bytes as a random UUID.
pub fn uuid_line(bytes: &[u8]) -> String {
    let digits = const_hex::encode(bytes);
    let [one, two, three, four, five] = [0..8, 8..12, 13..16, 17..20, 20..32].map(|part| &digits[part]);
    format!("{one}-{two}-4{three}-a{four}-{five}\n")
}
