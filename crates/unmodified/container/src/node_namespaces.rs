//! What the master asks of a guard that isolates a node. `linux/namespaces.rs` provides it.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::config::RawPath;
use crate::own_files::OwnFiles;

/// The first byte of a guard's error if more privileges would fix it. No text begins with this byte.
pub const REFUSED: u8 = 0;

/// The namespaces of a node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct NodeNamespaces {
    /// The host name, which is the name of the node.
    pub name: String,
    /// Its own files, unless it runs in an image or a sandbox.
    pub files: Option<OwnFiles>,
    /// In virtual time, the directory that becomes [`FOLDER_OF_NODES`](crate::FOLDER_OF_NODES).
    pub nodes: Option<RawPath>,
    /// In virtual time, the user that the script has named.
    pub user: Option<String>,
    /// In virtual time, the image that takes the place of the host's files, and of `user`.
    pub image: Option<ImageMounts>,
    /// In real time, the network device. With it the node also has network and PID namespaces.
    pub device: Option<DeviceConfig>,
}

impl NodeNamespaces {
    /// Returns the own and shared directories that a private directory at `point` would hide.
    pub(super) fn roots_below<'a>(&'a self, point: &'a Path) -> impl Iterator<Item = &'a RawPath> {
        self.files.iter().flat_map(OwnFiles::roots).filter(move |root| root.starts_with(point) && root.is_dir())
    }
}

/// The files of a node that runs in an image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageMounts {
    /// The unpacked image.
    pub root: RawPath,
    /// A directory for what the node changes outside its volumes.
    pub scratch: RawPath,
    /// The node's data directory, which has each volume under its path.
    pub data: RawPath,
    /// The absolute paths of the volumes, without symbolic links. None is inside another.
    pub volumes: Vec<RawPath>,
    /// The volumes inside those. Each is a directory of the volume around it.
    pub inner_volumes: Vec<RawPath>,
    /// The files and directories of the host that are copied, each with its path in the image.
    pub copies: Vec<(RawPath, RawPath)>,
    /// Where the program and commands start.
    pub working_directory: RawPath,
}

impl ImageMounts {
    /// Returns the directory of the host that holds a volume.
    #[must_use]
    pub fn storage_of(&self, volume: &Path) -> PathBuf {
        self.data.join(volume.strip_prefix("/").unwrap_or(volume))
    }
}

/// The network of a node in real time.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DeviceConfig {
    /// The address of the node.
    pub address: Ipv4Addr,
    /// The file that the program sees as `/etc/hosts`. It has the names and addresses of all nodes. Next to it are
    /// `resolv.conf`, `nsswitch.conf` and `gai.conf`.
    pub hosts: RawPath,
    /// The services outside of the run that the node may reach.
    pub outside: Vec<RelayRoute>,
}

/// A service outside of the run, and the address at which a node reaches it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RelayRoute {
    /// The address in the node's own loopback network.
    pub from: SocketAddrV4,
    /// The host and the port of the service, as the host resolves them.
    pub to: (String, u16),
}
