//! Tests the warning about a server that recovers from `disk wipe` with files outside its data directory.

use test_needs::needs;

use super::setup::sample;
use crate::support::binary::{Run, golden};
use crate::support::project::Project;

const WIPE: &str = "kill s1\ndisk s1 wipe\nrestart s1\n";
const STORE: &str = "cat /tmp/rows; echo row >> /tmp/rows";

/// Runs two servers that execute shell commands whenever they start.
fn output_of(time: &str, commands: &str, faults: &str) -> String {
    let project = Project::new();
    project.write("server.sh", format!("echo 1 > $1/version; {commands}; echo started; exec sleep 1000\n"));
    let script = format!("run \"sh server.sh {{data}}\" network=ip ready=started\ncluster servers=2\n{faults}");
    golden(&Run::start_in(project.path(), &["--time", time, "--deny-warnings"], script).end())
}

#[needs(perl, ptrace)]
#[test]
fn a_server_that_reads_its_old_data_gets_a_warning() {
    let cases = [
        (STORE, WIPE, "/tmp/rows"),
        (STORE, "stop s1\ndisk s1 wipe\nrestart s1\n", "/tmp/rows"),
        (STORE, &format!("disk s1 slow 1ms\n{WIPE}"), "/tmp/rows"),
        ("echo row >> /tmp/rows; cat /tmp/rows", WIPE, "/tmp/rows"),
        ("cat /tmp/rows; echo row > $1/new; mv $1/new /tmp/rows", WIPE, "/tmp/rows"),
        (r#"perl -e 'open F, "+>>/tmp/wal.log"; seek F, 0, 0; <F>; print F 1'"#, WIPE, "/tmp/wal.log"),
        (r#"perl -e 'open F, "+>>/tmp/rows"; truncate F, 0; print F 1'"#, WIPE, "/tmp/rows"),
        ("cat shared; echo row >> shared", WIPE, "shared"),
    ];
    for (commands, faults, file) in sample(3, cases) {
        let output = output_of("virtual", commands, faults);
        let warning = format!("s1 read {file}, which it had opened for writing before the wipe");
        assert!(output.starts_with("exit code: 1") && output.contains(&warning), "{commands}\n{faults}{output}");
    }
}

#[needs(perl, ptrace)]
#[test]
fn other_files_cause_no_warning() {
    let cases = [
        ("cat /tmp/input", &*format!("exec s1 \"cp server.sh /tmp/input\"\n{WIPE}")),
        ("echo row >> /tmp/rows", &format!("{WIPE}exec s1 \"cat /tmp/rows\"\n")),
        (STORE, "kill s1\nrestart s1\n"),
        ("echo row > /tmp/rows; cat /tmp/rows", WIPE),
        ("rm -f /tmp/rows; echo row >> /tmp/rows; cat /tmp/rows", WIPE),
        ("truncate -s0 /tmp/rows; echo row >> /tmp/rows; cat /tmp/rows", WIPE),
        (r#"perl -e 'open F, "+>>/tmp/server.log"; print F 1'"#, WIPE),
        ("cat /tmp/db.pid; echo $$ > /tmp/db.pid", WIPE),
        ("cat /run/rows; echo row >> /run/rows", WIPE),
        ("echo row >> $1/rows; cat $1/rows", WIPE),
    ];
    for (commands, faults) in sample(3, cases) {
        let output = output_of("virtual", commands, faults);
        assert!(output.starts_with("exit code: 0"), "{commands}\n{faults}{output}");
    }
}

#[needs(namespaces, tun)]
#[test]
fn in_real_time_a_file_that_survives_causes_a_warning() {
    let output = output_of("wall", "mkdir -p /tmp/db; echo row >> /tmp/db/wal.log", WIPE);
    assert!(output.starts_with("exit code: 1") && output.contains(r#"such as "/tmp/db/wal.log""#), "{output}");
    let no_data = "cd /tmp; mkdir -p .cache hsperfdata_a; touch empty; echo 1 | tee db.pid .cache/a hsperfdata_a/1";
    let output = output_of("wall", no_data, WIPE);
    assert!(output.starts_with("exit code: 0"), "{output}");
}
