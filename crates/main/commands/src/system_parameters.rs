//! Compares the parameters of a scenario with those that a system file states.

use splitbrain_script::{Source, parse};

use crate::commands::TABLE;

/// The parameter that the option `servers` of `run` sets.
const SERVERS: &str = "servers";

/// Returns the value that a script has for a parameter. `None` if it has no such parameter, or an error.
#[must_use]
pub fn parameter_of(script: &Source, name: &str) -> Option<String> {
    let parameters = parse(&TABLE, script).ok()?.parameters;
    parameters.into_iter().find(|parameter| parameter.name == name).map(|parameter| parameter.value)
}

/// Returns the value that the system file of a script states for a parameter.
#[must_use]
pub fn parameter_of_system(script: &Source, name: &str) -> Option<String> {
    let mut system_alone = Source::empty(&script.name);
    system_alone.system = Some(script.system.clone()?);
    parameter_of(&system_alone, name)
}

/// Says so if a system has fewer servers than a scenario has by default. A scenario may name each of those.
#[must_use]
pub fn too_few_servers(scenario: &Source) -> Option<String> {
    let available: u64 = parameter_of_system(scenario, SERVERS)?.parse().ok()?;
    let mut without_system = scenario.clone();
    without_system.system = None;
    let needed: u64 = parameter_of(&without_system, SERVERS)?.parse().ok()?;
    (available < needed).then(|| format!("it needs at least {needed} servers, but `run` has `servers={available}`"))
}
