//! Runs the IP stack, and passes its wakeups to threads, epoll instances and the owners of sockets.

use nix::sys::signal::{Signal, kill};
use rustix::event::PollFlags;
use splitbrain_tcpip::{SocketId, Wakeup};

use crate::clock::Clock;
use crate::ids::{Pid, Tid};
use crate::network::Network;
use crate::network::epolls::EpollMember;
use crate::tasks::Tasks;
use crate::time::{ClockId, Nanoseconds};
use crate::wait::Channel;

impl Network {
    /// Lets the stack handle the timers that are due, and the packets that have arrived.
    pub(super) fn receive_packets(&mut self, clock: &Clock) {
        self.stack_at(clock);
        self.receive_arrived();
        self.receive_delayed_lookups(clock.now());
        self.exchange_requests();
        if let Some(endpoint) = &mut self.endpoint {
            endpoint.serve(&mut self.stack, &mut self.events);
        }
    }

    /// Advances the stack to the end of a pause, and lets it handle the packet of the first step.
    pub(super) fn resume(&mut self, clock: &Clock) {
        self.stack.resume(clock.now(), clock.read(ClockId::REALTIME));
        self.receive_arrived();
    }

    fn receive_arrived(&mut self) {
        for (hop, packet) in self.arrived.drain(..) {
            self.stack.receive_packet_from(hop, &packet);
        }
    }

    /// Lets the stack send what the program has written.
    pub(super) fn send_packets(&mut self, now: Nanoseconds) {
        for packet in self.stack.take_packets() {
            if !self.ask_name_server(&packet.bytes, now) {
                self.sent.push(packet);
            }
        }
    }

    pub(super) fn close_socket(&mut self, socket: SocketId, clock: &Clock) {
        self.epolls.forget(EpollMember::Socket(socket));
        self.stack_at(clock).close(socket);
    }

    /// Notifies those who wait for a socket, directly or through epoll. Returns the threads whose `close` has stopped lingering.
    pub(super) fn notify_waiters(&mut self, wakeup: &Wakeup, tasks: &mut Tasks) -> Vec<Tid> {
        let &Wakeup { socket, events } = wakeup;
        self.wake_gateway(socket);
        tasks.waiters.notify(&Channel::Socket(socket));
        for instance in self.epolls.wake(EpollMember::Socket(socket), events) {
            tasks.waiters.notify(&Channel::Epoll(instance));
        }
        if self.stack.is_lingering(socket) { Vec::new() } else { tasks.blocked_on(&Channel::Linger(socket)) }
    }

    /// Sends `SIGURG` or `SIGIO` if the program has asked for it. Returns whether it has.
    pub(super) fn signal_owner(&self, wakeup: &Wakeup, tasks: &Tasks) -> bool {
        let Some(token) = self.tokens.get(wakeup.socket) else { return false };
        match token.owner {
            Some(owner) if wakeup.events == PollFlags::PRI => send_sigurg(owner, tasks),
            _ if token.is_async => token.raise_sigio(),
            _ => return false,
        }
        true
    }
}

/// Signals a process, or a process group if `owner` is negative.
fn send_sigurg(owner: Pid, tasks: &Tasks) {
    let recipients = if owner.as_raw() < 0 { tasks.process_group(Pid::from_raw(-owner.as_raw())) } else { vec![owner] };
    for pid in recipients.into_iter().filter(|pid| tasks.is_alive(*pid)) {
        // This fails only if the process is exiting.
        let _ = kill(pid, Signal::SIGURG);
    }
}
