//! The seccomp filter that refuses socket families which a network namespace does not confine, such as `AF_VSOCK`.

use std::io;

use nix::libc;
use seccompiler::BpfProgram;

use crate::linux::bpf::{ABI, ARM, FIRST_ARGUMENT, I386, NUMBER, allow, branch, if_equal, load, refuse};

/// The families whose sockets reach nothing outside of their network namespace and file system.
pub const CONFINED_FAMILIES: [i32; 5] =
    [libc::AF_UNIX, libc::AF_INET, libc::AF_INET6, libc::AF_NETLINK, libc::AF_PACKET];

/// The bit that marks a syscall of the x32 ABI.
pub const X32_SYSCALL_BIT: u32 = 0x4000_0000;

/// Makes `socket` and `socketpair` fail with `EAFNOSUPPORT` for other than the confined families, in this process and
/// in every program that it starts.
///
/// # Errors
/// The kernel refuses the filter.
pub fn restrict_socket_families() -> io::Result<()> {
    install(&CONFINED_FAMILIES)
}

/// Like [`restrict_socket_families`], for a process in the host's network namespace.
pub(super) fn refuse_network_sockets() -> io::Result<()> {
    install(&[libc::AF_UNIX])
}

fn install(families: &[i32]) -> io::Result<()> {
    let native = [libc::SYS_socket, libc::SYS_socketpair].map(|number| number as u32);
    let filter = [
        load(ABI),
        if_equal(I386, &[load(NUMBER), socketcall(), syscalls(families, [359, 360])].concat()),
        if_equal(ARM, &syscalls(families, [281, 288])),
        syscalls(families, native),
    ];
    seccompiler::apply_filter(&filter.concat()).map_err(|error| match error {
        seccompiler::Error::Prctl(error) | seccompiler::Error::Seccomp(error) => error,
        other => io::Error::other(other),
    })
}

/// Returns the filter for one ABI, in which `socket` and `socketpair` have these numbers.
fn syscalls(families: &[i32], [socket, socketpair]: [u32; 2]) -> BpfProgram {
    let allowed: Vec<_> = families.iter().map(|family| if_equal(family.cast_unsigned(), &allow())).collect();
    let check_family = [load(FIRST_ARGUMENT), allowed.concat(), refuse(libc::EAFNOSUPPORT)].concat();
    [
        load(NUMBER),
        // Under its x32 number a syscall would also bypass the supervisor.
        branch(libc::BPF_JSET, X32_SYSCALL_BIT, &refuse(libc::ENOSYS)),
        // A ring creates sockets without a syscall. The number is the same in all ABIs.
        if_equal(libc::SYS_io_uring_setup as u32, &refuse(libc::ENOSYS)),
        if_equal(socket, &check_family),
        if_equal(socketpair, &check_family),
        allow(),
    ]
    .concat()
}

/// Returns the filter for `socketcall` of i386. The family is in memory, which a filter cannot read, so all are
/// refused.
fn socketcall() -> BpfProgram {
    const SOCKETCALL: u32 = 102;
    const SOCKET_AND_SOCKETPAIR: [u32; 2] = [1, 8];
    let refused = SOCKET_AND_SOCKETPAIR.map(|operation| if_equal(operation, &refuse(libc::EAFNOSUPPORT)));
    if_equal(SOCKETCALL, &[load(FIRST_ARGUMENT), refused.concat(), allow()].concat())
}
