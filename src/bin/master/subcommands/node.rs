//! `master node`: the hidden subcommand with which the master starts its nodes and their helper processes.
//!
//! The arguments are positional and are parsed without clap, which would take half a millisecond for each node.
//! Guards and supervisors read their configuration from standard input.

mod built_in;
#[cfg(target_os = "linux")]
mod linux;
mod runs;
mod words;

use std::ffi::OsString;
use std::io;
use std::process::ExitCode;

use splitbrain_container as container;
use splitbrain_container::receive_config;
use splitbrain_os::fixed_modes;
use splitbrain_os::platform::platform;
use splitbrain_protocols::node;

use self::words::{Words, misuse, read};

/// Runs as the node or helper process that the arguments after `node` describe, until that ends. Returns its exit code.
pub fn run_node(words: impl Iterator<Item = OsString>) -> ExitCode {
    run(Words(words.collect::<Vec<_>>().into_iter())).unwrap_or_else(|error| node::conclude(Err(error)))
}

fn run(mut words: Words) -> io::Result<ExitCode> {
    if words.0.next().is_none_or(|word| word != "--parent") {
        return Err(misuse("`--parent` is missing"));
    }
    // This process ends with its parent: the master or a guard.
    let parent = read(&words.next()?)?;
    let follow = || container::follow_parent(parent);
    let role: String = read(&words.next()?)?;
    if ["server", "client", "resident", "guard"].contains(&role.as_str()) {
        platform().name_this_process();
    }
    // These are the first processes of a node. The job of `master grade` writes results for the user, and keeps its umask.
    if ["server", "client", "resident", "guard", "within"].contains(&role.as_str()) {
        fixed_modes::reset_umask();
    }
    match role.as_str() {
        "server" | "client" => {
            follow()?;
            built_in::serve(&role, words)?;
        }
        "resident" => {
            follow()?;
            built_in::serve_as_resident()?;
        }
        "runs" => {
            follow()?;
            return runs::serve().map(ExitCode::from);
        }
        // A guard follows its parent by itself: it needs a signal that it can handle, because it has to end its program
        // first.
        "guard" if !platform().is_linux() => return container::guard(parent, &receive_config()?, &words.command()?),
        "remove" => container::remove_after_master(parent, words.next()?.as_ref())?,
        #[cfg(target_os = "linux")]
        _ => return linux::run(&role, parent, words),
        #[cfg(not(target_os = "linux"))]
        _ => return Err(words::unknown(&role)),
    }
    Ok(ExitCode::SUCCESS)
}
