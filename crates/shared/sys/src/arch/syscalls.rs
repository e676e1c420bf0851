//! The numbers of the syscalls that only some architectures have, or that `libc` names only for some.
//!
//! A syscall that this architecture lacks gets a number that no kernel uses. So other code can name any syscall.

use nix::libc::c_long;

/// The first of the numbers that stand for no syscall.
const MISSING: c_long = 0x1000_0000;

/// Returns whether a constant stands for a syscall of this architecture.
#[must_use]
pub const fn has_syscall(number: c_long) -> bool {
    number < MISSING
}

/// Defines syscalls that `libc` has only for x86-64.
macro_rules! only_on_x86_64 {
    ($($name:ident)*) => {
        #[cfg(target_arch = "x86_64")]
        pub use nix::libc::{$($name),*};

        #[cfg(not(target_arch = "x86_64"))]
        #[allow(non_camel_case_types, reason = "`libc` names them so")]
        enum Missing { $($name),* }
        $(
            /// This architecture lacks the syscall.
            #[cfg(not(target_arch = "x86_64"))]
            #[allow(non_upper_case_globals, reason = "`libc` names them so")]
            pub const $name: c_long = 2 * MISSING + Missing::$name as c_long;
        )*
    };
}

only_on_x86_64! {
    SYS_open SYS_stat SYS_lstat SYS_poll SYS_access SYS_pipe SYS_select SYS_dup2 SYS_pause SYS_alarm SYS_fork SYS_vfork
    SYS_getdents SYS_rename SYS_mkdir SYS_rmdir SYS_creat SYS_link SYS_unlink SYS_symlink SYS_readlink SYS_chmod
    SYS_chown SYS_lchown SYS_getpgrp SYS_utime SYS_mknod SYS_uselib SYS_ustat SYS_sysfs SYS_modify_ldt SYS__sysctl
    SYS_arch_prctl SYS_iopl SYS_ioperm SYS_getpmsg SYS_putpmsg SYS_afs_syscall SYS_tuxcall SYS_security SYS_time
    SYS_set_thread_area SYS_get_thread_area SYS_epoll_create SYS_epoll_ctl_old SYS_epoll_wait_old SYS_epoll_wait
    SYS_utimes SYS_vserver SYS_inotify_init SYS_futimesat SYS_signalfd SYS_eventfd
}

/// Returns the number of a syscall that only x86-64 has, and `libc` does not name.
const fn if_x86_64(number: c_long) -> c_long {
    if cfg!(target_arch = "x86_64") { number } else { MISSING + number }
}

/// `libc` names it only for x86-64.
#[allow(non_upper_case_globals, reason = "`libc` names it so")]
pub const SYS_fchmodat2: c_long = 452;
/// `io_pgetevents`.
pub const IO_PGETEVENTS: c_long = if cfg!(target_arch = "x86_64") { 333 } else { 292 };
/// `uretprobe`.
pub const URETPROBE: c_long = if_x86_64(335);
/// `uprobe`.
pub const UPROBE: c_long = if_x86_64(336);
/// `create_module`.
pub const CREATE_MODULE: c_long = if_x86_64(174);
/// `get_kernel_syms`.
pub const GET_KERNEL_SYMS: c_long = if_x86_64(177);
/// `query_module`.
pub const QUERY_MODULE: c_long = if_x86_64(178);
