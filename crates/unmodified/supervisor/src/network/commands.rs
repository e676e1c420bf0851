//! Tracks the commands that run alongside the program, for the script or for clients, and their output.

use std::fs::File;
use std::io::{self, PipeWriter};
use std::path::PathBuf;

use splitbrain_core::gateway::Access;
use splitbrain_core::late_output::LateOutput;
use splitbrain_core::wire::supervisor::{CommandExit, SupervisorEvent, output_files};

use crate::ids::Pid;
use crate::network::Network;
use crate::network::adapters::AdapterRequest;
use crate::network::requests::is_script_command;
use crate::tasks::Tasks;

/// What a command that has exited was for.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum EndedCommand {
    Script,
    Request { stderr: PathBuf },
    Adapter,
}

impl Network {
    /// Returns the paths of the stdout and the stderr of a command.
    pub(super) fn output_paths(&self, id: u64) -> [PathBuf; 2] {
        output_files(id).map(|name| self.config.output_directory.join(name))
    }

    /// Creates the stdout and the stderr of a command, which are one file unless `errors_apart` is set.
    pub(super) fn create_output(&self, id: u64, errors_apart: bool) -> io::Result<[File; 2]> {
        let [stdout, stderr] = self.output_paths(id);
        let stdout = File::create(stdout)?;
        let stderr = if errors_apart { File::create(stderr)? } else { stdout.try_clone()? };
        Ok([stdout, stderr])
    }

    /// Takes over the command that has just been started as the adapter for a request.
    pub(super) fn adopt_adapter(&mut self, request: &AdapterRequest, id: u64, stdin: PipeWriter) -> io::Result<()> {
        let log = self.adapters.adopt(request, id, stdin, &self.config.output_directory)?;
        self.late_output.insert(id, log);
        Ok(())
    }

    /// Returns the first process of a command, which leads its process group; `None` if that has exited.
    pub(super) fn leader_of_command(&self, id: u64) -> Option<Pid> {
        self.commands.iter().find(|(_, other)| **other == id).map(|(pid, _)| *pid)
    }

    /// Reports the exit of a process, if it is the first process of a command.
    pub(super) fn on_process_exit(&mut self, pid: Pid, code: i32) -> Option<EndedCommand> {
        let id = self.commands.remove(&pid)?;
        let paths = self.output_paths(id);
        let mut files = Vec::new();
        for path in &paths {
            // There is no file for stderr if it shares that of stdout.
            let Ok(file) = File::open(path) else { continue };
            let length = file.metadata().map_or(0, |file| file.len());
            files.push((file, length));
        }
        let exit = CommandExit { code, output_lengths: files.iter().map(|(_, length)| *length).collect() };
        self.report(SupervisorEvent::CommandExited { number: id, exit });
        // The stderr of an adapter has gone to the log from its start.
        self.late_output.entry(id).or_insert_with(|| LateOutput::after(files));
        self.may_have_late_output = true;
        self.adapters.on_exit(id, code);
        self.finish_request(id, code);

        if is_script_command(id) {
            Some(EndedCommand::Script)
        } else if matches!(self.config.access, Some(Access::Commands(_))) {
            let [_, stderr] = paths;
            Some(EndedCommand::Request { stderr })
        } else {
            Some(EndedCommand::Adapter)
        }
    }

    /// Logs what background processes have written since their command exited.
    pub fn log_late_output(&mut self, tasks: &Tasks) -> io::Result<()> {
        if !std::mem::take(&mut self.may_have_late_output) {
            return Ok(());
        }
        for output in self.late_output.values_mut() {
            output.move_to(&mut io::stderr())?;
        }
        let runs = |id| tasks.processes().any(|(_, process)| process.command == Some(id) && !process.is_zombie);
        self.late_output.retain(|command, _| runs(*command));
        Ok(())
    }
}
