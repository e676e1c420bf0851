//! Tests what hides where and by whom `master` is started, such as the options `folder={project}` and `user` of `run`.

use std::fs;
use std::path::Path;

use tempfile::tempdir_in;
use test_needs::needs;

use super::setup::{master_after, output_of, sample};
use crate::support::binary::{Run, golden, stdout_of};
use crate::support::messages::assert_output;
use crate::support::project::Project;

/// Starts `master` as another user, who keeps the access to files that the tests have.
const AS_OTHER_USER: &str = "exec unshare --map-user=4321 --map-group=4321 env HOME=/home/other XDG_DATA_HOME=/other";

const IDENTITY: &str = r#"id
echo "$USER $LOGNAME $HOME ${TMPDIR-no} ${XDG_DATA_HOME-no}"
getent passwd
getent group
stat -c '%U:%G %n' . /usr /tmp "$HOME"
for file in . probe.sh /usr /bin/sh /tmp /dev/null "$HOME" "$SPLITBRAIN_DATA"; do test -w "$file" || echo "read-only: $file"; done
grep -E '^(Uid|Gid|Groups|CapEff|CapBnd)' /proc/self/status | xargs
"#;

/// Returns a script that prints what `probe.sh` prints as a server, and as a command on a client.
fn probe(options: &str) -> String {
    let run = format!("run \"sh -c 'sh probe.sh; echo ready; sleep infinity'\" network=ip ready=ready {options}");
    format!("{run}\ncluster servers=1 clients=1\nlog s1\nexec c1 \"sh probe.sh\"\n")
}

fn output_after(launch: &str, directory: &Path, script: &str) -> String {
    stdout_of(&Run::begin(&mut master_after(launch, directory), script).end())
}

#[needs(ptrace)]
#[test]
fn the_project_has_the_same_path_in_every_directory() {
    let directory = Project::with_files(&[("probe.sh", "pwd -P; readlink /proc/self/cwd; : > written")]);
    let path = "/run/splitbrain/project\n".repeat(2);
    assert_eq!(output_of(directory.path(), &probe("folder={project}")), format!("{path}ready\n{path}"));
    assert!(directory.has("written"));
    let random_name = directory.path().file_name().unwrap().to_str().unwrap();
    let by_default = output_of(directory.path(), &probe(""));
    assert!(by_default.contains(random_name), "{by_default}");
}

#[needs(xargs, grep, getent, namespaces, ptrace, unshare)]
#[test]
fn the_user_is_the_same_whoever_runs_master() {
    let directory = Project::new();
    directory.write("probe.sh", IDENTITY);
    let identity = |launch: &str, options: &str| {
        let script = format!("run \"sleep 9\" network=ip {options}\ncluster servers=1\nexec s1 \"sh probe.sh\"\n");
        output_after(launch, directory.path(), &script)
    };
    for user in sample(3, ["db", "root", "nobody"]) {
        let options = format!("user={user}");
        let expected = identity("exec", &options);
        assert_output!(format!("identity_of_{user}"), expected);
        let output = output_after(AS_OTHER_USER, directory.path(), &probe(&options));
        assert_eq!(output, format!("{expected}ready\n{expected}"));
    }
    directory.write("probe.sh", "id -u");
    assert_eq!(identity(AS_OTHER_USER, ""), "4321\n");
}

#[needs(xargs, grep, namespaces, ptrace, root, setpriv)]
#[test]
fn supplementary_groups_are_hidden() {
    let directory = Project::new();
    directory.write("probe.sh", "id -G; grep Groups /proc/self/status | xargs");
    let output = output_after("exec setpriv --groups 7,8", directory.path(), &probe("user=db"));
    assert_eq!(output, "1000\nGroups:\nready\n1000\nGroups:\n");
}

#[needs(ptrace)]
#[test]
fn each_node_has_a_home_that_survives_kill() {
    let script = r#"steps:
  - run: {command: sleep infinity, network: ip, user: db}
  - cluster: servers=2
  - exec: s1 "sh -c 'echo kept > ~/file'"
  - kill: s1
  - restart: s1
  - exec: s1 "sh -c 'cat ~/file'"
  - exec: s2 "sh -c 'ls -A ~'"
"#;
    let directory = Project::new();
    directory.write("script.yaml", script);
    assert_eq!(stdout_of(&master_after("exec", directory.path()).arg("script.yaml").output().unwrap()), "kept\n");
}

/// Go's `glog` lists `/tmp`. With the host's entries, records would change whenever another program used it.
#[needs(find, ptrace)]
#[test]
fn private_directories_list_only_what_the_node_has_put_there() {
    let [project, temporary, memory] = ["/tmp", "/tmp", "/dev/shm"].map(|parent| tempdir_in(parent).unwrap());
    [&temporary, &memory].iter().for_each(|it| fs::write(it.path().join("file"), "of the host\n").unwrap());
    let (temporary, memory) = (temporary.path().display(), memory.path().display());
    let list = r#"exec s1 "find /tmp /run /dev/shm -mindepth 1""#;
    let script = format!(
        r#"run "sleep infinity" network=ip
cluster servers=1
exec s1 "sh -c 'for top in /tmp /run /dev/shm; do cd $top; mkdir own own/d; ln -s /run/splitbrain own-link; : > own-file; done'"
{list}
kill s1
restart s1
{list}
exec s1 "sh -c 'cat {temporary}/* {memory}/*'"
"#
    );
    let own = |top| format!("{top}/own\n{top}/own/d\n{top}/own-file\n{top}/own-link\n");
    let listings = ["/tmp", "/run", "/dev/shm", "/tmp"].map(own).concat();
    assert_eq!(output_of(project.path(), &script), listings + "of the host\nof the host\n");
}

#[needs(linux)]
#[test]
fn the_options_are_refused_where_they_cannot_work() {
    let cases = [
        ("wall", "network=ip user=db"),
        ("wall", "network=ip folder={project}"),
        ("auto", "network=ip user=db outside=db=localhost:1"),
        ("virtual", "user=db"),
        ("virtual", "folder={project}"),
        ("virtual", "network=ip user=1000"),
        ("virtual", "network=ip user=a:b"),
    ];
    let outputs = cases.map(|(time, options)| {
        golden(&Run::start(&["--time", time], format!("run \"sleep 9\" {options}\ncluster servers=1\n")).end())
    });
    assert_output!(outputs.join("\n"));
}
