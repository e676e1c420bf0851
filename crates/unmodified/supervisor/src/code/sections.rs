//! Reads only the needed parts of an ELF file, which may have hundreds of megabytes.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};

use object::elf::FileHeader64;
use object::read::elf::{FileHeader as _, SectionHeader as _};
use object::{LittleEndian, ReadCache, ReadCacheOps};

/// Returns `None` if the section is missing, or the file is unreadable or not ELF. Programs may map any file.
pub fn read_section(path: &str, name: &str) -> Option<Vec<u8>> {
    let file = &open_lazily(path)?;
    let sections = FileHeader64::<LittleEndian>::parse(file).ok()?.sections(LittleEndian, file).ok()?;
    let (_, section) = sections.section_by_name(LittleEndian, name.as_bytes())?;
    Some(section.data(LittleEndian, file).ok()?.to_vec())
}

/// Opens a file whose parts are read when the parser asks for them.
pub(super) fn open_lazily(path: &str) -> Option<ReadCache<SeekableFile>> {
    Some(ReadCache::new(SeekableFile(File::open(path).ok()?)))
}

/// `object` is built without `std`, so it does not know [`File`].
pub(super) struct SeekableFile(File);

impl ReadCacheOps for SeekableFile {
    fn len(&mut self) -> Result<u64, ()> {
        self.0.seek(SeekFrom::End(0)).map_err(drop)
    }

    fn seek(&mut self, offset: u64) -> Result<u64, ()> {
        self.0.seek(SeekFrom::Start(offset)).map_err(drop)
    }

    fn read(&mut self, buffer: &mut [u8]) -> Result<usize, ()> {
        self.0.read(buffer).map_err(drop)
    }

    fn read_exact(&mut self, buffer: &mut [u8]) -> Result<(), ()> {
        self.0.read_exact(buffer).map_err(drop)
    }
}
