//! Applies random file operations in a node and to a real copy, and compares the results.

use std::process::Stdio;

use test_needs::needs;

use super::{HOSTS, master, state_of};
use crate::support::binary::{Run, golden, stdout_of};
use crate::support::project::Project;
use crate::support::python::python_word;
use crate::support::waiting::wait_until;

/// Deep enough that no chain of links with `..` leaves the project.
const TREE: &str = "1/2/3/4/5/6/7/8/tree";
const OPERATIONS: u32 = 400;

/// Returns a project with the program, and a random tree.
fn project_with_tree(seed: u32) -> Project {
    let project = Project::with_files(&[("operations.py", include_str!("operations.py"))]);
    project.shell(&format!("mkdir -p {TREE}; rmdir {TREE}; {}", command("create", seed, 0)));
    project
}

fn command(mode: &str, seed: u32, count: u32) -> String {
    format!("{} -IS operations.py {mode} {TREE} {seed} {count}", python_word())
}

fn assert_like_real_copy(host: Option<&str>, options: &str, seed: u32) {
    let project = project_with_tree(seed);
    let before = state_of(&project);
    let [first, second] = [seed, seed + 1].map(|seed| command("apply", seed, OPERATIONS));
    let describe = command("describe", 0, 0);
    let copy = project_with_tree(seed);
    let expected = copy.shell(&format!("{describe} > old; {first}; {second}; {describe}; cat old"));
    // Only `{data}` may hold what a server reads after a crash.
    let fault = if options.contains("{copy}") { "crash" } else { "kill" };
    let script = format!(
        "run \"sleep infinity\" network=ip {options}\ncluster servers=2\nexec s1 \"{first}\"\nexec s1 \"sync\"\n\
         {fault} s1\nrestart s1\nexec s1 \"{second}\"\nexec s1 \"{describe}\"\nexec s2 \"{describe}\"\n"
    );
    let output = Run::begin(&mut master(host, &project, &Project::new()), script).end();
    let context = format!("{host:?}, {options}, seed {seed}");
    assert!(output.status.success(), "{context}: {}", golden(&output));
    let printed = stdout_of(&output);
    for (in_node, in_copy) in printed.lines().zip(expected.lines()) {
        assert_eq!(in_node, in_copy, "{context}");
    }
    assert_eq!(printed, expected, "{context}");
    assert_eq!(state_of(&project), before, "{context}");
}

#[needs(cc, find, python3, ptrace)]
#[test]
fn a_node_sees_what_it_would_in_a_real_copy() {
    assert_like_real_copy(HOSTS[0], "", 1);
    assert_like_real_copy(HOSTS[1], "folder={copy}", 2);
}

#[needs(cc, find, python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_node_sees_what_it_would_in_a_real_copy_with_many_seeds() {
    for seed in 3..15 {
        for host in HOSTS {
            assert_like_real_copy(host, ["", "folder={copy}", "folder={project} user=ada"][seed as usize % 3], seed);
        }
    }
}

#[needs(cc, find, python3, ptrace)]
#[test]
fn killing_the_master_in_the_middle_changes_nothing() {
    for host in HOSTS {
        let project = project_with_tree(20);
        let before = state_of(&project);
        let home = Project::new();
        let script =
            format!("run \"{}\" network=ip ready=\"never\"\ncluster servers=1\n", command("apply", 20, u32::MAX));
        home.write("script.txt", script);
        let mut master = master(host, &project, &home);
        master.arg(home.join("script.txt")).arg("--out").arg(home.join("out"));
        let mut master = master.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        let log = home.join("out/nodes/s1/log");
        wait_until("the node is at work", || std::fs::read_to_string(&log).is_ok_and(|log| log.lines().count() > 300));
        master.kill().unwrap();
        master.wait().unwrap();
        assert_eq!(state_of(&project), before, "{host:?}");
    }
}
