//! Chooses between virtual and real time for TCP and UDP programs, and registers their hostnames.

use std::io;
use std::path::Path;

use splitbrain_core::base::log_target::PROCESSES;
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_orchestrator::{NodeSpec, OptionRequirement, ProgramNetwork, Runtime};
use splitbrain_os::features::{HostFeature, needs_linux};
use splitbrain_os::platform::platform;

use crate::context::TimeMode;
use crate::launcher::unusable_option;
use crate::process::Processes;

const LOCALHOST: &str = "network=localhost";

impl Processes {
    /// Returns whether a program with a network of its own runs in virtual time. Services outside of the run know no other
    /// clock than that of the machine.
    ///
    /// # Errors
    /// The user wants virtual time, and this machine has none for such programs. Or an option cannot work in this run.
    pub(super) fn uses_supervisor(&mut self, program: &NodeSpec) -> Result<bool, SystemError> {
        if !platform().is_linux() {
            return Err(needs_linux("run a TCP or UDP program"));
        }
        let mode = self.context.time_mode;
        let wants_virtual_time = mode == TimeMode::Virtual || mode == TimeMode::Auto && program.outside.is_empty();
        let option = program.option_requiring(OptionRequirement::PrivateDirectories);
        if self.confinement.is_some()
            && let Some(option) = option
        {
            return Err(unusable_option(option, "`master grade` chooses the user and the directory of its sandboxes"));
        }
        if mode == TimeMode::OnlyShims {
            return Err(no_virtual_time("that needs the supervisor, which `--time shims` rules out"));
        }
        if !wants_virtual_time {
            let why = if mode == TimeMode::Auto { "`outside` selects real time" } else { "this run uses real time" };
            check_real_time_options(program, why)?;
            return Ok(false);
        }
        let Some(reason) = HostFeature::Ptrace.refusal(&self.context.executable) else { return Ok(true) };
        let remedy = HostFeature::Ptrace.remedy();
        if mode == TimeMode::Virtual || self.context.lacks(HostFeature::NetworkDevices) {
            return Err(no_virtual_time(&format!("{reason}; {remedy}")));
        }
        check_real_time_options(program, &format!("{reason}; {remedy}"))?;
        log::warn!(target: PROCESSES, "programs with sockets fall back to real time: {reason}");
        self.context.note_unsupervised("a program with sockets", Runtime::RealTime);
        Ok(false)
    }

    /// Adds nodes to the hosts file, with their aliases and the outside services of their program.
    pub(super) fn add_to_hosts(&mut self, names: &[NodeName], program: &NodeSpec) -> Result<(), SystemError> {
        let is_localhost = program.network == Some(ProgramNetwork::Localhost);
        if is_localhost != self.hosts.is_localhost && !self.hosts.names.is_empty() {
            return Err(unusable_option(LOCALHOST, "either all programs with sockets in a run must have it, or none"));
        }
        self.hosts.is_localhost = is_localhost;
        for service in program.services.all() {
            self.hosts.services.add(service);
        }
        self.hosts.is_dual |= program.network == Some(ProgramNetwork::Dual);
        for &server in names.iter().filter(|name| name.is_server()) {
            let aliases = program.names.iter().map(|alias| self.hosts.fill_in(alias, server, Path::new("")));
            self.hosts.aliases.insert(server, aliases.collect());
            if let Some(alias) = self.hosts.ambiguous_alias(server) {
                return Err(unusable_option("names", &format!("another service has the name `{alias}` too")));
            }
        }
        self.hosts.add(names, &program.outside)?;
        // Images with the same COMMAND, which is often empty, are still different programs.
        let image = program.image.iter().map(|image| &image.file);
        self.hosts.note_command(names, &Vec::from_iter(image.chain(&program.words).cloned()));
        for &member in names.iter().filter(|name| self.hosts.services.of(**name).is_some()) {
            // Only people use the link. It exists after a restart, and some file systems have none.
            let _ =
                std::os::unix::fs::symlink(member.to_string(), self.nodes.join(self.hosts.services.name_of(member)));
        }
        Ok(())
    }
}

fn no_virtual_time(why: &str) -> SystemError {
    SystemError { attempt: "run a TCP or UDP program in virtual time".to_owned(), source: io::Error::other(why) }
}

/// Refuses the options of `run` that need virtual time. `why` says why this run has none.
fn check_real_time_options(program: &NodeSpec, why: &str) -> Result<(), SystemError> {
    for requirement in [OptionRequirement::PrivateDirectories, OptionRequirement::Supervisor] {
        if let Some(option) = program.option_requiring(requirement) {
            return Err(unusable_option(option, &format!("it needs virtual time, but {why}")));
        }
    }
    Ok(())
}
