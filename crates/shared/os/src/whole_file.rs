//! Writes a file atomically: after a crash it has either the old content or the new one.
//!
//! The text is written to a partial file in the same directory (`.transcript.txt.XXXXXX.partial`), which is synced and
//! then renamed. If the path is a link, the file behind it is replaced, and the link stays. A device or named pipe is
//! not replaced, but gets the text.
//!
//! Writing does not check whether the file may be replaced. Each caller knows what its own files look like.

use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use splitbrain_core::base::verdict::SystemError;
use tempfile::NamedTempFile;

/// The extension of a partial file.
pub const PARTIAL: &str = ".partial";
/// The permissions of a new file, before the umask.
const MODE: u32 = 0o666;
/// How many bytes from the beginning of a file are searched for the mark of a report.
const HEAD_BYTES: u64 = 300;

/// Writes a file atomically. Its directory must exist.
///
/// # Errors
/// If the file cannot be written.
pub fn write_whole(path: &Path, text: &str) -> Result<(), SystemError> {
    let write = || match fs::metadata(path) {
        Ok(metadata) if metadata.is_file() && !is_open_file(path) => {
            replace(&fs::canonicalize(path)?, text, Some(&metadata))
        }
        Ok(_) => open_to_append(path)?.write_all(text.as_bytes()),
        // The path is a link to a file that does not exist yet. Writing through the link creates that file.
        Err(_) if fs::symlink_metadata(path).is_ok() => fs::write(path, text),
        Err(_) => replace(path, text, None),
    };
    write().map_err(SystemError::while_trying(|| format!("write {}", path.display())))
}

/// Makes the directory of a file, with its parents, if it is absent.
///
/// # Errors
/// If the directory cannot be made.
pub fn make_folder_of(path: &Path) -> Result<(), SystemError> {
    fs::create_dir_all(directory_of(path)).map_err(SystemError::while_trying(|| format!("write {}", path.display())))
}

/// Checks that a file can be written atomically at this path. Nothing is left behind.
///
/// # Errors
/// If the directory is absent or not writable, or the path is that of a directory.
pub fn expect_writable(path: &Path) -> Result<(), SystemError> {
    let attempt = || match fs::metadata(path) {
        Ok(metadata) if metadata.is_dir() => Err(io::ErrorKind::IsADirectory.into()),
        Ok(metadata) if metadata.is_file() && !is_open_file(path) => create_partial(&fs::canonicalize(path)?).map(drop),
        // The path is a device or pipe, or a link to a file that does not exist yet.
        Ok(_) => Ok(()),
        Err(_) if fs::symlink_metadata(path).is_ok() => Ok(()),
        Err(_) => create_partial(path).map(drop),
    };
    attempt().map_err(SystemError::while_trying(|| format!("write {}", path.display())))
}

/// Returns whether writing to this path loses nothing: it is absent, empty, a device or pipe, or an earlier report,
/// which has `mark` among its first bytes.
#[must_use]
pub fn may_be_replaced(path: &Path, mark: &str) -> bool {
    if !fs::metadata(path).is_ok_and(|metadata| metadata.is_file()) {
        return true;
    }
    let mut head = Vec::new();
    // A file that cannot be read may be anything, so it is not replaced.
    let read = File::open(path).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head));
    read.is_ok() && (head.is_empty() || String::from_utf8_lossy(&head).contains(mark))
}

/// Replaces the file at `path` atomically. The new file has the permissions of the old one.
fn replace(path: &Path, text: &str, old: Option<&Metadata>) -> io::Result<()> {
    let mut partial = create_partial(path)?;
    partial.write_all(text.as_bytes())?;
    if let Some(old) = old {
        partial.as_file().set_permissions(old.permissions())?;
    }
    // Without this order a crash could leave the new name with an incomplete file.
    // On macOS, `sync_all` flushes the whole drive, and fails on network shares.
    rustix::fs::fsync(partial.as_file())?;
    partial.persist(path).map_err(|error| error.error)?;
    // The rename is durable only when the directory is synced.
    let directory = File::open(directory_of(path))?;
    Ok(rustix::fs::fsync(directory)?)
}

/// Creates a partial file in the directory of `path`. Only within one file system is a rename atomic.
fn create_partial(path: &Path) -> io::Result<NamedTempFile> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    tempfile::Builder::new()
        .prefix(&format!(".{name}."))
        .suffix(PARTIAL)
        .permissions(Permissions::from_mode(MODE))
        .tempfile_in(directory_of(path))
}

fn directory_of(path: &Path) -> &Path {
    match path.parent() {
        // The parent of a bare file name is the empty path, which cannot be opened.
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        Some(_) | None => Path::new("."),
    }
}

/// Returns whether the path names a file that a process has open, such as `/dev/stdout`. Other text may be written
/// there too, so the file must not be replaced.
fn is_open_file(path: &Path) -> bool {
    path.starts_with("/dev") || path.starts_with("/proc")
}

/// Opens a file, a device or a pipe for appending. An absent file is made. Fails if nobody reads from the pipe, because
/// waiting for a reader could not be interrupted.
///
/// # Errors
/// If the file cannot be opened.
pub fn open_to_append(path: &Path) -> io::Result<File> {
    // With `O_NONBLOCK`, opening a pipe without a reader fails instead of waiting.
    let opened = File::options().append(true).create(true).custom_flags(OFlag::O_NONBLOCK.bits()).open(path);
    let file = opened.map_err(|error| match error.raw_os_error() {
        Some(code) if code == Errno::ENXIO as i32 => io::Error::new(error.kind(), "no process reads from this pipe"),
        _ => error,
    })?;
    // Writing may wait for the reader again. Otherwise it would fail when the pipe is full.
    let flags = OFlag::from_bits_retain(fcntl(&file, FcntlArg::F_GETFL)?);
    fcntl(&file, FcntlArg::F_SETFL(flags - OFlag::O_NONBLOCK))?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::os::unix::fs::{FileTypeExt as _, symlink};

    use nix::sys::stat::Mode;
    use nix::unistd::mkfifo;

    use super::*;

    #[test]
    fn write_follows_symlink_and_keeps_permissions() {
        let directory = tempfile::tempdir().unwrap();
        let [file, link, absent] = ["file", "link", "absent"].map(|name| directory.path().join(name));
        fs::write(&file, "old").unwrap();
        fs::set_permissions(&file, Permissions::from_mode(0o751)).unwrap();
        symlink("file", &link).unwrap();
        write_whole(&link, "new").unwrap();
        assert!(fs::symlink_metadata(&link).unwrap().is_symlink());
        assert_eq!(fs::read_to_string(&file).unwrap(), "new");
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o751);
        fs::remove_file(&file).unwrap();
        write_whole(&link, "again").unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), "again");
        write_whole(&absent, "first").unwrap();
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 3, "no partial file is left");
    }

    #[test]
    fn fifo_and_device_are_not_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let pipe = directory.path().join("pipe");
        mkfifo(&pipe, Mode::S_IRWXU).unwrap();
        let nobody = write_whole(&pipe, "text").unwrap_err().to_string();
        assert!(nobody.ends_with("no process reads from this pipe"), "{nobody}");
        // Opened for reading and writing, a pipe does not wait for its other end.
        let mut reader = File::options().read(true).write(true).open(&pipe).unwrap();
        write_whole(&pipe, "text").unwrap();
        let mut read = [0; 4];
        reader.read_exact(&mut read).unwrap();
        assert_eq!(&read, b"text");
        assert!(fs::metadata(&pipe).unwrap().file_type().is_fifo());
        write_whole(Path::new("/dev/null"), "text").unwrap();
    }
}
