//! Stops syscalls with a seccomp filter, and reads their arguments.

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use nix::libc;
use seccompiler::BpfProgram;
use splitbrain_sys::{StoppedSyscall, SyscallListener};

use crate::linux::bpf::{ABI, ARM, FIRST_ARGUMENT, I386, NUMBER, allow, if_equal, instruction, load};

/// The numbers of one syscall for 64-bit and 32-bit programs. Its arguments are the same for all.
#[derive(Clone, Copy)]
pub(super) struct SyscallNumbers {
    pub native: i64,
    pub i386: i64,
    pub arm: i64,
}

/// Stops these syscalls in this thread, and in all programs that it starts. `rt_sigaction` stops only for SIGCHLD.
pub(super) fn stop_syscalls(syscalls: &[SyscallNumbers]) -> io::Result<SyscallListener> {
    let program = [
        load(ABI),
        if_equal(I386, &filter_of_abi(syscalls, |it| it.i386)),
        if_equal(ARM, &filter_of_abi(syscalls, |it| it.arm)),
        filter_of_abi(syscalls, |it| it.native),
    ];
    let filter = program.iter().flatten().map(|it| libc::sock_filter { code: it.code, jt: it.jt, jf: it.jf, k: it.k });
    SyscallListener::install(&Vec::from_iter(filter))
}

fn filter_of_abi(syscalls: &[SyscallNumbers], number: fn(&SyscallNumbers) -> i64) -> BpfProgram {
    let stop = [instruction(libc::BPF_RET, libc::SECCOMP_RET_USER_NOTIF)];
    let stop_for_sigchld = [load(FIRST_ARGUMENT), if_equal(libc::SIGCHLD as u32, &stop), allow()].concat();
    let stops = syscalls.iter().flat_map(|syscall| {
        let action = if syscall.native == libc::SYS_rt_sigaction { &stop_for_sigchld[..] } else { &stop };
        if_equal(number(syscall) as u32, action)
    });
    [load(NUMBER), stops.collect(), allow()].concat()
}

/// Returns the 64-bit number of a syscall, if it is in the table.
pub(super) fn native_number(syscall: &StoppedSyscall, table: &[SyscallNumbers]) -> Option<i64> {
    let number = |it: &SyscallNumbers| match syscall.abi {
        I386 => it.i386,
        ARM => it.arm,
        _ => it.native,
    };
    table.iter().find(|it| number(it) == syscall.number).map(|it| it.native)
}

/// The thread that waits in a syscall.
pub(super) struct Caller<'a> {
    syscall: &'a StoppedSyscall,
    /// Its directory in `/proc`.
    process: PathBuf,
    memory: File,
}

impl<'a> Caller<'a> {
    /// Returns `None` if the memory of the thread is unreadable.
    pub fn of(syscall: &'a StoppedSyscall) -> Option<Self> {
        let process = PathBuf::from(format!("/proc/{}", syscall.tid));
        let memory = File::open(process.join("mem")).ok()?;
        Some(Self { syscall, process, memory })
    }

    /// Returns the number to which an argument points.
    pub fn u64_at(&self, index: usize) -> Option<u64> {
        let mut bytes = [0; 8];
        self.memory.read_exact_at(&mut bytes, self.argument(index)).ok()?;
        Some(u64::from_ne_bytes(bytes))
    }

    /// Adds a flag to the new action of `rt_sigaction`, which is the C library's temporary copy.
    pub fn add_sigaction_flag(&self, flag: i32) -> io::Result<()> {
        let handler_bytes = if matches!(self.syscall.abi, I386 | ARM) { 4 } else { 8 };
        let address = self.argument(1).saturating_add(handler_bytes);
        let mut flags = [0; 4];
        self.memory.read_exact_at(&mut flags, address)?;
        let memory = File::options().write(true).open(self.process.join("mem"))?;
        memory.write_all_at(&(i32::from_le_bytes(flags) | flag).to_le_bytes(), address)
    }

    /// Returns whether the thread's executable has one of these names.
    pub fn runs_one_of(&self, names: &[&str]) -> bool {
        self.process.join("exe").read_link().is_ok_and(|program| names.iter().any(|name| program.ends_with(name)))
    }

    pub fn argument(&self, index: usize) -> u64 {
        let register = self.syscall.args[index];
        // A 32-bit syscall ignores the upper half of a register.
        if matches!(self.syscall.abi, I386 | ARM) { u64::from(register as u32) } else { register }
    }

    /// Returns this process's path for the arguments at these positions.
    pub fn path(&self, dirfd: Option<usize>, path: usize) -> Option<PathBuf> {
        let path = self.text(path)?;
        Some(match path.strip_prefix("/") {
            Ok(relative) => self.process.join("root").join(relative),
            Err(_) => self.descriptor(dirfd).join(path),
        })
    }

    /// Like [`Self::path`], but `/proc/self` and `/dev/fd` are the caller's. Returns `None` for an empty path too.
    pub fn path_with_own_proc(&self, dirfd: Option<usize>, path: usize) -> Option<PathBuf> {
        let given = self.text(path).filter(|given| !given.as_os_str().is_empty())?;
        let own = [("/proc/self", ""), ("/proc/thread-self", ""), ("/dev/fd", "fd")]
            .into_iter()
            .find_map(|(link, inside)| Some(self.process.join(inside).join(given.strip_prefix(link).ok()?)));
        own.or_else(|| self.path(dirfd, path))
    }

    /// Returns this process's path for the fd at a position. Without one, that is the working directory.
    pub fn descriptor(&self, index: Option<usize>) -> PathBuf {
        match index.map_or(libc::AT_FDCWD, |index| self.argument(index) as i32) {
            libc::AT_FDCWD => self.process.join("cwd"),
            fd => self.process.join(format!("fd/{fd}")),
        }
    }

    fn text(&self, index: usize) -> Option<PathBuf> {
        let mut bytes = vec![0; libc::PATH_MAX as usize];
        // The read is short if the mapping ends.
        let count = self.memory.read_at(&mut bytes, self.argument(index)).ok()?;
        let length = bytes[..count].iter().position(|byte| *byte == 0)?;
        bytes.truncate(length);
        Some(OsString::from_vec(bytes).into())
    }
}
