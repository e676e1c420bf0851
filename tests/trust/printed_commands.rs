//! A command that `master` prints does what it promises when it is pasted into a shell.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::process::{Command, Output};

use splitbrain_core::base::{Draw, Rng, ShellCommand, is_printable};
use tempfile::TempDir;
use test_needs::needs;

use crate::support::messages::message;
use crate::support::python::search_path;

/// Names that a shell or an option parser would misread. Some create the file `ran` if they are not quoted.
const NAMES: [&[u8]; 8] =
    [b"test", b"-x", b"a b", b"o'brien", b"a'`touch ran`'b", b"$(touch ran)", b"a\ntouch ran\n", b"caf\xe9"];
const STALE_READ: &str = "cluster servers=2 clients=2\ncut s1 s2\nput c1 KEY 1\nget c2 KEY\nverify linearizable\n";

/// A shell in an empty directory, with `master` on its `PATH`.
struct Shell(TempDir);

impl Shell {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn write(&self, path: impl AsRef<Path>, text: &str) {
        let path = self.0.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// Runs a command line in which `$1` is `argument`, and returns its standard output and standard error.
    fn run(&self, line: &str, argument: &[u8]) -> String {
        let programs = Path::new(env!("CARGO_BIN_EXE_master")).parent().unwrap();
        let mut bash = Command::new("bash");
        bash.args(["-c", line, "bash"]).arg(OsStr::from_bytes(argument)).current_dir(&self.0);
        bash.env("PATH", format!("{}:{}", programs.display(), search_path()));
        let Output { stdout, stderr, .. } = bash
            .env("TMPDIR", self.0.path())
            .env("COLUMNS", "0")
            .env_remove("CI")
            .env_remove("TF_BUILD")
            .output()
            .unwrap();
        assert!(!self.0.path().join("ran").exists(), "`{line}` ran a part of an argument");
        String::from_utf8_lossy(&[stdout, stderr].concat()).into_owned()
    }

    /// Pastes the command that follows `label` in some output, and checks that it prints `expected`.
    #[track_caller]
    fn paste(&self, output: &str, label: &str, expected: &str) {
        let command = output.lines().find_map(|line| line.trim_start().strip_prefix(label));
        let command = command.unwrap_or_else(|| panic!("no `{label}` in:\n{output}"));
        let pasted = self.run(command, b"");
        assert!(pasted.contains(expected), "`{command}` does not print `{expected}`:\n{pasted}");
    }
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
    let directory = tempfile::tempdir().unwrap();
    let output = Command::new("bash").args(["-c", &line]).current_dir(&directory).output().unwrap();
    let read: Vec<_> = output.stdout.strip_suffix(b"\0").unwrap().split(|byte| *byte == 0).collect();
    assert_eq!(read, words);
}

#[needs(bash)]
#[test]
fn the_command_that_explains_a_read_works_for_every_key() {
    for key in ["o'brien", "a'`touch${IFS}ran`'b", "$(touch${IFS}ran)", r"a\'b", "-k"] {
        let shell = Shell::new();
        shell.write("SCRIPT", &STALE_READ.replace("KEY", key));
        shell.paste(&shell.run("master SCRIPT", b""), &format!("{} ", message("cause", &[])), "ERR_KEY");
        let shown = shell
            .run("master show SCRIPT", b"")
            .replace(&format!("{} --why", message("cause", &[])), "why: master show SCRIPT --why");
        shell.paste(&shown, "why: ", "ERR_KEY");
    }
}

#[needs(bash)]
#[test]
#[ignore = "slow"]
fn commands_after_a_failed_run_work_for_every_path() {
    for name in NAMES {
        let shell = Shell::new();
        let script = STALE_READ.replace("KEY", "k");
        shell.write(OsStr::from_bytes(name), &script);
        for line in [r#"master run -- "$1""#, r#"master < "$1""#, r#"master run --out="$1.out" -- "$1""#] {
            shell.paste(&shell.run(line, name), "repeat: ", "not linearizable");
        }
        shell.paste(
            &shell.run(r#"mkdir -- "$1.tmp"; TMPDIR=$PWD/$1.tmp master run -- "$1""#, name),
            "show: ",
            "ERR_KEY",
        );
        shell.paste(&shell.run(r#"master check -- "$1.out""#, name), &format!("{} ", message("cause", &[])), "ERR_KEY");
    }
}

#[needs(bash)]
#[test]
#[ignore = "slow"]
fn commands_of_master_test_work_for_every_directory() {
    for name in NAMES {
        let shell = Shell::new();
        shell.write(Path::new(OsStr::from_bytes(name)).join("a.txt"), "cluster servers=1 clients=1\nput c1 a 1\n");
        let test = r#"master test --scripts="$1" --snapshots="$1.golden""#;
        shell.paste(&shell.run(test, name), "accept: ", "1 script");
        assert!(shell.run(test, name).contains("1 passed"));
        shell.write(Path::new(OsStr::from_bytes(&[name, b".golden"].concat())).join("gone/transcript.txt"), "");
        shell.paste(&shell.run(test, name), "remove: ", "");
        assert!(!shell.run(test, name).contains("remove: "));
    }
}

#[needs(bash)]
#[test]
fn a_script_with_the_name_of_any_subcommand_stays_a_script() {
    let help = Shell::new().run("master help", b"");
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
    for directory in ["cases", "scripts", "scripts/raft", "my cases"] {
        let shell = Shell::new();
        shell.write(format!("{directory}/a.txt"), "cluster servers=1\nexpect alive s1\n");
        let refusal = shell.run(r#"master "$1""#, directory.as_bytes());
        shell.paste(refusal.split('`').nth(3).unwrap(), "", "1 script: ");
    }
}

#[needs(bash)]
#[test]
#[ignore = "slow"]
fn commands_after_a_search_work_for_every_directory() {
    for name in [&b"-x"[..], b"a'`touch ran`'b"] {
        let shell = Shell::new();
        let found = shell.run(r#"master explore --plant gossip-skips-gaps --seeds 1 --out="$1""#, name);
        shell.paste(&found, "show: ", "✗");
    }
}

#[needs(bash)]
#[test]
fn plant_without_a_name_lists_the_bugs() {
    let listed = Shell::new().run("master explore --plant 2>/dev/null; echo $?", b"");
    assert!(listed.ends_with("\n0\n"), "{listed}");
    for bug in splitbrain_explore::planted::BUGS.iter() {
        assert!(listed.lines().any(|line| line.starts_with(bug.name) && line.ends_with(bug.summary)), "{}", bug.name);
    }
}
