//! Tests which writes stay on a node, which fail, which reach the host, and what a failure says about that.

use test_needs::needs;

use super::{HOSTS, master, state_of};
use crate::supervisor::setup::sample;
use crate::support::binary::{Run, golden};
use crate::support::project::Project;

/// A directory that everybody may write to, and that is neither the project, nor the home, nor `/tmp`.
const ELSEWHERE: &str = "/var/tmp";

/// Returns the exit code and the output of a script whose `run` line has these options.
fn run(host: Option<&str>, project: &Project, home: &Project, options: &str, lines: &str) -> String {
    let script = format!("run \"sleep infinity\" network=ip {options}\ncluster servers=2 clients=1\n{lines}\n");
    golden(&Run::begin(&mut master(host, project, home), script).end())
}

fn assert_quiet_pass(output: &str) {
    assert!(output.starts_with("exit code: 0\n") && !output.contains("share="), "{output}");
}

#[needs(cc, find, ptrace)]
#[test]
fn no_other_node_and_no_later_run_sees_a_write() {
    let lines = r#"exec s1 "sh -ec 'test -z $TMPDIR; for d in . ~ /tmp /dev/shm; do test ! -e $d/own-new; echo 1 > $d/own-new; done'"
exec s1 "sh -ec 'echo changed > kept; rm ~/kept'"
kill s1
restart s1
exec s1 "sh -ec 'cat own-new ~/own-new /tmp/own-new; test ! -e /dev/shm/own-new; grep changed kept; test ! -e ~/kept'"
exec s2 "sh -ec 'for d in . ~ /tmp /dev/shm; do test ! -e $d/own-new; done; grep old kept; grep old ~/kept'""#;
    let [project, home] = [(); 2].map(|()| Project::with_files(&[("kept", "old\n")]));
    let before = [&project, &home].map(state_of);
    for host in HOSTS {
        assert_quiet_pass(&run(host, &project, &home, "", lines));
        assert_eq!([&project, &home].map(state_of), before);
    }
}

#[needs(cc, find, ptrace)]
#[test]
fn any_other_write_fails_and_only_a_failure_names_the_option() {
    let elsewhere = Project::new_in(ELSEWHERE);
    elsewhere.shell("echo old > file; mkdir empty");
    let before = state_of(&elsewhere);
    let path = elsewhere.path().display();
    let changes =
        "touch file|touch new|chmod 0 file|rm file|rmdir empty|mkdir new|mv file new|ln -s a new|truncate -s0 file";
    let script = format!(
        "cd {path}; echo '{changes}' | tr '|' '\\n' | while read -r line; do $line 2>&1 | grep -q Read-only; done\n\
         test ! -w file; ! ln file /tmp/own-link; {{ echo new > /proc/self/fd/3; }} 3< file 2>&1 | grep -q Read-only"
    );
    let project = Project::with_files(&[("changes.sh", &script)]);
    for host in sample(2, HOSTS) {
        assert_quiet_pass(&run(host, &project, &Project::new(), "", "exec s1 \"sh -e changes.sh\""));
        let failure = run(host, &project, &Project::new(), "", &format!("exec s1 \"touch {path}/new\""));
        assert!(
            failure.starts_with("exit code: 1\n") && failure.contains(&format!("with `share={path}`")),
            "{failure}"
        );
        assert_eq!(state_of(&elsewhere), before);
    }
    assert_quiet_pass(&run(
        None,
        &project,
        &Project::new(),
        &format!("share={path}"),
        &format!("exec s1 \"touch {path}/new\""),
    ));
    assert!(elsewhere.has("new"));
}

#[needs(cc, ptrace)]
#[test]
fn nodes_exchange_files_only_through_a_shared_directory() {
    let lines = "exec s1 \"sh -c 'mkdir -p out; echo 1 > out/token; echo 1 > private'\"\nexec s2 \"cat out/token\"";
    for host in sample(2, HOSTS) {
        let failure = run(host, &Project::new(), &Project::new(), "", lines);
        assert!(failure.contains("s2 looked for `out/token`, which s1 has written"), "{failure}");
        assert!(failure.starts_with("exit code: 1\n") && failure.contains("add `share=out`"), "{failure}");
        for options in ["share=out", "share=out folder={copy}", "share=\"~/cache-{name} out\" folder={project}"] {
            let project = Project::new();
            assert_quiet_pass(&run(host, &project, &Project::new(), options, lines));
            assert_eq!(project.shell("cat out/token; ls"), "1\nout\n", "{options}");
        }
        let project = Project::new();
        assert_quiet_pass(&run(host, &project, &Project::new(), "folder=.", lines));
        assert_eq!(project.shell("ls"), "out\nprivate\n");
    }
}

#[needs(ptrace)]
#[test]
fn a_client_that_misses_the_file_of_a_server_learns_why() {
    let failure = run(None, &Project::new(), &Project::new(), "", "exec s1 \"touch port\"\nexec c1 \"cat port\"");
    assert!(failure.contains("c1 looked for `port`, which s1 has written"), "{failure}");
}

#[test]
fn what_only_a_shell_expands_cannot_be_shared() {
    for path in ["$HOME/a", "~root/a", "*.cov"] {
        let project = Project::new();
        let failure = run(None, &project, &Project::new(), &format!("share={path}"), "");
        assert!(failure.contains(&format!("invalid path `{path}` in `share`")), "{failure}");
        assert_eq!(project.shell("ls"), "");
    }
}

#[needs(ptrace)]
#[test]
fn a_difference_from_a_golden_file_names_the_option() {
    let script = |options| {
        format!(
            "run \"sleep infinity\" network=ip {options}\ncluster servers=2\nexec s1 \"sh -c 'echo 1 > token'\"\n\
             exec s2 \"sh -c 'cat token || echo missing'\"\nexpect alive all\n"
        )
    };
    let project = Project::with_files(&[("scripts/a.txt", &script("share=."))]);
    assert_quiet_pass(&golden(&project.run_line("test --accept")).replace("share=.", ""));
    project.shell("rm token");
    project.write("scripts/a.txt", script(""));
    let failure = golden(&project.master(&["test"]).output().unwrap());
    assert!(failure.starts_with("exit code: 1\n") && failure.contains("add `share=.`"), "{failure}");
}

#[needs(cc, ptrace)]
#[test]
fn a_client_without_a_program_writes_its_reports_for_real() {
    for host in sample(2, HOSTS) {
        let [project, home] = [(); 2].map(|()| Project::new());
        assert_quiet_pass(&run(host, &project, &home, "", "exec c1 \"sh -c 'echo 1 | tee report ~/cache'\""));
        assert!(project.has("report") && home.has("cache"));
    }
}

#[needs(cc, ptrace)]
#[test]
fn a_server_sees_what_a_client_creates_next_to_its_own_files() {
    let lines = r#"exec s1 "touch own"
exec c1 "sh -c 'mkdir new; touch new/a config'"
exec s1 "sh -ec 'test -e new/a; rm config'"
kill s1
exec c1 "touch later"
restart s1
exec s1 "sh -ec 'test -e later; test ! -e config'""#;
    for host in sample(2, HOSTS) {
        let project = Project::new();
        assert_quiet_pass(&run(host, &project, &Project::new(), "", lines));
        assert_eq!(project.shell("echo *"), "config later new\n");
    }
}

#[needs(cc, flock, ptrace)]
#[test]
fn a_lock_on_a_directory_of_the_project_excludes_only_the_node_itself() {
    let project = Project::with_files(&[("data/.keep", "")]);
    let script = "run \"flock -n data sh -c 'echo up; sleep infinity'\" network=ip ready=up\ncluster servers=2\n\
                  exec s2 \"sh -c '! flock -n data true'\"\n";
    for host in sample(2, HOSTS) {
        assert_quiet_pass(&golden(&Run::begin(&mut master(host, &project, &Project::new()), script).end()));
    }
}
