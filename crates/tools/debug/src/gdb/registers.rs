//! The architecture of this machine, for gdbstub.

use gdbstub::arch::{Arch, Registers};
use splitbrain_container::debug_link::StoppedThread;

pub enum HostArch {}

impl Arch for HostArch {
    type Usize = u64;
    type Registers = RegisterPacket;
    type BreakpointKind = usize;
    type RegId = ();

    fn target_description_xml() -> Option<&'static str> {
        Some(splitbrain_sys::arch::GDB_TARGET)
    }
}

/// `None` stands for a byte that is unavailable.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RegisterPacket {
    bytes: Vec<Option<u8>>,
    pc: u64,
}

impl RegisterPacket {
    pub fn of(thread: &StoppedThread) -> Self {
        Self { bytes: thread.gdb_packet.clone(), pc: thread.pc }
    }
}

impl Registers for RegisterPacket {
    type ProgramCounter = u64;

    fn pc(&self) -> u64 {
        self.pc
    }

    fn gdb_serialize(&self, mut write_byte: impl FnMut(Option<u8>)) {
        for byte in &self.bytes {
            write_byte(*byte);
        }
    }

    /// The write that follows is refused, whereas an error here would end the session.
    fn gdb_deserialize(&mut self, _: &[u8]) -> Result<(), ()> {
        Ok(())
    }
}
