//! Faults of processes, clocks, disks and threads. Requests to the node show their effects.

use test_needs::needs;

use self::Cell::{Exits, Warns, Works};
use super::{CLIENT_PROGRAM, MAELSTROM, NODE_PROTOCOL, REAL_TIME, hosts, outcome_of, port_of, project_for};
use crate::support::sampling::staggered;

/// The kinds of nodes, in the order of a case's cells.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    /// Built in, in memory, or with the node protocol.
    Machine,
    Maelstrom,
    Host,
    ClientProgram,
    MaelstromInRealTime,
    HostInRealTime,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Cell {
    /// The case's script passes.
    Works,
    /// The fault alone ends the run with this code.
    Exits(i32),
    /// The fault alone causes a warning.
    Warns,
}

/// A fault of the node `$n`, and a script that passes only with it. `+REQUEST` must succeed, `-REQUEST` must fail, and
/// `$silent` must get no response.
pub struct Case {
    pub fault: &'static str,
    pub script: &'static str,
    cells: [Cell; 6],
}

const ALL: [Cell; 6] = [Works; 6];
const SERVERS: [Cell; 6] = [Works, Works, Works, Exits(2), Works, Works];
const HOSTS: [Cell; 6] = [Exits(2), Exits(2), Works, Works, Exits(2), Works];
const CLOCKS: [Cell; 6] = [Works, Works, Works, Works, Warns, Warns];
const DISKS: [Cell; 6] = [Works, Works, Works, Exits(2), Exits(1), Exits(1)];
const SUPERVISED_DISKS: [Cell; 6] = [Exits(1), Works, Works, Exits(2), Exits(1), Exits(1)];
/// The fault alone meets a running server.
const DEAD_DISKS: [Cell; 6] = [Warns, Works, Works, Exits(2), Warns, Warns];
const MACHINES: [Cell; 6] = [Works, Exits(1), Exits(1), Exits(2), Exits(1), Exits(1)];
const THREADS: [Cell; 6] = [Exits(2), Works, Works, Works, Exits(4), Exits(4)];

const fn case(fault: &'static str, script: &'static str, cells: [Cell; 6]) -> Case {
    Case { fault, script, cells }
}

pub const CASES: &[Case] = &[
    case("killServer $n", "+store; $fault; $silent; restart $n; +intact", ALL),
    case("stop $n", "+store; $fault; $silent; restart $n; +intact", HOSTS),
    case("pause $n", "$fault; $silent; resume $n; +store", ALL),
    case("crash $n", "+store; $fault; $silent; joinServer $n; +intact", DISKS),
    case("crash $n after 1 output", "$fault; -store; restart $n; -exists", MACHINES),
    case("crash $n when sends write_ok to * before", "$fault; crash $n off; +store; $fault; -store", MACHINES),
    case("crash $n after 3 calls", "$fault; -store; restart $n; -exists", SUPERVISED_DISKS),
    case("crash $n at call 3", "-store; $fault; restart $n; -exists", SUPERVISED_DISKS),
    case("clock $n jump +7200s", "$fault; +ahead", CLOCKS),
    case("clock $n rate 1000", "$fault; wait 4s; +ahead", CLOCKS),
    case("disk $n lie", "$fault; +store; +store; crash $n; restart $n; -exists", DISKS),
    case("disk $n torn", "disk $n lie; $fault; +store; +store; crash $n; restart $n; +exists", DISKS),
    case("disk $n heal", "disk $n lie; +store; $fault; +store; crash $n; restart $n; +intact", DISKS),
    case("disk $n flip 600 in \"log\"", "+store; +store; +store; kill $n; $fault; restart $n; -intact", DISKS),
    case("disk $n truncate 10 in \"log\"", "+store; kill $n; $fault; restart $n; -intact", DEAD_DISKS),
    case("disk $n full", "$fault; -store", DISKS),
    case("disk $n slow 600ms", "$fault; +slow", DISKS),
    case("disk $n fail writes", "+store; $fault; -store", SUPERVISED_DISKS),
    case("disk $n fail syncs", "+store; $fault; -store", SUPERVISED_DISKS),
    case("disk $n fail reads", "+store; +intact; $fault; -intact", SUPERVISED_DISKS),
    case("disk $n wipe", "+store; kill $n; $fault; restart $n; -exists", SERVERS),
    case("stall $n for 600ms at \"syscall fsync\"", "+slow", THREADS),
];

impl Kind {
    fn node(self) -> &'static str {
        if self == Self::ClientProgram { "c2" } else { "s1" }
    }

    fn request(self, name: &str) -> String {
        match (self, name) {
            (Self::Machine, "intact" | "exists") => r#"call $n {"type":"read","key":"k"}"#.to_owned(),
            (Self::Machine, _) => r#"call $n {"type":"write","key":"k","value":1}"#.to_owned(),
            (Self::Maelstrom | Self::MaelstromInRealTime, _) => format!(r#"call $n {{"type":"{name}"}}"#),
            _ => format!("exec c1 \"./probe ask $n {} {name}\"", port_of(self.node())),
        }
    }

    fn line(self, step: &str) -> String {
        match (self, step) {
            // These forms do not wait for the timeout of a request.
            (Self::Machine, "+slow") | (Self::MaelstromInRealTime, "$silent") => {
                "async p = put c1 k 1\nwait 300ms\nexpect not answered p".to_owned()
            }
            (Self::HostInRealTime, "$silent") => format!("! {} within 300ms", self.request("store")),
            (_, "$silent") => self.line("-store"),
            _ => match step.split_at(1) {
                ("+", name) => format!("must {}", self.request(name)),
                ("-", name) => format!("! {}", self.request(name)),
                _ => step.to_owned(),
            },
        }
    }

    fn script(self, run: &str, case: &Case) -> String {
        let cluster = format!("cluster servers=1 clients={}", &self.node()[1..]);
        let is_stall = case.fault.starts_with("stall");
        let mut lines = match (is_stall, self) {
            (true, Self::Machine) => vec![run.to_owned(), "$fault".to_owned(), cluster],
            (true, _) => vec![format!("{run} threads=scripted"), "$fault".to_owned(), cluster],
            (false, _) => vec![run.to_owned(), cluster],
        };
        if case.cells[self as usize] == Works {
            lines.extend(case.script.split("; ").map(|step| self.line(step)));
        } else if !is_stall {
            lines.push("$fault".to_owned());
        }
        lines.join("\n").replace("$fault", case.fault).replace("$n", self.node())
    }

    fn assert_takes_or_refuses_every_fault(self, run: &str, options: &[&str], cases: &[&Case]) {
        const HOUR_US: u64 = 3_600_000_000;
        let (project, mut wrong) = (project_for(run), Vec::new());
        for case in cases {
            let script = self.script(run, case);
            // With this seed, a torn crash keeps a part of the log.
            let outcome = outcome_of(&project, &[options, &["--seed", "2"]].concat(), &script);
            // A stall is refused where it stands, or else when its node starts.
            let line = if self == Self::Machine && case.fault.starts_with("stall") { 2 } else { 3 };
            let is_right = match case.cells[self as usize] {
                // A machine has no request for its clock, which it reads from its input.
                Works if self == Self::Machine && case.script.ends_with("+ahead") => {
                    outcome.trace.iter().any(|event| event["line"]["now"].as_u64() > Some(HOUR_US))
                }
                Works => outcome.code == 0,
                Exits(code) => outcome.code == code && outcome.text.contains(&format!("s.txt:{line}")),
                Warns => outcome.warns_at(3),
            };
            if !is_right {
                wrong.push(format!("{script}\n{}", outcome.text));
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }
}

#[test]
fn faults_apply_or_are_rejected_for_built_in_servers() {
    Kind::Machine.assert_takes_or_refuses_every_fault("", &[], &staggered(CASES, 3, 0));
}

/// The library runs its machines in the same way.
#[test]
fn faults_apply_or_are_rejected_for_servers_in_memory() {
    Kind::Machine.assert_takes_or_refuses_every_fault("", &["--in-process"], &staggered(CASES, 3, 1));
}

#[needs(linux)]
#[test]
fn faults_apply_or_are_rejected_for_servers_with_the_node_protocol() {
    Kind::Machine.assert_takes_or_refuses_every_fault(NODE_PROTOCOL, &[], &staggered(CASES, 3, 2));
}

#[needs(cc, ptrace)]
#[test]
fn faults_apply_or_are_rejected_for_maelstrom_programs() {
    Kind::Maelstrom.assert_takes_or_refuses_every_fault(MAELSTROM, &[], &staggered(CASES, 8, 4));
}

#[needs(cc, ptrace)]
#[test]
fn faults_apply_or_are_rejected_for_hosts_with_their_own_addresses() {
    Kind::Host.assert_takes_or_refuses_every_fault(&hosts("network=ip"), &[], &staggered(CASES, 12, 1));
}

#[needs(cc, ptrace)]
#[test]
fn faults_apply_or_are_rejected_for_servers_on_localhost() {
    Kind::Host.assert_takes_or_refuses_every_fault(&hosts("network=localhost"), &[], &staggered(CASES, 12, 3));
}

#[needs(cc, ptrace)]
#[test]
fn faults_apply_or_are_rejected_for_client_programs() {
    Kind::ClientProgram.assert_takes_or_refuses_every_fault(
        &hosts(&format!("network=localhost {CLIENT_PROGRAM}")),
        &[],
        &staggered(CASES, 12, 8),
    );
}

#[needs(cc)]
#[test]
fn faults_apply_or_are_rejected_for_maelstrom_programs_in_real_time() {
    Kind::MaelstromInRealTime.assert_takes_or_refuses_every_fault(MAELSTROM, REAL_TIME, &staggered(CASES, 8, 0));
}

#[needs(cc, namespaces, tun)]
#[test]
#[ignore = "slow"]
fn faults_apply_or_are_rejected_for_hosts_in_real_time() {
    Kind::HostInRealTime.assert_takes_or_refuses_every_fault(&hosts("network=ip"), REAL_TIME, &Vec::from_iter(CASES));
}
