//! Lets gdb read the files of the debugged process, so that an editor needs to know nothing but the socket.

use std::ffi::OsStr;
use std::fs::File;
use std::os::fd::AsRawFd as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use gdbstub::common::Pid;
use gdbstub::target::TargetResult;
use gdbstub::target::ext::auxv::Auxv;
use gdbstub::target::ext::exec_file::ExecFile;
use gdbstub::target::ext::host_io::{
    HostIo, HostIoClose, HostIoCloseOps, HostIoErrno, HostIoError, HostIoOpen, HostIoOpenFlags, HostIoOpenMode,
    HostIoOpenOps, HostIoPread, HostIoPreadOps, HostIoResult,
};

use crate::gdb::target::{GdbTarget, extensions, fill};

impl Auxv for GdbTarget<'_> {
    fn get_auxv(&self, offset: u64, length: usize, buffer: &mut [u8]) -> TargetResult<usize, Self> {
        Ok(fill(buffer, &self.debuggee.auxv()?, offset, length))
    }
}

impl ExecFile for GdbTarget<'_> {
    fn get_exec_file(
        &self,
        _: Option<Pid>,
        offset: u64,
        length: usize,
        buffer: &mut [u8],
    ) -> TargetResult<usize, Self> {
        Ok(fill(buffer, self.debuggee.process.image.executable.as_os_str().as_bytes(), offset, length))
    }
}

impl HostIo for GdbTarget<'_> {
    extensions!(support_open -> HostIoOpenOps<'_, Self>, support_close -> HostIoCloseOps<'_, Self>);
    extensions!(support_pread -> HostIoPreadOps<'_, Self>);
}

impl HostIoOpen for GdbTarget<'_> {
    fn open(&mut self, path: &[u8], flags: HostIoOpenFlags, _: HostIoOpenMode) -> HostIoResult<u32, Self> {
        if !flags.is_empty() {
            return Err(HostIoError::Errno(HostIoErrno::EROFS));
        }
        let path = Path::new(OsStr::from_bytes(path));
        // `gdbstub` calls every process 1.
        let path = match path.strip_prefix("/proc/1").ok().and_then(Path::file_name) {
            Some(name) => Path::new("/proc/self").join(name),
            None if *path == *self.debuggee.process.image.executable => "/proc/self/exe".into(),
            None => path.to_owned(),
        };
        let path = self.debuggee.locate(path)?;
        // Opening a FIFO would block, and change the run.
        if !path.metadata()?.is_file() {
            return Err(HostIoError::Errno(HostIoErrno::EINVAL));
        }
        let file = File::open(path)?;
        let fd = file.as_raw_fd().cast_unsigned();
        self.files.insert(fd, file);
        Ok(fd)
    }
}

impl HostIoPread for GdbTarget<'_> {
    fn pread(&mut self, fd: u32, count: usize, offset: u64, buffer: &mut [u8]) -> HostIoResult<usize, Self> {
        let Some(file) = self.files.get(&fd) else { return Err(HostIoError::Errno(HostIoErrno::EBADF)) };
        let count = count.min(buffer.len());
        Ok(file.read_at(&mut buffer[..count], offset)?)
    }
}

impl HostIoClose for GdbTarget<'_> {
    fn close(&mut self, fd: u32) -> HostIoResult<(), Self> {
        self.files.remove(&fd);
        Ok(())
    }
}
