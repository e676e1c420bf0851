//! Checks rules about the whole source: which module may import which, no large import cycles between files, one
//! meaning for each type name, and where time and randomness may enter.
//!
//! The tests read the text of the source. An import is any path that begins with `crate::`, `super::` or `self::` (or with
//! the name of one of our packages), also inside a function. Comments are ignored. Paths that a macro generates are not seen.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// A module of the library, with its layer. Layer 0 is the lowest.
struct Module {
    name: &'static str,
    layer: u32,
    /// The modules of the same layer that this one may import.
    beside: &'static [&'static str],
}

const fn module(name: &'static str, layer: u32, beside: &'static [&'static str]) -> Module {
    Module { name, layer, beside }
}

/// All modules. A module imports from lower layers, and within its own layer only what is listed.
const MODULES: &[Module] = &[
    module("base", 0, &[]),
    module("series", 0, &[]), // only in tests
    module("wording", 0, &["base"]),
    module("fault", 0, &["base", "wording"]),
    module("store", 0, &["base"]),
    module("ledger", 0, &["base", "store"]),
    module("wire", 0, &["base", "store", "ledger"]),
    module("machine", 0, &["base", "store", "wire"]),
    module("protocol", 1, &[]),
    module("client", 1, &[]),
    module("trace", 1, &[]),
    module("script", 1, &[]),
    module("gateway", 1, &[]),
    module("history", 1, &["trace"]),
    module("checker", 1, &["history", "trace"]),
    module("workload", 1, &["checker", "history", "trace"]),
    module("node", 2, &[]),
    module("container", 2, &[]),
    module("supervisor", 2, &["container", "node"]),
    module("realtime", 2, &["node"]),
    module("network", 2, &[]),
    module("cluster", 3, &[]),
    module("experiment", 4, &[]),
    module("diagram", 4, &[]),
    module("console", 5, &[]),
    module("explore", 5, &[]),
    module("golden", 5, &["console"]),
    module("by_hand", 5, &["console"]),
    module("grade", 6, &[]),
    module("library", 6, &[]),
    module("bin", 7, &[]),
];

/// The largest number of files of one module that may import each other in a cycle.
const LARGEST_RING: usize = 3;

/// The names of public types that may occur in several modules, because each module needs that name.
const SHARED_NAMES: &[&str] = &[
    // `script` has these types for any commands, and `experiment` has them for its own.
    "Script",
    "Statement",
];

/// The words that let wall-clock time or randomness in, each with the only files that may use it.
const ENTRANCES: &[(&str, &[&str])] = &[
    // Servers and clients in real time, whose output is never compared. File times identify moved files, for a warning.
    ("SystemTime", &["realtime/system.rs", "cluster/hosts/moved_files.rs"]),
    // golden: how long scripts took. explore: the progress of a search. Both are only shown to people. supervisor: how long
    // a program computes, which ends at the limit of a step.
    (
        "Instant::now",
        &[
            "bin/master/search_progress.rs",
            "cluster/hosts/wall_clock.rs",
            "golden/wall_time.rs",
            "realtime/system.rs",
            "supervisor/watch.rs",
        ],
    ),
    ("thread_rng", &[]),
    ("HashMap", &[]),
    ("HashSet", &[]),
    // golden: waits for another runner that writes the same golden files.
    (
        "thread::sleep",
        &[
            "cluster/hosts/interruption/signals.rs",
            "cluster/hosts/listener.rs",
            "cluster/hosts/pipes.rs",
            "cluster/hosts/waits.rs",
            "golden/wall_time.rs",
            "container/removal.rs",
            "supervisor/watch.rs",
        ],
    ),
    (
        "time::Duration",
        &[
            "bin/master/check_process.rs",
            "bin/master/common.rs",
            "bin/master/search_progress.rs",
            "cluster/hosts/interruption/signals.rs",
            "cluster/hosts/listener.rs",
            "cluster/hosts/pipes.rs",
            "cluster/hosts/process.rs",
            "cluster/hosts/waits.rs",
            "cluster/hosts/wall_clock.rs",
            "cluster/hosts/wall_limit.rs",
            "cluster/hosts/watchdog.rs",
            "console/terminal.rs",
            "grade/job.rs",
            "container/relay.rs",
            "container/removal.rs",
            "by_hand/console/client.rs",
            "realtime/system.rs",
            "supervisor/watch.rs",
        ],
    ),
];

/// A source file.
struct SourceFile {
    /// The path below `src`: `cluster/replay.rs`.
    name: String,
    /// The lines without comments.
    lines: Vec<String>,
}

impl SourceFile {
    /// Returns the module that contains the file. `None` for `lib.rs`.
    fn module(&self) -> Option<&'static Module> {
        let first = self.path().into_iter().next()?;
        MODULES.iter().find(|module| module.name == first)
    }

    /// Returns the file without the tests at its end.
    fn without_tests(&self) -> Self {
        let is_code = |line: &&String| *line != "mod tests {";
        Self { name: self.name.clone(), lines: self.lines.iter().take_while(is_code).cloned().collect() }
    }

    /// Returns the path of the file's module: `["cluster", "replay"]`, and `["cluster"]` for `cluster/mod.rs`. The
    /// packages are seen as the library exports them: `core/base` is `["base"]`.
    fn path(&self) -> Vec<String> {
        let path = self.name.trim_start_matches("core/").trim_end_matches(".rs").trim_end_matches("/mod");
        path.split('/').filter(|part| *part != "lib").map(str::to_owned).collect()
    }

    /// Returns the imported paths, each from the root of the crate. Re-exports with `pub use` are left out.
    fn imports(&self) -> Vec<Vec<String>> {
        let root = if self.name.starts_with("bin/") { "splitbrain" } else { "crate" };
        let text = self.lines.join("\n");
        let mut found = Vec::new();
        for start in [root, "splitbrain_core", "super", "self"] {
            for (at, _) in text.match_indices(&format!("{start}::")) {
                let before = &text[..at];
                let is_word = before.ends_with(|letter: char| letter.is_alphanumeric() || "_:".contains(letter));
                let statement = before.rsplit([';', '}']).next().unwrap_or_default();
                if is_word || statement.trim_start().starts_with("pub use") {
                    continue;
                }
                let above = match start {
                    "super" => self.path()[..self.path().len().saturating_sub(1)].to_vec(),
                    "self" => self.path(),
                    "crate" if self.name.starts_with("realtime/") => vec!["realtime".to_owned()],
                    _ => Vec::new(),
                };
                for path in expand(&text[at + start.len() + 2..]) {
                    found.push(above.iter().cloned().chain(path).collect());
                }
            }
        }
        found
    }
}

/// Expands the path at the beginning of a text: `a::{b, c::D}` becomes `a::b` and `a::c::D`.
fn expand(text: &str) -> Vec<Vec<String>> {
    let end = text.find(|letter: char| !letter.is_alphanumeric() && letter != '_').unwrap_or(text.len());
    let (first, rest) = text.split_at(end);
    if let Some(list) = rest.strip_prefix('{').filter(|_| first.is_empty()) {
        let (mut depth, mut from, mut paths) = (0, 0, Vec::new());
        for (at, letter) in list.char_indices() {
            // Splits the list at its own commas, and not at those of inner lists.
            match letter {
                '{' => depth += 1,
                ',' | '}' if depth == 0 => {
                    paths.extend(expand(list[from..at].trim_start()));
                    from = at + 1;
                    if letter == '}' {
                        break;
                    }
                }
                '}' => depth -= 1,
                _ => {}
            }
        }
        return paths;
    }
    if first.is_empty() || first == "self" {
        return vec![Vec::new()];
    }
    let behind = rest.strip_prefix("::").map_or_else(|| vec![Vec::new()], expand);
    behind.into_iter().map(|path| std::iter::once(first.to_owned()).chain(path).collect()).collect()
}

fn source() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("src")
}

/// Returns all source files, sorted by name.
fn source_files() -> Vec<SourceFile> {
    let mut files = Vec::new();
    let mut folders = vec![source()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let name = path.strip_prefix(source()).unwrap().display().to_string();
                let text = fs::read_to_string(&path).unwrap();
                files.push(SourceFile { name, lines: text.lines().map(without_comment).collect() });
            }
        }
    }
    files.sort_by(|one, other| one.name.cmp(&other.name));
    files
}

fn without_comment(line: &str) -> String {
    line.split("//").next().unwrap_or_default().to_owned()
}

/// Returns why `importer` may not import `imported`, or `None` if it may.
fn objection(importer: &Module, imported: &str) -> Option<String> {
    let Some(imported) = MODULES.iter().find(|module| module.name == imported) else {
        return Some(format!("`{imported}` is not in the list of modules"));
    };
    let allowed = importer.name == imported.name
        || imported.layer < importer.layer
        || imported.layer == importer.layer && importer.beside.contains(&imported.name);
    (!allowed).then(|| {
        format!(
            "`{}` (layer {}) may not import `{}` (layer {})",
            importer.name, importer.layer, imported.name, imported.layer
        )
    })
}

#[test]
fn imports_go_downward_only() {
    let mut objections = Vec::new();
    let mut seen = 0;
    for file in source_files() {
        let Some(importer) = file.module() else { continue };
        for imported in file.imports().iter().filter_map(|path| path.first()) {
            // A binary may import a function or type from `lib.rs`, such as `splitbrain::run`, which is no module.
            let is_item = importer.name == "bin" && MODULES.iter().all(|module| module.name != imported);
            seen += 1;
            objections.extend(
                objection(importer, imported).filter(|_| !is_item).map(|why| format!("src/{}: {why}", file.name)),
            );
        }
    }
    assert!(seen > 1_000, "only {seen} imports were found: the test sees too little");
    assert!(objections.is_empty(), "{}", objections.join("\n"));
}

#[test]
fn an_import_upward_is_objected_to() {
    let module = |name: &str| MODULES.iter().find(|module| module.name == name).unwrap();
    assert!(objection(module("base"), "store").is_some());
    assert!(objection(module("protocol"), "client").is_some());
    assert!(objection(module("network"), "cluster").is_some());
    assert!(objection(module("cluster"), "network").is_none());
}

#[test]
fn every_file_belongs_to_a_module() {
    for file in source_files() {
        assert!(file.path().is_empty() || file.module().is_some(), "src/{} is in no module of the list", file.name);
    }
}

/// Returns for each file of a module which files it imports. A name that a `mod.rs` re-exports counts as an import of
/// the file that defines it.
fn imports_between(files: &[&SourceFile]) -> BTreeMap<String, BTreeSet<String>> {
    let by_path: BTreeMap<_, _> = files.iter().map(|file| (file.path(), file.name.clone())).collect();
    let handed_on: BTreeMap<_, _> = files
        .iter()
        .flat_map(|file| {
            let text = file.lines.join("\n");
            let statements: Vec<_> = text.split(';').map(|one| one.trim().to_owned()).collect();
            let uses = statements.into_iter().filter_map(|one| one.strip_prefix("pub use ").map(expand));
            let own = file.path();
            uses.flatten().filter(|path| path.len() > 1).map(move |path| {
                let item = own.iter().chain(path.last()).cloned().collect::<Vec<_>>();
                let from = match path.split_first() {
                    Some((first, rest)) if first == "crate" => rest[..rest.len() - 1].to_vec(),
                    _ => own.iter().chain(&path[..path.len() - 1]).cloned().collect(),
                };
                (item, from)
            })
        })
        .collect();
    let file_of = |path: &[String]| {
        let mut path = path.to_vec();
        // Follows re-exports until a path leads to the file that defines the item.
        while let Some(from) = (1..=path.len()).find_map(|end| handed_on.get(&path[..end]))
            && !path.starts_with(from)
        {
            path = from.clone();
        }
        (1..=path.len()).rev().find_map(|end| by_path.get(&path[..end])).cloned()
    };
    let imported = |file: &&SourceFile| {
        let others = file.imports().into_iter().filter_map(|path| file_of(&path));
        (file.name.clone(), others.filter(|other| *other != file.name).collect())
    };
    files.iter().map(imported).collect()
}

/// Returns all files that a file imports, directly or indirectly.
fn reached(imports: &BTreeMap<String, BTreeSet<String>>, from: &str) -> BTreeSet<String> {
    let (mut reached, mut next) = (BTreeSet::new(), vec![from]);
    while let Some(file) = next.pop() {
        for other in imports.get(file).into_iter().flatten() {
            if reached.insert(other.clone()) {
                next.push(other);
            }
        }
    }
    reached
}

/// Returns the largest set of files that all import each other, directly or indirectly.
fn largest_ring(imports: &BTreeMap<String, BTreeSet<String>>) -> BTreeSet<String> {
    let reached: BTreeMap<_, _> = imports.keys().map(|file| (file, reached(imports, file))).collect();
    let ring = |file: &String| {
        let is_in_it = |other: &&String| reached.get(other).is_some_and(|back| back.contains(file));
        reached[file].iter().filter(is_in_it).cloned().collect::<BTreeSet<_>>()
    };
    imports.keys().map(ring).max_by_key(BTreeSet::len).unwrap_or_default()
}

#[test]
fn no_module_has_a_large_ring_of_files() {
    let files: Vec<_> = source_files().iter().map(SourceFile::without_tests).collect();
    let mut rings = Vec::new();
    for module in MODULES {
        let own: Vec<_> = files
            .iter()
            .filter(|file| file.module().is_some_and(|one| one.name == module.name) && !file.name.contains("tests"))
            .collect();
        let ring = largest_ring(&imports_between(&own));
        if ring.len() > LARGEST_RING {
            let ring: Vec<_> = ring.into_iter().collect();
            rings.push(format!("src/{}: {} files import each other: {}", module.name, ring.len(), ring.join(", ")));
        }
    }
    assert!(rings.is_empty(), "{}", rings.join("\n"));
}

#[test]
fn a_ring_is_found() {
    let imports = |pairs: &[(&str, &str)]| {
        let mut imports = BTreeMap::<String, BTreeSet<String>>::new();
        for (from, to) in pairs {
            imports.entry((*from).to_owned()).or_default().insert((*to).to_owned());
        }
        imports
    };
    assert_eq!(largest_ring(&imports(&[("a", "b"), ("b", "c"), ("c", "d"), ("d", "b")])).len(), 3);
    assert_eq!(largest_ring(&imports(&[("a", "b"), ("b", "c")])).len(), 0);
    assert_eq!(
        expand("a::{self, b::{C, D}, e::F};"),
        [vec!["a"], vec!["a", "b", "C"], vec!["a", "b", "D"], vec!["a", "e", "F"]]
    );
}

/// A public type name has one meaning in the whole source.
#[test]
fn no_public_type_name_stands_in_two_modules() {
    let mut places = BTreeMap::<String, BTreeSet<String>>::new();
    for file in source_files().iter().filter(|file| !file.name.starts_with("bin/") && !file.name.contains("tests")) {
        for line in &file.lines {
            let Some(item) = line.strip_prefix("pub ") else { continue };
            let keyword = ["struct ", "enum ", "trait ", "type "].iter().find_map(|keyword| item.strip_prefix(keyword));
            let Some(rest) = keyword else { continue };
            let name = rest.split(|letter: char| !letter.is_alphanumeric() && letter != '_').next().unwrap();
            places.entry(name.to_owned()).or_default().insert(format!("src/{}", file.name));
        }
    }
    assert!(places.len() > 200, "only {} types were found: the test sees too little", places.len());
    let twice =
        |(name, files): &(&String, &BTreeSet<String>)| files.len() > 1 && !SHARED_NAMES.contains(&name.as_str());
    let twice: Vec<_> = places.iter().filter(twice).map(|(name, files)| format!("{name}: {files:?}")).collect();
    assert!(twice.is_empty(), "one name, several types:\n{}", twice.join("\n"));
    for name in SHARED_NAMES {
        assert!(places.get(*name).is_some_and(|files| files.len() > 1), "`{name}` needs no exception");
    }
}

#[test]
fn time_and_randomness_enter_in_few_files() {
    let mut found = Vec::new();
    for file in source_files() {
        for (number, line) in (1..).zip(&file.lines) {
            for (word, allowed) in ENTRANCES {
                if line.contains(word) && !allowed.contains(&file.name.as_str()) {
                    found.push(format!("src/{}:{number}: `{word}` belongs in {allowed:?}", file.name));
                }
            }
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

/// Every file begins with a sentence about its purpose.
#[test]
fn every_file_opens_with_a_sentence() {
    for file in source_files() {
        let text = fs::read_to_string(source().join(&file.name)).unwrap();
        assert!(text.starts_with("//! "), "src/{} opens without a sentence about itself", file.name);
    }
}

/// A doc comment that begins with "The same" sends its reader to the item above, and often further up.
#[test]
fn every_doc_comment_stands_alone() {
    // The texts of `--help` stand below each other, where a reader sees the one above.
    let files = source_files().into_iter().filter(|file| !file.name.starts_with("bin/master/arguments"));
    let dependent: Vec<_> = files
        .flat_map(|file| {
            let text = fs::read_to_string(source().join(&file.name)).unwrap();
            let is_dependent =
                |line: &str| ["/// The same", "//! The same"].iter().any(|begin| line.starts_with(begin));
            let lines = text.lines().map(str::trim_start).enumerate().filter(|(_, line)| is_dependent(line));
            lines.map(|(index, line)| format!("src/{}:{}: {line}", file.name, index + 1)).collect::<Vec<_>>()
        })
        .collect();
    assert!(dependent.is_empty(), "say what the item does:\n{}", dependent.join("\n"));
}

/// Links in the documentation lead to existing files.
#[test]
fn the_manual_links_to_files_that_exist() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let pages = [root.to_owned(), root.join("docs")].into_iter().flat_map(|folder| fs::read_dir(folder).unwrap());
    let (mut links, mut dead) = (0, Vec::new());
    for page in pages.map(|entry| entry.unwrap().path()).filter(|path| path.extension().is_some_and(|end| end == "md"))
    {
        let text = fs::read_to_string(&page).unwrap();
        for link in text.split("](").skip(1).filter_map(|behind| behind.split([')', '#']).next()) {
            links += 1;
            if !link.is_empty() && !link.contains("://") && !page.parent().unwrap().join(link).exists() {
                dead.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(links > 100, "only {links} links were found: the test sees too little");
    assert!(dead.is_empty(), "{}", dead.join("\n"));
}

/// A file that no `mod` declares is not compiled, and its tests never run.
#[test]
fn every_file_is_a_module() {
    let declared = |file: &SourceFile| {
        let path = Path::new(&file.name);
        let name = if path.ends_with("mod.rs") { path.parent().unwrap() } else { path };
        let (folder, name) =
            (source().join(name).parent().unwrap().to_owned(), name.file_stem().unwrap().to_string_lossy());
        let above = [folder.join("mod.rs"), folder.join("lib.rs"), folder.join("main.rs"), folder.with_extension("rs")];
        let is_declared = |text: String| text.lines().any(|line| line.trim().ends_with(&format!("mod {name};")));
        above.into_iter().any(|above| fs::read_to_string(above).is_ok_and(is_declared))
    };
    let is_root = |file: &&SourceFile| ["lib.rs", "main.rs"].iter().any(|root| file.name.ends_with(root));
    let lost: Vec<_> = source_files().into_iter().filter(|file| !is_root(&file) && !declared(file)).collect();
    assert!(lost.is_empty(), "no `mod` names {:?}", lost.iter().map(|file| &file.name).collect::<Vec<_>>());
}
