//! Functions in the files of programs, by their names and places.

use std::fs;

use object::{Object as _, ObjectSegment as _, ObjectSymbol as _};

use crate::process::{Mapping, mapping_at};

/// Says in which function and file of a process an address is, as far as that is known: `in wait_for_flag of node`.
pub(super) fn function_at(process: i32, address: u64) -> Option<String> {
    let Mapping { path, place, .. } = mapping_at(process, address)?;
    let path = path?;
    let file = file_name(&path);
    Some(name_at(&path, place).map_or_else(|| format!("in {file}"), |name| format!("in {name} of {file}")))
}

/// Returns the address of an exported function in a process. Only files with `name_part` in their names are searched.
pub(super) fn loaded_function(process: i32, name_part: &str, function: &str) -> Option<u64> {
    let maps = fs::read_to_string(format!("/proc/{process}/maps")).ok()?;
    maps.lines().find_map(|line| {
        let words: Vec<_> = line.split_ascii_whitespace().collect();
        let [range, "r-xp", offset, _, _, path] = words[..] else { return None };
        let number = |text| u64::from_str_radix(text, 16).ok();
        let (from, to) = range.split_once('-').filter(|_| file_name(path).contains(name_part))?;
        let address = number(from)? + place_of(path, function)?.checked_sub(number(offset)?)?;
        (address < number(to)?).then_some(address)
    })
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// Returns the name of the function at a place in a file.
fn name_at(file: &str, place: u64) -> Option<String> {
    let bytes = fs::read(file).ok()?;
    let object = object::File::parse(bytes.as_slice()).ok()?;
    let segment = object.segments().find(|segment| {
        let (begin, length) = segment.file_range();
        (begin..begin + length).contains(&place)
    })?;
    let address = place - segment.file_range().0 + segment.address();
    let functions = object.symbols().chain(object.dynamic_symbols()).filter(|symbol| symbol.size() > 0);
    let function = functions
        .filter(|symbol| (symbol.address()..symbol.address() + symbol.size()).contains(&address))
        .min_by_key(|symbol| symbol.size())?;
    Some(function.name().ok()?.to_owned())
}

/// Returns where an exported function stands in a file.
pub(super) fn place_of(file: &str, function: &str) -> Option<u64> {
    let bytes = fs::read(file).ok()?;
    let object = object::File::parse(bytes.as_slice()).ok()?;
    let symbol = object.dynamic_symbols().find(|symbol| symbol.name() == Ok(function) && !symbol.is_undefined())?;
    let address = symbol.address();
    let segment = object.segments().find(|one| (one.address()..one.address() + one.size()).contains(&address))?;
    Some(address - segment.address() + segment.file_range().0)
}
