//! Tests that a node is a machine of its own, which shows nothing of the host or of how `master` was started.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

use test_needs::needs;

use super::setup::{IDLE_SERVER, master_after, output_of};
use crate::support::binary::{Run, stdout_of};
use crate::support::messages::assert_output;
use crate::support::project::Project;

fn with_program() -> Project {
    Project::with_program("program", "cc tests/supervisor/machine.c")
}

fn last_allowed_cpu() -> String {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let list = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:")).unwrap();
    list.trim().rsplit([',', '-']).next().unwrap().to_owned()
}

#[needs(cc, ptrace, taskset, holes)]
#[test]
fn the_machine_does_not_depend_on_how_master_starts() {
    let directory = with_program();
    let script = format!("{IDLE_SERVER}exec s1 \"./program facts {{data}}\"\n");
    let facts = output_of(directory.path(), &script);
    // Without `user=`, sockets belong to whoever runs the test.
    let owner = format!("00000000 {:5} ", rustix::process::geteuid().as_raw());
    assert_output!(facts.replace(&owner, "00000000     0 ").replace(std::env::consts::ARCH, "ARCH"));
    let cpu = last_allowed_cpu();
    let wrappers = format!("env --block-signal=WINCH nice -n 1 taskset -c {cpu}");
    let launch = format!("umask 077; ulimit -Sn 500; trap '' HUP USR1; exec 7</dev/null; exec {wrappers}");
    let output = Run::begin(&mut master_after(&launch, directory.path()), script).end();
    assert_eq!(stdout_of(&output), facts);
}

#[needs(cc, ptrace)]
#[test]
fn file_times_are_virtual_across_nodes_and_restarts() {
    let commands = r#"
joinServer 2
exec s1 "./program write shared"
exec s1 "./program write {data}/own"
exec s1 "./program age shared"
wait 100s
exec s2 "./program age shared"
kill s1
restart s1
exec s1 "./program age {data}/own"
exec s2 "./program write shared"
wait 20s
exec s1 "./program age shared"
"#;
    let server = IDLE_SERVER.replace("network=ip", "network=ip share=.");
    let ages = output_of(with_program().path(), &format!("{server}{commands}"));
    assert_eq!(ages, "age: 0 s\nage: 100 s\nage: 100 s\nage: 20 s\n");
}

#[needs(cc, ptrace, fixed_addresses)]
#[test]
fn files_locks_sockets_and_proc_behave_as_on_linux() {
    assert_like_linux("others");
}

#[needs(cc, ptrace, fixed_addresses, holes)]
#[test]
fn holes_take_no_space_as_on_linux() {
    assert_like_linux("holes");
}

fn assert_like_linux(checks: &str) {
    let directory = Project::with_program("program", "cc tests/supervisor/like_linux.c");
    let native =
        stdout_of(&Command::new(directory.join("program")).arg(checks).current_dir(&directory).output().unwrap());
    assert!(native.ends_with(": ok\n") && !native.contains("FAILED"), "{native}");
    let supervised = output_of(directory.path(), &format!("{IDLE_SERVER}exec s1 \"./program {checks}\"\n"));
    assert!(supervised == native, "{supervised}");
}

/// Writes a file whose real modification time is so many seconds after 2025-06-15.
fn write_dated(path: &Path, seconds: u64) {
    fs::write(path, "").unwrap();
    File::open(path).unwrap().set_modified(UNIX_EPOCH + Duration::from_secs(1_750_000_000 + seconds)).unwrap();
}

#[needs(ptrace)]
#[test]
fn files_of_the_host_keep_their_order_and_are_older_than_outputs() {
    let directory = Project::new();
    for (name, seconds) in [("source", 0), ("built", 1), ("edited", 2), ("later", 40_000_000), ("module.py", 0)] {
        write_dated(&directory.join(name), seconds);
    }
    let list = "touch new; ls -t new source built edited later; stat -c %Y source later module.py";
    let output = output_of(directory.path(), &format!("{IDLE_SERVER}exec s1 \"sh -c '{list}'\"\n"));
    assert_eq!(output, "new\nlater\nedited\nbuilt\nsource\n946683800\n946683800\n1750000000\n");
}

#[needs(cc, ptrace)]
#[test]
fn a_jump_of_the_date_cancels_a_timerfd() {
    let script = r#"run "./program timerfd {data}/outcome" network=ip
cluster servers=1
wait 1s
clock s1 jump +10s
wait 1s
exec s1 "cat {data}/outcome"
"#;
    assert_eq!(output_of(with_program().path(), script), "ECANCELED\n");
}

/// A container's filter refuses the syscall before the supervisor sees it.
#[needs(cc, ptrace, no_seccomp)]
#[test]
fn an_unknown_syscall_fails_and_warns_once() {
    let directory = with_program();
    let script = IDLE_SERVER.to_owned() + &"exec s1 \"./program unknown\"\n".repeat(2);
    let output = directory.run(&["--time", "virtual", "--out", "record"], script);
    assert_eq!(stdout_of(&output), "ENOSYS\n".repeat(6));
    let log = directory.read("record/nodes/s1/log");
    assert_eq!(log, "warning: splitbrain does not know syscall 999, which fails with ENOSYS\n");
}

#[cfg(target_arch = "x86_64")]
#[needs(cc, ptrace)]
#[test]
fn rdrand_is_hidden_if_the_cpu_can_trap_cpuid() {
    let cpuinfo = fs::read_to_string("/proc/cpuinfo").unwrap();
    let is_visible = is_x86_feature_detected!("rdrand") && !cpuinfo.contains("cpuid_fault");
    let output = output_of(with_program().path(), &format!("{IDLE_SERVER}exec s1 \"./program rdrand\"\n"));
    assert_eq!(output, format!("RDRAND: {}\n", u8::from(is_visible)));
}

/// Compiling a module leaves other addresses than loading it from `__pycache__`, and addresses order a set of objects.
#[needs(python3, ptrace, fixed_addresses)]
#[test]
fn the_first_run_of_a_python_module_equals_the_second() {
    let directory = Project::new();
    directory.write("peer.py", "class Peer: pass\n");
    let program = "from peer import Peer\nprint([id(peer) for peer in [Peer() for _ in range(8)]])\n";
    directory.write("main.py", program);
    let script = format!("{IDLE_SERVER}exec s1 \"python3 main.py\"\n");
    let first = output_of(directory.path(), &script);
    assert!(first.starts_with('['), "{first}");
    assert_eq!(output_of(directory.path(), &script), first);
}

#[needs(cc, ptrace)]
#[test]
fn an_undumpable_process_starts_children() {
    let directory = Project::with_program("program", "cc tests/supervisor/undumpable.c");
    // With `user`, the supervisor has no privileges even if root runs the test.
    let script = "run \"sleep 9\" network=ip user=app\ncluster servers=1\nexec s1 \"./program\"\n";
    assert_eq!(output_of(directory.path(), script), "forked, SIGTERM blocked: 0\nspawned\n");
}
