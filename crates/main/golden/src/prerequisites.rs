//! Holds cases back until the prerequisites of their directory have passed, so that one cause gives one failure.

use std::path::Path;
use std::sync::OnceLock;

use crate::case::Case;
use crate::scenario::ScenarioKind;

/// The cases of a suite whose scripts are prerequisites.
pub(super) struct Prerequisites<'c>(Vec<Prerequisite<'c>>);

struct Prerequisite<'c> {
    position: usize,
    case: &'c Case,
    /// Whichever thread first needs this result runs the case. So no thread waits for one that has not begun.
    has_failed: OnceLock<bool>,
}

/// What is left to do with a case.
pub(super) enum Admission<'c> {
    Run,
    /// It is a prerequisite, and has run.
    Finished,
    /// This prerequisite has not passed.
    BlockedBy(&'c Case),
}

impl<'c> Prerequisites<'c> {
    pub(super) fn among(cases: &'c [Case]) -> Self {
        let found = cases.iter().enumerate().filter(|(_, case)| case.scenario == Some(ScenarioKind::Prerequisite));
        Self(found.map(|(position, case)| Prerequisite { position, case, has_failed: OnceLock::new() }).collect())
    }

    /// Runs the prerequisites of the case at `position`, unless they have run. `run` returns whether a case has failed.
    pub(super) fn admit(&self, position: usize, case: &Case, run: impl Fn(usize, &Case) -> bool) -> Admission<'c> {
        let has_failed = |it: &Prerequisite<'_>| *it.has_failed.get_or_init(|| run(it.position, it.case));
        if let Some(own) = self.0.iter().find(|prerequisite| prerequisite.position == position) {
            has_failed(own);
            return Admission::Finished;
        }
        let mut needed = self.0.iter().filter(|prerequisite| prerequisite.applies_to(case));
        match needed.find(|prerequisite| has_failed(prerequisite)) {
            Some(failed) => Admission::BlockedBy(failed.case),
            None => Admission::Run,
        }
    }
}

impl Prerequisite<'_> {
    fn applies_to(&self, case: &Case) -> bool {
        case.script.starts_with(self.case.script.parent().unwrap_or(Path::new("")))
    }
}
