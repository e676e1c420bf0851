//! Notices that a wiped node without a supervisor opens a file from before the wipe.
//!
//! Only the times of a file tell its age, so a node needs no filter until it is wiped.
//!
//! Deliberately missing: who has written the file, and files that are opened through `io_uring`.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, Once};
use std::time::SystemTime;

use nix::libc;
use splitbrain_os::file_names::{is_cache, may_hold_data};
use splitbrain_os::platform::platform;
use splitbrain_sys::{SyscallReply, arch};

use crate::linux::stopped_syscalls::{Caller, SyscallNumbers};
use crate::wipe_watch::{WipeFinding, WipeWatch};

pub(super) const OPENS: [SyscallNumbers; 4] = [
    SyscallNumbers { native: arch::SYS_open, i386: 5, arm: 5 },
    SyscallNumbers { native: arch::SYS_creat, i386: 8, arm: 8 },
    SyscallNumbers { native: libc::SYS_openat, i386: 295, arm: 322 },
    SyscallNumbers { native: libc::SYS_openat2, i386: 437, arm: 437 },
];

/// The kernel, the host or the master change files here during a run.
const SYSTEM_DIRECTORIES: [&str; 3] = ["/proc", "/sys", "/etc"];

/// A new file may get the inode number of a removed one, but not its birth time.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct FileIdentity {
    device: u64,
    inode: u64,
    birth: Option<SystemTime>,
}

/// Sees each file just before a process of the node opens it.
pub(super) struct WipeMonitor {
    wipe: WipeWatch,
    /// Whether each file from before the wipe still has its data. Once the node writes to it, its times no longer tell.
    has_old_data: Mutex<BTreeMap<FileIdentity, bool>>,
    reported_old_file: Once,
    reported_unwatched: Once,
    has_program_ended: AtomicBool,
}

impl WipeMonitor {
    pub fn new(wipe: WipeWatch) -> Self {
        Self {
            wipe,
            has_old_data: Mutex::default(),
            reported_old_file: Once::new(),
            reported_unwatched: Once::new(),
            has_program_ended: AtomicBool::new(false),
        }
    }

    pub fn note_end_of_program(&self) {
        self.has_program_ended.store(true, Ordering::SeqCst);
    }

    /// Commands on a stopped node are not watched, so that they can restore an archive after the next wipe.
    pub fn watches_new_commands(&self) -> bool {
        !self.has_program_ended.load(Ordering::SeqCst)
    }

    /// Examines one of the [`OPENS`]. There is no `caller` if its memory is unreadable.
    pub fn reply_to_open(&self, number: i64, caller: Option<&Caller<'_>>) -> SyscallReply {
        let finding = match caller {
            Some(caller) => self.old_file_read_by(number, caller).map(|path| WipeFinding::OldFile(path.into())),
            None => Some(WipeFinding::Unwatched),
        };
        let mut result = Ok(());
        if let Some(finding) = finding {
            let reported = match finding {
                WipeFinding::OldFile(_) => &self.reported_old_file,
                WipeFinding::Unwatched => &self.reported_unwatched,
            };
            reported.call_once(|| result = self.wipe.report(&finding));
        }
        // The node may have the file only if the user can be told of it.
        if result.is_ok() { SyscallReply::Execute } else { SyscallReply::Fail(libc::EIO) }
    }

    fn old_file_read_by(&self, number: i64, caller: &Caller<'_>) -> Option<PathBuf> {
        let (path, flags) = match number {
            arch::SYS_open => (caller.path(None, 0)?, caller.argument(1) as i32),
            arch::SYS_creat => (caller.path(None, 0)?, libc::O_WRONLY | libc::O_TRUNC),
            libc::SYS_openat => (caller.path(Some(0), 1)?, caller.argument(2) as i32),
            // `struct open_how` begins with the flags.
            _ => (caller.path(Some(0), 1)?, caller.u64_at(2)? as i32),
        };
        let has_old_data = self.note_open(&path, flags)?;
        let must_create = flags & libc::O_CREAT != 0 && flags & libc::O_EXCL != 0;
        let may_read = flags & (libc::O_WRONLY | libc::O_PATH) == 0 && !must_create;
        if !has_old_data || !may_read {
            return None;
        }
        path.canonicalize().ok().filter(|path| !self.is_ignored(path))
    }

    /// Returns whether a file from before the wipe keeps its data when it is opened, and `None` for other files.
    fn note_open(&self, path: &Path, flags: i32) -> Option<bool> {
        let file = path.metadata().ok().filter(std::fs::Metadata::is_file)?;
        let birth = platform().birth_time(path, &file);
        let identity = FileIdentity { device: file.dev(), inode: file.ino(), birth };
        let is_old = [birth, file.modified().ok()].iter().flatten().any(|time| self.wipe.period.contains(time));
        let mut files = self.has_old_data.lock().expect("no thread panics");
        let has_old_data = if is_old { files.entry(identity).or_insert(true) } else { files.get_mut(&identity)? };
        if file.len() == 0 || flags & libc::O_TRUNC != 0 {
            *has_old_data = false;
        }
        Some(*has_old_data)
    }

    fn is_ignored(&self, path: &Path) -> bool {
        let of_system = SYSTEM_DIRECTORIES.map(PathBuf::from);
        // A node's `/etc/resolv.conf` may be a link into `/run`.
        let of_run = self.wipe.ignored.iter().map(AsRef::as_ref).chain([Path::new("/etc/resolv.conf")]);
        let mut ignored = of_run.flat_map(Path::canonicalize).chain(of_system);
        // The whole project may be in a directory with the name of a cache.
        let project = std::env::current_dir().ok().filter(|directory| is_cache(directory)).unwrap_or_default();
        !may_hold_data(path.strip_prefix(project).unwrap_or(path)) || ignored.any(|it| path.starts_with(it))
    }
}
