//! Servers whose old blocks are only on the disk: restarts, catching up, damage, recordings, and power failures.

use std::fs;
use std::fs::File;
use std::path::Path;
use std::process::Output;

use test_needs::needs;
use test_series::one_of;

use super::harness::{Cluster, Plan, ended, read_chain, under_both};
use crate::support::binary::{Run, golden, master_in, path_with_programs};
use crate::support::compiler::compiled;
use crate::support::project::Project;
use crate::support::sampling::staggered;
use crate::support::waiting::wait_until;

const ALL_PROTOCOLS: [&str; 3] = ["multi-paxos", "raft", "gossip"];
const OFTEN: [&str; 2] = ["--checkpoint-every", "4"];

/// Puts `count` values of about `bytes` bytes under three keys.
fn put(cluster: &Cluster, count: usize, bytes: usize) {
    let padding = "x".repeat(bytes);
    let lines: String = (1..=count).map(|number| format!("put k{} value-{number}-{padding}\n", number % 3)).collect();
    assert_eq!(cluster.answers(1, &lines), vec!["success"; count]);
}

/// Changes the value of the fifth put in the log of a server that has left.
fn damage(cluster: &Cluster, server: u32) {
    let path = cluster.data(server).join("log");
    let mut log = fs::read(&path).unwrap();
    let at = log.windows(8).position(|bytes| bytes == b"value-5-").unwrap();
    log[at] = b'V';
    fs::write(path, log).unwrap();
}

/// Returns the length of a single server's chain, which spans several checkpoints.
fn blocks() -> usize {
    60 / one_of(3)
}

/// Returns a single server's cluster, and its printed chain of length [`blocks`]. The server has left.
fn single_server(protocol: &'static str) -> (Cluster, Vec<String>) {
    let mut cluster = Cluster::planned(Plan { servers: 1, ..Plan::of(protocol) });
    cluster.start_with(1, &OFTEN);
    put(&cluster, blocks(), 0);
    let chain = cluster.ask(1, "printBlockchain");
    assert_eq!(read_chain(&chain).len(), blocks());
    cluster.leave(1);
    (cluster, chain)
}

#[test]
fn the_whole_chain_is_printed_after_a_restart_with_a_good_damaged_or_missing_checkpoint() {
    for protocol in ALL_PROTOCOLS.into_iter().step_by(one_of(3)) {
        let (mut cluster, chain) = single_server(protocol);
        let checkpoint = cluster.data(1).join("checkpoint");
        for state in ["good", "damaged", "missing"] {
            assert!(checkpoint.exists(), "{protocol}: there is none to be {state}");
            match state {
                "damaged" => fs::write(&checkpoint, "SBC1 and so on").unwrap(),
                "missing" => fs::remove_file(&checkpoint).unwrap(),
                _ => {}
            }
            cluster.start_with(1, &OFTEN);
            wait_until("the last block is decided", || cluster.ask(1, "printBlockchain") == chain);
            assert_eq!(cluster.ask(1, "printLog").len(), if protocol == "gossip" { 0 } else { blocks() });
            let warning = "warning: data/server-1/checkpoint: it is damaged, or has an unknown format; rebuilding the \
                           checkpoint from the log";
            cluster.server(1).wait_for_remark("restarted with the data on its disk");
            assert_eq!(cluster.server(1).remarks().iter().any(|line| line == warning), state == "damaged");
            cluster.leave(1);
        }
    }
}

#[test]
fn a_damaged_old_block_ends_the_printed_chain_with_an_error() {
    for protocol in staggered(ALL_PROTOCOLS, 3, 2) {
        let (cluster, chain) = single_server(protocol);
        damage(&cluster, 1);
        let output = ended(cluster.server_command(&["1"]), "printBlockchain\n");
        let (printed, output_text) =
            (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap());
        assert_eq!(output.status.code(), Some(4), "{output_text}");
        assert!(
            output_text.contains("error: data/server-1/log: block") && output_text.contains("damaged: the frame at"),
            "{output_text}"
        );
        let lines: Vec<_> = printed.lines().map(str::to_owned).collect();
        assert!(lines.len() < 5 && chain.starts_with(&lines), "{printed}");
    }
}

#[needs(linux)]
#[test]
fn a_chain_that_cannot_be_written_is_no_success() {
    let (cluster, _) = single_server("raft");
    fs::write(cluster.path("input"), "printBlockchain\n").unwrap();
    let (input, full) = (File::open(cluster.path("input")).unwrap(), File::create("/dev/full").unwrap());
    let output = cluster.server_command(&["1"]).stdin(input).stdout(full).output().unwrap();
    assert_eq!(output.status.code(), Some(4), "{output:?}");
}

/// Returns a cluster whose server 3 is down, and has missed several pieces of a log that the others have only on disk.
fn with_lagging_server(protocol: &'static str) -> Cluster {
    let mut cluster = Cluster::planned(Plan::of(protocol));
    for server in 1..=3 {
        cluster.start_with(server, &OFTEN);
    }
    assert_eq!(cluster.answers(2, "put first 1\n"), ["success"]);
    cluster.kill(3);
    put(&cluster, 40, 20_000);
    cluster.leave(1);
    cluster.leave(2);
    cluster
}

#[test]
#[ignore = "slow"]
fn a_lagging_server_gets_old_blocks_from_the_disk_and_both_recordings_replay() {
    under_both(|protocol| {
        let mut cluster = with_lagging_server(protocol);
        for server in 1..=3 {
            cluster.start_with(server, &[&OFTEN[..], &["--record", &format!("{server}.jsonl")]].concat());
        }
        assert_eq!(cluster.answers(2, "put last 1\n"), ["success"]);
        assert_eq!(cluster.equal_chains()[&3].len(), 42);
        for server in 1..=3 {
            cluster.leave(server);
            let replay = master_in(&cluster.path("")).args(["replay", &format!("{server}.jsonl")]).output().unwrap();
            assert!(replay.status.success() && golden(&replay).contains(" identically"), "{}", golden(&replay));
        }
    });
}

#[test]
#[ignore = "slow"]
fn a_server_that_would_send_a_damaged_block_exits_and_another_one_sends_it() {
    under_both(|protocol| {
        let mut cluster = with_lagging_server(protocol);
        damage(&cluster, 1);
        cluster.start_with(1, &OFTEN);
        cluster.start_with(3, &OFTEN);
        let mut damaged = cluster.take(1);
        assert_eq!(damaged.wait_until_it_leaves().1, Some(4));
        damaged.wait_for_remark("damaged: the frame at offset");
        cluster.start_with(2, &OFTEN);
        assert_eq!(cluster.answers(2, "put last 1\n"), ["success"]);
        assert_eq!(cluster.equal_chains()[&3].len(), 42);
    });
}

/// Runs `master` on a script of `examples/stores`. `skipped_sync` is the end of the path of a file whose syncs are left out.
fn run_example(name: &str, arguments: &[&str], skipped_sync: Option<&str>) -> Output {
    let (directory, root) = (Project::new(), Path::new(env!("CARGO_MANIFEST_DIR")));
    for file in ["cluster", name] {
        fs::copy(root.join("examples/stores").join(file), directory.join(file)).unwrap();
    }
    directory.install("adapter", &compiled("cc examples/stores/adapter.c"));
    if let Some(file) = skipped_sync {
        directory.install("plant.so", &compiled("cc -shared -fPIC tests/standalone/skips_sync.c"));
        let script = directory.read(name);
        let planted = format!("run \"env LD_PRELOAD=./plant.so SKIP_SYNC_OF={file} server");
        directory.write(name, script.replace("run \"server", &planted));
    }
    let mut master = master_in(directory.path());
    Run::begin(master.env("PATH", path_with_programs()).args(arguments).arg(name), "").end()
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn no_crash_point_loses_a_write_or_damages_the_checkpoint() {
    // One run with all crash points would exceed the time limit of a run on a busy machine.
    const SHARDS: usize = 23;
    for protocol in ALL_PROTOCOLS {
        let set = format!("protocol={protocol}");
        for number in (1..=SHARDS).step_by(one_of(SHARDS)) {
            let shard = format!("{number}/{SHARDS}");
            let output = run_example("crashes.txt", &["crashes", "--torn", "--set", &set, "--shard", &shard], None);
            assert!(output.status.success(), "{}", golden(&output));
        }
    }
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn a_missing_sync_of_the_log_or_of_the_checkpoint_is_found() {
    for (file, symptom) in [("/log", "durable: not valid"), ("/checkpoint.new", "rebuilding")] {
        let output = run_example("crashes.txt", &[], Some(file));
        assert!(output.status.code() == Some(1) && golden(&output).contains(symptom), "{}", golden(&output));
    }
}

/// A killed server may have left a frame unsynced. With a second one after it, a power failure could leave a gap.
#[needs(ptrace)]
#[test]
fn a_server_syncs_its_log_before_it_appends_to_it() {
    let project = Project::with_script(
        "run \"server 1 --servers 1 --protocol raft --data {data}/store\" network=ip ready=started console=terminal\n\
         cluster servers=1\nwait 1s\nkill s1\nrestart s1\nwait 1s\n",
    );
    let mut master = project.master(&["show", "--syscalls", "--type", "fdatasync,pwrite64", "s.txt"]);
    let output = golden(&Run::begin(master.env("PATH", path_with_programs()), "").end());
    let (_, restart) = output.split_once("s1 restarted").unwrap_or_else(|| panic!("{output}"));
    let mut calls = restart.lines().filter(|line| line.contains("/store/log>"));
    assert!(calls.next().is_some_and(|line| line.contains("fdatasync(")), "{restart}");
    assert!(calls.any(|line| line.contains("pwrite64(")), "{restart}");
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn a_search_finds_no_lost_write() {
    for (protocol, workload) in [("multi-paxos", "register"), ("raft", "register"), ("gossip", "durable")] {
        let (protocol, workload) = (format!("protocol={protocol}"), format!("workload={workload}"));
        let search = ["explore", "--faults", "survivable", "--seeds", "1..2", "--set", &protocol, "--set", &workload];
        let output = run_example("search.txt", &[&search[..], &["--script"]].concat(), None);
        assert!(output.status.success(), "{}", golden(&output));
    }
}
