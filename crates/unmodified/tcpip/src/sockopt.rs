//! `setsockopt` and `getsockopt`. An option takes effect, or could have none, or fails.

use nix::libc::{self, SOL_IP, SOL_IPV6, SOL_SOCKET, SOL_TCP, SOL_UDP};
use rustix::event::PollFlags;
use rustix::io::{Errno, Result};
use splitbrain_core::ip::octets_of;

use crate::options::{self as option, CORE_BUFFER_BYTES, Direction, IntegerOption, OptionValue};
use crate::routes::Device;
use crate::sockaddr::{Family, field};
use crate::socket::{Socket, SocketId, SocketProtocol};
use crate::stack::{READABLE, Stack};
use crate::tcp::{TcpConnection, TcpState};
use crate::time::{MICROSECOND, MILLISECOND, Nanoseconds, SECOND};

/// The algorithm for congestion control that comes closest to the stack's, and the size of the buffer for its name.
const CONGESTION_CONTROL: &[u8] = b"bbr";
const NAME_BYTES: usize = 16;
/// The MSS of a socket without a connection.
const DEFAULT_MSS: u64 = 536;
/// The size of `struct tcp_info` in Linux 6.1.
const INFO_BYTES: usize = 232;

fn integer(value: impl TryInto<i32>) -> Vec<u8> {
    value.try_into().unwrap_or(i32::MAX).to_ne_bytes().into()
}

fn direction_of(name: i32) -> usize {
    (if name == libc::SO_RCVTIMEO { Direction::Receive } else { Direction::Send }) as usize
}

impl Stack {
    /// `setsockopt`.
    ///
    /// # Errors
    /// As on Linux. An option that the stack lacks gives `ENOPROTOOPT`.
    pub fn set_option(&mut self, id: SocketId, key: (i32, i32), value: OptionValue<'_>) -> Result<()> {
        if !self.sockets[id].has_level(key.0) {
            return Err(Errno::NOPROTOOPT);
        }
        self.set_multicast_option(id, key, value).unwrap_or_else(|| self.sockets[id].set_option(key, value))?;
        self.note_claim(id);
        let socket = &mut self.sockets[id];
        match key {
            (SOL_IP, libc::IP_RECVERR) | (SOL_IPV6, libc::IPV6_RECVERR)
                if value.bytes.iter().take(4).all(|it| *it == 0) =>
            {
                socket.forget_errors();
            }
            (SOL_UDP, libc::UDP_CORK) if !socket.options.is_on(option::DATAGRAM_CORK) => self.uncork_datagram(id),
            (SOL_SOCKET, libc::SO_RCVLOWAT) if socket.has_enough_to_read() || socket.has_peer_finished() => {
                self.wake(id, READABLE | PollFlags::PRI);
            }
            _ => {}
        }
        // Timers and windows follow from the options.
        self.drive(id, |connection, context| match key {
            (SOL_TCP, libc::TCP_NODELAY) if context.options.is_on(option::NO_DELAY) => connection.push(context),
            (SOL_TCP, libc::TCP_CORK) => connection.expects_more = false,
            (SOL_TCP, libc::TCP_QUICKACK) => {
                connection.acks.is_interactive = value.integer() == Ok(0);
                connection.acks.due =
                    connection.acks.due.map(|due| if connection.acks.is_interactive { due } else { context.now });
            }
            _ => {}
        });
        self.settle();
        Ok(())
    }

    /// `getsockopt`. Returns at most `room` bytes.
    ///
    /// # Errors
    /// As on Linux. An option that the stack lacks gives `ENOPROTOOPT`.
    pub fn get_option(&mut self, id: SocketId, key: (i32, i32), room: usize) -> Result<Vec<u8>> {
        let socket = &self.sockets[id];
        let mut bytes = match key {
            _ if !socket.has_level(key.0) => {
                return Err(if socket.family == Family::V4 { Errno::OPNOTSUPP } else { Errno::NOPROTOOPT });
            }
            (SOL_SOCKET, libc::SO_ERROR) => integer(self.sockets[id].error.take().map_or(0, Errno::raw_os_error)),
            (SOL_SOCKET, libc::SO_COOKIE) => id.0.to_ne_bytes().into(),
            (SOL_IP, libc::IP_MTU) | (SOL_IPV6, libc::IPV6_MTU) => {
                integer(self.routes.mtu_to(socket.peer.ok_or(Errno::NOTCONN)?.ip()))
            }
            (SOL_IP, libc::IP_MULTICAST_IF) => {
                let v4 = Family::V4.wildcard();
                octets_of(socket.options.multicast_device.map_or(v4, |device| self.routes.address_of(device, v4)))
            }
            (SOL_TCP, libc::TCP_INFO) => socket.info(self.now),
            _ => socket.get_option(key)?,
        };
        // IPv4 returns a small integer as one byte, if there is no room for more.
        let is_byte = key.0 == SOL_IP && room < bytes.len() && bytes[1..] == [0; 3];
        bytes.truncate(if is_byte { room.min(1) } else { room });
        Ok(bytes)
    }
}

impl Socket {
    fn has_level(&self, level: i32) -> bool {
        match level {
            SOL_SOCKET | SOL_IP => true,
            SOL_IPV6 => self.family == Family::V6,
            SOL_TCP => self.transport == SocketProtocol::Tcp,
            SOL_UDP => self.transport == SocketProtocol::Udp,
            _ => false,
        }
    }

    fn set_option(&mut self, key: (i32, i32), value: OptionValue<'_>) -> Result<()> {
        let text =
            || value.take(value.length.min(NAME_BYTES - 1)).map(|it| it.split(|byte| *byte == 0).next().unwrap_or(it));
        match key {
            (SOL_SOCKET, libc::SO_LINGER) => {
                let bytes = value.integer().and(value.take(size_of::<libc::linger>()))?;
                let [is_on, seconds] = [0, 4].map(|offset| i32::from_ne_bytes(field(bytes, offset)));
                self.options.is_lingering = is_on != 0;
                self.options.linger_seconds = if is_on == 0 { self.options.linger_seconds } else { seconds };
            }
            (SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO) => {
                self.options.timeouts[direction_of(key.1)] = value.integer().and(parse_timeout(value))?;
            }
            (SOL_SOCKET, libc::SO_BINDTODEVICE) => {
                let named = |name| Device::ALL.into_iter().find(|device| device.name().as_bytes() == name);
                let name = Some(text()?).filter(|name| !name.is_empty());
                self.options.device = name.map(|name| named(name).ok_or(Errno::NODEV)).transpose()?;
            }
            (SOL_TCP, libc::TCP_CONGESTION) if value.length == 0 => return Err(Errno::INVAL),
            (SOL_TCP, libc::TCP_CONGESTION) if text()? != CONGESTION_CONTROL => return Err(Errno::NOENT),
            (SOL_TCP, libc::TCP_CONGESTION) => {}
            (SOL_IP, libc::IP_OPTIONS) if value.length == 0 => {}
            (SOL_TCP, libc::TCP_QUICKACK) => value.integer().map(drop)?,
            _ => self.set_integer(key.0, key.1, value)?,
        }
        Ok(())
    }

    fn set_integer(&mut self, level: i32, name: i32, value: OptionValue<'_>) -> Result<()> {
        let (found, is_stream) = (IntegerOption::find(level, name), self.transport == SocketProtocol::Tcp);
        // IPv4 also takes a single byte, and most of its options take nothing for 0.
        let number = match (level, value.length) {
            (SOL_IP | SOL_IPV6, _) if found.is_none() => return Err(Errno::NOPROTOOPT),
            (SOL_IPV6, _) if is_stream && name == libc::IPV6_MULTICAST_HOPS => return Err(Errno::NOPROTOOPT),
            (SOL_IP, 1..4) => value.take(1)?[0].into(),
            (SOL_IP, 0) if ![libc::IP_TTL, libc::IP_MULTICAST_TTL, libc::IP_MULTICAST_LOOP].contains(&name) => 0,
            _ => value.integer()?,
        };
        let (option, number) = match (level, name) {
            (SOL_SOCKET, libc::SO_SNDBUFFORCE) if value.is_from_root => {
                (option::SEND_BUFFER, option::forced_buffer_size(number, option::MIN_SEND_BUFFER_BYTES))
            }
            (SOL_SOCKET, libc::SO_RCVBUFFORCE) if value.is_from_root => {
                (option::RECEIVE_BUFFER, option::forced_buffer_size(number, option::MIN_RECEIVE_BUFFER_BYTES))
            }
            // These need capabilities that the program lacks, or sysctls that are off.
            (SOL_SOCKET, libc::SO_DEBUG) if number == 0 => return Ok(()),
            (SOL_SOCKET, libc::SO_DEBUG) => return Err(Errno::ACCESS),
            (SOL_SOCKET, libc::SO_MARK | libc::SO_SNDBUFFORCE | libc::SO_RCVBUFFORCE) => return Err(Errno::PERM),
            (SOL_TCP, libc::TCP_FASTOPEN_CONNECT) => return Err(Errno::OPNOTSUPP),
            (SOL_IPV6, libc::IPV6_V6ONLY) if self.holds_port => return Err(Errno::INVAL),
            (SOL_IP, libc::IP_MULTICAST_TTL) if is_stream => return Err(Errno::INVAL),
            _ => found.ok_or(Errno::NOPROTOOPT).and_then(|option| Ok((option, option.accept(number)?)))?,
        };
        match (level, name) {
            // TCP keeps the two bits of ECN to itself.
            (SOL_IP, libc::IP_TOS) | (SOL_IPV6, libc::IPV6_TCLASS) if is_stream => {
                self.options.set(option, number & !3);
            }
            (SOL_SOCKET, libc::SO_TIMESTAMP | libc::SO_TIMESTAMPNS) => {
                self.options.set(option::TIMESTAMP, 0);
                self.options.set(option::TIMESTAMP_NANOSECONDS, 0);
                self.options.set(option, number);
            }
            _ => self.options.set(option, number),
        }
        Ok(())
    }

    fn get_option(&self, key: (i32, i32)) -> Result<Vec<u8>> {
        let (options, is_stream) = (&self.options, self.transport == SocketProtocol::Tcp);
        let buffer = |option, of_stream: u64| {
            options.positive(option).unwrap_or(if is_stream { of_stream } else { CORE_BUFFER_BYTES as u64 })
        };
        Ok(match key {
            (SOL_SOCKET, libc::SO_TYPE) => integer(if is_stream { libc::SOCK_STREAM } else { libc::SOCK_DGRAM }),
            (SOL_SOCKET, libc::SO_PROTOCOL) => integer(if is_stream { libc::IPPROTO_TCP } else { libc::IPPROTO_UDP }),
            (SOL_SOCKET, libc::SO_DOMAIN) => integer(self.family.number()),
            (SOL_SOCKET, libc::SO_ACCEPTCONN) => integer(self.listener.is_some()),
            (SOL_SOCKET, libc::SO_SNDLOWAT) => integer(1),
            (SOL_SOCKET, libc::SO_DEBUG | libc::SO_MARK) | (SOL_TCP, libc::TCP_FASTOPEN_CONNECT) => integer(0),
            (SOL_SOCKET, libc::SO_PEERCRED) => [0, -1, -1].map(integer).concat(),
            (SOL_SOCKET, libc::SO_SNDBUF) => {
                integer(buffer(option::SEND_BUFFER, TcpConnection::send_capacity(self.connection.as_deref(), options)))
            }
            (SOL_SOCKET, libc::SO_RCVBUF) => {
                integer(buffer(option::RECEIVE_BUFFER, TcpConnection::receive_capacity(options)))
            }
            (SOL_SOCKET, libc::SO_LINGER) => [integer(options.is_lingering), integer(options.linger_seconds)].concat(),
            (SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO) => {
                let timeout = options.timeouts[direction_of(key.1)].unwrap_or(0);
                [timeout / SECOND, timeout % SECOND / MICROSECOND].map(u64::to_ne_bytes).concat()
            }
            (SOL_SOCKET, libc::SO_BINDTODEVICE) => {
                options.device.map(|it| format!("{}\0", it.name()).into()).unwrap_or_default()
            }
            (SOL_IP, libc::IP_OPTIONS) => Vec::new(),
            (SOL_IPV6, libc::IPV6_MULTICAST_IF) => integer(options.multicast_device.map_or(0, |device| device as i32)),
            (SOL_TCP, libc::TCP_MAXSEG) => integer(self.mss()),
            (SOL_TCP, libc::TCP_QUICKACK) => integer(self.connection.as_ref().is_none_or(|it| !it.acks.is_interactive)),
            (SOL_TCP, libc::TCP_CONGESTION) => {
                [CONGESTION_CONTROL, &[0; NAME_BYTES - CONGESTION_CONTROL.len()]].concat()
            }
            (level, name) => integer(options.get(IntegerOption::find(level, name).ok_or(Errno::NOPROTOOPT)?)),
        })
    }

    fn mss(&self) -> u64 {
        let negotiated =
            self.connection.as_ref().filter(|it| it.state != TcpState::SynSent).map(|it| it.sender.recovery.mss);
        negotiated.or(self.options.positive(option::MAX_SEGMENT)).unwrap_or(DEFAULT_MSS)
    }

    /// Returns `struct tcp_info`. The fields about pacing, rates and ECN are 0.
    fn info(&self, now: Nanoseconds) -> Vec<u8> {
        let mut bytes = vec![0; INFO_BYTES];
        let mut put = |offset: usize, size: usize, value: u64| {
            bytes[offset..][..size].copy_from_slice(&value.min(u64::MAX >> (64 - 8 * size)).to_ne_bytes()[..size]);
        };
        put(0, 1, self.state() as u64);
        put(16, 4, self.mss());
        if let Some(listener) = &self.listener {
            put(24, 4, listener.queue.len() as u64);
            put(28, 4, listener.backlog as u64);
        }
        if let Some(TcpConnection { sender, receiver, probes, acks, last_heard_at, since, .. }) =
            self.connection.as_deref()
        {
            let (recovery, round_trip) = (&sender.recovery, sender.recovery.round_trip);
            let fields = [
                (2, 1, recovery.timeouts.into()),                                   // tcpi_retransmits
                (3, 1, probes.count.into()),                                        // tcpi_probes
                (4, 1, recovery.timeouts.into()),                                   // tcpi_backoff
                (8, 4, round_trip.timeout(recovery.timeouts) / MICROSECOND),        // tcpi_rto
                (20, 4, recovery.mss),                                              // tcpi_rcv_mss
                (24, 4, recovery.segments_in_flight()),                             // tcpi_unacked
                (52, 4, (now - acks.last_data_at.unwrap_or(*since)) / MILLISECOND), // tcpi_last_data_recv
                (56, 4, (now - last_heard_at) / MILLISECOND),                       // tcpi_last_ack_recv
                (68, 4, round_trip.smoothed.unwrap_or(0) / MICROSECOND),            // tcpi_rtt
                (72, 4, round_trip.variation / MICROSECOND),                        // tcpi_rttvar
                (76, 4, i32::MAX as u64),                                           // tcpi_snd_ssthresh
                (80, 4, recovery.window),                                           // tcpi_snd_cwnd
                (100, 4, recovery.retransmissions.into()),                          // tcpi_total_retrans
                (120, 8, sender.acked),                                             // tcpi_bytes_acked
                (128, 8, receiver.next()),                                          // tcpi_bytes_received
                (144, 4, sender.unsent()),                                          // tcpi_notsent_bytes
                (148, 4, round_trip.minimum / MICROSECOND),                         // tcpi_min_rtt
            ];
            for (offset, size, value) in fields {
                put(offset, size, value);
            }
        }
        bytes
    }
}

/// Parses a `timeval`. Zero means no timeout, and a negative time means that no call waits.
fn parse_timeout(value: OptionValue<'_>) -> Result<Option<Nanoseconds>> {
    let bytes = value.take(size_of::<libc::timeval>())?;
    match [0, 8].map(|offset| i64::from_ne_bytes(field(bytes, offset))) {
        [_, ..0 | 1_000_000..] => Err(Errno::DOM),
        [..0, _] => Ok(Some(0)),
        [0, 0] => Ok(None),
        [seconds, rest] => Ok(seconds
            .cast_unsigned()
            .checked_mul(SECOND)
            .and_then(|it| it.checked_add(rest.cast_unsigned() * MICROSECOND))),
    }
}
