//! Servers lose their disks, or a part of them, or come with disks of an earlier release.

use std::fs;
use std::os::unix::fs::symlink;

use test_needs::needs;

use super::harness::{Cluster, Load, Plan, check, ended, under_at_least, under_both, violations};
use crate::support::compiler::compiled;

const ONLY_LEARNS: &str = "is a non-voting learner";

/// This loss is unavoidable; the test shows that the checker reports it.
#[test]
fn checker_detects_lost_writes_after_all_disks_are_wiped() {
    let mut cluster = Cluster::running(&Plan::of("raft"));
    let mut client = cluster.client(1);
    assert_eq!(client.ask("put 'a' 1"), "success");
    for server in 1..=3 {
        cluster.kill(server);
        cluster.wipe(server);
    }
    for server in 1..=3 {
        cluster.start(server);
    }
    assert_eq!(client.ask("get 'a'"), "KEY_DOES_NOT_EXIST");
    let found: Vec<_> =
        violations(&client.history(), &cluster.equal_chains()).iter().map(ToString::to_string).collect();
    assert_eq!(found, ["put a =1 of c1 was answered, and is in no block"]);
}

#[test]
#[ignore = "slow"]
fn wiped_server_stays_a_learner_and_two_wipes_stop_progress() {
    under_both(|protocol| {
        let mut cluster = Cluster::running(&Plan::of(protocol));
        let load = Load::begin(&cluster, 1..=2, 7);
        load.wait_for_progress(10);
        cluster.kill(3);
        cluster.wipe(3);
        load.wait_for_progress(5);
        cluster.start(3);
        cluster.server(3).wait_for_remark(&format!("server 3 {ONLY_LEARNS} because /"));
        load.wait_for_progress(10);
        cluster.wait_for_role(3, "learner");
        cluster.ask(3, "nominate");
        let why = "cannot nominate server 3: it is a non-voting learner";
        cluster.server(3).wait_for_remark(why);
        let mut nominating = cluster.client(9);
        nominating.console.ask("nominate 3");
        nominating.console.wait_for_remark(why);
        // It stays a learner.
        cluster.kill(3);
        cluster.start(3);
        cluster.server(3).wait_for_remark(ONLY_LEARNS);
        load.wait_for_progress(5);
        let history = load.end();
        check(&history, &cluster.equal_chains());
        assert_ne!(cluster.leader(), 3);

        let depth = cluster.depth(1);
        cluster.kill(2);
        cluster.wipe(2);
        cluster.start(2);
        cluster.server(2).wait_for_remark(ONLY_LEARNS);
        let mut client = cluster.client(3);
        client.begin("put 'a' 1");
        client.console.wait_for_remark("`put 'a' 1` is waiting: ");
        let depths: Vec<_> = (1..=3).map(|server| cluster.depth(server)).collect();
        assert!(depths.iter().all(|known| *known <= depth), "{depths:?} after {depth}");
        let why = "no quorum: servers 2, 3 lost their disks and are non-voting learners";
        assert!(client.console.remarks().iter().any(|line| line.contains(why)), "{:?}", client.console.remarks());
    });
}

/// The two that are there are a majority of the cluster, and only one of them decides.
#[test]
fn a_learner_leaves_no_majority_where_another_server_is_down() {
    under_at_least("multi-paxos", |protocol| {
        let mut cluster = Cluster::running(&Plan::of(protocol));
        assert_eq!(cluster.answers(1, "put 'a' 1\n"), ["success"]);
        cluster.kill(3);
        cluster.wipe(3);
        cluster.start(3);
        cluster.server(3).wait_for_remark(ONLY_LEARNS);
        cluster.kill(2);
        let mut client = cluster.client(2);
        client.begin("put 'a' 2");
        client.console.wait_for_remark(
            "`put 'a' 2` is waiting: no quorum: no more than 2 of the 3 servers are connected to each other, and server 3 lost its \
             disk and is a non-voting learner",
        );
    });
}

/// As in a small virtual machine, with the data in a folder of its host.
#[needs(cc)]
#[test]
fn a_server_needs_little_room_and_says_where_a_directory_cannot_be_synced() {
    let mut cluster = Cluster::planned(Plan { servers: 1, ..Plan::of("raft") });
    // `LD_PRELOAD` cannot have a path with a space.
    symlink(compiled("cc -shared -fPIC tests/standalone/poor_disk.c"), cluster.path("poor_disk.so")).unwrap();
    let mut client = cluster.client(1);
    for count in 0..2 {
        let mut command = cluster.server_command(&["1"]);
        command.env("LD_PRELOAD", "./poor_disk.so");
        cluster.start_as(1, command);
        cluster.server(1).wait_for_remark("data/server-1 does not support fsync");
        assert_eq!(client.ask(&format!("put {count} '{}'", "x".repeat(100_000))), "success");
        assert_eq!(client.ask("get 0").len(), 100_000);
        assert!(fs::metadata(cluster.data(1).join("log")).expect("it has one").len() < 2_000_000);
        cluster.kill(1);
    }
}

/// An interrupted copy of the folder leaves such a log, or a file system that was repaired. If the server took part with it,
/// the puts that it acknowledged with server 1 could be lost.
#[test]
#[ignore = "slow"]
fn server_with_a_truncated_log_does_not_start() {
    under_both(|protocol| {
        let mut cluster = Cluster::running(&Plan::of(protocol));
        let mut client = cluster.client(1);
        assert_eq!(client.ask("put 'a' 0"), "success");
        cluster.kill(3);
        for count in 1..=10 {
            assert_eq!(client.ask(&format!("put 'a' {count}")), "success");
        }
        cluster.kill(1);
        cluster.kill(2);
        let log = cluster.data(2).join("log");
        let whole = fs::read(&log).expect("it has one");
        let used = whole.iter().rposition(|byte| *byte != 0).expect("it is not empty");
        fs::write(&log, &whole[..used / 2]).expect("nobody has it");
        let refused = ended(cluster.server_command(&["2"]), "");
        let output = String::from_utf8_lossy(&refused.stderr);
        assert_eq!(refused.status.code(), Some(4), "{output}");
        assert!(output.contains("its end has been truncated or damaged. Nothing was changed"), "{output}");
        assert!(fs::read(&log).expect("it is there") == whole[..used / 2]);
        // With a good copy it is a member as before.
        fs::write(&log, &whole).expect("nobody has it");
        cluster.start(2);
        cluster.start(3);
        assert_eq!(client.ask("get 'a'"), "10");
        cluster.start(1);
        check(&client.history(), &cluster.equal_chains());
    });
}

/// The folders in `folders_of_format_1` were written by release 08d5ad4, after `put 'a' 1`, `put 'b' {'x': 2}` and `get 'a'`.
#[test]
fn a_directory_of_format_1_is_opened_whole() {
    under_at_least("raft", |protocol| {
        let mut cluster = Cluster::planned(Plan { servers: 1, ..Plan::of(protocol) });
        let old = format!("{}/tests/standalone/folders_of_format_1/{protocol}", env!("CARGO_MANIFEST_DIR"));
        fs::create_dir_all(cluster.data(1)).expect("the folder can be written");
        for name in ["founding.json", "log"] {
            fs::copy(format!("{old}/{name}"), cluster.data(1).join(name)).expect("it is in the repository");
        }
        let mut client = cluster.client(1);
        for count in 0..2 {
            cluster.start(1);
            assert_eq!(client.ask("get 'a'"), "1");
            assert_eq!(client.ask("get 'b'"), "{'x': 2}");
            assert_eq!(cluster.depth(1), 5 + 2 * count);
            cluster.kill(1);
        }
        assert!(fs::read(cluster.data(1).join("log")).expect("it has one").starts_with(b"SBL2"));
    });
}
