//! Starts a TCP or UDP program in real time, with a TUN device. Its host is in `../real_time_hosts`.

use std::os::unix::process::CommandExt as _;

use splitbrain_container::{DeviceConfig, NodeNamespaces, RawPath, escape_variable, node_command};
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_orchestrator::{Beginning, Host, NodeSpec, ReadinessSigns};
use splitbrain_protocols::node::DATA_FOLDER;

use crate::cpus::unpin;
use crate::launcher::{fix_environment, open_log};
use crate::node_process::NodeProcess;
use crate::pipes::NodePipes;
use crate::process::{Processes, check_working_directory, create_directory};
use crate::real_time_hosts::{DeviceHost, StartedNode};

impl Processes {
    pub(super) fn spawn_with_device(
        &mut self,
        name: NodeName,
        program: &NodeSpec,
        beginning: Beginning,
    ) -> Result<Box<dyn Host>, SystemError> {
        let started = match self.prepared_with_device.remove(&name) {
            Some(started) => started,
            None => {
                self.add_to_hosts(&[name], program)?;
                self.start_with_device(name, program, beginning)?
            }
        };
        let log_start = started.log_start;
        let log_pipe = started.log_pipe.clone();
        let (child, network, storage) = started.await_network(name)?;
        self.storage_of(name).get().keep_mount(storage);
        let log = self.directory_of(name).join("log");
        let watchdog = self.watchdog()?;
        let interruption = self.context.interruption.clone();
        let mut pipes = NodePipes::new(child, name, NodeProcess::Guard, log, watchdog, interruption)?;
        pipes.log.pipe = Some(log_pipe);
        let signs = ReadinessSigns::of(program, name)?;
        let hosts = self.hosts.path.clone();
        Ok(Box::new(DeviceHost::new(pipes, network, self.context.executable.clone(), signs, log_start, hosts)))
    }

    /// Starts a server, or a client in which commands can run.
    pub(super) fn start_with_device(
        &mut self,
        name: NodeName,
        program: &NodeSpec,
        beginning: Beginning,
    ) -> Result<StartedNode, SystemError> {
        assert!(self.confinement.is_none(), "confined programs run in virtual time");
        // Programs that run in real time work at the same time.
        unpin();
        let storage = self.storage_of(name).get();
        storage.note_unsupervised_start(name.is_server() && beginning.may_be_wiped);
        let wipe = self.last_wipe(name);
        let data = self.data_of(name);
        create_directory(&data)?;
        let log = open_log(&self.directory_of(name).join("log"))?;
        let mut command = node_command(&self.context.executable, std::process::id());
        fix_environment(&mut command);
        command.env(DATA_FOLDER, &data).arg0(name.to_string()).args(["guard", "--"]);
        let fill_in = |word: &String| self.hosts.fill_in_at_start(word, name, &self.data_as_seen_by(name));
        let directory = if name.is_server() { program.folder.path().map(fill_in) } else { None };
        if let Some(directory) = &directory {
            check_working_directory(directory, name)?;
            command.current_dir(directory);
        }
        let outside = program.outside.iter().map(|service| self.hosts.route_to(service)).collect();
        let device = Some(DeviceConfig {
            address: self.hosts.address_of(name),
            hosts: RawPath::from(&self.hosts.path),
            outside,
        });
        let files = self.files_of(name, program, directory.as_deref())?.map(|files| storage.holding(&files));
        let files =
            files.transpose().map_err(SystemError::while_trying(|| format!("create the directories of {name}")))?;
        let namespaces =
            NodeNamespaces { name: self.hosts.services.name_of(name), files, device, ..NodeNamespaces::default() };
        if name.is_server() {
            command.args(program.words.iter().map(fill_in));
            command.envs(program.environment.iter().map(|(name, value)| (escape_variable(name), fill_in(value))));
        }
        StartedNode::start(&namespaces, wipe, &mut command, log, storage.mount().as_ref())
    }
}
