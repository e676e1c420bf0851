//! Emulates futexes, with priority-inheritance locks and robust lists. Waiters wake in FIFO order.
//!
//! Deliberately missing: `FUTEX_WAIT_REQUEUE_PI` and `FUTEX_CMP_REQUEUE_PI`.

use nix::libc;
use rustix::io::Errno;

use crate::abi::{Address, NULL, RobustListHead, Timespec};
use crate::action::Handled;
use crate::action::SyscallAction::{Block, PassThrough, Return, Unsupported};
use crate::arguments::{FutexArgs, Syscall};
use crate::ids::{Pid, Tid};
use crate::maps::{Mapping, shared_mapping_at};
use crate::memory::access_ok;
use crate::state::Supervisor;
use crate::syscalls::date::ends_at_date;
use crate::tasks::Tasks;
use crate::time::{ClockId, Nanoseconds};
use crate::wait::{Channel, FutexKey, Wait, WaitReason};

/// `FUTEX_BITSET_MATCH_ANY`.
pub const MATCH_ANY: u32 = u32::MAX;
const OPTION_FLAGS: i32 = libc::FUTEX_PRIVATE_FLAG | libc::FUTEX_CLOCK_REALTIME;

pub fn set_robust_list(supervisor: &mut Supervisor, call: &Syscall, head: Address) -> Handled {
    supervisor.tasks[call.tid].robust_list = head;
    Ok(PassThrough)
}

pub fn futex(supervisor: &mut Supervisor, call: &Syscall, args: FutexArgs) -> Handled {
    let tid = call.tid;
    let FutexArgs { uaddr, op, val, timeout, uaddr2, val3 } = args;
    // The commands without a timeout take a second count in its place.
    let val2 = timeout as u32;
    let command = op & !OPTION_FLAGS;
    let deadline = read_deadline(supervisor, call, command, timeout)?;
    let key = futex_key(supervisor, tid, uaddr, op)?;
    let memory = supervisor.memory(tid);
    match command {
        libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET => {
            if memory.read::<u32>(uaddr)? != val {
                return Err(Errno::AGAIN);
            }
            let bitset = if command == libc::FUTEX_WAIT { MATCH_ANY } else { val3 };
            if deadline.is_none() {
                supervisor.count_lock_wait(tid, uaddr);
            }
            Ok(Block(WaitReason::Futex { key, bitset }, deadline))
        }
        libc::FUTEX_WAKE => {
            let woken = wake_futex(supervisor, &key, MATCH_ANY, val);
            Ok(supervisor.after_futex_wake(tid, uaddr, woken))
        }
        libc::FUTEX_WAKE_BITSET => Ok(Return(wake_futex(supervisor, &key, val3, val))),
        libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
            let key2 = futex_key(supervisor, tid, uaddr2, op)?;
            if command == libc::FUTEX_CMP_REQUEUE && memory.read::<u32>(uaddr)? != val3 {
                return Err(Errno::AGAIN);
            }
            Ok(Return(wake_futex(supervisor, &key, MATCH_ANY, val) + requeue(&mut supervisor.tasks, &key, &key2, val2)))
        }
        libc::FUTEX_WAKE_OP => {
            let key2 = futex_key(supervisor, tid, uaddr2, op)?;
            let (new_word, wakes_second) = apply_wake_op(val3, memory.read(uaddr2)?);
            memory.write(uaddr2, &new_word)?;
            let woken = wake_futex(supervisor, &key, MATCH_ANY, val);
            Ok(Return(woken + if wakes_second { wake_futex(supervisor, &key2, MATCH_ANY, val2) } else { 0 }))
        }
        libc::FUTEX_LOCK_PI | libc::FUTEX_LOCK_PI2 | libc::FUTEX_TRYLOCK_PI => {
            match try_lock_pi(supervisor, tid, uaddr) {
                Err(Errno::AGAIN) if command != libc::FUTEX_TRYLOCK_PI => {
                    Ok(Block(WaitReason::Futex { key, bitset: MATCH_ANY }, deadline))
                }
                result => result.map(|()| Return(0)),
            }
        }
        libc::FUTEX_UNLOCK_PI
            if memory.read::<u32>(uaddr)? & libc::FUTEX_TID_MASK != owner_word(&supervisor.tasks, tid) =>
        {
            Err(Errno::PERM)
        }
        libc::FUTEX_UNLOCK_PI => unlock_pi(supervisor, tid, uaddr, &key, 0).map(|()| Return(0)),
        _ => Ok(Unsupported("a condition variable with priority inheritance")),
    }
}

/// Reads the timeout of the commands that have one. Only that of `FUTEX_WAIT` is relative.
fn read_deadline(
    supervisor: &Supervisor,
    call: &Syscall,
    command: i32,
    timeout: Address,
) -> Result<Option<Nanoseconds>, Errno> {
    match command {
        libc::FUTEX_WAIT => supervisor.read_deadline(call.tid, timeout),
        libc::FUTEX_WAIT_BITSET | libc::FUTEX_LOCK_PI | libc::FUTEX_LOCK_PI2 => {
            let clock = if ends_at_date(call) { ClockId::REALTIME } else { ClockId::MONOTONIC };
            let time = supervisor.memory(call.tid).read_optional::<Timespec>(timeout)?;
            Ok(time.map(|time| supervisor.clock.deadline_at(clock, time)))
        }
        _ => Ok(None),
    }
}

/// As the kernel's `get_futex_key`, which does not access the word of a private futex.
fn futex_key(supervisor: &Supervisor, tid: Tid, address: Address, op: i32) -> Result<FutexKey, Errno> {
    if !address.is_multiple_of(size_of::<u32>() as u64) {
        return Err(Errno::INVAL);
    }
    access_ok(address)?;
    if op & libc::FUTEX_PRIVATE_FLAG != 0 {
        return Ok(FutexKey::Private(supervisor.tasks[tid].pid, address));
    }
    supervisor.memory(tid).read::<u32>(address)?;
    Ok(shared_futex_key(&supervisor.tasks, tid, address))
}

/// Applies the encoded operation of `FUTEX_WAKE_OP` to a word. Returns the new word, and whether
/// the old one satisfies the encoded comparison. Source: futex(2).
fn apply_wake_op(encoded: u32, word: u32) -> (u32, bool) {
    // Both arguments have 12 bits and a sign.
    let oparg = ((encoded << 8).cast_signed() >> 20).cast_unsigned();
    let cmparg = (encoded << 20).cast_signed() >> 20;
    let oparg = if encoded >> 31 == 1 { 1 << (oparg & 31) } else { oparg };
    let new_word = match (encoded >> 28 & 7).cast_signed() {
        libc::FUTEX_OP_SET => oparg,
        libc::FUTEX_OP_ADD => word.wrapping_add(oparg),
        libc::FUTEX_OP_OR => word | oparg,
        libc::FUTEX_OP_ANDN => word & !oparg,
        _ => word ^ oparg,
    };
    let word = word.cast_signed();
    let is_satisfied = match (encoded >> 24 & 15).cast_signed() {
        libc::FUTEX_OP_CMP_EQ => word == cmparg,
        libc::FUTEX_OP_CMP_NE => word != cmparg,
        libc::FUTEX_OP_CMP_LT => word < cmparg,
        libc::FUTEX_OP_CMP_LE => word <= cmparg,
        libc::FUTEX_OP_CMP_GT => word > cmparg,
        _ => word >= cmparg,
    };
    (new_word, is_satisfied)
}

/// Returns the key of a futex without `FUTEX_PRIVATE_FLAG`, which depends on its mapping.
pub fn shared_futex_key(tasks: &Tasks, tid: Tid, address: Address) -> FutexKey {
    let pid = tasks[tid].pid;
    match shared_mapping_at(pid, address) {
        Some(Mapping { file_id, offset, .. }) => FutexKey::Shared { file_id, offset },
        None => FutexKey::Private(pid, address),
    }
}

/// Wakes up to `max` waiters whose bitset overlaps `wanted`. Returns how many.
pub fn wake_futex(supervisor: &mut Supervisor, futex: &FutexKey, wanted: u32, max: u32) -> i64 {
    let matches = |tid: &Tid| matches!(supervisor.tasks.wait(*tid), Some(Wait { reason: WaitReason::Futex { bitset, .. }, .. }) if bitset & wanted != 0);
    let waiters: Vec<_> =
        supervisor.tasks.waiters.on(&Channel::Futex(futex.clone())).filter(matches).take(max as usize).collect();
    for tid in &waiters {
        supervisor.wake(*tid, 0);
    }
    waiters.len() as i64
}

/// Releases the robust futexes of a process that is about to exit.
pub fn release_robust_futexes_of(supervisor: &mut Supervisor, pid: Pid) {
    for tid in supervisor.tasks.threads_of(pid) {
        release_robust_futexes(supervisor, tid);
    }
}

/// Releases the robust futexes of a thread that is about to exit, with `FUTEX_OWNER_DIED`. The
/// kernel would skip them, because they hold a virtual tid. Source:
/// `Documentation/locking/robust-futexes.rst` of Linux.
pub fn release_robust_futexes(supervisor: &mut Supervisor, tid: Tid) {
    const ROBUST_LIST_LIMIT: usize = 2_048;
    /// The lowest bit of a pointer to an entry marks a PI futex.
    const IS_PI: Address = 1;
    let memory = supervisor.memory(tid);
    let list = supervisor.tasks[tid].robust_list;
    let Ok(Some(head)) = memory.read_optional::<RobustListHead>(list) else { return };
    let unless_end = |entry: Address| (entry != NULL && entry & !IS_PI != list).then_some(entry);
    let next = |entry: &Address| unless_end(memory.read(entry & !IS_PI).ok()?);
    let mut entries: Vec<_> = std::iter::successors(unless_end(head.next), next).take(ROBUST_LIST_LIMIT).collect();
    entries.extend((head.list_op_pending != NULL).then_some(head.list_op_pending));
    for entry in entries {
        let address = (entry & !IS_PI).wrapping_add_signed(head.futex_offset);
        let Ok(word) = supervisor.memory(tid).read::<u32>(address) else { continue };
        if word & libc::FUTEX_TID_MASK != owner_word(&supervisor.tasks, tid) {
            continue;
        }
        // A fault cannot be reported to a thread that exits. The futex then stays locked.
        let key = shared_futex_key(&supervisor.tasks, tid, address);
        if entry & IS_PI != 0 {
            let _ = unlock_pi(supervisor, tid, address, &key, libc::FUTEX_OWNER_DIED);
        } else if supervisor.memory(tid).write(address, &(word & libc::FUTEX_WAITERS | libc::FUTEX_OWNER_DIED)).is_ok()
        {
            // Wake all waiters: the first one may be exiting too.
            wake_futex(supervisor, &key, MATCH_ANY, u32::MAX);
        }
    }
}

fn waiters_of(tasks: &Tasks, futex: &FutexKey) -> Vec<Tid> {
    tasks.blocked_on(&Channel::Futex(futex.clone()))
}

/// Moves up to `max` waiters from one futex to another. Returns how many.
fn requeue(tasks: &mut Tasks, from: &FutexKey, to: &FutexKey, max: u32) -> i64 {
    let mut waiters = waiters_of(tasks, from);
    waiters.truncate(max as usize);
    for tid in &waiters {
        tasks.change_wait(*tid, |wait| {
            if let WaitReason::Futex { key, .. } = &mut wait.reason {
                *key = to.clone();
            }
        });
    }
    waiters.len() as i64
}

/// Returns the value that marks a thread as the owner of a PI or robust futex.
fn owner_word(tasks: &Tasks, tid: Tid) -> u32 {
    tasks[tid].virtual_tid.0.cast_unsigned()
}

/// Takes a PI futex. If another thread owns it, sets `FUTEX_WAITERS` and fails with `EAGAIN`.
fn try_lock_pi(supervisor: &Supervisor, tid: Tid, address: Address) -> Result<(), Errno> {
    let memory = supervisor.memory(tid);
    let word: u32 = memory.read(address)?;
    match word & libc::FUTEX_TID_MASK {
        0 => memory.write(address, &(word | owner_word(&supervisor.tasks, tid))),
        owner if owner == owner_word(&supervisor.tasks, tid) => Err(Errno::DEADLK),
        _ => memory.write(address, &(word | libc::FUTEX_WAITERS)).and(Err(Errno::AGAIN)),
    }
}

/// Hands a PI futex to its longest waiter, and sets `flags` in its word.
fn unlock_pi(supervisor: &mut Supervisor, tid: Tid, address: Address, key: &FutexKey, flags: u32) -> Result<(), Errno> {
    let waiters = waiters_of(&supervisor.tasks, key);
    let owner = waiters.first().map_or(0, |next| owner_word(&supervisor.tasks, *next));
    let contended = if waiters.len() > 1 { libc::FUTEX_WAITERS } else { 0 };
    supervisor.memory(tid).write(address, &(owner | contended | flags))?;
    if let Some(next) = waiters.first() {
        supervisor.wake(*next, 0);
    }
    Ok(())
}
