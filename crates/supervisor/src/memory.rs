//! Reads and writes the memory of the program.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use nix::unistd::Pid;

/// The memory of a process that is stopped.
#[derive(Debug)]
pub(super) struct Memory(File);

impl Memory {
    pub fn of(process: Pid) -> io::Result<Self> {
        File::options().read(true).write(true).open(format!("/proc/{process}/mem")).map(Self)
    }

    /// Reads up to `length` bytes, as far as there is memory.
    pub fn read(&self, address: u64, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        let read = self.0.read_at(&mut bytes, address).unwrap_or(0);
        bytes.truncate(read);
        bytes
    }

    /// Reads a number. Where there is no memory it is 0: the kernel refuses the call that names such an address.
    pub fn number(&self, address: u64) -> u64 {
        let mut bytes = [0; 8];
        let _ = self.0.read_exact_at(&mut bytes, address);
        u64::from_le_bytes(bytes)
    }

    /// Reads the word of a futex.
    pub fn word(&self, address: u64) -> u32 {
        let mut bytes = [0; 4];
        let _ = self.0.read_exact_at(&mut bytes, address);
        u32::from_le_bytes(bytes)
    }

    /// Writes bytes. An error is ignored: then the program has named an address without memory.
    pub fn write(&self, address: u64, bytes: &[u8]) {
        let _ = self.0.write_all_at(bytes, address);
    }

    /// Writes numbers of 64 bits, one after the other.
    pub fn write_numbers(&self, address: u64, numbers: &[u64]) {
        let bytes: Vec<_> = numbers.iter().flat_map(|number| number.to_le_bytes()).collect();
        self.write(address, &bytes);
    }
}
