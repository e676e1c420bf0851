//! The gateway to redis reads as a client does, and its dumps leave nothing out.

use test_needs::needs;

use super::{assert_says, run};
use crate::support::project::Project;

fn run_redis(options: &str, lines: &str) -> String {
    let server = format!("redis-server --protected-mode no --dir {{data}} --hz 1 {options}");
    let script = format!("run \"{server}\" agreement consensus gateway=redis\ncluster servers=2 clients=2\n{lines}\n");
    run(&Project::with_files(&[]), &script)
}

#[needs("redis-server", ptrace)]
#[test]
fn a_read_changes_nothing() {
    let lines = "exec s1 \"redis-cli set lock me ex 5\"\nget c1 lock\n! cas c1 lock you me\nwait 10s\n\
                 expect exec s1 \"redis-cli exists lock\" == 0";
    assert_says(&run_redis("", lines), 0, "lock:me\n");
}

#[needs("redis-server", ptrace)]
#[test]
fn a_primary_that_refuses_writes_serves_its_stale_value() {
    let lines = "must put c1 x 1\nexec s1 \"redis-cli config set min-replicas-to-write 1\"\n\
                 partition s1 c1 | s2 c2\nmust put c2 x 2\nget c1 x\nverify linearizable";
    assert_says(&run_redis("", lines), 1, "x:1\n");
}

#[needs("redis-server", ptrace)]
#[test]
fn a_dump_has_all_databases_and_types() {
    let lines = "exec all \"redis-cli hset h b 2 a 1\"\nexec all \"redis-cli rpush l b a\"\nexpect stores equal\n\
                 exec s1 \"redis-cli -n 1 set h 3\"\nsnapshot state\nget c1 other";
    let stores = "s1: store of 3 keys\n  \"[db1]h\": 3\n";
    assert_says(&run_redis("", lines), 0, stores);
}

#[needs("redis-server", ptrace)]
#[test]
fn get_and_set_are_enough() {
    let options = ["EVAL", "INFO", "KEYS", "READONLY"].map(|name| format!("--rename-command {name} ''")).join(" ");
    assert_says(&run_redis(&options, "must put c1 x 1\nexpect get c1 x == 1"), 0, "");
    assert_says(&run_redis(&options, "must cas c1 x 1 2"), 1, "`cas=no`");
}
