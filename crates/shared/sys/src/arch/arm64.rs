//! arm64. A machine without a supervisor compiles this too, because it needs some of the names.

/// `e_machine` of an ELF file.
pub const ELF_MACHINE: u16 = 183;
/// Tells gdb the layout of the registers.
pub const GDB_TARGET: &str = "<target><architecture>aarch64</architecture><osabi>GNU/Linux</osabi></target>";
/// Whether gdb expects a watchpoint to stop before the write, and so steps once more.
pub const GDB_STEPS_AFTER_WATCHPOINT: bool = true;
/// The code at which the dynamic loader announces libraries: `nop`, `ret`, or `bti c` and `ret`.
pub const LOADER_HOOKS: [&[u8]; 3] =
    [&0xd503_201f_u32.to_le_bytes(), &0xd65f_03c0_u32.to_le_bytes(), &0xd65f_03c0_d503_245f_u64.to_le_bytes()];
/// For types in the auxiliary vector, the bits that announce instructions whose results differ between runs or hosts.
pub const HIDDEN_FEATURES: &[(u64, u64)] = &[
    // Pointer authentication, and the registers with the CPU's model and features.
    (AT_HWCAP, HWCAP_PACA | HWCAP_PACG | HWCAP_CPUID),
    // Random numbers, and memory tags, which are random too.
    (AT_HWCAP2, HWCAP2_RNG | HWCAP2_MTE | HWCAP2_MTE3),
];
/// The end of the addresses that the kernel chooses for a program. Some kernels have fewer.
pub const USER_SPACE_END: u64 = 1 << 48;
/// The end of those that a program can ask for, if the CPU has larger addresses.
pub const MAX_USER_SPACE_END: u64 = 1 << 52;

// This file is also compiled for macOS, where `libc` lacks these.
const AT_HWCAP: u64 = 16;
const AT_HWCAP2: u64 = 26;
const HWCAP_CPUID: u64 = 1 << 11;
const HWCAP_PACA: u64 = 1 << 30;
const HWCAP_PACG: u64 = 1 << 31;
const HWCAP2_RNG: u64 = 1 << 16;
const HWCAP2_MTE: u64 = 1 << 18;
const HWCAP2_MTE3: u64 = 1 << 22;

/// What the traps that only some hosts have give a user.
pub const TRAPS_PURPOSE: &str = "virtual time in the CPU's counter";
/// What happens without them.
pub const TRAPS_CONSEQUENCE: &str =
    "a program that reads the register `CNTVCT_EL0` itself may not repeat; ordinary clocks are not affected";
/// How to get them.
pub const TRAPS_REMEDY: &str = "use Linux 6.12 or later";

/// Stands for CPU settings that a tracer shares with its tracees for speed. There are none.
#[derive(Debug)]
pub struct TraceeMode(());

impl TraceeMode {
    /// Gives the calling thread these settings.
    ///
    /// # Errors
    /// Never.
    pub fn set() -> nix::Result<Self> {
        Ok(Self(()))
    }

    /// Calls `start` without them.
    pub fn suspended<T>(&self, start: impl FnOnce() -> T) -> T {
        start()
    }
}

/// Gives the calling thread the settings of [`TraceeMode`].
pub fn enter_tracee_mode() {}

/// Undoes [`enter_tracee_mode`].
pub fn leave_tracee_mode() {}
