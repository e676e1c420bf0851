//! Converts what older releases saved, while it is read: recordings of format 1, and findings without a kind.
//!
//! The sentences here are frozen: they are those of the releases, whatever the messages are now.
//!
//! One line of a recording becomes one line of a trace, so that errors name the place in the user's file. Format 1 has
//! a line for each output: its `flushed` has no `outputs`, and events `output` follow it.

use serde::Deserialize;
use serde::de::Error as _;
use serde_json::value::RawValue;

use crate::base::{NodeName, Span, Time};
use crate::machine::{Output, Setup};
use crate::trace::event::FieldVisitor as _;
use crate::trace::recording::{MachineStart, RecordingLines, write_output};
use crate::trace::{Exhibit, FailureKind, Problem};
use crate::wire::control::Revision;
use crate::wire::envelope::{CLOCK, MASTER, Timer, write_early_message, write_line, write_step};
use crate::wire::json::write_json;

/// The first line, below its only key `recording`.
#[derive(Deserialize)]
pub(super) struct OldHeader {
    pub format: u32,
    protocol: String,
    revision: Option<Revision>,
    #[serde(flatten)]
    pub setup: Setup,
    session: Option<u64>,
}

/// A later line: an object whose only key names its kind.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum OldLine {
    Start { now: Time, records: Vec<String> },
    Message { now: Time, from: NodeName, body: Box<RawValue> },
    Timer { now: Time, id: String },
    Control { now: Time, body: Box<RawValue> },
    Flush {},
    Refuse { why: String },
    Persist { record: String },
    Sync {},
    Send { to: NodeName, body: Box<RawValue> },
    SendEarly { to: NodeName, body: Box<RawValue> },
    SetTimer { id: String, after: Span },
    CancelTimer { id: String },
    Complete { body: Box<RawValue> },
}

/// The conversion of one recording.
pub(super) struct Migration {
    pub header: OldHeader,
    lines: RecordingLines,
}

impl Migration {
    /// Returns the conversion of the recording with this first line, or `None` if it is not the first line of one.
    pub fn after(first_line: &str) -> Option<Self> {
        #[derive(Deserialize)]
        struct First {
            recording: OldHeader,
        }
        let First { recording: header } = serde_json::from_str(first_line).ok()?;
        Some(Self { lines: RecordingLines::new(header.setup.name), header })
    }

    /// Returns the line of a trace for the next line of the recording.
    pub fn convert(&mut self, line: &[u8]) -> serde_json::Result<&[u8]> {
        let Self { header: OldHeader { protocol, revision, setup, session, .. }, lines } = self;
        let node = setup.name;
        let mut output = Vec::new();
        let copy = |body: Box<RawValue>| move |out: &mut Vec<u8>| out.extend_from_slice(body.get().as_bytes());
        // An input is an event of its own. An output is written to `output`, and wrapped in an event below.
        match serde_json::from_slice(line)? {
            OldLine::Start { now: at, records } => {
                let start = MachineStart {
                    at,
                    protocol: protocol.clone(),
                    revision: *revision,
                    setup: setup.clone(),
                    session: *session,
                    records,
                };
                return Ok(lines.started(&start));
            }
            OldLine::Message { now, from, body } => {
                return Ok(lines.step(now, |out, node, step| write_step(out, from, node, step, copy(body))));
            }
            OldLine::Timer { now, id } => {
                let timer = |out: &mut Vec<u8>| write_json(out, &Timer { id: id.into() });
                return Ok(lines.step(now, |out, node, step| write_step(out, CLOCK, node, step, timer)));
            }
            OldLine::Control { now, body } => {
                return Ok(lines.step(now, |out, node, step| write_step(out, MASTER, node, step, copy(body))));
            }
            OldLine::Flush {} => return Ok(lines.begin("flushed").end()),
            OldLine::Refuse { why } => return Ok(lines.input_refused(&why)),
            OldLine::Persist { record } => {
                let record = const_hex::decode(record).map_err(serde_json::Error::custom)?;
                write_output(&mut output, node, &Output::Persist(record));
            }
            OldLine::Sync {} => write_output(&mut output, node, &Output::Sync),
            OldLine::Send { to, body } => write_line(&mut output, node, to, copy(body)),
            OldLine::SendEarly { to, body } => write_early_message(&mut output, node, to, copy(body)),
            OldLine::SetTimer { id, after } => {
                write_output(&mut output, node, &Output::SetTimer { id: id.into(), after });
            }
            OldLine::CancelTimer { id } => write_output(&mut output, node, &Output::CancelTimer { id: id.into() }),
            OldLine::Complete { body } => write_line(&mut output, node, MASTER, copy(body)),
        }
        Ok(lines.begin("output").line("line", &output).end())
    }
}

/// Returns the kind of a finding that was saved without one, as far as diagrams need it, and completes its exhibits.
pub fn upgrade_finding(text: &str, problems: &mut [Problem]) -> FailureKind {
    for problem in problems {
        complete_exhibit(problem);
    }
    let heading = text.lines().next().unwrap_or_default();
    parse_failed_probe(heading).unwrap_or(FailureKind::Command)
}

/// Recovers the fields that old exhibits lack from the text of their problem.
fn complete_exhibit(problem: &mut Problem) {
    let heading = problem.text.lines().next().unwrap_or_default().trim();
    match &mut problem.exhibit {
        Some(Exhibit::Cycle { steps, real_time, anomaly, .. }) => {
            real_time.clear();
            for (index, (_call, reason)) in steps.iter().enumerate() {
                if reason == "the next one begins after its end" {
                    real_time.push(index);
                }
            }
            let name = heading.split(':').next().unwrap_or(heading);
            name.clone_into(anomaly);
        }
        Some(Exhibit::Expectation { expected, found, message }) => {
            let comparison = format!(": expected {expected}; found {found}");
            *message = heading.strip_suffix(&comparison).map(str::to_owned);
        }
        Some(Exhibit::Register { .. } | Exhibit::Elements { .. } | Exhibit::Unknown) | None => {}
    }
}

/// Parses a line such as ``progress: violated: `put a 1` of c1: no answer``.
fn parse_failed_probe(heading: &str) -> Option<FailureKind> {
    let labels = ["progress: violated: ", "available: violated: "];
    let reason = labels.iter().find_map(|label| heading.strip_prefix(label))?;
    let (operation, _) = reason.strip_prefix('`')?.split_once("` of ")?;
    Some(FailureKind::FailedProbe { reason: reason.to_owned(), operation: operation.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_released_cycle_gets_its_anomaly_and_its_steps_in_real_time() {
        let saved = r#"[{"text":"G1c-realtime: each of these must come before the next, and the last before the first",
            "exhibit":{"kind":"cycle","steps":[[4,"the next one reads its write"],[9,"the next one begins after its end"]]}}]"#;
        let mut problems: Vec<Problem> = serde_json::from_str(saved).unwrap();
        upgrade_finding("txn-list-append is not valid:", &mut problems);
        let Some(Exhibit::Cycle { real_time, anomaly, .. }) = &problems[0].exhibit else { panic!("{problems:?}") };
        assert_eq!((&real_time[..], &anomaly[..]), (&[1][..], "G1c-realtime"));
    }

    #[test]
    fn a_released_probe_gets_its_operation() {
        let reason = "`put verify/c1 1` of c1: no answer, within 6s".to_owned();
        let found = upgrade_finding(&format!("progress: violated: {reason}"), &mut []);
        assert_eq!(found, FailureKind::FailedProbe { reason, operation: "put verify/c1 1".to_owned() });
    }
}
