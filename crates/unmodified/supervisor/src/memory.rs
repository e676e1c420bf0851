//! Typed access to the memory of a tracee.
//!
//! [`UserMemory`] is for pointers that the program passes to a syscall. Like the kernel's
//! `copy_from_user` and `copy_to_user` it obeys page protections, and fails with `EFAULT`.
//! [`AddressSpace`] is for the supervisor's own purposes. Like a debugger it ignores protections.

use std::cell::Cell;
use std::ffi::CStr;
use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;

use nix::libc;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use rustix::io::Errno;

use crate::abi::{Address, Iovec, MAX_SOCKADDR_BYTES, Msghdr, NULL, Plain, UIO_MAXIOV};
use crate::arch::{MAX_USER_SPACE_END, USER_SPACE_END};
use crate::ids::{Pid, Tid};
use crate::read_cache;

/// The memory of a stopped thread, as its syscalls can access it.
#[derive(Clone, Copy)]
pub struct UserMemory<'a> {
    tid: Tid,
    space: &'a AddressSpace,
}

impl UserMemory<'_> {
    pub fn read<T: Plain>(self, address: Address) -> Result<T, Errno> {
        self.decode(address, size_of::<T>(), T::decode)
    }

    /// Reads an argument that is likely to be small, and next to others.
    fn decode<T>(self, address: Address, length: usize, decode: impl Fn(&[u8]) -> T) -> Result<T, Errno> {
        let fetch = |start, bytes: &mut [u8]| self.read_into(start, bytes) == bytes.len();
        match read_cache::read(self.tid, address, length, fetch, &decode) {
            Some(value) => Ok(value),
            None => Ok(decode(&self.read_bytes(address, length)?)),
        }
    }

    /// Reads an argument that may be null.
    pub fn read_optional<T: Plain>(self, address: Address) -> Result<Option<T>, Errno> {
        if address == NULL { Ok(None) } else { self.read(address).map(Some) }
    }

    /// The caller has to bound `count`.
    pub fn read_array<T: Plain>(self, address: Address, count: usize) -> Result<Vec<T>, Errno> {
        self.decode(address, count * size_of::<T>(), |bytes| bytes.chunks(size_of::<T>()).map(T::decode).collect())
    }

    /// Reads and checks an array of `iovec`s, as the kernel's `import_iovec` does.
    pub fn read_iovecs(self, address: Address, count: u64) -> Result<Vec<Iovec>, Errno> {
        let count = count as u32;
        if u64::from(count) > UIO_MAXIOV {
            return Err(Errno::INVAL);
        }
        let iovecs: Vec<Iovec> = self.read_array(address, count as usize)?;
        if iovecs.iter().any(|iovec| iovec.iov_len.cast_signed() < 0) {
            return Err(Errno::INVAL);
        }
        for iovec in &iovecs {
            access_ok(iovec.iov_base)?;
        }
        Ok(iovecs)
    }

    /// Checks the lengths in a `msghdr` and reads its `iovec`s, as `copy_msghdr_from_user` does.
    pub fn read_message_iovecs(self, header: &Msghdr) -> Result<Vec<Iovec>, Errno> {
        if header.msg_name != NULL && header.msg_namelen.cast_signed() < 0 {
            return Err(Errno::INVAL);
        }
        if header.msg_iovlen > UIO_MAXIOV {
            return Err(Errno::MSGSIZE);
        }
        self.read_iovecs(header.msg_iov, header.msg_iovlen)
    }

    /// Reads a `sockaddr` of any family, as the kernel's `move_addr_to_kernel` does.
    pub fn read_sockaddr(self, address: Address, length: u64) -> Result<Vec<u8>, Errno> {
        match u64::from(length as u32) {
            length @ ..=MAX_SOCKADDR_BYTES => self.read_bytes(address, length as usize),
            _ => Err(Errno::INVAL),
        }
    }

    /// Reads the `socklen_t` that says how much room a buffer has.
    pub fn read_socklen(self, address: Address) -> Result<usize, Errno> {
        usize::try_from(self.read::<i32>(address)?).map_err(|_| Errno::INVAL)
    }

    /// Writes as many bytes as the `socklen_t` at `length` allows, and stores the full length there.
    pub fn write_sockaddr(self, address: Address, length: Address, name: &[u8]) -> Result<(), Errno> {
        self.write_bytes(address, &name[..name.len().min(self.read_socklen(length)?)])?;
        self.write(length, &(name.len() as u32))
    }

    pub fn read_bytes(self, address: Address, length: usize) -> Result<Vec<u8>, Errno> {
        Some(self.read_prefix(address, length)).filter(|bytes| bytes.len() == length).ok_or(Errno::FAULT)
    }

    /// Reads a C string, without its NUL. One of `max_length` bytes or more is cut off there.
    pub fn read_string(self, address: Address, max_length: usize) -> Result<Vec<u8>, Errno> {
        /// Most strings are shorter, and each further page costs as much as the first.
        const SHORT_BYTES: usize = 256;
        let mut bytes = self.read_prefix(address, max_length.min(SHORT_BYTES));
        if bytes.len() == SHORT_BYTES && !bytes.contains(&0) {
            bytes = self.read_prefix(address, max_length);
        }
        match CStr::from_bytes_until_nul(&bytes).ok().map(CStr::count_bytes) {
            Some(length) => bytes.truncate(length),
            None if bytes.len() < max_length => return Err(Errno::FAULT),
            None => {}
        }
        Ok(bytes)
    }

    /// Reads up to `length` bytes, and stops at the first fault.
    ///
    /// This relies on Linux copying page by page, and returning a partial count. The man page of
    /// `process_vm_readv` says that an `iovec` is never split, but it is.
    pub fn read_prefix(self, address: Address, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        let count = self.read_into(address, &mut bytes);
        bytes.truncate(count);
        bytes
    }

    /// Fills `bytes` with the ranges, one after the other. From a fault to the end of its range, the bytes are zero.
    pub fn read_ranges(self, mut ranges: &[Range<Address>], mut bytes: &mut [u8]) {
        let remote_of = |range: &Range<Address>| RemoteIoVec {
            base: range.start as usize,
            len: (range.end - range.start) as usize,
        };
        while !ranges.is_empty() {
            let remote: Vec<_> = ranges.iter().take(libc::UIO_MAXIOV as usize).map(remote_of).collect();
            // After any error, the reads of single ranges below find out what is readable.
            let mut copied = match self.space.is_process_vm_denied.get() {
                true => 0,
                false => process_vm_readv(self.tid.as_pid(), &mut [IoSliceMut::new(bytes)], &remote).unwrap_or(0),
            };
            ranges = &ranges[remote.len()..];
            for RemoteIoVec { base, len } in remote {
                let part;
                (part, bytes) = bytes.split_at_mut(len);
                if copied < len {
                    let count = self.read_into(base as Address, part);
                    part[count..].fill(0);
                }
                copied = copied.saturating_sub(len);
            }
        }
    }

    fn read_into(self, address: Address, bytes: &mut [u8]) -> usize {
        let (length, remote) = (bytes.len(), [RemoteIoVec { base: address as usize, len: bytes.len() }]);
        let read = || process_vm_readv(self.tid.as_pid(), &mut [IoSliceMut::new(bytes)], &remote);
        self.transfer(address, length, read).unwrap_or_else(|| self.space.file.read_at(bytes, address).unwrap_or(0))
    }

    pub fn write<T: Plain>(self, address: Address, value: &T) -> Result<(), Errno> {
        self.write_bytes(address, &value.to_bytes())
    }

    /// Writes a result. The write is skipped if the pointer is NULL.
    pub fn write_optional<T: Plain>(self, address: Address, value: &T) -> Result<(), Errno> {
        if address == NULL { Ok(()) } else { self.write(address, value) }
    }

    pub fn write_bytes(self, address: Address, bytes: &[u8]) -> Result<(), Errno> {
        if self.write_prefix(address, bytes) == bytes.len() { Ok(()) } else { Err(Errno::FAULT) }
    }

    /// Writes up to the first fault. Returns how many bytes were written.
    pub fn write_prefix(self, address: Address, bytes: &[u8]) -> usize {
        read_cache::invalidate();
        let remote = [RemoteIoVec { base: address as usize, len: bytes.len() }];
        let write = || process_vm_writev(self.tid.as_pid(), &[IoSlice::new(bytes)], &remote);
        self.transfer(address, bytes.len(), write)
            .unwrap_or_else(|| self.space.file.write_at(bytes, address).unwrap_or(0))
    }

    /// Reads the content of several buffers. The caller has to bound their lengths.
    pub fn gather(self, buffers: &[Iovec]) -> Result<Vec<u8>, Errno> {
        if let [buffer] = buffers {
            return self.read_bytes(buffer.iov_base, buffer.iov_len as usize);
        }
        let parts = buffers.iter().map(|buffer| self.read_bytes(buffer.iov_base, buffer.iov_len as usize));
        Ok(parts.collect::<Result<Vec<_>, _>>()?.concat())
    }

    /// Fills several buffers, up to the first fault. Returns how many bytes were written.
    pub fn scatter(self, buffers: &[Iovec], bytes: &[u8]) -> usize {
        let mut written = 0_usize;
        for buffer in buffers {
            let part = &bytes[written..bytes.len().min(written.saturating_add(buffer.iov_len as usize))];
            let count = self.write_prefix(buffer.iov_base, part);
            written += count;
            if count < part.len() {
                break;
            }
        }
        written
    }

    /// Checks that a buffer ends within user space, as the `access_ok` of most kernels does.
    pub fn check_user_range(self, address: Address, length: u64) -> Result<(), Errno> {
        // On some hosts, a program can ask for mappings above the usual end.
        let is_mapped_above = address >= USER_SPACE_END && self.space.peek::<u8>(address).is_some();
        let limit = if is_mapped_above { MAX_USER_SPACE_END } else { USER_SPACE_END };
        if address.saturating_add(length) > limit { Err(Errno::FAULT) } else { Ok(()) }
    }

    /// Returns whether a syscall is certain to read these buffers without a fault. It probes one byte of each page, in a
    /// single call, and gives up if there are too many.
    pub fn is_surely_readable(self, buffers: &[Iovec]) -> bool {
        const MIN_PAGE_BYTES: usize = 4096;
        let mut probes = Vec::new();
        for buffer in buffers.iter().filter(|buffer| buffer.iov_len > 0) {
            let start = buffer.iov_base as usize;
            let Some(end) = start.checked_add(buffer.iov_len as usize) else { return false };
            for base in (start - start % MIN_PAGE_BYTES..end).step_by(MIN_PAGE_BYTES) {
                if probes.len() as u64 == UIO_MAXIOV {
                    return false;
                }
                probes.push(RemoteIoVec { base, len: 1 });
            }
        }
        let mut bytes = vec![0; probes.len()];
        process_vm_readv(self.tid.as_pid(), &mut [IoSliceMut::new(&mut bytes)], &probes) == Ok(probes.len())
    }

    /// Checks that a buffer can be written, without changing it.
    pub fn check_writable(self, address: Address, length: usize) -> Result<(), Errno> {
        self.write_bytes(address, &self.read_bytes(address, length)?)
    }

    /// Runs `process_vm_readv` or `process_vm_writev`, and returns how many bytes it has copied.
    ///
    /// Returns `None` if the syscall is denied, as by a container's seccomp profile. The caller then
    /// falls back on `/proc/PID/mem`, which faults only where nothing is mapped.
    fn transfer(self, address: Address, length: usize, mut copy: impl FnMut() -> nix::Result<usize>) -> Option<usize> {
        if length == 0 {
            return Some(0);
        }
        if self.space.is_process_vm_denied.get() {
            return None;
        }
        let mut attempt = || match copy() {
            Err(nix::Error::EFAULT) => Some(0),
            Err(nix::Error::EPERM | nix::Error::ENOSYS) => {
                self.space.is_process_vm_denied.set(true);
                None
            }
            result => result.ok(),
        };
        let count = attempt()?;
        // These syscalls do not grow the stack, but the tracee's own would, and so does a peek.
        let is_mapped_now = count < length && self.space.peek::<u8>(address.wrapping_add(count as u64)).is_some();
        if is_mapped_now { attempt() } else { Some(count) }
    }
}

/// Rejects a kernel address. Linux checks that at once, also for a buffer that it fills later.
pub fn access_ok(address: Address) -> Result<(), Errno> {
    if address.cast_signed() < 0 { Err(Errno::FAULT) } else { Ok(()) }
}

/// The memory of a process, through `/proc/PID/mem`. It must be opened again after `execve`.
#[derive(Debug)]
pub struct AddressSpace {
    file: File,
    /// Whether `process_vm_readv` or `process_vm_writev` has been denied. That can differ between
    /// processes, since one may have made itself undumpable.
    is_process_vm_denied: Cell<bool>,
}

impl AddressSpace {
    pub fn open(pid: Pid) -> io::Result<Self> {
        let file = File::options().read(true).write(true).open(format!("/proc/{pid}/mem"))?;
        Ok(Self { file, is_process_vm_denied: Cell::new(false) })
    }

    /// Returns the view that the syscalls of one of the process's threads have.
    pub fn as_user(&self, tid: Tid) -> UserMemory<'_> {
        UserMemory { tid, space: self }
    }

    /// Returns `None` if nothing is mapped there.
    pub fn peek<T: Plain>(&self, address: Address) -> Option<T> {
        let bytes = self.peek_bytes(address, size_of::<T>());
        (bytes.len() == size_of::<T>()).then(|| T::decode(&bytes))
    }

    /// Reads up to `length` bytes, as far as memory is mapped.
    pub fn peek_bytes(&self, address: Address, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        let count = self.file.read_at(&mut bytes, address).unwrap_or(0);
        bytes.truncate(count);
        bytes
    }

    pub fn poke<T: Plain>(&self, address: Address, value: &T) {
        self.poke_bytes(address, &value.to_bytes());
    }

    /// Ignores errors: the process has exited or has unmapped the memory, so nothing will read it.
    pub fn poke_bytes(&self, address: Address, bytes: &[u8]) {
        read_cache::invalidate();
        let _ = self.file.write_all_at(bytes, address);
    }
}
