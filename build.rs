//! Sets the programs' version, says whether they have a supervisor, and links them at fixed addresses.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

/// The number of hexadecimal digits by which a commit is named.
const COMMIT_DIGITS: usize = 8;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(has_supervisor)");
    let target = ["CARGO_CFG_TARGET_OS", "CARGO_CFG_TARGET_ARCH"].map(|name| env::var(name).unwrap_or_default());
    if matches!(target.each_ref().map(String::as_str), ["linux", "x86_64" | "aarch64"]) {
        println!("cargo::rustc-cfg=has_supervisor");
    }
    if env::var_os("CARGO_FEATURE_PROGRAMS").is_none() {
        return;
    }
    // The compiler knows the embedded scenarios, but would not notice a new one.
    println!("cargo::rerun-if-changed=suites");
    // Scripts rely on the number being the first word.
    let mut version = format!("{} (splitbrain)", env!("CARGO_PKG_VERSION"));
    if let Some(commit) = commit_of_package().or_else(commit_of_checkout) {
        version += &format!(" commit {commit:.COMMIT_DIGITS$}");
    }
    println!("cargo::rustc-env=SPLITBRAIN_VERSION={version}");

    // A run has many processes of one program. Without relocations they share more pages, start sooner and use less
    // CPU cache, at the price of address randomization. musl's static programs are linked differently.
    if env::var("CARGO_CFG_TARGET_ENV").is_ok_and(|environment| environment == "gnu") {
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
}

/// Returns the commit that `cargo package` has recorded.
fn commit_of_package() -> Option<String> {
    let info = fs::read_to_string(".cargo_vcs_info.json").ok()?;
    let (_, rest) = info.split_once("\"sha1\"")?;
    rest.split('"').nth(1).map(str::to_owned)
}

/// Returns the commit of a git checkout, in the profile of `cargo install`. In other profiles it is left out, because each
/// commit would recompile the programs and the tests.
fn commit_of_checkout() -> Option<String> {
    if env::var("PROFILE").ok()? != "release" {
        return None;
    }
    for name in ["HEAD", "refs/heads", "reftable"] {
        let path = rev_parse(&["--git-path", name])?;
        // Cargo treats a missing file as changed.
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    rev_parse(&["--verify", "HEAD"])
}

fn rev_parse(arguments: &[&str]) -> Option<String> {
    // Without `--git-dir`, a vendored copy would take the commit of the repository around it.
    let output = Command::new("git").args(["--git-dir=.git", "rev-parse"]).args(arguments).output().ok()?;
    if !output.status.success() {
        return None;
    }
    Some(String::from_utf8(output.stdout).ok()?.trim_end().to_owned())
}
