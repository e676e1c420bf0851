//! The supervisor forks for its first process, and executes itself for later ones. Programs must not notice.

use test_needs::needs;

use crate::supervisor::setup::{directory_with, output_of};

#[needs(cc, ptrace)]
#[test]
fn a_program_and_a_command_inherit_the_same() {
    let directory = directory_with(&["cc"], "inherited.c");
    let start = "run \"./program /tmp/inherited\" network=ip env=A=1\ncluster servers=1\n";
    let [program, command] = ["cat /tmp/inherited", "./program"]
        .map(|command| output_of(directory.path(), &format!("{start}exec s1 \"{command}\"\n")));
    assert!(program.starts_with("fd 0\nfd 1\nfd 2\ncapabilities"), "{program}");
    assert_eq!(program, command);
}
