//! Tests what `master` shows on a terminal that has a width: messages, progress, long waits, and Ctrl-C at the prompt.

use std::path::Path;
use std::process::Command;

use regex::Regex;
use test_needs::needs;

use crate::support::binary::{Run, master_in, path_with_programs};
use crate::support::messages::message;
use crate::support::project::Project;
use crate::support::pseudo_terminal::seen::Seen;
use crate::support::sampling::staggered;
use crate::support::waiting::wait_until;

const CTRL_C: &str = "\u{3}";
/// Moves the cursor to the beginning of its line, and erases the line.
const ERASE: &str = "\r\u{1b}[K";

/// Starts a line of the shell on a terminal with so many columns. `master` is on the `PATH`.
fn on_a_terminal(columns: usize, folder: &Path, line: &str) -> Seen {
    let mut shell = Command::new("sh");

    shell.args(["-c", &format!("stty cols {columns} rows 24; {line}")]).env("PATH", path_with_programs());
    Seen::start("xterm", shell.current_dir(folder).env("TMPDIR", folder))
}

/// Returns all that a line of the shell shows.
fn shown(columns: usize, folder: &Path, line: &str) -> String {
    let mut seen = on_a_terminal(columns, folder, &format!("{line}; echo THE-END"));
    seen.wait_for("THE-END");
    // On a busy machine, any run may show progress, and notes on what it waits for.
    let parts = seen.text.split("THE-END").next().unwrap_or_default().split(ERASE);
    let text = parts.filter(|part| !part.starts_with("running ")).collect::<String>().replace("\r\n", "\n");
    Regex::new(r"(?s)note: waiting.*?(limit\)|the\s+run)\n").unwrap().replace_all(&text, "").into_owned()
}

/// Types a line at the prompt, and waits for a part of its answer.
fn enter(seen: &mut Seen, line: &str, answer: &str) {
    seen.wait_for("> ");
    seen.press(&format!("{line}\r"));
    seen.wait_for(answer);
}

/// Types a command that runs for very long, and waits until the trace in the directory `typed` shows that it has begun.
fn begin_long_command(seen: &mut Seen, folder: &Project, line: &str) {
    enter(seen, line, "");
    wait_until("the command has begun", || folder.read("typed/trace.jsonl").contains(line));
}

/// Waits for a phrase that may be broken between any two of its words.
fn wait_for_words(seen: &mut Seen, phrase: &str) {
    for word in phrase.split(' ') {
        seen.wait_for(word);
    }
}

#[test]
fn messages_are_broken_between_words_on_a_terminal_and_nowhere_else() {
    const COLUMNS: usize = 50;
    let script = "cluster servers=3 clients=1 protocol=raft\npartition s1 | s2 | s3\nput c1 a 1\nstabilize\n";
    let folder = Project::with_files(&[("fails.txt", script), ("mistake.txt", "cluster servers=1\nwait 1d\n")]);
    for arguments in ["--in-process --out record --force --trace-hash fails.txt", "mistake.txt", "explore --shard 0/3"]
    {
        let seen = shown(COLUMNS, folder.path(), &format!("master {arguments}; master {arguments} 2> file"));

        let written = folder.read("file");
        let (commands, prose): (Vec<_>, Vec<_>) = seen.lines().partition(|line| line.starts_with("repeat: "));
        assert!(prose.iter().all(|line| line.chars().count() <= COLUMNS), "{seen}");
        assert!(commands.iter().all(|command| written.lines().any(|line| line == *command)), "{seen}");
        assert!(written.lines().count() < seen.lines().count(), "{written}");
        let words = |text: &'_ str| text.split_whitespace().filter(|word| *word != "|").collect::<Vec<_>>().join(" ");
        assert_eq!(words(&seen), words(&written));
    }
}

#[test]
fn a_transcript_keeps_its_lines_except_for_warnings() {
    let value = "long".repeat(12);
    let script = format!("cluster servers=1 clients=1\nput c1 a {value}\nkill s1\nkill s1\n");
    let seen = shown(30, Project::with_files(&[("a.txt", &script)]).path(), "master -v --in-process a.txt");
    assert!(seen.contains(&format!(" put c1 a {value}\n")), "{seen}");
    assert!(seen.contains("         ! already-dead s1\n             note: server 1 is\n"), "{seen}");
}

#[test]
fn a_script_of_passing_checks_says_so_only_on_a_terminal() {
    let script = "cluster servers=1 clients=1\nput c1 a 1\nexpect get c1 a == 1\nverify linearizable\n";
    let folder = Project::with_files(&[
        ("a", script),
        ("warns", &format!("{script}disk s1 wipe\n")),
        ("none", "cluster servers=1\n"),
    ]);
    let shown = |line| shown(200, folder.path(), &format!("NO_COLOR=1 master --in-process {line}"));
    assert_eq!(shown("a > out"), "passed: 2 checks held\n");
    assert!(shown("warns > out").ends_with("\npassed: 2 checks held, with 1 warning\n"));
    assert!(!shown("--deny-warnings warns").contains("passed"));
    assert_eq!(shown("none") + &shown("a > out 2> errors; cat errors"), "");
}

#[test]
#[ignore = "slow"]
fn progress_stays_in_one_line_and_is_erased_before_the_report() {
    const COLUMNS: usize = 44;
    for (arguments, progress, report) in [
        ("--seeds 1..100000000", "schedules, found: 0", "no failure found in "),
        ("--scope servers=5,operations=4,faults=4", "so far: ", "scope "),
    ] {
        let folder = Project::new();
        let mut seen = on_a_terminal(COLUMNS, folder.path(), &format!("exec master explore --jobs 1 {arguments}"));
        seen.wait_for(progress);
        seen.signal("INT");
        seen.wait_for(&format!("{ERASE}{report}"));
        seen.assert_left(130);
        let (updates, result) = seen.text.rsplit_once(ERASE).expect("waited for");
        assert_eq!(result.contains(" of 100000000"), arguments.starts_with("--seeds"), "{result}");
        assert!(updates.split(ERASE).all(|line| line.len() < COLUMNS && !line.contains('\n')), "{updates:?}");
    }
}

#[needs(python3)]
#[test]
fn the_last_line_of_a_test_for_maelstrom_is_its_verdict() {
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/maelstrom/workloads.py");
    for (bug, verdict) in staggered([("", "passed"), ("trims", "failed")], 2, 1) {
        let folder = Project::new();
        let test =
            format!("master maelstrom test -w echo --time-limit 2 --node-count 1 --bin python3 '{program}' echo {bug}");
        let seen = shown(80, folder.path(), &test);
        assert!(seen.ends_with(&format!("\n# verdict: {verdict}\n")), "{seen}");
        assert_eq!(seen.contains("\nshow: master show "), verdict == "failed", "{seen}");
        // All lines behind the heading are still a script.
        let (_, script) = seen.split_once("as a script:\n").expect("the heading");
        assert_eq!(Run::start(&[], script).end().status.success(), verdict == "passed");
    }
}

#[test]
#[ignore = "slow"]
fn a_long_wait_says_what_it_waits_for() {
    let folder = Project::with_files(&[
        ("hangs.txt", "run \"sleep 1000\"\njoinServer s1\n"),
        ("deaf.txt", "run \"sleep 1000\"\nnodes 1\n"),
        ("long.txt", "cluster servers=3 protocol=raft\nwait 10000min\n"),
    ]);
    let waits = [
        ("exec master --step-limit 900 hangs.txt", "s1 to finish a step; the limit is 900 s (--step-limit)"),
        ("exec master --time wall deaf.txt", "n0 to respond to `init`; the limit is 60s"),
        (
            "exec master --in-process --wall-limit 900 long.txt",
            "`wait 600000s` (long.txt:2); the limit is 900 s (--wall-limit)",
        ),
        ("mkfifo pipe; exec master <> pipe", "the end of the script from standard input (no time limit)"),
    ];
    // All wait at the same time.
    for (mut seen, awaited) in waits.map(|(line, awaited)| (on_a_terminal(100, folder.path(), line), awaited)) {
        seen.wait_for(&format!("note: waiting for {awaited}\r\n"));
        seen.press(CTRL_C);
        seen.assert_left(130);
    }
}

#[needs(terminal_keys, ptrace, python3)]
#[test]
#[ignore = "slow"]
fn a_step_that_computes_suggests_a_sleep() {
    let script = "run \"python3 -Sc 'for _ in range(10**12): pass'\" network=ip\ncluster servers=1\n";
    let folder = Project::with_files(&[("busy.txt", script)]);
    let mut seen = on_a_terminal(100, folder.path(), "exec master --step-limit 900 busy.txt");
    seen.wait_for("let a miner sleep");
    seen.press(CTRL_C);
    seen.assert_left(130);
}

/// The recorded script waits for as long as the command did, and so repeats the run.
#[needs(terminal_keys)]
#[test]
fn ctrl_c_ends_a_wait_and_the_cluster_stays() {
    let folder = Project::new();
    let mut seen = on_a_terminal(80, folder.path(), "exec master --out typed");
    enter(&mut seen, "cluster servers=3 clients=1 protocol=raft", "started");
    enter(&mut seen, "put c1 a 1", "success");
    begin_long_command(&mut seen, &folder, "wait 600000s");
    seen.press(CTRL_C);
    wait_for_words(&mut seen, "the cluster keeps running");
    enter(&mut seen, "kill s1", "killed s1");
    enter(&mut seen, "restart s1", "restarted s1");
    enter(&mut seen, "get c1 a", "a:1\r\n");
    enter(&mut seen, "exit", "");
    seen.assert_left(0);
    let repeated = master_in(folder.path()).args(["-v", "--in-process", "typed/script.txt"]).output().expect("master");
    let typed = folder.read("typed/transcript.txt");
    let without_wait = |text: &str| -> Vec<String> {
        text.lines()
            .filter(|line| !line.contains(" wait ") && !line.contains("! cancelled"))
            .map(str::to_owned)
            .collect()
    };
    assert_eq!(without_wait(&String::from_utf8_lossy(&repeated.stdout)), without_wait(&typed));
}

#[needs(terminal_keys)]
#[test]
fn after_ctrl_c_in_another_command_the_script_says_that_it_does_not_repeat_the_run() {
    let folder = Project::new();
    let mut seen = on_a_terminal(80, folder.path(), "exec master --out typed");
    enter(&mut seen, "cluster servers=3 clients=1 protocol=raft", "started");
    enter(&mut seen, "workload lin-kv time=10000min", "ok\r\n");
    begin_long_command(&mut seen, &folder, "require ok > 1");
    seen.press(CTRL_C);
    wait_for_words(&mut seen, "the cluster keeps running");
    enter(&mut seen, "put c1 a 1", "success");
    seen.wait_for("> ");
    seen.signal("TERM");
    assert_eq!(seen.end().code(), Some(130));
    let script = folder.read("typed/script.txt");
    assert!(script.contains("\nrequire ok > 1  # interrupted after "), "{script}");
    assert!(script.ends_with(": this script will not reproduce the run\nput c1 a 1\n"), "{script}");
}

#[needs(terminal_keys)]
#[test]
fn a_second_ctrl_c_ends_the_run_with_a_node_that_hangs() {
    const HANGS_BEHIND_INIT: &str = r#"read line
echo '{"src":"s1","dest":"master","body":{"type":"init_ok","in_reply_to":1,"lockstep":1}}'
echo '{"src":"s1","dest":"clock","body":{"type":"done","step":1}}'
echo $$ > "$1"
exec sleep 1000
"#;
    let folder = Project::with_files(&[("node.sh", HANGS_BEHIND_INIT)]);

    let mut seen = on_a_terminal(200, folder.path(), "exec master --out typed");
    enter(&mut seen, "run \"sh node.sh process\" share=.", "ok\r\n");
    enter(&mut seen, "cluster servers=1 clients=1", "started");
    enter(&mut seen, "put c1 a 1", "note: waiting for s1 to finish a step");
    seen.press(CTRL_C);
    seen.wait_for("press Ctrl-C again to end the run");
    seen.press(CTRL_C);
    seen.wait_for(&format!("error: {}", message("interrupted", &[])));
    seen.assert_left(130);
    let process = folder.read("process");
    assert!(!Path::new("/proc").join(process.trim()).exists(), "the node is left");
    let script = folder.read("typed/script.txt");
    assert!(script.ends_with("\nput c1 a 1\n"), "{script}");
}

#[test]
fn long_run_is_truncated_at_its_wrong_response_unless_piped() {
    let script = format!(
        "cluster servers=2 clients=2\n{}cut s1 s2\nput c1 a 2\nexpect get c2 a == 2\nwait 1s\n",
        "put c1 a 1\n".repeat(100)
    );
    let folder = Project::with_files(&[("long.txt", &script)]);
    let verdict =
        ["✗ `expect get c2 a == 2` failed: found the value `1` (at 0.204000)", "what led to it: --why 'c2 get a'"];
    let excerpt = shown(80, folder.path(), "NO_COLOR=1 master show long.txt");
    let lines: Vec<_> = excerpt.lines().collect();
    assert!(lines.len() < 80 && lines.ends_with(&verdict) && excerpt.contains("✗ get a: 1"), "{excerpt}");
    // Nothing is written past the pager, whose first lines are the verdict.
    let paged = shown(80, folder.path(), "master show long.txt | cat");
    let lines: Vec<_> = paged.lines().collect();
    assert!(lines.len() > 500 && lines.starts_with(&verdict), "{paged}");
    assert!(lines.iter().all(|line| line.chars().count() <= 80), "{paged}");
}
