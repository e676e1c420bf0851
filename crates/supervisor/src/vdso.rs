//! The clock that a program reads without a call. The kernel maps functions into each program, the vDSO, which compute the
//! time from the counter of the processor. They are overwritten by functions that read the virtual time from memory.

use object::{Object as _, ObjectSymbol as _};

use crate::memory::Memory;
use crate::time::{EPOCH, Nanoseconds, SECOND, UPTIME};

/// The most bytes that the vDSO has.
const VDSO_BYTES: usize = 1 << 14;

/// Each function begins with an instruction that loads the address of a [`ShownTime`] into the register r8. The address
/// follows these bytes.
const LOAD_ADDRESS: [u8; 2] = [0x49, 0xb8];

/// `clock_gettime`, with the clock in edi and the address for the answer in rsi.
const CLOCK_GETTIME: &[u8] = &[
    0x83, 0xff, 0x0b, //                   cmp edi, 11
    0x77, 0x4b, //                         ja call
    0xb8, 0x0c, 0x00, 0x00, 0x00, //       mov eax, 0xc        clocks of processor time
    0x0f, 0xa3, 0xf8, //                   bt eax, edi
    0x72, 0x41, //                         jc call
    0x49, 0x8b, 0x40, 0x10, //             mov rax, [r8+16]    looks
    0x49, 0x3b, 0x40, 0x18, //             cmp rax, [r8+24]    allowed
    0x73, 0x37, //                         jae call
    0x48, 0xff, 0xc0, //                   inc rax
    0x49, 0x89, 0x40, 0x10, //             mov [r8+16], rax
    0x49, 0x03, 0x40, 0x20, //             add rax, [r8+32]    first of the node
    0x48, 0x3d, 0xe7, 0x03, 0x00, 0x00, // cmp rax, 999
    0x76, 0x05, //                         jbe below
    0xb8, 0xe7, 0x03, 0x00, 0x00, //       mov eax, 999
    0x49, 0x03, 0x40, 0x08, //             below: add rax, [r8+8]
    0x48, 0x89, 0x46, 0x08, //             mov [rsi+8], rax
    0xb8, 0x21, 0x09, 0x00, 0x00, //       mov eax, 0x921      clocks that show the date
    0x0f, 0xa3, 0xf8, //                   bt eax, edi
    0x49, 0x8b, 0x00, //                   mov rax, [r8]       seconds
    0x73, 0x04, //                         jnc known
    0x49, 0x8b, 0x40, 0x28, //             mov rax, [r8+40]    date
    0x48, 0x89, 0x06, //                   known: mov [rsi], rax
    0x31, 0xc0, //                         xor eax, eax
    0xc3, //                               ret
    0xb8, 0xe4, 0x00, 0x00, 0x00, //       call: mov eax, 228
    0x0f, 0x05, //                         syscall
    0xc3, //                               ret
];

/// `gettimeofday`, with the address for the answer in rdi.
const GETTIMEOFDAY: &[u8] = &[
    0x48, 0x85, 0xff, //             test rdi, rdi
    0x74, 0x23, //                   jz call
    0x49, 0x8b, 0x40, 0x10, //       mov rax, [r8+16]    looks
    0x49, 0x3b, 0x40, 0x18, //       cmp rax, [r8+24]    allowed
    0x73, 0x19, //                   jae call
    0x48, 0xff, 0xc0, //             inc rax
    0x49, 0x89, 0x40, 0x10, //       mov [r8+16], rax
    0x49, 0x8b, 0x40, 0x28, //       mov rax, [r8+40]    date
    0x48, 0x89, 0x07, //             mov [rdi], rax
    0x49, 0x8b, 0x40, 0x30, //       mov rax, [r8+48]    microseconds
    0x48, 0x89, 0x47, 0x08, //       mov [rdi+8], rax
    0x31, 0xc0, //                   xor eax, eax
    0xc3, //                         ret
    0xb8, 0x60, 0x00, 0x00, 0x00, // call: mov eax, 96
    0x0f, 0x05, //                   syscall
    0xc3, //                         ret
];

/// `time`, which programs rarely ask for.
const TIME: &[u8] = &[0xb8, 0xc9, 0x00, 0x00, 0x00, 0x0f, 0x05, 0xc3]; // mov eax, 201; syscall; ret

/// `getcpu`: always the first processor.
const GETCPU: &[u8] = &[
    0x31, 0xc0, //       xor eax, eax
    0x48, 0x85, 0xff, // test rdi, rdi
    0x74, 0x02, //       jz second
    0x89, 0x07, //       mov [rdi], eax
    0x48, 0x85, 0xf6, // second: test rsi, rsi
    0x74, 0x02, //       jz end
    0x89, 0x06, //       mov [rsi], eax
    0xc3, //             end: ret
];

/// `getrandom` fails with `ENOSYS`, and programs make the call.
const GETRANDOM: &[u8] = &[0x48, 0xc7, 0xc0, 0xda, 0xff, 0xff, 0xff, 0xc3]; // mov rax, -38; ret

const FUNCTIONS: [(&str, &[u8]); 5] = [
    ("__vdso_clock_gettime", CLOCK_GETTIME),
    ("__vdso_gettimeofday", GETTIMEOFDAY),
    ("__vdso_time", TIME),
    ("__vdso_getcpu", GETCPU),
    ("__vdso_getrandom", GETRANDOM),
];

/// Overwrites the functions of the vDSO at this address. They read the [`ShownTime`] at `shown`. Returns whether that was
/// possible: an unusual kernel may have functions that are too short.
pub(super) fn replace_functions(memory: &Memory, vdso: u64, shown: u64) -> bool {
    let image = memory.read(vdso, VDSO_BYTES);
    let Ok(file) = object::File::parse(image.as_slice()) else { return false };
    let mut replaced = Vec::new();
    for symbol in file.dynamic_symbols() {
        let Some((_, code)) = FUNCTIONS.iter().find(|(name, _)| symbol.name() == Ok(name)) else { continue };
        let code = [LOAD_ADDRESS.as_slice(), &shown.to_le_bytes(), code].concat();
        if symbol.size() < code.len() as u64 {
            return false;
        }
        replaced.push((vdso + symbol.address(), code));
    }
    replaced.iter().for_each(|(address, code)| memory.write(*address, code));
    true
}

/// What the functions of the vDSO read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ShownTime {
    pub now: Nanoseconds,
    /// How often the program has read this time, and how often it may do so without a call.
    pub looks: u64,
    pub allowed: u64,
    /// The nanoseconds before those that the first look shows. No other node shows the nanoseconds that follow.
    pub first: u64,
    /// How often threads had waited for something else than a time when `allowed` was decided.
    pub other_waits: u64,
    /// Whether the program has set the date. The vDSO knows only the initial one, so it then makes a syscall for each read.
    pub is_date_set: bool,
}

impl ShownTime {
    pub fn store(&self, memory: &Memory, address: u64) {
        let (seconds, rest) = (self.now / SECOND, self.now % SECOND);
        let allowed = if self.is_date_set { 0 } else { self.allowed };
        let numbers = [seconds + UPTIME, rest, self.looks, allowed, self.first, seconds + EPOCH, rest / 1_000];
        memory.write_numbers(address, &numbers);
    }

    /// Reads how often the program has read the time without a call.
    pub fn read_looks(&mut self, memory: &Memory, address: u64) {
        const LOOKS: u64 = 16;
        self.looks = memory.number(address + LOOKS);
    }
}
