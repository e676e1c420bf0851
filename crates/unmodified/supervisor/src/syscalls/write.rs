//! The syscalls that write to an fd. They change the times of a file, and may block on anything else.

use std::rc::Rc;

use nix::libc;
use rustix::event::PollFlags;
use rustix::fs::OFlags;
use rustix::io::{Errno, ioctl_fionread};
use rustix::net::sockopt::Timeout;

use crate::abi::{Address, Iovec, NULL};
use crate::action::SyscallAction::{Block, PassAs, PassThrough, Return};
use crate::action::{Handled, on_success};
use crate::arguments::{CopyArgs, DatagramArgs, MsgArgs, PositionedArgs, Syscall};
use crate::descriptors::{Descriptor, FileKind};
use crate::disk::writes::RequestedWrite;
use crate::ids::{Fd, Tid};
use crate::machine::virtual_files::Content;
use crate::network::syscalls::ip_sockets::SocketCall;
use crate::network::syscalls::{ip_splice, ip_transfer, netlink};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::transfer::{attempt_transfer, buffers_of, message_flags, rest_of, socket_deadline};
use crate::syscalls::unix_sockets::send_credentials;
use crate::wait::{Channel, WaitReason};

/// `write`, `pwrite64`, their vectored forms, `sendto`, `sendmsg` and `sendmmsg`.
pub fn write(supervisor: &mut Supervisor, call: &Syscall, fd: Fd, _pointer: Address, count: u64) -> Handled {
    let tid = call.tid;
    if let Some(socket_call) = SocketCall::of(supervisor, tid, call) {
        return ip_transfer::write(supervisor, &socket_call);
    }
    let Ok(file) = supervisor.descriptor(tid, fd) else { return Ok(PassThrough) };
    supervisor.note_hidden_write(&file);
    supervisor.seek_to_end_of_output(tid, &file);
    match &file.kind {
        FileKind::Regular if count != 0 && supervisor.captured_output.contains(file.inode) => {
            supervisor.note_modified(file.inode);
            append_to_output(supervisor, tid, call, &file)
        }
        FileKind::Unknown if is_positioned(call) && supervisor.is_output(tid, &file) => {
            append_to_output(supervisor, tid, call, &file)
        }
        FileKind::Regular if count != 0 => {
            let write = supervisor.begin_disk_write(tid, &file, &|it| request_of_write(it, tid, call))?;
            supervisor.note_modified(file.inode);
            supervisor.with_disk_write(call, write, PassThrough)
        }
        FileKind::Substitute(substitute)
            if !matches!(substitute.file.content, Content::Random | Content::Assertions) =>
        {
            Err(Errno::BADF)
        }
        FileKind::Socket { .. } => write_to_socket(supervisor, tid, call, file),
        kind if kind.can_block() => write_to_stream(supervisor, tid, call, file),
        _ => Ok(PassThrough),
    }
}

fn is_positioned(syscall: &Registers) -> bool {
    [libc::SYS_pwrite64, libc::SYS_pwritev, libc::SYS_pwritev2].contains(&syscall.number())
}

/// Writes to the end of captured output, whatever the position or the offset is.
fn append_to_output(supervisor: &Supervisor, tid: Tid, syscall: &Registers, file: &Descriptor) -> Handled {
    if is_positioned(syscall) {
        let end = supervisor.end_of_output(tid, file).ok_or(Errno::SPIPE)?;
        return Ok(PassAs(syscall.with_arg(3, end), Box::new(|_, _| ())));
    }
    Ok(PassThrough)
}

/// Prepares `sendfile`, `splice` or `copy_file_range` for the file to which it writes.
fn before_copy(supervisor: &mut Supervisor, tid: Tid, offset: Address, target: &Descriptor) -> Result<(), Errno> {
    if offset != NULL && supervisor.is_output(tid, target) {
        // The program then falls back on writes, as it does for a pipe.
        return Err(Errno::INVAL);
    }
    supervisor.seek_to_end_of_output(tid, target);
    Ok(())
}

fn request_of_write(supervisor: &Supervisor, tid: Tid, syscall: &Registers) -> Option<RequestedWrite> {
    let PositionedArgs { offset, flags, .. } = syscall.decode();
    let (offset, flags) = match syscall.number() {
        libc::SYS_write | libc::SYS_writev => (None, 0),
        libc::SYS_pwrite64 | libc::SYS_pwritev => (Some(offset), 0),
        libc::SYS_pwritev2 => ((offset != u64::MAX).then_some(offset), flags),
        _ => return None,
    };
    Some(RequestedWrite { offset, length: Iovec::total_length(&buffers_of(supervisor.memory(tid), syscall)?), flags })
}

/// Returns what `sendfile`, `splice` or `copy_file_range` can write now. Programs ask for more than `source` has.
fn request_of_copy(
    supervisor: &Supervisor,
    call: &Syscall,
    args: CopyArgs,
    source: &Descriptor,
) -> Option<RequestedWrite> {
    if [libc::SYS_tee, libc::SYS_vmsplice].contains(&call.number()) {
        return None;
    }
    let [from, offset] = [args.from_offset, args.to_offset]
        .map(|address| supervisor.memory(call.tid).read_optional::<u64>(address).ok());
    let available = match &source.dup {
        Some(pipe) => ioctl_fionread(pipe).ok()?,
        None => {
            let file = supervisor.open_file(call.tid, source)?;
            file.metadata.len().saturating_sub(from?.unwrap_or(file.position))
        }
    };
    Some(RequestedWrite { offset: offset?, length: args.length.min(available), flags: 0 })
}

fn write_to_socket(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, file: Rc<Descriptor>) -> Handled {
    if let Some(cookie) = supervisor.netlink_cookie(&file) {
        return netlink::send(supervisor, tid, syscall, cookie).map(Return);
    }
    let has_header = syscall.number() == libc::SYS_sendmsg && syscall.decode::<MsgArgs>().header != NULL;
    if has_header && let Some(handled) = send_credentials(supervisor, tid, syscall) {
        return handled;
    }
    write_to_stream(supervisor, tid, syscall, file)
}

fn write_to_stream(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, file: Rc<Descriptor>) -> Handled {
    let is_restarted = supervisor.tasks[tid].interrupted.is_some();
    if !is_restarted && (message_flags(syscall) & libc::MSG_DONTWAIT != 0 || file.flags(tid).contains(OFlags::NONBLOCK))
    {
        return Ok(PassThrough);
    }
    let buffers = buffers_of(supervisor.memory(tid), syscall).unwrap_or_default();
    let total = Iovec::total_length(&buffers);
    // A writable pipe or connected socket has room for this much.
    let is_small = total <= libc::PIPE_BUF as u64 && !may_have_address(syscall);
    if is_small && !is_restarted && supervisor.is_ready(tid, &file, PollFlags::OUT) == Some(true) {
        return Ok(PassThrough);
    }
    // The pipe may be stdout. An error shows again at the end of the step.
    let _ = supervisor.streams.drain_output();
    if supervisor.streams.is_over_output_limit() {
        return Ok(Block(WaitReason::on(Channel::Anything), None));
    }
    let total = if matches!(file.kind, FileKind::Notifier) { 0 } else { total };
    let rest = rest_of(&supervisor.tasks, tid, syscall, &buffers);
    let deadline = socket_deadline(supervisor, &file, Timeout::Send);
    attempt_transfer(supervisor, tid, rest, vec![(file, PollFlags::OUT)], total, deadline)
}

/// Polling a socket says nothing about the queue of a recipient that is named by its address.
fn may_have_address(syscall: &Registers) -> bool {
    match syscall.number() {
        libc::SYS_sendto => syscall.decode::<DatagramArgs>().address != NULL,
        number => [libc::SYS_sendmsg, libc::SYS_sendmmsg].contains(&number),
    }
}

pub fn sendfile(
    supervisor: &mut Supervisor,
    call: &Syscall,
    to: Fd,
    from: Fd,
    from_offset: Address,
    length: u64,
) -> Handled {
    splice(supervisor, call, CopyArgs { from, from_offset, to, to_offset: NULL, length, flags: 0 })
}

pub fn tee(supervisor: &mut Supervisor, call: &Syscall, from: Fd, to: Fd, length: u64, flags: u64) -> Handled {
    splice(supervisor, call, CopyArgs { from, from_offset: NULL, to, to_offset: NULL, length, flags })
}

/// The pipe may be the source or the target. Only the kernel needs the length.
pub fn vmsplice(
    supervisor: &mut Supervisor,
    call: &Syscall,
    pipe: Fd,
    _iovecs: Address,
    _count: u64,
    flags: u64,
) -> Handled {
    splice(supervisor, call, CopyArgs { from: pipe, from_offset: NULL, to: pipe, to_offset: NULL, length: 0, flags })
}

/// Also serves `sendfile`, `tee` and `vmsplice`, which have some of its arguments.
pub fn splice(supervisor: &mut Supervisor, call: &Syscall, args: CopyArgs) -> Handled {
    let tid = call.tid;
    let [Ok(from), Ok(to)] = [args.from, args.to].map(|fd| supervisor.descriptor(tid, fd)) else {
        return Ok(PassThrough);
    };
    supervisor.check_disk_read(tid, &from)?;
    if let Some(handled) = ip_splice::splice(supervisor, tid, call, &from, &to) {
        return handled;
    }
    before_copy(supervisor, tid, args.to_offset, &to)?;
    let write = supervisor.begin_disk_write(tid, &to, &|it| request_of_copy(it, call, args, &from))?;
    let action = splice_in_kernel(supervisor, call, args, from, to)?;
    supervisor.with_disk_write(call, write, action)
}

fn splice_in_kernel(
    supervisor: &mut Supervisor,
    call: &Syscall,
    args: CopyArgs,
    from: Rc<Descriptor>,
    to: Rc<Descriptor>,
) -> Handled {
    let CopyArgs { length, flags, .. } = args;
    if matches!(to.kind, FileKind::Regular) {
        supervisor.note_modified(to.inode);
    }
    let is_to_socket = matches!(to.kind, FileKind::Socket { .. });
    let deadline = socket_deadline(supervisor, &to, Timeout::Send);
    let mut interests = vec![(from, PollFlags::IN), (to, PollFlags::OUT)];
    interests.retain(|(file, _)| file.kind.can_block());
    interests.dedup_by(|(second, more), (first, wanted)| {
        let is_same = Rc::ptr_eq(first, second);
        *wanted |= if is_same { *more } else { PollFlags::empty() };
        is_same
    });
    let is_nonblocking = |(file, _): &(Rc<Descriptor>, _)| file.flags(call.tid).contains(OFlags::NONBLOCK);
    if flags & u64::from(libc::SPLICE_F_NONBLOCK) != 0 || interests.is_empty() || interests.iter().any(is_nonblocking) {
        return Ok(PassThrough);
    }
    let (rest, total) = match call.number() {
        // The kernel advances the offset.
        libc::SYS_sendfile if is_to_socket => {
            (call.with_arg(3, length - supervisor.tasks[call.tid].transferred()), length)
        }
        libc::SYS_vmsplice => (call.with_arg(3, flags | u64::from(libc::SPLICE_F_NONBLOCK)), 0),
        _ => (call.registers, 0),
    };
    attempt_transfer(supervisor, call.tid, rest, interests, total, deadline)
}

/// The kernel's version depends on the file systems, and fails between two of them.
pub fn copy_file_range(supervisor: &mut Supervisor, call: &Syscall, args: CopyArgs) -> Handled {
    let tid = call.tid;
    let CopyArgs { from, from_offset, to, to_offset, length, flags } = args;
    let files = [from, to].map(|fd| supervisor.descriptor(tid, fd).ok());
    let [Some(source), Some(target)] = files.map(|file| file.filter(|file| matches!(file.kind, FileKind::Regular)))
    else {
        // The files of a process that is not dumpable are of an unknown kind.
        if let Ok(target) = supervisor.descriptor(tid, to) {
            before_copy(supervisor, tid, to_offset, &target)?;
        }
        return Ok(PassThrough);
    };
    let is_appending = target.flags(tid).contains(OFlags::APPEND);
    let is_plain = to_offset == NULL && flags == 0 && source.inode != target.inode && !is_appending;
    let length = length.min(i32::MAX as u64);
    let copy = if is_plain {
        call.replaced_by(libc::SYS_sendfile, [to.to_arg(), from.to_arg(), from_offset, length, 0, 0])
    } else {
        call.registers
    };
    supervisor.check_disk_read(tid, &source)?;
    before_copy(supervisor, tid, to_offset, &target)?;
    let write = supervisor.begin_disk_write(tid, &target, &|it| request_of_copy(it, call, args, &source))?;
    let action = on_success(copy, move |supervisor, copied| {
        if copied > 0 {
            supervisor.note_modified(target.inode);
        }
        Ok(copied)
    })?;
    supervisor.with_disk_write(call, write, action)
}
