//! Tests that a node's writes are its own, and that `share` is the way out.

mod detours;
mod host_entries;
mod random_operations;
mod sharing;
mod unsupervised;

use std::process::Command;

use crate::support::binary::master_in;
use crate::support::hosts::master_on;
use crate::support::project::Project;

/// A host with namespaces, and one without.
const HOSTS: [Option<&str>; 2] = [None, Some("docker")];

/// Returns the command for `master` in a project, with the directory `home` as the user's home.
fn master(host: Option<&str>, project: &Project, home: &Project) -> Command {
    let mut master = host.map_or_else(|| master_in(project.path()), |host| master_on(host, project.path()));
    master.env("HOME", home.path());
    master
}

/// Returns all that a change below a directory would affect.
fn state_of(directory: &Project) -> String {
    directory.shell("find . -printf '%p %y %m %s %n %T@ %C@ %l\\n' | sort; find . -type f -exec cat {} +")
}
