//! Tests `master` on a terminal, where commands are typed one by one.

use std::fs;
use std::io::{self, Read as _};
use std::process::{Command, Stdio};
use std::thread;

use test_needs::needs;
use test_series::one_of;

use crate::support::binary::{Run, path_with_programs, record_named_in};
use crate::support::messages::message;
use crate::support::project::{Project, quoted};
use crate::support::pseudo_terminal::PseudoTerminal;
use crate::support::pseudo_terminal::seen::Seen;
use crate::support::sampling::staggered;

/// Types lines at the prompt of a terminal without a line editor. Returns the standard output and standard error of
/// `master`, and its exit code. Both streams are pipes, so that they do not contain what the terminal shows.
fn type_at_the_prompt(arguments: &[&str], lines: &str) -> (String, String, Option<i32>) {
    type_at("dumb", arguments, lines)
}

/// Types lines at the prompt of a terminal of this kind. All lines are typed before the first one is read.
fn type_at(kind: &str, arguments: &[&str], lines: &str) -> (String, String, Option<i32>) {
    let terminal = PseudoTerminal::open();
    let state = Project::new();
    // A process that writes to a terminal blocks if nobody reads from it.
    let mut screen = terminal.other_end();
    thread::spawn(move || io::copy(&mut screen, &mut io::sink()));
    let mut child = Command::new(env!("CARGO_BIN_EXE_master"))
        .args(arguments)
        .env("TERM", kind)
        .env("XDG_STATE_HOME", state.path())
        .stdin(terminal.stream())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the master is started");
    terminal.press(lines);
    let (mut out, mut err) = (String::new(), String::new());
    child.stdout.take().expect("a pipe").read_to_string(&mut out).expect("text");
    child.stderr.take().expect("a pipe").read_to_string(&mut err).expect("text");
    let code = child.wait().expect("it ends").code();
    assert!(terminal.is_ordinary(), "the terminal is left in another mode");
    (out, err, code)
}

fn printed(out: &str) -> Vec<&str> {
    out.lines().map(str::trim_end).collect()
}

#[test]
fn commands_are_executed_one_by_one() {
    let lines = "joinServer 0\njoinClient 2 0\nput 2 a 1\nget 2 a\nget 2 b\nprintStore 0\nexit\n";
    let (out, err, code) = type_at_the_prompt(&[], lines);
    assert_eq!(printed(&out), ["a:1", "b:ERR_KEY", "a:1"], "{out}");
    assert_eq!((err.as_str(), code), ("", Some(0)));
}

#[test]
fn script_only_commands_are_rejected() {
    for options in [&["--wall-limit", "5"][..], &["--strict"]] {
        let output = type_at_the_prompt(options, "");
        assert_eq!(
            output,
            (String::new(), format!("error: {} cannot be used at the interactive prompt\n", options[0]), Some(2))
        );
    }
}

#[test]
fn a_line_may_be_typed_at_the_console_of_a_node() {
    let lines = "cluster servers=3 clients=1 protocol=multi-paxos\nc1: put 'a' {'x':1}\nc1: get 'a'\nc1: get [a]\n\
                 c1: get 'b'\ns1: print kv\ns1: print depth\nexit\n";
    let (out, err, code) = type_at_the_prompt(&[], lines);
    assert_eq!(printed(&out), ["success", "{'x': 1}", "KEY_DOES_NOT_EXIST", "a:{'x': 1}", "3"], "{out}");
    assert!(err.contains("4 | c1: get [a]\n") && err.contains(&message("quote-hint", &["'a'"])), "{err}");
    assert_eq!(code, Some(0));
}

/// Pasted lines arrive faster than they are executed. The line editor must not lose any.
#[test]
fn pasted_lines_are_executed_one_by_one() {
    let lines = "joinServer 0\rjoinClient 2 0\rput 2 a 1\rget 2 a\rget 2 b\rexit\r";
    let (out, err, code) = type_at("xterm", &[], lines);
    let answers = |text: &str| text.lines().filter(|line| line.ends_with("a:1") || line.ends_with("b:ERR_KEY")).count();
    assert_eq!((answers(&out), err.as_str(), code), (2, "", Some(0)), "{out}");
}

#[test]
fn a_long_paste_with_editing_keys_is_executed_without_a_further_key() {
    let mut seen = Seen::start("xterm", Command::new(env!("CARGO_BIN_EXE_master")).arg("--in-process"));
    seen.wait_for("> ");
    // The left arrow puts the `ö` into the middle of each value.
    let lines: Vec<_> = (0..50).map(|key| format!("put c1 k{key} ab\u{1b}[Dö\rget c1 k{key}\r")).collect();
    seen.press(&format!("cluster servers=1 clients=1\r{}", lines.concat()));
    for key in 0..50 {
        seen.wait_for(&format!("k{key}:aöb\r\n"));
    }
    seen.wait_for("> ");
    seen.press("\u{4}");
    seen.assert_left(0);
}

/// Ctrl-C drops the line, as in a shell, and the cluster stays.
#[test]
fn an_interruption_drops_the_line_that_is_typed_and_says_how_to_leave() {
    for (last, code) in staggered([("\u{3}", 130), ("\u{4}", 0), ("exit\r", 0), ("quit\r", 0)], 4, 0) {
        let mut seen = Seen::start("xterm", &Command::new(env!("CARGO_BIN_EXE_master")));
        seen.wait_for("> ");
        for line in ["cluster servers=1 clients=1", "put c1 a 1"] {
            seen.press(&format!("{line}\r"));
            seen.wait_for(line);
            seen.wait_for("\r\n");
            seen.wait_for("> ");
        }
        seen.press("prnitSt\u{3}");
        seen.wait_for("prnitSt^C  (press Ctrl-D or type `exit` to quit)");
        seen.press("printStore s1\r");
        seen.wait_for("a:1\r\n");
        seen.wait_for("> ");
        // On an empty line, only the second one in a row leaves.
        seen.press("\u{3}");
        seen.wait_for("the cluster is still running; Ctrl-C again");
        seen.wait_for("> ");
        seen.press(last);
        seen.assert_left(code);
    }
}

/// The first Ctrl-C drops the line, and the second one the open block.
#[test]
fn an_interruption_drops_an_open_block_and_says_so() {
    let folder = Project::new();
    let mut master = Command::new(env!("CARGO_BIN_EXE_master"));
    let mut seen = Seen::start("xterm", master.current_dir(folder.path()).args(["--out", "typed"]));
    let lines = [
        ("cluster servers=1 clients=1", "started"),
        ("par", ""),
        ("put c1 a 1", ""),
        ("putt", "unknown command"),
        ("# why", ""),
    ];
    converse(&mut seen, &lines);
    seen.wait_for("par> ");
    seen.press("kill s1\u{3}");
    seen.wait_for("kill s1^C  (Ctrl-C on an empty line discards the block)");
    seen.wait_for("par> ");
    seen.press("\u{3}");
    seen.wait_for("the block was discarded; none of its commands were run\r\n");
    converse(&mut seen, &[("get c1 a", "a:ERR_KEY\r\n"), ("par", "")]);
    seen.wait_for("par> ");
    // A signal from outside drops the open block too.
    seen.signal("TERM");
    seen.wait_for("the block was discarded");
    assert_eq!(seen.end().code(), Some(130));
    let script = folder.read("typed/script.txt");
    assert_eq!(script, "cluster servers=1 clients=1\n# par\n# put c1 a 1\n# putt\n# why\nget c1 a\n# par\n");
}

/// Types lines at a terminal, and waits for the answer to each.
fn converse(seen: &mut Seen, lines: &[(&str, &str)]) {
    for (line, answer) in lines {
        seen.wait_for("> ");
        seen.press(&format!("{line}\r"));
        seen.wait_for(&format!("{}\r\n", line.trim_end_matches('\t')));
        seen.wait_for(answer);
    }
}

fn master_seen() -> Seen {
    Seen::start("xterm", &Command::new(env!("CARGO_BIN_EXE_master")))
}

#[test]
fn every_command_is_answered_in_a_line_or_two() {
    let mut seen = master_seen();
    let lines = [
        ("protocol raft", "ok\r\n"),
        ("cluster servers=3 clients=1", "started s1 s2 s3 c1\r\n"),
        ("put c1 a 1", "success\r\ns1 leads; a:1 at s1 s2 s3\r\n"),
        ("wait 2s", "the time is now 2.330490 s\r\n"),
        ("partition s1 | s2 s3", "partition: s1 | s2 s3\r\n"),
        ("cut s2 -> s3", "cut: s2 -> s3\r\n"),
        ("heal", "all links are open\r\n"),
        ("kill s1", "killed s1\r\n"),
        ("restart s1", "restarted s1\r\n"),
        ("crash s2,s3", "crashed s2 s3\r\n"),
        ("clock s1 rate 2", "clock rate 2: s1\r\n"),
        ("exit", ""),
    ];
    converse(&mut seen, &lines);
    seen.assert_left(0);
}

/// A hint must not suggest to move a line that was already executed, or to type `master help`, which is no command of
/// the prompt.
#[test]
fn hints_at_the_prompt_name_what_can_be_done_there() {
    let anew = "= help: to start over, quit with `exit` and run `master` again\r\n";
    let lines = [
        ("protocol raft", "ok\r\n"),
        ("protocol gossip", anew),
        ("cluster servers=1 clients=1", "started"),
        ("cluster servers=2", anew),
        ("protocol gossip", anew),
        ("frobnicate", "= help: `help` lists the commands\r\n"),
        ("help all", "Use `help NAME` for details."),
        ("exit", ""),
    ];
    let mut seen = master_seen();
    converse(&mut seen, &lines);
    seen.assert_left(0);
    assert!(!seen.text.contains("`master help"), "{}", seen.text);
}

/// If a terminal shows the transcript, it shows warnings only there. Each output that goes to a file is complete.
#[test]
fn a_terminal_shows_a_warning_once() {
    const WARNING: &str = "server 1 is already dead";
    let folder = Project::new();
    folder.write("a.txt", "cluster servers=1\nkill s1\nkill s1\n");
    let cases = [
        ("master -v a.txt", 1, 0),
        ("master a.txt", 1, 0),
        // The transcript itself has only the code.
        ("master -v a.txt > out", 1, 0),
        ("master -v a.txt 2> out", 0, 1),
        ("master -v a.txt > out 2>&1", 0, 1),
    ];
    for (command, shown, written) in staggered(cases, 2, 0) {
        folder.write("out", "");
        let mut shell = Command::new("sh");
        let command = format!("{command}; echo the end");
        let mut seen = Seen::start(
            "xterm",
            shell.args(["-c", &command]).env("PATH", path_with_programs()).current_dir(folder.path()),
        );
        seen.wait_for("the end");
        let out = folder.read("out");
        assert_eq!((seen.text.matches(WARNING).count(), out.matches(WARNING).count()), (shown, written), "{command}");
    }
    let mut seen = master_seen();
    let lines = [
        ("cluster servers=1", "started"),
        ("verbose on", ""),
        ("kill s1", ""),
        ("kill s1", "         ! already-dead s1"),
        ("verbose off", ""),
        ("kill s1", "note: prompt:6: server 1 is already dead"),
        ("exit", ""),
    ];
    converse(&mut seen, &lines);
    seen.assert_left(0);
    assert_eq!(seen.text.matches(WARNING).count(), 2, "{}", seen.text);
}

/// `verbose` shows the transcript. The recorded script still does the same as what was typed.
#[test]
fn the_transcript_can_be_switched_on_and_off() {
    let folder = Project::new();
    let mut master = Command::new(env!("CARGO_BIN_EXE_master"));
    let mut seen = Seen::start("xterm", master.current_dir(folder.path()).args(["--out", "typed"]));
    let lines = [
        ("cluster servers=1 clients=1", "started s1 c1\r\n"),
        ("verbose on", "use `verbose off` to stop\r\n"),
        ("put c1 a 1", "0.000000 put c1 a 1\r\n         | success\r\n         = s1 a:1\r\n"),
        ("verbose off", "only a short result\r\n"),
        ("get c1 a", "a:1\r\n"),
        ("--verbose", "use `verbose on` to print the transcript\r\n"),
        ("exit", ""),
    ];
    converse(&mut seen, &lines);
    seen.assert_left(0);
    let script = folder.read("typed/script.txt");
    assert_eq!(
        script,
        "cluster servers=1 clients=1\n# verbose on\nput c1 a 1\n# verbose off\nget c1 a\n# --verbose\nexit\n"
    );
}

#[test]
fn only_what_commands_print_goes_into_a_file() {
    let folder = Project::new();
    let mut shell = Command::new("sh");
    shell.args(["-c", "exec master > out"]).env("PATH", path_with_programs()).current_dir(folder.path());
    let mut seen = Seen::start("xterm", &shell);
    let lines =
        [("cluster servers=1 clients=1", "started s1 c1"), ("put c1 a 1", "success"), ("get c1 a", ""), ("exit", "")];
    converse(&mut seen, &lines);
    seen.assert_left(0);
    assert_eq!(folder.read("out"), "a:1\n");
}

#[test]
fn tab_completes_commands_nodes_and_keys_and_lists_what_there_is() {
    let mut seen = master_seen();
    converse(&mut seen, &[("cluster servers=2 clients=1", "started"), ("put c1 colour blue", "success")]);
    seen.wait_for("> ");
    // There is only one client, and only one key with this beginning.
    seen.press("ge\tc\tcol\t\r");
    seen.wait_for("colour:blue\r\n");
    seen.wait_for("> ");
    seen.press("kill \t");
    for offered in ["all", "majority", "random", "s2"] {
        seen.wait_for(offered);
    }
    seen.wait_for("> kill ");
    seen.press("s2\r");
    seen.wait_for("killed s2\r\n");
}

/// Colours are only for terminals. `NO_COLOR` removes them, and no variable adds them to a file.
#[test]
fn errors_and_transcripts_are_colored_only_on_a_terminal() {
    const RED: &str = "\u{1b}[1m\u{1b}[31m";
    let folder = Project::new();
    let file = folder.join("script.txt");
    fs::write(&file, "cluster servers=1 clients=1\nput c1 a 1\nexpect stores equal\n").expect("our folder");
    let master = |command: &str, no_color: &str| {
        let mut shell = Command::new("sh");
        shell.args(["-c", command]).env("PATH", path_with_programs()).current_dir(folder.path());
        shell.env("NO_COLOR", no_color).env("CLICOLOR_FORCE", "1");
        let mut seen = Seen::start("xterm", &shell);
        seen.wait_for("the end");
        seen.text.clone()
    };
    let shown = master("master -v script.txt; echo gte | master; echo the end", "");
    assert!(shown.contains("\u{1b}[1mput c1 a 1\u{1b}[0m") && shown.contains(&format!("{RED}error:")), "{shown}");
    let plain = master("master -v script.txt; echo gte | master; echo the end", "1");
    assert!(!plain.contains('\u{1b}'), "{plain}");
    master("master -v script.txt > out 2>&1; echo gte | master >> out 2>&1; echo the end", "");
    let out = folder.read("out");
    assert!(out.contains("put c1 a 1") && out.contains("error: ") && !out.contains('\u{1b}'), "{out}");
}

/// The history is stored in the folder that XDG defines. If that cannot be written, there is no history.
#[test]
fn line_history_persists_across_sessions() {
    let folder = Project::new();
    folder.write("file", "");
    for (state, remembers) in [("state", true), ("file/state", false)] {
        let mut master = Command::new(env!("CARGO_BIN_EXE_master"));
        master.env("XDG_STATE_HOME", folder.join(state));
        let mut first = Seen::start("xterm", &master);
        converse(&mut first, &[("# remember this", ""), ("exit", "")]);
        first.assert_left(0);
        let mut second = Seen::start("xterm", &master);
        second.wait_for("> ");
        second.press("\u{1b}[A\u{1b}[A");
        if remembers {
            second.wait_for("# remember this");
        }
        second.press(if remembers { "\u{3}\u{3}" } else { "\u{3}" });
        second.wait_for("Ctrl-C again");
        second.wait_for("> ");
        second.press("\u{3}");
        second.assert_left(130);
    }
}

/// The signal arrives while the prompt waits for the user.
#[test]
fn a_signal_ends_the_prompt() {
    let mut seen = master_seen();
    converse(&mut seen, &[("cluster servers=1 clients=1", "started")]);
    seen.wait_for("> ");
    seen.signal("TERM");
    seen.wait_for("error: interrupted");
    assert_eq!(seen.end().code(), Some(130));
    assert!(seen.terminal.is_ordinary(), "the terminal is left in another mode");
}

#[test]
fn trace_hash_is_printed_at_exit() {
    let (_, err, _) = type_at_the_prompt(&["--trace-hash"], "joinServer 0\nexit\n");
    assert!(err.starts_with("trace hash: "), "{err}");
}

#[test]
fn an_error_is_explained_and_not_executed() {
    let lines = "joinServer 0\njoinClient 1 7\nput 1 a 1\nkillServer 0\nkillServer 0\nexit\n";
    let (_, err, code) = type_at_the_prompt(&[], lines);
    assert!(err.contains("2 | joinClient 1 7\n"), "{err}");
    assert!(err.contains("3 | put 1 a 1\n"), "client 1 was not joined by a line with a mistake: {err}");
    assert!(err.contains("note: prompt:5: server 0 is already dead"), "{err}");
    assert_eq!(code, Some(0));
}

#[test]
fn help_comes_from_the_table() {
    let mut seen = Seen::start("xterm", &Command::new(env!("CARGO_BIN_EXE_master")));
    for (line, answer) in [
        ("help", "help TOPIC"),
        ("help network", "Cut all links of a node, in both directions."),
        ("help all", "cut A [->] B"),
        ("help commands", "Most scripts need only these"),
        ("help courses", "breakConnection"),
        ("help get", "Read KEY through a client"),
        ("help nothing", &message("unknown-command", &["`nothing`"])),
    ] {
        seen.wait_for("> ");
        seen.press(&format!("{line}\r"));
        seen.wait_for(answer);
    }
}

#[test]
fn the_transcript_shows_each_command_with_what_it_did() {
    let (out, _, _) = type_at_the_prompt(&["-v", "--in-process"], "joinServer 0\njoinClient 2 0\nput 2 a 1\nexit\n");
    let lines = printed(&out);
    let put = lines.iter().position(|line| *line == "0.000000 put 2 a 1").expect("the command");
    assert_eq!(
        lines[put + 1..],
        ["         | success", "         = s0 a:1", "0.002000 end: 2 messages, 0 lost, 0 in flight"]
    );
}

#[test]
fn block_runs_when_it_is_closed() {
    let lines = "cluster servers=1 clients=2\npar\nput c1 x 1\nwait 1s\nget c2 y\nend\nget c1 x\nexit\n";
    let (out, err, code) = type_at_the_prompt(&[], lines);
    assert_eq!(printed(&out), ["y:ERR_KEY", "x:1"], "{out}");
    assert!(err.starts_with(&format!("error: {}\n", message("bad-nesting", &["`wait`", "`par`"]))), "{err}");
    assert_eq!(code, Some(0));
}

/// The end of the input also ends an open block, which is executed.
#[needs(terminal_keys)]
#[test]
fn a_block_that_is_left_open_is_executed() {
    let (out, err, code) = type_at_the_prompt(&[], "cluster servers=1 clients=2\npar\nget c1 x\n\x04");
    assert_eq!(printed(&out), ["x:ERR_KEY"], "{out}");
    assert_eq!((err.as_str(), code), ("", Some(0)));
}

#[test]
fn unfilled_role_is_explained_and_the_command_is_skipped() {
    let (out, err, code) = type_at_the_prompt(&["-v"], "cluster servers=2\ncrash leader\ncrash random\nexit\n");
    assert!(err.starts_with("error: the role `leader` does not exist in gossip\n2 | crash leader\n"), "{err}");
    assert!(!out.contains("crash leader") && out.contains("crash random"), "{out}");
    assert_eq!(code, Some(0));
}

/// The seed in `cluster` belongs to the script, and `--seed` has priority over it.
#[test]
fn the_seed_of_the_command_line_wins_over_that_of_a_cluster() {
    let drawn = |arguments: &[&str], seed: u32| {
        let lines = format!("cluster servers=9 seed={seed}\ncrash majority\nexit\n");
        let (out, err, code) = type_at_the_prompt(&[&["-v", "--in-process"], arguments].concat(), &lines);
        assert_eq!((err.as_str(), code), ("", Some(0)));
        out.lines().find(|line| line.contains("~ majority: ")).expect("the draw is told").to_owned()
    };
    let second = drawn(&[], 2);
    assert_ne!(drawn(&[], 1), second);
    assert_eq!(drawn(&["--seed", "2"], 1), second);
}

#[test]
fn a_saved_delay_does_not_change_the_lines_before_it() {
    let cases = ["cluster servers=3 clients=1", "joinServer 1\njoinServer 2\njoinServer 3\njoinClient 4 1"];
    for start in cases.into_iter().step_by(one_of(2)) {
        let folder = Project::new();
        let path = |name: &str| folder.join(name).display().to_string();
        let lines = format!(
            "protocol raft\n{start}\nwait 1s\nlet old = leader\ndelay old * 2s\nexpect leader != old within 5s\n\
             when s2 dies: disk s2 slow 1s\nkill s2\nrestart s2\nwait 5s\nexit\n"
        );
        assert_eq!(type_at_the_prompt(&["--in-process", "--out", &path("typed")], &lines).2, Some(0));
        let mut master = Command::new(env!("CARGO_BIN_EXE_master"));
        master.args(["--in-process", "--out", &path("read"), &path("typed/script.txt")]).output().expect("it ends");
        let trace = |record: &str| fs::read_to_string(path(&format!("{record}/trace.jsonl"))).expect("a file");
        assert_eq!(trace("typed"), trace("read"));
    }
}

/// The recorded script does the same as what was typed. Its lines have the same numbers, and commands that were refused
/// are comments.
#[test]
fn the_record_holds_what_was_typed_as_a_script() {
    let folder = Project::new();
    let path = |name: &str| folder.join(name).display().to_string();
    let lines =
        "joinServer 0\nhelp get\njoinSrever 1\n\njoinClient 2 0\n# note\nput 2 a 1\nkillServer 0\nkillServer 0\nexit\n";
    let (_, _, code) = type_at_the_prompt(&["--out", &path("typed")], lines);
    assert_eq!(code, Some(0));
    let script = fs::read_to_string(path("typed/script.txt")).expect("a script");
    assert_eq!(script, lines.replace("help get", "# help get").replace("joinSrever 1", "# joinSrever 1"));

    let mut master = Command::new(env!("CARGO_BIN_EXE_master"));
    let status = master.args(["--out", &path("read"), &path("typed/script.txt")]).stderr(Stdio::null()).status();
    assert_eq!(status.expect("it ends").code(), Some(0));
    for name in ["script.txt", "stdout.txt", "transcript.txt", "trace.jsonl", "history.jsonl"] {
        let read = |record: &str| fs::read_to_string(path(&format!("{record}/{name}"))).expect("a file");
        assert_eq!(read("typed"), read("read"), "{name}");
    }
}

#[needs(ptrace)]
#[test]
fn a_run_that_stops_at_the_prompt_leaves_its_record() {
    let (_, err, code) = type_at_the_prompt(&[], "run \"sh -c 'exit 7'\"\njoinServer 0\n");
    assert_eq!(code, Some(3), "{err}");
    let folder = record_named_in(&err).expect("it is named last");
    let trace = fs::read_to_string(folder.join("trace.jsonl")).expect("a trace");
    let stopped = r#""kind":"stopped","text":"s0 died: exit status 7","stop":{"kind":"node_died","node":"s0"}}"#;
    assert!(trace.trim_end().ends_with(stopped), "{trace}");
    fs::remove_dir_all(folder).expect("it is ours");
}

#[test]
fn consensus_servers_that_join_one_by_one_behave_as_in_a_script() {
    let split = "must put 5 a 1\npartition s1 c5 | s2 s3 c6\nmust put 6 a 2\n! get 5 a\n";
    for protocol in ["raft", "multi-paxos"].into_iter().step_by(one_of(2)) {
        assert_joins_as_in_a_script(protocol, split, "exit\n");
    }
}

#[needs(terminal_keys)]
#[test]
fn the_input_may_end_while_consensus_servers_join() {
    assert_joins_as_in_a_script("raft", "", "\x04");
}

fn assert_joins_as_in_a_script(protocol: &str, rest: &str, end: &str) {
    let joins = "joinServer 1\njoinClient 5 1\njoinServer 2\njoinServer 3\njoinClient 6 2\n";
    let script = format!("protocol {protocol}\n{joins}{rest}");
    let (out, err, code) = type_at_the_prompt(&["-v", "--in-process"], &format!("{script}{end}"));
    assert_eq!(code, Some(0), "{err}");
    assert_eq!(out, String::from_utf8_lossy(&Run::start(&["-v", "--in-process"], script).end().stdout));
}

#[needs(sed)]
#[test]
fn all_consensus_servers_get_one_list_of_members_and_a_late_join_is_refused() {
    let server = quoted(env!("CARGO_BIN_EXE_server"));
    let joins = "joinServer 1\njoinServer 2\njoinServer 3\nwait 1s";
    let declaring = r#"sed -u 's/"type":"init_ok"/&,"agreement":"consensus"/'"#;
    let directory = Project::new();
    let wrapper = directory.join("declaring.sh");
    fs::write(&wrapper, format!("{server} | {declaring}")).unwrap();
    let cases = [
        ("cluster servers=3 protocol=raft".to_owned(), 3),
        (format!("run \"{server}\" agreement consensus\n{joins}"), 3),
        (format!("run \"sh {}\"\n{joins}", quoted(&wrapper)), 1),
    ];
    for (index, (start, count)) in cases.into_iter().enumerate().step_by(one_of(2)) {
        let record = directory.join(index.to_string());
        let lines = format!("{start}\njoinServer 4\nkill 1\njoinServer 1\nexpect alive 1\nexit\n");
        let (_, err, code) = type_at_the_prompt(&["--out", record.to_str().unwrap()], &lines);
        assert!(code == Some(0) && err.contains("s4 cannot join"), "{err}");
        let mut lengths = Vec::new();
        for line in fs::read_to_string(record.join("trace.jsonl")).unwrap().lines() {
            let body = &serde_json::from_str::<serde_json::Value>(line).unwrap()["line"]["body"];
            lengths.extend(body["node_ids"].as_array().or(body["servers"].as_array()).map(Vec::len));
        }
        lengths.dedup();
        assert_eq!(lengths, [count], "{start}");
    }
}

#[test]
fn a_workload_that_no_server_takes_is_refused() {
    let (out, err, code) = type_at_the_prompt(&[], "run \"sleep 100\" network=ip\nworkload echo\nexit\n");
    assert!(code == Some(0) && out.is_empty() && err.contains("adapter="), "{err}");
}
