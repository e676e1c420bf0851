//! Serves the syscall buffer: predicts reads and writes on TCP sockets, and makes them after the program has.

use rustix::io::Errno;
use splitbrain_tcpip::{Forecast, ReadRequest, SocketId, WriteRequest};

use crate::clock::Clock;
use crate::network::Network;

impl Network {
    /// Returns what the next calls on a socket return, if that can be predicted.
    pub fn forecast(&mut self, socket: SocketId) -> Option<Forecast<'_>> {
        self.stack.forecast(socket)
    }

    /// Takes one of the sockets whose forecasts no longer hold.
    pub fn pop_outdated_forecast(&mut self) -> Option<SocketId> {
        self.stack.pop_outdated()
    }

    /// Returns whether the next call would fire a timer that forecasts do not cover.
    pub fn has_timer_due(&self, clock: &Clock) -> bool {
        self.stack.has_timer_due(clock.now())
    }

    /// Consumes up to `room` bytes, which the program has already got from a forecast. Returns their number.
    pub fn replay_read(&mut self, socket: SocketId, room: usize, clock: &Clock) -> Result<usize, Errno> {
        let request = ReadRequest { room, ..ReadRequest::default() };
        let result = self.stack_at(clock).read(socket, &request, |_| Ok(()))?;
        Ok(result.length)
    }

    /// Sends up to `length` bytes, and returns their number. `first_bytes` provides as many as fit.
    pub fn replay_write(
        &mut self,
        socket: SocketId,
        length: usize,
        clock: &Clock,
        first_bytes: impl Fn(usize) -> Vec<u8>,
    ) -> Result<usize, Errno> {
        let request = WriteRequest { length, ..WriteRequest::default() };
        self.stack_at(clock).write(socket, &request, |count| Ok(first_bytes(count)))
    }
}
