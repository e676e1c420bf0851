//! Notes on what a command line makes of a script, where its user may expect something else.
//!
//! A note is no warning: the run tests what it says, so `--deny-warnings` ignores it.

use splitbrain_commands::{Script, TABLE, listed_protocols};
use splitbrain_script::{Assignment, Source, matrix};

use crate::shared::output::tell;

/// Says which values a single run takes from the parameters that list several, unless `--set` has chosen them.
pub fn note_first_values(source: &Source) {
    let combinations = matrix(&TABLE, source);
    let Some(first) = combinations.first() else { return };
    let is_default = |value: &&Assignment| source.assignments.iter().all(|chosen| chosen.name != value.name);
    let defaults: Vec<_> = first.iter().filter(is_default).map(ToString::to_string).collect();
    if !defaults.is_empty() {
        tell(format_args!(
            "note: {} lists several values, and runs only with {}; choose others with --set, or run all with `master \
             test`",
            source.name,
            defaults.join(", ")
        ));
    }
}

/// Says which protocol a single run takes, if the script lists several.
pub fn note_first_protocol(script: &Script) {
    if let [first, _, ..] = listed_protocols(&script.statements)[..] {
        tell(format_args!(
            "note: {} lists several protocols, and runs only under {}; choose another with --protocol, or run all \
             with `master test`",
            script.source_name, first.name
        ));
    }
}
