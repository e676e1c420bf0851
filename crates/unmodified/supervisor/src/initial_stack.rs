//! Reads the stack that the kernel has built for a new program.

use nix::libc;

use crate::abi::{Address, AuxvEntry, NULL};
use crate::memory::AddressSpace;

pub const POINTER_BYTES: u64 = size_of::<Address>() as u64;
pub const AUXV_ENTRY_BYTES: u64 = size_of::<AuxvEntry>() as u64;

/// Returns the entries of the auxiliary vector with their addresses, the final `AT_NULL` included.
pub fn read_auxv(memory: &AddressSpace, stack_pointer: Address) -> Vec<(Address, AuxvEntry)> {
    let word_at = |address| memory.peek::<u64>(address).unwrap_or(NULL);
    // Skip `argc`, then `argv` and `envp`, each of which ends with a null pointer.
    let mut address = stack_pointer + POINTER_BYTES * (word_at(stack_pointer) + 2);
    while word_at(address) != NULL {
        address += POINTER_BYTES;
    }
    address += POINTER_BYTES;
    let mut entries = Vec::new();
    while let Some(entry) = memory.peek::<AuxvEntry>(address) {
        entries.push((address, entry));
        if entry.a_type == libc::AT_NULL {
            break;
        }
        address += AUXV_ENTRY_BYTES;
    }
    entries
}
