//! Memory that another process can change.
//!
//! It is accessed only by copying, so its content is input like any other, and no reference to it exists. As with
//! `/proc/self/mem`, Rust's guarantees do not cover other ways to the same file, such as a second mapping.

use std::io;
use std::os::fd::{AsRawFd as _, BorrowedFd};
use std::ptr;

use nix::fcntl::{FcntlArg, SealFlag, fcntl};
use nix::libc;
use nix::unistd::ftruncate;

/// A shared mapping of a whole file from `memfd_create`.
#[derive(Debug)]
pub struct SharedMemory {
    start: *mut u8,
    length: usize,
}

impl SharedMemory {
    /// Gives the file this length, seals it against shrinking, and maps it.
    ///
    /// # Errors
    /// The file does not allow seals, or the kernel refuses the length or the mapping.
    pub fn map(file: BorrowedFd<'_>, length: usize) -> io::Result<Self> {
        fcntl(file, FcntlArg::F_ADD_SEALS(SealFlag::F_SEAL_SHRINK))?;
        ftruncate(file, length.try_into().map_err(io::Error::other)?)?;
        let access = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: The kernel chooses the address, so the mapping replaces nothing.
        let start = unsafe { libc::mmap(ptr::null_mut(), length, access, libc::MAP_SHARED, file.as_raw_fd(), 0) };
        if start == libc::MAP_FAILED {
            Err(io::Error::last_os_error())
        } else {
            Ok(Self { start: start.cast(), length })
        }
    }

    /// Fills `bytes` from an offset.
    ///
    /// # Panics
    /// If the range exceeds the mapping.
    #[inline]
    pub fn read(&self, offset: usize, bytes: &mut [u8]) {
        // SAFETY: The range is mapped, and no reference points into it. Every bit pattern is a valid byte.
        unsafe { ptr::copy_nonoverlapping(self.range(offset, bytes.len()), bytes.as_mut_ptr(), bytes.len()) };
    }

    /// Stores `bytes` at an offset.
    ///
    /// # Panics
    /// If the range exceeds the mapping.
    #[inline]
    pub fn write(&self, offset: usize, bytes: &[u8]) {
        // SAFETY: The range is mapped and writable, no reference points into it, and the type is not `Sync`.
        unsafe { ptr::copy_nonoverlapping(bytes.as_ptr(), self.range(offset, bytes.len()), bytes.len()) };
    }

    #[inline]
    fn range(&self, offset: usize, length: usize) -> *mut u8 {
        assert!(offset <= self.length && length <= self.length - offset, "the range exceeds the shared memory");
        self.start.wrapping_add(offset)
    }
}

impl Drop for SharedMemory {
    fn drop(&mut self) {
        // SAFETY: This value owns the mapping, and nothing points into it.
        unsafe { libc::munmap(self.start.cast(), self.length) };
    }
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::os::fd::AsFd as _;
    use std::os::unix::fs::FileExt as _;

    use nix::sys::memfd::{MFdFlags, memfd_create};

    use super::*;

    fn mapped(length: usize) -> (File, SharedMemory) {
        let file = File::from(memfd_create(c"test", MFdFlags::MFD_ALLOW_SEALING).unwrap());
        let memory = SharedMemory::map(file.as_fd(), length).unwrap();
        (file, memory)
    }

    #[test]
    fn both_sides_see_each_others_writes_and_the_file_cannot_shrink() {
        let ((file, memory), mut bytes) = (mapped(8), [0; 4]);
        memory.write(4, b"ab");
        file.write_all_at(b"cd", 6).unwrap();
        memory.read(4, &mut bytes);
        assert_eq!(&bytes, b"abcd");
        assert!(file.set_len(0).is_err());
    }

    #[test]
    #[should_panic(expected = "exceeds the shared memory")]
    fn a_range_beyond_the_end_panics() {
        mapped(8).1.write(7, b"ab");
    }
}
