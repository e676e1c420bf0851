//! Keeps `go test` from repeating a cached pass in real time, where no supervisor sees it start.

use std::{env, fs};

/// Returns `GOFLAGS` for a command. The variable hides the flags that `go env -w` has saved, so it repeats them.
pub(super) fn without_test_cache() -> String {
    let flags = variable("GOFLAGS").or_else(saved_flags).unwrap_or_default();
    format!("-count=1 {flags}").trim_end().to_owned()
}

fn saved_flags() -> Option<String> {
    let file = variable("GOENV").or_else(|| Some(variable("HOME")? + "/.config/go/env"))?;
    let settings = fs::read_to_string(file).ok()?;
    settings.lines().rev().find_map(|line| line.strip_prefix("GOFLAGS=")).map(str::to_owned)
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}
