//! The calls that wait for a file, a process or a signal. The kernel carries each out in a form that does not wait.

use std::fs;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::rc::Rc;

use nix::libc;
use rustix::fs::{OFlags, fcntl_getfl};
use rustix::net::sockopt::{Timeout, socket_timeout};

use crate::registers::Registers;
use crate::state::Supervisor;
use crate::streams::is_readable;
use crate::thread::Decision::{self, Answer, Make, MakeAs, Wait};
use crate::thread::{AtEnd, Cause, Look, LookAnswer, Task, Wait as InCall};
use crate::time::{Nanoseconds, SECOND};

const NO_CHILD: Decision = Answer(-(libc::ECHILD as i64));

/// Returns whether a call reads from a file or a socket.
pub(super) fn reads(call: &Registers) -> bool {
    const FILES: [i64; 2] = [libc::SYS_read, libc::SYS_readv];
    const SOCKETS: [i64; 5] =
        [libc::SYS_recvfrom, libc::SYS_recvmsg, libc::SYS_recvmmsg, libc::SYS_accept, libc::SYS_accept4];
    FILES.contains(&call.call()) || SOCKETS.contains(&call.call())
}

/// Lets the kernel carry out `without_waiting` in place of a call.
fn look(call: &Registers, without_waiting: Registers, deadline: Option<Nanoseconds>, answer: LookAnswer) -> Decision {
    let look = Look { deadline, sets: Vec::new(), answer };
    MakeAs(without_waiting, AtEnd { call: *call, task: Task::Look(look) })
}

impl Supervisor {
    /// Returns whether file 0 of a process is the standard input of the program.
    fn reads_input(&mut self, process: i32) -> bool {
        let inode = self.streams.input_inode;
        *self.processes.get_mut(&process).expect("it runs").reads_input.get_or_insert_with(|| {
            fs::metadata(format!("/proc/{process}/fd/0")).is_ok_and(|metadata| metadata.ino() == inode)
        })
    }

    /// Answers a call that asks only whether standard input has something to read, without the kernel. `found` are the
    /// bytes with which the call says so, and `nothing` those with which it does not, by address.
    fn look_at_input(
        &mut self,
        id: i32,
        call: &Registers,
        deadline: Option<Nanoseconds>,
        [found, nothing]: [(u64, Vec<u8>); 2],
    ) -> Decision {
        let has_input = self.streams.has_input();
        let (address, bytes) = if has_input { &found } else { &nothing };
        self.memory_of(id).write(*address, bytes);
        if has_input {
            self.write_rest_of_select(id, call, deadline);
            return Answer(1);
        }
        match deadline {
            Some(deadline) if deadline <= self.now => self.note_look(),
            _ => Wait(Cause::InputLook { found: vec![found] }, deadline),
        }
    }

    /// Ends the wait of a thread that has asked whether standard input has something to read.
    pub(super) fn find_input(&mut self, id: i32, wait: &InCall, found: &[(u64, Vec<u8>)]) {
        found.iter().for_each(|(address, bytes)| self.memory_of(id).write(*address, bytes));
        self.write_rest_of_select(id, &wait.call, wait.deadline);
        self.end_wait(id, 1);
    }

    /// Tells the program how much of its time a `select` has left, as Linux does.
    pub(super) fn write_rest_of_select(&self, id: i32, call: &Registers, deadline: Option<Nanoseconds>) {
        let unit = match call.call() {
            libc::SYS_select => 1_000,
            libc::SYS_pselect6 => 1,
            _ => return,
        };
        if let Some(deadline) = deadline {
            let rest = deadline.saturating_sub(self.now);
            self.memory_of(id).write_numbers(call.arguments()[4], &[rest / SECOND, rest % SECOND / unit]);
        }
    }
}

pub(super) fn read(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let file = call.arguments()[0] as u32;
    let process = supervisor.threads[&id].process;
    let reads_input = file == 0 && supervisor.reads_input(process);
    let metadata = if reads_input { None } else { fs::metadata(format!("/proc/{id}/fd/{file}")).ok() };
    if reads_input || metadata.as_ref().is_some_and(|metadata| supervisor.streams.is_input(metadata)) {
        return match supervisor.streams.has_input() || !supervisor.streams.input_blocks() {
            true => Make,
            false => Wait(Cause::Input, None),
        };
    }
    if metadata.as_ref().is_some_and(|metadata| supervisor.random_files.contains(&(metadata.dev(), metadata.ino())))
        && call.call() == libc::SYS_read
    {
        return fill(supervisor, id, call);
    }
    let may_wait = match call.call() {
        libc::SYS_recvfrom | libc::SYS_recvmmsg => call.arguments()[3] & libc::MSG_DONTWAIT as u64 == 0,
        libc::SYS_recvmsg => call.arguments()[2] & libc::MSG_DONTWAIT as u64 == 0,
        _ => true,
    };
    if !may_wait {
        return supervisor.accept(id, call);
    }
    let Some(kind) = metadata.map(|metadata| metadata.file_type()) else { return Make };
    if kind.is_file() || kind.is_char_device() || kind.is_dir() {
        return Make;
    }
    if !supervisor.process_of(id).has_signal_file
        && let Some(copy) = supervisor.process_of(id).copy_of(u64::from(file))
    {
        let never_waits = fcntl_getfl(&copy).is_ok_and(|flags| flags.contains(OFlags::NONBLOCK));
        if never_waits || is_readable(&copy) {
            return supervisor.accept(id, call);
        }
        // A socket may have a limit.
        let limit = socket_timeout(&copy, Timeout::Recv).ok().flatten();
        let deadline =
            limit.map(|limit| supervisor.now + u64::try_from(limit.as_nanos()).unwrap_or(Nanoseconds::MAX / 2));
        return Wait(Cause::Readable { copy: Rc::new(copy), seen: supervisor.events }, deadline);
    }
    // A `pollfd`: the file, the wish to read, and room for the answer.
    let wish = u64::from(file) | (libc::POLLIN as u64) << 32;
    let scratch = supervisor.process_of(id).scratch;
    supervisor.memory_of(id).write_numbers(scratch, &[wish]);
    let question = call.instead(libc::SYS_poll, [scratch, 1, 0, 0, 0, 0]);
    MakeAs(question, AtEnd { call: *call, task: Task::Read })
}

/// Returns what a `pollfd` says that asks only whether standard input has something to read: yes, and no.
fn poll_of_input(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Option<[(u64, Vec<u8>); 2]> {
    const WISH: u32 = libc::POLLIN as u32;
    let [files, count, ..] = call.arguments();
    let process = supervisor.threads[&id].process;
    if count != 1 || supervisor.memory_of(id).number(files) & 0xffff_ffff_ffff != u64::from(WISH) << 32 {
        return None;
    }
    let answer = files + 6;
    supervisor.reads_input(process).then(|| [(answer, vec![1, 0]), (answer, vec![0, 0])])
}

/// Returns a copy of the file of a `poll` that asks only whether this one has something to read, as runtimes do before they
/// read from a socket with a time-out.
fn poll_of_one_file(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Option<OwnedFd> {
    let [files, count, ..] = call.arguments();
    if count != 1 || supervisor.process_of(id).has_signal_file {
        return None;
    }
    let wish = supervisor.memory_of(id).number(files);
    let is_to_read = wish >> 32 & 0xffff == libc::POLLIN as u64;
    is_to_read.then(|| supervisor.process_of(id).copy_of(wish & 0xffff_ffff)).flatten()
}

pub(super) fn poll(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let deadline = supervisor.after_milliseconds(call.arguments()[2]);
    if let Some(answers) = poll_of_input(supervisor, id, call) {
        return supervisor.look_at_input(id, call, deadline, answers);
    }
    // With a copy nobody has to make the call again whenever something has happened, which takes long with many threads.
    if deadline.is_none_or(|deadline| deadline > supervisor.now)
        && let Some(copy) = poll_of_one_file(supervisor, id, call)
    {
        if is_readable(&copy) {
            return Make;
        }
        supervisor.memory_of(id).write(call.arguments()[0] + 6, &[0, 0]);
        return Wait(Cause::Readable { copy: Rc::new(copy), seen: supervisor.events }, deadline);
    }
    look(call, call.with(2, 0), deadline, LookAnswer::Result(0))
}

/// Fills the memory that a `read` names with random numbers.
fn fill(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [_, into, length, ..] = call.arguments();
    let bytes = supervisor.random_bytes(usize::try_from(length.min(1 << 25)).expect("it is small"));
    supervisor.memory_of(id).write(into, &bytes);
    Answer(i64::try_from(bytes.len()).expect("it is small"))
}

/// Takes note that a process changes what its standard input is.
pub(super) fn change_input(supervisor: &mut Supervisor, id: i32, _: &Registers) -> Decision {
    let process = supervisor.threads[&id].process;
    supervisor.processes.get_mut(&process).expect("it runs").reads_input = None;
    Make
}

pub(super) fn epoll_wait(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let deadline = supervisor.after_milliseconds(call.arguments()[3]);
    // With signals of its own, only the call itself finds out whether one has arrived.
    let has_mask = call.call() == libc::SYS_epoll_pwait && call.arguments()[4] != 0;
    // A copy of the epoll file is readable if the call would not wait.
    let only_it_knows = has_mask || supervisor.process_of(id).has_signal_file;
    if !only_it_knows && let Some(copy) = supervisor.process_of(id).copy_of(call.arguments()[0]) {
        if is_readable(&copy) {
            return Make;
        }
        return Wait(Cause::Readable { copy: Rc::new(copy), seen: supervisor.events }, deadline);
    }
    // Without any time the kernel would not look for signals.
    look(call, call.with(3, u64::from(has_mask)), deadline, LookAnswer::Result(0))
}

pub(super) fn ppoll(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let time = call.arguments()[2];
    let deadline = (time != 0).then(|| supervisor.deadline_in(id, time, None));
    look(call, call.with(2, supervisor.no_time(id)), deadline, LookAnswer::Result(0))
}

/// Returns whether the sets of a `select`, of which `readable` is the first, have no other file than 0, to be read.
fn asks_for_input(readable: u64, sets: &[(u64, Vec<u8>)]) -> bool {
    let files = |set: &[u8]| set.iter().map(|byte| byte.count_ones()).sum::<u32>();
    let is_first =
        |(address, set): &(u64, Vec<u8>)| *address == readable && set.first().is_some_and(|byte| byte & 1 == 1);
    sets.first().is_some_and(is_first) && sets.iter().map(|(_, set)| files(set)).sum::<u32>() == 1
}

/// `select` and `pselect6`, whose times are in microseconds and nanoseconds.
pub(super) fn select(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [count, one, two, three, time, _] = call.arguments();
    let memory = supervisor.memory_of(id);
    let deadline = (time != 0).then(|| match call.call() {
        libc::SYS_select => {
            let (seconds, rest) = (memory.number(time), memory.number(time + 8));
            let time = seconds.saturating_mul(SECOND).saturating_add(rest.saturating_mul(1_000));
            supervisor.now.saturating_add(time)
        }
        _ => supervisor.deadline_in(id, time, None),
    });
    // The call clears the sets if it finds nothing.
    let length = usize::try_from(count).unwrap_or(0).min(65_536).div_ceil(64) * 8;
    let sets = [one, two, three].into_iter().filter(|address| *address != 0);
    let sets: Vec<_> = sets.map(|address| (address, memory.read(address, length))).collect();
    let has_mask = call.call() == libc::SYS_pselect6 && call.arguments()[5] != 0;
    let process = supervisor.threads[&id].process;
    if !has_mask && asks_for_input(one, &sets) && supervisor.reads_input(process) {
        let answers = [sets[0].clone(), (one, vec![0; length])];
        return supervisor.look_at_input(id, call, deadline, answers);
    }
    let look = Look { deadline, sets, answer: LookAnswer::Result(0) };
    MakeAs(call.with(4, supervisor.no_time(id)), AtEnd { call: *call, task: Task::Look(look) })
}

/// `rt_sigtimedwait`, on which `sigwait` and `sigwaitinfo` are built.
pub(super) fn sigtimedwait(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let time = call.arguments()[2];
    let deadline = (time != 0).then(|| supervisor.deadline_in(id, time, None));
    look(call, call.with(2, supervisor.no_time(id)), deadline, LookAnswer::Signal(call.arguments()[1]))
}

pub(super) fn flock(_: &mut Supervisor, _: i32, call: &Registers) -> Decision {
    let [_, operation, ..] = call.arguments();
    match operation & libc::LOCK_NB as u64 {
        0 => {
            let without_waiting = call.with(1, operation | libc::LOCK_NB as u64);
            look(call, without_waiting, None, LookAnswer::Result(-i64::from(libc::EAGAIN)))
        }
        _ => Make,
    }
}

/// `semop` and `semtimedop`.
pub(super) fn semop(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    const MOST_OPERATIONS: u64 = 500;
    let [semaphores, operations, count, time, ..] = call.arguments();
    let memory = supervisor.memory_of(id);
    let flags = (0..count.min(MOST_OPERATIONS)).map(|place| memory.word(operations + 6 * place + 4));
    if flags.into_iter().any(|flags| flags & libc::IPC_NOWAIT as u32 != 0) {
        return Make;
    }
    let has_time = call.call() == libc::SYS_semtimedop && time != 0;
    let deadline = has_time.then(|| supervisor.deadline_in(id, time, None));
    let arguments = [semaphores, operations, count, supervisor.no_time(id), 0, 0];
    let without_waiting = call.instead(libc::SYS_semtimedop, arguments);
    look(call, without_waiting, deadline, LookAnswer::Result(-i64::from(libc::EAGAIN)))
}

/// `mq_timedsend` and `mq_timedreceive`, which name a date.
pub(super) fn message_queue(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let time = call.arguments()[4];
    let deadline = (time != 0).then(|| supervisor.deadline_in(id, time, Some(libc::CLOCK_REALTIME as u64)));
    look(call, call.with(4, supervisor.no_time(id)), deadline, LookAnswer::Result(-i64::from(libc::ETIMEDOUT)))
}

/// Returns whether a call that waits for a child may wait, as a deadline: now, or never.
fn deadline_of_child(supervisor: &Supervisor, options: u64) -> Option<Nanoseconds> {
    (options & libc::WNOHANG as u64 != 0).then_some(supervisor.now)
}

pub(super) fn wait4(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [child, _, options, usage, ..] = call.arguments();
    let child = child as i32;
    let wanted = match child {
        -1 | 0 => child,
        _ => match supervisor.real_pid(child.saturating_abs()) {
            Some(id) => id * child.signum(),
            None => return NO_CHILD,
        },
    };
    let deadline = deadline_of_child(supervisor, options);
    // What a process has used differs in each run, so nobody is told.
    if usage != 0 {
        supervisor.memory_of(id).write_numbers(usage, &[0; 18]);
    }
    let changed = call.with(0, i64::from(wanted).cast_unsigned()).with(2, options | libc::WNOHANG as u64).with(3, 0);
    look(call, changed, deadline, LookAnswer::Child)
}

pub(super) fn waitid(supervisor: &mut Supervisor, _: i32, call: &Registers) -> Decision {
    let [kind, child, information, options, ..] = call.arguments();
    let is_number = kind == u64::from(libc::P_PID) || kind == u64::from(libc::P_PGID);
    let wanted = match supervisor.real_pid(child as i32).filter(|_| is_number) {
        Some(id) => u64::from(id.cast_unsigned()),
        None if is_number && child != 0 => return NO_CHILD,
        None => child,
    };
    let changed = call.with(1, wanted).with(4, 0);
    if information == 0 {
        // Without room for an answer nobody sees whether there was one, so the kernel waits itself.
        return MakeAs(changed, AtEnd { call: *call, task: Task::RestoreArguments });
    }
    let deadline = deadline_of_child(supervisor, options);
    look(call, changed.with(3, options | libc::WNOHANG as u64), deadline, LookAnswer::Siginfo(information))
}
