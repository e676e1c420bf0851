//! What the master tells a node with a network: packets that have arrived, and commands to carry out.

use std::fs::File;
use std::io;
use std::process::Stdio;

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getpgid};
use serde::Deserialize;
use serde_json::value::RawValue;
use splitbrain_core::addresses::recipient;
use splitbrain_core::late_output::LateOutput;
use splitbrain_core::wire::envelope::MASTER;
use splitbrain_core::wire::supervisor::{CommandExit, SupervisorEvent, output_files};

use crate::lockstep::Output;
use crate::process::Process;
use crate::state::{End, Supervisor};

/// A message of the master, or a packet of another node.
#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Order {
    Init {
        msg_id: u64,
    },
    /// To carry out this command, and to keep its output and its end under this number.
    Execute {
        number: u64,
        words: Vec<String>,
        /// Whether it writes its standard error into a file of its own.
        errors_apart: bool,
    },
    /// To end this command, which has taken too long.
    End {
        number: u64,
    },
    /// To send the program this signal.
    Signal {
        number: i32,
    },
    /// The request of a client, or nothing that matters here.
    #[serde(other)]
    Other,
}

#[derive(Deserialize)]
struct PacketBody<'a> {
    packet: &'a str,
}

impl Supervisor {
    /// Does what a line from `sender` says.
    pub(crate) fn take_order(&mut self, sender: &str, body: &RawValue, output: &mut Output) -> io::Result<()> {
        if let Ok(PacketBody { packet }) = serde_json::from_str(body.get()) {
            let packet = const_hex::decode(packet).map_err(|error| io::Error::other(error.to_string()))?;
            self.network.as_mut().expect("it takes orders").receive(packet);
            return Ok(());
        }
        match serde_json::from_str(body.get())? {
            Order::Init { msg_id } => {
                // The last field tells `master replay` that this node cannot be started from its record.
                let answer = format!(r#"{{"type":"init_ok","in_reply_to":{msg_id},"lockstep":1,"network":"ip"}}"#);
                output.line(MASTER, &answer);
            }
            Order::Execute { number, words, errors_apart } => self.execute((number, errors_apart), &words)?,
            Order::End { number } => self.end_command(number)?,
            Order::Signal { number } => self.signal_program(number)?,
            Order::Other => self.take_request(sender, body.get())?,
        }
        Ok(())
    }

    /// Takes a message of a client for the program.
    fn take_request(&mut self, client: &str, body: &str) -> io::Result<()> {
        let network = self.network.as_mut().expect("it takes orders");
        let Some(request) = network.read_request(client, body) else { return Ok(()) };
        if let Some(number) = network.give_up_request(client) {
            self.end_command(number)?;
        }
        let network = self.network.as_mut().expect("it takes orders");
        match network.begin_request(client, &request) {
            Some((number, words)) => self.execute((number, true), &words),
            None => Ok(()),
        }
    }

    /// Starts a command beside the program.
    fn execute(&mut self, (number, errors_apart): (u64, bool), words: &[String]) -> io::Result<()> {
        let folder = self.network.as_ref().expect("it takes orders").place.commands.clone();
        let [output, errors] = output_files(number).map(|name| folder.join(name));
        let output = File::create(output)?;
        let errors = if errors_apart { File::create(errors)? } else { output.try_clone()? };
        let virtual_pid = self.next_number();
        let process = self.start_process(words, [Stdio::null(), output.into(), errors.into()], virtual_pid, None)?;
        self.processes.get_mut(&process.as_raw()).expect("it was started").command = Some(number);
        self.network.as_mut().expect("it takes orders").commands.insert(process.as_raw(), number);
        Ok(())
    }

    /// Kills a command, and everything that belongs to its process group.
    fn end_command(&mut self, number: u64) -> io::Result<()> {
        let commands = &self.network.as_ref().expect("it takes orders").commands;
        let Some(first) = commands.iter().find(|(_, own)| **own == number).map(|(process, _)| *process) else {
            return Ok(());
        };
        let is_in = |id| getpgid(Some(Pid::from_raw(id))).is_ok_and(|group| group.as_raw() == first);
        for process in self.processes_where(is_in) {
            // An error is ignored: the process has ended already.
            let _ = kill(Pid::from_raw(process), Signal::SIGKILL);
            self.await_end(process)?;
        }
        Ok(())
    }

    /// Returns whether the program has ended well, and has left processes that no command has started.
    pub(crate) fn went_into_background(&self, end: &End) -> bool {
        let is_left = |(id, process): (&i32, &Process)| *id != self.program.as_raw() && !process.has_ended;
        *end == End::Exited(0)
            && self.network.as_ref().is_some_and(|network| network.commands.is_empty())
            && self.processes.iter().any(is_left)
    }

    /// Reports how a command has ended, if the process is one.
    pub(crate) fn note_end_of_command(&mut self, process: i32, end: &End) {
        let Some(network) = &mut self.network else { return };
        let Some(number) = network.commands.remove(&process) else { return };
        let code = match end {
            End::Exited(code) => i32::from(*code),
            // A shell says it like that.
            End::Killed(signal) => 128 + signal.0,
            End::GaveUp(_) | End::Endless(_) => 1,
        };
        let files = output_files(number).map(|name| File::open(network.place.commands.join(name)).ok());
        let files = files.into_iter().flatten().map(|file| {
            let length = file.metadata().map_or(0, |file| file.len());
            (file, length)
        });
        let files: Vec<_> = files.collect();
        let exit = CommandExit { code, output_lengths: files.iter().map(|(_, length)| *length).collect() };
        network.report(SupervisorEvent::CommandExited { number, exit });
        network.late_output.insert(number, LateOutput::after(files));
        network.note_end_of_request(number, code);
    }

    /// Writes to the log what processes have written since the command has ended that has left them in the background.
    pub(crate) fn log_late_output(&mut self) -> io::Result<()> {
        let Some(network) = &mut self.network else { return Ok(()) };
        for output in network.late_output.values_mut() {
            output.move_to(&mut io::stderr())?;
        }
        let processes = &self.processes;
        let runs = |command: u64| processes.values().any(|own| own.command == Some(command) && !own.has_ended);
        network.late_output.retain(|command, _| runs(*command));
        Ok(())
    }
}

impl Output {
    /// Sends the master the events of this step.
    pub(crate) fn report_events(&mut self, supervisor: &mut Supervisor) {
        let Some(network) = &mut supervisor.network else { return };
        network.events.drain(..).for_each(|event| self.event(&event));
    }

    /// Sends the packets of a node on their way, and its answers to requests.
    pub(crate) fn send_packets(&mut self, supervisor: &mut Supervisor) {
        let Some(network) = &mut supervisor.network else { return };
        for packet in network.take_sent() {
            // What is for no node gets lost, as in any network.
            let Some((recipient, kind)) = recipient(&packet) else { continue };
            let packet = const_hex::encode(&packet);
            self.line(&recipient.to_string(), &format!(r#"{{"type":"{kind}","packet":"{packet}"}}"#));
        }
        for (client, response) in network.take_responses() {
            let body = serde_json::to_string(&response).expect("a response can be written as JSON");
            self.line(&client, &body);
        }
    }
}
