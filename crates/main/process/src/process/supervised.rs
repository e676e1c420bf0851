//! Starts a TCP or UDP program in virtual time, under a supervisor.

use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use splitbrain_container::{
    AdapterCommands, NetworkConfig, NodeNamespaces, OwnFiles, PROJECT_FOLDER, RawPath, escape_variable,
    link_entries_of_copy,
};
use splitbrain_core::addresses::SHARED_ADDRESS;
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_core::gateway::Access;
use splitbrain_core::run_directory::remove_tree;
use splitbrain_orchestrator::{
    Host, LineCapture, NodeSpec, Ports, ReadinessProbe, ReadinessSigns, Runtime, WorkingDirectory,
};
use splitbrain_os::features::HostFeature;
use splitbrain_protocols::node::DATA_FOLDER;

use crate::launcher::Launcher;
use crate::private_directories::NodeMounts;
use crate::process::images::ImageStart;
use crate::process::{Processes, absolute, check_working_directory, create_directory};
use crate::process_host::ProcessHost;
use crate::storage::NodeStorage;

impl Processes {
    /// Starts a server, or a client in which commands can run, under a supervisor.
    pub(super) fn spawn_supervised(
        &mut self,
        launcher: &Launcher,
        program: &NodeSpec,
        lines: LineCapture,
    ) -> Result<Box<dyn Host>, SystemError> {
        let name = launcher.name;
        let data = self.data_of(name);
        create_directory(&data)?;
        self.renames_nodes = true;
        let spec = if name.is_server() { program.image.as_ref() } else { None };
        let image = spec.map(|spec| self.prepare_image(name, spec, &program.words)).transpose()?;
        let storage = launcher.storage.get();
        let commands = self.create_output_directory(launcher)?;
        let fill_in = |word: &String| self.hosts.fill_in_at_start(word, name, &data);
        let has_program = !program.words_of(name.kind).is_empty();
        let directory = program.folder.path().filter(|_| has_program).map(fill_in);
        let files = if image.is_some() { None } else { self.files_of(name, program, directory.as_deref())? };
        let mut variables = vec![(DATA_FOLDER.to_owned(), data.display().to_string())];
        let mut network = NetworkConfig {
            hostname: self.hosts.services.name_of(name),
            services: self.hosts.services.clone(),
            address: if self.hosts.is_localhost { SHARED_ADDRESS } else { self.hosts.address_of(name) },
            hosts: RawPath::from(&self.hosts.path),
            output_directory: RawPath::from(&commands),
            project_directory: self.prepare_project(name, program, files.as_ref())?,
            working_directory: None,
            access: None,
            driver: match &program.driver {
                Some(words) if !name.is_server() => Some(words.iter().map(fill_in).collect()),
                _ => None,
            },
            lookups: launcher.beginning.lookups,
        };
        let signs = ReadinessSigns::of(program, name)?;
        let mut words: Vec<_> = program.words_of(name.kind).iter().map(fill_in).collect();
        if let Some(image) = &image {
            words.clone_from(&image.words);
            variables.extend(image.environment.iter().map(|(name, value)| (escape_variable(name), value.clone())));
            network.project_directory = Some(image.mounts.working_directory.clone());
        }
        if program.has_terminal(name.kind) {
            // Programs then neither move the cursor nor choose colors.
            variables.push(("TERM".to_owned(), "dumb".to_owned()));
        }
        if !words.is_empty() {
            variables.extend(program.environment.iter().map(|(name, value)| (escape_variable(name), fill_in(value))));
            network.working_directory = self.working_directory(name, program, &data)?;
        }
        network.access = self.access_of(name, program, signs.port);
        let log_start = launcher.log_length();
        let last_mount = storage.mount();
        let private = self.private_directories(name, program, files, image.as_ref(), &storage, last_mount.as_ref())?;
        let (mut pipes, mount) = launcher.start_with_network(network, &variables, &words, &private)?;
        drop(last_mount);
        launcher.collect_stacks_of(&pipes);
        match (image, mount) {
            (Some(ImageStart { mounts, stop_signal, .. }), Some(root)) => {
                pipes.stop_signal = stop_signal;
                self.image_roots.get_mut(&name).expect("the image was prepared").keep(mounts, root);
            }
            (None, Some(mount)) => storage.keep_mount(mount),
            (_, None) => {}
        }
        let ports = if self.hosts.is_localhost { Ports::Shared(Vec::new()) } else { Ports::Reported(Vec::new()) };
        let mut host = ProcessHost::new(launcher, pipes, Runtime::SupervisedSockets, lines);
        host.mailbox.readiness = Some(ReadinessProbe::new(signs, ports, &launcher.log, log_start));
        host.mailbox.output_directory = commands;
        Ok(Box::new(host))
    }

    /// Returns how requests reach a node, with all placeholders expanded.
    fn access_of(&self, name: NodeName, program: &NodeSpec, own_port: Option<u16>) -> Option<Access<AdapterCommands>> {
        let data = self.data_of(name);
        let fill_in = |word: &String| self.hosts.fill_in_at_start(word, name, &data);
        match &program.access {
            Some(Access::Adapter(words)) => Some(Access::Adapter(self.hosts.adapter_commands(words, &data))),
            Some(Access::Gateway(gateway, port)) if name.is_server() => {
                Some(Access::Gateway(*gateway, own_port.unwrap_or(*port)))
            }
            Some(Access::Commands(commands)) if name.is_server() => {
                let mut commands = commands.clone();
                for word in commands.commands_mut().flatten() {
                    *word = fill_in(word);
                }
                Some(Access::Commands(commands))
            }
            Some(Access::Gateway(..) | Access::Commands(_)) | None => None,
        }
    }

    /// Creates the directory for the output of commands, and returns its absolute path. It outlasts restarts, because a
    /// failure may have named one of its files.
    fn create_output_directory(&self, launcher: &Launcher) -> Result<PathBuf, SystemError> {
        let directory = self.directory_of(launcher.name).join("commands");
        if launcher.beginning.incarnation.0 == 0 {
            // An error is ignored: the directory exists only after an earlier run.
            let _ = remove_tree(&directory);
        }
        create_directory(&directory)?;
        Ok(absolute(&directory))
    }

    /// Returns the working directory of a program, if its `run` line names one.
    fn working_directory(
        &self,
        name: NodeName,
        program: &NodeSpec,
        data: &Path,
    ) -> Result<Option<RawPath>, SystemError> {
        let fill_in = |word: &String| self.hosts.fill_in_at_start(word, name, data);
        let directory = match &program.folder {
            WorkingDirectory::Copy(Some(inside)) => Some(data.join(fill_in(inside)).display().to_string()),
            other => other.path().map(fill_in),
        };
        let Some(directory) = directory else { return Ok(None) };
        // The directory of a confined program exists only in its sandbox.
        if self.confinement.is_none() {
            check_working_directory(&directory, name)?;
        }
        Ok(Some(directory.into()))
    }

    /// Prepares the private directories of a supervised node. `kept` is the mount of its storage, if it has had one.
    fn private_directories<'a>(
        &'a self,
        name: NodeName,
        program: &NodeSpec,
        files: Option<OwnFiles>,
        image: Option<&ImageStart>,
        storage: &NodeStorage,
        kept: Option<&'a OwnedFd>,
    ) -> Result<NodeMounts<'a>, SystemError> {
        let mut mounts = NodeNamespaces {
            name: self.hosts.services.name_of(name),
            files,
            nodes: Some(absolute(&self.nodes).into()),
            device: None,
            user: program.options.user.clone(),
            image: image.map(|image| image.mounts.clone()),
        };
        if let Some(image) = image {
            let kept = self.image_roots[&name].kept_for(&image.mounts);
            return Ok(NodeMounts { mounts, kept, emulated: None, user_ids: Some(image.user_ids.clone()) });
        }
        if let Some(confinement) = &self.confinement
            && let Some(sandbox) = confinement.emulation(name)?
        {
            return Ok(NodeMounts {
                mounts,
                kept: None,
                emulated: Some(sandbox.mounts),
                user_ids: Some(sandbox.user_ids),
            });
        }
        let needed = if mounts.user.is_some() { HostFeature::UserNamespaces } else { HostFeature::Mounts };
        if !self.context.lacks(needed) {
            return Ok(NodeMounts { mounts, kept, emulated: None, user_ids: None });
        }
        self.context.warn_if_noexec(&self.nodes);
        let attempt = || format!("create the directories of {name}");
        let files = mounts.files.as_ref().map(|files| storage.holding(files)).transpose();
        mounts.files = files.map_err(SystemError::while_trying(attempt))?;
        let emulated = storage.emulate_mounts(&mounts, &self.nodes).map_err(SystemError::while_trying(attempt))?;
        Ok(NodeMounts { mounts, kept: None, emulated: Some(emulated), user_ids: None })
    }

    /// Returns the directory in which a node's program and commands start, unless they inherit the master's.
    fn prepare_project(
        &self,
        name: NodeName,
        program: &NodeSpec,
        files: Option<&OwnFiles>,
    ) -> Result<Option<RawPath>, SystemError> {
        match program.folder {
            WorkingDirectory::Project => {
                fs::read_dir(".").map_err(SystemError::while_trying(|| "open the working directory".to_owned()))?;
                Ok(Some(PROJECT_FOLDER.into()))
            }
            WorkingDirectory::Copy(_) => {
                let data = self.data_of(name);
                let attempt = || format!("copy the working directory for {name}");
                let copied = match &self.confinement {
                    Some(confinement) => confinement.move_copy(name, &data),
                    None => fill_copy(files.expect("only an image or a sandbox has no own files"), &data),
                };
                copied.map_err(SystemError::while_trying(attempt))?;
                self.context.warn_if_noexec(&data);
                Ok(Some(data.into()))
            }
            WorkingDirectory::Inherited | WorkingDirectory::Path(_) => Ok(None),
        }
    }
}

/// Makes a data directory look like the project, unless it has files from an earlier start. The supervisor copies a file
/// when the node changes it.
fn fill_copy(files: &OwnFiles, data: &Path) -> io::Result<()> {
    if fs::read_dir(data)?.next().is_some() { Ok(()) } else { link_entries_of_copy(files, &files.project, data) }
}
