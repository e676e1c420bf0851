//! Tests the own files of programs without the supervisor.

use std::os::unix::fs::symlink;

use test_needs::needs;

use super::{HOSTS, master, state_of};
use crate::support::binary::{Run, golden};
use crate::support::project::Project;

fn project() -> Project {
    Project::with_files(&[("node.sh", include_str!("node.sh")), ("kept", "old\n"), ("sub/kept", "old\n")])
}

#[needs(cc, grep, sed)]
#[test]
fn a_lockstep_program_has_its_own_working_directory() {
    for host in HOSTS {
        let project = project();
        for _ in 0..2 {
            let script = "run \"sh node.sh\" share=shared\ncluster servers=2\nexpect alive all\n";
            let output = golden(&Run::begin(&mut master(host, &project, &Project::new()), script).end());
            assert!(output.starts_with("exit code: 0\n"), "{host:?}: {output}");
        }
        assert_eq!(project.shell("cat kept shared/names; ls"), "old\ns1\ns2\ns1\ns2\nkept\nnode.sh\nshared\nsub\n");
    }
}

#[needs(grep, sed)]
#[test]
fn a_replay_shares_what_the_run_did() {
    let (project, home) = (project(), Project::new());
    let script = "run \"sh node.sh\" share=shared\ncluster servers=1\n";
    Run::begin(master(None, &project, &home).args(["--out", "out"]), script).end();
    let output = golden(&master(None, &project, &home).args(["replay", "out"]).output().unwrap());
    assert!(output.starts_with("exit code: 0\n"), "{output}");
    assert_eq!(project.read("shared/names"), "s1\ns1\n");
}

#[needs(cc, find, grep, sed)]
#[test]
fn it_changes_the_attributes_only_of_its_own_files() {
    for host in HOSTS {
        let project = project();
        project.shell("mkdir shared");
        let describe = || project.shell("find sub -printf '%p %m %T@\\n'");
        let before = describe();
        let lines = "chmod -R 700 sub/ || :; touch -d @1 sub/kept || :; chmod 600 state; touch -d @1 state";
        let script = format!("run \"sh node.sh '{lines}'\" share=shared\ncluster servers=1\nexpect alive all\n");
        let output = golden(&Run::begin(&mut master(host, &project, &Project::new()), script).end());
        assert!(output.starts_with("exit code: 0\n"), "{host:?}: {output}");
        assert_eq!(describe(), before, "{host:?}");
    }
}

/// Runs two servers that execute `lines`, in the directory of `project` on a host that cannot refuse their writes.
fn run_unprotected(host: &str, project: &Project, shared: &str, lines: &str) -> String {
    let script = format!("run \"sh node.sh '{lines}'\" share=\"{shared}\"\ncluster servers=2\nexpect alive all\n");
    golden(&Run::begin(master(Some(host), project, &Project::new()).args(["--out", "out", "--force"]), script).end())
}

#[needs(cc, find, grep, sed, ptrace)]
#[test]
fn without_landlock_it_has_a_copy_of_the_project() {
    for host in ["docker,no-landlock", "posix,no-landlock"] {
        let (project, elsewhere) = (project(), Project::new());
        let alias = elsewhere.path().join("alias");
        symlink(project.path(), &alias).unwrap();
        symlink(alias.join("sub"), project.path().join("link")).unwrap();
        project.shell("mkdir sub/deep node_modules; truncate -s 2M sub/deep/large; ln -s ../sub node_modules/own");
        project.shell(r#"echo 'mkdir "$(dirname "$(readlink -f "$0")")/beside"' > sub/program; chmod +x sub/program"#);
        let describe = || project.shell("find sub -printf '%p %m %s %T@\\n'; cat sub/kept");
        let before = describe();
        let lines = [
            "mkdir sub/deep/new; test -s sub/deep/large; : > sub/deep/large",
            "grep -q old sub/kept; echo new > link/kept; grep -q new sub/kept",
            "mkdir node_modules/own/new; test -d sub/new",
            "sub/program; test -d sub/beside",
            "chmod 700 sub; rm -r sub/deep",
        ];
        let output = run_unprotected(host, &project, "shared", &lines.join("; "));
        assert!(output.starts_with("exit code: 0\n"), "{host}: {output}");
        assert_eq!(describe(), before, "{host}");
        assert_eq!(project.read("shared/names"), "s1\ns2\n", "{host}");
    }
}

#[needs(cc, grep, sed, ptrace)]
#[test]
fn a_project_that_is_too_large_to_copy_is_refused_until_its_bulk_is_shared() {
    let project = project();
    project.shell("mkdir -p target env node_modules/@scope/name");
    project.shell("truncate -s 1G target/large env/pyvenv.cfg node_modules/@scope/name/package.json");
    let run = |shared| run_unprotected("docker,no-landlock", &project, shared, "test -s target/large");
    let output = run("shared");
    assert!(output.starts_with("exit code: 0\n"), "{output}");
    project.shell("mkdir sub/inputs; truncate -s 1G sub/inputs/large");
    let output = run("shared");
    assert!(output.starts_with("exit code: 4\n") && output.contains("at `sub/inputs/large`"), "{output}");
    let output = run("shared sub/inputs");
    assert!(output.starts_with("exit code: 0\n"), "{output}");
}

#[needs(find, grep, sed, namespaces)]
#[test]
fn with_namespaces_it_has_its_own_home_and_cannot_write_elsewhere() {
    let project = project();
    let home = Project::new();
    let elsewhere = Project::new_in("/var/tmp");
    let before = [&home, &elsewhere].map(state_of);
    let run = |lines: &str| {
        let script = format!("run \"sh node.sh '{lines}'\" share=shared\ncluster servers=2\nexpect alive all\n");
        golden(&Run::begin(master(None, &project, &home).args(["--time", "wall"]), script).end())
    };
    let output = run("mkdir ~/own; rm -r sub");
    assert!(output.starts_with("exit code: 0\n") && !output.contains("share="), "{output}");
    let output = run(&format!("touch {}/new", elsewhere.path().display()));
    assert!(output.contains("has logged `read-only file system`") && output.contains("add `share=PATH`"), "{output}");
    assert_eq!([&home, &elsewhere].map(state_of), before);
    assert_eq!(project.read("sub/kept"), "old\n");
}

#[needs(find, grep, sed, namespaces)]
#[test]
fn a_walk_of_the_run_directory_does_not_lead_into_the_home() {
    let (project, home) = (project(), Project::with_files(&[("in-home", "")]));
    let lines = "touch ~/in-home-too; find . > $SPLITBRAIN_DATA/found";
    let script = format!("run \"sh node.sh '{lines}'\" share=shared\ncluster servers=1\n");
    let output = golden(&Run::begin(master(None, &project, &home).args(["--out", "out"]), script).end());
    assert!(output.starts_with("exit code: 0\n"), "{output}");
    let found = project.read("out/nodes/s1/data/found");
    assert!(found.contains("./out/nodes/s1/log\n") && !found.contains("in-home"), "{found}");
}

#[needs(find, grep, namespaces, tun)]
#[test]
fn a_program_with_sockets_in_real_time_has_its_own_files() {
    let project = project();
    let home = Project::new();
    let before = [&project, &home].map(state_of);
    let script = r#"run "sleep 1000" network=ip
cluster servers=2
exec s1 "sh -ec 'for d in . ~ /tmp; do echo 1 > $d/own-new; done; rm -r sub; ! touch /var/tmp/own-new'" within 60s
kill s1
restart s1
exec s1 "sh -ec 'cat own-new ~/own-new /tmp/own-new; test ! -e sub'" within 60s
exec s2 "sh -ec 'for d in . ~ /tmp; do test ! -e $d/own-new; done; grep old sub/kept; mktemp'" within 60s
"#;
    let tmp = Project::new_in("/var/tmp");
    let output = golden(
        &Run::begin(master(None, &project, &home).env("TMPDIR", tmp.path()).args(["--time", "wall"]), script).end(),
    );
    assert!(output.starts_with("exit code: 0\n"), "{output}");
    assert_eq!([&project, &home].map(state_of), before);
}
