//! Commands of a script that run at nodes with a network of their own: `exec` and `expect exec`.

use std::fs;

use test_needs::needs;

use crate::support::binary::{Run, golden};
use crate::support::messages::assert_output;
use crate::support::project::Project;

#[needs(ptrace)]
#[test]
fn only_standard_output_counts_for_an_expectation() {
    let script = r#"run "sleep 60" network=ip
cluster servers=1 clients=1
expect exec c1 "sh -c 'echo careful >&2; echo PONG'" == PONG
exec c1 "sh -c 'echo careful >&2; echo PONG'"
expect exec c1 "sh -c 'echo careful >&2'" == PONG
expect exec c1 "sh -c 'echo PONG; echo careful >&2; exit 3'" == PONG
"#;
    assert_output!(golden(&Run::start(&[], script).end()));
}

#[needs(ptrace)]
#[test]
fn a_command_runs_at_several_nodes_and_knows_each() {
    let script = r#"run "sleep 60" network=ip folder={data}
role "test {name} = s2"
cluster servers=3 clients=1
exec s1,c1 "sh -c 'echo {name} {id} {address} {servers:NAME} {{id}}; basename {data}'"
exec leader "echo {name}"
exec all "sh -c 'sleep 0.$((4 - {id})); echo {name}'"
expect exec all "echo {servers:ID}" == 1,2,3
expect exec all "echo {id}" == 1 "each is the first"
kill s1
expect exec all "true" == ""
"#;
    assert_output!(golden(&Run::start(&[], script).end()));
}

#[test]
fn a_misspelled_placeholder_of_a_command_is_found_before_anything_runs() {
    let script = r#"run "./server" network=ip port=80
cluster servers=1 clients=1
exec s1 "redis-cli -s {dat}/sock ping"
expect exec s1 "ping {adress}" contains ok
"#;
    assert_output!(golden(&Run::start(&[], script).end()));
}

#[needs(ptrace)]
#[test]
fn commands_run_while_the_script_continues() {
    let script = r#"run "sleep 60" network=ip
cluster servers=1 clients=2
async slow = exec c1 "sh -c 'sleep 0.5; echo slow'"
async endless = exec c2 "sleep 60" within 300ms
async forgotten = exec c2 "echo forgotten"
async at_server = exec s1 "sleep 60"
expect not answered slow
wait 700ms
expect answered slow
expect answered endless
await slow
await endless
par
exec c1 "sh -c 'sleep 0.3; echo first'"
exec c2 "sh -c 'sleep 0.1; echo second'"
kill s1
end
await at_server
"#;
    assert_output!(golden(&Run::start(&[], script).end()));
}

#[needs(ptrace)]
#[test]
fn the_logs_of_several_nodes_name_each() {
    let script = r#"run "sh -c 'echo {name} begins; echo {name} is ready; exec sleep 60'" network=ip ready="is ready"
cluster servers=2 clients=1
exec c1 "sh -c '(sleep 0.1; echo late) &'"
wait 500ms
log all
log s2,s1
log s2
kill s1
log all
"#;
    assert_output!(golden(&Run::start(&[], script).end()));
}

#[needs(namespaces, tun)]
#[test]
fn background_process_output_is_logged() {
    let script = r#"run "sleep 600" network=ip
cluster servers=1 clients=1
exec c1 "sh -c '(until [ -e /tmp/go ]; do sleep 0.01; done; echo a write is lost; echo it was mine >&2; : > /tmp/done; exit 1) & echo begun'" within 60s
log c1
exec c1 "sh -c ': > /tmp/go; until [ -e /tmp/done ]; do sleep 0.01; done'" within 60s
wait 300ms
log c1
"#;
    for time in ["auto", "wall"] {
        let output = golden(&Run::start(&["--time", time], script).end());
        assert_eq!(output, "exit code: 0\nstdout:\nbegun\na write is lost\nit was mine\nstderr:\n", "--time {time}");
    }
}

#[needs(ptrace)]
#[test]
fn supervisor_events_reach_no_trace_and_cannot_come_from_the_output_of_a_program() {
    let folder = Project::new();
    let event = r#"event {"program_exited":{"wait_status":0,"is_expected":true}}"#;
    folder.write("serve.sh", format!("echo '{event}'\nexec sleep 60\n"));
    let script = r#"run "sh serve.sh" network=ip
cluster servers=1 clients=1
expect exec c1 "echo hello" == hello
expect alive s1
stop s1
expect not alive s1
"#;
    let output = folder.run(&["--time", "virtual", "--out", "record"], script);
    assert!(output.status.success(), "{}", golden(&output));
    let read = |name| fs::read_to_string(folder.join("record").join(name)).expect("a file of the record");
    assert!(read("nodes/s1/log").contains(event));
    let trace = read("trace.jsonl");
    assert!(trace.contains("hello") && !trace.contains("command_exited"), "{trace}");
}
