//! Reads the functions of a Go program from its `pclntab`, which even a stripped program has.
//!
//! The layout is that of `runtime.pcHeader`, in Go 1.16 and later.

use object::{Object as _, ObjectSection as _};

use crate::arch::ends_go_function;
use crate::code::file::ElfFunction;
use crate::code::go_lines::{GO_1_16, number_at};

const GO_1_18: u64 = 0xffff_fff0;
const GO_1_20: u64 = 0xffff_fff1;
/// The names that the section of the table can have.
pub const GO_TABLES: [&str; 2] = [".gopclntab", ".data.rel.ro.gopclntab"];
/// Functions start at multiples of this.
const ALIGNMENT: usize = 16;
/// How many functions are checked against the code.
const SAMPLES: usize = 256;

/// Returns the functions, unless the file has no table that fits its code.
pub fn go_functions(object: &object::File<'_>) -> Option<Vec<ElfFunction>> {
    let table = GO_TABLES.iter().find_map(|name| object.section_by_name(name))?;
    let text = object.section_by_name(".text")?;
    let mut functions = parse(table.data().ok()?)?;
    let base = text.address().checked_add(find_start(&functions, text.data().ok()?)?)?;
    for ElfFunction { addresses, .. } in &mut functions {
        *addresses = base.checked_add(addresses.start)?..base.checked_add(addresses.end)?;
    }
    Some(functions)
}

/// Returns the offset of the first function in the code. C code may precede it, and since Go 1.26 the table has no
/// address for it. At a wrong offset few functions follow padding, and breakpoints would split instructions.
fn find_start(functions: &[ElfFunction], code: &[u8]) -> Option<u64> {
    let room = (code.len() as u64).checked_sub(functions.last()?.addresses.end)?;
    let samples = || functions.iter().step_by(functions.len().div_ceil(SAMPLES));
    let fits = |start: &u64| {
        let code_before = |it: &ElfFunction| code.get(..(start + it.addresses.start) as usize).unwrap_or_default();
        samples().filter(|it| !ends_go_function(code_before(it))).nth(samples().len() / 4).is_none()
    };
    (0..=room).step_by(ALIGNMENT).find(fits)
}

/// Returns the functions, with addresses that count from the first one.
fn parse(table: &[u8]) -> Option<Vec<ElfFunction>> {
    let number = |offset, width| number_at(table, offset, width);
    let header = |field: u64| number(8 + 8 * field, 8);
    let (width, names, entries) = match number(0, 4)? {
        GO_1_16 => (8, header(2)?, header(6)?),
        GO_1_18 | GO_1_20 => (4, header(3)?, header(7)?),
        _ => return None,
    };
    let entry = |index: u64, field: u64| number(entries.checked_add((2 * index + field) * width)?, width);
    let first = entry(0, 0)?;
    let function = |index| {
        let name = number(entries.checked_add(entry(index, 1)?)?.checked_add(width)?, 4)?;
        let name = table.get(names.checked_add(name)? as usize..)?.split(|byte| *byte == 0).next()?;
        let addresses = entry(index, 0)?.checked_sub(first)?..entry(index + 1, 0)?.checked_sub(first)?;
        let symbol = Some(String::from_utf8_lossy(name).into_owned());
        (addresses.start <= addresses.end).then_some(ElfFunction { addresses, symbol })
    };
    (0..header(0)?).map(function).collect()
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::Draw;

    use super::*;
    use crate::arch::GO_PADDING;

    fn table() -> Vec<u8> {
        let header = [GO_1_20, 1, 0, 0x1000, 92, 0, 0, 0, 72].map(u64::to_le_bytes).concat();
        [&header[..], &[0x20, 12, 0x60, 0x20, 0].map(u32::to_le_bytes).concat(), b"main.main\0"].concat()
    }

    #[test]
    fn a_table_gives_names_and_addresses() {
        let functions = parse(&table()).unwrap();
        let functions: Vec<_> = functions.iter().map(|it| (it.addresses.clone(), it.symbol.as_deref())).collect();
        assert_eq!(functions, [(0..0x40, Some("main.main"))]);
    }

    #[test]
    fn the_functions_are_found_behind_any_amount_of_c_code() {
        let starts: Vec<u64> = (0..600)
            .scan(0, |end, index| Some(std::mem::replace(end, *end + 32 * (1 + Draw::of(index).below(23)))))
            .collect();
        let functions: Vec<_> =
            starts.windows(2).map(|it| ElfFunction { addresses: it[0]..it[1], symbol: None }).collect();
        let body = |it: &ElfFunction| (it.addresses.start + 4..it.addresses.end).map(|_| 0x90).chain([GO_PADDING; 4]);
        let go: Vec<u8> = functions.iter().flat_map(body).collect();
        for before in [0, 0x100, 0x1_0020] {
            let code = [&vec![0x90; before][..], &go, &[0x90; 0x800]].concat();
            assert_eq!(find_start(&functions, &code), Some(before as u64));
        }
        assert_eq!(find_start(&functions, &vec![0x90; 2 * go.len()]), None);
        assert_eq!(find_start(&functions, &go[32..]), None);
    }

    #[test]
    fn a_damaged_table_never_yields_more_functions_than_it_has_room_for() {
        for (index, byte) in (0..table().len()).flat_map(|index| [(index, 0), (index, 0x7f), (index, 0xff)]) {
            let mut damaged = table();
            damaged[index] = byte;
            assert!(parse(&damaged).is_none_or(|functions| functions.len() < damaged.len() / 8));
            assert!(parse(&damaged[..index]).is_none_or(|functions| functions.len() <= 1));
        }
    }
}
