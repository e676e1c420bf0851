//! The sandbox in which `master grade` runs a program that nobody trusts.
//!
//! The program has namespaces of its own for processes, network, mounts and shared memory. It sees the system's
//! directories, which it cannot change, and the directories of its own node; see `root.rs`. `watch.rs` ends it at its
//! limits, and `privileges.rs` takes its privileges. On a host without namespaces, `restricted.rs` replaces `root.rs`.
//!
//! Three processes form a chain, and each ends with the one before it:
//! 1. [`run_in_sandbox`] makes the namespaces, and ends as the program has ended.
//! 2. The first process of the PID namespace mounts the directories, and watches the limits. The program can neither
//!    signal nor trace it. When it ends, the kernel kills all processes in the namespace.
//! 3. The program, or its supervisor, without capabilities.
//!
//! Deliberately missing: a defence against bugs of the kernel, which a virtual machine gives; and cgroups, whose count
//! of memory includes the page cache and so depends on what else the host has done.

mod privileges;
mod restricted;
mod root;
mod watch;

use std::convert::Infallible;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{ExitCode, ExitStatus, exit};

use nix::libc;
use nix::sched::CloneFlags;
use nix::sys::prctl::{set_child_subreaper, set_dumpable, set_pdeathsig};
use nix::sys::signal::{SigSet, Signal};
use rustix::mount::{MountFlags, mount};
use rustix::process::{Gid, Resource, Uid, geteuid};
use rustix::thread::{set_thread_res_gid, set_thread_res_uid};
use serde::{Deserialize, Serialize};
use splitbrain_os::platform::{Linux, Platform as _};
use splitbrain_sys::{ForkResult, arch, fork};

use crate::guard::{close_stdin_and_stdout, end_like, open_null};
use crate::linux::capabilities::{SERVER_CAPABILITIES, keep_capabilities};
use crate::linux::executable::Executable;
use crate::linux::host_errors::{is_refusal, while_trying};
use crate::linux::namespaces::{enter_new_namespaces, start_loopback};
use crate::linux::sandbox::privileges::{
    become_nobody, leave_root, limit_shared_processes, lower_limit, restrict_syscalls,
};
use crate::linux::sandbox::restricted::restrict_files;
use crate::linux::sandbox::watch::FILE_BYTES;
use crate::linux::socket_filter::refuse_network_sockets;
use crate::process_tree::exit_status;
use crate::program_variables::escape_variable;

pub use privileges::NOBODY;
pub use restricted::{LandlockOptions, probe_landlock};
pub use root::{SYSTEM_FOLDERS, SandboxFolders};
pub use watch::{ExceededLimit, ResourceLimits, holds_more_than, is_disk_full};

/// The syscalls that make symbolic links and FIFOs.
const LINK_SYSCALLS: [i64; 4] = [libc::SYS_symlinkat, libc::SYS_mknodat, arch::SYS_symlink, arch::SYS_mknod];
/// The syscalls that would reach the host's IPC objects without a namespace.
const IPC_SYSCALLS: [i64; 11] = [
    libc::SYS_semget,
    libc::SYS_semctl,
    libc::SYS_semop,
    libc::SYS_semtimedop,
    libc::SYS_shmat,
    libc::SYS_shmctl,
    libc::SYS_msgctl,
    libc::SYS_msgsnd,
    libc::SYS_msgrcv,
    libc::SYS_mq_open,
    libc::SYS_mq_unlink,
];

/// What separates a program from the host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum SandboxIsolation {
    /// Nothing. Only the limits hold.
    None,
    /// It sees only these directories.
    Namespaces(SandboxFolders),
    /// It can use only these directories, under their paths on the host.
    Landlock(SandboxFolders, LandlockOptions),
}

/// A sandbox for one program.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Sandbox {
    /// What separates the program from the host.
    pub isolation: SandboxIsolation,
    /// The directory in which the program begins, as it sees that.
    pub working_folder: PathBuf,
    /// Environment variables in addition to those of this process. They override `env=`.
    pub variables: Vec<(String, String)>,
    /// What the program may use.
    pub limits: ResourceLimits,
    /// Whether the program may make symbolic links and FIFOs. The master opens files in the directories of
    /// nodes, and must not be led elsewhere by them.
    pub may_link: bool,
    /// The file for a [`SandboxReport`], outside of the sandbox.
    pub report: PathBuf,
    /// The file that receives the program's standard error, directly or through a pipe.
    pub log: PathBuf,
}

/// Why a sandbox has ended its program, or has not started it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SandboxReport {
    /// The machine has refused the sandbox, for this reason.
    Refused(String),
    /// The sandbox could not be set up for another reason, such as a full disk.
    Failed(String),
    /// The program has gone over a limit.
    Exceeded(ExceededLimit),
}

impl SandboxReport {
    /// Returns the reports in a file. A node that is restarted has several sandboxes.
    #[must_use]
    pub fn read(file: &Path) -> Vec<Self> {
        // A sandbox that never started has no file, and one that was killed may leave half a line.
        let text = fs::read_to_string(file).unwrap_or_default();
        text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    }

    fn of_error(error: &io::Error) -> Self {
        if is_refusal(error) { Self::Refused(error.to_string()) } else { Self::Failed(error.to_string()) }
    }

    fn write(&self, mut file: &File) {
        // An error is ignored: the program is ended all the same, and its run fails.
        let _ = file.write_all(format!("{}\n", serde_json::json!(self)).as_bytes());
    }
}

/// Runs a program in a sandbox, and returns its exit code. If a signal killed the program, that signal kills this
/// process, which must have a single thread.
///
/// # Errors
/// The kernel refuses something. The report has the reason too.
pub fn run_in_sandbox(sandbox: &Sandbox, words: &[String]) -> io::Result<ExitCode> {
    let report = File::options().create(true).append(true).open(&sandbox.report)?;
    let refuse = |error: &io::Error| SandboxReport::of_error(error).write(&report);
    start_first_process(sandbox, words, &report).inspect_err(refuse).map(end_like)
}

fn start_first_process(sandbox: &Sandbox, words: &[String], report: &File) -> io::Result<ExitStatus> {
    // The guard sends SIGTERM to the whole process group, and means the program.
    SigSet::from(Signal::SIGTERM).thread_block()?;
    let null = open_null()?;
    if let SandboxIsolation::Namespaces(_) = sandbox.isolation {
        let others = CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWIPC | CloneFlags::CLONE_NEWUTS;
        enter_new_namespaces(CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWPID | others)?;
        start_loopback().map_err(while_trying("bring up the loopback device"))?;
    }
    // The first process of a namespace cannot die of a signal of its own, so it sends the program's status.
    let (mut status, sender) = io::pipe()?;
    let ForkResult::Parent { child: first } = fork()? else {
        match be_first_process(sandbox, words, report, &null) {
            // If the write fails, the parent reports the program as killed.
            Ok(status) => _ = (&sender).write_all(&status.into_raw().to_ne_bytes()),
            Err(error) => SandboxReport::of_error(&error).write(report),
        }
        exit(0)
    };
    drop(sender);
    close_stdin_and_stdout(&null)?;
    exit_status(first)?;
    let mut raw = [0; 4];
    Ok(ExitStatus::from_raw(status.read_exact(&mut raw).map_or(libc::SIGKILL, |()| i32::from_ne_bytes(raw))))
}

/// Starts the program, and returns how it has ended.
fn be_first_process(sandbox: &Sandbox, words: &[String], report: &File, null: &File) -> io::Result<ExitStatus> {
    set_pdeathsig(Signal::SIGKILL)?;
    set_child_subreaper(true)?;
    // A log that cannot be opened is not monitored. The master checks the length of a node's log too.
    let log = File::open(&sandbox.log).ok();
    if let SandboxIsolation::Namespaces(folders) = &sandbox.isolation {
        folders.mount_as_root_folder()?;
    }
    let ForkResult::Parent { child: program } = fork()? else {
        let Err(error) = become_program(sandbox, words, report);
        eprintln!("{error}");
        exit(1)
    };
    if let SandboxIsolation::Landlock(_, options) = &sandbox.isolation
        && geteuid().is_root()
    {
        // In a container, root may not see how much memory another user's processes share. The real uid stays, so the
        // program still cannot signal this process.
        set_thread_res_gid(None, Gid::from_raw(options.user), None)?;
        set_thread_res_uid(None, Uid::from_raw(options.user), None)?;
        set_pdeathsig(Signal::SIGKILL)?;
    }
    // Without isolation this would protect nothing, and after a wipe the guard must see what this process opens.
    if !matches!(sandbox.isolation, SandboxIsolation::None) {
        set_dumpable(false)?;
    }
    close_stdin_and_stdout(null)?;
    let is_full = || match &sandbox.isolation {
        // The directory is on a file system of the host, which others may have filled.
        SandboxIsolation::None => false,
        SandboxIsolation::Namespaces(_) => is_disk_full(&sandbox.working_folder),
        SandboxIsolation::Landlock(_, options) => holds_more_than(&options.folder, options.capacity),
    };
    let status = sandbox.limits.watch(program, &is_full, log.as_ref())?.unwrap_or_else(|limit| {
        SandboxReport::Exceeded(limit).write(report);
        ExitStatus::from_raw(libc::SIGKILL)
    });
    if !matches!(sandbox.isolation, SandboxIsolation::Namespaces(_)) {
        Linux.end_descendants(&Default::default());
    }
    Ok(status)
}

fn become_program(sandbox: &Sandbox, words: &[String], report: &File) -> io::Result<Infallible> {
    confine(sandbox).inspect_err(|error| SandboxReport::of_error(error).write(report))?;
    Err(Executable::find(words).exec(|command| {
        // Libraries fall back on these for a uid that `/etc/passwd` lacks. `env=` may override them.
        if !matches!(sandbox.isolation, SandboxIsolation::None) {
            command.env("USER", "nobody").env("LOGNAME", "nobody");
        }
        for (name, value) in &sandbox.variables {
            command.env(name, value).env_remove(escape_variable(name));
        }
        command
    }))
}

/// Gives up all that the program must not have.
fn confine(sandbox: &Sandbox) -> io::Result<()> {
    SigSet::from(Signal::SIGTERM).thread_unblock()?;
    std::env::set_current_dir(&sandbox.working_folder)?;
    // An error is ignored: this only tells the kernel whom to kill first if the host has no memory left.
    let _ = fs::write("/proc/self/oom_score_adj", "1000");
    lower_limit(Resource::Core, 0)?;
    // The monitor ends the program at its limit, and names that. This one holds until the monitor has polled.
    let processes = 2 * sandbox.limits.processes;
    let mut refused = if sandbox.may_link { Vec::new() } else { LINK_SYSCALLS.to_vec() };
    match &sandbox.isolation {
        SandboxIsolation::None => {
            lower_limit(Resource::Fsize, sandbox.limits.disk_bytes)?;
            return keep_capabilities(SERVER_CAPABILITIES);
        }
        SandboxIsolation::Namespaces(_) => become_nobody(processes)?,
        SandboxIsolation::Landlock(folders, LandlockOptions { user, has_emulated_network, .. }) => {
            rustix::process::umask(0o022.into());
            restrict_files(folders, &sandbox.log)?;
            leave_root(*user)?;
            limit_shared_processes(processes)?;
            refused.extend(IPC_SYSCALLS);
            if !has_emulated_network {
                refuse_network_sockets().map_err(while_trying("install the syscall filter"))?;
            }
        }
    }
    restrict_syscalls(refused)
}

/// Gives this process mounts of its own, so that it can [limit directories](limit_folder). It must have a single
/// thread.
///
/// # Errors
/// The kernel refuses.
pub fn enter_own_mounts() -> io::Result<()> {
    enter_new_namespaces(CloneFlags::CLONE_NEWNS)
}

/// Mounts a file system in memory over a directory, with room for so many bytes. The mount ends with the last process
/// that has it.
///
/// # Errors
/// The kernel refuses.
pub fn limit_folder(folder: &Path, bytes: u64) -> io::Result<()> {
    let options = std::ffi::CString::new(format!("size={bytes},nr_inodes={},mode=755", bytes / FILE_BYTES))?;
    let mounted = mount("tmpfs", folder, "tmpfs", MountFlags::NOSUID | MountFlags::NODEV, &*options);
    mounted.map_err(while_trying("mount a tmpfs"))
}
