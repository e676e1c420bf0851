//! Writes an ELF core file, as core(5) describes it.
//!
//! Threads have their virtual ids. The memory of the process has those too, and by them gdb, Delve and pystack find the
//! pthread, goroutine or interpreter state of each thread. The kernel's own core files have the host's ids.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;

use splitbrain_container::debug_link::{DebugStopCause, ProcessFault, StoppedThread};
use splitbrain_sys::arch::ELF_MACHINE;

use crate::debuggee::Debuggee;
use crate::mapped_files::{ExportedCode, MemoryRegion, regions};

/// The unit of holes and of file offsets in the core file. It divides every page size.
const PAGE_BYTES: u64 = 4_096;
/// How much memory is examined at a time.
const CHUNK_BYTES: u64 = 1_024 * PAGE_BYTES;
const ELF_HEADER_BYTES: u16 = 64;
const PROGRAM_HEADER_BYTES: u16 = 56;
const PT_LOAD: u32 = 1;
const PT_NOTE: u32 = 4;
const NT_PRSTATUS: u32 = 1;
const NT_FPREGSET: u32 = 2;
const NT_PRPSINFO: u32 = 3;
const NT_AUXV: u32 = 6;
const NT_FILE: u32 = u32::from_be_bytes(*b"FILE");

/// Writes the stopped process into an empty file, which becomes sparse.
pub fn write_core(debuggee: &Debuggee, code: &ExportedCode, core: &File) -> io::Result<()> {
    let mut regions = regions(debuggee)?;
    let notes = notes(debuggee, code, &regions)?;
    regions.retain(|region| region.access.starts_with('r') && region.is_dumpable);
    let count = u16::try_from(regions.len() + 1).map_err(|_| io::Error::other("the process has too many mappings"))?;
    let notes_offset = u64::from(ELF_HEADER_BYTES) + u64::from(PROGRAM_HEADER_BYTES) * u64::from(count);
    let mut offset = notes_offset + notes.len() as u64;
    let mut headers = [elf_header(count), program_header(PT_NOTE, "", notes_offset..offset, &(0..0))].concat();
    offset = offset.next_multiple_of(PAGE_BYTES);
    let pagemap = File::open(debuggee.locate("/proc/self/pagemap")?)?;
    for region in &regions {
        let end = offset + copy_region(debuggee, region, &pagemap, core, offset)?;
        headers.extend(program_header(PT_LOAD, &region.access, offset..end, &region.addresses));
        offset = end;
    }
    core.set_len(offset)?;
    core.write_all_at(&[headers, notes].concat(), 0)
}

/// Copies a region to an offset in the core file. Returns how many bytes it takes there.
fn copy_region(
    debuggee: &Debuggee,
    region: &MemoryRegion,
    pagemap: &File,
    core: &File,
    offset: u64,
) -> io::Result<u64> {
    let Range { start, end } = region.addresses;
    if !region.is_file() && !region.is_touched {
        return Ok(0);
    }
    for address in (start..end).step_by(CHUNK_BYTES as usize) {
        let length = CHUNK_BYTES.min(end - address);
        if !region.is_file() && !has_pages(pagemap, address, length)? {
            continue;
        }
        let bytes = debuggee.read(address, length as usize)?;
        for (index, page) in (0..).zip(bytes.chunks(PAGE_BYTES as usize)) {
            if page != [0; PAGE_BYTES as usize] {
                core.write_all_at(page, offset + (address - start) + index * PAGE_BYTES)?;
            }
        }
        // etcd maps gigabytes beyond the end of its database.
        if bytes.len() < length as usize {
            return Ok(address - start + bytes.len() as u64);
        }
    }
    Ok(end - start)
}

fn has_pages(pagemap: &File, address: u64, length: u64) -> io::Result<bool> {
    /// In the last of the 8 bytes for each page.
    const PRESENT_OR_SWAPPED: u8 = 0xc0;
    let page_bytes = splitbrain_sys::page_bytes();
    let mut entries = vec![0; (length / page_bytes * 8) as usize];
    pagemap.read_exact_at(&mut entries, address / page_bytes * 8)?;
    Ok(entries.chunks(8).any(|entry| entry[7] & PRESENT_OR_SWAPPED != 0))
}

fn elf_header(segments: u16) -> Vec<u8> {
    const ET_CORE: u16 = 4;
    structure(
        ELF_HEADER_BYTES.into(),
        &[
            (0, b"\x7fELF\x02\x01\x01"),               // e_ident: 64 bits, little-endian
            (16, &ET_CORE.to_le_bytes()),              // e_type
            (18, &ELF_MACHINE.to_le_bytes()),          // e_machine
            (20, &[1]),                                // e_version
            (32, &ELF_HEADER_BYTES.to_le_bytes()),     // e_phoff
            (52, &ELF_HEADER_BYTES.to_le_bytes()),     // e_ehsize
            (54, &PROGRAM_HEADER_BYTES.to_le_bytes()), // e_phentsize
            (56, &segments.to_le_bytes()),             // e_phnum
        ],
    )
}

fn program_header(kind: u32, access: &str, in_file: Range<u64>, in_memory: &Range<u64>) -> Vec<u8> {
    let flags =
        u32::from(access.contains('r')) << 2 | u32::from(access.contains('w')) << 1 | u32::from(access.contains('x'));
    let alignment = if kind == PT_LOAD { PAGE_BYTES } else { 4 };
    let fields =
        [in_file.start, in_memory.start, 0, in_file.end - in_file.start, in_memory.end - in_memory.start, alignment];
    [[kind, flags].map(u32::to_le_bytes).concat(), fields.map(u64::to_le_bytes).concat()].concat()
}

fn notes(debuggee: &Debuggee, code: &ExportedCode, regions: &[MemoryRegion]) -> io::Result<Vec<u8>> {
    let signal = if let DebugStopCause::Fault(ProcessFault::Signal(signal)) = debuggee.stop.cause { signal } else { 0 };
    let mut notes = note(NT_PRPSINFO, &prpsinfo(debuggee, code));
    for thread in debuggee.threads()? {
        notes.extend(note(NT_PRSTATUS, &prstatus(&thread, signal)));
        notes.extend(note(NT_FPREGSET, &thread.float_registers));
    }
    notes.extend(note(NT_AUXV, &debuggee.auxv()?));
    notes.extend(note(NT_FILE, &file_table(code, regions)));
    Ok(notes)
}

fn note(kind: u32, body: &[u8]) -> Vec<u8> {
    const OWNER: &[u8] = b"CORE\0";
    let header = [OWNER.len() as u32, body.len() as u32, kind].map(u32::to_le_bytes).concat();
    structure(20 + body.len().next_multiple_of(4), &[(0, &header), (12, OWNER), (20, body)])
}

fn prpsinfo(debuggee: &Debuggee, code: &ExportedCode) -> Vec<u8> {
    let (name, path) = (debuggee.process.name().into_bytes(), code.executable.as_os_str().as_encoded_bytes());
    structure(
        136,
        &[
            (0, &[3, b'T']),                                 // pr_state and pr_sname: stopped
            (24, &debuggee.process.image.pid.to_le_bytes()), // pr_pid
            (40, &name[..name.len().min(15)]),               // pr_fname
            (56, &path[..path.len().min(79)]),               // pr_psargs
        ],
    )
}

fn prstatus(thread: &StoppedThread, signal: i32) -> Vec<u8> {
    const PR_REG: usize = 112;
    let end = PR_REG + size_of_val(&thread.registers[..]);
    structure(
        end + 8,
        &[
            (0, &signal.to_le_bytes()),     // pr_info
            (12, &signal.to_le_bytes()),    // pr_cursig
            (32, &thread.id.to_le_bytes()), // pr_pid
            (PR_REG, &Vec::from_iter(thread.registers.iter().flat_map(|it| it.to_le_bytes()))),
            (end, &[1]), // pr_fpvalid
        ],
    )
}

fn file_table(code: &ExportedCode, regions: &[MemoryRegion]) -> Vec<u8> {
    let (mut count, mut ranges, mut names) = (0, Vec::new(), Vec::new());
    for region in regions {
        let Some(path) = code.paths.get(&region.name) else { continue };
        count += 1;
        ranges.extend(
            [region.addresses.start, region.addresses.end, region.offset / PAGE_BYTES].map(u64::to_le_bytes).concat(),
        );
        names.extend(path.as_os_str().as_encoded_bytes());
        names.push(0);
    }
    [[count, PAGE_BYTES].map(u64::to_le_bytes).concat(), ranges, names].concat()
}

/// Returns a C struct that is zero, except for the fields at these offsets.
fn structure(size: usize, fields: &[(usize, &[u8])]) -> Vec<u8> {
    let mut bytes = vec![0; size];
    for (offset, field) in fields {
        bytes[*offset..][..field.len()].copy_from_slice(field);
    }
    bytes
}
