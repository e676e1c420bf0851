//! Neither the caller's umask nor a path of the host reaches a node or a record.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use test_needs::needs;
use test_series::one_of;

use crate::support::project::Project;

const SCRIPT: &str = r#"run "sh -c 'echo {data}; exec sleep 100'" network=ip
cluster servers=1 clients=1
exec s1 "stat -c %a /run/splitbrain /run/splitbrain/nodes {data}/.. {data} {data}/../log {data}/../commands"
exec s1 "chmod 700 {data}"
kill s1
restart s1
exec s1 "stat -c %a {data}"
exec s1 "chmod 755 {data}"
exec c1 "true"
"#;

/// Runs a script under a umask, and returns its standard output.
fn run(project: &Project, umask: &str, script: &str) -> String {
    project.write("script.txt", script);
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("umask {umask}; exec \"$0\" script.txt --out out"), env!("CARGO_BIN_EXE_master")]);
    let output = shell.current_dir(project.join("")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

fn assert_nothing_of_the_host(directory: &Path, project: &Path) {
    for path in directory.read_dir().unwrap().map(|entry| entry.unwrap().path()) {
        assert_eq!(mode(&path), if path.is_dir() { 0o755 } else { 0o644 }, "{path:?}");
        if path.is_dir() {
            assert_nothing_of_the_host(&path, project);
        } else {
            let text = String::from_utf8_lossy(&std::fs::read(&path).unwrap()).into_owned();
            assert!(!text.contains(project.to_str().unwrap()), "{path:?}");
        }
    }
}

#[needs(ptrace)]
#[test]
fn a_node_sees_the_same_modes_under_any_umask() {
    for (umask, top) in [("077", 0o700), ("000", 0o777)].into_iter().step_by(one_of(2)) {
        let project = Project::new();
        assert_eq!(run(&project, umask, SCRIPT), "755\n755\n755\n755\n644\n755\n700\n");
        assert_eq!(mode(&project.join("out")), top);
        assert_nothing_of_the_host(&project.join("out"), project.path());
    }
}

#[test]
fn the_disks_of_built_in_servers_do_not_depend_on_the_umask() {
    let project = Project::new();
    run(&project, "077", "cluster servers=1 clients=1\nput c1 a 1\n");
    assert_nothing_of_the_host(&project.join("out"), project.path());
}

#[needs(ptrace)]
#[test]
fn the_steps_of_a_restarted_node_have_each_log_line_once() {
    let project = Project::new();
    let script = "run \"sh -c 'echo {data}; exec sleep 100'\" network=ip\ncluster servers=1\nexec s1 \"true\"\n\
                  kill s1\nrestart s1\nexec s1 \"true\"\n";
    run(&project, "022", script);
    let trace = std::fs::read_to_string(project.join("out/trace.jsonl")).unwrap();
    let events = trace.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let logs =
        events.filter(|event| event["log"].is_string()).map(|step| format!("{} {}", step["log_bytes"], step["log"]));
    let line = r#""/run/splitbrain/nodes/s1/files\n""#;
    assert_eq!(logs.collect::<Vec<_>>(), [format!("[0,31] {line}"), format!("[31,62] {line}")]);
}
