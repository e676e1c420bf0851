//! The virtual directory `/proc/PID`: virtual pids, and fixed values for what depends on the host.
//!
//! To add a file, add a row to `FILES`.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fs;

use nix::libc;
use splitbrain_container::SERVER_CAPABILITIES;

use crate::abi::page_bytes;
use crate::arch::{HIDDEN_FEATURES, without_hidden_features};
use crate::descriptors::open_fds;
use crate::exec::moved_stack_start;
use crate::ids::{Pid, Tid, VirtualPid};
use crate::machine::inodes::number_of_name;
use crate::machine::ipc_ids::IpcKind;
use crate::machine::limits::Limits;
use crate::machine::mounts::{mountinfo, mounts};
use crate::machine::virtual_files::{Content, VirtualEntry};
use crate::maps::{Mapping, mappings_in};
use crate::state::Supervisor;
use crate::tasks::Tasks;
use crate::time::{CLOCK_TICK, SECOND, UPTIME_SECONDS};
use crate::wait::WaitReason;

/// The size and the RSS of every process. The real ones depend on the host.
const VIRTUAL_BYTES: u64 = 256 << 20;
const RESIDENT_BYTES: u64 = 16 << 20;

/// The entries that the kernel provides as they are.
const OF_KERNEL: [&str; 11] =
    ["auxv", "cmdline", "comm", "coredump_filter", "cwd", "environ", "exe", "mem", "oom_adj", "oom_score_adj", "root"];
const DIRECTORIES: [&str; 5] = ["fd", "fdinfo", "net", "ns", "task"];
/// The inode numbers that Linux gives its initial namespaces.
const NAMESPACES: [(&str, u32); 8] = [
    ("cgroup", 0xefff_fffb),
    ("ipc", 0xefff_ffff),
    ("mnt", 0xf000_0001),
    ("net", 0xf000_0000),
    ("pid", 0xefff_fffc),
    ("time", 0xefff_fffa),
    ("user", 0xefff_fffd),
    ("uts", 0xefff_fffe),
];
/// The parents that are no processes of the node. `/proc` does not list them.
const ANCESTORS: [(VirtualPid, &str); 2] = [(VirtualPid::INIT, "init"), (VirtualPid::SUPERVISOR, "splitbrain")];

/// Returns the content of a file about the process or thread with this real directory.
type Compute = fn(&Supervisor, Task, &str) -> String;

const FILES: [(&str, Compute); 17] = [
    ("cgroup", |_, _, _| CGROUP.to_owned()),
    ("children", |it, task, _| children_line(&it.tasks, task)),
    ("cpuset", |_, _, _| "/\n".to_owned()),
    ("gid_map", |_, _, _| ID_MAP.to_owned()),
    ("io", |_, _, _| IO.to_owned()),
    ("limits", |it, task, _| it.tasks[task.pid].limits.table()),
    ("loginuid", |_, _, _| u32::MAX.to_string()),
    ("maps", |it, task, _| mappings(it, task).map(|(line, _)| line).collect()),
    ("mountinfo", |_, _, _| mountinfo()),
    ("mounts", |_, _, _| mounts()),
    ("schedstat", |_, _, _| "0 0 0\n".to_owned()),
    ("smaps", |it, task, _| mappings(it, task).map(|(line, kib)| line + &usage(kib, 0)).collect()),
    ("smaps_rollup", |_, _, _| format!("0-0 ---p 00000000 00:00 0 [rollup]\n{}", usage(0, RESIDENT_BYTES / 1_024))),
    ("stat", |it, task, real| stat_line(it, task, &it.real_stat.read(task.tid, real)).unwrap_or_default()),
    ("statm", |_, _, _| format!("{} {1} 0 0 0 {1} 0\n", VIRTUAL_BYTES / page_bytes(), RESIDENT_BYTES / page_bytes())),
    ("status", |it, task, real| read(real, "status").lines().filter_map(|line| status_line(it, task, line)).collect()),
    ("uid_map", |_, _, _| ID_MAP.to_owned()),
];

const CGROUP: &str = "0::/\n";
const ID_MAP: &str = "         0          0 4294967295\n";
const IO: &str = "rchar: 0\nwchar: 0\nsyscr: 0\nsyscw: 0\nread_bytes: 0\nwrite_bytes: 0\ncancelled_write_bytes: 0\n";

/// The process or thread that a directory describes.
#[derive(Clone, Copy)]
struct Task {
    pid: Pid,
    /// The leader, unless the directory is that of a thread.
    tid: Tid,
}

/// Returns the parent as `getppid` reports it.
pub fn virtual_parent(supervisor: &Supervisor, pid: Pid) -> VirtualPid {
    if supervisor.program.pid == Some(pid) {
        return VirtualPid::SUPERVISOR;
    }
    supervisor.tasks[pid].parent.map_or(VirtualPid::INIT, |parent| supervisor.tasks.virtual_pid(parent))
}

pub fn translate_pid(tasks: &Tasks, field: &str) -> String {
    field.parse().map_or_else(|_| field.to_owned(), |pid| tasks.virtual_pid(Pid::from_raw(pid)).to_string())
}

/// Looks up `path` in the directory `/proc/ID`. A directory has its entries only if `is_listed`.
pub fn process_entry(supervisor: &mut Supervisor, id: &str, path: &[&str], is_listed: bool) -> Option<VirtualEntry> {
    if let Some((pid, name)) = ANCESTORS.into_iter().find(|(pid, _)| pid.to_string() == id) {
        // Under Docker the program is process 1, so images write their logs to `/proc/1/fd/1`.
        if supervisor.is_in_image && pid == VirtualPid::INIT && path.first() == Some(&"fd") {
            let program = supervisor.program.pid?;
            return task_entry(supervisor, Task { pid: program, tid: Tid::leader_of(program) }, path, is_listed);
        }
        return ancestor_entry(pid, name, path).map(VirtualEntry::Virtual);
    }
    let task = task_named(&supervisor.tasks, id)?;
    match path {
        ["task", thread, rest @ ..] if rest.first() != Some(&"task") => {
            let thread = task_named(&supervisor.tasks, thread).filter(|thread| thread.pid == task.pid)?;
            task_entry(supervisor, thread, rest, is_listed)
        }
        _ => task_entry(supervisor, task, path, is_listed),
    }
}

fn task_named(tasks: &Tasks, id: &str) -> Option<Task> {
    let tid = Tid::leader_of(tasks.real_pid(VirtualPid(id.parse().ok()?))?);
    Some(Task { pid: tasks.thread(tid).map_or(tid.as_pid(), |thread| thread.pid), tid })
}

fn task_entry(supervisor: &mut Supervisor, task: Task, path: &[&str], is_listed: bool) -> Option<VirtualEntry> {
    let real = format!("/proc/{}/task/{}", task.pid, task.tid);
    let content = match path {
        [] | ["fd" | "fdinfo" | "task"] if !is_listed => Content::Directory(Vec::new()),
        [] => {
            let mut names: Vec<_> = FILES.iter().map(|(name, _)| name).chain(&OF_KERNEL).chain(&DIRECTORIES).collect();
            names.sort_unstable();
            Content::Directory(names.into_iter().map(|name| (*name).to_owned()).collect())
        }
        ["fd" | "fdinfo"] => Content::Directory(open_fds(task.tid).iter().map(ToString::to_string).collect()),
        ["task"] => {
            let ids =
                supervisor.tasks[task.pid].threads.iter().map(|tid| supervisor.tasks[*tid].virtual_tid.to_string());
            Content::Directory(ids.collect())
        }
        ["net", ..] if supervisor.network.is_none() => return Some(VirtualEntry::Host(format!("{real}/net"))),
        ["net", rest @ ..] => supervisor.network_file(rest)?,
        ["ns", rest @ ..] => namespace_entry(rest)?,
        ["cwd"] if supervisor.tasks[task.pid].virtual_cwd.is_some() => {
            Content::Link(supervisor.tasks[task.pid].virtual_cwd.clone()?)
        }
        ["fd", fd] => return Some(VirtualEntry::Host(format!("{real}/fd/{fd}"))),
        ["fdinfo", fd] => {
            Content::Text(fdinfo(supervisor, &fs::read_to_string(format!("{real}/fdinfo/{fd}")).ok()?).into())
        }
        ["auxv"] if !HIDDEN_FEATURES.is_empty() => {
            Content::Text(without_hidden_features(&fs::read(format!("{real}/auxv")).ok()?))
        }
        // `coredump_filter` exists only for a process.
        [name] if OF_KERNEL.contains(name) => {
            return Some(VirtualEntry::Host(format!("/proc/{}/{name}", task.tid)));
        }
        [name] => Content::Text(FILES.iter().find(|(known, _)| known == name)?.1(supervisor, task, &real).into()),
        _ => return None,
    };
    Some(VirtualEntry::Virtual(content))
}

fn children_line(tasks: &Tasks, task: Task) -> String {
    let is_child = |parent| parent == Some(task.tid.as_pid());
    let children = tasks.processes_where(|process| is_child(process.parent));
    children.iter().map(|child| format!("{} ", tasks[*child].virtual_pid)).collect()
}

/// The kernel has every thread in a tracing stop.
fn state_of(tasks: &Tasks, task: Task) -> &'static str {
    match tasks.wait(task.tid).map(|wait| &wait.reason) {
        None if tasks.thread(task.tid).is_none() => "Z (zombie)",
        None
        | Some(
            WaitReason::Throttled { .. } | WaitReason::Spinning { .. } | WaitReason::Cost { .. } | WaitReason::Stall,
        ) => "R (running)",
        Some(WaitReason::GroupStop) => "T (stopped)",
        Some(WaitReason::Disk { .. }) => "D (disk sleep)",
        Some(_) => "S (sleeping)",
    }
}

fn stat_line(supervisor: &Supervisor, task: Task, real: &str) -> Option<String> {
    // The name, in parentheses, may contain anything.
    let (start, rest) = real.rsplit_once(") ")?;
    let (_, name) = start.split_once(' ')?;
    let (process, nice) =
        (&supervisor.tasks[task.pid], supervisor.tasks.thread(task.tid).map_or(0, |thread| thread.nice));
    let has_host_terminal = || is_in_host_session(task.pid);
    // The fields have the numbers of proc_pid_stat(5).
    let mut line = format!("{} {name})", supervisor.tasks.virtual_pid(task.tid.as_pid()));
    for (field, number) in rest.split_ascii_whitespace().zip(3..) {
        let value: Cow<'_, str> = match number {
            3 => state_of(&supervisor.tasks, task)[..1].into(),
            4 => virtual_parent(supervisor, task.pid).to_string().into(),
            7 if field == "0" || has_host_terminal() => "0".into(),
            8 if field == "-1" || has_host_terminal() => "-1".into(),
            // The process group, the session, and the terminal's foreground group.
            5 | 6 | 8 => translate_pid(&supervisor.tasks, field).into(),
            14 => (process.cpu_time / CLOCK_TICK).to_string().into(),
            16 => (process.children_cpu_time / CLOCK_TICK).to_string().into(),
            18 => (20 + nice).to_string().into(),
            19 => nice.to_string().into(),
            22 => ((UPTIME_SECONDS * SECOND + process.started_at) / CLOCK_TICK).to_string().into(),
            23 => VIRTUAL_BYTES.to_string().into(),
            24 => (RESIDENT_BYTES / page_bytes()).to_string().into(),
            25 => process.limits.0[libc::RLIMIT_RSS as usize][0].to_string().into(),
            28 => moved_stack_start(field.parse().unwrap_or(0)).to_string().into(),
            // The terminal, the number of threads, the addresses of segments, and signals. The addresses of
            // the arguments and of the environment would show the size of that.
            7 | 20 | 26 | 27 | 31..=34 | 38 | 45..=47 => field.into(),
            _ => "0".into(),
        };
        line.push(' ');
        line += &value;
    }
    Some(line + "\n")
}

/// Returns `None` for a line that only some kernels have.
fn status_line(supervisor: &Supervisor, task: Task, line: &str) -> Option<String> {
    let (name, value) = line.split_once(":\t")?;
    let kib = |bytes: u64| format!("{:>8} kB", bytes / 1_024);
    let emulated_ids = supervisor.emulated_ids(task.pid);
    let credentials = supervisor.tasks[task.pid].credentials.as_ref();
    let server_capabilities = SERVER_CAPABILITIES.bits();
    let value = match name {
        "Uid" | "Gid" if emulated_ids.is_some() => {
            let [user, group] = emulated_ids?;
            let [real, effective, saved] = if name == "Uid" { user.to_array() } else { group.to_array() };
            format!("{real}\t{effective}\t{saved}\t{effective}")
        }
        "Groups" if credentials.is_some() => credentials?.groups.iter().map(|gid| format!("{gid} ")).collect(),
        "CapBnd" if supervisor.namespaces.is_some() => format!("{server_capabilities:016x}"),
        "CapPrm" | "CapEff" if supervisor.emulated_id() == Some(0) => format!("{server_capabilities:016x}"),
        "Groups" if supervisor.user().is_some() => " ".to_owned(),
        "Name" | "Umask" | "Uid" | "Gid" | "FDSize" | "Groups" | "Threads" | "NoNewPrivs" => value.to_owned(),
        "SigPnd" | "ShdPnd" | "SigBlk" | "SigIgn" | "SigCgt" => value.to_owned(),
        "CapInh" | "CapPrm" | "CapEff" | "CapBnd" | "CapAmb" | "Seccomp" => value.to_owned(),
        "State" => state_of(&supervisor.tasks, task).to_owned(),
        "PPid" => virtual_parent(supervisor, task.pid).to_string(),
        "Tgid" | "Pid" | "NStgid" | "NSpid" | "NSpgid" | "NSsid" => {
            translate_pid(&supervisor.tasks, value.rsplit('\t').next()?)
        }
        "VmPeak" | "VmSize" => kib(VIRTUAL_BYTES),
        "VmHWM" | "VmRSS" | "RssAnon" | "VmData" => kib(RESIDENT_BYTES),
        "VmLck" | "RssFile" | "RssShmem" | "VmStk" | "VmExe" | "VmLib" | "VmPTE" | "VmSwap" => kib(0),
        "Cpus_allowed" => "1".to_owned(),
        "TracerPid" | "Cpus_allowed_list" | "voluntary_ctxt_switches" | "nonvoluntary_ctxt_switches" => "0".to_owned(),
        _ => return None,
    };
    Some(format!("{name}:\t{value}\n"))
}

fn fdinfo(supervisor: &Supervisor, real: &str) -> String {
    let lines = real.lines().filter_map(|line| match line.split_once(":\t")? {
        ("pos" | "flags" | "sigmask", _) | ("Pid", "-1") => Some(format!("{line}\n")),
        ("mnt_id", _) => Some("mnt_id:\t1\n".to_owned()),
        ("Pid", pid) => Some(format!("Pid:\t{}\n", translate_pid(&supervisor.tasks, pid))),
        _ => None,
    });
    lines.collect()
}

/// Looks up a path in the directory of one of the [`ANCESTORS`], which sleeps and belongs to root.
fn ancestor_entry(pid: VirtualPid, name: &str, path: &[&str]) -> Option<Content> {
    let parent = i32::from(pid != VirtualPid::INIT);
    let ids = "Uid:\t0\t0\t0\t0\nGid:\t0\t0\t0\t0";
    let files = [
        ("cgroup", CGROUP.to_owned()),
        ("cmdline", format!("{name}\0")),
        ("comm", format!("{name}\n")),
        ("environ", String::new()),
        ("limits", Limits::default().table()),
        ("mountinfo", mountinfo()),
        ("mounts", mounts()),
        ("stat", format!("{pid} ({name}) S {parent} {pid} {pid} 0 -1{} 20 0 1{}\n", " 0".repeat(9), " 0".repeat(32))),
        ("statm", "0 0 0 0 0 0 0\n".to_owned()),
        (
            "status",
            format!(
                "Name:\t{name}\nState:\tS (sleeping)\nTgid:\t{pid}\nPid:\t{pid}\nPPid:\t{parent}\n{ids}\nThreads:\t1\n"
            ),
        ),
    ];
    match path {
        [] => {
            let names: BTreeSet<_> = files.iter().map(|(name, _)| *name).chain(["ns", "root"]).collect();
            Some(Content::Directory(names.into_iter().map(str::to_owned).collect()))
        }
        ["ns", rest @ ..] => namespace_entry(rest),
        ["root"] => Some(Content::Link("/".to_owned())),
        _ => files.into_iter().find(|(known, _)| path == [*known]).map(|(_, text)| Content::Text(text.into())),
    }
}

/// Looks up a path in `/proc/PID/ns`. Each link there leads to an empty file that is not listed.
fn namespace_entry(path: &[&str]) -> Option<Content> {
    if path.is_empty() {
        return Some(Content::Directory(NAMESPACES.map(|(kind, _)| kind.to_owned()).into()));
    }
    NAMESPACES.into_iter().find_map(|(kind, number)| match format!("{kind}:[{number}]") {
        target if path == [kind] => Some(Content::Link(target)),
        target => (path == [&target]).then_some(Content::Text(Vec::new())),
    })
}

fn read(directory: &str, name: &str) -> String {
    String::from_utf8_lossy(&fs::read(format!("{directory}/{name}")).unwrap_or_default()).into_owned()
}

/// Returns the lines of `maps` without the host's device and inode numbers, and the size of each mapping in KiB.
fn mappings(supervisor: &Supervisor, task: Task) -> impl Iterator<Item = (String, u64)> {
    mappings_in(task.tid.as_pid(), &(0..u64::MAX)).into_iter().map(|mapping| {
        let Mapping { addresses, access, offset, inode, .. } = mapping;
        let path = supervisor.path_in_node(mapping.path.unwrap_or_default().into()).display().to_string();
        let name = path.rsplit('/').next().unwrap_or_default();
        // The inode number of a System V segment is its id, and that of the first one in a namespace is 0.
        let segments = supervisor.ipc_ids.objects(IpcKind::SharedMemory);
        let is_zero = if supervisor.namespaces.is_some() && path.starts_with("/SYSV") {
            segments.first().is_some_and(|first| first.real_id as u64 == inode)
        } else {
            inode == 0
        };
        let file = if is_zero { "00:00 0".to_owned() } else { format!("08:00 {}", number_of_name(name)) };
        let start = format!("{:08x}-{:08x} {access} {offset:08x} {file} ", addresses.start, addresses.end);
        let line = if path.is_empty() { start + "\n" } else { format!("{start:73}{path}\n") };
        (line, (addresses.end - addresses.start) / 1_024)
    })
}

fn usage(size_kib: u64, resident_kib: u64) -> String {
    let resident = ["Rss", "Pss", "Private_Dirty", "Anonymous"].map(|name| (name, resident_kib));
    let zeros = ["Shared_Clean", "Shared_Dirty", "Private_Clean", "AnonHugePages", "Swap"].map(|name| (name, 0));
    let rows = [("Size", size_kib)].into_iter().chain(resident).chain(zeros);
    rows.map(|(name, kib)| format!("{:16}{kib:8} kB\n", format!("{name}:"))).collect()
}

/// Returns whether the controlling terminal of a process, if any, is the user's.
pub fn is_in_host_session(pid: Pid) -> bool {
    nix::unistd::getsid(Some(pid)) == nix::unistd::getsid(None)
}
