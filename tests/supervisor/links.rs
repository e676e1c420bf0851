//! Compares paths through symbolic links, and the types of virtual files, with those of the real kernel.

use std::fs;
use std::os::unix::fs::FileTypeExt as _;
use std::path::Path;

use test_needs::needs;
use test_series::one_of;

use super::setup::{IDLE_SERVER, output_of};
use crate::support::binary::{Run, launcher_in, stdout_of};
use crate::support::hosts::master_on;
use crate::support::project::Project;

/// Runs every `step`-th case of `routes.py`, with the links in a directory of the node.
fn assert_routes_match_the_kernel(host: &str, directory: &str, step: usize) {
    let project = Project::new();
    project.write("routes.py", include_str!("links/routes.py"));
    let command = |directory: &str| format!("python3 -S routes.py {directory}/own-links {step}");
    let native = stdout_of(&launcher_in("sh", project.path()).args(["-c", &command(".")]).output().unwrap());
    let script = format!("{IDLE_SERVER}exec s1 \"{}\"\n", command(directory));
    let simulated = stdout_of(&Run::begin(master_on(host, project.path()).args(["--time", "virtual"]), script).end());
    let differences: Vec<_> = native.lines().zip(simulated.lines()).filter(|(one, other)| one != other).collect();
    assert!(differences.is_empty(), "{differences:#?}");
    assert_eq!(simulated, native);
}

#[needs(cc, python3, ptrace)]
#[test]
fn every_route_leads_where_it_does_on_linux() {
    assert_routes_match_the_kernel("plain", "{data}", one_of(9));
}

#[needs(cc, python3, ptrace)]
#[test]
fn every_route_leads_there_without_namespaces() {
    assert_routes_match_the_kernel("docker", "/tmp", one_of(11));
}

#[needs(cc, python3, ptrace)]
#[test]
fn every_route_leads_there_without_openat2() {
    assert_routes_match_the_kernel("linux-5.4", "/dev/shm", one_of(35));
}

/// Returns the letter that `find` has for the type of a file of the host.
fn type_on_host(path: &Path) -> Option<&'static str> {
    Some(match fs::symlink_metadata(path).ok()?.file_type() {
        kind if kind.is_symlink() => "l",
        kind if kind.is_dir() => "d",
        kind if kind.is_char_device() => "c",
        _ => "f",
    })
}

#[needs(find, ptrace)]
#[test]
fn virtual_files_have_the_types_of_the_hosts() {
    let project = Project::new();
    project.write("types.sh", include_str!("links/types.sh"));
    let output = output_of(project.path(), &format!("{IDLE_SERVER}exec s1 \"sh types.sh\"\n"));
    for line in output.lines() {
        let (kind, path) = line.split_once(',').expect(line);
        let expected = match path {
            // Hosts differ in these, or have other names for them.
            "/etc/resolv.conf" => Some("f"),
            "/etc/mtab" | "/sys/block/sda" | "/sys/class/net/eth0" | "/sys/dev/block/8:0" => Some("l"),
            // A container covers some files in `/proc` with `/dev/null`.
            _ => type_on_host(path.as_ref()).filter(|kind| *kind != "c" || path.starts_with("/dev")),
        };
        assert!(expected.is_none_or(|expected| kind == expected), "{line}, but {expected:?} on the host");
    }
    for line in ["l,/sys/class/net/lo\n", "f,/proc/self/net/tcp\n", "c,/dev/urandom\n"] {
        assert_eq!(output.matches(line).count(), 2, "{line} in {output}");
    }
}

#[needs(ptrace)]
#[test]
fn random_bytes_behind_a_link_repeat() {
    let project = Project::new();
    std::os::unix::fs::symlink("/dev/urandom", project.join("entropy")).unwrap();
    let script = format!("{IDLE_SERVER}exec s1 \"od -An -N16 -tx1 entropy\"\n");
    assert_eq!(output_of(project.path(), &script), output_of(project.path(), &script));
}

#[needs(python3, root, ptrace)]
#[test]
fn a_link_in_a_chroot_starts_at_the_new_root() {
    let project = Project::new();
    let program = "import os, sys
device = os.stat('/dev/urandom')
os.chroot(sys.argv[1])
os.chdir('/')
os.symlink('/dev/urandom', 'second')
os.symlink('/../second', 'first')
print(os.path.samestat(os.stat('first'), device))";
    project.write("jail.py", program);
    let script = format!("{IDLE_SERVER}exec s1 \"python3 -S jail.py {{data}}\"\n");
    assert_eq!(output_of(project.path(), &script), "True\n");
}
