//! Unwinds the stack of a thread, to name the function of the program that has made a syscall.

use crate::ids::Tid;
use crate::maps::code_mappings;
use crate::registers::Registers;
use crate::stalls::sites::fingerprint;
use crate::state::Supervisor;

const MAX_FRAMES: usize = 32;

impl Supervisor {
    /// Returns the innermost function that is not part of a runtime or of a standard library, and its fingerprint.
    pub(super) fn calling_function(&mut self, tid: Tid, registers: &Registers) -> Option<(String, u64)> {
        let (stalls, process) = (self.stalls.as_mut()?, self.tasks.process_of(tid));
        let mappings = code_mappings(self.tasks[tid].pid);
        let mut frame = registers.frame();
        for _ in 0..MAX_FRAMES {
            // A return address may be that of the next function.
            let call = frame.pc.checked_sub(1)?;
            let mapping = mappings.iter().find(|mapping| mapping.addresses.contains(&call))?;
            let file = stalls.files.of(mapping)?;
            let address = file.file_address(call, mapping)?;
            if let Some(function) = file.function_at(address).filter(|it| !file.is_library(it)) {
                return Some((file.name_of(function), fingerprint(&file, function)));
            }
            let by_frame_pointer =
                || if file.is_go_at(address) { frame.caller_by_frame_pointer(&process.memory) } else { None };
            // Without an index, the search would be too slow for every syscall.
            let has_index = file.eh_frame_hdr.is_some();
            let by_table = if has_index { frame.caller_by_unwind_table(&file, address, &process.memory) } else { None };
            frame = by_table.or_else(by_frame_pointer)?;
        }
        None
    }
}
