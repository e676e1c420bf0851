//! The structs that syscalls exchange with user space, under the kernel's names.
//!
//! They are encoded field by field, so padding is spelled out and no unsafe code is needed. Of a
//! union, only the member that the supervisor uses is declared. Those that depend on the architecture are in `arch/`.

use crate::time::{MICROSECOND, Nanoseconds, SECOND};

/// An address in the memory of a tracee.
pub(crate) type Address = u64;
pub const NULL: Address = 0;
/// Every page size is a multiple of this, so no such aligned range is partly mapped. See [`page_bytes`].
pub const MIN_PAGE_BYTES: u64 = 4_096;
/// The block size of a node's file systems.
pub const FILE_BLOCK_BYTES: u64 = 4_096;
/// The limit on the `iovec`s of one syscall, and on the messages of one `sendmmsg`.
pub const UIO_MAXIOV: u64 = 1_024;
pub const PR_SET_SYSCALL_USER_DISPATCH: i32 = 59;
pub const PR_SET_TAGGED_ADDR_CTRL: i32 = 55;
/// The size of `sockaddr_storage`.
pub const MAX_SOCKADDR_BYTES: u64 = 128;
/// The bits of a socket's type that are not flags.
pub const SOCK_TYPE_MASK: i32 = 0xf;

pub use splitbrain_sys::page_bytes;

/// A value that occupies exactly `size_of::<Self>()` bytes of a tracee's memory, without padding.
pub trait Plain: Copy {
    fn decode(bytes: &[u8]) -> Self;

    fn encode(&self, bytes: &mut Vec<u8>);

    fn zeroed() -> Self {
        Self::decode(&vec![0; size_of::<Self>()])
    }

    fn to_bytes(self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(size_of::<Self>());
        self.encode(&mut bytes);
        bytes
    }
}

/// Returns the bytes of an array.
pub fn encode_all<T: Plain>(values: &[T]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(size_of_val(values));
    for value in values {
        value.encode(&mut bytes);
    }
    bytes
}

macro_rules! plain_integers {
    ($($integer:ty),*) => {$(
        impl Plain for $integer {
            fn decode(bytes: &[u8]) -> Self {
                Self::from_le_bytes(*bytes.first_chunk().expect("the caller has read the whole value"))
            }

            fn encode(&self, bytes: &mut Vec<u8>) {
                bytes.extend_from_slice(&self.to_le_bytes());
            }
        }
    )*};
}

plain_integers!(u8, i16, u16, i32, u32, i64, u64);

impl<T: Plain, const N: usize> Plain for [T; N] {
    fn decode(bytes: &[u8]) -> Self {
        std::array::from_fn(|index| T::decode(&bytes[index * size_of::<T>()..]))
    }

    fn encode(&self, bytes: &mut Vec<u8>) {
        for element in self {
            element.encode(bytes);
        }
    }
}

/// Declares C structs that are [`Plain`]. One with implicit padding does not compile.
macro_rules! plain_structs {
    ($($(#[$doc:meta])* pub struct $name:ident { $($(#[$field_doc:meta])* pub $field:ident: $type:ty,)* })*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy)]
        #[cfg_attr(test, derive(Debug, PartialEq))]
        #[repr(C)]
        pub struct $name { $($(#[$field_doc])* pub $field: $type,)* }

        const _: () = assert!(size_of::<$name>() $(- size_of::<$type>())* == 0, "implicit padding");

        impl $crate::abi::Plain for $name {
            fn decode(bytes: &[u8]) -> Self {
                Self { $($field: $crate::abi::Plain::decode(&bytes[std::mem::offset_of!(Self, $field)..]),)* }
            }

            fn encode(&self, bytes: &mut Vec<u8>) {
                $($crate::abi::Plain::encode(&self.$field, bytes);)*
            }
        }
    )*};
}
pub(crate) use plain_structs;

plain_structs! {
    /// `struct timespec`.
    pub struct Timespec {
        pub tv_sec: i64,
        pub tv_nsec: i64,
    }

    /// `struct timeval`.
    pub struct Timeval {
        pub tv_sec: i64,
        pub tv_usec: i64,
    }

    /// `struct timezone`.
    pub struct Timezone {
        pub tz_minuteswest: i32,
        pub tz_dsttime: i32,
    }

    /// `struct itimerspec`.
    pub struct Itimerspec {
        pub it_interval: Timespec,
        pub it_value: Timespec,
    }

    /// `struct itimerval`.
    pub struct Itimerval {
        pub it_interval: Timeval,
        pub it_value: Timeval,
    }

    /// `struct timex`.
    pub struct Timex {
        pub modes: u32,
        pub padding: u32,
        pub offset: i64,
        pub freq: i64,
        pub maxerror: i64,
        pub esterror: i64,
        pub status: i32,
        pub status_padding: u32,
        pub constant: i64,
        pub precision: i64,
        pub tolerance: i64,
        /// Its fraction counts nanoseconds if `modes` has `ADJ_NANO`.
        pub time: Timeval,
        pub tick: i64,
        /// The PPS statistics, the TAI offset, and padding.
        pub rest: [i64; 14],
    }

    /// `struct tms`.
    pub struct Tms {
        pub tms_utime: i64,
        pub tms_stime: i64,
        pub tms_cutime: i64,
        pub tms_cstime: i64,
    }

    /// `struct rusage`.
    pub struct Rusage {
        pub ru_utime: Timeval,
        pub ru_stime: Timeval,
        /// From `ru_maxrss` to `ru_nivcsw`.
        pub counters: [i64; 14],
    }

    /// `struct sysinfo`.
    pub struct Sysinfo {
        pub uptime: u64,
        pub loads: [u64; 3],
        pub totalram: u64,
        pub freeram: u64,
        pub sharedram: u64,
        pub bufferram: u64,
        pub totalswap: u64,
        pub freeswap: u64,
        pub procs: u16,
        pub padding: [u16; 3],
        pub totalhigh: u64,
        pub freehigh: u64,
        pub mem_unit: u32,
        pub end_padding: u32,
    }

    /// `struct kernel_siginfo`: the first 48 bytes of a `siginfo_t`, whose rest is padding.
    pub struct Siginfo {
        pub si_signo: i32,
        pub si_errno: i32,
        pub si_code: i32,
        pub padding: u32,
        /// `si_timerid` if `si_code` is `SI_TIMER`.
        pub si_pid: i32,
        pub si_uid: u32,
        pub si_value: u64,
        pub rest: [u64; 2],
    }

    /// The start of a `siginfo_t`. `waitid` writes only 28 bytes, so a whole [`Siginfo`] may fault.
    pub struct SiginfoHead {
        pub si_signo: i32,
        pub si_errno: i32,
        pub si_code: i32,
        pub padding: u32,
        pub si_pid: i32,
    }

    /// `struct sigevent`.
    pub struct Sigevent {
        pub sigev_value: u64,
        pub sigev_signo: i32,
        pub sigev_notify: i32,
        pub sigev_notify_thread_id: i32,
        pub padding: [i32; 11],
    }

    /// `struct iovec`.
    pub struct Iovec {
        pub iov_base: Address,
        pub iov_len: u64,
    }

    /// `struct pollfd`.
    pub struct Pollfd {
        pub fd: i32,
        pub events: i16,
        pub revents: i16,
    }

    /// `struct msghdr`.
    pub struct Msghdr {
        pub msg_name: Address,
        pub msg_namelen: u32,
        pub name_padding: u32,
        pub msg_iov: Address,
        pub msg_iovlen: u64,
        pub msg_control: Address,
        pub msg_controllen: u64,
        pub msg_flags: i32,
        pub padding: u32,
    }

    /// `struct mmsghdr`.
    pub struct Mmsghdr {
        pub msg_hdr: Msghdr,
        pub msg_len: u32,
        pub padding: u32,
    }

    /// `struct sembuf`.
    pub struct Sembuf {
        pub sem_num: u16,
        pub sem_op: i16,
        pub sem_flg: i16,
    }

    /// `struct robust_list_head`.
    pub struct RobustListHead {
        pub next: Address,
        pub futex_offset: i64,
        pub list_op_pending: Address,
    }

    /// `struct __user_cap_header_struct`.
    pub struct CapHeader {
        pub version: u32,
        pub pid: i32,
    }

    /// `struct flock`.
    pub struct Flock {
        pub l_type: i16,
        pub l_whence: i16,
        pub padding: u32,
        pub l_start: i64,
        pub l_len: i64,
        pub l_pid: i32,
        pub end_padding: u32,
    }

    /// `struct statx`. A `statx_timestamp` has the bytes of a `timespec`.
    pub struct Statx {
        pub stx_mask: u32,
        pub stx_blksize: u32,
        pub stx_attributes: u64,
        pub stx_nlink: u32,
        pub stx_uid: u32,
        pub stx_gid: u32,
        pub stx_mode: u32,
        pub stx_ino: u64,
        pub stx_size: u64,
        pub stx_blocks: u64,
        pub stx_attributes_mask: u64,
        pub stx_atime: Timespec,
        pub stx_btime: Timespec,
        pub stx_ctime: Timespec,
        pub stx_mtime: Timespec,
        /// The major and minor numbers.
        pub stx_rdev: [u32; 2],
        pub stx_dev: [u32; 2],
        pub stx_mnt_id: u64,
        pub spare: [u64; 13],
    }

    /// `struct statfs`.
    pub struct Statfs {
        pub f_type: u64,
        pub f_bsize: u64,
        pub f_blocks: u64,
        pub f_bfree: u64,
        pub f_bavail: u64,
        pub f_files: u64,
        pub f_ffree: u64,
        pub f_fsid: u64,
        pub f_namelen: u64,
        pub f_frsize: u64,
        pub f_flags: u64,
        pub f_spare: [u64; 4],
    }

    /// `struct iocb`: a request for asynchronous I/O.
    pub struct Iocb {
        pub aio_data: u64,
        pub aio_key: u32,
        pub aio_rw_flags: u32,
        pub aio_lio_opcode: u16,
        pub aio_reqprio: i16,
        pub aio_fildes: i32,
        pub aio_buf: Address,
        pub aio_nbytes: u64,
        pub aio_offset: i64,
        pub aio_reserved2: u64,
        pub aio_flags: u32,
        pub aio_resfd: i32,
    }

    /// `struct io_event`.
    pub struct IoEvent {
        pub data: u64,
        pub obj: Address,
        pub res: i64,
        pub res2: i64,
    }

    /// `struct cmsghdr`.
    pub struct Cmsghdr {
        pub cmsg_len: u64,
        pub cmsg_level: i32,
        pub cmsg_type: i32,
    }

    /// `Elf64_auxv_t`: an entry of the auxiliary vector.
    pub struct AuxvEntry {
        pub a_type: u64,
        pub a_val: u64,
    }
}

impl Timespec {
    pub fn from_nanoseconds(time: Nanoseconds) -> Self {
        Self { tv_sec: (time / SECOND).cast_signed(), tv_nsec: (time % SECOND).cast_signed() }
    }

    /// Saturates, and takes a negative field for a very large one.
    pub fn to_nanoseconds(self) -> Nanoseconds {
        self.tv_sec.cast_unsigned().saturating_mul(SECOND).saturating_add(self.tv_nsec.cast_unsigned())
    }

    /// As the kernel's `timespec64_valid`.
    pub fn is_valid(self) -> bool {
        self.tv_sec >= 0 && self.tv_nsec.cast_unsigned() < SECOND
    }
}

impl Timeval {
    pub fn from_nanoseconds(time: Nanoseconds) -> Self {
        Self { tv_sec: (time / SECOND).cast_signed(), tv_usec: (time % SECOND / MICROSECOND).cast_signed() }
    }

    /// Saturates, and takes a negative field for a very large one.
    pub fn to_nanoseconds(self) -> Nanoseconds {
        let fraction = self.tv_usec.cast_unsigned().saturating_mul(MICROSECOND);
        self.tv_sec.cast_unsigned().saturating_mul(SECOND).saturating_add(fraction)
    }
}

impl Iovec {
    /// Returns the buffers that hold the first `length` bytes.
    pub fn prefix(buffers: &[Self], mut length: u64) -> Vec<Self> {
        let mut prefix = Vec::new();
        for buffer in buffers {
            let iov_len = buffer.iov_len.min(length);
            length -= iov_len;
            if iov_len > 0 {
                prefix.push(Self { iov_base: buffer.iov_base, iov_len });
            }
        }
        prefix
    }

    /// Saturates, since a program may pass any lengths.
    pub fn total_length(iovecs: &[Self]) -> u64 {
        iovecs.iter().fold(0, |sum, iovec| sum.saturating_add(iovec.iov_len))
    }
}

/// Returns the address of a field of the struct at an address.
macro_rules! field_address {
    ($address:expr, $struct:ty, $field:ident) => {
        $address.wrapping_add(std::mem::offset_of!($struct, $field) as u64)
    };
}
pub(crate) use field_address;

#[cfg(test)]
mod tests {
    use std::mem::offset_of;

    use nix::libc;

    use super::*;

    macro_rules! assert_layout {
        ($own:ty, $libc:ty: $($field:ident),*) => {
            assert_eq!(size_of::<$own>(), size_of::<$libc>(), stringify!($own));
            $(assert_eq!(offset_of!($own, $field), offset_of!($libc, $field), stringify!($field));)*
        };
    }

    #[test]
    fn layouts_match_those_of_libc() {
        assert_layout!(Timespec, libc::timespec: tv_nsec);
        assert_layout!(Timeval, libc::timeval: tv_usec);
        assert_layout!(Itimerspec, libc::itimerspec: it_value);
        assert_layout!(Itimerval, libc::itimerval: it_value);
        assert_layout!(Timex, libc::timex: status, constant, precision, tolerance, time, tick);
        assert_layout!(Tms, libc::tms: tms_cstime);
        assert_layout!(Rusage, libc::rusage: ru_utime, ru_stime);
        assert_layout!(Sysinfo, libc::sysinfo: loads, freeram, sharedram, bufferram, freeswap, procs, mem_unit);
        assert_layout!(Sigevent, libc::sigevent: sigev_signo, sigev_notify, sigev_notify_thread_id);
        assert_layout!(Iovec, libc::iovec: iov_len);
        assert_layout!(Pollfd, libc::pollfd: events, revents);
        assert_layout!(Msghdr, libc::msghdr: msg_namelen, msg_iov, msg_iovlen, msg_control, msg_controllen);
        assert_layout!(Mmsghdr, libc::mmsghdr: msg_len);
        assert_layout!(Sembuf, libc::sembuf: sem_flg);
        assert_layout!(Flock, libc::flock: l_start, l_pid);
        assert_layout!(crate::arch::Stat, libc::stat: st_nlink, st_mode, st_gid, st_rdev, st_size, st_blksize, st_blocks);
        assert_layout!(Statx, libc::statx: stx_mode, stx_ino, stx_atime, stx_btime, stx_mtime, stx_mnt_id);
        assert_layout!(Statfs, libc::statfs: f_files, f_namelen, f_frsize);
        assert_layout!(Iocb, libc::iocb: aio_lio_opcode, aio_fildes, aio_offset, aio_flags, aio_resfd);
        assert_layout!(Cmsghdr, libc::cmsghdr: cmsg_level, cmsg_type);
    }

    #[test]
    fn a_struct_is_its_fields_in_little_endian() {
        let (pollfd, bytes) = (Pollfd { fd: -2, events: 0x0102, revents: 3 }, [0xfe, 0xff, 0xff, 0xff, 2, 1, 3, 0]);
        assert_eq!(pollfd.to_bytes(), bytes);
        assert_eq!(Pollfd::decode(&bytes), pollfd);
    }

    #[test]
    fn times_convert_and_saturate() {
        assert_eq!(Timespec::from_nanoseconds(2_000_003_004), Timespec { tv_sec: 2, tv_nsec: 3_004 });
        assert_eq!(Timeval::from_nanoseconds(2_000_003_004).to_nanoseconds(), 2_000_003_000);
        assert_eq!(Timespec { tv_sec: i64::MAX, tv_nsec: 1 }.to_nanoseconds(), Nanoseconds::MAX);
        assert!(!Timespec { tv_sec: 0, tv_nsec: -1 }.is_valid());
    }
}
