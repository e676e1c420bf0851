//! Measures what a run in lockstep costs: `cargo bench --bench lockstep`.
//!
//! - raw round trips: one line of 200 bytes to each of ten children in turn, which send it back. This is what pipes and
//!   the scheduler allow. The processes are pinned to one processor, as those of a run are.
//! - lockstep events: a cluster of five servers and five clients as processes. One event is one line to a node with all
//!   its answers.
//! - lockstep events of five clients that begin their puts at one instant, so that nodes work side by side.
//! - lockstep events with the record of the run written to a folder, as every run of `master` does.
//! - events of the same cluster in memory, without and with text.
//! - whole processes: from the start to the first answered put on five servers and five clients, a script of a course,
//!   and a script of 2,000 puts.
//!
//! Every figure is the median of several runs, with the minimum and the maximum. The first three figures are measured
//! in turn, and compared within each turn. Words after `--` select the figures that have one of them in their names.

use std::fmt::Write as _;
use std::fs;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use mimalloc::MiMalloc;
use nix::unistd::Pid;
use splitbrain_commands::{OnFinding, OutputForm, RunOptions, Runner, Script, SnapshotOutput, TABLE, Verbosity};
use splitbrain_core::base::{Verdict, limits};
use splitbrain_core::trace::{Observer, Sink, TraceHash};
use splitbrain_orchestrator::{InMemory, Interruption, Spawner};
use splitbrain_os::platform::platform;
use splitbrain_process::Processes;
use splitbrain_record::{RecordDestination, RunRecord};
use splitbrain_script::{Source, parse};

/// The allocator of `master`, because this program does the work of `master`.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// The program that is measured.
const MASTER: &str = env!("CARGO_BIN_EXE_master");
/// How many times each figure is measured.
const RUNS: usize = 7;
/// The length of a line in the raw measurement, in bytes and with its line break.
const LINE_BYTES: usize = 200;
/// The argument that makes this program a child which sends lines back.
const ECHO: &str = "--echo";

fn main() {
    if std::env::args().any(|argument| argument == ECHO) {
        return echo();
    }
    println!("load before: {}", fs::read_to_string("/proc/loadavg").unwrap_or_default().trim());
    let script = load(&puts(2_000));
    let folder = tempfile::tempdir().expect("a folder");
    let processors = platform().cpus_of(Pid::from_raw(0));
    // Creating a spawner pins this thread to a processor. The raw children and the nodes inherit that.
    drop(spawner(Home::Processes, folder.path().to_owned()));
    let together = load(&puts_together(400));
    let rounds = measure_in_turn([
        ("raw round trips", &|| raw_round_trips(40_000)),
        ("lockstep events, ten processes", &|| events_a_second(&script, Home::Processes, Follower::None)),
        ("lockstep events, ten processes side by side", &|| {
            events_a_second(&together, Home::Processes, Follower::None)
        }),
    ]);
    if let Some(rounds) = rounds {
        let ratio = |of: usize| sorted(rounds.iter().map(|round| round[of] / round[0]))[RUNS / 2];
        println!("ratio lockstep / raw: {:.2} (goal: at least 0.45)", ratio(1));
        println!("ratio side by side / raw: {:.2} (goal: at least 0.80)", ratio(2));
    }
    measure("lockstep events, ten processes, with the record", "/s", || {
        events_a_second(&script, Home::Processes, Follower::Record)
    });
    measure("in-process events, without text", "/s", || events_a_second(&script, Home::Memory, Follower::None));
    measure("in-process events, with text", "/s", || events_a_second(&script, Home::Memory, Follower::Hash));
    measure("in-process events, with the record", "/s", || events_a_second(&script, Home::Memory, Follower::Record));
    // A new process chooses its processor itself, so the pinning ends here.
    platform().set_cpus(Pid::from_raw(0), &processors);
    let first_put = write_script(folder.path(), "first-put.txt", &format!("{}put 6 a 1\n", cluster()));
    let two_thousand = write_script(folder.path(), "puts.txt", &puts(2_000));
    let course = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/cs380d/input4.txt");
    measure("five servers, five clients, first answered put", " ms", || whole_process(&first_put));
    measure("scripts/cs380d/input4.txt, whole process", " ms", || whole_process(&course));
    measure("2,000 puts, whole process", " ms", || whole_process(&two_thousand));
    println!("load after: {}", fs::read_to_string("/proc/loadavg").unwrap_or_default().trim());
}

/// Measures figures in turn, so that a temporarily slower machine affects all of them. Returns the figures of each
/// round, or `None` if none of them was selected.
fn measure_in_turn<const N: usize>(figures: [(&str, &dyn Fn() -> f64); N]) -> Option<Vec<[f64; N]>> {
    if !figures.iter().any(|(name, _)| is_chosen(name)) {
        return None;
    }
    let round = || figures.map(|(_, run)| run());
    // The first round warms up, and does not count.
    round();
    let rounds: Vec<_> = (0..RUNS).map(|_| round()).collect();
    for (index, (name, _)) in figures.iter().enumerate() {
        print_figure(name, "/s", rounds.iter().map(|round| round[index]));
    }
    Some(rounds)
}

/// Measures a figure several times and prints it, unless only others were selected.
fn measure(name: &str, unit: &str, mut run: impl FnMut() -> f64) {
    if is_chosen(name) {
        run();
        print_figure(name, unit, (0..RUNS).map(|_| run()));
    }
}

fn is_chosen(name: &str) -> bool {
    let mut chosen = std::env::args().skip(1).filter(|argument| !argument.starts_with("--")).peekable();
    chosen.peek().is_none() || chosen.any(|word| name.contains(&word))
}

fn print_figure(name: &str, unit: &str, figures: impl Iterator<Item = f64>) {
    let figures = sorted(figures);
    let (least, median, greatest) = (figures[0], figures[RUNS / 2], figures[RUNS - 1]);
    println!("{name}: {median:.1}{unit} ({least:.1} to {greatest:.1}, {RUNS} runs)");
}

fn sorted(figures: impl Iterator<Item = f64>) -> Vec<f64> {
    let mut figures: Vec<_> = figures.collect();
    figures.sort_by(f64::total_cmp);
    figures
}

/// Returns commands that start servers 1 to 5 and clients 6 to 10.
fn cluster() -> String {
    let mut text = String::new();
    for server in 1..=5 {
        writeln!(text, "joinServer {server}").expect("memory");
    }
    for client in 6..=10 {
        writeln!(text, "joinClient {client} {}", client - 5).expect("memory");
    }
    text
}

/// Returns a script with a cluster, and `count` puts of all clients in turn.
fn puts(count: usize) -> String {
    let mut text = cluster();
    for number in 0..count {
        writeln!(text, "put {} key{} value{number}", 6 + number % 5, number % 500).expect("memory");
    }
    text
}

/// Returns a script with a cluster, in which all clients begin a put at the same instant, `times` times.
fn puts_together(times: usize) -> String {
    let mut text = cluster();
    for round in 0..times {
        text.push_str("par\n");
        for client in 6..=10 {
            writeln!(text, "  put {client} key{} value{round}", (5 * round + client) % 500).expect("memory");
        }
        text.push_str("end\n");
    }
    text
}

fn load(text: &str) -> Script {
    let source = Source::from_bytes("puts", text.as_bytes().to_vec()).expect("a script");
    parse(&TABLE, &source).expect("a right script")
}

/// What observes the run.
#[derive(Clone, Copy)]
enum Follower {
    /// Nothing. In memory, no messages are encoded as text then.
    None,
    /// A hash of the whole trace.
    Hash,
    /// The record of the run, in a temporary folder.
    Record,
}

/// How nodes are run.
#[derive(Clone, Copy)]
enum Home {
    Processes,
    Memory,
}

/// Creates a spawner. Processes write their files to the folder `nodes`.
fn spawner(home: Home, nodes: PathBuf) -> Box<dyn Spawner> {
    let step_limit = Duration::from_secs(limits::STEP_WALL_SECONDS);
    match home {
        Home::Processes => {
            Box::new(Processes::on_this_processor(PathBuf::from(MASTER), nodes, step_limit, Interruption::default()))
        }
        Home::Memory => Box::new(InMemory),
    }
}

/// Runs the script, and returns how many events a second its puts have. Starting the nodes does not count.
fn events_a_second(script: &Script, home: Home, follower: Follower) -> f64 {
    let record = RunRecord::begin(&RecordDestination::Temporary { is_repeatable: false }).expect("a folder");
    let readers: Vec<Box<dyn Observer>> = match follower {
        Follower::None => Vec::new(),
        Follower::Hash => vec![Box::new(TraceHash::default())],
        Follower::Record => record.readers().expect("files"),
    };
    let options = RunOptions {
        seed: None,
        protocol: None,
        form: OutputForm::Plain,
        snapshots: SnapshotOutput::Printed,
        on_finding: OnFinding::Continue,
        verbosity: Verbosity::Full,
        has_golden_files: false,
        spawner: spawner(home, record.nodes()),
        interruption: Interruption::default(),
        out: Sink::new("nowhere", io::sink()),
        err: Sink::new("standard error", io::stderr()),
    };
    let mut runner = Runner::new(options, "puts");
    readers.into_iter().for_each(|reader| runner.add_observer(reader));
    let (joins, puts) = script.statements.split_at(10);
    for statement in joins {
        runner.run(statement).expect("nodes join");
    }
    let (events, start) = (runner.events(), Instant::now());
    for statement in puts {
        runner.run(statement).expect("puts are answered");
    }
    let (events, elapsed) = (runner.events() - events, start.elapsed());
    runner.end().expect("nodes leave");
    events as f64 / elapsed.as_secs_f64()
}

/// A child process that sends lines back.
struct Echo {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

fn raw_round_trips(count: usize) -> f64 {
    let this = std::env::current_exe().expect("this program");
    let mut children: Vec<_> = (0..10)
        .map(|_| {
            let mut child = Command::new(&this)
                .arg(ECHO)
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .spawn()
                .expect("a child that sends lines back");
            let input = child.stdin.take().expect("a pipe");
            let output = BufReader::new(child.stdout.take().expect("a pipe"));
            Echo { child, input, output }
        })
        .collect();
    let line = [vec![b'x'; LINE_BYTES - 1], vec![b'\n']].concat();
    let mut answer = Vec::with_capacity(LINE_BYTES);
    let start = Instant::now();
    for number in 0..count {
        let echo = &mut children[number % 10];
        answer.clear();
        echo.input.write_all(&line).expect("the child reads");
        echo.output.read_until(b'\n', &mut answer).expect("the child answers");
        assert_eq!(answer.len(), LINE_BYTES);
    }
    let elapsed = start.elapsed();
    for Echo { mut child, input, .. } in children {
        drop(input);
        child.wait().expect("the child leaves");
    }
    count as f64 / elapsed.as_secs_f64()
}

fn echo() {
    let mut input = io::stdin().lock();
    let mut output = io::stdout().lock();
    let mut line = Vec::with_capacity(LINE_BYTES);
    while input.read_until(b'\n', &mut line).is_ok_and(|count| count > 0) {
        output.write_all(&line).expect("the master reads");
        output.flush().expect("the master reads");
        line.clear();
    }
}

fn write_script(folder: &Path, name: &str, text: &str) -> PathBuf {
    let path = folder.join(name);
    fs::write(&path, text).expect("a script is written");
    path
}

/// Returns how long a whole run of `master` takes, in milliseconds.
fn whole_process(script: &Path) -> f64 {
    let start = Instant::now();
    let status = Command::new(MASTER)
        .arg(script)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status()
        .expect("the master is started");
    let elapsed = start.elapsed();
    assert_eq!(status.code(), Some(i32::from(Verdict::Passed.exit_code())));
    elapsed.as_secs_f64() * 1_000.0
}
