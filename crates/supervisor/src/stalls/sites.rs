//! Decodes a function, and finds the instructions before which a thread can be held.

use std::collections::BTreeSet;
use std::rc::Rc;

use iced_x86::{Decoder, DecoderOptions, Instruction, Mnemonic, OpKind, Register};
use splitbrain_core::base::Draw;

use crate::code::file::{CodeFile, ElfFunction};
use crate::stalls::policy::SiteDensity;
use crate::stalls::state::CodeSite;

/// The longest stub in a procedure linkage table.
const PLT_ENTRY_BYTES: u64 = 16;

/// Returns the sites of a function that have this density, or are `scripted`.
pub fn sites_in(
    file: &CodeFile,
    function: &ElfFunction,
    density: SiteDensity,
    scripted: &BTreeSet<&str>,
) -> Vec<CodeSite> {
    let (start, code) = (function.addresses.start, file.bytes_at(&function.addresses));
    let name: Rc<str> = file.name_of(function).into();
    let has_commands = scripted.range(&*name..).next().is_some_and(|place| place.starts_with(&*name));
    let instructions = instructions_in(code, start);
    let fingerprint = fingerprint_of(&instructions);
    let site_of = |instruction: Instruction| {
        let callee = callee_of(file, &instruction, function);
        let needed = density_of(&instruction, callee);
        if !has_commands && needed.is_none_or(|needed| needed > density) {
            return None;
        }
        let offset = instruction.ip() - start;
        Some(CodeSite {
            address: instruction.ip(),
            first_byte: code[offset as usize],
            place: if offset == 0 { Rc::clone(&name) } else { format!("{name}+{offset:#x}").into() },
            function: Rc::clone(&name),
            code: fingerprint,
            next: in_words(&instruction, callee),
            density: needed,
        })
    };
    instructions.into_iter().filter(can_be_stepped_over).filter_map(site_of).collect()
}

/// Returns a hash of the instructions of a function. Scripts store it, so the rule never changes.
pub fn fingerprint(file: &CodeFile, function: &ElfFunction) -> u64 {
    fingerprint_of(&instructions_in(file.bytes_at(&function.addresses), function.addresses.start))
}

/// Only the lengths count. They determine what an offset means, and stay when the linker moves code or data.
fn fingerprint_of(instructions: &[Instruction]) -> u64 {
    const FINGERPRINTS: u64 = 1_000_000;
    instructions.iter().fold(Draw::of(0), |hash, it| hash.numbered(it.len() as u64)).below(FINGERPRINTS)
}

/// Decodes a function. Leaves out what no jump leads to, because assembly can have data after a `ret`.
fn instructions_in(code: &[u8], start: u64) -> Vec<Instruction> {
    use Mnemonic::{Int3, Jmp, Ret, Ud2};
    let decoder = Decoder::with_ip(64, code, start, DecoderOptions::NONE);
    let mut instructions: Vec<_> = decoder.into_iter().take_while(|it| !it.is_invalid()).collect();
    let targets: BTreeSet<_> = instructions.iter().map(Instruction::near_branch_target).collect();
    let (mut is_reached, mut has_jump_table) = (true, false);
    instructions.retain(|it| {
        let is_code = is_reached || has_jump_table || targets.contains(&it.ip());
        is_reached = is_code && !matches!(it.mnemonic(), Ret | Jmp | Ud2 | Int3);
        // The targets of a `switch` are unknown, and only compilers write one.
        has_jump_table |= is_code && it.mnemonic() == Jmp && it.op0_kind() != OpKind::NearBranch64;
        is_code
    });
    instructions
}

/// A single step over these would enter the kernel, show the trap flag, or execute only a part.
fn can_be_stepped_over(instruction: &Instruction) -> bool {
    use Mnemonic::{Cpuid, Int3, Pushfq, Rdtsc, Rdtscp, Syscall};
    let repeats = instruction.has_rep_prefix() || instruction.has_repne_prefix();
    !repeats && !matches!(instruction.mnemonic(), Syscall | Int3 | Pushfq | Cpuid | Rdtsc | Rdtscp)
}

fn density_of(instruction: &Instruction, callee: Option<&str>) -> Option<SiteDensity> {
    if is_atomic(instruction) || callee.is_some_and(synchronizes) {
        return Some(SiteDensity::Synchronization);
    }
    // Go grows a stack only now and then, and its other calls of the runtime mostly allocate.
    let is_call = instruction.mnemonic() == Mnemonic::Call
        && callee.is_none_or(|name| !name.starts_with("runtime.") || name.starts_with("runtime.map"));
    (is_call || is_store(instruction)).then_some(SiteDensity::Plain)
}

fn in_words(instruction: &Instruction, callee: Option<&str>) -> Option<String> {
    let words = match callee {
        Some("runtime.chansend1" | "runtime.selectnbsend") => "a channel send",
        Some("runtime.chanrecv1" | "runtime.chanrecv2" | "runtime.selectnbrecv") => "a channel receive",
        Some("runtime.selectgo") => "a select",
        Some("runtime.closechan") => "closing a channel",
        Some("runtime.newproc") => "starting a goroutine",
        Some(symbol) => return Some(CodeFile::readable(symbol)),
        None if is_atomic(instruction) => "a lock or atomic operation",
        None if is_store(instruction) => "a store to memory",
        None if instruction.mnemonic() == Mnemonic::Call => "a call",
        None => return None,
    };
    Some(words.to_owned())
}

fn is_atomic(instruction: &Instruction) -> bool {
    instruction.has_lock_prefix() || instruction.mnemonic() == Mnemonic::Xchg && has_shared_target(instruction)
}

fn is_store(instruction: &Instruction) -> bool {
    use Mnemonic::{Add, And, Dec, Inc, Mov, Movaps, Movdqa, Movdqu, Movq, Movsd, Movups, Or, Sub};
    let writes = matches!(
        instruction.mnemonic(),
        Mov | Movaps | Movups | Movdqa | Movdqu | Movq | Movsd | Add | Sub | Inc | Dec | And | Or
    );
    writes && has_shared_target(instruction)
}

/// Returns whether the first operand is memory that is not obviously the thread's own.
fn has_shared_target(instruction: &Instruction) -> bool {
    instruction.op0_kind() == OpKind::Memory
        && !matches!(instruction.memory_base(), Register::RSP | Register::RBP)
        && instruction.segment_prefix() != Register::FS
}

/// Returns whether a function of a library or runtime takes or releases a lock, or otherwise meets other threads.
fn synchronizes(symbol: &str) -> bool {
    const PREFIXES: &[&str] = &[
        "pthread_mutex_",
        "pthread_rwlock_",
        "pthread_spin_",
        "pthread_cond_",
        "pthread_barrier_",
        "pthread_create",
        "pthread_join",
        "sem_",
        "mtx_",
        "cnd_",
        "_ZNSt18condition_variable",
        "_ZNSt6thread",
        "sync.(*Mutex)",
        "sync.(*RWMutex)",
        "sync.(*Cond)",
        "sync.(*WaitGroup)",
        "sync.(*Once)",
        "sync.(*Map)",
        "sync/atomic.",
        "runtime.chansend",
        "runtime.chanrecv",
        "runtime.select",
        "runtime.closechan",
        "runtime.newproc",
    ];
    PREFIXES.iter().any(|prefix| symbol.starts_with(prefix)) && !symbol.ends_with("_init")
}

/// Returns the symbol that an instruction calls, also by a tail call or through the procedure linkage table.
fn callee_of<'f>(file: &'f CodeFile, instruction: &Instruction, function: &ElfFunction) -> Option<&'f str> {
    if !matches!(instruction.mnemonic(), Mnemonic::Call | Mnemonic::Jmp) {
        return None;
    }
    let imported =
        |it: &Instruction| file.import_at(it.is_ip_rel_memory_operand().then(|| it.ip_rel_memory_address())?);
    if instruction.op0_kind() != OpKind::NearBranch64 {
        return imported(instruction);
    }
    let target = Some(instruction.near_branch64()).filter(|target| !function.addresses.contains(target))?;
    file.function_at(target).filter(|it| it.addresses.start == target).and_then(|it| it.symbol.as_deref()).or_else(
        || {
            let stub = file.bytes_at(&(target..target.saturating_add(PLT_ENTRY_BYTES)));
            let first = Decoder::with_ip(64, stub, target, DecoderOptions::NONE)
                .into_iter()
                .find(|it| it.mnemonic() != Mnemonic::Endbr64);
            imported(&first.filter(|it| it.mnemonic() == Mnemonic::Jmp)?)
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_after_a_return_are_code_only_if_a_jump_leads_there() {
        // jz +3; ret; two bytes of data that read as `mov [rax], ecx`; mov [rax], ecx; ret
        let code = [0x74, 0x03, 0xc3, 0x89, 0x08, 0x89, 0x08, 0xc3];
        let addresses: Vec<_> = instructions_in(&code, 100).iter().map(Instruction::ip).collect();
        assert_eq!(addresses, [100, 102, 105, 107]);
    }

    #[test]
    fn atomic_operations_synchronize_and_only_stores_outside_the_stack_are_plain_sites() {
        use SiteDensity::{Plain, Synchronization};
        let cases: [(&[u8], _); 8] = [
            (&[0xf0, 0x0f, 0xb1, 0x0a], Some(Synchronization)), // lock cmpxchg [rdx], ecx
            (&[0x87, 0x08], Some(Synchronization)),             // xchg [rax], ecx
            (&[0x87, 0xc8], None),                              // xchg eax, ecx
            (&[0x89, 0x08], Some(Plain)),                       // mov [rax], ecx
            (&[0x89, 0x0c, 0x24], None),                        // mov [rsp], ecx
            (&[0x8b, 0x08], None),                              // mov ecx, [rax]
            (&[0x39, 0x08], None),                              // cmp [rax], ecx
            (&[0xff, 0xd0], Some(Plain)),                       // call rax
        ];
        for (code, expected) in cases {
            assert_eq!(density_of(&Decoder::new(64, code, DecoderOptions::NONE).decode(), None), expected, "{code:x?}");
        }
    }
}
