//! Workloads whose requests are typed at consoles.

use test_needs::needs;

use super::{assert_says, run};
use crate::support::project::Project;

/// A console on a store that all nodes share. Its argument selects a habit or a bug.
const PROGRAM: &str = r#"
count=0
while read -r command key value; do
  count=$((count + 1))
  case $1.$command.$count in
    *.connect.*) sleep 1; connected=yes; echo connected; continue ;;
    slow.*) sleep 12 ;;
    drops.*.3) continue ;;
    hangs.*.3) echo waiting; sleep 100000 ;;
    forgets.put.*) test ! -f "store/$key" || { echo stored; continue; } ;;
    c2.*) continue ;;
    garbles.get.*) echo "name '$key' is not defined"; continue ;;
    connects.*) test "$connected" || exit 1 ;;
  esac
  case $command in
    put) echo "$value" >"store/$key"; response=stored ;;
    get) response=absent; test ! -f "store/$key" || { read -r value <"store/$key"; response="value $value"; } ;;
  esac
  echo "$response"
  test "$1" != repeats || { sleep 0.5; echo "$response"; } &
done
"#;

const AT_SERVERS: &str = "run \"sh program.sh HABIT\"";
const AT_CLIENTS: &str = "run \"sleep infinity\" client=\"sh program.sh HABIT\"";

/// Runs `lines` on two servers. `options` are those of both `console` lines.
fn run_with(command: &str, habit: &str, options: &str, lines: &str) -> String {
    let command = command.replace("HABIT", habit);
    let script = format!(
        "{command} agreement consensus network=localhost share=store timeout=20s\n\
         console put \"put {{key}} {{value}}\" ok=\"^stored\" {options}\n\
         console get \"get {{key}}\" ok=\"^value (.*)\" missing=\"^absent\" {options}\n{lines}\n"
    );
    run(&Project::with_files(&[("program.sh", PROGRAM), ("store/.keep", "")]), &script)
}

#[needs(ptrace)]
#[test]
fn a_workload_finds_a_lost_write_at_either_kind_of_console() {
    for command in [AT_SERVERS, AT_CLIENTS] {
        let lines = "cluster servers=2\nworkload register rate=20 time=2s clients=9";
        assert_says(&run_with(command, "correct", "", lines), 0, "register: valid");
        assert_says(&run_with(command, "forgets", "", lines), 1, "is not linearizable");
    }
}

#[needs(ptrace)]
#[test]
fn a_slow_console_gets_one_line_at_a_time_and_passes_a_probe() {
    for workload in ["lin-kv", "durable"] {
        let lines = format!("cluster servers=2\nworkload {workload} time=1ms\nload 100\nwait 1s\nload\nprobe each=all");
        assert_says(&run_with(AT_CLIENTS, "slow", "", &lines), 0, "info                 0\n");
    }
}

#[needs(ptrace)]
#[test]
fn a_dropped_line_is_no_failure_and_a_hang_is_one_if_lines_expire() {
    let lines = "cluster servers=1\nworkload lin-kv rate=20 time=1s\nwait 1s\nprobe";
    assert_says(&run_with(AT_SERVERS, "drops", "", lines), 5, "so it got no further request");
    assert_says(&run_with(AT_SERVERS, "drops", "within=5s", lines), 0, "lin-kv: valid");
    assert_says(&run_with(AT_SERVERS, "hangs", "within=5s", lines), 1, "no write succeeded on any server");
    let without_probe = "cluster servers=2\nworkload lin-kv rate=20 time=1s";
    assert_says(&run_with(AT_SERVERS, "hangs", "", without_probe), 5, "printed `waiting` after");
}

#[needs(ptrace)]
#[test]
fn a_repeated_response_does_not_answer_the_next_request() {
    let lines = "cluster servers=1\nworkload register rate=20 time=8s";
    assert_says(&run_with(AT_SERVERS, "repeats", "responses=2", lines), 0, "register: valid");
}

#[needs(ptrace)]
#[test]
fn requests_wait_for_a_paused_program_and_for_the_start_lines_of_a_new_one() {
    let lines = "console start \"connect\" ok=\"^connected\"\ncluster servers=2\nworkload register time=1ms\nload 20\n\
                 pause s1\nwait 1s\nresume s1\nkill s2\nwait 1s\nrestart s2\nwait 1s\nload\nprobe each=all";
    assert_says(&run_with(AT_SERVERS, "connects", "", lines), 0, "register: valid");
}

#[needs(ptrace)]
#[test]
fn call_reaches_the_console_of_a_server_but_not_that_of_a_client() {
    let lines = "cluster servers=1\ncall s1 {\"type\":\"write\",\"key\":1,\"value\":2}\ncall s1 {\"type\":\"read\",\"key\":1}\n\
                 call s1 {\"type\":\"cas\",\"key\":1,\"from\":2,\"to\":3}";
    let printed = "{\"type\":\"write_ok\"}\n{\"type\":\"read_ok\",\"value\":2}\n{\"code\":10,";
    assert_says(&run_with(AT_SERVERS, "correct", "", lines), 0, printed);
    assert_says(&run_with(AT_CLIENTS, "correct", "", lines), 2, "`call` cannot reach these servers");
}

#[needs(ptrace)]
#[test]
fn checkup_tries_the_program_of_each_client() {
    let output = run_with(AT_CLIENTS, "{name}", "", "cluster servers=2 clients=2\ncheckup");
    assert_says(&output, 1, "`other clients` does not work");
    assert_says(&output, 1, "at c2, c2 printed no line");
}

#[needs(ptrace)]
#[test]
fn a_line_that_no_pattern_matches_is_no_violation() {
    for lines in ["must put c1 x 1\nverify all", "workload lin-kv rate=20 time=1s"] {
        let output = run_with(AT_SERVERS, "garbles", "within=5s", &format!("cluster servers=1 clients=1\n{lines}"));
        assert_says(&output, 5, "a response was not understood, so check the system file: s1 printed `name ");
    }
}
