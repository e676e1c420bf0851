//! Makes the code that leads from a `syscall` instruction to the hook.
//!
//! A jump replaces the instructions *before* the syscall, which move into the trampoline. The syscall itself stays, so
//! blocked threads, signal handlers and unwinders never see another address.
//!
//! Deliberately missing: jumps between the last instructions before a syscall that are indirect, or come from afar.

use iced_x86::{ConstantOffsets, Decoder, DecoderOptions, Instruction, Mnemonic};
use splitbrain_sys::arch::HOOK;

use crate::abi::Address;
use crate::arch::x86_64::functions::length_of_last_instruction;
use crate::arch::x86_64::registers::Registers;

/// How far from a site its function is assumed to reach.
pub const SEARCHED_BYTES: u64 = 1 << 12;
/// How much code is decoded to find the start of an instruction.
const DECODED_BYTES: usize = 96;
const INT3: u8 = 0xcc;
const JUMP: u8 = 0xe9;
const JUMP_BYTES: u64 = 5;

/// The instructions that a jump replaces.
pub struct Trampoline {
    moved: Vec<MovedInstruction>,
    site: Address,
}

struct MovedInstruction {
    decoded: Instruction,
    offsets: ConstantOffsets,
    bytes: Vec<u8>,
}

impl Trampoline {
    /// `code` is at `address`, and surrounds the `syscall` at `site`. Returns `None` unless a patch is safe.
    pub fn find(code: &[u8], address: Address, site: Address) -> Option<Self> {
        let (mut moved, mut start) = (Vec::new(), site);
        while site - start < JUMP_BYTES {
            let before = code.get(..(start - address) as usize)?;
            let length = length_of_last_instruction(&before[before.len().saturating_sub(DECODED_BYTES)..])?;
            start -= length as u64;
            moved.insert(0, MovedInstruction::decode(&before[before.len() - length..], start)?);
        }
        Some(Self { moved, site }).filter(|it| !possible_targets(code, address).any(|target| it.splits(target)))
    }

    /// Returns whether an instruction at this address would be in the middle of the jump.
    pub fn splits(&self, address: Address) -> bool {
        self.moved[1..].iter().any(|it| it.decoded.ip() == address)
    }

    /// Returns the address of the first replaced instruction.
    pub fn start(&self) -> Address {
        self.moved[0].decoded.ip()
    }

    /// Returns what replaces the instructions, given the address of the trampoline.
    pub fn jump_to(&self, trampoline: Address) -> Option<Vec<u8>> {
        let mut code = vec![JUMP];
        code.extend(displacement(self.start() + JUMP_BYTES, trampoline)?);
        code.resize((self.site - self.start()) as usize, INT3);
        Some(code)
    }

    /// Returns the trampoline for an address. Like [`Self::jump_to`], returns `None` if a target is too far away.
    pub fn code_at(&self, address: Address, hook: Address) -> Option<Vec<u8>> {
        const MOVE_TO_R11: [u8; 2] = [0x49, 0xbb];
        let mut code = Vec::new();
        for instruction in &self.moved {
            code.extend(instruction.encode(address + code.len() as u64)?);
        }
        code.extend([&MOVE_TO_R11[..], &self.site.to_le_bytes(), &[JUMP]].concat());
        code.extend(displacement(address + code.len() as u64 + 4, hook)?);
        Some(code)
    }
}

impl MovedInstruction {
    /// Accepts only what wrappers of syscalls consist of.
    fn decode(bytes: &[u8], address: Address) -> Option<Self> {
        use Mnemonic::{Cmp, Lea, Mov, Movsxd, Test, Xor};
        let mut decoder = Decoder::with_ip(64, bytes, address, DecoderOptions::NONE);
        let decoded = decoder.decode();
        let is_movable = matches!(decoded.mnemonic(), Mov | Movsxd | Lea | Xor | Cmp | Test)
            || decoded.is_jcc_short() && bytes.len() == 2;
        is_movable.then(|| Self { decoded, offsets: decoder.get_constant_offsets(&decoded), bytes: bytes.to_vec() })
    }

    fn encode(&self, address: Address) -> Option<Vec<u8>> {
        let mut bytes = self.bytes.clone();
        if self.decoded.is_jcc_short() {
            // The long form has the same condition in its second byte.
            bytes = vec![0x0f, bytes[0] + 0x10];
            bytes.extend(displacement(address + 6, self.decoded.near_branch_target())?);
        } else if self.decoded.is_ip_rel_memory_operand() {
            let distance = displacement(address + bytes.len() as u64, self.decoded.ip_rel_memory_address())?;
            bytes[self.offsets.displacement_offset()..][..distance.len()].copy_from_slice(&distance);
        }
        Some(bytes)
    }
}

/// Returns the code of the hook.
pub fn hook_code() -> &'static [u8] {
    &HOOK.code
}

/// Returns whether a thread has stopped between the end of a call in the hook, and the instruction that logs it.
pub fn has_unlogged_call(registers: &Registers, hook: Address) -> bool {
    registers.pc().wrapping_sub(hook) == HOOK.finished
}

/// If a thread has stopped within the hook, returns its registers before or after the `syscall` instruction.
pub fn leave_hook(
    Registers(mut registers): Registers,
    hook: Address,
    saved: impl FnOnce() -> [u64; 7],
) -> Option<Registers> {
    let offset = registers.rip.wrapping_sub(hook);
    if offset >= HOOK.code.len() as u64 {
        return None;
    }
    let [rsp, site, rax, rsi, rdi, flags, continuation] = saved();
    if offset >= HOOK.saving {
        registers.rsp = rsp;
    }
    if offset < HOOK.saved {
        registers.rip = registers.r11;
        return Some(Registers(registers));
    }
    (registers.rsi, registers.rdi, registers.eflags) = (rsi, rdi, flags);
    if offset < HOOK.finished {
        (registers.rip, registers.rax) = (site, rax);
    } else {
        (registers.rip, registers.rcx, registers.r11) = (continuation, site.wrapping_add(2), flags);
    }
    Some(Registers(registers))
}

fn displacement(from: Address, to: Address) -> Option<[u8; 4]> {
    i32::try_from(to.wrapping_sub(from).cast_signed()).ok().map(i32::to_le_bytes)
}

/// Returns the targets of all bytes that look like a direct jump or call, whether or not an instruction starts there.
fn possible_targets(code: &[u8], address: Address) -> impl Iterator<Item = Address> {
    (0..code.len()).filter_map(move |index| {
        let (length, distance) = match code[index..] {
            [0x70..=0x7f | 0xe0..=0xe3 | 0xeb, distance, ..] => (2, distance.cast_signed().into()),
            [0xe8 | JUMP, a, b, c, d, ..] => (5, i32::from_le_bytes([a, b, c, d])),
            [0x0f, 0x80..=0x8f, a, b, c, d, ..] => (6, i32::from_le_bytes([a, b, c, d])),
            _ => return None,
        };
        (address + index as u64 + length).checked_add_signed(distance.into())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SITE: Address = 0x40_1000;
    const HOOK: Address = 0x30_0000;

    fn find(before: &[u8], after: &[u8]) -> Option<Trampoline> {
        let code = [&[0x90; DECODED_BYTES], before, &[0x0f, 0x05], after].concat();
        Trampoline::find(&code, SITE - (DECODED_BYTES + before.len()) as u64, SITE)
    }

    fn decode(code: &[u8], address: Address) -> Vec<Instruction> {
        Decoder::with_ip(64, code, address, DecoderOptions::NONE).into_iter().collect()
    }

    #[test]
    fn the_fewest_whole_instructions_are_replaced() {
        let number = [0x31, 0xff, 0xb8, 1, 0, 0, 0];
        let registers = [0x48, 0x89, 0xfa, 0x48, 0x89, 0xce, 0x48, 0x89, 0xdf];
        let prefixed = [0x41, 0xb8, 1, 0, 0, 0];
        let lengths = [&number[..], &registers, &prefixed].map(|code| SITE - find(code, &[]).unwrap().start());
        assert_eq!(lengths, [5, 6, 6]);
    }

    #[test]
    fn moved_instructions_keep_their_operands_and_targets() {
        // cmp byte [rip+0x1234], 0; je +0x17; xor eax, eax
        let trampoline = find(&[0x80, 0x3d, 0x34, 0x12, 0, 0, 0, 0x74, 0x17, 0x31, 0xc0], &[]).unwrap();
        let moved = decode(&trampoline.code_at(HOOK + 0x400, HOOK).unwrap(), HOOK + 0x400);
        let [compare, branch, clear, load, jump] = moved[..] else { panic!("{moved:?}") };
        assert_eq!((compare.ip_rel_memory_address(), compare.immediate8()), (SITE - 4 + 0x1234, 0));
        assert_eq!((branch.mnemonic(), branch.near_branch_target()), (Mnemonic::Je, SITE - 2 + 0x17));
        assert_eq!((clear.mnemonic(), load.immediate64(), jump.near_branch_target()), (Mnemonic::Xor, SITE, HOOK));
        let patch = trampoline.jump_to(HOOK + 0x400).unwrap();
        assert_eq!((patch.len(), decode(&patch, SITE - 11)[0].near_branch_target()), (11, HOOK + 0x400));
    }

    #[test]
    fn calls_and_the_targets_of_jumps_are_not_replaced() {
        let two_moves = [0x48, 0x89, 0xce, 0x48, 0x89, 0xdf];
        let jumps_back = |distance: i8| find(&two_moves, &[0x75, distance.cast_unsigned()]).is_some();
        assert_eq!([-4, -7, -10].map(jumps_back), [true, false, true]);
        assert!(find(&two_moves, &[JUMP, 0xf6, 0xff, 0xff, 0xff]).is_none());
        assert!(find(&[0xe8, 0, 1, 0, 0, 0x31, 0xc0], &[]).is_none());
    }

    #[test]
    fn a_distant_trampoline_is_refused() {
        let trampoline = find(&[0xb8, 1, 0, 0, 0], &[]).unwrap();
        assert!(trampoline.jump_to(1 << 40).is_none());
    }
}
