//! Runs each check without evidence. `docs/writing/verdicts.md` summarizes the results.

use test_needs::needs;
use test_series::{one_of, runs_all_cases};

use super::{master, project_with};
use crate::support::in_memory::output_in_memory;

/// The check, the case, the arguments of `master`, the content of `s.txt`, the exit code, and a part of the output.
type Row = (&'static str, &'static str, &'static str, &'static str, i32, &'static str);

#[rustfmt::skip]
const ROWS: &[Row] = &[
    ("`expect get`, also with `not`", "the get times out", "s.txt",
     "cluster servers=2 clients=1\ncut c1 s1\nexpect not get c1 x == 1\n", 1, "found the error ERR_TIMEOUT"),
    ("`expect get`, also with `not`", "the response is an error such as 11 or 13", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\njoinClient c1 n0\nexpect not get c1 x == ERR_KEY\n", 1, "error ERR_CODE_11"),
    ("`expect stores equal`, `chains equal`, also with `not`", "no server is running", "s.txt",
     "cluster servers=2 clients=1\nkill all\nexpect not stores equal\nexpect chains equal\n", 1, "found no running server"),
    ("`expect stores equal`, `chains equal`", "all servers are empty, so the assertion holds", "s.txt --deny-warnings",
     "cluster servers=2 clients=1\nexpect stores equal\n", 0, ""),
    ("`expect stores equal`, `chains equal`", "one server is running", "s.txt",
     "cluster servers=2 clients=1\nkill s2\nexpect chains equal\n", 5, "compared s1 with no other server"),
    ("`expect chain S prefix-of S`", "a server is dead", "s.txt",
     "cluster servers=2 clients=1\nkill all\nexpect not chain s1 prefix-of s2\n", 1, "s1 is dead"),
    ("`expect leader count`", "Maelstrom programs, which do not report a role", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nexpect leader count == 0\n", 1, "no server that reports its role"),
    ("`expect leader == S`, also with `not`", "same as above", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nexpect not leader == n0\n", 1, "no server that reports its role"),
    ("`expect alive`", "not possible: `master` always knows", "s.txt",
     "cluster servers=2 clients=1\nkill all\nexpect alive s1\n", 1, "s1 is dead"),
    ("`expect answered`", "the operation is in a `when` that has not fired", "s.txt",
     "cluster servers=2 clients=1\nwhen s1 dies: async a = get c1 x\nexpect answered a\n", 1, "has not started"),
    ("`await`", "same as above", "s.txt",
     "cluster servers=2 clients=1\nwhen s1 dies: async a = get c1 x\nawait a\n", 0, "there is nothing to wait for"),
    ("`must`", "no response", "s.txt",
     "cluster servers=2 clients=1\ncut c1 s1\nmust put c1 x 1\n", 1, "to succeed"),
    ("`!`", "no response, which is the expected failure", "s.txt",
     "cluster servers=2 clients=1\ncut c1 s1\n! put c1 x 1\n", 0, ""),
    ("`stabilize`", "no server is running, under gossip", "s.txt",
     "cluster servers=2 clients=1\nkill all\nstabilize\n", 0, "no server is running"),
    ("`stabilize`", "no server is running, under consensus", "s.txt",
     "cluster servers=3 clients=1 protocol=raft\nkill all\nstabilize\n", 1, "did not converge"),
    ("`verify linearizable`", "no operations", "s.txt",
     "cluster servers=2 clients=1\nverify linearizable\n", 5, "no client has invoked an operation"),
    ("`verify sequential`", "no operation succeeds", "s.txt",
     "cluster servers=2 clients=1\ncut c1 s1\nput c1 x 1\nverify sequential\n", 5, "no operation succeeded"),
    ("`verify sessions`", "no response has a stamp", "s.txt",
     "cluster servers=2 clients=1\nverify sessions\n", 5, "no response can be attributed to a specific write"),
    ("`verify sessions`", "every read fails", "s.txt",
     "cluster servers=2 clients=1\nput c1 x 1\ncut c1 s1\nget c1 x\nverify sessions\n", 5, "no read succeeded"),
    ("`verify leaders`", "no leader yet", "s.txt",
     "cluster servers=3 clients=1 protocol=raft\nverify leaders\n", 5, "no server reported being the leader"),
    ("`verify messages`", "no messages", "s.txt",
     "cluster servers=2 clients=1\nverify messages\n", 5, "no message was sent"),
    ("`verify durable`", "no writes", "s.txt",
     "cluster servers=3 clients=1 protocol=raft\nverify durable\n", 5, "no write was acknowledged"),
    ("`verify chains`", "no blocks", "s.txt",
     "cluster servers=2 clients=1\nverify chains\n", 5, "no server has a block"),
    ("`verify available`", "no majority is running", "s.txt",
     "cluster servers=3 clients=1 protocol=raft\nkill s1,s2\nverify available\n", 5, "no idle, connected client"),
    ("`verify converged`", "no writes", "s.txt",
     "cluster servers=2 clients=1\nverify converged\n", 5, "no write was acknowledged"),
    ("`verify converged`", "no two servers are connected", "s.txt",
     "cluster servers=2 clients=1\ncut s1 s2\nput c1 x 1\nverify converged\n", 5, "compared no two servers"),
    ("`verify all`", "some checks have nothing to examine, and are named", "s.txt",
     "cluster servers=3 clients=1 protocol=raft\nput c1 x 1\nkill s2,s3\nverify all\n", 0, "`verify all` skipped `converged`"),
    ("`verify progress`", "no clients", "s.txt",
     "cluster servers=1 protocol=raft\nverify progress\n", 5, "there is no client"),
    ("`verify all`", "nothing has happened", "s.txt",
     "cluster servers=2 clients=1\nverify all\n", 5, "nothing happened that could be checked"),
    ("`verify all`", "every operation fails, and only `messages` has evidence", "s.txt",
     "cluster servers=2 clients=1\ncut c1 s1\nput c1 x 1\nverify all\n", 5, "only the network was checked"),
    ("`verify all`", "every operation in the script fails, but `progress` holds, and the skipped checks are named", "s.txt",
     "cluster servers=3 clients=1 protocol=raft\npartition s1 | s2 | s3\nput c1 a 1\nget c1 a\nverify all\n", 5, "`verify` skipped `linearizable`"),
    ("`workload`", "no servers", "s.txt",
     "workload echo\n", 1, "there are no servers to send requests to"),
    ("`workload`", "all servers are dead", "s.txt",
     "cluster servers=2 clients=1\nkill all\nworkload lin-kv time=1s\n", 5, "no request got a response"),
    ("`workload`", "the servers are down until its final requests", "s.txt",
     "cluster servers=1\nworkload lin-kv rate=50 time=2s clients=60\nkill s1\nwait 8s\nrestart s1\n", 5, "was sent while no request succeeded"),
    ("`workload echo`", "only error responses, with no fault injected", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nworkload echo time=1s\n", 1, "no request succeeded"),
    ("`workload unique-ids`", "only error responses, with no fault injected", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nworkload unique-ids time=1s\n", 1, "no request succeeded"),
    ("`workload lin-kv`", "only error responses, with no fault injected", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nworkload lin-kv time=1s\n", 1, "no request succeeded"),
    ("`workload txn-list-append`", "only error responses, with no fault injected", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nworkload txn-list-append time=1s\n", 1, "no request succeeded"),
    ("`workload txn-rw-register`", "only error responses, with no fault injected", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nworkload txn-rw-register time=1s\n", 1, "no request succeeded"),
    ("`workload kafka`", "only error responses, with no fault injected", "s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nworkload kafka time=1s\n", 1, "no request succeeded"),
    ("`workload broadcast`", "a few writes fail, and reads return nothing", "s.txt",
     "run \"python3 idle.py empty broadcast\"\nnodes 1\nworkload broadcast time=1s\n", 5, "no write was acknowledged"),
    ("`workload g-set`", "a few writes fail, and reads return nothing", "s.txt",
     "run \"python3 idle.py empty g-set\"\nnodes 1\nworkload g-set time=1s\n", 5, "no write was acknowledged"),
    ("`workload g-counter`", "a few writes fail, and reads return nothing", "s.txt",
     "run \"python3 idle.py empty counter\"\nnodes 1\nworkload g-counter time=1s\n", 5, "no write was acknowledged"),
    ("`workload pn-counter`", "a few writes fail, and reads return nothing", "s.txt",
     "run \"python3 idle.py empty counter\"\nnodes 1\nworkload pn-counter time=1s\n", 5, "no write was acknowledged"),
    ("`workload`", "its writes fail, and only requests outside it succeed", "s.txt",
     "run \"python3 idle.py empty broadcast\"\nnodes 1\ncall n0 {\"type\":\"init\"}\nworkload broadcast time=1s\n", 5, "no write was acknowledged"),
    ("`workload`", "`rate=0`: only the final reads", "s.txt",
     "cluster servers=2 clients=1\nworkload lin-kv rate=0 time=1s\n", 5, "sent only its final requests"),
    ("`workload`", "the seed generates no writes", "s.txt",
     "seed 6\nrun \"python3 idle.py empty broadcast\"\nnodes 1\nworkload broadcast rate=2 time=1s\n", 5, "sent no write"),
    ("`require`", "no workload", "s.txt",
     "cluster servers=2 clients=1\nrequire lost == 0\n", 1, "no workload has run"),
    ("`master check`", "an empty history", "check s.txt",
     "", 2, "no operations found"),
    ("`master check`", "all operations failed", "check s.txt",
     "{:process 0, :type :invoke, :f :write, :value 1}\n{:process 0, :type :fail, :f :write, :value 1}\n", 5, "no operation is known to have taken effect"),
    ("`master check`", "all operations timed out", "check s.txt --initial 0",
     "{:process 0, :type :invoke, :f :write, :value 1}\n{:process 0, :type :info, :f :write, :value 1}\n", 5, "no operation is known to have taken effect"),
    ("`master check`", "no transaction has a response", "check s.txt",
     "{:process 0, :type :invoke, :f :txn, :value [[:append 1 1]]}\n", 5, "none succeeded"),
    ("`master check`", "a workload's reads succeed, but none of its writes do", "check s.txt",
     "{:process 0, :type :invoke, :f :txn, :value [[:append 1 1]]}\n{:process 0, :type :fail, :f :txn, :value [[:append 1 1]]}\n\
      {:process 0, :type :invoke, :f :txn, :value [[:r 1 nil]]}\n{:process 0, :type :ok, :f :txn, :value [[:r 1 nil]]}\n", 5, "no write was acknowledged"),
    ("`master explore --script`", "no checks", "explore --seeds 1 --script s.txt",
     "cluster servers=2 clients=1\n", 5, "undecided: nothing was checked"),
    ("`master explore --script`", "all checks come before the faults", "explore --seeds 1 --script s.txt",
     "cluster servers=2 clients=1\nput c1 x 1\nverify linearizable\n", 5, "undecided: nothing was checked"),
    ("`master explore --script`", "only a workload without requests", "explore --seeds 1 --script s.txt",
     "cluster servers=2 clients=1\nworkload lin-kv rate=0 time=1s\n", 5, "no evidence even without faults"),
    ("`master explore --script`", "only error responses", "explore --seeds 1 --script s.txt",
     "run \"python3 idle.py errors\"\nnodes 1\nworkload lin-kv time=1s\n", 1, "fails without any fault"),
    ("`master explore`", "a shard with no seeds", "explore --seeds 1 --shard 2/2",
     "", 5, "undecided: no schedule ran to completion"),
    ("`master explore --scope`", "not possible: every schedule has a put", "explore --scope servers=1,operations=1,faults=0",
     "", 0, "in this scope passed"),
    ("`master compare`", "no checks of its own: it compares metrics and runs the script's checks", "compare s.txt",
     "cluster servers=2 clients=1\nverify linearizable\n", 5, "no client has invoked an operation"),
    ("`master replay`", "a trace with no steps", "replay s.txt",
     "{\"format\":\"splitbrain trace\",\"version\":1}\n", 5, "nothing was replayed"),
    ("`master grade`", "no checks, or only `snapshot` without golden files", "grade --scripts . --out grades .",
     "run \"python3 idle.py errors\"\nnodes 1\nsnapshot a\n", 2, "checks nothing"),
    ("`master grade`", "`run` comes after the servers have started", "grade --scripts . --out grades .",
     "cluster servers=2 clients=1\nrun \"python3 idle.py\"\nmust put c1 x 1\n", 2, "starts no server after `run`"),
];

fn run(rows: impl Iterator<Item = &'static Row>) {
    let failures = rows.filter_map(|row| {
        let (check, case, arguments, input, code, says) = row;
        // Only `master` prints the note about the checks that `verify all` has skipped.
        let needs_master = *arguments != "s.txt" || runs_python(&row) || input.contains("verify all");
        // A sample runs in memory where it can. The whole table also shows the exit codes of `master`.
        let uses_master = needs_master || runs_all_cases();
        let output = if uses_master { master(&project_with(input), arguments) } else { output_in_memory(input) };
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
fn checks_of_built_in_servers_and_files_do_not_pass_vacuously() {
    run(ROWS.iter().filter(|row| !runs_python(row)).step_by(one_of(4)));
}

#[needs(python3)]
#[test]
fn checks_of_an_idle_program_do_not_pass_vacuously() {
    run(ROWS.iter().filter(runs_python).step_by(one_of(20)));
}
