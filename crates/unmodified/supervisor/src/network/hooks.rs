//! Connects the network to the supervisor: lends it what it needs, and starts, kills and wakes what it asks for.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;

use nix::sys::signal::{Signal::SIGKILL, kill};
use rustix::event::PollFlags;
use rustix::net::getsockname;
use splitbrain_core::trace::{packet_body, packet_in_body};
use splitbrain_core::wire::Request;
use splitbrain_core::wire::drive::URL_VARIABLE;
use splitbrain_core::wire::envelope::{self, GiveUp, MASTER};
use splitbrain_core::wire::json::write_json;
use splitbrain_core::wire::supervisor::{Observation, StatePart, SupervisorEvent, SupervisorOrder};
use splitbrain_disk::HostInode;
use splitbrain_tcpip::{SocketId, Stack};

use crate::abi::Address;
use crate::action::Handled;
use crate::action::SyscallAction::Return;
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::{Pid, Tid};
use crate::launcher::Variable;
use crate::lockstep::Output;
use crate::machine::virtual_files::Content;
use crate::network::adapters::AdapterRequest;
use crate::network::commands::EndedCommand;
use crate::network::control::Reaction;
use crate::network::endpoint::Endpoint;
use crate::network::requests::RequestMarks;
use crate::network::socket_table::{SocketLister, UnixSocketRow, shows_unix_sockets};
use crate::network::{hop_of, is_script_command, kind_of};
use crate::state::{ExitReason, Supervisor};
use crate::syscalls::unix_sockets::listed_name;
use crate::tracing::Signal;

const HAS_NETWORK: &str = "node has a network";

impl Supervisor {
    /// Returns whether the node shares its hostname, addresses and ports with the others.
    pub fn is_on_localhost(&self) -> bool {
        self.network.as_ref().is_some_and(|network| network.config.is_on_localhost())
    }

    /// Returns the IP stack, at the current time.
    pub(super) fn stack(&mut self) -> &mut Stack {
        self.network.as_mut().expect(HAS_NETWORK).stack_at(&self.clock)
    }

    /// Returns the events that an IP socket has at the current time.
    pub fn poll_socket(&mut self, socket: SocketId) -> PollFlags {
        self.stack().poll(socket)
    }

    /// Handles the packets that have arrived, and the timers that are due. Returns whether that has woken a socket.
    pub fn receive_packets(&mut self) -> bool {
        let Some(network) = &mut self.network else { return false };
        network.receive_packets(&self.clock);
        self.pass_on_wakeups()
    }

    /// Like [`Supervisor::receive_packets`] at the end of a pause: no connection times out before the backlog is in.
    pub fn resume_network(&mut self) {
        let Some(network) = &mut self.network else { return };
        network.resume(&self.clock);
        self.pass_on_wakeups();
    }

    /// Receives a message before its step, if it is a packet that the program could notice. Returns whether it is.
    pub fn receive_packet_early(&mut self, sender: &str, body: &str) -> io::Result<bool> {
        let kind = envelope::kind_of(body)?;
        let Some(bytes) = packet_in_body(&kind, body) else { return Ok(false) };
        let is_received = self.network_mut().stack.receive_early(hop_of(sender, &kind)?, &bytes);
        self.pass_on_wakeups();
        Ok(is_received)
    }

    /// Lets the stack send what the program has written. Returns whether that has woken a socket.
    pub fn send_packets(&mut self) -> bool {
        let Some(network) = &mut self.network else { return false };
        network.send_packets(self.clock.now());
        self.pass_on_wakeups()
    }

    /// Closes a socket whose last fd is gone.
    pub fn close_socket(&mut self, socket: SocketId) {
        self.network.as_mut().expect(HAS_NETWORK).close_socket(socket, &self.clock);
        self.pass_on_wakeups();
    }

    /// Notifies all who wait for the sockets that have changed. Returns whether any has.
    pub fn pass_on_wakeups(&mut self) -> bool {
        let Some(network) = &mut self.network else { return false };
        if network.stack.wakeups().is_empty() {
            return false;
        }
        let wakeups = network.stack.take_wakeups();
        for wakeup in &wakeups {
            let network = self.network.as_mut().expect(HAS_NETWORK);
            let closers = network.notify_waiters(wakeup, &mut self.tasks);
            for tid in closers {
                self.wake(tid, 0);
            }
            if self.network().signal_owner(wakeup, &self.tasks) {
                self.kernel_signals.note_progress();
            }
        }
        true
    }

    /// Handles a message from `sender`.
    pub fn on_control_message(&mut self, sender: &str, body: &str, output: &mut Output) -> io::Result<()> {
        match self.network_mut().on_message(sender, body)? {
            Some(Reaction::Execute(order)) => self.on_order(order)?,
            Some(Reaction::StartRequest(request, marks)) => self.on_request(sender, &request, marks)?,
            Some(Reaction::AskAdapter(request)) => self.on_adapter_request(&request)?,
            Some(Reaction::Reply(body)) => output.line(MASTER, &body),
            None => {}
        }
        Ok(())
    }

    fn on_order(&mut self, order: SupervisorOrder) -> io::Result<()> {
        match order {
            SupervisorOrder::Execute { number, words, errors_apart } => {
                self.execute(number, errors_apart, &words, &[], empty_input()?)?;
            }
            SupervisorOrder::Fetch { number, words } => self.network_mut().begin_fetch(number, &words)?,
            SupervisorOrder::Drive { number, words } => self.drive(number, &words)?,
            SupervisorOrder::Respond { connection, response } => {
                if let Some(endpoint) = &mut self.network_mut().endpoint {
                    endpoint.respond(connection, &response);
                }
            }
            SupervisorOrder::CloseEndpoint => {
                let network = self.network_mut();
                if let Some(endpoint) = network.endpoint.take() {
                    endpoint.close(&mut network.stack, &mut network.events);
                }
            }
            SupervisorOrder::KillCommand { number } => {
                self.network_mut().abandon_fetch(number);
                self.save_timed_out_stacks(number);
                self.kill_command(number)?;
            }
            SupervisorOrder::Signal { number } => self.signal_program(Signal(number))?,
            SupervisorOrder::Input { text } => self.type_line(&text),
            SupervisorOrder::Lookups { fault } => self.network_mut().lookups.set_fault(fault),
            SupervisorOrder::AskDriver { body } => self.ask_adapter_for_master(&body)?,
            SupervisorOrder::Inspect { number, part } => self.on_inspection(number, part)?,
        }
        Ok(())
    }

    /// Asks the adapter or the gateway for a part of the server's state.
    fn on_inspection(&mut self, number: u64, part: StatePart) -> io::Result<()> {
        let network = self.network_mut();
        if network.adapters.commands.is_empty() {
            network.begin_inspection(number, part);
            return Ok(());
        }
        let body = serde_json::json!({"type": "inspect", "msg_id": number, "part": part});
        self.ask_adapter_for_master(&body.to_string())
    }

    fn ask_adapter_for_master(&mut self, body: &str) -> io::Result<()> {
        let network = self.network_mut();
        match network.adapters.accept(MASTER, &network.node, body) {
            Some(request) => self.on_adapter_request(&request),
            None => Ok(()),
        }
    }

    /// Starts a test, with an endpoint for its orders.
    fn drive(&mut self, number: u64, words: &[String]) -> io::Result<()> {
        let network = self.network_mut();
        let endpoint = Endpoint::open(&mut network.stack, network.seed.named("endpoint").numbered(number))?;
        let variables = [
            (URL_VARIABLE, endpoint.url()),
            // The output is a file, for which Python would buffer several tests' worth of lines.
            ("PYTHONUNBUFFERED", "1".to_owned()),
        ];
        network.endpoint = Some(endpoint);
        self.execute(number, false, words, &variables, empty_input()?)
    }

    /// Starts a client's request, in place of its previous one.
    fn on_request(&mut self, client: &str, request: &Request, marks: RequestMarks) -> io::Result<()> {
        if let Some(number) = self.network_mut().abandon_request(client) {
            self.kill_command(number)?;
        }
        match self.network_mut().begin_request(client, request, marks) {
            Some((number, words)) => self.execute(number, true, &words, &[], empty_input()?),
            None => Ok(()),
        }
    }

    /// Passes a client's request to its adapter, and starts or replaces that if necessary.
    fn on_adapter_request(&mut self, request: &AdapterRequest) -> io::Result<()> {
        let now = self.clock.now();
        let network = self.network_mut();
        let Some(words) = network.adapters.command_for(request) else { return Ok(()) };
        if let Some(number) = network.adapters.abandon_stuck(request, now) {
            self.kill_command(number)?;
        }
        if let Some(number) = self.network_mut().adapters.id_if_missing(request) {
            let (reader, writer) = io::pipe()?;
            self.execute(number, true, &words, &[], reader.into())?;
            self.network_mut().adopt_adapter(request, number, writer)?;
        }
        self.network_mut().adapters.send(request, now);
        Ok(())
    }

    /// Starts a command alongside the program.
    fn execute(
        &mut self,
        number: u64,
        errors_apart: bool,
        words: &[String],
        variables: &[Variable],
        stdin: OwnedFd,
    ) -> io::Result<()> {
        let [output, errors] = self.network().create_output(number, errors_apart)?;
        for file in [&output, &errors] {
            let inode = HostInode::of(&file.metadata()?);
            self.note_created(inode);
            self.captured_output.add_command_output(inode);
        }
        let virtual_pid = self.tasks.allocate_virtual_pid();
        let pid = self.spawn(words, variables, [stdin, output.into(), errors.into()], virtual_pid, None)?;
        self.tasks[pid].command = Some(number);
        if let Some(commands) = &mut self.backlog.commands_in_pause {
            commands.insert(number);
        }
        self.network_mut().commands.insert(pid, number);
        Ok(())
    }

    /// Returns the script's command of which a process is part. What a command has left in the background is not.
    pub fn running_script_command(&self, pid: Pid) -> Option<u64> {
        let number = self.tasks[pid].command?;
        let is_running = self.network.as_ref()?.leader_of_command(number).is_some();
        (is_running && is_script_command(number)).then_some(number)
    }

    /// Kills the process group of a command.
    fn kill_command(&mut self, number: u64) -> io::Result<()> {
        let Some(pgid) = self.network().leader_of_command(number) else { return Ok(()) };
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
        let code = match end {
            ExitReason::Exited(code) => i32::from(*code),
            // As in a shell.
            ExitReason::Killed(signal) => 128 + signal.0,
            ExitReason::Unsupported(_) | ExitReason::Spinning(_) => 1,
        };
        match network.on_process_exit(pid, code) {
            Some(EndedCommand::Request { stderr }) => self.sanitizers.scan_request(&stderr),
            Some(EndedCommand::Script | EndedCommand::Adapter) | None => {}
        }
    }

    /// Emulates the `SIOC` requests, which work on any socket.
    pub fn interface_ioctl(&self, tid: Tid, request: u32, address: Address) -> Handled {
        self.network().interface_ioctl(self.memory(tid), request, address)?;
        Ok(Return(0))
    }

    /// Returns the cookie of a file if it is an emulated netlink socket.
    pub fn netlink_cookie(&self, file: &Descriptor) -> Option<u64> {
        let FileKind::Socket { cookie: Some(cookie) } = file.kind else { return None };
        self.network.as_ref()?.netlink.has(cookie).then_some(cookie)
    }

    /// Returns a datagram for each reply to the requests that the netlink socket with this port id has sent.
    pub(super) fn answer_netlink(&mut self, protocol: i32, port_id: u32, requests: &[u8]) -> Vec<Vec<u8>> {
        self.socket_lister().answer_netlink(protocol, port_id, requests)
    }

    /// Looks up a path below `/proc/net`.
    pub fn network_file(&mut self, path: &[&str]) -> Option<Content> {
        let unix_rows = if shows_unix_sockets(path) { self.unix_rows() } else { Vec::new() };
        self.socket_lister().proc_file(path, &unix_rows)
    }

    fn socket_lister(&mut self) -> SocketLister<'_> {
        let emulated_uid = self.emulated_id();
        let network = self.network.as_mut().expect(HAS_NETWORK);
        SocketLister { network, clock: &self.clock, inodes: &mut self.inodes, emulated_uid }
    }

    /// Returns a line for each `AF_UNIX` socket that a process has open, in the order of their inode numbers.
    fn unix_rows(&mut self) -> Vec<String> {
        let mut rows = BTreeMap::new();
        for (leader, fd) in self.tasks.all_fds() {
            let process = &self.tasks[leader.as_pid()];
            let known = process.descriptors.get(fd).and_then(|file| file.dup.as_ref()?.try_clone().ok());
            let dup = known.or_else(|| process.threads.iter().find_map(|tid| self.dup_fd(*tid, fd)));
            if let Some(dup) = dup
                && let Some((inode, line)) = self.unix_row(&dup.into())
            {
                rows.insert(inode, line);
            }
        }
        rows.into_values().collect()
    }

    /// Returns the inode number and the line of an `AF_UNIX` socket, with the name that the program knows.
    fn unix_row(&mut self, socket: &File) -> Option<(u64, String)> {
        let row = UnixSocketRow::of(socket, self.network())?;
        let name = listed_name(self, getsockname(socket).ok()?).map(|real| {
            let given = self.redirection.as_ref().and_then(|it| it.socket_names.get(real.as_bytes()));
            given.map_or(real, |given| String::from_utf8_lossy(given).into_owned())
        });
        let inode = self.inodes.number_of_socket(HostInode::of(&socket.metadata().ok()?));
        Some((inode, row.line(inode, name.as_deref())))
    }
}

fn empty_input() -> io::Result<OwnedFd> {
    Ok(File::open("/dev/null")?.into())
}

impl Output {
    /// Sends the master the events of this step.
    pub fn report_events(&mut self, supervisor: &mut Supervisor) {
        let console_status = supervisor.take_console_status();
        let Some(network) = &mut supervisor.network else { return };
        network.events.extend(console_status);
        let findings = network.adapters.findings.drain(..);
        network.events.extend(findings.map(|finding| SupervisorEvent::Observed(Observation::Gap(finding))));
        self.events(network.take_events());
    }

    /// Sends clients the replies of their adapters.
    pub fn send_adapter_replies(&mut self, supervisor: &mut Supervisor) -> Result<(), GiveUp> {
        let Some(network) = &mut supervisor.network else { return Ok(()) };
        for (client, body) in network.adapters.take_replies()? {
            if client == MASTER {
                network.events.push(SupervisorEvent::Inspected(body));
            } else {
                self.line(client.as_str(), &body);
            }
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
