//! The environment variables of commands that run tests. Other commands get none, because that could change their runs.

use splitbrain_container::program_variable;
use splitbrain_core::wire::drive::URL_VARIABLE;

use crate::launcher::Variable;

/// Returns the variables of the command of `drive`.
pub(super) fn of_driver(url: String) -> Vec<Variable> {
    // The output is a file, for which Python would buffer several tests' worth of lines.
    vec![(URL_VARIABLE, url), ("PYTHONUNBUFFERED", "1".to_owned()), without_go_test_cache()]
}

/// Returns the variables of any other command of the script.
pub(super) fn of_command(words: &[String]) -> Vec<Variable> {
    let words: Vec<_> = words.iter().flat_map(|word| word.split([' ', '/', ';', '&'])).collect();
    let runs_go_test = words.windows(2).any(|pair| pair == ["go", "test"]);
    if runs_go_test { vec![without_go_test_cache()] } else { Vec::new() }
}

/// Go's cache does not know that a test depends on servers, and would repeat an earlier pass.
fn without_go_test_cache() -> Variable {
    let flags = program_variable("GOFLAGS").unwrap_or_default();
    ("GOFLAGS", format!("-count=1 {}", flags.display()).trim_end().to_owned())
}
