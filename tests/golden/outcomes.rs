//! What becomes of a script, and what is said of it.

use test_needs::needs;
use test_series::one_of;

use super::{SMALL, small_tests};
use crate::support::messages::message;
use crate::support::project::{Project, quoted};
use crate::support::waiting::with_sufficient_limit;

#[test]
fn a_script_without_a_golden_file_is_new_until_it_is_accepted() {
    let folder = Project::with_scripts(&[("a/small.txt", SMALL)]);
    insta::assert_snapshot!(folder.test(&[]).golden(), @r"
    exit code: 1
    stdout:
    new       a/small  [time]

    new: scripts/a/small.txt
      snapshots/a/small/transcript.txt: there is no golden file yet; it would have 8 lines
      accept: master test scripts/a/small.txt --accept
      repeat: master test scripts/a/small.txt

    evidence: 0 checks held; 0 golden files compared; 1 case run on the built-in servers
    1 script: 1 new ([time])
    stderr:
    ");
    assert!(!folder.has("snapshots"), "nothing is written unasked");
    insta::assert_snapshot!(folder.test(&["--accept"]).golden(), @r"
    exit code: 0
    stdout:
    accepted  a/small  [time]
              written snapshots/a/small/transcript.txt

    evidence: 0 checks held; 0 golden files compared; 1 case run on the built-in servers
    1 script: 1 accepted ([time])
    stderr:
    ");
    assert!(folder.read("snapshots/a/small/transcript.txt").starts_with("0.000000 joinServer 0\n"));
    insta::assert_snapshot!(folder.test(&[]).golden(), @r"
    exit code: 0
    stdout:
    ok        a/small  [time]

    evidence: 0 checks held; 1 golden file compared; 1 case run on the built-in servers
    1 script: 1 passed ([time])
    stderr:
    ");
}

#[test]
fn diff_is_shown_with_accept_and_repeat_commands() {
    let folder = small_tests(&["a", "b"]);
    folder.write("scripts/a.txt", SMALL.replace("a 1", "a 2"));
    insta::assert_snapshot!(folder.test(&[]).golden(), @r"
    exit code: 1
    stdout:
    differs   a  [time]
    ok        b  [time]

    differs: scripts/a.txt
      snapshots/a/transcript.txt: golden file (-) and actual output (+) differ
      @@ -1,8 +1,8 @@
       0.000000 joinServer 0
       0.000000 joinClient 1 0
      -0.000000 put 1 a 1
      +0.000000 put 1 a 2
                | success
      -         = s0 a:1
      +         = s0 a:2
       0.002000 printStore 0
      -         | a:1
      +         | a:2
       0.002000 end: 2 messages, 0 lost, 0 in flight
      accept: master test scripts/a.txt --accept
      repeat: master test scripts/a.txt
      show: master show [record]

    evidence: 0 checks held; 2 golden files compared; 2 cases run on the built-in servers
    2 scripts: 1 passed, 1 differs from its golden files ([time])
    stderr:
    ");
}

/// What is only in the end of a line must be seen, and nothing in a golden drives the terminal.
#[test]
fn diff_shows_invisible_characters() {
    let folder = small_tests(&["a"]);
    let golden = folder.read("snapshots/a/transcript.txt");
    folder.write("snapshots/a/transcript.txt", golden.replace("a:1\n", "a:1 \x1b[2J \n").trim_end());
    let output = folder.test(&[]).out;
    assert!(output.contains("\n  -         = s0 a:1 \\u{1b}[2J·\n"), "{output}");
    assert!(output.contains("\\ No newline at end of file\n"), "{output}");
    assert!(!output.contains('\x1b'));
}

#[test]
fn a_golden_file_that_cannot_be_compared_says_why_and_where() {
    let folder = small_tests(&["conflict", "crlf", "latin"]);
    let golden = folder.read("snapshots/crlf/transcript.txt");
    folder.write("snapshots/conflict/transcript.txt", format!("{golden}<<<<<<< HEAD\na\n=======\nb\n>>>>>>> x\n"));
    folder.write("snapshots/crlf/transcript.txt", golden.replace('\n', "\r\n"));
    folder.write("snapshots/latin/transcript.txt", b"0.000000\n\xe9t\xe9\n");
    let output = folder.test(&[]);
    assert_eq!(output.code, 1);
    for sentence in [
        "snapshots/conflict/transcript.txt: golden file has conflict markers at line 9; resolve them, or rerun with \
         --accept\n",
        "snapshots/crlf/transcript.txt: golden file differs only by its CRLF line endings; ",
        "snapshots/latin/transcript.txt: line 2 of the golden file is not valid UTF-8; ",
    ] {
        assert!(output.out.contains(sentence), "{sentence}\n{}", output.out);
    }
    assert_eq!(folder.test(&["--accept"]).code, 0);
    assert_eq!(folder.read("snapshots/conflict/transcript.txt"), golden);
}

/// A script for each way in which a run does not pass, and what it is called.
const BAD: [(&str, &str, &str); 4] = [
    ("mistake.txt", "joinSever 0\n", "invalid"),
    ("fault.txt", "run \"false\"\njoinServer 0\n", "node fault"),
    ("undecided.txt", "joinServer 0\nwait 900000s\nwait 900000s\n", "undecided"),
    ("failed.txt", "cluster servers=2\nwhen s1 sends write to s2: cut s1 s2\n", "failed"),
];

#[needs(ptrace)]
#[test]
fn a_run_that_did_not_pass_is_never_accepted() {
    // What fails is a stabilize over a loss that lets nothing through.
    let failing = "joinServer 0\njoinServer 1\njoinClient 2 0\nbreakConnection 0 1\nput 2 a 1\ncreateConnection 0 1\n\
                   loss 0 1 100%\nstabilize\n";
    let text = |name: &str, script: &'static str| if name == "failed.txt" { failing } else { script };
    let scripts: Vec<_> = BAD.iter().map(|(name, script, _)| (*name, text(name, script))).collect();
    let folder = Project::with_scripts(&scripts);
    std::os::unix::fs::symlink("nowhere", folder.join("scripts/gone.txt")).unwrap();
    let compared = folder.test(&[]);
    let accepting = folder.test(&["--accept"]);
    for output in [&compared, &accepting] {
        for (name, _, words) in BAD.iter().chain([&("gone.txt", "", "invalid")]) {
            assert!(output.out.contains(&format!("\n{words}: scripts/{name}\n")), "{name}\n{}", output.out);
        }
        assert!(
            output.out.contains(&message("suggestion", &["`joinServer`"])),
            "what it said on standard error: {}",
            output.out
        );
        assert!(!output.out.contains("accept: "), "{}", output.out);
        assert!(!output.out.contains("--snapshots"), "how the runner runs it is its own business: {}", output.out);
        assert_eq!(output.code, 2, "the greatest");
    }
    assert!(!folder.has("snapshots"));
    for (name, code) in
        [("undecided", 5), ("failed", 1), ("fault", 3), ("gone", 2), ("mistake", 2)].into_iter().step_by(one_of(5))
    {
        assert_eq!(folder.test(&[&format!("scripts/{name}.txt")]).code, code, "{name}");
    }
}

/// Nothing works, and the run passes: who accepts it is told, and `--strict` does not let it pass.
#[test]
fn unanswered_requests_are_reported_for_a_new_golden_file() {
    let folder = Project::with_scripts(&[("a.txt", "cluster servers=1 clients=1\nkill s1\nput c1 x 1\nput c1 x 2\n")]);
    let line = &format!("unanswered: {}\n", message("unanswered", &["2", "scripts/a.txt:3"]));
    assert!(folder.test(&[]).out.contains(&format!("\n  {line}  accept: ")));
    let strict = folder.test(&["--strict", "--accept"]);
    assert_eq!(strict.code, 5);
    assert!(strict.out.contains(line) && strict.out.contains("\nundecided: scripts/a.txt\n"), "{}", strict.out);
    assert!(strict.out.contains("  repeat: master -v --strict scripts/a.txt\n"), "{}", strict.out);
    assert!(!folder.has("snapshots"));
    let accepted = folder.test(&["--accept"]).out;
    assert!(accepted.starts_with(&format!("accepting a  {line}accepted  a  ")), "{accepted}");
    let objects = folder.test(&["--format", "json", "--junit", "report.xml"]);
    assert_eq!(objects.code, 0);
    assert!(objects.out.contains(r#""unanswered":2,"#), "{}", objects.out);
    assert!(folder.read("report.xml").contains(r#"<property name="unanswered" value="2"/>"#));
}

/// One submission that hangs must not hold up all others.
#[test]
fn a_run_that_hangs_ends_at_its_limit() {
    let folder = Project::with_scripts(&[("hangs.txt", "run \"sleep 100\"\njoinServer 0\n"), ("ok.txt", SMALL)]);
    let step_limit = message("step-limit", &["s0", "{}"]);
    let limits = [
        ("--step-limit", "node fault", step_limit.as_str()),
        (
            "--wall-limit",
            "undecided",
            "the run reached its limit of {} s of real time (--wall-limit) while waiting for s0",
        ),
    ];
    for (option, status, words) in limits.into_iter().step_by(one_of(2)) {
        let (seconds, output) = with_sufficient_limit("ok.txt --accept", |seconds| folder.test(&[option, seconds]).out);
        let words = &words.replace("{}", &seconds);
        assert!(output.contains(&format!("\n{status}: scripts/hangs.txt\n")) && output.contains(words), "{output}");
        assert!(output.contains(&format!("  repeat: master -v {option} {seconds} scripts/hangs.txt\n")), "{output}");
        assert!(
            output.contains(&format!("  accept: master test {option} {seconds} scripts/ok.txt --accept\n")),
            "{output}"
        );
    }
}

#[needs(ptrace)]
#[test]
fn runs_that_differ_from_each_other_are_not_deterministic() {
    let folder = small_tests(&["a"]);
    assert_eq!(folder.test(&["--repeat", "3"]).code, 0);
    folder.write("scripts/b.txt", "run \"sh once.sh\" share=.\njoinServer 0\n");
    let server = format!("exec {} --protocol gossip\n", quoted(env!("CARGO_BIN_EXE_server")));
    folder.write("once.sh", format!("if [ -e {0} ]; then exit 1; fi\n: > {0}\n{server}", quoted(folder.join("mark"))));
    let output = folder.test(&["--repeat", "2", "--accept"]);
    assert_eq!(output.code, 1, "{output:?}");
    assert!(
        output.out.contains(
            "scripts/b.txt: run 1 and run 2 differ: the first exited with code 0, and the second exited with code 3"
        ),
        "{}",
        output.out
    );
    assert!(output.out.contains("repeat: master test scripts/b.txt --repeat 2\n"), "{}", output.out);
    assert!(!folder.has("snapshots/b"));
}

/// Each run passes against its golden, whatever the node draws.
#[test]
fn passing_runs_are_not_reported_as_nondeterministic() {
    let draws = "echo \"node $$\" >&2; exec \"$1\" --protocol gossip";
    let folder = Project::new();
    folder.write("node.sh", draws);
    let script = format!("run \"sh node.sh {}\"\njoinServer 0\nlog 0\n", quoted(env!("CARGO_BIN_EXE_server")));
    folder.write("scripts/a.txt", script);
    assert_eq!(folder.test(&["--accept", "--golden", "printed"]).code, 0);
    let differs = folder.test(&["--repeat", "2"]);
    assert!(differs.out.contains("\nnot deterministic: scripts/a.txt\n"), "{}", differs.out);
    folder.write("snapshots/a/transcript.txt", "# printed lines only\n# with holes\nnode *\n");
    let output = folder.test(&["--repeat", "2"]);
    assert_eq!(output.code, 0, "{}", output.out);
}

#[test]
fn wildcards_match_only_their_part_of_the_output() {
    let folder = small_tests(&["a"]);
    let golden = "# with holes\n0.000000 joinServer 0\n0.000000 joinClient 1 0\n* put 1 a {value}\n         | success\n\
                  # what comes when is free\n# unordered\n         | a:{value}\n         = s0 a:{value}\n\
                  0.002000 printStore 0\n# end\n0.002000 end: * messages, 0 lost, 0 in flight\n";
    folder.write("snapshots/a/transcript.txt", golden);
    assert_eq!(folder.test(&[]).code, 0, "{}", folder.test(&[]).out);
    folder.write("scripts/a.txt", SMALL.replace("printStore 0", "put 1 b 2"));
    let output = folder.test(&[]);
    assert_eq!(output.code, 1);
    assert!(output.out.contains("\n  -         | a:{value}\n"), "{}", output.out);
    assert!(
        output.out.contains("\n            = s0 a:{value}\n"),
        "what matches stands as the golden has it: {}",
        output.out
    );
    assert_eq!(folder.test(&["--accept"]).code, 0);
    let accepted = folder.read("snapshots/a/transcript.txt");
    assert!(accepted.starts_with("# with holes\n") && accepted.contains("* put 1 a {value}\n"), "{accepted}");
    assert_eq!(folder.test(&[]).code, 0);
    folder.write("snapshots/a/transcript.txt", golden.replace("# end\n", ""));
    let output = folder.test(&["--accept"]);
    assert_eq!(output.code, 1);
    let sentence = "golden file with wildcards, line 7: `# unordered` has no matching `# end`";
    assert!(output.out.contains(sentence), "{}", output.out);
}

#[test]
fn accept_is_not_suggested_if_it_would_lose_wildcards() {
    let folder = small_tests(&["a"]);
    let goldens = [&b"# with holes\n<<<<<<< HEAD\n"[..], b"<<<<<<< HEAD\n# with holes\n", b"# with holes\n\xe9\n"];
    for golden in goldens.into_iter().step_by(one_of(3)) {
        folder.write("snapshots/a/transcript.txt", golden);
        for arguments in [&[][..], &["--accept"]] {
            let output = folder.test(arguments);
            assert!(output.code == 1 && output.out.contains(" manually, "), "{output:?}");
            assert!(!output.out.contains("rerun with --accept") && !output.out.contains("accept: "), "{output:?}");
        }
        assert_eq!(std::fs::read(folder.join("snapshots/a/transcript.txt")).unwrap(), golden);
    }
}

/// The node of the second script looks at what the first has left in the runner's folder.
#[needs(grep, ptrace)]
#[test]
fn a_script_that_has_passed_leaves_no_file_to_later_ones() {
    let folder =
        Project::accepted(&[("a.txt", "joinServer 0\njoinClient 1 0\nput 1 a unusual\nget 1 a\nsnapshot end\n")]);
    // The pattern must not match itself, because the node may get a copy of this file.
    folder.write("look.sh", "echo \"$(grep -rl 'unusua[l]' \"$1\" | wc -l) files are left\" >&2\nexit 1\n");
    let temporary = quoted(folder.temporary());
    folder.write("scripts/b.txt", format!("run \"sh look.sh {temporary}\" share=\"{temporary}\"\njoinServer 0\n"));
    let output = folder.test(&["-j", "1"]).out;
    assert!(output.contains("| 0 files are left"), "{output}");
}
