//! Divides a long table among the tests or loops that share it.

use test_series::one_of;

/// Returns every `part`-th case from the index `shift % part` on, or all cases under `SPLITBRAIN_TESTS=all`.
///
/// Callers with consecutive shifts get different cases, so together they cover the table.
#[track_caller]
pub fn staggered<T>(cases: impl IntoIterator<Item = T>, part: usize, shift: usize) -> Vec<T> {
    let step = one_of(part);
    let selected: Vec<_> = cases.into_iter().skip(shift % step).step_by(step).collect();
    assert!(!selected.is_empty(), "no case is selected");
    selected
}
