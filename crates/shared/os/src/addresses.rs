//! What the host does about address randomization.

/// Returns whether the programs that this process starts get random addresses.
#[cfg(target_os = "linux")]
#[must_use]
pub fn are_random() -> bool {
    use nix::sys::personality::{self, Persona};

    // A setting that cannot be read is assumed to have its default.
    if personality::get().is_ok_and(|flags| flags.contains(Persona::ADDR_NO_RANDOMIZE)) {
        return false;
    }
    !std::fs::read_to_string("/proc/sys/kernel/randomize_va_space").is_ok_and(|text| text.trim() == "0")
}

/// Returns whether the supervisor can move a program to fixed addresses. That needs `CONFIG_CHECKPOINT_RESTORE`.
#[must_use]
pub fn can_be_placed() -> bool {
    #[cfg(target_os = "linux")]
    if splitbrain_sys::can_set_memory_map() {
        return true;
    }
    false
}
