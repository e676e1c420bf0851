//! The registers of x86-64 Linux, in the layout of gdb's `g` packet.

use gdbstub::arch::{Arch, Registers};
use splitbrain_container::debug_link::StoppedThread;

/// The fields of `user_regs_struct`.
const KERNEL_ORDER: &str = "r15 r14 r13 r12 rbp rbx r11 r10 r9 r8 rax rcx rdx rsi rdi orig_rax rip cs eflags rsp ss fs_base gs_base ds es fs gs";

pub enum LinuxAmd64 {}

impl Arch for LinuxAmd64 {
    type Usize = u64;
    type Registers = RegisterPacket;
    type BreakpointKind = usize;
    type RegId = ();

    fn target_description_xml() -> Option<&'static str> {
        Some("<target><architecture>i386:x86-64</architecture><osabi>GNU/Linux</osabi></target>")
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
        let mut packet = Self { bytes: Vec::new(), pc: register(thread, "rip") };
        packet.add_general(thread, "rax rbx rcx rdx rsi rdi rbp rsp r8 r9 r10 r11 r12 r13 r14 r15 rip", 8);
        packet.add_general(thread, "eflags cs ss ds es fs gs", 4);
        let fxsave = &thread.float_registers;
        let (mxcsr, x87_stack, xmm) = (&fxsave[24..28], &fxsave[32..160], &fxsave[160..416]);
        for slot in x87_stack.chunks(16) {
            packet.add(&slot[..10]);
        }
        // The eight control registers of x87.
        packet.bytes.extend([None; 8 * 4]);
        packet.add(xmm);
        packet.add(mxcsr);
        packet.add_general(thread, "orig_rax fs_base gs_base", 8);
        packet
    }

    fn add_general(&mut self, thread: &StoppedThread, names: &str, width: usize) {
        for name in names.split(' ') {
            self.add(&register(thread, name).to_le_bytes()[..width]);
        }
    }

    fn add(&mut self, bytes: &[u8]) {
        self.bytes.extend(bytes.iter().copied().map(Some));
    }
}

pub fn register(thread: &StoppedThread, name: &str) -> u64 {
    thread.registers[KERNEL_ORDER.split(' ').position(|field| field == name).expect("the name of a register")]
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
