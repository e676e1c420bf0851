//! Keeps `go test` from repeating a cached pass. Its cache does not know that a test depends on servers.
//!
//! The flag is added at `execve`, so it does not matter which script or Makefile starts `go`, or with what environment.

use std::fs;

use crate::ids::Pid;

/// Go caches no result with this flag. It has its default value, whereas `-count=1` would override a count in `GOFLAGS`.
pub const NO_CACHE_FLAG: &[u8] = b"-memprofilerate=0\0";

/// Returns the index in `argv` for [`NO_CACHE_FLAG`], if a Go program that has just been executed needs it.
pub fn flag_index(pid: Pid) -> Option<usize> {
    if !fs::read_link(format!("/proc/{pid}/exe")).ok()?.ends_with("go") {
        return None;
    }
    let command_line = fs::read(format!("/proc/{pid}/cmdline")).ok()?;
    index_among(&Vec::from_iter(String::from_utf8_lossy(&command_line).split_terminator('\0')))
}

fn index_among(words: &[&str]) -> Option<usize> {
    let subcommand = skip_directory(words, 1);
    let is_uncached = words.contains(&"-count=1") || words.contains(&"-c");
    if words.get(subcommand) != Some(&"test") || is_uncached {
        return None;
    }
    Some(skip_directory(words, subcommand + 1))
}

/// Returns the index after `-C DIR`, if that is at `index`. It must remain the first flag.
fn skip_directory(words: &[&str], index: usize) -> usize {
    match words.get(index..) {
        Some(["-C" | "--C", _, ..]) => index + 2,
        Some([word, ..]) if word.starts_with("-C=") || word.starts_with("--C=") => index + 1,
        _ => index,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flag_follows_the_subcommand_and_the_directory() {
        for (line, index) in [
            ("go", None),
            ("go vet test", None),
            ("go test -count=1 .", None),
            ("go test", Some(2)),
            ("go test . -args x", Some(2)),
            ("go -C a test .", Some(4)),
            ("go test -C a .", Some(4)),
            ("go test -C=a .", Some(3)),
        ] {
            assert_eq!(index_among(&Vec::from_iter(line.split(' '))), index, "{line}");
        }
    }
}
