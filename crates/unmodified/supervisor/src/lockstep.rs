//! Speaks the node protocol on behalf of the program, as `docs/reference/node-protocol.md` defines it.

use std::io;
use std::os::fd::AsFd as _;
use std::process::ExitCode;
use std::time::Duration;

use splitbrain_container::{SupervisorConfig, die_of};
use splitbrain_core::base::log_target::SCHEDULER;
use splitbrain_core::base::{Draw, Span, Time, beginning, limits};
use splitbrain_core::node_options::ConsoleKind;
use splitbrain_core::wire::StateChange;
use splitbrain_core::wire::disk::DISK;
use splitbrain_core::wire::envelope::{
    Address, CLOCK, CancelTimer, Done, GiveUp, LineToNode, MASTER, SetTimer, WAKE_TIMER, write_line,
};
use splitbrain_core::wire::ports::PORTS;
use splitbrain_core::wire::supervisor::{BACKLOG, BATCH_MARK, Observation, PAUSED, SupervisorEvent, TIMERS};
use splitbrain_os::diagnostic_log;

use crate::batch::{FinishedStep, Offers};
use crate::disk::Disk;
use crate::disk::Wipe;
use crate::machine::credentials::Credentials;
use crate::master_pipe;
use crate::network::Network;
use crate::stacks::state::NodeStacks;
use crate::stalls::node::Stalls;
use crate::state::{ExitReason, Supervisor};
use crate::streams::MAX_STARTUP_OUTPUT_BYTES;
use crate::syscall_buffer::state::NodeBuffering;
use crate::syscall_log::state::SyscallLog;
use crate::syscalls::date::follow_date;
use crate::terminal::EmulatedTerminal;
use crate::time::{MICROSECOND, Nanoseconds};
use crate::watchdog::cpu_limit_ms;

/// Runs the program of a node, and answers the master's lines for it, until the program exits or
/// stdin ends.
///
/// # Errors
/// Standard output is closed, or the kernel refuses a ptrace request.
pub fn supervise(config: &SupervisorConfig, argv: &[String]) -> io::Result<ExitCode> {
    let SupervisorConfig { name, now, seed, incarnation, network, .. } = config;
    diagnostic_log::inherit(Some(*name))?;
    let mut output = Output { node: name.to_string(), bytes: Vec::new(), timer: None, has_events: false };
    let rng_seed = Draw::of(*seed).named(&output.node).numbered(*incarnation);
    if network.is_none() {
        output.send_to_clock(r#"{"type":"shim"}"#);
    }
    let mut supervisor = match start(config, argv, rng_seed) {
        Ok(supervisor) => supervisor,
        Err(error) => {
            return output
                .report_unsupported(&format!("the kernel does not let `master` control the program: {error}"));
        }
    };
    // The program may work until it needs its first line, unless it must know the ports of other nodes.
    if !supervisor.is_on_localhost() {
        run_unless_refused(&mut supervisor, now.0)?;
    }
    let mut has_started = false;
    let mut offers = Offers::default();
    let mut backlog = None;
    // The start of a line that the program is still writing.
    let mut partial_line = Vec::new();
    let (mut input, mut line) = (io::stdin().lock(), Vec::new());
    loop {
        let LineToNode { src, now, step, date, body } = match offers.take_accepted_timer() {
            Some(timer) => timer,
            None if supervisor.read_line(&mut input, &mut line)? => parse_line(&line)?,
            None => return Ok(ExitCode::SUCCESS),
        };
        let src = &*src;
        let Some(step) = step else {
            let events = match src {
                DISK => supervisor.on_disk_order(serde_json::from_str(body)?),
                PORTS => supervisor.network_mut().on_port_order(serde_json::from_str(body)?),
                BACKLOG => {
                    backlog = Some(serde_json::from_str(body)?);
                    supervisor.backlog.commands_in_pause = None;
                    continue;
                }
                TIMERS => {
                    offers.add_timers(serde_json::from_str(body)?);
                    continue;
                }
                PAUSED => {
                    supervisor.backlog.commands_in_pause.get_or_insert_default();
                    continue;
                }
                _ => {
                    output.reject_query(body)?;
                    Vec::new()
                }
            };
            output.events(events);
            output.send()?;
            continue;
        };
        offers.begin_step(line.starts_with(BATCH_MARK));
        supervisor.spin.begin_step(step);
        if let Some(log) = &mut supervisor.syscall_log {
            log.step = step;
        }
        let now = now.map_or(0, |now| now.0);
        if let Some(stacks) = &mut supervisor.stacks {
            stacks.step_time = Time(now);
        }
        follow_date(&mut supervisor, now * MICROSECOND, date);
        if let Some(debugger) = &mut supervisor.debugger {
            debugger.begin_step(step);
        }
        if src != CLOCK {
            supervisor.wake_pollers();
        }
        if !supervisor.finish_early_message(src, body) {
            if supervisor.network.is_some() {
                supervisor.on_control_message(src, body, &mut output)?;
            } else if src != CLOCK {
                supervisor.streams.feed_message(src, *name, body);
            }
        }
        if let Some(messages) = backlog.take() {
            supervisor.catch_up(*name, now * MICROSECOND, messages)?;
        }
        let mut deadline = run_unless_refused(&mut supervisor, now)?;
        if supervisor.kill_rest_of_image()? {
            deadline = run_unless_refused(&mut supervisor, now)?;
        }
        if let Some(why) = supervisor.host_refusal.get() {
            output.events([SupervisorEvent::HostRefused(why.to_owned())]);
            return output.send().map(|()| ExitCode::FAILURE);
        }
        let calls = supervisor.disk.iter_mut().flat_map(Disk::take_calls);
        output.events(calls.map(SupervisorEvent::DiskCall));
        let reads = supervisor.disk.iter_mut().flat_map(Disk::take_reads_of_losses);
        output.events(reads.map(|file| SupervisorEvent::Observed(Observation::LossRead(file))));
        let loops = supervisor.spin.take_observations();
        let stalls = supervisor.stalls.iter_mut().flat_map(Stalls::take_observations);
        let gaps = supervisor.disk.iter_mut().flat_map(Disk::take_gaps).map(Observation::Gap);
        let gaps = gaps.chain(supervisor.sanitizers.unreported.drain(..).map(Observation::Gap));
        let gaps = gaps.chain(supervisor.unreported_gaps.drain(..).map(Observation::Gap));
        let crashes = std::mem::take(&mut supervisor.program.unreported_crashes).into_iter().map(Observation::Crash);
        let observations =
            loops.chain(stalls).chain(gaps).chain(crashes).chain(supervisor.assertions.take_observations());
        output.events(observations.map(SupervisorEvent::Observed));
        output.bytes.append(&mut partial_line);
        supervisor.assertions.append_without_banner(&supervisor.streams.take_output()?, &mut output.bytes);
        if supervisor.has_lost_power() {
            output.take_partial_line();
            // The gateway passes on a response that the program has written before the power failed.
            supervisor.receive_packets();
        }
        if let Some(network) = &mut supervisor.network {
            network.log_late_output(&supervisor.tasks)?;
        }
        supervisor.report_program_exit();
        if supervisor.end.is_some() || supervisor.has_lost_power() {
            // What the program wrote before it ended still has to be sent.
            supervisor.collect_edges();
            supervisor.send_packets();
        }
        output.send_packets(&mut supervisor);
        if let Err(why) = output.send_adapter_replies(&mut supervisor) {
            return output.give_up(&why);
        }
        if !has_started && output.bytes.len() >= MAX_STARTUP_OUTPUT_BYTES {
            return output.report_unsupported("it writes without end, and virtual time never passes");
        }
        if let Some(network) = &mut supervisor.network {
            network.report_port_changes();
        }
        output.report_events(&mut supervisor);
        if supervisor.end.is_none() && !output.bytes.ends_with(b"\n") && !output.bytes.is_empty() {
            if !supervisor.run_queue.is_busy() && !supervisor.has_held_thread() {
                return output.refuse_partial_line();
            }
            // The master has to see output that exceeds its limit.
            if output.bytes.len() < limits::BYTES_IN_A_STEP {
                partial_line = output.take_partial_line();
            }
        }
        match supervisor.end.take() {
            None => {}
            Some(ExitReason::Unsupported(what)) if !has_started => {
                return output.report_unsupported(&what);
            }
            Some(end) => {
                if let Some(disk) = &mut supervisor.disk {
                    disk.save(supervisor.clock.now())?;
                }
                return output.end(end);
            }
        }
        has_started = true;
        // The master kills a program that writes more than this in a step.
        supervisor.streams.max_output_bytes = limits::BYTES_IN_A_STEP;
        let deadline = deadline.map(|deadline| deadline / MICROSECOND);
        let finished = FinishedStep {
            number: step,
            now: Time(now),
            date,
            has_events: output.has_events,
            has_output: !output.bytes.is_empty(),
            deadline: deadline.map(Time),
        };
        output.set_timer(deadline, now);
        if offers.accept_next(&finished) {
            output.continue_batch(step)?;
        } else {
            while line.starts_with(BATCH_MARK) {
                supervisor.read_line(&mut input, &mut line)?;
            }
            output.done(step);
            output.send()?;
        }
    }
}

/// Parses a line from the master.
fn parse_line(line: &[u8]) -> io::Result<LineToNode<'_>> {
    let line = line.strip_prefix(BATCH_MARK).unwrap_or(line);
    let line = std::str::from_utf8(line.trim_ascii_end()).map_err(io::Error::other)?;
    // A date follows the body, and would be taken for a part of it.
    match LineToNode::read_common(line) {
        Some(common) if !line.contains(r#""date":"#) => Ok(common),
        _ => Ok(serde_json::from_str(line)?),
    }
}

/// Runs the program until it is idle, and returns its next deadline. An error after a refusal by the host only follows
/// from that.
fn run_unless_refused(supervisor: &mut Supervisor, now_us: u64) -> io::Result<Option<Nanoseconds>> {
    if supervisor.host_refusal.get().is_some() {
        return Ok(None);
    }
    let result = supervisor.run_until_idle(now_us * MICROSECOND);
    if supervisor.host_refusal.get().is_some() { Ok(None) } else { result }
}

/// Starts the program of a node. A client with a network may have none, and only run commands.
fn start(config: &SupervisorConfig, argv: &[String], rng_seed: Draw) -> io::Result<Supervisor> {
    let SupervisorConfig { name, now, date, incarnation, step_limit_ms, .. } = *config;
    let (mut supervisor, [input, output]) = Supervisor::new(name, incarnation, rng_seed, step_limit_ms)?;
    let shown_name = config.network.as_ref().map_or_else(|| name.to_string(), |it| it.services.name_of(name));
    supervisor.assertions.node_name.clone_from(&shown_name);
    supervisor.options = config.options.clone();
    supervisor.clock.has_cost = config.options.cost.is_some();
    supervisor.credentials = config.user_ids.clone().map(Credentials::new);
    supervisor.is_in_image = config.image.is_some();
    supervisor.spin.start(config.loops.clone());
    supervisor.buffering = NodeBuffering::new(config.may_patch);
    supervisor.watchdog.set_stress_interval(config.stress_interval_us.map(Duration::from_micros));
    supervisor.clock.set_initial_date(date);
    supervisor.clock.advance_to(now.0 * MICROSECOND);
    supervisor.adopt_files(config)?;
    for volume in config.image.iter().flat_map(|volumes| &volumes.new) {
        supervisor.adopt_volume(volume)?;
    }
    if let Some(log) = &config.syscall_log {
        supervisor.syscall_log = Some(SyscallLog::create(log)?);
    }
    if let Some(after_incarnation) = config.wiped_after_incarnation {
        supervisor.last_wipe = Some(Wipe { node_name: shown_name.clone(), after_incarnation });
    }
    if let Some(disk) = &config.disk {
        let data =
            supervisor.data_directory.clone().ok_or_else(|| io::Error::other("the node has no data directory"))?;
        let volumes = config.image.as_ref().map(|volumes| volumes.all.clone());
        supervisor.disk = Some(Disk::open(shown_name, disk, data, rng_seed.named("disk"))?.with_volumes(volumes));
    }
    if let Some(files) = &config.stacks {
        let stacks = supervisor.stacks.insert(NodeStacks::listen(files.clone())?);
        supervisor.watchdog.interrupt_while(&stacks.is_requested);
    }
    if let Some(plan) = &config.options.threads {
        supervisor.stalls = Some(Stalls::new(name, plan, rng_seed.named("threads"), incarnation, now));
    }
    if let Some(network) = &config.network {
        supervisor.network = Some(Network::new(network.clone(), name, rng_seed.named("network"))?);
        if config.options.console == ConsoleKind::Terminal {
            supervisor.terminal = Some(EmulatedTerminal::new(supervisor.streams.stdin_inode)?);
        }
        if !argv.is_empty() {
            supervisor.start_program(argv, [input, io::stderr().as_fd().try_clone_to_owned()?])?;
        }
    } else {
        supervisor.start_program(argv, [input, output])?;
    }
    if let Some(link) = config.debug_link {
        supervisor.connect_debugger(link, incarnation)?;
    }
    Ok(supervisor)
}

/// The lines for the master that have not been sent yet.
pub(crate) struct Output {
    /// The name of the node.
    node: String,
    bytes: Vec<u8>,
    /// When the master will wake this node, in microseconds.
    timer: Option<u64>,
    /// Whether there is an event among the lines.
    has_events: bool,
}

impl Drop for Output {
    fn drop(&mut self) {
        // An error must not be taken for that of an earlier step.
        master_pipe::flush();
    }
}

impl Output {
    pub fn line<'a>(&'a mut self, recipient: impl Into<Address<'a>>, body: &str) {
        self.line_with(recipient, |out| out.extend_from_slice(body.as_bytes()));
    }

    pub fn line_with<'a>(&'a mut self, recipient: impl Into<Address<'a>>, write_body: impl FnOnce(&mut Vec<u8>)) {
        write_line(&mut self.bytes, self.node.as_str(), recipient, write_body);
    }

    pub fn events(&mut self, events: impl IntoIterator<Item = SupervisorEvent>) {
        for event in events {
            self.has_events = true;
            event.write_line(&mut self.bytes);
        }
    }

    fn send_to_clock(&mut self, body: &str) {
        self.line(CLOCK, body);
    }

    fn set_timer(&mut self, deadline: Option<u64>, now: u64) {
        if deadline == self.timer {
            return;
        }
        self.timer = deadline;
        match deadline {
            Some(deadline) => {
                let after = Span(deadline.saturating_sub(now));
                self.line_with(CLOCK, |out| SetTimer { id: WAKE_TIMER.into(), after }.encode(out));
            }
            None => self.line_with(CLOCK, |out| CancelTimer { id: WAKE_TIMER.into() }.encode(out)),
        }
    }

    /// Rejects a query from the master: an unmodified program supports none.
    fn reject_query(&mut self, query: &str) -> io::Result<()> {
        const NOT_SUPPORTED: u32 = 10;
        let query: serde_json::Value = serde_json::from_str(query)?;
        let msg_id = &query["msg_id"];
        self.line(MASTER, &format!(r#"{{"type":"error","in_reply_to":{msg_id},"code":{NOT_SUPPORTED}}}"#));
        Ok(())
    }

    fn done(&mut self, step: u64) {
        self.line_with(CLOCK, |out| Done { step, state: StateChange::default() }.encode(out));
    }

    /// Ends a step, and accepts the master's offer of the next one.
    fn continue_batch(&mut self, step: u64) -> io::Result<()> {
        self.bytes.extend_from_slice(BATCH_MARK);
        self.bytes.push(b'\n');
        self.done(step);
        master_pipe::hold(&self.bytes)?;
        self.bytes.clear();
        Ok(())
    }

    fn send(&mut self) -> io::Result<()> {
        master_pipe::send(&self.bytes)?;
        self.bytes.clear();
        self.has_events = false;
        Ok(())
    }

    /// Exits as the program has.
    fn end(&mut self, end: ExitReason) -> io::Result<ExitCode> {
        log::info!(target: SCHEDULER, "the program has ended: {end:?}");
        match end {
            ExitReason::Unsupported(what) => {
                self.send()?;
                eprintln!("{what}");
                Ok(ExitCode::FAILURE)
            }
            ExitReason::Spinning(reason) => {
                let advice =
                    "the loop has no end, or is too long; a loop that waits for another thread should block or sleep";
                // A CPU limit asks for a result that does not depend on load, so real time is no fallback.
                let may_run_otherwise = cpu_limit_ms().is_none();
                self.give_up(&GiveUp { reason, advice: advice.to_owned(), may_run_otherwise })
            }
            ExitReason::Exited(code) => self.send().map(|()| ExitCode::from(code)),
            ExitReason::Killed(signal) => self.send().map(|()| die_of(signal.0)),
        }
    }

    /// Gives up on a program that blocks in the middle of a line, which the master cannot parse.
    fn refuse_partial_line(&mut self) -> io::Result<ExitCode> {
        let line = beginning(&String::from_utf8_lossy(&self.take_partial_line()), limits::QUOTED_BYTES);
        self.give_up(&GiveUp {
            reason: "blocked after writing a line without a trailing newline; end each message with a newline, and \
                flush"
                .to_owned(),
            advice: format!("line: {line}"),
            may_run_otherwise: false,
        })
    }

    fn take_partial_line(&mut self) -> Vec<u8> {
        let start = self.bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        self.bytes.split_off(start)
    }

    /// Tells the master why the program cannot continue.
    fn give_up(&mut self, why: &GiveUp) -> io::Result<ExitCode> {
        self.take_partial_line();
        self.send_to_clock(&serde_json::to_string(why)?);
        self.send()?;
        Ok(ExitCode::FAILURE)
    }

    /// Tells the master that the program cannot run in virtual time, and the user why.
    fn report_unsupported(&mut self, reason: &str) -> io::Result<ExitCode> {
        log::warn!(target: SCHEDULER, "cannot run in virtual time: {reason}");
        eprintln!("{reason}");
        self.bytes.clear();
        self.send_to_clock(r#"{"type":"shim"}"#);
        self.send_to_clock(r#"{"type":"escape"}"#);
        self.send()?;
        Ok(ExitCode::FAILURE)
    }
}
