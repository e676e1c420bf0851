//! Looks up functions in ELF files, by name or by address.

use object::{Object as _, ObjectSegment as _, ObjectSymbol as _};

use crate::abi::Address;
use crate::code::file::CodeFile;
use crate::code::sections::open_lazily;
use crate::ids::Pid;
use crate::maps::{Mapping, code_mappings, mapping_at};

/// Names the function and the file at an address, as far as known: `in wait_for_flag of node`.
pub fn function_at(pid: Pid, address: Address) -> Option<String> {
    let Mapping { path, offset, .. } = mapping_at(pid, address)?;
    let path = path?;
    let file = file_name(&path);
    Some(name_at(&path, offset).map_or_else(|| format!("in {file}"), |name| format!("in {name} of {file}")))
}

/// Finds an exported function in those mapped files that have `name_part` in their names.
pub fn loaded_function(pid: Pid, name_part: &str, function: &str) -> Option<Address> {
    code_mappings(pid).into_iter().find_map(|Mapping { addresses, access, path, offset, .. }| {
        let path = path.filter(|path| access == "r-xp" && file_name(path).contains(name_part))?;
        let address = addresses.start + offset_of_function(&path, function)?.checked_sub(offset)?;
        (address < addresses.end).then_some(address)
    })
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// Returns the name of the function at an offset in a file.
fn name_at(file: &str, offset: u64) -> Option<String> {
    // A deleted or unreadable file only leaves the function unnamed.
    let bytes = open_lazily(file)?;
    let object = object::File::parse(&bytes).ok()?;
    let segment = object.segments().find(|segment| {
        let (start, length) = segment.file_range();
        (start..start + length).contains(&offset)
    })?;
    let address = offset - segment.file_range().0 + segment.address();
    let functions = object.symbols().chain(object.dynamic_symbols()).filter(|symbol| symbol.size() > 0);
    let function = functions
        .filter(|symbol| (symbol.address()..symbol.address() + symbol.size()).contains(&address))
        .min_by_key(|symbol| symbol.size())?;
    Some(CodeFile::readable(function.name().ok()?))
}

/// Returns the file offset of an exported function.
/// A file that is unreadable or not ELF exports nothing, because programs may map any file.
pub fn offset_of_function(file: &str, function: &str) -> Option<u64> {
    let bytes = open_lazily(file)?;
    let object = object::File::parse(&bytes).ok()?;
    let symbol = object.dynamic_symbols().find(|symbol| symbol.name() == Ok(function) && !symbol.is_undefined())?;
    let address = symbol.address();
    let segment = object.segments().find(|it| (it.address()..it.address() + it.size()).contains(&address))?;
    Some(address - segment.address() + segment.file_range().0)
}
