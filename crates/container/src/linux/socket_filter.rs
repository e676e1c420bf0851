//! The seccomp filter that refuses socket families which a network namespace does not confine, such as `AF_VSOCK`.
//!
//! The filter is assembled here because those of `seccompiler` know one ABI, and kill every 32-bit program.

use std::io;

use nix::libc;
use seccompiler::{BpfProgram, sock_filter};

/// The families whose sockets reach nothing outside of their network namespace and file system.
const CONFINED_FAMILIES: [i32; 5] = [libc::AF_UNIX, libc::AF_INET, libc::AF_INET6, libc::AF_NETLINK, libc::AF_PACKET];

/// The offsets of the syscall number, the ABI and the low half of the first argument in `seccomp_data`.
const NUMBER: u32 = 0;
const ABI: u32 = 4;
const FIRST_ARGUMENT: u32 = 16;

/// The values of `AUDIT_ARCH_I386` and `AUDIT_ARCH_ARM`.
const I386: u32 = 0x4000_0003;
const ARM: u32 = 0x4000_0028;
/// The bit that marks a syscall of the x32 ABI.
const X32: u32 = 0x4000_0000;

/// Makes `socket` and `socketpair` fail with `EAFNOSUPPORT` for other than the confined families, in this process and
/// in every program that it starts.
///
/// # Errors
/// The kernel refuses the filter.
pub fn restrict_socket_families() -> io::Result<()> {
    install(&refuse(libc::ENOSYS))
}

/// Like [`restrict_socket_families`], but stops at a native `io_uring_setup`, which the tracer must refuse. Without a
/// tracer the kernel does.
///
/// # Errors
/// The kernel refuses the filter.
pub fn restrict_socket_families_of_tracee() -> io::Result<()> {
    install(&[instruction(libc::BPF_RET, libc::SECCOMP_RET_TRACE)])
}

fn install(on_native_ring: &[sock_filter]) -> io::Result<()> {
    let native = [libc::SYS_socket, libc::SYS_socketpair].map(|number| number as u32);
    let filter = [
        load(ABI),
        if_equal(I386, &[load(NUMBER), socketcall(), syscalls([359, 360], &refuse(libc::ENOSYS))].concat()),
        if_equal(ARM, &syscalls([281, 288], &refuse(libc::ENOSYS))),
        syscalls(native, on_native_ring),
    ];
    seccompiler::apply_filter(&filter.concat()).map_err(|error| match error {
        seccompiler::Error::Prctl(error) | seccompiler::Error::Seccomp(error) => error,
        other => io::Error::other(other),
    })
}

/// Returns the filter for one ABI, in which `socket` and `socketpair` have these numbers.
fn syscalls([socket, socketpair]: [u32; 2], on_ring: &[sock_filter]) -> BpfProgram {
    let allowed = CONFINED_FAMILIES.map(|family| if_equal(family.cast_unsigned(), &allow()));
    let check_family = [load(FIRST_ARGUMENT), allowed.concat(), refuse(libc::EAFNOSUPPORT)].concat();
    [
        load(NUMBER),
        // Under its x32 number a syscall would also bypass the supervisor.
        branch(libc::BPF_JSET, X32, &refuse(libc::ENOSYS)),
        // A ring creates sockets without a syscall. The number is the same in all ABIs.
        if_equal(libc::SYS_io_uring_setup as u32, on_ring),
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

fn if_equal(value: u32, then: &[sock_filter]) -> BpfProgram {
    branch(libc::BPF_JEQ, value, then)
}

/// Runs `then` if the loaded word passes the test against `value`.
fn branch(test: u32, value: u32, then: &[sock_filter]) -> BpfProgram {
    let skipped = u8::try_from(then.len()).expect("the filter is short");
    [&[sock_filter { jf: skipped, ..instruction(libc::BPF_JMP | test, value) }], then].concat()
}

fn load(offset: u32) -> BpfProgram {
    vec![instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset)]
}

fn allow() -> BpfProgram {
    vec![instruction(libc::BPF_RET, libc::SECCOMP_RET_ALLOW)]
}

fn refuse(errno: i32) -> BpfProgram {
    vec![instruction(libc::BPF_RET, libc::SECCOMP_RET_ERRNO | errno.cast_unsigned())]
}

fn instruction(code: u32, operand: u32) -> sock_filter {
    sock_filter { code: code as u16, jt: 0, jf: 0, k: operand }
}
