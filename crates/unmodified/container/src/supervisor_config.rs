//! Everything that the master tells a supervisor before the first step, apart from the program's command line.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::os::fd::RawFd;

use serde::{Deserialize, Serialize};
use splitbrain_core::addresses::SHARED_ADDRESS;
use splitbrain_core::base::{NamedServices, NodeDate, NodeName, Time};
use splitbrain_core::fault::LookupFault;
use splitbrain_core::gateway::Access;
use splitbrain_core::node_options::{NodeOptions, UserIds};
use splitbrain_core::wire::loops::KnownLoop;
use splitbrain_core::wire::program_disk::DiskSetup;

use crate::config::RawPath;
use crate::emulated_mounts::EmulatedMounts;
use crate::own_files::OwnFiles;
use crate::stack_files::StackFiles;
use crate::syscall_log::SyscallLogConfig;

/// The variable with which the user turns off [`SupervisorConfig::may_patch`].
pub const NO_PATCHING: &str = "SPLITBRAIN_NO_PATCHING";
/// The variable that sets [`SupervisorConfig::stress_interval_us`].
pub const STRESS_INTERVAL: &str = "SPLITBRAIN_STRESS_INTERVAL_US";

/// The configuration of a supervisor.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SupervisorConfig {
    /// The node's name, such as `s1`.
    pub name: NodeName,
    /// When the program starts.
    pub now: Time,
    /// The date at which the run began, and the node's jumps so far.
    pub date: NodeDate,
    /// The seed of the run.
    pub seed: u64,
    /// How often the node has been restarted.
    pub incarnation: u64,
    /// The last incarnation before the latest wipe of its data directory.
    pub wiped_after_incarnation: Option<u64>,
    /// How long the program may compute without a ptrace stop, in real time.
    pub step_limit_ms: u64,
    /// The spin loops that earlier attempts at this run have found.
    #[serde(default)]
    pub loops: Vec<KnownLoop>,
    /// Whether it may change the program's code, to answer syscalls without a stop.
    pub may_patch: bool,
    /// If set, the running thread is interrupted this often in real time. Tests check that this changes no trace.
    pub stress_interval_us: Option<u64>,
    /// The file through which the nodes of the run share the times of their files.
    pub file_times: RawPath,
    /// Its own files, unless it runs in an image or a sandbox.
    pub own_files: Option<OwnFiles>,
    /// The inherited socket to `master debug`, if that looks at this node.
    pub debug_link: Option<RawFd>,
    /// Where it saves stacks, if the master collects them.
    pub stacks: Option<StackFiles>,
    /// The options of the node's `run` line.
    pub options: NodeOptions,
    /// Its network, if it uses sockets and not Maelstrom's protocol on stdin and stdout.
    pub network: Option<NetworkConfig>,
    /// Its disk, if the script can crash it or give the disk a fault.
    pub disk: Option<DiskConfig>,
    /// Its syscall log, if the user wants to see that.
    pub syscall_log: Option<SyscallLogConfig>,
    /// Its private directories, if the host refuses to mount them.
    pub emulated_mounts: Option<EmulatedMounts>,
    /// The ids with which its processes start, if the supervisor emulates them and their changes.
    pub user_ids: Option<UserIds>,
    /// Its volumes, if it runs in an image.
    pub image: Option<ImageVolumes>,
}

/// The volumes of a node in an image, by their paths there.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ImageVolumes {
    /// All of them.
    pub all: Vec<RawPath>,
    /// Those that are filled from the image at this start.
    pub new: Vec<RawPath>,
}

/// The network settings of a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NetworkConfig {
    /// The node's hostname, unless it shares one with the others.
    pub hostname: String,
    /// The services, for the names of nodes in messages.
    pub services: NamedServices,
    /// The node's IP address. The nodes of `network=localhost` all have [`SHARED_ADDRESS`].
    pub address: Ipv4Addr,
    /// The file with the names and addresses of all nodes, which programs see as `/etc/hosts`.
    pub hosts: RawPath,
    /// The directory for the output of commands.
    pub output_directory: RawPath,
    /// Where the program and commands start: another path of the master's working directory, or a copy of it.
    pub project_directory: Option<RawPath>,
    /// The program's working directory, if that is not the master's.
    pub working_directory: Option<RawPath>,
    /// How requests of workloads reach the program.
    pub access: Option<Access<AdapterCommands>>,
    /// The command line of a client's driver.
    pub driver: Option<Vec<String>>,
    /// What happens to lookups at the start.
    pub lookups: LookupFault,
}

/// The command line of the adapter for each server, by the server's name.
pub type AdapterCommands = BTreeMap<String, Vec<String>>;

/// The simulated disk of a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DiskConfig {
    /// The model, and the faults at the start.
    pub setup: DiskSetup,
    /// The file in which the undo log outlives an incarnation.
    pub log_file: RawPath,
}

impl NetworkConfig {
    /// Returns whether the node shares its hostname, addresses and ports with the others.
    #[must_use]
    pub fn is_on_localhost(&self) -> bool {
        self.address == SHARED_ADDRESS
    }
}
