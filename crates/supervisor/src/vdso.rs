//! Patches the vDSO, through which a program reads the clock without a syscall.
//!
//! The kernel's functions compute the time from the TSC. Their replacements read virtual time from
//! a [`VdsoData`] in the scratch area. They count the reads, and fall back on the syscall when
//! there are too many, so that the supervisor notices busy-waiting.

use nix::libc;
use object::{Object as _, ObjectSymbol as _};

use crate::abi::{Address, field_address, plain_structs};
use crate::memory::AddressSpace;
use crate::registers::Registers;
use crate::time::{MICROSECOND, Nanoseconds, SECOND, UPTIME_SECONDS};

const MAX_VDSO_BYTES: usize = 1 << 14;

plain_structs! {
    /// What the replacements read. Their code has the offsets of these fields.
    pub struct VdsoData {
        pub monotonic_seconds: u64,
        pub monotonic_nanoseconds: u64,
        pub reads: u64,
        pub max_reads: u64,
        pub node_offset: u64,
        pub realtime_seconds: u64,
        pub realtime_nanoseconds: u64,
        pub realtime_microseconds: u64,
    }
}

/// `movabs r8, imm64`. Each replacement starts with this and the address of its [`VdsoData`].
const LOAD_ADDRESS: [u8; 2] = [0x49, 0xb8];

/// `clock_gettime`, with the clock id in edi and the `timespec` in rsi.
const CLOCK_GETTIME: &[u8] = &[
    0x83, 0xff, 0x0b, //                   cmp edi, 11
    0x77, 0x4b, //                         ja slow
    0xb8, 0x0c, 0x00, 0x00, 0x00, //       mov eax, 0xc        CPU-time clocks
    0x0f, 0xa3, 0xf8, //                   bt eax, edi
    0x72, 0x41, //                         jc slow
    0x49, 0x8b, 0x40, 0x10, //             mov rax, [r8+16]    reads
    0x49, 0x3b, 0x40, 0x18, //             cmp rax, [r8+24]    max_reads
    0x73, 0x37, //                         jae slow
    0x48, 0xff, 0xc0, //                   inc rax
    0x49, 0x89, 0x40, 0x10, //             mov [r8+16], rax
    0x49, 0x03, 0x40, 0x20, //             add rax, [r8+32]    node_offset
    0x48, 0x3d, 0xe7, 0x03, 0x00, 0x00, // cmp rax, 999
    0x76, 0x05, //                         jbe below
    0xb8, 0xe7, 0x03, 0x00, 0x00, //       mov eax, 999
    0xb9, 0x21, 0x09, 0x00, 0x00, //       below: mov ecx, 0x921   realtime clocks
    0x0f, 0xa3, 0xf9, //                   bt ecx, edi
    0x73, 0x04, //                         jnc known
    0x49, 0x83, 0xc0, 0x28, //             add r8, 40          from monotonic_ to realtime_
    0x49, 0x03, 0x40, 0x08, //             known: add rax, [r8+8]  nanoseconds
    0x48, 0x89, 0x46, 0x08, //             mov [rsi+8], rax
    0x49, 0x8b, 0x00, //                   mov rax, [r8]       seconds
    0x48, 0x89, 0x06, //                   mov [rsi], rax
    0x31, 0xc0, //                         xor eax, eax
    0xc3, //                               ret
    0xb8, 0xe4, 0x00, 0x00, 0x00, //       slow: mov eax, 228
    0x0f, 0x05, //                         syscall
    0xc3, //                               ret
];

/// `gettimeofday`, with the `timeval` in rdi and the `timezone` in rsi.
const GETTIMEOFDAY: &[u8] = &[
    0x48, 0x85, 0xff, //             test rdi, rdi
    0x74, 0x2b, //                   jz slow
    0x49, 0x8b, 0x40, 0x10, //       mov rax, [r8+16]    reads
    0x49, 0x3b, 0x40, 0x18, //       cmp rax, [r8+24]    max_reads
    0x73, 0x21, //                   jae slow
    0x48, 0xff, 0xc0, //             inc rax
    0x49, 0x89, 0x40, 0x10, //       mov [r8+16], rax
    0x49, 0x8b, 0x40, 0x28, //       mov rax, [r8+40]    realtime_seconds
    0x48, 0x89, 0x07, //             mov [rdi], rax
    0x49, 0x8b, 0x40, 0x38, //       mov rax, [r8+56]    realtime_microseconds
    0x48, 0x89, 0x47, 0x08, //       mov [rdi+8], rax
    0x31, 0xc0, //                   xor eax, eax
    0x48, 0x85, 0xf6, //             test rsi, rsi
    0x74, 0x03, //                   jz done
    0x48, 0x89, 0x06, //             mov [rsi], rax      UTC
    0xc3, //                         done: ret
    0xb8, 0x60, 0x00, 0x00, 0x00, // slow: mov eax, 96
    0x0f, 0x05, //                   syscall
    0xc3, //                         ret
];

/// `time` always makes the syscall, since programs rarely use it.
const TIME: &[u8] = &[0xb8, 0xc9, 0x00, 0x00, 0x00, 0x0f, 0x05, 0xc3]; // mov eax, 201; syscall; ret

/// `clock_getres` makes the syscall. The kernel's function would reveal the length of its tick.
const CLOCK_GETRES: &[u8] = &[0xb8, 0xe5, 0x00, 0x00, 0x00, 0x0f, 0x05, 0xc3]; // mov eax, 229; syscall; ret

/// `getcpu`: always CPU 0.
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

/// `getrandom` fails with `ENOSYS`, so libc falls back on the syscall.
const GETRANDOM: &[u8] = &[0x48, 0xc7, 0xc0, 0xda, 0xff, 0xff, 0xff, 0xc3]; // mov rax, -38; ret

const FUNCTIONS: [(&str, &[u8]); 6] = [
    ("__vdso_clock_gettime", CLOCK_GETTIME),
    ("__vdso_gettimeofday", GETTIMEOFDAY),
    ("__vdso_time", TIME),
    ("__vdso_clock_getres", CLOCK_GETRES),
    ("__vdso_getcpu", GETCPU),
    ("__vdso_getrandom", GETRANDOM),
];

/// Overwrites the functions of the vDSO at `vdso` with ones that read the [`VdsoData`] at `data`.
/// Returns `false`, and changes nothing, if a function of this kernel is too short for that.
pub fn patch_vdso(memory: &AddressSpace, vdso: Address, data: Address) -> bool {
    let image = memory.peek_bytes(vdso, MAX_VDSO_BYTES);
    let Ok(file) = object::File::parse(image.as_slice()) else { return false };
    let mut patches = Vec::new();
    for symbol in file.dynamic_symbols() {
        let Some((_, code)) = FUNCTIONS.iter().find(|(name, _)| symbol.name() == Ok(name)) else { continue };
        let code = [LOAD_ADDRESS.as_slice(), &data.to_le_bytes(), code].concat();
        if symbol.size() < code.len() as u64 {
            return false;
        }
        patches.push((vdso + symbol.address(), code));
    }
    for (address, code) in &patches {
        memory.poke_bytes(*address, code);
    }
    true
}

/// If a replacement makes this syscall only because of its count of reads, returns the registers that start it again.
pub fn interrupted_function(memory: &AddressSpace, syscall: &Registers) -> Option<Registers> {
    let code = match (syscall.number(), syscall.args()[0]) {
        (libc::SYS_clock_gettime, clock) if matches!(clock as u32, 0 | 1 | 4..=11) => CLOCK_GETTIME,
        (libc::SYS_gettimeofday, 1..) => GETTIMEOFDAY,
        _ => return None,
    };
    // Only a `ret` follows the syscall, and the address of the data is still loaded.
    let mut registers = syscall.returning(0);
    registers.0.rip = registers.0.rip.wrapping_sub(code.len() as u64 - 1);
    (memory.peek_bytes(registers.0.rip, code.len()) == code).then_some(registers)
}

/// Puts code into the padding at the end of the vDSO's last page, if there is room. Returns its address.
pub fn add_to_vdso(memory: &AddressSpace, vdso: Address, code: &[u8]) -> Option<Address> {
    // The section headers come last in the file. These are `e_shoff`, `e_shentsize` and `e_shnum`.
    let (offset, [size, count]) = (memory.peek::<u64>(vdso + 0x28)?, memory.peek::<[u16; 2]>(vdso + 0x3a)?);
    let end = vdso + offset + u64::from(size) * u64::from(count);
    let has_room = end.next_multiple_of(crate::abi::PAGE_BYTES) - end >= code.len() as u64;
    has_room.then(|| memory.poke_bytes(end, code)).map(|()| end)
}

/// The time that the vDSO of one process shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VdsoClock {
    pub now: Nanoseconds,
    /// How often the process has read this time, and how often it may without a syscall.
    pub reads: u64,
    pub max_reads: u64,
    /// The count of reads at which `spin/calibration.rs` takes a sample.
    pub next_sample: u64,
    /// Where this node's share of each microsecond starts.
    pub node_offset: Nanoseconds,
    /// How often threads had blocked when `max_reads` was set.
    pub blocks: u64,
    /// `CLOCK_REALTIME` minus `now`.
    pub date_origin: Nanoseconds,
}

impl VdsoClock {
    /// Returns a clock that will be refreshed before its process runs.
    pub fn stale() -> Self {
        Self { now: Nanoseconds::MAX, ..Self::default() }
    }

    /// Returns the nanoseconds that the latest read adds to `now`, as `CLOCK_GETTIME` computes them.
    /// Successive reads differ, because programs build unique ids from timestamps.
    pub fn extra_nanoseconds(&self) -> Nanoseconds {
        (self.node_offset + self.reads).min(MICROSECOND - 1)
    }

    pub fn store(&self, memory: &AddressSpace, address: Address) {
        let date = self.now.saturating_add(self.date_origin);
        let data = VdsoData {
            monotonic_seconds: self.now / SECOND + UPTIME_SECONDS,
            monotonic_nanoseconds: self.now % SECOND,
            reads: self.reads,
            max_reads: self.max_reads.min(self.next_sample),
            node_offset: self.node_offset,
            realtime_seconds: date / SECOND,
            realtime_nanoseconds: date % SECOND,
            realtime_microseconds: date % SECOND / MICROSECOND,
        };
        memory.poke(address, &data);
    }

    /// Fetches the count of reads, which the vDSO increments.
    pub fn load_reads(&mut self, memory: &AddressSpace, address: Address) {
        self.reads = memory.peek(field_address!(address, VdsoData, reads)).unwrap_or(0);
    }
}
