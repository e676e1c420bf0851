//! Reads source lines and frame sizes from the `pclntab` of a Go program, as `runtime/symtab.go` does.
//!
//! Deliberately missing: the tree of inlined calls. An inlined line counts as one of the surrounding function.

pub const GO_1_16: u64 = 0xffff_fffa;

/// The offset of `minLC` in `runtime.pcHeader`: the unit in which the tables measure code.
const MIN_INSTRUCTION_BYTES: u64 = 6;
// Fields of `runtime.pcHeader`, counted from `funcnameOffset`.
const UNITS: u64 = 1;
const FILES: u64 = 2;
const VALUES: u64 = 3;
const FUNCTIONS: u64 = 4;
// Fields of `runtime._func`, counted from `nameOff`.
const PCSP: u64 = 3;
const PCFILE: u64 = 4;
const PCLN: u64 = 5;
const UNIT: u64 = 7;

/// An instruction of a Go function.
pub struct GoInstruction<'t> {
    pub table: &'t [u8],
    /// The index of the function in the table.
    pub function: u64,
    /// The distance from the start of the function.
    pub offset: u64,
}

impl GoInstruction<'_> {
    /// Returns how far the function has moved the stack pointer.
    pub fn frame_bytes(&self) -> Option<u64> {
        self.value(PCSP)
    }

    /// Returns its file and line, as in `/src/main.go:12`.
    pub fn line(&self) -> Option<String> {
        let file = self.number(self.part(UNITS)? + 4 * (self.field(UNIT)? + self.value(PCFILE)?), 4)?;
        let name = self.table.get((self.part(FILES)? + file) as usize..)?.split(|byte| *byte == 0).next()?;
        Some(format!("{}:{}", String::from_utf8_lossy(name), self.value(PCLN)?))
    }

    /// Looks it up in a list of pairs: a change of the value in zigzag encoding, and for how much code that holds.
    fn value(&self, field: u64) -> Option<u64> {
        let start = self.field(field).filter(|start| *start != 0)?;
        let mut bytes = self.table.get((self.part(VALUES)? + start) as usize..)?.iter().copied();
        let (mut value, mut end) = (-1_i32, 0);
        while end <= self.offset {
            let change = varint(&mut bytes).filter(|change| *change != 0 || end == 0)?;
            value = value.wrapping_add((change >> 1).cast_signed() ^ -(change & 1).cast_signed());
            end += u64::from(varint(&mut bytes)?) * self.number(MIN_INSTRUCTION_BYTES, 1)?;
        }
        value.try_into().ok()
    }

    fn field(&self, index: u64) -> Option<u64> {
        let (functions, width) = (self.part(FUNCTIONS)?, if self.number(0, 4)? == GO_1_16 { 8 } else { 4 });
        let function = functions + self.number(functions + (2 * self.function + 1) * width, 4)?;
        self.number(function + width + 4 * index, 4)
    }

    /// Returns the offset of a part of the table. Its upper half is ignored, so that no sum overflows.
    fn part(&self, index: u64) -> Option<u64> {
        let first = if self.number(0, 4)? == GO_1_16 { 24 } else { 32 };
        self.number(first + 8 * index, 4)
    }

    fn number(&self, offset: u64, width: u64) -> Option<u64> {
        number_at(self.table, offset, width)
    }
}

/// Reads a little-endian number of `width` bytes.
pub fn number_at(table: &[u8], offset: u64, width: u64) -> Option<u64> {
    let bytes = table.get(offset as usize..offset.checked_add(width)? as usize)?;
    Some(bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte)))
}

fn varint(bytes: &mut impl Iterator<Item = u8>) -> Option<u32> {
    let mut number = 0;
    for (shift, byte) in (0..u32::BITS).step_by(7).zip(bytes) {
        number |= u32::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}
