//! Finds out which programs this machine has.
//!
//! The suite includes this file too, so that it runs the Python that `#[needs]` has examined.

use std::env;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;

/// The versions that every test of these programs may assume.
const MIN_VERSIONS: [(&str, &str); 5] =
    [("python3", "3.9"), ("go", "1.18"), ("node", "18"), ("java", "11"), ("javac", "11")];

/// The path of the interpreter that `python3` stands for in tests.
///
/// The `python3` on `PATH` is often a launcher such as pyenv's, or has packages with startup hooks. Either takes several
/// times as long to start as the system's interpreter, and the tests need only the standard library.
pub static PYTHON: LazyLock<Option<String>> = LazyLock::new(|| {
    let path_of = |python: &str| output_of(python, &["-Sc", "import sys; print(sys.executable, end='')"]);
    match env::var("SPLITBRAIN_TEST_PYTHON") {
        Ok(chosen) => Some(path_of(&chosen).unwrap_or_else(|| panic!("SPLITBRAIN_TEST_PYTHON: cannot run `{chosen}`"))),
        Err(_) if describe_if_missing("/usr/bin/python3").is_none() => path_of("/usr/bin/python3"),
        Err(_) => path_of("python3"),
    }
});

/// Describes what this machine lacks of `PROGRAM`, `PROGRAM >= VERSION` or `PROGRAM with LIBRARY`.
pub fn describe_if_missing(requirement: &str) -> Option<String> {
    let (name, version, library) = match Vec::from_iter(requirement.split(' '))[..] {
        [name] => (name, None, None),
        [name, ">=", version] => (name, Some(version), None),
        [name, "with", library] => (name, None, Some(library)),
        _ => panic!("`{requirement}` is not a valid requirement"),
    };
    let program = if name == "python3" { PYTHON.as_deref() } else { name.split('|').find(|name| is_installed(name)) };
    let Some(program) = program else { return Some(requirement.replace('|', " or ")) };
    let default = MIN_VERSIONS.into_iter().find(|(known, _)| Path::new(name).ends_with(known));
    if let Some(minimum) = version.or(default.map(|(_, version)| version))
        && version_of(program) < first_version_in(minimum)
    {
        return Some(format!("{name} >= {minimum}"));
    }
    if library.is_some_and(|library| !has_library(program, library)) {
        return Some(requirement.to_owned());
    }
    None
}

fn is_installed(program: &str) -> bool {
    // `join` leaves an absolute path as it is.
    env::split_paths(&env::var_os("PATH").unwrap_or_default())
        .filter_map(|directory| directory.join(program).metadata().ok())
        .any(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
}

/// A program that tells no version is older than any.
fn version_of(program: &str) -> Vec<u32> {
    let argument = if Path::new(program).ends_with("go") { "version" } else { "--version" };
    first_version_in(&output_of(program, &[argument]).unwrap_or_default())
}

/// Returns `[1, 19, 8]` for `go version go1.19.8 linux/amd64`.
fn first_version_in(text: &str) -> Vec<u32> {
    let rest = text.trim_start_matches(|character: char| !character.is_ascii_digit());
    rest.split(|character: char| !character.is_ascii_digit()).map_while(|number| number.parse().ok()).collect()
}

/// A library is an archive of a C compiler, or else a module of Python.
fn has_library(program: &str, library: &str) -> bool {
    if library.ends_with(".a") {
        output_of(program, &[&format!("-print-file-name={library}")]).is_some_and(|path| path.starts_with('/'))
    } else {
        output_of(program, &["-c", &format!("import {library}")]).is_some()
    }
}

/// Returns the standard output of a program, if it succeeds.
fn output_of(program: &str, arguments: &[&str]) -> Option<String> {
    let output = Command::new(program).args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}
