//! Tests with random scripts that `param`, `repeat` and `include` mean the same as their written-out form.
//!
//! The model replaces names everywhere in a line, and knows nothing of quotes or comments.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use splitbrain_commands::{Statement, TABLE};
use splitbrain_core::base::{Draw, Rng};
use splitbrain_script::{Source, parse};
use test_series::one_of;

use crate::support::project::Project;

const CASES: u64 = 3_000;

/// An undeclared name, and incomplete references. They are errors everywhere but in a comment.
const INVALID: [&str; 3] = ["$old", "{v}", "${v"];
const VALUES: [&str; 10] = ["5", "a b", "it's", "'q'", "a#b", "http://x", "/", "[1, 2]", "x,y", "s1"];
/// What words and quoted texts consist of.
const PIECES: [&str; 24] = [
    "${v}", "${v}", "${v}", "${i}", "$v-", "$$kept-", "$HOME-", "$old-", "a", "1", "b", " ", " ", "#", " # ", "//",
    " // ", "\\\"", "\\\"", "\\\\", "'", "\"", "\\u0020", "é",
];
const COMMENTS: [&str; 9] = ["", "", "", " # $old", " #was $old", " // ${v}", " //$old", " # it's \"${v", "\t#{v}"];

const BUILT_IN: [&str; 1] = ["cluster servers=2 clients=1"];
const PROGRAM: [&str; 2] = ["run \"sleep 9\" network=ip", "cluster servers=2 clients=1"];

/// Commands in which each `@` stands for a random text.
const LINES_FOR_BUILT_IN: [&str; 11] = [
    "put c1 k @",
    "put c1 @ \"a @\"",
    "put c1 k \"@\"",
    "put(c1, k, @)",
    "c1: put '@' @",
    "c1: put k [1, '@', {'a': \"@\"}]",
    "expect get c1 k != @",
    "expect stores equal \"@\"",
    "call s1 {\"type\": \"echo\", \"echo\": \"@\"}",
    "! get c1 @",
    "when s1 dies: put c1 k @",
];
const LINES_FOR_PROGRAM: [&str; 7] = [
    "exec s1 \"echo @ @\"",
    "expect exec s1 \"echo \\\"@\\\"\" != @",
    "expect output s1 contains \"@\" \"@\"",
    "s1: say @ @",
    "s1: say '@' \"@\"",
    "type s1 \"@\"",
    "run \"echo @\" network=ip ready=\"@\"",
];
const STEPS_FOR_BUILT_IN: [&str; 7] = [
    r#"{"put": ["c1", "@", "@"]}"#,
    r#"{"put": {"client": "c1", "key": "k", "value": "@"}}"#,
    r#"{"put": "c1 k @"}"#,
    r#"{"c1": "put k '@'"}"#,
    r#"{"expect": ["get", "c1", "k", "!=", "@"]}"#,
    r#"{"expect": {"that": "stores equal", "message": "@"}}"#,
    r#"{"fails": {"get": ["c1", "@"]}}"#,
];
const STEPS_FOR_PROGRAM: [&str; 5] = [
    r#"{"exec": ["s1", "echo @"]}"#,
    r#"{"s1": "say @"}"#,
    r#"{"expect": "exec s1 \"echo @\" != @"}"#,
    r#"{"expect": ["exec", "s1", "echo @", "!=", "@"]}"#,
    r#"{"expect": ["output", "s1", "contains", "@"]}"#,
];

/// A command in one of the notations.
enum Command {
    Line(String),
    Step(Value),
}

/// A script that runs one command twice, with the parameter `v` and the counter `i`.
struct Case {
    setup: &'static [&'static str],
    value: &'static str,
    command: Command,
    is_included: bool,
}

fn with_random_texts(rng: &mut Rng, form: &str) -> String {
    let mut text = String::new();
    for character in form.chars() {
        if character == '@' {
            text.extend((0..=rng.below(3)).map(|_| rng.one_of(&PIECES)));
        } else {
            text.push(character);
        }
    }
    text
}

fn map_strings(step: &Value, change: &mut dyn FnMut(&str) -> String) -> Value {
    match step {
        Value::String(text) => change(text).into(),
        Value::Array(items) => items.iter().map(|item| map_strings(item, change)).collect(),
        Value::Object(fields) => fields.iter().map(|(key, item)| (key.clone(), map_strings(item, change))).collect(),
        other => other.clone(),
    }
}

impl Case {
    fn random(seed: u64) -> Self {
        let rng = &mut Rng::new(Draw::of(seed));
        let (setup, lines, steps): (&[_], &[_], &[_]) = match rng.below(2) {
            0 => (&BUILT_IN, &LINES_FOR_BUILT_IN, &STEPS_FOR_BUILT_IN),
            _ => (&PROGRAM, &LINES_FOR_PROGRAM, &STEPS_FOR_PROGRAM),
        };
        let command = if rng.one_in(3) {
            let form = serde_json::from_str(rng.one_of(steps)).unwrap();
            Command::Step(map_strings(&form, &mut |text| with_random_texts(rng, text)))
        } else {
            let form = rng.one_of(lines);
            Command::Line(with_random_texts(rng, form) + rng.one_of(&COMMENTS))
        };
        Self { setup, value: rng.one_of(&VALUES), command, is_included: rng.one_in(3) }
    }

    fn replaced(&self, text: &str, round: u32) -> String {
        let text = text.replace("${v}", self.value).replace("$v-", &format!("{}-", self.value));
        text.replace("${i}", &round.to_string()).replace("$$kept", "$kept")
    }

    fn setup_steps(&self) -> Vec<Value> {
        let cluster = json!({"cluster": {"servers": 2, "clients": 1}});
        if self.setup == PROGRAM {
            vec![json!({"run": {"command": "sleep 9", "network": "ip"}}), cluster]
        } else {
            vec![cluster]
        }
    }

    /// Returns the script with directives, and writes the file that it includes. Its last command uses the parameter.
    fn with_directives(&self, directory: &Path) -> String {
        let included = directory.join("included");
        match &self.command {
            Command::Line(line) => {
                let mut body = line.clone();
                if self.is_included {
                    fs::write(&included, line).unwrap();
                    body = format!("include \"{}\"", included.display());
                }
                let setup = self.setup.join("\n");
                format!("param v = \"{}\"\n{setup}\nrepeat 2 as i\n  {body}\nend\nexpect alive s1 \"$v\"", self.value)
            }
            Command::Step(step) => {
                let mut body = step.clone();
                if self.is_included {
                    fs::write(&included, format!("steps: [{step}]")).unwrap();
                    body = json!({"include": included});
                }
                let mut steps = self.setup_steps();
                steps.push(json!({"repeat": {"times": 2, "as": "i", "steps": [body]}}));
                steps.push(json!({"expect": {"that": "alive s1", "message": "$v"}}));
                format!("param: {}\nsteps: {}", json!({"v": self.value}), Value::from(steps))
            }
        }
    }

    fn written_out(&self) -> String {
        match &self.command {
            Command::Line(line) => {
                let rounds = [1, 2].map(|round| self.replaced(line, round)).join("\n");
                format!("{}\n{rounds}\nexpect alive s1 \"{}\"", self.setup.join("\n"), self.value)
            }
            Command::Step(step) => {
                let mut steps = self.setup_steps();
                steps.extend([1, 2].map(|round| map_strings(step, &mut |text| self.replaced(text, round))));
                steps.push(json!({"expect": {"that": "alive s1", "message": self.value}}));
                format!("steps: {}", Value::from(steps))
            }
        }
    }
}

fn statements(text: &str) -> Result<Vec<String>, String> {
    let script = parse(&TABLE, &Source::from_bytes("a", text.into()).unwrap()).map_err(|errors| errors.to_string())?;
    Ok(script.statements.iter().map(Statement::canonical).collect())
}

#[test]
fn script_with_directives_equals_its_expansion() {
    let directory = Project::new();
    let mut valid = 0;
    let mut differences = Vec::new();
    let seeds: Vec<_> = (0..CASES).step_by(one_of(100)).collect();
    for &seed in &seeds {
        let case = Case::random(seed);
        let script = case.with_directives(directory.path());
        let written_out = case.written_out();
        let expected =
            statements(&written_out).ok().filter(|lines| !INVALID.iter().any(|it| lines.concat().contains(it)));
        let found = statements(&script);
        valid += usize::from(expected.is_some());
        if found.as_ref().ok() != expected.as_ref() {
            differences.push(format!("seed {seed}:\n{script}\n{written_out}\nexpected {expected:?}\nfound {found:?}"));
        }
    }
    assert!(
        differences.is_empty(),
        "{} differ:\n{}",
        differences.len(),
        differences[..differences.len().min(5)].join("\n\n")
    );
    assert!(valid > seeds.len() / 3, "only {valid} scripts are valid");
}
