//! The kernel's asynchronous I/O. The supervisor executes each request when it is submitted, so none
//! completes in real time.
//!
//! Deliberately missing: requests on anything but regular files, and `IOCB_CMD_POLL`.

use std::collections::VecDeque;
use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::FileExt as _;

use nix::libc::RWF_APPEND;
use rustix::fs::OFlags;
use rustix::io::Errno;

use crate::abi::{Address, IoEvent, Iocb, Iovec, encode_all};
use crate::action::SyscallAction::{Block, Return};
use crate::action::{Handled, errno_of};
use crate::arguments::{GeteventsArgs, Syscall};
use crate::descriptors::{Descriptor, FileKind};
use crate::disk::syncs::SyncEnd;
use crate::disk::writes::RequestedWrite;
use crate::ids::{Fd, Tid};
use crate::process::VDSO_DATA_OFFSET;
use crate::registers::failure;
use crate::state::Supervisor;
use crate::tasks::Tasks;
use crate::thread::AioCompletion;
use crate::time::Nanoseconds;
use crate::wait::{Channel, WaitReason};

const IOCB_CMD_PREAD: u16 = 0;
const IOCB_CMD_PWRITE: u16 = 1;
const IOCB_CMD_FSYNC: u16 = 2;
const IOCB_CMD_FDSYNC: u16 = 3;
const IOCB_CMD_PREADV: u16 = 7;
const IOCB_CMD_PWRITEV: u16 = 8;
const IOCB_FLAG_RESFD: u32 = 1;
/// How many completions of a context may wait to be fetched.
const MAX_EVENTS: usize = 1 << 16;
/// How much is copied at once.
const CHUNK_BYTES: u64 = 1 << 20;

pub fn io_setup(supervisor: &mut Supervisor, call: &Syscall, events: u32, result: Address) -> Handled {
    let tid = call.tid;
    if supervisor.memory(tid).read::<Address>(result)? != 0 || events == 0 {
        return Err(Errno::INVAL);
    }
    let process = supervisor.tasks.process_of(tid);
    if !supervisor.can_dup_fds(tid) {
        return Err(Errno::NOSYS);
    }
    // libaio takes the id for the address of a ring, and makes the syscall if the magic number is not there.
    let mut ids = (process.scratch..process.scratch + VDSO_DATA_OFFSET).step_by(size_of::<u64>());
    let id = ids.find(|id| !process.aio_contexts.contains_key(id)).ok_or(Errno::AGAIN)?;
    supervisor.memory(tid).write(result, &id)?;
    supervisor.tasks.process_of_mut(tid).aio_contexts.insert(id, VecDeque::new());
    Ok(Return(0))
}

pub fn io_destroy(supervisor: &mut Supervisor, call: &Syscall, context: Address) -> Handled {
    supervisor.tasks.process_of_mut(call.tid).aio_contexts.remove(&context).ok_or(Errno::INVAL)?;
    supervisor.tasks.waiters.notify(&Channel::Aio(supervisor.tasks[call.tid].pid));
    Ok(Return(0))
}

pub fn io_submit(
    supervisor: &mut Supervisor,
    call: &Syscall,
    context: Address,
    count: i64,
    requests: Address,
) -> Handled {
    let tid = call.tid;
    let room = MAX_EVENTS - aio_context(&mut supervisor.tasks, tid, context)?.len();
    let count = usize::try_from(count).map_err(|_| Errno::INVAL)?;
    let mut syncs_end = SyncEnd::default();
    for index in 0..count {
        let pointer = requests.wrapping_add((index * size_of::<Address>()) as u64);
        let request = if index < room { supervisor.memory(tid).read(pointer) } else { Err(Errno::AGAIN) };
        match request.and_then(|request| execute_aio(supervisor, tid, context, request)) {
            Ok((completion, None)) => complete_aio(&mut supervisor.tasks, tid, completion),
            // As for buffered files on Linux, `io_submit` waits for syncs.
            Ok((completion, time)) => {
                syncs_end.time = time;
                supervisor.tasks[tid].delayed_aio.push(completion);
            }
            Err(errno) if index == 0 => return Err(errno),
            Err(_) => return syncs_end.action(index as i64),
        }
    }
    syncs_end.action(count as i64)
}

pub fn io_getevents(supervisor: &mut Supervisor, call: &Syscall, args: GeteventsArgs) -> Handled {
    let tid = call.tid;
    let GeteventsArgs { context, min, max, timeout, .. } = args;
    let deadline = supervisor.read_deadline(tid, timeout)?;
    let available = aio_context(&mut supervisor.tasks, tid, context)?.len() as i64;
    if !(0..=max).contains(&min) {
        return Err(Errno::INVAL);
    }
    let reason = WaitReason::on(Channel::Aio(supervisor.tasks[tid].pid));
    match available {
        0 => Ok(supervisor.wait_or_poll(|_| reason, if min == 0 { Some(0) } else { deadline }, 0)),
        _ if available < min && !supervisor.clock.has_passed(deadline) => Ok(Block(reason, deadline)),
        _ => take_aio_events(supervisor, tid, args).map(Return),
    }
}

fn aio_context(tasks: &mut Tasks, tid: Tid, context: Address) -> Result<&mut VecDeque<IoEvent>, Errno> {
    tasks.process_of_mut(tid).aio_contexts.get_mut(&context).ok_or(Errno::INVAL)
}

/// Completes an `io_getevents` with the events that there are.
pub fn take_aio_events(supervisor: &mut Supervisor, tid: Tid, args: GeteventsArgs) -> Result<i64, Errno> {
    let GeteventsArgs { context, max, .. } = args;
    let events: Vec<_> = aio_context(&mut supervisor.tasks, tid, context)?.iter().take(max as usize).copied().collect();
    supervisor.memory(tid).write_bytes(args.events, &encode_all(&events))?;
    aio_context(&mut supervisor.tasks, tid, context)?.drain(..events.len());
    Ok(events.len() as i64)
}

/// Executes the request at an address, and says when it completes if that is later. Fails if the kernel would not
/// accept it.
fn execute_aio(
    supervisor: &mut Supervisor,
    tid: Tid,
    context: Address,
    address: Address,
) -> Result<(AioCompletion, Option<Nanoseconds>), Errno> {
    let request: Iocb = supervisor.memory(tid).read(address)?;
    let dup = |fd| supervisor.dup_fd(tid, Fd(fd)).map(File::from).ok_or(Errno::BADF);
    let descriptor = supervisor.descriptor(tid, Fd(request.aio_fildes))?;
    let file = dup(request.aio_fildes)?;
    let eventfd = if request.aio_flags & IOCB_FLAG_RESFD == 0 { None } else { Some(dup(request.aio_resfd)?) };
    let is_notifier =
        supervisor.descriptor(tid, Fd(request.aio_resfd)).is_ok_and(|it| matches!(it.kind, FileKind::Notifier));
    if descriptor.flags(tid).contains(OFlags::PATH) {
        return Err(Errno::BADF);
    }
    if !matches!(descriptor.kind, FileKind::Regular) || request.aio_offset < 0 || eventfd.is_some() && !is_notifier {
        return Err(Errno::INVAL);
    }
    let buffers = match request.aio_lio_opcode {
        IOCB_CMD_PREAD | IOCB_CMD_PWRITE => vec![Iovec { iov_base: request.aio_buf, iov_len: request.aio_nbytes }],
        IOCB_CMD_PREADV | IOCB_CMD_PWRITEV => {
            supervisor.memory(tid).read_iovecs(request.aio_buf, request.aio_nbytes)?
        }
        IOCB_CMD_FSYNC | IOCB_CMD_FDSYNC => Vec::new(),
        _ => return Err(Errno::INVAL),
    };
    let is_write = [IOCB_CMD_PWRITE, IOCB_CMD_PWRITEV].contains(&request.aio_lio_opcode);
    if !buffers.is_empty()
        && descriptor.flags(tid) & OFlags::ACCMODE == if is_write { OFlags::RDONLY } else { OFlags::WRONLY }
    {
        return Err(Errno::BADF);
    }
    let (res, end) = match request.aio_lio_opcode {
        IOCB_CMD_FSYNC | IOCB_CMD_FDSYNC => Ok((0, supervisor.sync_open_file(tid, &descriptor))),
        _ if is_write => write_for_aio(supervisor, tid, &descriptor, &file, &buffers, &request),
        _ => supervisor.check_disk_read(tid, &descriptor).map(|()| {
            let read = copy_chunks(&buffers, request.aio_offset, |address, length, offset| {
                let mut bytes = vec![0; length];
                let length = file.read_at(&mut bytes, offset).map_err(errno_of)?;
                supervisor.memory(tid).write_bytes(address, &bytes[..length]).map(|()| length)
            });
            (read, supervisor.end_of_disk_read(tid, &descriptor))
        }),
    }
    .unwrap_or_else(|errno| (failure(errno), SyncEnd::default()));
    let res = end.error.map_or(res, failure);
    let event = IoEvent { data: request.aio_data, obj: address, res, res2: 0 };
    Ok((AioCompletion { context, event, eventfd }, end.time))
}

pub fn complete_aio(tasks: &mut Tasks, tid: Tid, AioCompletion { context, event, eventfd }: AioCompletion) {
    let Some(events) = tasks.process_of_mut(tid).aio_contexts.get_mut(&context) else { return };
    events.push_back(event);
    tasks.waiters.notify(&Channel::Aio(tasks[tid].pid));
    // This fails only if the counter is at its maximum.
    let _ = eventfd.map(|mut eventfd| eventfd.write_all(&1_u64.to_le_bytes()));
}

fn write_for_aio(
    supervisor: &mut Supervisor,
    tid: Tid,
    descriptor: &Descriptor,
    file: &File,
    buffers: &[Iovec],
    request: &Iocb,
) -> Result<(i64, SyncEnd), Errno> {
    let offset = Some(request.aio_offset.cast_unsigned());
    let flags = request.aio_rw_flags.cast_signed() & !RWF_APPEND;
    let length = Iovec::total_length(buffers);
    let write = supervisor.begin_disk_write(tid, descriptor, &|_| Some(RequestedWrite { offset, length, flags }))?;
    let start = supervisor.end_of_output(tid, descriptor).map_or(request.aio_offset, u64::cast_signed);
    let buffers = Iovec::prefix(buffers, write.as_ref().and_then(|write| write.limit()).unwrap_or(length));
    let written = copy_chunks(&buffers, start, |address, length, offset| {
        file.write_at(&supervisor.memory(tid).read_bytes(address, length)?, offset).map_err(errno_of)
    });
    if written <= 0 {
        return Ok((written, SyncEnd::default()));
    }
    supervisor.note_modified(descriptor.inode);
    let end = write.and_then(|write| supervisor.finish_disk_write(write, written.cast_unsigned()));
    Ok((written, end.unwrap_or_default()))
}

/// Calls `copy` with the address, length and file offset of each chunk, until one is short. Returns the
/// result of the request.
fn copy_chunks(buffers: &[Iovec], start: i64, copy: impl Fn(Address, usize, u64) -> Result<usize, Errno>) -> i64 {
    let mut copied = 0_i64;
    for Iovec { iov_base, iov_len } in buffers {
        for skipped in (0..*iov_len).step_by(CHUNK_BYTES as usize) {
            let length = CHUNK_BYTES.min(iov_len - skipped) as usize;
            match copy(iov_base.wrapping_add(skipped), length, start.cast_unsigned() + copied.cast_unsigned()) {
                Ok(count) if count == length => copied += count as i64,
                Err(errno) if copied == 0 => return failure(errno),
                short => return copied + short.unwrap_or(0) as i64,
            }
        }
    }
    copied
}
