//! A command that `master` prints does what it promises when it is pasted into a shell.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::process::{Command, Output};

use splitbrain_core::base::{Draw, Rng, ShellCommand, is_printable};
use test_needs::needs;

use crate::support::binary::path_with_programs;
use crate::support::messages::message;
use crate::support::project::Project;
use crate::support::sampling::staggered;

/// Names that a shell or an option parser would misread. Some create the file `ran` if they are not quoted.
const NAMES: [&[u8]; 8] =
    [b"test", b"-x", b"a b", b"o'brien", b"a'`touch ran`'b", b"$(touch ran)", b"a\ntouch ran\n", b"caf\xe9"];
const STALE_READ: &str = "cluster servers=2 clients=2\ncut s1 s2\nput c1 KEY 1\nget c2 KEY\nverify linearizable\n";

/// Runs a command line with `master` on its `PATH` and `argument` as `$1`, and returns all its output.
fn bash(project: &Project, line: &str, argument: &[u8]) -> String {
    let mut bash = project.command("bash");
    bash.args(["-c", line, "bash"]).arg(OsStr::from_bytes(argument));
    bash.env("PATH", path_with_programs());
    let Output { stdout, stderr, .. } = bash.output().unwrap();
    assert!(!project.has("ran"), "`{line}` ran a part of an argument");
    String::from_utf8_lossy(&[stdout, stderr].concat()).into_owned()
}

/// Pastes the command that follows `label` in some output, and checks that it prints `expected`.
#[track_caller]
fn paste(project: &Project, output: &str, label: &str, expected: &str) {
    let command = output.lines().find_map(|line| line.trim_start().strip_prefix(label));
    let command = command.unwrap_or_else(|| panic!("no `{label}` in:\n{output}"));
    let pasted = bash(project, command, b"");
    assert!(pasted.contains(expected), "`{command}` does not print `{expected}`:\n{pasted}");
}

#[needs(bash)]
#[test]
fn bash_reads_random_arguments_back() {
    const PIECES: [&[u8]; 26] = [
        b"a",
        b"1",
        b" ",
        b"'",
        b"\"",
        b"\\",
        b"`",
        b"$",
        b"(",
        b")",
        b"!",
        b"^",
        b"*",
        b"~",
        b"#",
        b";",
        b"&",
        b"{a,b}",
        b"=",
        b"-",
        b"\n",
        b"\t",
        b"\x1b",
        b"\xff",
        "é".as_bytes(),
        "\u{202e}".as_bytes(),
    ];
    let mut rng = Rng::new(Draw::of(1));
    let mut word = || (0..rng.below(7)).flat_map(|_| rng.one_of(&PIECES)).copied().collect::<Vec<u8>>();
    let words: Vec<_> = (0..3_000).map(|_| word()).collect();
    let line =
        ShellCommand::new(r"printf '%s\0'").arguments(words.iter().map(|word| OsStr::from_bytes(word))).to_string();
    assert!(line.chars().all(is_printable));
    let directory = Project::new();
    let output = Command::new("bash").args(["-c", &line]).current_dir(&directory).output().unwrap();
    let read: Vec<_> = output.stdout.strip_suffix(b"\0").unwrap().split(|byte| *byte == 0).collect();
    assert_eq!(read, words);
}

#[needs(bash)]
#[test]
fn the_command_that_explains_a_read_works_for_every_key() {
    let keys = ["o'brien", "a'`touch${IFS}ran`'b", "$(touch${IFS}ran)", r"a\'b", "-k"];
    for key in staggered(keys, 5, 1) {
        let project = Project::new();
        project.write("SCRIPT", STALE_READ.replace("KEY", key));
        paste(&project, &bash(&project, "master SCRIPT", b""), &format!("{} ", message("cause", &[])), "ERR_KEY");
        let shown = bash(&project, "master show SCRIPT", b"")
            .replace(&format!("{} --why", message("cause", &[])), "why: master show SCRIPT --why");
        paste(&project, &shown, "why: ", "ERR_KEY");
    }
}

#[needs(bash)]
#[test]
#[ignore = "slow"]
fn commands_after_a_failed_run_work_for_every_path() {
    for name in NAMES {
        let project = Project::new();
        let script = STALE_READ.replace("KEY", "k");
        project.write(OsStr::from_bytes(name), &script);
        for line in [r#"master run -- "$1""#, r#"master < "$1""#, r#"master run --out="$1.out" -- "$1""#] {
            paste(&project, &bash(&project, line, name), "repeat: ", "not linearizable");
        }
        paste(
            &project,
            &bash(&project, r#"mkdir -- "$1.tmp"; TMPDIR=$PWD/$1.tmp master run -- "$1""#, name),
            "show: ",
            "ERR_KEY",
        );
        paste(
            &project,
            &bash(&project, r#"master check -- "$1.out""#, name),
            &format!("{} ", message("cause", &[])),
            "ERR_KEY",
        );
    }
}

#[needs(bash)]
#[test]
fn commands_of_master_test_work_for_every_directory() {
    for name in staggered(NAMES, 8, 4) {
        let project = Project::new();
        project.write(Path::new(OsStr::from_bytes(name)).join("a.txt"), "cluster servers=1 clients=1\nput c1 a 1\n");
        let test = r#"master test --scripts="$1" --snapshots="$1.golden""#;
        paste(&project, &bash(&project, test, name), "accept: ", "1 script");
        assert!(bash(&project, test, name).contains("1 passed"));
        project.write(Path::new(OsStr::from_bytes(&[name, b".golden"].concat())).join("gone/transcript.txt"), "");
        paste(&project, &bash(&project, test, name), "remove: ", "");
        assert!(!bash(&project, test, name).contains("remove: "));
    }
}

#[needs(bash)]
#[test]
fn a_script_with_the_name_of_any_subcommand_stays_a_script() {
    let help = bash(&Project::new(), "master help manual cli", b"");
    let listed = help.split("Commands:\n").nth(1).unwrap().lines().take_while(|line| !line.is_empty());
    let names: Vec<_> = listed.filter_map(|line| line[2..].split(' ').next()).filter(|name| !name.is_empty()).collect();
    assert!(names.contains(&"test"), "{help}");
    for name in names {
        assert_eq!(ShellCommand::new("master").script(name).to_string(), format!("master ./{name}"));
    }
}

#[needs(bash)]
#[test]
fn the_hint_for_a_directory_runs_its_scripts() {
    for directory in staggered(["cases", "scripts", "scripts/raft", "my cases"], 2, 1) {
        let project = Project::new();
        project.write(format!("{directory}/a.txt"), "cluster servers=1\nexpect alive s1\n");
        let refusal = bash(&project, r#"master "$1""#, directory.as_bytes());
        paste(&project, refusal.split('`').nth(3).unwrap(), "", "1 script: ");
    }
}

#[needs(bash)]
#[test]
#[ignore = "slow"]
fn commands_after_a_search_work_for_every_directory() {
    for name in [&b"-x"[..], b"a'`touch ran`'b"] {
        let project = Project::new();
        let found = bash(&project, r#"master explore --plant gossip-skips-gaps --seeds 1 --out="$1""#, name);
        paste(&project, &found, "show: ", "✗");
    }
}

#[needs(bash)]
#[test]
fn plant_without_a_name_lists_the_bugs() {
    let listed = bash(&Project::new(), "master explore --plant 2>/dev/null; echo $?", b"");
    assert!(listed.ends_with("\n0\n"), "{listed}");
    for bug in splitbrain_explore::planted::BUGS.iter() {
        assert!(listed.lines().any(|line| line.starts_with(bug.name) && line.ends_with(bug.summary)), "{}", bug.name);
    }
}
