//! Network faults. One run sends a word over one link under each fault, and the recipient shows what has arrived.

use test_needs::needs;
use test_series::one_of;

use self::Fate::{Blocked, Late, Prompt, Reset, Twice};
use super::{CLIENT_PROGRAM, MAELSTROM, NODE_PROTOCOL, Outcome, REAL_TIME, hosts, outcome_of, port_of, project_for};
use crate::support::project::Project;
use crate::support::sampling::staggered;

/// What a fault does to a word.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Fate {
    Prompt,
    Late,
    Twice,
    /// Lost, or late if the sender tries again.
    Blocked,
    /// Lost on TCP. Other transports have nothing to reset.
    Reset,
}

/// The least latency of a late word.
const LATE_MS: u64 = 60;

/// Scripts in which `$send` sends a word from `$a` to `$b`.
pub const CASES: &[(&str, Fate)] = &[
    ("$send", Prompt),
    ("cut $a $b; $send", Blocked),
    ("cut $a -> $b; $send", Blocked),
    ("cut * $b; $send", Blocked),
    ("isolate $b; $send", Blocked),
    ("partition $a | $b; $send", Blocked),
    ("breakConnection $a $b; $send; wait 100ms; createConnection $a $b", Blocked),
    ("drop $a $b; $send", Blocked),
    ("drop next 1 $type $a -> $b; $send", Blocked),
    ("loss $a * 100%; $send", Blocked),
    ("hold * *; $send; wait 100ms; release * *", Late),
    ("hold $type $a $b; $send; wait 100ms; release $type $a $b; wait 20ms; cut $a $b", Late),
    ("delay * * 70ms; $send", Late),
    ("rate $a -> $b 3kbit; $send; wait 200ms", Late),
    ("duplicate $a $b 100%; $send", Twice),
    ("delay $a $b $long; reorder $a $b 100%; $send", Prompt),
    ("drop $a $b; deliver $a $b; $send", Prompt),
    ("cut * *; heal; $send", Prompt),
    ("cut $a $b; mend $a $b; $send", Prompt),
    ("cut s1 s2; connect s1; $send", Prompt),
    ("partition $a | $b; may partition $a $b; $send", Prompt),
    ("breakConnection $a $b; createConnection $a $b; $send", Prompt),
    ("delay * * $long; network reset; $send", Prompt),
    ("hold $a $b; $send; wait 20ms; reset $a $b", Reset),
];

/// How a word is sent.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Transport {
    /// The built-in client c1 writes it to s1, which passes it on if it is built in.
    Put,
    /// The probe sends it as a JSON message.
    Json,
    Udp,
    Tcp,
}

#[derive(Clone, Copy, Debug)]
struct Link<'a> {
    run: &'a str,
    options: &'a [&'a str],
    transport: Transport,
    from: &'a str,
    to: &'a str,
}

impl Link<'_> {
    fn has_sockets(&self) -> bool {
        matches!(self.transport, Transport::Udp | Transport::Tcp)
    }

    fn lines(&self, script: &str, word: &str) -> String {
        let Self { from, to, .. } = *self;
        let exec = format!("exec {from} \"./probe $type {to} {} {word}\"", port_of(to));
        let (send, kind) = match self.transport {
            Transport::Put => (format!("async {word} = put c1 {word} 1"), "write"),
            Transport::Json => (format!(r#"call {from} {{"type":"send","to":"{to}","word":"{word}"}}"#), "write"),
            Transport::Udp => (exec, "udp"),
            Transport::Tcp => (format!("async {word} = {exec}"), "tcp"),
        };
        // Real time has no upper bound for a prompt word, so a word that is wrongly delayed must outlast the run.
        let (long, rest) = if self.options == REAL_TIME { ("600s", "1ms") } else { ("70ms", "20s") };
        let script = format!("{script}; wait 100ms; network reset; wait {rest}\n").replace("; ", "\n");
        script
            .replace("$send", &send)
            .replace("$type", kind)
            .replace("$long", long)
            .replace("$a", from)
            .replace("$b", to)
    }

    /// Returns the latency of each copy of a word that the recipient has got.
    fn latencies_ms(&self, outcome: &Outcome, word: &str) -> Vec<u64> {
        if self.has_sockets() {
            return outcome.text.lines().filter_map(|line| line.strip_prefix(word)?.trim().parse().ok()).collect();
        }
        let (mut sent, mut latencies) = (0, Vec::new());
        for event in &outcome.trace {
            let (at, input) = (event["at"].as_u64().unwrap_or_default(), &event["line"]);
            if event["kind"] == "command" && event["text"].as_str().unwrap().contains(word) {
                sent = at;
            } else if input["src"] == self.from && input["dest"] == self.to && input["body"].to_string().contains(word)
                || event["kind"] == "received" && event["to"] == self.to && event["body"]["key"] == word
            {
                latencies.push((at - sent) / 1000);
            }
        }
        latencies
    }

    fn shows(&self, fate: Fate, latencies: &[u64]) -> bool {
        let is_late = latencies.first().is_some_and(|first| *first >= LATE_MS);
        match (fate, self.transport) {
            (Prompt, _) | (Twice, Transport::Tcp) => latencies.len() == 1 && (!is_late || self.options == REAL_TIME),
            (Twice, _) => latencies.len() == 2,
            (Late, _) | (Blocked, Transport::Tcp) => is_late,
            (Blocked, Transport::Put) => is_late || latencies.is_empty(),
            (Blocked, _) | (Reset, Transport::Tcp) => latencies.is_empty(),
            (Reset, _) => latencies.len() == 1,
        }
    }

    fn assert_obeys_every_fault(&self, project: &Project, cases: &[(&str, Fate)]) {
        let Self { run, to, .. } = self;
        let mut script = format!("{run}\ncluster servers=2 clients=2\n");
        let mut cases = cases.to_vec();
        if !self.has_sockets() {
            assert_eq!(outcome_of(project, self.options, &format!("{script}reset s1 s2\n")).code, 2, "{self:?}");
            assert_eq!(outcome_of(project, self.options, &format!("{script}cut c1 c2\n")).code, 2, "{self:?}");
            cases.retain(|(_, fate)| *fate != Reset);
        } else if to.starts_with('c') && !run.contains(CLIENT_PROGRAM) {
            script += &format!("exec {to} \"./probe daemon {} {{data}}\"\n", port_of(to));
        }
        let word = |index: usize| format!("word{index}x");
        for (index, (case, _)) in cases.iter().enumerate() {
            script += &self.lines(case, &word(index));
        }
        if self.has_sockets() {
            script += &self.lines("$send", "last");
            script += &format!("expect exec {to} \"cat {{data}}/arrivals\" contains last within 20s\n");
            script += &format!("exec {to} \"cat {{data}}/arrivals\"\n");
        }
        let outcome = outcome_of(project, self.options, &script);
        assert_eq!(outcome.code, 0, "{self:?}: {}", outcome.text);
        let mut wrong = Vec::new();
        for (index, (case, fate)) in cases.into_iter().enumerate() {
            let latencies = self.latencies_ms(&outcome, &word(index));
            if !self.shows(fate, &latencies) {
                wrong.push((case, latencies));
            }
        }
        assert!(wrong.is_empty(), "{self:?}: {wrong:?}");
        if let Some(index) = script.lines().position(|line| line.starts_with("reset")) {
            assert_eq!(outcome.warns_at(index + 1), self.transport == Transport::Udp, "{self:?}: {}", outcome.text);
        }
    }
}

const HOST_PAIRS: [(&str, &str); 3] = [("s1", "s2"), ("c1", "s1"), ("c1", "c2")];

/// In a sample, the shifts 0, 1 and 2 together cover each pair, each case and each transport.
fn assert_hosts_obey(run: &str, shift: usize) {
    let project = project_for(run);
    let cases = staggered(CASES.iter().copied(), 3, shift);
    for transport in staggered([Transport::Tcp, Transport::Udp], 2, shift) {
        for (from, to) in staggered(HOST_PAIRS, 3, shift) {
            Link { run, options: &[], transport, from, to }.assert_obeys_every_fault(&project, &cases);
        }
    }
}

#[test]
fn link_faults_apply_to_built_in_and_node_protocol_servers() {
    let kinds = [("", &[][..]), ("", &["--in-process"]), (NODE_PROTOCOL, &[])];
    for (index, (run, options)) in kinds.into_iter().enumerate() {
        let cases = staggered(CASES.iter().copied(), 3, index);
        for (from, to) in staggered([("s1", "s2"), ("c1", "s1")], 2, index) {
            Link { run, options, transport: Transport::Put, from, to }
                .assert_obeys_every_fault(&project_for(run), &cases);
        }
    }
}

#[needs(cc, ptrace)]
#[test]
fn link_faults_apply_to_maelstrom_programs() {
    let project = project_for(MAELSTROM);
    let cases = [(Transport::Json, "s1", "s2"), (Transport::Put, "c1", "s1")];
    for (transport, from, to) in cases.into_iter().step_by(one_of(2)) {
        Link { run: MAELSTROM, options: &[], transport, from, to }.assert_obeys_every_fault(&project, CASES);
    }
}

#[needs(cc, ptrace)]
#[test]
fn link_faults_apply_to_hosts_with_ipv4_and_clients_that_only_run_commands() {
    assert_hosts_obey(&hosts("network=ip"), 2);
}

#[needs(cc, ptrace)]
#[test]
fn link_faults_apply_to_hosts_with_ipv6_and_client_programs() {
    assert_hosts_obey(&hosts(&format!("network=dual console=log {CLIENT_PROGRAM}")), 0);
}

#[needs(cc, ptrace)]
#[test]
fn link_faults_apply_to_localhost_with_client_programs() {
    assert_hosts_obey(&hosts(&format!("network=localhost {CLIENT_PROGRAM}")), 1);
}

#[needs(cc, namespaces, tun)]
#[test]
#[ignore = "slow"]
fn link_faults_apply_to_hosts_in_real_time() {
    let run = &hosts("network=ip");
    let project = project_for(run);
    for (from, to) in HOST_PAIRS {
        Link { run, options: REAL_TIME, transport: Transport::Udp, from, to }.assert_obeys_every_fault(&project, CASES);
    }
}

#[needs(cc, namespaces, tun)]
#[test]
fn in_real_time_a_cut_stops_tcp_between_clients_and_reorder_needs_a_delay() {
    let (run, send) = (hosts("network=ip"), "exec c1 \"./probe tcp c2 8002 word\"");
    let script = format!(
        "{run}\ncluster servers=1 clients=2\nreorder c1 c2 100%\nexec c2 \"./probe daemon 8002 {{data}}\"\n{send}\n\
         cut c1 c2\n! {send} within 300ms\n"
    );
    let outcome = outcome_of(&project_for(&run), REAL_TIME, &script);
    assert!(outcome.code == 0 && outcome.warns_at(3), "{}", outcome.text);
}

/// The fault also meets a message between servers, so only the service's message can cause the warning.
#[needs(cc, ptrace)]
#[test]
fn a_service_takes_delays_and_rates_after_nodes_and_all_else_is_reported() {
    let project = project_for(MAELSTROM);
    let paces = ["delay * * 70ms", "rate $a * 3kbit"];
    let others =
        ["cut $a *", "isolate $a", "drop * *", "hold * *", "loss * * 100%", "duplicate * * 100%", "reorder * * 100%"];
    let of_servers = ["cut $a all", "partition halves"];
    let starts = [("nodes 2", "n1", "n0"), ("cluster servers=2", "s1", "s2")];
    for (index, (start, from, peer)) in starts.into_iter().enumerate() {
        let link = Link { run: MAELSTROM, options: &[], transport: Transport::Json, from, to: "lin-kv" };
        for fault in staggered([&paces[..], &others, &of_servers].concat(), 5, index) {
            let lines = format!(r#"{fault}; call $a {{"type":"send","to":"{peer}","word":"other"}}; $send"#);
            let outcome = outcome_of(&project, &[], &format!("{MAELSTROM}\n{start}\n{}", link.lines(&lines, "probed")));
            let applies = from == "n1" && paces.contains(&fault);
            let fate = if applies { Late } else { Prompt };
            assert!(link.shows(fate, &link.latencies_ms(&outcome, "probed")), "{start}, {fault}: {}", outcome.text);
            assert_eq!(
                outcome.warns_at(3),
                !applies && !of_servers.contains(&fault),
                "{start}, {fault}: {}",
                outcome.text
            );
        }
    }
}

#[needs(cc, ptrace)]
#[test]
fn links_between_clients_are_listed_once_they_are_used() {
    let run = hosts("network=ip");
    let project = project_for(&run);
    for (line, is_listed) in [("", false), ("exec c1 \"./probe udp c2 8002 word\"", true), ("delay c1 c2 5ms", true)] {
        let script =
            format!("{run}\ncluster servers=1 clients=2\nisolate c1\n{line}\nprintNetwork\nprintBrokenLinks c1\n");
        let text = outcome_of(&project, &[], &script).text;
        assert_eq!([text.contains("\nc1 -> c2: cut"), text.contains("\nc1 c2\n")], [is_listed; 2], "{text}");
    }
}

#[needs(ptrace)]
#[test]
fn leave_cannot_disconnect_a_host() {
    let outcome =
        outcome_of(&project_for(""), &[], "run \"sleep 100\" network=ip\ncluster servers=1 clients=1\nleave c1\n");
    assert!(outcome.warns_at(3), "{}", outcome.text);
}
