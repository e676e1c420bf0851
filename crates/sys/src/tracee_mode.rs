//! Lets the master trap `rdtsc` while it takes turns with supervisors, which makes each switch cheaper.
//!
//! A new process would inherit the trap, and crash. So whatever starts one during a run calls [`leave_tracee_mode`].

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
thread_local! {
    static TRAP: std::cell::Cell<Option<crate::TscTrap>> = const { std::cell::Cell::new(None) };
}

/// Gives the calling thread the CPU settings of tracees, unless it has them. Only its speed changes.
pub fn enter_tracee_mode() {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    TRAP.set(TRAP.take().or_else(|| crate::TscTrap::set().ok()));
}

/// Undoes [`enter_tracee_mode`].
pub fn leave_tracee_mode() {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    TRAP.set(None);
}
