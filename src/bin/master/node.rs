//! `master node`: the hidden subcommand with which the master starts its nodes and their helper processes.
//!
//! The arguments are in a fixed order and are parsed without clap, which would take half a millisecond for each node.

#[cfg(target_arch = "x86_64")]
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io::{self, ErrorKind};
use std::iter::Peekable;
use std::path::PathBuf;
use std::process::ExitCode;
use std::str::FromStr;

use splitbrain_container as container;
use splitbrain_container::{Guarded, NetworkPlace, NodeUser, SharedFolders};

#[cfg(target_arch = "x86_64")]
use splitbrain_core::fault::ThreadPlan;
#[cfg(target_arch = "x86_64")]
use splitbrain_core::gateway::{Access, ClientCommands, Gateway};
use splitbrain_explore::planted::PlantedBug;
use splitbrain_host::fixed_modes;
use splitbrain_protocols::{Consistency, Protocol, node};
#[cfg(target_arch = "x86_64")]
use splitbrain_supervisor as supervisor;

/// Runs as the node or helper process that the arguments after `node` describe, until that ends. Returns its exit code.
pub fn be_a_node(words: impl Iterator<Item = OsString>) -> ExitCode {
    run(Words(words.peekable())).unwrap_or_else(|error| node::conclude(Err(error)))
}

fn run(mut words: Words<impl Iterator<Item = OsString>>) -> io::Result<ExitCode> {
    // This process ends with its parent: the master or a guard.
    let parent = read(&words.value_of("--parent")?)?;
    let follow = || container::follow_parent(parent);
    let role: String = read(&words.next()?)?;
    if ["server", "client", "guard"].contains(&role.as_str()) {
        container::name_this_process();
    }
    // These are the first processes of a node. The job of `master grade` writes results for the user, and keeps its umask.
    if ["server", "client", "guard", "guard-with-network", "within"].contains(&role.as_str()) {
        fixed_modes::reset_umask();
    }
    match role.as_str() {
        "server" => {
            let protocol = protocol(&words.value_of("--protocol")?)?;
            // A test may name a bug that does not exist, to check that the server then runs without one.
            let bug = words.optional("--plant")?.and_then(|name| PlantedBug::named(name.to_str()?));
            let folder = words.value_of("--data")?;
            follow()?;
            let storage = node::storage_of_host(folder.as_ref())?;
            node::serve(node::server(bug.map_or(protocol, |bug| &bug.protocol)), Some(storage))?;
        }
        "client" => {
            // Without a protocol, the servers are programs of the user's.
            let protocol = words.optional("--protocol")?.map(|name| protocol(&name)).transpose()?;
            follow()?;
            node::serve(node::client(protocol.map_or(Consistency::Eventual, |one| one.consistency)), None)?;
        }
        // A guard follows its parent by itself: it needs a signal that it can handle, because it has to end its program
        // first.
        "guard" => {
            let thread = read(&words.value_of("--thread")?)?;
            let guarded = if words.flag("--helper") { Guarded::Helper } else { Guarded::Program };
            if let Some(name) = words.optional("--name")? {
                let shared =
                    SharedFolders { nodes: Some(words.value_of("--nodes")?.into()), in_place: words.shared()? };
                if !container::enter_private_folders(&read::<String>(&name)?, &shared, words.user()?.as_ref())? {
                    // The master has the reason, and starts another guard. The log of the node is no place for it.
                    return Ok(ExitCode::FAILURE);
                }
            }
            return container::guard(parent, thread, guarded, &words.command()?);
        }
        "guard-with-network" => {
            let (name, address) = (read(&words.value_of("--name")?)?, read(&words.value_of("--address")?)?);
            let hosts = words.value_of("--hosts")?.into();
            let shared = words.shared()?;
            let mut outside = Vec::new();
            while let Some(route) = words.optional("--outside")? {
                outside.push(read(&route)?);
            }
            return container::guard_with_network(
                parent,
                &NetworkPlace { name, address, hosts, shared, outside },
                &words.command()?,
            );
        }
        "sandbox" => {
            let sandbox = serde_json::from_slice(words.next()?.as_encoded_bytes())?;
            return container::run_in_sandbox(&sandbox, &words.command()?);
        }
        "grade" => splitbrain_grade::do_job(words.next()?.as_ref()).iter().for_each(|grade| println!("{grade}")),
        "first" => return container::run_first_process(&words.command()?),
        #[cfg(target_arch = "x86_64")]
        "supervise" => {
            let name = read(&words.value_of("--node")?)?;
            let now = read(&words.value_of("--now")?)?;
            let seed = read(&words.value_of("--seed")?)?;
            let incarnation = read(&words.value_of("--incarnation")?)?;
            let step_limit = read(&words.value_of("--step-limit")?)?;
            let start = read(&words.value_of("--date")?)?;
            let date = splitbrain_core::base::NodeDate { start, offset: read(&words.value_of("--date-offset")?)? };
            let file_times = words.value_of("--file-times")?.into();
            let threads = thread_plan(&mut words)?;
            let disk = match words.optional("--disk")? {
                Some(setup) => Some(supervisor::DiskConfig {
                    setup: serde_json::from_slice(setup.as_encoded_bytes())?,
                    log_file: words.value_of("--undo-log")?.into(),
                }),
                None => None,
            };
            let network = match words.optional("--address")? {
                Some(address) => Some(supervisor::NetworkConfig {
                    address: read(&address)?,
                    hosts: words.value_of("--hosts")?.into(),
                    output_directory: words.value_of("--commands")?.into(),
                    user: words.user()?,
                    project_directory: words.optional("--project")?.map(Into::into),
                    working_directory: words.optional("--folder")?.map(Into::into),
                    access: access(&mut words)?,
                    adapters: match words.optional("--adapters")? {
                        Some(commands) => serde_json::from_slice(commands.as_encoded_bytes())?,
                        None => BTreeMap::new(),
                    },
                }),
                None => None,
            };
            let has_terminal = words.flag("--terminal");
            let argv = words.command()?;
            return supervisor::supervise(&supervisor::SupervisedNode {
                name,
                now,
                date,
                seed,
                incarnation,
                step_limit,
                file_times,
                argv,
                network,
                has_terminal,
                disk,
                threads,
            });
        }
        #[cfg(target_arch = "x86_64")]
        "test-supervisor" => supervisor::test_supervisor()?,
        #[cfg(not(target_arch = "x86_64"))]
        "test-supervisor" => return Err(io::Error::other("the supervisor requires x86-64")),
        #[cfg(target_arch = "x86_64")]
        "traced" => {
            let (has_network, has_terminal) = (words.flag("--with-network"), words.flag("--with-terminal"));
            let has_stalls = words.flag("--with-stalls");
            let disk = match (words.flag("--with-disk"), words.flag("--with-disk-reads")) {
                (_, true) => supervisor::DiskStops::Reads,
                (true, false) => supervisor::DiskStops::Changes,
                (false, false) => supervisor::DiskStops::None,
            };
            let profile = supervisor::SyscallProfile { is_go: false, has_network, has_terminal, has_stalls, disk };
            return Err(supervisor::exec_traced(&words.command()?, profile));
        }
        "within" => {
            let (first, folder) = (read(&words.value_of("--first")?)?, words.value_of("--folder")?);
            follow()?;
            return container::run_in_namespaces(first, folder.as_ref(), &words.command()?);
        }
        "relay" => {
            let routes = words.command()?.iter().map(|route| read(route.as_ref())).collect::<io::Result<Vec<_>>>()?;
            follow()?;
            container::relay(&routes)?;
        }
        "remove" => container::remove_after_master(parent, words.next()?.as_ref())?,
        _ => return Err(unknown(&role)),
    }
    Ok(ExitCode::SUCCESS)
}

/// The arguments that are not parsed yet.
struct Words<I: Iterator<Item = OsString>>(Peekable<I>);

impl<I: Iterator<Item = OsString>> Words<I> {
    fn next(&mut self) -> io::Result<OsString> {
        self.0.next().ok_or_else(|| mistake("an argument is missing at the end"))
    }

    /// Returns the argument after an option, if the option comes next.
    fn optional(&mut self, option: &str) -> io::Result<Option<OsString>> {
        self.0.next_if(|word| word == option).map(|_| self.next()).transpose()
    }

    /// Returns whether an option without an argument comes next.
    fn flag(&mut self, option: &str) -> bool {
        self.0.next_if(|word| word == option).is_some()
    }

    /// Returns the argument after an option, which must come next.
    fn value_of(&mut self, option: &str) -> io::Result<OsString> {
        self.optional(option)?.ok_or_else(|| mistake(format_args!("`{option}` is missing")))
    }

    /// Returns the folders after all options `--shared` that come next.
    fn shared(&mut self) -> io::Result<Vec<PathBuf>> {
        std::iter::from_fn(|| self.optional("--shared").transpose()).map(|folder| Ok(folder?.into())).collect()
    }

    /// Returns the user after the option `--user`, if that comes next.
    fn user(&mut self) -> io::Result<Option<NodeUser>> {
        self.optional("--user")?.map(|name| Ok(NodeUser { name: read(&name)? })).transpose()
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

/// Reads the stalls of a node, if it may have any.
#[cfg(target_arch = "x86_64")]
fn thread_plan(words: &mut Words<impl Iterator<Item = OsString>>) -> io::Result<Option<ThreadPlan>> {
    let Some(is_random) = words.optional("--random-stalls")? else { return Ok(None) };
    let mut plan = ThreadPlan { is_random: read(&is_random)?, commands: Vec::new() };
    while let Some(stall) = words.optional("--stall")? {
        plan.commands.push(serde_json::from_slice(stall.as_encoded_bytes())?);
    }
    Ok(Some(plan))
}

/// Reads how requests of workloads reach a program that talks TCP.
#[cfg(target_arch = "x86_64")]
fn access(words: &mut Words<impl Iterator<Item = OsString>>) -> io::Result<Option<Access>> {
    if let Some(name) = words.optional("--gateway")? {
        let name: String = read(&name)?;
        let gateway = Gateway::named(&name).ok_or_else(|| unknown(&name))?;
        return Ok(Some(Access::Gateway(gateway, read(&words.value_of("--port")?)?)));
    }
    let command =
        |text: OsString| shlex::split(&text.to_string_lossy()).ok_or_else(|| unknown(&text.to_string_lossy()));
    let Some(read) = words.optional("--read")? else { return Ok(None) };
    let (read, write) = (command(read)?, command(words.value_of("--write")?)?);
    Ok(Some(Access::Commands(ClientCommands { read, write })))
}

fn read<T: FromStr>(word: &OsStr) -> io::Result<T> {
    word.to_str().and_then(|text| text.parse().ok()).ok_or_else(|| unknown(&word.to_string_lossy()))
}

fn unknown(word: &str) -> io::Error {
    mistake(format_args!("invalid argument `{word}`"))
}

fn mistake(what: impl std::fmt::Display) -> io::Error {
    io::Error::new(ErrorKind::InvalidInput, format!("`master node` is for internal use only: {what}"))
}
