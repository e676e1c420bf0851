//! Tests what `master` says about a script besides its results: counts of equal messages, and notes on what has run.

use std::fs::File;
use std::io::Read as _;

use crate::support::binary::{Run, golden, master_in};
use crate::support::project::{Project, RunOutput};

const CLUSTER: &str = "cluster servers=2 clients=1\n";

/// Runs `master` in memory. `input` names the file that is its standard input.
fn master(folder: &Project, arguments: &[&str], input: Option<&str>) -> RunOutput {
    let mut master = master_in(folder.path());
    master.current_dir(folder.path()).env("TMPDIR", folder.path()).arg("--in-process").args(arguments);
    if let Some(input) = input {
        master.stdin(File::open(folder.join(input)).unwrap());
    }
    folder.output_of(&master.output().unwrap())
}

#[test]
fn equal_messages_of_a_loop_are_printed_once_and_counted() {
    let script = format!("{CLUSTER}put c1 a 1\nrepeat 50\nexpect get c1 a == 2\nrestart s1\nend\n");
    let output = master(&Project::with_scripts(&[("a", &script)]), &["scripts/a"], None);
    assert_eq!(output.code, 1);
    insta::assert_snapshot!(output.err.split("repeat: ").next().unwrap());
}

#[test]
fn different_messages_of_a_loop_are_all_printed() {
    let script = format!("{CLUSTER}repeat 3 as i\nput c1 a $i\nexpect get c1 a == 0\nend\n");
    let output = master(&Project::with_scripts(&[("a", &script)]), &["scripts/a"], None);
    assert_eq!((output.err.matches("failed: scripts/a:4").count(), output.err.matches("occurred").count()), (3, 0));
}

#[test]
fn a_pipe_with_both_outputs_gets_a_warning_once() {
    let folder = Project::with_scripts(&[("a", &format!("{CLUSTER}restart s1\n"))]);
    let (mut reader, writer) = std::io::pipe().unwrap();
    let arguments = ["-v", "--in-process", "scripts/a"];
    master_in(folder.path()).args(arguments).stdout(writer.try_clone().unwrap()).stderr(writer).status().unwrap();
    let mut text = String::new();
    reader.read_to_string(&mut text).unwrap();
    assert_eq!(text.matches("is already running").count(), 1, "{text}");
}

#[test]
fn a_single_run_says_which_of_several_values_it_takes() {
    let script = "param n = 1 | 2\nparam v = a | b\ncluster servers=$n clients=1 protocol=raft,gossip\nput c1 x $v\n";
    let folder = Project::with_scripts(&[("a", script)]);
    let notes = |options: &[&str]| {
        let output = master(&folder, &[options, &["--deny-warnings", "scripts/a"]].concat(), None);
        assert_eq!(output.code, 0, "{output:?}");
        output.err
    };
    insta::assert_snapshot!(notes(&[]));
    assert!(notes(&["--set", "n=2"]).contains("only with v=a;"));
    assert_eq!(notes(&["--set", "n=2", "--set", "v=a", "--protocol", "raft"]), "");
}

#[test]
fn a_redirected_script_is_named_but_its_name_does_not_choose_the_notation() {
    let folder = Project::with_scripts(&[("a.yaml", &format!("{CLUSTER}expect get c1 a == 1\n")), ("b", "heel\n")]);
    assert!(master(&folder, &[], Some("scripts/a.yaml")).err.starts_with("failed: scripts/a.yaml:2: "));
    assert!(master(&folder, &[], Some("scripts/b")).err.contains("--> scripts/b:1:1"));
}

#[test]
fn a_redirected_script_says_when_it_includes_another_file() {
    let folder =
        Project::with_scripts(&[("a", "include setup\nget c1 x\n"), ("setup", &format!("{CLUSTER}put c1 x near\n"))]);
    let missing = master(&folder, &[], Some("scripts/a"));
    folder.write("setup", format!("{CLUSTER}put c1 x far\n"));
    let both = master(&folder, &["--deny-warnings"], Some("scripts/a"));
    assert_eq!((missing.code, both.code, both.out.as_str()), (2, 0, "x:far\n"));
    insta::assert_snapshot!(missing.err + &both.err);

    let named = master(&folder, &["scripts/a"], None);
    assert_eq!((named.out.as_str(), named.err.as_str()), ("x:near\n", ""));
    folder.write("a", folder.read("scripts/a"));
    assert_eq!(master(&folder, &[], Some("a")).err, "");
}

#[test]
fn similar_failures_are_folded_only_within_one_line() {
    let round = "async w$i = put c1 a 1\nexpect not answered w$i for 1s";
    let script = format!("cluster servers=1 clients=1\ninclude b\nrepeat 30 as i\n{round}\nend\n");
    let folder = Project::with_scripts(&[("a", &script), ("b", "expect not alive s1\nexpect not alive s1\n")]);
    let output = golden(&folder.run(&["--in-process", "scripts/a"], ""));
    assert_eq!(output.matches("failed: scripts/a:2:").count(), 2, "{output}");
    assert_eq!(output.matches("failed: scripts/a:5:").count(), 3, "{output}");
    assert!(output.contains("27 more like this failure"), "{output}");
}

#[test]
fn an_empty_log_names_the_command_for_the_replicated_log() {
    let output = golden(&Run::start(&["--in-process"], "cluster servers=3 protocol=raft\nlog s1\n").end());
    assert!(output.contains("`printLog`"), "{output}");
}
