//! The CPU time of threads and processes, and the timers that count it.
//!
//! Computing takes no virtual time, and sleeping uses no CPU. So a thread is charged only for the
//! virtual time that passes while it busy-waits. A loop that waits for CPU time therefore ends.

use nix::libc;
use rustix::io::Errno;

use crate::ids::{Tid, VirtualPid};
use crate::state::Supervisor;
use crate::syscalls::timers::signal_expiry;
use crate::time::{ClockId, Nanoseconds};
use crate::timers::{CpuClock, CpuTimer, Setting, Target};

impl Supervisor {
    /// Resolves a clock id of a thread. Returns `None` for a clock that does not count CPU time.
    pub fn cpu_clock(&self, tid: Tid, clock: ClockId) -> Result<Option<CpuClock>, Errno> {
        // A negative id has the complement of a pid above three bits: see `MAKE_PROCESS_CPUCLOCK` in Linux.
        const IS_THREAD: i32 = 4;
        const IS_FD: i32 = 3;
        let (is_thread, owner) = match clock.0 {
            libc::CLOCK_PROCESS_CPUTIME_ID => (false, 0),
            libc::CLOCK_THREAD_CPUTIME_ID => (true, 0),
            0..=9 | libc::CLOCK_TAI => return Ok(None),
            id @ ..0 if id & IS_FD != IS_FD => (id & IS_THREAD != 0, !(id >> 3)),
            _ => return Err(Errno::INVAL),
        };
        let owner = if owner == 0 { tid } else { self.tasks.real_tid(VirtualPid(owner)).ok_or(Errno::INVAL)? };
        Ok(Some(if is_thread { CpuClock::Thread(owner) } else { CpuClock::Process(self.tasks[owner].pid) }))
    }

    pub fn cpu_time(&self, clock: CpuClock) -> Nanoseconds {
        match clock {
            CpuClock::Process(pid) => self.tasks.process(pid).map_or(0, |process| process.cpu_time),
            CpuClock::Thread(tid) => self.tasks.thread(tid).map_or(0, |thread| thread.cpu_time),
        }
    }

    /// Adds to the CPU time of a thread, and fires the timers that this makes expire.
    pub fn charge_cpu_time(&mut self, tid: Tid, time: Nanoseconds) {
        let pid = self.tasks[tid].pid;
        self.tasks[tid].cpu_time += time;
        self.tasks[pid].cpu_time += time;
        let (clocks, mut expired) = ([CpuClock::Thread(tid), CpuClock::Process(pid)], Vec::new());
        for CpuTimer { target, setting, .. } in self.cpu_timers.iter_mut().filter(|timer| clocks.contains(&timer.clock))
        {
            setting.value = setting.value.saturating_sub(time);
            if setting.value == 0 {
                expired.push(*target);
                setting.value = setting.interval;
            }
        }
        self.cpu_timers.retain(|timer| timer.setting.value > 0);
        for target in expired {
            signal_expiry(self, target);
        }
    }

    /// Returns the setting of a timer, if it is armed on a CPU clock.
    pub fn cpu_timer_setting(&self, target: Target) -> Option<Setting> {
        self.cpu_timers.iter().find(|timer| timer.target == target).map(|timer| timer.setting)
    }

    /// Arms a timer, or disarms it if the value is 0. Returns its previous setting.
    pub fn set_cpu_timer(&mut self, target: Target, clock: CpuClock, setting: Setting) -> Setting {
        let old = self.cpu_timer_setting(target).unwrap_or_default();
        self.disarm_timers(|other| other == target);
        self.cpu_timers.extend((setting.value > 0).then_some(CpuTimer { target, clock, setting }));
        old
    }

    /// Disarms timers on any kind of clock.
    pub fn disarm_timers(&mut self, matches: impl Fn(Target) -> bool) {
        self.cpu_timers.retain(|timer| !matches(timer.target));
        self.timers.disarm_where(matches);
    }
}
