//! The virtual files that describe the whole machine: one CPU, fixed memory, an idle disk, no limits of
//! a cgroup, and the node's own network interfaces.
//!
//! To add a file, add a row to `FILES`.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::LazyLock;

use splitbrain_container::{GAI_CONF, NSSWITCH_CONF, NodeUser, RESOLV_CONF};
use splitbrain_core::base::Draw;
use splitbrain_core::wire::assertion::ASSERTIONS_FILE;

use crate::arch;
use crate::ids::Tid;
use crate::machine::file_locks::lock_table;
use crate::machine::ipc_ids::IpcKind;
use crate::machine::ipc_table::ipc_table;
use crate::machine::substitutes::uuid_line;
use crate::machine::virtual_files::{Content, VirtualEntry};
use crate::machine::{FREE_MEMORY_BYTES, KERNEL_RELEASE, KERNEL_VERSION, MEMORY_BYTES};
use crate::network::interfaces::{SYSFS_DIRECTORIES, interface_entry};
use crate::random::Random;
use crate::state::Supervisor;
use crate::tasks::Tasks;
use crate::time::{CLOCK_TICK, ClockId, SECOND};

/// Where the content of a file comes from.
enum Source {
    /// This text, and a newline unless it is empty.
    Fixed(&'static str),
    Computed(fn(&mut Supervisor) -> String),
    /// A node without a network of its own has the host's file.
    WithNetwork(fn(&mut Supervisor) -> String),
    /// A node whose script names no user has the host's file.
    WithUser(fn(NodeUser<'_>) -> String),
    Link(fn(&Supervisor, Tid) -> String),
    Random,
    Uuid,
    Assertions,
}

use Source::{Assertions, Computed, Fixed, Link, Random as RandomBytes, Uuid, WithNetwork, WithUser};

/// The paths have no leading slash. Their directories exist implicitly.
const FILES: &[(&str, Source)] = &[
    ("dev/fd", Link(|_, _| "/proc/self/fd".to_owned())),
    ("dev/random", RandomBytes),
    ("dev/stderr", Link(|_, _| "/proc/self/fd/2".to_owned())),
    ("dev/stdin", Link(|_, _| "/proc/self/fd/0".to_owned())),
    ("dev/stdout", Link(|_, _| "/proc/self/fd/1".to_owned())),
    ("dev/urandom", RandomBytes),
    ("etc/gai.conf", WithNetwork(|_| GAI_CONF.to_owned())),
    ("etc/group", WithUser(|user| user.group())),
    ("etc/hostname", Computed(hostname)),
    ("etc/hosts", WithNetwork(|it| it.network().hosts_file())),
    ("etc/machine-id", Computed(|it| const_hex::encode(identity(it, "machine")) + "\n")),
    ("etc/mtab", Link(|_, _| "/proc/self/mounts".to_owned())),
    ("etc/nsswitch.conf", WithNetwork(|_| NSSWITCH_CONF.to_owned())),
    ("etc/passwd", WithUser(|user| user.passwd())),
    ("etc/resolv.conf", WithNetwork(|_| RESOLV_CONF.to_owned())),
    ("proc/cgroups", Fixed(CGROUPS)),
    ("proc/cmdline", Fixed("root=/dev/sda")),
    ("proc/cpuinfo", Computed(|_| CPUINFO.clone())),
    ("proc/diskstats", Fixed("   8       0 sda 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0")),
    (
        "proc/filesystems",
        Fixed("nodev\tsysfs\nnodev\ttmpfs\nnodev\tproc\nnodev\tcgroup2\nnodev\tdevtmpfs\nnodev\tdevpts\n\text4"),
    ),
    ("proc/loadavg", Fixed("0.00 0.00 0.00 1/1 1")),
    ("proc/locks", Computed(lock_table)),
    ("proc/meminfo", Computed(|_| meminfo())),
    ("proc/mounts", Link(|_, _| "self/mounts".to_owned())),
    ("proc/net", Link(|_, _| "self/net".to_owned())),
    ("proc/partitions", Fixed("major minor  #blocks  name\n\n   8        0  268435456 sda")),
    ("proc/self", Link(|it, tid| it.tasks.process_of(tid).virtual_pid.to_string())),
    ("proc/stat", Computed(stat)),
    ("proc/swaps", Fixed("Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority")),
    ("proc/sys/fs/aio-max-nr", Fixed("1048576")),
    ("proc/sys/fs/aio-nr", Fixed("0")),
    ("proc/sys/fs/file-max", Fixed("1048576")),
    ("proc/sys/fs/file-nr", Fixed("1024\t0\t1048576")),
    ("proc/sys/fs/inotify/max_queued_events", Fixed("16384")),
    ("proc/sys/fs/inotify/max_user_instances", Fixed("128")),
    ("proc/sys/fs/inotify/max_user_watches", Fixed("8192")),
    ("proc/sys/fs/nr_open", Fixed("1048576")),
    ("proc/sys/fs/pipe-max-size", Fixed("1048576")),
    ("proc/sys/kernel/cap_last_cap", Fixed("40")),
    ("proc/sys/kernel/core_pattern", Fixed("core")),
    ("proc/sys/kernel/hostname", Computed(hostname)),
    ("proc/sys/kernel/msgmax", Fixed("8192")),
    ("proc/sys/kernel/msgmnb", Fixed("16384")),
    ("proc/sys/kernel/msgmni", Fixed("32000")),
    ("proc/sys/kernel/ngroups_max", Fixed("65536")),
    ("proc/sys/kernel/osrelease", Fixed(KERNEL_RELEASE)),
    ("proc/sys/kernel/ostype", Fixed("Linux")),
    ("proc/sys/kernel/pid_max", Fixed("4194304")),
    ("proc/sys/kernel/random/boot_id", Computed(boot_id)),
    ("proc/sys/kernel/random/entropy_avail", Fixed("256")),
    ("proc/sys/kernel/random/uuid", Uuid),
    ("proc/sys/kernel/sem", Fixed("32000\t1024000000\t500\t32000")),
    ("proc/sys/kernel/shmall", Fixed("18446744073692774399")),
    ("proc/sys/kernel/shmmax", Fixed("18446744073692774399")),
    ("proc/sys/kernel/shmmni", Fixed("4096")),
    ("proc/sys/kernel/threads-max", Fixed("1048576")),
    ("proc/sys/kernel/version", Fixed(KERNEL_VERSION)),
    ("proc/sys/net/core/rmem_default", Fixed("212992")),
    ("proc/sys/net/core/rmem_max", Fixed("212992")),
    ("proc/sys/net/core/somaxconn", Fixed("4096")),
    ("proc/sys/net/core/wmem_default", Fixed("212992")),
    ("proc/sys/net/core/wmem_max", Fixed("212992")),
    ("proc/sys/net/ipv4/ip_local_port_range", Fixed("32768\t60767")),
    ("proc/sys/net/ipv4/tcp_fastopen", Fixed("0")),
    ("proc/sys/net/ipv4/tcp_keepalive_intvl", Fixed("75")),
    ("proc/sys/net/ipv4/tcp_keepalive_probes", Fixed("9")),
    ("proc/sys/net/ipv4/tcp_keepalive_time", Fixed("7200")),
    ("proc/sys/net/ipv6/bindv6only", Fixed("0")),
    ("proc/sys/net/ipv6/conf/all/disable_ipv6", Fixed("0")),
    ("proc/sys/vm/max_map_count", Fixed("1048576")),
    ("proc/sys/vm/overcommit_memory", Fixed("1")),
    ("proc/sys/vm/swappiness", Fixed("0")),
    ("proc/sysvipc/msg", Computed(|it| ipc_table(it, IpcKind::Messages))),
    ("proc/sysvipc/sem", Computed(|it| ipc_table(it, IpcKind::Semaphores))),
    ("proc/sysvipc/shm", Computed(|it| ipc_table(it, IpcKind::SharedMemory))),
    (
        "proc/thread-self",
        Link(|it, tid| format!("{}/task/{}", it.tasks.process_of(tid).virtual_pid, it.tasks[tid].virtual_tid)),
    ),
    ("proc/uptime", Computed(|it| format!("{}.00 0.00\n", it.clock.read(ClockId::MONOTONIC) / SECOND))),
    ("proc/version", Computed(|_| format!("Linux version {KERNEL_RELEASE} (splitbrain) {KERNEL_VERSION}\n"))),
    ("proc/vmstat", Fixed("nr_free_pages 1835008\npgpgin 0\npgpgout 0\npswpin 0\npswpout 0\npgfault 0\npgmajfault 0")),
    (ASSERTIONS_FILE.split_at(1).1, Assertions),
    ("sys/block/sda", Link(|_, _| "../devices/platform/block/sda".to_owned())),
    ("sys/dev/block/8:0", Link(|_, _| "../../devices/platform/block/sda".to_owned())),
    ("sys/devices/platform/block/sda/dev", Fixed("8:0")),
    ("sys/devices/platform/block/sda/queue/rotational", Fixed("0")),
    ("sys/devices/platform/block/sda/stat", Fixed("0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0")),
    ("sys/devices/system/clocksource/clocksource0/current_clocksource", Fixed(arch::CLOCK_SOURCE)),
    ("sys/devices/system/cpu/cpu0/topology/core_id", Fixed("0")),
    ("sys/devices/system/cpu/cpu0/topology/core_siblings", Fixed("1")),
    ("sys/devices/system/cpu/cpu0/topology/core_siblings_list", Fixed("0")),
    ("sys/devices/system/cpu/cpu0/topology/physical_package_id", Fixed("0")),
    ("sys/devices/system/cpu/cpu0/topology/thread_siblings", Fixed("1")),
    ("sys/devices/system/cpu/cpu0/topology/thread_siblings_list", Fixed("0")),
    ("sys/devices/system/cpu/kernel_max", Fixed("0")),
    ("sys/devices/system/cpu/online", Fixed("0")),
    ("sys/devices/system/cpu/possible", Fixed("0")),
    ("sys/devices/system/cpu/present", Fixed("0")),
    ("sys/fs/cgroup/cgroup.controllers", Fixed("cpuset cpu io memory pids")),
    ("sys/fs/cgroup/cpu.max", Fixed("max 100000")),
    (
        "sys/fs/cgroup/cpu.stat",
        Fixed("usage_usec 0\nuser_usec 0\nsystem_usec 0\nnr_periods 0\nnr_throttled 0\nthrottled_usec 0"),
    ),
    ("sys/fs/cgroup/cpu.weight", Fixed("100")),
    ("sys/fs/cgroup/cpuset.cpus", Fixed("0")),
    ("sys/fs/cgroup/cpuset.cpus.effective", Fixed("0")),
    ("sys/fs/cgroup/memory.current", Fixed("1073741824")),
    ("sys/fs/cgroup/memory.high", Fixed("max")),
    ("sys/fs/cgroup/memory.max", Fixed("max")),
    ("sys/fs/cgroup/memory.stat", Fixed("anon 1073741824\nfile 0\ninactive_file 0\nactive_file 0")),
    ("sys/fs/cgroup/memory.swap.max", Fixed("max")),
    ("sys/fs/cgroup/pids.max", Fixed("max")),
    ("sys/kernel/mm/transparent_hugepage/defrag", Fixed("always defer defer+madvise madvise [never]")),
    ("sys/kernel/mm/transparent_hugepage/enabled", Fixed("always madvise [never]")),
];

const CGROUPS: &str = "#subsys_name\thierarchy\tnum_cgroups\tenabled\ncpuset\t0\t1\t1\ncpu\t0\t1\t1\ncpuacct\t0\t1\t1\n\
    blkio\t0\t1\t1\nmemory\t0\t1\t1\npids\t0\t1\t1";

static CPUINFO: LazyLock<String> = LazyLock::new(arch::cpuinfo);

/// Looks up a path without its leading slash. A directory has its entries only if `is_listed`.
pub fn system_entry(supervisor: &mut Supervisor, tid: Tid, path: &str, is_listed: bool) -> Option<VirtualEntry> {
    if SYSFS_DIRECTORIES.iter().any(|directory| Path::new(path).starts_with(directory)) {
        return match &supervisor.network {
            Some(network) => interface_entry(&network.interfaces(), path).map(VirtualEntry::Virtual),
            None => Some(VirtualEntry::Host(format!("/{path}"))),
        };
    }
    let content = match FILES.iter().find(|(known, _)| *known == path).map(|(_, source)| source) {
        Some(Fixed(text)) => Content::Text(format!("{text}\n").into()),
        Some(WithNetwork(_)) if supervisor.network.is_none() => return None,
        Some(Computed(text) | WithNetwork(text)) => Content::Text(text(supervisor).into()),
        Some(WithUser(text)) => Content::Text(text(supervisor.user()?).into()),
        Some(Link(target)) => Content::Link(target(supervisor, tid)),
        Some(RandomBytes) => Content::Random,
        Some(Uuid) => Content::Uuid,
        Some(Assertions) => Content::Assertions,
        None => Content::Directory(system_directory(&supervisor.tasks, path, is_listed)?),
    };
    Some(VirtualEntry::Virtual(content))
}

fn system_directory(tasks: &Tasks, path: &str, is_listed: bool) -> Option<Vec<String>> {
    let paths = FILES.iter().map(|(path, _)| *path).chain(SYSFS_DIRECTORIES);
    let mut names = paths.filter_map(|known| known.strip_prefix(path)?.strip_prefix('/')?.split('/').next());
    if !is_listed {
        return names.next().map(|_| Vec::new());
    }
    let mut names: Vec<_> = names.collect::<BTreeSet<_>>().into_iter().map(str::to_owned).collect();
    if path == "proc" {
        let pids = tasks.processes_where(|_| true);
        names.extend(pids.into_iter().map(|pid| tasks[pid].virtual_pid.to_string()));
    }
    (!names.is_empty()).then_some(names)
}

fn hostname(supervisor: &mut Supervisor) -> String {
    format!("{}\n", supervisor.hostname())
}

/// Returns 16 bytes that differ between nodes, and leaves the node's generator alone.
fn identity(supervisor: &Supervisor, purpose: &str) -> Vec<u8> {
    Random::new(Draw::of(0).named(supervisor.hostname()).named(purpose)).bytes(16)
}

fn boot_id(supervisor: &mut Supervisor) -> String {
    // The pid of the program changes with each restart.
    uuid_line(&identity(supervisor, &supervisor.program.virtual_pid.to_string()))
}

fn meminfo() -> String {
    let used = MEMORY_BYTES - FREE_MEMORY_BYTES;
    let zeros = |names: &'static str| names.split(' ').map(|name| (name, 0));
    let sizes = [("MemTotal", MEMORY_BYTES), ("MemFree", FREE_MEMORY_BYTES), ("MemAvailable", FREE_MEMORY_BYTES)];
    let sizes = (sizes.into_iter().chain(zeros("Buffers Cached SwapCached")).chain([("Active", used)]))
        .chain(zeros("Inactive SwapTotal SwapFree Dirty Writeback"))
        .chain([("AnonPages", used)])
        .chain(zeros("Mapped Shmem Slab SReclaimable SUnreclaim"))
        .chain([("CommitLimit", MEMORY_BYTES), ("Committed_AS", used), ("Hugepagesize", 2 << 20)]);
    sizes.map(|(name, bytes)| format!("{:15} {:8} kB\n", format!("{name}:"), bytes / 1_024)).collect()
}

/// The CPU has been idle since the boot.
fn stat(supervisor: &mut Supervisor) -> String {
    let uptime = supervisor.clock.read(ClockId::MONOTONIC);
    let times = format!("0 0 0 {} 0 0 0 0 0 0", uptime / CLOCK_TICK);
    let boot = supervisor.clock.read(ClockId::REALTIME).saturating_sub(uptime) / SECOND;
    format!("cpu  {times}\ncpu0 {times}\nintr 0\nctxt 0\nbtime {boot}\nprocesses 1\nprocs_running 1\nprocs_blocked 0\n")
}
