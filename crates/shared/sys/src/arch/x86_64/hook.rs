//! The machine code with which a tracee makes syscalls without a stop. This process only copies the code, and never
//! executes it.
//!
//! The hook is entered instead of a `syscall` instruction, whose address is in `r11`. It either *declines*, and jumps
//! to that instruction with the original arguments, or logs the call, and continues after the instruction with the
//! registers that the kernel would leave. It does not change the program's stack. On entry it saves `rsp`, `r11`, `rax`,
//! `rsi`, `rdi` and `rflags`.
//!
//! - A call on a socket is answered from shared memory.
//! - A call on a file is passed to the kernel.
//! - A read of the clock that comes from the vDSO only for a sample gets that sample. The program then continues at the
//!   start of the vDSO's function.

use nix::libc;

use crate::linux::syscall_hook::*;

const HOOK_BYTES: usize = 1_152;

/// The code, and the offsets at which its state changes.
#[derive(Debug)]
#[repr(C)]
pub struct Hook {
    /// It must be at the start of the shared memory.
    pub code: [u8; HOOK_BYTES],
    /// Before this, only `rcx` has changed. From here on, `rsp` is saved.
    pub saving: u64,
    /// From here on, all registers are saved, and the call is not in the log.
    pub saved: u64,
    /// From here to the end, the call is over, and `rax` has its result. The instruction here adds it to the log.
    pub finished: u64,
}

// SAFETY: The assembly below defines the symbol with this size and alignment, in read-only memory.
unsafe extern "C" {
    /// The hook.
    #[link_name = "splitbrain_syscall_hook"]
    pub safe static HOOK: Hook;
}

std::arch::global_asm!(
    r#"
    .pushsection .rodata.splitbrain_syscall_hook, "a"
    .set .Lslot_fd, 0
    .set .Lslot_received, 4
    .set .Lslot_consumed, 8
    .set .Lslot_room, 12
    .set .Lslot_flags, 16
    .set .Lslot_bit, 20
    .set .Lslot_peer_bit, 24
    .balign 8
    .globl splitbrain_syscall_hook
splitbrain_syscall_hook:
.Lhook:
    mov ecx, [rip + .Lhook + {limit}]
    jrcxz .Lhook_off
    mov [rip + .Lhook + {saved}], rsp
    jmp .Lhook_saving
.Lhook_off:
    jmp r11

.Lhook_saving:
    mov [rip + .Lhook + {saved} + 8], r11
    mov [rip + .Lhook + {saved} + 16], rax
    mov [rip + .Lhook + {saved} + 24], rsi
    mov [rip + .Lhook + {saved} + 32], rdi
    lea rsp, [rip + .Lhook + {saved} + 48]
    pushfq
.Lhook_saved:
    cld
    cmp ecx, [rip + .Lhook + {count}]
    jbe .Lhook_decline
    lea rcx, [r11 + 2]
    mov [rip + .Lhook + {saved} + 48], rcx
    cmp r11, [rip + .Lhook + {clock_sites}]
    je .Lhook_clock_gettime
    cmp r11, [rip + .Lhook + {clock_sites} + 16]
    je .Lhook_gettimeofday
    # r11 becomes the address of the slot, and rcx its offset in the table.
    mov ecx, edi
    and ecx, {slots} - 1
    imul ecx, ecx, {entry_bytes}
    lea r11, [rip + .Lhook + {slot_table}]
    add r11, rcx
    cmp edi, [r11 + .Lslot_fd]
    jne .Lhook_decline
    test dword ptr [r11 + .Lslot_flags], {is_file}
    jnz .Lhook_file
    test dword ptr [rip + .Lhook + {enabled_kinds}], {enables_sockets}
    jz .Lhook_decline
    # The length must be from 1 to 2^30, and the buffer must end within user space.
    lea rdi, [rdx - 1]
    shr rdi, 30
    jnz .Lhook_decline
    lea rdi, [rsi + rdx + 4095]
    or rdi, rsi
    shr rdi, 47
    jnz .Lhook_decline
    cmp rax, {read}
    je .Lhook_read
    cmp rax, {write}
    je .Lhook_write
    test r8, r8
    jnz .Lhook_decline
    test r10d, {unknown_flags}
    jnz .Lhook_decline
    cmp rax, {sendto}
    je .Lhook_write
    cmp rax, {recvfrom}
    jne .Lhook_decline

.Lhook_read:
    mov eax, [r11 + .Lslot_received]
    sub eax, [r11 + .Lslot_consumed]
    cmp eax, edx
    cmova eax, edx
    jae .Lhook_copy
    test dword ptr [r11 + .Lslot_flags], {is_complete}
    jz .Lhook_decline
    mov edi, [r11 + .Lslot_peer_bit]
    test edi, [rip + .Lhook + {written}]
    jnz .Lhook_decline
    test eax, eax
    jnz .Lhook_copy
    mov rax, -{eagain}
    test dword ptr [r11 + .Lslot_flags], {is_nonblocking}
    jnz .Lhook_log
    cmp qword ptr [rip + .Lhook + {saved} + 16], {recvfrom}
    jne .Lhook_decline
    test r10d, {dontwait}
    jnz .Lhook_log
.Lhook_decline:
    mov r11, [rip + .Lhook + {saved} + 8]
    mov rax, [rip + .Lhook + {saved} + 16]
    mov rsi, [rip + .Lhook + {saved} + 24]
    mov rdi, [rip + .Lhook + {saved} + 32]
    popfq
    mov rsp, [rip + .Lhook + {saved}]
    jmp r11

.Lhook_clock_gettime:
    # The vDSO leaves the CPU-time clocks 2 and 3, and those after 11, to the supervisor.
    lea ecx, [rdi - 2]
    cmp ecx, 1
    jbe .Lhook_decline
    cmp edi, 11
    ja .Lhook_decline
    mov rcx, [rip + .Lhook + {clock_sites} + 8]
    jmp .Lhook_sample
.Lhook_gettimeofday:
    test rdi, rdi
    jz .Lhook_decline
    mov rcx, [rip + .Lhook + {clock_sites} + 24]
.Lhook_sample:
    mov [rip + .Lhook + {saved} + 48], rcx
    # The stack may end with its page. A fault would reset the action of a blocked SIGSEGV.
    mov ecx, [rip + .Lhook + {saved}]
    and ecx, 4095
    cmp ecx, 4096 - {sampled_stack_bytes}
    ja .Lhook_decline
    # r8 has the address of the vDSO's data, and r11 becomes the count of reads at the next sample.
    mov r11, [r8 + {vdso_reads}]
    add r11, [rip + .Lhook + {sampling} + 8]
    cmp r11, [rip + .Lhook + {sampling}]
    ja .Lhook_decline
    imul ecx, [rip + .Lhook + {count}], {box_bytes}
    lea rdi, [rip + .Lhook + {outboxes}]
    add rdi, rcx
    mov rsi, [rip + .Lhook + {saved}]
    mov [rdi], rsi
    mov [rdi + 8], rbx
    mov [rdi + 16], rbp
    mov [rdi + 24], r12
    mov [rdi + 32], r13
    mov [rdi + 40], r14
    mov [rdi + 48], r15
    add rdi, 8 * {sampled_registers}
    mov ecx, {sampled_stack_bytes}
    rep movsb
    mov qword ptr [rip + .Lhook + {sampling}], 0
    # If the thread is taken out of the hook after this, it makes the syscall, whose handler stores the same limit.
    mov [r8 + {vdso_max_reads}], r11
    mov rdi, [r8 + {vdso_reads}]
    xor r11d, r11d
    jmp .Lhook_log_entry

.Lhook_file:
    test dword ptr [rip + .Lhook + {enabled_kinds}], {enables_files}
    jz .Lhook_decline
    cmp rax, {read}
    je .Lhook_log
    cmp rax, {ioctl}
    je .Lhook_ioctl
    cmp rax, {close}
    jne .Lhook_decline
    mov dword ptr [rip + .Lhook + {enabled_kinds}], 0
    jmp .Lhook_log
.Lhook_ioctl:
    cmp esi, {tcgets}
    je .Lhook_log
    cmp esi, {tcgets2}
    je .Lhook_log
    jmp .Lhook_decline

.Lhook_copy:
    mov rdi, rsi
    imul ecx, ecx, {box_bytes} / {entry_bytes}
    add ecx, [r11 + .Lslot_consumed]
    lea rsi, [rip + .Lhook + {inboxes}]
    add rsi, rcx
    mov ecx, eax
    rep movsb
    add [r11 + .Lslot_consumed], eax
    jmp .Lhook_log

.Lhook_write:
    cmp edx, {box_bytes}
    ja .Lhook_decline
    cmp edx, [r11 + .Lslot_room]
    ja .Lhook_decline
    imul ecx, [rip + .Lhook + {count}], {box_bytes}
    lea rdi, [rip + .Lhook + {outboxes}]
    add rdi, rcx
    mov ecx, edx
    rep movsb
    sub [r11 + .Lslot_room], edx
    mov eax, edx
    mov ecx, [r11 + .Lslot_bit]
    or [rip + .Lhook + {written}], ecx

.Lhook_log:
    mov edi, [r11 + .Lslot_fd]
    mov r11d, [r11 + .Lslot_flags]
.Lhook_log_entry:
    imul ecx, [rip + .Lhook + {count}], {entry_bytes}
    lea rsi, [rip + .Lhook + {log}]
    add rsi, rcx
    mov rcx, [rip + .Lhook + {saved} + 8]
    mov [rsi], rcx
    mov rcx, [rip + .Lhook + {saved} + 16]
    mov [rsi + 8], rcx
    mov [rsi + 16], rdi
    mov [rsi + 24], edx
    mov [rsi + 28], eax
    mov rsi, [rip + .Lhook + {saved} + 24]
    test r11d, {is_file}
    jz .Lhook_finished
    mov ecx, {pass_mark}
    shl rcx, 32
    or rdi, rcx
    syscall
.Lhook_finished:
    inc dword ptr [rip + .Lhook + {count}]
    mov rcx, [rip + .Lhook + {saved} + 8]
    add rcx, 2
    mov rdi, [rip + .Lhook + {saved} + 32]
    mov r11, [rsp]
    popfq
    mov rsp, [rip + .Lhook + {saved}]
    jmp [rip + .Lhook + {saved} + 48]

    .org .Lhook + {hook_bytes}
    .quad .Lhook_saving - .Lhook, .Lhook_saved - .Lhook, .Lhook_finished - .Lhook
    .popsection
    "#,
    limit = const LIMIT,
    count = const COUNT,
    written = const WRITTEN,
    enabled_kinds = const ENABLED_KINDS,
    enables_sockets = const ENABLES_SOCKETS,
    enables_files = const ENABLES_FILES,
    vdso_reads = const VDSO_READS,
    vdso_max_reads = const VDSO_MAX_READS,
    sampling = const SAMPLING,
    clock_sites = const CLOCK_SITES,
    sampled_registers = const SAMPLED_REGISTERS,
    sampled_stack_bytes = const SAMPLED_STACK_BYTES,
    saved = const SAVED,
    log = const LOG,
    slot_table = const SLOT_TABLE,
    inboxes = const INBOXES,
    outboxes = const OUTBOXES,
    slots = const SLOTS,
    entry_bytes = const ENTRY_BYTES,
    box_bytes = const BOX_BYTES,
    hook_bytes = const HOOK_BYTES,
    is_complete = const IS_COMPLETE,
    is_nonblocking = const IS_NONBLOCKING,
    is_file = const IS_FILE,
    pass_mark = const PASS_MARK,
    close = const libc::SYS_close,
    ioctl = const libc::SYS_ioctl,
    tcgets = const libc::TCGETS,
    tcgets2 = const libc::TCGETS2,
    read = const libc::SYS_read,
    write = const libc::SYS_write,
    sendto = const libc::SYS_sendto,
    recvfrom = const libc::SYS_recvfrom,
    eagain = const libc::EAGAIN,
    dontwait = const libc::MSG_DONTWAIT,
    unknown_flags = const !(libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL),
);
