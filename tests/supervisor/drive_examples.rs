//! Runs the examples in `examples/drive`, each also with its bug, and compares them with
//! `docs/programs/existing-tests.md`.

use std::fs;
use std::path::{Path, PathBuf};

use test_needs::needs;

use super::disk_examples::run;
use crate::support::binary::golden;
use crate::support::files::files_below;
use crate::support::manual::Page;

const PAGE: &str = "docs/programs/existing-tests.md";

fn example(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/drive").join(path)
}

/// Returns the trace hash of a script, which must pass without warnings.
#[track_caller]
fn trace_hash(directory: &Path, script: &str) -> String {
    let output = run(directory, &["--time", "virtual", "--deny-warnings", "--trace-hash", script], "");
    let text = golden(&output);
    assert!(output.status.success(), "{text}");
    text.lines().find_map(|line| line.strip_prefix("trace hash: ")).expect("the hash is printed").to_owned()
}

/// Asserts that an example has one trace hash in three runs, fails with `symptom` under `bug`, and leaves no files.
#[track_caller]
fn assert_repeats_and_finds(name: &str, bug: &str, symptom: &str) {
    let directory = example(name);
    let script = format!("{name}.txt");
    let files = files_below(&directory);
    let first = trace_hash(&directory, &script);
    for _ in 0..2 {
        assert_eq!(trace_hash(&directory, &script), first);
    }

    let broken = run(&directory, &["--time", "virtual", "--set", &format!("bug={bug}"), &script], "");
    let text = golden(&broken);
    assert!(broken.status.code() == Some(1) && text.contains(symptom), "{text}");
    assert_eq!(files_below(&directory), files);
}

#[needs("/usr/bin/pytest", "/usr/bin/python3 with redis", "redis-server", ptrace)]
#[test]
#[ignore = "slow"]
fn pytest_repeats_and_finds_a_double_deposit() {
    assert_repeats_and_finds("pytest", "new-id", "assert 20 == 10");
}

#[needs(go, etcd, ptrace)]
#[test]
#[ignore = "slow"]
fn go_test_repeats_and_finds_a_stale_read() {
    assert_repeats_and_finds("go", "stale-reads", "got \"blue\"");
}

#[needs(java, javac, "redis-server", ptrace)]
#[test]
#[ignore = "slow"]
fn junit_repeats_and_finds_a_late_response() {
    assert_repeats_and_finds("junit", "reuse", "expected:<7> but was:<101>");
}

#[test]
fn the_guide_quotes_the_examples() {
    for (file, language, text) in [
        ("pytest/pytest.txt", "text", "pytest -v"),
        ("pytest/test_wallet.py", "python", "def order"),
        ("go/go.txt", "text", "go test"),
        ("go/settings_test.go", "go", "func order"),
        ("junit/junit.txt", "text", "JUnitCore"),
        ("junit/CountersTest.java", "java", "void order"),
    ] {
        let source = fs::read_to_string(example(file)).unwrap();
        assert!(source.contains(Page::read(PAGE).block(language, text)), "the guide differs from {file}");
    }
}
