//! Tests `server restore`. `benches/stores.py` also restores a hundred backups that were taken under load.

use std::fs;
use std::process::Command;

use test_needs::needs;

use super::harness::{Cluster, Plan, ended, under_both};
use crate::support::binary::stdout_of;
use crate::support::project::Project;

/// Runs the command in a cluster's directory, and returns what it prints. The file `single` lists one server.
#[track_caller]
pub fn restore(cluster: &Cluster, arguments: &str, code: i32) -> String {
    fs::write(cluster.path("single"), "cluster lab\nserver 1 127.0.0.1:1\n").unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_server"));
    command.current_dir(cluster.path("")).arg("restore").args(arguments.split(' '));
    let output = ended(command, "");
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

fn copy_directory(cluster: &Cluster, from: &str, to: &str) {
    let status = Command::new("cp").args(["-R", from, to]).current_dir(cluster.path("")).status();
    assert!(status.unwrap().success());
}

/// Returns a stopped cluster of one server, with this many blocks.
fn single(puts: usize) -> Cluster {
    let mut cluster = Cluster::running(&Plan { servers: 1, ..Plan::of("raft") });
    cluster.answers(1, &"put a 1\n".repeat(puts));
    cluster.leave(1);
    cluster
}

#[test]
fn a_majority_of_logs_has_every_write_and_old_servers_cannot_join() {
    under_both(|protocol| {
        let mut cluster = Cluster::of_three(protocol);
        cluster.equal_depth();
        cluster.kill(1);
        cluster.answers(1, "put 1 number\nput '1' text\n");
        restore(&cluster, "data/server-2 data/server-1/log --out new", 0);
        cluster.kill(2);
        for id in 1..=2 {
            cluster.start_with(id, &["--data", &format!("new/server-{id}")]);
        }
        cluster.server(3).wait_for_remark("separately bootstrapped");
        cluster.kill(3);
        assert_eq!(cluster.answers(1, "get 1\nget '1'\nput b 2\n"), ["number", "text", "success"]);
        cluster.kill(1);
        cluster.start_with(3, &["--data", "new/server-3"]);
        assert_eq!(cluster.answers(1, "get b\nget first\n"), ["2", "1"]);
    });
}

#[test]
fn a_known_minority_is_restored_only_on_request() {
    let mut cluster = Cluster::of_three("raft");
    cluster.equal_depth();
    for id in 1..=3 {
        cluster.kill(id);
    }
    copy_directory(&cluster, "data/server-3", "old");
    // Releases up to 0.1.0c recorded only the founders.
    fs::remove_file(cluster.path("old/members.json")).unwrap();
    for sources in ["data/server-3", "data/server-3/log", "data/server-3 old/log", "old"] {
        let report = restore(&cluster, &format!("{sources} --out new"), 4);
        assert!(report.contains("only 1 of the 3 servers") && report.contains("--salvage"), "{report}");
        assert!(!cluster.path("new").exists());
    }
    fs::copy(cluster.data(3).join("log"), cluster.path("backup")).unwrap();
    for arguments in ["data/server-3 --check", "data/server-3 --out new --salvage", "backup --out unknown-size"] {
        assert!(restore(&cluster, arguments, 0).contains("the latest writes may be missing"), "{arguments}");
    }
    restore(&cluster, "data/server-1 backup --out majority", 0);
}

#[test]
fn the_log_of_a_learner_starts_a_cluster_of_another_size() {
    under_both(|protocol| {
        let mut old = Cluster::of_three(protocol);
        old.equal_depth();
        fs::copy(old.data(1).join("log"), old.path("stale")).unwrap();
        old.kill(3);
        old.answers(1, "put first 2\n");
        old.wipe(3);
        old.start(3);
        old.wait_for_role(3, "learner");
        old.equal_depth();
        assert!(
            restore(&old, "data/server-3 stale --out new --cluster single --salvage", 0)
                .contains("the latest writes may be missing")
        );
        let mut new = Cluster::planned(Plan { servers: 1, ..Plan::of(protocol) });
        fs::rename(old.path("new"), new.path("data")).unwrap();
        new.start(1);
        assert_eq!(new.answers(1, "get first\n"), ["2"]);
    });
}

#[test]
fn logs_from_before_and_after_a_restore_cannot_overrule_each_other() {
    under_both(|protocol| {
        let mut cluster = Cluster::of_three(protocol);
        cluster.equal_depth();
        restore(&cluster, "data/server-1 --out one --salvage", 0);
        restore(&cluster, "data/server-1 --out two --salvage", 0);
        assert!(restore(&cluster, "data/server-1 one/server-2 --check", 0).contains("restore IDs"));
        for id in 1..=3 {
            cluster.kill(id);
        }
        // Each cluster acknowledges another block, and is killed before it saves that this block is committed.
        for name in ["data", "one", "two"] {
            for id in 1..=2 {
                cluster.start_with(id, &["--data", &format!("{name}/server-{id}")]);
            }
            assert_eq!(cluster.answers(1, &format!("put last {name}\n")), ["success"]);
            for id in 1..=2 {
                cluster.kill(id);
            }
            let report = restore(&cluster, &format!("{name}/server-1 {name}/server-2 --check"), 0);
            assert!(!report.contains("restore IDs"), "{report}");
        }
        for (first, second) in [("data", "one"), ("one", "data"), ("one", "two")] {
            let report = restore(&cluster, &format!("{first}/server-1/log {second}/server-2/log --out mix"), 4);
            // An election on a busy machine may have saved the commits.
            assert!(report.contains("different clusters") || report.contains("different histories"), "{report}");
            assert!(!cluster.path("mix").exists());
        }
        // Like the logs of the first cluster, that of a learner has no restore ID.
        for id in 1..=2 {
            cluster.start_with(id, &["--data", &format!("one/server-{id}")]);
        }
        cluster.start_with(3, &["--data", "learner"]);
        cluster.wait_for_role(3, "learner");
        cluster.answers(1, "put more 1\n");
        cluster.equal_depth();
        cluster.leave(3);
        restore(&cluster, "one/server-1 learner --check", 0);
        let report = restore(&cluster, "data/server-1 learner --check", 4);
        assert!(report.contains("(learner)"), "{report}");
        assert!(report.contains("contradicts the last blocks") || report.contains("different histories"), "{report}");
    });
}

#[test]
fn the_end_of_a_log_is_left_out_only_on_request() {
    under_both(|protocol| {
        let mut cluster = Cluster::of_three(protocol);
        cluster.equal_depth();
        for id in 1..=3 {
            cluster.kill(id);
        }
        copy_directory(&cluster, "data", "copy");
        // The logs then look like those of a deposed leader and its successor, but both blocks were acknowledged.
        for name in ["data", "copy"] {
            for id in 1..=2 {
                cluster.start_with(id, &["--data", &format!("{name}/server-{id}")]);
            }
            assert_eq!(cluster.answers(1, &format!("put last {name}\n")), ["success"]);
            for id in 1..=2 {
                cluster.kill(id);
            }
        }
        let report = restore(&cluster, "data/server-1 copy/server-2 data/server-3 --out new", 4);
        assert!(report.contains("run the command without") || report.contains("different histories"), "{report}");
        assert!(!cluster.path("new").exists());
        restore(&cluster, "copy/server-2 data/server-3 --out new", 0);
        for id in 1..=2 {
            cluster.start_with(id, &["--data", &format!("new/server-{id}")]);
        }
        assert_eq!(cluster.answers(1, "get last\n"), ["copy"]);
    });
}

#[test]
fn two_clusters_with_one_name_cannot_overrule_each_other() {
    under_both(|protocol| {
        let mut cluster = Cluster::planned(Plan::of(protocol));
        // Each cluster is killed before it saves that its only block is committed.
        for name in ["one", "two"] {
            for id in 1..=3 {
                cluster.start_with(id, &["--data", &format!("{name}/server-{id}")]);
            }
            assert_eq!(cluster.answers(1, &format!("put a {name}\n")), ["success"]);
            cluster.equal_depth();
            for id in 1..=3 {
                cluster.kill(id);
            }
        }
        for sources in ["one/server-1 two/server-2", "two/server-1/log one/server-2/log one/server-3/log"] {
            let report = restore(&cluster, &format!("{sources} --out mix"), 4);
            assert!(report.contains("the latest writes may be missing"), "{report}");
            assert!(
                report.contains("contradicts the last blocks") || report.contains("different histories"),
                "{report}"
            );
            assert!(!cluster.path("mix").exists());
        }
        let report = restore(&cluster, "one/server-1 one/server-2 --check", 0);
        assert!(!report.contains("note:"), "{report}");
    });
}

#[test]
fn gossip_values_of_which_neither_is_newer_are_reported() {
    let mut cluster = Cluster::planned(Plan { servers: 1, ..Plan::of("gossip") });
    cluster.start(1);
    cluster.answers(1, "put a 0\n");
    cluster.kill(1);
    for (name, puts) in [("one", "put a 1\n"), ("two", "put a 2\n"), ("newer", "put a 3\nput a 4\n")] {
        copy_directory(&cluster, "data/server-1", name);
        cluster.start_with(1, &["--data", name]);
        cluster.answers(1, puts);
        cluster.kill(1);
    }
    assert!(restore(&cluster, "one two --check", 0).contains("warning: `get 'a'` has different results"));
    for sources in ["one one", "one two newer", "newer one two"] {
        assert!(!restore(&cluster, &format!("{sources} --check"), 0).contains("warning"), "{sources}");
    }
}

#[test]
fn gossip_logs_are_merged_under_a_new_name() {
    let mut old = Cluster::planned(Plan::by_port("gossip"));
    for (id, puts) in [(1, "put a 1\nput both newer\n"), (2, "put both older\nput b 2\n")] {
        old.start(id);
        old.answers(id, puts);
        old.kill(id);
    }
    assert!(restore(&old, "data/server-1 --out new", 2).contains("has a new name"));
    restore(&old, "data/server-1 data/server-2 --out new --cluster single", 0);
    let mut new = Cluster::planned(Plan { servers: 1, ..Plan::of("gossip") });
    fs::rename(old.path("new"), new.path("data")).unwrap();
    new.start(1);
    assert_eq!(new.answers(1, "put b 3\n"), ["success"]);
    assert_eq!(new.store(1), ["a:1", "b:3", "both:newer"]);
}

#[test]
fn damage_is_refused_unless_it_follows_the_synced_part() {
    let cluster = single(5);
    let log = fs::read(cluster.data(1).join("log")).unwrap();
    let (front, last_frame) = log.split_at(log.len() - 512);
    let mut flipped = log.clone();
    flipped[front.len() + 30] ^= 1;
    for damaged in [front, &flipped] {
        fs::write(cluster.path("copy"), damaged).unwrap();
        assert!(restore(&cluster, "copy --out new", 4).contains(&format!("at offset {}", front.len())));
        assert!(restore(&cluster, "copy --check --salvage", 0).contains("ok: 4 blocks"));
        assert_eq!(fs::read(cluster.path("copy")).unwrap(), damaged);
        assert!(!cluster.path("new").exists());
    }
    fs::write(cluster.path("copy"), [&log, &[0; 512][..], last_frame].concat()).unwrap();
    assert!(restore(&cluster, "copy --check", 0).contains("ok: 5 blocks"));
    fs::write(cluster.path("headless"), [&[0][..], &log[1..]].concat()).unwrap();
    for (arguments, code, message) in [
        ("headless --check", 4, "header is damaged"),
        ("headless --check --salvage", 0, "ok: 5 blocks"),
        ("copy --out data", 2, "exists already"),
        ("data/server-1 --out data/server-1/a/b", 2, "inside a source"),
        ("data --check", 4, "name each server's data directory"),
        ("data/server-1/founding.json --check", 4, "not the log"),
    ] {
        assert!(restore(&cluster, arguments, code).contains(message), "{arguments}");
    }
}

#[test]
fn logs_of_format_1_can_be_restored() {
    under_both(|protocol| {
        let mut cluster = Cluster::planned(Plan { servers: 1, ..Plan::of(protocol) });
        let log = format!("{}/tests/standalone/folders_of_format_1/{protocol}/log", env!("CARGO_MANIFEST_DIR"));
        fs::copy(log, cluster.path("copy")).unwrap();
        restore(&cluster, "copy --out data --cluster single", 0);
        cluster.start(1);
        assert_eq!(cluster.store(1), ["a:1", "b:{'x': 2}"]);
    });
}

#[needs(ptrace)]
#[test]
#[ignore = "slow: it runs the command once for each of its disk calls"]
fn a_power_loss_leaves_the_whole_new_cluster_or_none() {
    let check = r#"test -e /tmp/restored || test -e $1/new || exit 0
        for id in 1 2; do
          echo printDepth | ./server $id --servers 2 --protocol raft --data $1/new/server-$id | grep -x 3 || exit 1
        done"#;
    let script = r#"
        run "sleep infinity" network=ip
        cluster servers=1
        exec s1 "sh -c './server restore copy --servers 2 --out {data}/new && touch /tmp/restored'"
        crash s1
        restart s1
        exec s1 "sh check.sh {data}"
    "#;
    let project = Project::with_files(&[("check.sh", check), ("s.txt", script)]);
    fs::copy(env!("CARGO_BIN_EXE_server"), project.join("server")).unwrap();
    fs::copy(single(3).data(1).join("log"), project.join("copy")).unwrap();
    println!("{}", stdout_of(&project.master(&["crashes", "s.txt"]).output().unwrap()));
}
