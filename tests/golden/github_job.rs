//! Runs the workflow of `master init` as GitHub would: its shell steps, their conditions, and the cache.
//!
//! Deliberately missing: a parser of YAML or of expressions. Only what that workflow uses is understood, and any other
//! expression panics.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

use crate::support::project::{Project, RunOutput};

/// Returns the value of the line `KEY: 'VALUE'` in a workflow.
pub fn value(workflow: &str, key: &str) -> String {
    let quoted = field(workflow, key).unwrap().strip_prefix('\'').unwrap();
    quoted.strip_suffix('\'').unwrap().replace("''", "'")
}

fn field<'t>(text: &'t str, key: &str) -> Option<&'t str> {
    text.lines().find_map(|line| line.trim().strip_prefix(key)?.strip_prefix(": "))
}

/// The job of a workflow, with a cache that outlasts its runs.
pub struct Job<'p> {
    checkout: &'p Project,
    workflow: String,
    cache: Project,
    /// The values that expressions can name in the current run.
    context: BTreeMap<String, String>,
}

impl<'p> Job<'p> {
    pub fn new(checkout: &'p Project, path: &str) -> Self {
        Self { checkout, workflow: checkout.read(path), cache: Project::new(), context: BTreeMap::new() }
    }

    /// Runs the job on a new runner. Returns the output of the last shell step, or of the first that fails.
    pub fn run(&mut self) -> RunOutput {
        let runner = Project::new();
        let temp = runner.path().to_str().unwrap();
        let context = [("runner.temp", temp), ("matrix.shard", "1"), ("strategy.job-total", "1")];
        self.context = context.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let mut last = None;
        for step in self.workflow.clone().split("\n      - ").skip(1) {
            if !field(step, "if").is_none_or(|condition| self.holds(condition)) {
                continue;
            }
            let step = self.expanded(step);
            if let Some(action) = field(&step, "uses") {
                self.run_action(action, &step);
            } else if last.insert(self.run_shell(&step, &runner)).code != 0 {
                break;
            }
        }
        last.unwrap()
    }

    /// Returns whether the step with this ID has succeeded in the last run.
    pub fn has_run(&self, id: &str) -> bool {
        self.holds(&format!("steps.{id}.outcome == 'success'"))
    }

    fn holds(&self, condition: &str) -> bool {
        let get = |name: &str| self.context.get(name).map_or("", String::as_str);
        // The step that changes the host needs `runner.environment`, which is left out so that it never runs here.
        condition.split(" && ").all(|term| match Vec::from_iter(term.split(' '))[..] {
            [name] => !get(name).is_empty(),
            [name, "==", text] => get(name) == text.trim_matches('\''),
            [name, "!=", text] => get(name) != text.trim_matches('\''),
            _ => panic!("unknown condition `{term}`"),
        })
    }

    fn expanded(&self, step: &str) -> String {
        let mut step = step.to_owned();
        for (name, value) in &self.context {
            step = step.replace(&format!("${{{{ {name} }}}}"), value);
        }
        assert!(!step.contains("${{"), "{step}");
        step
    }

    fn run_action(&mut self, action: &str, step: &str) {
        let Some(operation) = action.strip_prefix("actions/cache/") else { return };
        let inputs = field(step, "with").unwrap().trim_matches(['{', '}']).replace("', ", "'\n");
        let installed = PathBuf::from(value(&inputs, "path")).join("master");
        let cached = self.cache.join(value(&inputs, "key"));
        // A link, because a file that this process has written may still be open in a child, and could not be executed.
        if operation.starts_with("save@") {
            fs::hard_link(installed, cached).unwrap();
        } else if cached.exists() {
            fs::create_dir_all(installed.parent().unwrap()).unwrap();
            fs::hard_link(cached, installed).unwrap();
            self.set(step, "outputs.cache-hit", "true");
        }
    }

    fn run_shell(&mut self, step: &str, runner: &Project) -> RunOutput {
        let (keys, commands) = step.split_once(" run: ").unwrap();
        let added_path = fs::read_to_string(runner.join("path")).unwrap_or_default().replace('\n', ":");
        runner.write("output", "");
        let mut shell = Command::new("bash");
        shell.args(["-eo", "pipefail", "-c", commands.trim_start_matches('|')]);
        shell.current_dir(self.checkout.join(value(&self.workflow, "working-directory")));
        shell.env("PATH", added_path + &env::var("PATH").unwrap()).env_remove("GITHUB_STEP_SUMMARY");
        // Tests would share one build directory for different sources of the same package.
        shell.env_remove("CARGO_TARGET_DIR");
        shell.envs([("CI", "true"), ("RUNNER_OS", "Linux"), ("RUNNER_ARCH", "X64")]);
        shell.env("RUNNER_TEMP", runner.path()).env("TMPDIR", runner.path());
        shell.env("GITHUB_PATH", runner.join("path")).env("GITHUB_OUTPUT", runner.join("output"));
        if keys.contains("env:") {
            shell.envs(["SPLITBRAIN_SOURCE", "SPLITBRAIN_REV"].map(|key| (key, value(keys, key))));
        }
        let output = self.checkout.output_of(&shell.output().unwrap());
        for (name, value) in runner.read("output").lines().filter_map(|line| line.split_once('=')) {
            self.set(keys, &format!("outputs.{name}"), value);
        }
        self.set(keys, "outcome", if output.code == 0 { "success" } else { "failure" });
        output
    }

    fn set(&mut self, step: &str, name: &str, value: &str) {
        if let Some(id) = field(step, "id") {
            self.context.insert(format!("steps.{id}.{name}"), value.to_owned());
        }
    }
}
