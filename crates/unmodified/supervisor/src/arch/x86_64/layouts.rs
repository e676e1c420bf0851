//! The structs of the kernel whose layout depends on the architecture.

use crate::abi::{Timespec, plain_structs};

/// The offsets of `sem_otime` and `sem_ctime` in `struct semid64_ds`.
pub const SEMAPHORE_TIMES: &[u64] = &[48, 64];

plain_structs! {
    /// `struct stat`.
    pub struct Stat {
        pub st_dev: u64,
        pub st_ino: u64,
        pub st_nlink: u64,
        pub st_mode: u32,
        pub st_uid: u32,
        pub st_gid: u32,
        pub padding: u32,
        pub st_rdev: u64,
        pub st_size: u64,
        pub st_blksize: u64,
        pub st_blocks: u64,
        pub st_atim: Timespec,
        pub st_mtim: Timespec,
        pub st_ctim: Timespec,
        pub unused: [u64; 3],
    }
}
