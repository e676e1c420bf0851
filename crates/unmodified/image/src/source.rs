//! The files that make up an image: the members of an archive, or the files in a directory.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, Read as _, Seek as _, SeekFrom, Take};
use std::path::{Component, Path, PathBuf};

use tar::{Archive, EntryType};

use crate::compression::Compression;
use crate::limits::{MAX_BYTES, UnpackBudget, too_large};

pub enum ImageSource {
    Directory(PathBuf),
    Archive(File, BTreeMap<PathBuf, ArchiveMember>),
}

pub enum ArchiveMember {
    File {
        offset: u64,
        length: u64,
    },
    /// Docker writes a link for a layer that occurs twice.
    Link(PathBuf),
}

impl ImageSource {
    /// A compressed archive is decompressed into a temporary file in `scratch`.
    pub fn open(path: &Path, scratch: &Path, is_interrupted: &dyn Fn() -> bool) -> io::Result<Self> {
        if path.is_dir() {
            return Ok(Self::Directory(path.to_owned()));
        }
        let mut file = decompressed(File::open(path)?, scratch, &UnpackBudget::new(is_interrupted))?;
        file.rewind()?;
        let members = list_members(&file, &UnpackBudget::new(is_interrupted))?;
        Ok(Self::Archive(file, members))
    }

    pub fn has(&self, name: &str) -> bool {
        self.file(name).is_ok()
    }

    /// Opens a file. Only one may be read at a time.
    pub fn file(&self, name: &str) -> io::Result<Take<File>> {
        let missing =
            || io::Error::other("the file is missing; the image is truncated or incomplete, so save it again");
        let name = normalized(name.as_ref()).ok_or_else(missing)?;
        match self {
            Self::Directory(directory) => {
                let path = directory.join(name);
                let length = path.metadata().ok().filter(|file| file.is_file()).ok_or_else(missing)?.len();
                if length > MAX_BYTES {
                    return Err(too_large());
                }
                Ok(File::open(path)?.take(length))
            }
            Self::Archive(file, members) => {
                let member = match members.get(&name) {
                    Some(ArchiveMember::Link(target)) => members.get(target),
                    member => member,
                };
                let Some(&ArchiveMember::File { offset, length }) = member else { return Err(missing()) };
                let mut file = file.try_clone()?;
                file.seek(SeekFrom::Start(offset))?;
                Ok(file.take(length))
            }
        }
    }
}

fn decompressed(file: File, scratch: &Path, budget: &UnpackBudget<'_>) -> io::Result<File> {
    let mut stream = BufReader::new(file);
    let compression = Compression::of(&mut stream)?;
    if compression == Compression::None {
        return Ok(stream.into_inner());
    }
    let mut plain = tempfile::tempfile_in(scratch)?;
    let mut decoded = budget.meter(compression.decode(&mut stream)).take(MAX_BYTES + 1);
    budget.admit(MAX_BYTES)?;
    match io::copy(&mut decoded, &mut plain) {
        Ok(..=MAX_BYTES) => Ok(plain),
        Ok(_) => Err(too_large()),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Err(truncated()),
        Err(error) => Err(error),
    }
}

fn list_members(file: &File, budget: &UnpackBudget<'_>) -> io::Result<BTreeMap<PathBuf, ArchiveMember>> {
    let archive_length = file.metadata()?.len();
    let mut members = BTreeMap::new();
    for (index, entry) in Archive::new(budget.meter(file)).entries_with_seek()?.enumerate() {
        // The library's message would quote binary data.
        let entry = entry.map_err(|_| match index {
            0 => io::Error::other("it is not a tar archive; create one with `docker save -o FILE IMAGE`"),
            _ => truncated(),
        })?;
        let offset = entry.raw_file_position();
        let length = entry.size();
        budget.admit(length)?;
        if offset + length > archive_length {
            return Err(truncated());
        }
        let Some(name) = normalized(&entry.path()?) else { continue };
        let target = entry.link_name()?.unwrap_or_default();
        let member = match entry.header().entry_type() {
            EntryType::Regular => Some(ArchiveMember::File { offset, length }),
            EntryType::Link => normalized(&target).map(ArchiveMember::Link),
            EntryType::Symlink => normalized(&name.join("..").join(target)).map(ArchiveMember::Link),
            _ => None,
        };
        if let Some(member) = member {
            members.insert(name, member);
        }
    }
    Ok(members)
}

pub fn truncated() -> io::Error {
    io::Error::other("the archive is truncated or damaged; save the image again")
}

/// Returns a path of an archive as a relative one without `.` and `..`, or `None` if it leads out of the archive.
pub fn normalized(path: &Path) -> Option<PathBuf> {
    let mut plain = PathBuf::new();
    for component in path.components() {
        match component {
            Component::Normal(name) => plain.push(name),
            Component::ParentDir if !plain.pop() => return None,
            _ => {}
        }
    }
    Some(plain)
}

/// Returns a function that adds the name of a file in the image to an error.
pub fn in_file(name: &str) -> impl FnOnce(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("`{}`: {error}", name.escape_debug()))
}
