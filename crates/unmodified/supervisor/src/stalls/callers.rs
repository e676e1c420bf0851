//! Unwinds the stack of a thread, to name the function of the program that has made a syscall.

use crate::code::file::CodeFiles;
use crate::ids::Pid;
use crate::maps::code_mappings;
use crate::memory::AddressSpace;
use crate::registers::Registers;
use crate::stalls::sites::fingerprint;

const MAX_FRAMES: usize = 32;

/// Returns the innermost function that is not part of a runtime or of a standard library, and its fingerprint.
pub(super) fn calling_function(
    files: &mut CodeFiles,
    pid: Pid,
    memory: &AddressSpace,
    registers: &Registers,
) -> Option<(String, u64)> {
    let mappings = code_mappings(pid);
    let mut frame = registers.frame();
    for _ in 0..MAX_FRAMES {
        // A return address may be that of the next function.
        let call = frame.pc.checked_sub(1)?;
        let mapping = mappings.iter().find(|mapping| mapping.addresses.contains(&call))?;
        let file = files.of(mapping)?;
        let address = file.file_address(call, mapping)?;
        if let Some(function) = file.function_at(address).filter(|it| !file.is_library(it)) {
            return Some((file.name_of(function), fingerprint(&file, function)));
        }
        // Without an index, the search would be too slow for every syscall.
        let has_index = file.eh_frame_hdr.is_some();
        if has_index && let Some(caller) = frame.caller_by_unwind_table(&file, address, memory) {
            frame = caller;
        } else if file.is_go_at(address) {
            frame = frame.caller_by_frame_pointer(memory)?;
        } else {
            return None;
        }
    }
    None
}
