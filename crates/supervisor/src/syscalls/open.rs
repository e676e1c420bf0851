//! `open` and `openat`: substitutes deterministic files for those that differ between runs or hosts.
//!
//! Paths are compared literally, so a relative path or a symlink reaches the real file.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::sync::LazyLock;

use nix::libc;
use rustix::fs::{MemfdFlags, memfd_create};
use rustix::io::Errno;

use crate::ids::{Fd, Tid};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::procfs::MAX_PATH_BYTES;
use crate::syscalls::random::random_file;
use crate::thread::SyscallAction::{self, PassThrough, Rewrite};
use crate::thread::{FileContent, Handled, OnExit};

/// The JVM names a file here after its pid, which JVMs of concurrent runs would share.
const JVM_PERF_DATA: &[u8] = b"/tmp/hsperfdata_";

pub fn open(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    open_path(supervisor, tid, syscall, 0)
}

pub fn openat(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    open_path(supervisor, tid, syscall, 1)
}

/// `path_index` is the index of the argument with the path. The flags follow it.
fn open_path(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, path_index: usize) -> Handled {
    let path = supervisor.memory(tid).read_string(syscall.args()[path_index], MAX_PATH_BYTES)?;
    if path.starts_with(JVM_PERF_DATA) {
        return Err(Errno::ACCESS);
    }
    let real_path = supervisor.real_proc_path(tid, &path);
    let content = random_file(&mut supervisor.random, &path).or_else(|| {
        let resolver_file = supervisor.network.as_ref().and_then(|network| network.resolver_file(&path));
        let text = resolver_file.or_else(|| supervisor.system_proc_file(&path));
        text.or_else(|| supervisor.process_proc_file(real_path.as_ref()?)).map(FileContent::Text)
    });
    Ok(match (content, real_path) {
        (Some(content), _) => create_substitute(supervisor, tid, syscall, path_index, content),
        (None, Some(path)) => {
            Rewrite(syscall.with_arg(path_index, supervisor.scratch_string(tid, &path)), OnExit::RestoreArgs)
        }
        (None, None) => PassThrough,
    })
}

/// Makes the thread create an anonymous file. It then owns that, and can read it under any uid.
fn create_substitute(
    supervisor: &Supervisor,
    tid: Tid,
    syscall: &Registers,
    path_index: usize,
    content: FileContent,
) -> SyscallAction {
    /// A sandbox denies `memfd_create`, to the supervisor as well as to its program.
    static HAS_MEMFD: LazyLock<bool> = LazyLock::new(|| memfd_create("probe", MemfdFlags::CLOEXEC).is_ok());
    let [path, flags] = [path_index, path_index + 1].map(|index| syscall.args()[index]);
    let cloexec = flags & libc::O_CLOEXEC as u64;
    let create = if *HAS_MEMFD {
        let flags = if cloexec == 0 { 0 } else { u64::from(libc::MFD_CLOEXEC) };
        syscall.replaced_by(libc::SYS_memfd_create, [path, flags, 0, 0, 0, 0])
    } else {
        let flags = (libc::O_TMPFILE | libc::O_RDWR) as u64 | cloexec;
        syscall.replaced_by(libc::SYS_open, [supervisor.scratch_string(tid, "/tmp"), flags, 0o600, 0, 0, 0])
    };
    Rewrite(create, OnExit::FillFile(content))
}

impl Supervisor {
    /// Writes the content of the substitute whose fd is `result`.
    pub fn fill_file(&mut self, tid: Tid, result: i64, content: &FileContent) {
        let Some(fd) = Fd::from_result(result) else { return };
        let (FileContent::Text(bytes) | FileContent::Random(bytes)) = content;
        // Opening the file again leaves the program's file offset at 0.
        let path = format!("/proc/{}/fd/{fd}", self.tasks[tid].pid);
        let filled = File::options().write(true).open(path).and_then(|file| {
            file.write_all_at(bytes, 0)?;
            file.metadata()
        });
        // After an error the program finds an empty file, and can report that itself.
        if let (FileContent::Random(_), Ok(metadata)) = (content, filled) {
            self.random.add_file(&metadata);
        }
    }
}
