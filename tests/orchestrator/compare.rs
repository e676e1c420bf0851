//! Tests `master compare` with the real program: its figures for small scripts that are counted by hand, its exit
//! codes, and its messages about scripts that cannot be compared. `docs/writing/stores.md` explains the figures.

mod accounts;

use std::fs;

use crate::support::binary::{Run, golden, kill};
use crate::support::manual::{Page, read_page};
use crate::support::messages::{assert_output, message};
use crate::support::waiting::wait_until;
use serde_json::Value;
use test_needs::needs;

/// Returns what `master compare` prints for a script.
fn compared(arguments: &[&str], script: &str) -> String {
    let output = Run::start(&[&["compare"], arguments].concat(), script).end();
    golden(&output)
}

/// Returns the cells of the row `name` in the table.
fn figure(table: &str, name: &str) -> String {
    let found: Vec<_> = table.lines().filter_map(|line| line.strip_prefix(name)).collect();
    assert_eq!(found.len(), 1, "{name} in {table}");
    found[0].trim().to_owned()
}

/// Counted by hand: the put is a request to s1, which answers and sends the write to s2. The get is a request and an
/// answer. These are five messages. A request takes 1 ms, and so does its answer. The body of `write_ok` is
/// `{"type":"write_ok","in_reply_to":1,"stamp":{"clock":1,"server":"s1","incarnation":0}}`: 85 bytes.
#[test]
fn small_script_is_measured_under_gossip() {
    let script = "cluster servers=2 clients=1\nput c1 x 1\nget c1 x\n";
    let table = compared(&["--protocols", "gossip"], script);
    assert_output!(table);
    let transcript = golden(&Run::start(&["-v", "--in-process"], script).end());
    assert!(transcript.contains("end: 5 messages, 0 lost, 0 in flight"), "{transcript}");
}

/// Counted by hand, from the trace. The transcript ends with 29 messages, of which it does not show 12 `heartbeat` and
/// 9 `heartbeat_ok`. The put waits for the election, which ends 302 ms after the start, and reaches the leader by
/// `forward`: 305 ms. The get is forwarded too, and is committed when one other server has accepted it: 4 ms.
#[test]
fn small_script_is_measured_under_consensus() {
    let script = "cluster servers=3 clients=1\nput c1 x 1\nget c1 x\n";
    let table = compared(&["--in-process", "--protocols", "multi-paxos,gossip"], script);
    assert_output!(table);
    let transcript = golden(&Run::start(&["-v", "--in-process", "--protocol", "multi-paxos"], script).end());
    assert!(transcript.contains("end: 29 messages, 0 lost, 0 in flight"), "{transcript}");
}

/// The documentation has this script, and the beginning of its table. Counted by hand: s3 leads from 0.302 on and is
/// isolated from 0.305 on. s2 leads from 1.202 on, so that the second put takes from 0.305 to 1.205.
#[test]
fn documented_comparison_matches_its_output() {
    let page = read_page("docs/writing/stores.md");
    let script = Page(page).block("", "isolate s3");
    let output = compared(&["--in-process", "--protocols", "multi-paxos,gossip"], script);
    let table = output.split("stdout:\n").nth(1).expect("a table");
    let head: String = table.split_inclusive('\n').take(7).collect();
    assert!(page.contains(&head), "{head}");
    assert_eq!(figure(&output, "latency max"), "0.900000  0.002000");
}

/// The links are cut for six seconds from 0.0075 on. With Multi-Paxos, s1 leads three election timeouts of 0.3 s after
/// the start. With Raft nobody leads before `heal` at 6.0075, and s5, which has all entries, leads 0.08 s later.
#[test]
fn documented_cost_of_a_constrained_election_is_current() {
    let page = read_page("docs/writing/stores.md");
    let output = compared(&["--in-process", "scripts/consensus/constrained-election.txt"], "");
    let figures = figure(&output, "time without a leader");
    let [multi_paxos, raft] = figures.split_whitespace().collect::<Vec<_>>()[..] else { panic!("{figures}") };
    let sentence = format!("Multi-Paxos has no leader for {multi_paxos} s, Raft for {raft} s,");
    assert!(page.replace('\n', " ").contains(&sentence), "{sentence}");
}

/// s3 leads from 0.302 on and is isolated at 0.305. It claims to lead until it hears of another leader, which must not
/// count. s2 leads from 1.202 on. So there is no leader for 302 ms and for 897 ms.
#[test]
fn partitioned_leader_does_not_count_as_leader() {
    let script = "cluster servers=3 clients=1\nput c1 x 1\nisolate leader\nwait 3s\nheal\nput c1 x 2\n";
    let table = compared(&["--in-process", "--protocols", "multi-paxos"], script);
    assert_eq!(figure(&table, "time without a leader"), "1.199000");
    assert_eq!(figure(&table, "leader changes"), "1");
}

/// s3 can send but receives nothing, which counts as having no leader. Then s2, which leads from 1.202 on, is paused
/// for a second, and leads again.
#[test]
fn deaf_or_paused_leader_does_not_count_as_leader() {
    let script = "cluster servers=3 clients=1\nput c1 x 1\ncut s1,s2 -> leader\nwait 3s\npause leader\nwait 1s\n\
                  resume leader\nwait 3s\n";
    let table = compared(&["--in-process", "--protocols", "multi-paxos"], script);
    assert_eq!(figure(&table, "time without a leader"), "2.199000");
    assert_eq!(figure(&table, "leader changes"), "1");
}

/// s3 leads from 0.302 on. While messages with s1 are held, s3 still has a majority with s2. After s2 has crashed too,
/// s3 has no majority for 100 ms, although only one direction is held.
#[test]
fn leader_without_a_majority_does_not_count_as_leader() {
    let script = "cluster servers=3 clients=1\nput c1 x 1\nwait 1s\nhold s3 s1\nwait 100ms\nrelease s3 s1\ncrash s2\n\
                  wait 100ms\nhold s3 -> s1\nwait 100ms\nrelease s3 -> s1\n";
    let table = compared(&["--in-process", "--protocols", "multi-paxos"], script);
    assert_eq!(figure(&table, "time without a leader"), "0.402000");
    assert_eq!(figure(&table, "leader changes"), "0");
}

#[test]
fn failure_is_reported_under_its_protocol_and_fails_the_comparison() {
    let script = "cluster servers=2 clients=1\nput c1 x 1\nprintStore s1\nexpect get c1 x == 1\nexpect get c1 x == 2\n\
                  snapshot end\n";
    let output = compared(&["--protocols", "gossip,multi-paxos"], script);
    assert_output!(output.split("stderr:\n").nth(1).unwrap_or_default());
    assert!(output.starts_with("exit code: 1\nstdout:\nprotocol "), "{output}");
}

/// The figures cover the run up to the limit.
#[test]
fn reached_limit_is_undecided() {
    let script = "cluster servers=1 clients=1\nput c1 x 1\nwait 1000000s\n";
    assert_output!(compared(&["--protocols", "gossip"], script));
}

#[test]
fn operations_without_a_server_are_counted_separately() {
    let script = "joinServer 0\njoinClient 1 0\nput 1 x 1\nbreakConnection 1 0\nget 1 x\n";
    let table = compared(&["--protocols", "gossip"], script);
    assert_eq!(figure(&table, "operations answered"), "1");
    assert_eq!(figure(&table, "operations unknown"), "0");
    assert_eq!(figure(&table, "operations without a server"), "1");
}

#[test]
fn an_unknown_protocol_is_refused_with_a_suggestion() {
    let output = compared(&["--protocols", "gossip,multi-paxo"], "joinServer 0\n");
    assert!(output.starts_with("exit code: 2\nstdout:\nstderr:\nerror: invalid value 'multi-paxo'"), "{output}");
    assert!(output.contains("tip: a similar value exists: 'multi-paxos'"), "{output}");
}

#[test]
fn a_protocol_that_is_named_twice_is_refused() {
    assert_output!(compared(&["--protocols", "gossip,gossip"], "joinServer 0\n"));
}

#[test]
fn script_invalid_under_one_protocol_runs_under_none() {
    let script = "cluster servers=3\nprintLeader\n";
    let output = compared(&["--protocols", "multi-paxos,gossip"], script);
    let beginning = "exit code: 2\nstdout:\nstderr:\nunder gossip:\nerror: `printLeader` does not apply to gossip";
    assert!(output.starts_with(beginning), "{output}");
    assert!(output.ends_with("help: this script can be run with `--protocols multi-paxos`\n"), "{output}");
}

#[test]
fn user_program_cannot_be_compared() {
    assert_output!(compared(&[], "run \"cat\"\njoinServer 0\n"));
}

#[test]
fn script_errors_match_those_of_a_single_run() {
    let output = compared(&["--protocols", "gossip"], "joinServer 0\nheel\n");
    assert_eq!(output, golden(&Run::start(&["--protocol", "gossip"], "joinServer 0\nheel\n").end()));
}

/// Without `--protocols`, the protocols are those with the consistency that the script needs, or all.
#[test]
fn the_script_suggests_the_protocols() {
    let header = |script: &str| {
        let output = compared(&["--in-process"], script);
        output.lines().find_map(|line| line.strip_prefix("protocol")).expect("a header").trim().to_owned()
    };
    let of_gossip = header("cluster servers=1\n");
    assert!(of_gossip.contains("gossip") && of_gossip.contains("multi-paxos"), "{of_gossip}");
    for script in ["cluster servers=1 protocol=multi-paxos\n", "protocol multi-paxos\njoinServer 0\n"] {
        let of_consensus = header(script);
        assert!(!of_consensus.contains("gossip") && of_consensus.contains("multi-paxos"), "{of_consensus}");
    }
}

/// Runs with processes, runs in memory and the JSON output have the same figures.
#[test]
fn all_comparison_modes_give_the_same_result() {
    let script = fs::read_to_string("scripts/consensus/constrained-election.txt").expect("a script of this repository");
    let of = |more: &[&str]| {
        let arguments = [&["--protocols", "multi-paxos", "--seed", "7"], more].concat();
        let output = compared(&arguments, &script);
        output.split("stderr:\n").next().expect("standard output").to_owned()
    };
    let table = of(&[]);
    assert_eq!(of(&["--in-process"]), table);
    let object = of(&["--in-process", "--format", "json"]);
    let object: Value = serde_json::from_str(object.lines().nth(2).expect("one line")).expect("an object");
    let under = &object["protocols"][0];
    assert_eq!(under["protocol"], "multi-paxos");
    assert_eq!(under["operations"]["answered"].to_string(), figure(&table, "operations answered"));
    assert_eq!(under["leader_changes"].to_string(), figure(&table, "leader changes"));
    assert_eq!(under["messages"]["types"]["accept"].to_string(), figure(&table, "messages accept "));
    assert_eq!(under["bytes"]["total"].to_string(), figure(&table, "bytes total"));
    let seconds = |field: &Value| {
        let microseconds = field.as_u64().expect("a number");
        format!("{}.{:06}", microseconds / 1_000_000, microseconds % 1_000_000)
    };
    assert_eq!(seconds(&under["time_without_leader_us"]), figure(&table, "time without a leader"));
    assert_eq!(seconds(&under["latency_us"]["p99"]), figure(&table, "latency p99"));
}

#[test]
fn comparison_is_printed_as_json() {
    let script = "cluster servers=2 clients=1\nput c1 x 1\n";
    assert_output!(compared(&["--protocols", "gossip", "--format", "json"], script));
}

/// The master handles signals from the time on at which it starts nodes.
#[needs(linux)]
#[test]
fn an_interrupted_comparison_prints_no_table_and_leaves_nothing_behind() {
    let script = "cluster servers=3\nwait 900000s\n";
    let run = Run::start(&["compare", "--protocols", "multi-paxos,gossip"], script);
    let process = run.process();
    let children = format!("/proc/{process}/task/{process}/children");
    wait_until("a node starts", || !fs::read_to_string(&children).is_ok_and(|children| children.is_empty()));
    kill(process, "TERM");
    let told = golden(&run.end());
    // The signal may arrive while nodes are being started, or later.
    let (told, place) = told.trim_end().rsplit_once('\n').expect("several lines");
    assert!(place.starts_with(&format!("  {}", message("during", &["standard input:"]))), "{place}");
    assert_output!(told);
}
