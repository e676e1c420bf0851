//! The platform Linux, whose kernel signals the end of a parent, and hands orphans to a subreaper.

mod children;
mod waiting;

use std::collections::BTreeSet;
use std::ffi::CString;
use std::fs::Metadata;
use std::os::fd::AsRawFd as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::LazyLock;
use std::time::{Duration, SystemTime};
use std::{env, fs, io};

use nix::fcntl::{FcntlArg, fcntl};
use nix::sched::{CpuSet, sched_getcpu, sched_setaffinity};
use nix::sys::personality::{self, Persona};
use nix::sys::prctl;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::{Pid, gettid};
use rustix::fs::{AtFlags, CWD, Mode, OFlags, StatVfsMountFlags, StatxFlags, statvfs, statx};
use rustix::thread::sched_getaffinity;

use super::{LinuxObstacle, Platform, ProcessMark};

/// This path stays valid when the file is replaced, as by a build during a run.
const OWN_PROGRAM: &str = "/proc/self/exe";

/// See [`Platform`].
pub struct Linux;

impl Linux {
    /// Returns why this platform cannot be used, if it cannot.
    pub(super) fn obstacle() -> Option<LinuxObstacle> {
        static OBSTACLE: LazyLock<Option<LinuxObstacle>> = LazyLock::new(|| {
            if let Err(error) = prctl::get_child_subreaper() {
                return Some(LinuxObstacle::NoSubreaper(error));
            }
            if !Path::new(OWN_PROGRAM).is_symlink() {
                return Some(LinuxObstacle::NoProc);
            }
            None
        });
        *OBSTACLE
    }
}

impl Platform for Linux {
    fn is_linux(&self) -> bool {
        true
    }

    fn own_program(&self) -> PathBuf {
        OWN_PROGRAM.into()
    }

    fn path_of_stdin(&self) -> Option<PathBuf> {
        fs::read_link("/proc/self/fd/0").ok()
    }

    fn thread_id(&self) -> i32 {
        gettid().as_raw()
    }

    fn spawn(&self, command: &mut Command) -> io::Result<Child> {
        command.spawn()
    }

    fn detach_guard(&self, command: &mut Command) {
        command.process_group(0);
    }

    fn signal_at_end_of(&self, _parent: Pid, signal: Signal) -> io::Result<()> {
        Ok(prctl::set_pdeathsig(signal)?)
    }

    fn track_descendants(&self) -> io::Result<BTreeSet<i32>> {
        prctl::set_child_subreaper(true)?;
        // The test without children is cheap, and the scan may read all of /proc.
        Ok(if children::is_childless() { BTreeSet::new() } else { children::children().collect() })
    }

    fn kill_group(&self, group: Pid, _mark: &ProcessMark) {
        // An error is ignored: `end_descendants` kills what is left.
        let _ = killpg(group, Signal::SIGKILL);
    }

    fn end_descendants(&self, spared: &BTreeSet<i32>) {
        children::end_children(spared);
    }

    fn reap_all_but(&self, child: Pid) {
        children::reap_all_but(child);
    }

    fn forbid_core_dump(&self) {
        // `RLIMIT_CORE` does not apply to dumps that go to a program. An error costs at most a needless dump.
        let _ = prctl::set_dumpable(false);
    }

    fn name_this_process(&self) {
        // The kernel names a process after its file, which for all nodes is `exe`.
        let first_word = env::args_os().next().unwrap_or_default();
        if let Ok(name) = CString::new(first_word.into_encoded_bytes()) {
            // The name is only for `ps`, so an error is ignored.
            let _ = prctl::set_name(&name);
        }
    }

    fn current_cpu(&self) -> Option<usize> {
        sched_getcpu().ok()
    }

    fn cpus_of(&self, thread: Pid) -> Vec<usize> {
        // An error gives the empty list, as on a platform without affinity.
        let set = sched_getaffinity(rustix::process::Pid::from_raw(thread.as_raw())).unwrap_or_default();
        // The set has room for a thousand CPUs, and testing all of them would delay the start of each node.
        (0..).filter(|cpu| set.is_set(*cpu)).take(set.count() as usize).collect()
    }

    fn set_cpus(&self, thread: Pid, cpus: &[usize]) {
        // Affinity only affects speed, so errors are ignored.
        let mut set = CpuSet::new();
        for &cpu in cpus {
            let _ = set.set(cpu);
        }
        let _ = sched_setaffinity(thread, &set);
    }

    fn birth_time(&self, path: &Path, file: &Metadata) -> Option<SystemTime> {
        // The standard library calls `statx` only with glibc.
        if cfg!(target_env = "gnu") {
            return file.created().ok();
        }
        let flags = if file.is_symlink() { AtFlags::SYMLINK_NOFOLLOW } else { AtFlags::empty() };
        let status = statx(CWD, path, flags, StatxFlags::BTIME).ok()?;
        let has_birth_time = status.stx_mask & StatxFlags::BTIME.bits() != 0;
        if !has_birth_time {
            return None;
        }
        let seconds = status.stx_btime.tv_sec.try_into().ok()?;
        Some(SystemTime::UNIX_EPOCH + Duration::new(seconds, status.stx_btime.tv_nsec))
    }

    /// This takes three syscalls, and `canonicalize` one for each component.
    fn real_path(&self, path: &Path) -> io::Result<PathBuf> {
        let file = rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?;
        fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()))
    }

    fn has_random_addresses(&self) -> bool {
        // A setting that cannot be read is assumed to have its default.
        if personality::get().is_ok_and(|flags| flags.contains(Persona::ADDR_NO_RANDOMIZE)) {
            return false;
        }
        !fs::read_to_string("/proc/sys/kernel/randomize_va_space").is_ok_and(|text| text.trim() == "0")
    }

    fn can_place_mappings(&self) -> bool {
        splitbrain_sys::can_set_memory_map()
    }

    fn sync_file_system(&self, file: &fs::File) -> io::Result<()> {
        Ok(rustix::fs::syncfs(file)?)
    }

    fn enlarge_pipe(&self, pipe: &io::PipeWriter, bytes: usize) {
        // If this fails, its writers merely block more often.
        let _ = fcntl(pipe, FcntlArg::F_SETPIPE_SZ(bytes.try_into().unwrap_or(i32::MAX)));
    }

    fn is_noexec(&self, directory: &Path) -> bool {
        statvfs(directory).is_ok_and(|mount| mount.f_flag.contains(StatVfsMountFlags::NOEXEC))
    }

    fn waits_for_input(&self, process: i32, thread: &Path) -> bool {
        waiting::waits_without_timeout(thread) == Some(true)
            && waiting::has_only_idle_descriptors(process) == Some(true)
    }
}
