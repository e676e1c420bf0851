//! The built-in servers and clients as processes of a run, or of one run after the other.

use std::ffi::OsStr;
use std::io;

use splitbrain_core::machine::Program;
use splitbrain_explore::planted::PlantedBug;
use splitbrain_process::accept_assignment;
use splitbrain_protocols::node::{self, Storage};
use splitbrain_protocols::{Consistency, Protocol};

use crate::subcommands::node::words::{Words, read, unknown};

/// Runs as a `server` or a `client`, until the input ends.
pub fn serve(role: &str, words: Words) -> io::Result<()> {
    let (program, storage) = open(role, words)?;
    node::serve(program, storage)
}

/// Runs as a node of one run after the other, until the master kills this process.
pub fn serve_as_resident() -> io::Result<()> {
    loop {
        let mut words = Words(accept_assignment()?.into_iter());
        let role: String = read(&words.next()?)?;
        let (program, storage) = open(&role, words)?;
        node::serve_one_run(program, storage)?;
    }
}

fn open(role: &str, mut words: Words) -> io::Result<(Program, Option<Storage>)> {
    if role == "client" {
        // Without a protocol, the servers are programs of the user's.
        let protocol = words.0.next().map(|name| protocol(&name)).transpose()?;
        return Ok((node::client(protocol.map_or(Consistency::Eventual, |one| one.consistency)), None));
    }
    let protocol = protocol(&words.next()?)?;
    let directory = words.next()?;
    // A test may name a bug that does not exist, to check that the server then runs without one.
    let bug = words.0.next().and_then(|name| PlantedBug::named(name.to_str()?));
    let storage = node::storage_of_host(directory.as_ref())?;
    Ok((node::server(bug.map_or(protocol, |bug| &bug.protocol)), Some(storage)))
}

fn protocol(name: &OsStr) -> io::Result<&'static Protocol> {
    let name: String = read(name)?;
    Protocol::named(&name).ok_or_else(|| unknown(&name))
}
