//! Makes mounts read-only.

use std::ffi::CString;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use nix::errno::Errno;
use nix::libc;

/// Makes the mount at a path read-only, and all mounts below it.
///
/// # Errors
/// The kernel refuses. Before Linux 5.12 the error is `ENOSYS`.
pub fn make_mounts_read_only(path: &Path) -> io::Result<()> {
    const MOUNT_ATTR_RDONLY: u64 = 1;
    const AT_RECURSIVE: libc::c_uint = 0x8000;
    let path = CString::new(path.as_os_str().as_bytes())?;
    // `struct mount_attr`: the flags to set, those to clear, the propagation, and a user namespace.
    let attributes = [MOUNT_ATTR_RDONLY, 0, 0, 0];
    let size = size_of_val(&attributes);
    // SAFETY: the kernel only reads the string and `size` bytes of the array, and both outlive the call.
    let result = unsafe {
        libc::syscall(libc::SYS_mount_setattr, libc::AT_FDCWD, path.as_ptr(), AT_RECURSIVE, attributes.as_ptr(), size)
    };
    Errno::result(result)?;
    Ok(())
}
