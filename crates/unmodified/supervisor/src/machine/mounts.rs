//! The mount table of a node. Every file system of the host that has no row appears as part of `/`.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use nix::libc;
use splitbrain_container::FOLDER_OF_NODES;

use crate::abi::{FILE_BLOCK_BYTES, Plain as _, Statfs};
use crate::machine::MEMORY_BYTES;

const DISK_BYTES: u64 = 256 << 30;

/// A mounted file system.
#[derive(Debug, PartialEq, Eq)]
pub struct Mount {
    pub id: u64,
    parent: u64,
    pub path: &'static str,
    /// The major and minor number.
    pub device: [u32; 2],
    source: &'static str,
    kind: &'static str,
    magic: i64,
    bytes: u64,
}

const fn pseudo(id: u64, parent: u64, path: &'static str, kind: &'static str, magic: i64) -> Mount {
    let bytes = if magic == libc::TMPFS_MAGIC { MEMORY_BYTES / 2 } else { 0 };
    Mount { id, parent, path, device: [0, id as u32], source: kind, kind, magic, bytes }
}

pub const ROOT: Mount = Mount {
    device: [8, 0],
    source: "/dev/sda",
    bytes: DISK_BYTES,
    ..pseudo(1, 0, "/", "ext4", libc::EXT4_SUPER_MAGIC)
};
pub const PROC: Mount = pseudo(2, 1, "/proc", "proc", libc::PROC_SUPER_MAGIC);
const SYS: Mount = pseudo(3, 1, "/sys", "sysfs", libc::SYSFS_MAGIC);
const CGROUP: Mount = pseudo(4, 3, "/sys/fs/cgroup", "cgroup2", libc::CGROUP2_SUPER_MAGIC);
const DEV: Mount = pseudo(5, 1, "/dev", "devtmpfs", libc::TMPFS_MAGIC);
const TERMINALS: Mount = pseudo(6, 5, "/dev/pts", "devpts", libc::DEVPTS_SUPER_MAGIC);
pub const SHARED_MEMORY: Mount = pseudo(7, 5, "/dev/shm", "tmpfs", libc::TMPFS_MAGIC);
pub const RUN: Mount = pseudo(8, 1, "/run", "tmpfs", libc::TMPFS_MAGIC);
pub const TMP: Mount = pseudo(9, 1, "/tmp", "tmpfs", libc::TMPFS_MAGIC);
const NODES: Mount = Mount { id: 10, parent: 8, path: FOLDER_OF_NODES, ..ROOT };
/// The kernel's internal file system for pipes. It is in no table.
const PIPES: Mount = pseudo(11, 0, "", "pipefs", 0x5049_5045);

/// In the order of `PRIVATE_DIRECTORIES`.
pub const PRIVATE: [&Mount; 3] = [&TMP, &SHARED_MEMORY, &RUN];
const TABLE: [&Mount; 10] = [&ROOT, &PROC, &SYS, &CGROUP, &DEV, &TERMINALS, &SHARED_MEMORY, &RUN, &TMP, &NODES];

/// The mounts by the host's device numbers.
pub struct Mounts(Vec<(u64, &'static Mount)>);

impl Mounts {
    pub fn of_this_process() -> Self {
        let device_of = |path| fs::metadata(path).ok().map(|file| file.dev());
        // Without private directories, whether these are file systems depends on the host.
        let private = if Path::new(FOLDER_OF_NODES).exists() { &PRIVATE[..] } else { &[] };
        let mounts = [&ROOT, &NODES, &PROC, &DEV, &TERMINALS].into_iter().chain(private.iter().copied());
        let known =
            mounts.filter_map(|mount| Some((device_of(mount.path)?, if *mount == NODES { &ROOT } else { mount })));
        let pipe = std::io::pipe().ok().and_then(|(reader, _)| rustix::fs::fstat(reader).ok());
        // The `/dev` of an image is a file system of its own, in which the host's devices are mounted.
        let devices = device_of("/dev/null").map(|device| (device, &DEV));
        Self(known.chain(devices).chain(pipe.map(|pipe| (pipe.st_dev, &PIPES))).collect())
    }

    pub fn of_device(&self, device: u64) -> &'static Mount {
        self.0.iter().find(|(known, _)| *known == device).map_or(&ROOT, |(_, mount)| mount)
    }

    /// Notes that the node has its own `/tmp` and `/dev/shm`. What it sees of the host's is part of `/`.
    pub fn forget_covered_directories(&mut self) {
        self.0.retain(|(_, mount)| ![&TMP, &SHARED_MEMORY].contains(mount));
    }

    /// Returns whether a FIFO on this device is an anonymous pipe.
    pub fn is_pipe_device(&self, device: u64) -> bool {
        *self.of_device(device) == PIPES
    }
}

impl Mount {
    /// Returns the mount of a virtual file.
    pub fn of_path(path: &str) -> &'static Self {
        TABLE.iter().rev().find(|mount| Path::new(path).starts_with(mount.path)).map_or(&ROOT, |mount| mount)
    }

    /// Returns whether its files can outlive the node's processes.
    pub fn is_persistent(&self) -> bool {
        [&ROOT, &TMP].contains(&self)
    }

    /// A tenth of each file system is in use, whatever the node writes.
    pub fn statfs(&self) -> Statfs {
        const ST_VALID: u64 = 0x20;
        let (blocks, files) = (self.bytes / FILE_BLOCK_BYTES, self.bytes / FILE_BLOCK_BYTES / 4);
        Statfs {
            f_type: self.magic.cast_unsigned(),
            f_bsize: FILE_BLOCK_BYTES,
            f_blocks: blocks,
            f_bfree: blocks / 10 * 9,
            f_bavail: blocks / 10 * 9,
            f_files: files,
            f_ffree: files / 10 * 9,
            f_fsid: self.id,
            f_namelen: 255,
            f_frsize: FILE_BLOCK_BYTES,
            f_flags: ST_VALID | libc::ST_NOATIME,
            ..Statfs::zeroed()
        }
    }
}

/// Returns the content of `/proc/PID/mountinfo`.
pub fn mountinfo() -> String {
    let line = |Mount { id, parent, path, device: [major, minor], source, kind, .. }: &Mount| {
        format!("{id} {parent} {major}:{minor} / {path} rw,noatime - {kind} {source} rw\n")
    };
    TABLE.map(line).concat()
}

/// Returns the content of `/proc/PID/mounts`.
pub fn mounts() -> String {
    TABLE.map(|Mount { path, source, kind, .. }| format!("{source} {path} {kind} rw,noatime 0 0\n")).concat()
}
