//! Gets the report about a script that `master` has to refuse.
//!
//! Starting `master` takes longer than finding the errors, so by default a script is only parsed and checked. With
//! `SPLITBRAIN_TESTS=all`, `master` gets it. Both reports are compared with the same snapshot.

use splitbrain_commands::{check, parse_checked};
use splitbrain_script::{DiagnosticReport, Notation, Source};
use test_series::runs_all_cases;

use crate::support::binary::{Run, golden};

/// Returns what `master` prints for a script on its standard input. Without a notation, that is detected.
pub fn refusal_of(script: Vec<u8>, notation: Option<Notation>) -> String {
    if !runs_all_cases() {
        let errors = parse_and_check(script, notation).expect_err("the script has errors");
        return format!("exit code: 2\nstdout:\nstderr:\n{errors}\n");
    }
    match notation {
        Some(notation) => refused_use(&["--format", &notation.to_string()], script),
        None => refused_use(&[], script),
    }
}

/// Runs `master` with a script and arguments that it has to refuse, and returns what it prints.
pub fn refused_use(arguments: &[&str], script: impl Into<Vec<u8>>) -> String {
    let output = Run::start(arguments, script).end();
    let printed = golden(&output);
    assert_eq!(output.status.code(), Some(2), "{printed}");
    assert!(output.stdout.is_empty(), "{printed}");
    assert!(!printed.contains("repeat:"), "a run began:\n{printed}");
    printed
}

fn parse_and_check(script: Vec<u8>, notation: Option<Notation>) -> Result<(), DiagnosticReport> {
    let mut source = Source::from_bytes("standard input", script)?.on_standard_input();
    source.notation = notation.unwrap_or(source.notation);
    parse_checked(&source, |statements| check(statements, None))?;
    Ok(())
}
