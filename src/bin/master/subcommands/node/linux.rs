//! The helper processes that exist only on Linux: those that isolate or supervise a program, and the probes of the host.

use std::io;
use std::process::ExitCode;

use splitbrain_container::{self as container, receive_config};
use splitbrain_os::diagnostic_log;
use splitbrain_os::features::HostFeature;
#[cfg(has_supervisor)]
use splitbrain_supervisor as supervisor;

use crate::subcommands::node::run_node;
use crate::subcommands::node::words::{Words, misuse, read, unknown};

/// Runs as the helper with this role, until that ends.
pub fn run(role: &str, parent: i32, mut words: Words) -> io::Result<ExitCode> {
    let follow = || container::follow_parent(parent);
    match role {
        "guard" => {
            let node_main = |words: &[String]| run_node(words.iter().map(Into::into));
            return container::isolating_guard(parent, &receive_config()?, &words.command()?, node_main);
        }
        "sandbox" => return container::run_in_sandbox(&json(&mut words)?, &words.command()?),
        "grade" => {
            diagnostic_log::inherit(None)?;
            if let Some(grade) = splitbrain_grade::do_job(words.next()?.as_ref()) {
                println!("{grade}");
            }
        }
        "first" => return container::run_first_process(&words.command()?),
        #[cfg(has_supervisor)]
        "supervise" => return supervisor::supervise(&receive_config()?, &words.command()?),
        "probe" => {
            let feature =
                HostFeature::ALL.get(read::<usize>(&words.next()?)?).ok_or_else(|| misuse("no such feature"))?;
            follow()?;
            return Ok(probe(*feature));
        }
        "within" => {
            let first = read(&words.next()?)?;
            let directory = words.next()?;
            follow()?;
            return container::run_in_namespaces(first, directory.as_ref(), &words.command()?);
        }
        "relay" => {
            follow()?;
            container::relay(&receive_config::<Vec<_>>()?)?;
        }
        _ => return Err(unknown(role)),
    }
    Ok(ExitCode::SUCCESS)
}

/// Parses the next argument as JSON.
fn json<T: serde::de::DeserializeOwned>(words: &mut Words) -> io::Result<T> {
    Ok(serde_json::from_str(&read::<String>(&words.next()?)?)?)
}

/// Tries a feature in this process, and prints the reason if that fails.
fn probe(feature: HostFeature) -> ExitCode {
    let result = match feature {
        #[cfg(has_supervisor)]
        HostFeature::Ptrace => supervisor::probe_ptrace(),
        #[cfg(has_supervisor)]
        HostFeature::Breakpoints => supervisor::probe_breakpoints(),
        #[cfg(has_supervisor)]
        HostFeature::InstructionTraps => supervisor::probe_instruction_traps(),
        #[cfg(not(has_supervisor))]
        HostFeature::Ptrace | HostFeature::Breakpoints | HostFeature::InstructionTraps => {
            Err(io::Error::other("the supervisor does not support this architecture"))
        }
        HostFeature::FixedAddresses => container::probe_fixed_addresses(),
        HostFeature::Mounts => container::probe_mounts(None),
        HostFeature::UserNamespaces | HostFeature::Images => container::probe_mounts(Some("probe")),
        HostFeature::NetworkDevices => container::probe_network_device(),
        HostFeature::Sandbox => container::probe_sandbox(),
        HostFeature::Landlock => container::probe_landlock(),
        HostFeature::ExecutableTmp => Err(misuse("this feature needs no probe")),
    };
    let Err(reason) = result else { return ExitCode::SUCCESS };
    println!("{reason}");
    ExitCode::FAILURE
}
