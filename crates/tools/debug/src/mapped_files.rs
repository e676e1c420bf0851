//! The mappings of the debugged process, and where other tools find its executable and libraries.

use std::collections::BTreeMap;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use splitbrain_container::PROJECT_FOLDER;

use crate::debuggee::Debuggee;

/// An entry of `/proc/PID/smaps`.
pub struct MemoryRegion {
    pub addresses: Range<u64>,
    /// As in `r-xp`.
    pub access: String,
    pub offset: u64,
    /// A path, a name such as `[heap]`, or nothing.
    pub name: String,
    /// Whether any page is in memory or in swap.
    pub is_touched: bool,
    /// False after `MADV_DONTDUMP`, as for the terabytes of a sanitizer.
    pub is_dumpable: bool,
}

impl MemoryRegion {
    fn parse(line: &str) -> Option<Self> {
        let hex = |text| u64::from_str_radix(text, 16).ok();
        let mut fields = line.splitn(6, ' ');
        let (start, end) = fields.next()?.split_once('-')?;
        Some(Self {
            addresses: hex(start)?..hex(end)?,
            access: fields.next()?.to_owned(),
            offset: hex(fields.next()?)?,
            name: fields.nth(2).unwrap_or_default().trim_start().to_owned(),
            is_touched: false,
            is_dumpable: true,
        })
    }

    pub fn is_file(&self) -> bool {
        self.name.starts_with('/')
    }
}

pub fn regions(debuggee: &Debuggee) -> io::Result<Vec<MemoryRegion>> {
    let mut regions: Vec<MemoryRegion> = Vec::new();
    for line in String::from_utf8_lossy(&fs::read(debuggee.locate("/proc/self/smaps")?)?).lines() {
        let mut words = line.split_whitespace();
        match (words.next(), regions.last_mut()) {
            (Some("Rss:" | "Swap:"), Some(region)) => region.is_touched |= words.next() != Some("0"),
            (Some("VmFlags:"), Some(region)) => region.is_dumpable = !words.any(|flag| flag == "dd"),
            _ => regions.extend(MemoryRegion::parse(line)),
        }
    }
    Ok(regions)
}

/// The files with the code of the process, at paths that outlast the run.
pub struct ExportedCode {
    pub executable: PathBuf,
    /// The path of each file, by the name of its regions.
    pub paths: BTreeMap<String, PathBuf>,
    /// If so, the host may have other libraries at the same paths.
    pub is_in_image: bool,
}

impl ExportedCode {
    /// Files that only the node has are copied into the directory `copies`, which is then created.
    pub fn new(debuggee: &Debuggee, copies: &Path) -> io::Result<Self> {
        let root = debuggee.locate("/proc/self/root")?;
        let mut paths = BTreeMap::new();
        for region in regions(debuggee)? {
            let file = root.join(region.name.trim_start_matches('/'));
            if region.is_file() && region.access.contains('x') && file.is_file() && !paths.contains_key(&region.name) {
                paths.insert(region.name.clone(), export(debuggee, region.name.as_ref(), &file, copies)?);
            }
        }
        let name = &debuggee.process.image.executable;
        let executable = match paths.get(&*name.to_string_lossy()) {
            Some(path) => path.clone(),
            None => export(debuggee, name, &debuggee.locate("/proc/self/exe")?, copies)?,
        };
        Ok(Self { executable, paths, is_in_image: !is_same_file(&debuggee.locate("/")?, "/".as_ref()) })
    }
}

/// `name` is what the node calls `file`.
fn export(debuggee: &Debuggee, name: &Path, file: &Path, copies: &Path) -> io::Result<PathBuf> {
    let on_host = std::path::absolute(name.strip_prefix(PROJECT_FOLDER).unwrap_or(name))?;
    if is_same_file(&on_host, file) && !on_host.starts_with(debuggee.setup.scratch.canonicalize()?) {
        return Ok(on_host);
    }
    let copy = std::path::absolute(copies.join(name.strip_prefix("/").unwrap_or(name)))?;
    fs::create_dir_all(copy.parent().unwrap_or(copies))?;
    fs::copy(file, &copy)?;
    Ok(copy)
}

pub fn is_same_file(one: &Path, other: &Path) -> bool {
    // A mapped file may be deleted, or exist only inside the node. Such a path equals no other.
    let identity = |path: &Path| path.metadata().ok().map(|file| (file.dev(), file.ino()));
    identity(one).is_some_and(|it| Some(it) == identity(other))
}
