//! The environment variables of commands that run tests. Other commands get none, because that could change their runs.

use std::fs;

use splitbrain_container::program_variable;
use splitbrain_core::wire::drive::URL_VARIABLE;

use crate::launcher::Variable;

/// Returns the variables of the command of `drive`.
pub(super) fn of_driver(words: &[String], url: String) -> Vec<Variable> {
    let mut variables = vec![
        (URL_VARIABLE, url),
        // The output is a file, for which Python would buffer several tests' worth of lines.
        ("PYTHONUNBUFFERED", "1".to_owned()),
    ];
    variables.extend(without_go_test_cache(words));
    variables
}

/// Returns the variables of any other command of the script.
pub(super) fn of_command(words: &[String]) -> Vec<Variable> {
    let parts: Vec<_> = words.iter().flat_map(|word| word.split([' ', '/', ';', '&'])).collect();
    let runs_go_test = parts.windows(2).any(|pair| pair == ["go", "test"]);
    if runs_go_test { Vec::from_iter(without_go_test_cache(words)) } else { Vec::new() }
}

/// Go's cache does not know that a test depends on servers, and would repeat an earlier pass.
fn without_go_test_cache(words: &[String]) -> Option<Variable> {
    // Such a command may choose another file of saved flags. The master still notices a cached result in its output.
    let moves_settings = |word: &str| ["GOENV=", "HOME=", "XDG_CONFIG_HOME="].iter().any(|it| word.starts_with(it));
    if words.iter().flat_map(|word| word.split(' ')).any(moves_settings) {
        return None;
    }
    // The variable hides the flags that `go env -w` has saved, such as the build tags of integration tests.
    let flags = variable("GOFLAGS").or_else(saved_go_flags).unwrap_or_default();
    Some(("GOFLAGS", format!("-count=1 {flags}").trim_end().to_owned()))
}

fn saved_go_flags() -> Option<String> {
    let directory = variable("XDG_CONFIG_HOME").or_else(|| Some(variable("HOME")? + "/.config"));
    let file = variable("GOENV").or_else(|| Some(directory? + "/go/env"))?;
    let settings = fs::read_to_string(file).ok()?;
    settings.lines().rev().find_map(|line| line.strip_prefix("GOFLAGS=")).map(str::to_owned)
}

/// Returns the value of a variable in this node, unless that is empty.
fn variable(name: &str) -> Option<String> {
    let value = program_variable(name).filter(|value| !value.is_empty())?;
    Some(value.to_string_lossy().into_owned())
}
