//! The memory mappings of a process, from `/proc/PID/maps`.

use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;

use crate::abi::{Address, page_bytes};
use crate::ids::Pid;

/// The name of the file that `syscall_buffer/` maps into a process. Neither the program nor a spin proof sees it.
pub const HIDDEN_FILE: &str = "splitbrain-syscall-buffer";

/// What is mapped at an address.
pub struct Mapping {
    /// From the address that was looked up to the end of the mapping.
    pub addresses: Range<Address>,
    /// As in `rw-s`.
    pub access: String,
    /// The device and inode of the mapped file.
    pub file_id: String,
    pub inode: u64,
    pub path: Option<String>,
    /// The offset of the address in that file.
    pub offset: u64,
}

impl Mapping {
    /// Parses a line such as `7f00-7f10 rw-s 00001000 00:01 1025 /dev/shm/name`, if it overlaps `range`.
    fn parse(line: &str, range: &Range<Address>) -> Option<Self> {
        let hex = |text| u64::from_str_radix(text, 16).ok();
        let mut fields = line.splitn(6, ' ');
        let (start, end) = fields.next()?.split_once('-')?;
        let (start, end) = (hex(start)?, hex(end)?);
        let address = Some(start.max(range.start)).filter(|address| *address < end.min(range.end))?;
        let (access, offset) = (fields.next()?.to_owned(), address - start + hex(fields.next()?)?);
        let (device, inode) = (fields.next()?, fields.next()?.parse().ok()?);
        let path = fields.next().map(str::trim_start).filter(|path| !path.is_empty()).map(str::to_owned);
        Some(Self { addresses: address..end, access, file_id: format!("{device} {inode}"), inode, path, offset })
    }

    pub fn file_name(&self) -> Option<&str> {
        Some(self.path.as_deref()?.rsplit_once('/')?.1)
    }

    pub fn is_shared(&self) -> bool {
        self.access.ends_with('s')
    }
}

/// Looks up an address in `/proc/PID/maps`.
pub fn mapping_at(pid: Pid, address: Address) -> Option<Mapping> {
    mappings_in(pid, &(address..address.saturating_add(1))).pop()
}

/// Returns the mappings that overlap a range, each as of its first address in it.
pub fn mappings_in(pid: Pid, range: &Range<Address>) -> Vec<Mapping> {
    let maps = fs::read(format!("/proc/{pid}/maps")).unwrap_or_default();
    let is_visible = |mapping: &Mapping| mapping.path.as_ref().is_none_or(|path| !path.contains(HIDDEN_FILE));
    String::from_utf8_lossy(&maps).lines().filter_map(|line| Mapping::parse(line, range)).filter(is_visible).collect()
}

/// Returns the private, executable mappings of files.
pub fn code_mappings(pid: Pid) -> Vec<Mapping> {
    let mut mappings = mappings_in(pid, &(0..Address::MAX));
    mappings.retain(|mapping| mapping.access.ends_with("xp") && mapping.path.is_some());
    mappings
}

/// Returns the `MAP_SHARED` mappings in a range, unless the range begins in anonymous memory.
pub fn shared_mappings_in(pid: Pid, range: Range<Address>) -> Vec<Mapping> {
    let mut mappings = if is_private_page(pid, range.start) { Vec::new() } else { mappings_in(pid, &range) };
    mappings.retain(Mapping::is_shared);
    mappings
}

/// Returns the mapping at an address if that is `MAP_SHARED`.
pub fn shared_mapping_at(pid: Pid, address: Address) -> Option<Mapping> {
    if is_private_page(pid, address) { None } else { mapping_at(pid, address).filter(Mapping::is_shared) }
}

/// Returns whether the page at an address is known to be anonymous and private. Unlike [`mapping_at`],
/// this does not get slower with the number of mappings, and so of threads.
fn is_private_page(pid: Pid, address: Address) -> bool {
    const PRESENT: u64 = 1 << 63;
    const FILE_OR_SHARED: u64 = 1 << 61;
    let mut entry = [0; size_of::<u64>()];
    let offset = address / page_bytes() * entry.len() as u64;
    let read = File::open(format!("/proc/{pid}/pagemap")).and_then(|file| file.read_exact_at(&mut entry, offset));
    read.is_ok() && u64::from_le_bytes(entry) & (PRESENT | FILE_OR_SHARED) == PRESENT
}
