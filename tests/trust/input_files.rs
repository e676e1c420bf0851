//! Ordinary input files are read correctly, or refused with the reason.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use test_needs::needs;
use test_series::one_of;

use crate::support::binary::{Run, golden, master_in};
use crate::support::messages::{assert_output, message};
use crate::support::process_state::limited;
use crate::support::project::Project;
use crate::support::python::python_interpreter;
use crate::support::sampling::staggered;

/// Returns the exit code of `master check` for a history, and what it prints.
fn check(history: impl AsRef<[u8]>) -> (i32, String) {
    let folder = Project::new();
    folder.write("history", history);
    let output = master_in(folder.path()).args(["check", "history"]).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stderr, output.stdout].concat()).unwrap())
}

/// Returns events such as `0 invoke write 1`, separated by `|`, in EDN. Further fields may follow the value.
fn edn(events: &str) -> String {
    let line = |event: &str| match event.trim().splitn(4, ' ').collect::<Vec<_>>()[..] {
        [process, phase, f, value] => format!("{{:process {process}, :type :{phase}, :f :{f}, :value {value}}}\n"),
        _ => panic!("{event}"),
    };
    events.split('|').map(line).collect()
}

fn write_and_read(written: &str, read: &str) -> String {
    edn(&format!("0 invoke write {written} | 0 ok write {written} | 1 invoke read nil | 1 ok read {read}"))
}

#[test]
fn a_read_finds_a_write_exactly_if_their_values_are_equal() {
    let equal = [("1", "1N"), ("1", "+1"), ("0", "-0"), ("{:a 1, :b 2}", "{:b 2 :a 1}"), ("#{1 2}", "#{2 1}")];
    let different = [
        ("1", "\"1\""),
        (":a", "\":a\""),
        ("#{1}", "[1]"),
        ("{:a 1}", "{:a \"1\"}"),
        ("18446744073709551616N", "18446744073709551617N"),
    ];
    for (code, pairs) in [(0, equal), (1, different)] {
        for (written, read) in pairs.into_iter().step_by(one_of(2)) {
            assert_eq!(check(write_and_read(written, read)).0, code, "{written} and {read}");
        }
    }
    let keys = edn("0 invoke write [1 5] | 0 ok write [1 5] | 1 invoke read [\"1\" nil] | 1 ok read [\"1\" nil]");
    assert_eq!(check(keys), (0, "history: holds: 2 operations on 2 keys\n".to_owned()));
    let set = "0 invoke add 1 | 0 ok add 1 | 1 invoke read nil | 1 ok read #{1N}";
    assert_eq!(check(edn(set)).0, 0);
    assert_eq!(check(edn(&format!("{set} :final? true"))).0, 0);
}

#[test]
fn histories_that_an_earlier_release_checked_correctly_keep_their_verdict() {
    let tokens = [("10.0.0.1", "10.0.0.2"), ("550e8400-e29b", "550e8400-e29c"), ("3-1", "3-2")];
    for (written, other) in tokens.into_iter().step_by(one_of(3)) {
        assert_eq!([written, other].map(|read| check(write_and_read(written, read)).0), [0, 1], "{written}");
    }
    assert_eq!(check(edn("0 invoke write 5 | 0 ok write 1 | 1 invoke read nil | 1 ok read 5")).0, 0);
    let stale = edn(r#"0 invoke write ["k" 5] | 0 ok write ["k" 5] | 1 invoke read ["k" nil] | 1 ok read ["k" 4]"#);
    assert!(check(stale).1.contains(&message("not-linearizable", &["k"])));
    for read in ["\"a\"", "a"] {
        let history = edn(&format!("0 invoke read nil | 0 ok read {read}"));
        let code = |initial| Run::start(&["check", "--initial", initial, "-"], history.clone()).end().status.code();
        assert_eq!([code("a"), code("b")], [Some(0), Some(1)], "{read}");
    }
}

#[test]
fn a_log_line_in_a_string_does_not_make_a_history_a_log() {
    let quoted = "{:process :nemesis, :type :info, :f :log, :value \"INFO jepsen.util - 3 :invoke :read nil\"}\n";
    assert_eq!(check(write_and_read("1", "1") + quoted), (0, "history: holds: 2 operations on 1 key\n".to_owned()));
}

#[test]
fn a_history_in_edn_may_be_a_list_of_records_with_java_objects() {
    let nemesis = "{:process :nemesis, :type :info, :f :start, :value {10.0.0.1 #object[java.net.URI 0x1f \"a\"]}}\n";
    for (read, code) in [("1", 0), ("2", 1)] {
        let records = write_and_read("1", read).replace('{', "#jepsen.history.Op{");
        assert_eq!(check(format!("#_ [] [{nemesis}{records}] ; the end\n")).0, code);
    }
}

/// Returns a log in which a read finds `read` after a write of 7. `prefix` precedes each message of a logger.
fn log(prefix: &str, read: u32) -> String {
    let messages = [
        "Relative time begins now".to_owned(),
        "0\t:invoke\t:write\t7".to_owned(),
        ":nemesis\t:info\t:start\t[:isolated {\"n1\" #{\"n2\"}}]".to_owned(),
        "0\t:ok\t:write\t7".to_owned(),
        "2\t:invoke\t:write\t9".to_owned(),
        "2\t:fail\t:write\t9\tnot the leader :) \"n1\n\tat jepsen.util$fn__1.invoke(util.clj:1)".to_owned(),
        "1\t:invoke\t:read\tnil".to_owned(),
        format!("1\t:ok\t:read\t{read}"),
    ];
    messages.iter().map(|message| format!("{prefix}{message}\n")).collect()
}

#[test]
fn logs_are_read_in_every_layout_and_encoding() {
    let prefixes = [
        "",
        "INFO  jepsen.util - ",
        "INFO [2024-05-01 10:00:00,001] jepsen worker 0 - jepsen.util ",
        "2024-05-01 10:00:00,001{GMT}\tINFO\t[jepsen worker 0] jepsen.print: ",
        "\u{1b}[32mINFO\u{1b}[0m [10:00] - \u{1b}[1;36mjepsen.util\u{1b}[m ",
    ];
    let encodings: [fn(String) -> Vec<u8>; 4] = [
        String::into_bytes,
        |text| text.replace('\t', "   ").into_bytes(),
        |text| format!("\u{feff}{}", text.replace('\n', "\r\n")).into_bytes(),
        |text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
    ];
    for (prefix, encode) in
        prefixes.iter().flat_map(|prefix| encodings.map(|encode| (prefix, encode))).step_by(one_of(5))
    {
        assert_eq!(
            check(encode(log(prefix, 7))),
            (0, "history: holds: 2 operations on 1 key\n".to_owned()),
            "{prefix}"
        );
        assert_eq!(check(encode(log(prefix, 9))).0, 1, "{prefix}");
    }
}

#[test]
fn the_reads_after_the_recovery_in_a_log_of_maelstrom_are_final() {
    let log = |last: &str| {
        let before = "0 :invoke :add 1\n0 :ok :add 1\n1 :invoke :read nil\n1 :ok :read []\n";
        let recovery = "INFO - jepsen.generator.interpreter Waiting for recovery...";
        format!("INFO - maelstrom.db Setting up n0\n{before}{recovery}\n1 :invoke :read nil\n1 :ok :read {last}\n")
    };
    assert_eq!([check(log("[1]")).0, check(log("[]")).0], [0, 1]);
}

#[test]
fn contradictions_and_ambiguities_are_reported_with_their_line() {
    let own = |second: &str| {
        let first = r#"{"time":1,"process":0,"type":"invoke","f":"put","key":"a","value":1}"#;
        let second = first.replace("invoke", "ok").replace(r#""value":1"#, second);
        format!("{{\"format\":\"splitbrain history\",\"version\":1}}\n\n{first}\n{second}\n")
    };
    let run = edn("0 invoke write 1 :index 0 | 0 ok write 1 :index 1");
    let cases = [
        ("invalid token", write_and_read("1", "1O")),
        ("duplicate key", edn("0 invoke write 1 :value 2")),
        ("harmless duplicate key", edn("0 invoke write 1 :value 1N | 0 ok write 1")),
        ("duplicate key in a value", write_and_read("1", "{:a 1 :a 2}")),
        ("no invocation", edn("0 ok write 1")),
        ("two invocations", edn("0 invoke write 1 | 0 invoke write 2")),
        ("other function", edn("0 invoke write 1 | 0 ok read 1")),
        ("other value", edn("0 invoke write 1 | 0 ok write 2")),
        ("other key", edn("0 invoke read [1 nil] | 0 ok read [2 nil]")),
        ("response as value", edn("0 invoke add 1 | 0 ok add 5")),
        ("backwards", edn("0 invoke write 1 :index 5 :time 9 | 0 ok write 1 :index 4 :time 8")),
        ("keys in some values", edn("0 invoke read [1 nil] | 0 ok read [1 nil] | 0 invoke write 3")),
        ("pairs or keys in writes", write_and_read("[1 2]", "[1 2]")),
        ("pairs or keys in a cas", edn("0 invoke cas [[1 2] [3 4]] | 0 info cas nil")),
        ("some `:key`", edn("0 invoke write 1 :key 1 | 0 ok write 1 | 0 invoke read nil | 0 ok read nil")),
        ("two runs in EDN", run.repeat(2)),
        ("two lists", format!("[{run}]\n[{run}]")),
        ("two runs in a log", log("jepsen.util - ", 7).repeat(2)),
        ("misspelled type in a log", log("", 7).replace("0\t:ok", "0\t:okay")),
        ("no value in a log", log("", 7).replace(":read\t7", ":read")),
        ("two values in a log", log("", 7).replace(":read\t7", ":read\t7,5")),
        ("no process in a log", log("", 7).replace("1\t:ok", "l\t:ok")),
        ("truncated log", log("", 7) + "1\t:invoke\t:cas\t[7"),
        ("log cut within a number", log("", 7).trim_end().to_owned()),
        ("no colon in a log", log("jepsen.util - ", 7).replace("1\t:ok\t", "1 ok ")),
        ("no colon in EDN", edn("0 invoke write 1").replace(":invoke", "invoke")),
        ("JSON of Jepsen", r#"[{"type":"invoke","f":"read","process":0}]"#.to_owned()),
        ("other value in JSON", own(r#""value":2"#)),
        ("duplicate key in JSON", own(r#""value":1,"value":2"#)),
        ("two runs in JSON", own(r#""value":1"#).repeat(2)),
    ];
    let report = |(name, history): (&str, String)| {
        let (code, printed) = check(history);
        format!("# {name}: exit code {code}\n{printed}")
    };
    assert_output!(cases.map(report).join("\n"));
}

#[test]
fn yaml_on_standard_input_behaves_as_in_a_file() {
    let folder = Project::new();
    let script = "cluster: {servers: 1, clients: 1}\nsteps:\n  - put: [c1, a, 1]\n  - get: [c1, a]\n";
    let starts = ["protocol: raft\n", "\u{feff}", "# steps\n\n", "%YAML 1.2\n---\n", "my title: a\n", "c1: a\n"];
    let others = ["- heal\n", "[heal]", "{\"steps\": [\"heal\"]}", "title: |\n  exit\n  more\nsteps: 1\n"];
    let texts = starts.map(|start| format!("{start}{script}")).into_iter().chain(others.map(str::to_owned));
    for text in texts.step_by(one_of(3)) {
        folder.write("script.yaml", &text);
        let run = |arguments: &[&str]| golden(&folder.run(arguments, text.clone()));
        let from_file = run(&["--in-process", "script.yaml"]).replace("script.yaml", "standard input");
        assert_eq!(run(&["--in-process"]), from_file);
    }
}

#[needs(python3)]
#[test]
fn reports_and_diagrams_are_well_formed_xml() {
    let folder = Project::new();
    let odd = "\u{ffff}\u{fffe}]]><&";
    let name = format!("scripts/a{odd}.txt");
    fs::create_dir(folder.join("scripts")).unwrap();
    let script = format!("cluster servers=1 clients=1\nput c1 {odd} {odd}\nexpect get c1 {odd} == b \"{odd}\"\n");
    folder.write(&name, script);
    for (arguments, file) in [(["test", &name, "--junit"], "report.xml"), (["show", &name, "--svg"], "run.svg")] {
        master_in(folder.path()).args(arguments).arg(file).env("TMPDIR", folder.path()).output().unwrap();
        let parse = "import sys, xml.etree.ElementTree as tree; tree.parse(sys.argv[1])";
        let parsed =
            Command::new(python_interpreter()).args(["-c", parse, file]).current_dir(folder.path()).output().unwrap();
        assert!(parsed.status.success(), "{file}: {parsed:?}");
    }
}

/// Returns what `master maelstrom test` prints for a server that generates ids from a counter in its memory.
fn ids_under(nemesis: &str) -> String {
    let folder = Project::with_program("probe", "cc tests/trust/programs/probe.c");
    let options = "maelstrom test -w unique-ids --bin ./probe json --node-count 2 --time-limit 4 --nemesis-interval 1";
    let arguments: Vec<_> = options.split(' ').chain(["--nemesis", nemesis]).collect();
    golden(&folder.run(&arguments, ""))
}

#[needs(cc, ptrace)]
#[test]
fn the_nemesis_kill_loses_memory_and_pause_does_not() {
    let paused = ids_under("pause, partition");
    assert!(paused.starts_with("exit code: 0\n"), "{paused}");
    assert!(["\npause ", "\nresume ", "\npartition "].iter().all(|command| paused.contains(command)), "{paused}");
    let killed = ids_under("kill");
    assert!(killed.starts_with("exit code: 1\n") && killed.contains("\nrestart "), "{killed}");
}

/// Returns what `master` prints with so many megabytes of memory.
fn within(megabytes: u32, folder: &Path, arguments: &str) -> String {
    let mut master = limited(&format!("ulimit -v {}", megabytes * 1_000_000 / 1024), env!("CARGO_BIN_EXE_master"));
    golden(&master.args(arguments.split(' ')).current_dir(folder).env("TMPDIR", folder).output().unwrap())
}

#[needs(linux)]
#[test]
fn a_trace_with_a_huge_line_is_refused() {
    let folder = Project::new();
    let path = folder.join("trace.jsonl");
    let header = "{\"format\":\"splitbrain trace\",\"version\":1}\n";
    let too_large = "line 2 does not fit into the available memory";
    let cases = [("", 2, "the first line is not"), (header, 4, too_large)];
    for (index, (start, code, error)) in cases.into_iter().enumerate() {
        fs::write(&path, start).unwrap();
        File::options().write(true).open(&path).unwrap().set_len(600_000_000).unwrap();
        for command in staggered(["replay trace.jsonl", "show ."], 2, index) {
            let printed = within(400, folder.path(), command);
            assert!(printed.starts_with(&format!("exit code: {code}\n")) && printed.contains(error), "{printed}");
        }
    }
}

#[needs(linux)]
#[test]
#[ignore = "slow"]
fn a_long_script_runs_in_little_memory_or_is_refused() {
    let folder = Project::new();
    let write = |lines: String| fs::write(folder.join("long.txt"), format!("cluster servers=1 clients=1\n{lines}"));
    write("heal\n".repeat(1_500_000)).unwrap();
    let printed = within(400, folder.path(), "--in-process long.txt");
    assert!(printed.starts_with("exit code: 0\n"), "{printed}");
    write((0..1_500_000).map(|key| format!("get c1 {key}\n")).collect()).unwrap();
    let printed = within(400, folder.path(), "--in-process long.txt");
    assert!(printed.starts_with("exit code: 4\n") && printed.contains("does not fit into"), "{printed}");
}

#[needs(linux)]
#[test]
fn a_failed_allocation_has_an_exit_code() {
    // The limit for data does not count the program's code, and is less than the 64 MiB that are read of a script.
    let mut master = limited("ulimit -d 62500", env!("CARGO_BIN_EXE_master"));
    let printed = golden(&master.args(["--in-process", "/dev/zero"]).output().unwrap());
    assert!(printed.starts_with("exit code: 4\n") && printed.contains("memory allocation of"), "{printed}");
}

#[needs(linux)]
#[test]
fn without_a_memory_limit_an_abort_stays_an_abort() {
    let mut master =
        limited("", env!("CARGO_BIN_EXE_master")).arg("--in-process").stdin(Stdio::piped()).spawn().unwrap();
    // This is more than a pipe holds, so the master has started to read when the write returns.
    master.stdin.as_mut().unwrap().write_all(&vec![b' '; 2 << 20]).unwrap();
    kill(Pid::from_raw(master.id().try_into().unwrap()), Signal::SIGABRT).unwrap();
    assert_eq!(master.wait().unwrap().signal(), Some(Signal::SIGABRT as i32));
}
