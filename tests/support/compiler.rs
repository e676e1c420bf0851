//! Compiles the programs that tests run, and caches them in the target directory.
//!
//! The key of a program is its command, the compiler's version and the content of its sources. Threads and processes that
//! want the same program wait for one build. The system's headers and libraries are not in the key, and nothing is
//! evicted: `cargo clean` empties the cache.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::thread;

use nix::fcntl::{Flock, FlockArg};
use test_needs::needs;
use xxhash_rust::xxh3::xxh3_64;

use crate::support::binary::stdout_of;
use crate::support::files::files_below;

/// Returns the program that a command such as `cc -O2 tests/a.c -ldl` builds, or for `javac` the directory of classes.
///
/// The command names sources by their paths in the repository, and names no output. Tests share the result, so they
/// must not change it.
pub fn compiled(command: &str) -> PathBuf {
    compiled_from(command, &[])
}

/// Like [`compiled`], with files of these paths and contents in the compiler's working directory.
pub fn compiled_from(command: &str, files: &[(&str, &str)]) -> PathBuf {
    let (compiler, words) = command.split_once(' ').expect("a compiler and its arguments");
    let mut arguments = Vec::new();
    let mut sources = Vec::new();
    for word in words.split_whitespace() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(word);
        if path.is_file() {
            sources.extend(texts_of(&path));
            arguments.push(path);
        } else {
            arguments.push(word.into());
        }
    }
    let key = format!("{compiler} {:?} {arguments:?} {sources:?} {files:?}", version_of(compiler));
    let directory = cache().join(format!("{:016x}", xxh3_64(key.as_bytes())));
    fs::create_dir_all(&directory).expect("the target directory is writable");
    let lock = File::create(directory.join("lock")).expect("the target directory is writable");
    let _lock = Flock::lock(lock, FlockArg::LockExclusive).expect("the file system has locks");
    let program = directory.join("program");
    if !program.exists() {
        for (path, text) in files {
            let path = directory.join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        // An interrupted build must not leave half a program under the final name.
        let mut build = command_with_output(compiler, "unfinished");
        stdout_of(&build.args(arguments).current_dir(&directory).output().expect("the compiler starts"));
        fs::rename(directory.join("unfinished"), &program).unwrap();
    }
    program
}

fn cache() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join("programs")
}

/// Returns the start of a compiler's command line. For `go`, that includes the subcommand.
fn command_with_output(compiler: &str, output: &str) -> Command {
    let mut command = Command::new(compiler);
    match compiler {
        // Go would need a writable home directory, and ask git about the repository around the cache.
        "go" => command.args(["build", "-buildvcs=false", "-o"]).env("GOCACHE", cache().join("go")),
        "javac" => command.arg("-d"),
        _ => command.arg("-o"),
    };
    command.arg(output);
    command
}

/// Returns the text of a source, and that of its local headers or its modules.
fn texts_of(source: &Path) -> Vec<String> {
    let read = |path: &Path| fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let directory = source.parent().expect("it is a file");
    if source.ends_with("main.rs") {
        return files_below(directory).iter().map(|module| read(&directory.join(module))).collect();
    }
    let text = read(source);
    let headers = text.lines().filter_map(|line| line.strip_prefix("#include \"")?.split('"').next());
    let mut texts: Vec<_> = headers.flat_map(|header| texts_of(&directory.join(header))).collect();
    texts.push(text);
    texts
}

fn version_of(compiler: &str) -> String {
    static VERSIONS: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());
    if let Some(version) = VERSIONS.lock().unwrap().get(compiler) {
        return version.clone();
    }
    let output = Command::new(compiler).arg(if compiler == "go" { "version" } else { "--version" }).output();
    let version = stdout_of(&output.unwrap_or_else(|error| panic!("{compiler}: {error}")));
    VERSIONS.lock().unwrap().insert(compiler.to_owned(), version.clone());
    version
}

#[needs(cc)]
#[test]
fn a_program_is_built_once_for_each_source_and_command() {
    let build = |flag: &str, code: &str| {
        let source = format!("int main(void) {{ return {code}; }}");
        let program = compiled_from(&format!("cc {flag} a.c"), &[("a.c", &source)]);
        let built_at = program.metadata().unwrap().modified().unwrap();
        (Command::new(program).status().unwrap().code(), built_at)
    };
    thread::scope(|scope| {
        let other = scope.spawn(|| build("-DN=1", "N"));
        assert_eq!(build("-DN=1", "N"), other.join().unwrap());
    });
    assert_eq!(build("-DN=2", "N").0, Some(2));
    assert_eq!(build("-DN=2", "N + 1").0, Some(3));
}

#[test]
fn local_headers_are_part_of_the_key() {
    let texts = texts_of(Path::new("tests/supervisor/spin/tsc.c"));
    assert!(texts.iter().any(|text| text == include_str!("../supervisor/cpu.h")));
}
