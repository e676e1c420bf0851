//! Runs the IP stack, and passes its wakeups to threads, epoll instances and the owners of sockets.

use nix::sys::signal::{Signal, kill};
use rustix::event::PollFlags;
use splitbrain_container::answer_packet;
use splitbrain_tcpip::{SocketId, Stack, Wakeup};

use crate::epolls::EpollMember;
use crate::ids::Pid;
use crate::state::Supervisor;
use crate::time::ClockId;
use crate::wait::Channel;

impl Supervisor {
    /// Returns the IP stack, at the current time.
    pub fn stack(&mut self) -> &mut Stack {
        let (now, date) = (self.clock.now(), self.clock.read(ClockId::REALTIME));
        let stack = &mut self.network_mut().stack;
        stack.advance(now, date);
        stack
    }

    /// Handles the packets that have arrived, and the timers that are due. Returns whether that has woken a socket.
    pub fn receive_packets(&mut self) -> bool {
        if self.network.is_none() {
            return false;
        }
        self.stack();
        let network = self.network_mut();
        for (hop, packet) in network.arrived.drain(..) {
            network.stack.receive_packet_from(hop, &packet);
        }
        network.exchange_requests();
        self.pass_on_wakeups()
    }

    /// Lets the stack send what the program has written. Returns whether that has woken a socket.
    pub fn send_packets(&mut self) -> bool {
        let Some(network) = &mut self.network else { return false };
        for packet in network.stack.take_packets() {
            // The name server answers at once.
            match answer_packet(&packet.bytes, &network.config.hosts) {
                Some(answer) => network.stack.receive_packet(&answer),
                None => network.sent.push(packet),
            }
        }
        self.pass_on_wakeups()
    }

    /// Closes a socket whose last fd is gone.
    pub fn close_socket(&mut self, socket: SocketId) {
        self.network_mut().epolls.forget(EpollMember::Socket(socket));
        self.stack().close(socket);
        self.pass_on_wakeups();
    }

    /// Notifies all who wait for the sockets that have changed. Returns whether any has.
    pub fn pass_on_wakeups(&mut self) -> bool {
        let wakeups = self.network.as_mut().map(|network| network.stack.take_wakeups()).unwrap_or_default();
        for &Wakeup { socket, events } in &wakeups {
            self.tasks.waiters.notify(&Channel::Socket(socket));
            for instance in self.network_mut().epolls.wake(EpollMember::Socket(socket), events) {
                self.tasks.waiters.notify(&Channel::Epoll(instance));
            }
            if !self.network().stack.is_lingering(socket) {
                for tid in self.tasks.blocked_on(&Channel::Linger(socket)) {
                    self.wake(tid, 0);
                }
            }
            self.signal_owner(socket, events);
        }
        !wakeups.is_empty()
    }

    fn signal_owner(&mut self, socket: SocketId, events: PollFlags) {
        let Some(token) = self.network().tokens.get(socket) else { return };
        match token.owner {
            Some(owner) if events == PollFlags::PRI => {
                let group = || self.tasks.process_group(Pid::from_raw(-owner.as_raw()));
                let recipients = if owner.as_raw() < 0 { group() } else { vec![owner] };
                // This fails only if the process is exiting.
                for pid in recipients.into_iter().filter(|pid| self.tasks.is_alive(*pid)) {
                    let _ = kill(pid, Signal::SIGURG);
                }
            }
            _ if token.is_async => token.raise_sigio(),
            _ => return,
        }
        self.kernel_signals.note_progress();
    }
}
