//! `epoll_ctl` and `epoll_wait`. They combine the kernel's entries with those in `network/epolls.rs`.

use std::mem::MaybeUninit;
use std::rc::Rc;

use nix::libc;
use rustix::event::PollFlags;
use rustix::event::epoll::{self, EventFlags};
use rustix::io::Errno;

use crate::abi::{Address, Plain as _};
use crate::action::SyscallAction::{Block, PassThrough, Return};
use crate::action::{Handled, execute, on_success};
use crate::arguments::{EpollWaitArgs, Syscall};
use crate::descriptors::{Descriptor, FileKind};
use crate::go_runtime::is_netpoll;
use crate::ids::{Fd, Tid};
use crate::memory::{UserMemory, access_ok};
use crate::network::epolls::{EntryKey, EpollEvent, EpollId, EpollMember, marked_id};
use crate::poller::ZERO_TIMEOUT;
use crate::process::fdinfo;
use crate::state::Supervisor;
use crate::syscalls::signals::check_temporary_sigmask;
use crate::time::{MILLISECOND, Nanoseconds};
use crate::wait::Channel;

/// The size of `struct epoll_event`, which is packed on some architectures.
const EVENT_BYTES: usize = size_of::<libc::epoll_event>();
const DATA_OFFSET: usize = EVENT_BYTES - size_of::<u64>();
/// How many of the kernel's events the supervisor fetches at once.
const MAX_KERNEL_EVENTS: usize = 256;

pub fn epoll_ctl(
    supervisor: &mut Supervisor,
    call: &Syscall,
    epoll_fd: Fd,
    operation: i32,
    fd: Fd,
    event: Address,
) -> Handled {
    let tid = call.tid;
    let (Ok(instance), Ok(file)) = (supervisor.descriptor(tid, epoll_fd), supervisor.descriptor(tid, fd)) else {
        return Ok(PassThrough);
    };
    let read_event = |memory: UserMemory<'_>| match operation {
        libc::EPOLL_CTL_DEL => Ok(decode(&[0; EVENT_BYTES])),
        _ => memory.read_bytes(event, EVENT_BYTES).map(|bytes| decode(&bytes)),
    };
    match (&instance.kind, &file.kind) {
        (FileKind::Epoll, FileKind::IpSocket(socket)) => {
            let event = read_event(supervisor.memory(tid))?;
            let id = supervisor.epoll_id(&instance).ok_or(Errno::NOMEM)?;
            change_entry(supervisor, id, operation, (EpollMember::Socket(*socket), fd), event).map(|()| Return(0))
        }
        (FileKind::Epoll, FileKind::Epoll) if supervisor.network.is_some() => {
            let event = read_event(supervisor.memory(tid))?;
            on_success(call.registers, move |supervisor, result| {
                let (id, inner) = supervisor.epoll_id(&instance).zip(supervisor.epoll_id(&file)).ok_or(Errno::NOMEM)?;
                change_entry(supervisor, id, operation, (EpollMember::Instance(inner), fd), event).map(|()| result)
            })
        }
        // Programs watch the mount table, but the kernel cannot poll its substitute. Mounts never change.
        (FileKind::Epoll, FileKind::Substitute(it))
            if ["/mounts", "/mountinfo"].iter().any(|end| it.file.path.ends_with(end)) =>
        {
            read_event(supervisor.memory(tid)).map(|_| Return(0))
        }
        _ => Ok(PassThrough),
    }
}

fn decode(bytes: &[u8]) -> EpollEvent {
    EpollEvent { events: EventFlags::from_bits_retain(u32::decode(bytes)), data: u64::decode(&bytes[DATA_OFFSET..]) }
}

fn write_events(memory: UserMemory<'_>, address: Address, events: &[EpollEvent]) -> Result<(), Errno> {
    let mut bytes = Vec::with_capacity(events.len() * EVENT_BYTES);
    for event in events {
        bytes.extend(&u64::from(event.events.bits()).to_le_bytes()[..DATA_OFFSET]);
        event.data.encode(&mut bytes);
    }
    memory.write_bytes(address, &bytes)
}

/// `epoll_wait` and `epoll_pwait`.
pub fn epoll_wait(supervisor: &mut Supervisor, call: &Syscall, args: EpollWaitArgs) -> Handled {
    let tid = call.tid;
    let mask = check_temporary_sigmask(supervisor.memory(tid), call)?;
    access_ok(args.events)?;
    let file = supervisor.descriptor(tid, args.fd)?;
    if !matches!(file.kind, FileKind::Epoll | FileKind::Unknown) || args.room <= 0 {
        return Err(Errno::INVAL);
    }
    let deadline = epoll_deadline(supervisor, call, args.timeout_ms);
    let id = supervisor.epoll_id(&file);
    let is_kernels_turn = id.is_some_and(|id| supervisor.network_mut().epolls.take_kernels_turn(id));
    if let Some(id) = id
        && (!is_kernels_turn || supervisor.is_ready(tid, &file, PollFlags::IN) != Some(true))
        && let found @ [_, ..] = &take_socket_events(supervisor, tid, id, args)?[..]
    {
        return add_kernel_events(supervisor, call, args, &file, id, found);
    }
    let interruption = if args.timeout_ms == 0 { None } else { mask.and_then(|it| it.interruption(tid, call)) };
    // An epoll fd is readable when it has events.
    match (supervisor.is_ready(tid, &file, PollFlags::IN), interruption) {
        (Some(true), _) => Ok(PassThrough),
        (_, Some(interruption)) => interruption,
        (Some(false), None) => Ok(Block(supervisor.watch(tid, vec![(file, PollFlags::IN)]), deadline)),
        // Only the thread itself can tell.
        (None, None) => execute(call.with_arg(3, 0), move |supervisor, ready| match ready {
            0 => Ok(supervisor.wait_or_poll(|it| it.watch(tid, vec![(file, PollFlags::IN)]), deadline, 0)),
            _ => Ok(PassThrough),
        }),
    }
}

fn epoll_deadline(supervisor: &Supervisor, call: &Syscall, timeout_ms: i32) -> Option<Nanoseconds> {
    // Go rounds its timeout down to milliseconds, and would wake up only to wait for one more.
    let is_short = supervisor.tasks.process_of(call.tid).is_go && is_netpoll(call) && timeout_ms > 1;
    supervisor.clock.deadline_after_ms(timeout_ms).map(|deadline| deadline + if is_short { MILLISECOND } else { 0 })
}

fn change_entry(
    supervisor: &mut Supervisor,
    id: EpollId,
    operation: i32,
    key: EntryKey,
    event: EpollEvent,
) -> Result<(), Errno> {
    /// What may accompany `EPOLLEXCLUSIVE`. That is allowed to wake every instance, and does.
    const EXCLUSIVE_BITS: i32 = libc::EPOLLIN
        | libc::EPOLLOUT
        | libc::EPOLLERR
        | libc::EPOLLHUP
        | libc::EPOLLWAKEUP
        | libc::EPOLLET
        | libc::EPOLLEXCLUSIVE;
    let is_exclusive = event.events.contains(EventFlags::EXCLUSIVE);
    let network = supervisor.network_mut();
    match operation {
        libc::EPOLL_CTL_MOD if is_exclusive => Err(Errno::INVAL),
        libc::EPOLL_CTL_ADD if is_exclusive && event.events.bits().cast_signed() & !EXCLUSIVE_BITS != 0 => {
            Err(Errno::INVAL)
        }
        libc::EPOLL_CTL_ADD => network.epolls.add(id, key, event),
        libc::EPOLL_CTL_MOD => network.epolls.modify(id, key, event),
        libc::EPOLL_CTL_DEL => network.epolls.delete(id, key),
        _ => Err(Errno::INVAL),
    }?;
    for woken in network.epolls.wake_if_ready(id, key, &network.stack) {
        supervisor.tasks.waiters.notify(&Channel::Epoll(woken));
    }
    if supervisor.network().epolls.needs_sweep() {
        let open = supervisor.tasks.all_fds().filter_map(|(tid, fd)| fdinfo(tid, fd).lines().find_map(marked_id));
        supervisor.network_mut().epolls.keep_only(&open.collect());
    }
    Ok(())
}

fn take_socket_events(
    supervisor: &mut Supervisor,
    tid: Tid,
    id: EpollId,
    args: EpollWaitArgs,
) -> Result<Vec<EpollEvent>, Errno> {
    let memory = supervisor.tasks.process_of(tid).memory.as_user(tid);
    let network = supervisor.network.as_mut().expect("an instance has an id only on a node with a network");
    network
        .epolls
        .take_events(id, &network.stack, args.room as usize, |events| write_events(memory, args.events, events))
}

/// Appends the events of the kernel's entries to those that have been written.
fn add_kernel_events(
    supervisor: &mut Supervisor,
    call: &Syscall,
    args: EpollWaitArgs,
    file: &Rc<Descriptor>,
    id: EpollId,
    found: &[EpollEvent],
) -> Handled {
    let tid = call.tid;
    let address = args.events + (found.len() * EVENT_BYTES) as u64;
    let room = args.room as usize - found.len();
    let count = found.len() as i64;
    let dup = match supervisor.pollable_dup(tid, file) {
        _ if room == 0 => return Ok(Return(count)),
        Some(dup) => dup,
        None => {
            let rest = call.with_args([args.fd.to_arg(), address, room as u64, 0, 0, 0]);
            return execute(rest, move |_, more| Ok(Return(count + more.max(0))));
        }
    };
    let mut buffer = [MaybeUninit::<epoll::Event>::uninit(); MAX_KERNEL_EVENTS];
    let (fetched, _) = epoll::wait(dup, &mut buffer[..room.min(MAX_KERNEL_EVENTS)], ZERO_TIMEOUT)?;
    if fetched.is_empty() {
        return Ok(Return(count));
    }
    let nested = supervisor.network().epolls.nested_data(id);
    let is_repeated = |event: &EpollEvent| nested.contains(&event.data) && found.iter().any(|it| it.data == event.data);
    let more: Vec<_> = fetched
        .iter()
        .map(|it| EpollEvent { events: it.flags, data: it.data.u64() })
        .filter(|it| !is_repeated(it))
        .collect();
    Ok(Return(count + write_events(supervisor.memory(tid), address, &more).map_or(0, |()| more.len() as i64)))
}
