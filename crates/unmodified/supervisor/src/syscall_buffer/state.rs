//! The memory that a process shares with the supervisor, and the sockets that it describes.
//!
//! The program can overwrite that memory, so what is read from it is checked like any other input.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use nix::libc;
use splitbrain_sys::SharedMemory;
use splitbrain_sys::syscall_hook::{
    BOX_BYTES, CODE_BYTES, COUNT, ENTRY_BYTES, INBOXES, IS_COMPLETE, IS_NONBLOCKING, LIMIT, LOG, MAX_CALLS, OUTBOXES,
    SAVED, SLOT_TABLE, SLOTS, WRITTEN,
};
use splitbrain_tcpip::SocketId;

use crate::abi::{Address, Plain};
use crate::arch::{hook_code, leave_hook};
use crate::descriptors::{Descriptor, DescriptorTable};
use crate::ids::{Fd, Pid};
use crate::network::Network;
use crate::poller::DescriptorId;
use crate::registers::Registers;

/// The syscalls that the hook can answer.
pub(super) const BUFFERED_SYSCALLS: [i64; 4] = [libc::SYS_read, libc::SYS_write, libc::SYS_recvfrom, libc::SYS_sendto];

/// What a node knows about its buffers.
#[derive(Default)]
pub struct NodeBuffering {
    pub(super) is_enabled: bool,
    /// How often a file may have lost `O_NONBLOCK`.
    pub(super) flag_changes: u64,
    /// The process whose slots are known to be valid.
    pub(super) last_process: Option<Pid>,
}

impl NodeBuffering {
    pub fn new(is_enabled: bool) -> Self {
        Self { is_enabled, ..Self::default() }
    }
}

/// The patches of an address space. A forked child has them too, and shares the buffer.
#[derive(Clone, Default)]
pub struct Patches {
    /// The stops that a buffer could have saved, by the address of the syscall instruction.
    pub(super) stops: BTreeMap<Address, u64>,
    pub(super) buffer: Option<Rc<RefCell<SyscallBuffer>>>,
}

/// The shared memory.
///
/// 1. The hook is off, and its log is empty, unless a thread runs.
/// 2. No two slots have the same socket.
/// 3. After `publish`, each slot is an fd of that process, with the current forecast of its socket.
pub(super) struct SyscallBuffer {
    memory: SharedMemory,
    /// Where the program has it.
    pub address: Address,
    code_bytes: usize,
    slots: [Option<Slot>; SLOTS],
    /// The counts as of which the slots are valid.
    closures: u64,
    flag_changes: u64,
}

#[derive(Clone, Copy)]
struct Slot {
    fd: Fd,
    descriptor: DescriptorId,
    socket: SocketId,
    is_nonblocking: bool,
}

/// A call that the hook has answered.
pub(super) struct LoggedCall {
    /// Its position in the log.
    pub index: usize,
    pub site: Address,
    /// One of [`BUFFERED_SYSCALLS`].
    pub number: i64,
    pub socket: SocketId,
    pub length: usize,
    pub result: i64,
}

impl SyscallBuffer {
    pub fn new(memory: SharedMemory, address: Address) -> Self {
        memory.write(0, hook_code());
        Self { memory, address, code_bytes: hook_code().len(), slots: [None; SLOTS], closures: 0, flag_changes: 0 }
    }

    /// Returns the address at which [`Self::add_code`] puts the next code.
    pub fn next_code(&self) -> Address {
        self.address + self.code_bytes as u64
    }

    /// Returns whether there was room.
    pub fn add_code(&mut self, code: &[u8]) -> bool {
        let has_room = self.code_bytes + code.len() <= CODE_BYTES;
        if has_room {
            self.memory.write(self.code_bytes, code);
            self.code_bytes += code.len();
        }
        has_room
    }

    /// Gives the fd of a socket a slot, or notes in its slot that it is nonblocking.
    pub fn add_socket(&mut self, file: &Descriptor, socket: SocketId, is_nonblocking: bool, network: &mut Network) {
        let index = file.fd.0 as usize % SLOTS;
        if self.slots[index].is_some_and(|slot| slot.descriptor == file.id && (slot.is_nonblocking || !is_nonblocking))
        {
            return;
        }
        if let Some(duplicate) = self.index_of(socket) {
            self.set_slot(duplicate, None, network);
        }
        self.set_slot(index, Some(Slot { fd: file.fd, descriptor: file.id, socket, is_nonblocking }), network);
    }

    /// Brings all slots up to date. After another process has run, this one has missed the stack's reports.
    pub fn publish(&mut self, table: &DescriptorTable, flag_changes: u64, has_switched: bool, network: &mut Network) {
        let has_same_flags = flag_changes == self.flag_changes;
        if has_switched || table.closures() != self.closures || !has_same_flags {
            self.revalidate(table, has_same_flags, network);
            self.closures = table.closures();
            self.flag_changes = flag_changes;
        }
        while let Some(socket) = network.pop_outdated_forecast() {
            if let Some(index) = self.index_of(socket) {
                self.set_slot(index, self.slots[index], network);
            }
        }
    }

    /// Frees the slots whose fds have been closed, and rewrites the others.
    fn revalidate(&mut self, table: &DescriptorTable, has_same_flags: bool, network: &mut Network) {
        for index in 0..SLOTS {
            let Some(slot) = self.slots[index] else { continue };
            let is_open = table.get(slot.fd).is_some_and(|file| file.id == slot.descriptor);
            let is_nonblocking = slot.is_nonblocking && has_same_flags;
            self.set_slot(index, is_open.then_some(Slot { is_nonblocking, ..slot }), network);
        }
    }

    fn index_of(&self, socket: SocketId) -> Option<usize> {
        self.slots.iter().position(|slot| slot.is_some_and(|slot| slot.socket == socket))
    }

    /// Fills or frees a slot, and tells the hook what its socket has to read and how much it can send.
    fn set_slot(&mut self, index: usize, slot: Option<Slot>, network: &mut Network) {
        self.slots[index] = slot;
        let mut fields = [0_u32; 7];
        if let Some(slot) = slot
            && let Some(forecast) = network.forecast(slot.socket)
        {
            let inbox = &forecast.unread[..forecast.unread.len().min(BOX_BYTES)];
            self.memory.write(INBOXES + index * BOX_BYTES, inbox);
            let mut flags = 0;
            if inbox.len() == forecast.unread.len() {
                flags |= IS_COMPLETE;
            }
            if slot.is_nonblocking {
                flags |= IS_NONBLOCKING;
            }
            let room = u32::try_from(forecast.send_room).unwrap_or(u32::MAX);
            // If two sockets have the same bit, the hook only declines more often.
            let bit = |socket: SocketId| 1 << (socket.0 % u64::from(u32::BITS));
            let own = bit(slot.socket);
            let peer = forecast.local_peer.map_or(0, bit);
            fields = [slot.fd.0.cast_unsigned(), inbox.len() as u32, 0, room, flags, own, peer];
        }
        self.memory.write(SLOT_TABLE + index * ENTRY_BYTES, fields.map(u32::to_le_bytes).as_flattened());
    }

    pub fn turn_on(&self) {
        self.memory.write(LIMIT, &(MAX_CALLS as u32).to_le_bytes());
    }

    /// Returns how many calls the log has. They stay readable until the hook is on again.
    pub fn turn_off(&self) -> usize {
        let count = self.read::<u32>(COUNT);
        for field in [LIMIT, COUNT, WRITTEN] {
            self.memory.write(field, &0_u32.to_le_bytes());
        }
        count as usize
    }

    /// Returns `None` if the program has overwritten the log.
    pub fn call(&self, index: usize) -> Option<LoggedCall> {
        if index >= MAX_CALLS {
            return None;
        }
        let [site, number, fd, sizes] = self.read::<[u64; 4]>(LOG + index * ENTRY_BYTES);
        let number = number.cast_signed();
        if !BUFFERED_SYSCALLS.contains(&number) {
            return None;
        }
        let socket = self.slots[fd as usize % SLOTS]?.socket;
        // The requested length and the result share one word.
        let length = sizes as u32 as usize;
        let result = sizes.cast_signed() >> 32;
        Some(LoggedCall { index, site, number, socket, length, result })
    }

    /// Returns the first bytes that a call in the log has written.
    pub fn written_bytes(&self, index: usize, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length.min(BOX_BYTES)];
        self.memory.read(OUTBOXES + index * BOX_BYTES, &mut bytes);
        bytes
    }

    /// If a thread has stopped within the hook, returns its registers before or after the syscall instruction.
    pub fn leave_hook(&self, registers: Registers) -> Option<Registers> {
        leave_hook(registers, self.address, || self.read(SAVED))
    }

    fn read<T: Plain>(&self, offset: usize) -> T {
        let mut bytes = [0; 48];
        self.memory.read(offset, &mut bytes[..size_of::<T>()]);
        T::decode(&bytes)
    }
}
