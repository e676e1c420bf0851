//! Crosses each kind of gap with each subcommand and report, and with the library.

use splitbrain::base::Verdict;
use splitbrain::{GapKind, Options};
use test_needs::needs;
use test_series::one_of;

use super::{assert_says, master, project_with};
use crate::support::binary::{Run, golden, launcher_in};
use crate::support::hosts::RESTRICT;
use crate::support::manual::read_page;
use crate::support::project::Project;
use crate::support::sampling::staggered;

/// A way to get a gap from a program.
struct Row {
    kind: GapKind,
    /// Further options of `run`, and the lines before and after a crash.
    options: &'static str,
    before: &'static str,
    after: &'static str,
    /// The exit code without --deny-warnings.
    code: i32,
    /// A part of the message.
    words: &'static str,
}

const SOUND: Row = Row { kind: GapKind::Other, options: "", before: "", after: "", code: 0, words: "" };

const ROWS: [Row; 12] = [
    Row { kind: GapKind::Sanitizer, after: "exec s1 \"./checks-leaks\"", words: "leak detection", ..SOUND },
    Row {
        kind: GapKind::NoEffect,
        before: "kill s1\npause s1\nrestart s1",
        code: 5,
        words: "cannot be paused",
        ..SOUND
    },
    Row {
        kind: GapKind::NoEvidence,
        after: "expect not output s1 contains CORRUPT",
        code: 5,
        words: "buffer",
        ..SOUND
    },
    Row {
        kind: GapKind::Inconclusive,
        options: "read=\"false {key}\" write=\"true {key} {value}\"",
        after: "workload durable rate=2 time=1s clients=1\nrequire availability >= 0",
        code: 5,
        words: "may be lost",
        ..SOUND
    },
    Row {
        kind: GapKind::TruncatedOutput,
        after: "expect not exec s1 \"seq 200000\" contains CORRUPT",
        code: 5,
        words: "MiB",
        ..SOUND
    },
    Row {
        kind: GapKind::UnreadableAssertion,
        after: "exec s1 \"sh -c 'echo broken >$ANTITHESIS_SDK_LOCAL_OUTPUT'\"",
        code: 5,
        words: "assertion",
        ..SOUND
    },
    Row {
        kind: GapKind::DiskModelLimit,
        before: "exec s1 \"rm -r {data}\"",
        code: 5,
        words: "the crash of s1",
        ..SOUND
    },
    Row {
        kind: GapKind::DataOutsideDisk,
        options: "env=\"STORE=/tmp/store\"",
        code: 5,
        words: "a crash affects only {data}",
        ..SOUND
    },
    Row {
        kind: GapKind::StaleStall,
        options: "threads=scripted\nstall s1 for 1ms at \"nowhere\"",
        code: 5,
        words: "no thread",
        ..SOUND
    },
    Row { kind: GapKind::HostFallback, words: "address randomization", ..SOUND },
    Row {
        kind: GapKind::MisleadingRole,
        before: "joinServer 2\njoinServer 3\nlet most = majority\nlet rest = minority\nlet again = minority",
        words: "overlaps",
        ..SOUND
    },
    Row {
        kind: GapKind::Other,
        options: "\nrun \"sleep 1 network=ip\"\nrun \"sh server.sh\" network=ip",
        words: "is passed to the program",
        ..SOUND
    },
];

const SERVER: &str = r#"
[ -z "$STORE" ] || { cat "$STORE"; echo value >"$STORE"; }
[ -z "$RACES" ] || echo "WARNING: DATA RACE" >&2
exec sleep 1000
"#;

/// It exits without the check for leaks, which would fail under the supervisor.
const CHECKS_LEAKS: &str = "#include <unistd.h>\nint main(void) { _exit(0); }\n";

/// The subcommands that run a script with a program, each with the reports that it writes.
const COLUMNS: [(&str, &[&str]); 10] = [
    ("run scripts/s.txt", &[]),
    ("show scripts/s.txt", &[]),
    ("test --junit j.xml --html h --summary s.md", &["j.xml", "h/index.html", "s.md"]),
    ("test --format json", &[]),
    ("test --format github", &[]),
    ("explore --script scripts/s.txt --seeds 1", &[]),
    ("explore --script scripts/s.txt --seeds 1 --format json", &[]),
    ("crashes scripts/s.txt --calls 3", &[]),
    ("crashes scripts/s.txt --calls 3 --format json", &[]),
    (
        "grade --box off --scripts scripts --out g --resume ada",
        &["g/grades.json", "g/index.html", "g/ada/report.txt", "g/ada/results.json"],
    ),
];

impl Row {
    fn directory(&self) -> Project {
        let Self { options, before, after, .. } = self;
        let directory = project_with("");
        let script = format!(
            "run \"sh server.sh\" network=ip {options}\ncluster servers=1\nwait 1s\n\
             exec s1 \"sh -c 'echo a >{{data}}/a'\"\n{before}\ncrash s1\nrestart s1\nwait 1s\n{after}\n\
             nemesis for 1s\nexpect exec s1 \"sh -c 'ls {{data}}; echo read'\" contains read\n"
        );
        directory.write("scripts/s.txt", &script);
        directory.write("server.sh", SERVER);
        directory.write("ada/server.sh", SERVER);
        if self.kind == GapKind::Sanitizer {
            directory.write("leaks.c", CHECKS_LEAKS);
            directory.shell("gcc -fsanitize=leak leaks.c -o checks-leaks && cp checks-leaks ada");
        }
        directory
    }

    fn master(&self, directory: &Project, arguments: &str) -> String {
        let mut command = launcher_in("env", directory.path());
        if self.kind == GapKind::HostFallback {
            command.arg(&*RESTRICT).arg("aslr,no-placement").env_remove("SPLITBRAIN_ALLOW_ASLR");
        }
        command.arg(env!("CARGO_BIN_EXE_master")).args(arguments.split(' '));
        golden(&Run::begin(command.env("SPLITBRAIN_KEEP_MB", "0"), "").end())
    }

    /// Returns what is wrong with the cells of this row.
    fn wrong_cells(&self) -> Vec<String> {
        let (directory, mut wrong) = (self.directory(), Vec::new());
        for (arguments, reports) in COLUMNS {
            let is_grade = arguments.starts_with("grade");
            let mut cells = vec![(arguments.to_owned(), if is_grade { 0 } else { self.code })];
            if self.code == 0 || is_grade && self.code != 1 {
                cells.push((format!("{arguments} --deny-warnings"), self.code.max(1)));
            }
            for (arguments, code) in cells {
                let output = self.master(&directory, &arguments);
                let annotates = |line: &str| line.starts_with("::") && line.contains(self.words);
                // A failure is no gap, and so has no such kind.
                let has_kind = self.code == 1 || output.contains(&format!("\"kind\":\"{}\"", self.name()));
                let is_right = output.starts_with(&format!("exit code: {code}\n"))
                    && output.split_whitespace().collect::<Vec<_>>().join(" ").contains(self.words)
                    && (!arguments.contains("json") || has_kind)
                    && (!arguments.contains("github") || output.lines().any(annotates))
                    && reports.iter().all(|report| directory.read(report).contains(self.words));
                if !is_right {
                    wrong.push(format!("{}, `master {arguments}`: {output}", self.name()));
                }
            }
        }
        wrong
    }

    fn name(&self) -> String {
        serde_json::json!(self.kind).as_str().expect("a name").to_owned()
    }
}

#[needs(cc, "gcc with liblsan.a", namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn each_gap_reaches_the_verdict_and_the_reports_of_each_subcommand() {
    let wrong: Vec<_> = ROWS.iter().flat_map(Row::wrong_cells).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[needs(ptrace)]
#[test]
#[ignore = "slow"]
fn a_race_in_a_server_fails_each_subcommand() {
    let wrong = Row { options: "env=\"RACES=yes\"", code: 1, words: "race detector", ..SOUND }.wrong_cells();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[needs(ptrace)]
#[test]
fn a_sound_script_passes_each_subcommand_with_denied_warnings() {
    let directory = SOUND.directory();
    for (arguments, _) in staggered(COLUMNS, 10, 2) {
        let output = SOUND.master(&directory, &format!("{arguments} --deny-warnings"));
        assert!(output.starts_with("exit code: 0\n") && !output.contains("warning:"), "{arguments}: {output}");
    }
}

#[test]
fn the_table_has_every_kind_and_every_subcommand() {
    let source = include_str!("../../../crates/shared/core/src/finding/mod.rs");
    let body = source.split_once("pub enum GapKind {").unwrap().1.split_once("\n}").unwrap().0;
    let kinds: Vec<_> =
        body.lines().filter(|it| !it.contains("//")).filter_map(|it| it.trim().strip_suffix(',')).collect();
    assert_eq!(kinds, ROWS.map(|row| format!("{:?}", row.kind)));
    for row in ROWS {
        assert!(read_page("docs/writing/verdicts.md").contains(&format!("\n| `{}` |", row.name())));
    }
    // The first three have tests below. The others have no checks.
    let others = [
        "compare",
        "maelstrom",
        "check",
        "replay",
        "init",
        "fmt",
        "schema",
        "history",
        "help",
        "debug",
        "doctor",
        "completions",
        "man",
    ];
    let help = master(&project_with(""), "help manual cli");
    let list = help.split_once("Commands:\n").unwrap().1.split_once("\n\n").unwrap().0;
    for name in list.lines().filter(|it| !it.starts_with("   ")).filter_map(|it| it.split_whitespace().next()) {
        assert!(others.contains(&name) || COLUMNS.iter().any(|(it, _)| it.starts_with(name)), "{name}");
    }
}

#[test]
fn gaps_of_built_in_servers_reach_compare_the_html_report_and_the_library() {
    let cases = [
        (GapKind::NoEffect, "crash minority except all", Verdict::Passed),
        (GapKind::NoEffect, "when s1 dies: heal\nexpect alive all", Verdict::Undecided),
        (GapKind::Other, "put c1 x 1;", Verdict::Passed),
        (GapKind::NoEvidence, "verify linearizable", Verdict::Undecided),
        (GapKind::Inconclusive, "put c1 x a\nexpect not get c1 x == 'a'", Verdict::Undecided),
        (GapKind::Inconclusive, "put c1 x 1\nkill all\ndisk all wipe\nverify durable", Verdict::Undecided),
    ];
    for (kind, lines, verdict) in cases.into_iter().step_by(one_of(3)) {
        let script = format!("cluster servers=3 clients=1 protocol=raft\n{lines}\n");
        let outcome = splitbrain::run(&script, &Options::default());
        assert_eq!((outcome.verdict, outcome.gaps.last().map(|gap| gap.kind)), (verdict, Some(kind)), "{lines}");
        let denied = outcome.deny_warnings().verdict;
        assert_eq!(denied, if verdict == Verdict::Passed { Verdict::Failed } else { verdict });

        let (directory, name) = (project_with(&script), serde_json::json!(kind).to_string());
        for (option, expected) in [("", verdict), (" --deny-warnings", denied)] {
            let output = master(&directory, &format!("compare s.txt --protocols raft --format json{option}"));
            assert_says(&output, expected.exit_code().into(), &name);
        }
        master(&directory, "show s.txt --html s.html");
        assert_eq!(directory.read("s.html").contains("? no verdict"), verdict == Verdict::Undecided, "{lines}");
    }
}

#[test]
fn check_denies_warnings_about_a_history() {
    let directory = project_with("");
    let event = |kind| format!("{{:index 1, :process 0, :type :{kind}, :f :write, :value 1}}\n");
    directory.write("h.edn", ["invoke", "ok"].map(event).concat());
    assert_says(&master(&directory, "check h.edn"), 0, "warning: ");
    assert_says(&master(&directory, "check h.edn --deny-warnings"), 1, "warning: ");
}

#[needs(sed, ptrace)]
#[test]
fn maelstrom_denies_warnings() {
    let directory = project_with("");
    let reply = r#"s/"src"/"from"/; s/"dest"/"src"/; s/"from"/"dest"/; s/msg_id/in_reply_to/; s/"type":"[a-z]*/&_ok/"#;
    directory.write("echo.sed", reply);
    let test = "maelstrom test -w echo --node-count 1 --time-limit 1 --key-count 2 --bin /bin/sed";
    assert_says(&master(&directory, &format!("{test} -- -uf echo.sed")), 0, "has no effect");
    assert_says(&master(&directory, &format!("{test} --deny-warnings -- -uf echo.sed")), 1, "has no effect");
}

#[test]
fn merged_shards_name_the_seeds_of_a_gap_and_need_the_same_script() {
    let directory = project_with("");
    let search = |shard: &str, first_line: &str| {
        let rest = "cluster servers=1 clients=1\nput c1 x 1\nnemesis for 1s\nexpect alive s1\n";
        directory.write("s.txt", format!("{first_line}\n{rest}"));
        let arguments = format!("explore --script s.txt --faults network --seeds 1..2 --format json --shard {shard}/2");
        let output = directory.run_line(&arguments);
        directory.write(format!("shards/{shard}.json"), &output.stdout);
    };
    search("1", "");
    search("2", "# a comment");
    assert_says(&master(&directory, "explore merge shards"), 0, "(seeds 1, 2): no fault had an effect");
    assert_says(&master(&directory, "explore merge shards --deny-warnings"), 1, "no fault had an effect");
    search("2", "protocol raft");
    assert_says(&master(&directory, "explore merge shards"), 2, "different versions of the script");
}

#[needs(ptrace)]
#[test]
fn a_power_search_warns_if_nothing_was_on_the_disk() {
    let script = "run \"sleep 99\" network=ip\ncluster servers=1\nnemesis for 2s\nexec s1 \"true\"\n";
    let output = master(&project_with(script), "explore --script s.txt --faults power --seeds 1");
    assert_says(&output, 0, "a crash could lose nothing");
}

#[needs(ptrace)]
#[test]
fn truncated_output_is_not_accepted_as_a_golden_file() {
    let directory = project_with("");
    let print = "exec s1 \"seq -f %01000g 1100\"";
    directory.write("scripts/s.txt", format!("run \"sleep 9\" network=ip\ncluster servers=1\n{print}\n"));
    let mut master = crate::support::binary::master_in(directory.path());
    let output = Run::begin(master.args(["test", "--accept"]).env("SPLITBRAIN_KEEP_MB", "0"), "").end();
    assert_says(&golden(&output), 5, "undecided");
    assert!(!directory.has("snapshots/s"));
}
