//! Runs a variant with both twins, and judges the verdicts.

use std::fmt::Write as _;
use std::fs;

use serde_json::Value as Json;

use super::changes::INCLUDED_FILE;
use super::project::{create_project, has_bug_shown, master, resolve, select_bug, with_shared_witness};
use super::subcommands::{OUT, Subcommand, Twin};
use super::subjects::Program;
use super::variants::Variant;
use crate::support::project::Project;

/// How many of the last lines of a run's output a failure shows.
const MAX_OUTPUT_LINES: usize = 25;

pub struct Trial {
    pub variant: Variant,
    /// The script as it ran, in lines or in YAML.
    script: String,
    pub correct: Attempt,
    broken: Attempt,
    pub has_shown: bool,
}

/// The run of one twin.
pub struct Attempt {
    pub verdict: Verdict,
    commands: Vec<String>,
    output: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Passed,
    /// The correct twin fails only under `--deny-warnings`.
    Warned,
    Undecided,
    Failed,
    /// `master` refused the script, could not run it, or hung.
    Error,
}

impl Trial {
    pub fn run(variant: Variant) -> Self {
        let project = create_project(variant.subject);
        let path = write_script(&project, &variant);
        let mut correct = attempt(&project, &variant, path, Twin::Correct, "--deny-warnings");
        if correct.verdict == Verdict::Failed {
            correct.verdict = match attempt(&project, &variant, path, Twin::Correct, "").verdict {
                Verdict::Passed => Verdict::Warned,
                verdict => verdict,
            };
        }
        let broken = attempt(&project, &variant, path, Twin::Broken, "--deny-warnings");
        let has_shown = match &variant.subject.program {
            Program::Planted { symptom } => broken.output.lines().any(|line| line.ends_with(symptom)),
            Program::Lockstep | Program::Maelstrom | Program::Console => has_bug_shown(&project),
        };
        Self { variant, script: fs::read_to_string(resolve(&project, path)).unwrap(), correct, broken, has_shown }
    }

    /// Returns the rule that the verdicts violate, if any.
    pub fn fault(&self) -> Option<&'static str> {
        match (self.correct.verdict, self.broken.verdict) {
            (_, Verdict::Passed) if self.has_shown => Some("false pass"),
            (Verdict::Failed, _) => Some("false accusation"),
            (Verdict::Error, _) | (_, Verdict::Error) => Some("error"),
            _ => None,
        }
    }

    /// Returns whether an unchanged subject does its job. A message about the check begins with its line.
    pub fn is_caught_by_check(&self) -> bool {
        let subject = self.variant.subject;
        let is_blamed = self.broken.output.contains(&format!("subject.txt:{}: ", subject.check_index + 1));
        let is_caught = matches!(self.broken.verdict, Verdict::Failed | Verdict::Undecided) && is_blamed;
        self.correct.verdict == Verdict::Passed && self.has_shown && is_caught
    }

    pub fn summary(&self) -> String {
        let Variant { number, subject, subcommand, changes, .. } = &self.variant;
        let fault = self.fault().map(|fault| format!("{fault} in ")).unwrap_or_default();
        let visibility = if self.has_shown { "shows" } else { "does not show" };
        format!(
            "{fault}variant {number}: {}; {subcommand:?} with {changes:?}; correct twin: {:?}; {} {visibility}: {:?}",
            subject.check, self.correct.verdict, subject.bug, self.broken.verdict
        )
    }

    /// Returns the summary, the script, and the commands and output of both twins.
    pub fn describe(&self) -> String {
        let mut text = format!("==== {}\n{}", self.summary(), self.script);
        if let Some(included) = &self.variant.script.included {
            write!(text, "---- {INCLUDED_FILE}\n{included}").unwrap();
        }
        for (name, attempt) in [("correct", &self.correct), ("broken", &self.broken)] {
            let lines: Vec<_> = attempt.output.lines().collect();
            let last = lines[lines.len().saturating_sub(MAX_OUTPUT_LINES)..].join("\n");
            writeln!(text, "---- {name} twin: master {}\n{last}", attempt.commands.join("; master ")).unwrap();
        }
        text
    }
}

/// Writes the files of the script, and returns its path.
fn write_script(project: &Project, variant: &Variant) -> &'static str {
    let lines = "../scripts/subject.txt";
    project.write(resolve(project, lines), with_shared_witness(project, &variant.script.text()));
    if let Some(included) = &variant.script.included {
        project.write(resolve(project, &format!("../scripts/{INCLUDED_FILE}")), with_shared_witness(project, included));
    }
    if !variant.script.is_yaml {
        return lines;
    }
    let converted = master(project, &format!("fmt --to yaml {lines}"));
    let errors = String::from_utf8_lossy(&converted.stderr);
    assert!(converted.status.success(), "variant {}:\n{}{errors}", variant.number, variant.script.text());
    let yaml = "../scripts/subject.yaml";
    project.write(resolve(project, yaml), &converted.stdout);
    fs::remove_file(resolve(project, lines)).unwrap();
    yaml
}

fn attempt(project: &Project, variant: &Variant, script: &str, twin: Twin, option: &str) -> Attempt {
    select_bug(project, if twin == Twin::Broken { &variant.subject.bug } else { "none" });
    if resolve(project, OUT).exists() {
        fs::remove_dir_all(resolve(project, OUT)).unwrap();
    }
    let mut commands = variant.subcommand.command_lines(variant.subject, script, twin);
    // A replay has no warnings, and no such option.
    if variant.subcommand != Subcommand::Replay {
        write!(commands.last_mut().unwrap(), " {option}").unwrap();
    }
    let mut output = String::new();
    let mut code = None;
    for command in &commands {
        let ended = master(project, command);
        output += &String::from_utf8_lossy(&ended.stdout);
        output += &String::from_utf8_lossy(&ended.stderr);
        code = ended.status.code();
    }
    let verdict = match code {
        Some(0) if variant.subcommand == Subcommand::Grade => grade(project, &mut output),
        Some(0) => Verdict::Passed,
        Some(1) => Verdict::Failed,
        Some(5) => Verdict::Undecided,
        _ => Verdict::Error,
    };
    Attempt { verdict, commands, output }
}

/// Reads the verdict from the grades, which do not affect the exit code, and adds the run's entry to `output`.
fn grade(project: &Project, output: &mut String) -> Verdict {
    let grades: Json = serde_json::from_slice(&fs::read(resolve(project, OUT).join("grades.json")).unwrap()).unwrap();
    let run = &grades["submissions"][0]["scripts"][0]["runs"][0];
    writeln!(output, "{run}").unwrap();
    let is_undecided = run["gaps"].as_array().into_iter().flatten().any(|gap| gap["impact"] == "undecided");
    match run["result"].as_str() {
        Some("passed") => Verdict::Passed,
        Some("failed") if is_undecided => Verdict::Undecided,
        Some("failed") => Verdict::Failed,
        _ => Verdict::Error,
    }
}
