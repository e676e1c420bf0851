//! A `probe` fails a server only for a kind of request that it has sent there.

use test_needs::needs;

use super::{assert_says, run};
use crate::support::project::Project;

/// Always serves reads. Writes have an unknown outcome until `/tmp/writable` exists.
const ADAPTER: &str = r#"import json, os, sys
for line in sys.stdin:
    request = json.loads(line)["body"]
    if request["type"] == "init":
        continue
    path = f"/tmp/key-{request['key']}"
    if request["type"] == "write" and not os.path.exists("/tmp/writable"):
        reply = {"type": "error", "code": 13}
    elif request["type"] == "write":
        with open(path, "w") as file:
            json.dump(request["value"], file)
        reply = {"type": "write_ok"}
    elif os.path.exists(path):
        with open(path) as file:
            reply = {"type": "read_ok", "value": json.load(file)}
    else:
        reply = {"type": "error", "code": 20}
    print(json.dumps({"body": reply | {"in_reply_to": request["msg_id"]}}), flush=True)
"#;

const SYSTEM: &str = r#"run "sh -c 'sleep 2; touch /tmp/writable; sleep infinity'" \
  agreement consensus network=ip cas=no adapter="python3 -S adapter.py"
"#;

#[needs(python3, ptrace)]
#[test]
fn writes_are_tried_again_after_only_the_reading_client_was_served() {
    let project = Project::with_files(&[("adapter.py", ADAPTER)]);
    for (limit, code, text) in [("10s", 0, "register: valid"), ("1s", 1, "no write succeeded")] {
        let lines = format!("cluster servers=1\nworkload register time=1ms clients=2\nprobe within {limit}\n");
        assert_says(&run(&project, &format!("{SYSTEM}{lines}")), code, text);
    }
}

fn run_on_raft(lines: &str) -> String {
    run(&Project::new(), &format!("cluster servers=3 protocol=raft\nwait 1s\n{lines}\nload\n"))
}

const LOAD_ON_OTHERS: &str = "delay * * 20ms\nworkload register time=1ms clients=60\nload 400 of=s2,s3\nwait 200ms";

#[test]
fn a_server_gets_writes_while_others_are_under_load() {
    assert_says(&run_on_raft(&format!("{LOAD_ON_OTHERS}\nprobe within 3s of=s1")), 0, "register: valid");
}

#[test]
fn a_probe_that_ends_before_its_first_write_is_undecided() {
    assert_says(&run_on_raft(&format!("{LOAD_ON_OTHERS}\nprobe within 200ms of=s1")), 5, "none was sent");
}

#[test]
fn a_load_of_writes_that_leaves_no_client_for_a_read_neither_passes_nor_fails() {
    let lines = "delay * * 100ms\nworkload lin-kv time=1ms clients=3\nload 1000 requests=writes\nwait 10s";
    assert_says(&run_on_raft(&format!("{lines}\nprobe within 5s each=all")), 5, "no read succeeded");
}

#[test]
#[ignore = "slow"]
fn a_write_that_is_sent_just_before_the_limit_fails_no_server() {
    for limit in [310, 330, 350] {
        let output = run_on_raft(&format!("{LOAD_ON_OTHERS}\nprobe within {limit}ms of=s1"));
        assert!(output.contains("none was sent in time") || output.starts_with("exit code: 0\n"), "{output}");
    }
}

#[test]
fn an_untried_server_hides_no_server_that_is_down() {
    let lines = "delay * * 100ms\nworkload lin-kv time=1ms clients=3\nload 1000 requests=writes of=s1\nwait 5s";
    assert_says(&run_on_raft(&format!("{lines}\ncrash s3\nprobe within 5s each=reads")), 1, "s3 is down");
}

/// The console of the client in the second argument serves nothing.
const CONSOLE: &str = r#"while read -r command key value; do
  case $1-$command in
    "$2"-*) echo "no response" ;;
    *-put) echo "$value" >"key-$key"; echo stored ;;
    *-get) if read -r value 2>/dev/null <"key-$key"; then echo "value $value"; else echo absent; fi ;;
  esac
done
"#;

#[needs(ptrace)]
#[test]
fn one_console_that_works_is_enough() {
    for broken in ["c1", "c2"] {
        let project = Project::with_files(&[("console.sh", CONSOLE)]);
        let script = format!(
            r#"run "sleep infinity" client="sh console.sh {{name}} {broken}" agreement consensus network=localhost
console put "put {{key}} {{value}}" ok="^stored" unknown="^no response"
console get "get {{key}}" ok="^value (.*)" missing="^absent" unknown="^no response"
cluster servers=1 clients=2
workload lin-kv rate=20 time=1s
wait 2s
probe within 10s
"#
        );
        assert_says(&run(&project, &script), 0, "lin-kv: valid");
    }
}

/// Takes 100 ms for each request of `echo` or `unique-ids`.
const SLOW_SERVER: &str = r#"import json, sys, time
for number, line in enumerate(sys.stdin):
    time.sleep(0.1)
    request = json.loads(line)
    body = request["body"]
    result = {"echo": {"echo": body.get("echo")}, "generate": {"id": number}}.get(body["type"], {})
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]} | result
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": reply}), flush=True)
"#;

#[needs(python3, ptrace)]
#[test]
fn a_workload_without_reads_needs_none_under_a_load_of_writes() {
    let project = Project::with_files(&[("server.py", SLOW_SERVER)]);
    for workload in ["echo", "unique-ids"] {
        let start = format!("run \"python3 -S server.py\"\ncluster servers=1\nworkload {workload} time=1ms clients=1");
        let script = format!("{start}\nload 1000 requests=writes\nwait 1s\nprobe within 1s\nload\n");
        assert_says(&run(&project, &script), 0, &format!("{workload}: valid"));
    }
}
