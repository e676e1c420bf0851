//! The host of a node in a process that works in steps: built-in nodes, and programs that accept lockstep
//! themselves, or through a shim or a supervisor.

use serde_json::json;
use splitbrain_core::base::{Incarnation, NodeDate, NodeName, SystemError, limits};
use splitbrain_core::machine::AnyInput;
use splitbrain_core::wire::control::{Init, InitOk, Inspect, InspectOk, LOCKSTEP};
use splitbrain_core::wire::disk::DISK;
use splitbrain_core::wire::envelope::{FIRST_CLIENT, MASTER, StepHeader, add_date, write_line};
use splitbrain_core::wire::json::write_json;
use splitbrain_core::wire::ports::{LastPacket, PORTS, PortOrder};
use splitbrain_core::wire::program_disk::DiskOrder;
use splitbrain_core::wire::supervisor::{
    BACKLOG, BATCH_MARK, Observation, PAUSED, SupervisorEvent, TIMERS, TimerOffer,
};
use splitbrain_orchestrator::{
    DiskAnswer, Host, HostedProcess, InspectedPage, LineCapture, LineProblem, ProtocolError, Quoted, Runtime,
    ShownBlock, Startup, SteppedProcess, SupervisorMailbox,
};
use splitbrain_protocols::Consistency;
use splitbrain_protocols::node::{NodeOutput, StepInput, StepOutput};

use crate::batch::Batch;
use crate::idle::IdleSlot;
use crate::launcher::Launcher;
use crate::node_line::{AllowedSource, NodeLine, malformed, parse, parse_chain, parse_inspection};
use crate::pipes::NodePipes;

/// The most bytes of inputs that a node may have ahead of its steps.
const MAX_BYTES_AHEAD: usize = 32 * 1024;

/// The most disk calls in a step. One `io_submit` can make many.
const MAX_DISK_CALLS_PER_STEP: usize = 5_000_000;

/// A node in a process that works in steps.
pub(super) struct ProcessHost {
    name: NodeName,
    /// The name as text, which the node writes in each line.
    text: String,
    pub pipes: NodePipes,
    /// How the program was started. Its first line may show that it accepts lockstep itself.
    runtime: Runtime,
    /// With a shim, the `msg_id` of `init` until the program has answered it. The program may let time pass before
    /// that.
    unanswered_init: Option<u64>,
    agreement: Option<Consistency>,
    wants_log: bool,
    logs_syscalls: bool,
    has_debugger: bool,
    ahead: LinesAhead,
    batch: Batch,
    /// Whether the program has promised to start over when it gets another `init`.
    can_reset: bool,
    /// The slot in which the process waits for the next run, if there may be one.
    next_run: Option<IdleSlot>,
    /// Whether a supervisor simulates the disk.
    has_disk: bool,
    /// The events of the current step.
    events: Vec<SupervisorEvent>,
    pub mailbox: SupervisorMailbox,
}

/// The lines that a node got ahead of their steps.
#[derive(Default)]
struct LinesAhead {
    lines: Vec<u8>,
    /// How many bytes of `lines` are in the node's pipe.
    sent: usize,
    /// How many bytes of `lines` belong to steps that have begun.
    begun: usize,
}

impl LinesAhead {
    /// Returns whether the steps of all lines have begun.
    fn have_all_begun(&self) -> bool {
        self.begun == self.lines.len()
    }

    fn clear(&mut self) {
        self.lines.clear();
        self.sent = 0;
        self.begun = 0;
    }

    /// Begins the step of the next line, which must be `line`. Returns the part of the line that is not in the pipe
    /// yet.
    fn begin(&mut self, line: &[u8]) -> &[u8] {
        let begin = self.begun;
        self.begun += line.len();
        assert!(self.lines[begin..].starts_with(line), "a node was given another input ahead");
        let sent = self.sent.clamp(begin, self.begun);
        self.sent = self.sent.max(self.begun);
        &self.lines[sent..self.begun]
    }
}

impl ProcessHost {
    /// Takes over a process that waits for `init`.
    pub fn new(launcher: &Launcher, pipes: NodePipes, runtime: Runtime, lines: LineCapture) -> Self {
        Self {
            name: launcher.name,
            text: launcher.name.to_string(),
            pipes,
            runtime,
            unanswered_init: None,
            agreement: None,
            wants_log: lines == LineCapture::Wanted,
            logs_syscalls: launcher.syscall_log().is_some(),
            has_debugger: launcher.context.debugger.is_some(),
            ahead: LinesAhead::default(),
            batch: Batch::default(),
            can_reset: false,
            next_run: launcher.idle_slot(),
            has_disk: launcher.disk.is_some() && runtime.capabilities().supervisor,
            events: Vec::new(),
            mailbox: SupervisorMailbox::default(),
        }
    }

    /// Tells the supervisor how the ports of other nodes have changed. A step must follow.
    fn send_port_changes(&mut self) -> Result<(), ProtocolError> {
        let changes = std::mem::take(&mut self.mailbox.foreign_ports);
        if changes.is_empty() { Ok(()) } else { self.pipes.send_rest(&self.line_of(&PortOrder::Update(changes))) }
    }

    /// Tells the supervisor what has arrived during a pause, or that the pause still lasts. A step must follow.
    fn send_backlog(&mut self) -> Result<(), ProtocolError> {
        let mut line = Vec::new();
        if std::mem::take(&mut self.mailbox.is_paused) {
            write_line(&mut line, PAUSED, self.name, |out| out.extend_from_slice(b"{}"));
        } else if let Some(backlog) = &self.mailbox.backlog {
            write_line(&mut line, BACKLOG, self.name, |out| write_json(out, backlog));
        } else {
            return Ok(());
        }
        self.pipes.send_rest(&line)
    }

    fn line_of(&self, order: &PortOrder) -> Vec<u8> {
        let mut line = Vec::new();
        write_line(&mut line, PORTS, self.name, |out| write_json(out, order));
        line
    }

    /// Returns whether a batch may begin with the next step.
    fn takes_offers(&self) -> bool {
        // A debugger may stop the run at any event.
        !self.batch.is_ahead && !self.pipes.log.has_unread && !self.has_debugger
    }

    /// Asks the node for a piece of its state.
    fn ask<T>(
        &mut self,
        question: &Inspect,
        parse: impl FnOnce(&str, &[u8], &Inspect) -> Result<Option<T>, ProtocolError>,
    ) -> Result<Option<T>, ProtocolError> {
        if self.runtime == Runtime::SupervisedSockets {
            return Ok(None);
        }
        let mut line = Vec::new();
        write_line(&mut line, MASTER, self.name, |out| write_json(out, question));
        self.pipes.send(&line)?;
        let answer = parse(&self.text, self.pipes.receive()?, question)?;
        self.pipes.finish()?;
        Ok(answer)
    }

    /// Returns whether a shim or a supervisor speaks for the program.
    fn has_wrapper(&self) -> bool {
        matches!(self.runtime, Runtime::Shim | Runtime::Supervised)
    }

    fn allowed_source(&self) -> AllowedSource {
        if self.has_wrapper() {
            AllowedSource::Anybody
        } else if self.pipes.process.is_built_in() || self.runtime == Runtime::SupervisedSockets {
            AllowedSource::BuiltIn
        } else {
            AllowedSource::Itself
        }
    }

    /// Returns the date for the line of a step. For any node but a supervisor it is the default, which is not written.
    fn date_in(&self, header: StepHeader) -> NodeDate {
        if self.runtime.capabilities().supervisor { header.date } else { NodeDate::default() }
    }

    /// Returns the line with `init` for a program with a shim or a supervisor. These read their own fields in the
    /// envelope, and give the program the body.
    fn init_with_offer(&self, StepHeader { now, step, .. }: StepHeader, init: &Init) -> Vec<u8> {
        let offer = json!({"lockstep": LOCKSTEP, "seed": init.seed, "incarnation": init.incarnation});
        let node = init.node_id;
        let body = maelstrom_init(init);
        let now = now.0;
        let source = if self.runtime == Runtime::Supervised { FIRST_CLIENT } else { MASTER };
        format!(
            "{{\"src\":\"{source}\",\"dest\":\"{node}\",\"now\":{now},\"step\":{step},\"offer\":{offer},\"body\":{body}}}\n"
        )
        .into_bytes()
    }

    /// Writes the line of a step to `output`, and sends the part of it that the node does not have yet.
    fn send_input(
        &mut self,
        header: StepHeader,
        input: StepInput<'_>,
        output: &mut StepOutput,
    ) -> Result<(), ProtocolError> {
        let date = self.date_in(header);
        input.write(&mut output.line, self.name, header);
        add_date(&mut output.line, date);
        if let StepInput::Init(_) = input {
            self.pipes.begin_init(self.runtime);
        }
        if self.batch.has_offers() {
            self.pipes.note_input(&output.line);
            let is_timer = matches!(input, StepInput::Input(AnyInput::Timer { .. }));
            return self.pipes.send_rest(&self.batch.begin_step(&output.line, is_timer));
        }
        if !self.ahead.have_all_begun() {
            let rest = self.ahead.begin(&output.line);
            if rest.len() == output.line.len() {
                return self.pipes.send(rest);
            }
            self.pipes.note_input(&output.line);
            return self.pipes.send_rest(rest);
        }
        if let StepInput::Init(init) = input
            && self.has_wrapper()
        {
            let mut line = self.init_with_offer(header, init);
            add_date(&mut line, date);
            return self.pipes.send(&line);
        }
        self.pipes.send(&output.line)
    }

    /// Sends the line of a step, and reads the output.
    fn exchange(
        &mut self,
        header: StepHeader,
        input: StepInput<'_>,
        output: &mut StepOutput,
    ) -> Result<(), ProtocolError> {
        output.clear();
        self.send_backlog()?;
        self.send_input(header, input, output)?;
        let result = match input {
            StepInput::Init(init) => {
                let begun = self.read_first_step(init, header.step, output);
                if begun.is_ok() && !self.has_wrapper() {
                    self.pipes.join_master();
                }
                self.pipes.is_supervisor = begun.is_ok() && self.runtime.capabilities().supervisor;
                begun
            }
            StepInput::Input(_) | StepInput::DiskSpace(_) => self.read_step(header.step, output),
        };
        match &result {
            Ok(()) if self.unanswered_init.is_none() => self.pipes.end_init(),
            Err(ProtocolError::Line { problem: LineProblem::Malformed(_), .. }) => self.pipes.await_listener(),
            Ok(()) | Err(_) => {}
        }
        self.batch.end_step();
        self.pipes.log.flush();
        // A supervisor goes on only after a step that has logged nothing, so any news is from a later one.
        if self.wants_log && !self.batch.is_ahead {
            output.log_bytes = self.pipes.read_log(&mut output.log);
        }
        result.map_err(|error| match error {
            // The pipes do not know which lines the node had written before the timeout.
            ProtocolError::StepTimeout { line, seconds, activity, .. } => {
                let lines = output.lines.strip_suffix(b"\n");
                let last = lines.and_then(|lines| lines.rsplit(|&byte| byte == b'\n').next()).map(Quoted::new);
                ProtocolError::StepTimeout { line, seconds, last, activity }
            }
            other => other,
        })
    }

    /// Reads the answer to `init`, and the rest of the first step.
    fn read_first_step(&mut self, init: &Init, step: u64, output: &mut StepOutput) -> Result<(), ProtocolError> {
        if init.incarnation != Incarnation(0) {
            // `init` told this process that it is a restart, and the next run needs one that starts over.
            self.next_run = None;
        }
        let allowed_source = self.allowed_source();
        let has_wrapper = self.has_wrapper();
        let line = self.pipes.receive()?;
        keep_line(line, &mut output.lines);
        let problem = match parse(&self.text, line, allowed_source)? {
            NodeLine::InitOk(answer) if answer.in_reply_to == init.msg_id && answer.lockstep == Some(LOCKSTEP) => {
                // A program that accepts lockstep itself does not let the shim speak.
                if has_wrapper {
                    self.runtime = Runtime::Lockstep;
                }
                self.agreement = answer.agreement;
                self.can_reset = answer.reset == Some(true);
                return self.read_step(step, output);
            }
            NodeLine::GiveUp(why) => return Err(ProtocolError::GaveUp(why)),
            NodeLine::Shim if has_wrapper => {
                self.unanswered_init = Some(init.msg_id);
                return self.read_step(step, output);
            }
            // The program behaves as under Maelstrom: no interpreter has loaded a shim.
            NodeLine::InitOk(answer) if has_wrapper && answer.in_reply_to == init.msg_id => {
                return Err(ProtocolError::NoVirtualTime);
            }
            NodeLine::Effect(NodeOutput::Send { .. }) if has_wrapper => return Err(ProtocolError::NoVirtualTime),
            NodeLine::InitOk(InitOk { in_reply_to, .. }) if !has_wrapper && in_reply_to != init.msg_id => {
                LineProblem::UnexpectedAnswer(in_reply_to)
            }
            NodeLine::InitOk(_) => LineProblem::NoLockstep,
            NodeLine::Effect(_) | NodeLine::Done(_) | NodeLine::Shim | NodeLine::Escape if has_wrapper => {
                LineProblem::NoLockstep
            }
            NodeLine::Effect(_) | NodeLine::Done(_) | NodeLine::Shim | NodeLine::Escape => LineProblem::BeforeInitOk,
        };
        Err(problem.of(Quoted::new(line)))
    }

    /// Reads lines until `done`.
    fn read_step(&mut self, step: u64, output: &mut StepOutput) -> Result<(), ProtocolError> {
        let allowed_source = self.allowed_source();
        let has_wrapper = self.has_wrapper();
        // From any other process, the line of an event is a protocol error.
        let has_events = self.has_disk || self.runtime == Runtime::SupervisedSockets;
        loop {
            let may_observe =
                self.runtime.capabilities().supervisor && self.mailbox.observations.len() < limits::OUTPUTS_IN_A_STEP;
            let line = self.pipes.receive()?;
            if line == BATCH_MARK && self.batch.has_offers() {
                self.batch.is_ahead = true;
                continue;
            }
            // Events are not among the lines of the step, which a replay compares.
            match SupervisorEvent::parse_line(line) {
                Some(SupervisorEvent::Observed(found)) if may_observe => {
                    self.mailbox.observations.push(found);
                    continue;
                }
                Some(SupervisorEvent::HostRefused(why)) if may_observe => return Err(ProtocolError::NoSupervisor(why)),
                Some(event) if has_events => {
                    if self.events.len() >= limits::OUTPUTS_IN_A_STEP
                        || self.mailbox.disk_calls.len() >= MAX_DISK_CALLS_PER_STEP
                    {
                        return Err(ProtocolError::TooMuchOutput { line: Quoted::new(line), is_in_lines: true });
                    }
                    match event {
                        SupervisorEvent::DiskCall(call) => self.mailbox.disk_calls.push(call),
                        event => self.events.push(event),
                    }
                    continue;
                }
                Some(_) | None => {}
            }
            let begin = output.lines.len();
            keep_line(line, &mut output.lines);
            match parse(&self.text, line, allowed_source)? {
                NodeLine::Effect(effect) => output.effects.push(effect),
                NodeLine::Done(done) if done.step == step => {
                    output.changes = done.state;
                    if !self.ahead.have_all_begun() || self.batch.is_ahead {
                        self.pipes.finish_before_next();
                        return Ok(());
                    }
                    return self.pipes.finish();
                }
                NodeLine::Done(done) => {
                    let problem = LineProblem::WrongStep { expected: step, found: done.step };
                    return Err(problem.of(Quoted::new(line)));
                }
                NodeLine::InitOk(answer) if self.unanswered_init == Some(answer.in_reply_to) => {
                    readdress_to_master(&mut output.lines, begin);
                    self.unanswered_init = None;
                    self.agreement = answer.agreement;
                    // A supervisor cannot set back what the program has drawn at random.
                    self.can_reset = answer.reset == Some(true) && self.runtime != Runtime::Supervised;
                }
                NodeLine::InitOk(InitOk { in_reply_to, .. }) if self.unanswered_init.is_some() => {
                    let reason = format!("`in_reply_to` is {in_reply_to}, but must be the `msg_id` of `init`");
                    return Err(malformed(line, reason));
                }
                NodeLine::GiveUp(why) => return Err(ProtocolError::GaveUp(why)),
                NodeLine::Escape if has_wrapper => return Err(ProtocolError::NoVirtualTime),
                NodeLine::InitOk(_) | NodeLine::Shim | NodeLine::Escape => {
                    return Err(malformed(line, "`init_ok` must be sent only once, in response to `init`"));
                }
            }
            let is_in_lines = output.effects.len() >= limits::OUTPUTS_IN_A_STEP;
            if is_in_lines || output.lines.len() >= limits::BYTES_IN_A_STEP {
                return Err(ProtocolError::TooMuchOutput { line: Quoted::new(line), is_in_lines });
            }
        }
    }
}

impl Host for ProcessHost {
    fn runtime(&self) -> Runtime {
        self.runtime
    }

    fn step(&mut self, header: StepHeader, input: StepInput<'_>, output: &mut StepOutput) -> Result<(), ProtocolError> {
        if self.runtime != Runtime::SupervisedSockets {
            return self.exchange(header, input, output);
        }
        let result = self.send_port_changes().and_then(|()| self.exchange(header, input, output));
        // A command may have exited in the step in which its node died.
        for event in self.events.drain(..) {
            self.mailbox.handle_event(event);
        }
        result.map_err(|error| match error {
            // The line was for the supervisor: the program takes none.
            ProtocolError::Died { how, crash_signal, .. } => {
                ProtocolError::Died { how, crash_signal, line: Quoted::new(b"") }
            }
            error => error,
        })?;
        if let Some(readiness) = &mut self.mailbox.readiness {
            readiness.check();
        }
        Ok(())
    }

    fn inspect(&mut self, question: &Inspect) -> Result<Option<InspectOk>, ProtocolError> {
        self.ask(question, parse_inspection)
    }

    fn inspect_chain(&mut self, question: &Inspect) -> Result<Option<InspectedPage<ShownBlock>>, ProtocolError> {
        self.ask(question, parse_chain)
    }

    fn startup(&self) -> Startup {
        if let Some(readiness) = &self.mailbox.readiness {
            return readiness.startup();
        }
        if self.unanswered_init.is_some() { Startup::Pending } else { Startup::Ready { agreement: self.agreement } }
    }

    fn stepped(&mut self) -> Option<&mut dyn SteppedProcess> {
        Some(self)
    }

    fn kill(&mut self) {
        self.pipes.kill();
    }

    fn close(&mut self) {
        // A process with unread output cannot wait for the next run: the output is an error of this run.
        if !(self.can_reset && self.ahead.have_all_begun() && self.pipes.is_silent()) {
            self.next_run = None;
        }
        if self.next_run.is_none() {
            self.pipes.close();
        }
    }

    fn wait(&mut self) -> Result<(), ProtocolError> {
        if self.next_run.is_some() { Ok(()) } else { self.pipes.wait() }
    }

    fn retire(self: Box<Self>) {
        if let Some(slot) = self.next_run {
            slot.fill(self.pipes);
        }
    }

    fn process(&self) -> Option<&dyn HostedProcess> {
        Some(&self.pipes)
    }
}

impl SteppedProcess for ProcessHost {
    fn give_ahead(&mut self, header: StepHeader, input: StepInput<'_>) -> bool {
        // If the run ended first, a syscall log would have an arbitrary part of the step.
        if self.runtime == Runtime::SupervisedSockets || self.logs_syscalls {
            return false;
        }
        if self.ahead.have_all_begun() {
            self.ahead.clear();
        } else if !self.pipes.process.is_built_in() || self.ahead.lines.len() > MAX_BYTES_AHEAD {
            // A user program gets a single line. With a second line in its own buffer, a program that polls
            // its standard input would wait although it has an input.
            return false;
        }
        let date = self.date_in(header);
        input.write(&mut self.ahead.lines, self.name, header);
        add_date(&mut self.ahead.lines, date);
        true
    }

    fn send_ahead(&mut self) {
        let LinesAhead { lines, sent, .. } = &mut self.ahead;
        *sent += self.pipes.send_ahead(&lines[*sent..]);
    }

    fn offer(&mut self, header: StepHeader, input: StepInput<'_>) -> bool {
        if !self.takes_offers() {
            return false;
        }
        let mut line = Vec::new();
        input.write(&mut line, self.name, header);
        add_date(&mut line, header.date);
        self.batch.offer(line)
    }

    fn offer_timers(&mut self, offer: TimerOffer) {
        if self.takes_offers() {
            let mut line = Vec::new();
            write_line(&mut line, TIMERS, self.name, |out| write_json(out, &offer));
            self.batch.offer_timers(line);
        }
    }

    fn close_sockets(&mut self) -> Result<Vec<LastPacket>, ProtocolError> {
        let line = self.line_of(&PortOrder::CloseAll);
        let mut packets = Vec::new();
        self.pipes.send(&line)?;
        loop {
            let line = self.pipes.receive()?;
            match SupervisorEvent::parse_line(line) {
                Some(SupervisorEvent::LastPacket(packet)) => packets.push(packet),
                Some(SupervisorEvent::SocketsClosed) => return self.pipes.finish().map(|()| packets),
                _ => return Err(malformed(line, "the supervisor did not close its sockets")),
            }
        }
    }

    fn supervisor(&mut self) -> Option<&mut SupervisorMailbox> {
        if self.runtime.capabilities().supervisor { Some(&mut self.mailbox) } else { None }
    }

    fn order_disk(&mut self, order: &DiskOrder) -> Result<Result<DiskAnswer, SystemError>, ProtocolError> {
        let mut losses = Vec::new();
        let mut gaps = Vec::new();
        let mut line = Vec::new();
        write_line(&mut line, DISK, self.name, |out| write_json(out, order));
        self.pipes.send(&line)?;
        loop {
            let line = self.pipes.receive()?;
            match SupervisorEvent::parse_line(line) {
                Some(SupervisorEvent::DiskLoss(loss)) => losses.push(loss),
                Some(SupervisorEvent::Observed(Observation::Gap(gap))) => gaps.push(gap),
                Some(SupervisorEvent::DiskOrderDone { had_unsynced_changes, error }) => {
                    self.pipes.finish()?;
                    if let Some(error) = error {
                        let attempt = format!("simulate the disk of {}", self.name);
                        return Ok(Err(SystemError { attempt, source: std::io::Error::other(error) }));
                    }
                    return Ok(Ok(DiskAnswer { losses, had_unsynced_changes, gaps }));
                }
                _ => return Err(malformed(line, "the supervisor did not answer an order for the disk")),
            }
        }
    }
}

/// Returns the body of `init` with the fields of Maelstrom only, because a strict program dies of any other.
pub(super) fn maelstrom_init(Init { msg_id, node_id, node_ids, .. }: &Init) -> String {
    let ids = json!(node_ids);
    format!("{{\"type\":\"init\",\"msg_id\":{msg_id},\"node_id\":\"{node_id}\",\"node_ids\":{ids}}}")
}

/// Rewrites the destination of the `init_ok` at offset `start`. A program responds to the client that has sent it
/// `init`, but the trace has the master in both lines.
fn readdress_to_master(lines: &mut Vec<u8>, start: usize) {
    let line = String::from_utf8_lossy(&lines[start..]);
    let line = line.replacen(&format!("\"{FIRST_CLIENT}\""), &format!("\"{MASTER}\""), 1);
    lines.splice(start.., line.into_bytes());
}

fn keep_line(line: &[u8], lines: &mut Vec<u8>) {
    lines.extend_from_slice(line);
    lines.push(b'\n');
}
