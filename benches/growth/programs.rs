//! Runs the programs on large inputs and within small limits, and prints a row for each goal.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::histories::{SHAPES, Store, history};

const MASTER: &str = env!("CARGO_BIN_EXE_master");
/// A script whose record is large.
const LONG_RUN: &str = "cluster servers=5 clients=1 protocol=raft\nput c1 x 1\nwait 2000s\n";
/// The limit on the records of all failed runs together: room for two of them.
const KEPT_MEGABYTES: u64 = 5;

/// The bound for checking a million single operations.
const OPERATIONS_SECONDS: u64 = 10;
/// The bound for checking a million transactions.
const TRANSACTIONS_SECONDS: u64 = 20;

/// The end of a program.
struct Ended {
    code: Option<i32>,
    /// Its standard output and standard error.
    said: String,
    time: Duration,
}

struct Rows<'f> {
    folder: &'f Path,
    missed: Vec<String>,
}

/// Returns the names of the rows that miss their goals.
pub fn missed_goals() -> Vec<String> {
    let folder = tempfile::tempdir().expect("a folder");
    fs::create_dir(folder.path().join("tmp")).expect("a folder of our own");
    let mut rows = Rows { folder: folder.path(), missed: Vec::new() };
    rows.histories();
    rows.workloads();
    rows.large_runs();
    rows.without_majority();
    rows.missed
}

impl Rows<'_> {
    fn write(&self, name: &str, text: &str) {
        fs::write(self.folder.join(name), text).expect("a folder of our own");
    }

    /// Returns the command for a program under a limit of `prlimit`.
    fn command(&self, limit: &str, program: &str, arguments: &str) -> Command {
        let mut command = Command::new("prlimit");
        command.args([limit, "--core=0", program]).args(arguments.split(' '));
        command.current_dir(self.folder).env("TMPDIR", self.folder.join("tmp"));
        command.env("SPLITBRAIN_KEEP_MB", KEPT_MEGABYTES.to_string());
        command
    }

    /// Runs `master` with so many megabytes of memory.
    fn master(&self, megabytes: u64, arguments: &str) -> Ended {
        end_of(&mut self.command(&format!("--data={megabytes}000000"), MASTER, arguments))
    }

    fn row(&mut self, name: &str, ended: &Ended, seconds: u64, is_right: bool) {
        let is_met = is_right && ended.time <= Duration::from_secs(seconds);
        println!("{name}: {:.2?} (goal: {seconds} s){}", ended.time, if is_met { "" } else { ", missed" });
        if !is_met {
            self.missed.push(name.to_owned());
        }
    }

    fn histories(&mut self) {
        for shape in SHAPES {
            for (store, code) in [(Store::Right, 0), (Store::Forgetful, 1)] {
                self.write("history", &history(*shape, 1_000_000, store));
                let ended = self.master(4_000, &format!("check history --model {} --wall-limit 60", shape.model));
                // An explanation names what is wrong, and not all that is right.
                let is_right = ended.code == Some(code) && ended.said.len() < 20_000;
                let has_transactions = ["list-append", "rw-register"].contains(&shape.model);
                let seconds = if has_transactions { TRANSACTIONS_SECONDS } else { OPERATIONS_SECONDS };
                self.row(&format!("check a million in 4 GB, {}, {store:?}", shape.name), &ended, seconds, is_right);
            }
        }
        let ended = self.master(4_000, "check history --wall-limit 1");
        self.row("check with a limit of 1 s", &ended, 2, ended.said.contains("history: undecided"));
        let ended = self.master(300, "check history");
        self.row("check in too little memory", &ended, 10, ended.said.contains("the check ran out of memory"));
    }

    fn workloads(&mut self) {
        let server = concat!(env!("CARGO_MANIFEST_DIR"), "/benches/growth/set.py");
        for name in ["broadcast", "g-set"] {
            self.write(
                "run.txt",
                &format!("run \"python3 {server}\"\ncluster servers=1\nworkload {name} rate=1000 time=20s\n"),
            );
            let ended = self.master(300, "run.txt");
            self.row(&format!("20,000 operations of {name} in 300 MB"), &ended, 60, ended.code == Some(0));
        }
    }

    fn large_runs(&mut self) {
        let puts: String = (0..20_000).map(|number| format!("put c1 x {number}\n")).collect();
        self.write("run.txt", &format!("cluster servers=5 clients=1 protocol=raft\n{puts}"));
        let ended = self.master(4_000, "show run.txt --svg run.svg");
        self.row("refuse the picture of a long run", &ended, 10, ended.said.contains("--html"));
        self.write("run.txt", &format!("{LONG_RUN}expect get c1 x == 2\n"));
        for number in 1..=5 {
            let ended = self.master(4_000, "run.txt");
            let kept = bytes_below(&self.folder.join("tmp"));
            let name = format!("failed run {number} in a row, {} of {KEPT_MEGABYTES} MB kept", kept / 1_000_000);
            self.row(&name, &ended, 60, ended.code == Some(1) && (1..=KEPT_MEGABYTES * 1_000_000).contains(&kept));
        }
    }

    /// The servers take connections, and never answer.
    fn without_majority(&mut self) {
        let servers = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").expect("a free port"));
        let line = |(id, server): (u32, &TcpListener)| format!("server {id} {}\n", server.local_addr().expect("bound"));
        self.write("cluster", &(1..).zip(&servers).map(line).collect::<String>());
        for clients in [16, 100] {
            let arguments = format!("bench --duration 2s --cluster cluster --clients {clients}");
            let ended = end_of(&mut self.command("--nofile=64:", env!("CARGO_BIN_EXE_client"), &arguments));
            let name = format!("bench of 2 s without a majority, {clients} clients, a soft limit of 64 open files");
            self.row(&name, &ended, 3, ended.code != Some(2) && !ended.said.contains("open files"));
        }
    }
}

fn end_of(command: &mut Command) -> Ended {
    let begin = Instant::now();
    let output = command.stdin(Stdio::null()).output().expect("the program prlimit, of util-linux");
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    Ended { code: output.status.code(), said, time: begin.elapsed() }
}

fn bytes_below(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| bytes_below(&entry.path())).sum(),
        Err(_) => fs::metadata(path).map_or(0, |file| file.len()),
    }
}
