//! The host of a program with a network device, which runs in real time.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Stdio;

use nix::poll::{PollFd, PollFlags};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getpgid};
use splitbrain_container::{answer_packet, node_command};
use splitbrain_core::addresses::recipient;
use splitbrain_core::base::SystemError;
use splitbrain_core::late_output::LateOutput;
use splitbrain_core::machine::{Packet, Payload};
use splitbrain_core::wire::envelope::StepHeader;
use splitbrain_core::wire::supervisor::output_files;
use splitbrain_orchestrator::{
    CommandKind, Host, HostedProcess, NetworkDevice, NodeCommand, Ports, ProgramEnd, ProgramOutput, ProtocolError,
    ReadinessProbe, ReadinessSigns, Runtime, Startup, WallClockProgram,
};
use splitbrain_os::diagnostic_log;
use splitbrain_protocols::node::{NodeOutput, StepInput, StepOutput};

use crate::launcher::output_pipe;
use crate::pipes::NodePipes;
use crate::real_time_hosts::device::NodeNetwork;
use crate::real_time_hosts::go_flags;
use crate::real_time_hosts::offload::{VIRTIO_NET_HDR_LEN, segment_packet};

/// These name directories of the host, which a node may be unable to write to.
const DIRECTORY_VARIABLES: [&str; 4] = ["TMPDIR", "XDG_CACHE_HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME"];

/// The most bytes that the device returns at once: a packet with its virtio header.
const PACKET_BYTES: usize = 65_536 + VIRTIO_NET_HDR_LEN;

/// A node with a network device.
pub struct DeviceHost {
    pipes: NodePipes,
    network: NodeNetwork,
    /// The program `master`, which starts commands in the node.
    executable: PathBuf,
    readiness: ReadinessProbe,
    /// The file with the names and addresses of all nodes.
    hosts: PathBuf,
    /// The buffer for packets.
    packet: Box<[u8]>,
    /// Whether the node has sent a packet since it was last found silent. Then it is alive, and its pipe need not
    /// be polled.
    has_sent: bool,
    late_output: Vec<LateOutput>,
}

impl DeviceHost {
    /// Takes over a process with its network. The node is ready when it has given `signs`. `log_start` is the length
    /// that its log had before this start.
    pub(crate) fn new(
        pipes: NodePipes,
        network: NodeNetwork,
        executable: PathBuf,
        signs: ReadinessSigns,
        log_start: u64,
        hosts: PathBuf,
    ) -> Self {
        let readiness = ReadinessProbe::new(signs, Ports::OfProcess(network.first_pid), &pipes.log.path, log_start);
        let packet = vec![0; PACKET_BYTES].into();
        Self { pipes, network, executable, readiness, hosts, packet, has_sent: false, late_output: Vec::new() }
    }
}

impl NetworkDevice for DeviceHost {
    fn readiness_probe(&mut self) -> &mut ReadinessProbe {
        self.pipes.log.flush();
        &mut self.readiness
    }

    fn take_packet(&mut self, packet: &[u8]) {
        // An error is ignored: a device with a full queue drops packets.
        let _ = self.network.device.write(packet);
    }

    fn frame(&self, kind: &str, ip_packet: &[u8]) -> Packet {
        // A virtio header of zeros means a single packet with its checksums.
        let bytes = [&[0; VIRTIO_NET_HDR_LEN][..], ip_packet].concat().into();
        Packet { kind: kind.into(), length: ip_packet.len(), bytes }
    }

    fn segment(&self, packet: &Packet) -> Vec<Packet> {
        segment_packet(packet)
    }

    fn start_command(&self, number: u64, words: &[String], kind: CommandKind) -> Result<NodeCommand, SystemError> {
        let start = || {
            let mut files = Vec::new();
            let mut pipes = Vec::new();
            let directory = self.pipes.log.path.with_file_name("commands");
            fs::create_dir_all(&directory)?;
            let mut capture = |name| {
                // Renaming follows no link that a program may have put there.
                let file = tempfile::NamedTempFile::new_in(&directory)?.persist(directory.join(name))?;
                let (pipe, writer) = output_pipe(file.try_clone()?)?;
                files.push(file);
                pipes.push(pipe);
                io::Result::Ok(writer)
            };
            let [stdout_name, stderr_name] = output_files(number);
            let stdout = capture(stdout_name)?;
            let stderr = if kind == CommandKind::Query { capture(stderr_name)? } else { stdout.try_clone()? };
            let mut command = node_command(&self.executable, std::process::id());
            for variable in diagnostic_log::VARIABLES.into_iter().chain(DIRECTORY_VARIABLES) {
                command.env_remove(variable);
            }
            command.env("GOFLAGS", go_flags::without_test_cache());
            // A shell looks up both directories when it starts. In /tmp, that would count as a use of the user's files.
            let working_directory = std::env::current_dir()?;
            command.env("PWD", &working_directory).env_remove("OLDPWD");
            command.arg("within").arg(self.network.first_pid.to_string());
            command.arg(working_directory).arg("--").args(words);
            command.process_group(0).stdin(Stdio::null()).stdout(stdout).stderr(stderr);
            io::Result::Ok(NodeCommand::Process { number, child: command.spawn()?, files, pipes })
        };
        start().map_err(SystemError::while_trying(|| format!("run `{}`", words.join(" "))))
    }

    fn signal_program(&self, signal: Signal) {
        for process in self.processes_of_program() {
            // An error is ignored: the process has ended already.
            let _ = kill(process, signal);
        }
    }

    fn processes_of_program(&self) -> Vec<Pid> {
        let first = Pid::from_raw(self.network.first_pid);
        // The program is in the process group of the first process. Entries vanish when processes exit.
        let directories = fs::read_dir("/proc").into_iter().flatten().flatten();
        let processes =
            directories.filter_map(|directory| Some(Pid::from_raw(directory.file_name().to_str()?.parse().ok()?)));
        processes.filter(|process| *process != first && getpgid(Some(*process)) == Ok(first)).collect()
    }

    fn keep_late_output(&mut self, output: LateOutput) {
        self.late_output.push(output);
    }

    fn log_late_output(&mut self) {
        if self.late_output.is_empty() {
            return;
        }
        // Errors are ignored: the log is only shown to people.
        let Ok(mut log) = File::options().append(true).open(&self.pipes.log.path) else { return };
        for output in &mut self.late_output {
            let _ = output.move_to(&mut log);
        }
    }
}

impl WallClockProgram for DeviceHost {
    fn read_output(&mut self) -> Result<Option<ProgramOutput>, ProtocolError> {
        loop {
            match self.network.device.read(&mut self.packet) {
                Ok(length) => {
                    let bytes = &self.packet[..length];
                    let packet = bytes.get(VIRTIO_NET_HDR_LEN..).unwrap_or_default();
                    // Any other packet for no node, such as a router solicitation, is dropped.
                    if let Some(answer) = answer_packet(packet, &self.hosts) {
                        self.take_packet(&self.frame("udp:53", &answer).bytes);
                    } else if let Some((to, kind)) = recipient(packet) {
                        self.has_sent = true;
                        let length = length - VIRTIO_NET_HDR_LEN;
                        let payload = Payload::packet(Packet { kind: kind.into(), length, bytes: bytes.into() });
                        return Ok(Some(ProgramOutput::Message(NodeOutput::Send { to, payload })));
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                // There is no packet, or the device has ended with its node.
                Err(_) => break,
            }
        }
        if std::mem::take(&mut self.has_sent) {
            return Ok(None);
        }
        // The pipe has a line when the program has ended. It ends when the node dies, and `try_receive` returns that error.
        let line = self.pipes.try_receive()?;
        let wait_status = line.and_then(|line| str::from_utf8(line).ok()?.trim().parse().ok());
        Ok(wait_status.map(ProgramEnd::from_wait_status).map(ProgramOutput::Ended))
    }

    fn device(&mut self) -> Option<&mut dyn NetworkDevice> {
        Some(self)
    }

    fn poll_fds(&self) -> Vec<PollFd<'_>> {
        let device = PollFd::new(self.network.device.as_fd(), PollFlags::POLLIN);
        std::iter::once(device).chain(self.pipes.poll_fds(false)).collect()
    }
}

impl Host for DeviceHost {
    fn runtime(&self) -> Runtime {
        Runtime::TunDevice
    }

    /// Does nothing: the node gets packets, and takes no steps.
    fn step(&mut self, _: StepHeader, _: StepInput<'_>, output: &mut StepOutput) -> Result<(), ProtocolError> {
        output.clear();
        Ok(())
    }

    fn startup(&self) -> Startup {
        self.readiness.startup()
    }

    fn real_time(&mut self) -> Option<&mut dyn WallClockProgram> {
        Some(self)
    }

    fn kill(&mut self) {
        self.log_late_output();
        self.pipes.kill();
    }

    fn process(&self) -> Option<&dyn HostedProcess> {
        Some(&self.pipes)
    }
}
