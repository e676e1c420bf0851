//! The launcher: a child of the supervisor that asks to be traced, restricts itself, and executes a command.

use std::convert::Infallible;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::{env, fs, io};

use nix::sys::ptrace;
use nix::sys::signal::{SigSet, Signal, raise};
use nix::unistd::setpgid;
use rustix::thread::CapabilitySet;
use splitbrain_container::{
    Executable, SERVER_CAPABILITIES, SMALL_ALLOCATOR, TURN_SECONDS, keep_capabilities, program_variable,
    unescape_variables,
};
use splitbrain_core::wire::assertion::ASSERTION_VARIABLES;
use splitbrain_os::diagnostic_log;

use crate::arch::set_inherited_traps;
use crate::ids::Pid;
use crate::machine::limits::Limits;
use crate::seccomp::install_filter;
use crate::syscalls::Profile;

/// A cache that the first run wrote would change the addresses, and so the order of sets, in the second.
const NO_BYTECODE_CACHE: (&str, &str) = ("PYTHONDONTWRITEBYTECODE", "1");
/// With the one CPU that a node has, a stall would hold all goroutines.
const GO_THREADS: (&str, &str) = ("GOMAXPROCS", "4");

/// The name and the value of an environment variable.
pub type Variable = (&'static str, String);

/// What a launcher starts. A program may signal its whole process group, so it gets one of its own.
pub struct TracedCommand<'a> {
    pub profile: Profile,
    pub argv: &'a [String],
    /// What it gets besides the node's environment.
    pub variables: &'a [Variable],
    pub streams: [OwnedFd; 3],
    pub directory: Option<PathBuf>,
}

impl TracedCommand<'_> {
    /// Returns the launcher, which stops before it executes the command.
    pub fn spawn(self) -> io::Result<Pid> {
        let Self { profile, argv, variables, streams, directory } = self;
        if let Some(directory) = &directory {
            // The child could not report that it cannot enter this.
            fs::metadata(directory.join("."))?;
        }
        splitbrain_sys::fork_to_exec(streams, || {
            setpgid(Pid::from_raw(0), Pid::from_raw(0))?;
            if let Some(directory) = &directory {
                env::set_current_dir(directory)?;
            }
            exec_traced(profile, argv, variables)
        })
    }
}

/// Lets the parent trace this process, and executes `argv`. Returns only on failure.
fn exec_traced(profile: Profile, argv: &[String], variables: &[Variable]) -> io::Result<Infallible> {
    let executable = Executable { words: argv, is_foreign: profile.is_foreign };
    become_tracee(profile)?;
    Err(executable.exec(|command| {
        for (variable, _) in SMALL_ALLOCATOR {
            command.env_remove(variable);
        }
        unescape_variables(command.env_remove(TURN_SECONDS).env_remove(diagnostic_log::INHERITED));
        command.envs(variables.iter().cloned());
        let mut defaults = Vec::from(ASSERTION_VARIABLES);
        defaults.extend(profile.has_stalls.then_some(GO_THREADS));
        // An image inherits no variables, and leaves no files for the next run.
        if !profile.is_in_image {
            // Without this variable Python seeds its hashes with `getrandom`, and so from the run's seed.
            command.env_remove("PYTHONHASHSEED");
            defaults.push(NO_BYTECODE_CACHE);
        }
        command.envs(defaults.into_iter().filter(|(variable, _)| program_variable(variable).is_none()))
    }))
}

fn become_tracee(profile: Profile) -> io::Result<()> {
    ptrace::traceme()?;
    // The supervisor sets its ptrace options during this stop.
    raise(Signal::SIGSTOP)?;
    // Nothing of the shell that has started the master may reach the program.
    splitbrain_sys::reset_signal_actions();
    SigSet::empty().thread_set_mask()?;
    // The resident pages decide how `spin/` compares memory. This fails only on a kernel without huge pages.
    let _ = nix::sys::prctl::set_thp_disable(true);
    Limits::default().apply_to_this_process()?;
    keep_capabilities(if profile.is_ordinary_user { CapabilitySet::empty() } else { SERVER_CAPABILITIES })?;
    set_inherited_traps()?;
    install_filter(profile)
}
