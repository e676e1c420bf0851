//! Shows fds, paths and socket addresses without anything that differs between runs.
//!
//! It avoids the descriptor table, whose lookups duplicate fds and may make a tracee execute syscalls.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;

use nix::libc;
use splitbrain_core::addresses::{ipv6_of, node_at};
use splitbrain_core::base::NodeName;
use splitbrain_disk::HostInode;

use crate::descriptors::fd_link;
use crate::ids::{Fd, Pid, Tid};
use crate::network::SocketDescription;
use crate::state::Supervisor;
use crate::syscall_log::constants::FAMILY;
use crate::syscall_log::state::SyscallLog;
use crate::terminal::TERMINAL_PATH;

impl Supervisor {
    /// Returns an fd with its file or its peer, as `3</etc/hosts>`.
    pub(super) fn shown_fd(&self, log: &SyscallLog, tid: Tid, fd: Fd) -> String {
        if fd == Fd::CWD {
            return "AT_FDCWD".to_owned();
        }
        self.shown_file(log, &fd_link(tid, fd)).map_or_else(|| fd.to_string(), |file| format!("{fd}<{file}>"))
    }

    /// Returns `None` if the fd is closed or hidden. The log then shows only its number.
    fn shown_file(&self, log: &SyscallLog, link: &str) -> Option<String> {
        let file = fs::metadata(link).ok()?;
        if self.is_terminal(HostInode::of(&file)) {
            return Some(TERMINAL_PATH.to_owned());
        }
        if let Some(substitute) = self.substitutes.find(&file) {
            return Some(log.escaped(substitute.file.path.as_bytes(), usize::MAX).0);
        }
        let target = fs::read_link(link).ok()?;
        let target = if target.is_absolute() { self.path_in_node(target) } else { target };
        let (path, _) = log.escaped(target.as_os_str().as_bytes(), usize::MAX);
        if let Some((kind, _)) = path.split_once(&format!(":[{}]", file.ino())) {
            let numbered = || format!("{kind}:[{}]", log.inodes.of(file.ino()));
            return Some(self.shown_ip_socket(log, HostInode::of(&file)).unwrap_or_else(numbered));
        }
        if path.starts_with("/proc/") {
            return Some(self.with_virtual_pids(&path));
        }
        // A file from `O_TMPFILE` is named after its inode.
        Some(path.replace(&format!("/#{} (deleted)", file.ino()), "/# (deleted)"))
    }

    fn with_virtual_pids(&self, path: &str) -> String {
        let mut parts: Vec<_> = path.split('/').map(str::to_owned).collect();
        for index in 1..parts.len() {
            if let ("proc" | "task", Ok(pid)) = (parts[index - 1].as_str(), parts[index].parse()) {
                parts[index] = self.tasks.virtual_pid(Pid::from_raw(pid)).to_string();
            }
        }
        parts.join("/")
    }

    fn shown_ip_socket(&self, log: &SyscallLog, inode: HostInode) -> Option<String> {
        let network = self.network.as_ref()?;
        let socket = network.socket_with_inode(inode)?;
        let SocketDescription { protocol, local, peer, peer_on_localhost } = network.describe_socket(socket)?;
        Some(match peer {
            None if local.port() == 0 => protocol.to_owned(),
            None => format!("{protocol}:[{}]", log.shown_address(local, None)),
            Some(peer) => {
                let peer = log.shown_address(peer, peer_on_localhost);
                format!("{protocol}:[{}->{peer}]", log.shown_address(local, None))
            }
        })
    }
}

impl SyscallLog {
    /// Returns `None` if the `sockaddr` is too short.
    pub(super) fn shown_sockaddr(&self, bytes: &[u8]) -> Option<String> {
        let (family, rest) = bytes.split_first_chunk()?;
        let ip = match i32::from(u16::from_ne_bytes(*family)) {
            libc::AF_INET => IpAddr::from(*rest.get(2..)?.first_chunk::<4>()?),
            libc::AF_INET6 => IpAddr::from(*rest.get(6..)?.first_chunk::<16>()?),
            libc::AF_UNIX if is_autobound(rest) => return Some("@?".to_owned()),
            libc::AF_UNIX if rest.starts_with(&[0]) => {
                return Some(format!("@{}", self.quoted(&rest[1..], rest.len())));
            }
            libc::AF_UNIX => return Some(self.quoted(rest.split(|byte| *byte == 0).next()?, rest.len())),
            other => return Some(format!("{{{}}}", FAMILY.show(other.cast_unsigned()))),
        };
        Some(self.shown_address(SocketAddr::new(ip, u16::from_be_bytes(*rest.first_chunk()?)), None))
    }

    /// Returns an address as `s1:80` if it is a node's. `owner` is for an address that nodes share.
    fn shown_address(&self, address: SocketAddr, owner: Option<NodeName>) -> String {
        let ipv4 = match address.ip().to_canonical() {
            IpAddr::V4(ip) => Some(ip),
            IpAddr::V6(ip) => Some(Ipv4Addr::from_bits(ip.to_bits() as u32)).filter(|low| ipv6_of(*low) == ip),
        };
        let Some(node) = owner.or_else(|| node_at(ipv4?)) else { return address.to_string() };
        match self.options.node_names.iter().find(|(named, _)| *named == node) {
            Some((_, name)) => format!("{name}:{}", address.port()),
            None => format!("{node}:{}", address.port()),
        }
    }

    /// Returns how many bytes [`SyscallLog::quoted`] needs to recognize a path that begins just before its limit.
    pub(super) fn bytes_to_read(&self, limit: usize) -> usize {
        limit + self.options.replacements.iter().map(|(path, _)| path.as_os_str().len()).fold(1, usize::max)
    }

    /// Returns the first `limit` bytes as a string literal, followed by `...` if there are more.
    pub(super) fn quoted(&self, bytes: &[u8], limit: usize) -> String {
        let (text, is_whole) = self.escaped(bytes, limit);
        format!("\"{text}\"{}", if is_whole { "" } else { "..." })
    }

    /// Returns the first `limit` bytes in ASCII without the run's temporary directory, and whether these are all.
    fn escaped(&self, bytes: &[u8], limit: usize) -> (String, bool) {
        let replacements: Vec<_> =
            self.options.replacements.iter().map(|(path, shown)| (path.as_os_str().as_bytes(), shown)).collect();
        let (mut text, mut index) = (String::new(), 0);
        while index < bytes.len().min(limit) {
            if let Some((path, shown)) = replacements.iter().find(|(path, _)| bytes[index..].starts_with(path)) {
                text.push_str(shown);
                index += path.len();
                continue;
            }
            match bytes[index] {
                b'\'' => text.push('\''),
                // Before a digit, this would read as an octal escape.
                0 if !bytes.get(index + 1).is_some_and(u8::is_ascii_digit) => text.push_str("\\0"),
                byte => text.extend(byte.escape_ascii().map(char::from)),
            }
            index += 1;
        }
        (text, index == bytes.len())
    }
}

/// Returns whether a name is one that the kernel chooses at random. See "Autobind feature" in unix(7).
fn is_autobound(name: &[u8]) -> bool {
    matches!(name, [0, digits @ ..] if digits.len() == 5 && digits.iter().all(u8::is_ascii_hexdigit))
}
