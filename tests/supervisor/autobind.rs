//! The names that Unix sockets get automatically are the same in every run.

use test_needs::needs;

use super::setup::IDLE_SERVER;
use crate::support::binary::{Run, stdout_of};
use crate::support::hosts::master_on;
use crate::support::project::Project;

#[needs(cc, ptrace)]
#[test]
fn autobound_names_repeat_and_lead_to_their_sockets() {
    let directory = Project::with_program("program", "cc tests/supervisor/autobind.c");
    let script = format!("{IDLE_SERVER}exec s1 \"./program\"\n");
    for host in ["plain", "docker"] {
        let output = Run::begin(master_on(host, directory.path()).args(["--time", "virtual"]), script.as_str()).end();
        assert_eq!(stdout_of(&output), "a7c00\na7c01\na7c02\na7c03\n");
    }
}
