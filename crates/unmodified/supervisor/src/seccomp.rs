//! Compiles the syscall table into the seccomp filter of a tracee.
//!
//! The filter is a binary search over syscall numbers. `seccompiler` only installs it: its own filters
//! have one action for all matches, and compare the numbers one by one.

use std::io;

use nix::libc;
use seccompiler::{BpfProgram, apply_filter, sock_filter};
use splitbrain_container::{CONFINED_FAMILIES, X32_SYSCALL_BIT};
use splitbrain_sys::syscall_hook::{PASS_MARK, PASSED_SYSCALLS};

use crate::arch::AUDIT_ARCH;
use crate::placement::state::{MAPPING_SYSCALLS, PLACEMENT_STOP};
use crate::syscalls::{Class, LAST_SYSCALL, Profile, Test, Trap, class_of};

/// The offsets of the syscall number, the ABI and the arguments in `seccomp_data`.
const NUMBER: u32 = 0;
const ABI: u32 = 4;
const ARGUMENTS: u32 = 16;

/// Installs the filter in the calling process. It stays across `fork` and `execve`.
pub fn install_filter(profile: Profile) -> io::Result<()> {
    apply_filter(&compile(profile)).map_err(io::Error::other)
}

fn compile(profile: Profile) -> BpfProgram {
    // The first number of each range, and the code for all numbers up to the next range.
    let mut ranges: Vec<(u32, BpfProgram)> = Vec::new();
    for number in 0..=LAST_SYSCALL + 1 {
        let mut code = code_for(class_of(number), profile);
        // Only some hosts have stops of their own for mappings.
        if profile.has_cost && matches!(class_of(number), Some(Class::Pass)) && !MAPPING_SYSCALLS.contains(&number) {
            code = code_for_trap(&Trap::Always, profile);
        }
        if profile.places_mappings && MAPPING_SYSCALLS.contains(&number) {
            // The last instruction is the one that lets the syscall pass.
            code.pop();
            code.push(give(libc::SECCOMP_RET_TRACE | PLACEMENT_STOP));
        }
        // Only the programs of a node with a network get the hook of `syscall_buffer/`.
        if profile.has_network && PASSED_SYSCALLS.contains(&number) {
            code = unless_marked_by_hook(&code);
        }
        if profile.has_network && [libc::SYS_socket, libc::SYS_socketpair].contains(&number) {
            code = if_family_is_confined(&code);
        }
        if ranges.last().is_none_or(|(_, last)| *last != code) {
            ranges.push((number as u32, code));
        }
    }
    if profile.has_network {
        ranges.push((X32_SYSCALL_BIT, vec![refuse(libc::ENOSYS)]));
    }
    let check_abi = [load(ABI), jump(libc::BPF_JEQ, AUDIT_ARCH, [1, 0]), give(libc::SECCOMP_RET_KILL_PROCESS)];
    [&check_abi[..], &[load(NUMBER)], &search(&ranges)].concat()
}

fn search(ranges: &[(u32, BpfProgram)]) -> BpfProgram {
    if let [(_, code)] = ranges {
        return code.clone();
    }
    let (lower, upper) = ranges.split_at(ranges.len() / 2);
    let lower = search(lower);
    // The kernel compiles the filter at each start, so it should be short. A conditional jump reaches 255 instructions.
    if let Ok(length) = u8::try_from(lower.len()) {
        return [&[jump(libc::BPF_JGE, upper[0].0, [length, 0])][..], &lower, &search(upper)].concat();
    }
    let to_upper = instruction(libc::BPF_JMP | libc::BPF_JA, lower.len() as u32);
    [&[jump(libc::BPF_JGE, upper[0].0, [0, 1]), to_upper][..], &lower, &search(upper)].concat()
}

fn unless_marked_by_hook(code: &[sock_filter]) -> BpfProgram {
    let upper_half_of_fd = load(ARGUMENTS + 4);
    [&[upper_half_of_fd, jump(libc::BPF_JEQ, PASS_MARK, [0, 1]), give(libc::SECCOMP_RET_ALLOW)], code].concat()
}

/// Refuses the socket families that could reach beyond the node, such as `AF_VSOCK`.
fn if_family_is_confined(code: &[sock_filter]) -> BpfProgram {
    let mut check = vec![refuse(libc::EAFNOSUPPORT)];
    for family in CONFINED_FAMILIES {
        let skip = u8::try_from(check.len()).expect("there are few families");
        check.insert(0, jump(libc::BPF_JEQ, family.cast_unsigned(), [skip, 0]));
    }
    [&[load(ARGUMENTS)][..], &check, code].concat()
}

fn code_for(class: Option<&Class>, profile: Profile) -> BpfProgram {
    match class {
        Some(Class::Namespaced(_)) if profile.emulates_namespaces || profile.emulates_ids => {
            code_for_trap(&Trap::Always, profile)
        }
        Some(Class::Pass | Class::Namespaced(_)) => vec![give(libc::SECCOMP_RET_ALLOW)],
        Some(Class::Skip) => vec![give(libc::SECCOMP_RET_ERRNO)],
        Some(Class::Deny(_)) if profile.notes_refusals => code_for_trap(&Trap::Always, profile),
        Some(Class::Refuse(errno) | Class::Deny(errno)) => vec![refuse(errno.raw_os_error())],
        Some(Class::Observed(_)) => code_for_trap(&Trap::Always, profile),
        Some(Class::Emulate { trap, .. }) => code_for_trap(trap, profile),
        None => code_for_trap(&Trap::Always, profile),
    }
}

fn code_for_trap(trap: &Trap, profile: Profile) -> BpfProgram {
    match trap {
        Trap::Always => vec![give(libc::SECCOMP_RET_TRACE)],
        Trap::Skip => vec![give(libc::SECCOMP_RET_ERRNO)],
        Trap::If(rules) => {
            rules.iter().flat_map(|tests| trace_if_all(tests)).chain([give(libc::SECCOMP_RET_ALLOW)]).collect()
        }
        Trap::Depending(choose) => code_for_trap(&choose(profile), profile),
    }
}

fn trace_if_all(tests: &[Test]) -> BpfProgram {
    tests.iter().rev().fold(vec![give(libc::SECCOMP_RET_TRACE)], |rest, test| {
        let skip = u8::try_from(rest.len()).expect("a rule has few tests");
        let mask = instruction(libc::BPF_ALU | libc::BPF_AND, test.mask);
        let compare = jump(libc::BPF_JEQ, test.value, if test.is_equal { [0, skip] } else { [skip, 0] });
        let mask = (test.mask != u32::MAX).then_some(mask);
        [&[load(ARGUMENTS + 4 * test.word)], mask.as_slice(), &[compare], &rest].concat()
    })
}

fn jump(comparison: u32, value: u32, [if_true, if_false]: [u8; 2]) -> sock_filter {
    sock_filter { jt: if_true, jf: if_false, ..instruction(libc::BPF_JMP | comparison, value) }
}

fn load(offset: u32) -> sock_filter {
    instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset)
}

fn refuse(errno: i32) -> sock_filter {
    give(libc::SECCOMP_RET_ERRNO | errno.cast_unsigned())
}

fn give(action: u32) -> sock_filter {
    instruction(libc::BPF_RET, action)
}

fn instruction(code: u32, operand: u32) -> sock_filter {
    sock_filter { code: code as u16, jt: 0, jf: 0, k: operand }
}

#[cfg(test)]
mod tests {
    use libc::{SECCOMP_RET_ALLOW, SECCOMP_RET_ERRNO, SECCOMP_RET_TRACE};

    use super::*;
    use crate::arch::KEEPS_FIRST_ARG;
    use crate::registers::TRAP_MARK;
    use crate::syscalls::DiskStops;

    const WITH_NETWORK: Profile = Profile {
        is_go: false,
        is_foreign: false,
        has_network: true,
        has_terminal: false,
        notes_refusals: false,
        has_stalls: false,
        has_cost: false,
        emulates_namespaces: false,
        emulates_mounts: false,
        emulates_ids: false,
        is_in_image: false,
        places_mappings: false,
        is_ordinary_user: false,
        disk: DiskStops::None,
    };
    const WITHOUT_NETWORK: Profile = Profile { has_network: false, ..WITH_NETWORK };

    /// Interprets the instructions that `compile` uses.
    fn run(filter: &[sock_filter], number: i64, args: [u64; 6]) -> u32 {
        let words = [number as u32, AUDIT_ARCH, 0, 0].into_iter();
        let data: Vec<_> = words.chain(args.iter().flat_map(|arg| [*arg as u32, (arg >> 32) as u32])).collect();
        let (mut next, mut accumulator) = (0, 0);
        loop {
            let sock_filter { code, jt, jf, k } = filter[next];
            let branch = |is_true| usize::from(if is_true { jt } else { jf });
            next += 1;
            match u32::from(code) {
                libc::BPF_RET => return k,
                libc::BPF_ABS => accumulator = data[k as usize / 4],
                code if code == libc::BPF_ALU | libc::BPF_AND => accumulator &= k,
                code if code == libc::BPF_JMP | libc::BPF_JEQ => next += branch(accumulator == k),
                code if code == libc::BPF_JMP | libc::BPF_JGE => next += branch(accumulator >= k),
                libc::BPF_JMP => next += k as usize,
                code => panic!("unexpected instruction {code:#x}"),
            }
        }
    }

    #[test]
    fn every_number_gets_the_action_of_its_class() {
        let filter = compile(WITHOUT_NETWORK);
        for number in (0..1_024).chain([0x4000_0000, -1]) {
            let expected = match class_of(number) {
                Some(Class::Pass | Class::Namespaced(_)) => SECCOMP_RET_ALLOW,
                Some(Class::Skip) => SECCOMP_RET_ERRNO,
                Some(Class::Refuse(errno) | Class::Deny(errno)) => {
                    SECCOMP_RET_ERRNO | errno.raw_os_error().cast_unsigned()
                }
                Some(Class::Emulate { trap: Trap::Always, .. } | Class::Observed(_)) | None => SECCOMP_RET_TRACE,
                Some(Class::Emulate { .. }) => continue,
            };
            assert_eq!(run(&filter, number, [0; 6]), expected, "syscall {number}");
        }
    }

    #[test]
    fn a_node_with_a_network_gets_only_confined_sockets() {
        let filter = compile(WITH_NETWORK);
        let action = |number, family: i32| run(&filter, number, [family as u64, 0, 0, 0, 0, 0]);
        for family in CONFINED_FAMILIES {
            assert_eq!(action(libc::SYS_socket, family), SECCOMP_RET_TRACE);
            assert_eq!(action(libc::SYS_socketpair, family), SECCOMP_RET_ALLOW);
        }
        for number in [libc::SYS_socket, libc::SYS_socketpair] {
            assert_eq!(action(number, libc::AF_VSOCK), refuse(libc::EAFNOSUPPORT).k);
            assert_eq!(action(number | i64::from(X32_SYSCALL_BIT), libc::AF_INET), refuse(libc::ENOSYS).k);
        }
        assert_ne!(action(libc::SYS_io_uring_setup, 1), SECCOMP_RET_ALLOW);
    }

    #[test]
    fn conditions_look_at_the_arguments() {
        let filter = compile(WITH_NETWORK);
        let fcntl =
            |command: i32, flags: i32| run(&filter, libc::SYS_fcntl, [3, command as u64, flags as u64, 0, 0, 0]);
        assert_eq!(fcntl(libc::F_SETFL, libc::O_APPEND | libc::O_NONBLOCK), SECCOMP_RET_ALLOW);
        // Captured output must keep `O_APPEND`.
        assert_eq!(fcntl(libc::F_SETFL, libc::O_NONBLOCK), SECCOMP_RET_TRACE);
        assert_eq!(fcntl(libc::F_SETFL, libc::O_APPEND | libc::O_DIRECT), SECCOMP_RET_TRACE);
        assert_eq!(fcntl(libc::F_GETFL, libc::O_DIRECT), SECCOMP_RET_ALLOW);
        assert_eq!(fcntl(libc::F_SETLKW, 0), SECCOMP_RET_TRACE);
    }

    #[test]
    fn a_node_without_a_disk_does_not_stop_for_it() {
        let writable = [1, 0, libc::PROT_WRITE as u64, 0, 0, 0];
        let stops = |disk| {
            let filter = compile(Profile { disk, ..WITHOUT_NETWORK });
            let numbers = [libc::SYS_sync, libc::SYS_mprotect, libc::SYS_write, libc::SYS_pread64, libc::SYS_preadv2];
            numbers.map(|number| run(&filter, number, writable) == SECCOMP_RET_TRACE)
        };
        assert_eq!(stops(DiskStops::None), [false, false, !KEEPS_FIRST_ARG, false, false]);
        assert_eq!(stops(DiskStops::Changes), [true, true, true, false, false]);
        assert_eq!(stops(DiskStops::Reads), [true; 5]);
    }

    #[test]
    fn the_mark_of_the_hook_lets_only_its_syscalls_pass() {
        let marked = [u64::from(PASS_MARK) << 32 | 3, libc::TCGETS as _, 0, 0, 0, 0];
        let numbers = [libc::SYS_read, libc::SYS_close, libc::SYS_ioctl, libc::SYS_write];
        let passes = |profile| numbers.map(|number| run(&compile(profile), number, marked) == SECCOMP_RET_ALLOW);
        assert_eq!(passes(WITH_NETWORK), [true, true, true, false]);
        assert_eq!(passes(WITHOUT_NETWORK), [false; 4]);
    }

    #[test]
    fn a_write_to_stdout_passes_only_without_a_network_and_without_the_mark() {
        let write = |profile, fd| run(&compile(profile), libc::SYS_write, [fd, 0, 0, 0, 0, 0]);
        assert_eq!(write(WITHOUT_NETWORK, 1) == SECCOMP_RET_ALLOW, KEEPS_FIRST_ARG);
        assert_eq!(write(WITHOUT_NETWORK, 3), SECCOMP_RET_TRACE);
        assert_eq!(write(WITHOUT_NETWORK, u64::from(TRAP_MARK) << 32 | 1), SECCOMP_RET_TRACE);
        assert_eq!(write(WITH_NETWORK, 1), SECCOMP_RET_TRACE);
    }
}
