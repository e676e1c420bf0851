//! The machine code that replaces the functions of the vDSO. It finds the address of a `VdsoData` in x9.

use crate::abi::{Address, encode_all};

/// The length of `ret`, which alone follows the syscall in `CLOCK_GETTIME` and `GETTIMEOFDAY`.
pub const RETURN_BYTES: usize = 4;
/// `syscall_buffer/` patches nothing here.
pub const PATCHED_BYTES: usize = 0;

/// Returns the bytes of instructions.
macro_rules! code {
    ($($word:literal),* $(,)?) => { <[[u8; 4]]>::as_flattened(&[$(u32::to_le_bytes($word)),*]) };
}

/// `clock_gettime`, with the clock id in w0 and the `timespec` in x1.
pub const CLOCK_GETTIME: &[u8] = code![
    0x7100_2c1f, // cmp w0, #11
    0x5400_02e8, // b.hi slow
    0x5100_080a, // sub w10, w0, #2    CPU-time clocks
    0x7100_055f, // cmp w10, #1
    0x5400_0289, // b.ls slow
    0xa941_2d2a, // ldp x10, x11, [x9, #16]    reads, max_reads
    0xeb0b_015f, // cmp x10, x11
    0x5400_0222, // b.hs slow
    0x9100_054a, // add x10, x10, #1
    0xf900_092a, // str x10, [x9, #16]
    0xf940_112b, // ldr x11, [x9, #32]    node_offset
    0x8b0b_014a, // add x10, x10, x11
    0xd280_7ceb, // mov x11, #999
    0xeb0b_015f, // cmp x10, x11
    0x9a8b_914a, // csel x10, x10, x11, ls
    0x5281_242b, // mov w11, #0x921    realtime clocks
    0x1ac0_256b, // lsr w11, w11, w0
    0x3600_004b, // tbz w11, #0, known
    0x9100_a129, // add x9, x9, #40    from monotonic_ to realtime_
    0xa940_312b, // known: ldp x11, x12, [x9]    seconds, nanoseconds
    0x8b0a_018c, // add x12, x12, x10
    0xa900_302b, // stp x11, x12, [x1]
    0xd280_0000, // mov x0, #0
    0xd65f_03c0, // ret
    0xd280_0e28, // slow: mov x8, #113
    0xd400_0001, // svc #0
    0xd65f_03c0, // ret
];

/// `gettimeofday`, with the `timeval` in x0 and the `timezone` in x1.
pub const GETTIMEOFDAY: &[u8] = code![
    0xb400_01a0, // cbz x0, slow
    0xa941_2d2a, // ldp x10, x11, [x9, #16]    reads, max_reads
    0xeb0b_015f, // cmp x10, x11
    0x5400_0142, // b.hs slow
    0x9100_054a, // add x10, x10, #1
    0xf900_092a, // str x10, [x9, #16]
    0xf940_152a, // ldr x10, [x9, #40]    realtime_seconds
    0xf940_1d2b, // ldr x11, [x9, #56]    realtime_microseconds
    0xa900_2c0a, // stp x10, x11, [x0]
    0xb400_0041, // cbz x1, done
    0xf900_003f, // str xzr, [x1]    UTC
    0xd280_0000, // done: mov x0, #0
    0xd65f_03c0, // ret
    0xd280_1528, // slow: mov x8, #169
    0xd400_0001, // svc #0
    0xd65f_03c0, // ret
];

/// `clock_getres` makes the syscall. The kernel's function would reveal the length of its tick.
const CLOCK_GETRES: &[u8] = code![
    0xd280_0e48, // mov x8, #114
    0xd400_0001, // svc #0
    0xd65f_03c0, // ret
];

/// `getrandom` fails with `ENOSYS`, so libc falls back on the syscall.
const GETRANDOM: &[u8] = code![
    0x9280_04a0, // mov x0, #-38
    0xd65f_03c0, // ret
];

/// The symbols, and the code that follows [`vdso_prologue`] in their place.
pub const VDSO_FUNCTIONS: &[(&str, &[u8])] = &[
    ("__kernel_clock_gettime", CLOCK_GETTIME),
    ("__kernel_gettimeofday", GETTIMEOFDAY),
    ("__kernel_clock_getres", CLOCK_GETRES),
    ("__kernel_getrandom", GETRANDOM),
];

/// Returns the start of each function, which loads the 48 bits of the address of the data.
pub fn vdso_prologue(data: Address) -> Vec<u8> {
    let part = |index: u32| u32::from((data >> (16 * index)) as u16) << 5;
    encode_all(&[
        0xd503_245f,           // bti c
        0xd280_0009 | part(0), // movz x9
        0xf2a0_0009 | part(1), // movk x9, lsl #16
        0xf2c0_0009 | part(2), // movk x9, lsl #32
    ])
}
