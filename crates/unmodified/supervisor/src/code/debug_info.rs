//! Finds source lines and inlined calls in DWARF, which may be compressed with zlib, or be in a separate file.
//!
//! Deliberately missing: zstd, split DWARF (`.dwo`) and the supplementary files of `dwz`.

use std::fs;
use std::path::{Path, PathBuf};

use gimli::{Dwarf, EndianSlice, LittleEndian, SectionId};
use miniz_oxide::inflate::decompress_to_vec_zlib_with_limit;
use object::{CompressionFormat, Object as _, ObjectSection as _};

/// A larger section is ignored, because a crash is examined within the step limit.
const MAX_SECTION_BYTES: usize = 256 << 20;
const DEBUG_DIRECTORY: &str = "/usr/lib/debug";

/// The debug information of one file.
pub struct DebugInfo(addr2line::Context<EndianSlice<'static, LittleEndian>>);

/// A place in the source.
#[derive(Default)]
pub struct SourcePlace {
    /// The mangled name of the function.
    pub symbol: Option<String>,
    /// As in `/src/main.c:12`.
    pub line: Option<String>,
}

impl DebugInfo {
    /// Reads that of the ELF file with these bytes. Its sections are never freed, so this is called once for a file.
    pub fn read(path: &Path, bytes: &[u8]) -> Option<Self> {
        let object = object::File::parse(bytes).ok()?;
        let read_separate = |path: &PathBuf| {
            // Most candidate paths do not exist.
            let bytes = fs::read(path).ok()?;
            let separate = object::File::parse(bytes.as_slice()).ok()?;
            // The file may be left over from an earlier build.
            if separate.build_id() == object.build_id() { Self::of(&separate) } else { None }
        };
        Self::of(&object).or_else(|| separate_files(path, &object).iter().find_map(read_separate))
    }

    fn of(object: &object::File<'_>) -> Option<Self> {
        let load = |id: SectionId| {
            let bytes = match id {
                // These are large, and only locate variables.
                SectionId::DebugLoc | SectionId::DebugLocLists => Vec::new(),
                SectionId::DebugAbbrev | SectionId::DebugInfo => section(object, id.name()).ok_or(())?,
                _ => section(object, id.name()).unwrap_or_default(),
            };
            Ok::<_, ()>(EndianSlice::new(bytes.leak(), LittleEndian))
        };
        addr2line::Context::from_dwarf(Dwarf::load(load).ok()?).ok().map(Self)
    }

    /// Returns the place of an address, and then those of the calls through which it was inlined.
    pub fn places_at(&self, address: u64) -> Vec<SourcePlace> {
        let mut places = Vec::new();
        let Ok(mut frames) = self.0.find_frames(address).skip_all_loads() else { return places };
        while let Ok(Some(frame)) = frames.next() {
            places.push(SourcePlace {
                symbol: frame.function.and_then(|function| Some(function.raw_name().ok()?.into_owned())),
                line: frame.location.and_then(|location| Some(format!("{}:{}", location.file?, location.line?))),
            });
        }
        places
    }
}

fn section(object: &object::File<'_>, name: &str) -> Option<Vec<u8>> {
    let section = object.section_by_name(name).or_else(|| object.section_by_name(&name.replacen('.', ".z", 1)))?;
    let stored = section.compressed_data().ok().filter(|it| it.uncompressed_size <= MAX_SECTION_BYTES as u64)?;
    match stored.format {
        CompressionFormat::None => Some(stored.data.to_vec()),
        CompressionFormat::Zlib => decompress_to_vec_zlib_with_limit(stored.data, MAX_SECTION_BYTES).ok(),
        _ => None,
    }
}

/// Returns the paths at which gdb looks for the debug information of a stripped file.
fn separate_files(path: &Path, object: &object::File<'_>) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    if let Ok(Some([first, rest @ ..])) = object.build_id() {
        paths.push(format!("{DEBUG_DIRECTORY}/.build-id/{first:02x}/{}.debug", const_hex::encode(rest)).into());
    }
    if let Ok(Some((name, _checksum))) = object.gnu_debuglink() {
        let name = &*String::from_utf8_lossy(name);
        let sibling = path.with_file_name(name);
        let global = format!("{DEBUG_DIRECTORY}{}", sibling.display()).into();
        paths.extend([sibling, path.with_file_name(".debug").join(name), global]);
    }
    paths
}
