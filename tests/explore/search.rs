//! Tests `master explore`: it finds planted bugs, finds nothing in correct servers, and returns a short script that
//! fails.

use std::cell::RefCell;
use std::fs;
use std::rc::Rc;
use std::time::Duration;

use splitbrain_core::base::{NodeName, SystemError, Time, Verdict};
use splitbrain_core::trace::{Event, EventHeader, NodeEvent, Observer};
use splitbrain_explore::planted::{BUGS, PlantedBug};
use splitbrain_explore::{
    Counterexample, FailingSchedule, FirstFailure, Plan, ScheduleOutcome, Search, SeedRange, ServersUnderTest, Tally,
    TypeTally, draw_schedule, is_same_on_processes, run_schedule, run_watched_schedule, search,
};
use splitbrain_orchestrator::Interruption;
use splitbrain_process::Processes;
use splitbrain_protocols::PROTOCOLS;
use test_needs::needs;
use test_series::one_of;

use crate::support::binary::{Run, golden, kill};
use crate::support::manual::{Page, read_page};
use crate::support::messages::assert_output;
use crate::support::project::{Project, quoted};
use crate::support::python::python_word;

/// The first seed that finds each bug, as `cargo bench --profile release --bench explore -- planted` prints it. In a
/// debug build an assertion may find a bug with an earlier seed.
const FOUND_BY: &[(&str, u64)] = &[
    ("raft-forgets-votes", 4),
    ("raft-forgets-entries", 1),
    ("raft-votes-early", 664),
    ("raft-accepts-early", 12),
    ("raft-never-syncs", 22),
    ("raft-deaf-after-restart", 1),
    ("raft-votes-twice", 6),
    ("raft-votes-for-old-logs", 2),
    ("raft-commits-old-terms", 2073),
    ("raft-truncates-always", 667),
    ("raft-trusts-heartbeats", 33),
    ("raft-reads-alone", 7),
    ("raft-reads-too-soon", 10),
    ("raft-forgets-requests", 6),
    ("raft-restarts-timer-at-any-message", 12),
    ("raft-restarts-timer-at-prevote", 6),
    ("raft-forgets-lost-disk", 198),
    ("raft-counts-refusals", 3),
    ("raft-ignores-previous-entry", 109),
    ("raft-refuses-right-blocks", 1),
    ("raft-hides-refusals", 1),
    ("raft-never-asks-for-earlier-entries", 2),
    ("paxos-decides-under-any-ballot", 85),
    ("paxos-refuses-right-blocks", 1),
    ("paxos-reads-too-soon", 4),
    ("paxos-hides-refusals", 1),
    ("paxos-forgets-lost-disk", 185),
    ("paxos-never-pulls", 2),
    ("paxos-forgets-promises", 118),
    ("paxos-forgets-accepted", 1),
    ("paxos-promises-early", 149),
    ("paxos-accepts-early", 14),
    ("paxos-never-syncs", 11),
    ("paxos-deaf-after-restart", 1),
    ("paxos-reuses-ballot", 1175),
    ("paxos-renumbers-adopted", 2),
    ("paxos-overwrites-decided", 7),
    ("paxos-accepts-any-ballot", 76),
    ("paxos-reads-alone", 12),
    ("gossip-answers-anyway", 6),
    ("gossip-never-stabilizes", 1),
    ("gossip-never-syncs", 199),
    ("gossip-clock-stays-behind", 58),
    ("gossip-replaces-store", 7),
    ("gossip-first-of-equals", 3),
    ("client-renumbers-retries", 14),
    ("client-follows-old-answers", 6),
    ("disk-syncs-late", 8),
    ("disk-keeps-torn-records", 18),
    ("network-misnames-senders", 12),
    ("network-keeps-cut", 14),
    ("raft-counts-votes-twice", 3794),
    ("raft-counts-old-votes", 251),
    ("raft-votes-by-length", 86),
    ("raft-drops-prevotes", 205),
    ("raft-matches-all-sent", 3),
    ("raft-accepts-old-leaders", 446),
    ("raft-keeps-replaced-entries", 2),
    ("raft-commits-with-half", 8),
    ("raft-answers-when-deposed", 2),
    ("raft-transfers-forever", 599),
    ("raft-reads-by-old-heartbeats", 6307),
    ("raft-never-repeats-appends", 2),
    ("paxos-counts-old-promises", 85),
    ("paxos-reports-promised-ballot", 6),
    ("paxos-keeps-adopted-ballot", 99),
    ("paxos-takes-ballot-first", 27),
    ("paxos-skips-adopted-blocks", 110),
    ("paxos-stays-elected", 19),
    ("paxos-answers-retries-early", 1),
    ("gossip-forgets-clock", 51),
    ("gossip-reuses-stamps", 67),
    ("gossip-last-arrival-wins", 2),
    ("gossip-rewinds-equal-values", 69),
    ("gossip-skips-gaps", 1),
    ("client-writes-without-clock", 7),
];
/// The bugs that no seed up to 20,000 finds. `tests/planted` has a script that shows each.
///
/// With `raft-counts-old-accepts`, a leader counts acknowledgements from earlier terms. The bug needs five servers. A
/// leader must lose entries to its successor, and be elected again. It must then get a delayed acknowledgement of the lost
/// entries, and count it for the new entries in their place.
const MISSED: &[&str] = &["raft-counts-old-accepts"];
/// How many seeds must find nothing in correct servers.
const SEEDS: u64 = 1_000;

fn draw(servers: impl Into<ServersUnderTest>, seed: u64) -> ScheduleOutcome {
    draw_schedule(seed, servers, &Interruption::default(), &|_| None)
}

/// Returns the first schedule that finds a bug.
fn finding(name: &str) -> (&'static PlantedBug, Counterexample) {
    let bug = PlantedBug::named(name).expect("there is one");
    let &(_, seed) = FOUND_BY.iter().find(|(found, _)| *found == name).expect("its seed is known");
    let ScheduleOutcome { plan, failure, .. } = draw(bug, seed);
    let flaw = failure.unwrap_or_else(|| panic!("seed {seed} does not find {name}"));
    (bug, Counterexample::new(seed, plan, flaw))
}

fn shortened_finding(name: &str) -> FailingSchedule {
    let ((bug, found), interruption) = (finding(name), Interruption::default());
    let run = |plan: &Plan| run_schedule(&plan.to_string(), bug, &interruption).failure;
    let shortest = found.shrunk_against_correct_servers(bug.into(), &interruption, &run);
    assert_eq!(run(&shortest.plan).as_ref(), Some(&shortest.failure), "{name}");
    shortest.into()
}

#[test]
fn planted_bugs_are_found() {
    for bug in BUGS.iter().filter(|bug| !MISSED.contains(&bug.name)).step_by(one_of(20)) {
        finding(bug.name);
    }
}

/// A known limit of the search is no failure, but users must be told of it.
#[test]
fn the_benchmark_lists_the_bugs_that_the_search_misses() {
    let page = read_page("benches/search/README.md");
    let (_, list) = page.split_once("The search misses").expect("the page has the list");
    let list = list.split("\n\n").next().expect("a paragraph");
    let listed: Vec<_> = BUGS.iter().map(|bug| bug.name).filter(|name| list.contains(&format!("`{name}`"))).collect();
    assert_eq!(listed, MISSED);
}

#[test]
#[ignore = "slow"]
fn shrunk_scripts_are_short_and_pass_with_correct_servers() {
    let mut lengths = Vec::new();
    let some = FOUND_BY.iter().skip(1).step_by(4).map(|(name, _)| *name);
    // The schedule that finds this bug is undecided with right servers.
    for name in some.chain(["network-misnames-senders"]) {
        let FailingSchedule { script, .. } = shortened_finding(name);
        let right = splitbrain::run(&script, &splitbrain::Options::default());
        assert_eq!(right.verdict, Verdict::Passed, "{name}:\n{script}{}", right.reported);
        let lines: Vec<_> = script.lines().collect();
        assert!(lines[..lines.len() - 1].iter().all(|line| !line.starts_with("verify")), "{name}:\n{script}");
        lengths.push(lines.len());
    }
    lengths.sort_unstable();
    assert!(lengths[lengths.len() / 2] <= 11, "{lengths:?}");
}

#[test]
#[ignore = "slow"]
fn first_line_of_a_failure_describes_the_symptom() {
    let names = [
        "raft-reads-alone",
        "raft-never-syncs",
        "raft-deaf-after-restart",
        "paxos-stays-elected",
        "gossip-answers-anyway",
        "gossip-first-of-equals",
    ];
    assert_output!(names.map(|name| format!("{name}: {}", shortened_finding(name))).join("\n"));
}

/// An empty run must not pass: every type of message that is sent often meets every fault, and checks do not look away.
#[test]
#[ignore = "slow"]
fn correct_servers_pass_a_broad_search() {
    let last = SEEDS;
    for protocol in PROTOCOLS {
        let mut tally = Tally::default();
        let options = Search {
            seeds: SeedRange::all(1, last),
            jobs: 2,
            findings: 1,
            runner: &|_| Box::new(|seed| draw(protocol, seed)),
            keep: &FailingSchedule::from,
            is_over: &|| false,
        };
        let (found, _) = search(&options, &mut |_, outcome| tally.add(&outcome.tally));
        assert!(found.is_empty(), "under {}: {}", protocol.name, found[0]);
        let mut frequent = tally.messages.values().filter(|counts| counts.sent > 1_000).peekable();
        assert!(frequent.peek().is_some(), "{tally}");
        assert!(
            frequent.all(|TypeTally { lost, late, duplicated, deaths, .. }| lost * late * duplicated * deaths > 0),
            "{tally}"
        );
        assert!(tally.checks["converged"] * 10 > last * 8, "{tally}");
    }
}

#[test]
fn only_a_clock_that_shifts_timers_excuses_servers_that_make_no_progress() {
    let bug = PlantedBug::named("raft-deaf-after-restart").expect("there is one");
    let is_blamed = |clock: &str| {
        let script = format!("cluster servers=3 clients=1\n{clock}\nput c1 x 1\ncrash all\nverify progress\n");
        run_schedule(&script, bug, &Interruption::default()).failure.is_some_and(|flaw| flaw.kind == "progress")
    };
    let harmless = [
        "clock s1 jump +1s",
        "clock s1 rate 4\nwait 1s\nclock s1 rate 1",
        "wait 2s\nclock s1 jump -1s\nclock s1 jump +2s",
    ];
    assert_eq!(harmless.map(is_blamed), [true; 3]);
    assert_eq!(["clock s1 rate 4", "wait 2s\nclock s1 jump -1s"].map(is_blamed), [false; 2]);
}

/// Notes which node takes a step, and when.
#[derive(Clone, Default)]
struct Steps(Rc<RefCell<Vec<(Time, NodeName)>>>);

impl Observer for Steps {
    fn observe(&mut self, header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        if let Event::Node(node, NodeEvent::Step { .. }) = event {
            self.0.borrow_mut().push((header.at, *node));
        }
        Ok(())
    }
}

/// The script is written while the schedule runs, and its waits end where the nemesis has seen something.
#[test]
#[ignore = "slow"]
fn the_script_of_a_schedule_repeats_its_steps() {
    let (steps, interruption) = (Steps::default(), Interruption::default());
    let watch = |_: &FirstFailure| Some(Box::new(steps.clone()) as Box<dyn Observer>);
    for (protocol, seed) in PROTOCOLS.iter().flat_map(|protocol| (1..=200).map(move |seed| (protocol, seed))) {
        let script = draw_schedule(seed, protocol, &interruption, &watch).plan.to_string();
        let drawn = steps.0.take();
        assert_eq!(run_watched_schedule(&script, protocol, &interruption, &watch).failure, None, "{script}");
        assert!(drawn.len() > 10 && drawn == steps.0.take(), "seed {seed}:\n{script}");
    }
}

/// A saved script fails for its user only if servers as processes do the same as in memory.
#[test]
fn servers_behave_the_same_in_memory_and_as_processes() {
    let interruption = Interruption::default();
    let folder = Project::new();
    let is_same = |script: &str, bug: &'static PlantedBug| {
        let (master, nodes) = (env!("CARGO_BIN_EXE_master").into(), folder.join(bug.name));
        let processes = Processes::on_this_processor(master, nodes, Duration::from_secs(60), interruption.clone());
        is_same_on_processes(script, bug, processes, &interruption)
    };
    let names = ["raft-forgets-votes", "client-follows-old-answers", "disk-keeps-torn-records", "network-keeps-cut"];
    for name in names.into_iter().step_by(one_of(4)) {
        let (bug, found) = finding(name);
        let script = found.plan.to_string();
        assert!(is_same(&script, bug), "{name}: {script}");
    }
    // The processes do not know a bug with this name, so they run without it, and the runs must differ.
    let known = PlantedBug::named("raft-forgets-votes").expect("there is one");
    let unknown = Box::leak(Box::new(PlantedBug { name: "unknown", summary: "", protocol: known.protocol, ..*known }));
    assert!(!is_same(&finding(known.name).1.plan.to_string(), unknown));
}

/// Processes may get messages ahead of time if nothing else can reach them before. The order of events must not change.
#[test]
fn concurrent_clients_receive_their_inputs_in_order() {
    let server_dies = "async a = put c2 x 1\nwait 1ms\ncrash all after 0 outputs\njoinClient c2 s3\nwait 50ms\n";
    let disk_is_full = "createConnection c1 s3\ndisk s3 full\nasync a = put c1 y 1\nwait 50ms\n";
    let next_operation = "async a = get c1 x\njoinClient c1 s2\nasync b = put c1 y 1\nwait 1s\n";
    let two_answers = "async a = put c1 x 1\nasync b = put c1 y 2\npause s1\nwait 1s\nresume all\nwait 1s\n";
    let cases = [server_dies, disk_is_full, next_operation, two_answers];
    for commands in cases.into_iter().step_by(one_of(4)) {
        let script = format!("cluster servers=5 clients=2\n{commands}");
        let run = |options: &[&str]| Run::start(options, script.as_str()).end();
        let memory = run(&["--trace-hash", "--in-process"]);
        assert_eq!(golden(&run(&["--trace-hash"])), golden(&memory), "{script}");
        assert!(String::from_utf8_lossy(&memory.stderr).contains("trace hash: "), "{}", golden(&memory));
    }
}

/// A process that is used again must see the same time and the same random numbers as a new one.
#[needs(python3, node)]
#[test]
#[ignore = "slow"]
fn resettable_process_is_reused_for_the_next_schedule() {
    const SCHEDULES: usize = 16;
    for (interpreter, program) in [("python3", "begins_anew.py"), ("node", "begins_anew.js")] {
        let folder = Project::new();
        let explore = |way: &str| {
            let notes = folder.join(way);
            let run = format!("{interpreter} tests/maelstrom/{program} {} {way}", quoted(&notes));
            let shared = quoted(folder.path());
            folder
                .write("s.txt", format!("run \"{run}\" share=\"{shared}\"\nnodes 2\nworkload echo rate=1 time=10s\n"));
            let (seeds, script) = (format!("1..{SCHEDULES}"), folder.join("s.txt"));
            let program = ["explore", "--script", script.to_str().expect("UTF-8")];
            // A supervisor cannot set back what a program has drawn by chance, so it starts new processes.
            let search =
                [&program[..], &["--seeds", &seeds, "-j", "2", "--time", "shims", "--faults", "network"]].concat();
            let output = Run::start(&search, "").end();
            assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
            let notes = fs::read_to_string(notes).expect("the program has written it");
            let (started, mut begun): (Vec<_>, Vec<_>) =
                notes.lines().map(str::to_owned).partition(|note| note == "started");
            begun.sort_unstable();
            // The first start of each worker finds out that the program does not accept lockstep, by the true time.
            begun.retain(|note| note.contains(" 946684800"));
            (output.stdout, started.len(), begun)
        };
        let [(output, new, begun), (_, kept, begun_anew)] = ["new", "reset"].map(explore);
        // One run without faults precedes the schedules.
        assert_eq!((begun.len(), &begun), (2 * (SCHEDULES + 1), &begun_anew), "{}", String::from_utf8_lossy(&output));
        // Every schedule starts two processes, unless idle ones are used again: each worker keeps two for each of the
        // four hash seeds. The run without faults has processes of its own.
        assert!(new >= 2 * SCHEDULES && kept <= 24, "{new} processes were started, and {kept}");
    }
}

/// The saved script fails when `master` runs it, and passes with a correct program. A file of the user's that has the
/// name already is not replaced.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn a_script_that_shows_the_bug_of_a_program_is_saved() {
    let folder = Project::new();
    let program = "python3 tests/maelstrom/workloads.py broadcast never-retries";
    let out = folder.path().to_str().expect("UTF-8");
    let of_user = folder.join("broadcast-1.txt");
    fs::write(&of_user, "mine").expect("a file");
    // The second search finds the same script, which must not be saved twice.
    for _ in 0..2 {
        let search = [
            "explore",
            "--run",
            program,
            "--workload",
            "broadcast",
            "--faults",
            "network",
            "--seeds",
            "1",
            "--out",
            out,
        ];
        let found = Run::start(&search, "").end();
        assert_eq!(found.status.code(), Some(1), "{}", golden(&found));
    }
    assert_eq!(fs::read_dir(folder.path()).expect("it is there").count(), 2);
    assert_eq!(fs::read_to_string(&of_user).expect("it is still there"), "mine");
    let script = folder.read("broadcast-1-2.txt");
    assert!(script.lines().count() <= 8, "{script}");
    let run = Run::start(&[], script.as_str()).end();
    assert_eq!(run.status.code(), Some(1), "{script}{}", golden(&run));
    let right = Run::start(&[], script.replace("never-retries", "")).end();
    assert_eq!(right.status.code(), Some(0), "{script}{}", golden(&right));
}

/// By the wall clock a script may fail in one run and not in the next, so the report says how often it failed.
#[needs(sed, perl)]
#[test]
#[ignore = "slow"]
fn failure_rate_is_reported_in_real_time() {
    let folder = Project::new();
    let (program, out) = (folder.join("dies.sh"), folder.join("found"));
    // The program answers `init`, and exits at the next message.
    let answer = r#"{"src":"%s","dest":"%s","body":{"type":"init_ok","in_reply_to":%s}}\n"#;
    let pattern = r#"s/.*"src":"([^"]*)","dest":"([^"]*)".*"msg_id":([0-9]+).*/\2 \1 \3/"#;
    // Virtual time does not know conditions that inherit priority: the operation 11 of the call `futex`, which is refused here.
    let call = r#"$word = pack "L", 0; syscall 202, $word, 11, 0, 0, 0, 0"#;
    let text = format!(
        "perl -e '{call}'\nread -r line\nprintf '{answer}' $(echo \"$line\" | sed -E '{pattern}')\nread -r line\nexit 3\n"
    );
    fs::write(&program, text).expect("it is saved");
    let program = format!("sh {}", quoted(&program));
    let search = ["explore", "--run", &program, "--workload", "echo", "--seeds", "1", "--out"];
    let output = Run::start(&[&search[..], &[out.to_str().expect("UTF-8")]].concat(), "").end();
    assert_eq!(output.status.code(), Some(1), "{}", golden(&output));
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(printed.contains("The script failed in 10 of 10 runs"), "{printed}");
    let saved = fs::read_to_string(out.join("echo-1.txt")).expect("a script was saved");
    assert!(saved.starts_with("# ") && saved.contains(". Fails in 10 of 10 runs.\n"), "{saved}");
}

#[test]
fn shards_print_together_what_one_process_prints() {
    let folder = Project::new();
    let explore = |more: &[&str]| {
        let arguments = [&["explore", "--protocol", "gossip", "--seeds", "1..4", "--format", "json"], more].concat();
        let output = Run::start(&arguments, "").end();
        assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
        output.stdout
    };
    let file = |shard: u32| folder.join(format!("{shard}.json"));
    let merge =
        || Run::start(&["explore", "merge", folder.path().to_str().expect("UTF-8"), "--format", "json"], "").end();
    for shard in 1..=3 {
        fs::write(file(shard), explore(&["--shard", &format!("{shard}/3"), "--jobs", "1"])).expect("a file");
    }
    let merged = merge();
    assert_eq!(String::from_utf8_lossy(&merged.stdout), String::from_utf8_lossy(&explore(&[])), "{}", golden(&merged));
    fs::remove_file(file(2)).expect("it is there");
    let refused = merge();
    assert_eq!(refused.status.code(), Some(2), "{}", golden(&refused));
    let printed = String::from_utf8_lossy(&refused.stderr);
    assert!(
        printed.contains("shard 2/3 is missing") && printed.contains("--seeds 1..4 --shard 2/3 --format json"),
        "{printed}"
    );
}

/// The search has not reached a limit, so the output must not mention one.
#[test]
fn shard_without_seeds_reports_nothing() {
    let search = ["explore", "--protocol", "gossip", "--seeds", "1..2", "--shard", "3/3"];
    let output = golden(&Run::start(&search, "").end());
    assert!(output.starts_with("exit code: 5\n") && output.contains("schedules: 0, "), "{output}");
    assert!(!output.contains("--wall-limit"), "{output}");
}

#[test]
fn a_pass_takes_two_lines_and_names_what_was_not_tried() {
    let project = Project::with_script("cluster servers=3 protocol=raft\nworkload lin-kv rate=5 time=2s\n");
    let explore = |options: &str| {
        let output = project.run_line(&format!("explore s.txt --faults network --seeds 1 {options}"));
        assert!(output.status.success(), "{}", golden(&output));
        String::from_utf8(output.stdout).unwrap()
    };
    let short = explore("");
    let [verdict, evidence] = Vec::from_iter(short.lines())[..] else { panic!("{short}") };
    assert!(verdict.starts_with("no failure found in 1 schedule; not tried: ") && verdict.contains("power"), "{short}");
    assert!(evidence.starts_with("evidence: 1 seed, "), "{short}");
    let verbose = explore("-v");
    let rest = verbose.strip_prefix(&short).expect(&verbose);
    for part in ["(--faults leaves them out)\n", "\nmessages ", ", states: ", "\ndigest: "] {
        assert!(rest.contains(part), "{verbose}");
    }
    // A scope has no statistics.
    assert_eq!(project.run_line("explore --scope -v").status.code(), Some(2));
}

#[test]
#[ignore = "slow"]
fn a_search_that_finds_nothing_says_what_it_has_tried_with_any_number_of_jobs() {
    let explore = |more: &[&str]| {
        Run::start(&[&["explore", "--protocol", "gossip", "--seeds", "1..100", "-v"], more].concat(), "").end()
    };
    let (one, three) = (explore(&["--jobs", "1"]), explore(&["--jobs", "3"]));
    assert_eq!(one.stdout, three.stdout);
    assert_output!(golden(&three));
}

/// The mistake shows only after a restart, which `--faults network` leaves out.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn a_program_that_saves_nothing_is_found_and_one_that_saves_passes_the_script() {
    let folder = Project::new();
    let out = folder.path().to_str().expect("UTF-8");
    let program = format!("{} tests/maelstrom/raft.py saves-nothing", python_word());
    let explore = |more: &[&str]| {
        let search = ["explore", "--run", &program, "--servers", "1", "--out", out];
        Run::start(&[&search, more].concat(), "").end()
    };
    let spared = explore(&["--faults", "network", "--seeds", "1..2"]);
    // One server has no links to disturb.
    let output = golden(&spared);
    assert!(output.starts_with("exit code: 0\n") && output.contains("no failure found"), "{output}");
    assert!(output.contains("warning: 2 schedules (seeds 1, 2): no fault had an effect"), "{output}");
    let found = explore(&["--seeds", "1"]);
    assert!(
        found.status.code() == Some(1) && golden(&found).contains("to leave out processes: --faults network"),
        "{}",
        golden(&found)
    );
    let saved = fs::read_dir(folder.path()).expect("it is there").next().expect("a script was saved");
    let script = fs::read_to_string(saved.expect("it is there").path()).expect("it is text");
    assert!(script.contains("\nkill "), "{script}");
    let right = Run::start(&[], script.replace(" saves-nothing", "")).end();
    assert_eq!(right.status.code(), Some(0), "{script}{}", golden(&right));
}

/// The signal arrives while the first schedule is being shrunk, and the second job runs another.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn an_interrupted_search_keeps_what_it_has_found() {
    let folder = Project::new();
    let (program, out) = ("python3 tests/maelstrom/workloads.py broadcast never-retries", folder.join("found"));
    let search = ["explore", "--run", program, "--workload", "broadcast", "--findings", "1000", "--jobs", "2", "--out"];
    let mut run = Run::start(&[&search[..], &[out.to_str().expect("UTF-8")]].concat(), "");
    run.skip_stderr_until("found: seed 1: ");
    kill(run.process(), "INT");
    let output = run.end();
    assert_eq!(output.status.code(), Some(1), "{}", golden(&output));
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(printed.contains(" of 1000, found: "), "{printed}");
    assert_eq!(printed.matches("saved: ").count(), fs::read_dir(&out).expect("it was made").count(), "{printed}");
}

/// A schedule that was not executed proves nothing about the program.
#[needs(ptrace)]
#[test]
fn program_that_cannot_start_does_not_pass() {
    let explore = |program: &str| {
        golden(&Run::start(&["explore", "--run", program, "--workload", "echo", "--seeds", "1"], "").end())
    };
    assert_output!(["python3 \"kv.py", "no-such-program", "false", "sleep 1000"].map(explore).join("\n"));
}

#[test]
fn script_without_checks_is_a_warning() {
    let folder = Project::new();
    let explore = |script: &str| {
        let path = folder.join("mine.txt");
        fs::write(&path, script).expect("it is saved");
        golden(&Run::start(&["explore", "--script", path.to_str().expect("UTF-8"), "--seeds", "1"], "").end())
    };
    assert!(explore("cluster servers=1 clients=1\n").contains("warning: the script checks nothing"));
    let judged = explore("cluster servers=2 clients=1 seed=5 protocol=raft\nworkload lin-kv rate=10 time=4s\n");
    assert!(judged.starts_with("exit code: 0\n") && !judged.contains("warning"), "{judged}");
}

/// The file has an ending that `master test` does not look for. Merged results save and name it too.
#[test]
fn the_failure_of_a_planted_bug_names_the_command_that_shows_it() {
    const PATH: &str = "scripts/found/raft-refuses-right-blocks-1.planted";
    let folder = Project::new();
    let explore = |arguments: &[&str]| folder.run(&[&["explore"], arguments].concat(), "");
    let search = ["--plant", "raft-refuses-right-blocks", "--seeds", "1"];
    for (file, shard) in [("1.json", "1/2"), ("2.json", "2/2")] {
        let result = explore(&[&search[..], &["--shard", shard, "--format", "json"]].concat());
        folder.write(file, result.stdout);
    }
    for arguments in [&search[..], &["merge", "."]] {
        fs::remove_file(folder.join(PATH)).expect("the script was saved");
        let output = golden(&explore(arguments));
        let last = format!("\nsaved: {PATH}\nshow: master show --plant raft-refuses-right-blocks {PATH}\n");
        assert!(output.starts_with("exit code: 1\n") && output.contains(&last), "{output}");
    }
}

#[test]
fn invalid_searches_are_rejected() {
    let output = [
        ["--seeds", "9..1"],
        ["--seeds", "all"],
        ["--plant", "nothing"],
        ["--servers", "0"],
        ["merge", "src"],
        ["merge", "no"],
        ["--deny-warnings", "merge"],
        ["--out", "README.md"],
        ["--shard", "0/3"],
        ["mine.txt", "--deny-warnings"],
    ]
    .map(|[option, value]| golden(&Run::start(&["explore", option, value], "").end()));
    assert_output!(output.join("\n"));
}

/// Slurm counts only the tasks that were submitted together, so a task that is done again is one of one.
#[test]
fn single_slurm_task_can_be_rerun() {
    let recipe = Page::read("docs/bugs/exploring.md").block("bash", "#SBATCH --array");
    let folder = Project::new();
    fs::create_dir(folder.join("results")).expect("a folder");
    let script = format!("master() {{ echo \"$@\"; }}\n{recipe}");
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", &script]).envs([("SLURM_ARRAY_TASK_ID", "3"), ("SLURM_ARRAY_TASK_COUNT", "1")]);
    assert!(shell.current_dir(folder.path()).status().expect("a shell").success());
    let words = folder.read("results/3.json");
    assert!(recipe.contains("--array=1-4\n") && words.contains(" --shard 3/4 "), "{words}");
}
