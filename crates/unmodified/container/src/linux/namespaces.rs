//! Runs a program that uses TCP or UDP in Linux namespaces of its own. The program gets a host name, an address,
//! [its own files](crate::own_files), and one network device, whose packets the master reads and writes.
//!
//! Three processes form a chain, and each ends with the one before it:
//! 1. The guard makes the namespaces, and sends the network device to the master.
//! 2. The first process of the PID namespace starts the program, and outlives it. When it ends, the kernel kills all
//!    processes in the namespace.
//! 3. The program itself.

use std::io::{self, Read as _, Write as _};
use std::net::Ipv4Addr;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::Path;
use std::process::{Child, Command, ExitCode, Stdio};
use std::sync::Arc;
use std::{env, fs};

use netlink_packet_core::{
    DefaultMessage, Emitable as _, NLM_F_ACK, NLM_F_REQUEST, NetlinkHeader, NetlinkMessage, NetlinkPayload,
};
use netlink_packet_route::RouteNetlinkMessage;
use netlink_packet_route::link::{LinkFlags, LinkMessage};
use nix::errno::Errno;
use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::{SigSet, Signal};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, wait, waitid, waitpid};
use nix::unistd::{Pid, dup2_stdin, getpgid};
use rustix::mount::{MountFlags, MountPropagationFlags, mount, mount_bind, mount_change};
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, recv, send, socket_with};
use rustix::process::{PidfdFlags, getegid, geteuid, pidfd_open};
use rustix::system::sethostname;
use rustix::thread::{
    CapabilitySet, ThreadNameSpaceType, capabilities, configure_capability_in_ambient_set,
    move_into_thread_name_spaces, set_capabilities,
};
use splitbrain_core::addresses::ipv6_of;
use splitbrain_core::wire::supervisor::crash_signal;
use tun_rs::{DeviceBuilder, SyncDevice};

use crate::command::{own_command, program_command};
use crate::config::{encode_config, receive_config};
use crate::descriptors::{receive_descriptors, send_descriptors};
use crate::guard::not_started;
use crate::linux::capabilities::{SERVER_CAPABILITIES, keep_capabilities, limit_bounding_set};
use crate::linux::host_errors::{is_refusal, refusal, while_trying};
use crate::linux::image_root::enter_image;
use crate::linux::mounts::{mount_for_supervisor, mount_private_run};
use crate::linux::overlays::OwnMounts;
use crate::linux::relay::{open_routes, start_relay};
use crate::linux::socket_filter::restrict_socket_families;
use crate::linux::syscall_service::{forward_to_first_process, serve_node};
use crate::linux::wipe_monitor::WipeMonitor;
use crate::node_namespaces::{DeviceConfig, NodeNamespaces, REFUSED};
use crate::node_user::NodeUser;
use crate::own_files::OwnFiles;
use crate::program_variables::unescape_variables;
use crate::wipe_findings::WipeMonitorConfig;

/// The name of the network device in each node's network namespace.
const DEVICE: &str = "eth0";
/// The length of the network prefix: all nodes are in `10.0.0.0/8`, so they reach each other without a router.
const PREFIX_LENGTH: u8 = 8;
/// The length of the prefix that all addresses of IPv6 share.
const PREFIX_LENGTH_V6: u8 = 64;
/// The largest packet, in bytes, as on most networks.
const MTU: u16 = 1_500;
/// The namespaces of a node that do not need a network of its own: for mounts, the host name, and System V memory.
pub(super) const WITHOUT_NETWORK: CloneFlags =
    CloneFlags::CLONE_NEWNS.union(CloneFlags::CLONE_NEWUTS).union(CloneFlags::CLONE_NEWIPC);

impl NodeNamespaces {
    /// Moves this process into the namespaces of a supervised node. `kept` is the storage of its last start, or its root
    /// if it runs in an image. Returns that for the next start.
    ///
    /// The network stays that of the host, because the supervisor emulates the socket syscalls.
    pub(super) fn enter_for_supervisor(&self, kept: Option<OwnedFd>) -> io::Result<OwnedFd> {
        enter_new_namespaces(WITHOUT_NETWORK)?;
        if !geteuid().is_root() {
            // The new user namespace has filled the bounding set, which an ordinary user cannot change after `exec`.
            limit_bounding_set(SERVER_CAPABILITIES)?;
        }
        self.set_hostname()?;
        if let (Some(image), Some(nodes)) = (&self.image, &self.nodes) {
            let root = enter_image(image, kept, nodes)?;
            // The supervisor emulates the users of the image.
            become_user(NodeUser { name: "root" })?;
            return Ok(root);
        }
        let storage = mount_for_supervisor(self, kept).map_err(while_trying("mount private directories"))?;
        if let Some(name) = &self.user {
            become_user(NodeUser { name })?;
        }
        Ok(storage)
    }

    fn set_hostname(&self) -> io::Result<()> {
        sethostname(self.name.as_bytes()).map_err(while_trying("set the hostname"))
    }
}

/// Moves this process into a mount namespace with the own files of a program that has neither a supervisor nor a
/// network. `kept` is the storage of its last start. Returns that for the next start.
pub(super) fn enter_own_files(files: &OwnFiles, kept: Option<OwnedFd>) -> io::Result<OwnedFd> {
    enter_new_namespaces(CloneFlags::CLONE_NEWNS)?;
    OwnMounts::prepare(files, kept).and_then(OwnMounts::attach).map_err(while_trying("mount private directories"))
}

/// Starts a program in namespaces of its own. Without `words`, only the first process of the namespaces runs there.
///
/// Standard output is a socket to the master. The master first sends one byte, and with it the storage from the
/// node's last start, if there was one. This process answers with the network device, the storage, and the number of
/// the first process in the namespaces.
///
/// # Errors
/// The kernel refuses something. The master gets the text of the error in place of the answer.
pub(super) fn start_with_device(
    node: &NodeNamespaces,
    config: &DeviceConfig,
    wipe: Option<&WipeMonitorConfig>,
    words: &[String],
) -> io::Result<Pid> {
    let mut master = UnixStream::from(io::stdout().as_fd().try_clone_to_owned()?);
    // The relay starts before the namespaces are made, so it stays in the network of the host.
    let relay = if config.outside.is_empty() { None } else { Some(start_relay(&config.outside)?) };
    let (_, mut kept) = receive_descriptors(&master, &mut [0])?;
    let started = make_namespaces(node, config, kept.pop()).and_then(|storage| {
        let device = create_device(config.address)?;
        if let Some(relay) = &relay {
            open_routes(relay, &config.outside).map_err(while_trying("set up forwarding to `outside` services"))?;
        }
        let (first, to_first) = start_first_process(wipe, words)?;
        Ok((device, storage, first, to_first))
    });
    match started {
        Ok((device, storage, first, to_first)) => {
            send_descriptors(&master, &[device.as_fd(), storage.as_fd()], first.id().to_string().as_bytes())?;
            // The first process tells the master how the program has ended, and not before the master has the device.
            send_descriptors(&to_first, &[master.as_fd()], b"-")?;
            // The relay ends when its socket is dropped. Without a drop it ends with this process, whose sockets the
            // kernel closes.
            std::mem::forget(relay);
            Ok(Pid::from_raw(first.id().cast_signed()))
        }
        Err(error) => {
            let mark: &[u8] = if is_refusal(&error) { &[REFUSED] } else { &[] };
            master.write_all(&[mark, error.to_string().as_bytes()].concat())?;
            Err(error)
        }
    }
}

/// Moves this process into new namespaces, with an empty network. Returns the storage of its own files.
fn make_namespaces(node: &NodeNamespaces, config: &DeviceConfig, kept: Option<OwnedFd>) -> io::Result<OwnedFd> {
    enter_new_namespaces(WITHOUT_NETWORK | CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWPID)?;
    // This setting belongs to the new network namespace. It lets every user listen on port 80, which root can do
    // anyway.
    let low_ports = fs::write("/proc/sys/net/ipv4/ip_unprivileged_port_start", "0");
    if !geteuid().is_root() {
        low_ports.map_err(while_trying("create a network namespace"))?;
        // Without this setting `ping` needs a capability, which it has only on some distributions.
        let group = getegid().as_raw();
        let _ = fs::write("/proc/sys/net/ipv4/ping_group_range", format!("{group} {group}"));
    }
    node.set_hostname()?;
    let files = node.files.as_ref().expect("a node in real time has its own files");
    let mounted = OwnMounts::prepare(files, kept).and_then(|mounts| {
        mount_private_run(true)?;
        mounts.attach()
    });
    let storage = mounted.map_err(while_trying("mount private directories"))?;
    mount_bind(&*config.hosts, "/etc/hosts").map_err(while_trying("mount a file over /etc/hosts"))?;
    for name in ["resolv.conf", "nsswitch.conf", "gai.conf"] {
        cover(&Path::new("/etc").join(name), &config.hosts.with_file_name(name))
            .map_err(while_trying("mount files over those in /etc"))?;
    }
    Ok(storage)
}

pub(super) fn create_device(address: Ipv4Addr) -> io::Result<SyncDevice> {
    start_loopback().map_err(while_trying("bring up the loopback device"))?;
    let device = DeviceBuilder::new()
        .name(DEVICE)
        .ipv4(address, PREFIX_LENGTH, None)
        .mtu(MTU)
        // The kernel passes many packets of one connection on as one large packet.
        .offload(true)
        .build_sync()
        .map_err(while_trying("create a network device (/dev/net/tun)"))?;
    // An error is ignored: a machine without IPv6 has programs that do without it.
    let _ = device.add_address_v6(ipv6_of(address), PREFIX_LENGTH_V6);
    Ok(device)
}

/// Lets programs find `file` at `path`, if the host has a file there. That may be a link into `/run`, where a node has
/// no files yet.
fn cover(path: &Path, file: &Path) -> io::Result<()> {
    if !path.exists() {
        // The host has neither a file nor a dangling link here, so there is nothing to cover.
        let Ok(target) = fs::read_link(path) else { return Ok(()) };
        let target = path.with_file_name(target);
        let folder = target.parent().and_then(|folder| folder.canonicalize().ok());
        if !folder.is_some_and(|folder| folder.starts_with("/run")) {
            return Ok(());
        }
        fs::write(target, "")?;
    }
    Ok(mount_bind(file, path)?)
}

/// Moves this process into new namespaces of these kinds. It may have a single thread only.
pub(super) fn enter_new_namespaces(mut kinds: CloneFlags) -> io::Result<()> {
    let (user, group, is_root) = (geteuid().as_raw(), getegid().as_raw(), geteuid().is_root());
    // Only root may make the other namespaces directly. An ordinary user may make a user namespace, and has all
    // capabilities within it.
    if !is_root {
        kinds |= CloneFlags::CLONE_NEWUSER;
    }
    create_namespaces(kinds)?;
    if !is_root {
        map_ids(user, group, user, group)?;
    }
    // Mounts that follow must not appear in the mount namespace of the host.
    let private = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
    mount_change("/", private).map_err(while_trying("make the mounts private"))
}

/// Makes this process the user. It may have a single thread only, and can no longer mount afterwards.
fn become_user(user: NodeUser<'_>) -> io::Result<()> {
    let (outer_user, outer_group) = (geteuid().as_raw(), getegid().as_raw());
    create_namespaces(CloneFlags::CLONE_NEWUSER)?;
    map_ids(user.id(), user.id(), outer_user, outer_group)?;
    limit_bounding_set(SERVER_CAPABILITIES)
}

fn create_namespaces(kinds: CloneFlags) -> io::Result<()> {
    unshare(kinds).map_err(|error| match error {
        // Here this error is not about a disk.
        Errno::ENOSPC => {
            refusal("the kernel refused to create namespaces: a limit in /proc/sys/user was reached".to_owned())
        }
        error => while_trying("create namespaces")(error),
    })
}

/// Gives this process a uid and a gid in its new user namespace, in place of those that it had outside.
pub(super) fn map_ids(user: u32, group: u32, outer_user: u32, outer_group: u32) -> io::Result<()> {
    let map = |file: &str, text: String| fs::write(file, text).map_err(while_trying("create a user namespace"));
    // The kernel accepts the map of groups only after `setgroups` is denied.
    map("/proc/self/setgroups", "deny".to_owned())?;
    map("/proc/self/uid_map", format!("{user} {outer_user} 1"))?;
    map("/proc/self/gid_map", format!("{group} {outer_group} 1"))
}

/// Calls `enter`, which moves this process into new namespaces, and exchanges the node's storage with the master.
///
/// Standard input is a socket to the master. The master has sent one byte, and with it the storage from the node's last
/// start, if there was one, and a pipe. It gets the storage back, and the pipe becomes standard input.
///
/// Returns `false` if the kernel refuses something. The master then gets the reason in place of the answer. This
/// process may have only a part of the directories, and must end.
///
/// # Errors
/// The master is gone.
pub(super) fn enter_with_storage(enter: impl FnOnce(Option<OwnedFd>) -> io::Result<OwnedFd>) -> io::Result<bool> {
    let mut master = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let (_, mut files) = receive_descriptors(&master, &mut [0])?;
    dup2_stdin(files.pop().ok_or_else(|| io::Error::other("`master` did not send a pipe"))?)?;
    let entered = enter(files.pop());
    match &entered {
        Ok(storage) => send_descriptors(&master, &[storage.as_fd()], b"-")?,
        Err(error) => master.write_all(error.to_string().as_bytes())?,
    }
    Ok(entered.is_ok())
}

/// Sets the loopback device up. The request is a netlink message; the kernel acknowledges it with an error code, which
/// is 0 on success.
pub(super) fn start_loopback() -> io::Result<()> {
    const LOOPBACK_INDEX: u32 = 1;
    let mut link = LinkMessage::default();
    link.header.index = LOOPBACK_INDEX;
    link.header.flags = LinkFlags::Up;
    link.header.change_mask = LinkFlags::Up;
    let header = NetlinkHeader::new(NLM_F_REQUEST | NLM_F_ACK, 1, 0);
    let mut message = Vec::new();
    NetlinkMessage::new(header, RouteNetlinkMessage::NewLink(link).into())
        .emit(&mut message)
        .map_err(io::Error::other)?;
    // The default protocol of netlink is the one for routes and devices.
    let kernel = socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, None)?;
    send(&kernel, &message, SendFlags::empty())?;
    let mut answer = [0; 64];
    let (_, length) = recv(&kernel, &mut answer, RecvFlags::empty())?;
    match NetlinkMessage::<DefaultMessage>::deserialize(&answer[..length]).map_err(io::Error::other)?.payload {
        NetlinkPayload::Error(status) if status.is_ack() => Ok(()),
        NetlinkPayload::Error(status) => Err(status.to_io()),
        _ => Err(io::Error::other("the kernel did not acknowledge the request")),
    }
}

/// Starts the first process of the new PID namespace, and waits until it has mounted `/proc`. Returns it with a socket
/// to it.
fn start_first_process(wipe: Option<&WipeMonitorConfig>, words: &[String]) -> io::Result<(Child, UnixStream)> {
    let (first, mut ours) =
        spawn_first_process(words).map_err(while_trying("start a process in the new namespaces"))?;
    ours.write_all(encode_config(&wipe).as_bytes())?;
    let mut answer = [0];
    ours.read_exact(&mut answer)?;
    if answer == MOUNTED {
        return Ok((first, ours));
    }
    // The process could not mount it. It says why, and ends.
    Err(refusal(io::read_to_string(ours)?))
}

/// What the first process of a node sends when `/proc` is mounted.
const MOUNTED: [u8; 1] = [1];

/// Starts the first process of the new PID namespace. Returns it with a socket to it.
///
/// That process asks for a parent-death signal, and then has to check that its parent still lives. It cannot compare
/// pids, because its parent is outside of its namespace. So it sends a byte when the signal is set, and
/// continues only after this process has answered.
fn spawn_first_process(words: &[String]) -> io::Result<(Child, UnixStream)> {
    if !geteuid().is_root() {
        retain_capabilities()?;
    }
    let (mut ours, theirs) = UnixStream::pair()?;
    let mut command = own_command(0);
    command.arg("first").arg("--").args(words).process_group(0);
    let first = command.stdin(OwnedFd::from(theirs)).stdout(io::stderr().as_fd().try_clone_to_owned()?).spawn()?;
    // The command still holds the other end of the socket. Without this, `read_exact` would wait forever if the process
    // ended early.
    drop(command);
    ours.read_exact(&mut [0])?;
    ours.write_all(&[0])?;
    Ok((first, ours))
}

/// Lets the next program keep its capabilities in the user namespace: an ordinary user would lose them at `exec`.
/// [`run_first_process`] needs them to mount `/proc`, to limit the bounding set, and to read the paths of syscalls.
fn retain_capabilities() -> io::Result<()> {
    let own = capabilities(None)?;
    set_capabilities(None, rustix::thread::CapabilitySets { inheritable: own.permitted, ..own })?;
    configure_capability_in_ambient_set(CapabilitySet::SETPCAP, true)?;
    configure_capability_in_ambient_set(CapabilitySet::SYS_PTRACE, true)?;
    Ok(configure_capability_in_ambient_set(CapabilitySet::SYS_ADMIN, true)?)
}

/// Runs as the first process of a PID namespace: starts the program, and tells the master how that has ended. The
/// process keeps the namespaces alive until it is killed, since others may still connect to the node, and commands run
/// there.
///
/// # Errors
/// The guard is gone, the kernel refuses something, or the program cannot be started.
pub fn run_first_process(words: &[String]) -> io::Result<ExitCode> {
    set_pdeathsig(Signal::SIGKILL)?;
    let mut guard = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    guard.write_all(&[0])?;
    guard.read_exact(&mut [0])?;
    let wipe: Option<WipeMonitorConfig> = receive_config()?;
    if let Err(error) = mount_proc() {
        guard.write_all(format!(" {error}").as_bytes())?;
        return Err(error);
    }
    let monitor = wipe.clone().map(WipeMonitor::new).map(Arc::new);
    serve_node(monitor.clone())?;
    guard.write_all(&MOUNTED)?;
    confine_to_node(wipe.as_ref())?;
    let Some((program, arguments)) = words.split_first() else {
        return reap_orphans();
    };
    // The pipe stays open as long as `started` lives, so a program that reads commands waits, as in virtual time.
    let started = unescape_variables(&mut Command::new(program)).args(arguments).stdin(Stdio::piped()).spawn();
    let started = started.map_err(|error| not_started(program, &error))?;
    let program = i32::try_from(started.id()).expect("a process id");
    let status = loop {
        match wait()? {
            WaitStatus::Exited(child, code) if child.as_raw() == program => {
                // Processes that have lost their parent become children of the first one.
                if code == 0
                    && waitid(Id::All, WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT).is_ok()
                {
                    eprintln!("{WENT_INTO_BACKGROUND}");
                }
                break code << 8;
            }
            WaitStatus::Signaled(child, signal, _) if child.as_raw() == program => break signal as i32,
            // The first process of a namespace also has to reap the processes there that have lost their parent.
            _ => {}
        }
    };
    if let Some(monitor) = monitor {
        monitor.note_end_of_program();
    }
    let (_, master) = receive_descriptors(&guard, &mut [0])?;
    if let Some(mut master) = master.into_iter().next().map(UnixStream::from) {
        writeln!(master, "{status}")?;
        report_orphan_crash(&mut master)?;
    }
    reap_orphans()
}

/// Covers the host's `/proc`, which shows the processes of another namespace.
pub(super) fn mount_proc() -> io::Result<()> {
    let flags = MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
    mount("proc", "/proc", "proc", flags, None).map_err(while_trying("mount /proc"))
}

/// Reaps the processes that the program has left, and reports the first that crashes. A wrapper such as `sh -c` dies of
/// SIGTERM before its server has shut down.
fn report_orphan_crash(master: &mut UnixStream) -> io::Result<()> {
    // The master waits until the process is gone, so the report must precede the reaping.
    // `waitid` fails when no child is left.
    while let Ok(status) = waitid(Id::All, WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT) {
        if let WaitStatus::Signaled(child, signal, _) = status
            && crash_signal(signal as i32).is_some()
            && getpgid(Some(child)) == getpgid(None)
        {
            return writeln!(master, "{}", signal as i32);
        }
        waitpid(status.pid(), None)?;
    }
    Ok(())
}

/// Reaps the processes of a namespace that have lost their parent, until this process is killed.
fn reap_orphans() -> io::Result<ExitCode> {
    let ends = SigSet::from(Signal::SIGCHLD);
    ends.thread_block()?;
    loop {
        // `waitpid` fails when no child is left.
        while waitpid(None, Some(WaitPidFlag::WNOHANG)).is_ok_and(|status| status != WaitStatus::StillAlive) {}
        ends.wait()?;
    }
}

/// What the log says of a program that exits with 0, and leaves processes.
pub const WENT_INTO_BACKGROUND: &str =
    "The program has ended, and has left processes. Did it go into the background? Start it in the foreground.";

/// Confines this process, and all programs that it starts, to the node. Raw sockets are harmless in its network
/// namespace.
fn confine_to_node(wipe: Option<&WipeMonitorConfig>) -> io::Result<()> {
    keep_capabilities(SERVER_CAPABILITIES | CapabilitySet::NET_RAW)?;
    restrict_socket_families().map_err(while_trying("install the syscall filter"))?;
    forward_to_first_process(wipe).map_err(while_trying("install the filter for file syscalls"))
}

/// Runs a command in the namespaces of the node whose first process is `first`, and in the directory `folder`. Returns
/// the command's exit code.
///
/// # Errors
/// The node is gone, or the command cannot be started.
pub fn run_in_namespaces(first: i32, folder: &Path, words: &[String]) -> io::Result<ExitCode> {
    let first = rustix::process::Pid::from_raw(first).ok_or_else(|| io::Error::other("no process has this pid"))?;
    // The descriptor keeps naming this process, even if its pid is used again.
    let first = pidfd_open(first, PidfdFlags::empty())?;
    let mut kinds = ThreadNameSpaceType::NETWORK
        | ThreadNameSpaceType::MOUNT
        | ThreadNameSpaceType::PROCESS_ID
        | ThreadNameSpaceType::HOST_NAME_AND_NIS_DOMAIN_NAME
        | ThreadNameSpaceType::INTER_PROCESS_COMMUNICATION;
    if !geteuid().is_root() {
        kinds |= ThreadNameSpaceType::USER;
    }
    move_into_thread_name_spaces(first.as_fd(), kinds)?;
    env::set_current_dir(folder)?;
    confine_to_node(None)?;
    // A process does not enter a PID namespace itself; only its children do. So the command is a child, and this
    // process waits for it.
    let status = program_command(words)?.stdin(Stdio::null()).status();
    let status = status.map_err(|error| not_started(&words[0], &error))?;
    // Like a shell: 128 plus the signal that killed the command.
    let code = status.code().or_else(|| status.signal().map(|signal| 128 + signal)).unwrap_or(1);
    Ok(ExitCode::from(u8::try_from(code).unwrap_or(1)))
}
