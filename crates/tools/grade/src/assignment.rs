//! The scripts of an assignment, with their points and the program that they run.

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use splitbrain_commands::{
    Script, Statement, TABLE, check, client_programs, find_unmet_need, joined_nodes, parse_checked, snapshot_names,
    too_few_servers,
};
use splitbrain_core::base::{SystemError, ToolError, parse_decimal};
use splitbrain_golden::{ScenarioKind, SystemFile, compares_output, file_name, is_scenario, is_script, scripts_below};
use splitbrain_script as script;
use splitbrain_script::{DiagnosticReport, Source};

use crate::marks::{Points, SubmissionMarks};
use crate::reports::submission_files;

/// The most points of one script.
const MAX_POINTS: u64 = 10_000;

/// A script as it is run on each submission.
#[derive(Clone, Serialize, Deserialize)]
pub struct GradedScript {
    /// The name of the file without its ending.
    pub name: String,
    /// What the script is worth.
    pub points: Points,
    /// The script, in lines, with the program of the command line.
    pub text: String,
    /// The directory of its golden files, if it has any.
    pub golden: Option<PathBuf>,
    /// Whether these files hold output of the script.
    pub is_compared: bool,
    /// The first words of the commands that `run` gives to servers and clients.
    pub programs: Vec<String>,
}

pub(super) fn usage_error<T>(text: impl std::fmt::Display) -> Result<T, ToolError> {
    Err(ToolError::usage(text))
}

/// Reads the scripts in a directory, in the order of their names. `goldens` is the directory with a directory of golden
/// files for each script that has any, and `program` the command in place of that after `run`. `system` precedes each
/// script. `skip` gets each scenario that is left out, with what the servers lack for it.
///
/// # Errors
/// There is no script, or one has an error, runs no program, checks nothing or lacks a golden file.
pub fn read_scripts(
    folder: &Path,
    goldens: Option<&Path>,
    program: Option<&str>,
    system: Option<&SystemFile>,
    mut skip: impl FnMut(&Path, &str),
) -> Result<Vec<GradedScript>, ToolError> {
    let Ok(entries) = fs::read_dir(folder) else {
        return usage_error(format!("--scripts: no such directory: {}", folder.display()));
    };
    let mut paths: Vec<_> =
        entries.flatten().map(|entry| entry.path()).filter(|path| is_script(path) && path.is_file()).collect();
    add_scenarios(folder, &mut paths)?;
    paths.retain(|path| !system.is_some_and(|system| system.is_at(path)));
    // `10-kafka` comes after `9-counter`.
    paths.sort_by_cached_key(|path| {
        let name = path.file_stem().unwrap_or_default().display().to_string();
        (name.split(|c: char| !c.is_ascii_digit()).next().and_then(|digits| digits.parse::<u64>().ok()), name)
    });
    if paths.is_empty() {
        return usage_error(format!("--scripts: {} contains no .txt, .yaml or .yml files", folder.display()));
    }
    if let Some([one, other]) = paths.windows(2).find(|pair| pair[0].file_stem() == pair[1].file_stem()) {
        return usage_error(format!(
            "{} and {} would have the same name in the results; rename one of them",
            one.display(),
            other.display()
        ));
    }
    paths.retain(|path| {
        let need = unmet_need(path, program, system);
        if let Some(need) = &need {
            skip(path, need);
        }
        need.is_none()
    });
    if paths.is_empty() {
        return usage_error(format!("--scripts: all scenarios in {} were skipped", folder.display()));
    }
    let read = |path: &PathBuf| match read_script(path, goldens, program, system) {
        Err(ToolError::Invalid(text)) if paths.iter().any(|other| includes(other, path)) => {
            let help = "if it is only meant to be included, move it to a subdirectory";
            Err(ToolError::Invalid(format!("{text}\nhelp: {} is also graded on its own; {help}", path.display())))
        }
        result => result,
    };
    let scripts: Vec<_> = paths.iter().map(read).collect::<Result<_, _>>()?;
    if goldens.is_some() && scripts.iter().all(|script| script.golden.is_none()) {
        return usage_error("--snapshots has no directory for any script; correct the path, or omit the option");
    }
    Ok(scripts)
}

/// Adds the scenarios of a directory's subdirectories, and removes the files that scenarios only include.
fn add_scenarios(folder: &Path, paths: &mut Vec<PathBuf>) -> Result<(), ToolError> {
    let mut scenarios = scripts_below(folder)?;
    scenarios.retain(|path| is_scenario(path));
    paths.retain(|path| !is_scenario(path) && !scenarios.iter().any(|scenario| includes(scenario, path)));
    paths.append(&mut scenarios);
    Ok(())
}

/// Returns what the servers lack for a scenario, unless the script is no scenario that may be skipped.
fn unmet_need(path: &Path, program: Option<&str>, system: Option<&SystemFile>) -> Option<String> {
    match ScenarioKind::of(path)? {
        ScenarioKind::Ordinary => {}
        ScenarioKind::Prerequisite => return None,
        ScenarioKind::Search => return Some("it is a search, which only `master test` runs".to_owned()),
    }
    let mut source = Source::from_file(path).ok()?;
    let system = system.filter(|system| system.applies_to(&source));
    source.system = system.map(|system| system.path.clone());
    if let Some(reason) = too_few_servers(&source) {
        return Some(reason);
    }
    let mut script = script::parse(&TABLE, &source).ok()?;
    if let Some(program) = program {
        let text = with_program(&mut script, program).ok()?;
        script = script::parse(&TABLE, &Source::from_bytes("--program", text.into()).ok()?).ok()?;
    }
    find_unmet_need(&script.statements)
}

fn includes(path: &Path, other: &Path) -> bool {
    let (Ok(source), Ok(other)) = (Source::from_file(path), other.canonicalize()) else { return false };
    script::expand_each(&TABLE, &source, |_, _| {}).is_some_and(|included| included.contains(&other))
}

fn read_script(
    path: &Path,
    goldens: Option<&Path>,
    program: Option<&str>,
    system: Option<&SystemFile>,
) -> Result<GradedScript, ToolError> {
    let (shown, name) = (path.display().to_string(), path.file_stem().unwrap_or_default().display().to_string());
    // The name is that of a directory among the reports of each submission.
    let reports = submission_files(&SubmissionMarks { name: String::new(), scripts: Vec::new() });
    if reports.iter().map(|(file, _)| *file).chain([".", "..", "build.log"]).any(|taken| taken == name) {
        return usage_error(format!("{shown}: the name `{name}` is already used in the results; rename the script"));
    }
    let bytes = fs::read(path).map_err(SystemError::while_trying(|| format!("read the script {shown}")))?;
    let mut source = Source::from_bytes(&shown, bytes.clone())?;
    let system = system.filter(|system| system.applies_to(&source));
    source.system = system.map(|system| system.path.clone());
    // The text that is graded no longer shows which lines come from the system file, so these are checked here.
    let mut script =
        parse_checked(&source, |statements| if system.is_some() { check(statements, None) } else { Vec::new() })?;
    if let Some(listed) = script::matrix(&TABLE, &source).iter().flatten().next() {
        return usage_error(format!(
            "{shown} lists several values for `{}`, but only the first would be graded; write one script for each value, and `include` the common lines",
            listed.name
        ));
    }
    if let Some(drive) = script.statements.iter().find(|statement| statement.action.facts().takes_orders) {
        return usage_error(format!(
            "{shown}:{}: `drive` would let a submission change its own test; put the faults into the script, and use `exec`",
            drive.place.line
        ));
    }
    let points = points_of(&script, &String::from_utf8_lossy(&bytes))?;
    let text = match program {
        Some(program) => with_program(&mut script, program)?,
        None => script.canonical(),
    };
    let script = parse(&path.with_extension("txt").display().to_string(), &text)?;
    let Some(first_run) = script.statements.iter().position(|statement| statement.action.node_spec().is_some()) else {
        return usage_error(format!(
            "{shown} has no `run` command, so it would not start the submission; add `run`, or pass --program"
        ));
    };
    if !joined_nodes(&script.statements[first_run..]).iter().any(|node| node.is_server()) {
        return usage_error(format!(
            "{shown} starts no server after `run`, so it would not run the submission; put `run` before `nodes` or `cluster`"
        ));
    }
    let of_system = |golden: PathBuf| system.map_or_else(|| golden.clone(), |system| system.golden_directory(&golden));
    let golden = goldens.map(|goldens| of_system(goldens.join(&name)));
    let snapshots = snapshot_names(&script.statements);
    refuse_uncompared_snapshots(&shown, &snapshots, golden.as_deref())?;
    let golden = golden.filter(|golden| golden.is_dir());
    let statements = || script.statements.iter().flat_map(Statement::and_nested);
    let is_compared = match &golden {
        Some(golden) => !snapshots.is_empty() || compares_output(golden)?,
        None => false,
    };
    if !is_compared && !statements().any(|statement| statement.command.is_check) {
        return usage_error(format!(
            "{shown} checks nothing, so every program would pass; add `workload`, `expect` or `verify`, or a golden file in --snapshots"
        ));
    }
    let runs = statements().filter(|statement| statement.action.node_spec().is_some());
    let of_servers = runs.filter_map(|run| shlex::split(run.arguments[0].as_deref()?)?.into_iter().next());
    let programs = of_servers.chain(client_programs(&script.statements).filter_map(|words| words.first().cloned()));
    let programs = programs.collect();
    Ok(GradedScript { name, points, text, golden, is_compared, programs })
}

/// Refuses a script with a snapshot that has no file in `golden`, because every program would pass that snapshot.
fn refuse_uncompared_snapshots(script: &str, snapshots: &[&str], golden: Option<&Path>) -> Result<(), ToolError> {
    for snapshot in snapshots {
        let remedy = match golden.map(|golden| golden.join(file_name(snapshot))) {
            Some(path) if path.is_file() => continue,
            Some(path) => {
                format!(
                    "{} does not exist; correct --snapshots, or create it with `master test --accept`",
                    path.display()
                )
            }
            None => "name the directory of golden files with --snapshots".to_owned(),
        };
        return usage_error(format!("{script}: `snapshot {snapshot}` checks nothing without a golden file; {remedy}"));
    }
    Ok(())
}

/// Parses a script in lines, and checks it against its servers.
pub(super) fn parse(name: &str, text: &str) -> Result<Script, DiagnosticReport> {
    parse_checked(&Source::from_bytes(name, text.into())?, |statements| check(statements, None))
}

/// Returns a script with another command after each `run`, or with a `run` before it if it has none.
fn with_program(script: &mut Script, program: &str) -> Result<String, ToolError> {
    let line = format!("run {}\n", serde_json::json!(program));
    let command = script::parse(&TABLE, &Source::from_bytes("--program", line.clone().into())?)?.statements[0]
        .arguments[0]
        .clone();
    let mut runs = script.statements.iter_mut().filter(|statement| statement.action.node_spec().is_some()).peekable();
    let first_line = if runs.peek().is_none() { line } else { String::new() };
    for run in runs {
        run.arguments[0].clone_from(&command);
    }
    Ok(first_line + &script.canonical())
}

/// Returns the points that the comment `# points 2` gives a script, or else one. `text` is its source.
fn points_of(script: &Script, text: &str) -> Result<Points, ToolError> {
    let mut found = None;
    for comment in script.remarks.comments() {
        let comment = comment.trim_start_matches(['#', '/']);
        let place = || match (1..).zip(text.lines()).filter(|(_, line)| line.trim_end().ends_with(comment)).last() {
            Some((number, _)) => format!("{}:{number}", script.source_name),
            None => script.source_name.clone(),
        };
        let is_keyword = |word: &str| ["points", "point"].iter().any(|known| word.eq_ignore_ascii_case(known));
        let is_number = |word: &str| word.starts_with(|c: char| c.is_ascii_digit());
        let value = match comment.split([' ', '\t', ':', '=']).filter(|word| !word.is_empty()).collect::<Vec<_>>()[..] {
            [word, value] if is_keyword(word) => value,
            [word, value, ..] if is_keyword(word) && is_number(value) => value,
            [value, word, ..] if is_keyword(word) && is_number(value) => value,
            _ => continue,
        };
        let Some(points) = parse_decimal(value, Points::PLACES).filter(|points| *points <= MAX_POINTS * Points::ONE.0)
        else {
            return usage_error(format!(
                "{}: points must be a number from 0 to {MAX_POINTS}, as in `# points 2.5`",
                place()
            ));
        };
        if found.replace(Points(points)).is_some() {
            return usage_error(format!("{}: duplicate `# points` comment", place()));
        }
    }
    Ok(found.unwrap_or(Points::ONE))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_that_does_not_fit_into_memory_is_a_system_error() {
        let Err(mut report) = parse("a.txt", "heel\n") else { panic!("the command is unknown") };
        report.is_out_of_memory = true;
        assert!(matches!(ToolError::from(report), ToolError::Environment(_)));
    }

    #[test]
    fn points_are_the_beginning_of_a_comment() {
        for (text, points) in [
            ("nodes 1\n", Some("1")),
            ("# The claim.\n# points 2.5\r\n", Some("2.5")),
            ("\u{feff}#Points: 0\n", Some("0")),
            ("# points of failure are many\n", Some("1")),
            ("nodes 1 # points 5\n", Some("5")),
            ("# 4 points\n", Some("4")),
            ("# points 4 (bonus)\n", Some("4")),
            ("// points 5\n", Some("5")),
            ("nodes 1 //points=5\n", Some("5")),
            ("## points 5\n", Some("5")),
            ("/// points 5\n", Some("5")),
            ("nodes 1\nexit\n// points 5\n", Some("5")),
            ("run \"a 'b#c' http://d\" // points 5\n", Some("5")),
            ("run \"a '# 5 points' '// points 6'\"\n", Some("1")),
            ("# points 5\nsteps:\n  - nodes: 1\n", Some("5")),
            ("steps:\n  - nodes: 1 # points 5\n", Some("5")),
            ("// points two\n", None),
            ("// points 1\n# points 2\n", None),
            ("# points two\n", None),
            ("# points -1\n", None),
            ("# points 1\n# points 1\n", None),
        ] {
            let name = if text.contains("steps:") { "a.yaml" } else { "a.txt" };
            let script = parse(name, text).unwrap();
            assert_eq!(points_of(&script, text).ok().map(|points| points.to_string()).as_deref(), points, "{text}");
        }
    }
}
