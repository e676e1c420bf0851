//! Tests that programs which were written for Maelstrom, and do not know splitbrain, run in virtual time, and that each
//! run is the same.
//!
//! The programs in `tests/maelstrom` are stores that send each write to the other servers until these have it, in
//! several styles of programming.

use test_needs::needs;
use test_series::one_of;

use crate::support::binary::{Run, golden};
use crate::support::project::{Project, quoted};

/// After a partition both sides have the write of the smaller one, and a server that was killed gets what it has
/// missed.
const SCRIPT: &str = "\
cluster servers=3 clients=3
put c1 a 1
wait 1s
partition s1 | s2 s3
put c1 a 2
wait 1s
get c2 a
heal
wait 1s
get c2 a
get c3 a
kill s2
put c1 b 3
restart s2
joinClient c2 s2
wait 1s
get c2 b
";

/// Runs the script several times on servers of a program, and checks that all transcripts are equal.
fn every_run_is_the_same(interpreter: &str, program: &str) {
    let script = format!("run \"{interpreter} tests/maelstrom/{program}\"\n{SCRIPT}");
    let run = || golden(&Run::start(&["--transcript", "--trace-hash"], script.as_str()).end());
    let first = run();
    let printed: Vec<_> = first.lines().filter_map(|line| line.strip_prefix("         | ")).collect();
    let expected = ["success", "success", "a:1", "a:2", "a:2", "success", "b:3"];
    assert_eq!(printed, expected, "{first}");
    for _ in 1..20 / one_of(20) {
        assert_eq!(run(), first);
    }
}

#[needs(python3)]
#[test]
fn threads_with_locks_and_a_queue_are_supported() {
    every_run_is_the_same("python3", "threads.py");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn asyncio_tasks_are_supported() {
    every_run_is_the_same("python3", "asyncio_tasks.py");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn polling_loop_is_supported() {
    every_run_is_the_same("python3", "polling.py");
}

#[needs(node)]
#[test]
fn javascript_promises_are_supported() {
    every_run_is_the_same("node", "promises.js");
}

#[needs(python3, ptrace)]
#[test]
fn files_stay_when_a_server_is_killed() {
    let script = "run \"python3 tests/maelstrom/files.py\"\ncluster servers=1 clients=1\nput c1 a 1\nkill s1\nrestart s1\n\
                      put c1 b 2\nget c1 a\nget c1 b\n";
    assert_eq!(printed(script), "exit code: 0\nstdout:\na:1\nb:2\nstderr:\n");
}

/// Ways in which programs start, wait, read their input and create ids. Each server of `ways_to_begin.py` uses one of
/// them.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn many_startup_wait_and_read_styles_are_supported() {
    for way in [
        "asks-before-init_ok",
        "awaits-service",
        "sleeps-before",
        "exec",
        "child",
        "commands",
        "helper",
        "looks-at-clock",
        "fdopen",
        "dev-stdin",
        "path-of-stdin",
        "select-on-duplicate",
        "asks-command",
        "short-sleeps",
        "queue-timeout",
        "uuid",
        "time_ns",
        "clock-of-class",
    ] {
        let script = format!(
            "run \"python3 tests/maelstrom/ways_to_begin.py {way}\"\nnodes 3\nworkload unique-ids rate=20 time=2s clients=9\nrequire ok > 20\n"
        );
        let output = printed(&script);
        assert!(output.starts_with("exit code: 0\nstdout:\nunique-ids: valid\n"), "{way}: {output}");
        assert!(output.ends_with("stderr:\n"), "{way} runs in virtual time: {output}");
        assert_eq!(printed(&script), output, "{way}");
    }
}

/// A launcher such as `npx`, and a worker thread.
#[needs(node, ptrace)]
#[test]
fn javascript_child_processes_are_supported() {
    for way in ["child", "command", "worker", "abort"].into_iter().step_by(one_of(4)) {
        let script = format!(
            "run \"node tests/maelstrom/ways_to_begin.js {way}\"\nnodes 1\nworkload echo rate=5 time=1s\nrequire availability == 1\n"
        );
        let output = printed(&script);
        assert!(output.starts_with("exit code: 0\nstdout:\necho: valid\n"), "{way}: {output}");
        assert!(output.ends_with("stderr:\n"), "{way} runs in virtual time: {output}");
    }
}

/// A step ends only when the thread pool has finished its work.
#[needs(node)]
#[test]
#[ignore = "slow"]
fn programs_of_javascript_await_the_thread_pool_and_the_clock() {
    for way in ["gzip", "brotli", "pbkdf2", "scrypt", "digest", "looks-at-clock", "has-timer"] {
        let script = format!(
            "run \"node tests/maelstrom/ways_to_begin.js {way}\"\nnodes 2\nworkload echo rate=20 time=1s\nrequire availability == 1\n"
        );
        let run = || golden(&Run::start(&["--trace-hash"], script.as_str()).end());
        let output = run();
        assert!(output.starts_with("exit code: 0\nstdout:\necho: valid\n"), "{way}: {output}");
        assert_eq!(run(), output, "{way}");
    }
}

/// This includes a program's own random generators, and the names of its temporary files.
#[needs(python3, node, ptrace)]
#[test]
fn randomness_and_time_are_deterministic() {
    let cases = [("python3", "chance.py", "\"number\":"), ("node", "chance.js", "\"now\":[\"1/1/00, ")];
    for (interpreter, program, expected) in cases.into_iter().step_by(one_of(2)) {
        let script =
            format!("run \"{interpreter} tests/maelstrom/{program}\"\nnodes 1\ncall n0 {{\"type\":\"draw\"}}\n");
        let output = printed(&script);
        assert!(output.starts_with("exit code: 0\n") && output.contains(expected), "{output}");
        assert_eq!(printed(&script), output);
    }
}

/// The process id that a program sees is invented, and may be that of any other process on the machine.
#[needs(python3, node, ptrace)]
#[test]
fn programs_signal_only_themselves_and_what_they_have_started() {
    let calls = "call n0 {\"type\":\"signal\"}\ncall n0 {\"type\":\"signal_later\"}\nkill n0\nrestart n0\n\
                 call n0 {\"type\":\"look\"}\ncall n0 {\"type\":\"end\"}\n";
    let answers = "exit code: 3\nstdout:\n{\"type\":\"signal_ok\"}\n{\"type\":\"signal_later_ok\"}\n\
                   {\"id\":10001,\"others\":false,\"parent\":9999,\"priority\":true,\"run\":true,\"type\":\"look_ok\"}\n\
                   stderr:\nerror: n0 died: killed by signal 15 (SIGTERM)\n";
    let cases = [("python3", "signals.py"), ("node", "signals.js")];
    for (interpreter, program) in cases.into_iter().step_by(one_of(2)) {
        let script = format!("run \"{interpreter} tests/maelstrom/{program}\"\nnodes 2\n{calls}");
        let run = || golden(&Run::start(&["--trace-hash"], script.as_str()).end());
        let outputs: Vec<_> = (0..2).step_by(one_of(2)).map(|_| run()).collect();
        assert!(outputs[0].starts_with(answers), "{}", outputs[0]);
        assert_eq!(outputs.first(), outputs.last());
    }
}

/// A client asks another server if one says that it cannot answer, but only if the servers claim consensus.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn clients_fail_over_to_the_leader() {
    let program = "import json,sys\nfor line in sys.stdin:\n m=json.loads(line);b=m['body'];t=b['type']\n leads=m['dest']=='s3'\n \
                       r={'type':t+'_ok',**json.loads(sys.argv[1])} if leads or t=='init' else {'type':'error','code':11}\n \
                       print(json.dumps({'src':m['dest'],'dest':m['src'],'body':{**r,'value':'1','in_reply_to':b['msg_id']}}),flush=True)";
    let folder = Project::new();
    let path = folder.join("server.py");
    std::fs::write(&path, program).expect("a file");
    let script = |output: &str, agreement: &str| {
        let command = format!("python3 {} '{output}'", quoted(&path)).replace('"', "\\\"");
        format!("run \"{command}\"{agreement}\ncluster servers=3 clients=1\nget c1 a\n")
    };
    assert!(printed(&script("{}", "")).contains("stdout:\na:ERR_CODE_11\n"));
    let expected = "exit code: 0\nstdout:\na:1\nstderr:\n";
    assert_eq!(printed(&script("{}", " agreement consensus")), expected);
    assert_eq!(printed(&script(r#"{"agreement":"consensus"}"#, "")), expected);
}

/// Returns what `master` prints for a script.
fn printed(script: &str) -> String {
    golden(&Run::start(&[], script).end())
}

#[needs(python3, ptrace)]
#[test]
fn a_server_may_pass_a_request_on_in_the_name_of_its_client() {
    let script = "run \"python3 tests/maelstrom/proxy.py\"\ncluster servers=2 clients=2\nput c2 a 1\nget c1 a\n";
    assert_eq!(printed(script), "exit code: 0\nstdout:\na:1\nstderr:\n");
}

/// Programs for Maelstrom are started again with a shim if they refuse the first start. A program that has run before
/// is not one of them, and keeps its files.
#[needs(python3)]
#[test]
fn a_server_that_refuses_its_log_keeps_it() {
    let script = "run \"python3 examples/register.py\"\ncluster servers=1 clients=1\nput c1 a 1\nput c1 b 2\nkill s1\n\
                      disk s1 flip 20\nrestart s1\nrestart s1\n";
    let output = printed(script);
    assert!(output.starts_with("exit code: 0\n"), "{output}");
    let exits = output.matches("exited because of the contents of its disk").count();
    assert_eq!(exits, 2, "it refuses the same log again: {output}");
}

#[needs(python3)]
#[test]
fn an_error_in_the_first_step_is_shown_as_it_is() {
    let program = "import sys; sys.stdin.readline(); print(unknown)";
    let output = printed(&format!("run \"python3 -c '{program}'\"\njoinServer 0\n"));
    assert!(output.contains("name 'unknown' is not defined") && !output.contains("KeyError"), "{output}");
}
