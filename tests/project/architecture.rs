//! Checks the rules about the source that the compiler does not enforce: layers inside a crate, import cycles, unique type
//! names, where time and randomness enter, and the bounds on attributes that weaken the boundaries between crates.
//!
//! The tests read the text of `src` and `crates/*/*/src`. An import is any path that begins with `crate::`, `super::` or
//! `self::`, also inside a function. Comments are ignored. Paths that a macro generates are not seen.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// The top-level modules of a crate, from the lowest layer to the highest. A module imports only from lower layers.
type Layers = &'static [&'static [&'static str]];

const LAYERS: &[(&str, Layers)] = &[
    (
        "crates/shared/core/src",
        &[
            &["base"],
            &["checks", "finding"],
            &["wording", "store"],
            &["fault", "framing", "ip", "ledger"],
            &["http", "http_request", "wire"],
            &["machine"],
            &["trace"],
            &["addresses", "gateway", "late_output", "node_options", "run_directory"],
        ],
    ),
    ("crates/main/checker/src", &[&["history"], &["consistency"], &["workload"]]),
    (
        "crates/main/protocols/src",
        &[
            &["client", "messages", "server_bug"],
            &["invariants", "replicated"],
            &["gossip", "multi_paxos", "raft"],
            &["malformed_message_tests", "node"],
        ],
    ),
    (
        "crates/tools/explore/src",
        &[
            &["switches", "planted", "error"],
            &["action"],
            &["plan"],
            &["run"],
            &["faults"],
            &["nemesis"],
            &["episodes", "sweep"],
            &["shrink"],
            &["failing_schedule", "crash_points"],
            &["search", "scope"],
            &["invariant_tests"],
        ],
    ),
    ("src/bin/master", &[&["arguments"], &["shared"], &["subcommands"]]),
];

/// The largest number of files that may import each other in a cycle.
const LARGEST_CYCLE: usize = 3;

/// The names of public types that may be defined more than once.
const SHARED_NAMES: &[&str] = &[
    // splitbrain-script has these types for any commands, and splitbrain-commands has them for its own.
    "Script",
    "Statement",
];

/// The identifiers that bring in wall-clock time or randomness, each with the only files and directories that may use it.
const NONDETERMINISM: &[(&str, &[&str])] = &[
    // The output of standalone nodes is never compared. File times only tell a file from another one with its inode,
    // a user's file from one that a node has created, and whether a file is older than a wipe.
    (
        "SystemTime",
        &[
            "crates/main/process/src/file_clock.rs",
            "crates/main/process/src/storage.rs",
            "crates/unmodified/container/src/linux/old_files.rs",
            "crates/unmodified/container/src/wipe_findings.rs",
            "crates/unmodified/disk/src/outside.rs",
            "crates/shared/os/src/platform",
            "crates/tools/standalone/src/node/system.rs",
        ],
    ),
    // The duration of golden tests and the progress of a search are only displayed. The supervisor enforces the step timeout.
    (
        "Instant::now",
        &[
            "crates/tools/standalone/src/node/system.rs",
            "crates/main/orchestrator/src/hosts/wall_clock.rs",
            "crates/unmodified/supervisor",
            "crates/tools/explore/src/search/shrinking.rs",
            "crates/tools/explore/src/sweep/run.rs",
            "crates/main/golden/src/wall_time.rs",
            "crates/shared/os/src/file_lock.rs",
            "src/bin/master/shared/search_progress.rs",
        ],
    ),
    // Runs wait for each other's locks on golden files and images. A wipe waits for the next file time.
    (
        "thread::sleep",
        &[
            "crates/shared/sys/src/linux/fork.rs",
            "crates/unmodified/container/src/removal.rs",
            "crates/shared/os/src/platform/posix",
            "crates/main/process/src/listener.rs",
            "crates/main/process/src/pipes/ending.rs",
            "crates/main/process/src/file_clock.rs",
            "crates/main/process/src/signals.rs",
            "crates/main/process/src/stacks/collector.rs",
            "crates/main/orchestrator/src/hosts/waits.rs",
            "crates/unmodified/supervisor",
            "crates/shared/os/src/file_lock.rs",
        ],
    ),
    // Virtual time is measured in `Span`.
    (
        "time::Duration",
        &[
            "crates/shared/sys/src/linux/fork.rs",
            "crates/unmodified/container",
            "crates/tools/debug",
            "crates/shared/os/src/file_lock.rs",
            "crates/shared/os/src/platform",
            "crates/tools/explore/src/search/processes.rs",
            "crates/tools/explore/src/search/shrinking.rs",
            "crates/tools/explore/src/sweep/overview.rs",
            "crates/tools/explore/src/sweep/run.rs",
            "crates/main/process",
            "crates/main/orchestrator/src/hosts",
            "crates/unmodified/supervisor",
            "crates/shared/sys/src/linux/cpu_clocks.rs",
            "crates/main/console",
            "crates/main/golden",
            "crates/tools/grade",
            "crates/tools/standalone",
            "src/bin",
        ],
    ),
    (
        "getrandom::",
        &["crates/shared/os/src/platform/posix/descendants.rs", "crates/tools/standalone/src/node/system.rs"],
    ),
    ("thread_rng", &[]),
    ("RandomState", &[]),
    ("HashMap", &[]),
    ("HashSet", &[]),
];

/// The only crate that may contain unsafe code.
const UNSAFE_CRATE: &str = "crates/shared/sys";

/// A module or item, from the root of its crate: `["hosts", "memory"]`.
type ItemPath = Vec<String>;

/// The files that each file imports.
type ImportGraph = BTreeMap<String, BTreeSet<String>>;

struct SourceFile {
    /// The path in the repository: `crates/main/orchestrator/src/replay.rs`.
    name: String,
    /// The directory of the crate's `lib.rs` or `main.rs`: `crates/main/orchestrator/src`.
    crate_root: String,
    text: String,
    /// The text without comments.
    code: String,
}

impl SourceFile {
    fn new(name: &str, text: &str) -> Self {
        let depth = if name.starts_with("crates/") {
            4
        } else if name.starts_with("src/bin/") {
            3
        } else {
            1
        };
        let crate_root = name.split('/').take(depth).collect::<Vec<_>>().join("/");
        Self { name: name.to_owned(), crate_root, text: text.to_owned(), code: without_comments(text) }
    }

    /// Returns the path of the file's module, which is empty for `lib.rs` and `main.rs`.
    fn module(&self) -> ItemPath {
        let path = self.name[self.crate_root.len() + 1..].trim_end_matches(".rs").trim_end_matches("/mod");
        path.split('/').filter(|_| path != "lib" && path != "main").map(str::to_owned).collect()
    }

    fn is_test(&self) -> bool {
        self.module().iter().any(|part| part.ends_with("tests"))
    }

    /// Returns the code without the unit tests at its end.
    fn product_code(&self) -> &str {
        if self.is_test() { "" } else { self.code.split("\nmod tests {").next().unwrap_or_default() }
    }

    /// Returns the paths that the product code imports, except in `pub use`.
    fn imports(&self) -> Vec<ItemPath> {
        let code = self.product_code();
        let starts = ["crate::", "super::", "self::"].into_iter().flat_map(|start| code.match_indices(start));
        let is_import = |at: &usize| {
            let before = &code[..*at];
            let statement = before.rsplit([';', '}']).next().unwrap_or_default();
            !before.ends_with(|character| is_in_identifier(character) || character == ':')
                && !statement.trim_start().starts_with("pub use")
        };
        let paths = starts.map(|(at, _)| at).filter(is_import).flat_map(|at| expand(&code[at..]));
        paths.map(|path| self.resolve(path)).collect()
    }

    /// Returns the paths that the file re-exports with `pub use`.
    fn reexports(&self) -> Vec<ItemPath> {
        let paths = self.product_code().split("pub use ").skip(1).flat_map(expand);
        paths.map(|path| self.resolve(path)).collect()
    }

    /// Makes a path that occurs in this file absolute.
    fn resolve(&self, path: ItemPath) -> ItemPath {
        let mut resolved = self.module();
        for part in path {
            match part.as_str() {
                "crate" => resolved.clear(),
                "super" => resolved.truncate(resolved.len().saturating_sub(1)),
                _ => resolved.push(part),
            }
        }
        resolved
    }
}

/// Removes everything from `//` to the end of its line.
fn without_comments(text: &str) -> String {
    let mut code = String::new();
    let mut rest = text;
    // In an unoptimized build, searching for a character is much faster than searching for a string.
    while let Some((before, after)) = rest.split_once('/') {
        code.push_str(before);
        if after.starts_with('/') {
            rest = &after[after.find('\n').unwrap_or(after.len())..];
        } else {
            code.push('/');
            rest = after;
        }
    }
    code + rest
}

fn is_in_identifier(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

fn has_word(text: &str, word: &str) -> bool {
    let is_whole =
        |at: usize| !text[..at].ends_with(is_in_identifier) && !text[at + word.len()..].starts_with(is_in_identifier);
    text.match_indices(word).any(|(at, _)| is_whole(at))
}

/// Expands the path at the beginning of a text: `a::{b, c::D}` becomes `a::b` and `a::c::D`.
fn expand(text: &str) -> Vec<ItemPath> {
    let end = text.find(|character| !is_in_identifier(character)).unwrap_or(text.len());
    let (first, rest) = text.split_at(end);
    if let Some(list) = rest.strip_prefix('{').filter(|_| first.is_empty()) {
        let (mut depth, mut from, mut paths) = (0, 0, Vec::new());
        for (at, character) in list.char_indices() {
            // Splits the list at its own commas, and not at those of inner lists.
            match character {
                '{' => depth += 1,
                ',' | '}' if depth == 0 => {
                    paths.extend(expand(list[from..at].trim_start()));
                    from = at + 1;
                    if character == '}' {
                        break;
                    }
                }
                '}' => depth -= 1,
                _ => {}
            }
        }
        return paths;
    }
    if first.is_empty() {
        return vec![Vec::new()];
    }
    let tails = rest.strip_prefix("::").map_or_else(|| vec![Vec::new()], expand);
    let head = (first != "self").then(|| first.to_owned());
    tails.into_iter().map(|tail| head.iter().cloned().chain(tail).collect()).collect()
}

fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

fn read(path: &str) -> String {
    fs::read_to_string(in_repository(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// Returns the sorted entries of a directory, as paths in the repository.
fn entries(directory: &str) -> BTreeSet<String> {
    let entries = fs::read_dir(in_repository(directory)).unwrap();
    entries.map(|entry| format!("{directory}/{}", entry.unwrap().file_name().display())).collect()
}

/// Returns the directories of all crates: `crates/GROUP/NAME`.
fn crate_directories() -> Vec<String> {
    let groups = entries("crates").into_iter().filter(|entry| in_repository(entry).is_dir());
    groups.flat_map(|group| entries(&group)).collect()
}

/// Returns the source files of the root package and of all crates.
fn source_files() -> &'static [SourceFile] {
    static FILES: LazyLock<Vec<SourceFile>> = LazyLock::new(read_source_files);
    &FILES
}

fn read_source_files() -> Vec<SourceFile> {
    let mut pending: Vec<_> = crate_directories().iter().map(|directory| format!("{directory}/src")).collect();
    pending.push("src".to_owned());
    let mut files = Vec::new();
    while let Some(path) = pending.pop() {
        if in_repository(&path).is_dir() {
            pending.extend(entries(&path));
        } else if path.ends_with(".rs") {
            files.push(SourceFile::new(&path, &read(&path)));
        }
    }
    assert!(files.len() > 400, "only {} source files were found", files.len());
    files
}

/// Returns `FILE:LINE` for each line of code that contains `text` and matches.
fn lines_with(text: &str, matches: impl Fn(&SourceFile, &str) -> bool) -> Vec<String> {
    let files = source_files().iter().filter(|file| file.code.contains(text));
    let lines = files.flat_map(|file| (1..).zip(file.code.lines()).map(move |line| (file, line)));
    let matching = lines.filter(|(file, (_, line))| line.contains(text) && matches(file, line));
    matching.map(|(file, (number, _))| format!("{}:{number}", file.name)).collect()
}

#[track_caller]
fn assert_none(rule: &str, violations: &[String]) {
    assert!(violations.is_empty(), "{rule}:\n{}", violations.join("\n"));
}

#[test]
fn modules_import_only_from_lower_layers() {
    let (files, mut violations, mut imports) = (source_files(), Vec::new(), 0);
    for (crate_root, layers) in LAYERS {
        let layer = |module: &str| layers.iter().position(|layer| layer.contains(&module));
        let mut modules = BTreeSet::new();
        for file in files.iter().filter(|file| file.crate_root == *crate_root) {
            let Some(module) = file.module().into_iter().next() else { continue };
            for imported in file.imports().iter().chain(&file.reexports()).filter_map(|path| path.first()) {
                imports += 1;
                // An item of `lib.rs` has no layer.
                if *imported != module && layer(imported).is_some() && layer(imported) >= layer(&module) {
                    violations.push(format!("{}: `{module}` imports `{imported}`", file.name));
                }
            }
            modules.insert(module);
        }
        let listed: BTreeSet<_> = layers.concat().into_iter().map(str::to_owned).collect();
        assert_eq!(modules, listed, "the modules of {crate_root} differ from those in `LAYERS`");
    }
    assert!(imports > 1_000, "only {imports} imports were found");
    assert_none("a module may import only from lower layers", &violations);
}

#[test]
fn imports_are_resolved_from_the_crate_root() {
    let text = "use crate::a::{self, b::{C, D}};\nuse super::super::e::F; // crate::g\npub use self::h::I;\n\
                fn f() { other_crate::j(); super::k(); }\nmod tests {\n    use crate::l;\n}";
    let file = SourceFile::new("crates/main/orchestrator/src/x/y.rs", text);
    let joined = |paths: Vec<ItemPath>| paths.iter().map(|path| path.join("::")).collect::<Vec<_>>();
    assert_eq!(joined(file.imports()), ["a", "a::b::C", "a::b::D", "e::F", "x::k"]);
    assert_eq!(joined(file.reexports()), ["x::y::h::I"]);
}

/// Returns the imports between the files of one crate. A re-exported name counts as an import of the file that defines it.
fn import_graph(files: &[&SourceFile]) -> ImportGraph {
    let by_module: BTreeMap<_, _> = files.iter().map(|file| (file.module(), &file.name)).collect();
    let mut origins = BTreeMap::<ItemPath, ItemPath>::new();
    for file in files {
        for origin in file.reexports() {
            origins.insert(file.module().into_iter().chain(origin.last().cloned()).collect(), origin);
        }
    }
    let defining_file = |mut path: ItemPath| {
        while let Some(origin) = (1..=path.len()).find_map(|end| origins.get(&path[..end]))
            && !path.starts_with(origin)
        {
            path.clone_from(origin);
        }
        (0..=path.len()).rev().find_map(|end| by_module.get(&path[..end])).map(|name| (*name).clone())
    };
    let edges = |file: &&SourceFile| {
        let imported = file.imports().into_iter().filter_map(defining_file);
        (file.name.clone(), imported.filter(|other| *other != file.name).collect())
    };
    files.iter().map(edges).collect()
}

/// Returns all files that a file imports, directly or indirectly.
fn reached(imports: &ImportGraph, from: &str) -> BTreeSet<String> {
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
fn largest_cycle(imports: &ImportGraph) -> BTreeSet<String> {
    let reached: BTreeMap<_, _> = imports.keys().map(|file| (file, reached(imports, file))).collect();
    let cycle = |file: &String| {
        let is_in_it = |other: &&String| reached.get(other).is_some_and(|back| back.contains(file));
        reached[file].iter().filter(is_in_it).cloned().collect::<BTreeSet<_>>()
    };
    imports.keys().map(cycle).max_by_key(BTreeSet::len).unwrap_or_default()
}

#[test]
fn import_cycles_are_small() {
    let files = source_files();
    let mut crates = BTreeMap::<_, Vec<_>>::new();
    for file in files {
        crates.entry(&file.crate_root).or_default().push(file);
    }
    let cycles = crates.values().map(|files| largest_cycle(&import_graph(files)));
    let large: Vec<_> = cycles.filter(|cycle| cycle.len() > LARGEST_CYCLE).map(|cycle| format!("{cycle:?}")).collect();
    assert_none(&format!("at most {LARGEST_CYCLE} files may import each other"), &large);
}

#[test]
fn a_cycle_through_a_reexport_is_found() {
    let files = [
        SourceFile::new("src/lib.rs", "pub use b::B;"),
        SourceFile::new("src/a.rs", "use crate::B;"),
        SourceFile::new("src/b.rs", "use super::c::C;"),
        SourceFile::new("src/c.rs", "use crate::B;"),
    ];
    let cycle = largest_cycle(&import_graph(&files.each_ref()));
    assert_eq!(Vec::from_iter(cycle), ["src/b.rs", "src/c.rs"]);
}

/// A public type name has one meaning in all libraries.
#[test]
fn public_type_names_are_unique() {
    let files = source_files();
    let mut definitions = BTreeMap::<_, BTreeSet<_>>::new();
    // Each architecture defines the same names.
    for file in files.iter().filter(|file| !file.name.starts_with("src/bin/") && !file.name.contains("/arch/arm64")) {
        for line in file.product_code().lines() {
            let keywords = ["pub struct ", "pub enum ", "pub trait ", "pub type "];
            let Some(rest) = keywords.iter().find_map(|keyword| line.strip_prefix(keyword)) else { continue };
            let name = rest.split(|character| !is_in_identifier(character)).next().unwrap();
            definitions.entry(name).or_default().insert(&file.name);
        }
    }
    assert!(definitions.len() > 200, "only {} types were found", definitions.len());
    definitions.retain(|_, files| files.len() > 1);
    for name in SHARED_NAMES {
        assert!(definitions.remove(name).is_some(), "`{name}` is unique: remove it from `SHARED_NAMES`");
    }
    assert!(definitions.is_empty(), "several types have the same name: {definitions:#?}");
}

#[test]
fn time_and_randomness_enter_in_few_files() {
    let (files, mut violations) = (source_files(), Vec::new());
    // `time::{Duration, Instant}` counts as a use of `time::Duration`.
    let codes: Vec<_> = files.iter().map(|file| (file, file.code.replace("::{", "::"))).collect();
    let is_in = |file: &SourceFile, place: &str| Path::new(&file.name).starts_with(place);
    for (identifier, allowed) in NONDETERMINISM {
        let users: Vec<_> = codes.iter().filter(|(_, code)| code.contains(identifier)).map(|(file, _)| *file).collect();
        let misplaced = users.iter().filter(|file| !allowed.iter().any(|place| is_in(file, place)));
        violations.extend(misplaced.map(|file| format!("{}: `{identifier}` belongs in {allowed:?}", file.name)));
        let stale = allowed.iter().filter(|place| !users.iter().any(|file| is_in(file, place)));
        violations.extend(stale.map(|place| format!("{place} does not use `{identifier}`: remove the entry")));
    }
    assert_none("the source differs from `NONDETERMINISM`", &violations);
}

/// An item that users must not see belongs in a crate that the root does not re-export.
#[test]
fn few_items_are_hidden_from_the_documentation() {
    let hidden = lines_with("doc(hidden)", |_, _| true);
    assert!(hidden.len() <= 20, "at most 20 items may be `doc(hidden)`: {hidden:#?}");
}

/// Code that only the programs need belongs in an optional crate.
#[test]
fn little_code_depends_on_the_feature_programs() {
    let conditions = lines_with(r#"feature = "programs""#, |_, _| true);
    assert!(conditions.len() <= 10, "at most 10 conditions may name the feature `programs`: {conditions:#?}");
}

/// Elsewhere, a condition may only leave out a whole module or crate, or replace a single syscall.
#[test]
fn little_code_outside_the_platform_module_depends_on_the_operating_system() {
    let conditions = lines_with("target_os", |file, _| !file.name.contains("/platform/"));
    assert!(conditions.len() <= 25, "add a method to `Platform` instead: {conditions:#?}");
}

/// The supervisor's `lib.rs` only leaves out the whole crate.
#[test]
fn only_the_arch_modules_name_an_architecture_or_a_register() {
    const NAMES: [&str; 7] = ["target_arch", "x86_64", "aarch64", "iced_x86", "rip", "rsp", "rax"];
    let is_exempt =
        |file: &SourceFile| file.name.contains("/arch/") || file.name == "crates/unmodified/supervisor/src/lib.rs";
    let mut violations = Vec::new();
    for file in source_files().iter().filter(|file| !is_exempt(file)) {
        let named = NAMES.iter().filter(|name| has_word(&file.code, name));
        violations.extend(named.map(|name| format!("{}: `{name}`", file.name)));
    }
    assert_none("move this into `arch/`", &violations);
    assert!(has_word("script.rip;", "rip") && !has_word("strip ripe", "rip"));
}

/// Every command gets the `Experiment`, so a field of it is a note from any command to any other.
#[test]
fn the_experiment_has_few_fields_and_all_are_private() {
    const MAX_FIELDS: usize = 19;
    let code = without_comments(&read("crates/main/commands/src/state.rs"));
    let (_, rest) = code.split_once("pub struct Experiment {").expect("the struct is there");
    let lines = rest.lines().map(str::trim).take_while(|line| *line != "}");
    let fields: Vec<_> = lines.filter(|line| !line.is_empty()).collect();
    assert!((1..=MAX_FIELDS).contains(&fields.len()), "give the new fact to the part that owns it: {fields:#?}");
    assert!(!fields.iter().any(|field| field.starts_with("pub")), "{fields:#?}");
}

#[test]
fn no_module_allows_dead_code() {
    let is_blanket = |file: &&SourceFile| {
        let code = file.product_code();
        code.match_indices("allow(").chain(code.match_indices("expect(")).any(|(at, _)| {
            let Some((_, attribute_start)) = code[..at].rsplit_once('#') else { return false };
            let Some((lints, rest)) = code[at..].split_once(")]") else { return false };
            let mut lints = lints.split(|character| !is_in_identifier(character));
            let item = rest.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#'));
            let is_module = item.is_some_and(|item| item.split(' ').take(2).any(|word| word == "mod"));
            !attribute_start.contains(']')
                && lints.any(|lint| lint == "dead_code" || lint == "unused")
                && (attribute_start.starts_with('!') || is_module)
        })
    };
    let files: Vec<_> = source_files().iter().filter(is_blanket).map(|file| file.name.clone()).collect();
    assert_none("`dead_code` may be allowed only for single items", &files);
}

/// A packaged crate contains only its own directory.
#[test]
fn no_path_attribute_leaves_its_crate() {
    let leaves = |file: &SourceFile, line: &str| {
        let Some((_, rest)) = line.split_once("#[path = \"") else { return false };
        let target = in_repository(&file.name).with_file_name(rest.split('"').next().unwrap());
        let crate_root = in_repository(&file.crate_root).canonicalize().unwrap();
        !target.canonicalize().is_ok_and(|target| target.starts_with(crate_root))
    };
    assert_none("`#[path]` must stay inside its crate", &lines_with("#[path", leaves));
}

#[test]
fn only_one_crate_may_contain_unsafe_code() {
    assert!(read("Cargo.toml").contains("[workspace.lints.rust]\nunsafe_code = \"forbid\""));
    let packages = crate_directories().into_iter().chain(entries("tests/support")).chain([".".to_owned()]);
    let manifests = packages.filter(|package| package != UNSAFE_CRATE).map(|package| format!("{package}/Cargo.toml"));
    let without_lints: Vec<_> = manifests
        .filter(|manifest| in_repository(manifest).exists() && !read(manifest).contains("[lints]\nworkspace = true"))
        .collect();
    assert_none("each package must inherit the lints of the workspace", &without_lints);
}

#[test]
fn the_architecture_page_lists_every_crate() {
    let page = read("docs/developers/architecture.md");
    let has_row = |directory: &str| page.contains(&format!("\n| [{}](", directory.rsplit('/').next().unwrap()));
    let missing: Vec<_> = crate_directories().into_iter().filter(|directory| !has_row(directory)).collect();
    assert_none("the table in docs/developers/architecture.md lacks", &missing);
}

#[test]
fn every_file_begins_with_a_doc_comment() {
    let files = source_files().iter().filter(|file| !file.text.starts_with("//! "));
    assert_none("a file must begin with its purpose", &files.map(|file| file.name.clone()).collect::<Vec<_>>());
}

/// A file that no `mod` declares is not compiled, and its tests never run.
#[test]
fn every_file_is_a_module() {
    let files = source_files();
    let by_module: BTreeMap<_, _> = files.iter().map(|file| ((&file.crate_root, file.module()), file)).collect();
    let is_declared = |file: &SourceFile| {
        let mut parent = file.module();
        let Some(name) = parent.pop() else { return true };
        by_module.get(&(&file.crate_root, parent)).is_some_and(|parent| {
            parent.code.contains(&format!("mod {name};")) || parent.code.contains(&format!("path = \"{name}"))
        })
    };
    let undeclared: Vec<_> = files.iter().filter(|file| !is_declared(file)).map(|file| file.name.clone()).collect();
    assert_none("no `mod` declares", &undeclared);
}

#[test]
fn only_tools_depend_on_tools() {
    let (tools, others): (Vec<_>, Vec<_>) =
        crate_directories().into_iter().partition(|directory| directory.starts_with("crates/tools/"));
    let uses_a_tool = |directory: &String| {
        let manifest = read(&format!("{directory}/Cargo.toml"));
        tools.iter().any(|tool| manifest.contains(&tool.replace("crates/tools/", "\nsplitbrain-")))
    };
    assert!(!tools.is_empty());
    let users: Vec<_> = others.into_iter().filter(uses_a_tool).collect();
    assert_none("a crate below the tools must not depend on one", &users);
}
