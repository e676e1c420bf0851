//! Tests of scripts in lines and in YAML: what is accepted, the errors, and `master fmt`.

mod bad_scripts;
mod bad_yaml;
mod directives;
mod expansion;
mod fmt;
mod inputs;
mod layout;
mod notes;
mod piped_scripts;
mod refusals;
mod suggestions;
mod unreplaced_names;
