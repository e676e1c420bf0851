//! The supervisor forks for its first process, and executes itself for later ones. Programs must not notice.

use test_needs::needs;

use crate::supervisor::setup::output_of;
use crate::support::project::Project;

#[needs(cc, ptrace)]
#[test]
fn program_and_command_inherit_the_same_process_state() {
    let directory = Project::with_program("program", "cc tests/supervisor/inherited.c");
    let script = r#"run "./program /tmp/inherited" network=ip env=A=1
cluster servers=1
exec s1 "cat /tmp/inherited"
exec s1 "./program"
"#;
    let output = output_of(directory.path(), script);
    let (program, command) = output.split_at(output.len() / 2);
    assert!(program.starts_with("fd 0\nfd 1\nfd 2\ncapabilities"), "{program}");
    assert_eq!(program, command);
}
