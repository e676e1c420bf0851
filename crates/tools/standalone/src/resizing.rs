//! Tells the user how to get a local cluster of another size, after a server was started with the wrong `--servers`.
//!
//! The advice is complete: what to stop, which data is in the way, and every command with the user's other options.
//!
//! Deliberately missing: doing any of it, or advising to delete data, because the old cluster may be the wanted one;
//! and advice for `--cluster`, whose other machines and directories are unknown here.

use std::path::{Path, PathBuf};

use crate::node::engine::FatalError;
use crate::node::folder::{ServerFolder, ServerFolderError};
use splitbrain_core::base::{NodeName, ShellCommand};
use splitbrain_protocols::Consistency;

use crate::arguments::{ServerArguments, default_data};

/// Returns the lines to print after the error of server `id`, if the size of the cluster has caused it.
#[must_use]
pub fn advice(id: u32, arguments: &ServerArguments, error: &FatalError) -> Option<String> {
    let size = arguments.cluster.local_size()?;
    match error {
        FatalError::Cluster(_) if id > size => for_missing_member(id, size, arguments),
        FatalError::Folder(ServerFolderError::OtherMembers { mismatch, .. }) => {
            let steps = steps(arguments, mismatch.recorded_members()?, size);
            Some(format!("To start a new, empty cluster with --servers {size}:\n{steps}"))
        }
        _ => None,
    }
}

/// Returns the advice for a server whose id is above the size of its cluster.
fn for_missing_member(id: u32, size: u32, arguments: &ServerArguments) -> Option<String> {
    let data = arguments.data.as_deref();
    // If the larger cluster exists, only the option was forgotten, and its data must stay.
    for directory in [data.map_or_else(|| default_data(id), Path::to_owned), default_data(1)] {
        let members = ServerFolder::members_at(&directory).unwrap_or_default();
        if members.contains(&NodeName::server(id)) {
            let size = members.len() as u32;
            let command = server_command(arguments, id, size, data);
            let advice = format!("{} belongs to a cluster of {size} servers. Run:\n  {command}", directory.display());
            return (members == servers(size)).then_some(advice);
        }
    }
    // Clusters have odd sizes, because one more server tolerates no more failures.
    let wanted = id | 1;
    if !arguments.cluster.has_ports_for(wanted) {
        return None;
    }
    let command = server_command(arguments, id, wanted, data);
    let old = ServerFolder::members_at(&default_data(1)).unwrap_or_else(|| servers(size));
    let steps = steps(arguments, &old, wanted);
    Some(format!(
        "A cluster of {wanted} servers needs --servers {wanted} on every server and client. If the others have it, run:\n  \
         {command}\nOtherwise, start over:\n{steps}"
    ))
}

/// Returns the numbered steps from a cluster of the servers `old` to one of `size` servers.
fn steps(arguments: &ServerArguments, old: &[NodeName], size: u32) -> String {
    let mut steps = vec!["Stop all servers and clients: type `exit` in each terminal.".to_owned()];
    let unused = unused_directory(&size.to_string());
    let has_fixed_members = arguments.cluster.standalone_protocol().consistency == Consistency::Consensus;
    // With --data, the directories of the other servers are unknown.
    let has_new_directories = has_fixed_members && arguments.data.is_some();
    let in_the_way: Vec<_> =
        old.iter().map(|server| default_data(server.number)).filter(|data| data.exists()).collect();
    if has_fixed_members && !has_new_directories && !in_the_way.is_empty() {
        let aside = unused_directory("old");
        let create = ShellCommand::new("mkdir").arguments([&aside]);
        let rename = ShellCommand::new("mv").arguments(in_the_way).arguments([&aside]);
        steps.push(format!(
            "Move the old cluster and its keys aside, because its members cannot change:\n       {create}\n       {rename}"
        ));
    }
    let server = |id| {
        let data = has_new_directories.then(|| unused.join(format!("server-{id}")));
        server_command(arguments, id, size, data.as_deref())
    };
    let client = arguments.cluster.append_to(ShellCommand::new("client 1"), size);
    let commands: String = (1..=size).map(server).chain([client]).map(|line| format!("\n       {line}")).collect();
    let note = match (has_new_directories, &arguments.data) {
        (true, _) => ". The old data stays where it is, and the new cluster is empty",
        (false, Some(_)) => ", and add each server's own --data",
        (false, None) => "",
    };
    steps.push(format!("Run each command in its own terminal{note}:{commands}"));
    (1..).zip(steps).map(|(number, step)| format!("  {number}. {step}")).collect::<Vec<_>>().join("\n")
}

/// Returns the command for a server, with the options that all servers of a cluster usually share.
fn server_command(arguments: &ServerArguments, id: u32, size: u32, data: Option<&Path>) -> ShellCommand {
    let ServerArguments { cluster, reads, prevote, found, .. } = arguments;
    let command = cluster
        .append_to(ShellCommand::new("server").arguments([id.to_string()]), size)
        .optional("--reads", (reads != "chain").then_some(reads))
        .optional("--prevote", (prevote != "on").then_some(prevote))
        .flag("--found", *found);
    match data {
        Some(data) => command.option("--data", data),
        None => command,
    }
}

fn servers(size: u32) -> Vec<NodeName> {
    (1..=size).map(NodeName::server).collect()
}

/// Returns a directory that does not exist yet, for the data of a cluster.
fn unused_directory(suffix: &str) -> PathBuf {
    let others = (2..).map(|number| format!("data-{suffix}-{number}"));
    let mut names = [format!("data-{suffix}")].into_iter().chain(others).map(PathBuf::from);
    names.find(|name| !name.exists()).expect("the names have no end")
}
