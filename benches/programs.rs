//! Measures runs with users' programs: `cargo bench --bench programs` needs `python3`, `go` and `node`.
//!
//! - What virtual time costs: the processor time of echo servers, in turns by the wall clock, with a request each
//!   millisecond and without pauses, and in virtual time.
//! - In virtual time: a whole `maelstrom test` with servers in Python for the workload `broadcast`, with usual
//!   settings, and with those of the last challenge.
//! - By the wall clock: how many messages a second the master carries between the included servers, with a transcript.
//!
//! Every figure is the median of several runs, with the minimum and the maximum.

use std::fmt::Write as _;
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use splitbrain_container::{SUPERVISOR_COMMAND, SupervisorConfig, encode_config};

/// The program that is measured.
const MASTER: &str = env!("CARGO_BIN_EXE_master");
/// How many times each figure is measured.
const RUNS: usize = 3;
/// The number of puts in a run by the wall clock.
const PUTS: usize = 1_500;
/// The number of clients that send these puts.
const CLIENTS: usize = 50;
/// The pause between requests that a server gets by the wall clock. In a test there are longer ones.
const EACH_MILLISECOND: Duration = Duration::from_millis(1);

fn main() {
    println!("load before: {}", fs::read_to_string("/proc/loadavg").unwrap_or_default().trim());
    cost_of_virtual_time();
    let usual = ["--node-count", "3", "--rate", "5", "--nemesis", "partition"];
    let flooding = ["tests/maelstrom/workloads.py", "broadcast"];
    measure("broadcast on 3 servers in Python, 100 operations in 20 s, partitions", "s", || {
        broadcast(&usual, &flooding)
    });
    let last_challenge = ["--node-count", "25", "--rate", "100", "--latency", "100"];
    let in_batches = ["tests/maelstrom/batches.py"];
    measure("broadcast on 25 servers in Python, 2,000 operations in 20 s, in batches", "s", || {
        broadcast(&last_challenge, &in_batches)
    });
    measure("the same, each value sent on by itself", "s", || broadcast(&last_challenge, &flooding));
    for servers in [3, 25] {
        let of_requests = format!(
            "cluster servers={servers} protocol=raft\nwait 500ms\nworkload lin-kv rate=20000 time=2s clients=100\nwait 2s\n"
        );
        measure(&format!("by the wall clock, {servers} servers"), " messages/s", || {
            messages_a_second(&of_requests, "workload")
        });
        let of_puts = puts(servers);
        measure(&format!("the same, asked by {CLIENTS} clients that are processes"), " messages/s", || {
            messages_a_second(&of_puts, "async")
        });
    }
    println!("load after: {}", fs::read_to_string("/proc/loadavg").unwrap_or_default().trim());
}

fn measure(what: &str, unit: &str, run: impl Fn() -> f64) {
    let mut figures: Vec<_> = (0..RUNS).map(|_| run()).collect();
    figures.sort_by(f64::total_cmp);
    let digits = if figures[0] < 100.0 { 2 } else { 0 };
    let (least, median, greatest) = (figures[0], figures[RUNS / 2], figures[RUNS - 1]);
    println!("{what}: {median:.digits$}{unit} ({least:.digits$} to {greatest:.digits$}, {RUNS} runs)");
}

/// Compares the processor time of echo servers alone and under the supervisor.
fn cost_of_virtual_time() {
    let folder = tempfile::tempdir().expect("a folder");
    let go = folder.path().join("echo").display().to_string();
    let built = Command::new("go").args(["build", "-o", &go, "tests/maelstrom/echo.go"]).status();
    assert!(built.expect("go is there").success());
    let programs: [(&str, &[&str]); 5] = [
        ("Go", &[&go]),
        ("Python", &["python3", "tests/maelstrom/workloads.py", "echo"]),
        ("Python with a thread for each request", &["python3", "benches/echo_servers.py", "threads"]),
        ("Python with asyncio", &["python3", "benches/echo_servers.py", "asyncio"]),
        ("Node.js", &["node", "tests/maelstrom/ways_to_begin.js", "plain"]),
    ];
    for (language, words) in programs {
        let supervised = [&[MASTER], &SUPERVISOR_COMMAND[1..], words].concat();
        let ways = [(words, EACH_MILLISECOND), (words, Duration::ZERO), (&*supervised, Duration::ZERO)];
        let turns: Vec<_> = (0..RUNS).map(|_| ways.map(|(words, pause)| microseconds_an_echo(words, pause))).collect();
        let medians = [0, 1, 2].map(|way| {
            let mut figures: Vec<_> = turns.iter().map(|turn| turn[way]).collect();
            figures.sort_by(f64::total_cmp);
            figures[RUNS / 2]
        });
        let [spaced, busy, virtually] = medians;
        let ratio = virtually / spaced;
        println!(
            "an echo in {language}, one each millisecond: {spaced:.0} us, in virtual time {virtually:.0} us ({ratio:.1} times); \
             without pauses {busy:.0} us"
        );
    }
}

/// Asks a server for many echoes, one after the other. Returns the processor time that it and the processes below it take
/// for each, in microseconds.
fn microseconds_an_echo(words: &[&str], pause: Duration) -> f64 {
    const ECHOES: u64 = 5_000;
    let mut command = Command::new(words[0]);
    command.args(&words[1..]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut server = command.spawn().expect("the server starts");
    let (mut input, output) = (server.stdin.take().expect("a pipe"), server.stdout.take().expect("a pipe"));
    if words[0] == MASTER {
        let config = SupervisorConfig {
            own_files: None,
            may_patch: true,
            stress_interval_us: None,
            debug_link: None,
            wiped_after_incarnation: None,
            stacks: None,
            syscall_log: None,
            emulated_mounts: None,
            user_ids: None,
            image: None,
            name: "n0".parse().unwrap(),
            now: Default::default(),
            date: Default::default(),
            seed: 1,
            incarnation: 0,
            step_limit_ms: 60_000,
            loops: Vec::new(),
            file_times: "/dev/null".into(),
            options: Default::default(),
            network: None,
            disk: None,
        };
        input.write_all(encode_config(&config).as_bytes()).expect("it reads");
    }
    let mut answers = BufReader::new(output).lines();
    let mut ask = |step: u64, body: &str| {
        let head = format!(r#""src":"c1","dest":"n0","now":{},"step":{step}"#, step * 1_000);
        writeln!(input, "{{{head},\"body\":{{{body},\"msg_id\":{step}}}}}").expect("it reads");
        // In virtual time a step ends with `done`, and the answer stands before that.
        let is_last =
            |line: &String| line.contains(r#""in_reply_to""#) && words[0] != MASTER || line.contains("\"done\"");
        answers.by_ref().map(|line| line.expect("it answers")).find(is_last).expect("it answers");
    };
    ask(0, r#""type":"init","node_id":"n0","node_ids":["n0"]"#);
    let before = processor_seconds(server.id());
    for step in 1..=ECHOES {
        thread::sleep(pause);
        ask(step, r#""type":"echo","echo":"a""#);
    }
    let used = processor_seconds(server.id()) - before;
    server.kill().and_then(|()| server.wait()).expect("it ends");
    used * 1e6 / ECHOES as f64
}

/// Returns the processor time of a process and of those that it has started.
fn processor_seconds(process: u32) -> f64 {
    const TICKS_A_SECOND: f64 = 100.0;
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
    let fields: Vec<_> = stat.rsplit_once(") ").map_or("", |(_, rest)| rest).split(' ').collect();
    let ticks: f64 = [11, 12].iter().filter_map(|field| fields.get(*field)?.parse::<f64>().ok()).sum();
    let children = fs::read_to_string(format!("/proc/{process}/task/{process}/children")).unwrap_or_default();
    let below: f64 = children.split_whitespace().map(|child| processor_seconds(child.parse().expect("a number"))).sum();
    ticks / TICKS_A_SECOND + below
}

/// Returns how long a test of a program in Python takes, in seconds.
fn broadcast(options: &[&str], program: &[&str]) -> f64 {
    let begin = Instant::now();
    let mut command = Command::new(MASTER);
    command.args(["maelstrom", "test", "-w", "broadcast", "--time-limit", "20", "--bin", "python3"]).args(options);
    command.arg("--").args(program);
    let output = command.output().expect("master starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
    begin.elapsed().as_secs_f64()
}

/// Returns a script in which many puts begin at once.
fn puts(servers: usize) -> String {
    let mut script = format!("cluster servers={servers} clients={CLIENTS}\n");
    for put in 0..PUTS {
        let client = put % CLIENTS + 1;
        writeln!(script, "async a{put} = put c{client} k{client} {put}").expect("a text takes everything");
    }
    script
}

/// Returns how many messages a second a script has, according to its transcript. The time begins with the first command
/// whose name is `first`.
fn messages_a_second(script: &str, first: &str) -> f64 {
    let mut command = Command::new(MASTER);
    command.args(["--time", "wall", "--transcript"]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut master = command.spawn().expect("master starts");
    master.stdin.take().expect("a pipe").write_all(script.as_bytes()).expect("it reads the script");
    let output = master.wait_with_output().expect("master ends");
    assert!(output.status.success());
    let transcript = String::from_utf8_lossy(&output.stdout);
    let begin = transcript.lines().find(|line| line.contains(&format!(" {first} "))).expect("the command");
    let end = transcript.lines().last().expect("the end");
    let (at, messages) = end.split_once(" end: ").expect("figures of the run");
    let messages: f64 = messages.split(' ').next().and_then(|count| count.parse().ok()).expect("a count");
    let elapsed = seconds(at) - seconds(begin.split_whitespace().next().expect("a time"));
    messages / elapsed
}

fn seconds(text: &str) -> f64 {
    text.trim().parse().expect("seconds")
}
