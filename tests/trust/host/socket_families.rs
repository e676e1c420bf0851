//! A node with a network of its own, and a sandbox, get only the socket families that a network namespace confines.

use test_needs::needs;

use super::{GRADE, master, open_project};
use crate::support::compiler::compiled;
use crate::support::sampling::staggered;

/// `AF_UNIX`, `AF_INET` and `AF_INET6`. The probe knows the 32-bit entry of x86-64 only.
const PASSED: &str = if cfg!(target_arch = "x86_64") { "passed 1 2 10 (with i386) end" } else { "passed 1 2 10 end" };

#[needs(cc, ptrace, namespaces, tun)]
#[test]
fn other_families_are_refused_at_every_syscall_entry() {
    let project = open_project(&[
        ("hw/server.txt", "run \"ada/probe\" port=80\ncluster servers=1\nexpect exec s1 \"echo a\" == a"),
        ("exec.txt", "run \"sleep 60\" network=ip\ncluster servers=1\nexec s1 \"ada/probe\""),
    ]);
    project.install("ada/probe", &compiled("cc tests/trust/host/socket_families.c"));
    for (index, time) in ["virtual", "wall"].into_iter().enumerate() {
        for script in staggered(["hw/server.txt", "exec.txt"], 2, index) {
            let outcome = master(&project, &["--time", time, script]);
            assert!(outcome.text.contains(PASSED), "{time}, {script}: {}", outcome.text);
        }
    }
    let graded = master(&project, &[&GRADE[..], &["--build", "./probe"]].concat());
    assert!(graded.text.contains(PASSED), "{}", graded.text);
}
