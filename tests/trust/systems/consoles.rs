//! `console` lines: what is typed, and which printed line counts as the response.

use test_needs::needs;

use super::{assert_says, master, run};
use crate::support::project::Project;

/// A store that logs, prompts, and stamps its blocks. It takes 15 s for the key `slow`, and ignores the key `mute`.
const PROGRAM: &str = r#"
while printf '> ' && read -r command key value; do
  echo "log: $command"
  case $command.$key in
    put.mute) ;;
    put.*) test "$key" != slow || sleep 15; echo "$key=$value at $(date +%N)" >>blocks; echo "stored $key" ;;
    chain.) test ! -f blocks || cat blocks; echo end ;;
  esac
done
"#;

const RUN: &str = "run \"sh program.sh\" network=localhost";
const CHAIN: &str = r#"console chain "chain" entry="^(.*)=(.*) at" ok="^end""#;

fn run_with(ok: &str, lines: &str) -> String {
    let put = format!("console put \"put {{key}} {{value}}\" ok=\"{ok}\"");
    let script = format!("{RUN}\n{put}\n{CHAIN}\ncluster servers=1 clients=1\n{lines}\n");
    run(&Project::with_files(&[("program.sh", PROGRAM)]), &script)
}

#[needs(ptrace)]
#[test]
fn patterns_leave_out_logs_prompts_and_timestamps() {
    let output = run_with("^stored", "snapshot empty\nmust put c1 a 1\nmust put c1 b 2\nsnapshot two");
    assert_eq!(output, "exit code: 0\nstdout:\ns1: empty chain\ns1: chain of 2 blocks\n  1 a 1\n  2 b 2\nstderr:\n");
}

#[needs(ptrace)]
#[test]
fn a_late_response_does_not_acknowledge_a_later_write() {
    assert_says(&run_with("^stored", "! put c1 slow 1\n! put c1 mute 1\nexpect chain s1 length == 1"), 0, "stderr:\n");
    assert_says(&run_with("^stored {key}", "! put c1 mute 1\nmust put c1 a 1"), 0, "stderr:\n");
}

#[needs(ptrace)]
#[test]
fn a_line_without_a_response_is_named_and_can_expire() {
    let lines = "! put c1 mute 1\nmust put c1 a 1";
    assert_says(
        &run_with("^stored", lines),
        1,
        "s1 printed `stored a`, which counts as its response to an earlier line",
    );
    assert_says(&run_with("^stored\" within=10s unknown=\"gave up", lines), 0, "stderr:\n");
}

#[needs(ptrace)]
#[test]
fn start_lines_are_typed_at_each_new_program() {
    let start = "console start \"put {name} a\"\nconsole start \"put {name} b\"";
    let chain = r#"console chain "chain" entry="^{name}=(.*) at" ok="^end""#;
    let lines = "cluster servers=2\nkill s2\nrestart s2\nexpect chain s1 length == 2\nprintBlockchain s2";
    let output = run(&Project::with_files(&[("program.sh", PROGRAM)]), &format!("{RUN}\n{start}\n{chain}\n{lines}\n"));
    assert_eq!(output, "exit code: 0\nstdout:\na\nb\na\nb\nstderr:\n");
}

#[needs(ptrace)]
#[test]
fn a_slow_response_counts_for_its_own_line() {
    let program = "while read -r line; do case $line in put*) ;; *) sleep 1; echo $line ;; esac; done\n";
    let system = "console start \"stored\"\nconsole leader \"leads\" ok=\"^leads\"\n\
                  console put \"put {key} {value}\" ok=\"^stored\"";
    let lines = "cluster servers=1 clients=1\n! put c1 a 1\nexpect leader == s1";
    let output = run(&Project::with_files(&[("program.sh", program)]), &format!("{RUN}\n{system}\n{lines}\n"));
    assert_says(&output, 0, "stderr:\n");
}

#[needs(ptrace)]
#[test]
fn a_line_is_not_typed_at_a_server_that_the_client_cannot_reach() {
    assert_says(&run_with("^stored", "cut c1 s1\n! put c1 a 1\nheal\nexpect chain s1 length == 0"), 0, "stderr:\n");
}

#[needs(ptrace)]
#[test]
fn a_response_without_entries_is_not_an_empty_chain() {
    let script = format!("{RUN}\nconsole chain \"blocks\" entry=\"(.*) at\"\ncluster servers=1\nsnapshot one\n");
    let output = run(&Project::with_files(&[("program.sh", PROGRAM)]), &script);
    assert_says(&output, 1, "`entry` matches nothing in its response `log: blocks`");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn a_dump_that_continues_in_the_background_does_not_pass() {
    let run_with_dump = |dump: &str, ok: &str| {
        let program = format!("while read -r line; do {dump}\ndone\n");
        let chain = format!("console chain \"chain\" entry=\"^block (.*)\" {ok}");
        let script = format!(
            "run \"sh program.sh {{id}}\" network=localhost\n{chain}\ncluster servers=2\nexpect chains equal\n"
        );
        run(&Project::with_files(&[("program.sh", &program)]), &script)
    };
    let advice = "prints entries after its response to `chain` seems to have ended";
    for pause in ["0.1", "3"] {
        let forked = format!("(echo block 0; sleep {pause}; echo block $1; echo end) &");
        assert_says(&run_with_dump(&forked, ""), 5, advice);
        assert_says(&run_with_dump(&forked, "ok=\"^end\""), 1, "");
        assert_says(&run_with_dump(&format!("(sleep {pause}; echo block $1) &"), ""), 5, advice);
        assert_says(&run_with_dump(&format!("echo block 0; (sleep {pause}; echo log) &"), ""), 0, "stderr:\n");
    }
}

#[test]
fn wrong_lines_are_refused() {
    let cases = [
        (r#"console put "put {key}" ok="a""#, "must contain `{value}`"),
        (r#"console put "put {key} {value}""#, "needs the option `ok`"),
        (r#"console put "put {key} {value}" ok="a" entry="b""#, "`entry` does not apply"),
        (r#"console put "put {key} {value}" ok=".*""#, "matches an empty line"),
        (r#"console put "put {key} {value}" ok="(""#, "invalid regular expression in `ok`"),
        (r#"console get "get {key}" ok="a" missing="b""#, "needs a group"),
        (r#"console store "dump" entry="{key}""#, "`{key}` has no value"),
        (r#"console store "dump" entry="a" within=1s"#, "`within` does not apply"),
        (r#"console start "go" missing="a""#, "`missing` does not apply"),
        (r#"console start "go" at=clients"#, "clients run no program"),
        (&format!("{CHAIN}\n{CHAIN}"), "described twice"),
        (&format!("cluster servers=1\n{CHAIN}"), "`console` must follow `run`"),
        (&format!("run \"a\" network=ip\n{CHAIN}"), "needs programs on terminals"),
        (&format!("{CHAIN}\ncluster servers=1 clients=1\nget c1 a"), "add a line such as `console get"),
    ];
    for (lines, message) in cases {
        assert_says(&run(&Project::new(), &format!("{RUN}\n{lines}\n")), 2, message);
    }
}

#[test]
fn a_name_for_servers_does_not_hide_the_command_console() {
    let steps = "steps:\n  - run: {command: sh program.sh, network: localhost}\n  - cluster: {servers: 1}\n  \
                 - let: console = s1\n  - console: hello\n";
    let project = Project::with_files(&[("program.sh", PROGRAM), ("s.yaml", steps)]);
    assert_says(&master(&project, "s.yaml"), 2, "invalid argument `hello` for `console`");
}

#[needs(ptrace)]
#[test]
fn a_timeout_shows_the_lines_that_matched_nothing() {
    let text = "s1 printed `log: put`, `stored a` after `put a 1`, but no line that matches `^done\\s` within 10s";
    assert_says(&run_with(r"^done\s", "must put c1 a 1"), 1, text);
}

#[needs(ptrace)]
#[test]
fn a_repeated_response_does_not_answer_the_next_line() {
    let program = "while read -r verb key; do sleep 1; echo value $key; (sleep 0.5; echo value $key) & done\n";
    let run_with = |option: &str| {
        let get = format!("console get \"get {{key}}\" ok=\"value (.*)\" missing=\"absent\" {option}");
        let script = format!("{RUN}\n{get}\ncluster servers=1 clients=1\nget c1 a\nwait 1s\nget c1 b\nget c1 c\n");
        run(&Project::with_files(&[("program.sh", program)]), &script)
    };
    assert_says(&run_with("responses=2"), 0, "stdout:\na:a\nb:b\nc:c\nstderr:\n");
    assert_says(&run_with(""), 5, "s1 printed a second response to `get a`");
}

#[needs(ptrace)]
#[test]
fn a_start_line_can_wait_and_differ_after_a_restart() {
    let program = "while read -r line; do echo $line >>lines; (sleep 12; echo up >>lines; echo up) & done\n";
    let run_with = |within: &str| {
        let start =
            format!("console start \"c\" after=join ok=\"^up\" {within}\nconsole start \"again\" after=restart");
        let lines = "cluster servers=2\nkill s1\nrestart s1\nexec s1 \"cat lines\"";
        run(&Project::with_files(&[("program.sh", program)]), &format!("{RUN}\n{start}\n{lines}\n"))
    };
    assert_says(&run_with("within=20s"), 0, "stdout:\nc\nup\nagain\n");
    assert_says(&run_with(""), 1, "s1 printed no match for `^up` after `c`");
}
