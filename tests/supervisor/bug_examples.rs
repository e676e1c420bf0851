//! Runs the scripts in `examples/bugs` with Debian's packages. A script fails with its symptom if Debian's release has
//! the bug, and passes if that release has the fix or the script is changed to a safe setting.
//!
//! The scripts that use `calls/` are not run, because they need releases from PyPI. Nor are `ovsdb-pre-vote` and
//! `nats-vote-term`, which need packages of a later Debian. Consul comes from conda-forge.
//!
//! `needs` cannot declare python3-plyvel, python3-pysyncobj and python3-redis, which have no executable.

use std::fs;
use std::path::{Path, PathBuf};

use test_needs::needs;

use super::disk_examples::run;
use crate::support::binary::{golden, stdout_of};
use crate::support::messages::message;

fn gallery() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/bugs")
}

fn script(name: &str) -> String {
    fs::read_to_string(gallery().join(name)).unwrap()
}

#[track_caller]
fn assert_fails(name: &str, symptom: &str) {
    let output = run(&gallery(), &["--time", "virtual", "--fail-fast"], &script(name));
    let text = golden(&output);
    assert!(output.status.code() == Some(1) && text.contains(symptom), "{text}");
}

#[track_caller]
fn assert_passes(script: &str) {
    stdout_of(&run(&gallery(), &["--time", "virtual"], script));
}

#[test]
fn the_page_links_every_script() {
    let page = script("README.md");
    for directory in ["", "calls/", "explore/"] {
        for entry in fs::read_dir(gallery().join(directory)).unwrap() {
            let name = entry.unwrap().file_name().into_string().unwrap();
            assert!(!name.ends_with(".txt") || page.contains(&format!("]({directory}{name})")), "{directory}{name}");
        }
    }
}

#[needs(consul, ptrace)]
#[test]
#[ignore = "slow"]
fn consul_loses_its_quorum_over_a_new_address() {
    assert_fails("consul-new-address.txt", "put c1 x 2");
    assert_passes(&script("consul-new-address.txt").replace(" address=new", ""));
}

#[needs(etcd, ptrace)]
#[test]
#[ignore = "slow"]
fn a_new_etcd_member_waits_for_a_dead_host() {
    assert_fails("etcd-join-timeout.txt", "unhealthy cluster");
    assert_passes(&script("etcd-join-timeout.txt").replace("wait 8ms", "wait 1s"));
}

#[needs(etcd, curl, ptrace)]
#[test]
#[ignore = "slow"]
fn etcd_grants_a_lock_to_an_expired_lease() {
    assert_fails("etcd-11456.txt", "c2 must have been refused");
}

#[needs(etcd, ptrace)]
#[test]
#[ignore = "slow"]
fn etcd_syncs_before_a_single_member_acknowledges() {
    assert_passes(&script("etcd-14370.txt"));
}

#[needs(etcd, "/usr/bin/python3", ptrace)]
#[test]
#[ignore = "slow"]
fn a_stuck_etcd_leader_revokes_a_live_lease() {
    assert_fails("etcd-15247.txt", "a lease was revoked");
}

#[needs(etcd, ptrace)]
#[test]
#[ignore = "slow"]
fn etcd_does_not_start_after_a_torn_first_write() {
    assert_fails("etcd-16596.txt", "file size too small");
    assert_passes(&script("etcd-16596.txt").replace("9 torn", "9"));
}

#[needs("/usr/bin/python3 >= 3.10", "/usr/bin/python3 with plyvel", ptrace)]
#[test]
#[ignore = "slow"]
fn leveldb_needs_ordered_names() {
    assert_fails("leveldb-195.txt", "CURRENT points to a non-existent file");
    assert_passes(&script("leveldb-195.txt").replace("disk=posix", "disk=journal"));
}

#[needs("/usr/sbin/nats-server", ptrace)]
#[test]
#[ignore = "slow"]
fn jetstream_loses_acknowledged_messages() {
    assert_fails("nats-7564.txt", &message("lost-writes", &[]));
    assert_passes(&script("nats-7564.txt").replace("crash all", "kill all"));
}

#[needs("/usr/sbin/nats-server", ptrace)]
#[test]
#[ignore = "slow"]
fn jetstream_loses_messages_after_one_flipped_bit() {
    // The damaged replica has to win the election.
    let loses_writes = |seed: u32| {
        let output = run(&gallery(), &["--time", "virtual", "--seed", &seed.to_string()], &script("nats-7549.txt"));
        golden(&output).contains(&message("lost-writes", &[]))
    };
    assert!((1..=12).any(loses_writes));
    assert_passes(&script("nats-7549.txt").replace("disk s1 flip", "# disk s1 flip"));
}

#[needs("/usr/sbin/nats-server", python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_jetstream_replica_keeps_an_uncommitted_message() {
    assert_fails("nats-uncommitted.txt", "found the output \"2\"");
    assert_passes(&script("nats-uncommitted.txt").replace("  isolate s$i\n", "").replace("  heal\n", ""));
}

#[needs("/usr/sbin/slapd", ldapadd, ptrace)]
#[test]
#[ignore = "slow"]
fn openldap_does_not_replicate_a_write_after_a_kill() {
    assert_fails("openldap-context-csn.txt", "found the output \"a\"");
    assert_passes(&script("openldap-context-csn.txt").replace("kill s1", "stop s1"));
}

#[needs("/usr/sbin/ovsdb-server", ptrace)]
#[test]
#[ignore = "slow"]
fn an_ovsdb_server_relies_on_an_uncommitted_join() {
    assert_fails("ovsdb-join.txt", "Status: disconnected from the cluster");
    assert_passes(&script("ovsdb-join.txt").replace("cut s1 s2,s3", ""));
}

#[needs(pg_ctlcluster, ptrace)]
#[test]
#[ignore = "slow"]
fn postgres_loses_rows_if_it_retries_a_failed_sync() {
    assert_fails("postgres-fsync-retry.txt", "(\"committed rows survive\"): found the output \"0\"");
    assert_passes(&script("postgres-fsync-retry.txt").replace("retry=on", "retry=off"));
}

#[needs("/usr/bin/python3 >= 3.10", "/usr/bin/python3 with pysyncobj", ptrace)]
#[test]
#[ignore = "slow"]
fn pysyncobj_loses_writes_after_a_crash_and_after_a_restart() {
    assert_fails("pysyncobj-84.txt", &message("lost-writes", &[]));
    assert_fails("pysyncobj-201.txt", &message("lost-writes", &[]));
}

#[needs(etcd, "/usr/bin/python3 with etcd", ptrace)]
#[test]
#[ignore = "slow"]
fn python_etcd_repeats_a_write_and_forgets_servers() {
    assert_fails("python-etcd-retry.txt", "not linearizable");
    assert_fails("python-etcd-138.txt", "put c1 x 3");
    assert_passes(&script("python-etcd-138.txt").replace("restart s1,s2", "restart all"));
}

#[needs("/usr/bin/python3 >= 3.11", ptrace)]
#[test]
#[ignore = "slow"]
fn python_timeouts_ignore_the_date() {
    assert_passes(&script("cpython-85876.txt"));
}

#[needs("/usr/bin/python3", ptrace)]
#[test]
#[ignore = "slow"]
fn a_held_sqlite_checkpoint_corrupts_the_database() {
    assert_fails("sqlite-wal-reset.txt", "database disk image is malformed");
    assert_passes(&script("sqlite-wal-reset.txt").replace("for 15ms", "for 1us"));
}

#[needs("redis-server", "redis-cli", ptrace)]
#[test]
#[ignore = "slow"]
fn a_redis_lock_expires_when_the_clock_jumps() {
    assert_fails("redis-416.txt", "found the output \"c2\"");
    assert_passes(&script("redis-416.txt").replace("clock s1 jump +60s", ""));
}

#[needs("redis-server", "redis-cli", ptrace)]
#[test]
#[ignore = "slow"]
fn redis_syncs_the_name_of_its_snapshot() {
    assert_passes(&script("redis-10737.txt"));
}

#[needs("redis-server", ptrace)]
#[test]
#[ignore = "slow"]
fn debians_redis_syncs_before_its_io_threads_reply() {
    assert_passes(&script("redis-io-threads.txt"));
}

#[needs("redis-server", "/usr/bin/python3 >= 3.10", "/usr/bin/python3 with redis", ptrace)]
#[test]
#[ignore = "slow"]
fn debians_redis_py_neither_mixes_up_replies_nor_repeats_commands() {
    assert_passes(&script("redis-py-2624.txt"));
    assert_passes(&script("redis-py-3554.txt"));
}
