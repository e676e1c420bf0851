//! Writes the transcript, which golden files hold: every command with its time, its answer and its effects.
//!
//! ```text
//! 0.000000 put 2 a 1
//!          | success                              what the command printed, or its answer
//!          > 0.002000 s0: text                    what a program printed on its terminal, and when
//!          ! already-paused s1                    the code and the operands of a gap or a note
//!          ! text                                 a failure with its evidence, which no golden file has
//!          ~ s0 -> s1 write lost (cut) x2         what the network and faults did since; equal lines are counted
//!          ~ c1 -> s1:80 closed x2, 30 B there, 10 B back                  what became of TCP connections, in virtual time
//!          ~ c2 timer retry after 0.150000 instead of 0.300000 (clock)     a timer that followed a faulty clock
//!          ~ c2 steps by its own clock            any other step with a faulty clock
//!          = s0 recovered 3 blocks                what a restarted server read from its disk
//!          = s0 leads                             its new role; also `leads no longer`, `is a learner`
//!          = s1 is db1, s2 is db2                 the servers of a named service
//!          = s0 a:1                               the last value of each key that changed in its store
//! 0.004000 end: 14 messages, 2 lost, 0 in flight
//! ```
//!
//! Times are virtual, in seconds. Keys and values are in canonical form. Only what a command prints can contain a hash,
//! port, path or process id.
//!
//! There are no line numbers, so that a comment added to a script does not change its golden file.

use std::fmt;

use splitbrain_core::base::{SystemError, Time, counted};
use splitbrain_core::trace::{Event, EventHeader, NodeEvent, Observer, ScriptEvent, Sink};

use crate::changes::{ChangeCollector, Changes};
use crate::output::{SnapshotOutput, console_line};

/// Writes a transcript.
pub struct Transcript {
    sink: Sink,
    snapshots: SnapshotOutput,
    changes: ChangeCollector,
}

impl Transcript {
    /// Creates an observer that writes to `sink`.
    #[must_use]
    pub fn new(sink: Sink, snapshots: SnapshotOutput) -> Self {
        Self { sink, snapshots, changes: ChangeCollector::default() }
    }

    fn write_script(&mut self, at: Time, event: &ScriptEvent<'_>) -> Result<(), SystemError> {
        match event {
            ScriptEvent::Command { text, .. } => self.sink.line(format_args!("{at} {text}")),
            ScriptEvent::ServiceNamed(service) => {
                let members: Vec<_> = service.members().map(|(name, server)| format!("{server} is {name}")).collect();
                self.detail('=', members.join(", "))
            }
            ScriptEvent::Stage { text } => {
                self.conclude()?;
                self.detail('~', text)
            }
            ScriptEvent::Settled => self.conclude(),
            ScriptEvent::Printed { text } | ScriptEvent::Answered { text } => self.detail('|', text),
            ScriptEvent::Snapshot { text, .. } if self.snapshots == SnapshotOutput::Printed => self.details('|', text),
            ScriptEvent::Warning { finding, .. } => self.detail('!', finding.signature()),
            ScriptEvent::Finding { text, .. } => self.details('!', text),
            // Another observer keeps the snapshot. Roles and conditions are among the changes that `conclude` writes.
            ScriptEvent::Snapshot { .. } | ScriptEvent::RoleResolved { .. } | ScriptEvent::ConditionMet { .. } => {
                Ok(())
            }
        }
    }

    /// Writes a line that belongs to the command above it.
    fn detail(&self, mark: char, text: impl fmt::Display) -> Result<(), SystemError> {
        self.sink.line(format_args!("         {mark} {text}"))
    }

    fn details(&self, mark: char, text: &str) -> Result<(), SystemError> {
        for line in text.lines() {
            self.detail(mark, line)?;
        }
        Ok(())
    }

    /// Writes the changes since the last command.
    fn conclude(&mut self) -> Result<(), SystemError> {
        let changes = self.changes.take();
        for note in changes.notes() {
            self.detail('~', note)?;
        }
        let Changes { recovered, roles, stores, .. } = changes;
        for (node, blocks) in recovered {
            self.detail('=', format_args!("{node} recovered {}", counted(blocks, "block")))?;
        }
        for (node, role) in roles {
            self.detail('=', format_args!("{} {role}", self.changes.services().name_of(node)))?;
        }
        // Each key has its own line, so that a diff of two golden files shows one key and not a long line.
        for ((node, key), value) in stores {
            self.detail('=', format_args!("{node} {key}:{}", value.canonical()))?;
        }
        self.sink.flush()
    }
}

impl Observer for Transcript {
    fn observe(&mut self, EventHeader { at, .. }: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        self.changes.observe(at, event);
        match event {
            Event::Script(event) => self.write_script(at, event),
            Event::Node(node, NodeEvent::Printed { text }) => {
                self.detail('>', format_args!("{at} {}", console_line(&self.changes.services().name_of(*node), text)))
            }
            Event::Stopped { text, .. } => {
                self.detail('!', format_args!("stopped: {text}"))?;
                self.conclude()
            }
            Event::End { counts } => {
                self.conclude()?;
                self.sink.line(format_args!("{at} end: {counts}"))?;
                self.sink.flush()
            }
            Event::Begun { .. }
            | Event::Node(..)
            | Event::Operation(..)
            | Event::Message(..)
            | Event::Outside { .. }
            | Event::Connection(..)
            | Event::Partitioned { .. } => Ok(()),
        }
    }
}
