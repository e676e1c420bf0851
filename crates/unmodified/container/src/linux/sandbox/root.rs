//! The root directory of a sandbox: the system's programs and libraries, the program's own directories, and nothing
//! else.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use rustix::fs::{StatVfsMountFlags, statvfs};
use rustix::mount::{MountFlags, mount, mount_bind, mount_bind_recursive, mount_remount};
use rustix::process::umask;
use serde::{Deserialize, Serialize};

use crate::linux::host_errors::while_trying;
use crate::linux::mounts::{change_root, mount_devices};

/// The directories of the host that every sandbox can read.
pub const SYSTEM_FOLDERS: [&str; 8] = ["/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/libx32", "/etc"];

/// The directories that a program in a sandbox sees. All paths are absolute.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SandboxFolders {
    /// An empty directory, over which the root of the sandbox is mounted.
    pub mount_point: PathBuf,
    /// The directories that the program may change, each with its path in the sandbox. They are mounted in this order.
    pub writable: Vec<(PathBuf, PathBuf)>,
    /// The files and directories that the program may read besides [`SYSTEM_FOLDERS`], under their own paths. Those
    /// that do not exist are left out.
    pub readable: Vec<PathBuf>,
    /// The directories that are empty in the sandbox even if they lie within a readable one.
    pub hidden: Vec<PathBuf>,
}

impl SandboxFolders {
    /// Makes these directories the root of this process, which must be the first of a new PID namespace, and have
    /// mounts of its own.
    pub(super) fn mount_as_root_folder(&self) -> io::Result<()> {
        // The program may be another user, who has to reach its directories.
        umask(0o022.into());
        self.mount_all().map_err(while_trying("mount the sandbox directories"))?;
        // The kernel mounts `/proc` for an ordinary user only while that of the host is still there.
        let proc = self.mount_point_for(Path::new("/proc"), Path::new("/proc"))?;
        let mounted = mount("proc", proc, "proc", MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC, None);
        mounted.map_err(while_trying("mount /proc"))?;
        self.enter().map_err(while_trying("change the root directory"))
    }

    fn mount_all(&self) -> io::Result<()> {
        mount("tmpfs", &self.mount_point, "tmpfs", MountFlags::NOSUID, c"mode=755")?;
        mount_devices(&self.mount_point_for(Path::new("/dev"), Path::new("/dev"))?)?;
        for (folder, path) in &self.writable {
            mount_bind(folder, self.mount_point_for(folder, path)?)?;
        }
        let readable = SYSTEM_FOLDERS.iter().map(Path::new).chain(self.readable.iter().map(PathBuf::as_path));
        let readable: Vec<_> = readable.filter(|path| path.exists()).collect();
        for path in &readable {
            self.mount_readable(path)?;
        }
        for folder in &self.hidden {
            // A directory within a hidden one is gone with that.
            if readable.iter().any(|path| folder.starts_with(path)) && self.within(folder).is_dir() {
                mount("tmpfs", self.within(folder), "tmpfs", MountFlags::RDONLY, c"mode=755")?;
            }
        }
        Ok(())
    }

    fn mount_readable(&self, path: &Path) -> io::Result<()> {
        // `/bin` and `/lib` are links into `/usr` on most systems.
        if let Ok(target) = fs::read_link(path) {
            return symlink(target, self.within(path));
        }
        let place = self.mount_point_for(path, path)?;
        mount_bind_recursive(path, &place)?;
        // Each mount below the directory has flags of its own.
        let mounts = fs::read_to_string("/proc/self/mountinfo")?;
        let points = mounts.lines().filter_map(|line| line.split(' ').nth(4)).map(|point| point.replace("\\040", " "));
        for point in points.filter(|point| Path::new(point).starts_with(&place)) {
            make_read_only(Path::new(&point))?;
        }
        Ok(())
    }

    fn enter(&self) -> io::Result<()> {
        change_root(&self.mount_point)?;
        make_read_only(Path::new("/"))
    }

    /// Makes the empty file or directory over which `source` is mounted as `path`.
    fn mount_point_for(&self, source: &Path, path: &Path) -> io::Result<PathBuf> {
        let place = self.within(path);
        if source.is_dir() {
            fs::create_dir_all(&place)?;
        } else if !place.exists() {
            if let Some(parent) = place.parent() {
                fs::create_dir_all(parent)?;
            }
            File::create(&place)?;
        }
        Ok(place)
    }

    fn within(&self, path: &Path) -> PathBuf {
        self.mount_point.join(path.strip_prefix("/").unwrap_or(path))
    }
}

fn make_read_only(point: &Path) -> io::Result<()> {
    // An ordinary user has to keep the flags that the host has set.
    let kept = [
        (StatVfsMountFlags::NODEV, MountFlags::NODEV),
        (StatVfsMountFlags::NOEXEC, MountFlags::NOEXEC),
        (StatVfsMountFlags::NOATIME, MountFlags::NOATIME),
        (StatVfsMountFlags::NODIRATIME, MountFlags::NODIRATIME),
    ];
    let now = statvfs(point)?.f_flag;
    let kept = kept.into_iter().filter(|(flag, _)| now.contains(*flag)).map(|(_, flag)| flag);
    let flags = kept.fold(MountFlags::BIND | MountFlags::RDONLY | MountFlags::NOSUID, MountFlags::union);
    Ok(mount_remount(point, flags, "")?)
}
