//! Starts `master` from a process whose root directory is an image, which may have another C library or none.
//!
//! The host's dynamic loader and libraries stay reachable through open fds. They are not mounted, so a node cannot come
//! across them.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::Path;
use std::process::Command;
use std::sync::OnceLock;

use crate::command::node_command;

const OWN_PROGRAM: &str = "/proc/self/exe";

/// The guard sets this, and the supervisor inherits it through `fork`.
static HOST_LOADER: OnceLock<HostLoader> = OnceLock::new();

struct HostLoader {
    loader: File,
    library_directories: Vec<File>,
}

/// Opens what this program needs to start, unless it is statically linked.
pub(super) fn keep_host_loader() -> io::Result<()> {
    let maps = String::from_utf8_lossy(&fs::read("/proc/self/maps")?).into_owned();
    let mut loader = None;
    let mut directories = BTreeSet::new();
    for line in maps.lines() {
        let Some(start) = line.find('/') else { continue };
        let path = Path::new(line[start..].trim_end_matches(" (deleted)"));
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.contains(".so") {
            directories.extend(path.parent());
            if name.starts_with("ld-") {
                loader = Some(path);
            }
        }
    }
    let Some(loader) = loader else { return Ok(()) };
    let loader = File::open(loader)?;
    let library_directories = directories.into_iter().map(File::open).collect::<io::Result<_>>()?;
    HOST_LOADER.get_or_init(|| HostLoader { loader, library_directories });
    Ok(())
}

/// Returns a [`node_command`] for a child of this process, which also works within an image.
#[must_use]
pub fn helper_command() -> Command {
    let direct = node_command(OWN_PROGRAM, 0);
    let Some(HostLoader { loader, library_directories }) = HOST_LOADER.get() else { return direct };
    let parent = format!("/proc/{}", std::process::id());
    let path_of = |file: &File| format!("{parent}/fd/{}", file.as_raw_fd());
    let search_path: Vec<_> = library_directories.iter().map(path_of).collect();
    let mut command = Command::new(path_of(loader));
    command.arg("--library-path").arg(search_path.join(":")).arg(format!("{parent}/exe")).args(direct.get_args());
    command
}
