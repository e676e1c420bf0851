//! What the launcher does before it executes a program must take no virtual time.

use std::process::Command;

use test_needs::needs;

use crate::support::binary::{Run, golden, launcher_in, master_in};
use crate::support::project::Project;

const SCRIPT: &str = "run \"sleep 1000\" network=ip\ncluster servers=1\nexec s1 \"date +%s.%N\"\n";

#[needs(ptrace, cc, patchelf)]
#[test]
#[ignore = "slow"]
fn a_read_of_the_clock_in_the_launcher_delays_no_program() {
    let project = Project::with_program("clock.so", "cc -shared -fPIC tests/supervisor/launcher_clock.c");
    let patched = project.path().join("master");
    // `LD_PRELOAD` reaches only the program.
    let mut patchelf = Command::new("patchelf");
    patchelf.arg("--add-needed").arg(project.path().join("clock.so")).arg("--output").arg(&patched);
    assert!(patchelf.arg(env!("CARGO_BIN_EXE_master")).status().unwrap().success());

    let expected = Run::begin(&mut master_in(project.path()), SCRIPT).end();
    assert!(expected.status.success(), "{}", golden(&expected));
    assert_eq!(golden(&Run::begin(&mut launcher_in(patched, project.path()), SCRIPT).end()), golden(&expected));
}
