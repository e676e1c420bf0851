//! Holds cases back until the prerequisites of their directory have passed, so that one cause gives one failure.
//!
//! A prerequisite also measures the time that a system needs to fail over, and scenarios get that time. So that a
//! scenario runs alike in every selection, a prerequisite that is not selected still measures, but reports nothing.

use std::path::Path;
use std::sync::OnceLock;

use splitbrain_commands::{parameter_of, parameter_of_system};
use splitbrain_core::base::Span;
use splitbrain_script::Assignment;

use crate::case::{Case, source};
use crate::marks::ScenarioKind;

/// The parameter of scenarios that `checkup` measures.
const FAILOVER: &str = "failover";

/// The cases of a suite whose scripts are prerequisites.
pub(super) struct Prerequisites<'c>(Vec<Prerequisite<'c>>);

struct Prerequisite<'c> {
    /// Its index among the selected cases, if it is one of them.
    position: Option<usize>,
    case: &'c Case,
    /// Whichever thread first needs this result runs the case. So no thread waits for one that has not begun.
    result: OnceLock<PrerequisiteResult>,
}

/// What the run of a prerequisite means for other cases.
#[derive(Clone, Copy)]
pub(super) struct PrerequisiteResult {
    pub blocks_others: bool,
    pub needed_failover: Option<Span>,
}

/// What is left to do with a case.
pub(super) enum Admission<'c> {
    /// It runs, with this measured parameter.
    Run(Option<Assignment>),
    /// It is a prerequisite, and has run.
    Finished,
    /// This prerequisite has not passed.
    BlockedBy(&'c Case),
}

impl<'c> Prerequisites<'c> {
    /// Finds the prerequisites among the `selected` cases, and among those of `all` scripts.
    pub(super) fn among(selected: &'c [Case], all: &'c [Case]) -> Self {
        let others = all.iter().filter(|case| !selected.iter().any(|one| one.script == case.script));
        let cases = selected.iter().enumerate().map(|(position, case)| (Some(position), case));
        let cases = cases.chain(others.map(|case| (None, case)));
        let found = cases.filter(|(_, case)| case.marks.scenario == Some(ScenarioKind::Prerequisite));
        Self(found.map(|(position, case)| Prerequisite { position, case, result: OnceLock::new() }).collect())
    }

    /// Runs the prerequisites of the case at `position`, unless they have run. `run` gets the position of each.
    pub(super) fn admit(
        &self,
        position: usize,
        case: &Case,
        run: impl Fn(Option<usize>, &Case) -> PrerequisiteResult,
    ) -> Admission<'c> {
        let result_of = |it: &Prerequisite<'_>| *it.result.get_or_init(|| run(it.position, it.case));
        if let Some(own) = self.0.iter().find(|prerequisite| prerequisite.position == Some(position)) {
            result_of(own);
            return Admission::Finished;
        }
        let applicable = || self.0.iter().filter(|prerequisite| prerequisite.applies_to(case));
        if let Some(failed) = applicable().find(|it| it.position.is_some() && result_of(it).blocks_others) {
            return Admission::BlockedBy(failed.case);
        }
        let Some(default) = default_failover(case) else { return Admission::Run(None) };
        let needed = applicable().filter_map(|prerequisite| result_of(prerequisite).needed_failover).max();
        let raised = needed.filter(|needed| *needed > default);
        Admission::Run(raised.map(|time| Assignment { name: FAILOVER.to_owned(), value: time.to_string() }))
    }
}

impl Prerequisite<'_> {
    fn applies_to(&self, case: &Case) -> bool {
        case.script.starts_with(self.case.script.parent().unwrap_or(Path::new("")))
    }
}

/// Returns the `failover` of a scenario, if it runs on a system whose file does not state that time.
fn default_failover(case: &Case) -> Option<Span> {
    let is_listed = case.assignments.iter().any(|assignment| assignment.name == FAILOVER);
    if case.marks.scenario.is_none() || case.system.is_none() || is_listed {
        return None;
    }
    let mut script = source(case)?;
    if parameter_of_system(&script, FAILOVER).is_some() {
        return None;
    }
    let default = parameter_of(&script, FAILOVER)?;
    // A script that includes the parameter without using it accepts no value.
    script.assignments.push(Assignment { name: FAILOVER.to_owned(), value: default });
    parameter_of(&script, FAILOVER)?.parse().ok()
}
