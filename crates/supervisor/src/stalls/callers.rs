//! Unwinds the stack of a thread, to name the function of the program that has made a syscall.

use gimli::{BaseAddresses, CfaRule, EhFrame, EhFrameHdr, LittleEndian, RegisterRule, UnwindContext};
use gimli::{UnwindSection as _, X86_64};

use crate::abi::Address;
use crate::ids::Tid;
use crate::maps::code_mappings;
use crate::memory::AddressSpace;
use crate::registers::Registers;
use crate::stalls::code_file::{CodeFile, ElfFunction};
use crate::stalls::sites::fingerprint;
use crate::state::Supervisor;

const MAX_FRAMES: usize = 32;

/// The registers that unwinding needs.
#[derive(Clone, Copy)]
struct StackFrame {
    rip: Address,
    rsp: Address,
    rbp: Address,
}

impl Supervisor {
    /// Returns the innermost function that is not part of a runtime or of a standard library, and its fingerprint.
    pub(super) fn calling_function(&mut self, tid: Tid, Registers(registers): &Registers) -> Option<(String, u64)> {
        let (stalls, process) = (self.stalls.as_mut()?, self.tasks.process_of(tid));
        let mappings = code_mappings(self.tasks[tid].pid);
        let mut frame = StackFrame { rip: registers.rip, rsp: registers.rsp, rbp: registers.rbp };
        for _ in 0..MAX_FRAMES {
            // A return address may be that of the next function.
            let call = frame.rip.checked_sub(1)?;
            let mapping = mappings.iter().find(|mapping| mapping.addresses.contains(&call))?;
            let file = stalls.files.of(mapping)?;
            let address = file.file_address(call, mapping)?;
            if let Some(function) = file.function_at(address).filter(|it| !is_library(&file, it)) {
                return Some((file.name_of(function), fingerprint(&file, function)));
            }
            let by_frame_pointer =
                || if file.is_go_at(address) { caller_by_frame_pointer(frame, &process.memory) } else { None };
            frame = caller_by_unwind_table(&file, address, frame, &process.memory).or_else(by_frame_pointer)?;
        }
        None
    }
}

fn is_library(file: &CodeFile, function: &ElfFunction) -> bool {
    const GO: [&str; 8] = ["os.", "net.", "io.", "bufio.", "fmt.", "log.", "crypto/", "golang.org/x/"];
    const RUST: [&str; 4] = ["std::", "core::", "<std::", "<&std::"];
    let (symbol, name) = (function.symbol.as_deref().unwrap_or_default(), file.name_of(function));
    file.is_runtime(function)
        || GO.iter().any(|it| symbol.starts_with(it))
        || RUST.iter().any(|it| name.starts_with(it))
}

fn caller_by_frame_pointer(frame: StackFrame, memory: &AddressSpace) -> Option<StackFrame> {
    let [rbp, rip] = memory.peek::<[u64; 2]>(frame.rbp)?;
    Some(StackFrame { rip, rsp: frame.rbp + 16, rbp })
}

fn caller_by_unwind_table(
    file: &CodeFile,
    address: u64,
    frame: StackFrame,
    memory: &AddressSpace,
) -> Option<StackFrame> {
    let [index, frames] = file.unwind_sections.as_ref()?;
    let bases = BaseAddresses::default().set_eh_frame_hdr(index.start).set_eh_frame(frames.start);
    let index = EhFrameHdr::new(file.bytes_at(index), LittleEndian).parse(&bases, 8).ok()?;
    let (frames, mut context) = (EhFrame::new(file.bytes_at(frames), LittleEndian), UnwindContext::new());
    let row = index
        .table()?
        .unwind_info_for_address(&frames, &bases, &mut context, address, EhFrame::cie_from_offset)
        .ok()?;
    let rsp = match *row.cfa() {
        CfaRule::RegisterAndOffset { register: X86_64::RSP, offset } => frame.rsp.checked_add_signed(offset)?,
        CfaRule::RegisterAndOffset { register: X86_64::RBP, offset } => frame.rbp.checked_add_signed(offset)?,
        _ => return None,
    };
    let rbp = match row.register(X86_64::RBP) {
        Some(RegisterRule::Offset(offset)) => memory.peek(rsp.checked_add_signed(offset)?)?,
        _ => frame.rbp,
    };
    Some(StackFrame { rip: memory.peek(rsp.checked_sub(8)?)?, rsp, rbp })
}
