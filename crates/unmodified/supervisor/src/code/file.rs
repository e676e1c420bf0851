//! The functions of an ELF file: from its symbols, or in a stripped file from Go's table and the unwind information.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::rc::Rc;

use gimli::{BaseAddresses, CieOrFde, EhFrame, EhFrameOffset, LittleEndian, UnwindSection as _};
use object::{Object as _, ObjectSection as _, ObjectSegment as _, ObjectSymbol as _, ObjectSymbolTable as _};
use object::{RelocationTarget, SymbolKind};

use crate::abi::Address;
use crate::code::debug_info::{DebugInfo, SourcePlace};
use crate::code::go_functions::{GO_TABLES, go_functions};
use crate::code::go_lines::GoInstruction;
use crate::maps::Mapping;

/// The libraries of the C and C++ runtimes. Their callers get the breakpoints.
const RUNTIME_LIBRARIES: [&str; 11] = [
    "libc.so",
    "ld-linux",
    "ld-musl",
    "ld-2.",
    "libpthread",
    "libm.so",
    "libgcc_s",
    "libstdc++",
    "libdl.so",
    "librt.so",
    "libjemalloc",
];
/// The packages of Go that implement goroutines, locks and syscalls.
const GO_RUNTIME: [&str; 6] = ["runtime.", "runtime/", "internal/", "sync.", "sync/", "syscall."];

/// The files that have been read, by their ids and the times of their last changes. `None` stands for one that is not
/// a readable ELF file.
#[derive(Default)]
pub struct CodeFiles(BTreeMap<(String, [i64; 2]), Option<Rc<CodeFile>>>);

impl CodeFiles {
    pub fn of(&mut self, mapping: &Mapping) -> Option<Rc<CodeFile>> {
        let path = mapping.path.as_ref().filter(|path| path.starts_with('/'))?;
        // A file may be deleted while it is mapped. Its code then has no names.
        let key = (mapping.file_id.clone(), fs::metadata(path).map(|it| [it.ctime(), it.ctime_nsec()]).ok()?);
        self.0.entry(key).or_insert_with(|| CodeFile::read(path).map(Rc::new)).clone()
    }
}

/// An executable or a shared library. Its addresses are those that it was linked for.
pub struct CodeFile {
    path: String,
    pub name: String,
    bytes: Vec<u8>,
    /// The addresses of each segment that the file has bytes for, and the offset of these.
    segments: Vec<(Range<u64>, u64)>,
    /// Sorted by address.
    pub functions: Vec<ElfFunction>,
    /// The symbols whose addresses the loader stores in the global offset table.
    imports: BTreeMap<u64, String>,
    /// The addresses of sections.
    pub eh_frame: Option<Range<u64>>,
    pub eh_frame_hdr: Option<Range<u64>>,
    go_table: Option<Range<u64>>,
    /// The addresses of the functions in Go's table. Those of C lie outside.
    go_code: Range<u64>,
    /// The start of each function in that table.
    go_starts: Vec<u64>,
    debug_info: OnceCell<Option<DebugInfo>>,
}

/// A function in a [`CodeFile`].
pub struct ElfFunction {
    pub addresses: Range<u64>,
    pub symbol: Option<String>,
}

impl CodeFile {
    fn read(path: &str) -> Option<Self> {
        // A program may execute a file that is unreadable or not ELF. Its code then has no names.
        let bytes = fs::read(path).ok()?;
        let object = object::File::parse(bytes.as_slice()).ok()?;
        let segments = object
            .segments()
            .map(|it| (it.address()..it.address().saturating_add(it.file_range().1), it.file_range().0));
        let section =
            |name| object.section_by_name(name).map(|it| it.address()..it.address().saturating_add(it.size()));
        let mut functions = go_functions(&object).unwrap_or_default();
        let go_code =
            functions.first().zip(functions.last()).map(|(first, last)| first.addresses.start..last.addresses.end);
        let go_starts = functions.iter().map(|function| function.addresses.start).collect();
        functions.extend(symbols(&object));
        functions.extend(unwound_functions(&object).unwrap_or_default());
        // The sort is stable, so the best name of a function comes first.
        functions.sort_by_key(|function| function.addresses.start);
        functions.dedup_by(|next, kept| kept.addresses.contains(&next.addresses.start));
        let (segments, imports) = (segments.collect(), imports(&object).unwrap_or_default());
        let name = path.rsplit('/').next()?.to_owned();
        Some(Self {
            path: path.to_owned(),
            name,
            segments,
            functions,
            imports,
            eh_frame: section(".eh_frame"),
            eh_frame_hdr: section(".eh_frame_hdr"),
            go_table: GO_TABLES.into_iter().find_map(section),
            go_code: go_code.unwrap_or_default(),
            go_starts,
            debug_info: OnceCell::new(),
            bytes,
        })
    }

    /// See [`DebugInfo::places_at`].
    pub fn places_at(&self, address: u64) -> Vec<SourcePlace> {
        let info = self.debug_info.get_or_init(|| DebugInfo::read(self.path.as_ref(), &self.bytes));
        info.as_ref().map(|info| info.places_at(address)).unwrap_or_default()
    }

    pub fn go_instruction(&self, address: u64) -> Option<GoInstruction<'_>> {
        let index = self.go_starts.partition_point(|start| *start <= address).checked_sub(1)?;
        let (table, offset) = (self.bytes_at(self.go_table.as_ref()?), address - self.go_starts[index]);
        self.is_go_at(address).then_some(GoInstruction { table, function: index as u64, offset })
    }

    pub fn symbol_address(&self, name: &str) -> Option<u64> {
        Some(object::File::parse(self.bytes.as_slice()).ok()?.symbol_by_name(name)?.address())
    }

    pub fn is_go_at(&self, address: u64) -> bool {
        self.go_code.contains(&address)
    }

    pub fn code_bytes(&self) -> u64 {
        self.functions.iter().map(|it| it.addresses.end - it.addresses.start).fold(0, u64::saturating_add)
    }

    pub fn function_at(&self, address: u64) -> Option<&ElfFunction> {
        let before = &self.functions[..self.functions.partition_point(|it| it.addresses.start <= address)];
        before.last().filter(|function| function.addresses.contains(&address))
    }

    pub fn import_at(&self, slot: u64) -> Option<&str> {
        self.imports.get(&slot).map(String::as_str)
    }

    /// Returns the bytes at some addresses, or none if the file lacks any of them.
    pub fn bytes_at(&self, addresses: &Range<u64>) -> &[u8] {
        let range = |offset: u64| Some(offset as usize..offset.checked_add(addresses.end - addresses.start)? as usize);
        self.offset_of(addresses.start).and_then(|offset| self.bytes.get(range(offset)?)).unwrap_or_default()
    }

    fn offset_of(&self, address: u64) -> Option<u64> {
        let (segment, offset) = self.segments.iter().find(|(segment, _)| segment.contains(&address))?;
        offset.checked_add(address - segment.start)
    }

    /// Translates an address of the file to one of a process.
    pub fn mapped_address(&self, address: u64, mapping: &Mapping) -> Option<Address> {
        let mapped = mapping.addresses.start.checked_add(self.offset_of(address)?.checked_sub(mapping.offset)?);
        mapped.filter(|mapped| mapping.addresses.contains(mapped))
    }

    /// Translates an address in a mapping to one of the file.
    pub fn file_address(&self, mapped: Address, mapping: &Mapping) -> Option<u64> {
        let offset = mapped - mapping.addresses.start + mapping.offset;
        self.segments.iter().find_map(|(segment, start)| {
            segment.start.checked_add(offset.checked_sub(*start)?).filter(|address| segment.contains(address))
        })
    }

    /// Returns whether a function implements threads, locks or syscalls, and so is not where a race is.
    pub fn is_runtime(&self, function: &ElfFunction) -> bool {
        // Go's assembly functions belong to no package.
        let is_of_go = |symbol: &String| !symbol.contains('.') || GO_RUNTIME.iter().any(|it| symbol.starts_with(it));
        // V8 copies these to other addresses, where a breakpoint would be unknown.
        let is_of_v8 = |symbol: &String| symbol.starts_with("Builtins_") || symbol.starts_with("v8_Default_embedded");
        let is_of_cgo = |symbol: &String| symbol.starts_with("_cgo_") || symbol.starts_with("x_cgo_");
        let is_go = self.is_go_at(function.addresses.start);
        function.symbol.as_ref().is_some_and(|it| if is_go { is_of_go(it) } else { is_of_cgo(it) || is_of_v8(it) })
            || self.is_runtime_library()
    }

    pub fn is_runtime_library(&self) -> bool {
        RUNTIME_LIBRARIES.iter().any(|library| self.name.starts_with(library))
    }

    /// Returns whether a function is part of a runtime, or of the I/O of a standard library.
    pub fn is_library(&self, function: &ElfFunction) -> bool {
        const GO: [&str; 8] = ["os.", "net.", "io.", "bufio.", "fmt.", "log.", "crypto/", "golang.org/x/"];
        const RUST: [&str; 4] = ["std::", "core::", "<std::", "<&std::"];
        let (symbol, name) = (function.symbol.as_deref().unwrap_or_default(), self.name_of(function));
        self.is_runtime(function)
            || GO.iter().any(|it| symbol.starts_with(it))
            || RUST.iter().any(|it| name.starts_with(it))
    }

    /// Returns the name of a function as people write it. Without a symbol that is its file and address.
    pub fn name_of(&self, function: &ElfFunction) -> String {
        match &function.symbol {
            Some(symbol) => Self::readable(symbol),
            None => format!("{}:{:#x}", self.name, function.addresses.start),
        }
    }

    /// Returns a key for draws. It is cheaper than the name, and mostly equal for functions with the same name.
    pub fn key_of<'f>(&self, function: &'f ElfFunction) -> Cow<'f, str> {
        /// Precedes the hash that tells the instances of a generic Rust function apart.
        const HASH: &str = "17h";
        match &function.symbol {
            Some(symbol) => symbol.rsplit_once(HASH).map_or(&**symbol, |(path, _)| path).into(),
            None => self.name_of(function).into(),
        }
    }

    /// Returns whether a function has one of these names.
    pub fn is_named(&self, function: &ElfFunction, names: &BTreeSet<&str>) -> bool {
        // Demangling all symbols of a large program would take seconds.
        let may_be = |name: &&str| function.symbol.as_ref().is_some_and(|it| it.contains(longest_identifier(name)));
        let is_mangled = function.symbol.as_ref().is_some_and(|it| it.starts_with("_Z") || it.starts_with("_R"));
        !names.is_empty() && (!is_mangled || names.iter().any(may_be)) && names.contains(&*self.name_of(function))
    }

    /// Demangles a symbol, and removes parameters and the import path of Go. The result can be quoted in a script.
    pub fn readable(symbol: &str) -> String {
        let of_cpp = || {
            let options = cpp_demangle::DemangleOptions::new().no_params().no_return_type();
            cpp_demangle::Symbol::new(symbol).ok()?.demangle_with_options(&options).ok()
        };
        let name = match rustc_demangle::try_demangle(symbol) {
            Ok(name) => format!("{name:#}"),
            Err(_) => symbol.starts_with("_Z").then(of_cpp).flatten().unwrap_or_else(|| {
                let path = symbol.split(['(', '[']).next().unwrap_or_default();
                symbol[path.rfind('/').map_or(0, |slash| slash + 1)..].to_owned()
            }),
        };
        name.replace(|character: char| character.is_control() || ['"', '\\'].contains(&character), "_")
    }
}

/// Returns a word of a demangled name that its symbol has too. Words in brackets, such as `unsigned`, `anonymous` and
/// `closure`, are mangled to codes, as are operators and parts of `std`.
fn longest_identifier(name: &str) -> &str {
    let mut depth = 0;
    let words = name.split_inclusive(|it: char| !it.is_ascii_alphanumeric() && it != '_').filter_map(|piece| {
        let word = piece.trim_end_matches(|it: char| !it.is_ascii_alphanumeric() && it != '_');
        let is_outside = depth == 0;
        depth += i32::from(piece.ends_with(['<', '(', '{', '['])) - i32::from(piece.ends_with(['>', ')', '}', ']']));
        is_outside.then_some(word)
    });
    let words = words.take_while(|word| !["operator", "std"].contains(word));
    words.max_by_key(|word| word.len()).unwrap_or_default()
}

fn symbols(object: &object::File<'_>) -> Vec<ElfFunction> {
    let all = object.symbols().chain(object.dynamic_symbols());
    let functions = all.filter(|it| it.kind() == SymbolKind::Text && it.is_definition() && it.size() > 0);
    let function = |it: object::Symbol<'_, '_>| ElfFunction {
        addresses: it.address()..it.address().saturating_add(it.size()),
        symbol: it.name().ok().map(str::to_owned),
    };
    functions.map(function).collect()
}

/// Returns the functions in `.text` that `.eh_frame` describes.
fn unwound_functions(object: &object::File<'_>) -> Option<Vec<ElfFunction>> {
    let section = object.section_by_name(".eh_frame")?;
    let text = object.section_by_name(".text")?;
    let frames = EhFrame::new(section.data().ok()?, LittleEndian);
    let bases = BaseAddresses::default().set_eh_frame(section.address());
    // Thousands of functions share a few common entries, so each is parsed once.
    let mut common_entries = BTreeMap::new();
    let mut common_entry_at = |offset: EhFrameOffset| {
        common_entries.entry(offset.0).or_insert_with(|| frames.cie_from_offset(&bases, offset)).clone()
    };
    let mut entries = frames.entries(&bases);
    let mut functions = Vec::new();
    while let Ok(Some(entry)) = entries.next() {
        if let CieOrFde::Fde(partial) = entry
            && let Ok(frame) = partial.parse(|_, _, offset| common_entry_at(offset))
            && frame.initial_address().checked_sub(text.address()).is_some_and(|offset| offset < text.size())
        {
            let start = frame.initial_address();
            functions.push(ElfFunction { addresses: start..start.saturating_add(frame.len()), symbol: None });
        }
    }
    Some(functions)
}

fn imports(object: &object::File<'_>) -> Option<BTreeMap<u64, String>> {
    let symbols = object.dynamic_symbol_table()?;
    let name_of = |target| match target {
        RelocationTarget::Symbol(index) => Some(symbols.symbol_by_index(index).ok()?.name().ok()?.to_owned()),
        _ => None,
    };
    Some(object.dynamic_relocations()?.filter_map(|(slot, it)| Some((slot, name_of(it.target())?))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn symbols_of_all_languages_become_short_names() {
        for (symbol, expected) in [
            ("transfer", "transfer"),
            ("go.etcd.io/etcd/raft.(*node).step", "raft.(*node).step"),
            ("example.org/list.Map[example.org/a.T]", "list.Map[example.org/a.T]"),
            ("_ZN7leveldb6DBImpl3PutERKNS_5SliceE", "leveldb::DBImpl::Put"),
            ("_ZN4bank7Account7deposit17h0123456789abcdefE", "bank::Account::deposit"),
            ("a\"b\n", "a_b_"),
        ] {
            assert_eq!(CodeFile::readable(symbol), expected);
        }
    }

    #[test]
    fn a_symbol_has_the_longest_identifier_of_its_name() {
        for (symbol, expected) in [
            ("_ZN7leveldb6DBImpl3PutERKNS_5SliceE", "leveldb"),
            ("_ZN12_GLOBAL__N_11fEv", "f"),
            ("_Z3putImEvT_", "put"),
            ("_ZZ4mainENKUlvE_clEv", "main"),
            ("_ZN1AltERKS_", "A"),
            ("_ZNSaIcEC1Ev", ""),
            ("_RNCNvCs1234_4bank3pay0", "bank"),
        ] {
            assert_eq!(longest_identifier(&CodeFile::readable(symbol)), expected, "{symbol}");
        }
    }
}
