//! Speaks the node protocol on behalf of the program, as `docs/node-protocol.md` defines it.

use std::io::{self, BufRead as _, Write as _};
use std::os::fd::AsFd as _;
use std::process::{ExitCode, Stdio};

use serde::Deserialize;
use serde_json::value::RawValue;
use splitbrain_container::die_of;
use splitbrain_core::base::{Draw, NodeName, beginning, limits};
use splitbrain_core::wire::envelope::{CLOCK, GiveUp, MASTER};
use splitbrain_core::wire::supervisor::SupervisorEvent;

use crate::network::{Network, PlaceInNetwork};
use crate::program::OUTPUT_AT_THE_BEGINNING;
use crate::state::{End, Supervisor};
use crate::watch::processor_limit_ms;

/// A line of the master.
#[derive(Deserialize)]
struct Line<'a> {
    src: &'a str,
    dest: &'a str,
    /// The node's clock in microseconds, and the number of the step; absent from questions.
    now: Option<u64>,
    step: Option<u64>,
    #[serde(borrow)]
    body: &'a RawValue,
}

/// A node whose program does not speak the node protocol.
#[derive(Clone, Debug)]
pub struct SupervisedNode {
    pub name: NodeName,
    /// When the program starts, in microseconds.
    pub now: u64,
    pub seed: u64,
    pub incarnation: u64,
    /// How long the program may compute without a call, in milliseconds of wall time.
    pub step_limit: u64,
    /// The command line of the program.
    pub words: Vec<String>,
    /// Its network, if it talks TCP and not the protocol of Maelstrom.
    pub network: Option<PlaceInNetwork>,
}

/// Runs the program of a node, and answers the master's lines for it, until the program ends or there are no further
/// lines.
///
/// # Errors
/// Standard output is closed, or the kernel refuses to control the program any further.
pub fn supervise(node: &SupervisedNode) -> io::Result<ExitCode> {
    let SupervisedNode { name, now, seed, incarnation, network, .. } = node;
    let mut output = Output { node: name.to_string(), bytes: Vec::new(), timer: None };
    let chance = Draw::of(*seed).named(&output.node).numbered(*incarnation);
    if network.is_none() {
        output.tell_clock(r#"{"type":"shim"}"#);
    }
    let mut supervisor = match start(node, chance) {
        Ok(supervisor) => supervisor,
        Err(error) => return output.escape(&format!("the kernel does not let `master` control the program: {error}")),
    };
    // The program may work until it needs its first line.
    supervisor.run_until_idle(now * 1_000)?;
    let mut has_begun = false;
    for line in io::stdin().lock().lines() {
        let line = line?;
        let Line { src, dest, now, step, body } = serde_json::from_str(&line)?;
        let Some(step) = step else {
            output.refuse(body)?;
            continue;
        };
        if supervisor.network.is_some() {
            supervisor.take_order(src, body, &mut output)?;
        } else if src != CLOCK {
            supervisor.give(&format!("{{\"src\":\"{src}\",\"dest\":\"{dest}\",\"body\":{body}}}\n"));
        }
        let now = now.unwrap_or(0);
        let deadline = supervisor.run_until_idle(now * 1_000)?;
        output.bytes.append(&mut supervisor.streams.written()?);
        supervisor.log_late_output()?;
        supervisor.tell_end_of_program();
        if supervisor.end.is_some() {
            // The machine lives on when a program ends, and sends what that has written.
            supervisor.exchange_packets();
        }
        output.send_packets(&mut supervisor);
        if !has_begun && output.bytes.len() >= OUTPUT_AT_THE_BEGINNING {
            return output.escape("it writes without end, and virtual time never passes");
        }
        output.report_events(&mut supervisor);
        let is_over = supervisor.end.is_none() && supervisor.busy_steps == 0;
        if is_over && !output.bytes.ends_with(b"\n") && !output.bytes.is_empty() {
            return output.refuse_half_line();
        }
        match supervisor.end.take() {
            None => {}
            Some(End::GaveUp(what)) if !has_begun => {
                return output.escape(&what);
            }
            Some(end) => return output.end(end),
        }
        has_begun = true;
        // The master ends a program that writes more than that in a step.
        supervisor.output_limit = limits::BYTES_IN_A_STEP;
        output.set_timer(deadline.map(|deadline| deadline / 1_000), now);
        output.tell_clock(&format!(r#"{{"type":"done","step":{step}}}"#));
        output.send()?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Finds out whether a supervisor can run programs here.
///
/// # Errors
/// The kernel refuses to let processes trace others, or to copy their open files.
pub fn test_supervisor() -> io::Result<()> {
    const LIMIT_MS: u64 = 1_000;
    let (mut supervisor, [input, output]) = Supervisor::new(0, 0, Draw::of(0), LIMIT_MS)?;
    supervisor.start(&["true".to_owned()], [input.into(), output.into()])?;
    let program = &supervisor.processes[&supervisor.program.as_raw()];
    program.copy_of(0).map(drop).ok_or_else(|| {
        let advice = "in a container, allow it with `docker run --cap-add SYS_PTRACE`";
        io::Error::other(format!("not permitted to copy fds from other processes; {advice}"))
    })
}

/// Starts the program of a node. A client with a network has none, and is a place for commands.
fn start(node: &SupervisedNode, chance: Draw) -> io::Result<Supervisor> {
    let SupervisedNode { name, incarnation, step_limit, words, network, .. } = node;
    let (mut supervisor, [input, output]) = Supervisor::new(u64::from(name.number), *incarnation, chance, *step_limit)?;
    if let Some(place) = network {
        supervisor.network = Some(Network::new(place.clone(), chance.below(u64::MAX))?);
        if !words.is_empty() {
            supervisor.start(words, [Stdio::null(), io::stderr().as_fd().try_clone_to_owned()?.into()])?;
        }
    } else {
        supervisor.start(words, [input.into(), output.into()])?;
    }
    Ok(supervisor)
}

/// The lines for the master that were not sent yet.
pub(super) struct Output {
    /// The name of the node.
    node: String,
    bytes: Vec<u8>,
    /// When the master will wake this node, in microseconds.
    timer: Option<u64>,
}

impl Output {
    pub fn line(&mut self, recipient: &str, body: &str) {
        let line = format!("{{\"src\":\"{}\",\"dest\":\"{recipient}\",\"body\":{body}}}\n", self.node);
        self.bytes.extend(line.into_bytes());
    }

    pub fn event(&mut self, event: &SupervisorEvent) {
        event.write_line(&mut self.bytes);
    }

    fn tell_clock(&mut self, body: &str) {
        self.line(CLOCK, body);
    }

    fn set_timer(&mut self, deadline: Option<u64>, now: u64) {
        if deadline == self.timer {
            return;
        }
        self.timer = deadline;
        match deadline {
            Some(deadline) => {
                let after = deadline.saturating_sub(now);
                self.tell_clock(&format!(r#"{{"type":"set_timer","id":"wake","after":{after}}}"#));
            }
            None => self.tell_clock(r#"{"type":"cancel_timer","id":"wake"}"#),
        }
    }

    /// Answers a question of the master: the program does not know any.
    fn refuse(&mut self, question: &RawValue) -> io::Result<()> {
        const NOT_SUPPORTED: u32 = 10;
        let question: serde_json::Value = serde_json::from_str(question.get())?;
        let number = &question["msg_id"];
        self.line(MASTER, &format!(r#"{{"type":"error","in_reply_to":{number},"code":{NOT_SUPPORTED}}}"#));
        self.send()
    }

    fn send(&mut self) -> io::Result<()> {
        let mut out = io::stdout().lock();
        out.write_all(&self.bytes)?;
        self.bytes.clear();
        out.flush()
    }

    /// Ends like the program.
    fn end(&mut self, end: End) -> io::Result<ExitCode> {
        match end {
            End::GaveUp(what) => {
                self.send()?;
                eprintln!("{what}");
                Ok(ExitCode::FAILURE)
            }
            End::Endless(reason) => {
                let advice = "in virtual time no other thread runs meanwhile, so a loop that spins on a variable needs --time \
                     wall";
                // With a limit of processor time the result must not depend on the load, as a run by the wall clock does.
                let may_run_otherwise = processor_limit_ms().is_none();
                self.give_up(&GiveUp { reason, advice: advice.to_owned(), may_run_otherwise })
            }
            End::Exited(code) => {
                self.send()?;
                Ok(ExitCode::from(code))
            }
            End::Killed(signal) => {
                self.send()?;
                Ok(die_of(signal.0))
            }
        }
    }

    /// Ends a program that waits in the middle of a line, which nobody could read.
    fn refuse_half_line(&mut self) -> io::Result<ExitCode> {
        let line = beginning(&String::from_utf8_lossy(&self.take_half_line()), limits::QUOTED_BYTES);
        self.give_up(&GiveUp {
            reason: "blocked after writing a line without a trailing newline; end each message with a newline, and \
                flush"
                .to_owned(),
            advice: format!("line: {line}"),
            may_run_otherwise: false,
        })
    }

    fn take_half_line(&mut self) -> Vec<u8> {
        let begin = self.bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        self.bytes.split_off(begin)
    }

    /// Tells the master why the program cannot go on.
    fn give_up(&mut self, why: &GiveUp) -> io::Result<ExitCode> {
        self.take_half_line();
        self.tell_clock(&serde_json::to_string(why)?);
        self.send()?;
        Ok(ExitCode::FAILURE)
    }

    /// Tells the master that the program cannot run in virtual time, and the user why.
    fn escape(&mut self, reason: &str) -> io::Result<ExitCode> {
        eprintln!("{reason}");
        self.bytes.clear();
        self.tell_clock(r#"{"type":"shim"}"#);
        self.tell_clock(r#"{"type":"escape"}"#);
        self.send()?;
        Ok(ExitCode::FAILURE)
    }
}
