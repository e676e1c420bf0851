//! Moves a new program to its fixed addresses.
//!
//! Nothing has been relocated yet. So only two registers, the initial stack and the kernel know the random addresses.
//! `PR_SET_MM_MAP` corrects the kernel, and with that the heap and `/proc`.

use std::io;
use std::ops::Range;

use nix::libc;
use object::LittleEndian;
use object::elf::{ET_DYN, FileHeader64, PT_LOAD};
use object::read::elf::{FileHeader as _, ProgramHeader as _};

use crate::abi::{Address, AuxvEntry, Plain as _, encode_all, page_bytes, plain_structs};
use crate::ids::Tid;
use crate::initial_stack::read_auxv;
use crate::maps::mappings_in;
use crate::memory::AddressSpace;
use crate::placement::layout::{FixedLayout, LoadedProgram};
use crate::process::proc_text;
use crate::registers::Registers;
use crate::state::Supervisor;

/// The entries of the auxiliary vector whose values are addresses.
const POINTER_ENTRIES: [u64; 7] = [
    libc::AT_PHDR,
    libc::AT_BASE,
    libc::AT_ENTRY,
    libc::AT_PLATFORM,
    libc::AT_RANDOM,
    libc::AT_EXECFN,
    libc::AT_SYSINFO_EHDR,
];
/// The alignment of the parts of an initial stack.
const STACK_ALIGNMENT: u64 = 16;

plain_structs! {
    /// `struct prctl_mm_map`. Each pair is a start and an end.
    pub struct MemoryDescriptor {
        pub code: [Address; 2],
        pub data: [Address; 2],
        pub heap: [Address; 2],
        pub stack: Address,
        pub arguments: [Address; 2],
        pub environment: [Address; 2],
        pub auxv: Address,
        pub auxv_bytes: u32,
        pub executable_fd: u32,
    }
}

impl Supervisor {
    /// Moves the mappings of a process that has just executed a program, if they are random.
    pub fn place_program(&mut self, tid: Tid, memory: &AddressSpace) -> io::Result<()> {
        let Some(placement) = &mut self.placement else { return Ok(()) };
        placement.invalidate();
        let failed = || io::Error::other("could not move the program to fixed addresses");
        let stack = Registers::of(tid)?.sp();
        let auxv = read_auxv(memory, stack);
        let [max_stack_bytes, _] = self.tasks.process_of(tid).limits.0[libc::RLIMIT_STACK as usize];
        let program = loaded_program(tid, memory, &auxv).ok_or_else(failed)?;
        let layout = FixedLayout::of(&program, max_stack_bytes).ok_or_else(failed)?;
        let moves = layout.safe_moves().ok_or_else(failed)?;
        let descriptor = rewrite_stack(tid, memory, &layout, stack, &auxv).ok_or_else(failed)?;

        let bytes = descriptor.to_bytes();
        let address = descriptor.stack - bytes.len() as u64;
        let moved = self.inject_at_entry_point(tid, memory, |thread| {
            for step in moves {
                thread.move_mapping(step.from, step.to)?;
            }
            memory.poke_bytes(address, &bytes);
            let args = [libc::PR_SET_MM as u64, libc::PR_SET_MM_MAP as u64, address, bytes.len() as u64];
            thread.syscall(libc::SYS_prctl, &args)
        })?;
        if moved.is_err() {
            self.host_refusal.set(Some(
                "the kernel refused to move a program to fixed addresses; if the program has a seccomp filter, turn \
                 that off, or use `docker run --security-opt seccomp=unconfined`",
            ));
        }
        memory.poke_bytes(address, &vec![0; bytes.len()]);
        Registers::of(tid)?.with_sp(descriptor.stack).store(tid)?;
        self.tasks.process_of_mut(tid).mmap_base = layout.mmap_base;
        Ok(())
    }
}

fn auxv_value(auxv: &[(Address, AuxvEntry)], kind: u64) -> Option<u64> {
    auxv.iter().find(|(_, entry)| entry.a_type == kind).map(|(_, entry)| entry.a_val)
}

fn loaded_program(tid: Tid, memory: &AddressSpace, auxv: &[(Address, AuxvEntry)]) -> Option<LoadedProgram> {
    let mappings = mappings_in(tid.as_pid(), &(0..Address::MAX));
    let entry_point = auxv_value(auxv, libc::AT_ENTRY)?;
    let executable = &mappings.iter().find(|mapping| mapping.addresses.contains(&entry_point))?.file_id;
    let mut program = LoadedProgram::default();
    let mut last_file = executable;
    for mapping in &mappings {
        let addresses = mapping.addresses.clone();
        // An anonymous mapping is the `.bss` of the file before it.
        if mapping.inode != 0 {
            last_file = &mapping.file_id;
        }
        match mapping.path.as_deref().unwrap_or_default() {
            "[vsyscall]" => {}
            "[stack]" => program.stack = addresses,
            name if name == "[vdso]" || name.starts_with("[vvar") => program.vdso.push(addresses),
            _ if last_file == executable => program.executable.push(addresses),
            _ => program.interpreter.push(addresses),
        }
    }
    program.alignment = alignment_if_movable(memory, program.executable.first()?.start, auxv);
    Some(program)
}

/// Returns the largest alignment of the segments of the executable at `start`, if that is position-independent.
fn alignment_if_movable(memory: &AddressSpace, start: Address, auxv: &[(Address, AuxvEntry)]) -> Option<u64> {
    type Header = FileHeader64<LittleEndian>;
    type Segment = object::elf::ProgramHeader64<LittleEndian>;
    let header = memory.peek_bytes(start, size_of::<Header>());
    if Header::parse(header.as_slice()).ok()?.e_type(LittleEndian) != ET_DYN {
        return None;
    }
    let count = auxv_value(auxv, libc::AT_PHNUM)? as usize;
    let table = memory.peek_bytes(auxv_value(auxv, libc::AT_PHDR)?, count * size_of::<Segment>());
    let segments = object::pod::slice_from_all_bytes::<Segment>(&table).unwrap_or_default();
    let loaded = segments.iter().filter(|segment| segment.p_type(LittleEndian) == PT_LOAD);
    let alignments = loaded.map(|segment| segment.p_align(LittleEndian)).filter(|it| it.is_power_of_two());
    Some(alignments.fold(page_bytes(), u64::max))
}

/// Translates the pointers on the stack that begins at `start`, and closes the random gap below its strings. Returns
/// what the kernel has to be told.
fn rewrite_stack(
    tid: Tid,
    memory: &AddressSpace,
    layout: &FixedLayout,
    start: Address,
    auxv: &[(Address, AuxvEntry)],
) -> Option<MemoryDescriptor> {
    let stat = proc_text(&format!("/proc/{tid}/stat"))?;
    let fields: Vec<_> = stat.rsplit_once(") ")?.1.split(' ').collect();
    // The numbers are those of proc_pid_stat(5).
    let range_at = |number: usize| -> Option<Range<Address>> {
        Some(fields.get(number - 3)?.parse().ok()?..fields.get(number - 2)?.parse().ok()?)
    };
    let [code, data, arguments, environment] = [range_at(26)?, range_at(45)?, range_at(48)?, range_at(50)?];

    // The short name of the platform is the last item below the gap.
    let gap_start = auxv_value(auxv, libc::AT_PLATFORM)?.next_multiple_of(STACK_ALIGNMENT);
    let gap_bytes = (arguments.start / STACK_ALIGNMENT * STACK_ALIGNMENT).checked_sub(gap_start)?;
    let below_gap = start..gap_start;
    let translate =
        |address| layout.translate(if below_gap.contains(&address) { address + gap_bytes } else { address });

    let bytes = memory.peek_bytes(start, (gap_start - start) as usize);
    let mut words: Vec<_> = bytes.as_chunks().0.iter().copied().map(u64::from_ne_bytes).collect();
    let index_of = |address: Address| (address - start) as usize / size_of::<u64>();
    let (auxv_start, _) = *auxv.first()?;
    // `argv` and `envp` follow `argc`.
    for pointer in words.get_mut(1..index_of(auxv_start))? {
        *pointer = translate(*pointer);
    }
    for (address, entry) in auxv.iter().filter(|(_, entry)| POINTER_ENTRIES.contains(&entry.a_type)) {
        *words.get_mut(index_of(*address) + 1)? = translate(entry.a_val);
    }
    memory.poke_bytes(start, &[vec![0; gap_bytes as usize], encode_all(&words)].concat());

    let translate_range = |range: Range<Address>| {
        let start = translate(range.start);
        [start, start + range.end.saturating_sub(range.start)]
    };
    Some(MemoryDescriptor {
        code: translate_range(code),
        data: translate_range(data),
        heap: [layout.heap; 2],
        stack: translate(start),
        arguments: translate_range(arguments),
        environment: translate_range(environment),
        auxv: translate(auxv_start),
        auxv_bytes: (auxv.len() * size_of::<AuxvEntry>()) as u32,
        // This keeps `/proc/PID/exe`, and so needs no capability.
        executable_fd: u32::MAX,
    })
}
