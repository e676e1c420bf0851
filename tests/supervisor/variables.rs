//! The variables of `env=` reach the program, and none of splitbrain's own processes.

use std::os::unix::fs::symlink;

use test_needs::needs;

use super::setup::{output_of, sample};
use crate::support::binary::{Run, stdout_of};
use crate::support::hosts::master_on;
use crate::support::project::Project;

/// Returns the executables that load a library. Only the script's `PATH` leads to the server.
fn preloaded_on(host: &str, time: &str) -> String {
    let directory = Project::with_program("program", "cc -shared -fPIC tests/supervisor/preloaded.c");
    symlink("/bin/sh", directory.join("own-shell")).unwrap();
    let script = r#"run "own-shell -c 'echo up; read line'" network=ip ready=up share=. env="LD_PRELOAD=./program LOADED=loaded PATH=."
cluster servers=1
exec s1 "/bin/true" within 60s
"#;
    stdout_of(&Run::begin(master_on(host, directory.path()).args(["--time", time]), script).end());
    directory.read("loaded")
}

#[needs(cc, ptrace)]
#[test]
fn only_the_program_and_its_commands_preload_a_library() {
    for host in sample(2, ["plain", "docker"]) {
        assert_eq!(preloaded_on(host, "virtual"), "own-shell\ntrue\n");
    }
}

#[needs(cc, namespaces, tun)]
#[test]
fn only_the_program_preloads_a_library_in_real_time() {
    assert_eq!(preloaded_on("plain", "wall"), "own-shell\n");
}

#[needs(ptrace)]
#[test]
fn variables_override_defaults_and_are_sorted() {
    let given = "A=1 GOMAXPROCS=2 PYTHONDONTWRITEBYTECODE= SPLITBRAIN_ENV_TZ=x TMPDIR=/nowhere TZ=CET";
    let script =
        format!("run \"sleep 9\" network=ip threads=random env=\"{given}\"\ncluster servers=1\nexec s1 \"env\"\n");
    let output = output_of(Project::new().path(), &script);
    let is_of_script = |line: &&str| given.contains(line) || line.starts_with("SPLITBRAIN_ENV_");
    assert_eq!(output.lines().filter(is_of_script).collect::<Vec<_>>().join(" "), given);
}
