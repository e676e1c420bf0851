//! Applies the layers of an image to a directory, as `layer.md` of the OCI image specification describes.
//!
//! 1. Nothing outside the directory is read or changed. The parent of each entry is resolved within it, and the entry
//!    itself is replaced, never followed.
//! 2. A whiteout hides only what earlier layers have made, wherever it stands in its own layer.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io::{self, BufReader, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::{Timespec, Timestamps, futimens};
use splitbrain_core::run_directory::remove_tree;
use splitbrain_os::fixed_modes;
use splitbrain_os::rooted_path::resolve_in;
use tar::{Archive, Entry, EntryType};

use crate::compression::Compression;
use crate::digest::DigestReader;
use crate::limits::UnpackBudget;
use crate::manifest::{ImageLayer, digest_in_name};
use crate::source::{ImageSource, in_file, normalized, truncated};

const TAR_BLOCK_BYTES: u64 = 512;
const WHITEOUT_PREFIX: &[u8] = b".wh.";
const OPAQUE_WHITEOUT: &str = ".wh..wh..opq";

type LayerEntry<'a, 'r> = Entry<'a, &'r mut dyn Read>;

/// Verifies layers, and applies them to the new directory `root` if there is one.
pub fn read_layers(
    source: &ImageSource,
    layers: &[ImageLayer],
    root: Option<&Path>,
    budget: &UnpackBudget<'_>,
) -> io::Result<()> {
    // A missing file should not wait for the layers before it.
    for layer in layers {
        source.file(&layer.file).map_err(in_file(&layer.file))?;
    }
    let mut tree = root.map(RootTree::create).transpose()?;
    for layer in layers {
        read_layer(source, layer, tree.as_mut(), budget).map_err(in_file(&layer.file))?;
    }
    tree.map_or(Ok(()), RootTree::finish)
}

fn read_layer(
    source: &ImageSource,
    layer: &ImageLayer,
    mut tree: Option<&mut RootTree>,
    budget: &UnpackBudget<'_>,
) -> io::Result<()> {
    if let Some(expected) = digest_in_name(&layer.file).filter(|digest| *digest != layer.content_digest) {
        DigestReader::new(&mut source.file(&layer.file)?, &expected).verify()?;
    }
    let mut stream = BufReader::new(source.file(&layer.file)?);
    let mut decoded = budget.meter(Compression::of(&mut stream)?.decode(&mut stream));
    let mut content = DigestReader::new(&mut decoded, &layer.content_digest);
    let mut counted = (&mut content).take(u64::MAX);
    let mut end_of_last_entry = 0;
    let mut damage = None;
    for entry in Archive::new(&mut counted as &mut dyn Read).entries()? {
        let mut entry = match entry {
            Ok(entry) => entry,
            Err(error) => {
                damage = Some(error);
                break;
            }
        };
        budget.admit(entry.size())?;
        end_of_last_entry = entry.raw_file_position() + entry.size();
        if let Some(tree) = &mut tree {
            let name = entry.path()?.into_owned();
            tree.apply(&name, &mut entry).map_err(in_file(&name.to_string_lossy()))?;
        }
    }
    // Older versions of umoci leave out the padding after the last file.
    let length = u64::MAX - counted.limit();
    let lacks_only_padding = (end_of_last_entry..end_of_last_entry.next_multiple_of(TAR_BLOCK_BYTES)).contains(&length);
    if let Some(error) = damage.filter(|_| !lacks_only_padding) {
        return Err(io::Error::other(format!("the layer is damaged: {:?}", error.to_string())));
    }
    if let Some(tree) = tree {
        tree.of_this_layer.clear();
    }
    content.verify()
}

/// A root file system that is being built. All paths include `root`, and have no links below that.
struct RootTree {
    root: PathBuf,
    /// The entries of the current layer, and the directories above them.
    of_this_layer: BTreeSet<PathBuf>,
    /// These are set last, because nothing can be created in a read-only directory.
    directory_modes: BTreeMap<PathBuf, u32>,
}

impl RootTree {
    fn create(root: &Path) -> io::Result<Self> {
        fixed_modes::create_dir_all(root)?;
        Ok(Self { root: root.to_owned(), of_this_layer: BTreeSet::new(), directory_modes: BTreeMap::new() })
    }

    fn apply(&mut self, name: &Path, entry: &mut LayerEntry<'_, '_>) -> io::Result<()> {
        let path = self.locate(name)?;
        if path == self.root || entry.header().entry_type().is_pax_global_extensions() {
            return Ok(());
        }
        let directory = path.parent().expect("it is below the root");
        let name = path.file_name().expect("it is below the root");
        match name.as_bytes().strip_prefix(WHITEOUT_PREFIX) {
            Some(_) if name == OPAQUE_WHITEOUT => self.hide_children(directory),
            Some(b"" | b"." | b"..") => Err(io::Error::other("this whiteout names no file")),
            Some(hidden) => self.hide(&directory.join(OsStr::from_bytes(hidden))),
            None => {
                fixed_modes::create_dir_all(directory)?;
                self.note_in_layer(&path);
                self.create_entry(&path, entry)
            }
        }
    }

    /// Returns the path of an entry, whose last component is not followed.
    fn locate(&self, name: &Path) -> io::Result<PathBuf> {
        let name = normalized(name).ok_or_else(|| io::Error::other("this entry leads out of the image's root"))?;
        let mut path = resolve_in(&self.root, name.parent().unwrap_or(&name))?;
        path.extend(name.file_name());
        Ok(path)
    }

    fn note_in_layer(&mut self, path: &Path) {
        for ancestor in path.ancestors() {
            if !self.of_this_layer.insert(ancestor.to_owned()) {
                break;
            }
        }
    }

    fn hide(&mut self, path: &Path) -> io::Result<()> {
        if self.of_this_layer.contains(path) { self.hide_children(path) } else { self.remove(path) }
    }

    fn hide_children(&mut self, path: &Path) -> io::Result<()> {
        if is_directory(path) {
            for child in fs::read_dir(path)? {
                self.hide(&child?.path())?;
            }
        }
        Ok(())
    }

    fn remove(&mut self, path: &Path) -> io::Result<()> {
        if path.symlink_metadata().is_err() {
            return Ok(());
        }
        // A link may take the place of a directory, and `finish` must not follow it.
        while let Some((below, _)) = self.directory_modes.range(path.to_owned()..).next()
            && below.starts_with(path)
        {
            self.directory_modes.remove(&below.clone());
        }
        remove_tree(path)
    }

    fn create_entry(&mut self, path: &Path, entry: &mut LayerEntry<'_, '_>) -> io::Result<()> {
        let kind = kind_of(entry);
        let mode = entry.header().mode()? & 0o7777;
        let target = entry.link_name()?.unwrap_or_default().into_owned();
        if !(kind.is_dir() && is_directory(path)) {
            self.remove(path)?;
        }
        match kind {
            EntryType::Directory => {
                self.directory_modes.insert(path.to_owned(), mode);
                return fixed_modes::create_dir_all(path);
            }
            EntryType::Symlink => return symlink(target, path),
            EntryType::Link => {
                return fs::hard_link(self.locate(&target)?, path).map_err(in_file(&target.to_string_lossy()));
            }
            // A node gets its own `/dev`.
            EntryType::Char | EntryType::Block => return Ok(()),
            EntryType::Fifo => nix::unistd::mkfifo(path, nix::sys::stat::Mode::empty())?,
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => write_file(path, entry)?,
            other => {
                return Err(io::Error::other(format!("the entry type {:?} is unknown", char::from(other.as_byte()))));
            }
        }
        fs::set_permissions(path, Permissions::from_mode(mode))
    }

    fn finish(self) -> io::Result<()> {
        for (path, mode) in self.directory_modes.into_iter().rev() {
            fs::set_permissions(path, Permissions::from_mode(mode))?;
        }
        Ok(())
    }
}

fn kind_of(entry: &LayerEntry<'_, '_>) -> EntryType {
    match entry.header().entry_type() {
        // The format before POSIX has no type for directories, and marks them with a slash.
        EntryType::Regular if entry.path_bytes().ends_with(b"/") => EntryType::Directory,
        kind => kind,
    }
}

fn is_directory(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|file| file.is_dir())
}

fn write_file(path: &Path, entry: &mut LayerEntry<'_, '_>) -> io::Result<()> {
    // The library would return the map of such a file as its content.
    let mut extensions = entry.pax_extensions()?.into_iter().flatten().flatten();
    if extensions.any(|extension| extension.key_bytes().starts_with(b"GNU.sparse.")) {
        return Err(io::Error::other(
            "sparse files in the PAX format are not supported; pack the layer without `--sparse`",
        ));
    }
    let mut file = File::create_new(path)?;
    if io::copy(entry, &mut file)? != entry.size() {
        return Err(truncated());
    }
    // Python and Java compare this time with the one in their caches.
    let time = Timespec { tv_sec: entry.header().mtime()?.cast_signed(), tv_nsec: 0 };
    Ok(futimens(&file, &Timestamps { last_access: time, last_modification: time })?)
}
