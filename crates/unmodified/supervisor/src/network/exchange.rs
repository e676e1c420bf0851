//! Buffers the bytes of a TCP connection of which the supervisor itself is one end.

use rustix::io::Errno;
use splitbrain_tcpip::{ReadRequest, SocketId, Stack, WriteRequest};

/// What has yet to be sent to the program, and what has come from it.
#[derive(Default)]
pub(super) struct Exchange {
    pub unsent: Vec<u8>,
    pub received: Vec<u8>,
}

impl Exchange {
    /// Sends and receives as much as possible. Returns whether the program may send more.
    pub fn proceed(&mut self, stack: &mut Stack, socket: SocketId) -> bool {
        match self.send(stack, socket) {
            Ok(()) => self.receive(stack, socket),
            Err(errno) => errno == Errno::AGAIN,
        }
    }

    pub fn send(&mut self, stack: &mut Stack, socket: SocketId) -> Result<(), Errno> {
        if !self.unsent.is_empty() {
            let request = WriteRequest { length: self.unsent.len(), ..WriteRequest::default() };
            let sent = stack.write(socket, &request, |length| Ok(self.unsent[..length].to_vec()))?;
            self.unsent.drain(..sent);
        }
        Ok(())
    }

    /// Returns whether the program may send more.
    pub fn receive(&mut self, stack: &mut Stack, socket: SocketId) -> bool {
        let request = ReadRequest { room: i32::MAX as usize, ..ReadRequest::default() };
        loop {
            let result = stack.read(socket, &request, |data| {
                self.received.extend(data);
                Ok(())
            });
            match result {
                Ok(read) if read.length > 0 => {}
                // The end of the stream.
                Ok(_) => return false,
                Err(errno) => return errno == Errno::AGAIN,
            }
        }
    }
}
