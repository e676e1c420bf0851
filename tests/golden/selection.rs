//! Which scripts are run.

use std::collections::BTreeSet;
use std::os::unix::fs::symlink;

use test_series::one_of;

use crate::support::messages::message;
use crate::support::project::{Project, RunOutput};

/// A script that passes and needs no process.
const EMPTY: &str = "# nothing\n";

/// The names of the scripts that were run, in the order in which they were told of.
fn names(output: &RunOutput) -> Vec<String> {
    let lines = output.out.lines().take_while(|line| !line.is_empty());
    let is_script = |line: &&str| !line.starts_with(' ');
    lines.filter(is_script).map(|line| line.split_whitespace().nth(1).unwrap().to_owned()).collect()
}

#[test]
fn scripts_are_reported_in_byte_order_with_any_number_of_jobs() {
    let folder = Project::accepted(
        &[
            ("b/z.txt", EMPTY),
            ("a/x.txt", EMPTY),
            ("a-b.yaml", "steps: []\n"),
            ("B.txt", "wait 1s\n"),
            ("a/y.yml", "steps: []\n"),
            (".hidden.txt", EMPTY),
            (".hidden/x.txt", EMPTY),
            ("a/note.md", ""),
        ]
        .map(|(name, text)| (name, if text.starts_with("steps") { EMPTY } else { text })),
    );
    for jobs in ["8", "2", "1"].into_iter().step_by(one_of(3)) {
        assert_eq!(names(&folder.test(&["-j", jobs])), ["B", "a-b", "a/x", "a/y", "b/z"]);
    }
}

/// `master` runs them, so nobody may think that they were tested.
#[test]
fn scripts_with_other_extensions_are_listed_until_they_have_a_golden_file() {
    let folder = Project::accepted(&[("ok.txt", EMPTY), ("same.txt", EMPTY)]);
    for (name, text) in [
        ("A.TXT", EMPTY),
        ("b.json", "{\"steps\": []}"),
        ("same.json", "{\"steps\": []}"),
        ("data.json", "{\"a\": 1}"),
        ("README.TXT", "Read me."),
    ] {
        folder.write(format!("scripts/{name}"), text);
    }
    let output = folder.test(&[]);
    assert_eq!((names(&output), output.code), (vec!["ok".to_owned(), "same".to_owned()], 0));
    assert!(output.out.contains("not run: scripts/A.TXT scripts/b.json scripts/same.json; "), "{}", output.out);
    assert_eq!(names(&folder.test(&["--accept", "scripts/A.TXT", "scripts/b.json"])), ["A", "b"]);
    let output = folder.test(&[]);
    assert_eq!((names(&output).join(" "), output.code), ("A b ok same".to_owned(), 0));
    assert!(output.out.contains("not run: scripts/same.json; "), "{}", output.out);
}

#[test]
fn paths_and_filters_select_scripts() {
    let folder = Project::accepted(&[("a/x.txt", EMPTY), ("a/y.txt", EMPTY), ("b/x.txt", EMPTY), ("c.txt", EMPTY)]);
    let absolute = folder.join("scripts/b").display().to_string();
    let cases = [
        (&["scripts/a"][..], &["a/x", "a/y"][..]),
        (&["scripts/a/", "./scripts/c.txt"], &["a/x", "a/y", "c"]),
        (&["scripts/a/../c.txt"], &["c"]),
        (&[&absolute], &["b/x"]),
        (&["scripts"], &["a/x", "a/y", "b/x", "c"]),
        (&["--filter", "/x"], &["a/x", "b/x"]),
        (&["--filter", "/x", "--filter", "c.t"], &["a/x", "b/x", "c"]),
        (&["scripts/a", "--filter", "x."], &["a/x"]),
    ];
    for (arguments, chosen) in cases.into_iter().step_by(one_of(3)) {
        assert_eq!(names(&folder.test(arguments)), chosen, "{arguments:?}");
    }
}

#[test]
fn selection_without_a_script_is_an_error() {
    let folder = Project::with_scripts(&[("a.txt", EMPTY), ("empty/note.md", "")]);
    folder.write("elsewhere/b.txt", EMPTY);
    for (arguments, sentence) in [
        (&["scripts/b.txt"][..], "scripts/b.txt: no such file or directory"),
        (&["scripts/empty"], "scripts/empty: no scripts found; script names must end in .txt, .yaml or .yml"),
        (&["scripts/empty/note.md"], "scripts/empty/note.md: no scripts found"),
        (&["elsewhere"], "elsewhere is outside the scripts directory (scripts)"),
        (&["--filter", "nothing", "--filter", "x."], "no script has `nothing` or `x.` in its path"),
        (&["--scripts", "nowhere"], "nowhere: no such directory"),
        (&["--scripts", "scripts/empty"], "scripts/empty: no scripts found"),
        (&["--shard", "3/2"], "expected a shard I/N"),
        (&["--repeat", "0"], "--repeat"),
        (&["-j", "0"], "--jobs"),
    ] {
        let output = folder.test(arguments);
        assert_eq!((output.code, output.out.as_str()), (2, ""), "{arguments:?}");
        assert!(output.err.contains(sentence), "{arguments:?}: {}", output.err);
    }
}

#[test]
fn scripts_that_differ_only_in_extension_share_a_golden_file() {
    let folder = Project::with_scripts(&[("a/heal.txt", EMPTY), ("a/heal.yaml", EMPTY), ("b.txt", EMPTY)]);
    for arguments in [&[][..], &["scripts/a/heal.txt"], &["--accept"]] {
        let output = folder.test(arguments);
        assert_eq!((output.code, output.out.as_str()), (2, ""), "nothing is run");
        assert!(
            output.err.contains(
                "scripts/a/heal.txt and scripts/a/heal.yaml differ only in their extension, so they would share the \
                 golden directory snapshots/a/heal"
            ),
            "{}",
            output.err
        );
    }
    assert_eq!(folder.test(&["scripts/b.txt", "--accept"]).code, 0, "those that are not meant may");
}

#[test]
fn symlinks_are_followed_except_in_cycles() {
    let folder = Project::with_scripts(&[("a/x.txt", EMPTY)]);
    folder.write("shared/y.txt", EMPTY);
    symlink("../..", folder.join("scripts/a/up")).unwrap();
    symlink(".", folder.join("scripts/self")).unwrap();
    symlink("../../shared", folder.join("scripts/a/shared")).unwrap();
    let output = folder.test(&["--accept", "scripts/a/shared/y.txt"]);
    assert_eq!(names(&output), ["a/shared/y"], "{output:?}");
    // The folder above holds the folder of scripts again: what is in a circle is not entered twice.
    assert!(names(&folder.test(&[])).contains(&"a/x".to_owned()));
}

#[test]
fn shards_cover_each_script_exactly_once() {
    let all: Vec<_> = (0..7).map(|number| format!("{number}.txt")).collect();
    let scripts: Vec<_> = all.iter().map(|name| (name.as_str(), EMPTY)).collect();
    let folder = Project::with_scripts(&scripts);
    let part = |shard: &str| names(&folder.test(&["--shard", shard]));
    let parts = ["1/3", "2/3", "3/3"].map(part);
    assert_eq!(parts[1], ["1", "4"]);
    let union: BTreeSet<_> = parts.into_iter().flatten().collect();
    assert_eq!(union.len(), 7);
    let output = folder.test(&["--shard", "9/9"]);
    assert_eq!(output.code, 0);
    assert!(output.out.contains("0 scripts: nothing to do"), "{}", output.out);
}

#[test]
fn orphaned_golden_files_are_found_in_a_full_run() {
    let folder = Project::accepted(&[("a.txt", EMPTY), ("b.txt", EMPTY)]);
    folder.write("snapshots/gone away/transcript.txt", "");
    folder.write("snapshots/note.txt", "");
    folder.write("snapshots/note.md", "");
    folder.write("snapshots/a/.transcript.txt.left.partial", "");
    for arguments in [&["scripts/a.txt"][..], &["--filter", "txt"], &["--shard", "2/2"]].into_iter().step_by(one_of(2))
    {
        assert_eq!(folder.test(arguments).code, 0, "{arguments:?}");
    }
    for arguments in [&[][..], &["scripts"], &["--accept"], &["--shard", "1/2"]].into_iter().step_by(one_of(3)) {
        let output = folder.test(arguments);
        assert_eq!(output.code, 1, "{arguments:?}");
        assert!(
            output.out.contains(
                "golden files that no script produces:\n  snapshots/gone away/transcript.txt\n  snapshots/note.txt\n  \
                 remove: rm 'snapshots/gone away/transcript.txt' snapshots/note.txt\n"
            ),
            "{}",
            output.out
        );
        assert!(
            output.out.contains(&format!(", 2 golden files {} (", message("stale-golden-files", &[]))),
            "{}",
            output.out
        );
    }
    assert!(folder.has("snapshots/note.txt"), "they are somebody's to remove");
}

#[test]
fn many_orphaned_golden_files_are_counted() {
    let folder = Project::accepted(&[("a.txt", EMPTY)]);
    (10..35).for_each(|number| folder.write(format!("snapshots/{number}/transcript.txt"), ""));
    let output = folder.test(&[]);
    assert!(
        output.out.contains("  snapshots/29/transcript.txt\n  … and 5 more\n  remove: rm snapshots/10/"),
        "{}",
        output.out
    );
    assert!(output.out.contains(" snapshots/29/transcript.txt # and 5 more\n"), "{}", output.out);
    assert!(
        output.out.contains(&format!(", 25 golden files {} (", message("stale-golden-files", &[]))),
        "{}",
        output.out
    );
}

/// In a folder that holds the scripts too, only what stands beside a transcript is a golden.
#[test]
fn unrelated_files_are_not_orphans() {
    let folder = Project::with_scripts(&[("a/x.txt", EMPTY), ("a/transcript.txt", EMPTY)]);
    for path in ["src/main.rs", "notes.txt", "target/debug/out.txt", "a/notes.txt"] {
        folder.write(path, "");
    }
    let here = ["--snapshots", "."];
    assert_eq!(folder.test(&[&here[..], &["--accept"]].concat()).code, 0);
    assert!(folder.has("a/x/transcript.txt"));
    let output = folder.test(&here);
    assert_eq!(output.code, 0, "{}", output.out);
    folder.write("gone/transcript.txt", "");
    folder.write("gone/end.txt", "");
    let output = folder.test(&here);
    assert!(output.out.contains("  remove: rm ./gone/end.txt ./gone/transcript.txt\n"), "{}", output.out);
}

#[test]
fn scripts_inside_the_golden_directory_are_not_orphans() {
    let folder = Project::new();
    folder.write("goldens/mine/x.txt", EMPTY);
    let others = ["--scripts", "goldens/mine/../mine", "--snapshots", "goldens"];
    assert_eq!(folder.test(&[&others[..], &["--accept"]].concat()).code, 0);
    let output = folder.test(&others);
    assert_eq!(output.code, 0, "{}", output.out);
}

#[test]
fn script_and_golden_directories_are_configurable() {
    let folder = Project::new();
    folder.write("mine/a.txt", EMPTY);
    let others = ["--scripts", "mine", "--snapshots", "mine/goldens"];
    let output = folder.test(&others);
    assert!(
        output.out.contains("accept: master test --scripts mine --snapshots mine/goldens mine/a.txt --accept\n"),
        "{}",
        output.out
    );
    assert_eq!(folder.test(&[&others[..], &["--accept"]].concat()).code, 0);
    assert_eq!(folder.test(&others).code, 0, "a golden among scripts is none");
}
