//! Handles the master's messages to a node with a network: packets, requests of clients, and
//! orders, which run commands alongside the program or signal it.

use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;

use nix::sys::signal::{Signal::SIGKILL, kill};
use splitbrain_core::base::NodeName;
use splitbrain_core::gateway::Access;
use splitbrain_core::late_output::LateOutput;
use splitbrain_core::trace::{packet_body, packet_in_body};
use splitbrain_core::wire::control::Init;
use splitbrain_core::wire::envelope::{self, GiveUp, MASTER};
use splitbrain_core::wire::json::write_json;
use splitbrain_core::wire::supervisor::{CommandExit, SupervisorEvent, SupervisorOrder, output_files};
use splitbrain_disk::HostInode;

use crate::ids::Pid;
use crate::lockstep::Output;
use crate::network::requests::is_script_command;
use crate::network::{Network, kind_of};
use crate::state::{ExitReason, Supervisor};
use crate::tracing::Signal;

impl Supervisor {
    /// Handles a message from `sender`.
    pub fn on_control_message(&mut self, sender: &str, body: &str, output: &mut Output) -> io::Result<()> {
        let kind = envelope::kind_of(body)?;
        if let Some(packet) = packet_in_body(&kind, body) {
            return self.network_mut().queue_packet(sender, &kind, packet);
        }
        // The user chooses the type and fields of a request, so only the sender tells it from an order.
        let network = self.network();
        match sender.parse::<NodeName>() {
            Ok(_) if sender == network.node => self.on_order(serde_json::from_str(body)?),
            Ok(_) if network.adapters.commands.is_empty() => self.on_request(sender, body),
            Ok(_) => self.on_adapter_request(sender, body),
            Err(_) if kind == "init" => {
                let Init { msg_id, .. } = serde_json::from_str(body)?;
                // The last field tells `master replay` that this node cannot be started from its record.
                let answer = format!(r#"{{"type":"init_ok","in_reply_to":{msg_id},"lockstep":1,"network":"ip"}}"#);
                output.line(MASTER, &answer);
                Ok(())
            }
            // A timer, or a message of the master that only concerns nodes which speak the node protocol.
            Err(_) => Ok(()),
        }
    }

    fn on_order(&mut self, order: SupervisorOrder) -> io::Result<()> {
        match order {
            SupervisorOrder::Execute { number, words, errors_apart } => {
                self.execute(number, errors_apart, &words, File::open("/dev/null")?.into())?;
            }
            SupervisorOrder::KillCommand { number } => {
                self.save_timed_out_stacks(number);
                self.kill_command(number)?;
            }
            SupervisorOrder::Signal { number } => self.signal_program(Signal(number))?,
            SupervisorOrder::Input { text } => self.type_line(&text),
        }
        Ok(())
    }

    /// Handles a client's request.
    fn on_request(&mut self, client: &str, body: &str) -> io::Result<()> {
        let network = self.network_mut();
        let Some(request) = network.parse_request(client, body) else { return Ok(()) };
        if let Some(number) = network.abandon_request(client) {
            self.kill_command(number)?;
        }
        let network = self.network_mut();
        match network.begin_request(client, &request) {
            Some((number, words)) => self.execute(number, true, &words, File::open("/dev/null")?.into()),
            None => Ok(()),
        }
    }

    /// Passes a client's request to its adapter, and starts or replaces that if necessary.
    fn on_adapter_request(&mut self, client: &str, body: &str) -> io::Result<()> {
        let network = self.network_mut();
        let Some(request) = network.adapters.accept(client, &network.node, body) else { return Ok(()) };
        let Some(words) = network.adapters.commands.get(&request.server).cloned() else {
            let reason = format!("has no adapter for {}, which joined after it", request.server);
            network.adapters.give_up(reason, "join all servers before the first client".to_owned());
            return Ok(());
        };
        if let Some(number) = network.adapters.abandon_busy(&request) {
            self.kill_command(number)?;
        }
        if let Some(number) = self.network_mut().adapters.id_if_missing(&request) {
            let (reader, writer) = io::pipe()?;
            self.execute(number, true, &words, reader.into())?;
            let Network { adapters, config, late_output, .. } = self.network_mut();
            let log = adapters.adopt(&request, number, writer, &config.output_directory)?;
            late_output.insert(number, log);
        }
        self.network_mut().adapters.send(&request);
        Ok(())
    }

    /// Starts a command alongside the program.
    fn execute(&mut self, number: u64, errors_apart: bool, words: &[String], stdin: OwnedFd) -> io::Result<()> {
        let directory = self.network().config.output_directory.clone();
        let [output, errors] = output_files(number).map(|name| directory.join(name));
        let output = File::create(output)?;
        let errors = if errors_apart { File::create(errors)? } else { output.try_clone()? };
        for file in [&output, &errors] {
            let inode = HostInode::of(&file.metadata()?);
            self.note_created(inode);
            self.captured_output.add_command_output(inode);
        }
        let virtual_pid = self.tasks.allocate_virtual_pid();
        let pid = self.spawn(words, [stdin, output.into(), errors.into()], virtual_pid, None)?;
        self.tasks[pid].command = Some(number);
        self.network_mut().commands.insert(pid, number);
        Ok(())
    }

    /// Returns the script's command of which a process is part. What a command has left in the background is not.
    pub fn running_script_command(&self, pid: Pid) -> Option<u64> {
        let number = self.tasks[pid].command?;
        let is_running = self.network.as_ref()?.commands.values().any(|other| *other == number);
        (is_running && is_script_command(number)).then_some(number)
    }

    /// Kills the process group of a command.
    fn kill_command(&mut self, number: u64) -> io::Result<()> {
        let Some((&pgid, _)) = self.network().commands.iter().find(|(_, other)| **other == number) else {
            return Ok(());
        };
        for pid in self.tasks.process_group(pgid) {
            // This fails only if the process has exited.
            let _ = kill(pid, SIGKILL);
            self.await_exit(pid)?;
        }
        Ok(())
    }

    /// Returns whether the program has exited with 0, and has left processes while no command runs.
    pub fn has_daemonized(&self, end: &ExitReason) -> bool {
        *end == ExitReason::Exited(0) && self.network().commands.is_empty() && !self.tasks.live_processes().is_empty()
    }

    /// Reports the exit of a process, if it is the first process of a command.
    pub fn on_command_exit(&mut self, pid: Pid, end: &ExitReason) {
        let Some(network) = &mut self.network else { return };
        let Some(number) = network.commands.remove(&pid) else { return };
        let code = match end {
            ExitReason::Exited(code) => i32::from(*code),
            // As in a shell.
            ExitReason::Killed(signal) => 128 + signal.0,
            ExitReason::Unsupported(_) | ExitReason::Spinning(_) => 1,
        };
        let files = output_files(number).map(|name| File::open(network.config.output_directory.join(name)).ok());
        let files = files.into_iter().flatten().map(|file| {
            let length = file.metadata().map_or(0, |file| file.len());
            (file, length)
        });
        let files: Vec<_> = files.collect();
        let exit = CommandExit { code, output_lengths: files.iter().map(|(_, length)| *length).collect() };
        network.events.push(SupervisorEvent::CommandExited { number, exit });
        // The stderr of an adapter has gone to the log from its start.
        network.late_output.entry(number).or_insert_with(|| LateOutput::after(files));
        network.adapters.on_exit(number, code);
        network.finish_request(number, code);
        if matches!(network.config.access, Some(Access::Commands(_))) && !is_script_command(number) {
            let [_, stderr] = output_files(number);
            self.sanitizers.scan_request(&network.config.output_directory.join(stderr));
        }
        if is_script_command(number) {
            self.note_end_of_script_command();
        }
    }

    /// Logs what background processes have written since their command exited.
    pub fn log_late_output(&mut self) -> io::Result<()> {
        let Some(network) = &mut self.network else { return Ok(()) };
        for output in network.late_output.values_mut() {
            output.move_to(&mut io::stderr())?;
        }
        let runs = |id| self.tasks.processes().any(|(_, process)| process.command == Some(id) && !process.is_zombie);
        network.late_output.retain(|command, _| runs(*command));
        Ok(())
    }
}

impl Output {
    /// Sends the master the events of this step.
    pub fn report_events(&mut self, supervisor: &mut Supervisor) {
        let console_status = supervisor.take_console_status();
        let Some(network) = &mut supervisor.network else { return };
        network.events.extend(console_status);
        let listeners = network.stack.take_changed_listeners();
        network.events.extend(listeners.map(|addresses| SupervisorEvent::Listening { addresses }));
        self.events(network.events.drain(..));
    }

    /// Sends clients the replies of their adapters.
    pub fn send_adapter_replies(&mut self, supervisor: &mut Supervisor) -> Result<(), GiveUp> {
        let Some(network) = &mut supervisor.network else { return Ok(()) };
        for (client, body) in &network.adapters.take_replies()? {
            self.line(client.as_str(), body);
        }
        Ok(())
    }

    /// Sends the node's packets, and its responses to clients.
    pub fn send_packets(&mut self, supervisor: &mut Supervisor) {
        let Some(network) = &mut supervisor.network else { return };
        for packet in std::mem::take(&mut network.sent) {
            let body = packet_body(&kind_of(&packet), &packet.bytes);
            for recipient in network.recipients_of(&packet) {
                self.line(recipient, &body);
            }
        }
        for (client, response) in network.requests.responses.drain(..) {
            self.line_with(client.as_str(), |out| write_json(out, &response));
        }
    }
}
