//! The directory of unpacked images.
//!
//! | entry | content |
//! |---|---|
//! | `ID/root`, `ID/config.json` | an image. It appears by a rename when it is complete. Its root never changes. |
//! | `STAMP.source` | a link to the image in a verified archive or layout, so that later runs need not read that |
//! | `lock` | held while anything is added or removed |
//! | `partial` | what is being added or removed |

use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::{Path, PathBuf};
use std::{env, io};

use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, UTIME_NOW, utimensat};
use rustix::process::geteuid;
use splitbrain_core::run_directory::remove_tree;
use splitbrain_os::file_lock::lock_within;
use splitbrain_os::platform::platform;
use splitbrain_os::temporary::{TemporaryDirectory, create_private_directory};

use crate::config::ImageConfig;
use crate::digest::BlobDigest;
use crate::layers::read_layers;
use crate::limits::UnpackBudget;
use crate::manifest::{ImageManifest, is_layout};
use crate::source::ImageSource;

const ROOT: &str = "root";
const CONFIG: &str = "config.json";
const PARTIAL: &str = "partial";
/// Each build of an application is a new image, so unused ones have to go.
const MAX_UNUSED_SECONDS: i64 = 14 * 24 * 60 * 60;
/// Another run holds the lock while it unpacks an image, which may have 16 GiB.
const MAX_LOCK_WAIT_SECONDS: u64 = 30 * 60;
/// The files of a layout are no deeper than `blobs/sha256/DIGEST`.
const LAYOUT_DEPTH: usize = 3;

/// An image that is ready to run.
#[derive(Debug)]
pub struct UnpackedImage {
    /// The absolute path of its root file system, which must not be changed.
    pub root: PathBuf,
    /// How its program starts.
    pub config: ImageConfig,
}

/// The unpacked images of one user.
pub struct ImageCache {
    pub(crate) directory: PathBuf,
}

fn unusable_cache(directory: &Path) -> impl FnOnce(io::Error) -> io::Error {
    move |error| io::Error::other(format!("cannot use the cache {}: {error}; set XDG_CACHE_HOME", directory.display()))
}

impl ImageCache {
    /// Opens the cache in the user's cache directory. For a user without one, it is in the temporary directory.
    ///
    /// # Errors
    /// Neither can be written.
    pub fn of_user() -> io::Result<Self> {
        let chosen = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
        let default = || Some(env::home_dir().filter(|home| home.is_dir())?.join(".cache"));
        let name = format!("splitbrain-images-{}", geteuid().as_raw());
        if let Some(caches) = chosen.or_else(default)
            && fs::create_dir_all(&caches).is_ok()
            && let Ok(cache) = Self::at(&caches.join(&name))
        {
            return Ok(cache);
        }
        Self::at(&env::temp_dir().join(name))
    }

    fn at(directory: &Path) -> io::Result<Self> {
        // Images have setuid programs, and may have secrets.
        create_private_directory(directory).map_err(unusable_cache(directory))?;
        Ok(Self { directory: directory.canonicalize()? })
    }

    /// Returns the image in an archive, a layout or a root directory, and unpacks it if necessary.
    ///
    /// # Errors
    /// It is missing, damaged, too large or for another host. Or the cache cannot be written.
    pub fn open(&self, path: &Path, is_interrupted: &dyn Fn() -> bool) -> io::Result<UnpackedImage> {
        let file = path.metadata().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => io::Error::other(
                "there is no such file; splitbrain does not pull images, so create it with `docker save -o FILE IMAGE`",
            ),
            _ => error,
        })?;
        if file.is_dir() && !is_layout(path) {
            return open_root_directory(path);
        }
        if !file.is_dir() && !file.is_file() {
            return Err(io::Error::other("it is neither a regular file nor a directory"));
        }
        let stamp = BlobDigest::of(describe_versions(path, LAYOUT_DEPTH).as_bytes());
        let link = self.directory.join(stamp.hex()).with_extension("source");
        if let Ok(image) = load(&link) {
            return Ok(image);
        }
        let lock_file = File::create(self.directory.join("lock")).map_err(unusable_cache(&self.directory))?;
        let lock = lock_within(lock_file, MAX_LOCK_WAIT_SECONDS, is_interrupted).map_err(|error| {
            io::Error::other(format!("cannot lock the cache {}: {error}", self.directory.display()))
        })?;
        // Another run may have added it meanwhile.
        if let Ok(image) = load(&link) {
            return Ok(image);
        }
        // Truncating the lock has given it the current time.
        self.remove_unused(lock.metadata()?.mtime())?;
        let id = self.add(path, is_interrupted).map_err(|error| self.explain_full_disk(error))?;
        remove_tree(&link)?;
        symlink(id.hex(), &link)?;
        load(&link)
    }

    /// Verifies an image, and unpacks it unless another file has had the same one.
    fn add(&self, path: &Path, is_interrupted: &dyn Fn() -> bool) -> io::Result<BlobDigest> {
        let source = ImageSource::open(path, &self.directory, is_interrupted)?;
        let ImageManifest { id, config, layers, .. } = ImageManifest::find(&source)?;
        let budget = UnpackBudget::new(is_interrupted);
        let complete = self.directory.join(id.hex());
        if complete.join(CONFIG).is_file() && complete.join(ROOT).is_dir() {
            read_layers(&source, &layers, None, &budget)?;
            // An earlier version has saved fewer fields. Other runs may be reading the file.
            let partial = self.directory.join(PARTIAL);
            fs::write(&partial, serde_json::to_vec(&config)?)?;
            fs::rename(partial, complete.join(CONFIG))?;
            return Ok(id);
        }
        let partial = TemporaryDirectory::adopt(self.directory.join(PARTIAL));
        read_layers(&source, &layers, Some(&partial.path().join(ROOT)), &budget)?;
        fs::write(partial.path().join(CONFIG), serde_json::to_vec(&config)?)?;
        // After a power loss of the host, an image must not have its name without its content.
        platform().sync_file_system(&File::open(partial.path())?)?;
        // The user's `rm -r` may have left its read-only directories.
        remove_tree(&complete)?;
        fs::rename(partial.path(), complete)?;
        Ok(id)
    }

    fn remove_unused(&self, now: i64) -> io::Result<()> {
        let partial = self.directory.join(PARTIAL);
        remove_tree(&partial)?;
        for entry in fs::read_dir(&self.directory)? {
            let path = entry?.path();
            // A link has the time of its image, or none if that is gone.
            if !path.metadata().is_ok_and(|file| now - file.mtime() <= MAX_UNUSED_SECONDS) && path != partial {
                fs::rename(path, &partial)?;
                remove_tree(&partial)?;
            }
        }
        Ok(())
    }

    fn explain_full_disk(&self, error: io::Error) -> io::Error {
        if !matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
            return error;
        }
        let directory = self.directory.display();
        io::Error::other(format!("there is no space left in {directory}; free some, or set XDG_CACHE_HOME"))
    }
}

fn open_root_directory(path: &Path) -> io::Result<UnpackedImage> {
    // A user namespace cannot change, or even copy up, the files of other users.
    if path.metadata()?.uid() != geteuid().as_raw() {
        return Err(io::Error::other("the directory belongs to another user; make your own copy with `cp -r`"));
    }
    Ok(UnpackedImage { root: path.canonicalize()?, config: ImageConfig::default() })
}

/// Reads an image of the cache, and notes that it is in use.
fn load(directory: &Path) -> io::Result<UnpackedImage> {
    let now = Timespec { tv_sec: 0, tv_nsec: UTIME_NOW };
    // A read-only cache is still useful.
    let _ = utimensat(CWD, directory, &Timestamps { last_access: now, last_modification: now }, AtFlags::empty());
    let fields: serde_json::Value = serde_json::from_slice(&fs::read(directory.join(CONFIG))?)?;
    if fields.get("StopSignal").is_none() {
        return Err(io::Error::other("an earlier version has not saved the stop signal"));
    }
    let config = serde_json::from_value(fields)?;
    Ok(UnpackedImage { root: directory.join(ROOT).canonicalize()?, config })
}

/// Returns a text that changes whenever a file, or one below it, does.
fn describe_versions(path: &Path, depth: usize) -> String {
    // If a file that matters cannot be examined, reading it reports the error.
    let Ok(file) = path.metadata() else { return String::new() };
    let mut text = format!("{:?}", (file.dev(), file.ino(), file.len(), file.ctime(), file.ctime_nsec()));
    if depth > 0 {
        for entry in fs::read_dir(path).into_iter().flatten().flatten() {
            text += &describe_versions(&entry.path(), depth - 1);
        }
    }
    text
}
