//! `master doctor --system`: runs the prerequisite of the ready scenarios on a system, and counts those that can follow.

use std::collections::BTreeMap;
use std::path::Path;

use splitbrain_commands::{TABLE, find_unmet_need, own_program, parse_checked, too_few_servers};
use splitbrain_core::base::{ToolError, Verdict, counted};
use splitbrain_golden::SystemFile;
use splitbrain_protocols::Consistency;
use splitbrain_script::{Source, parse};

use crate::arguments::{RunArguments, SuitePromise};
use crate::shared::output::print;
use crate::subcommands::run::run_generated;

const SETTINGS: &str = "settings.txt";
const PREREQUISITE: &str = "basic-operations.txt";

pub fn examine_system(path: &Path) -> Result<Verdict, ToolError> {
    SystemFile::find(path)?;
    let promise = promise_of(path)?;
    let files = promise.scenarios();
    let text_of = |name| files.iter().find(|(path, _)| path.ends_with(name)).expect("each suite has this file").1;
    // The files are not on disk, so a scenario gets the parameters that it uses in place of its `include`.
    let on_system = |name: &Path, text: &str| {
        let is_used = |line: &&str| matches!(line.split(' ').collect::<Vec<_>>()[..], ["param", name, ..] if text.contains(&format!("${name}")));
        let parameters = text_of(SETTINGS).lines().filter(is_used);
        let lines: Vec<_> = parameters.chain(text.lines().filter(|line| !line.starts_with("include "))).collect();
        let mut source = Source::from_bytes(name.display().to_string(), lines.join("\n").into())?;
        source.system = Some(path.to_owned());
        Ok::<_, ToolError>(source)
    };
    let prerequisite = on_system(Path::new("doctor"), text_of(PREREQUISITE))?;
    let arguments = RunArguments { fail_fast: true, ..RunArguments::default() };
    let verdict = run_generated(&arguments, &prerequisite, prerequisite.text().as_bytes(), &[], &|_| Ok(()))?;
    if verdict != Verdict::Passed {
        return Ok(verdict);
    }
    let mut needs = Vec::new();
    for (name, text) in files.iter().filter(|(name, _)| !name.ends_with(SETTINGS)) {
        let scenario = on_system(name, text)?;
        let shortage = if name.ends_with(PREREQUISITE) { None } else { too_few_servers(&scenario) };
        needs.push(match parse(&TABLE, &scenario) {
            _ if shortage.is_some() => shortage,
            Ok(script) => find_unmet_need(&script.statements),
            Err(report) => report.to_string().lines().next().map(|line| line.replace("error: ", "")),
        });
    }
    print(summary(promise, &needs))
}

/// Returns the suite for what the servers promise.
fn promise_of(path: &Path) -> Result<SuitePromise, ToolError> {
    let mut source = Source::empty("doctor");
    source.system = Some(path.to_owned());
    let script = parse_checked(&source, |_| Vec::new())?;
    match own_program(&script.statements).and_then(|run| run.action.node_spec()?.agreement) {
        Some(Consistency::Consensus) => Ok(SuitePromise::Consensus),
        Some(Consistency::Eventual) => Ok(SuitePromise::Eventual),
        None => Err(ToolError::usage(format!(
            "{} does not say what its servers promise; add `agreement consensus` or `agreement eventual` to its `run` line",
            path.display()
        ))),
    }
}

/// `needs` has, for each scenario, the first thing that the system lacks for it.
fn summary(promise: SuitePromise, needs: &[Option<String>]) -> String {
    let mut counts = BTreeMap::<&str, u64>::new();
    for need in needs.iter().flatten() {
        *counts.entry(need).or_default() += 1;
    }
    let possible = needs.iter().filter(|need| need.is_none()).count();
    let mut text = format!("{possible} of the {} scenarios of the suite `{}` can run\n", needs.len(), promise.word());
    if let Some((need, count)) = counts.into_iter().max_by_key(|(_, count)| *count) {
        text += &format!("the commonest reason, in {}: {need}\n", counted(count, "scenario"));
    }
    text
}
