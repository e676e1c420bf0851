//! Tests that no process of a cluster outlives the run, however that ends, also by SIGKILL of the master. This includes
//! processes that users' programs have started, in whatever process group or session.
//!
//! The programs are shell scripts in `tests/nodes/`. The first line of each states what it starts. A process belongs to
//! a run if it was below the master before the end, which is checked by its id and start time, or if it has a word that
//! only this run uses.

use std::collections::BTreeMap;
use std::path::Path;
use std::thread;
use std::{fs, process};

use nix::sys::signal::{self, Signal};
use nix::unistd::{Pid, getpgid};
use test_needs::needs;
use test_series::one_of;

use crate::support::binary::{Run, golden, kill, master_in};
use crate::support::files::repository_view;
use crate::support::hosts::master_on;
use crate::support::project::{Project, quoted};
use crate::support::sampling::staggered;
use crate::support::waiting::{TIMEOUT, holds_within, wait_until};

/// A run that has started all its nodes, and has not ended.
struct Midway {
    run: Run,
    cluster: Cluster,
    _folder: Project,
}

/// What identifies the processes of a run.
struct Cluster {
    master: i32,
    mark: String,
    /// The processes below the master before the end of the run, with their start times.
    known: BTreeMap<i32, u64>,
}

impl Midway {
    /// Starts a run with included nodes only. It waits in real time, for longer than the test lasts.
    fn of_ours() -> Self {
        let script = "protocol gossip\njoinServer 0\njoinClient 1 0\nwait 600s\n";
        let run = Run::start(&["--time", "wall"], script);
        wait_until("the client runs", || below(run.process()).keys().any(|&node| title(node).starts_with("c1 ")));
        Self::of(run, mark("ours"), Project::new())
    }

    /// Starts a run with an included server and client, with `node` as s2, then these lines, and a last node that never
    /// answers.
    fn with(node: &str, lines: &str) -> Self {
        Self::started_by(master_in(repository_view()), node, lines)
    }

    fn started_by(mut master: process::Command, node: &str, lines: &str) -> Self {
        let folder = Project::new();
        let mark = mark(node);
        let [started, reached] = ["started", "reached"].map(|name| folder.join(name));
        let script = format!(
            "protocol gossip\njoinServer 0\njoinClient 1 0\n{}joinServer 2\n{lines}{}joinServer 3\n",
            run_line(node, &mark, &started),
            run_line("stalls", &mark, &reached)
        );
        let run = Run::begin(&mut master, script);
        wait_until("the run stands still", || reached.exists());
        Self::of(run, mark, folder)
    }

    fn of(run: Run, mark: String, folder: Project) -> Self {
        let master = run.process();
        Self { run, cluster: Cluster { master, mark, known: below(master) }, _folder: folder }
    }

    /// Kills the master, and checks that its processes end although the master can do nothing any more.
    fn kill(self) {
        assert!(self.cluster.left().len() >= 2, "there is something to end: {:?}", self.cluster.left());
        // Most nodes would exit at the end of their input. The test must show that they end without it.
        let _held_open: Vec<_> = self.cluster.known.keys().filter_map(|&process| hold_input_open(process)).collect();
        kill(self.cluster.master, "KILL");
        assert_eq!(self.run.end().status.code(), None);
        holds_within(TIMEOUT, || self.cluster.left().is_empty());
        self.cluster.assert_nothing_left();
    }

    /// Waits until the master has ended. By then all its processes must have ended.
    fn end(self, code: i32) -> String {
        let output = self.run.end();
        self.cluster.assert_nothing_left();
        assert_eq!(output.status.code(), Some(code), "{}", golden(&output));
        golden(&output)
    }
}

impl Cluster {
    /// Returns the living processes of the run with their titles.
    fn left(&self) -> BTreeMap<i32, String> {
        let parent = format!("--parent\0{}\0", self.master);
        let is_ours = |process: i32| {
            let is_known =
                self.known.get(&process).is_some_and(|start| Some(*start) == Stat::of(process).map(|s| s.start));
            let words = words(process);
            is_known || words.contains(&parent) || words.contains(&self.mark)
        };
        let ours = processes().filter(|&process| process != self.master && is_ours(process) && is_alive(process));
        ours.map(|process| (process, title(process))).collect()
    }

    /// Returns the process whose title begins with `line`.
    fn process(&self, line: &str) -> i32 {
        let left = self.left();
        *left.iter().find(|(_, its)| its.starts_with(line)).unwrap_or_else(|| panic!("{line} in {left:#?}")).0
    }

    #[track_caller]
    fn assert_nothing_left(&self) {
        let left = self.left();
        if left.is_empty() {
            return;
        }
        // Cleans up before failing. A process that keeps starting others may be missed by a single scan.
        for process in (0..100).flat_map(|_| self.left().into_keys()) {
            let _ = signal::kill(Pid::from_raw(process), Signal::SIGKILL);
        }
        panic!("processes outlived the run: {left:#?}");
    }
}

/// Returns a word that only processes of one run have, in their command line or environment.
fn mark(node: &str) -> String {
    format!("orphans-{node}-{}-{:?}", process::id(), thread::current().id())
}

/// Returns the line of a script that makes servers run this node. The node creates `file` when it has started
/// everything.
fn run_line(node: &str, mark: &str, file: &Path) -> String {
    let directory = quoted(file.parent().expect("the path is absolute"));
    format!("run \"sh tests/nodes/{node}.sh {mark} {}\" share=\"{directory}\"\n", quoted(file))
}

fn processes() -> impl Iterator<Item = i32> {
    let folders = fs::read_dir("/proc").expect("this is Linux");
    folders.filter_map(|folder| folder.ok()?.file_name().to_str()?.parse().ok())
}

/// The fields of `/proc/PID/stat` that are needed.
struct Stat {
    state: String,
    parent: i32,
    start: u64,
}

impl Stat {
    /// Reads the fields of a process, or returns `None` if there is no such process.
    fn of(process: i32) -> Option<Self> {
        let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
        // The name in parentheses may contain blanks and parentheses itself.
        let fields: Vec<_> = stat.rsplit_once(')')?.1.split_whitespace().collect();
        Some(Self { state: fields[0].to_owned(), parent: fields[1].parse().ok()?, start: fields[19].parse().ok()? })
    }
}

/// Returns whether a process is alive. A zombie is dead, and only waits until its parent has read its exit status.
fn is_alive(process: i32) -> bool {
    Stat::of(process).is_some_and(|stat| !["Z", "X"].contains(&stat.state.as_str()))
}

/// Returns all processes below this one, with their start times.
fn below(ancestor: i32) -> BTreeMap<i32, u64> {
    let all: BTreeMap<_, _> = processes().filter_map(|process| Some((process, Stat::of(process)?))).collect();
    let is_below = |process: &i32| {
        let line = std::iter::successors(Some(*process), |process| all.get(process).map(|stat| stat.parent));
        line.skip(1).take(all.len()).any(|above| above == ancestor)
    };
    all.iter().filter(|(process, _)| is_below(process)).map(|(process, stat)| (*process, stat.start)).collect()
}

/// Opens the standard input of a process for writing, if it is a pipe. The process then sees no end of input when the
/// master dies.
fn hold_input_open(process: i32) -> Option<fs::File> {
    let path = format!("/proc/{process}/fd/0");
    let is_pipe = fs::read_link(&path).is_ok_and(|target| target.display().to_string().starts_with("pipe:"));
    if is_pipe { fs::OpenOptions::new().write(true).open(path).ok() } else { None }
}

/// Returns the command line and the environment of a process, with a NUL after each word. The result is empty if the
/// process is dead.
fn words(process: i32) -> String {
    let read = |name| fs::read(Path::new("/proc").join(process.to_string()).join(name)).unwrap_or_default();
    String::from_utf8_lossy(&[read("cmdline"), read("environ")].concat()).into_owned()
}

/// Returns the name and the command line of a process.
fn title(process: i32) -> String {
    let read = |name| fs::read_to_string(format!("/proc/{process}/{name}")).unwrap_or_default();
    [read("comm").trim_end(), &read("cmdline").replace('\0', " ")].join(" ")
}

#[needs(linux)]
#[test]
fn each_node_leads_a_process_group() {
    let Midway { run, cluster, _folder } = Midway::with("starts_a_child", "");
    for node in ["s0 ", "c1 ", "sh sh tests/nodes/starts_a_child.sh "] {
        let process = Pid::from_raw(cluster.process(node));
        assert_eq!(getpgid(Some(process)), Ok(process), "{node}");
    }
    kill(cluster.master, "TERM");
    assert_eq!(run.end().status.code(), Some(130));
}

/// The manual finds a program by the name of its guard.
#[needs(linux)]
#[test]
fn nodes_and_guards_are_children_of_the_master_with_their_names() {
    let midway = Midway::with("starts_a_child", "");
    for node in ["s0 ", "c1 ", "s2 "] {
        let parent = Stat::of(midway.cluster.process(node)).map(|stat| stat.parent);
        assert_eq!(parent, Some(midway.cluster.master), "{node}");
    }
    midway.kill();
}

// SIGKILL of the master in the middle of a run.

#[needs(linux)]
#[test]
fn built_in_nodes_die_with_the_master() {
    Midway::of_ours().kill();
}

#[needs(linux)]
#[test]
fn a_child_of_a_node_dies_with_the_master() {
    Midway::with("starts_a_child", "").kill();
}

#[needs(setsid, linux)]
#[test]
fn a_process_in_a_session_of_its_own_dies_with_the_master() {
    Midway::with("starts_a_session", "").kill();
}

#[needs(setsid, linux)]
#[test]
fn a_daemon_dies_with_the_master() {
    Midway::with("starts_a_daemon", "").kill();
}

#[needs(setsid, linux)]
#[test]
fn processes_that_go_on_starting_others_die_with_the_master() {
    Midway::with("starts_a_chain", "").kill();
}

#[needs(linux)]
#[test]
fn a_node_that_ignores_sigterm_and_the_end_of_its_input_dies_with_the_master() {
    Midway::with("stubborn", "").kill();
}

// Other ends.

#[needs(setsid, linux)]
#[test]
fn a_server_that_is_killed_leaves_nothing_while_the_run_continues() {
    let midway = Midway::with("starts_a_daemon", "killServer 2\n");
    let left = midway.cluster.left();
    midway.kill();
    let is_its = |line: &String| line.starts_with("s2 ") || line.contains("daemon.sh") || line.contains("sleep");
    assert!(!left.values().any(is_its), "it lived on: {left:#?}");
}

#[needs(setsid, linux)]
#[test]
fn an_interrupted_master_leaves_nothing() {
    for signal in ["INT", "TERM", "HUP"].into_iter().step_by(one_of(3)) {
        let midway = Midway::with("starts_a_chain", "");
        kill(midway.cluster.master, signal);
        midway.end(130);
    }
}

#[needs(setsid, linux)]
#[test]
fn a_run_that_fails_leaves_nothing() {
    let midway = Midway::with("starts_a_daemon", "");
    kill(midway.cluster.process("sh sh tests/nodes/stalls.sh"), "ALRM");
    assert!(midway.end(3).contains("error: s3 died: killed by signal 14 (SIGALRM)\n"));
}

/// The processes below a killed guard become children of the master, which ends them with the run.
#[needs(setsid, linux)]
#[test]
fn a_guard_that_is_killed_leaves_nothing() {
    let midway = Midway::with("starts_a_daemon", "");
    kill(midway.cluster.process("s2 "), "KILL");
    kill(midway.cluster.process("s3 "), "KILL");
    assert!(midway.end(3).contains("error: s3 died: killed by signal 9 (SIGKILL)\n"));
}

/// A guard can end its processes only while it runs, so the master continues a stopped one.
#[needs(setsid, linux)]
#[test]
fn a_guard_that_is_stopped_leaves_nothing() {
    let midway = Midway::with("starts_a_daemon", "");
    kill(midway.cluster.process("s2 "), "STOP");
    kill(midway.cluster.master, "TERM");
    midway.end(130);
}

#[needs(setsid, linux)]
#[test]
fn the_end_of_a_run_leaves_nothing() {
    for node in staggered(["starts_a_session", "starts_a_daemon", "starts_a_chain"], 3, 1) {
        let (mark, folder) = (mark(node), Project::new());
        let script = run_line(node, &mark, &folder.join("started")) + "joinServer 0\n";
        let run = Run::start(&[], script);
        let cluster = Cluster { master: run.process(), mark, known: BTreeMap::new() };
        Midway { run, cluster, _folder: folder }.end(0);
    }
}

// Without a subreaper and a parent-death signal, as on macOS.

#[needs(setsid, cc, ptrace, "/bin/ps")]
#[test]
fn on_the_portable_platform_nothing_outlives_a_killed_master() {
    // `starts_a_chain` is missing, because it can outrun `ps`. The manual states this limit.
    let cases = ["starts_a_child", "starts_a_session", "starts_a_daemon", "starts_many", "stubborn"];
    for node in staggered(cases, 5, 2) {
        Midway::started_by(master_on("posix", repository_view()), node, "").kill();
    }
}

#[needs(setsid, cc, ptrace, "/bin/ps")]
#[test]
fn on_the_portable_platform_the_master_ends_what_a_killed_guard_has_left() {
    let Midway { run, cluster, _folder } =
        Midway::started_by(master_on("posix", repository_view()), "starts_a_daemon", "");
    kill(cluster.process("master s2 "), "KILL");
    kill(cluster.process("master s3 "), "KILL");
    assert_eq!(run.end().status.code(), Some(3));
    holds_within(TIMEOUT, || cluster.left().is_empty());
    cluster.assert_nothing_left();
}
