//! Tracks whether a program is still handling the last line that was typed, and what the master knows about that.

use nix::libc;
use splitbrain_core::wire::supervisor::ConsoleStatus;

use crate::abi::Address;
use crate::arch;
use crate::ids::Tid;
use crate::tasks::Tasks;

#[derive(Default)]
pub struct ConsoleProgress {
    /// What the master knows about the console.
    reported: ConsoleStatus,
    /// The thread that has read the last typed line, until any thread asks for the next one.
    line_reader: Option<Tid>,
}

impl ConsoleProgress {
    /// Notes that a thread reads stdin.
    pub fn note_read(&mut self, tid: Tid, has_input: bool) {
        self.line_reader = has_input.then_some(tid);
    }

    /// A reader that polls any fd is taken to be back in its event loop.
    pub fn is_handling_line(&self, tasks: &Tasks) -> bool {
        let Some(reader) = self.line_reader.filter(|tid| tasks.thread(*tid).is_some()) else { return false };
        let Some(wait) = tasks.wait(reader) else { return false };
        match wait.syscall.number() {
            arch::SYS_epoll_wait | libc::SYS_epoll_pwait | libc::SYS_epoll_pwait2 => false,
            arch::SYS_select | libc::SYS_pselect6 => {
                let fd_count: u64 = wait.syscall.decode();
                fd_count == 0
            }
            arch::SYS_poll | libc::SYS_ppoll => {
                let (_pollfds, fd_count): (Address, u64) = wait.syscall.decode();
                fd_count == 0
            }
            _ => true,
        }
    }

    /// Returns the status if the master does not know it yet.
    pub fn report(&mut self, status: ConsoleStatus) -> Option<ConsoleStatus> {
        if status == self.reported {
            return None;
        }
        self.reported = status;
        Some(status)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_status_is_reported_once() {
        let mut console = ConsoleProgress::default();
        let busy = ConsoleStatus { is_busy: true, ..ConsoleStatus::default() };
        assert_eq!(console.report(busy), Some(busy));
        assert_eq!(console.report(busy), None);
    }
}
