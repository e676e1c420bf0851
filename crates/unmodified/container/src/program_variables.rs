//! Carries the variables of `env=` through the helper processes between the master and a program.
//!
//! The loader, the allocator and splitbrain itself would obey many of them, such as `LD_PRELOAD`. So helpers inherit
//! them under escaped names, and the last one restores the names for the program.

use std::env;
use std::ffi::OsString;
use std::process::Command;

const PREFIX: &str = "SPLITBRAIN_ENV_";

/// Returns the name under which helpers carry a variable for the program.
#[must_use]
pub fn escape_variable(name: &str) -> String {
    format!("{PREFIX}{name}")
}

/// Gives a program the variables that this process carries for it. Its `PATH` also decides where it is found.
pub fn unescape_variables(program: &mut Command) -> &mut Command {
    let mut variables = Vec::new();
    for (escaped, value) in env::vars_os() {
        if let Some(name) = escaped.to_str().and_then(|it| it.strip_prefix(PREFIX)) {
            program.env_remove(&escaped);
            variables.push((name.to_owned(), value));
        }
    }
    // This comes last, because a script's own name may have the prefix.
    program.envs(variables)
}

/// Returns the value that a variable has after [`unescape_variables`].
#[must_use]
pub fn program_variable(name: &str) -> Option<OsString> {
    env::var_os(escape_variable(name)).or_else(|| env::var_os(name))
}
