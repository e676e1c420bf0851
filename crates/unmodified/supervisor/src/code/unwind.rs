//! Finds the callers of a frame: by `.eh_frame`, by Go's table, or else by frame pointers. It only reads memory.

use std::rc::Rc;

use gimli::UnwindSection as _;
use gimli::{BaseAddresses, CfaRule, EhFrame, EhFrameHdr, LittleEndian, RegisterRule, UnwindContext};

use crate::abi::{Address, NULL};
use crate::arch::{DWARF_FP, DWARF_RETURN_ADDRESS, DWARF_SP, DWARF_VENDOR, FrameRegisters};
use crate::code::file::{CodeFile, CodeFiles};
use crate::ids::Pid;
use crate::maps::{Mapping, mappings_in};
use crate::memory::AddressSpace;

/// The most frames of a stack.
pub const MAX_FRAMES: usize = 256;
/// The functions of Go's runtime that begin a stack, or switch to another one.
const GO_STACK_ENDS: [&str; 7] = ["goexit", "mstart", "mcall", "morestack", "systemstack", "asmcgocall", "rt0_go"];

/// Where a frame executes.
pub enum FrameCode {
    /// At this address of a file.
    File(Rc<CodeFile>, u64),
    /// In no function. The text says what is known.
    Other(&'static str),
}

/// The code and the memory of a process.
pub struct Unwinder<'p> {
    pub memory: &'p AddressSpace,
    files: &'p mut CodeFiles,
    /// Those that are executable.
    mappings: Vec<Mapping>,
}

impl<'p> Unwinder<'p> {
    pub fn new(pid: Pid, memory: &'p AddressSpace, files: &'p mut CodeFiles) -> Self {
        let mut mappings = mappings_in(pid, &(0..Address::MAX));
        mappings.retain(|mapping| mapping.access.contains('x'));
        Self { memory, files, mappings }
    }

    /// Returns the frames of a stack, innermost first. The `pc` of `frame` must lie within its current instruction.
    pub fn unwind(&mut self, mut frame: FrameRegisters) -> Vec<FrameCode> {
        let (mut frames, mut may_be_leaf) = (Vec::new(), true);
        while frames.len() < MAX_FRAMES {
            let code = self.code_at(frame.pc);
            let caller = self.caller(&code, frame, may_be_leaf);
            frames.push(code);
            let Some(caller) = caller.filter(|caller| self.is_code(caller.pc)) else { break };
            if let Some(interrupted) = caller.before_signal(self.memory) {
                frames.push(FrameCode::Other("(a signal handler was called)"));
                (frame, may_be_leaf) = (interrupted, true);
            } else {
                // A return address may be that of the next line or function.
                (frame, may_be_leaf) = (FrameRegisters { pc: caller.pc.saturating_sub(1), ..caller }, false);
            }
        }
        frames
    }

    /// Returns the address of a global variable in the main executable, which has the lowest code.
    pub fn variable(&mut self, name: &str) -> Option<Address> {
        let mapping = self.mappings.first()?;
        let (file, start) = (self.files.of(mapping)?, mapping.addresses.start);
        Some(file.symbol_address(name)?.wrapping_add(start).wrapping_sub(file.file_address(start, mapping)?))
    }

    fn is_code(&self, address: Address) -> bool {
        self.mappings.iter().any(|mapping| mapping.addresses.contains(&address))
    }

    fn code_at(&mut self, address: Address) -> FrameCode {
        let Some(mapping) = self.mappings.iter().find(|mapping| mapping.addresses.contains(&address)) else {
            return FrameCode::Other(if address == NULL { "(a null pointer was called)" } else { "(not code)" });
        };
        if let Some(file) = self.files.of(mapping)
            && let Some(address) = file.file_address(address, mapping)
        {
            return FrameCode::File(file, address);
        }
        FrameCode::Other(match mapping.path.as_deref() {
            Some("[vdso]") => "(vDSO)",
            Some(path) if path.starts_with('/') => "(a deleted or unreadable file)",
            Some(_) | None => "(generated code)",
        })
    }

    fn caller(&self, code: &FrameCode, frame: FrameRegisters, may_be_leaf: bool) -> Option<FrameRegisters> {
        if let FrameCode::File(file, address) = code {
            if let Some(instruction) = file.go_instruction(*address) {
                let name = file.function_at(*address)?.symbol.as_deref()?;
                if name.strip_prefix("runtime.").is_some_and(|name| GO_STACK_ENDS.contains(&name)) {
                    return None;
                }
                return frame.caller_above(instruction.frame_bytes()?, self.memory);
            }
            if let Some(caller) = frame.caller_by_unwind_table(file, *address, self.memory) {
                return Some(caller);
            }
        }
        // The patched vDSO, a PLT entry and the target of a wild call have pushed nothing.
        let of_leaf = frame.caller_above(0, self.memory).filter(|caller| may_be_leaf && self.is_code(caller.pc));
        of_leaf.or_else(|| frame.caller_by_frame_pointer(self.memory).filter(|caller| caller.sp > frame.sp))
    }
}

impl FrameRegisters {
    pub fn caller_by_frame_pointer(self, memory: &AddressSpace) -> Option<Self> {
        let [frame_pointer, pc] = memory.peek::<[u64; 2]>(self.frame_pointer)?;
        Some(Self { pc, sp: self.frame_pointer + 16, frame_pointer, link: None })
    }

    /// `address` is where the frame executes in `file`. The caller of the outermost frame has a null `pc`.
    pub fn caller_by_unwind_table(self, file: &CodeFile, address: u64, memory: &AddressSpace) -> Option<Self> {
        let section = file.eh_frame.as_ref()?;
        let bases = BaseAddresses::default().set_eh_frame(section.start);
        let (mut frames, mut context) = (EhFrame::new(file.bytes_at(section), LittleEndian), UnwindContext::new());
        frames.set_vendor(DWARF_VENDOR);
        let entry = match &file.eh_frame_hdr {
            Some(index) => {
                let bases = bases.clone().set_eh_frame_hdr(index.start);
                let index = EhFrameHdr::new(file.bytes_at(index), LittleEndian).parse(&bases, 8).ok()?;
                index.table()?.fde_for_address(&frames, &bases, address, EhFrame::cie_from_offset)
            }
            None => frames.fde_for_address(&bases, address, EhFrame::cie_from_offset),
        };
        let row = entry.ok()?.unwind_info_for_address(&frames, &bases, &mut context, address).ok()?;
        let sp = match *row.cfa() {
            CfaRule::RegisterAndOffset { register: DWARF_SP, offset } => self.sp.checked_add_signed(offset)?,
            CfaRule::RegisterAndOffset { register: DWARF_FP, offset } => {
                self.frame_pointer.checked_add_signed(offset)?
            }
            _ => return None,
        };
        let saved_at = |offset| memory.peek(sp.checked_add_signed(offset)?);
        let frame_pointer = match row.register(DWARF_FP) {
            Some(RegisterRule::Offset(offset)) => saved_at(offset)?,
            _ => self.frame_pointer,
        };
        let pc = match row.register(DWARF_RETURN_ADDRESS) {
            Some(RegisterRule::Undefined) => NULL,
            Some(RegisterRule::Offset(offset)) => saved_at(offset)?,
            _ => self.unmoved_return_address(sp, memory)?,
        };
        Some(Self { pc, sp, frame_pointer, link: None })
    }
}
