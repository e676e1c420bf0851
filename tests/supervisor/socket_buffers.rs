//! Only a node with `user=root` may force the size of a socket buffer, on every host.

use test_needs::needs;

use super::setup::sample;
use crate::support::binary::{Run, stdout_of};
use crate::support::hosts::master_on;
use crate::support::project::Project;

#[needs(cc, ptrace)]
#[test]
fn only_root_enlarges_socket_buffers() {
    let directory = Project::with_program("program", "cc tests/supervisor/socket_buffers.c");
    let largest = "2147483646\n".repeat(4) + &"425984\n".repeat(4);
    for host in sample(2, ["plain", "docker"]) {
        let users = [("user=root", "", &*largest), ("user=app", "refused", ""), ("", "refused", "")];
        for (user, argument, expected) in sample(2, users) {
            let script =
                format!("run \"sleep 9\" network=ip {user}\ncluster servers=1\nexec s1 \"./program {argument}\"\n");
            let output =
                Run::begin(master_on(host, directory.path()).args(["--time", "virtual"]), script.as_str()).end();
            assert_eq!(stdout_of(&output), expected);
        }
    }
}
