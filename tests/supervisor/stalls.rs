//! Tests stalls of threads: `threads=`, `stall`, and `master explore --faults threads`.

use std::fs;
use std::sync::LazyLock;

use test_needs::needs;
use test_series::one_of;

use super::setup::sample;
use crate::support::binary::golden;
use crate::support::compiler::compiled;
use crate::support::messages::assert_output;
use crate::support::project::Project;

const RANDOM_SERVER: &str = "run \"sleep 1000\" network=ip threads=random\ncluster servers=1\n";
const BANK: &str = include_str!("../../examples/races/bank.txt");
/// The first seed that finds the overdraft with GCC on x86-64. Other code may need a longer search.
const FAILING_SEED: usize = 8;
/// The same for single runs with random stalls, without a search.
const FAILING_SEED_WHEN_STRIPPED: usize = 3;

/// The script that a search saves for [`bank`].
static OVERDRAFT: LazyLock<String> = LazyLock::new(|| find_overdraft(&bank(), FAILING_SEED));

fn bank() -> Project {
    Project::with_program("bank", "cc -pthread examples/races/bank.c")
}

fn master(directory: &Project, arguments: &[&str]) -> String {
    golden(&directory.run(arguments, ""))
}

fn run(directory: &Project, arguments: &[&str], script: &str) -> String {
    directory.write("script.txt", script);
    master(directory, &[arguments, &["script.txt"]].concat())
}

fn search(directory: &Project, script: &str, seeds: &str) -> String {
    run(directory, &["explore", "--faults", "threads", "--jobs", "1", "--seeds", seeds, "--script"], script)
}

/// Searches for the overdraft, and returns the saved script, which must have few stalls.
fn find_overdraft(directory: &Project, first_seed: usize) -> String {
    let output = search(directory, BANK, &format!("{first_seed}..{}", first_seed + 99));
    assert!(output.starts_with("exit code: 1"), "{output}");
    let saved = fs::read_dir(directory.join("scripts/found")).unwrap().next().unwrap().unwrap().path();
    let script = fs::read_to_string(&saved).unwrap();
    let stalls = script.lines().filter(|line| line.starts_with("may stall s1 for ")).count();
    assert!(script.contains(" threads=scripted\n") && (1..=3).contains(&stalls), "{script}");
    script
}

fn transcript_of_overdraft(directory: &Project, script: &str) -> String {
    let transcript = run(directory, &["-v"], script);
    assert!(transcript.starts_with("exit code: 1") && transcript.contains("-40"), "{transcript}");
    transcript
}

fn transcript_of_finding(directory: &Project) -> String {
    transcript_of_overdraft(directory, &find_overdraft(directory, 1))
}

/// Returns the time and the script line of each stall in a run directory.
fn recorded_stalls(directory: &Project, record: &str) -> Vec<(u64, String)> {
    let trace = directory.read(format!("{record}/trace.jsonl"));
    let events = trace.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    let stalls = events.filter(|event| event["kind"] == "stalled");
    stalls.map(|event| (event["at"].as_u64().unwrap(), event["command"].as_str().unwrap().to_owned())).collect()
}

fn lines_of(stalls: &[(u64, String)]) -> String {
    stalls.iter().map(|(_, command)| format!("{command}\n")).collect()
}

#[needs(ptrace, cc)]
#[test]
fn a_search_finds_a_gap_between_two_locks_and_names_its_function() {
    let directory = bank();
    assert!(run(&directory, &[], BANK).starts_with("exit code: 0"));
    let transcript = transcript_of_overdraft(&directory, &OVERDRAFT);
    assert!(transcript.contains(" in withdraw, before "), "{transcript}");
    let shown = run(&directory, &["show", "--html", "run.html"], &OVERDRAFT);
    assert!(shown.contains("written: run.html") && !shown.contains("warning"), "{shown}");
}

#[needs(ptrace, cc)]
#[test]
fn a_stall_that_misses_or_meets_other_code_is_undecided() {
    let directory = bank();
    let stall = OVERDRAFT.lines().find(|line| line.starts_with("may stall ") && line.contains("withdraw")).unwrap();
    let hash = stall.rsplit_once(" code ").unwrap().1;
    for (place, hash, code) in [("withdraw", hash, 0), ("withdraw", "1", 5), ("misspelt", hash, 5)] {
        let script = format!(
            "run \"sleep 1000\" network=ip threads=scripted\nstall s1 for 1ms at \"{place}\" code {hash}\n\
             cluster servers=1\nexec s1 \"./bank\"\n"
        );
        let output = run(&directory, &[], &script);
        assert!(output.starts_with(&format!("exit code: {code}")), "{output}");
        assert_eq!(output.contains("script.txt:2: "), code == 5, "{output}");
    }
}

#[needs(ptrace, cc)]
#[test]
fn a_search_finds_nothing_in_the_fixed_program() {
    let count = 40 / one_of(20);
    let seeds = format!("{FAILING_SEED}..{}", FAILING_SEED + count - 1);
    let output = search(&bank(), &BANK.replace("./bank", "./bank fixed"), &seeds);
    assert!(
        output.starts_with("exit code: 0") && output.contains(&format!("no failure found in {count} schedule")),
        "{output}"
    );
}

#[needs(ptrace, cc)]
#[test]
fn stalls_need_no_fault_period_but_other_faults_do() {
    let (directory, script) = (bank(), BANK.replace("./bank", "./bank fixed").replace("nemesis for 1ms\n", ""));
    let output = search(&directory, &script, "1");
    assert!(output.starts_with("exit code: 0") && !output.contains("warning"), "{output}");
    let without_checks = "run \"sleep 1000\" network=ip\ncluster servers=1\n";
    for (faults, script) in sample(2, [("all,threads", &*script), ("threads", without_checks)]) {
        let output = run(&directory, &["explore", "--faults", faults, "--seeds", "1", "--script"], script);
        assert!(output.starts_with("exit code: 5") && output.contains("checks nothing after the faults"), "{output}");
    }
}

#[needs(ptrace, cc)]
#[test]
fn stripped_program_has_stall_locations() {
    let directory = Project::with_program("bank", "cc -s -pthread examples/races/bank.c");
    // A search would spend most of its time on shrinking, which does not depend on symbols.
    let random = format!("{RANDOM_SERVER}expect exec s1 \"./bank\" == 30\n");
    let overdraws = |seed: usize| {
        run(&directory, &["--seed", &seed.to_string(), "--out", "record", "--force"], &random).contains("\"-40\"")
    };
    assert!((FAILING_SEED_WHEN_STRIPPED..100).any(overdraws));
    let stalls = lines_of(&recorded_stalls(&directory, "record"));
    let scripted = random.replace("threads=random\n", &format!("threads=scripted\n{stalls}"));
    let transcript = transcript_of_overdraft(&directory, &scripted);
    assert!(transcript.contains(" in bank:0x"), "{transcript}");
}

#[needs(namespaces, ptrace, go)]
#[test]
#[ignore = "slow"]
fn a_search_finds_a_gap_between_channel_operations_of_a_stripped_go_program() {
    let directory = Project::with_program("bank", "go -ldflags=-s tests/supervisor/stalls/bank.go");
    let transcript = transcript_of_finding(&directory);
    assert!(transcript.contains(" in main.withdraw, before a "), "{transcript}");
}

#[needs(namespaces, ptrace, go, cc)]
#[test]
#[ignore = "slow"]
fn a_search_finds_a_gap_in_the_c_code_of_a_go_program() {
    let transcript = transcript_of_finding(&Project::with_program("bank", "go tests/supervisor/stalls/bank_cgo.go"));
    assert!(transcript.contains(" in withdraw, before pthread_mutex_"), "{transcript}");
}

/// V8 copies some of its code, and would copy breakpoints with it.
#[needs(namespaces, ptrace, "/usr/bin/node")]
#[test]
#[ignore = "slow"]
fn node_runs_with_random_stalls() {
    let directory = Project::new();
    let program = "const { readFile } = require('fs/promises');\n\
                   Promise.all([1, 2, 3].map(() => readFile(__filename))).then((all) => console.log('read', all.length));";
    directory.write("read.js", program);
    let script = "run \"sleep 1000\" network=ip threads=random\ncluster servers=1\nexec s1 \"/usr/bin/node read.js\"\n";
    for seed in ["1", "2", "3", "4"] {
        let transcript = run(&directory, &["-v", "--seed", seed], script);
        assert!(transcript.starts_with("exit code: 0") && transcript.contains("| read 3"), "{transcript}");
        assert!(transcript.contains(" held for "), "{transcript}");
    }
}

#[needs(ptrace, cc)]
#[test]
fn a_script_holds_threads_at_a_function_and_at_a_syscall() {
    let script = r#"run "sleep 1000" network=ip threads=scripted
stall s1 for 12ms at "withdraw" after 1s hit 2
stall s1 for 3s at "syscall write" after 1s
cluster servers=1
exec s1 "./bank"
wait 1s
exec s1 "sh -c 'exec ./bank'"
"#;
    assert_output!(run(&bank(), &["-v"], script));
}

#[needs(ptrace, cc)]
#[test]
fn random_stalls_repeat_and_leave_a_correct_program_correct() {
    let directory = Project::with_program("neighbours", "cc -O1 -pthread tests/supervisor/stalls/neighbours.c -ldl");
    let script = format!("{RANDOM_SERVER}exec s1 \"./neighbours\"\n");
    let mut has_stalled_at_lock = false;
    // With GCC on x86-64, the first of these seeds has the shortest run that stalls at the lock.
    for (index, seed) in ["5", "1", "2", "3", "4", "6"].into_iter().enumerate() {
        let [first, second] = [(); 2].map(|()| run(&directory, &["-v", "--seed", seed], &script));
        assert!(first.starts_with("exit code: 0") && first.contains("| 2000 3\n"), "{first}");
        assert_eq!(first, second);
        has_stalled_at_lock |= first.contains(" in add, before pthread_mutex_");
        // Which seeds stall there depends on the compiler, so the sample cannot be fixed.
        if has_stalled_at_lock && index + 1 >= 6 / one_of(6) {
            break;
        }
    }
    assert!(has_stalled_at_lock);
}

#[needs(ptrace)]
#[test]
fn recorded_stalls_repeat_a_run_whose_node_starts_several_times_at_one_instant() {
    let directory = Project::new();
    let start = "run \"sh -c 'while cat /etc/passwd; do sleep 1; done >/dev/null'\" network=ip";
    let restarts = 6 / one_of(3);
    let seconds = 3 / one_of(3);
    let rest = format!("cluster servers=1\n{}wait {seconds}s\n", "kill s1\nrestart s1\n".repeat(restarts));
    let stalls_of = |name: &str, seed: &str, options: &str| -> Vec<(u64, String)> {
        let output = run(&directory, &["--seed", seed, "--out", name], &format!("{start} {options}{rest}"));
        assert!(output.starts_with("exit code: 0") && !output.contains("warning"), "{output}");
        recorded_stalls(&directory, name)
    };
    let mut later = 0;
    for seed in sample(4, ["1", "2", "3", "4"]) {
        let random = stalls_of(&format!("random-{seed}"), seed, "threads=random\n");
        let lines = lines_of(&random);
        assert_eq!(stalls_of(&format!("scripted-{seed}"), seed, &format!("threads=scripted\n{lines}")), random);
        later += lines.matches(&format!(" incarnation {restarts}")).count();
    }
    assert!(later > 0);
}

#[needs(ptrace, cc)]
#[test]
fn a_signal_without_a_handler_leaves_a_held_thread_intact() {
    let directory = Project::with_program("neighbours", "cc -O1 -pthread tests/supervisor/stalls/neighbours.c -ldl");
    let script = "run \"sleep 1000\" network=ip threads=scripted
stall s1 for 2s at \"after_fork+0x00\"
cluster servers=1
exec s1 \"./neighbours\"
";
    let output = run(&directory, &["-v"], script);
    assert!(output.starts_with("exit code: 0") && output.contains("| 2000 3\n"), "{output}");
    assert!(output.contains("thread 1 held for 2 s in after_fork"), "{output}");
}

#[needs(ptrace, python3)]
#[test]
fn a_run_of_a_maelstrom_program_with_stalls_can_be_replayed() {
    let program = "import json, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    reply = {'type': body['type'] + '_ok', 'in_reply_to': body['msg_id'], 'echo': body.get('echo')}
    print(json.dumps({'src': message['dest'], 'dest': message['src'], 'body': reply}), flush=True)
";
    let directory = Project::new();
    directory.write("echo.py", program);
    let script = "run \"python3 -S echo.py\" threads=scripted
stall n0 for 70ms at \"syscall read\" after 100ms
nodes 1
workload echo rate=20 time=300ms
";
    let output = run(&directory, &["-v", "--out", "run"], script);
    assert!(output.starts_with("exit code: 0") && output.contains("~ n0 thread 1 held for 70 ms"), "{output}");
    let replay = master(&directory, &["replay", "run"]);
    assert!(replay.starts_with("exit code: 0"), "{replay}");
}

#[needs(linux)]
#[test]
fn stalls_that_could_have_no_effect_are_refused() {
    let (directory, start) = (Project::new(), "run \"true\" network=ip threads=scripted\n");
    let scripts = [
        "run \"true\" network=ip\nstall s1 for 1ms at \"f\"\ncluster servers=1\n".to_owned(),
        format!("{start}cluster servers=1\nstall s1 for 1ms at \"f\"\n"),
        format!("{start}stall s2 for 1ms at \"f\"\ncluster servers=1\n"),
        format!("{start}stall s1 for 1ms at \"f\"\nrun \"false\" network=ip\ncluster servers=1\n"),
        format!("{start}stall 1 for 1ms at \"f\"\nstall s1 for 0s at \"f\"\ncluster servers=1\n"),
        format!("{start}stall s1 for 1ms at \"syscall sendto\"\ncluster servers=1\n"),
        format!("{start}stall s1 for 1ms at \"f\"\nstall s1 for 1ms at \"f\"\ncluster servers=1\n"),
        "run \"true\" threads=scripted\nstall c1 for 1ms at \"f\"\ncluster servers=1 clients=1\n".to_owned(),
    ];
    let mut outputs: Vec<_> = scripts.iter().map(|script| run(&directory, &[], script)).collect();
    for option in ["network=ip ", ""] {
        let script = format!("run \"true\" {option}threads=random\ncluster servers=1\n");
        outputs.push(run(&directory, &["--time", "wall"], &script));
    }
    outputs.push(search(&directory, &format!("{start}cluster servers=1\n"), "1"));
    assert_output!(outputs.join("\n"));
}

#[needs(ptrace)]
#[test]
fn a_program_that_accepts_lockstep_is_refused() {
    let node = format!("{}begin\nwhile take; do finish; done\n", include_str!("../nodes/speak.sh"));
    let directory = Project::with_files(&[("node.sh", &node)]);
    let script = "run \"sh node.sh\"\njoinServer 0\nnemesis for 1ms\n";
    let output = run(&directory, &[], &script.replace(".sh\"", ".sh\" threads=random"));
    assert!(output.starts_with("exit code: 3") && output.contains("s0 cannot have stalls"), "{output}");
    let output = search(&directory, script, "1");
    assert!(output.starts_with("exit code: 2") && output.contains("s0 cannot have stalls"), "{output}");
}

#[needs(ptrace)]
#[test]
fn a_console_waits_for_a_held_thread() {
    let script = "run \"cat\" network=ip console=terminal threads=scripted\n\
                  stall s1 for 124ms at \"syscall write\"\ncluster servers=2\nall: hello\nexpect outputs equal\n";
    let transcript = run(&Project::new(), &["-v"], script);
    assert!(transcript.starts_with("exit code: 0") && transcript.contains("held for 124 ms"), "{transcript}");
}

#[needs(ptrace, cc)]
#[test]
fn a_library_that_is_loaded_again_has_its_breakpoints_again() {
    let project = Project::with_program("reload", "cc -pthread tests/supervisor/stalls/reload.c -ldl");
    project.install("plugin.so", &compiled("cc -shared -fPIC -DLIBRARY tests/supervisor/stalls/reload.c"));
    let script = "run \"sleep 1000\" network=ip threads=scripted\nstall s1 for 1ms at \"plug\" hit 3\n\
                  cluster servers=1\nexec s1 \"./reload\"\n";
    let transcript = run(&project, &["-v"], script);
    assert!(transcript.starts_with("exit code: 0") && transcript.contains("held for 1 ms in plug"), "{transcript}");
}

#[needs(ptrace)]
#[test]
fn a_line_may_be_incomplete_during_a_stall() {
    let node = r#"read -r line; printf '{"src":"n0","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}'; echo; read -r line"#;
    let directory = Project::with_files(&[("node.sh", node)]);
    let script = "run \"sh node.sh\" threads=scripted\nstall n0 for 5ms at \"syscall write\" hit 2\nnodes 1\n";
    let output = run(&directory, &[], script);
    assert!(output.starts_with("exit code: 0"), "{output}");
}
