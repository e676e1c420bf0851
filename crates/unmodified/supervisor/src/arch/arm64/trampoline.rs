//! There is no hook for the syscall buffer, so no syscall is patched. Runs are the same, but have more stops.

use crate::abi::Address;
use crate::arch::arm64::registers::Registers;

pub const SEARCHED_BYTES: u64 = 0;

/// The instructions that a jump to the hook would replace.
pub enum Trampoline {}

impl Trampoline {
    pub fn find(_: &[u8], _: Address, _: Address) -> Option<Self> {
        None
    }

    pub fn splits(&self, _: Address) -> bool {
        match *self {}
    }

    pub fn start(&self) -> Address {
        match *self {}
    }

    pub fn jump_to(&self, _: Address) -> Option<Vec<u8>> {
        match *self {}
    }

    pub fn code_at(&self, _: Address, _: Address) -> Option<Vec<u8>> {
        match *self {}
    }
}

pub fn hook_code() -> &'static [u8] {
    &[]
}

pub fn has_unlogged_call(_: &Registers, _: Address) -> bool {
    false
}

pub fn leave_hook(_: Registers, _: Address, _: impl FnOnce() -> [u64; 7]) -> Option<Registers> {
    None
}
