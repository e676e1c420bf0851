//! Records the inputs and outputs of a server's or client's machine as a trace: `--record FILE`.
//!
//! A machine is deterministic: equal inputs lead to equal outputs. So a failure that happened once in real time happens
//! again in every `master replay FILE`, without sockets, disks and other nodes.
//!
//! An input is written before the machine gets it, so the last line of a node that crashed is the input that made it
//! crash.

use std::cell::RefCell;
use std::fs::File;
use std::io;
use std::path::Path;
use std::rc::Rc;

use splitbrain_core::base::{SystemError, Time};
use splitbrain_core::machine::{
    AnyInput, AnyMachine, DecodeError, InputError, Outputs, Payload, Program, Setup, StandaloneMachine,
};
use splitbrain_core::trace::{MachineStart, RecordingLines};
use splitbrain_core::wire::StateChange;
use splitbrain_core::wire::control::{Inspect, InspectOk};
use splitbrain_protocols::node::StepInput;
use splitbrain_protocols::node::checkpoint::RecordObserver;

use crate::node::options::RemarkPrinter;

/// The file of a recording. Clones write to the same file.
#[derive(Clone)]
pub struct Recorder {
    /// The open file. `None` after a write has failed.
    file: Rc<RefCell<Option<Box<dyn io::Write>>>>,
    /// The records that the machine has recovered before its first input, in hexadecimal.
    recovered: Rc<RefCell<Vec<String>>>,
    remarks: RemarkPrinter,
}

impl Recorder {
    /// Creates the file of a recording.
    ///
    /// # Errors
    /// The file exists already, or cannot be created.
    pub fn create(path: &Path, remarks: RemarkPrinter) -> Result<Self, SystemError> {
        let attempt = || format!("create the recording {} (the file must not exist yet)", path.display());
        Ok(Self::to(Box::new(File::create_new(path).map_err(SystemError::while_trying(attempt))?), remarks))
    }

    /// Records to `file`. If a write fails, a remark is printed and the recording ends there.
    #[must_use]
    pub fn to(file: Box<dyn io::Write>, remarks: RemarkPrinter) -> Self {
        Self { file: Rc::new(RefCell::new(Some(file))), recovered: Rc::default(), remarks }
    }

    /// Returns a function that notes the records which a server recovers. A replay starts with all of them.
    #[must_use]
    pub fn record_observer(&self) -> RecordObserver {
        let recovered = Rc::clone(&self.recovered);
        Box::new(move |record| recovered.borrow_mut().push(const_hex::encode(record)))
    }

    /// Returns a program that runs the same machine and records it. `session` is the number of a client's session.
    #[must_use]
    pub fn record(self, program: Program, session: Option<u64>, protocol: &'static str) -> Program {
        let Program { name, machine } = program;
        let machine = Box::new(move |setup: Setup| -> Box<dyn AnyMachine> {
            let (mut lines, recorder) = (RecordingLines::new(setup.name), self.clone());
            recorder.write(lines.header());
            let machine = machine(setup.clone());
            Box::new(RecordedMachine { machine, setup, protocol, session, lines, recorder, has_pending: false })
        });
        Program { name, machine }
    }

    /// Writes a line without a buffer, so that it is in the file even if the process is killed next.
    fn write(&self, line: &[u8]) {
        let mut file = self.file.borrow_mut();
        if let Some(Err(error)) = file.as_mut().map(|open| open.write_all(line)) {
            *file = None;
            (self.remarks)(&format!("stopped recording: could not write to the file: {error}"));
        }
    }
}

/// A machine whose inputs and outputs are recorded.
struct RecordedMachine {
    machine: Box<dyn AnyMachine>,
    setup: Setup,
    protocol: &'static str,
    session: Option<u64>,
    lines: RecordingLines,
    recorder: Recorder,
    /// Whether there were inputs since the last flush. If so, the next flush is recorded even without outputs.
    has_pending: bool,
}

impl AnyMachine for RecordedMachine {
    fn step(&mut self, now: Time, input: AnyInput<'_>, outputs: &mut Outputs) -> Result<(), InputError> {
        self.has_pending = true;
        self.recorder.write(if let AnyInput::Start { records } = input {
            self.lines.started(&MachineStart {
                at: now,
                protocol: self.protocol.to_owned(),
                revision: Some(self.setup.protocol_options.revision),
                setup: self.setup.clone(),
                session: self.session,
                records: self
                    .recorder
                    .recovered
                    .take()
                    .into_iter()
                    .chain(records.iter().map(const_hex::encode))
                    .collect(),
            })
        } else {
            self.lines.step(now, |line, node, header| StepInput::Input(input).write(line, node, header))
        });
        let result = self.machine.step(now, input, outputs);
        result.inspect_err(|error| self.recorder.write(self.lines.input_refused(&error.to_string())))
    }

    fn flush(&mut self, outputs: &mut Outputs) {
        self.machine.flush(outputs);
        let drained: Vec<_> = outputs.drain().collect();
        if std::mem::take(&mut self.has_pending) || !drained.is_empty() {
            self.recorder.write(self.lines.flushed(&drained));
        }
        // The outputs were taken out to record them. Put them back for the caller.
        for output in drained {
            outputs.put(output);
        }
    }

    fn decode_peer(&self, bytes: &[u8]) -> Result<Payload, DecodeError> {
        self.machine.decode_peer(bytes)
    }

    fn take_changes(&mut self) -> StateChange {
        self.machine.take_changes()
    }

    fn inspect(&self, question: &Inspect) -> Option<InspectOk> {
        self.machine.inspect(question)
    }

    fn as_any(&self) -> Option<&dyn std::any::Any> {
        self.machine.as_any()
    }

    fn as_standalone(&mut self) -> Option<&mut dyn StandaloneMachine> {
        self.machine.as_standalone()
    }
}
