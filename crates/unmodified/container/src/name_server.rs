//! Answers the questions of nodes for names and addresses, as a DNS server at [`NAME_SERVER`].
//!
//! Most programs find all names in `/etc/hosts`; those with a resolver of their own ask a name server. It answers from
//! the same file, and has no process: its packets are answered where they leave the node, by the master, or in virtual
//! time by the supervisor. So no fault of the network reaches it, and it takes no port of a program.
//!
//! Deliberately missing: TCP, because every answer fits into a datagram, and all records but addresses and names.

use std::fs;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::path::Path;

use simple_dns::rdata::{PTR, RData};
use simple_dns::{CLASS, Name, OPCODE, Packet, PacketFlag, RCODE, ResourceRecord};
use splitbrain_core::addresses::ipv6_of;
use splitbrain_core::ip::{IpPacket, Marks, udp_packet};

/// The address of the name server. No node has it.
const NAME_SERVER: Ipv4Addr = Ipv4Addr::new(10, 192, 0, 53);
/// What programs find as `/etc/resolv.conf`.
pub const RESOLV_CONF: &str = "nameserver 10.192.0.53\n";
/// What programs find as `/etc/nsswitch.conf`. That of the host may name services which know nothing of nodes.
pub const NSSWITCH_CONF: &str = "hosts: files dns\n";
/// What programs find as `/etc/gai.conf`: they prefer IPv4, which most servers here listen to.
pub const GAI_CONF: &str = "precedence ::ffff:0:0/96 100\n";

const PORT: u16 = 53;
/// How long a program may remember an answer, in seconds.
const TIME_TO_LIVE: u32 = 60;

/// Returns the packet that answers this one, if it is a question for the name server. The file `hosts` has the names.
#[must_use]
pub fn answer_packet(packet: &[u8], hosts: &Path) -> Option<Vec<u8>> {
    // Without a readable file no name is known, and the program gets that response instead of a timeout.
    respond(packet, |message| answer(message, &fs::read_to_string(hosts).unwrap_or_default()))
}

/// Returns the packet that reports a temporary failure, if this one is a question for the name server.
#[must_use]
pub fn refuse_packet(packet: &[u8]) -> Option<Vec<u8>> {
    respond(packet, |message| {
        let without_names = answer(message, "")?;
        let mut reply = Packet::parse(&without_names).ok()?;
        *reply.rcode_mut() = RCODE::ServerFailure;
        reply.build_bytes_vec_compressed().ok()
    })
}

fn respond(packet: &[u8], response_to: impl FnOnce(&[u8]) -> Option<Vec<u8>>) -> Option<Vec<u8>> {
    let packet = IpPacket::parse(packet)?;
    let (source_port, destination_port) = packet.ports()?;
    if packet.destination != NAME_SERVER || destination_port != PORT {
        return None;
    }
    let response = response_to(packet.datagram()?)?;
    Some(udp_packet((NAME_SERVER, PORT).into(), (packet.source, source_port).into(), Marks::default(), &response))
}

/// Returns the answer to a message of DNS, if that is a question. `hosts` is the text of the file.
fn answer(message: &[u8], hosts: &str) -> Option<Vec<u8>> {
    let query = Packet::parse(message).ok()?;
    let question = query.questions.first()?.clone();
    let is_query = !query.has_flags(PacketFlag::RESPONSE) && query.opcode() == OPCODE::StandardQuery;
    if !is_query || question.qclass != CLASS::IN.into() {
        return None;
    }
    let known = records(&question.qname.to_string().to_lowercase(), hosts);

    let mut reply = Packet::new_reply(query.id());
    reply.set_flags(PacketFlag::AUTHORITATIVE_ANSWER | PacketFlag::RECURSION_AVAILABLE);
    if query.has_flags(PacketFlag::RECURSION_DESIRED) {
        reply.set_flags(PacketFlag::RECURSION_DESIRED);
    }
    if known.is_empty() {
        *reply.rcode_mut() = RCODE::NameError;
    }
    let records =
        known.into_iter().map(|data| ResourceRecord::new(question.qname.clone(), CLASS::IN, TIME_TO_LIVE, data));
    reply.answers = records.filter(|record| record.match_qtype(question.qtype)).collect();
    reply.questions.push(question);
    reply.build_bytes_vec_compressed().ok()
}

/// Returns all that is known of a name: its addresses, or the name of the address that it stands for.
fn records<'h>(name: &str, hosts: &'h str) -> Vec<RData<'h>> {
    let lines = hosts.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        Some((words.next()?.parse::<Ipv4Addr>().ok()?, words))
    });
    // Only the host of `network=localhost` lists `::1`.
    let loopback_v6 = hosts.contains("\n::1 ").then_some(Ipv6Addr::LOCALHOST);
    let records = lines.flat_map(|(address, mut names)| {
        // Relays to the outside have no address of IPv6.
        let v6 = if address.is_loopback() { loopback_v6 } else { Some(ipv6_of(address)) };
        if name_of_v4(address) == name || v6.is_some_and(|address| name_of_v6(address) == name) {
            return names.next().map(|name| RData::PTR(PTR(Name::new_unchecked(name)))).into_iter().collect();
        }
        if !names.any(|known| known.eq_ignore_ascii_case(name)) {
            return Vec::new();
        }
        let v6 = v6.map(|address| RData::AAAA(address.into()));
        std::iter::once(RData::A(address.into())).chain(v6).collect()
    });
    records.collect()
}

/// Returns the name by which DNS asks for the name of an address.
fn name_of_v4(address: Ipv4Addr) -> String {
    let [a, b, c, d] = address.octets();
    format!("{d}.{c}.{b}.{a}.in-addr.arpa")
}

/// Does the same as [`name_of_v4`] for IPv6, where each hexadecimal digit is a part of the name.
fn name_of_v6(address: Ipv6Addr) -> String {
    let digits = format!("{:032x}", address.to_bits());
    digits.chars().rev().flat_map(|digit| [digit, '.']).chain("ip6.arpa".chars()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOSTS: &str = "127.0.0.1 localhost\n10.0.0.1 s1 db\n127.0.1.1 pypi.org\n";
    const HEADER_BYTES: usize = 12;
    const NO_SUCH_NAME: u8 = 3;
    const POINTER: u16 = 12;

    /// Asks for the records of this type, and returns the code of the answer with the data of each record.
    fn ask(name: &str, kind: u16) -> (u8, Vec<Vec<u8>>) {
        let mut question = vec![0x12, 0x34, 1, 0, 0, 1, 0, 0, 0, 0, 0, 1];
        question
            .extend(name.split('.').chain([""]).flat_map(|label| [&[label.len() as u8], label.as_bytes()].concat()));
        question.extend([kind, 1].map(u16::to_be_bytes).as_flattened());
        let asked = question.len();
        // The options that most resolvers add say which extensions they know.
        question.extend([0, 0, 41, 16, 0, 0, 0, 0, 0, 0, 0]);
        let answer = answer(&question, HOSTS).expect("it is a question");
        assert_eq!(
            (&answer[..3], &answer[HEADER_BYTES..asked]),
            (&[0x12, 0x34, 0x85][..], &question[HEADER_BYTES..asked])
        );
        let (mut records, mut rest) = (Vec::new(), &answer[asked..]);
        while let [_, _, high, low, _, _, _, _, _, _, _, length, data @ ..] = rest {
            assert_eq!(u16::from_be_bytes([*high, *low]), kind);
            records.push(data[..usize::from(*length)].to_vec());
            rest = &data[usize::from(*length)..];
        }
        assert_eq!(usize::from(answer[7]), records.len());
        (answer[3] & 0xf, records)
    }

    #[test]
    fn forward_and_reverse_lookups_resolve() {
        let [a, aaaa, text] = [1, 28, 16];
        let v6 = [&[0xfd][..], &[0; 11], &[10, 0, 0, 1]].concat();
        let digits = "1.0.0.0.0.0.a.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.d.f.ip6.arpa";
        for (name, kind, answer) in [
            ("s1", a, (0, vec![vec![10, 0, 0, 1]])),
            ("DB", a, (0, vec![vec![10, 0, 0, 1]])),
            ("s1", aaaa, (0, vec![v6])),
            ("s1", text, (0, vec![])),
            ("pypi.org", a, (0, vec![vec![127, 0, 1, 1]])),
            ("pypi.org", aaaa, (0, vec![])),
            ("s2", a, (NO_SUCH_NAME, vec![])),
            ("1.0.0.10.in-addr.arpa", POINTER, (0, vec![b"\x02s1\0".to_vec()])),
            ("1.1.0.127.in-addr.arpa", POINTER, (0, vec![b"\x04pypi\x03org\0".to_vec()])),
            (digits, POINTER, (0, vec![b"\x02s1\0".to_vec()])),
            ("2.0.0.10.in-addr.arpa", POINTER, (NO_SUCH_NAME, vec![])),
        ] {
            assert_eq!(ask(name, kind), answer, "{name}");
        }
    }

    #[test]
    fn a_question_for_any_type_gets_both_addresses() {
        let response = answer(b"ID\x01\0\0\x01\0\0\0\0\0\0\x02s1\0\0\xff\0\x01", HOSTS).unwrap();
        let records = Packet::parse(&response).unwrap().answers;
        assert!(matches!([&records[0].rdata, &records[1].rdata], [RData::A(_), RData::AAAA(_)]));
    }

    #[test]
    fn a_truncated_or_unsupported_question_is_not_answered() {
        let question = *b"ID\x01\0\0\x01\0\0\0\0\0\0\x02s1\0\0\x01\0\x01";
        for length in 0..=question.len() {
            assert_eq!(answer(&question[..length], HOSTS).is_some(), length == question.len());
        }
        // The opcode UPDATE, a compressed name, and the class CHAOS.
        for (offset, byte) in [(2, 0x28), (12, 0xc0), (19, 3)] {
            let mut changed = question;
            changed[offset] = byte;
            assert_eq!(answer(&changed, HOSTS), None, "{offset}");
        }
    }

    #[test]
    fn only_questions_are_answered() {
        for message in [&[0; 5][..], &[0; 12], &[0, 0, 0x80, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 1]] {
            assert_eq!(answer(message, HOSTS), None);
        }
    }
}
