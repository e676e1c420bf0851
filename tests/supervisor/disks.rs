//! Tests power loss and disk faults of supervised programs. `splitbrain-disk` tests the model itself.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use test_needs::needs;

use super::setup::sample;
use crate::support::binary::{Run, golden};
use crate::support::messages::assert_output;
use crate::support::project::Project;

const IDLE: &str = "run \"sleep 1000\" network=ip\ncluster servers=1\n";
const LIST: &str = "exec s1 \"sh -c 'cd {data} && grep -r \\\"\\\" . | sort'\"\n";

fn directory() -> Project {
    let directory = Project::new();
    directory.write("calls.py", include_str!("disk_calls.py"));
    directory
}

fn run_in(directory: &Path, options: &[&str], script: &str) -> String {
    golden(&Run::start_in(directory, &[&["--time", "virtual"], options].concat(), script).end())
}

fn transcript(script: &str) -> String {
    run_in(directory().path(), &["-v"], script)
}

fn call(function: &str) -> String {
    format!("exec s1 \"python3 calls.py {function} {{data}}\"\n")
}

fn shell(commands: &str) -> String {
    format!("exec s1 \"sh -c 'cd {{data}}; {commands}'\"\n")
}

/// Returns the files after a function of `disk_calls.py`, and after the crash that follows.
fn before_and_after_crash(function: &str) -> (String, String) {
    let (dump, function) = (call("dump"), call(function));
    let script = format!("{IDLE}{function}{dump}crash s1\nrestart s1\nexec s1 \"echo ---\"\n{dump}");
    let output = run_in(directory().path(), &[], &script);
    let files = output.strip_prefix("exit code: 0\nstdout:\n").and_then(|rest| rest.strip_suffix("stderr:\n"));
    let (before, after) = files.and_then(|files| files.split_once("---\n")).unwrap_or_else(|| panic!("{output}"));
    (before.to_owned(), after.to_owned())
}

#[needs(ptrace)]
#[test]
fn a_jump_moves_only_the_date_of_a_node_that_crashed_in_its_first_step() {
    let script = "run \"sh -c 'echo x >> {data}/file; sleep 100'\" network=ip\ncluster servers=1\ncrash s1 at call 1\n\
                  clock s1 jump +60min\nrestart s1\nexec s1 \"cat /proc/uptime\"\n";
    let [with_jump, without_jump] =
        [script, &script.replace("clock s1 jump +60min\n", "")].map(|script| run_in(directory().path(), &[], script));
    assert!(with_jump.starts_with("exit code: 0"), "{with_jump}");
    assert_eq!(with_jump, without_jump);
}

#[needs(python3, ptrace)]
#[test]
fn every_way_to_write_is_undone() {
    let (before, after) = before_and_after_crash("write_all");
    assert!(before.lines().count() == 19 && !before.contains("b'old'"), "{before}");
    assert_eq!(after.matches(" b'old'\n").count(), 19, "{after}");
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn every_way_to_write_is_saved_by_a_sync() {
    let (before, after) = before_and_after_crash("write_and_sync_all");
    assert!(before.lines().count() == 19 && before == after, "{before}\n{after}");
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn every_kind_of_sync_saves_its_file_but_sync_file_range_does_not() {
    let (before, after) = before_and_after_crash("sync_all");
    assert_eq!(before.matches(" b'new'\n").count(), 12, "{before}");
    assert_eq!(after, before.replace("sync-file-range b'new'", "sync-file-range b'old'"));
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn every_change_of_names_is_undone() {
    let (before, after) = before_and_after_crash("change_names");
    assert_output!(format!("before:\n{before}after:\n{after}"));
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn each_fault_fails_its_calls_and_no_others() {
    let attempt = call("attempt_all");
    let faults = ["fail reads", "fail writes", "fail syncs", "fail syncs in \"b*\"", "full"];
    let rounds: String = faults.map(|fault| format!("disk s1 {fault}\n{attempt}disk s1 heal\n")).concat();
    let script = format!("{IDLE}{}{rounds}{attempt}", shell("echo old > a; sync"));
    assert_output!(run_in(directory().path(), &[], &script));
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_slow_sync_blocks_only_its_thread_and_covers_only_earlier_writes() {
    let script = format!("{IDLE}disk s1 slow 1s\n{}crash s1\nrestart s1\n{}", call("sync_slowly"), call("dump"));
    assert_output!(transcript(&script));
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn the_seed_chooses_the_sectors_of_a_torn_crash() {
    let script =
        format!("{IDLE}{}disk s1 torn\ncrash s1\nrestart s1\n{}", call("overwrite_sectors"), call("show_sectors"));
    let sectors = |seed: u64| {
        let output = run_in(directory().path(), &["--seed", &seed.to_string()], &script);
        output.lines().nth(2).unwrap().to_owned()
    };
    let results: BTreeSet<_> = (1..=6).map(sectors).collect();
    assert!(results.iter().all(|sectors| sectors.len() == 16), "a sector is torn: {results:?}");
    assert!(results.len() > 2 && results.iter().any(|it| it.contains("no") && it.contains("on")), "{results:?}");
    assert!(results.contains(&sectors(1)));
}

#[needs(grep, ptrace)]
#[test]
fn unsynced_data_outlives_kill_and_stop_but_not_a_later_crash() {
    let (first, second) = (shell("echo 1 > a; sync; echo 2 >> a"), shell("echo 3 >> a; mv a b"));
    let script =
        format!("{IDLE}{first}kill s1\nrestart s1\n{second}stop s1\nrestart s1\n{LIST}crash s1\nrestart s1\n{LIST}");
    assert_output!(transcript(&script));
}

#[needs(grep, ptrace)]
#[test]
fn lying_disk_failed_sync_flip_and_wipe_take_effect() {
    let script = [
        IDLE,
        &shell("mkdir d; echo old > d/a; sync"),
        "disk s1 lie\n",
        &shell("echo lied >> d/a; sync d/a"),
        "crash s1\ndisk s1 heal\nrestart s1\ndisk s1 fail syncs in \"d\"\n",
        &shell("printf new 1<> d/a; sync d/a; sync d/a; cat d/a"),
        "disk s1 heal\ncrash s1\ndisk s1 flip 0 in \"*/a\"\nmay disk s1 flip 4 in \"d\"\nrestart s1\n",
        LIST,
        &shell("rm d/a"),
        "stop s1\ndisk s1 wipe\ncrash s1\nrestart s1\n",
        LIST,
    ];
    assert_output!(transcript(&script.concat()));
}

#[needs(grep, ptrace)]
#[test]
fn only_the_posix_model_needs_a_sync_of_the_directory() {
    for (model, expected) in sample(2, [("posix", "./a:1\n"), ("journal", "./a:1\n./b:2\n")]) {
        let writes = shell("echo 1 > a; sync a .; echo 2 > b; sync b");
        let script = format!(
            "run \"sleep 1000\" network=ip disk={model}\ncluster servers=1\n{writes}crash s1\nrestart s1\n{LIST}"
        );
        assert_eq!(run_in(directory().path(), &[], &script), format!("exit code: 0\nstdout:\n{expected}stderr:\n"));
    }
}

#[needs(ptrace)]
#[test]
fn a_crash_at_a_call_can_come_in_the_first_start_and_excuses_failures_until_its_line() {
    let start = "run \"sh -c 'cd {data}; echo $$ >> a; sync a; echo up; exec sleep 1000'\" network=ip ready=\"up\"\ncluster servers=1\n";
    let script = format!(
        "{start}exec s1 \"true\"\nexpect alive s1\ncrash s1 at call 3\nexpect alive s1\nrestart s1\ncrash s1 after 1 call\n! {}restart s1\n\
         crash s1 at call 99 torn\nrestart s1\ncrash s1 after 5 calls\n",
        shell("mkdir b c")
    );
    assert_output!(transcript(&script));
}

#[needs(ptrace)]
#[test]
fn a_server_may_exit_after_a_failed_call() {
    let start = "run \"sh -c 'sleep 1; echo > {data}/a'\" network=ip\ncluster servers=1\n";
    let output =
        run_in(directory().path(), &[], &format!("{start}disk s1 full\nwait 2s\ndisk s1 heal\nrestart s1\nwait 2s\n"));
    assert!(output.contains("exited because its disk is full; caused by line 3"), "{output}");
    assert!(output.contains("(exit status "), "{output}");
    assert!(output.starts_with("exit code: 1") && output.matches("exited unexpectedly").count() == 1, "{output}");
}

#[needs(namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn edge_cases_of_crashes_are_explained() {
    let script = [
        IDLE,
        "async a = ",
        &shell("sleep 0.1; echo 1 > a; echo 2 > \\\"a (deleted)\\\""),
        "wait 1s\ncrash s1 at call 4\nrestart s1\nawait a\n! ",
        &shell("mkdir b; false"),
        "crash s1 at call 1\nrestart s1\n",
        &shell("echo 3 > c; rm -r {data}"),
        "crash s1\nrestart s1\ndisk s1 slow 10s\n",
        &shell("echo 4 > d; sync d &"),
        "wait 1s\nkill s1\nrestart s1\ncrash s1\n",
    ];
    assert_output!(transcript(&script.concat()));
}

/// The second run also has another record, and so other inode numbers.
#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn records_with_crashes_repeat_and_hold_no_undo_log() {
    let status = shell("stat -c \\\"%n %i %y\\\" *");
    let script = format!("{IDLE}{}kill s1\nrestart s1\ncrash s1\nrestart s1\n{status}", call("change_names"));
    let directory = directory();
    let [first, second] = ["one", "two"].map(|record| {
        assert!(run_in(directory.path(), &["--out", record], &script).starts_with("exit code: 0"));
        assert!(!directory.join(record).join("nodes/s1/unsynced").exists());
        fs::read_to_string(directory.join(record).join("trace.jsonl")).unwrap()
    });
    assert!(first.contains(r#""kind":"undone""#) && first == second, "{first}\n{second}");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_program_for_maelstrom_loses_power_and_is_replayed() {
    let directory = directory();
    let program =
        include_str!("../maelstrom/files.py").replace(r#"= store[body["key"]]"#, r#"= store.get(body["key"], "gone")"#);
    directory.write("files.py", program);
    let back = "restart s1\njoinClient c1 s1\nget c1 a\n";
    let script = format!(
        "run \"python3 files.py\"\ncluster servers=1 clients=1\nput c1 a 1\nkill s1\n{back}crash s1\n{back}\
         crash s1 after 1 call\n! put c1 a 2\n{back}disk s1 full\n! put c1 a 3\n"
    );
    let output = run_in(directory.path(), &["-v", "--out", "record"], &script);
    assert_output!(output.split("stderr:").next().unwrap());
    let replayed = golden(&directory.run(&["replay", "record"], ""));
    assert!(replayed.starts_with("exit code: 0"), "{replayed}");
}

#[needs(ptrace)]
#[test]
fn unsupported_disk_usage_is_rejected() {
    let supervised = "crash s1 after 1 output\ncrash s1 when sends tcp to *\ndisk s1 flip 0\n";
    let built_in = "cluster servers=1\ndisk s1 fail reads\ncrash s1 after 1 call\ncrash s1 at call 1\n";
    let mistakes = [
        "crash all at call 1",
        "when s1 dies: crash s1 at call 1",
        "crash s1 at call 0",
        "crash s1 at 3",
        "crash s1 after 3 writes",
        "disk s1 lie in \"a\"",
        "disk s1 fail reads in \"{data}/a\"",
        "disk s1 fail",
    ];
    let scripts = [format!("{IDLE}{supervised}"), built_in.to_owned()].into_iter();
    let scripts = scripts.chain(mistakes.map(|line| format!("{IDLE}{line}\n")));
    assert_output!(scripts.map(|script| run_in(directory().path(), &[], &script)).collect::<Vec<_>>().join("\n"));
}

#[needs(cc, ptrace)]
#[test]
fn a_crash_loses_only_the_bytes_that_were_written() {
    let directory = Project::with_program("program", "cc tests/supervisor/failed_writes.c");
    let output = run_in(directory.path(), &["-v"], &format!("{IDLE}exec s1 \"./program {{data}}/file\"\ncrash s1\n"));
    assert!(output.starts_with("exit code: 0") && output.contains("s1 lost 1 write to file (3 B)"), "{output}");
}
