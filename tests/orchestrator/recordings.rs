//! Tests replays of recordings: those that a machine writes here, and those of format 1 in `tests/released`.

use std::fs;
use std::rc::Rc;

use splitbrain_core::base::{Incarnation, NodeName, Span, SystemError, Time};
use splitbrain_core::machine::{AnyInput, Input, Machine, Outputs, Payload, Setup, Violation};
use splitbrain_core::store::Value;
use splitbrain_core::trace::{Memory, SavedTrace};
use splitbrain_core::wire::Request;
use splitbrain_core::wire::control::{ProtocolOptions, Revision, Timeouts};
use splitbrain_core::wire::request::Write;
use splitbrain_orchestrator::{
    self, Host, InMemory, Interruption, NodeFiles, NodeStart, RecordingEnd, RecordingReplay, ReplayStop, Spawner,
};
use splitbrain_protocols::{PROTOCOLS, Protocol, node};
use splitbrain_standalone::node::recording::Recorder;
use test_series::one_of;

use crate::support::messages::message;

/// The recordings of format 1, with the numbers of inputs and outputs that a release has counted in them. Those of
/// restarts begin with records, and have several inputs before one flush.
const RELEASED: [(&str, u64, u64); 6] = [
    ("a-client", 6, 8),
    ("a-client-of-gossip", 8, 12),
    ("a-server", 10, 19),
    ("a-restart-with-gossip", 19, 26),
    ("a-restart-with-multi-paxos", 60, 83),
    ("a-restart-with-raft", 60, 101),
];

fn released(name: &str) -> String {
    let path = format!("{}/tests/released/recording-of-{name}.jsonl", env!("CARGO_MANIFEST_DIR"));
    fs::read_to_string(path).expect("a recording")
}

/// Replays a recording.
pub fn replay(bytes: impl AsRef<[u8]>) -> Result<RecordingReplay, ReplayStop> {
    replay_with(bytes.as_ref(), &mut InMemory)
}

fn replay_with(bytes: &[u8], spawner: &mut dyn Spawner) -> Result<RecordingReplay, ReplayStop> {
    let attempt =
        |assumed| Ok::<_, ()>(splitbrain_orchestrator::replay(bytes, assumed, spawner, &Interruption::default()));
    let replayed =
        splitbrain_orchestrator::under_matching_revision(attempt, |result| result.as_ref().err()).unwrap()?;
    let splitbrain_orchestrator::Replayed::Recording(recording) = replayed else {
        panic!("no recording: {replayed:?}")
    };
    Ok(recording)
}

/// Returns the line, the recorded output and the new one, of a replay that must find a difference.
pub fn difference(text: &str) -> (usize, String, String) {
    match replay(text) {
        Err(ReplayStop::RecordingDifference { line, recorded, now, .. }) => (line, recorded, now),
        other => panic!("no difference is found: {other:?}"),
    }
}

/// Returns a text with `new` in place of the line with this number, from 1.
pub fn with_line(text: &str, number: usize, new: &str) -> String {
    (1..).zip(text.lines()).flat_map(|(place, line)| [if place == number { new } else { line }, "\n"]).collect()
}

fn setup() -> Setup {
    let (name, timeouts) = (NodeName::server(1), Timeouts::for_delay(Span(0)));
    let protocol_options = ProtocolOptions::default();
    Setup { name, servers: vec![name], seed: 7, incarnation: Incarnation(0), timeouts, protocol_options }
}

fn recorder(file: &Memory) -> Recorder {
    Recorder::to(Box::new(file.clone()), Rc::new(|why| panic!("{why}")))
}

/// Returns the recording of a server that is alone in its cluster and takes some writes. It refuses its last input.
fn recording(protocol: &str) -> String {
    let protocol = Protocol::named(protocol).unwrap();
    let file = Memory::default();
    let program = recorder(&file).record(node::server(protocol), None, protocol.name);
    let mut machine = (program.machine)(setup());
    let mut outputs = Outputs::default();
    let mut give = |now, input: AnyInput<'_>| {
        let result = machine.step(Time(now), input, &mut outputs);
        // Every third write shares the flush of the next input.
        if result.is_ok() && now % 3_000_000 != 7 {
            machine.flush(&mut outputs);
            outputs.drain().for_each(drop);
        }
        result.is_ok()
    };
    assert!(give(1, AnyInput::Start { records: &[] }));
    for number in 1..40 {
        let timer = if protocol.name == "raft" { "election" } else { "heartbeat" };
        if number < 4 && protocol.name != "gossip" && !(protocol.name == "raft" && number > 1) {
            assert!(give(number * 1_000_000, AnyInput::Timer { id: timer }));
        }
        let write = Write { msg_id: number, session: 3, key: "größe".into(), value: Value::Integer(5), clock: 0 };
        let payload = Payload::request(Request::Write(write));
        assert!(give(number * 1_000_000 + 7, AnyInput::Message { from: NodeName::client(1), payload: &payload }));
    }
    let payload = Payload::text("nonsense", r#"{"type":"nonsense"}"#);
    assert!(!give(99_000_000, AnyInput::Message { from: NodeName::server(2), payload: &payload }));
    file.text()
}

#[test]
fn recording_replays_identically_for_every_protocol() {
    for protocol in Protocol::names() {
        let text = recording(protocol);
        assert!(text.lines().nth(1).unwrap().contains(r#""revision":"3""#), "{text}");
        let replayed = replay(&text).unwrap_or_else(|error| panic!("{error}\n{text}"));
        assert!(replayed.inputs > 40 && replayed.outputs > 80, "{replayed:?}");
        let RecordingEnd::Refused(why) = replayed.end else { panic!("{:?}", replayed.end) };
        assert!(why.contains(&message("unknown-type", &["`nonsense`"])), "{why}");
    }
}

#[test]
fn differing_output_is_reported_with_its_line() {
    for text in [recording("gossip"), released("a-server")] {
        let place = text.lines().position(|line| line.contains(r#""in_reply_to":1"#)).unwrap();
        let (line, recorded, now) = difference(&text.replacen(r#""in_reply_to":1"#, r#""in_reply_to":2"#, 1));
        assert_eq!(line, place + 1);
        assert!(recorded.contains(r#""in_reply_to":2"#) && now.contains(r#""in_reply_to":1"#), "{recorded} {now}");
    }
}

#[test]
fn missing_or_extra_output_is_reported() {
    let text = recording("gossip");
    let flushed = text.lines().nth(2).unwrap();
    let (others, last) = flushed.strip_suffix("]}").unwrap().rsplit_once(r#",{"src""#).unwrap();
    let (last, nothing) = (format!(r#"{{"src"{last}"#), "no more output".to_owned());
    assert_eq!(difference(&with_line(&text, 3, &format!("{others}]}}"))), (3, nothing.clone(), last.clone()));
    assert_eq!(difference(&with_line(&text, 3, &format!("{others},{last},{last}]}}"))), (3, last, nothing));
}

#[test]
fn a_refusal_must_recur_in_any_wording() {
    let nonsense = r#"{"message":{"now":3000000,"from":"s2","body":{"type":"nonsense"}}}"#;
    let refuse = r#"{"refuse":{"why":"a message of the type `nonsense` means nothing to this node"}}"#;
    let old = released("a-server");
    for text in [recording("gossip"), format!("{old}{nonsense}\n{refuse}\n")] {
        assert!(matches!(replay(&text).unwrap().end, RecordingEnd::Refused(_)));
        let lines = text.lines().count();
        assert_eq!(difference(&with_line(&text, lines - 1, "")).2, "the input is accepted");
    }
}

#[test]
fn recording_of_a_killed_node_may_end_anywhere() {
    for text in [recording("multi-paxos"), released("a-client-of-gossip")] {
        let mut unanswered = 0;
        let first = text.find('\n').unwrap() + 1;
        let within_letters = (first..text.len()).filter(|end| !text.is_char_boundary(*end)).take(5);
        assert!(within_letters.clone().count() > 3);
        for end in (first..text.len()).step_by(text.len() / 100 * one_of(4)).chain(within_letters) {
            let replayed = replay(&text.as_bytes()[..end]).unwrap_or_else(|error| panic!("{end}: {error}"));
            unanswered += u32::from(replayed.end == RecordingEnd::Unanswered);
        }
        assert!(unanswered > 0);
    }
}

/// A machine that panics at a timer, and otherwise cancels one that names its revision.
struct Fragile(Revision);

static FRAGILE: Protocol =
    Protocol { name: "fragile", server: &|setup| Box::new(Fragile(setup.protocol_options.revision)), ..PROTOCOLS[0] };

impl Machine for Fragile {
    type Peer = std::convert::Infallible;

    fn step(&mut self, _: Time, input: Input<'_, Self::Peer>, outputs: &mut Outputs) -> Result<(), Violation> {
        assert!(!matches!(input, Input::Timer { .. }), "a planted bug");
        outputs.cancel_timer(if self.0 == Revision::First { "first" } else { "latest" });
        Ok(())
    }
}

/// Takes every protocol for [`FRAGILE`].
struct Planted;

impl Spawner for Planted {
    fn protocol_named(&self, _: &str) -> Option<&'static Protocol> {
        Some(&FRAGILE)
    }

    fn files(&mut self, _: NodeName) -> NodeFiles {
        unreachable!("a recording has no files")
    }

    fn spawn(&mut self, _: NodeStart<'_>) -> Result<Box<dyn Host>, SystemError> {
        unreachable!("a recording needs no host")
    }
}

#[test]
fn the_last_line_is_the_input_at_which_the_machine_panics() {
    let file = Memory::default();
    let program = recorder(&file).record(node::server(&FRAGILE), None, FRAGILE.name);
    let (mut machine, mut outputs) = ((program.machine)(setup()), Outputs::default());
    machine.step(Time(1), AnyInput::Start { records: &[] }, &mut outputs).unwrap();
    let step = || machine.step(Time(2), AnyInput::Timer { id: "fatal" }, &mut outputs);
    assert!(std::panic::catch_unwind(std::panic::AssertUnwindSafe(step)).is_err());
    let text = file.text();
    assert!(text.lines().last().unwrap().contains(r#""id":"fatal""#), "{text}");
    let replayed = replay_with(text.as_bytes(), &mut Planted).unwrap();
    assert_eq!((replayed.inputs, replayed.end), (2, RecordingEnd::Panicked));
}

#[test]
fn a_recording_without_a_revision_is_replayed_under_the_one_that_matches() {
    let file = Memory::default();
    let program = recorder(&file).record(node::server(&FRAGILE), None, FRAGILE.name);
    let mut setup = setup();
    setup.protocol_options.revision = Revision::Initial;
    let (mut machine, mut outputs) = ((program.machine)(setup), Outputs::default());
    machine.step(Time(1), AnyInput::Start { records: &[] }, &mut outputs).unwrap();
    machine.flush(&mut outputs);
    let replay_as = |revision: &str| {
        replay_with(file.text().replacen(r#","revision":"0""#, revision, 1).as_bytes(), &mut Planted).is_ok()
    };
    assert!(replay_as("") && !replay_as(r#","revision":"1""#));
    let of_format_1 = replay_with(released("a-server").as_bytes(), &mut Planted);
    assert!(matches!(of_format_1, Err(ReplayStop::RecordingDifference { is_revision_assumed: true, .. })));
}

#[test]
fn a_machine_follows_the_recorded_revision() {
    let new = recording("gossip");
    let earlier = new.replacen(r#""revision":"3""#, r#""revision":"1""#, 1);
    for (text, revision) in [(new, "latest"), (earlier, "first"), (released("a-server"), "first")] {
        let Err(ReplayStop::RecordingDifference { now, .. }) = replay_with(text.as_bytes(), &mut Planted) else {
            panic!("{text}")
        };
        assert!(now.contains(revision), "{now}");
    }
}

#[test]
fn unreplayable_recording_is_reported() {
    let error = |text: String| replay(text).unwrap_err().to_string();
    let (new, old) = (recording("gossip"), released("a-server"));
    let newer = error(new.replacen("\"version\":2", "\"version\":3", 1));
    assert_eq!(newer, "line 1: the recording has format version 3, but this release reads version 2");
    assert!(error(old.replacen("\"format\":1", "\"format\":2", 1)).contains("has format version 2"));
    assert!(error(new.replacen("gossip", "rumour", 1)).starts_with("line 2: unknown protocol `rumour`"));
    for text in [new, old] {
        assert!(error(with_line(&text, 3, "hello")).starts_with("line 3: invalid JSON at column 1: expected value"));
        assert_eq!(error(with_line(&text, 2, "")), "line 3: the node was never started");
        assert!(SavedTrace::new(text.as_bytes()).is_err(), "a recording is taken for a run");
    }
}

#[test]
fn format_1_replays_as_in_its_release() {
    for (name, inputs, outputs) in RELEASED {
        let replayed = replay(released(name)).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert_eq!((replayed.inputs, replayed.outputs, replayed.end), (inputs, outputs, RecordingEnd::Whole), "{name}");
    }
}

#[test]
fn no_kind_of_output_is_lost_in_the_migration() {
    for kind in ["persist", "sync", "send", "send_early", "set_timer", "cancel_timer", "complete"] {
        let text = released(if kind.starts_with('c') { "a-client" } else { "a-restart-with-raft" });
        let (number, line) =
            (1..).zip(text.lines()).find(|(_, line)| line.starts_with(&format!("{{\"{kind}\""))).unwrap();
        assert_eq!(difference(&with_line(&text, number, "")).0, number + 1, "{kind}");
        assert_eq!(difference(&with_line(&text, number, &format!("{line}\n{line}"))).0, number + 1, "{kind}");
    }
}
