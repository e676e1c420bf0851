//! Runs gdb or a shell on the user's terminal.

use std::io;
use std::process::{Child, Command};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use splitbrain_core::base::Verdict;
use splitbrain_orchestrator::Interruption;

/// A child that gets Ctrl-C in place of `master`, and ends with it.
pub struct TerminalChild {
    child: Child,
    interruption: Interruption,
}

impl TerminalChild {
    pub fn spawn(command: &mut Command, interruption: &Interruption) -> io::Result<Self> {
        let spawned = Self { child: command.spawn()?, interruption: interruption.clone() };
        interruption.cancellation().delegate();
        // An interactive shell ignores SIGTERM. This fails only if the child has exited.
        interruption.register_node(spawned.pid(), |pid| _ = kill(pid, Signal::SIGHUP));
        Ok(spawned)
    }

    pub fn has_exited(&mut self) -> bool {
        !matches!(self.child.try_wait(), Ok(None))
    }

    pub fn wait(mut self) -> io::Result<Verdict> {
        let status = self.child.wait();
        self.interruption.unregister_node(self.pid());
        // The child has handled each Ctrl-C itself, so there is no cancelled work to report.
        let _ = self.interruption.cancellation().forbid();
        Ok(if status?.success() { Verdict::Passed } else { Verdict::Failed })
    }

    fn pid(&self) -> Pid {
        Pid::from_raw(self.child.id().cast_signed())
    }
}
