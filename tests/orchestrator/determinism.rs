//! Tests that a script always gives the same output: many runs of the program, while other processes keep
//! processors busy, have one trace hash. With `SPLITBRAIN_TESTS=all`, all processors are busy.

use std::collections::BTreeMap;
use std::process::{Child, Command, Stdio};
use std::thread;

use splitbrain_explore::script_of_seed;
use splitbrain_protocols::{multi_paxos, raft};
use test_series::one_of;

use crate::support::binary::{Run, golden};

const SCRIPT: &str = "scripts/network/jitter-kills-and-several-servers.txt";
const RUNS: usize = 100;
/// Concurrent runs add to the load, and leave less CPU time to the busy loops.
const CONCURRENT_RUNS: usize = 4;

/// A process that uses a processor all the time. It ends when this value is dropped, or by itself if the test is
/// killed.
struct Busy(Child);

impl Busy {
    fn start() -> Self {
        let mut command = Command::new("sh");
        command.arg("-c").arg("while kill -0 $PPID; do :; done");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        Self(command.spawn().expect("sh starts"))
    }

    fn is_running(&mut self) -> bool {
        self.0.try_wait().expect("it is our child").is_none()
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        // The process may have ended by itself.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns the standard output and the trace hash of a run.
fn run(arguments: &[&str]) -> (String, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_master"))
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .args(arguments)
        .arg("--trace-hash")
        .arg(SCRIPT)
        .output()
        .expect("the program starts");
    let err = String::from_utf8(output.stderr).expect("UTF-8");
    assert!(output.status.success(), "{err}");
    let hash = err.lines().find_map(|line| line.strip_prefix("trace hash: ")).expect("a trace hash").to_owned();
    assert_eq!(hash.len(), 32);
    (String::from_utf8(output.stdout).expect("UTF-8"), hash)
}

#[test]
fn all_runs_on_a_loaded_machine_have_one_trace_hash() {
    let cores = thread::available_parallelism().map_or(2, usize::from);
    let mut busy: Vec<_> = (0..cores).step_by(one_of(cores)).map(|_| Busy::start()).collect();
    let mut runs: BTreeMap<(String, String), usize> = BTreeMap::new();
    for _ in 0..RUNS / one_of(25) / CONCURRENT_RUNS {
        let threads: Vec<_> = (0..CONCURRENT_RUNS).step_by(one_of(2)).map(|_| thread::spawn(|| run(&[]))).collect();
        for thread in threads {
            *runs.entry(thread.join().expect("the run passes")).or_default() += 1;
        }
    }
    assert!(busy.iter_mut().all(Busy::is_running), "the machine was not busy");
    drop(busy);
    let hashes: Vec<_> = runs.iter().map(|((_, hash), count)| (hash, count)).collect();
    assert_eq!(runs.len(), 1, "{hashes:?}");

    let (only, _) = runs.first_key_value().expect("one");
    assert_eq!(*only, run(&["--in-process"]), "in memory");
    assert_ne!(only.1, run(&["--in-process", "--seed", "8"]).1, "another seed is another run");
}

/// Processes handle messages that arrive at one instant at the same time. In memory they are handled one after the
/// other, which must not make a difference.
#[test]
#[ignore = "slow"]
fn parallel_and_sequential_servers_give_the_same_result() {
    for protocol in [&multi_paxos::PROTOCOL, &raft::PROTOCOL] {
        for number in 0..30 / one_of(5) as u64 {
            let script = script_of_seed(protocol, number);
            let run = |place: &[&str]| {
                let options = ["--transcript", "--trace-hash", "--protocol", protocol.name];
                let output = golden(&Run::start(&[&options, place].concat(), script.as_str()).end());
                output.replace(" --in-process", "")
            };
            let [processes, memory] = [&[][..], &["--in-process"]].map(run);
            assert!(processes == memory, "script {number} under {}:\n{script}\n{processes}", protocol.name);
        }
    }
}
