//! The emulated uids and gids of a process, which change as credentials(7) describes.
//!
//! Many images start as root and then switch to another user. Without root on the host, a user namespace has only one
//! user, so the kernel never learns of these changes.
//!
//! Deliberately missing: permissions between users, setuid programs, and ids that differ between threads.

use nix::libc;
use rustix::io::Errno;
use splitbrain_core::node_options::UserIds;

/// The id that leaves a value as it is.
pub const UNCHANGED: u32 = u32::MAX;

#[derive(Clone)]
pub struct Credentials {
    pub user: IdSet,
    pub group: IdSet,
    pub groups: Vec<u32>,
    /// Whether `capset` has given the process the right to change ids again, as `setpriv` does after its `setresuid`.
    pub has_raised_capabilities: bool,
}

#[derive(Clone, Copy)]
pub struct IdSet {
    pub real: u32,
    pub effective: u32,
    pub saved: u32,
}

impl IdSet {
    pub fn all(id: u32) -> Self {
        Self { real: id, effective: id, saved: id }
    }

    pub fn to_array(self) -> [u32; 3] {
        [self.real, self.effective, self.saved]
    }

    /// Applies `setresuid` or `setresgid`.
    fn set(&mut self, new: [u32; 3], is_privileged: bool) -> Result<(), Errno> {
        if !is_privileged && new.iter().any(|id| *id != UNCHANGED && !self.to_array().contains(id)) {
            return Err(Errno::PERM);
        }
        for (own, id) in [&mut self.real, &mut self.effective, &mut self.saved].into_iter().zip(new) {
            if id != UNCHANGED {
                *own = id;
            }
        }
        Ok(())
    }
}

impl Credentials {
    pub fn new(UserIds { uid, gid, groups }: UserIds) -> Self {
        Self { user: IdSet::all(uid), group: IdSet::all(gid), groups, has_raised_capabilities: false }
    }

    pub fn is_privileged(&self) -> bool {
        self.user.effective == 0 || self.has_raised_capabilities
    }

    /// Applies one of the syscalls that set uids or gids, and returns its result.
    pub fn change(&mut self, syscall: i64, args: [u32; 3]) -> Result<u32, Errno> {
        let is_privileged = self.is_privileged();
        let is_of_user =
            [libc::SYS_setuid, libc::SYS_setreuid, libc::SYS_setresuid, libc::SYS_setfsuid].contains(&syscall);
        let ids = if is_of_user { &mut self.user } else { &mut self.group };
        let [first, second, _] = args;
        match syscall {
            libc::SYS_setuid | libc::SYS_setgid if first == UNCHANGED => return Err(Errno::INVAL),
            libc::SYS_setuid | libc::SYS_setgid if is_privileged => *ids = IdSet::all(first),
            libc::SYS_setuid | libc::SYS_setgid if [ids.real, ids.saved].contains(&first) => ids.effective = first,
            libc::SYS_setuid | libc::SYS_setgid => return Err(Errno::PERM),
            libc::SYS_setreuid | libc::SYS_setregid => {
                if !is_privileged && ![UNCHANGED, ids.real, ids.effective].contains(&first) {
                    return Err(Errno::PERM);
                }
                let keeps_saved = first == UNCHANGED && [UNCHANGED, ids.real].contains(&second);
                ids.set([first, second, UNCHANGED], is_privileged)?;
                if !keeps_saved {
                    ids.saved = ids.effective;
                }
            }
            libc::SYS_setresuid | libc::SYS_setresgid => ids.set(args, is_privileged)?,
            // `setfsuid` and `setfsgid` return the previous id.
            _ => return Ok(ids.effective),
        }
        Ok(0)
    }

    /// Returns whether `chown` may give a file of this process to a user and a group.
    pub fn may_give_to(&self, uid: u32, gid: u32) -> bool {
        let is_own_group = [UNCHANGED, self.group.effective].contains(&gid) || self.groups.contains(&gid);
        self.is_privileged() || [UNCHANGED, self.user.effective].contains(&uid) && is_own_group
    }

    pub fn on_exec(&mut self) {
        self.user.saved = self.user.effective;
        self.group.saved = self.group.effective;
        self.has_raised_capabilities = false;
    }
}
