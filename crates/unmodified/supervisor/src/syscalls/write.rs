//! The syscalls that write to an fd. They change the times of a file, and may block on anything else.

use std::rc::Rc;

use nix::libc;
use rustix::event::PollFlags;
use rustix::fs::OFlags;
use rustix::io::{Errno, ioctl_fionread};
use rustix::net::sockopt::Timeout;

use crate::abi::{Iovec, NULL};
use crate::action::SyscallAction::{Block, PassAs, PassThrough, Return};
use crate::action::{Handled, on_success};
use crate::descriptors::{Descriptor, FileKind};
use crate::disk::writes::RequestedWrite;
use crate::ids::{Fd, Tid};
use crate::machine::virtual_files::Content;
use crate::network::netlink;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::transfer::message_flags;
use crate::syscalls::{ip_splice, ip_transfer};
use crate::wait::{Channel, WaitReason};

/// `write`, `pwrite64`, their vectored forms, `sendto`, `sendmsg` and `sendmmsg`.
pub fn write(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    if let Some(call) = supervisor.socket_call(tid, syscall) {
        return ip_transfer::write(supervisor, &call);
    }
    let Ok(file) = supervisor.descriptor(tid, syscall.fd()) else { return Ok(PassThrough) };
    supervisor.note_hidden_write(&file);
    supervisor.seek_to_end_of_output(tid, &file);
    match &file.kind {
        FileKind::Regular if syscall.args()[2] != 0 && supervisor.captured_output.contains(file.inode) => {
            supervisor.note_modified(file.inode);
            append_to_output(supervisor, tid, syscall, &file)
        }
        FileKind::Unknown if is_positioned(syscall) && supervisor.is_output(tid, &file) => {
            append_to_output(supervisor, tid, syscall, &file)
        }
        FileKind::Regular if syscall.args()[2] != 0 => {
            supervisor.before_change_through(tid, file.fd, file.inode);
            let write = supervisor.begin_disk_write(tid, &file, &|it| request_of_write(it, tid, syscall))?;
            supervisor.note_modified(file.inode);
            supervisor.with_disk_write(syscall, write, PassThrough)
        }
        FileKind::Substitute(substitute)
            if !matches!(substitute.file.content, Content::Random | Content::Assertions) =>
        {
            Err(Errno::BADF)
        }
        FileKind::Socket { .. } => write_to_socket(supervisor, tid, syscall, file),
        kind if kind.can_block() => write_to_stream(supervisor, tid, syscall, file),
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
fn before_copy(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, target: &Descriptor) -> Result<(), Errno> {
    let has_offset =
        [libc::SYS_splice, libc::SYS_copy_file_range].contains(&syscall.number()) && syscall.args()[3] != NULL;
    if has_offset && supervisor.is_output(tid, target) {
        // The program then falls back on writes, as it does for a pipe.
        return Err(Errno::INVAL);
    }
    supervisor.before_change_through(tid, target.fd, target.inode);
    supervisor.seek_to_end_of_output(tid, target);
    Ok(())
}

fn request_of_write(supervisor: &Supervisor, tid: Tid, syscall: &Registers) -> Option<RequestedWrite> {
    let [.., offset, _, flags] = syscall.args();
    let (offset, flags) = match syscall.number() {
        libc::SYS_write | libc::SYS_writev => (None, 0),
        libc::SYS_pwrite64 | libc::SYS_pwritev => (Some(offset), 0),
        libc::SYS_pwritev2 => ((offset != u64::MAX).then_some(offset), flags as i32),
        _ => return None,
    };
    Some(RequestedWrite { offset, length: Iovec::total_length(&supervisor.buffers_of(tid, syscall)?), flags })
}

/// Returns what `sendfile`, `splice` or `copy_file_range` can write now. Programs ask for more than `source` has.
fn request_of_copy(
    supervisor: &Supervisor,
    tid: Tid,
    syscall: &Registers,
    source: &Descriptor,
) -> Option<RequestedWrite> {
    let (from, to, length) = match (syscall.number(), syscall.args()) {
        (libc::SYS_sendfile, [_, _, from, length, ..]) => (from, NULL, length),
        (libc::SYS_splice | libc::SYS_copy_file_range, [_, from, _, to, length, _]) => (from, to, length),
        _ => return None,
    };
    let [from, offset] = [from, to].map(|address| supervisor.memory(tid).read_optional::<u64>(address).ok());
    let available = match &source.dup {
        Some(pipe) => ioctl_fionread(pipe).ok()?,
        None => {
            let file = supervisor.open_file(tid, source)?;
            file.metadata.len().saturating_sub(from?.unwrap_or(file.position))
        }
    };
    Some(RequestedWrite { offset: offset?, length: length.min(available), flags: 0 })
}

fn write_to_socket(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, file: Rc<Descriptor>) -> Handled {
    if let Some(cookie) = supervisor.netlink_cookie(&file) {
        return netlink::send(supervisor, tid, syscall, cookie).map(Return);
    }
    let has_header = syscall.number() == libc::SYS_sendmsg && syscall.args()[1] != NULL;
    if has_header && let Some(handled) = supervisor.send_credentials(tid, syscall) {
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
    let buffers = supervisor.buffers_of(tid, syscall).unwrap_or_default();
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
    let (rest, deadline) =
        (supervisor.rest_of(tid, syscall, &buffers), supervisor.socket_deadline(&file, Timeout::Send));
    supervisor.attempt_transfer(tid, rest, vec![(file, PollFlags::OUT)], total, deadline)
}

/// Polling a socket says nothing about the queue of a recipient that is named by its address.
fn may_have_address(syscall: &Registers) -> bool {
    match syscall.number() {
        libc::SYS_sendto => syscall.args()[4] != NULL,
        number => [libc::SYS_sendmsg, libc::SYS_sendmmsg].contains(&number),
    }
}

/// `sendfile`, `splice`, `tee` and `vmsplice`.
pub fn splice(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let args = syscall.args();
    let (from, to, flags) = match syscall.number() {
        libc::SYS_sendfile => (1, 0, 0),
        libc::SYS_splice => (0, 2, args[5]),
        libc::SYS_tee => (0, 1, args[3]),
        _ => (0, 0, args[3]),
    };
    let [Ok(from), Ok(to)] = [from, to].map(|index| supervisor.descriptor(tid, Fd::from_arg(args[index]))) else {
        return Ok(PassThrough);
    };
    supervisor.check_disk_read(tid, &from)?;
    if let Some(handled) = ip_splice::splice(supervisor, tid, syscall, &from, &to) {
        return handled;
    }
    before_copy(supervisor, tid, syscall, &to)?;
    let write = supervisor.begin_disk_write(tid, &to, &|it| request_of_copy(it, tid, syscall, &from))?;
    let action = splice_in_kernel(supervisor, tid, syscall, from, to, flags)?;
    supervisor.with_disk_write(syscall, write, action)
}

fn splice_in_kernel(
    supervisor: &mut Supervisor,
    tid: Tid,
    syscall: &Registers,
    from: Rc<Descriptor>,
    to: Rc<Descriptor>,
    flags: u64,
) -> Handled {
    let args = syscall.args();
    if matches!(to.kind, FileKind::Regular) {
        supervisor.note_modified(to.inode);
    }
    let (is_to_socket, deadline) =
        (matches!(to.kind, FileKind::Socket { .. }), supervisor.socket_deadline(&to, Timeout::Send));
    let mut interests = vec![(from, PollFlags::IN), (to, PollFlags::OUT)];
    interests.retain(|(file, _)| file.kind.can_block());
    interests.dedup_by(|(second, more), (first, wanted)| {
        let is_same = Rc::ptr_eq(first, second);
        *wanted |= if is_same { *more } else { PollFlags::empty() };
        is_same
    });
    let is_nonblocking = |(file, _): &(Rc<Descriptor>, _)| file.flags(tid).contains(OFlags::NONBLOCK);
    if flags & u64::from(libc::SPLICE_F_NONBLOCK) != 0 || interests.is_empty() || interests.iter().any(is_nonblocking) {
        return Ok(PassThrough);
    }
    let (rest, total) = match syscall.number() {
        // The kernel advances the offset.
        libc::SYS_sendfile if is_to_socket => {
            (syscall.with_arg(3, args[3] - supervisor.tasks[tid].transferred()), args[3])
        }
        libc::SYS_vmsplice => (syscall.with_arg(3, flags | u64::from(libc::SPLICE_F_NONBLOCK)), 0),
        _ => (*syscall, 0),
    };
    supervisor.attempt_transfer(tid, rest, interests, total, deadline)
}

/// The kernel's version depends on the file systems, and fails between two of them.
pub fn copy_file_range(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [from, from_offset, to, to_offset, length, flags] = syscall.args();
    let files = [from, to].map(|fd| supervisor.descriptor(tid, Fd::from_arg(fd)).ok());
    let [Some(source), Some(target)] = files.map(|file| file.filter(|file| matches!(file.kind, FileKind::Regular)))
    else {
        // The files of a process that is not dumpable are of an unknown kind.
        if let Ok(target) = supervisor.descriptor(tid, Fd::from_arg(to)) {
            before_copy(supervisor, tid, syscall, &target)?;
        }
        return Ok(PassThrough);
    };
    let is_appending = target.flags(tid).contains(OFlags::APPEND);
    let is_plain = to_offset == NULL && flags == 0 && source.inode != target.inode && !is_appending;
    let length = length.min(i32::MAX as u64);
    let copy = if is_plain {
        syscall.replaced_by(libc::SYS_sendfile, [to, from, from_offset, length, 0, 0])
    } else {
        *syscall
    };
    supervisor.check_disk_read(tid, &source)?;
    before_copy(supervisor, tid, syscall, &target)?;
    let write = supervisor.begin_disk_write(tid, &target, &|it| request_of_copy(it, tid, syscall, &source))?;
    let action = on_success(copy, move |supervisor, copied| {
        if copied > 0 {
            supervisor.note_modified(target.inode);
        }
        Ok(copied)
    })?;
    supervisor.with_disk_write(syscall, write, action)
}
