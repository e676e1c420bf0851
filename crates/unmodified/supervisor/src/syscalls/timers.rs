//! The syscalls for interval timers, POSIX timers and timerfds, and the delivery of expirations.
//!
//! A timerfd is an eventfd that the supervisor increments, so the kernel can poll it like any fd.
//! A timer's signal is sent as `SIGSTOP`, which no program can block or ignore. At the resulting
//! ptrace stop, it is exchanged for the right signal and `siginfo`.

use std::io;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use nix::libc;
use nix::sys::signal;
use rustix::io::Errno;

use crate::abi::{Address, Itimerspec, Itimerval, Plain as _, Sigevent, Siginfo, Timespec, Timeval};
use crate::action::SyscallAction::{Return, Unsupported};
use crate::action::{Handled, on_success};
use crate::arguments::Syscall;
use crate::descriptors::Descriptor;
use crate::ids::{Fd, Pid, Tid, VirtualPid};
use crate::process::fdinfo_field;
use crate::readiness::is_readable;
use crate::state::Supervisor;
use crate::tasks::Tasks;
use crate::time::{ClockId, SECOND};
use crate::timers::CpuClock;
use crate::timers::{EventfdId, OnClockJump, PosixTimer, Setting, Target, Timer, TimerId};
use crate::tracing::{Signal, set_siginfo};
use crate::wait::Channel;

pub fn alarm(supervisor: &mut Supervisor, call: &Syscall, seconds: u32) -> Handled {
    let target = Target::Signal(supervisor.tasks[call.tid].pid, TimerId::ITIMER, Signal::SIGALRM);
    let setting = Setting { value: u64::from(seconds) * SECOND, interval: 0 };
    let old = set_timer(supervisor, target, setting, OnClockJump::Ignore, None);
    Ok(Return(old.value.div_ceil(SECOND).cast_signed()))
}

pub fn setitimer(
    supervisor: &mut Supervisor,
    call: &Syscall,
    which: i32,
    new: Address,
    old_address: Address,
) -> Handled {
    let tid = call.tid;
    let new = supervisor.memory(tid).read_optional(new)?.unwrap_or_else(Itimerval::zeroed);
    let setting = Setting { value: new.it_value.to_nanoseconds(), interval: new.it_interval.to_nanoseconds() };
    let old = match itimer(supervisor, tid, which)? {
        target if which == libc::ITIMER_REAL => set_timer(supervisor, target, setting, OnClockJump::Ignore, None),
        target => supervisor.set_cpu_timer(target, CpuClock::Process(supervisor.tasks[tid].pid), setting),
    };
    supervisor.memory(tid).write_optional(old_address, &itimerval_of(old))?;
    Ok(Return(0))
}

pub fn getitimer(supervisor: &mut Supervisor, call: &Syscall, which: i32, result: Address) -> Handled {
    let setting = timer_setting(supervisor, itimer(supervisor, call.tid, which)?);
    supervisor.memory(call.tid).write(result, &itimerval_of(setting))?;
    Ok(Return(0))
}

fn itimer(supervisor: &Supervisor, tid: Tid, which: i32) -> Result<Target, Errno> {
    let signal = match which {
        libc::ITIMER_REAL => Signal::SIGALRM,
        libc::ITIMER_VIRTUAL => Signal::SIGVTALRM,
        libc::ITIMER_PROF => Signal::SIGPROF,
        _ => return Err(Errno::INVAL),
    };
    Ok(Target::Signal(supervisor.tasks[tid].pid, TimerId::ITIMER, signal))
}

/// `SIGEV_THREAD` needs no support: libc builds it on `SIGEV_THREAD_ID`.
pub fn timer_create(
    supervisor: &mut Supervisor,
    call: &Syscall,
    clock: ClockId,
    event: Address,
    result: Address,
) -> Handled {
    let memory = supervisor.memory(call.tid);
    let id = supervisor.timers.next_id();
    supervisor.cpu_clock(call.tid, clock)?;
    let timer = match memory.read_optional::<Sigevent>(event)? {
        None => PosixTimer { clock, signal: Signal::SIGALRM, value: id.0 as u64, thread: None },
        Some(event) => PosixTimer {
            clock,
            signal: if event.sigev_notify == libc::SIGEV_NONE { Signal::NONE } else { Signal(event.sigev_signo) },
            value: event.sigev_value,
            thread: match event.sigev_notify {
                libc::SIGEV_THREAD_ID => supervisor.tasks.real_tid(VirtualPid(event.sigev_notify_thread_id)),
                _ => None,
            },
        },
    };
    memory.write(result, &id.0)?;
    supervisor.timers.add_posix_timer(timer);
    Ok(Return(0))
}

fn posix_timer(supervisor: &Supervisor, tid: Tid, id: TimerId) -> Result<(Target, ClockId), Errno> {
    let timer = supervisor.timers.posix_timer(id).ok_or(Errno::INVAL)?;
    Ok((Target::Signal(supervisor.tasks[tid].pid, id, timer.signal), timer.clock))
}

pub fn timer_settime(
    supervisor: &mut Supervisor,
    call: &Syscall,
    id: TimerId,
    flags: i32,
    new: Address,
    old_address: Address,
) -> Handled {
    let tid = call.tid;
    let new: Itimerspec = supervisor.memory(tid).read_optional(new)?.ok_or(Errno::INVAL)?;
    let (target, clock) = posix_timer(supervisor, tid, id)?;
    let absolute = (flags & libc::TIMER_ABSTIME != 0).then_some(clock);
    let on_clock_jump =
        if absolute.is_some_and(ClockId::is_realtime) { OnClockJump::KeepDate } else { OnClockJump::Ignore };
    let old = match supervisor.cpu_clock(tid, clock)? {
        Some(clock) => {
            let used = absolute.map_or(0, |_| supervisor.cpu_time(clock));
            let value = new.it_value.to_nanoseconds();
            let value = if value == 0 { 0 } else { value.saturating_sub(used).max(1) };
            supervisor.set_cpu_timer(target, clock, Setting { value, interval: new.it_interval.to_nanoseconds() })
        }
        None => set_timer(supervisor, target, setting_of(supervisor, new, absolute), on_clock_jump, None),
    };
    supervisor.memory(tid).write_optional(old_address, &itimerspec_of(old))?;
    Ok(Return(0))
}

pub fn timer_gettime(supervisor: &mut Supervisor, call: &Syscall, id: TimerId, result: Address) -> Handled {
    let (target, _) = posix_timer(supervisor, call.tid, id)?;
    supervisor.memory(call.tid).write(result, &itimerspec_of(timer_setting(supervisor, target)))?;
    Ok(Return(0))
}

pub fn timer_delete(supervisor: &mut Supervisor, call: &Syscall, id: TimerId) -> Handled {
    let (target, _) = posix_timer(supervisor, call.tid, id)?;
    supervisor.disarm_timers(|other| other == target);
    Ok(Return(0))
}

/// Creates an eventfd, which takes the same flags and is read in the same way.
pub fn timerfd_create(supervisor: &mut Supervisor, call: &Syscall, clock: ClockId, flags: u64) -> Handled {
    let tid = call.tid;
    if supervisor.cpu_clock(tid, clock)?.is_some() {
        return Err(Errno::INVAL);
    }
    on_success(call.replaced_by(libc::SYS_eventfd2, [0, flags, 0, 0, 0, 0]), move |supervisor, fd| {
        if let Some(id) = eventfd_id(tid.as_pid(), Fd(fd as i32)) {
            supervisor.timers.timerfd_clocks.insert(id, clock);
        }
        Ok(fd)
    })
}

pub fn timerfd_settime(
    supervisor: &mut Supervisor,
    call: &Syscall,
    fd: Fd,
    flags: i32,
    new: Address,
    old_address: Address,
) -> Handled {
    let tid = call.tid;
    let new = supervisor.memory(tid).read(new)?;
    let id = timerfd(supervisor, tid, fd)?;
    let Some(eventfd) = supervisor.descriptor(tid, fd)?.dup.clone() else {
        return Ok(Unsupported("timerfd in an undumpable process"));
    };
    let absolute = (flags & libc::TFD_TIMER_ABSTIME != 0).then_some(supervisor.timers.timerfd_clocks[&id]);
    let on_clock_jump = match absolute.is_some_and(ClockId::is_realtime) {
        true if flags & libc::TFD_TIMER_CANCEL_ON_SET != 0 => OnClockJump::Cancel,
        true => OnClockJump::KeepDate,
        false => OnClockJump::Ignore,
    };
    if is_readable(&eventfd) {
        // Setting a timerfd discards the expirations that were not read.
        let _ = rustix::io::read(&eventfd, &mut [0; size_of::<u64>()]);
    }
    let setting = setting_of(supervisor, new, absolute);
    let was_cancelled =
        supervisor.timers.take_cancelled(id) && on_clock_jump == OnClockJump::Cancel && setting.value > 0;
    let old = set_timer(supervisor, Target::Timerfd(id), setting, on_clock_jump, Some(eventfd));
    if was_cancelled {
        return Err(Errno::CANCELED);
    }
    supervisor.memory(tid).write_optional(old_address, &itimerspec_of(old))?;
    Ok(Return(0))
}

pub fn timerfd_gettime(supervisor: &mut Supervisor, call: &Syscall, fd: Fd, result: Address) -> Handled {
    let setting = timer_setting(supervisor, Target::Timerfd(timerfd(supervisor, call.tid, fd)?));
    supervisor.memory(call.tid).write(result, &itimerspec_of(setting))?;
    Ok(Return(0))
}

/// Converts an `itimerspec`, whose value is relative unless it is `absolute` on some clock. A time
/// that has passed expires at once.
fn setting_of(supervisor: &Supervisor, spec: Itimerspec, absolute: Option<ClockId>) -> Setting {
    let clock = &supervisor.clock;
    let interval = spec.it_interval.to_nanoseconds();
    if spec.it_value.to_nanoseconds() == 0 {
        return Setting { value: 0, interval };
    }
    let deadline = match absolute {
        Some(id) => clock.deadline_at(id, spec.it_value),
        None => clock.deadline_after(spec.it_value),
    };
    Setting { value: clock.until(deadline).max(1), interval }
}

fn itimerspec_of(Setting { value, interval }: Setting) -> Itimerspec {
    Itimerspec { it_interval: Timespec::from_nanoseconds(interval), it_value: Timespec::from_nanoseconds(value) }
}

fn itimerval_of(Setting { value, interval }: Setting) -> Itimerval {
    Itimerval { it_interval: Timeval::from_nanoseconds(interval), it_value: Timeval::from_nanoseconds(value) }
}

fn eventfd_id(pid: Pid, fd: Fd) -> Option<EventfdId> {
    fdinfo_field(pid, fd, "eventfd-id:")?.parse().ok().map(EventfdId)
}

/// Fires the timer with the earliest deadline.
pub fn fire_next_timer(supervisor: &mut Supervisor) {
    let Some(timer) = supervisor.timers.next() else { return };
    let target = timer.target;
    if let (Target::Timerfd(id), Some(eventfd)) = (target, timer.eventfd.as_ref()) {
        // Other fds may refer to a closed one. An expiration that was never read is the hint to check.
        if timer.interval > 0 && is_readable(eventfd) && !is_eventfd_open(&supervisor.tasks, id) {
            return supervisor.timers.disarm(target);
        }
        // This fails only if the counter is at its maximum.
        let _ = rustix::io::write(eventfd, &1_u64.to_le_bytes());
    }
    supervisor.tasks.waiters.notify(&Channel::Anything);
    supervisor.timers.rearm(target);
    signal_expiry(supervisor, target);
}

/// Sends the signal of a timer that has expired, if it has one.
pub fn signal_expiry(supervisor: &mut Supervisor, target: Target) {
    if let Target::Signal(pid, id, signal) = target
        && signal != Signal::NONE
        && supervisor.tasks.is_alive(pid)
    {
        queue_timer_signal(supervisor, pid, id, signal);
    }
}

/// Sends the `SIGSTOP` that stands in for the signal of an expired timer, if there is one.
pub fn announce_expired_timers(tasks: &Tasks, pid: Pid) {
    if !tasks[pid].expired_timers.is_empty() {
        // This fails only if the process is exiting.
        let _ = signal::kill(pid, signal::Signal::SIGSTOP);
    }
}

/// Exchanges the `SIGSTOP` at which a thread has stopped for the signal of an expired timer.
/// Returns `None` if there is none, and so the `SIGSTOP` is real.
pub fn take_timer_signal(supervisor: &mut Supervisor, tid: Tid) -> io::Result<Option<Signal>> {
    let pid = supervisor.tasks[tid].pid;
    let Some((id, signal)) = supervisor.tasks[pid].expired_timers.pop_front() else { return Ok(None) };
    announce_expired_timers(&supervisor.tasks, pid);
    let (si_code, si_value) =
        supervisor.timers.posix_timer(id).map_or((libc::SI_KERNEL, 0), |timer| (libc::SI_TIMER, timer.value));
    set_siginfo(tid, &Siginfo { si_signo: signal.0, si_code, si_pid: id.0, si_value, ..Siginfo::zeroed() })?;
    supervisor.tasks.waiters.notify(&Channel::Signals(pid));
    Ok(Some(signal))
}

/// Arms a timer, or disarms it if the value is 0. Returns its previous setting.
fn set_timer(
    supervisor: &mut Supervisor,
    target: Target,
    new: Setting,
    on_clock_jump: OnClockJump,
    eventfd: Option<Rc<OwnedFd>>,
) -> Setting {
    let now = supervisor.clock.now();
    let old = supervisor.timers.setting(target, now);
    if new.value == 0 {
        supervisor.timers.disarm(target);
    } else {
        let deadline = now.saturating_add(new.value);
        supervisor.timers.arm(Timer { target, deadline, interval: new.interval, on_clock_jump, eventfd });
    }
    old
}

fn timerfd(supervisor: &Supervisor, tid: Tid, fd: Fd) -> Result<EventfdId, Errno> {
    let id = *supervisor.descriptor(tid, fd)?.eventfd_id.get_or_init(|| eventfd_id(tid.as_pid(), fd));
    id.filter(|id| supervisor.timers.timerfd_clocks.contains_key(id)).ok_or(Errno::INVAL)
}

fn timer_setting(supervisor: &Supervisor, target: Target) -> Setting {
    supervisor.cpu_timer_setting(target).unwrap_or_else(|| supervisor.timers.setting(target, supervisor.clock.now()))
}

/// Fails the read of a timerfd with `ECANCELED` if a jump of the date has cancelled it.
pub fn check_timerfd_cancelled(supervisor: &mut Supervisor, tid: Tid, file: &Descriptor) -> Result<(), Errno> {
    let Some(dup) = &file.dup else { return Ok(()) };
    if !supervisor.timers.has_cancelled()
        || !timerfd(supervisor, tid, file.fd).is_ok_and(|id| supervisor.timers.take_cancelled(id))
    {
        return Ok(());
    }
    // The jump has made it readable.
    rustix::io::read(dup, &mut [0; size_of::<u64>()])?;
    Err(Errno::CANCELED)
}

fn queue_timer_signal(supervisor: &mut Supervisor, pid: Pid, id: TimerId, signal: Signal) {
    let expired = &mut supervisor.tasks[pid].expired_timers;
    // The signal of a timer is never pending twice.
    if !expired.contains(&(id, signal)) {
        expired.push_back((id, signal));
    }
    announce_expired_timers(&supervisor.tasks, pid);
    let thread = supervisor.timers.posix_timer(id).and_then(|timer| timer.thread);
    let thread = thread.or_else(|| supervisor.recipient_thread(pid, signal));
    // If all threads block the signal, one has to run all the same, to make it pending.
    if let Some(tid) = thread.or(supervisor.tasks[pid].threads.first().copied()) {
        supervisor.interrupt(tid);
    }
}

/// Returns whether any tracee still has an fd for an eventfd.
fn is_eventfd_open(tasks: &Tasks, id: EventfdId) -> bool {
    tasks.all_fds().any(|(tid, fd)| eventfd_id(tid.as_pid(), fd) == Some(id))
}
