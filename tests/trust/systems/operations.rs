//! Operations of clients with a network: where they go, and when they are sent again.

use test_needs::needs;

use super::{FILE_STORE, assert_says, file_store, run};
use crate::support::project::Project;

/// Runs these lines on two servers of the file store, with these further options of `run`.
fn run_with(options: &str, lines: &str) -> String {
    let (command, rest) = FILE_STORE.split_at(FILE_STORE.find(" network").unwrap());
    run(&file_store(), &format!("{command} {options}{rest}\ncluster servers=2 clients=1\n{lines}\n"))
}

/// Makes each `put` at s1 count itself in the file `.tries`, and then fail with this message.
fn failing_with(message: &str) -> String {
    format!("exec s1 \"sh -c 'echo \\\"echo x >>.tries; echo {message} >&2; exit 1\\\" >{{data}}/.fail'\"")
}

#[needs(ptrace)]
#[test]
fn a_write_is_repeated_only_after_a_refusal() {
    let ending = "put c1 a 1\nexec s1 \"grep -c x {data}/.tries\"\nexec s2 \"ls {data}\"";
    let refused = run_with("refused=\"not the leader\"", &format!("{}\n{ending}", failing_with("not the leader")));
    assert_eq!(refused, "exit code: 0\nstdout:\n1\na\nstderr:\n");
    let unknown = run_with("refused=\"not the leader\"", &format!("{}\n{ending}", failing_with("disk error")));
    assert_says(&unknown, 5, "stdout:\n1\nstderr:\nnote: s.txt:4: ");
    assert_says(&unknown, 5, "disk error");
}

#[needs(ptrace)]
#[test]
fn a_partition_applies_to_the_client() {
    let lines = "put c1 a 1\npartition s1 | s2 c1\nget c1 a\nisolate c1\n! put c1 a 2\nheal\njoinClient c1 s2\n\
                 joinClient c1 s1\nget c1 a";
    assert_says(&run_with("", lines), 0, "stdout:\na:ERR_KEY\na:1\n");
    assert_says(&run_with("agreement eventual", lines), 0, "stdout:\na:ERR_TIMEOUT\na:1\n");
}

#[needs(ptrace)]
#[test]
fn a_write_whose_response_is_lost_is_not_repeated_elsewhere() {
    let lines = "delay c1 s1 100ms\nput c1 a 1\nasync w = ! put c1 b 2\ncut s1 -> c1\nawait w\nexec s1 \"ls {data}\"\nexec s2 \"ls {data}\"";
    assert_says(&run_with("timeout=2s", lines), 0, "stdout:\na\nb\nstderr:");
}

#[needs(ptrace)]
#[test]
fn values_stay_text() {
    let lines = "put c1 a 007\nput c1 b \"x  '$(y)' {key}\"\nget c1 a\nget c1 b";
    assert_says(&run_with("", lines), 0, "stdout:\na:007\nb:x  '$(y)' {key}\n");
    assert_says(&run_with("", "put c1 a \"\""), 2, "a key or value is empty");
}

#[needs(ptrace)]
#[test]
fn a_stale_read_fails_under_consensus() {
    let lines = "put c1 a 1\njoinClient c1 s2\nget c1 a";
    assert_says(&run_with("agreement consensus", &format!("{lines}\nverify linearizable")), 1, "`linearizable` check");
    assert_says(&run_with("agreement consensus", lines), 1, "`linearizable` check");
    assert_says(&run_with("", &format!("{lines}\nverify all")), 2, "add `agreement consensus` or `agreement eventual`");
}

#[needs(ptrace)]
#[test]
fn an_unsynced_write_is_lost_in_a_crash() {
    let script = FILE_STORE.replace(" network", " agreement eventual network");
    let script = format!("{script}\ncluster servers=1 clients=1\nput c1 a 1\nFAULT s1\nverify all\n");
    assert_says(&run(&file_store(), &script.replace("FAULT", "kill")), 0, "all: holds");
    assert_says(&run(&file_store(), &script.replace("FAULT", "crash")), 1, "although `put");
}

#[needs("redis-server", ptrace)]
#[test]
fn a_gateway_reads_at_a_replica_if_the_agreement_is_eventual() {
    let server = "test $1 = s1 || replica='--replicaof s1 6379'\n\
                  exec redis-server --dir $2 --protected-mode no --repl-diskless-sync-delay 0 $replica\n";
    let script = "run \"sh server.sh {name} {data}\" agreement eventual port=6379 gateway=redis\n\
                  cluster servers=2 clients=2\nput c1 a 1\nstabilize\nget c2 a\nverify all\n";
    let output = run(&Project::with_files(&[("server.sh", server)]), script);
    assert_says(&output, 0, "stdout:\na:1\nall: holds: 1 check");
    assert!(!output.contains("warning"), "{output}");
}
