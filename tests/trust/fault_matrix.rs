//! Crosses each fault with each kind of node and link. In every cell the node sees the effect, or the user is told that
//! there is none.

mod links;
mod nodes;

use std::fs;

use serde_json::Value as Json;
use splitbrain_commands::TABLE;
use splitbrain_script::{Syntax, Topic};

use crate::support::binary::golden;
use crate::support::project::Project;

const NODE_PROTOCOL: &str = concat!("run \"'", env!("CARGO_BIN_EXE_server"), "'\"");
const MAELSTROM: &str = "run \"./probe json\"";
const CLIENT_PROGRAM: &str = "client=\"./probe serve {id+8000} {data}\"";
const REAL_TIME: &[&str] = &["--time", "wall"];

/// Returns the `run` line for probes with sockets.
fn hosts(options: &str) -> String {
    format!("run \"./probe serve {{id+7000}} {{data}}\" port={{id+7000}} {options}")
}

fn port_of(node: &str) -> String {
    node.replace('s', "700").replace('c', "800")
}

/// The result of a script.
struct Outcome {
    code: i32,
    /// All that `master` has printed.
    text: String,
    trace: Vec<Json>,
}

/// Builds the probe if this `run` line needs it.
fn project_for(run: &str) -> Project {
    if run.contains("./probe") {
        Project::with_program("probe", "cc tests/trust/programs/probe.c")
    } else {
        Project::new()
    }
}

fn outcome_of(project: &Project, options: &[&str], script: &str) -> Outcome {
    let parent = Project::new();
    let record = parent.join("run");
    let arguments = [options, &["--wall-limit", "120", "--out", record.to_str().unwrap()]].concat();
    project.write("s.txt", script);
    let output = project.master(&arguments).arg("s.txt").output().unwrap();
    let trace = fs::read_to_string(record.join("trace.jsonl")).unwrap_or_default();
    let trace = trace.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    Outcome { code: output.status.code().unwrap(), text: golden(&output), trace }
}

impl Outcome {
    fn warns_at(&self, line: usize) -> bool {
        ["note", "warning", "undecided"].iter().any(|label| self.text.contains(&format!("{label}: s.txt:{line}: ")))
    }
}

#[test]
fn every_fault_command_and_each_of_its_forms_has_a_case() {
    const NO_FAULTS: [&str; 2] = ["nominate", "when"];
    // These need calls, declarations or a name server. Their tests are in `explore/applications.rs`,
    // `supervisor/actions.rs` and `supervisor/lookups.rs`.
    const TESTED_APART: [&str; 7] = ["intercept", "add", "remove", "retire", "upgrade", "perform", "lookups"];
    let of_nodes = nodes::CASES.iter().flat_map(|case| [case.fault, case.script]);
    let scripts = links::CASES.iter().map(|(script, _)| *script).chain(of_nodes);
    let lines: Vec<Vec<_>> =
        scripts.flat_map(|script| script.split("; ")).map(|line| line.split([' ', '=']).collect()).collect();
    let mut missing = Vec::new();
    for command in TABLE.commands() {
        if ![Topic::Servers, Topic::Network, Topic::Messages].contains(&command.topic)
            || NO_FAULTS.contains(&command.name)
            || TESTED_APART.contains(&command.name)
        {
            continue;
        }
        let parameters = command.parameters.iter().filter(|parameter| parameter.syntax == Syntax::Choice);
        let forms = parameters.filter(|parameter| parameter.key().is_none() && parameter.keyword().is_none());
        let forms = forms.flat_map(|parameter| &parameter.choices).filter_map(|choice| choice.split(' ').next());
        // `disk sync` is no fault.
        for form in forms.filter(|form| *form != "sync").chain([command.name]) {
            if !lines.iter().any(|words| words[0] == command.name && words.contains(&form)) {
                missing.push((command.name, form));
            }
        }
    }
    assert_eq!(missing, []);
}
