//! The forms in which it is told what became of scripts.

use std::os::unix::fs::symlink;

use serde_json::Value;
use splitbrain_core::base::shell_word;
use test_series::one_of;

use super::{SMALL, small_tests};
use crate::support::messages::message;
use crate::support::project::{Project, quoted};

/// Three scripts: one passes, one differs, one is a mistake; and a golden that is nobody's.
fn mixed() -> Project {
    let folder = small_tests(&["a/ok", "b/differs"]);
    folder.write("scripts/b/differs.txt", SMALL.replace("a 1", "a 100%,\u{e9}"));
    folder.write("scripts/wrong.txt", "joinServer 0\nputt 1 a 1\n");
    folder.write("snapshots/orphan.txt", "");
    folder
}

#[test]
fn json_report_has_one_object_per_line() {
    let output = mixed().test(&["--format", "json"]);
    let objects: Vec<Value> = output.out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let [ok, differs, wrong, summary] = objects.as_slice() else { panic!("{}", output.out) };
    assert_eq!(ok["type"], "script");
    assert_eq!((&ok["script"], &ok["name"]), (&"scripts/a/ok.txt".into(), &"a/ok".into()));
    assert_eq!((&ok["status"], &ok["exit_code"]), (&"passed".into(), &0.into()));
    assert_eq!((&ok["files"], &ok["stderr"], &ok["accept"]), (&Value::Array(vec![]), &"".into(), &Value::Null));
    assert!(ok["wall_us"].as_u64().unwrap() > 0);
    assert_eq!(differs["accept"], "master test scripts/b/differs.txt --accept");
    assert_eq!(differs["repeat"], "master test scripts/b/differs.txt");
    let file = &differs["files"][0];
    assert_eq!((&file["path"], &file["finding"]), (&"snapshots/b/differs/transcript.txt".into(), &"differs".into()));
    assert_eq!(file["line"], 3);
    assert!(file["difference"].as_str().unwrap().starts_with("@@ -1,8 +1,8 @@\n 0.000000 joinServer 0\n"));
    assert_eq!((&wrong["status"], &wrong["exit_code"]), (&"mistake".into(), &2.into()));
    assert!(wrong["stderr"].as_str().unwrap().contains(&message("suggestion", &["`put`"])));
    assert_eq!(summary["type"], "summary");
    assert_eq!(summary["statuses"], serde_json::json!({"passed": 1, "differs": 1, "mistake": 1}));
    assert_eq!(summary["unreferenced"], serde_json::json!(["snapshots/orphan.txt"]));
    assert_eq!((&summary["scripts"], &summary["exit_code"]), (&3.into(), &output.code.into()));
    assert_eq!(summary["interrupted"], false);
}

#[test]
fn github_annotations_accompany_the_human_report() {
    let output = mixed().test(&["--format", "github"]).out;
    let commands: Vec<_> = output.lines().filter(|line| line.starts_with("::")).collect();
    let [differs, wrong, orphan] = commands.as_slice() else { panic!("{output}") };
    assert!(
        differs.starts_with(
            "::error file=scripts/b/differs.txt,title=differs::snapshots/b/differs/transcript.txt:3: \
             golden file (-) and actual output (+) "
        ),
        "{differs}"
    );
    let commands = "accept: master test scripts/b/differs.txt --accept%0Arepeat: master test scripts/b/differs.txt";
    assert!(differs.ends_with(&format!("%0A{commands}")), "{differs}");
    assert!(differs.contains("%0A+0.000000 put 1 a 100%25,\u{e9}%0A"), "{differs}");
    let why = &format!("error: {}%0A", message("unknown-command", &["`putt`"]));
    assert!(wrong.starts_with(&format!("::error file=scripts/wrong.txt,line=2,title=invalid::{why}")), "{wrong}");
    assert_eq!(wrong.matches("unknown command").count(), 1, "{wrong}");
    assert!(orphan.starts_with("::error file=snapshots/orphan.txt,title=unreferenced::"), "{orphan}");
    let totals = &format!(
        "3 scripts: 1 passed, 1 differs from its golden files, 1 has a script error, 1 golden file {}",
        message("stale-golden-files", &[])
    );
    assert!(output.contains(totals), "{output}");
}

#[test]
fn junit_file_is_written_alongside_another_report() {
    let folder = mixed();
    let output = folder.test(&["--junit", "report.xml"]);
    assert!(output.out.contains("3 scripts: "));
    assert_eq!(output.err, "", "the progress bar is only for terminals");
    let xml = folder.read("report.xml");
    assert!(xml.starts_with("<?xml version=\"1.0\" encoding=\"UTF-8\"?>"), "{xml}");
    for part in [
        "tests=\"4\" ",
        "<testcase name=\"ok\" classname=\"a\" ",
        "<testcase name=\"differs\" classname=\"b\" ",
        "<failure message=\"differs: snapshots/b/differs/transcript.txt: line 3: expected `0.000000 put 1 a 1`, found `0.0",
        "<testcase name=\"wrong\" classname=\"splitbrain\" ",
        "<error message=\"mistake: error: unknown command ",
        "<testcase name=\"snapshots/orphan.txt\" classname=\"unreferenced\"",
    ] {
        assert!(xml.contains(part), "{part}\n{xml}");
    }
}

#[test]
fn a_report_that_cannot_be_written_is_known_before_anything_is_run() {
    let folder = mixed();
    folder.write("folder/file", "");
    for path in ["folder", "folder/file/report.xml"] {
        let output = folder.test(&["--junit", path, "--accept"]);
        assert_eq!((output.code, output.out.as_str()), (4, ""), "{}", output.err);
        assert!(output.err.contains(&format!("could not write {path}: ")), "{}", output.err);
    }
    assert!(!folder.read("snapshots/b/differs/transcript.txt").contains("100%"));
    assert_eq!(folder.names("folder"), ["file"]);
}

/// However much there is to say, and whatever a node writes, the commands are there.
#[test]
fn an_annotation_says_why_first_and_has_room_for_the_commands() {
    const LONGEST: usize = 4096;
    let folder = small_tests(&["a"]);
    folder.write("scripts/a.txt", format!("{SMALL}expect get 1 a == x\n"));
    folder.write("server.sh", "seq -f '%0500g' 1000 >&2\necho 'SyntaxError: no' >&2\nexit 1\n");
    folder.write("scripts/b.txt", format!("run \"sh server.sh\"\n{SMALL}"));
    let output = folder.test(&["--format", "github"]).out;
    for (begin, command) in [
        (
            "::error file=scripts/a.txt,line=5,title=failed::scripts/a.txt:5: `expect get 1 a == x` failed: found the \
             value `1`%0A",
            "a",
        ),
        ("::error file=scripts/b.txt,line=2,title=node fault::SyntaxError: no (s0 died: exit status 1)%0A", "b"),
    ] {
        let line =
            output.lines().find(|line| line.starts_with(begin)).unwrap_or_else(|| panic!("no {begin} in {output}"));
        let message = line.rsplit("::").next().unwrap().replace("%0A", "\n");
        assert!(message.chars().count() <= LONGEST, "{message}");
        let message = message.trim_end_matches("\ndebug: master debug scripts/b.txt");
        assert!(message.ends_with(&format!("\nrepeat: master -v scripts/{command}.txt")), "{message}");
        let cause = message.lines().next().unwrap();
        let cause = cause.trim_start_matches("scripts/a.txt:5: ").split(" (").next().unwrap();
        assert_eq!(message.matches(cause).count(), 1, "{message}");
    }
}

/// A submission that does not even begin: readers that show one line show why.
#[test]
fn the_message_of_junit_is_the_cause_in_the_log_of_a_node() {
    let folder = small_tests(&["a"]);
    folder.write(
        "server.sh",
        "echo 'Traceback (most recent call last):\n  File \"server.py\"\nSyntaxError: no' >&2\nexit 1\n",
    );
    folder.write("scripts/a.txt", format!("run \"sh server.sh\"\n{SMALL}"));
    folder.test(&["--junit", "report.xml", "--suite", "team 7"]);
    let xml = folder.read("report.xml");
    assert!(xml.contains("<failure message=\"node fault: SyntaxError: no (s0 died: exit status 1)\""), "{xml}");
    assert!(xml.contains("<testsuite name=\"team 7\"") && xml.contains("classname=\"team 7\""), "{xml}");
    assert_eq!(folder.test(&["--junit", "report.xml"]).code, 3, "a report of that name is one, too");
}

/// Whatever a server writes to its log is text in each report, and there is not much of it.
#[test]
fn a_failure_is_reported_with_the_end_of_the_logs_and_the_command_that_shows_it() {
    const LONGEST: usize = 10_000;
    let folder = Project::new();
    let words = "::error::mine ##[error]\\n]]><b>&amp;\\033[31m%%0A\\n";
    let log = format!("seq -f '%0500g' 1000 >&2\nprintf '{words}' >&2\n");
    folder.write("server.sh", format!("{log}exec {} --protocol gossip\n", quoted(env!("CARGO_BIN_EXE_server"))));
    folder.write("scripts/a.txt", format!("run \"sh server.sh\"\n{SMALL}expect get 1 a == 2\n"));
    for format in ["github", "human", "json"].into_iter().step_by(one_of(2)) {
        let output = folder.test_command(&["--format", format, "--junit", "report.xml"]).output().unwrap();
        let (out, xml) = (String::from_utf8(output.stdout.clone()).unwrap(), folder.read("report.xml"));
        let [record] = folder.records().try_into().expect("one run failed");
        let show = format!("show {}", shell_word(&record));
        for report in [&out, &xml] {
            assert!(report.contains("::error::mine") && report.replace("&apos;", "'").contains(&show), "{report}");
            assert!(report.len() < LONGEST && !report.contains('\x1b'), "{report}");
        }
        assert!(!out.lines().any(|line| line.starts_with("::error::")), "{out}");
        assert!(xml.contains("]]&gt;&lt;b&gt;&amp;amp;"), "{xml}");
        assert!(format != "github" || out.contains("%250A"), "{out}");
        assert_eq!(out.contains("##[error]"), format != "github", "{out}");
        let shown = folder.output_of(&output);
        assert_eq!(shown.code, 1);
    }
}

/// Where scripts are in a folder of the repository, annotations are at their paths from its root.
#[test]
fn annotations_name_files_from_the_root_of_the_checkout() {
    let folder = Project::new();
    folder.write(".git/HEAD", "");
    folder.write("labs/one/scripts/a.txt", SMALL);
    let mut command = folder.test_command(&["--format", "github", "--scripts", "../one/scripts"]);
    let output = folder.output_of(&command.current_dir(folder.join("labs/one")).output().unwrap());
    assert!(output.out.contains("\n::error file=labs/one/scripts/a.txt,title=new::"), "{}", output.out);
}

#[test]
fn report_overwrites_only_reports() {
    let folder = Project::with_scripts(&[("a.txt", "wait 1s\n")]);
    folder.write("notes.txt", "mine");
    let output = folder.test(&["--junit", "notes.txt"]);
    assert_eq!((output.code, output.out.as_str()), (2, ""), "nothing is run");
    let sentence = "--junit notes.txt: the file exists and is not a `master test` report";
    assert!(output.err.contains(sentence), "{}", output.err);
    assert_eq!(folder.read("notes.txt"), "mine");
    symlink("report.xml", folder.join("link.xml")).unwrap();
    for _ in 0..2 {
        folder.test(&["--junit", "link.xml"]);
        assert!(folder.join("link.xml").is_symlink());
        assert!(folder.read("report.xml").ends_with("</testsuites>\n"));
    }
    let output = folder.test(&["--junit", "/dev/stdout"]);
    assert!(output.out.contains("1 script: ") && output.out.ends_with("</testsuites>\n"), "{}", output.out);
}

#[test]
fn color_is_used_only_when_enabled() {
    let folder = small_tests(&["a"]);
    folder.write("scripts/a.txt", "wait 1s\n");
    let with = |arguments: &[&str], variable: Option<&str>| {
        let mut command = folder.test_command(arguments);
        command.envs(variable.map(|name| (name, "1")));
        folder.output_of(&command.output().unwrap()).out
    };
    assert!(!with(&[], None).contains('\x1b'), "it is no terminal");
    let coloured = with(&["--color", "always"], Some("NO_COLOR"));
    assert!(coloured.contains("\x1b[31m-0.000000 put 1 a 1\x1b[0m"), "{coloured}");
    assert!(with(&[], Some("CLICOLOR_FORCE")).contains('\x1b'));
    assert!(!with(&["--color", "never"], Some("CLICOLOR_FORCE")).contains('\x1b'));
    assert!(!with(&["--color", "always", "--format", "json"], None).contains('\x1b'));
}

#[test]
fn reports_make_their_directories() {
    let folder = small_tests(&["a"]);
    assert_eq!(folder.test(&["--junit", "a/b/report.xml", "--summary", "c/d/summary.md"]).code, 0);
    assert!(folder.has("a/b/report.xml") && folder.has("c/d/summary.md"));
}

#[test]
fn the_tenth_annotation_says_how_many_more_there_are() {
    let cases = [(1, Some("1 more failure;")), (0, None), (3, Some("3 more failures;"))];
    for (orphans, more) in cases.into_iter().step_by(one_of(3)) {
        let folder = Project::new();
        (0..10).for_each(|number| folder.write(format!("scripts/{number}.txt"), "putt\n"));
        (0..orphans).for_each(|number| folder.write(format!("snapshots/gone{number}/transcript.txt"), ""));
        let output = folder.test(&["--format", "github"]).out;
        let annotations: Vec<_> = output.lines().filter(|line| line.starts_with("::error ")).collect();
        assert_eq!(annotations.len(), 10 + orphans, "{output}");
        assert_eq!(output.matches(" more failure").count(), usize::from(more.is_some()), "{output}");
        assert!(more.is_none_or(|more| annotations[9].contains(more)), "{output}");
    }
}

/// The goldens are those of servers that sent no `write_ok`.
#[test]
fn a_new_type_of_message_is_named() {
    let two = "cluster servers=2 clients=1\nput c1 a 1\nput c1 b 1\nget c1 a\n";
    let folder = Project::accepted(&[("a.txt", SMALL), ("b.txt", two)]);
    for (name, new) in [("a", 1), ("b", 2)] {
        let path = format!("snapshots/{name}/transcript.txt");
        let golden = folder.read(&path);
        let (before, end) = golden.rsplit_once(" end: ").unwrap();
        let (count, rest) = end.split_once(' ').unwrap();
        folder.write(&path, format!("{before} end: {} {rest}", count.parse::<u64>().unwrap() - new));
    }
    let output = folder.test(&[]).out;
    let remark =
        "\\ 1 message more than in the golden file; the increase equals the number of `write` or `write_ok` messages\n";
    assert!(output.contains(remark), "{output}");
    assert!(output.contains("\\ the run sent 1 write, 1 write_ok\n"), "{output}");
    let common = "\n2 transcripts differ only in a higher message count; in each, the increase equals the number of \
                  `write_ok` messages\n";
    assert!(output.contains(common), "{output}");
}
