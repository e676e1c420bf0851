//! Tests programs that speak the node protocol of `docs/reference/node-protocol.md`, and are run with `run "COMMAND"`.
//!
//! The programs are shell scripts in `tests/nodes`. Most run the included server with one thing changed. What they need
//! besides (`sh`, `sed -u`, `/proc`) is on every Linux. Only the tests of `examples/register.py` need Python, and pass
//! if it is missing.

mod disks;

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Output;
use std::{fmt, fs};

use nix::sys::signal::Signal;
use splitbrain_core::base::limits;
use test_needs::needs;
use test_series::one_of;

use crate::support::binary::{self, golden};
use crate::support::files::scripts;
use crate::support::manual::Page;
use crate::support::messages::message;
use crate::support::process_state::restore_signals_for_children;
use crate::support::project::{Project, quoted};
use crate::support::sampling::staggered;
use crate::support::waiting::with_sufficient_limit;

const SERVER: &str = env!("CARGO_BIN_EXE_server");

/// The result of a run.
struct Run {
    code: Option<i32>,
    out: String,
    err: String,
    golden: String,
}

impl Run {
    fn of(output: &Output) -> Self {
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).expect("the master writes UTF-8");
        Self {
            code: output.status.code(),
            out: text(&output.stdout),
            err: text(&output.stderr),
            golden: golden(output),
        }
    }

    /// Checks the exit code, and that standard error contains a sentence. Shows the whole output otherwise.
    #[track_caller]
    fn assert(&self, code: i32, sentence: &str) {
        assert!(self.code == Some(code) && self.err.contains(sentence), "expected {code}, `{sentence}`: {self:?}");
    }
}

impl fmt::Debug for Run {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.golden)
    }
}

fn run_with(arguments: &[&str], script: &str) -> Run {
    Run::of(&binary::Run::start(arguments, script).end())
}

fn run(script: &str) -> Run {
    run_with(&[], script)
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Returns the text of a file of this repository.
fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// Returns the line of a script that makes servers run this command.
fn run_line(words: &[&str]) -> String {
    let command = shlex::try_join(words.iter().copied()).expect("words without NUL");
    format!("run \"{}\"\n", command.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Returns a script whose servers are the included ones, with every line of their output edited by `sed`.
fn edited(expression: &str, script: &str) -> String {
    run_line(&["sh", "tests/nodes/flip.sh", SERVER, expression]) + script
}

const ONE_SERVER: &str = "joinServer 0\njoinClient 2 0\nput 2 a 1\nput 2 b 2\n";

/// Two servers with a client each. Both servers have the writes of the first client.
const TWO_SERVERS: &str =
    "joinServer 0\njoinServer 1\njoinClient 2 0\njoinClient 3 1\nput 2 a 1\nput 2 b 2\nstabilize\n";

#[test]
fn external_server_output_matches_the_built_in_one() {
    // The server is killed, and recovers what it has written.
    let script = read("scripts/cs380d/partition.txt") + "kill 0\njoinServer 0\nprintStore 0\n";
    let as_program = run_line(&[SERVER, "--protocol", "gossip"]) + &script;
    for arguments in staggered([[].as_slice(), &["--transcript"]], 2, 1) {
        let (built_in, foreign) = (run_with(arguments, &script), run_with(arguments, &as_program));
        let without_run: String =
            foreign.out.split_inclusive('\n').filter(|line| !line.starts_with("0.000000 run ")).collect();
        assert_eq!((built_in.code, foreign.code), (Some(0), Some(0)), "{foreign:?}");
        assert_eq!(built_in.out, without_run);
        assert!(built_in.out.contains("a:1"), "it prints something that could differ");
    }
}

#[needs(sed)]
#[test]
fn a_node_that_flips_one_value_shows_in_the_output() {
    let script = read("scripts/cs380d/partition.txt");
    let (right, flipped) = (run(&script), run(&edited(r#"s/\["b","2"\]/["b","3"]/"#, &script)));
    assert_eq!(flipped.code, Some(0), "{flipped:?}");
    assert_ne!(right.out, flipped.out);
    assert_eq!(right.out.replace("b:2", "b:3"), flipped.out, "nothing else differs");
}

/// A partition and its end, a dead server, and a read that depends on writes which another server lacks.
const UNMET_DEPENDENCY: &str = "joinServer 0\njoinServer 1\njoinServer 2\nbreakConnection 0 1\njoinClient 3 0\n\
    put 3 a 1\nput 3 a 2\nget 3 a\njoinClient 3 1\nget 3 a\nget 3 none\nstabilize\nget 3 a\nput 3 c 3\nstabilize\n\
    printStore 0\nprintStore 1\nprintStore 2\nkillServer 0\njoinServer 0\nprintStore 0\nstabilize\nprintStore 0\n";

/// The partition script of a course finds this bug: merging has to keep the writes of both sides.
#[needs(python3)]
#[test]
fn a_server_that_replaces_its_store_where_it_should_merge_shows_in_the_output() {
    let (server, script) = (read("examples/register.py"), read("scripts/cs380d/partition.txt"));
    let merges = "        self.merge(body[\"entries\"])  # merging is always right, whichever round it is\n";
    let replaces = "        self.entries, self.digest = {}, 0\n        self.merge(body[\"entries\"])\n";
    assert!(server.contains(merges));
    let folder = Project::new();
    let wrong = folder.join("server.py");
    fs::write(&wrong, server.replace(merges, replaces)).unwrap();
    assert_eq!(run(&python(&script)).out, "a:1\nb:2\na:1\nb:2\n");
    assert_eq!(run(&(run_line(&["python3", wrong.to_str().unwrap()]) + &script)).out, "b:2\nb:2\n");
}

/// Returns a script whose servers are the Python server of the documentation.
fn python(script: &str) -> String {
    run_line(&["python3", "examples/register.py"]) + script
}

/// Returns why the Python server prints something else than gossip under a script, if it does.
fn why_it_differs(script: &str) -> Option<&'static str> {
    let commands: String = script.lines().filter(|line| !line.starts_with('#')).collect();
    let has_line = |beginning: &str| script.lines().any(|line| line.starts_with(beginning));
    if commands.contains("jitter") || commands.contains("loss ") || has_line("reorder") {
        Some("draws are keyed by message type, and its servers call theirs otherwise")
    } else if commands.contains(" sends ") || commands.contains(" write ") || has_line("printNetwork") {
        Some("a message is meant by its type, and its servers call theirs otherwise")
    } else if has_line("rate") {
        Some("a rate is for bytes, and what its servers say is of other lengths")
    } else if commands.contains("protocol=") {
        Some("a protocol is chosen before a program")
    } else if commands.contains("leader") {
        Some("its servers tell no part that they play")
    } else if commands.contains("snapshot ") {
        Some("its servers have no chain to show")
    } else if has_line("verify all") {
        Some("`verify all` reports on chains, which its servers do not have")
    } else if commands.contains("flip") {
        Some("an offset is another place in its log, whose records are of other lengths")
    } else {
        None
    }
}

/// Returns the script with `run_line` before its first server, and without the commands that print chains, which these
/// servers do not have.
fn without_chains(script: &str, run_line: &str) -> String {
    let starts_servers = |line: &str| line.contains("joinServer") || line.starts_with("cluster ");
    let first = script.lines().position(|line| starts_servers(line) && !line.starts_with('#'));
    let lines = script.lines().enumerate().filter(|(_, line)| !line.contains("printBlockchain"));
    let servers = |number| if Some(number) == first { run_line } else { "" };
    lines.map(|(number, line)| format!("{}{line}\n", servers(number))).collect()
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn the_python_server_of_the_documentation_prints_what_gossip_prints() {
    let mut scripts = scripts();
    scripts.push(("UNMET_DEPENDENCY".into(), UNMET_DEPENDENCY.to_owned()));
    // Scripts for other protocols do not apply to this server.
    let chooses = |script: &String| script.lines().any(|line| !line.starts_with('#') && line.contains("protocol"));
    let (mut compared, of_gossip) = (0, scripts.iter().filter(|(_, script)| !chooses(script)).count());
    for (name, script) in &scripts {
        let name = name.display();
        if let Some(reason) = why_it_differs(script) {
            println!("left out: {name}: {reason}");
            continue;
        }
        // A run in memory prints the same, and is faster.
        let gossip = run_with(&["--in-process"], &without_chains(script, ""));
        let python = run(&without_chains(script, &python("")));
        assert_eq!((python.code, &python.out), (gossip.code, &gossip.out), "{name}: {python:?}");
        compared += 1;
    }
    assert!(compared > of_gossip / 2, "most scripts can be compared: {compared} of {of_gossip}");
    let out = run(UNMET_DEPENDENCY).out;
    assert!(out.contains("a:ERR_DEP") && out.contains("none:ERR_KEY"), "both refusals are in it: {out}");
}

#[needs(sed)]
#[test]
fn a_server_without_a_chain_is_a_warning() {
    let no_chain =
        r#"s/{"type":"inspect_ok","in_reply_to":\([0-9]*\),"chain":.*/{"type":"error","in_reply_to":\1,"code":10}}/"#;
    let run = run(&edited(no_chain, &format!("{TWO_SERVERS}printBlockchain 0\nprintStore 0\n")));
    run.assert(0, "server 0 does not report its blockchain");
    assert_eq!(run.out, "a:1\nb:2\n");
}

#[needs(sed)]
#[test]
fn a_forged_chain_fails_the_run_and_names_the_block() {
    let script = format!("{ONE_SERVER}printBlockchain 0\nprintStore 0\n");
    assert_eq!(run(&edited("", &script)).code, Some(0), "the chain that is not forged passes");
    let run = run(&edited(r#"s/"operation":"put b 2"/"operation":"put b 3"/"#, &script));
    run.assert(1, "the blockchain of server 0 is broken: block 2");
    assert!(run.out.ends_with("a:1\nb:2\n"), "the run goes on: {run:?}");
}

#[needs(sed)]
#[test]
fn servers_that_report_no_digest_do_not_converge() {
    let run = run(&edited(r#"s/"digest":"[0-9a-f]*",\{0,1\}//"#, &format!("{TWO_SERVERS}printStore 1\n")));
    run.assert(1, "`stabilize` did not converge within 5s: s0, s1 without a digest");
    assert_eq!(run.out, "a:1\nb:2\n", "the run goes on");
}

#[test]
fn timers_follow_the_protocol_rules() {
    let timers = run_line(&["sh", "tests/nodes/timers.sh"]);
    let script = "joinServer 0\nwait 40ms\nprintStore 0\nkillServer 0\njoinServer 0\nwait 1s\nprintStore 0\n";
    let run = run(&(timers + script));
    assert_eq!(run.code, Some(0), "{run:?}");
    let fired = [
        "1:message at 1000",
        "2:timer same at 1000",
        "3:timer between at 30000",
        "4:timer replaced at 30000",
        "5:timer again at 30000",
        "6:timer made_later at 30000",
        "1:timer reborn at 60000",
    ];
    assert_eq!(run.out.lines().collect::<Vec<_>>(), fired);
}

/// Returns what the server `timers.sh` prints after a script, and the faults of timers in the transcript.
fn timers_by_a_clock(script: &str) -> (Vec<String>, Vec<String>) {
    let timers = run_line(&["sh", "tests/nodes/timers.sh"]);
    let run = run_with(&["--transcript"], &(timers + script));
    assert_eq!(run.code, Some(0), "{run:?}");
    let lines = |mark: &str| {
        let lines = run.out.lines().filter_map(|line| line.strip_prefix(&format!("         {mark} ")));
        lines.map(str::to_owned).collect()
    };
    (lines("|"), lines("~"))
}

/// Timers that are due at the same time fire in the order of their deadlines. Later timers fire sooner than they would
/// have.
#[test]
fn forward_clock_jump_fires_skipped_timers() {
    let (fired, shifted) = timers_by_a_clock("joinServer 0\nwait 5ms\nclock 0 jump +40ms\nwait 5ms\nprintStore 0\n");
    let expected = [
        "1:message at 1000",
        "2:timer same at 1000",
        "3:timer between at 45000",
        "4:timer replaced at 45000",
        "5:timer again at 45000",
        "6:timer made_later at 45000",
        "7:timer outlives at 50000",
    ];
    assert_eq!(fired, expected);
    let expected = [
        "s0 timer between after 0.005000 instead of 0.030000 (clock)",
        "s0 timer replaced after 0.005000 instead of 0.030000 (clock)",
        "s0 timer again after 0.005000 instead of 0.030000 (clock)",
        "s0 timer made_later after 0.004000 instead of 0.029000 (clock)",
        "s0 timer outlives after 0.010000 instead of 0.050000 (clock)",
    ];
    assert_eq!(shifted, expected);
}

#[test]
fn backward_clock_jump_delays_timers_in_order() {
    let script = "joinServer 0\nwait 5ms\nclock 0 jump -1s\nwait 30ms\nprintStore 0\n";
    let (fired, shifted) = timers_by_a_clock(script);
    let before = ["1:message at 1000", "2:timer same at 1000"];
    assert_eq!(fired, [before.as_slice(), &THEIR_ORDER].concat(), "it went back to 0, and shows 30000 after 30 ms");
    let expected = [
        "s0 timer between after 0.035000 instead of 0.030000 (clock)",
        "s0 timer replaced after 0.035000 instead of 0.030000 (clock)",
        "s0 timer again after 0.035000 instead of 0.030000 (clock)",
        "s0 timer made_later after 0.034000 instead of 0.029000 (clock)",
    ];
    assert_eq!(shifted, expected);
}

/// The timers of `tests/nodes/timers.sh` that fire after the first, with the times that the node's clock shows.
const THEIR_ORDER: [&str; 4] =
    ["3:timer between at 30000", "4:timer replaced at 30000", "5:timer again at 30000", "6:timer made_later at 30000"];

/// With a fast clock, a timer fires as soon as the clock shows its deadline, also after a restart.
#[test]
fn timer_clock_continues_across_restarts() {
    let script = "joinServer 0\nwait 2ms\nclock 0 rate 4\nwait 7ms\nprintStore 0\nkill 0\nwait 1ms\nrestart 0\n\
                  wait 5ms\nprintStore 0\n";
    let (fired, shifted) = timers_by_a_clock(script);
    // The second incarnation begins when its clock shows 2 + 4 * 8 ms, and its timer fires 20 ms later.
    let expected =
        [&["1:message at 1000", "2:timer same at 1000"], THEIR_ORDER.as_slice(), &["1:timer reborn at 54000"]];
    assert_eq!(fired, expected.concat());
    assert_eq!(
        shifted[..2],
        [
            "s0 timer between after 0.009000 instead of 0.030000 (clock)",
            "s0 timer replaced after 0.009000 instead of 0.030000 (clock)",
        ]
    );
    let last = ["s0 steps by its own clock", "s0 timer reborn after 0.005000 instead of 0.020000 (clock)"];
    assert_eq!(shifted[shifted.len() - 2..], last);
}

/// A replay works, because the recorded lines contain the times that the node was given.
#[test]
fn server_with_a_changed_clock_replays() {
    let folder = Project::new();
    let record = folder.join("record").display().to_string();
    let timers = run_line(&["sh", "tests/nodes/timers.sh"]);
    let script = "joinServer 0\nclock 0 rate 1.5\nwait 5ms\nclock 0 jump +20ms\nwait 5ms\nclock 0 jump -1s\nwait 1s\n";
    let ran = run_with(&["--out", &record], &(timers + script));
    assert_eq!(ran.code, Some(0), "{ran:?}");
    let replayed = run_with(&["replay", &record], "");
    replayed.assert(0, "");
    assert!(replayed.out.contains("steps of 1 node"), "{replayed:?}");
}

/// A program that is started inherits which signals are blocked or ignored, so the master has to reset them.
#[needs(sed, ptrace)]
#[test]
fn a_node_gets_every_signal_that_it_may_want_to_catch() {
    let tells = r#"sed -n "s/Sig\(Blk\|Ign\):\t/\1 /p" /proc/self/status >&2; exit 1"#;
    let run = run(&(run_line(&["sh", "-c", tells]) + "joinServer 0\n"));
    let mask = |name: &str| {
        let line = run.err.lines().find_map(|line| line.strip_prefix("  | ")?.strip_prefix(name));
        u64::from_str_radix(line.unwrap_or_else(|| panic!("{run:?}")).trim(), 16).expect("a mask")
    };
    let wanted = [Signal::SIGTERM, Signal::SIGHUP, Signal::SIGINT, Signal::SIGCHLD, Signal::SIGUSR1, Signal::SIGPIPE];
    let wanted = wanted.iter().fold(0, |mask, &signal| mask | 1 << (signal as i32 - 1));
    assert_eq!((mask("Blk"), mask("Ign") & wanted), (0, 0));
}

#[needs(sed, linux)]
#[test]
fn a_node_gets_the_documented_environment_and_nothing_else() {
    let page = read("docs/reference/node-protocol.md");
    let (_, list) =
        page.split_once("where programs are:").expect("a list of the variables that say where programs are");
    let (list, _) = list.split_once(". ").expect("its end");
    let places: Vec<_> = list.split('`').skip(1).step_by(2).collect();
    assert!(places.contains(&"HOME") && places.contains(&"GOPATH"), "{places:?}");
    let hidden = [("SECRET", "1"), ("LC_ALL", "de_DE"), ("TZ", "Asia/Tokyo"), ("PYTHONHASHSEED", "7")];
    let script = run_line(&["sh", "tests/nodes/environment.sh"]) + "joinServer 0\nprintStore 0\n";
    let mut master = assert_cmd::Command::new(env!("CARGO_BIN_EXE_master"));
    let path = std::env::var("PATH").expect("cargo needs one");
    let value = |name: &str| if name == "PATH" { path.clone() } else { format!("/tmp/{name}") };
    let temporary = Project::new();
    master.envs(places.iter().map(|name| (name, value(name)))).env("TMPDIR", temporary.path());
    let run = Run::of(&master.current_dir(root()).envs(hidden).write_stdin(script).output().expect("it starts"));
    assert_eq!(run.code, Some(0), "{run:?}");
    let is_folder = |line: &&str| line.starts_with("SPLITBRAIN_DATA:/") && line.ends_with("/s0/data");
    let folder = run.out.lines().find(is_folder).unwrap_or_else(|| panic!("its own folder, an absolute path: {run:?}"));
    let is_drawn = |line: &&str| line.strip_prefix("PYTHONHASHSEED:").is_some_and(|seed| !["0", "7"].contains(&seed));
    let hash_seed = run.out.lines().find(is_drawn).unwrap_or_else(|| panic!("a hash seed of its own: {run:?}"));
    let fixed =
        ["LANG:C.UTF-8", "LC_ALL:C.UTF-8", hash_seed, "PYTHONUNBUFFERED:1", folder, "TZ:UTC"].map(str::to_owned);
    let passed = places.iter().map(|name| format!("{name}:{}", value(name)));
    let mut expected: Vec<_> = fixed.into_iter().chain(passed).collect();
    expected.sort();
    // On a host without namespaces, the node has a temporary directory of its own.
    let is_private = |line: &&str| line.starts_with("TMPDIR:") && line.contains("/s0/");
    assert_eq!(run.out.lines().filter(|line| !is_private(line)).collect::<Vec<_>>(), expected);
}

/// Programs in Go exit with "neither $XDG_CACHE_HOME nor $HOME are defined" if there is no home folder.
#[needs(sed)]
#[test]
fn a_program_has_a_home_where_master_has_none() {
    let script = run_line(&["sh", "tests/nodes/environment.sh"]) + "joinServer 0\nprintStore 0\n";
    let mut master = assert_cmd::Command::new(env!("CARGO_BIN_EXE_master"));
    let run = Run::of(&master.current_dir(root()).env_remove("HOME").write_stdin(script).output().expect("it starts"));
    assert!(run.out.lines().any(|line| line.starts_with("HOME:/")), "{run:?}");
}

/// A terminal that is closed sends SIGHUP. Here the server sends it to the master, which is the parent of its guard.
#[needs(linux)]
#[test]
fn a_run_under_nohup_continues_when_its_terminal_is_closed() {
    restore_signals_for_children();
    // A server that goes on could let the run end before the master's thread for signals gets a CPU.
    for (command, server, code, expected) in [("nohup", "\"$0\"", 0, "a:1\n"), ("env", "sleep 1000", 130, "")] {
        let hangs_up = format!(r#"kill -HUP "$(cut -d" " -f4 "/proc/$PPID/stat")"; exec {server}"#);
        let script = run_line(&["sh", "-c", &hangs_up, SERVER]) + "joinServer 0\njoinClient 1 0\nput 1 a 1\nget 1 a\n";
        let mut command = assert_cmd::Command::new(command);
        command.arg(env!("CARGO_BIN_EXE_master")).write_stdin(script);
        let run = Run::of(&command.output().expect("it starts"));
        assert_eq!((run.code, run.out.as_str()), (Some(code), expected), "{run:?}");
    }
}

/// Otherwise the behaviour of a program could depend on how many processors a machine has.
#[needs(ptrace)]
#[test]
fn lockstep_program_sees_one_cpu() {
    let run = run(&(run_line(&["sh", "-c", "nproc >&2; exit 1"]) + "joinServer 0\n"));
    run.assert(3, "\n  | 1\n");
}

#[test]
fn crlf_program_is_distinguished_from_a_missing_one() {
    let folder = Project::new();
    let program = folder.join("server.sh");
    fs::write(&program, "#!/bin/sh\r\n").expect("it is written");
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).expect("it is ours");
    let words = [program.to_str().expect("a path in UTF-8")];
    run(&(run_line(&words) + "joinServer 0\n")).assert(3, "or ends with a carriage return\n");
}

/// The system allows two million bytes, and all of them reach the program.
#[needs(ptrace)]
#[test]
fn a_program_may_have_long_arguments() {
    let words = ["sh", "-c", "echo $# arguments >&2; exit 1"].into_iter().map(str::to_owned);
    let words: Vec<_> = words.chain((0..10).map(|_| "x".repeat(50_000))).collect();
    let run = run(&(run_line(&words.iter().map(String::as_str).collect::<Vec<_>>()) + "joinServer 0\n"));
    run.assert(3, "\n  | 9 arguments\n");
}

#[needs(ptrace)]
#[test]
fn program_receives_its_server_id() {
    let tells = r#"printf "%s\n" "$@" >&2; exit 1"#;
    let words = ["sh", "-c", tells, "node", "--id={id}", "{name}", "{{id}}", "{}"];
    let run = run(&(run_line(&words) + "joinServer 12\n"));
    run.assert(3, "  | --id=12\n  | s12\n  | {id}\n  | {}\n");
}

/// The example in the documentation is compared with the lines that are really exchanged.
#[needs(sed)]
#[test]
fn documented_messages_match_the_wire() {
    let documentation = read("docs/reference/node-protocol.md");
    let page = Page(&documentation);
    let (script, lines) = (page.block("text", "^joinServer"), page.block("text", "^> {"));
    let folder = Project::new();
    let file = folder.join("lines");
    let words = ["sh", "tests/nodes/record.sh", SERVER, file.to_str().expect("a path in UTF-8")];
    // Only the first server is recorded. Later servers run without the recorder.
    let recorded = script.replacen("joinServer 1\n", &(run_line(&[SERVER]) + "joinServer 1\n"), 1);
    let run = run(&format!("{} share=\"{}\"\n{recorded}", run_line(&words).trim_end(), quoted(folder.path())));
    assert_eq!(run.code, Some(0), "{run:?}");
    assert_eq!(fs::read_to_string(file).expect("what was recorded"), lines);
}

#[needs("python3 >= 3.10")]
#[test]
fn the_documentation_begins_with_a_server_that_works() {
    let documentation = read("docs/reference/node-protocol.md");
    let server = Page(&documentation).block("python", "def send");
    let folder = Project::new();
    let program = folder.join("server.py");
    fs::write(&program, server).expect("it is written");
    let words = ["python3", program.to_str().expect("a path in UTF-8")];
    let run = run(&(run_line(&words) + "cluster servers=1 clients=1\nput c1 x 1\nget c1 x\nget c1 y\nprintStore s1\n"));
    assert_eq!((run.code, run.out.as_str()), (Some(0), "x:1\ny:ERR_KEY\nx:1\n"), "{run:?}");
}

/// Each case has the lines that come before, the line that the master has to refuse, and a part of the message.
#[test]
fn protocol_violation_is_rejected_with_its_line() {
    let line = |dest: &str, body: &str| format!(r#"{{"src":"s0","dest":"{dest}","body":{body}}}"#);
    let init_ok = line("master", r#"{"type":"init_ok","in_reply_to":1,"lockstep":1}"#);
    let done = line("clock", r#"{"type":"done","step":1}"#);
    let (first, later, after) = (vec![], vec![init_ok.as_str()], vec![init_ok.as_str(), done.as_str()]);
    let cases = [
        (&first, "hello".to_owned(), "sent an invalid message: "),
        (&first, r#"["s0","master",{"type":"init_ok","in_reply_to":1}]"#.to_owned(), "JSON object"),
        (&later, line("s0", r#"["write"]"#), "JSON object"),
        (&later, line("s0", r#"{"kind":"write"}"#), "the field `type` is missing"),
        (&first, done.clone(), "before `init_ok`"),
        (&first, line("master", r#"{"type":"init_ok","in_reply_to":7,"lockstep":1}"#), "responded to `msg_id` 7,"),
        (&later, later[0].to_owned(), "only once"),
        (&later, line("clock", r#"{"type":"done","step":2}"#), "to 2, but the input that it was handling has `step` 1"),
        (&later, line("clock", r#"{"type":"alarm"}"#), "or `done`, not `alarm`"),
        (&later, line("clock", r#"{"type":"set_timer","id":"a","after":0.5}"#), "in `body.after`, found"),
        (&later, line("master", r#"{"type":"answer"}"#), "or `error`, not `answer`"),
        (&later, line("s9", r#"{"type":"x"}"#), "expected a node that has joined"),
        (&later, line("nobody", r#"{"type":"x"}"#), "expected a node that has joined"),
        (&later, line("s0", r#"{"type":"x"}"#).replacen("s0", "s1", 1), "with `src` set to `s1`"),
        (&later, line("master", r#"{"type":"invoke_ok","in_reply_to":5}"#), "responded to `msg_id` 5,"),
        (&after, line("s0", r#"{"type":"late"}"#), "after `done`"),
        (&later, line("disk", r#"{"type":"write","file":"log"}"#), "or `truncate`, not `write`"),
        (&later, line("disk", r#"{"type":"sync","file":"../log"}"#), "is not a valid file name"),
        (&later, line("disk", r#"{"type":"append","file":"log","length":0}"#), "must make the file `log` longer"),
        (&later, line("disk", r#"{"type":"sync","file":"log"}"#), "was never created by an `append`"),
        (&later, line("disk", r#"{"type":"rename","file":"log","to":"old"}"#), "was never created by an `append`"),
        (&later, line("disk", r#"{"type":"truncate","file":"log","length":0}"#), "was never created by an `append`"),
        (&later, line("s0", r#"{"type":"x"}"#).replacen(r#""body""#, r#""early":1,"body""#, 1), "expected a boolean"),
    ];
    let says = |lines: &[&str]| {
        let words: Vec<_> = ["sh", "tests/nodes/say.sh"].iter().chain(lines).copied().collect();
        run(&(run_line(&words) + "joinServer 0\n"))
    };
    for (before, refused, sentence) in cases.iter().step_by(one_of(6)) {
        let run = says(&[before.as_slice(), &[refused, &done]].concat());
        run.assert(3, sentence);
        assert!(run.err.contains("error: s0 ") && run.err.contains(&format!("\n  line: {refused}\n")), "{run:?}");
    }
    assert_eq!(says(&after).code, Some(0), "the node that breaks nothing passes");
}

/// Nodes that die, never answer, or never stop printing. Each is a line of shell.
#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn node_failure_is_reported_with_its_cause() {
    let leave = format!("{}; exit 4", quoted(SERVER));
    let cases = [
        ("exit 3", "s0 died: exit status 3\n  while handling: {\"src\":\"master\""),
        ("kill -9 $$", "s0 died: killed by signal 9 (SIGKILL)"),
        // Signals that a guard might catch or ignore, and one without a name.
        ("ulimit -c 0; kill -SEGV $$", "s0 died: killed by signal 11 (SIGSEGV)"),
        ("kill -PIPE $$", "s0 died: killed by signal 13 (SIGPIPE)"),
        ("kill -USR1 $$", "s0 died: killed by signal 10 (SIGUSR1)"),
        ("kill -34 $$", "s0 died: killed by signal 34 (an unknown signal)"),
        ("read -r line; printf '{'", "wrote an incomplete line (no trailing newline), and then died: exit status 0"),
        ("exec >&-; exec sleep 600", "s0 closed its standard output but did not exit"),
        (". tests/nodes/node.sh; read -r line; accept; yes \"$(say s0 '{\"type\":\"x\"}')\"", "more than 100000 lines"),
        ("echo last words >&2; exit 1", &format!("{}\n  | last words\n", message("log-tail", &[]))),
        (leave.as_str(), "when its standard input was closed: exit status 4 (expected exit status 0)"),
    ];
    for (line, sentence) in cases {
        let script = run_line(&["sh", "-c", line]) + "joinServer 0\n";
        run(&script).assert(3, sentence);
    }
    let silent = run_line(&["sleep", "600"]) + "joinServer 0\n";
    let given = format!("{}\n  input: {{\"src\":\"master\"", message("step-limit", &["s0", "1"]));
    run_with(&["--step-limit", "1"], &silent).assert(3, &given);
    let half = run_line(&["sh", "-c", "read -r line; printf '{}'; read -r line"]) + "joinServer 0\n";
    let (_, half) = with_sufficient_limit("s0 wrote an incomplete line", |seconds| fails_at_step_limit(seconds, &half));
    assert!(!half.contains("it wrote no output"), "{half}");
}

/// Returns the output of a run in which a node must fail.
fn fails_at_step_limit(seconds: &str, script: &str) -> String {
    let run = run_with(&["--step-limit", seconds], script);
    assert_eq!(run.code, Some(3), "{run:?}");
    run.golden
}

#[test]
fn a_search_has_a_step_limit_too() {
    let script = tempfile::NamedTempFile::new().unwrap();
    fs::write(&script, run_line(&["sleep", "600"]) + "joinServer 0\n").unwrap();
    let output =
        run_with(&["explore", "--script", script.path().to_str().unwrap(), "--step-limit", "1", "-j", "1"], "");
    output.assert(2, &message("step-limit", &["s0", "1"]));
}

/// The time limit also applies to steps after one that a node did not end because of a disk fault.
#[test]
fn a_node_that_falls_silent_is_found_after_another_has_ended_because_of_its_disk() {
    let silent = run_line(&["sleep", "600"]);
    let script = format!("joinServer 0\njoinClient 1 0\ndisk 0 full\nput 1 a 1\n{silent}joinServer 2\n");
    let (seconds, output) = with_sufficient_limit("joinServer 2", |seconds| fails_at_step_limit(seconds, &script));
    assert!(output.contains(&message("step-limit", &["s2", &seconds])), "{output}");
}

#[needs(sed)]
#[test]
fn an_answer_to_inspect_without_the_part_that_was_asked_for_is_no_empty_store() {
    let script = format!("{ONE_SERVER}printStore 0\n");
    run(&edited(r#"s/"store":\(.*"more"\)/"stock":\1/"#, &script)).assert(3, "without the requested field `store`");
    run(&edited(r#"s/"store":.*"more":false/"store":[],"more":true/"#, &script)).assert(3, "but with no entries");
}

/// The client is an included one, so the node that sent the line is to blame.
#[needs(sed)]
#[test]
fn a_node_that_dies_of_a_line_is_reported_with_the_line() {
    let no_value = r#"s/\("type":"read_ok",.*"value":\)"1"/\1null/"#;
    let run = run(&edited(no_value, &format!("{TWO_SERVERS}get 2 a\n")));
    run.assert(3, "s0 sent a message that c2 cannot accept: in this `read_ok` message, ");
    assert!(run.err.contains(r#""type":"read_ok""#), "{run:?}");
}

#[test]
fn a_program_that_cannot_be_run_is_named() {
    run("run \"/no/such/program --flag\"\njoinServer 0\n")
        .assert(3, &format!("{} `/no/such/program`: No such file", message("cannot-start", &[])));
}

/// The line is as long as the limit allows. The master adds fields to it for the recipient, which must accept the
/// longer line.
#[test]
fn line_length_limit_is_exact() {
    let script = |bytes: usize| {
        let long = run_line(&["sh", "tests/nodes/long.sh", &bytes.to_string()]);
        run(&format!("joinServer 0\n{long}joinServer 1\nwait 5ms\nprintStore 0\n"))
    };
    let longest = script(limits::LINE_BYTES);
    assert_eq!(longest.code, Some(0), "{longest:?}");
    script(limits::LINE_BYTES + 1).assert(3, "s1 sent a line longer than 16777216 bytes");
}

#[test]
fn a_process_that_a_node_leaves_behind_does_not_hold_up_the_end_of_the_run() {
    let run = run(&(run_line(&["sh", "tests/nodes/linger.sh", SERVER]) + "joinServer 0\nprintStore 0\n"));
    assert_eq!(run.code, Some(0), "{run:?}");
}

/// The test takes 5 s of wall time, which is the limit.
#[test]
#[ignore = "slow"]
fn node_that_ignores_eof_is_killed() {
    let run = run(&(run_line(&["sh", "tests/nodes/stay.sh", SERVER]) + "joinServer 0\n"));
    run.assert(3, "s0 did not exit within 5 s after its standard input was closed, so it was terminated with SIGTERM");
}

/// The master keeps a store as a list of entries. A map would hide that a key occurs twice.
#[needs(sed)]
#[test]
fn a_store_with_a_key_twice_is_not_equal_to_one_that_has_it_once() {
    let twice = r#"s/"store":\[\(\["a","1"\]\)\],"more"/"store":[\1,\1],"more"/"#;
    let script = |shown: &str| {
        edited(shown, "joinServer 0\n")
            + &edited("", "joinServer 1\njoinClient 2 0\nput 2 a 1\nstabilize\nprintStore 0\nexpect stores equal\n")
    };
    assert_eq!(run(&script("")).code, Some(0), "stores that have it once are equal");
    let run = run(&script(twice));
    run.assert(1, "`expect stores equal` failed: found 2 different stores");
    assert_eq!(run.out, "a:1\na:1\n");
}

#[test]
fn leader_that_steps_down_no_longer_counts_as_leader() {
    let server = run_line(&["sh", "tests/nodes/changes_role.sh"]);
    let run = run_with(&["-v"], &(server + "joinServer 0\nnominate 0\nnominate 0\njoinServer 1\n"));
    run.assert(0, "");
    let roles: Vec<_> = run.out.lines().filter_map(|line| line.strip_prefix("         = s0 ")).collect();
    assert_eq!(roles, ["leads", "is a learner", "leads no longer"], "{run:?}");
}
