//! The machine code that replaces the functions of the vDSO. It finds the address of a `VdsoData` in r8.

use crate::abi::Address;

/// The length of `ret`, which alone follows the syscall in `CLOCK_GETTIME` and `GETTIMEOFDAY`.
pub const RETURN_BYTES: usize = 1;
/// How far before the end of these functions a patch of `syscall_buffer/` may begin. It replaces the `mov`.
pub const PATCHED_BYTES: usize = 8;

/// `clock_gettime`, with the clock id in edi and the `timespec` in rsi.
pub const CLOCK_GETTIME: &[u8] = &[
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
pub const GETTIMEOFDAY: &[u8] = &[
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

/// The symbols, and the code that follows [`vdso_prologue`] in their place.
pub const VDSO_FUNCTIONS: &[(&str, &[u8])] = &[
    ("__vdso_clock_gettime", CLOCK_GETTIME),
    ("__vdso_gettimeofday", GETTIMEOFDAY),
    ("__vdso_time", TIME),
    ("__vdso_clock_getres", CLOCK_GETRES),
    ("__vdso_getcpu", GETCPU),
    ("__vdso_getrandom", GETRANDOM),
];

/// Returns the start of each function, which loads the address of the data.
pub fn vdso_prologue(data: Address) -> Vec<u8> {
    const MOVE_TO_R8: [u8; 2] = [0x49, 0xb8];
    [MOVE_TO_R8.as_slice(), &data.to_le_bytes()].concat()
}
