//! Runs each row of the table "Checks without evidence" in `docs/checking.md`.

use test_needs::needs;

use super::Directory;

/// The check, the case, the arguments of `master`, the content of `s.txt`, the exit code, and a part of the output.
type Row = (&'static str, &'static str, &'static str, &'static str, i32, &'static str);

#[rustfmt::skip]
const ROWS: &[Row] = &[
    ("`expect get`, also with `not`", "the get times out", "s.txt",
     "cluster servers=2 clients=1\ncut c1 s1\nexpect not get c1 x == 1\n", 1, "found ERR_TIMEOUT"),
    ("`expect get`, also with `not`", "the response is an error such as 11 or 13", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\njoinClient c1 n0\nexpect not get c1 x == ERR_KEY\n", 1, "found ERR_CODE_11"),
    ("`expect stores equal`, `chains equal`, also with `not`", "no server runs", "s.txt",
     "cluster servers=2 clients=1\nkill all\nexpect not stores equal\nexpect chains equal\n", 1, "found no server that lives"),
    ("`expect stores equal`, `chains equal`", "one server runs, or all are empty: the claim is true", "s.txt",
     "cluster servers=2 clients=1\nexpect stores equal\nkill s2\nexpect chains equal\n", 0, ""),
    ("`expect chain S prefix-of S`", "a server is dead", "s.txt",
     "cluster servers=2 clients=1\nkill all\nexpect not chain s1 prefix-of s2\n", 1, "s1 is dead"),
    ("`expect leader count`", "programs for Maelstrom, which report no role", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nexpect leader count == 0\n", 1, "no server that can report its role"),
    ("`expect leader == S`, also with `not`", "the same", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nexpect not leader == n0\n", 1, "no server that can report its role"),
    ("`expect alive`", "never: the master always knows", "s.txt",
     "cluster servers=2 clients=1\nkill all\nexpect alive s1\n", 1, "s1 is dead"),
    ("`expect answered`", "the operation waits in a `when`", "s.txt",
     "cluster servers=2 clients=1\nwhen s1 dies: async a = get c1 x\nexpect answered a\n", 1, "it has not begun"),
    ("`await`", "the same", "s.txt",
     "cluster servers=2 clients=1\nwhen s1 dies: async a = get c1 x\nawait a\n", 0, "there is nothing to wait for"),
    ("`must`", "no response", "s.txt",
     "cluster servers=2 clients=1\ncut c1 s1\nmust put c1 x 1\n", 1, "to succeed"),
    ("`!`", "no response: that is the expected failure", "s.txt",
     "cluster servers=2 clients=1\ncut c1 s1\n! put c1 x 1\n", 0, ""),
    ("`stabilize`", "no server runs, under gossip", "s.txt",
     "cluster servers=2 clients=1\nkill all\nstabilize\n", 0, "no server runs"),
    ("`stabilize`", "no server runs, under consensus", "s.txt",
     "cluster servers=3 clients=1 protocol=raft\nkill all\nstabilize\n", 1, "did not converge"),
    ("`verify linearizable`", "no operation", "s.txt",
     "cluster servers=2 clients=1\nverify linearizable\n", 5, "no client has asked for a key"),
    ("`verify sequential`", "no operation succeeds", "s.txt",
     "cluster servers=2 clients=1\ncut c1 s1\nput c1 x 1\nverify sequential\n", 5, "no operation was answered"),
    ("`verify sessions`", "no response has a stamp", "s.txt",
     "cluster servers=2 clients=1\nverify sessions\n", 5, "no answer shows which write it is about"),
    ("`verify leaders`", "no leader yet", "s.txt",
     "cluster servers=3 clients=1 protocol=raft\nverify leaders\n", 5, "no server said that it leads"),
    ("`verify messages`", "no message", "s.txt",
     "cluster servers=2 clients=1\nverify messages\n", 5, "no message was sent"),
    ("`verify durable`", "no write", "s.txt",
     "cluster servers=3 clients=1 protocol=raft\nverify durable\n", 5, "no write was acknowledged"),
    ("`verify chains`", "no block", "s.txt",
     "cluster servers=2 clients=1\nverify chains\n", 5, "no server has a block"),
    ("`verify available`", "no majority runs", "s.txt",
     "cluster servers=3 clients=1 protocol=raft\nkill s1,s2\nverify available\n", 5, "no idle client"),
    ("`verify converged`", "no write", "s.txt",
     "cluster servers=2 clients=1\nverify converged\n", 5, "no write was acknowledged"),
    ("`verify progress`", "no client", "s.txt",
     "cluster servers=1 protocol=raft\nverify progress\n", 5, "there is no client"),
    ("`verify all`", "nothing has happened", "s.txt",
     "cluster servers=2 clients=1\nverify all\n", 5, "nothing has happened that could be judged"),
    ("`verify all`", "every operation fails, and only `messages` has evidence", "s.txt",
     "cluster servers=2 clients=1\ncut c1 s1\nput c1 x 1\nverify all\n", 5, "only the network was checked"),
    ("`verify all`", "every operation of the script fails, but `progress` holds; a warning names the skipped checks", "s.txt",
     "cluster servers=3 clients=1 protocol=raft\npartition s1 | s2 | s3\nput c1 a 1\nget c1 a\nverify all\n", 0, "nothing to judge for `linearizable`"),
    ("`workload`", "no server", "s.txt",
     "workload echo\n", 1, "there are no servers to ask"),
    ("`workload`", "all servers are dead", "s.txt",
     "cluster servers=2 clients=1\nkill all\nworkload lin-kv time=1s\n", 5, "no request was answered"),
    ("`workload echo`", "only errors, without a fault", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nworkload echo time=1s\n", 1, "no request succeeded"),
    ("`workload unique-ids`", "only errors, without a fault", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nworkload unique-ids time=1s\n", 1, "no request succeeded"),
    ("`workload lin-kv`", "only errors, without a fault", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nworkload lin-kv time=1s\n", 1, "no request succeeded"),
    ("`workload txn-list-append`", "only errors, without a fault", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nworkload txn-list-append time=1s\n", 1, "no request succeeded"),
    ("`workload txn-rw-register`", "only errors, without a fault", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nworkload txn-rw-register time=1s\n", 1, "no request succeeded"),
    ("`workload kafka`", "only errors, without a fault", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nworkload kafka time=1s\n", 1, "no request succeeded"),
    ("`workload broadcast`", "a few writes fail, and reads find nothing", "s.txt",
     "run \"python3 idle.py empty broadcast\"\nnodes 1\nworkload broadcast time=1s\n", 5, "no write was acknowledged"),
    ("`workload g-set`", "a few writes fail, and reads find nothing", "s.txt",
     "run \"python3 idle.py empty g-set\"\nnodes 1\nworkload g-set time=1s\n", 5, "no write was acknowledged"),
    ("`workload g-counter`", "a few writes fail, and reads find nothing", "s.txt",
     "run \"python3 idle.py empty counter\"\nnodes 1\nworkload g-counter time=1s\n", 5, "no write was acknowledged"),
    ("`workload pn-counter`", "a few writes fail, and reads find nothing", "s.txt",
     "run \"python3 idle.py empty counter\"\nnodes 1\nworkload pn-counter time=1s\n", 5, "no write was acknowledged"),
    ("`workload`", "its writes fail, and only requests outside it succeed", "s.txt",
     "run \"python3 idle.py empty broadcast\"\nnodes 1\ncall n0 {\"type\":\"init\"}\nworkload broadcast time=1s\n", 5, "no write was acknowledged"),
    ("`workload`", "`rate=0`: the final requests are checked, with a warning", "s.txt",
     "cluster servers=2 clients=1\nworkload lin-kv rate=0 time=1s\n", 0, "made only its final requests"),
    ("`workload`", "the seed draws no write: the reads are checked, with a warning", "s.txt",
     "seed 6\nrun \"python3 idle.py empty broadcast\"\nnodes 1\nworkload broadcast rate=2 time=1s\n", 0, "requested no write"),
    ("`require`", "no workload", "s.txt",
     "cluster servers=2 clients=1\nrequire lost == 0\n", 1, "no workload has run"),
    ("`master check`", "an empty history", "check s.txt",
     "", 2, "no operation"),
    ("`master check`", "all operations failed", "check s.txt",
     "{:process 0, :type :invoke, :f :write, :value 1}\n{:process 0, :type :fail, :f :write, :value 1}\n", 5, "no operation is known to have happened"),
    ("`master check`", "all operations timed out", "check s.txt --initial 0",
     "{:process 0, :type :invoke, :f :write, :value 1}\n{:process 0, :type :info, :f :write, :value 1}\n", 5, "no operation is known to have happened"),
    ("`master check`", "no transaction has a response", "check s.txt",
     "{:process 0, :type :invoke, :f :txn, :value [[:append 1 1]]}\n", 5, "none was answered"),
    ("`master check`", "a workload's reads succeed, but none of its writes", "check s.txt",
     "{:process 0, :type :invoke, :f :txn, :value [[:append 1 1]]}\n{:process 0, :type :fail, :f :txn, :value [[:append 1 1]]}\n\
      {:process 0, :type :invoke, :f :txn, :value [[:r 1 nil]]}\n{:process 0, :type :ok, :f :txn, :value [[:r 1 nil]]}\n", 5, "no write was acknowledged"),
    ("`master explore --script`", "no check", "explore --seeds 1 --script s.txt",
     "cluster servers=2 clients=1\n", 5, "undecided: nothing was judged"),
    ("`master explore --script`", "all checks come before the faults", "explore --seeds 1 --script s.txt",
     "cluster servers=2 clients=1\nput c1 x 1\nverify linearizable\n", 5, "undecided: nothing was judged"),
    ("`master explore --script`", "only a workload without requests", "explore --seeds 1 --script s.txt",
     "cluster servers=2 clients=1\nworkload lin-kv rate=0 time=1s\n", 5, "undecided: nothing was judged"),
    ("`master explore --script`", "only errors, in schedules that end early", "explore --seeds 1 --script s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nworkload lin-kv time=1s\n", 5, "undecided: nothing was judged"),
    ("`master explore`", "a shard without a seed", "explore --seeds 1 --shard 2/2",
     "", 5, "undecided: no schedule ran to its end"),
    ("`master explore --scope`", "never: every schedule has a put", "explore --scope servers=1,operations=1,faults=0",
     "", 0, "of this scope hold"),
    ("`master compare`", "no check: it compares metrics, and checks what the script checks", "compare s.txt",
     "cluster servers=2 clients=1\nverify linearizable\n", 5, "no client has asked for a key"),
    ("`master replay`", "a trace without a step", "replay s.txt",
     "{\"format\":\"splitbrain trace\",\"version\":1}\n", 5, "nothing was replayed"),
    ("`master grade`", "no check, or only `snapshot` without golden files", "grade --scripts . --out grades .",
     "run \"python3 idle.py errors\"\nnodes 1\nsnapshot a\n", 2, "checks nothing"),
    ("`master grade`", "`run` comes after the servers have started", "grade --scripts . --out grades .",
     "cluster servers=2 clients=1\nrun \"python3 idle.py\"\nmust put c1 x 1\n", 2, "starts no server after `run`"),
];

fn run(rows: impl Iterator<Item = &'static Row>) {
    let failures = rows.filter_map(|(check, case, arguments, input, code, says)| {
        let output = Directory::with_script(input).master(arguments);
        let is_right = output.starts_with(&format!("exit code: {code}\n")) && output.contains(says);
        (!is_right).then(|| format!("{check}, {case}: expected {code} and `{says}`\n{output}"))
    });
    let failures: Vec<_> = failures.collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

fn runs_python(row: &&Row) -> bool {
    row.3.contains("python3")
}

#[test]
fn checks_of_built_in_servers_and_of_files() {
    run(ROWS.iter().filter(|row| !runs_python(row)));
}

#[needs(python3)]
#[test]
fn checks_of_a_program_that_does_nothing() {
    run(ROWS.iter().filter(runs_python));
}

#[test]
fn the_manual_has_these_rows() {
    let line = |(check, case, _, _, code, says): &Row| format!("| {check} | {case} | {code} | {says} |\n");
    let table: String = ROWS.iter().map(line).collect();
    assert!(
        include_str!("../../../docs/checking.md").contains(&format!("|---|\n{table}\n")),
        "it should have:\n{table}"
    );
}
