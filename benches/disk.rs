//! Measures what the simulated disk costs: `cargo bench --profile release --bench disk`, with `etcd` and PostgreSQL's
//! programs on `PATH`.
//!
//! Each script runs in turns without and with `disk=journal`. No fault is injected, so both runs do the same work.

use std::fs;
use std::io::Write as _;
use std::process::{Command, Stdio};

const ROUNDS: usize = 7;

/// The name, the `run` command and the rest of each script.
const SCRIPTS: [(&str, &str, &str); 2] = [
    (
        "three etcd members, 500 writes",
        "run \"etcd --name {name} --data-dir {data} --initial-cluster {servers:NAME=http://NAME:2380} \
         --initial-advertise-peer-urls http://{name}:2380 --listen-peer-urls http://{address}:2380 \
         --listen-client-urls http://{address}:2379 --advertise-client-urls http://{name}:2379\" gateway=etcd",
        "cluster servers=3\nwait 3s\nworkload durable rate=100 time=5s\n",
    ),
    (
        "PostgreSQL, initdb and 1,000 pgbench transactions",
        "run \"sh -c 'initdb {data}/db && exec postgres -D {data}/db -k /tmp'\" network=ip user=postgres \
         ready=\"ready to accept\"",
        "cluster servers=1\nexec s1 \"pgbench -h /tmp -i\" within 60s\nexec s1 \"pgbench -h /tmp -t 1000\" within 60s\n",
    ),
];

fn main() {
    for (name, run, rest) in SCRIPTS {
        let rounds: Vec<_> = (0..ROUNDS)
            .map(|_| ["", " disk=journal"].map(|option| cpu_seconds(&format!("{run}{option}\n{rest}"))))
            .collect();
        let [without, with] = [0, 1].map(|index| {
            let mut seconds: Vec<_> = rounds.iter().map(|round| round[index]).collect();
            seconds.sort_by(f64::total_cmp);
            seconds[ROUNDS / 2]
        });
        println!("{name}: {without:.2} CPU s without the disk, {with:.2} with it ({:.2} times)", with / without);
    }
}

fn cpu_seconds(script: &str) -> f64 {
    let before = cpu_seconds_of_children();
    let mut command = Command::new(env!("CARGO_BIN_EXE_master"));
    command.args(["--time", "virtual"]).stdin(Stdio::piped()).stdout(Stdio::null());
    let mut master = command.spawn().expect("master starts");
    master.stdin.take().expect("a pipe").write_all(script.as_bytes()).expect("master reads its script");
    assert!(master.wait().expect("master is our child").success(), "the script fails:\n{script}");
    cpu_seconds_of_children() - before
}

/// Returns `cutime` plus `cstime` of proc_pid_stat(5).
fn cpu_seconds_of_children() -> f64 {
    const TICKS_PER_SECOND: f64 = 100.0;
    let status = fs::read_to_string("/proc/self/stat").expect("/proc is mounted");
    let fields = status.rsplit_once(')').expect("a command name").1.split_whitespace();
    fields.skip(13).take(2).map(|ticks| ticks.parse::<f64>().expect("a number")).sum::<f64>() / TICKS_PER_SECOND
}
