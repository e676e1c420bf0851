//! Finds the first event in which two traces differ, and shows both versions of it.
//!
//! Fields are compared as text, because the order of keys in a message is visible to its recipient. The fields about
//! logs are left out, as in the trace hash.

use std::collections::BTreeMap;
use std::path::Path;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use splitbrain_core::base::{NodeName, Time, counted};
use splitbrain_core::ip::{IpPacket, IpProtocol, Segment};
use splitbrain_core::trace::{TraceError, packet_in_body};

use super::output::{common_length, visible_bytes};
use super::timeline::open_trace;
use crate::difference::DiffSide;

const LOG_FIELDS: [&str; 2] = ["log", "log_bytes"];
/// How many bytes of a payload are shown before its first difference, and in all.
const PAYLOAD_BEFORE: usize = 32;
const PAYLOAD_SHOWN: usize = 72;

pub(super) enum TraceComparison {
    Equal,
    /// The traces are equal up to this event, after which a record omits events.
    EqualUpTo(u64),
    Differ(EventDifference),
}

/// The first event in which two traces differ.
pub(super) struct EventDifference {
    pub(super) number: u64,
    /// `None` if a trace has ended.
    versions: [Option<EventFields>; 2],
}

/// Compares the traces of two records.
pub(super) fn compare([one, other]: [&Path; 2]) -> Result<TraceComparison, TraceError> {
    let mut one = open_trace(one)?;
    let mut other = open_trace(other)?;
    let mut number = 0;
    loop {
        let lines = [one.next_line()?, other.next_line()?];
        if lines.iter().flatten().any(|line| line.starts_with(r#"{"kind":"omitted""#)) {
            return Ok(TraceComparison::EqualUpTo(number));
        }
        number += 1;
        if lines[0].is_some() && lines[0] == lines[1] {
            continue;
        }
        // The last line of a run that was killed may be incomplete.
        match lines.map(|line| line.and_then(EventFields::parse)) {
            [None, None] => return Ok(TraceComparison::Equal),
            [one, other] if one == other => {}
            versions => return Ok(TraceComparison::Differ(EventDifference { number, versions })),
        }
    }
}

/// The fields of an event, each as JSON text.
#[derive(PartialEq, Eq)]
struct EventFields(BTreeMap<String, String>);

impl EventFields {
    fn parse(line: &str) -> Option<Self> {
        let fields: BTreeMap<String, &RawValue> = serde_json::from_str(line).ok()?;
        let compared = fields.into_iter().filter(|(name, _)| !LOG_FIELDS.contains(&name.as_str()));
        Some(Self(compared.map(|(name, value)| (name, value.get().to_owned())).collect()))
    }

    fn get<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        serde_json::from_str(self.0.get(name)?).ok()
    }

    fn at(&self) -> Time {
        self.get("at").unwrap_or_default()
    }

    fn node(&self) -> Option<NodeName> {
        self.get("node").or_else(|| self.get("from"))
    }

    /// Returns the outputs of a step, or `None` for other events.
    fn outputs(&self) -> Option<Vec<&str>> {
        let outputs: Vec<&RawValue> = serde_json::from_str(self.0.get("outputs")?).ok()?;
        Some(outputs.into_iter().map(RawValue::get).collect())
    }

    /// Returns the event in one line, without the outputs of a step.
    fn heading(&self) -> String {
        let kind: String = self.get("kind").unwrap_or_default();
        let node = self.get::<NodeName>("node").map(|node| format!(" {node}")).unwrap_or_default();
        let mut heading = format!("{} {kind}{node}", self.at());
        if let Some(outputs) = self.outputs() {
            heading.push_str(&format!(", {}", counted(outputs.len() as u64, "output")));
        }
        for (name, value) in &self.0 {
            match (name.as_str(), value.as_str()) {
                ("event" | "at" | "kind" | "node" | "outputs" | "first_sent", _) | ("line", "null") => {}
                ("line", _) => heading.push_str(&format!(", input {value}")),
                _ => heading.push_str(&format!(", {name} {value}")),
            }
        }
        heading
    }
}

impl EventDifference {
    /// Returns the index of the run in which the event happens first.
    pub(super) fn earlier_run(&self) -> usize {
        let [one, other] = self.versions.each_ref().map(|event| event.as_ref().map_or(Time(u64::MAX), EventFields::at));
        usize::from(other < one)
    }

    /// Returns the nodes that made the difference. If the versions have different times, the node of the earlier one
    /// did something that it does not do then in the other run.
    pub(super) fn nodes(&self) -> Vec<NodeName> {
        let of_nodes = self.versions.iter().flatten().filter_map(|event| Some((event.at(), event.node()?)));
        let earliest = of_nodes.clone().map(|(at, _)| at).min();
        let mut nodes: Vec<_> = of_nodes.filter(|(at, _)| Some(*at) == earliest).map(|(_, node)| node).collect();
        nodes.dedup();
        nodes
    }

    /// Returns both versions, each with its first output that the other lacks. `run` is the number of the second run.
    pub(super) fn rows(&self, run: u32) -> Vec<(DiffSide, String)> {
        let versions = self.versions.each_ref().map(Option::as_ref);
        let headings =
            versions.map(|event| event.map_or("no further event: the trace ends".to_owned(), EventFields::heading));
        let focus = common_length(headings[0].as_bytes(), headings[1].as_bytes());
        let outputs = versions.map(|event| event.and_then(EventFields::outputs).unwrap_or_default());
        let index = outputs[0].iter().zip(&outputs[1]).take_while(|(one, other)| one == other).count();
        let outputs = outputs.map(|outputs| outputs.get(index).map(|line| Output::parse(line)));
        let mut rows = Vec::new();
        let sides = [(DiffSide::Golden, '-', 1), (DiffSide::Found, '+', run)];
        for (version, (side, mark, run)) in sides.into_iter().enumerate() {
            let heading = visible_bytes(headings[version].as_bytes(), focus);
            rows.push((side, format!("{mark}run {run}: {heading}")));
            let Some(output) = &outputs[version] else { continue };
            let other_output = outputs[1 - version].as_ref();
            for line in output.lines(index + 1, other_output) {
                rows.push((side, format!("{mark}  {line}")));
            }
        }
        rows
    }
}

/// A line that a node wrote in a step.
enum Output {
    Packet(Packet),
    Line(String),
}

struct Packet {
    /// The protocol and the endpoints: `tcp c1:35900 -> s2:7373`.
    connection: String,
    flags: String,
    headers: Vec<u8>,
    payload: Vec<u8>,
}

impl Output {
    fn parse(line: &str) -> Self {
        match Packet::parse(line) {
            Some(packet) => Self::Packet(packet),
            None => Self::Line(line.to_owned()),
        }
    }

    /// Describes the output with this number, around its first difference from the other run's.
    fn lines(&self, number: usize, other: Option<&Self>) -> Vec<String> {
        let mut lines = match (self, other) {
            (Self::Packet(packet), Some(Self::Packet(other))) => packet.lines(Some(other)),
            (Self::Packet(packet), _) => packet.lines(None),
            (Self::Line(line), Some(Self::Line(other))) => {
                vec![visible_bytes(line.as_bytes(), common_length(line.as_bytes(), other.as_bytes()))]
            }
            (Self::Line(line), _) => vec![visible_bytes(line.as_bytes(), 0)],
        };
        lines[0].insert_str(0, &format!("output {number}: "));
        lines
    }
}

impl Packet {
    fn parse(line: &str) -> Option<Self> {
        #[derive(Deserialize)]
        struct Envelope<'a> {
            src: NodeName,
            dest: NodeName,
            #[serde(borrow)]
            body: &'a RawValue,
        }
        #[derive(Deserialize)]
        struct Body<'a> {
            r#type: &'a str,
        }
        const FLAGS: [(u8, &str); 4] =
            [(Segment::SYN, " SYN"), (Segment::FIN, " FIN"), (Segment::RST, " RST"), (Segment::ACK, " ACK")];
        let Envelope { src, dest, body } = serde_json::from_str(line).ok()?;
        let Body { r#type } = serde_json::from_str(body.get()).ok()?;
        let bytes = packet_in_body(r#type, body.get())?;
        let packet = IpPacket::parse(&bytes)?;
        let segment = Segment::parse(&bytes);
        let (protocol, payload) = match packet.protocol {
            IpProtocol::Tcp => ("tcp", segment?.data),
            IpProtocol::Udp => ("udp", packet.datagram()?),
            IpProtocol::Icmp => ("icmp", packet.transport),
            IpProtocol::Other => ("ip", packet.transport),
        };
        let connection = match packet.ports() {
            Some((from, to)) => format!("{protocol} {src}:{from} -> {dest}:{to}"),
            None => format!("{protocol} {src} -> {dest}"),
        };
        let flags = FLAGS.into_iter().filter(|(flag, _)| segment.is_some_and(|segment| segment.has(*flag)));
        let headers = bytes[..bytes.len() - payload.len()].to_vec();
        Some(Self { connection, flags: flags.map(|(_, name)| name).collect(), headers, payload: payload.to_vec() })
    }

    /// Describes the packet. If the other run's packet has the same connection, shows where the two differ.
    fn lines(&self, other: Option<&Self>) -> Vec<String> {
        let Self { connection, flags, headers, payload } = self;
        let mut lines = vec![format!("{connection}{flags}, {}", counted(payload.len() as u64, "byte"))];
        let other = other.filter(|other| other.connection == *connection);
        if other.is_some_and(|other| other.payload == *payload && other.flags == *flags) {
            let hexadecimal: Vec<_> = headers.iter().map(|byte| format!("{byte:02x}")).collect();
            lines.push(format!("only the headers differ: {}", hexadecimal.concat()));
        } else if !payload.is_empty() {
            let difference = other.filter(|other| other.payload != *payload);
            let difference = difference.map(|other| common_length(payload, &other.payload));
            let start = difference.unwrap_or(0).saturating_sub(PAYLOAD_BEFORE);
            let end = payload.len().min(start + PAYLOAD_SHOWN);
            let before = if start > 0 { "…" } else { "" };
            let after = if end < payload.len() { "…" } else { "" };
            let label = difference.map(|offset| format!(" differs at byte {offset}")).unwrap_or_default();
            lines.push(format!("payload{label}: {before}\"{}\"{after}", payload[start..end].escape_ascii()));
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use splitbrain_record::TRACE;

    fn compared(traces: [&str; 2]) -> TraceComparison {
        let records = traces.map(|events| {
            let record = tempfile::tempdir().unwrap();
            let header = r#"{"format":"splitbrain trace","version":1}"#;
            std::fs::write(record.path().join(TRACE), format!("{header}\n{events}")).unwrap();
            record
        });
        compare([records[0].path(), records[1].path()]).unwrap()
    }

    fn rows(traces: [&str; 2]) -> Vec<String> {
        let TraceComparison::Differ(difference) = compared(traces) else { panic!("they differ") };
        difference.rows(2).into_iter().map(|(_, row)| row).collect()
    }

    fn step(output: &str, log: &str) -> String {
        format!(r#"{{"event":1,"at":5,"kind":"step","node":"s1","line":null,"outputs":[{output}],"log":"{log}"}}"#)
            + "\n"
    }

    #[test]
    fn logs_do_not_count_and_the_order_of_keys_does() {
        assert!(matches!(compared([&step("{}", "a"), &step("{}", "b")]), TraceComparison::Equal));
        let rows = rows([&step(r#"{},{"a":1,"b":2}"#, ""), &step(r#"{},{"b":2,"a":1}"#, "")]);
        assert_eq!([&rows[1], &rows[3]], [r#"-  output 2: {"a":1,"b":2}"#, r#"+  output 2: {"b":2,"a":1}"#]);
    }

    #[test]
    fn a_trace_may_end_early_or_within_a_line() {
        let whole = step("", "");
        for short in ["", &whole[..20]] {
            let expected = ["-run 1: no further event: the trace ends", "+run 2: 0.000005 step s1, 0 outputs"];
            assert_eq!(rows([short, &whole]), expected);
        }
    }

    #[test]
    fn nothing_is_compared_after_omitted_events() {
        let cut = |lines| format!("{}{{\"kind\":\"omitted\",\"lines\":{lines}}}\n", step("", ""));
        assert!(matches!(compared([&cut(7), &cut(8)]), TraceComparison::EqualUpTo(1)));
    }

    #[test]
    fn a_packet_shows_its_headers_if_nothing_else_differs() {
        let udp = |ttl: &str, payload: &str| {
            let packet = format!("4500001e00004000{ttl}1100000a0000010a00000200070009000a0000{payload}");
            step(&format!(r#"{{"src":"s1","dest":"s2","body":{{"type":"udp:7","packet":"{packet}"}}}}"#), "")
        };
        let payloads = rows([&udp("40", "6100"), &udp("40", "61ff")]);
        assert_eq!(
            payloads[1..3],
            ["-  output 1: udp s1:7 -> s2:9, 2 bytes", r#"-  payload differs at byte 1: "a\x00""#]
        );
        let headers = rows([&udp("40", "6100"), &udp("3f", "6100")]);
        assert!(headers[5].starts_with("+  only the headers differ: 4500001e000040003f11"), "{headers:?}");
    }
}
