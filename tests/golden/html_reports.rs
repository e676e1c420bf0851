//! `--html` and `--summary`: the page and the Markdown for a whole run of tests.

use std::os::unix::fs::symlink;
use std::sync::LazyLock;

use super::termination::{until_started, waiting_project};
use super::{SMALL, small_tests};
use crate::support::binary::{Run, stdout_of};
use crate::support::messages::{assert_output, message};
use crate::support::project::{Project, RunOutput};
use crate::support::text::assert_in_order;

/// A script whose last lines come at 1.25 s.
const LATE: &str = "joinServer 0\njoinClient 1 0\nwait 1250ms\nput 1 a 1\n";

/// Returns scripts of which one passes, one differs, one fails and one has a mistake.
fn mixed() -> Project {
    static LATE_TRANSCRIPT: LazyLock<String> =
        LazyLock::new(|| stdout_of(&Run::start(&["-v", "--in-process"], LATE).end()));
    let folder = small_tests(&["a/ok"]);
    folder.write("scripts/b/differs.txt", LATE);
    folder.write("snapshots/b/differs/transcript.txt", LATE_TRANSCRIPT.replace("s0 a:1", "s0 a:2"));
    folder.write("scripts/fails.txt", format!("{SMALL}expect get 1 a == 2\n"));
    folder.write("scripts/wrong.txt", "joinServer 0\nputt 1 a 1\n");
    folder
}

fn test_with(folder: &Project, (variable, value): (&str, &str), arguments: &[&str]) -> RunOutput {
    folder.output_of(&folder.test_command(arguments).env(variable, value).output().unwrap())
}

#[test]
fn the_index_has_the_verdict_then_the_failures_with_links_to_their_runs() {
    let folder = mixed();
    let output = test_with(&folder, ("SPLITBRAIN_KEEP_MB", "0"), &["--html", "out/report"]);
    assert_eq!((output.code, output.err.as_str()), (2, ""));
    assert_eq!(folder.names("out/report"), ["failure-01-b-differs.html", "failure-02-fails.html", "index.html"]);
    let index = folder.read("out/report/index.html");
    assert_in_order(
        &index,
        &[
            ">✗ 3 of 4 cases did not pass</h1>",
            "✗ differs:</span> scripts/b/differs.txt",
            "expected `= s0 a:2`, found `= s0 a:1`",
            "href=\"failure-01-b-differs.html#t=1.250000\"",
            "<del>-         = s0 a:2\n</del><ins>+         = s0 a:1\n</ins>",
            "master test scripts/b/differs.txt --accept",
            "scripts/fails.txt:5: `expect get 1 a == 2` failed: found the value `1`",
            "href=\"failure-02-fails.html\"",
            "master -v scripts/fails.txt",
            &message("suggestion", &["`put`"]),
            "<details>\n<summary>1 case passed</summary>",
            "a/ok",
        ],
    );
    assert!(!index.contains("<script"));
    assert!(folder.read("out/report/failure-02-fails.html").contains("`expect get 1 a == 2` failed"));
    // The run of a case whose golden differs has no finding of its own.
    assert!(folder.read("out/report/failure-01-b-differs.html").contains("class=\"wrong\">✗ "));
}

#[test]
fn equal_runs_give_equal_bytes() {
    let [one, other] = ["1", "4"].map(|jobs| {
        let folder = mixed();
        folder.test(&["--html", "report", "--summary", "report/summary.md", "-j", jobs]);
        folder.names("report").iter().map(|name| folder.read(format!("report/{name}"))).collect::<Vec<_>>()
    });
    assert_eq!(one.len(), 4);
    assert!(one == other);
}

#[test]
fn earlier_report_is_replaced_and_other_files_stay() {
    let folder = mixed();
    folder.test(&["--html", "report"]);
    folder.write("report/kept.html", folder.read("report/failure-02-fails.html"));
    folder.write("report/failure-notes.html", "mine");
    assert_eq!(folder.test(&["--html", "report", "scripts/a"]).code, 0);
    assert_eq!(folder.names("report"), ["failure-notes.html", "index.html", "kept.html"]);
    assert!(folder.read("report/index.html").contains(">✓ 1 case passed</h1>"));
}

#[test]
fn nothing_is_run_if_a_report_would_replace_a_file_or_cannot_be_written() {
    let folder = Project::with_scripts(&[("a.txt", SMALL)]);
    let mine = "<title>My notes on splitbrain</title>";
    folder.write("site/index.html", mine);
    folder.write("notes/failure-07-x.html", mine);
    folder.write("linked/other", "");
    symlink("other", folder.join("linked/index.html")).unwrap();
    for (option, path, code, error) in [
        ("--html", "site", 2, "--html site/index.html: the file exists and is not a `master test` report"),
        ("--html", "notes", 2, "--html notes/failure-07-x.html: the file exists"),
        ("--html", "linked", 2, "--html linked/index.html: the file exists"),
        ("--html", "site/index.html", 4, "could not create the directory site/index.html: "),
        ("--summary", "site/index.html/summary.md", 4, "could not write site/index.html/summary.md: "),
    ] {
        let output = folder.test(&[option, path, "--accept"]);
        assert_eq!((output.code, output.out.as_str()), (code, ""), "{}", output.err);
        assert!(output.err.contains(error), "{}", output.err);
    }
    assert_eq!([folder.read("site/index.html"), folder.read("notes/failure-07-x.html")], [mine; 2]);
    assert!(!folder.has("snapshots"));
}

#[test]
fn user_text_is_escaped() {
    let name = "<xmp>\"&`| # a";
    let folder = small_tests(&[name]);
    let golden = format!("snapshots/{name}/transcript.txt");
    folder.write(&golden, folder.read(&golden) + "````\n</pre></details><xmp>\x1b[2J\u{202e}\n");
    assert_eq!(folder.test(&["--html", "report", "--summary", "summary.md"]).code, 1);
    let [index, page] = ["index.html", "failure-01-xmp-a.html"].map(|name| folder.read(format!("report/{name}")));
    assert!(!index.contains("<xmp>") && !page.contains("<xmp>"), "{index}");
    assert!(index.contains("-&lt;/pre&gt;&lt;/details&gt;&lt;xmp&gt;\\u{1b}[2J\\u{202e}\n"), "{index}");
    assert_in_order(
        &folder.read("summary.md"),
        &[
            "\n### ✗ differs: `` scripts/<xmp>\"&`| # a.txt ``\n",
            "\n`````diff\n",
            "\n-````\n-</pre></details><xmp>\\u{1b}[2J\\u{202e}\n`````\n",
        ],
    );
}

#[test]
fn many_long_failures_stay_within_the_bounds() {
    let folder = Project::new();
    let golden = format!("{}\n", "<".repeat(300)).repeat(100);
    for number in 10..32 {
        folder.write(format!("scripts/{number}.txt"), "wait 1s\n");
        folder.write(format!("snapshots/{number}/transcript.txt"), &golden);
    }
    folder.test(&["--html", "report", "--summary", "summary.md", "-j", "3"]);
    let names = folder.names("report");
    assert_eq!((names.len(), names[19].as_str()), (21, "failure-20-29.html"));
    let index = folder.read("report/index.html");
    let parts = ["Omitted: the HTML reports of 2 runs", "Omitted: the details of 6 failures", "failure-20-29.html"];
    assert_in_order(&index, &parts);
    assert_in_order(&index, &["31<p", "No HTML report: only the first 20 runs get an HTML report", "… 2 more lines"]);
    assert!(index.len() < 2_020_000, "{}", index.len());
    let summary = folder.read("summary.md");
    assert!(summary.len() <= 256 * 1024 && summary.contains("Omitted because of the size limit: 14 failures."));

    folder.write("summary.md", "x".repeat(1_000_000));
    folder.test(&["--summary", "summary.md", "--filter=/10", "--filter=/11", "--filter=/12"]);
    let summary = folder.read("summary.md");
    assert!(summary.len() <= 1024 * 1024 && summary.contains("Omitted because of the size limit: 2 failures."));
}

#[test]
fn github_summary_is_appended_once_by_default() {
    let folder = mixed();
    folder.write("step.md", "before\n");
    let step = ("GITHUB_STEP_SUMMARY", "step.md");
    test_with(&folder, step, &["scripts/a"]);
    test_with(&folder, step, &["scripts/a", "--format", "github", "--summary", "./step.md"]);
    test_with(&folder, step, &["--format", "github", "--shard", "2/4"]);
    assert_output!(folder.read("step.md"));
    let output = test_with(&folder, ("GITHUB_STEP_SUMMARY", "nowhere/step.md"), &["scripts/a", "--format", "github"]);
    assert_eq!(output.code, 0);
    assert!(output.err.starts_with("warning: GITHUB_STEP_SUMMARY: could not write nowhere/step.md"), "{}", output.err);
}

#[test]
fn a_golden_file_without_a_script_fails_the_suite_and_an_empty_shard_does_not() {
    let folder = small_tests(&["a"]);
    folder.write("snapshots/gone/transcript.txt", "");
    folder.test(&["--html", "report", "--summary", "summary.md"]);
    for report in ["report/index.html", "summary.md"] {
        let parts = [
            &format!("✗ 1 golden file {}", message("stale-golden-files", &[])),
            "remove: rm snapshots/gone/transcript.txt",
        ];
        assert_in_order(&folder.read(report), &parts);
    }
    assert_eq!(folder.test(&["--html", "report", "--shard", "2/2"]).code, 0);
    assert!(folder.read("report/index.html").contains(">✓ No cases to run (shard 2/2)</h1>"));
}

#[test]
fn an_interrupted_suite_reports_the_results_that_it_has() {
    let folder = waiting_project("");

    folder.write("scripts/a.txt", format!("{SMALL}expect get 1 a == 2\n"));
    let runner = folder.test_command(&["--html", "report", "--summary", "summary.md", "-j", "1"]).spawn().unwrap();
    until_started(&folder);
    crate::support::binary::kill(runner.id().cast_signed(), "INT");
    assert_eq!(folder.output_of(&runner.wait_with_output().unwrap()).code, 130);
    let verdict = "✗ Interrupted after 1 of 2 cases";
    assert_in_order(
        &folder.read("report/index.html"),
        &[verdict, "failure-01-a.html", "1 case without a result", "waits"],
    );
    assert_in_order(&folder.read("summary.md"), &[verdict, "scripts/a.txt"]);
}

#[test]
fn the_index_is_written_although_standard_output_was_closed_before_the_end() {
    let folder = waiting_project("");

    let mut runner = folder.test_command(&["--html", "report"]).spawn().unwrap();
    until_started(&folder);
    // No case has ended yet, so the totals are the first line that cannot be written.
    drop(runner.stdout.take());
    crate::support::binary::kill(runner.id().cast_signed(), "HUP");
    assert!(!runner.wait().unwrap().success());
    assert!(folder.read("report/index.html").contains("✗ Interrupted after 0 of 1 case"));
}
