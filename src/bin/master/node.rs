//! `master node`: the hidden subcommand with which the master starts its nodes and their helper processes.
//!
//! The arguments are positional and are parsed without clap, which would take half a millisecond for each node.
//! Guards and supervisors read their configuration from standard input.

use std::ffi::{OsStr, OsString};
use std::io::{self, ErrorKind};
use std::process::ExitCode;
use std::str::FromStr;

use splitbrain_container as container;
use splitbrain_container::receive_config;
use splitbrain_explore::planted::PlantedBug;
use splitbrain_host::features::HostFeature;
use splitbrain_host::{diagnostic_log, fixed_modes};
use splitbrain_protocols::{Consistency, Protocol, node};
#[cfg(target_arch = "x86_64")]
use splitbrain_supervisor as supervisor;

use crate::doctor::probe;

/// Runs as the node or helper process that the arguments after `node` describe, until that ends. Returns its exit code.
pub fn be_a_node(words: impl Iterator<Item = OsString>) -> ExitCode {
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
    if ["server", "client", "guard"].contains(&role.as_str()) {
        container::name_this_process();
    }
    // These are the first processes of a node. The job of `master grade` writes results for the user, and keeps its umask.
    if ["server", "client", "guard", "within"].contains(&role.as_str()) {
        fixed_modes::reset_umask();
    }
    match role.as_str() {
        "server" => {
            let protocol = protocol(&words.next()?)?;
            let folder = words.next()?;
            // A test may name a bug that does not exist, to check that the server then runs without one.
            let bug = words.0.next().and_then(|name| PlantedBug::named(name.to_str()?));
            follow()?;
            let storage = node::storage_of_host(folder.as_ref())?;
            node::serve(node::server(bug.map_or(protocol, |bug| &bug.protocol)), Some(storage))?;
        }
        "client" => {
            // Without a protocol, the servers are programs of the user's.
            let protocol = words.0.next().map(|name| protocol(&name)).transpose()?;
            follow()?;
            node::serve(node::client(protocol.map_or(Consistency::Eventual, |one| one.consistency)), None)?;
        }
        // A guard follows its parent by itself: it needs a signal that it can handle, because it has to end its program
        // first.
        "guard" => return container::guard(parent, &receive_config()?, &words.command()?),
        "sandbox" => return container::run_in_sandbox(&words.json()?, &words.command()?),
        "grade" => {
            diagnostic_log::inherit(None)?;
            if let Some(grade) = splitbrain_grade::do_job(words.next()?.as_ref()) {
                println!("{grade}");
            }
        }
        "first" => return container::run_first_process(&words.command()?),
        #[cfg(target_arch = "x86_64")]
        "supervise" => return supervisor::supervise(&receive_config()?, &words.command()?),
        "probe" => {
            let feature =
                HostFeature::ALL.get(read::<usize>(&words.next()?)?).ok_or_else(|| misuse("no such feature"))?;
            follow()?;
            return Ok(probe(*feature));
        }
        #[cfg(target_arch = "x86_64")]
        "traced" => match supervisor::exec_traced(words.json()?, &words.command()?)? {},
        "within" => {
            let (first, folder) = (read(&words.next()?)?, words.next()?);
            follow()?;
            return container::run_in_namespaces(first, folder.as_ref(), &words.command()?);
        }
        "relay" => {
            follow()?;
            container::relay(&receive_config::<Vec<_>>()?)?;
        }
        "remove" => container::remove_after_master(parent, words.next()?.as_ref())?,
        _ => return Err(unknown(&role)),
    }
    Ok(ExitCode::SUCCESS)
}

/// The arguments that are not parsed yet.
struct Words(std::vec::IntoIter<OsString>);

impl Words {
    fn next(&mut self) -> io::Result<OsString> {
        self.0.next().ok_or_else(|| misuse("an argument is missing at the end"))
    }

    /// Parses the next argument as JSON.
    fn json<T: serde::de::DeserializeOwned>(&mut self) -> io::Result<T> {
        Ok(serde_json::from_str(&read::<String>(&self.next()?)?)?)
    }

    /// Returns the words after `--`: a program and its arguments.
    fn command(mut self) -> io::Result<Vec<String>> {
        match self.next()? {
            word if word == "--" => self.0.map(|word| read(&word)).collect(),
            word => Err(unknown(&word.to_string_lossy())),
        }
    }
}

fn protocol(name: &OsStr) -> io::Result<&'static Protocol> {
    let name: String = read(name)?;
    Protocol::named(&name).ok_or_else(|| unknown(&name))
}

fn read<T: FromStr>(word: &OsStr) -> io::Result<T> {
    word.to_str().and_then(|text| text.parse().ok()).ok_or_else(|| unknown(&word.to_string_lossy()))
}

fn unknown(word: &str) -> io::Error {
    misuse(format_args!("invalid argument `{word}`"))
}

fn misuse(what: impl std::fmt::Display) -> io::Error {
    io::Error::new(ErrorKind::InvalidInput, format!("`master node` is for internal use only: {what}"))
}
