//! The environment variables of commands that run tests. Other commands get none, because that could change their runs.

use splitbrain_container::program_variable;
use splitbrain_core::wire::drive::URL_VARIABLE;

use crate::launcher::Variable;

/// Returns the variables of the command of `drive`.
pub(super) fn of_driver(url: String) -> Vec<Variable> {
    vec![
        (URL_VARIABLE, url),
        // The output is a file, for which Python would buffer several tests' worth of lines.
        ("PYTHONUNBUFFERED", "1".to_owned()),
        // A cache in the user's directory would make the second run differ from the first.
        with_default_option("PYTEST_ADDOPTS", "-o cache_dir=/run/pytest-cache"),
        without_go_test_cache(),
    ]
}

/// Returns the variables of any other command of the script.
pub(super) fn of_command(words: &[String]) -> Vec<Variable> {
    let words: Vec<_> = words.iter().flat_map(|word| word.split([' ', '/', ';', '&'])).collect();
    let runs_go_test = words.windows(2).any(|pair| pair == ["go", "test"]);
    if runs_go_test { vec![without_go_test_cache()] } else { Vec::new() }
}

/// Go's cache does not know that a test depends on servers, and would repeat an earlier pass.
fn without_go_test_cache() -> Variable {
    with_default_option("GOFLAGS", "-count=1")
}

/// Puts an option before those that a variable has in this node, so that they can override it.
fn with_default_option(name: &'static str, option: &str) -> Variable {
    match program_variable(name) {
        Some(options) => (name, format!("{option} {}", options.display())),
        None => (name, option.to_owned()),
    }
}
