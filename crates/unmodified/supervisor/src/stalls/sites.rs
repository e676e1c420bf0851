//! Finds the instructions of a function before which a thread can be held.

use std::collections::BTreeSet;
use std::rc::Rc;

use splitbrain_core::base::Draw;

use crate::abi::Plain as _;
use crate::arch::{
    ATOMIC_HELPERS, BranchTarget, BreakpointCode, FunctionInstruction, InstructionKind, PLT_ENTRY_BYTES,
    instructions_in, slot_of_plt_entry,
};
use crate::code::file::{CodeFile, ElfFunction};
use crate::stalls::policy::SiteDensity;
use crate::stalls::state::CodeSite;

/// Returns the sites of a function that have this density, or are `scripted`.
pub(super) fn sites_in(
    file: &CodeFile,
    function: &ElfFunction,
    density: SiteDensity,
    scripted: &BTreeSet<&str>,
) -> Vec<CodeSite> {
    // Its callers have the site, and their names say more.
    if function.symbol.as_deref().is_some_and(is_atomic_helper) {
        return Vec::new();
    }
    let start = function.addresses.start;
    let code = file.bytes_at(&function.addresses);
    let name: Rc<str> = file.name_of(function).into();
    // A command may name any instruction. Its place begins with the name of the function.
    let has_commands = scripted.range(&*name..).next().is_some_and(|place| place.starts_with(&*name));
    let instructions = instructions_in(code, start);
    let fingerprint = fingerprint_of(&instructions);
    let site_of = |instruction: FunctionInstruction| {
        let callee = callee_of(file, &instruction, function);
        let needed = density_of(&instruction, callee);
        if !has_commands && needed.is_none_or(|needed| needed > density) {
            return None;
        }
        let offset = instruction.address - start;
        Some(CodeSite {
            address: instruction.address,
            replaced: BreakpointCode::decode(&code[offset as usize..]),
            place: if offset == 0 { Rc::clone(&name) } else { format!("{name}+{offset:#x}").into() },
            function: Rc::clone(&name),
            fingerprint,
            description: describe(&instruction, callee),
            density: needed,
        })
    };
    instructions.into_iter().filter(|it| it.can_have_breakpoint).filter_map(site_of).collect()
}

/// Returns a hash of the instructions of a function. Scripts store it, so the rule never changes.
pub(super) fn fingerprint(file: &CodeFile, function: &ElfFunction) -> u64 {
    fingerprint_of(&instructions_in(file.bytes_at(&function.addresses), function.addresses.start))
}

fn fingerprint_of(instructions: &[FunctionInstruction]) -> u64 {
    const FINGERPRINTS: u64 = 1_000_000;
    instructions.iter().fold(Draw::of(0), |hash, it| hash.numbered(it.shape)).below(FINGERPRINTS)
}

/// Returns the least density at which an instruction is a site, if there is one.
fn density_of(instruction: &FunctionInstruction, callee: Option<&str>) -> Option<SiteDensity> {
    if is_atomic(instruction, callee) || callee.is_some_and(synchronizes) {
        return Some(SiteDensity::Synchronization);
    }
    // Go grows a stack only now and then, and its other calls of the runtime mostly allocate.
    let is_call = instruction.kind == InstructionKind::Call
        && callee.is_none_or(|name| !name.starts_with("runtime.") || name.starts_with("runtime.map"));
    (is_call || instruction.kind == InstructionKind::Store).then_some(SiteDensity::Plain)
}

/// Says what an instruction does, for the report of a stall.
fn describe(instruction: &FunctionInstruction, callee: Option<&str>) -> Option<String> {
    let words = match callee {
        _ if is_atomic(instruction, callee) => "a lock or atomic operation",
        Some("runtime.chansend1" | "runtime.selectnbsend") => "a channel send",
        Some("runtime.chanrecv1" | "runtime.chanrecv2" | "runtime.selectnbrecv") => "a channel receive",
        Some("runtime.selectgo") => "a select",
        Some("runtime.closechan") => "closing a channel",
        Some("runtime.newproc") => "starting a goroutine",
        Some(symbol) => return Some(CodeFile::readable(symbol)),
        None if instruction.kind == InstructionKind::Store => "a store to memory",
        None if instruction.kind == InstructionKind::Call => "a call",
        None => return None,
    };
    Some(words.to_owned())
}

fn is_atomic(instruction: &FunctionInstruction, callee: Option<&str>) -> bool {
    instruction.kind == InstructionKind::Atomic || callee.is_some_and(is_atomic_helper)
}

fn is_atomic_helper(symbol: &str) -> bool {
    ATOMIC_HELPERS.iter().any(|prefix| symbol.starts_with(prefix))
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
fn callee_of<'f>(file: &'f CodeFile, instruction: &FunctionInstruction, function: &ElfFunction) -> Option<&'f str> {
    let target = match instruction.target? {
        BranchTarget::Slot(slot) => return file.import_at(slot),
        BranchTarget::Code(target) if function.addresses.contains(&target) => return None,
        BranchTarget::Code(target) => target,
    };
    if let Some(callee) = file.function_at(target)
        && callee.addresses.start == target
        && let Some(symbol) = callee.symbol.as_deref()
    {
        return Some(symbol);
    }
    let entry = file.bytes_at(&(target..target.saturating_add(PLT_ENTRY_BYTES)));
    file.import_at(slot_of_plt_entry(entry, target)?)
}
