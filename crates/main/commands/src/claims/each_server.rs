//! Combines the results of one claim at several servers, and tells equal ones once.

use splitbrain_core::base::NodeName;
use splitbrain_orchestrator::RunError;

use crate::claims::{CheckResult, NO_SERVER};
use crate::state::Experiment;

/// Checks a claim about each of some servers. If it holds for only some, neither it nor its negation passes.
pub(super) fn check_each(
    experiment: &mut Experiment,
    servers: &[NodeName],
    mut check: impl FnMut(&mut Experiment, NodeName) -> Result<CheckResult, RunError>,
) -> Result<CheckResult, RunError> {
    let results = servers.iter().map(|server| check(experiment, *server)).collect::<Result<Vec<_>, _>>()?;
    if let Some(undecided) = results.iter().find(|result| result.gap.is_some()) {
        return Ok(undecided.clone());
    }
    let Some(first) = results.first() else { return Ok(CheckResult::unknown(NO_SERVER)) };
    let holds = if results.iter().all(|result| result.holds == first.holds) { first.holds } else { None };
    let names = servers.iter().map(|server| experiment.render(server));
    let groups = group_alike(names.zip(&results));
    let found: Vec<_> = groups.iter().map(AlikeServers::found).collect();
    let summary = CheckResult { holds, ..CheckResult::unknown(format!("that {}", found.join(", "))) };
    if results.iter().all(|result| result.subject == first.subject && result.state == first.state) {
        return Ok(CheckResult { state: first.state.clone(), subject: first.subject.clone(), ..summary });
    }
    let mut state = Vec::new();
    for group in groups.iter().filter(|group| !group.result.state.is_empty()) {
        state.push(format!("{}:", group.found()));
        state.extend_from_slice(&group.result.state);
    }
    Ok(summary.with_state(state, "line"))
}

/// Servers whose results differ only in their names.
struct AlikeServers<'r> {
    /// The result of the first.
    result: &'r CheckResult,
    without_name: String,
    others: Vec<String>,
}

impl AlikeServers<'_> {
    fn found(&self) -> String {
        if self.others.is_empty() {
            self.result.found.clone()
        } else {
            format!("{} (likewise {})", self.result.found, self.others.join(", "))
        }
    }
}

fn group_alike<'r>(results: impl Iterator<Item = (String, &'r CheckResult)>) -> Vec<AlikeServers<'r>> {
    let mut groups: Vec<AlikeServers<'r>> = Vec::new();
    for (name, result) in results {
        let without_name = result.found.replacen(&name, "", 1);
        match groups.iter_mut().find(|group| group.without_name == without_name && group.result.state == result.state) {
            Some(group) => group.others.push(name),
            None => groups.push(AlikeServers { result, without_name, others: Vec::new() }),
        }
    }
    groups
}
