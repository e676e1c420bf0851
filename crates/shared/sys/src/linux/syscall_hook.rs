//! The layout of the memory with which a hook in a tracee makes syscalls without a stop. The hook is in `arch/`.

use nix::libc;

/// How many fds the hook knows. An fd has the slot of its remainder.
pub const SLOTS: usize = 64;
/// The capacity of the log.
pub const MAX_CALLS: usize = 32;
/// The most bytes in an inbox, and in one write.
pub const BOX_BYTES: usize = 1 << 12;

/// The size of the executable part, which begins with the hook. The constants below are offsets from its start.
pub const CODE_BYTES: usize = 1 << 12;
/// A `u32`: how many calls the log may have. With 0 the hook writes no memory.
pub const LIMIT: usize = CODE_BYTES;
/// A `u32`: how many calls the log has.
pub const COUNT: usize = LIMIT + 4;
/// A `u32`: the bits of the sockets that the calls in the log have written to.
pub const WRITTEN: usize = COUNT + 4;
/// A `u32`: which kinds of slots are in use, as [`ENABLES_SOCKETS`] and [`ENABLES_FILES`]. The hook clears it at a `close`,
/// because the next syscall may reuse the fd.
pub const ENABLED_KINDS: usize = WRITTEN + 4;
/// Seven `u64`: the six registers that the hook saves on entry, and the address at which the program continues.
pub const SAVED: usize = ENABLED_KINDS + 4;
/// Two `u64`: up to which count of clock reads the hook may take a sample, and after how many reads the next is due.
/// The hook clears the first when it takes one.
pub const SAMPLING: usize = SAVED + 7 * size_of::<u64>();
/// For `clock_gettime` and `gettimeofday` in the vDSO, two `u64`: the address of its syscall, and that of its start.
pub const CLOCK_SITES: usize = SAMPLING + 16;
/// For each call, four `u64`: the address of its instruction, its number, its fd, and its length in the lower half and
/// its result in the upper one. Only a socket has these two. A sample has the count of clock reads in place of the fd.
pub const LOG: usize = CLOCK_SITES + 32;
/// For each slot, seven `u32`: the fd, the bytes in its inbox, how many of these have been read, the room for writes,
/// flags, the bit of its socket, and the bit of the peer whose writes arrive at once, if any. With zeros the hook
/// declines all calls.
pub const SLOT_TABLE: usize = LOG + MAX_CALLS * ENTRY_BYTES;
/// The size of a call in the log, and of a slot.
pub const ENTRY_BYTES: usize = 32;
/// For each slot, the bytes that reads return.
pub const INBOXES: usize = 2 * CODE_BYTES;
/// For each call in the log, the bytes that it has written. A sample has its registers there, and then its stack.
pub const OUTBOXES: usize = INBOXES + SLOTS * BOX_BYTES;
/// The size of the shared memory.
pub const TOTAL_BYTES: usize = OUTBOXES + MAX_CALLS * BOX_BYTES;

/// Where the data of the vDSO have the count of clock reads.
pub const VDSO_READS: usize = 16;
/// Where they have the count at which the vDSO makes a syscall.
pub const VDSO_MAX_READS: usize = 24;
/// The registers in a sample: the stack pointer, and then those that a callee saves.
pub const SAMPLED_REGISTERS: usize = 7;
/// How much of the top of the stack a sample has.
pub const SAMPLED_STACK_BYTES: usize = 512;

/// A bit of [`ENABLED_KINDS`].
pub const ENABLES_SOCKETS: u32 = 1;
/// A bit of [`ENABLED_KINDS`].
pub const ENABLES_FILES: u32 = 2;

/// A flag of a slot: the inbox has all that the socket has received.
pub const IS_COMPLETE: u32 = 1;
/// A flag of a slot: the socket has `O_NONBLOCK`.
pub const IS_NONBLOCKING: u32 = 2;
/// A flag of a slot: it is a file, whose `read`, `close` and `isatty` the hook passes to the kernel.
pub const IS_FILE: u32 = 4;

/// The syscalls that the hook passes on. Of the requests of `ioctl`, it passes only those of `isatty`.
pub const PASSED_SYSCALLS: [i64; 3] = [libc::SYS_read, libc::SYS_close, libc::SYS_ioctl];
/// The upper half of the fd in a syscall that the hook passes on. The kernel ignores it, and the filter lets it pass.
pub const PASS_MARK: u32 = 0x7061_7373;

const _: () = assert!(SLOT_TABLE + SLOTS * ENTRY_BYTES <= INBOXES);
