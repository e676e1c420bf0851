//! Tests `master fmt`: scripts are formatted as lines and as YAML, and keep their meaning.

use std::fs;
use std::path::Path;
use std::process::Output;

use splitbrain_commands::{Script, TABLE, listed_protocols};
use splitbrain_core::base::limits;
use splitbrain_script as script;
use splitbrain_script::{Notation, Source};
use test_series::one_of;

use crate::support::binary::{Run, golden, master_in};
use crate::support::files::scripts;
use crate::support::manual::Page;
use crate::support::messages::{assert_output, message};
use crate::support::project::{Project, RunOutput};

fn read(name: &str, text: &str) -> Script {
    let source = Source::from_bytes(name, text.as_bytes().to_vec()).unwrap();
    script::parse(&TABLE, &source).unwrap_or_else(|mistakes| panic!("{text}\n{mistakes}"))
}

fn canonical(script: &Script) -> Vec<String> {
    script.statements.iter().map(script::Statement::canonical).collect()
}

fn formatted(arguments: &[&str], script: &str) -> String {
    let output: Output = Run::start(arguments, script).end();
    assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn every_script_round_trips_in_both_notations() {
    for (path, text) in scripts().into_iter().step_by(one_of(24)) {
        let name = path.display().to_string();
        let script = read(&name, &text);
        for notation in Notation::ALL {
            let printed = script::print(&script, notation);
            let again = read("printed", &printed);
            assert_eq!(canonical(&again), canonical(&script), "{name}\n{printed}");
            assert_eq!(again.remarks, script.remarks, "{name}\n{printed}");
            assert_eq!(script::print(&again, notation), printed, "{name}");
        }
    }
}

const LINES: &str = "# What it shows.\ncluster servers=3 clients=2 // of three\n\nasync a = put c1 x 1\nawait a\n\
                     when s1 sends write to s2: cut s1 s2\npar\nput c1 y 2\nkill s1,s2\nend\npartition s1 | s2 s3\n\
                     c1: put 'a b' [1, \"it's\"]\nrun \"python3 a.py \\\"x\\\"\"\n# The end.\n";

#[test]
fn lines_become_yaml() {
    let script = LINES.replace("run \"python3 a.py \\\"x\\\"\"\n", "");
    assert_output!(formatted(&["fmt", "--to", "yaml"], &script));
}

#[test]
fn yaml_becomes_lines() {
    let yaml = "# What it shows.\ncluster:\n  servers: 2\n  clients: 1 # one\nnetwork:\n  - delay: {messages: s1 -> s2, delay: 5ms}\n\
                steps:\n  - put: {client: c1, key: x, value: 1}\n\n  - at: {console: s1, line: printBlockchain} # there\n";
    assert_output!(formatted(&["fmt", "--to", "lines"], yaml));
}

#[test]
fn notation_is_kept_by_default() {
    assert_eq!(formatted(&["fmt"], "cluster(servers=2)\nkill  s1\n"), "cluster(servers=2)\nkill s1\n");
    for arguments in [&["fmt"][..], &["fmt", "--to", "yaml"]] {
        assert_eq!(formatted(arguments, "steps:  [joinServer: 0]\n"), "steps: [joinServer: 0]\n");
    }
    assert_eq!(formatted(&["fmt", "--to", "yaml"], "{\"steps\": [\"heal\"]}"), "steps:\n  - heal\n");
}

#[test]
fn a_script_with_errors_is_not_written() {
    let output = Run::start(&["fmt", "--to", "yaml"], "joinServer 0\nput 1 x\n").end();
    assert_eq!((output.status.code(), output.stdout.as_slice()), (Some(2), b"".as_slice()), "{}", golden(&output));
}

#[test]
fn a_script_is_written_in_place() {
    let folder = Project::new();
    let path = folder.join("a.txt");
    let run = |arguments: &[&str]| Run::begin(master_in(folder.path()).args(arguments), "").end();
    fs::write(&path, "\u{feff}kill( 0 ) // why\r\n").unwrap();
    assert_eq!(run(&["fmt", "--write", "a.txt"]).status.code(), Some(2), "it has a mistake, and stays");
    fs::write(&path, "\u{feff}joinServer( 0 ) // why\r\n").unwrap();
    for _ in 0..2 {
        let output = run(&["fmt", "--write", "a.txt"]);
        assert_eq!((output.status.code(), output.stdout.as_slice()), (Some(0), b"".as_slice()), "{}", golden(&output));
        assert_eq!(fs::read_to_string(&path).unwrap(), "joinServer( 0 ) // why\n");
    }
    assert_eq!(run(&["fmt", "--write"]).status.code(), Some(2));
    // The shell empties the file before `master` can read it.
    let mut command = master_in(folder.path());
    let output = command.args(["fmt", "a.txt"]).stdout(fs::File::create(&path).unwrap()).output().unwrap();
    assert_eq!(output.status.code(), Some(2));
    let printed = golden(&output);
    assert!(printed.contains("use `master fmt --write a.txt` to format a file in place"), "{printed}");
}

fn fmt(folder: &Project, line: &str) -> RunOutput {
    folder.output_of(&Run::begin(master_in(folder.path()).arg("fmt").args(line.split(' ')), "").end())
}

#[test]
fn the_scripts_of_the_repository_and_of_the_readme_are_formatted() {
    let paths = scripts().into_iter().step_by(one_of(16)).map(|(path, _)| Path::new("scripts").join(path));
    let mut master = master_in(env!("CARGO_MANIFEST_DIR").as_ref());
    let output = Run::begin(master.args(["fmt", "--check"]).args(paths), "").end();
    let printed = golden(&output);
    // An included file that is not formatted is only a warning.
    assert!(output.status.success() && !printed.contains("not formatted"), "{printed}");
    let sessions = Page::read("README.md").blocks("console");
    let shown = sessions.iter().flat_map(|session| session.split("$ ")).filter_map(|part| part.strip_prefix("cat "));
    let scripts: Vec<_> = shown.filter_map(|part| part.split_once('\n')).collect();
    assert!(!scripts.is_empty());
    for (name, script) in scripts {
        assert_eq!(formatted(&["fmt"], script), script, "{name}");
    }
}

#[test]
fn a_directory_stands_for_its_scripts() {
    let untidy = "wait  1s\n";
    let folder = Project::with_scripts(&[
        ("a.txt", untidy),
        ("b/c.yaml", "steps:  [heal]"),
        ("d.py", untidy),
        (".e.txt", untidy),
    ]);
    folder.write("snapshots/a/transcript.txt", "0.000000 wait 1s\n");
    let output = fmt(&folder, "--check scripts");
    assert_eq!(
        (output.code, output.out.as_str()),
        (1, "not formatted: scripts/a.txt\nnot formatted: scripts/b/c.yaml\n")
    );
    for (line, code) in [("scripts", 2), ("--check .", 1), ("--write scripts", 0), ("--check .", 0)] {
        assert_eq!(fmt(&folder, line).code, code, "{line}");
    }
    assert_eq!(["a.txt", "d.py"].map(|name| folder.read(format!("scripts/{name}"))), ["wait 1s\n", untidy]);
}

#[test]
fn a_check_of_nothing_does_not_pass() {
    let folder = Project::with_scripts(&[("notes.md", "")]);
    for (line, error) in [("--check", "is empty"), ("--check -", "is empty"), ("--check scripts", "no scripts found")] {
        let output = fmt(&folder, line);
        assert!(output.code == 2 && output.err.contains(error), "{line}: {output:?}");
    }
    assert_eq!(formatted(&["fmt", "--check"], "wait 1s\n"), "");
}

#[test]
fn an_included_file_is_formatted_with_its_script() {
    let script = "param v = 3\ncluster servers=1 clients=1\ninclude part.txt\n";
    let folder = Project::with_scripts(&[("a.txt", script), ("part.txt", "  c1: put k $v\nget  c1 k\n")]);
    let output = fmt(&folder, "--write scripts/part.txt");
    assert!(output.code == 2 && output.err.contains("name the including script too"), "{output:?}");
    let output = fmt(&folder, "--check scripts/a.txt scripts/part.txt");
    assert_eq!((output.code, output.out.as_str()), (1, "not formatted: scripts/part.txt\n"));
    assert_eq!(["--check scripts", "--write scripts"].map(|line| fmt(&folder, line).code), [1, 0]);
    assert_eq!(folder.read("scripts/part.txt"), "c1: put k $v\nget c1 k\n");
}

#[test]
fn a_result_with_another_meaning_is_not_written() {
    // With its indentation, the line would exceed the limit. Wide characters reach it with less to parse.
    let comment = "🦀".repeat((limits::SCRIPT_LINE_BYTES - "heal # x".len()) / "🦀".len());
    let long = format!("repeat 1\nheal # x{comment}\nend\n");
    let included = format!("kill s1\n{long}");
    let alone = [("a.txt", long.as_str())];
    let with_include = [("c.txt", included.as_str()), ("a.txt", "joinServer 1\ninclude c.txt\n")];
    for files in [&alone[..], &with_include].into_iter().step_by(one_of(2)) {
        let folder = Project::with_scripts(files);
        let output = fmt(&folder, "--write scripts");
        assert_eq!(output.code, 2);
        let (file, text) = files[0];
        let error = format!("{file} is left as it is, because the result would change the meaning of scripts/a");
        assert!(output.err.contains(&error), "{}", output.err);
        assert!(folder.read(format!("scripts/{file}")) == text);
    }
}

#[test]
fn a_conversion_that_would_lose_something_is_refused() {
    for (name, text, to, error) in [
        ("a.yaml", "steps: [heal]\n", "lines", "`master fmt --to lines scripts/a.yaml > scripts/a.txt`"),
        ("a.json", "{\"steps\": [\"heal\"]}\n", "lines", "would still read it as yaml"),
        ("a.txt", "steps: [exit, heal]\n", "lines", "losing this step"),
        ("a.txt", "cluster servers=1 clients=1\nc1: put k $v\n", "yaml", "what `$` means"),
        ("a.txt", "cluster: {servers: 1, clients: 1}\nsteps:\n- c1: put k $v\n", "lines", "what `$` means"),
    ] {
        let folder = Project::with_scripts(&[(name, text)]);
        let output = fmt(&folder, &format!("--write --to {to} scripts/{name}"));
        assert!(output.code == 2 && output.err.contains(error), "{text}: {output:?}");
        assert_eq!(folder.read(format!("scripts/{name}")), text);
    }
}

#[test]
fn a_conversion_keeps_the_text_of_comments() {
    let lines = "#### Section\n#   indented\n#tight\ncluster servers=1 clients=1\nput c1 home $HOME #  why\n";
    let folder = Project::with_scripts(&[("a.txt", lines)]);
    assert_eq!(fmt(&folder, "--write --to yaml scripts/a.txt").code, 0);
    assert!(folder.read("scripts/a.txt").contains("steps:"));
    assert_eq!(fmt(&folder, "--to lines scripts/a.txt").out, lines);
}

#[test]
fn input_notation_can_be_specified() {
    // `--format` has priority over the form that the text seems to have. As lines, this document is a mistake.
    let output_for = |arguments: &[&str]| golden(&Run::start(arguments, "steps: [stabilize]\n").end());
    assert!(output_for(&["--format", "lines"]).contains(&message("unknown-command", &["`steps:`"])));
    assert!(output_for(&["--format", "yaml"]).contains("exit code: 0"), "{}", output_for(&["--format", "yaml"]));
    let output_for = output_for(&["-v", "--format", "yaml"]);
    assert!(output_for.contains("repeat: master --transcript --format yaml"), "{output_for}");
}

/// The transcript of a script does not depend on whether it is written as lines or as YAML.
#[test]
fn every_script_in_yaml_gives_the_transcript_that_it_gives_in_lines() {
    let folder = Project::new();
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    for (path, text) in scripts().into_iter().step_by(one_of(160)) {
        let name = path.display().to_string();
        let yaml = folder.join("script.yaml");
        let script = read(&name, &text);
        fs::write(&yaml, script::print(&script, Notation::Yaml)).unwrap();
        let (yaml, taken) = (yaml.display().to_string(), folder.join("snapshots").display().to_string());
        // A run in memory prints the same, and is faster.
        let output = Run::start(&["--in-process", "--transcript", "--snapshots", &taken, "--accept", &yaml], "").end();
        let mut golden = root.join("snapshots").join(path.with_extension(""));
        // A script for several protocols was run under the first one.
        if let [first, _, ..] = listed_protocols(&script.statements).as_slice() {
            golden.push(first.name);
        }
        let expected = fs::read_to_string(golden.join("transcript.txt"));
        assert_eq!(String::from_utf8(output.stdout).unwrap(), expected.unwrap(), "{name}");
    }
}
