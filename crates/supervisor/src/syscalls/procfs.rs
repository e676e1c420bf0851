//! The program's view of `/proc`: virtual pids, and fixed values for what depends on the host.
//!
//! With a network, listing `/proc` yields the node's processes, which `ps` and `pkill` need.
//! Deliberately missing from that list: all other entries. They can still be opened by name.

use std::fs;

use nix::libc;
use rustix::fs::{SeekFrom, seek};

use crate::abi::{Dirent64, Plain as _};
use crate::ids::{Pid, Tid, VirtualPid};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::thread::SyscallAction::{PassThrough, Return, Rewrite};
use crate::thread::{Handled, OnExit};
use crate::time::{CLOCK_TICK, ClockId, SECOND, UPTIME_SECONDS};

/// Only paths that are shorter than this are substituted or translated.
pub const MAX_PATH_BYTES: usize = 40;
/// The RSS of every process. The real one depends on what else the host does.
const RESIDENT_PAGES: u64 = 4_096;
const PAGE_KIB: u64 = 4;

/// Emulates `getdents64` for `/proc`. The file offset counts the entries returned so far.
pub fn getdents64(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [_, buffer, length, ..] = syscall.args();
    let (tasks, fd) = (&supervisor.tasks, syscall.fd());
    if !fs::read_link(format!("/proc/{}/fd/{fd}", tasks[tid].pid)).is_ok_and(|path| path.as_os_str() == "/proc") {
        return Ok(PassThrough);
    }
    let Some(directory) = tasks.process_of(tid).dup_fd(fd) else { return Ok(PassThrough) };
    let Ok(offset) = seek(&directory, SeekFrom::Current(0)) else { return Ok(PassThrough) };
    let entries = tasks.live_processes().into_iter().zip(1..).map(|(pid, next)| dirent(tasks[pid].virtual_pid, next));
    let entries: Vec<_> = entries.skip(offset as usize).take(length as usize / size_of::<Dirent64>()).collect();
    let bytes: Vec<_> = entries.iter().copied().flat_map(Dirent64::to_bytes).collect();
    supervisor.memory(tid).write_bytes(buffer, &bytes)?;
    seek(&directory, SeekFrom::Start(offset + entries.len() as u64))?;
    Ok(Return(bytes.len() as i64))
}

fn dirent(pid: VirtualPid, next_offset: i64) -> Dirent64 {
    let (name, mut d_name) = (pid.to_string(), Dirent64::zeroed().d_name);
    d_name[..name.len()].copy_from_slice(name.as_bytes());
    let d_reclen = size_of::<Dirent64>() as u16;
    Dirent64 { d_ino: pid.0 as u64, d_off: next_offset, d_reclen, d_type: libc::DT_DIR, d_name }
}

/// `stat` and `newfstatat`: translates the virtual pid in a path.
pub fn stat(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let path_index = usize::from(syscall.number() == libc::SYS_newfstatat);
    // A fault is left to the kernel, which may allow a null path with `AT_EMPTY_PATH`.
    let path = supervisor.memory(tid).read_string(syscall.args()[path_index], MAX_PATH_BYTES).unwrap_or_default();
    let Some(path) = supervisor.real_proc_path(tid, &path) else { return Ok(PassThrough) };
    Ok(Rewrite(syscall.with_arg(path_index, supervisor.scratch_string(tid, &path)), OnExit::RestoreArgs))
}

impl Supervisor {
    /// Translates a path in the directory of a tracee, such as `/proc/10000/maps`. Returns `None`
    /// for all other paths.
    pub fn real_proc_path(&self, tid: Tid, path: &[u8]) -> Option<String> {
        let real_pid = |name: &str| match name {
            "self" => Some(self.tasks[tid].pid),
            "thread-self" => Some(tid.as_pid()),
            digits => self.tasks.real_pid(VirtualPid(digits.parse().ok()?)),
        };
        let path = str::from_utf8(path).ok().filter(|path| path.len() < MAX_PATH_BYTES)?.strip_prefix("/proc/")?;
        let (process, file) = path.split_once('/').unwrap_or((path, ""));
        let pid = real_pid(process)?;
        match file.strip_prefix("task/").and_then(|file| file.split_once('/')) {
            Some((thread, file)) => Some(format!("/proc/{pid}/task/{}/{file}", real_pid(thread)?)),
            None => Some(format!("/proc/{pid}/{file}")),
        }
    }

    /// Returns the substitute for a file about the whole system, if it needs one.
    pub fn system_proc_file(&self, path: &[u8]) -> Option<Vec<u8>> {
        match path {
            b"/proc/uptime" => Some(format!("{}.00 0.00\n", self.clock.read(ClockId::MONOTONIC) / SECOND).into_bytes()),
            b"/proc/loadavg" => Some(b"0.00 0.00 0.00 1/1 1\n".to_vec()),
            _ => None,
        }
    }

    /// Returns the substitute for a file about a tracee, if it needs one.
    pub fn process_proc_file(&self, real_path: &str) -> Option<Vec<u8>> {
        let read = || fs::read_to_string(real_path).unwrap_or_default();
        let text = match real_path.rsplit_once('/')?.1 {
            "stat" => self.sanitize_stat(&read()).unwrap_or_default(),
            "status" => read().lines().map(|line| self.mask_status_line(line) + "\n").collect(),
            "statm" => mask_statm(&read()),
            _ => return None,
        };
        Some(text.into_bytes())
    }

    fn sanitize_stat(&self, text: &str) -> Option<String> {
        // The name, in parentheses, may contain anything.
        let (start, rest) = text.rsplit_once(") ")?;
        let (pid, name) = start.split_once(' ')?;
        // The fields have the numbers of proc_pid_stat(5).
        let fields = rest.split(' ').zip(3..).map(|(field, number)| match number {
            4 => self.translate_ppid(field),
            // The process group, the session, and the terminal's foreground group.
            5 | 6 | 8 => self.translate_pid(field),
            // `utime` is all virtual time, as in `getrusage`.
            14 => (self.clock.now() / CLOCK_TICK).to_string(),
            // `starttime`.
            22 => (UPTIME_SECONDS * SECOND / CLOCK_TICK).to_string(),
            24 => RESIDENT_PAGES.to_string(),
            // Page faults, system and child CPU time, last CPU.
            10..=13 | 15..=17 | 39 => "0".to_owned(),
            _ => field.to_owned(),
        });
        Some(format!("{} {name}) {}", self.translate_pid(pid), fields.collect::<Vec<_>>().join(" ")))
    }

    fn mask_status_line(&self, line: &str) -> String {
        let Some((name, value)) = line.split_once(":\t") else { return line.to_owned() };
        let value = match name {
            "PPid" => self.translate_ppid(value),
            "Tgid" | "Pid" | "TracerPid" | "NStgid" | "NSpid" | "NSpgid" | "NSsid" => self.translate_pid(value),
            "VmHWM" | "VmRSS" | "RssAnon" | "RssFile" | "RssShmem" => format!("{:>8} kB", RESIDENT_PAGES * PAGE_KIB),
            "Cpus_allowed" => "1".to_owned(),
            "Cpus_allowed_list" | "voluntary_ctxt_switches" | "nonvoluntary_ctxt_switches" => "0".to_owned(),
            _ => value.to_owned(),
        };
        format!("{name}:\t{value}")
    }

    fn translate_pid(&self, field: &str) -> String {
        field.parse().map_or_else(|_| field.to_owned(), |pid| self.tasks.virtual_pid(Pid::from_raw(pid)).to_string())
    }

    fn translate_ppid(&self, field: &str) -> String {
        if field == Pid::this().to_string() { VirtualPid::SUPERVISOR.to_string() } else { self.translate_pid(field) }
    }
}

fn mask_statm(text: &str) -> String {
    const RESIDENT_INDEX: usize = 1;
    let resident = RESIDENT_PAGES.to_string();
    let fields =
        text.split(' ').enumerate().map(|(index, field)| if index == RESIDENT_INDEX { &resident } else { field });
    fields.collect::<Vec<_>>().join(" ")
}
