//! What the rest of the supervisor calls. Where nothing is emulated, each hook changes nothing.

use std::path::{Path, PathBuf};

use nix::libc;
use rustix::io::Errno;

use crate::abi::Address;
use crate::action::SyscallAction;
use crate::ids::{Fd, Pid, Tid};
use crate::machine::credentials::IdSet;
use crate::machine::path_walk::{LastLink, ResolvedPath};
use crate::memory::AddressSpace;
use crate::namespaces::staging::KernelCall;
use crate::namespaces::state::PathRedirection;
use crate::namespaces::{exec, files, ipc, sockets, user};
use crate::registers::{Registers, failure};
use crate::state::Supervisor;

impl Supervisor {
    /// Translates what the handler of a syscall has decided, as far as the node's namespaces are emulated.
    pub fn emulate_namespaces(&mut self, tid: Tid, syscall: &Registers, action: SyscallAction) -> SyscallAction {
        let action = user::translate_chown(self, tid, syscall, action);
        let Some(redirection) = &mut self.redirection else { return action };
        let paths = std::mem::take(&mut redirection.path_arguments);
        let Some(mut call) = KernelCall::of(tid, syscall, &action) else { return action };
        let registers = call.registers;
        let result = match registers.number() {
            libc::SYS_execve | libc::SYS_execveat => exec::execve(self, &mut call, &paths),
            libc::SYS_getcwd => files::getcwd(self, &mut call, registers.decode()),
            libc::SYS_setuid | libc::SYS_setreuid | libc::SYS_setresuid | libc::SYS_setfsuid
                if self.namespaces.is_some() =>
            {
                user::setuid(self, &mut call)
            }
            libc::SYS_shmget | libc::SYS_semget | libc::SYS_msgget => match &mut self.namespaces {
                Some(namespaces) => ipc::get(&mut namespaces.ipc_keys, &mut call, registers.decode()),
                None => Ok(()),
            },
            libc::SYS_bind | libc::SYS_connect | libc::SYS_sendto | libc::SYS_sendmsg => {
                sockets::redirect_address(self, &mut call)
            }
            libc::SYS_getsockname
            | libc::SYS_getpeername
            | libc::SYS_accept
            | libc::SYS_accept4
            | libc::SYS_recvfrom
            | libc::SYS_recvmsg => {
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

    /// Returns the path by which the node knows a file for which the kernel has reported `path`.
    pub fn path_in_node(&self, path: PathBuf) -> PathBuf {
        let Some(redirection) = &self.redirection else { return path };
        let of_ipc = self.namespaces.as_ref().and_then(|namespaces| namespaces.ipc_keys.path_in_node(&path));
        of_ipc.unwrap_or_else(|| redirection.paths.in_node(&path))
    }

    /// Returns the path by which the supervisor reaches a path of the node, which may be relative to the master's
    /// working directory.
    pub fn path_on_host(&self, path: &Path, last_link: LastLink) -> PathBuf {
        self.resolve_own_path(path, last_link).map_or_else(|| path.to_owned(), |path| path.on_host)
    }

    /// Notes by which path a process has entered its working directory, which may have several.
    pub fn note_entered_directory(&mut self, pid: Pid, path: &Path) {
        let Some(resolved) = self.resolve_own_path(path, LastLink::Follow) else { return };
        self.redirection_mut().paths.prefer(&resolved);
        self.tasks[pid].entered_directory = Some(resolved.in_node);
    }

    /// Returns whether the paths of a thread lead through emulated mounts.
    pub fn has_emulated_mounts(&self, tid: Tid) -> bool {
        self.redirection.is_some() && self.changed_root(tid).is_none()
    }

    /// Resolves a path that a thread would pass to the kernel unchanged if its mounts were real. Returns `None` if they
    /// are, or if the lookup fails at a virtual file.
    pub fn resolve_mounts(&mut self, tid: Tid, given: &[u8], last_link: LastLink) -> Option<ResolvedPath> {
        if !self.has_emulated_mounts(tid) {
            return None;
        }
        self.resolve_path(tid, Fd::CWD, given, last_link).ok()?
    }

    /// For code that only runs on a node with emulated mounts.
    pub fn redirection(&self) -> &PathRedirection {
        self.redirection.as_ref().expect("the mounts are emulated")
    }

    pub fn redirection_mut(&mut self) -> &mut PathRedirection {
        self.redirection.as_mut().expect("the mounts are emulated")
    }

    /// Replaces the string to which `AT_EXECFN` of a new program points, if that is the host's path.
    pub fn restore_executed_path(&self, pid: Pid, memory: &AddressSpace, address: Address) {
        if let Some(path) = self.redirection.as_ref().and_then(|it| it.executed_paths.get(&pid)) {
            memory.poke_bytes(address, &[path, &[0][..]].concat());
        }
    }

    /// Corrects the name of a process at the first syscall of a new program. Only the process itself can set it.
    pub fn restore_process_name(&mut self, tid: Tid) {
        let pid = self.tasks[tid].pid;
        let Some(path) = self.redirection.as_mut().and_then(|it| it.executed_paths.remove(&pid)) else { return };
        let name = self.scratch_string(tid, path.rsplit(|byte| *byte == b'/').next().unwrap_or_default());
        // This fails only if the thread has been killed.
        let _ = self.inject(tid).and_then(|mut it| it.syscall(libc::SYS_prctl, &[libc::PR_SET_NAME as u64, name]));
    }

    /// Returns the uid with which programs start, if the kernel knows them by another.
    pub fn emulated_id(&self) -> Option<u32> {
        let is_emulated = self.namespaces.is_some() || self.credentials.is_some();
        if is_emulated { self.initial_uid() } else { None }
    }

    /// Returns the uids and the gids of a process, if the kernel knows it by others.
    pub fn emulated_ids(&self, pid: Pid) -> Option<[IdSet; 2]> {
        let initial = self.emulated_id()?;
        Some(self.tasks[pid].credentials.as_ref().map_or([IdSet::all(initial); 2], |it| [it.user, it.group]))
    }

    /// Returns the effective uid and gid of a thread, if they are emulated. All that it looks at seems to have them too.
    pub fn emulated_owner(&self, tid: Tid) -> Option<[u32; 2]> {
        Some(self.emulated_ids(self.tasks.thread(tid)?.pid)?.map(|ids| ids.effective))
    }

    /// Translates `count` alternating uids and gids that the kernel has stored at an address.
    pub fn translate_user_at(&self, tid: Tid, address: Address, count: usize) -> Result<(), Errno> {
        let Some(owner) = self.emulated_owner(tid) else { return Ok(()) };
        let bytes: Vec<_> = owner.into_iter().cycle().take(count).flat_map(u32::to_le_bytes).collect();
        self.memory(tid).write_bytes(address, &bytes)
    }
}
