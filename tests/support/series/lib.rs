//! Selects a part of long series of similar tests, so that `cargo test` takes only minutes. The selected cases are
//! spread evenly. With `SPLITBRAIN_TESTS=all`, as in CI, all of them run.

/// Returns whether series run whole.
#[must_use]
pub fn runs_all_cases() -> bool {
    std::env::var_os("SPLITBRAIN_TESTS").is_some_and(|tests| tests == "all")
}

/// Returns the step between selected cases: `part`, or 1 if all cases are run.
#[must_use]
pub fn one_of(part: usize) -> usize {
    if runs_all_cases() { 1 } else { part }
}

/// Returns how many of a property test's random cases run: one of `part`, or all.
#[must_use]
pub fn case_count(all: u32, part: u32) -> u32 {
    if runs_all_cases() { all } else { all.div_ceil(part) }
}
