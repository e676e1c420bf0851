//! The memory that a process shares with the supervisor, and the fds that it describes.
//!
//! The program can overwrite that memory, so what is read from it is checked like any other input.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use nix::libc;
use splitbrain_sys::SharedMemory;
use splitbrain_sys::syscall_hook::{
    BOX_BYTES, CLOCK_SITES, CODE_BYTES, COUNT, ENABLED_KINDS, ENABLES_FILES, ENABLES_SOCKETS, ENTRY_BYTES, INBOXES,
    IS_COMPLETE, IS_FILE, IS_NONBLOCKING, LIMIT, LOG, MAX_CALLS, OUTBOXES, PASSED_SYSCALLS, SAMPLED_REGISTERS,
    SAMPLED_STACK_BYTES, SAMPLING, SAVED, SLOT_TABLE, SLOTS, WRITTEN,
};
use splitbrain_tcpip::SocketId;

use crate::abi::{Address, Plain};
use crate::arch::{has_unlogged_call, hook_code, leave_hook};
use crate::descriptors::{Descriptor, DescriptorTable};
use crate::ids::{Fd, Pid};
use crate::network::Network;
use crate::poller::DescriptorId;
use crate::registers::Registers;
use crate::spin::state::{HookSampling, StackSample};

/// The syscalls that the hook answers on a socket.
pub(super) const SOCKET_SYSCALLS: [i64; 4] = [libc::SYS_read, libc::SYS_write, libc::SYS_recvfrom, libc::SYS_sendto];
/// The syscalls for which the hook takes a sample, in the order of [`CLOCK_SITES`].
const CLOCK_SYSCALLS: [i64; 2] = [libc::SYS_clock_gettime, libc::SYS_gettimeofday];

/// The next sample would always be past this limit.
const NO_SAMPLING: HookSampling = HookSampling { max_reads: 0, reads_per_sample: 1 };

/// The size of the largest value that is read from the shared memory.
const MAX_FIELD_BYTES: usize = 64;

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
    /// The calls that a patch can save, by the address of the syscall instruction.
    pub(super) calls: BTreeMap<Address, u64>,
    pub(super) buffer: Option<Rc<RefCell<SyscallBuffer>>>,
    pub(super) replaced: Vec<ReplacedCode>,
}

/// The instructions that a patch has overwritten.
#[derive(Clone)]
pub(super) struct ReplacedCode {
    pub start: Address,
    pub bytes: Vec<u8>,
}

/// The shared memory.
///
/// 1. The hook is off, and its log is empty, unless a thread runs.
/// 2. No two slots have the same socket.
/// 3. After `publish`, each slot is an fd of that process, and a socket has its current forecast.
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
    /// `None` for a file.
    socket: Option<SocketId>,
    is_nonblocking: bool,
}

/// A call that has needed no stop.
pub(super) struct LoggedCall {
    pub site: Address,
    pub number: i64,
    pub kind: CallKind,
}

pub(super) enum CallKind {
    Socket(LoggedTransfer),
    /// The kernel has executed the call on this fd.
    File(Fd),
    /// The vDSO has come for a sample, after so many reads of the clock.
    Sample {
        reads: u64,
        sample: StackSample,
    },
}

/// A read or write on a socket that the hook has answered.
pub(super) struct LoggedTransfer {
    /// Its position in the log.
    pub index: usize,
    pub is_read: bool,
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
        let slot = Slot { fd: file.fd, descriptor: file.id, socket: Some(socket), is_nonblocking };
        self.set_slot(index, Some(slot), network);
    }

    /// Gives the fd of a file a slot.
    pub fn add_file(&mut self, file: &Descriptor, network: &mut Network) {
        let slot = Slot { fd: file.fd, descriptor: file.id, socket: None, is_nonblocking: false };
        self.set_slot(file.fd.0 as usize % SLOTS, Some(slot), network);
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
        self.slots.iter().position(|slot| slot.is_some_and(|slot| slot.socket == Some(socket)))
    }

    /// Fills or frees a slot.
    fn set_slot(&mut self, index: usize, slot: Option<Slot>, network: &mut Network) {
        self.slots[index] = slot;
        let fields = match slot {
            Some(Slot { fd, socket: None, .. }) => Some([fd.0.cast_unsigned(), 0, 0, 0, IS_FILE, 0, 0]),
            Some(slot) => self.publish_socket(index, slot, network),
            None => None,
        };
        let fields = fields.unwrap_or_default();
        self.memory.write(SLOT_TABLE + index * ENTRY_BYTES, fields.map(u32::to_le_bytes).as_flattened());
    }

    /// Fills the inbox of a socket, and returns the fields of its slot. Returns `None` if it has no forecast.
    fn publish_socket(&self, index: usize, slot: Slot, network: &mut Network) -> Option<[u32; 7]> {
        let socket = slot.socket?;
        let forecast = network.forecast(socket)?;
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
        let peer = forecast.local_peer.map_or(0, bit);
        Some([slot.fd.0.cast_unsigned(), inbox.len() as u32, 0, room, flags, bit(socket), peer])
    }

    /// Notes where a function of the vDSO has its syscall, and where it begins.
    pub fn set_clock_site(&self, number: i64, site: Address, start: Address) {
        let index = CLOCK_SYSCALLS.iter().position(|it| *it == number).expect("the syscall reads a clock");
        let addresses = [site, start].to_bytes();
        self.memory.write(CLOCK_SITES + index * addresses.len(), &addresses);
    }

    /// With `sampling`, the hook may also take one sample.
    pub fn turn_on(&self, sampling: Option<HookSampling>) {
        self.memory.write(ENABLED_KINDS, &(ENABLES_SOCKETS | ENABLES_FILES).to_le_bytes());
        let HookSampling { max_reads, reads_per_sample } = sampling.unwrap_or(NO_SAMPLING);
        self.memory.write(SAMPLING, [max_reads, reads_per_sample].map(u64::to_le_bytes).as_flattened());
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
        let kind = if CLOCK_SYSCALLS.contains(&number) {
            CallKind::Sample { reads: fd, sample: self.sample(index) }
        } else {
            self.slots[fd as usize % SLOTS]?.call(index, number, sizes)?
        };
        Some(LoggedCall { site, number, kind })
    }

    fn sample(&self, index: usize) -> StackSample {
        let outbox = OUTBOXES + index * BOX_BYTES;
        let registers = self.read::<[u64; SAMPLED_REGISTERS]>(outbox);
        let mut top = vec![0; SAMPLED_STACK_BYTES];
        self.memory.read(outbox + size_of_val(&registers), &mut top);
        StackSample { stack: registers[0], callee_saved: registers[1..].to_vec(), top }
    }

    /// Returns the first bytes that a call in the log has written.
    pub fn written_bytes(&self, index: usize, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length.min(BOX_BYTES)];
        self.memory.read(OUTBOXES + index * BOX_BYTES, &mut bytes);
        bytes
    }

    /// If a thread has stopped within the hook, returns its registers before or after the syscall instruction. In
    /// the latter case the call is in the log.
    pub fn leave_hook(&self, registers: Registers) -> Option<Registers> {
        if has_unlogged_call(&registers, self.address) {
            self.memory.write(COUNT, &self.read::<u32>(COUNT).saturating_add(1).to_le_bytes());
        }
        leave_hook(registers, self.address, || self.read(SAVED))
    }

    fn read<T: Plain>(&self, offset: usize) -> T {
        let mut bytes = [0; MAX_FIELD_BYTES];
        self.memory.read(offset, &mut bytes[..size_of::<T>()]);
        T::decode(&bytes)
    }
}

impl Slot {
    /// Decodes a call on this slot. Returns `None` if the hook makes no such call.
    fn call(self, index: usize, number: i64, sizes: u64) -> Option<CallKind> {
        let Some(socket) = self.socket else {
            return PASSED_SYSCALLS.contains(&number).then_some(CallKind::File(self.fd));
        };
        // The requested length and the result share one word.
        let length = sizes as u32 as usize;
        let result = sizes.cast_signed() >> 32;
        let is_read = matches!(number, libc::SYS_read | libc::SYS_recvfrom);
        let transfer = LoggedTransfer { index, is_read, socket, length, result };
        SOCKET_SYSCALLS.contains(&number).then_some(CallKind::Socket(transfer))
    }
}

impl LoggedCall {
    /// Returns whether its stop would have counted. Those of samples and of `isatty` do not.
    pub fn is_counted(&self) -> bool {
        !matches!(self.kind, CallKind::Sample { .. }) && self.number != libc::SYS_ioctl
    }
}
