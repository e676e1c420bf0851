//! What a pass rests on: the checks that held, and the golden files that were compared.

use std::fmt;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::counted;
use splitbrain_core::checks::CheckCounts;
use splitbrain_core::finding::{Code, Finding};

/// What was examined in one run, or in many.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Basis {
    /// The results of the scripts' checks.
    pub checks: CheckCounts,
    /// How many golden files were compared with output. A file with only a header does not count.
    pub golden_files: u64,
}

impl Basis {
    /// Adds what another run has examined.
    pub fn add(&mut self, other: &Self) {
        self.checks.add(&other.checks);
        self.golden_files += other.golden_files;
    }

    /// Returns a gap if nothing was examined. It is only a warning if the script asks for no check.
    #[must_use]
    pub fn gap(&self) -> Option<Finding> {
        if self.checks.held > 0 || self.golden_files > 0 {
            return None;
        }
        let code = if self.checks.skipped.is_empty() { Code::NoCheck } else { Code::NothingChecked };
        let message = "no check held and no golden file was compared, so the run shows only that the script ran; \
                       add a check that applies, or a golden file with its output";
        Some(Finding::new(code, message))
    }
}

/// Writes `5 checks held, 1 skipped (durable); 2 golden files compared`.
impl fmt::Display for Basis {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}; {} compared", self.checks, counted(self.golden_files, "golden file"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_without_evidence_has_a_gap() {
        for (held, golden_files, has_evidence) in [(0, 0, false), (1, 0, true), (0, 1, true), (2, 3, true)] {
            let mut basis = Basis { golden_files, ..Basis::default() };
            basis.checks.held = held;
            assert_eq!(basis.gap().map(|gap| gap.is_undecided()), (!has_evidence).then_some(false), "{basis}");
            basis.checks.skipped.insert("durable".to_owned(), 1);
            assert_eq!(basis.gap().map(|gap| gap.is_undecided()), (!has_evidence).then_some(true), "{basis}");
        }
    }
}
