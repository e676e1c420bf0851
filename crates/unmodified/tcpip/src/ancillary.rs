//! Ancillary data (cmsg(3)): what a read reports about a packet, and what a write may choose for one.

use std::net::{IpAddr, SocketAddr};

use nix::libc::{self, SOL_IP, SOL_IPV6, SOL_SOCKET};
use rustix::io::{Errno, Result};
use splitbrain_core::ip::{Marks, octets_of};

use crate::message::ReadResult;
use crate::options::{self as option, IntegerOption, SocketOptions};
use crate::packet::PacketBody;
use crate::routes::{Device, Routes};
use crate::sockaddr::{Family, as_ipv6, field, sockaddr_of};
use crate::socket::{Delivery, Socket};
use crate::time::{MICROSECOND, Nanoseconds, SECOND};

const HEADER_BYTES: usize = size_of::<libc::cmsghdr>();
const ALIGNMENT: usize = size_of::<u64>();

/// Fills the buffer for the ancillary data of a read.
pub struct ControlWriter {
    bytes: Vec<u8>,
    room: usize,
    is_truncated: bool,
}

/// What the ancillary data of a write may replace.
#[derive(Clone, Copy, Debug)]
pub struct Overrides {
    pub marks: Marks,
    pub source: Option<IpAddr>,
    pub device: Option<Device>,
}

impl ControlWriter {
    pub fn new(room: usize) -> Self {
        Self { bytes: Vec::new(), room, is_truncated: false }
    }

    /// Adds as much of a message as fits, as Linux's `put_cmsg` does.
    fn add(&mut self, level: i32, kind: i32, data: &[u8]) {
        let (room, wanted) = (self.room - self.bytes.len(), HEADER_BYTES + data.len());
        self.is_truncated |= room < wanted;
        if room >= HEADER_BYTES {
            let (length, end) = (wanted.min(room), self.bytes.len() + wanted.next_multiple_of(ALIGNMENT).min(room));
            self.bytes.extend([&length.to_ne_bytes()[..], &level.to_ne_bytes(), &kind.to_ne_bytes(), data].concat());
            self.bytes.resize(end, 0);
        }
    }

    pub fn add_timestamp(&mut self, options: &SocketOptions, date: Nanoseconds) {
        for (option, unit) in [(option::TIMESTAMP, MICROSECOND), (option::TIMESTAMP_NANOSECONDS, 1)] {
            if options.is_on(option) {
                self.add(
                    SOL_SOCKET,
                    option.name,
                    [date / SECOND, date % SECOND / unit].map(u64::to_ne_bytes).as_flattened(),
                );
            }
        }
    }

    /// Adds what a socket's options ask for, in Linux's order.
    pub fn describe(&mut self, socket: &Socket, arrival: &Delivery, routes: Routes) {
        let Delivery { packet, device, date, drops, has_info, exceeded_mtu } = arrival;
        let (to, index) = (packet.destination.ip(), (*device as i32).to_ne_bytes());
        let [hop_limit, class] =
            [packet.marks.hop_limit, packet.marks.traffic_class].map(|it| i32::from(it).to_ne_bytes());
        self.add_timestamp(&socket.options, *date);
        if exceeded_mtu.is_some() {
            return;
        }
        let mut add = |option: IntegerOption, kind: i32, data: &[u8]| {
            socket.options.is_on(option).then(|| self.add(option.level, kind, data));
        };
        if *drops > 0 {
            add(option::REPORT_DROPS, libc::SO_RXQ_OVFL, &drops.to_ne_bytes());
        }
        let is_index_known = *has_info || to.is_ipv6() || matches!(packet.payload, PacketBody::PortUnreachable(_));
        let index = if is_index_known { index } else { [0; 4] };
        add(option::V6_REPORT_INFO, libc::IPV6_PKTINFO, &[&as_ipv6(to).octets()[..], &index].concat());
        if to.is_ipv4() {
            let local = if routes.is_group(to) { routes.address_of(*device, to) } else { to };
            let is_routed = *has_info && matches!(packet.payload, PacketBody::Udp(_));
            let local = if is_routed { octets_of(local) } else { vec![0; 4] };
            add(option::V4_REPORT_INFO, libc::IP_PKTINFO, &[&index[..], &local, &octets_of(to)].concat());
            add(option::V4_REPORT_HOP_LIMIT, libc::IP_TTL, &hop_limit);
            add(option::V4_REPORT_CLASS, libc::IP_TOS, &class[..1]);
            add(option::V4_REPORT_DESTINATION, libc::IP_ORIGDSTADDR, &sockaddr_of(packet.destination));
        } else {
            add(option::V6_REPORT_HOP_LIMIT, libc::IPV6_HOPLIMIT, &hop_limit);
            add(option::V6_REPORT_CLASS, libc::IPV6_TCLASS, &class);
            add(option::V6_REPORT_DESTINATION, libc::IPV6_ORIGDSTADDR, &sockaddr_of(packet.destination));
        }
    }

    /// Adds the `sock_extended_err` for an entry of the error queue, and the address that has reported it.
    pub fn add_error(&mut self, family: Family, arrival: &Delivery) {
        let offender = SocketAddr::new(arrival.packet.source.ip(), 0);
        let mut name = sockaddr_of(family.shown(offender));
        let (errno, origin, info) = match arrival.exceeded_mtu {
            Some(mtu) => {
                name.fill(0);
                (libc::EMSGSIZE, [libc::SO_EE_ORIGIN_LOCAL, 0, 0, 0], mtu)
            }
            None if offender.is_ipv4() => (libc::ECONNREFUSED, [libc::SO_EE_ORIGIN_ICMP, 3, 3, 0], 0),
            None => (libc::ECONNREFUSED, [libc::SO_EE_ORIGIN_ICMP6, 1, 4, 0], 0),
        };
        let option = if family == Family::V4 { option::V4_REPORT_ERRORS } else { option::V6_REPORT_ERRORS };
        self.add(
            option.level,
            option.name,
            &[&errno.to_ne_bytes()[..], &origin, &info.to_ne_bytes(), &[0; 4], &name].concat(),
        );
    }

    pub fn finish(self, result: ReadResult) -> ReadResult {
        let flags = result.flags | if self.is_truncated { libc::MSG_CTRUNC } else { 0 };
        ReadResult { control: self.bytes, flags, ..result }
    }
}

impl Overrides {
    /// Applies the ancillary data of a write to `to`. As in Linux, a message for another protocol is skipped.
    pub fn apply(&mut self, mut control: &[u8], to: IpAddr) -> Result<()> {
        while control.len() >= HEADER_BYTES {
            let length = usize::from_ne_bytes(field(control, 0));
            let data = control.get(HEADER_BYTES..length).ok_or(Errno::INVAL)?;
            let [level, kind] = [8, 12].map(|offset| i32::from_ne_bytes(field(control, offset)));
            self.apply_message((level, kind), data, Family::of(to))?;
            control = control.get(length.next_multiple_of(ALIGNMENT)..).unwrap_or_default();
        }
        Ok(())
    }

    fn apply_message(&mut self, kind: (i32, i32), data: &[u8], family: Family) -> Result<()> {
        let integer = || data.try_into().map(i32::from_ne_bytes).map_err(|_| Errno::INVAL);
        let byte = |value: i32| u8::try_from(value).map_err(|_| Errno::INVAL);
        match (kind, family) {
            ((SOL_SOCKET, libc::SCM_RIGHTS | libc::SCM_CREDENTIALS), _) => {}
            ((SOL_IP, libc::IP_PKTINFO), Family::V4) if data.len() == size_of::<libc::in_pktinfo>() => {
                self.choose_source(field::<4>(data, 4).into(), field(data, 0))?;
            }
            ((SOL_IPV6, libc::IPV6_PKTINFO), _) if data.len() >= size_of::<libc::in6_pktinfo>() => {
                self.choose_source(IpAddr::from(field::<16>(data, 0)).to_canonical(), field(data, 16))?;
            }
            ((SOL_IP, libc::IP_TTL), Family::V4) if integer()? > 0 => self.marks.hop_limit = byte(integer()?)?,
            ((SOL_IP, libc::IP_TOS), Family::V4) if data.len() == 1 => self.marks.traffic_class = data[0],
            ((SOL_IPV6, libc::IPV6_HOPLIMIT | libc::IPV6_TCLASS), Family::V6) if integer()? == -1 => {}
            ((SOL_IPV6, libc::IPV6_HOPLIMIT), Family::V6) => self.marks.hop_limit = byte(integer()?)?,
            ((SOL_IP, libc::IP_TOS), Family::V4) | ((SOL_IPV6, libc::IPV6_TCLASS), Family::V6) => {
                self.marks.traffic_class = byte(integer()?)?;
            }
            ((SOL_SOCKET | libc::SOL_UDP, _), _) | ((SOL_IP, _), Family::V4) | ((SOL_IPV6, _), Family::V6) => {
                return Err(Errno::INVAL);
            }
            _ => {}
        }
        Ok(())
    }

    fn choose_source(&mut self, source: IpAddr, index: [u8; 4]) -> Result<()> {
        self.source = Some(source).filter(|source| !source.is_unspecified());
        self.device = Device::with_index(i32::from_ne_bytes(index))?;
        Ok(())
    }
}
