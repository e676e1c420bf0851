//! Actions are repeated until they have certainly taken effect, and the members follow them.

use test_needs::needs;

use crate::supervisor::setup::{assert_ends, output_of};
use crate::support::project::Project;

const SERVERS: &str = "run \"sleep infinity\" network=ip\n";

fn project() -> Project {
    Project::with_files(&[("driver.py", include_str!("driver.py"))])
}

#[needs(ptrace)]
#[test]
fn commands_and_new_servers_see_the_present_members() {
    let script = r#"add "sh -c 'echo {name} at {member} of {servers:NAME} >> /tmp/log'" \
  run="sh -c 'echo joined {servers:NAME} > /tmp/log; exec sleep infinity'"
remove "sh -c 'echo {name} at {member} >> /tmp/log'"
upgrade "sh -c 'echo next version >> /tmp/log; exec sleep infinity'"
action compact "sh -c 'echo compact {name} >> /tmp/log'"
cluster servers=2
must add s3
remove s1
add s4
upgrade s3
compact s4
kill all
restart all
exec all "cat /tmp/log"
exec s1 "cat /tmp/log"
"#;
    let expected = "s2: s1 at s2\ns2: s4 at s2 of s2,s3\n\
                    s3: joined s1,s2,s3\ns3: next version\ns3: next version\n\
                    s4: joined s2,s3,s4\n\
                    s3 at s1 of s1,s2\n";
    assert_eq!(output_of(Project::new().path(), &format!("{SERVERS}{script}")), expected);
}

#[needs(ptrace)]
#[test]
fn an_action_that_is_cut_off_is_found_out() {
    // The first attempt takes effect, and then never returns.
    let script = |done: &str| {
        format!(
            r#"{SERVERS}remove "sh -c 'test -e /tmp/gone && echo no such member && exit 1; touch /tmp/gone; sleep 99'" {done}
cluster servers=2
remove s2 wait=none
wait 1s
kill s1,s2
restart all
awaitActions
expect exec all "echo {{servers:NAME}}" == s1
"#
        )
    };
    let project = Project::new();
    assert_ends(project.path(), &script("done=\"no such member\""), 0, "");
    assert_ends(project.path(), &script("").replace("expect", "#"), 5, "match it with `done=`");
    assert_ends(project.path(), &script("done=\"other words\""), 1, "`remove s2 wait=none` did not succeed");
}

#[needs(ptrace)]
#[test]
fn an_action_that_fails_passes_no_run() {
    let project = Project::new();
    let script = |lines: &str| format!("{SERVERS}add \"false\"\ncluster servers=2\n{lines}\n");
    assert_ends(project.path(), &script("add s3"), 1, "exited with code 1");
    assert_ends(project.path(), &script("kill s2\nadd s3 within 1s"), 5, "may or may not have taken effect");
    assert_ends(project.path(), &script("kill s2\nmust add s3 within 1s"), 1, "`add s3 within 1s`");
    assert_ends(project.path(), &script("disk s1 full\nadd s3 within 1s"), 5, "may or may not have taken effect");
    assert_ends(project.path(), &script("action other \"false\"\nadd s3 wait=none\n! other within 1s"), 1, "`add s3");
    assert_ends(project.path(), &script("upgrade \"true\"\nadd s3 within 1s\nupgrade s3"), 1, "s3 is no member");
    assert_ends(project.path(), &script("remove s1"), 2, "add `remove \"COMMAND\"`");
    assert_ends(project.path(), &script("action stop \"true\""), 2, "`stop` is a command");
}

#[needs(ptrace)]
#[test]
fn a_new_server_may_need_a_second_start_but_must_not_keep_exiting() {
    let project = Project::new();
    let script = |server: &str| format!("{SERVERS}add \"\" run=\"sh -c '{server}'\"\ncluster servers=1\nmust add s2\n");
    assert_ends(project.path(), &script("test -e /tmp/tried && exec sleep infinity; touch /tmp/tried; exit 1"), 0, "");
    assert_ends(project.path(), &script("exit 1"), 1, "s2");
    assert_ends(
        project.path(),
        &(script("sleep 5; exit 1") + "action other \"true\"\nother\nwait 5s\n"),
        1,
        "s2 exited unexpectedly",
    );
}

#[needs(ptrace)]
#[test]
fn an_upgraded_server_must_become_ready_and_stay_up() {
    let project = Project::new();
    let script = |next: &str, lines: &str| {
        let first = "run \"sh -c 'echo up; exec sleep infinity'\" network=ip ready=up";
        format!("{first}\nupgrade \"sh -c '{next}'\"\ncluster servers=2\n{lines}\n")
    };
    assert_ends(project.path(), &script("echo up; exec sleep infinity", "upgrade all"), 0, "");
    assert_ends(project.path(), &script("echo up; sleep 1; exit 1", "upgrade s1"), 1, "s1 exited unexpectedly");
    for lines in ["upgrade s1 wait=none\nwait 20s", "kill s1\nupgrade s1 wait=none\nwait 20s"] {
        assert_ends(project.path(), &script("exec sleep infinity", lines), 1, "did not print `up`");
    }
}

#[needs(ptrace)]
#[test]
fn only_a_removed_server_may_exit() {
    let script = |line: &str| {
        format!("run \"sh -c 'sleep {{id}}0; exit 1'\" network=ip\ncluster servers=2\n{line}\nwait 15s\nrestart s1\n")
    };
    let project = Project::new();
    assert_ends(project.path(), &script("retire s1"), 0, "s1 has been removed, so it stays down");
    assert_ends(project.path(), &script("remove \"false\"\n! remove s1 within 1s"), 1, "s1 exited unexpectedly");
    assert_ends(project.path(), &script("retire s2"), 1, "s1 exited unexpectedly");
}

#[needs(python3, ptrace)]
#[test]
fn a_workload_follows_the_members() {
    let script = |lines: &str| {
        format!(
            r#"run "sleep infinity" network=ip adapter="python3 -S driver.py"
add ""
remove "true"
cluster servers=1
workload lin-kv time=1ms
add s2
exec s2 "touch /tmp/refuse"
{lines}
probe within 5s each=all
"#
        )
    };
    let project = project();
    assert_ends(project.path(), &script(""), 1, "no write succeeded on s2");
    assert_ends(project.path(), &script("remove s2"), 0, "");
    assert_ends(project.path(), &script("remove s2\nprobe of=s2"), 5, "`of` selects no server");
}

#[needs(ptrace)]
#[test]
fn a_search_performs_actions_and_shrinks_to_the_one_that_matters() {
    let project = Project::with_script(&format!(
        r#"{SERVERS}action harmless "true"
upgrade "sh -c 'touch /tmp/broken; exec sleep infinity'"
cluster servers=2
nemesis for 5s
exec all "test ! -e /tmp/broken"
"#
    ));
    let output = project.run_line("explore s.txt --faults actions,upgrades,network --seeds 1..20");
    let report = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(report.contains("may upgrade s") && report.contains("faults: upgrades\n"), "{report}");
    assert!(!report.contains("perform"), "{report}");
}

#[needs(ptrace)]
#[test]
fn a_client_returns_to_a_server_whose_program_has_exited() {
    let system = r#"run "sh -c 'until [ -e /tmp/exit ]; do sleep 1; done; rm /tmp/exit'" network=ip restart=always \
  agreement eventual read="sh -c 'echo red' {key}" write="true {key} {value}"
upgrade "sleep infinity"
cluster servers=1 clients=1
put c1 x red
"#;
    for lines in ["stop s1\nrestart s1", "upgrade s1", "exec s1 \"touch /tmp/exit\"\nwait 10s"] {
        assert_ends(project().path(), &format!("{system}{lines}\nexpect get c1 x == red\n"), 0, "");
    }
}
