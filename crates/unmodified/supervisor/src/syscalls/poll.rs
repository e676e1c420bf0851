//! `poll` and `select`. The supervisor polls the files itself, so a thread that waits is never resumed in vain.

use nix::libc;
use rustix::event::PollFlags;
use rustix::io::Errno;

use crate::abi::{Address, MIN_PAGE_BYTES, NULL, Pollfd, Timespec, Timeval, encode_all, field_address};
use crate::action::Handled;
use crate::action::SyscallAction::Return;
use crate::arch;
use crate::arguments::{PpollArgs, SelectArgs, Syscall};
use crate::ids::{Fd, Tid};
use crate::memory::UserMemory;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::signals::check_temporary_sigmask;
use crate::time::Nanoseconds;

/// For each set of `select`: the events that it asks for, and those that count as ready.
const SELECT_EVENTS: [(PollFlags, PollFlags); 3] = [
    (PollFlags::IN, PollFlags::IN.union(PollFlags::HUP).union(PollFlags::ERR).union(PollFlags::NVAL)),
    (PollFlags::OUT, PollFlags::OUT.union(PollFlags::ERR).union(PollFlags::NVAL)),
    (PollFlags::PRI, PollFlags::PRI.union(PollFlags::NVAL)),
];

pub fn poll(supervisor: &mut Supervisor, call: &Syscall, pollfds: Address, count: u32, timeout_ms: i32) -> Handled {
    let deadline = supervisor.clock.deadline_after_ms(timeout_ms);
    poll_until(supervisor, call, pollfds, count, deadline)
}

pub fn ppoll(supervisor: &mut Supervisor, call: &Syscall, args: PpollArgs) -> Handled {
    let deadline = supervisor.read_deadline(call.tid, args.timeout)?;
    poll_until(supervisor, call, args.pollfds, args.count, deadline)
}

/// `poll` and `ppoll`.
fn poll_until(
    supervisor: &mut Supervisor,
    call: &Syscall,
    address: Address,
    count: u32,
    deadline: Option<Nanoseconds>,
) -> Handled {
    let tid = call.tid;
    let mask = check_temporary_sigmask(supervisor.memory(tid), call)?;
    if u64::from(count) > supervisor.tasks.process_of(tid).limits.0[libc::RLIMIT_NOFILE as usize][0] {
        return Err(Errno::INVAL);
    }
    let mut pollfds: Vec<Pollfd> = supervisor.memory(tid).read_array(address, count as usize)?;
    // Writing what is there already would only show that the array is writable, as the top of the stack is.
    let is_cleared = pollfds.iter().all(|pollfd| pollfd.revents == 0)
        && address.wrapping_sub(call.sp()).saturating_add(size_of_val(&pollfds[..]) as u64) <= MIN_PAGE_BYTES;
    let mut interests = Vec::with_capacity(pollfds.len());
    for pollfd in &mut pollfds {
        pollfd.revents = 0;
        match (pollfd.fd >= 0).then(|| supervisor.descriptor(tid, Fd(pollfd.fd))) {
            Some(Ok(file)) => {
                interests.push((file, PollFlags::from_bits_retain(pollfd.events.cast_unsigned())));
            }
            Some(Err(_)) => pollfd.revents = libc::POLLNVAL,
            None => {}
        }
    }
    supervisor.with_events(tid, call, interests, mask, move |supervisor, interests, events| {
        let open = pollfds.iter_mut().filter(|pollfd| pollfd.fd >= 0 && pollfd.revents != libc::POLLNVAL);
        for (pollfd, events) in open.zip(events) {
            pollfd.revents = events.bits().cast_signed();
        }
        let ready = pollfds.iter().filter(|pollfd| pollfd.revents != 0).count();
        if ready > 0 || !is_cleared {
            write_revents(supervisor.memory(tid), address, &pollfds)?;
        }
        match ready {
            0 => Ok(supervisor.wait_or_poll(|it| it.watch(tid, interests), deadline, 0)),
            ready => Ok(Return(ready as i64)),
        }
    })
}

fn write_revents(memory: UserMemory<'_>, address: Address, pollfds: &[Pollfd]) -> Result<(), Errno> {
    // Writing all at once is faster, but only `revents` has to be writable.
    memory.write_bytes(address, &encode_all(pollfds)).or_else(|_| {
        let addresses = (address..).step_by(size_of::<Pollfd>());
        for (at, pollfd) in addresses.zip(pollfds) {
            memory.write(field_address!(at, Pollfd, revents), &pollfd.revents)?;
        }
        Ok(())
    })
}

/// `select`, whose timeout is a `timeval`, and `pselect6`, whose timeout is a `timespec`.
pub fn select(supervisor: &mut Supervisor, call: &Syscall, args: SelectArgs) -> Handled {
    let tid = call.tid;
    let deadline = select_deadline(supervisor, tid, call, args.timeout)?;
    let mask = check_temporary_sigmask(supervisor.memory(tid), call)?;
    let sets = read_fd_sets(supervisor, tid, args)?;
    let mut interests = Vec::new();
    let mut closed = Vec::new();
    for (fd, wanted) in sets.members() {
        match supervisor.descriptor(tid, fd) {
            Ok(file) => interests.push((file, wanted)),
            // Linux checks the fds only before it waits. One that another thread closes meanwhile is ready.
            Err(_) if supervisor.tasks[tid].is_retrying(call) => closed.push((fd, PollFlags::NVAL)),
            Err(error) => return Err(error),
        }
    }
    let select = call.registers;
    supervisor.with_events(tid, call, interests, mask, move |supervisor, interests, events| {
        let ready = sets.ready(interests.iter().map(|(file, _)| file.fd).zip(events).chain(closed));
        if ready.count() > 0 || supervisor.clock.has_passed(deadline) {
            update_select_timeout(supervisor, tid, &select, deadline);
            ready.write(supervisor, tid)?;
        }
        match ready.count() {
            0 => Ok(supervisor.wait_or_poll(|it| it.watch(tid, interests), deadline, 0)),
            count => Ok(Return(count.into())),
        }
    })
}

/// The three sets of a `select`, with their addresses. One that is null has no words.
struct FdSets([(Address, Vec<u64>); 3]);

impl FdSets {
    fn contains(&self, set: usize, fd: Fd) -> bool {
        self.0[set].1.get(fd.0 as usize / 64).is_some_and(|word| word >> (fd.0 % 64) & 1 == 1)
    }

    /// Returns each fd that is in some set, and the events that it is asked for.
    fn members(&self) -> Vec<(Fd, PollFlags)> {
        let words = self.0.iter().map(|(_, words)| words.len()).max().unwrap_or(0);
        let is_used = |index: &usize| self.0.iter().any(|(_, words)| words.get(*index).is_some_and(|word| *word != 0));
        let fds = (0..words).filter(is_used).flat_map(|index| (0..64).map(move |bit| Fd(index as i32 * 64 + bit)));
        let wanted = |fd| (0..3).filter(|set| self.contains(*set, fd)).map(|set| SELECT_EVENTS[set].0).collect();
        fds.map(|fd| (fd, wanted(fd))).filter(|(_, wanted): &(_, PollFlags)| !wanted.is_empty()).collect()
    }

    /// Returns the subsets that these events make ready.
    fn ready(&self, events: impl Iterator<Item = (Fd, PollFlags)>) -> Self {
        let mut ready = Self(self.0.each_ref().map(|(address, words)| (*address, vec![0; words.len()])));
        for (fd, events) in events {
            for set in (0..3).filter(|set| self.contains(*set, fd) && events.intersects(SELECT_EVENTS[*set].1)) {
                ready.0[set].1[fd.0 as usize / 64] |= 1 << (fd.0 % 64);
            }
        }
        ready
    }

    fn count(&self) -> u32 {
        self.0.iter().flat_map(|(_, words)| words).map(|word| word.count_ones()).sum()
    }

    fn write(&self, supervisor: &Supervisor, tid: Tid) -> Result<(), Errno> {
        for (address, words) in &self.0 {
            supervisor.memory(tid).write_bytes(*address, &encode_all(words))?;
        }
        Ok(())
    }
}

fn select_deadline(
    supervisor: &Supervisor,
    tid: Tid,
    syscall: &Registers,
    timeout: Address,
) -> Result<Option<Nanoseconds>, Errno> {
    if syscall.number() == libc::SYS_pselect6 {
        return supervisor.read_deadline(tid, timeout);
    }
    match supervisor.memory(tid).read_optional::<Timeval>(timeout)? {
        Some(Timeval { tv_sec: ..0, .. } | Timeval { tv_usec: ..0, .. }) => Err(Errno::INVAL),
        timeout => Ok(timeout.map(|timeout| supervisor.clock.now().saturating_add(timeout.to_nanoseconds()))),
    }
}

fn read_fd_sets(supervisor: &Supervisor, tid: Tid, args: SelectArgs) -> Result<FdSets, Errno> {
    let mut count = usize::try_from(args.count).map_err(|_| Errno::INVAL)?;
    if count > libc::FD_SETSIZE {
        // Linux reads no further than the size of the process's fd table.
        count = count.min(crate::process::fd_table_size(tid).unwrap_or(libc::FD_SETSIZE));
    }
    let mut sets = FdSets([args.readfds, args.writefds, args.exceptfds].map(|address| (address, Vec::new())));
    for (address, words) in sets.0.iter_mut().filter(|(address, _)| *address != NULL) {
        *words = supervisor.memory(tid).read_array(*address, count.div_ceil(64))?;
        if let (Some(last), bits @ 1..) = (words.last_mut(), count % 64) {
            *last &= (1 << bits) - 1;
        }
    }
    Ok(sets)
}

/// Returns the result of a `select` whose deadline has come.
pub fn time_out_select(supervisor: &Supervisor, tid: Tid, syscall: &Registers) -> Result<i64, Errno> {
    update_select_timeout(supervisor, tid, syscall, Some(supervisor.clock.now()));
    read_fd_sets(supervisor, tid, syscall.decode())?.ready(std::iter::empty()).write(supervisor, tid).map(|()| 0)
}

/// Writes the remaining time into the timeout of a `select`. Does nothing for other syscalls.
pub fn update_select_timeout(supervisor: &Supervisor, tid: Tid, syscall: &Registers, deadline: Option<Nanoseconds>) {
    let deadline = supervisor.tasks[tid].interrupted.as_ref().and_then(|wait| wait.deadline).or(deadline);
    let Some(remaining) = deadline.map(|deadline| supervisor.clock.until(deadline)) else { return };
    let SelectArgs { timeout, .. } = syscall.decode();
    // Linux ignores a fault here, so that the timeout may be in read-only memory.
    let _ = match syscall.number() {
        arch::SYS_select => supervisor.memory(tid).write(timeout, &Timeval::from_nanoseconds(remaining)),
        libc::SYS_pselect6 => supervisor.memory(tid).write(timeout, &Timespec::from_nanoseconds(remaining)),
        _ => Ok(()),
    };
}
