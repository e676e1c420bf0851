//! In virtual time a program sets the clock of its node only.
//!
//! The clock of the host is safe even if the emulation is broken: `master` runs without `CAP_SYS_TIME`, and the program
//! checks that it lacks the capability before it sets anything.

use test_needs::needs;
use test_series::one_of;

use super::{master_under, open_project};

const PROGRAM: &str = include_str!("set_clock.py");
const WITHOUT_CLOCK: &str = "--bounding-set -sys_time --inh-caps -sys_time";

/// A container's filter refuses these syscalls before the supervisor can see them.
#[needs(root, setpriv, "/usr/bin/python3", ptrace, no_seccomp)]
#[test]
fn syscalls_set_the_date_of_one_node_until_it_restarts() {
    let script = r#"run "sleep 1000" network=ip
cluster servers=2
exec s1 "/usr/bin/python3 set_clock.py supervisor" within 100s
expect exec s1 "date +%Y" == 1979
expect exec s2 "date +%Y" == 2000
kill s1
restart s1
expect exec s1 "date +%Y" == 2000
"#;
    for user in ["", "--reuid 65534 --regid 65534 --clear-groups"].into_iter().step_by(one_of(2)) {
        let project = open_project(&[("set_clock.py", PROGRAM), ("script.txt", script)]);
        let outcome = master_under(&project, &format!("{WITHOUT_CLOCK} {user}"), &["--time", "virtual", "script.txt"]);
        assert!(outcome.code == Some(0) && outcome.text.contains("all checks have passed"), "{}", outcome.text);
    }
}

#[needs(root, setpriv, python3)]
#[test]
fn the_python_shim_sets_the_date_of_its_node() {
    let script = "run \"python3 set_clock.py shim\"\nnodes 1\n";
    let project = open_project(&[("set_clock.py", PROGRAM), ("script.txt", script)]);
    let outcome = master_under(&project, WITHOUT_CLOCK, &["--time", "shims", "script.txt"]);
    // The program exits without answering `init`, so the error shows its exit status and its log.
    assert_eq!(outcome.code, Some(3), "{}", outcome.text);
    assert!(
        outcome.text.contains("exit status 0") && outcome.text.contains("| all checks have passed"),
        "{}",
        outcome.text
    );
}
