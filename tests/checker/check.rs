//! Tests `master check` with histories of runs, and of other tools.

use std::fs;
use std::process::Command;

use test_needs::needs;
use test_series::one_of;

use crate::support::binary::golden;
use crate::support::messages::assert_output;
use crate::support::process_state::limited;
use crate::support::project::Project;
use crate::support::waiting::with_sufficient_limit;

/// Returns what `master check` prints about a history.
fn output_of(history: &str, options: &[&str]) -> String {
    let folder = Project::new();
    folder.write("history", history);
    let mut master = Command::new(env!("CARGO_BIN_EXE_master"));
    golden(&master.args(["check", "history"]).args(options).current_dir(folder.path()).output().expect("the master"))
}

/// A run under faults passes, and the same history with one changed value does not.
#[test]
fn recorded_history_passes_and_a_tampered_one_fails() {
    let folder = Project::new();
    let record = folder.join("record");
    let script = "scripts/consensus/a-leader-that-crashes-is-replaced.txt";
    let run = Command::new(env!("CARGO_BIN_EXE_master"))
        .args([script, "--in-process", "--out"])
        .arg(&record)
        .output()
        .unwrap();
    assert!(run.status.success());
    let judged = Command::new(env!("CARGO_BIN_EXE_master")).arg("check").arg(&record).output().unwrap();
    assert!(golden(&judged).contains("history.jsonl: holds: "), "{}", golden(&judged));
    let history = fs::read_to_string(record.join("history.jsonl")).unwrap();
    let read =
        history.lines().rfind(|line| line.contains("\"type\":\"ok\",\"f\":\"get\"")).expect("a get was answered");
    let (before, _) = read.split_once("\"value\":").unwrap();
    let changed = history.replace(read, &format!("{before}\"value\":\"another\"}}"));
    let output = output_of(&changed, &[]);
    let finding = "no order of operations explains the result";
    assert!(output.starts_with("exit code: 1\n") && output.contains(finding), "{output}");
}

/// A get may begin at the microsecond at which a put is answered. The order of the events decides that the get is
/// later.
#[test]
fn a_stale_read_at_the_same_instant_is_found() {
    let line = |index: u32, process: u32, kind: &str, f: &str, value: &str| {
        format!(
            "{{\"index\":{index},\"event\":{index},\"time\":7,\"process\":{process},\"client\":\"c{process}\",\"type\":\"{kind}\",\
             \"f\":\"{f}\",\"key\":\"a\",\"value\":{value}}}\n"
        )
    };
    let history = [
        "{\"format\":\"splitbrain history\",\"version\":1}\n".to_owned(),
        line(0, 0, "invoke", "put", "1"),
        line(1, 0, "ok", "put", "1"),
        line(2, 1, "invoke", "get", "null"),
        line(3, 1, "ok", "get", "null"),
    ];
    assert_output!(output_of(&history.concat(), &[]));
}

#[test]
fn a_violation_of_a_workload_is_printed_once() {
    let workload = r#","workload":{"run":1,"name":"lin-kv","model":"strict-serializable","is_last":false}"#;
    let line = |index: u32, kind: &str, f: &str, value: &str| {
        let workload = if kind == "invoke" { workload } else { "" };
        format!(
            "{{\"index\":{index},\"event\":{index},\"time\":{index}000,\"process\":0,\"client\":\"c1\",\
             \"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value},\"server\":\"n0\"{workload}}}\n"
        )
    };
    let history = [
        "{\"format\":\"splitbrain history\",\"version\":1}\n".to_owned(),
        line(1, "invoke", "write", r#"{"key":0,"value":1}"#),
        line(2, "ok", "write", "{}"),
        line(3, "invoke", "read", r#"{"key":0}"#),
        line(4, "ok", "read", r#"{"value":2}"#),
    ];
    let output = output_of(&history.concat(), &[]);
    assert!(output.starts_with("exit code: 1\n") && output.matches("history: violated: ").count() == 1, "{output}");
}

/// A check starts no node, so the help does not offer `--step-limit`. Existing command lines still work.
#[test]
fn the_step_limit_is_accepted_but_not_offered() {
    let help = output_of("", &["--help"]);
    assert!(help.contains("--wall-limit") && !help.contains("--step-limit"), "{help}");
    assert_eq!(output_of("", &["--step-limit", "3"]), output_of("", &[]));
}

#[test]
fn order_option_prints_a_linearization() {
    let log = "INFO  jepsen.util - 0\t:invoke\t:write\t1\nINFO  jepsen.util - 1\t:invoke\t:read\tnil\n\
               INFO  jepsen.util - 1\t:ok\t:read\tnil\nINFO  jepsen.util - 2\t:invoke\t:cas\t[1 2]\n\
               INFO  jepsen.util - 0\t:info\t:write\t:timed-out\nINFO  jepsen.util - 2\t:ok\t:cas\t[1 2]\n";
    assert_output!(output_of(log, &["--order"]));
}

#[test]
fn malformed_history_is_rejected() {
    assert_output!(output_of("{:process 0, :type :invoke, :f :dequeue, :value nil}", &[]));
    assert!(output_of("", &[]).starts_with("exit code: 2\n"));
}

/// Transactions in the format of Elle. Each misses what the other one wrote.
#[test]
fn transactions_are_checked_against_their_consistency_model() {
    let transaction = |process: u32, steps: &str, done: &str| {
        format!(
            "{{:process {process}, :type :invoke, :f :txn, :value [{steps}]}}\n\
             {{:process {process}, :type :ok, :f :txn, :value [{done}]}}\n"
        )
    };
    let mut lines: Vec<_> = [(0, "x", "y"), (1, "y", "x")]
        .map(|(process, read, written)| {
            let write = format!("[:append {written} 1]");
            transaction(process, &format!("[:r {read} nil] {write}"), &format!("[:r {read} []] {write}"))
        })
        .concat()
        .lines()
        .map(str::to_owned)
        .collect();
    // Both transactions begin before one of them ends.
    lines.swap(1, 2);
    lines.push(transaction(2, "[:r x nil] [:r y nil]", "[:r x [1]] [:r y [1]]"));
    let history = lines.join("\n");
    assert_output!(output_of(&history, &[]));
    assert!(output_of(&history, &["--consistency", "snapshot-isolation"]).starts_with("exit code: 0\n"));
    assert!(output_of(&history, &["--consistency", "sequential"]).starts_with("exit code: 2\n"));
}

/// Servers of `broadcast` exchange their elements, so only the last reads must be complete. For a single set, every
/// read must be.
#[test]
fn maelstrom_broadcast_is_checked_by_its_final_reads() {
    let line = |process: u32, f: &str, found: &str, more: &str| {
        let (asked, done) = if f == "read" { ("nil", found) } else { (found, found) };
        format!(
            "{{:process {process}, :type :invoke, :f :{f}, :value {asked}{more}}}\n\
             {{:process {process}, :type :ok, :f :{f}, :value {done}{more}}}\n"
        )
    };
    let history = |last: &str| {
        let last =
            [0, 1].map(|process| line(process, "read", if process == 0 { "[7]" } else { last }, ", :final? true"));
        [line(0, "broadcast", "7", ""), line(1, "read", "[]", ""), last.concat()].concat()
    };
    assert!(output_of(&history("[7]"), &[]).contains("holds: 4 requests of broadcast"));
    assert_output!(output_of(&history("[]"), &[]));
    // The mark `:final?` on the last reads shows that the history is from Maelstrom.
    let set = history("[7]").replace(":broadcast", ":add");
    assert!(output_of(&set, &[]).contains("holds: 4 requests of g-set"), "{}", output_of(&set, &[]));
    let set = set.replace(", :final? true", "");
    assert!(output_of(&set, &[]).starts_with("exit code: 1\n"), "{}", output_of(&set, &[]));
}

/// A stale read violates linearizability, and sequential consistency allows it.
#[test]
fn consistency_option_selects_a_weaker_model() {
    let log = |events: &[&str]| events.iter().map(|event| format!("jepsen.util - {event}\n")).collect::<String>();
    let stale = log(&["0 :invoke :write 1", "0 :ok :write 1", "1 :invoke :read nil", "1 :ok :read nil"]);
    assert!(output_of(&stale, &[]).starts_with("exit code: 1\n"));
    assert!(output_of(&stale, &["--consistency", "sequential"]).starts_with("exit code: 0\n"));
    assert!(output_of(&stale, &["--consistency", "serializable"]).starts_with("exit code: 2\n"));
}

/// Histories with features that other tools use, each with the exit code that it must get.
#[test]
fn histories_from_other_tools_are_checked() {
    let done = |process: u32, f: &str, asked: &str, found: &str| {
        format!(
            "{{:process {process}, :type :invoke, :f :{f}, :value {asked}}}\n{{:process {process}, :type :ok, :f :{f}, :value {found}}}\n"
        )
    };
    let same = |f: &str, value: &str| done(0, f, value, value);
    let txn = |steps: &str| same("txn", &format!("[{steps}]"));
    let both = |one: &str, other: &str| {
        let lines = [done(0, "txn", one, one), done(1, "txn", other, other)]
            .map(|text| text.lines().map(str::to_owned).collect::<Vec<_>>());
        [&lines[0][0], &lines[1][0], &lines[0][1], &lines[1][1]].map(|line| format!("{line}\n")).concat()
    };
    let level = |name: &'static str| vec!["--consistency", name];
    let cases: Vec<(&str, String, Vec<&str>, u32)> = vec![
        ("keys without a read", same("write", "[7 1]") + &same("cas", "[7 [1 2]]"), vec![], 0),
        ("a comment before a list", format!("; a history\n\n[{}]", same("write", "1")), vec![], 0),
        ("a register that begins with 0", done(0, "read", "nil", "0") + &same("cas", "[0 1]"), vec!["--initial", "0"], 0),
        ("a counter that begins with 10", same("add", "1") + &done(0, "read", "nil", "11"), vec!["--initial", "10"], 0),
        ("a counter that begins with a word", same("add", "1"), vec!["--initial", "ten"], 2),
        ("a set that begins with 1", same("add", "2") + &done(0, "read", "nil", "[1 2]"), vec!["--initial", "[1]"], 0),
        ("a counter without an addition", same("add", "1").replace(":ok", ":fail") + &done(0, "read", "nil", "0"), vec![], 0),
        ("a transaction on 0", done(0, "txn", "[[:r x nil] [:w x 1]]", "[[:r x 0] [:w x 1]]"), vec!["--initial", "0"], 0),
        ("a transaction on nothing", txn("[:r x nil]"), vec!["--initial", "0"], 1),
        ("a list that begins with 1", done(0, "txn", "[[:r x nil] [:append x 2]]", "[[:r x [1]] [:append x 2]]"), vec!["--initial", "[1]"], 0),
        ("a read of what is written later", txn("[:r x 1] [:w x 1]"), level("read-committed"), 1),
        ("a lost append", txn("[:append x 1]") + &done(1, "txn", "[[:append x 2] [:r x nil]]", "[[:append x 2] [:r x [2]]]"), vec![], 1),
        (
            "a register that shows one of two transactions, and another the other one",
            both("[[:w x 1] [:w y 1]]", "[[:w x 2] [:w y 2]]") + &txn("[:r x 1] [:r y 2]"),
            level("serializable"),
            1,
        ),
        ("lists that are only read", done(0, "txn", "[[:r x nil]]", "[[:r x []]]"), vec![], 0),
        ("locks with keys", same("acquire", "[1 nil]") + &done(1, "acquire", "[2 nil]", "[2 nil]"), vec![], 0),
        ("a register that begins with a keyword", done(0, "read", "nil", ":a"), vec!["--initial", ":a"], 0),
        ("a value that is nil", same("cas", "[nil 1]") + &same("write", "nil") + &done(0, "read", "nil", "nil"), vec![], 0),
        ("an initial value that was overwritten", same("write", "1") + &done(0, "read", "nil", "0"), vec!["--initial", "0"], 1),
        (
            "which no order brings back",
            same("write", "1") + &done(0, "read", "nil", "0"),
            vec!["--initial", "0", "--consistency", "sequential"],
            1,
        ),
        ("a cas that finds nil, and says it does not", same("cas", "[nil 1]").replace(":ok, :f :cas,", ":fail, :error :precondition-failed, :f :cas,"), vec![], 1),
        ("a text after nil", same("write", "nil") + &same("append", "\"a\"") + &done(0, "read", "nil", "\"a\""), vec![], 0),
        ("a lock that is held at first", same("release", "nil"), vec!["--initial", ":held"], 0),
        ("a lost value that is nil", same("write", "nil") + &same("write", "1") + &done(0, "read", "nil", "nil"), vec![], 1),
        ("a stale read in one line", (same("write", "1") + &done(1, "read", "nil", "nil")).replace('\n', " "), vec![], 1),
        ("transactions of Elle without `:f`", txn("[:append x 1] [:r x [1]]").replace(":f :txn, ", ""), vec![], 0),
        ("a model between two levels", both("[[:r x nil] [:w y 1]]", "[[:r y nil] [:w x 1]]"), level("consistent-view"), 0),
        ("which it may violate", both("[[:r x nil] [:w x 1]]", "[[:r x nil] [:w x 2]]"), level("consistent-view"), 5),
        ("reads without a transaction", same("read", "1"), vec!["--model", "rw-register"], 2),
        ("letters", same("write", r"\( ") + &same("write", "##Inf") + &same("write", r#""\u00e9""#), vec![], 0),
        ("an unknown type", same("write", "1").replace(":ok", ":okay"), vec![], 2),
        ("a model that the history has not", same("write", "1"), vec!["--model", "list-append"], 2),
        ("a model for single operations", txn("[:w x 1]"), vec!["--model", "register"], 2),
        ("a value that is written twice", txn("[:w x 1]") + &txn("[:w x 1]"), vec![], 5),
        ("an element that comes twice", txn("[:append x 1] [:r x [1 1]]"), vec![], 1),
        ("a lost update", both("[[:r x nil] [:w x 1]]", "[[:r x nil] [:w x 2]]"), level("snapshot-isolation"), 1),
        ("which is allowed here", both("[[:r x nil] [:w x 1]]", "[[:r x nil] [:w x 2]]"), level("read-committed"), 0),
        (
            "a dirty update",
            txn("[:append x 1]").replace(":ok", ":fail") + &txn("[:append x 2]") + &done(1, "txn", "[[:r x nil]]", "[[:r x [1 2]]]"),
            level("read-committed"),
            1,
        ),
        (
            "half of a transaction of unknown fate",
            "{:process 0, :type :invoke, :f :txn, :value [[:w x 1] [:w y 1]]}\n{:process 0, :type :info, :f :txn, :value nil}\n"
                .to_owned()
                + &done(1, "txn", "[[:r x nil] [:r y nil]]", "[[:r x 1] [:r y nil]]"),
            vec![],
            1,
        ),
    ];
    for (what, history, options, code) in cases.into_iter().step_by(one_of(5)) {
        let output = output_of(&history, &options);
        assert!(output.starts_with(&format!("exit code: {code}\n")), "{what}: {output}");
    }
    let log = ["0 :invoke :write 1", "0 :ok :write 1", "1 :invoke :read nil", "1 :ok :read 1"];
    let log: String =
        log.iter().map(|event| format!("INFO [2026-03-01] jepsen worker 0 jepsen.print: {event}\n")).collect();
    assert!(output_of(&log, &[]).contains("holds: 2 operations"), "{}", output_of(&log, &[]));
    let plain = "0\t:invoke\t:write\t1\n:nemesis\t:info\t:start\tnil\n0\t:ok\t:write\t1\n1\t:invoke\t:read\tnil\n1\t:ok\t:read\tnil\n";
    assert!(output_of(plain, &[]).contains("explains the result on line 5"), "{}", output_of(plain, &[]));
}

/// The history never ends here, so only the limit can bring a verdict. The next history is judged all the same.
#[test]
fn the_wall_limit_ends_a_check_with_a_verdict() {
    let folder = Project::new();
    let write = "{:process 0, :type :invoke, :f :write, :value 1}\n{:process 0, :type :ok, :f :write, :value 1}\n";
    folder.write("history", write);
    let (seconds, output) = with_sufficient_limit("history: holds: 1 operation", |seconds| {
        let (input, _open) = std::io::pipe().expect("a pipe");
        let mut master = Command::new(env!("CARGO_BIN_EXE_master"));
        master.args(["check", "-", "history", "--wall-limit", seconds]).current_dir(folder.path()).stdin(input);
        golden(&master.output().expect("the master"))
    });
    let verdict = &format!("-: undecided: the check reached its limit of {seconds} s");
    assert!(output.starts_with("exit code: 5\n") && output.contains(verdict), "{output}");
}

#[needs(linux)]
#[test]
fn a_history_that_does_not_fit_into_memory_is_undecided() {
    let mut master = limited("ulimit -d 200000", env!("CARGO_BIN_EXE_master"));
    master.args(["check", "/dev/zero"]);
    let output = golden(&master.output().expect("the master"));
    assert!(
        output.starts_with("exit code: 5\n") && output.contains("undecided: the check ran out of memory"),
        "{output}"
    );
}
