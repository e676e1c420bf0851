//! The table of the socket options that hold an integer, and the values of all options of a socket.
//! `sockopt.rs` has the other options. Any option that is in neither place fails with `ENOPROTOOPT`.
//!
//! To add an option, add a row here or a case in `sockopt.rs`. Then add a row to `OPTIONS` in
//! `tests/supervisor/socket_sequences.c`, the test that compares our sockets with the kernel's.

use std::collections::BTreeMap;
use std::net::IpAddr;

use nix::libc::*;
use rustix::io::{Errno, Result};
use splitbrain_core::ip::{DEFAULT_HOP_LIMIT, Marks};

use crate::routes::Device;
use crate::time::Nanoseconds;

/// The default and the limit of a buffer: `rmem_default`, `rmem_max` and their counterparts for sending.
pub const CORE_BUFFER_BYTES: i32 = 212_992;
pub const MIN_SEND_BUFFER_BYTES: i32 = 4_608;
pub const MIN_RECEIVE_BUFFER_BYTES: i32 = 2_304;

/// An option that holds an integer.
#[derive(Clone, Copy, Debug)]
pub struct IntegerOption {
    pub level: i32,
    pub name: i32,
    default: i32,
    rule: Rule,
}

/// Which values an option accepts, and what it stores.
#[derive(Clone, Copy, Debug)]
enum Rule {
    Flag,
    Range(i32, i32),
    /// A range, and -1 for the default.
    RangeOrDefault(i32, i32),
    /// A function that returns the stored value, or `None` for `EINVAL`.
    Convert(fn(i32) -> Option<i32>),
}

const fn flag(level: i32, name: i32) -> IntegerOption {
    option(level, name, 0, Rule::Flag)
}

const fn option(level: i32, name: i32, default: i32, rule: Rule) -> IntegerOption {
    IntegerOption { level, name, default, rule }
}

/// Linux doubles the size of a buffer, to allow for its own overhead.
pub fn forced_buffer_size(wanted: i32, minimum: i32) -> i32 {
    (wanted.clamp(0, i32::MAX / 2) * 2).max(minimum)
}

fn buffer_size(wanted: i32, minimum: i32) -> Option<i32> {
    Some(forced_buffer_size(wanted.cast_unsigned().min(CORE_BUFFER_BYTES.cast_unsigned()).cast_signed(), minimum))
}

/// Rounds a number of seconds up to the time of a retransmission of the SYN-ACK.
fn deferral(seconds: i32) -> Option<i32> {
    let mut times =
        (0..255).scan(0, |time, retry: u32| Some(std::mem::replace(time, *time + (1 << retry.min(7)).min(120))));
    Some(times.find(|time| *time >= seconds).unwrap_or(29_887))
}

const ANY: Rule = Rule::Range(i32::MIN, i32::MAX);
const NOT_NEGATIVE: Rule = Rule::Range(0, i32::MAX);
const HOP_LIMIT: i32 = DEFAULT_HOP_LIMIT as i32;

macro_rules! integer_options {
    (used { $($(#[$doc:meta])* $name:ident = $option:expr;)* } without_effect { $($other:expr;)* }) => {
        $($(#[$doc])* pub const $name: IntegerOption = $option;)*
        const TABLE: &[IntegerOption] = &[$($name,)* $($other,)*];
    };
}

integer_options! {
    used {
        REUSE_ADDRESS = flag(SOL_SOCKET, SO_REUSEADDR);
        REUSE_PORT = flag(SOL_SOCKET, SO_REUSEPORT);
        BROADCAST = flag(SOL_SOCKET, SO_BROADCAST);
        KEEPALIVE = flag(SOL_SOCKET, SO_KEEPALIVE);
        URGENT_INLINE = flag(SOL_SOCKET, SO_OOBINLINE);
        /// 0 until it is set. The default depends on the socket. A datagram leaves at once, and needs no buffer.
        SEND_BUFFER = option(SOL_SOCKET, SO_SNDBUF, 0, Rule::Convert(|size| buffer_size(size, MIN_SEND_BUFFER_BYTES)));
        RECEIVE_BUFFER = option(SOL_SOCKET, SO_RCVBUF, 0, Rule::Convert(|size| buffer_size(size, MIN_RECEIVE_BUFFER_BYTES)));
        LOW_WATER = option(SOL_SOCKET, SO_RCVLOWAT, 1, Rule::Convert(|it| Some(if it < 0 { i32::MAX } else { it.max(1) })));
        TIMESTAMP = flag(SOL_SOCKET, SO_TIMESTAMP);
        TIMESTAMP_NANOSECONDS = flag(SOL_SOCKET, SO_TIMESTAMPNS);
        REPORT_DROPS = flag(SOL_SOCKET, SO_RXQ_OVFL);

        NO_DELAY = flag(SOL_TCP, TCP_NODELAY);
        CORK = flag(SOL_TCP, TCP_CORK);
        MAX_SEGMENT = option(SOL_TCP, TCP_MAXSEG, 0, Rule::Convert(|it| (it == 0 || (88..=32_767).contains(&it)).then_some(it)));
        KEEPALIVE_IDLE_SECONDS = option(SOL_TCP, TCP_KEEPIDLE, 7_200, Rule::Range(1, 32_767));
        KEEPALIVE_INTERVAL_SECONDS = option(SOL_TCP, TCP_KEEPINTVL, 75, Rule::Range(1, 32_767));
        KEEPALIVE_PROBES = option(SOL_TCP, TCP_KEEPCNT, 9, Rule::Range(1, 127));
        SYN_RETRIES = option(SOL_TCP, TCP_SYNCNT, 6, Rule::Range(1, 127));
        USER_TIMEOUT_MS = option(SOL_TCP, TCP_USER_TIMEOUT, 0, NOT_NEGATIVE);
        FIN_TIMEOUT_SECONDS = option(SOL_TCP, TCP_LINGER2, 60, Rule::Convert(|it| Some(if it == 0 { 60 } else { it.clamp(-1, 120) })));
        DEFER_ACCEPT_SECONDS = option(SOL_TCP, TCP_DEFER_ACCEPT, 0, Rule::Convert(deferral));
        WINDOW_CLAMP = option(SOL_TCP, TCP_WINDOW_CLAMP, 0, Rule::Convert(|it| Some(if it == 0 { 0 } else { it.max(1_152) })));
        UNSENT_LOW_WATER = option(SOL_TCP, TCP_NOTSENT_LOWAT, 0, ANY);

        DATAGRAM_CORK = flag(SOL_UDP, UDP_CORK);

        V4_HOP_LIMIT = option(SOL_IP, IP_TTL, HOP_LIMIT, Rule::RangeOrDefault(1, 255));
        V4_CLASS = option(SOL_IP, IP_TOS, 0, Rule::Convert(|class| Some(class & 0xff)));
        V4_MTU_DISCOVERY = option(SOL_IP, IP_MTU_DISCOVER, IP_PMTUDISC_WANT, Rule::Range(0, 5));
        V4_FREE_BIND = flag(SOL_IP, IP_FREEBIND);
        BIND_WITHOUT_PORT = flag(SOL_IP, IP_BIND_ADDRESS_NO_PORT);
        V4_REPORT_ERRORS = flag(SOL_IP, IP_RECVERR);
        V4_REPORT_INFO = flag(SOL_IP, IP_PKTINFO);
        V4_REPORT_HOP_LIMIT = flag(SOL_IP, IP_RECVTTL);
        V4_REPORT_CLASS = flag(SOL_IP, IP_RECVTOS);
        V4_REPORT_DESTINATION = flag(SOL_IP, IP_RECVORIGDSTADDR);
        V4_MULTICAST_HOP_LIMIT = option(SOL_IP, IP_MULTICAST_TTL, 1, Rule::RangeOrDefault(0, 255));
        V4_MULTICAST_LOOP = option(SOL_IP, IP_MULTICAST_LOOP, 1, Rule::Flag);
        V4_MULTICAST_ALL = option(SOL_IP, IP_MULTICAST_ALL, 1, Rule::Range(0, 1));

        V6_ONLY = flag(SOL_IPV6, IPV6_V6ONLY);
        V6_HOP_LIMIT = option(SOL_IPV6, IPV6_UNICAST_HOPS, HOP_LIMIT, Rule::RangeOrDefault(0, 255));
        V6_CLASS = option(SOL_IPV6, IPV6_TCLASS, 0, Rule::RangeOrDefault(0, 255));
        V6_MTU_DISCOVERY = option(SOL_IPV6, IPV6_MTU_DISCOVER, IP_PMTUDISC_WANT, Rule::Range(0, 5));
        V6_DO_NOT_FRAGMENT = flag(SOL_IPV6, IPV6_DONTFRAG);
        V6_FREE_BIND = flag(SOL_IPV6, IPV6_FREEBIND);
        V6_REPORT_ERRORS = flag(SOL_IPV6, IPV6_RECVERR);
        V6_REPORT_INFO = flag(SOL_IPV6, IPV6_RECVPKTINFO);
        V6_REPORT_HOP_LIMIT = flag(SOL_IPV6, IPV6_RECVHOPLIMIT);
        V6_REPORT_CLASS = flag(SOL_IPV6, IPV6_RECVTCLASS);
        V6_REPORT_DESTINATION = flag(SOL_IPV6, IPV6_RECVORIGDSTADDR);
        V6_MULTICAST_HOP_LIMIT = option(SOL_IPV6, IPV6_MULTICAST_HOPS, 1, Rule::RangeOrDefault(0, 255));
        V6_MULTICAST_LOOP = option(SOL_IPV6, IPV6_MULTICAST_LOOP, 1, Rule::Range(0, 1));
        V6_MULTICAST_ALL = option(SOL_IPV6, IPV6_MULTICAST_ALL, 1, Rule::Flag);
    }
    without_effect {
        // A node has one CPU and one transmit queue, and its network has no gateway and damages no packet.
        option(SOL_SOCKET, SO_PRIORITY, 0, ANY);
        option(SOL_SOCKET, SO_INCOMING_CPU, -1, ANY);
        option(SOL_SOCKET, SO_BUSY_POLL, 0, NOT_NEGATIVE);
        flag(SOL_SOCKET, SO_DONTROUTE);
        flag(SOL_SOCKET, SO_NO_CHECK);
        // The sysctl `tcp_fastopen` is 0.
        option(SOL_TCP, TCP_FASTOPEN, 0, NOT_NEGATIVE);
        // No packet has IP options, extension headers or a flow label, a path's MTU never changes, and a node
        // has no choice of addresses.
        option(SOL_IPV6, IPV6_ADDR_PREFERENCES, 0, ANY);
        flag(SOL_IP, IP_RECVOPTS);
        flag(SOL_IP, IP_RETOPTS);
        flag(SOL_IPV6, IPV6_RECVHOPOPTS);
        flag(SOL_IPV6, IPV6_RECVDSTOPTS);
        flag(SOL_IPV6, IPV6_RECVRTHDR);
        flag(SOL_IPV6, IPV6_FLOWINFO);
        flag(SOL_IPV6, IPV6_RECVPATHMTU);
    }
}

/// Which way data goes through a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Reads and `accept`.
    Receive,
    /// Writes and `connect`.
    Send,
}

/// The value that a program has passed to `setsockopt`.
#[derive(Clone, Copy, Debug)]
pub struct OptionValue<'a> {
    /// The length that it has given.
    pub length: usize,
    /// As much of the start of the value as is readable. No option needs more than [`Self::MAX_BYTES`].
    pub bytes: &'a [u8],
    /// Whether the program may force the size of a buffer.
    pub is_from_root: bool,
}

/// The options of a socket. An accepted socket gets a copy of its listener's.
#[derive(Clone, Debug, Default)]
pub struct SocketOptions {
    integers: BTreeMap<(i32, i32), i32>,
    /// The [bits](IntegerOption::bit) of `integers`. Each packet asks for a dozen options, and few are ever set.
    set_bits: u64,
    pub is_lingering: bool,
    pub linger_seconds: i32,
    /// By [`Direction`].
    pub timeouts: [Option<Nanoseconds>; 2],
    /// `SO_BINDTODEVICE`.
    pub device: Option<Device>,
    pub multicast_device: Option<Device>,
}

impl IntegerOption {
    pub fn find(level: i32, name: i32) -> Option<Self> {
        TABLE.iter().find(|option| (option.level, option.name) == (level, name)).copied()
    }

    /// Returns a bit that few other options have.
    fn bit(self) -> u64 {
        1 << ((self.level * 7 + self.name) & 63)
    }

    /// Returns the value to store.
    pub fn accept(self, value: i32) -> Result<i32> {
        let stored = match self.rule {
            Rule::Flag => Some(i32::from(value != 0)),
            Rule::RangeOrDefault(..) if value == -1 => Some(self.default),
            Rule::Range(least, most) | Rule::RangeOrDefault(least, most) => {
                (least..=most).contains(&value).then_some(value)
            }
            Rule::Convert(convert) => convert(value),
        };
        stored.ok_or(Errno::INVAL)
    }
}

impl<'a> OptionValue<'a> {
    /// The size of `struct group_source_req`.
    pub const MAX_BYTES: usize = 264;

    /// Returns the first bytes, or the error for a value that is too short or unreadable.
    pub(crate) fn take(self, count: usize) -> Result<&'a [u8]> {
        if self.length < count { Err(Errno::INVAL) } else { self.bytes.get(..count).ok_or(Errno::FAULT) }
    }

    pub(crate) fn integer(self) -> Result<i32> {
        self.take(size_of::<i32>()).map(|bytes| i32::from_ne_bytes(crate::sockaddr::field(bytes, 0)))
    }
}

impl SocketOptions {
    pub fn get(&self, option: IntegerOption) -> i32 {
        if self.set_bits & option.bit() == 0 {
            return option.default;
        }
        self.integers.get(&(option.level, option.name)).copied().unwrap_or(option.default)
    }

    pub fn is_on(&self, option: IntegerOption) -> bool {
        self.get(option) != 0
    }

    /// Returns the value of an option for which 0 means "not set".
    pub fn positive(&self, option: IntegerOption) -> Option<u64> {
        u64::try_from(self.get(option)).ok().filter(|value| *value > 0)
    }

    pub fn set(&mut self, option: IntegerOption, value: i32) {
        self.set_bits |= option.bit();
        self.integers.insert((option.level, option.name), value);
    }

    /// Returns the one of two options that applies to packets with this address.
    pub fn for_family(&self, address: IpAddr, [v4, v6]: [IntegerOption; 2]) -> i32 {
        self.get(if address.is_ipv4() { v4 } else { v6 })
    }

    pub fn marks_for(&self, to: IpAddr) -> Marks {
        let hop_limits = match to.is_multicast() {
            true => [V4_MULTICAST_HOP_LIMIT, V6_MULTICAST_HOP_LIMIT],
            false => [V4_HOP_LIMIT, V6_HOP_LIMIT],
        };
        let [hop_limit, traffic_class] = [hop_limits, [V4_CLASS, V6_CLASS]].map(|it| self.for_family(to, it) as u8);
        Marks { hop_limit, traffic_class }
    }
}
