//! Tries each kind of isolation on this process, which must have a single thread, and must exit afterwards.

use std::io;
use std::net::Ipv4Addr;
use std::process::exit;

use nix::sched::CloneFlags;
use splitbrain_os::platform::platform;
use splitbrain_sys::{ForkResult, fork};

use crate::linux::guard::disable_address_randomization;
use crate::linux::host_errors::while_trying;
use crate::linux::namespaces::{WITHOUT_NETWORK, create_device, enter_new_namespaces, mount_proc, start_loopback};
use crate::node_namespaces::NodeNamespaces;
use crate::process_tree::exit_status;

/// Turns address randomization off.
///
/// # Errors
/// The kernel refuses, and the host has it on.
pub fn probe_fixed_addresses() -> io::Result<()> {
    if !platform().has_random_addresses() {
        return Ok(());
    }
    disable_address_randomization().map_err(while_trying("turn off address randomization"))
}

/// Enters the namespaces of a node in virtual time, as `user` if there is one.
///
/// # Errors
/// The kernel refuses.
pub fn probe_mounts(user: Option<&str>) -> io::Result<()> {
    let node = NodeNamespaces { name: "probe".to_owned(), user: user.map(str::to_owned), ..NodeNamespaces::default() };
    node.enter_for_supervisor(None).map(drop)
}

/// Enters the namespaces of a sandbox.
///
/// # Errors
/// The kernel refuses.
pub fn probe_sandbox() -> io::Result<()> {
    enter_new_namespaces(WITHOUT_NETWORK | CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWPID)?;
    start_loopback().map_err(while_trying("bring up the loopback device"))?;
    // Only a child enters the PID namespace, so that continues in place of this process.
    if let ForkResult::Parent { child } = fork()? {
        exit(exit_status(child)?.and_then(|status| status.code()).unwrap_or(1));
    }
    mount_proc()
}

/// Enters the namespaces of a node in real time, and creates its network device.
///
/// # Errors
/// The kernel refuses.
pub fn probe_network_device() -> io::Result<()> {
    probe_sandbox()?;
    create_device(Ipv4Addr::new(10, 0, 0, 1)).map(drop)
}
