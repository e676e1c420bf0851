//! The timers of a connection, as tcp(7) describes them with the default sysctls.

use rustix::io::Errno;

use crate::options::{
    DEFER_ACCEPT_SECONDS, FIN_TIMEOUT_SECONDS, KEEPALIVE, KEEPALIVE_IDLE_SECONDS, KEEPALIVE_INTERVAL_SECONDS,
    KEEPALIVE_PROBES, SYN_RETRIES, SocketOptions, USER_TIMEOUT_MS,
};
use crate::tcp::connection::{TcpConnection, TcpContext, TcpState};
use crate::tcp::round_trip::RoundTrip;
use crate::time::{MILLISECOND, Nanoseconds, SECOND, earliest, has_passed};

/// `tcp_syn_linear_timeouts`: so many SYNs are retransmitted before the timeout starts to double.
const LINEAR_SYN_TIMEOUTS: u32 = 4;
/// `tcp_synack_retries`.
const SYN_ACK_RETRIES: u32 = 5;
/// `tcp_retries2`, and the time that so many retransmissions take at the shortest timeout.
const MAX_RETRIES: u32 = 15;
const MAX_STALL: Nanoseconds = 924_600 * MILLISECOND;
/// The limit for a socket that the program has closed: 8 retransmissions.
const MAX_ORPHAN_STALL: Nanoseconds = 102_200 * MILLISECOND;
const TIME_WAIT: Nanoseconds = 60 * SECOND;

fn user_timeout(options: &SocketOptions) -> Option<Nanoseconds> {
    options.positive(USER_TIMEOUT_MS).map(|timeout| timeout * MILLISECOND)
}

impl TcpConnection {
    /// Returns when [`TcpConnection::on_timer`] has to be called.
    pub fn deadline(&self, options: &SocketOptions) -> Option<Nanoseconds> {
        match self.state {
            TcpState::Closed | TcpState::TimeWait => None,
            TcpState::SynSent | TcpState::SynReceived => earliest([Some(self.next_syn_at()), self.give_up_at(options)]),
            _ => earliest([self.acks.due, self.deadline_of_sender(options)]),
        }
    }

    /// Returns whether no timer but that of an acknowledgement is due.
    pub fn only_acknowledges_at(&self, now: Nanoseconds, options: &SocketOptions) -> bool {
        self.state == TcpState::Established && !has_passed(self.deadline_of_sender(options), now)
    }

    fn deadline_of_sender(&self, options: &SocketOptions) -> Option<Nanoseconds> {
        earliest([
            self.uncork_at,
            self.sender.recovery.deadline(),
            self.window_probe_at(),
            self.keepalive_at(options),
            self.give_up_at(options),
        ])
    }

    /// Returns when the connection ends without a packet or a wakeup. That needs no step of its own.
    pub fn expiry(&self, context: TcpContext<'_>) -> Option<Nanoseconds> {
        match self.state {
            TcpState::TimeWait => Some(self.since + TIME_WAIT),
            TcpState::FinWait2 if context.is_orphan => {
                Some(self.since + context.options.positive(FIN_TIMEOUT_SECONDS).unwrap_or(0) * SECOND)
            }
            _ => None,
        }
    }

    /// Returns whether [`TcpConnection::on_timer`] would give up on the peer.
    pub fn times_out(&self, context: TcpContext<'_>) -> bool {
        let is_keepalive_due = has_passed(self.keepalive_at(context.options), context.now);
        self.has_waited_too_long(context) || is_keepalive_due && self.is_out_of_keepalives(context)
    }

    fn has_waited_too_long(&self, context: TcpContext<'_>) -> bool {
        has_passed(self.give_up_at(context.options), context.now) || self.is_out_of_retries(context)
    }

    pub fn on_timer(&mut self, context: TcpContext<'_>) {
        let TcpContext { now, options, .. } = context;
        if has_passed(self.expiry(context), now) {
            return self.enter(TcpState::Closed, now);
        }
        if self.has_waited_too_long(context) {
            return self.fail(Errno::TIMEDOUT, now);
        }
        if self.state.is_handshake() {
            if self.next_syn_at() <= now {
                self.send_syn(context);
            }
            return;
        }
        self.acks.is_interactive &= !has_passed(self.acks.due, now);
        self.sender.recovery.on_timer(now);
        if has_passed(self.window_probe_at(), now) {
            self.window_closed = self.window_closed.map(|(since, probes)| (since, probes + 1));
            self.send_probe(context);
        }
        if has_passed(self.keepalive_at(options), now) {
            self.on_keepalive(context);
        }
        self.flush(context);
    }

    fn next_syn_at(&self) -> Nanoseconds {
        let linear = if self.state == TcpState::SynSent { LINEAR_SYN_TIMEOUTS } else { 0 };
        self.probes.last_at + RoundTrip::default().timeout(self.probes.count.saturating_sub(1 + linear))
    }

    fn window_probe_at(&self) -> Option<Nanoseconds> {
        let (since, probes) = self.window_closed?;
        Some(since.max(self.probes.last_at) + self.sender.recovery.round_trip.timeout(probes))
    }

    /// Returns when `TCP_USER_TIMEOUT` ends the wait for an acknowledgement, or for an open window.
    fn give_up_at(&self, options: &SocketOptions) -> Option<Nanoseconds> {
        let since = match self.state {
            TcpState::SynSent => Some(self.since),
            _ => self.sender.recovery.stalled_since.or(self.window_closed.map(|(since, _)| since)),
        };
        Some(since? + user_timeout(options)?)
    }

    /// Returns whether a retransmission or a probe is due that would be one too many.
    fn is_out_of_retries(&self, TcpContext { now, options, is_orphan, .. }: TcpContext<'_>) -> bool {
        let (recovery, max_stall) = (&self.sender.recovery, if is_orphan { MAX_ORPHAN_STALL } else { MAX_STALL });
        let has_lasted = |since: Option<Nanoseconds>| has_passed(since.map(|since| since + max_stall), now);
        match self.state {
            TcpState::SynReceived => {
                // The answer to one more SYN-ACK ends a deferral.
                let deferral = options.positive(DEFER_ACCEPT_SECONDS).unwrap_or(0) * SECOND;
                self.next_syn_at() <= now
                    && self.probes.count > SYN_ACK_RETRIES
                    && self.probes.last_at >= self.since + deferral
            }
            _ if user_timeout(options).is_some() => false,
            TcpState::SynSent => {
                self.next_syn_at() <= now && self.probes.count > options.get(SYN_RETRIES) as u32 + LINEAR_SYN_TIMEOUTS
            }
            _ if has_passed(self.window_probe_at(), now) => {
                self.probes.count >= MAX_RETRIES || is_orphan && has_lasted(self.window_closed.map(|(since, _)| since))
            }
            _ => recovery.is_timeout_due(now) && has_lasted(recovery.stalled_since),
        }
    }

    fn keepalive_at(&self, options: &SocketOptions) -> Option<Nanoseconds> {
        let (since, seconds) = match self.probes.count {
            _ if !options.is_on(KEEPALIVE) || !self.sender.is_idle() => return None,
            0 => (self.last_heard_at, KEEPALIVE_IDLE_SECONDS),
            _ => (self.probes.last_at, KEEPALIVE_INTERVAL_SECONDS),
        };
        Some(since + options.positive(seconds)? * SECOND)
    }

    fn is_out_of_keepalives(&self, context: TcpContext<'_>) -> bool {
        match user_timeout(context.options) {
            Some(timeout) => self.probes.count > 0 && context.now - self.last_heard_at >= timeout,
            None => self.probes.count >= context.options.get(KEEPALIVE_PROBES) as u32,
        }
    }

    fn on_keepalive(&mut self, context: TcpContext<'_>) {
        if self.is_out_of_keepalives(context) {
            self.abort(context);
            self.error = Some(Errno::TIMEDOUT);
        } else {
            self.send_probe(context);
        }
    }
}
