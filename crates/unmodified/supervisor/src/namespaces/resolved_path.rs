//! The result of walking a path of a node.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use crate::machine::virtual_files::Content;

/// Where a path leads.
#[derive(Clone, Debug, Default)]
pub struct ResolvedPath {
    /// The node's path without symlinks, as far as it exists.
    pub in_node: PathBuf,
    pub on_host: PathBuf,
    /// The file, if it is virtual.
    pub content: Option<Content>,
    /// Whether it ends at an entry that the kernel provides in a virtual directory, such as `/proc/PID/fd/3`.
    pub is_of_kernel: bool,
    /// If it leads through virtual files, an equivalent path that begins after the last of them.
    pub after_virtual: Option<PathBuf>,
    /// Whether the kernel must get `after_virtual` in place of the given path.
    pub is_translated: bool,
    /// Whether the kernel must get `on_host`, because it lacks a mount on the way.
    pub is_redirected: bool,
    /// The host's symlinks on the way, by their paths on the host.
    pub links: Vec<PathBuf>,
}

impl ResolvedPath {
    pub fn host_bytes(&self) -> &[u8] {
        self.on_host.as_os_str().as_bytes()
    }

    /// Returns `on_host` without the slashes at its end, with which the kernel would follow a link.
    pub fn entry(&self) -> &Path {
        let bytes = self.host_bytes();
        let length = bytes.iter().rposition(|byte| *byte != b'/').map_or(bytes.len(), |last| last + 1);
        Path::new(OsStr::from_bytes(&bytes[..length]))
    }

    /// Lets the path end at another place of the host. What its end demands of the file stays: a slash, or a dot.
    pub fn redirect_to(&mut self, place: &Path) {
        let suffix = ["/.", "/"].into_iter().find(|suffix| self.host_bytes().ends_with(suffix.as_bytes()));
        self.on_host = place.to_owned();
        self.on_host.as_mut_os_string().push(suffix.unwrap_or_default());
        self.is_redirected = true;
    }
}
