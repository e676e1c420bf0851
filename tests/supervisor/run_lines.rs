//! A server keeps the options of its own `run` line across restarts, whatever `run` lines follow.

use test_needs::needs;

use super::setup::sample;
use crate::support::binary::{Run, golden};
use crate::support::hosts::master_on;
use crate::support::project::Project;

const PROGRAM: &str =
    r#"run "sh -c 'echo $A $PWD > /tmp/seen; echo up; read l && echo $l > /tmp/typed; sleep 99'" network=ip"#;

#[needs(grep, namespaces, ptrace)]
#[test]
fn an_option_is_neither_lost_nor_gained() {
    let unsynced_name = "exec s1 \"sh -c 'echo > {data}/f; sync {data}/f'\"\ncrash s1\nrestart s1\n";
    let loses_name = format!("{unsynced_name}exec s1 \"test ! -e {{data}}/f\"");
    // Each option has commands that pass only if s1 has it.
    let cases = [
        ("env=A=chosen", "exec s1 \"grep chosen /tmp/seen\""),
        ("disk=posix", &loses_name),
        ("folder=/usr", "exec s1 \"grep -x /usr /tmp/seen\""),
        ("user=chosen", "expect exec s1 \"id -un\" == chosen"),
        ("names=db{id}", "exec s1 \"grep -w db1 /etc/hosts\""),
        ("console=terminal", "s1: failLink 2\nexec s1 \"grep failLink /tmp/typed\""),
    ];
    for (option, check) in sample(cases.len(), cases) {
        for (first, second, code) in [(option, "", 0), ("", option, 1)] {
            let script = format!(
                "{PROGRAM} ready=up {first}\ncluster servers=1\n{PROGRAM} {second}\njoinServer 2\ncrash s1\nrestart s1\n{check}\n"
            );
            let output = Run::start(&[], script.as_str()).end();
            assert_eq!(output.status.code(), Some(code), "{script}{}", golden(&output));
        }
    }
}

#[needs(cc, ptrace)]
#[test]
fn a_binary_for_another_host_does_not_run_in_the_shell() {
    let directory = Project::new();
    let program = directory.join("program");
    // The header of macOS. A shell that does not look at it would go on to the second line.
    std::fs::write(&program, b"\xcf\xfa\xed\xfe\x0c\0\0\x01\nexit 0\n").unwrap();
    std::fs::set_permissions(&program, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    let cases = [
        ("plain", "virtual", "run \"./program\" network=localhost\ncluster servers=1\nwait 1s\n"),
        (
            "docker",
            "virtual",
            "run \"/run/splitbrain/project/program\" network=ip folder={project}\ncluster servers=1\n",
        ),
        ("plain", "wall", "run \"./program\"\ncluster servers=1\n"),
        ("plain", "virtual", "run \"sleep 9\" network=ip\ncluster servers=1\nexec s1 \"./program\"\n"),
    ];
    for (host, time, script) in sample(2, cases) {
        let output = golden(&Run::begin(master_on(host, directory.path()).args(["--time", time]), script).end());
        assert!(!output.starts_with("exit code: 0"), "{output}");
        assert!(output.contains("/program`: it is not a program for this host (linux on "), "{output}");
    }
}

#[needs(ptrace)]
#[test]
fn a_script_without_an_interpreter_line_runs_in_the_shell() {
    let commands = r#"
exec s1 "sh -c 'echo echo ran \\$1 >{data}/script; chmod +x {data}/script'"
exec s1 "{data}/script once"
"#;
    let script = format!("{}{commands}", super::setup::IDLE_SERVER);
    assert_eq!(super::setup::output_of(Project::new().path(), &script), "ran once\n");
}
