//! Stands in for the mount, user and IPC namespaces of a node, on a host that refuses them.
//!
//! This is a layer between the syscall handlers and the kernel. A handler decides as it would on any host, and then
//! the arguments that the kernel gets, and the results that it returns, are translated. The extra ptrace stops do not
//! count towards a turn, so threads run in the same order as with real namespaces.
//!
//! | file | job |
//! |---|---|
//! | `state.rs` | what is remembered |
//! | `path_map.rs` | translates paths, as bind mounts would |
//! | `files.rs`, `exec.rs`, `sockets.rs` | the syscalls that take or return a path |
//! | `user.rs` | the ids of the user that the script has named |
//! | `ipc.rs`, `ipc_keys.rs` | the keys of System V objects, and the names of POSIX message queues |
//! | `autobind.rs` | the random names of Unix sockets, on every host |
//! | `staging.rs` | puts translated arguments into the tracee |
//!
//! Deliberately missing: the capabilities of `user=root`, paths within a `chroot`, addresses in `sendmmsg` and
//! `recvmmsg`, and an ELF interpreter at a path that only the node has.

mod autobind;
mod exec;
pub mod files;
pub mod ipc;
mod ipc_keys;
pub mod path_map;
mod sockets;
mod staging;
pub mod state;
pub mod user;

use nix::libc::*;

use crate::action::SyscallAction;
use crate::arch::{SYS_chown, SYS_lchown};
use crate::ids::Tid;
use crate::namespaces::staging::KernelCall;
use crate::registers::{Registers, failure};
use crate::state::Supervisor;

impl Supervisor {
    /// Translates what the handler of a syscall has decided, if the node's namespaces are emulated.
    #[expect(non_upper_case_globals, reason = "libc names the syscalls")]
    pub fn emulate_namespaces(&mut self, tid: Tid, syscall: &Registers, action: SyscallAction) -> SyscallAction {
        let Some(namespaces) = &mut self.namespaces else { return action };
        let paths = std::mem::take(&mut namespaces.path_arguments);
        let Some(mut call) = KernelCall::of(tid, syscall, &action) else { return action };
        let registers = call.registers;
        let result = match registers.number() {
            SYS_execve | SYS_execveat => exec::execve(self, &mut call, &paths),
            SYS_getcwd => files::getcwd(self, &mut call, registers.decode()),
            SYS_chown | SYS_lchown | SYS_fchown | SYS_fchownat => {
                user::chown(self, &mut call).and_then(|()| files::redirect(self, &mut call, &paths))
            }
            SYS_setuid | SYS_setreuid | SYS_setresuid | SYS_setfsuid => user::setuid(self, &mut call),
            SYS_shmget | SYS_semget | SYS_msgget => ipc::get(&mut namespaces.ipc_keys, &mut call, registers.decode()),
            SYS_bind | SYS_connect | SYS_sendto | SYS_sendmsg => sockets::redirect_address(self, &mut call),
            SYS_getsockname | SYS_getpeername | SYS_accept | SYS_accept4 | SYS_recvfrom | SYS_recvmsg => {
                sockets::restore_address(self, &mut call);
                Ok(())
            }
            _ => files::redirect(self, &mut call, &paths),
        };
        if let Err(errno) = result {
            call.skip(failure(errno));
        }
        call.into_action(syscall, action)
    }
}
