//! Tests the edges of the simulated disk: partial syncs, links, space, its limits, and files outside of it.

use std::path::Path;

use test_needs::needs;

use super::setup::{output_of, sample};
use crate::support::binary::{Run, golden};
use crate::support::project::Project;

const IDLE: &str = "run \"sleep infinity\" network=ip\ncluster servers=1\n";
const CRASH: &str = "crash s1\nrestart s1\n";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Clean,
    Warning,
    Undecided,
}
use Outcome::{Clean, Undecided, Warning};

fn shell(commands: &str) -> String {
    format!("exec s1 \"sh -ec 'PATH=$PWD:$PATH; cd {{data}}; {commands}'\"\n")
}

#[track_caller]
fn assert_outcome(directory: &Path, script: &str, expected: Outcome) {
    let output = Run::start_in(directory, &["--time", "virtual"], script).end();
    let outcome = match output.status.code() {
        Some(0) if output.stderr.is_empty() => Some(Clean),
        Some(0) => Some(Warning),
        Some(5) => Some(Undecided),
        _ => None,
    };
    assert_eq!(outcome, Some(expected), "{script}{}", golden(&output));
}

#[needs(cc, ptrace)]
#[test]
fn a_sync_saves_only_what_it_covers() {
    let directory = Project::with_program("program", "cc tests/supervisor/disk_model.c");
    let (syncs, list) = (shell("program syncs"), shell("cat all-* middle-* none-* | tr -cd no"));
    for (model, middle) in sample(2, [("posix", "ono"), ("journal", "nnn")]) {
        let script = format!("run \"sleep infinity\" network=ip disk={model}\ncluster servers=1\n{syncs}{CRASH}{list}");
        let expected = ["nnn".repeat(2), middle.repeat(5), "ooo".repeat(3)].concat();
        assert_eq!(output_of(directory.path(), &script).trim(), expected, "{model}");
    }
}

#[needs(find, ptrace)]
#[test]
fn a_file_is_created_where_its_links_lead() {
    let script = [
        IDLE,
        &shell("mkdir d; ln -s a relative; ln -s {data}/b absolute; ln -s d/next chain; ln -s ../c d/next"),
        &shell("ln -s {data}/e /tmp/inward; ln -s /tmp/outer outward; ln -s loop loop; ln -s kept synced"),
        &shell("echo > synced; sync; tee relative absolute chain /tmp/inward outward < kept; ! tee loop 2> /dev/null"),
        CRASH,
        "disk s1 full\n",
        &shell("! tee chain 2> /dev/null"),
        &shell("test -s outward; test -L chain; find . -type f"),
    ];
    assert_eq!(output_of(Project::new().path(), &script.concat()).trim(), "./kept");
}

#[needs(fallocate, cc, ptrace)]
#[test]
fn a_full_disk_accepts_writes_only_into_allocated_pages() {
    let script = [
        IDLE,
        &shell("truncate -s 8K hole mapped filled; program store mapped; fallocate -l 4K filled"),
        &shell(
            "for f in reserved freed grown; do : > $f; fallocate -n -l 8K $f; done; : > freed; truncate -s 4K grown",
        ),
        &shell("head -c 8K /dev/zero | tee zeros > punched; fallocate -p -l 4K punched; mv hole moved; sync"),
        CRASH,
        "kill s1\nrestart s1\ndisk s1 full\n",
        &shell("for f in *; do if printf x 1<> $f 2> /dev/null; then echo $f; fi; done"),
        &shell("fallocate -l 8K reserved; ! fallocate -l 4K moved 2> /dev/null"),
    ];
    let directory = Project::with_program("program", "cc tests/supervisor/disk_model.c");
    assert_eq!(output_of(directory.path(), &script.concat()), "filled\ngrown\nmapped\nreserved\nzeros\n");
}

#[needs(cc, ptrace)]
#[test]
fn a_change_that_cannot_be_undone_leaves_checks_undecided_until_it_is_synced() {
    let directory = Project::with_program("program", "cc tests/supervisor/disk_model.c");
    for change in sample(2, ["program attribute a", "rm -r {data}"]) {
        for (sync, expected) in [("true", Undecided), ("sync", Clean)] {
            let change = shell(&format!("echo > a; sync; {change}; {sync}"));
            let script = format!("{IDLE}{change}kill s1\nrestart s1\n{CRASH}expect exec s1 \"echo 1\" == 1\n");
            assert_outcome(directory.path(), &script, expected);
        }
    }
}

/// Runs a server that executes `first` at its first start, and `again` at later ones.
fn assert_server(first: &str, faults: &str, again: &str, expected: Outcome) {
    let directory = Project::new();
    let start = format!("if [ -e /tmp/started ]; then {again}; else : > /tmp/started; {first}; fi");
    directory.write("server.sh", format!("echo $$ > $1/pid; {start}; echo up; sleep 999"));
    let run = "run \"sh -e server.sh {data}\" network=ip ready=\"up\"\ncluster servers=1";
    assert_outcome(directory.path(), &format!("# {start}\n{run}\n{faults}expect exec s1 \"echo 1\" == 1\n"), expected);
}

#[needs(ptrace)]
#[test]
fn every_kind_of_crash_notices_data_outside_the_disk() {
    let cases = ["crash s1", "disk s1 torn\ncrash s1", "crash s1 at call 3", "kill s1\nrestart s1\ncrash s1"];
    for crash in sample(4, cases) {
        assert_server("echo 1 > /tmp/db; : > $1/lock", &format!("{crash}\nrestart s1\n"), "cat /tmp/db", Undecided);
    }
}

#[needs(namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn only_data_that_a_server_reads_back_leaves_checks_undecided() {
    for (first, again, expected) in [
        ("echo 1 > db", "cat db", Undecided),
        ("echo 1 > wal.log", "cat wal.log", Undecided),
        ("echo 1 > db", ": <> db", Undecided),
        ("echo 1 > new; sync new; mv new db", "cat db", Undecided),
        ("ln -s /tmp/db $1/db; sync; echo 1 > $1/db", "cat $1/db", Undecided),
        ("echo 1 > new; sync new; mv new db; sync .", "cat db", Warning),
        ("echo 1 | dd of=db oflag=dsync", "cat db", Warning),
        ("echo 1 >> events", "echo 2 >> events", Clean),
        ("echo 1 >> events 2>&1", "cat events", Clean),
        ("echo 1 > settings", "echo 2 > settings; cat settings", Clean),
        ("echo 1 > scratch", "rm scratch; echo 2 >> scratch; cat scratch", Clean),
        ("echo $$ > running; echo 1 > a.lock", "cat running a.lock", Clean),
        ("mkdir .cache; echo 1 > .cache/a", "cat .cache/a", Clean),
        ("echo 1 > /run/a", "echo 2 >> /run/a; cat /run/a", Clean),
    ] {
        assert_server(&format!("echo 1 > $1/state; {first}"), CRASH, again, expected);
    }
    assert_server("echo 1 > db", CRASH, "true", Clean);
}

#[needs(grep, ptrace)]
#[test]
fn commands_may_keep_records_outside_the_disk_but_not_the_store() {
    let cases = [("db", "", Clean), ("db", " at call 1", Clean), ("/tmp/db", "", Undecided)];
    for (file, crash, expected) in sample(2, cases) {
        let (write, check) =
            (shell(&format!("echo 1 > /tmp/keys; echo 1 > {file}")), shell("grep -q 1 /tmp/keys; test -e db || true"));
        let script = format!("{IDLE}{write}crash s1{crash}\nrestart s1\n{check}");
        assert_outcome(Project::new().path(), &script, expected);
    }
}

#[needs(grep, ptrace)]
#[test]
fn a_command_may_read_what_the_server_has_written() {
    let server = "echo 1 > {data}/db; test -e /tmp/events || echo 1 > /tmp/events; exec sleep infinity";
    let check = shell("grep -q 1 /tmp/events");
    let script = format!("run \"sh -c '{server}'\" network=ip\ncluster servers=1\nwait 1s\n{CRASH}{check}");
    assert_outcome(Project::new().path(), &script, Clean);
}

#[needs(ptrace)]
#[test]
fn a_file_behind_a_link_in_the_data_directory_is_not_a_record() {
    let links = shell("mkdir /tmp/linked; ln -s /tmp/linked wal; ln -s /tmp/linked/f file; echo 1 > db; sync");
    let cases = [
        ("echo 1 > {data}/wal/f", "/tmp/linked/f", Undecided),
        ("echo 1 > file", "/tmp/linked/f", Undecided),
        ("echo 1 > /tmp/linked/f", "wal/f", Undecided),
        ("echo 1 > wal/f; sync", "wal/f", Warning),
        ("echo 1 > /tmp/linked/keys", "/tmp/linked/keys; test -e db", Clean),
    ];
    for (write, read, expected) in sample(5, cases) {
        let check = format!("expect {} == 1\n", shell(&format!("cat {read}")).trim_end());
        let script = [IDLE, &links, &shell(write), CRASH, &check].concat();
        assert_outcome(Project::new().path(), &script, expected);
    }
}

#[needs(ptrace)]
#[test]
fn the_commands_of_a_workload_belong_to_the_store() {
    let script = r#"run "sleep infinity" network=ip read="cat /tmp/{key}" write="sh -c 'echo {value} | tee {data}/last > /tmp/{key}'"
cluster servers=1
workload durable rate=5 time=1s
wait 2s
"#;
    assert_outcome(Project::new().path(), &format!("{script}{CRASH}"), Undecided);
}
