//! Runs the code that macOS uses, with the syscalls of Linux refused and `/proc` hidden. `orphans.rs` tests its cleanup.

use std::process::Command;

use test_needs::needs;
use test_series::one_of;

use crate::support::binary::{Run, golden, launcher_in, master_in};
use crate::support::files::repository_view;
use crate::support::hosts::{RESTRICT, master_on};

const PYTHON_OF_MACOS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/process/python_of_macos");

fn master_without_proc(host: &str) -> Command {
    let mut command = launcher_in("unshare", repository_view());
    command.args(["-rm", "sh", "-c", "mount -t tmpfs none /proc && exec \"$@\"", "sh"]).arg(&*RESTRICT);
    command.args([host, env!("CARGO_BIN_EXE_master")]);
    command
}

#[track_caller]
fn passing(command: &mut Command, script: &str) -> String {
    let output = Run::begin(command, script).end();
    assert!(output.status.success(), "{}", golden(&output));
    String::from_utf8(output.stdout).unwrap()
}

#[needs(mount, unshare, cc, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn all_golden_files_pass() {
    let report = passing(master_without_proc("posix").current_dir(env!("CARGO_MANIFEST_DIR")).arg("test"), "");
    assert!(report.contains(" passed"), "{report}");
}

#[needs(mount, unshare, cc, namespaces, ptrace)]
#[test]
fn a_transcript_is_the_same_as_on_linux() {
    let script = include_str!("../../scripts/failover.yaml");
    assert_eq!(
        passing(master_without_proc("posix").arg("-v"), script),
        passing(master_in(repository_view()).arg("-v"), script)
    );
}

#[needs(mount, unshare, cc, namespaces, ptrace)]
#[test]
fn doctor_names_what_this_linux_lacks() {
    let cases = [
        (master_without_proc("plain"), "cause:  /proc is not mounted\n", "remedy: mount it"),
        (master_on("posix", repository_view()), "(PR_GET_CHILD_SUBREAPER) with ENOSYS", "remedy: run outside"),
    ];
    for (mut master, cause, remedy) in cases {
        let report = passing(master.arg("doctor"), "");
        assert!(report.contains(cause) && report.contains(remedy), "{report}");
    }
}

#[needs(cc, sed, python3, ptrace)]
#[test]
fn linux_only_features_are_refused_with_a_remedy() {
    let server = |network| format!("run \"sleep 9\" network={network}\ncluster servers=1\n");
    let python = |rest: &str| format!("run \"python3 tests/maelstrom/signals.py\"{rest}\n");
    let cases = [
        ("--time auto", python(" threads=random\nnodes 1")),
        ("--time auto", python("\nnodes 1\n! crash n0")),
        ("--time auto", python("\nnodes 1\ndisk n0 full")),
        ("crashes /dev/stdin", python("\nnodes 1\nworkload durable\ncrash n0\nrestart n0")),
        ("explore --script /dev/stdin --faults power", python("\nnodes 1\nworkload echo")),
        ("explore --script /dev/stdin --faults clocks", python("\nnodes 1\nworkload echo")),
        ("--time auto", server("ip")),
        ("--time wall", server("ip")),
        ("--time virtual", server("localhost")),
        ("--time virtual", "run \"sh tests/maelstrom/echo.sh\"\nnodes 1\n".to_owned()),
        ("crashes examples/disks/early-rename.txt", String::new()),
        ("grade --box off --scripts scripts --out grades ada", String::new()),
    ];
    for (arguments, script) in cases.into_iter().step_by(one_of(3)) {
        let output =
            golden(&Run::begin(master_on("posix", repository_view()).args(arguments.split(' ')), script).end());
        assert!(
            output.starts_with("exit code: 4") && output.contains("run outside of the sandbox"),
            "{arguments}: {output}"
        );
    }
}

#[needs(cc, python3, ptrace, "/bin/ps")]
#[test]
fn the_python_of_macos_runs_in_virtual_time() {
    let script = format!(
        "run \"python3 -B '{PYTHON_OF_MACOS}/echo.py'\"\nnodes 1\nworkload echo rate=5 time=1s\nrequire availability == 1\n"
    );
    let mut master = master_on("posix", repository_view());
    let output = passing(master.args(["--time", "shims", "-v"]).env("PYTHONPATH", PYTHON_OF_MACOS), &script);
    assert!(output.contains("echo: valid") && !output.contains("switch-to-real-time"), "{output}");
}
