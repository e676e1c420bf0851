//! Tests `master show --syscalls`.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use test_needs::needs;
use test_series::{one_of, runs_all_cases};

use super::setup::sample;
use crate::support::binary::{Run, master_in};
use crate::support::hosts::master_on;
use crate::support::messages::assert_output;
use crate::support::project::Project;

const IDLE_SERVER: &str = "run \"sleep 1000\" network=ip\ncluster servers=1\n";
const REQUEST: &str = "run \"./program serve\" network=ip\ncluster servers=1 clients=1\nclock s1 rate 2\n\
                       exec c1 \"./program ask\"\nwait 1s\nkill s1\nrestart s1\nwait 1s\n";

fn program() -> Project {
    Project::with_program("program", "cc -pthread -w tests/supervisor/syscall_log/program.c")
}

fn show(directory: &Path, script: &str, options: &str) -> Output {
    fs::write(directory.join("script.txt"), script).unwrap();
    Run::begin(master_in(directory).args(["show", "--syscalls"]).args(options.split(' ')), "").end()
}

/// A further run with which a log is compared.
#[derive(Clone, Copy)]
enum Comparison {
    /// It must have the same lines.
    SecondLog,
    /// It must have the same trace.
    RunWithoutLog,
}

const BOTH: &[Comparison] = &[Comparison::SecondLog, Comparison::RunWithoutLog];

/// Returns the log of a script, after these comparisons. CI always makes both.
fn checked_log(
    master: impl Fn(&Path) -> Command,
    directory: &Project,
    script: &str,
    code: i32,
    comparisons: &[Comparison],
) -> String {
    directory.write("script.txt", script);
    let run = |words: &[&str]| {
        let output = Run::begin(master(directory.path()).args(words).args(["script.txt", "--trace-hash"]), "").end();
        let errors = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(code), "{errors}");
        let hash = errors.lines().find(|line| line.starts_with("trace hash: ")).unwrap().to_owned();
        (hash, String::from_utf8(output.stdout).unwrap())
    };
    let (hash, log) = run(&["show", "--syscalls"]);
    for comparison in if runs_all_cases() { BOTH } else { comparisons } {
        match comparison {
            Comparison::SecondLog => assert_same_lines(&log, &run(&["show", "--syscalls"]).1),
            Comparison::RunWithoutLog => assert_eq!(hash, run(&[]).0),
        }
    }
    log
}

fn assert_same_lines(log: &str, again: &str) {
    let [lines, lines_again] = [log, again].map(|log| Vec::from_iter(log.lines().filter(|line| repeats(line))));
    assert_eq!(lines.iter().zip(&lines_again).find(|(one, other)| one != other), None);
    assert_eq!(lines.len(), lines_again.len());
}

/// Returns whether a line must be in every log. On arm64 the dynamic loader aligns each library, and unmaps what is left
/// over, which depends on its address.
fn repeats(line: &str) -> bool {
    cfg!(target_arch = "x86_64") || !line.contains("munmap(0x?")
}

/// Removes what depends on the C library: addresses, and the syscalls before `main`.
fn portable(log: &str) -> String {
    let (mut text, mut is_loading) = (String::new(), false);
    for line in log.lines() {
        is_loading = (is_loading || line.contains("] execve(")) && !line.contains(" ── ");
        if !is_loading && !line.contains("] clock_nanosleep(") {
            let words = line.split_inclusive(['(', ' ', ',', ')']).map(|word| match word.strip_prefix("0x") {
                Some(rest) if rest.len() > 4 => format!("ADDRESS{}", &rest[rest.len() - 1..]),
                _ => word.to_owned(),
            });
            text.extend(words.chain(["\n".to_owned()]));
        }
        is_loading &= !line.contains("] umask(");
    }
    text
}

// The snapshot has syscalls that arm64 lacks.
#[cfg(target_arch = "x86_64")]
#[needs(ptrace, cc, fixed_addresses)]
#[test]
fn files_signals_and_exits_appear_as_the_program_sees_them() {
    let script =
        format!("{IDLE_SERVER}exec s1 \"./program files {{data}}\"\nexec s1 \"./program signals\" within 5s\n");
    assert_output!(portable(&checked_log(master_in, &program(), &script, 0, &[])));
}

#[needs(ptrace, cc, fixed_addresses)]
#[test]
fn peers_and_a_deadlock_appear_in_the_time_of_the_run() {
    assert_output!(portable(&checked_log(master_in, &program(), REQUEST, 0, &[])));
}

#[needs(ptrace, cc)]
#[test]
fn a_maelstrom_node_is_logged_until_its_crash() {
    let script = "run \"./program maelstrom\"\ncluster servers=1\nwait 2s\n";
    let log = portable(&checked_log(master_in, &program(), script, 3, &[]));
    assert_output!(log.split_inclusive('\n').filter(|line| line.contains(" s1 [")).collect::<String>());
}

#[needs(ptrace, cc)]
#[test]
fn a_power_loss_cuts_off_a_syscall() {
    let script = "run \"sh -c 'sleep 1; ./program files {data}'\" network=ip\ncluster servers=1\n\
                  crash s1 after 3 calls\nwait 2s\n";
    let log = checked_log(master_in, &program(), script, 0, &[]);
    assert!(log.contains("/file>, 0x8, 1) = ? (never returned)") && !log.contains("fsync("), "{log}");
}

#[needs(ptrace, cc)]
#[test]
fn threads_stalls_and_forks_run_as_without_the_log() {
    let directory = program();
    let rounds = 200 / one_of(40);
    let script = |mode: &str| {
        format!(
            "run \"sleep 1000\" network=ip threads={mode}\ncluster servers=1\n\
             exec s1 \"./program threads {rounds}\" within 100s\n"
        )
    };
    let scripted = "scripted\nstall s1 for 5ms at \"syscall write\"\nstall s1 for 2ms at \"count\" hit 2";
    let modes = sample(2, [scripted, "random"]);
    let logs: Vec<_> =
        modes.map(|mode| checked_log(master_in, &directory, &script(mode), 0, &[Comparison::RunWithoutLog])).collect();
    let log = &logs[0];
    assert_eq!(log.matches(", \"\", 0) = 0").count(), 3 * rounds);
    for part in ["\"\", 0) = 0 <0.005000>", "[\"echo\", \"replaced\"], ...) = 0"] {
        assert!(log.contains(part), "{part}: {log}");
    }
    let pause = if cfg!(target_arch = "x86_64") { "] pause(" } else { "] ppoll(" };
    assert!(log.lines().any(|line| line.contains(pause) && line.contains(" = ? (never returned) <0.01")), "{log}");
}

#[needs(ptrace, cc)]
#[test]
fn the_log_repeats_without_namespaces_and_with_random_addresses() {
    let script = format!("{REQUEST}exec s1 \"./program files /tmp\"\n");
    let log = checked_log(
        |directory| master_on("docker,no-placement", directory),
        &program(),
        &script,
        0,
        &[Comparison::SecondLog],
    );
    for part in ["futex(#1, FUTEX_WAIT", "fsync(3</tmp/file>) = 0", "<TCP:[s1:80->c1:"] {
        assert!(log.contains(part), "{part}: {log}");
    }
}

#[needs(ptrace, go, fixed_addresses)]
#[test]
#[ignore = "slow"]
fn go_runs_as_without_the_log() {
    let script = format!("{IDLE_SERVER}exec s1 \"sh -c 'sleep 1 | ./program'\" within 30s\n");
    let log = checked_log(
        master_in,
        &Project::with_program("program", "go tests/supervisor/blocked_read.go"),
        &script,
        0,
        BOTH,
    );
    assert!(log.contains("] epoll_pwait("), "{log}");
}

#[needs(ptrace, etcd, fixed_addresses)]
#[test]
#[ignore = "slow"]
fn etcd_runs_as_without_the_log() {
    let script = "run \"etcd --name {name} --data-dir {data} --initial-cluster {servers:NAME=http://NAME:2380} \
                  --listen-peer-urls http://{address}:2380 --initial-advertise-peer-urls http://{name}:2380 \
                  --listen-client-urls http://{address}:2379 --advertise-client-urls http://{name}:2379\" gateway=etcd\n\
                  cluster servers=3\nworkload lin-kv rate=20 time=2s\nwait 1s\npartition s1 | s2 s3\nwait 500ms\nheal\n";
    let log = checked_log(master_in, &Project::new(), script, 0, BOTH);
    assert!(log.contains("] fdatasync(") && log.contains("->s2:2380]>"));
}

#[needs(ptrace, cc, strace)]
#[test]
fn names_and_results_are_those_of_strace() {
    let summary = |line: &str| {
        let name = line.split_once('(')?.0.rsplit(' ').next()?;
        let mut words = line.rsplit_once(" = ")?.1.split([' ', '<']);
        let result = words.find(|word| *word != "-1")?;
        let is_of_host = result.starts_with("0x") || ["set_tid_address", "rseq", "umask"].contains(&name);
        Some(format!("{name} {}", if is_of_host { "" } else { result }))
    };
    let directory = program();
    let mut strace = Command::new("sh");
    // Files that the test has inherited, as from `make`, would shift the numbers of new ones.
    strace.args(["-c", "exec strace ./program files . 3>&- 4>&- 5>&- 6>&- 7>&- 8>&- 9>&-"]);
    // Cargo sets it, and the loader would search it.
    strace.env_remove("LD_LIBRARY_PATH");
    let native = strace.current_dir(&directory).output().unwrap().stderr;
    let native: Vec<_> = str::from_utf8(&native).unwrap().lines().filter_map(summary).collect();
    let log = show(directory.path(), &format!("{IDLE_SERVER}exec s1 \"./program files .\"\n"), "script.txt").stdout;
    let of_command = str::from_utf8(&log).unwrap().lines().filter(|line| !line.contains("[10100]"));
    assert!(native.len() > 30);
    assert_eq!(of_command.filter_map(summary).collect::<Vec<_>>(), native);
}

#[needs(ptrace, cc)]
#[test]
fn filters_select_lines_and_logs_can_be_added() {
    let (directory, mut text) = (program(), String::new());
    for options in [
        "--node s1 --type recvfrom,write --logs --to 1s",
        "--type accept,connect --from 1s",
        "--type accept,connect --around exec",
    ] {
        let output = show(directory.path(), REQUEST, &format!("script.txt {options}"));
        text += &format!("$ {options}\n{}", String::from_utf8(output.stdout).unwrap());
    }
    assert_output!(text);
}

#[needs(ptrace)]
#[test]
fn unsupported_usage_is_rejected_with_a_working_command() {
    let (directory, mut text) = (Project::new(), String::new());
    directory.write("trace.jsonl", "");
    directory.write("speak.sh", include_str!("../nodes/speak.sh"));
    let lockstep = "run \"sh -c '. ./speak.sh; begin; take; true'\"\ncluster servers=1\n";
    for (script, options) in [
        (IDLE_SERVER, "."),
        (IDLE_SERVER, "script.txt --seed 1,2"),
        (IDLE_SERVER, "script.txt --why exec"),
        (IDLE_SERVER, "script.txt --svg run.svg"),
        (IDLE_SERVER, "script.txt --type fsnyc"),
        (IDLE_SERVER, "script.txt --type pread"),
        (IDLE_SERVER, "script.txt --node s2"),
        ("cluster servers=1\n", "script.txt"),
        (lockstep, "script.txt"),
    ] {
        let Output { status, stdout, stderr } = show(directory.path(), script, options);
        let errors = String::from_utf8(stderr).unwrap();
        assert_eq!((status.code(), stdout.len()), (Some(2), 0), "{errors}");
        text += &format!("$ {options}\n{}\n", errors.lines().last().unwrap());
    }
    assert_output!(text);
}
