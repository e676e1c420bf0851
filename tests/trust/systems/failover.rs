//! What `checkup` learns about a system for the scenarios: its time to fail over, its refusals, and its size.

use test_needs::needs;

use super::{assert_says, master};
use crate::support::project::Project;

/// s1 leads, and notes the time. The others take writes once it has been silent for 7 s.
const SERVER: &str = r#"
while :; do test "$1" != s1 || date +%s >store/beat; sleep 1; done
"#;

const CLIENT: &str = r#"
read -r beat <store/beat
test "$1" = s1 || test $(($(date +%s) - beat)) -gt 7 || test "$2$READS" = getlocal || { echo "not the leader" >&2; exit 1; }
case $2 in
  put) echo "$4" >"store/key$3" ;;
  get) test ! -f "store/key$3" || cat "store/key$3" ;;
esac
"#;

const SYSTEM: &str = r#"run "sh server.sh {name}" agreement consensus network=ip share=store timeout=2s \
  read="sh kv.sh {name} get {key}" write="sh kv.sh {name} put {key} {value}" refused="not the leader"
"#;

fn project_with(system: &str) -> Project {
    let project = Project::with_files(&[
        ("server.sh", SERVER),
        ("kv.sh", CLIENT),
        ("store/beat", "0\n"),
        ("my-store.txt", system),
        ("scripts/settings.txt", "param servers = 3\nparam failover = 4s\n"),
    ]);
    let header = "include settings.txt\ncluster servers=$servers clients=1\nwait $failover";
    project.write("scripts/check.txt", format!("# master test: prerequisite\n{header}\ncheckup failover=$failover\n"));
    project.write(
        "scripts/death.txt",
        format!("# master test: scenario\n{header}\nkill s1\nwait $failover\nmust put c1 x 1\n"),
    );
    project
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn a_scenario_gets_the_measured_time_in_every_selection() {
    assert_says(&master(&project_with(SYSTEM), "scripts/death.txt"), 1, "expected `put c1 x 1` to succeed");
    let all = master(&project_with(SYSTEM), "test");
    assert_says(&all, 0, "2 passed");
    assert_says(&all, 0, "note: scenarios ran with failover=");
    assert_says(&master(&project_with(SYSTEM), "test scripts/death.txt"), 0, "1 passed");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn a_stated_time_is_a_requirement() {
    let project = project_with(&format!("param failover = 3s\n{SYSTEM}"));
    assert_says(&master(&project, "test"), 1, "1 passed, 1 failed");
}

#[needs(ptrace)]
#[test]
fn a_refusal_counts_as_a_response_in_a_workload() {
    let project = project_with(SYSTEM);
    project.write("s.txt", "cluster servers=2\nworkload lin-kv time=1ms\nprobe within 3s each=responds\n");
    assert_says(&master(&project, "s.txt"), 0, "lin-kv: valid");
}

#[needs(ptrace)]
#[test]
fn doctor_finds_a_refusal_that_the_file_does_not_describe() {
    let system = SYSTEM.replace("refused=\"not the leader\"", "").replace("read=\"sh", "read=\"env READS=local sh");
    let output = master(&project_with(&system), "doctor --system my-store.txt");
    assert_says(&output, 1, "got:      s2: exit code 1: not the leader");
    assert_says(&output, 1, "look at:  my-store.txt:1, the line `run`: `refused=\"REGEX\"` must match");
}

#[needs(ptrace)]
#[test]
fn a_scenario_is_skipped_if_the_system_has_too_few_servers() {
    let project = project_with(&SYSTEM.replace("network=ip", "network=ip servers=2"));
    assert_says(&master(&project, "test"), 0, "it needs at least 3 servers, but `run` has `servers=2`");
}

#[needs(python3, ptrace)]
#[test]
fn doctor_finds_an_adapter_that_turns_numbers_into_strings() {
    let adapter = r#"
import json, os, sys
for line in sys.stdin:
    request = json.loads(line)["body"]
    reply = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
    path = f"store/key{request.get('key')}"
    if request["type"] == "write":
        with open(path, "w") as file: file.write(str(request["value"]))
    elif request["type"] == "read":
        reply.update({"value": open(path).read()} if os.path.exists(path) else {"type": "error", "code": 20})
    print(json.dumps({"body": reply}), flush=True)
"#;
    let system = "run \"sleep infinity\" agreement consensus network=ip servers=1 share=store cas=no adapter=\"python3 -S a.py\"";
    let project = project_with(system);
    project.write("a.py", adapter);
    assert_says(&master(&project, "doctor --system my-store.txt"), 1, "because workloads use numbers");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn doctor_warns_if_one_server_is_indispensable() {
    let project = project_with(SYSTEM);
    project.write("kv.sh", CLIENT.replace("-gt 7", "-gt 700"));
    assert_says(&master(&project, "doctor --system my-store.txt"), 0, "within 60s while s1 was paused");
}

#[needs(ptrace)]
#[test]
fn doctor_suggests_no_pattern_for_a_missing_key_that_looks_like_a_refusal() {
    let project = project_with(SYSTEM);
    project.write(
        "kv.sh",
        CLIENT.replace(
            r#"get) test ! -f "store/key$3" ||"#,
            r#"get) test -f "store/key$3" || { echo "not the leader" >&2; exit 1; };"#,
        ),
    );
    assert_says(&master(&project, "doctor --system my-store.txt"), 1, "s2 gives this one for a key that exists");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn the_failover_lasts_until_the_new_leader_takes_a_write() {
    let project = project_with(&format!("{SYSTEM}role \"sh role.sh {{name}}\"\n"));
    project.write(
        "role.sh",
        "read -r beat <store/beat\ntest $1 = s1 || { test $1 = s2 && test $(($(date +%s) - beat)) -gt 1; }",
    );
    assert_says(&master(&project, "test scripts/death.txt"), 0, "1 passed");
}
