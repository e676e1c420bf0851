//! Selects a part of long series of similar tests, so that `cargo test` takes only minutes. The selected cases are
//! spread evenly. With `SPLITBRAIN_TESTS=all`, as in CI, all of them run.

/// Returns the step between selected cases: `part`, or 1 if all cases are run.
#[must_use]
pub fn one_of(part: usize) -> usize {
    if std::env::var_os("SPLITBRAIN_TESTS").is_some_and(|tests| tests == "all") { 1 } else { part }
}
