//! The handlers of the syscalls that work on the private state of the network.

pub mod epoll;
pub mod ip_sockets;
pub mod ip_splice;
pub mod ip_transfer;
pub mod netlink;
