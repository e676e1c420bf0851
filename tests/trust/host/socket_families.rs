//! A node with a network of its own, and a sandbox, get only the socket families that a network namespace confines.

use test_needs::needs;

use super::{GRADE, Outcome, Workspace};

/// `AF_UNIX`, `AF_INET` and `AF_INET6`. The probe knows the 32-bit entry of x86-64 only.
const PASSED: &str = if cfg!(target_arch = "x86_64") { "passed 1 2 10 (with i386) end" } else { "passed 1 2 10 end" };

#[needs(cc, ptrace, namespaces, tun)]
#[test]
fn other_families_are_refused_at_every_syscall_entry() {
    let workspace = Workspace::with(&[
        ("probe.c", include_str!("socket_families.c")),
        ("hw/server.txt", "run \"ada/probe\" port=80\ncluster servers=1\nexpect exec s1 \"echo a\" == a"),
        ("exec.txt", "run \"sleep 60\" network=ip\ncluster servers=1\nexec s1 \"ada/probe\""),
    ]);
    let compiled = Outcome::of(workspace.command("cc").args(["probe.c", "-o", "ada/probe"]));
    assert_eq!(compiled.code, Some(0), "{}", compiled.text);
    for time in ["virtual", "wall"] {
        for script in ["hw/server.txt", "exec.txt"] {
            let outcome = workspace.master(&["--time", time, script]);
            assert!(outcome.text.contains(PASSED), "{time}, {script}: {}", outcome.text);
        }
    }
    let graded = workspace.master(&[&GRADE[..], &["--build", "./probe"]].concat());
    assert!(graded.text.contains(PASSED), "{}", graded.text);
}
