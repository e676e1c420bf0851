//! Answers the questions of nodes for names and addresses, as a DNS server at [`NAME_SERVER`].
//!
//! Most programs find all names in `/etc/hosts`; those with a resolver of their own ask a name server. It answers from
//! the same file, and has no process: its packets are answered where they leave the node, by the master, or in virtual
//! time by the supervisor. So no fault of the network reaches it, and it takes no port of a program.
//!
//! Deliberately missing: TCP, because every answer fits into a datagram, and all records but addresses and names.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;

use smoltcp::phy::ChecksumCapabilities;
use smoltcp::wire::{
    DnsFlags, DnsOpcode, DnsPacket, DnsQueryType, DnsQuestion, IpProtocol, Ipv4Packet, Ipv4Repr, UDP_HEADER_LEN,
    UdpPacket, UdpRepr,
};
use splitbrain_core::addresses::ipv6_of;
use splitbrain_core::ip::{self, IpPacket};

/// The address of the name server. No node has it.
const NAME_SERVER: Ipv4Addr = Ipv4Addr::new(10, 192, 0, 53);
/// What programs find as `/etc/resolv.conf`.
pub const RESOLV_CONF: &str = "nameserver 10.192.0.53\n";
/// What programs find as `/etc/nsswitch.conf`. That of the machine may name services which know nothing of nodes.
pub const NSSWITCH_CONF: &str = "hosts: files dns\n";
/// What programs find as `/etc/gai.conf`: they prefer IPv4, which most servers here listen to.
pub const GAI_CONF: &str = "precedence ::ffff:0:0/96 100\n";

const PORT: u16 = 53;
const HOP_LIMIT: u8 = 64;
const HEADER_BYTES: usize = 12;
const NO_SUCH_NAME: u8 = 3;
/// The type of records that name an address.
const POINTER: u16 = 12;
/// How long a program may remember an answer, in seconds.
const TIME_TO_LIVE: u32 = 60;

/// Returns the packet that answers this one, if it is a question for the name server. The file `hosts` has the names.
#[must_use]
pub fn answer_packet(packet: &[u8], hosts: &Path) -> Option<Vec<u8>> {
    let IpPacket { source: IpAddr::V4(source), destination, protocol, transport } = IpPacket::parse(packet)? else {
        return None;
    };
    if destination != NAME_SERVER || protocol != ip::IpProtocol::Udp {
        return None;
    }
    let datagram = UdpPacket::new_checked(transport).ok().filter(|datagram| datagram.dst_port() == PORT)?;
    let text = answer(datagram.payload(), &fs::read_to_string(hosts).unwrap_or_default())?;
    let ports = UdpRepr { src_port: PORT, dst_port: datagram.src_port() };
    let header = Ipv4Repr {
        src_addr: NAME_SERVER,
        dst_addr: source,
        next_header: IpProtocol::Udp,
        payload_len: UDP_HEADER_LEN + text.len(),
        hop_limit: HOP_LIMIT,
    };
    let checksums = ChecksumCapabilities::default();
    let mut bytes = vec![0; header.buffer_len() + header.payload_len];
    header.emit(&mut Ipv4Packet::new_unchecked(&mut bytes), &checksums);
    let mut datagram = UdpPacket::new_unchecked(&mut bytes[header.buffer_len()..]);
    let (from, to) = (header.src_addr.into(), header.dst_addr.into());
    ports.emit(&mut datagram, &from, &to, text.len(), |into| into.copy_from_slice(&text), &checksums);
    Some(bytes)
}

/// Returns the answer to a message of DNS, if that is a question. `hosts` is the text of the file.
fn answer(message: &[u8], hosts: &str) -> Option<Vec<u8>> {
    let question = DnsPacket::new_checked(message).ok()?;
    if question.flags().contains(DnsFlags::RESPONSE) || question.opcode() != DnsOpcode::Query {
        return None;
    }
    let (rest, asked) = DnsQuestion::parse(question.payload()).ok()?;
    let labels = question.parse_name(asked.name).collect::<Result<Vec<_>, _>>().ok()?;
    let name = String::from_utf8_lossy(&labels.join(&b'.')).to_lowercase();
    let known = records(&name, hosts);
    let fitting: Vec<_> = known.iter().filter(|(kind, _)| *kind == asked.type_).collect();

    let mut bytes = message[..message.len() - rest.len()].to_vec();
    let mut header = DnsPacket::new_unchecked(&mut bytes);
    let asked_flags = question.flags() & DnsFlags::RECURSION_DESIRED;
    header.set_flags(asked_flags | DnsFlags::RESPONSE | DnsFlags::AUTHORITATIVE | DnsFlags::RECURSION_AVAILABLE);
    header.set_question_count(1);
    header.set_answer_record_count(u16::try_from(fitting.len()).ok()?);
    header.set_authority_record_count(0);
    header.set_additional_record_count(0);
    if known.is_empty() {
        bytes[3] |= NO_SUCH_NAME;
    }
    for (kind, data) in fitting {
        // The name is that of the question, which stands behind the header.
        bytes.extend([0xc0, HEADER_BYTES as u8]);
        bytes.extend([u16::from(*kind), 1].map(u16::to_be_bytes).as_flattened());
        bytes.extend(TIME_TO_LIVE.to_be_bytes());
        bytes.extend(u16::try_from(data.len()).ok()?.to_be_bytes());
        bytes.extend(data);
    }
    Some(bytes)
}

/// Returns all that is known of a name: its addresses, or the name of the address that it stands for.
fn records(name: &str, hosts: &str) -> Vec<(DnsQueryType, Vec<u8>)> {
    let lines = hosts.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        Some((words.next()?.parse::<Ipv4Addr>().ok()?, words))
    });
    // Only the machine of `network=localhost` lists `::1`.
    let loopback_v6 = hosts.contains("\n::1 ").then_some(Ipv6Addr::LOCALHOST);
    let records = lines.flat_map(|(address, mut names)| {
        // Relays to the outside have no address of IPv6.
        let v6 = Some(ipv6_of(address)).filter(|_| !address.is_loopback()).or(loopback_v6);
        if name_of_v4(address) == name || v6.is_some_and(|address| name_of_v6(address) == name) {
            return names.next().map(|name| (DnsQueryType::from(POINTER), encoded(name))).into_iter().collect();
        }
        if !names.any(|known| known.eq_ignore_ascii_case(name)) {
            return Vec::new();
        }
        let v6 = v6.map(|address| (DnsQueryType::Aaaa, address.octets().to_vec()));
        std::iter::once((DnsQueryType::A, address.octets().to_vec())).chain(v6).collect()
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

/// Returns a name as it stands in a message: each part with its length, and an empty one at the end.
fn encoded(name: &str) -> Vec<u8> {
    let parts = name.split('.').chain([""]);
    parts.flat_map(|part| [&[part.len() as u8], part.as_bytes()].concat()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOSTS: &str = "127.0.0.1 localhost\n10.0.0.1 s1 db\n127.0.1.1 pypi.org\n";

    /// Asks for the records of this type, and returns the code of the answer with the data of each record.
    fn ask(name: &str, kind: u16) -> (u8, Vec<Vec<u8>>) {
        let mut question = vec![0x12, 0x34, 1, 0, 0, 1, 0, 0, 0, 0, 0, 1];
        question.extend([encoded(name), [kind, 1].map(u16::to_be_bytes).as_flattened().to_vec()].concat());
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
    fn names_have_addresses_and_addresses_names() {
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
    fn only_questions_are_answered() {
        for message in [&[0; 5][..], &[0; 12], &[0, 0, 0x80, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 1]] {
            assert_eq!(answer(message, HOSTS), None);
        }
    }
}
