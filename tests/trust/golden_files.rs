//! Golden files are compared with the present output, and such a comparison compares something.

use std::fs;
use std::path::Path;

use test_needs::needs;

use crate::support::files::files_below;
use crate::support::project::Project;

const SCRIPT: &str = "scripts/e520f5e6/snapshot.txt";
const DIRECTORY: &str = "snapshots/e520f5e6/snapshot";

/// Returns a project whose golden files the commit in their path wrote. Its servers chose another leader than ours do.
fn released() -> Project {
    let (folder, source) = (Project::new(), Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/golden"));
    for path in files_below(&source) {
        folder.write(path.to_str().unwrap(), fs::read(source.join(&path)).unwrap());
    }
    folder
}

/// Runs `master` with a script on standard input. Returns the exit code and standard error.
fn master(folder: &Project, arguments: &[&str], script: &str) -> (i32, String) {
    let output = folder.run(arguments, script);
    (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn released_golden_files_give_a_diff_until_they_are_accepted() {
    let folder = released();
    // Users have committed this file, which 0.1.3 wrote beside golden files.
    folder.write(format!("{DIRECTORY}/.revisions"), "1 end.txt\n");
    let output = folder.test(&[]);
    assert_eq!(output.code, 1, "{output:?}");
    for line in ["-         ~ leader: s3\n", "+         ~ leader: s1\n", "-s3: store of 1 key\n"] {
        assert!(output.out.contains(line), "{}", output.out);
    }
    assert_eq!(folder.test(&["--accept"]).code, 0);
    assert_eq!(folder.test(&[]).code, 0);
    let new = Project::accepted(&[("e520f5e6/snapshot.txt", &folder.read(SCRIPT))]);
    for file in ["transcript.txt", "end.txt"] {
        let path = format!("{DIRECTORY}/{file}");
        assert_eq!(folder.read(&path), new.read(&path));
    }
}

#[test]
fn the_snapshots_option_fails_on_a_released_snapshot_that_differs() {
    let folder = released();
    let (code, error) = master(&folder, &["--snapshots", DIRECTORY, SCRIPT], "");
    assert!(code == 1 && error.contains("end.txt: golden file (-) and actual output (+) differ"), "{error}");
    assert_eq!(master(&folder, &["--snapshots", DIRECTORY, "--accept", SCRIPT], "").0, 0);
    assert_eq!(master(&folder, &["--snapshots", DIRECTORY, SCRIPT], "").0, 0);
}

#[test]
fn the_snapshots_option_says_what_it_did_not_compare() {
    let folder = Project::new();
    folder.write("golden/script.txt", "# No snapshot.\ncluster servers=1\n");
    let run = |more: &[&str], script: &str| {
        let (code, error) = master(&folder, &[&["--in-process", "--snapshots", "golden"], more].concat(), script);
        let lines = error.lines().filter(|line| !line.starts_with("repeat: ") && !line.contains("master show"));
        format!(
            "{more:?} {script:?}: exit code {code}\n{}",
            lines.map(|line| format!("  {line}\n")).collect::<String>()
        )
    };
    let results = [
        run(&[], "cluster servers=1\n"),
        run(&["--accept"], "cluster servers=1\n"),
        run(&["--accept"], "cluster servers=1\nsnapshot a\nsnapshot b\n"),
        run(&[], ""),
        run(&[], "cluster servers=1\nsnapshot a\n"),
        run(&[], "cluster servers=1\nsnapshot a\nwhen s1 dies: snapshot b\n"),
        run(&["--fail-fast"], "cluster servers=1\nexpect not alive s1\nsnapshot a\n"),
    ];
    insta::assert_snapshot!(results.concat());
}

#[needs(ptrace)]
#[test]
fn a_program_that_must_start_and_a_command_that_must_succeed_are_checks() {
    let script = "run \"sleep 60\" network=ip\ncluster servers=1\nexec s1 \"test -d {data}\"\n";
    let folder = Project::with_scripts(&[("a.txt", script)]);
    folder.write("snapshots/a/transcript.txt", "# printed lines only\n");
    assert_eq!(folder.test(&[]).code, 0);
    folder.write("scripts/a.txt", script.replace("-d", "-f"));
    assert_eq!(folder.test(&[]).code, 1);
}

#[test]
fn printed_lines_check_nothing_if_the_script_prints_and_expects_nothing() {
    let folder = Project::with_scripts(&[("a.txt", "cluster servers=1\n")]);
    let checks_nothing = |arguments: &[&str]| {
        let output = folder.test(arguments);
        output.code == 1 && output.out.contains("`# printed lines only` checks nothing here")
    };
    assert!(checks_nothing(&["--accept", "--golden", "printed"]) && !folder.has("snapshots/a"));
    folder.write("snapshots/a/transcript.txt", "# printed lines only\n");
    assert!(checks_nothing(&[]));
    folder.write("scripts/a.txt", "cluster servers=1\nexpect alive s1\n");
    assert_eq!(folder.test(&[]).code, 0);
}
