//! The interface through which the orchestrator starts nodes and reaches their files.

use std::collections::BTreeSet;
use std::path::PathBuf;

use splitbrain_core::base::{NodeKind, NodeName, SystemError};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_orchestrator::{
    Beginning, FailureMoment, Host, NodeFiles, NodeStart, OptionRequirement, RunLoops, ServerProgram, Spawner,
    StackDigest, Transport,
};

use crate::context::TimeMode;
use crate::cpus::on_all_cpus;
use crate::launcher::unusable_option;
use crate::listener::listener_below;
use crate::node_process::NodeProcess;
use crate::process::Processes;
use crate::process::wipes::data_files;
use crate::reruns;
use crate::stacks::StackCollector;
use crate::starting;

impl Spawner for Processes {
    fn run_begins_by_wall_clock(&self) -> bool {
        self.context.time_mode == TimeMode::Wall
    }

    fn fallbacks(&self) -> Vec<Finding> {
        let fallbacks = self.context.fallbacks.borrow();
        let warnings = fallbacks.iter().map(|message| Finding::new(Code::HostFallback, message));
        self.context.unsupervised.borrow().iter().cloned().chain(warnings).collect()
    }

    fn missing_supervisor(&self) -> Option<String> {
        self.context.missing_supervisor()
    }

    fn runs_nodes_in_parallel(&self) -> bool {
        true
    }

    fn fill_in(&self, word: &str, server: NodeName) -> String {
        self.hosts.fill_in(word, server, &self.data_as_seen_by(server))
    }

    fn files(&mut self, name: NodeName) -> NodeFiles {
        NodeFiles::Folder(self.directory_of(name).join("data"))
    }

    fn log_of(&self, name: NodeName) -> Option<PathBuf> {
        Some(self.directory_of(name).join("log"))
    }

    fn files_of_socket_program(&self, name: NodeName) -> Option<NodeFiles> {
        Some(NodeFiles::Folder(self.data_of(name)))
    }

    fn prepared_listener(&self) -> Option<(NodeName, Transport)> {
        self.prepared.iter().find_map(|(name, (_, pipes))| match pipes.process {
            NodeProcess::Guard(guard) => Some((*name, listener_below(guard)?)),
            NodeProcess::Node(_) => None,
        })
    }

    fn save_stacks(&self, failure: &FailureMoment<'_>) -> StackDigest {
        self.context.stacks.as_ref().map(|stacks| stacks.save(failure)).unwrap_or_default()
    }

    fn files_surviving_wipe(&self, name: NodeName) -> BTreeSet<PathBuf> {
        let Some(confinement) = &self.confinement else { return BTreeSet::new() };
        confinement.scratch_directories(name).iter().flat_map(data_files).collect()
    }

    fn note_removal(&mut self, server: NodeName) {
        self.hosts.removed.insert(server);
    }

    fn move_server(&mut self, server: NodeName) -> bool {
        self.hosts.move_server(server)
    }

    fn note_wipe(&mut self, name: NodeName) {
        if let Some(roots) = self.image_roots.get_mut(&name) {
            roots.note_wipe();
        }
        if self.confinement.as_ref().is_none_or(|confinement| confinement.shares_host_files()) {
            self.watch_for_old_files(name);
        }
    }

    fn gap_after_wipe(&self, name: NodeName) -> Option<Finding> {
        self.wipe_gap(name)
    }

    fn file_hints(&self) -> Vec<Finding> {
        self.hints_on_files()
    }

    fn loops(&self) -> Option<&RunLoops> {
        Some(&self.context.loops)
    }

    fn obstacle_to_rerun(&self) -> Option<String> {
        reruns::obstacle(&self.context, &self.nodes)
    }

    fn reset(&mut self) -> Result<(), SystemError> {
        // This ends the prepared processes, and removes the private directories.
        *self = Self { confinement: self.confinement.take(), is_rerun: true, ..self.without_nodes() };
        self.forget_idle_nodes();
        // Each must be found again at the same start, which may be the one that was abandoned.
        self.context.fallbacks.take();
        if let Some(stacks) = &mut self.context.stacks {
            *stacks = StackCollector::new(&self.context.interruption);
        }
        let attempt = || "reset the files of the run, to start it again".to_owned();
        if let Some(confinement) = &self.confinement {
            confinement.reset().map_err(SystemError::while_trying(attempt))?;
        }
        reruns::reset_files(&self.context, &self.nodes).map_err(SystemError::while_trying(attempt))
    }

    fn prepare(
        &mut self,
        names: &[NodeName],
        program: &ServerProgram,
        beginning: Beginning,
    ) -> Result<(), SystemError> {
        if let Some(program) = program.networked() {
            self.add_to_hosts(names, program)?;
            if self.uses_supervisor(program)? {
                return Ok(());
            }
            for name in names {
                let started = self.start_with_device(*name, program, beginning)?;
                self.prepared_with_device.insert(*name, started);
            }
            return Ok(());
        }
        // How an unknown program has to start is only known when the first node has begun. The names of Maelstrom are
        // an exception: its programs mostly run under a supervisor.
        let is_unknown = program.spec().is_some_and(|spec| !self.context.runtimes.borrow().contains_key(&spec.words));
        let has_other_names = names.iter().any(|name| name.kind != NodeKind::Node);
        let has_servers = names.iter().any(|name| name.is_server());
        let awaits_first_start = is_unknown && has_other_names && has_servers;
        if names.len() < 2 || awaits_first_start {
            return Ok(());
        }
        // The first attempt may have started them one by one.
        if self.is_rerun {
            return Ok(());
        }
        // Most of these processes run already.
        if self.context.residents.is_some() {
            return Ok(());
        }
        // The start of a program takes long, so all CPUs help. A program that has begun joins the master's
        // CPU.
        on_all_cpus(|| {
            for name in names {
                self.start_early(*name, program, beginning)?;
            }
            Ok(())
        })
    }

    fn spawn(&mut self, node: NodeStart<'_>) -> Result<Box<dyn Host>, SystemError> {
        let NodeStart { name, program, lines, beginning, disk, .. } = node;
        if let Some(networked) = program.networked() {
            if self.uses_supervisor(networked)? {
                self.add_to_hosts(&[name], networked)?;
                let launcher = self.launcher(name, program, beginning, disk)?;
                return self.spawn_supervised(&launcher, networked, lines);
            }
            return self.spawn_with_device(name, networked, beginning);
        }
        if let Some(option) =
            program.spec_of(name).and_then(|spec| spec.option_requiring(OptionRequirement::Supervisor))
        {
            if !self.context.time_mode.allows_supervisor() {
                return Err(unusable_option(option, "it needs the supervisor, which this value of `--time` rules out"));
            }
            if let Some(why) = self.context.missing_supervisor() {
                return Err(unusable_option(option, &why));
            }
        }
        let launcher = self.launcher(name, program, beginning, disk)?;
        starting::spawn(launcher, self.prepared.remove(&name), lines)
    }
}
