//! `master init`.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use test_needs::needs;

use super::SMALL;
use super::github_job::{Job, value};
use crate::support::manual::Page;
use crate::support::project::{Project, RunOutput};

const WORKFLOW: &str = ".github/workflows/splitbrain.yml";
/// `init` does not contact its source.
const SOURCE: &str = "https://localhost/splitbrain.git";

fn master(folder: &Project, arguments: &[&str]) -> RunOutput {
    let mut master = Command::new(env!("CARGO_BIN_EXE_master"));
    folder.output_of(&master.args(arguments).current_dir(folder.path()).output().unwrap())
}

fn init(folder: &Project, arguments: &[&str]) -> i32 {
    master(folder, &[&["init"], arguments].concat()).code
}

/// Returns a directory that is the root of a repository, whatever is above it.
fn repository(scripts: &[(&str, &str)]) -> Project {
    let folder = Project::with_scripts(scripts);
    folder.write(".git/HEAD", "");
    folder
}

#[test]
fn the_first_test_passes_and_the_workflow_is_that_of_the_guide() {
    let folder = repository(&[]);
    assert_eq!(init(&folder, &["--source", SOURCE]), 0);
    let output = folder.test(&["--strict", "--deny-warnings"]);
    assert_eq!(output.code, 0, "update src/bin/master/subcommands/init: {}", output.out);
    assert_eq!(master(&folder, &["fmt", "--check", "scripts"]).code, 0);
    let workflow = folder.read(WORKFLOW);
    let commit = value(&workflow, "SPLITBRAIN_REV");
    let version = master(&folder, &["--version"]).out;
    assert_eq!(commit, version.trim().split_once(" commit ").map_or("", |(_, commit)| commit));
    let in_guide = Page::read("docs/writing/ci.md").block("yaml", "runs-on");
    assert_eq!(workflow.replace(&format!("_REV: '{commit}'"), "_REV: ''").replace(SOURCE, "URL"), in_guide);
}

#[test]
fn a_project_without_scripts_gets_a_test_with_its_workflow() {
    let folder = Project::with_files(&[("snapshots/screen.png", "")]);
    assert_eq!(init(&folder, &["--source", SOURCE]), 0);
    assert_eq!(folder.names("scripts"), ["failover.yaml"]);
}

#[test]
fn without_a_source_init_writes_no_workflow_and_names_the_command_that_adds_it() {
    for options in [&[][..], &["--suite", "eventual"]] {
        let folder = repository(&[]);
        let printed = master(&folder, &[&["init", "a"], options].concat()).out;
        assert!(printed.contains("cd a\n") && printed.ends_with("  master init a --source URL\n"), "{printed}");
        assert!(!folder.has(".github"));

        let scripts = folder.names("a/scripts");
        let printed = master(&folder, &["init", "a", "--source", SOURCE]).out;
        assert!(printed.starts_with("created .github/workflows/splitbrain-a.yml\n\n"), "{printed}");
        assert_eq!(folder.names("a/scripts"), scripts);
        assert!(!master(&folder, &["init", "a"]).out.contains("--source"));
    }
}

#[test]
fn init_names_the_lines_of_the_workflow_that_may_need_a_change() {
    for (url, count) in [(SOURCE, 1), ("file:///a", 2), ("ssh://git@localhost/a", 2)] {
        let folder = repository(&[]);
        let printed = master(&folder, &["init", "--source", url, "--rev", "v1"]).out;
        let workflow = folder.read(WORKFLOW);
        let numbers: Vec<_> =
            printed.lines().filter_map(|line| line.split_once(".yml:")?.1.strip_suffix('.')).collect();
        assert_eq!(numbers.len(), count, "{printed}");
        for (number, text) in numbers.into_iter().zip(["EDIT THIS STEP", url]) {
            let line = workflow.lines().nth(number.parse::<usize>().unwrap() - 1).unwrap();
            assert!(line.contains(text), "{line}");
        }
    }
}

/// Makes an archive of this build in a repository, and returns its URL.
fn release_archive(folder: &Project) -> String {
    // A link keeps the archive small.
    fs::create_dir_all(folder.join("release/bin")).unwrap();
    symlink(env!("CARGO_BIN_EXE_master"), folder.join("release/bin/master")).unwrap();
    let archive = "it's$HOME[1];.tar.gz";
    assert!(
        Command::new("tar").args(["-czf", archive, "release"]).current_dir(folder.path()).status().unwrap().success()
    );
    let encode = |byte: u8| if byte == b'/' { "/".to_owned() } else { format!("%{byte:02X}") };
    let directory: String = folder.path().to_str().unwrap().bytes().map(encode).collect();
    format!("file://{directory}/{archive}")
}

#[needs(gzip, tar, bash, curl)]
#[test]
fn the_workflow_is_green_and_then_red_with_a_diff() {
    let folder = repository(&[]);
    let url = release_archive(&folder);
    assert_eq!(init(&folder, &["tests/it's: #1", "--source", &url]), 0);
    let path = ".github/workflows/splitbrain-tests-it-s---1.yml";
    let mut job = Job::new(&folder, path);
    let green = job.run();
    assert!(green.code == 0 && green.out.contains("1 passed"), "{green:?}");

    let script = "tests/it's: #1/scripts/failover.yaml";
    folder.write(script, folder.read(script).replace("blue", "green"));
    let red = job.run();
    assert_eq!(red.code, 1);
    for part in ["-  color: blue", "+  color: green", "::error file=tests/it's%3A #1/scripts/failover.yaml"] {
        assert!(red.out.contains(part), "{red:?}");
    }
}

#[needs(gzip, tar, bash, curl)]
#[test]
fn the_workflow_of_a_suite_passes_with_a_warning_and_without_a_system() {
    let warns = "# master test: scenario\ncluster servers=1 clients=1\nexpect alive s1\nasync a = get c1 x\nwait 1s\n";
    // `init` keeps a suite that exists, so only this scenario runs.
    let folder = repository(&[("eventual/a.txt", warns)]);
    assert_eq!(init(&folder, &["--suite", "eventual", "--source", &release_archive(&folder)]), 0);
    let output = Job::new(&folder, WORKFLOW).run();
    assert_eq!(output.code, 0, "{output:?}");
    for part in ["::warning file=", "built-in", "1 passed"] {
        assert!(output.out.contains(part), "{output:?}");
    }
}

const GIT: &str = "git -c user.name=test -c user.email=test@localhost -c commit.gpgsign=false -c tag.gpgsign=false";

/// A git repository with a stand-in for splitbrain, whose `master` prints the name of its commit and fails each test.
struct SourceRepository(Project);

impl SourceRepository {
    fn new() -> Self {
        let source = Project::new();
        source.write("Cargo.toml", "[package]\nname = \"splitbrain\"\nversion = \"0.1.0\"\nedition = \"2021\"\n");
        source.write("src/bin/master.rs", "fn main() {}\n");
        source.shell("git init -q && cargo generate-lockfile -q --offline");
        Self(source)
    }

    /// Returns the hash of the new commit.
    fn commit(&self, name: &str) -> String {
        let body =
            format!("if std::env::args().any(|it| it == \"test\") {{ std::process::exit(1) }} print!(\"{name}\")");
        self.0.write("src/bin/master.rs", format!("fn main() {{ {body} }}\n"));
        self.0.shell(&format!("git add . && {GIT} commit -qm {name} && git rev-parse HEAD")).trim().to_owned()
    }

    fn project_with_workflow(&self, revision: &str) -> Project {
        let folder = repository(&[]);
        let url = format!("file://{}", self.0.path().display()).replace(' ', "%20");
        assert_eq!(init(&folder, &["--source", &url, "--rev", revision]), 0);
        folder
    }
}

#[needs(bash, git, cargo)]
#[test]
fn the_workflow_installs_a_tag_and_a_commit() {
    let source = SourceRepository::new();
    let first = source.commit("first");
    source.commit("tagged");
    source.0.shell(&format!("{GIT} tag v1"));
    source.commit("last");
    for (revision, built) in [("v1", "tagged"), (&first[..10], "first"), ("absent", "")] {
        let output = Job::new(&source.project_with_workflow(revision), WORKFLOW).run();
        assert_eq!(output.out, built, "{output:?}");
    }
}

#[needs(bash, git, cargo)]
#[test]
fn the_workflow_builds_each_commit_of_a_branch_once_although_its_tests_fail() {
    let source = SourceRepository::new();
    source.commit("default");
    source.0.shell("git branch stable");
    let folder = source.project_with_workflow("stable");
    let mut job = Job::new(&folder, WORKFLOW);
    for name in ["old", "new"] {
        source.0.shell("git checkout -q stable");
        source.commit(name);
        source.0.shell("git checkout -q -");
        for builds in [true, false] {
            let output = job.run();
            assert_eq!((output.code, output.out.as_str()), (1, name), "{output:?}");
            assert_eq!(job.has_run("build"), builds);
        }
    }
}

#[needs(git)]
#[test]
fn the_project_passes_in_a_crlf_checkout_and_from_a_subdirectory() {
    let folder = Project::new();
    folder.shell("git init -q original");
    assert_eq!(init(&folder, &["original"]), 0);
    folder.shell(&format!(
        "cd original && git add . && {GIT} commit -qm a && git clone -qc core.autocrlf=true . ../clone"
    ));
    assert!(folder.read("clone/scripts/failover.yaml").contains("\r\n"));
    for arguments in [&["test"][..], &["test", "failover.yaml", "--junit", "a.xml"]] {
        let mut master = Command::new(env!("CARGO_BIN_EXE_master"));
        let output =
            folder.output_of(&master.args(arguments).current_dir(folder.join("clone/scripts")).output().unwrap());
        assert!(output.code == 0 && output.out.contains("2 golden files compared"), "{output:?}");
    }
    assert!(folder.has("clone/scripts/a.xml"));
}

#[test]
fn a_failed_write_leaves_nothing_that_a_second_attempt_would_keep() {
    let folder = repository(&[]);
    folder.write("snapshots", "a file in the place of the directory");
    assert_eq!((init(&folder, &[]), folder.has("scripts")), (4, false));
    fs::remove_file(folder.join("snapshots")).unwrap();
    assert_eq!((init(&folder, &[]), folder.test(&[]).code), (0, 0));
}

#[test]
fn a_bad_source_is_refused_before_anything_is_written() {
    for (arguments, error) in [
        (&["--source", ""][..], "expected a URL"),
        (&["--source", "../splitbrain"], "expected a URL"),
        (&["--source", "git@localhost:a.git"], "ssh://USER@HOST/PATH"),
        (&["--source", "ssh://localhost/a.tar.gz"], "expected a URL"),
        (&["--source", "https://localhost"], "incomplete"),
        (&["--source", "file://a/b"], "incomplete"),
        (&["--source", "file:///a\nb"], "cannot contain '\\n'"),
        (&["--source", "file:///${{a}}"], "cannot contain '{'"),
        (&["--source", "https://a:b@localhost/c"], "credentials"),
        (&["--source", "file:///a#main"], "--rev"),
        (&["--source", "file:///a.zip"], "must end in .tar.gz"),
        (&["--source", "file:///a.tgz", "--rev", "main"], "needs a git repository"),
        (&["--source", "file:///a", "--rev", "a b"], "is not a commit"),
        (&["--rev", "main"], "--source"),
        (&["${{a}}"], "cannot name the directory"),
    ] {
        let folder = repository(&[]);
        let output = master(&folder, &[&["init"], arguments].concat());
        assert!(output.code == 2 && output.err.contains(error), "{arguments:?}: {output:?}");
        assert_eq!(folder.names(""), [".git"]);
    }
}

#[test]
fn a_source_is_not_ignored_for_an_existing_workflow() {
    let folder = repository(&[]);
    assert_eq!(["file:///a", "file:///a", "file:///b"].map(|url| init(&folder, &["--source", url])), [0, 0, 2]);
    assert_eq!(value(&folder.read(WORKFLOW), "SPLITBRAIN_SOURCE"), "file:///a");
}

#[test]
fn each_project_of_a_repository_has_its_own_workflow_at_the_root() {
    let folder = repository(&[]);
    for project in [".", "a/b", "a-b", "a/b/", "a/../a-b"] {
        assert_eq!(init(&folder, &[project, "--source", SOURCE]), 0);
    }
    let workflows = folder.names(".github/workflows");
    assert_eq!(workflows, ["splitbrain-a-b-2.yml", "splitbrain-a-b.yml", "splitbrain.yml"]);
    for (name, directory) in workflows.iter().zip(["a-b", "a/b", "."]) {
        let workflow = folder.read(format!(".github/workflows/{name}"));
        assert_eq!(value(&workflow, "working-directory"), directory);
        assert!(workflow.contains(&format!("jobs:\n  {}:\n", Path::new(name).with_extension("").display())));
    }
    assert_eq!(folder.names("a/b"), ["scripts", "snapshots"]);
}

#[test]
fn other_files_among_the_scripts_are_left_out() {
    let others = [("#1.txt", "a"), ("ci/empty.yml", ""), ("requirements.txt", "pytest  >=8\n")];
    let folder = repository(&others);
    assert!(master(&folder, &["init"]).out.contains(" requirements.txt\n"));
    assert!(folder.read("scripts/.splitbrainignore").ends_with("\n./#1.txt\nci/empty.yml\nrequirements.txt\n"));
    assert_eq!(folder.test(&["--deny-warnings"]).code, 0);
    assert_eq!(["--check", "--write"].map(|mode| master(&folder, &["fmt", mode, "scripts"]).code), [0, 0]);
    assert_eq!(folder.read("scripts/requirements.txt"), others[2].1);

    for (line, code) in [("ci/", 0), ("*.yml", 2), ("../scripts/ci", 2), ("!ci", 2)] {
        folder.write("scripts/.splitbrainignore", format!("./#1.txt\r\nrequirements.txt\n{line}\n"));
        assert_eq!(master(&folder, &["test", "--list"]).code, code, "{line}");
    }
    folder.write("scripts/.splitbrainignore", "ci\n");
    assert!(master(&folder, &["fmt", "--check", "scripts/ci"]).err.contains("no scripts found"));
    assert!(master(&folder, &["init"]).out.contains("add these files"));
    assert_eq!(folder.read("scripts/.splitbrainignore"), "ci\n");
}

#[test]
fn no_test_is_taken_for_another_kind_of_file() {
    let including = "cluster servers=1\ninclude part.txt\n";
    let folder =
        repository(&[("a.txt", including), ("part.txt", "kill s1\n"), ("typo.txt", "cluster servers=1\nheel\n")]);
    assert_eq!((init(&folder, &[]), folder.has("scripts/.splitbrainignore")), (0, false));
}

#[test]
fn a_test_with_a_typo_is_not_ignored_however_it_begins() {
    let folder =
        repository(&[("a.txt", "include setup.inc\nheel\n"), ("b.yaml", "steps:\n  - cluster: {servrs: 3}\n")]);
    assert_eq!((init(&folder, &[]), folder.has("scripts/.splitbrainignore")), (0, false));
}

#[test]
fn ignored_files_are_counted_and_an_ignored_test_is_a_warning() {
    let test = "cluster servers=1\nexpect alive s1\n";
    let folder = repository(&[("a.txt", test), ("old/b.txt", test), ("notes.txt", "hello\n")]);
    folder.write("scripts/.splitbrainignore", "old\nnotes.txt\n");
    let output = folder.test(&["--deny-warnings"]);
    assert!(output.code == 1 && output.out.contains("; 2 files excluded by .splitbrainignore"), "{output:?}");
    assert!(
        output.out.contains("scripts/old/b.txt is a complete test") && !output.out.contains("notes.txt"),
        "{output:?}"
    );
    assert!(folder.test(&["--format", "json"]).out.contains("\"ignored_files\":2"));
    assert_eq!(folder.test(&["--deny-warnings", "scripts/a.txt"]).code, 0);
    let output = folder.test(&["scripts/old/b.txt"]);
    assert!(output.code == 2 && output.err.contains("; scripts/.splitbrainignore excludes old"), "{output:?}");
}

#[test]
fn a_fifo_and_a_file_without_commands_are_not_formatted() {
    let maze = "#   \n  # #\n";
    let folder = repository(&[("maze.txt", maze)]);
    assert!(Command::new("mkfifo").arg(folder.join("scripts/p.txt")).status().unwrap().success());
    assert_eq!(["--check", "--write"].map(|mode| master(&folder, &["fmt", mode, "scripts"]).code), [0, 0]);
    assert_eq!(folder.read("scripts/maze.txt"), maze);
}

#[test]
fn a_subcommand_with_the_wrong_input_suggests_the_right_one() {
    let folder = repository(&[("a.txt", SMALL), ("b.yaml", "# A test.\nsteps:\n  - joinServer: 1\n")]);
    let output = master(&folder, &["fmt"]);
    assert!(output.code == 0 && output.err.contains("note: standard input is empty"), "{output:?}");
    for script in ["scripts/a.txt", "scripts/b.yaml"] {
        let output = master(&folder, &["check", script]);
        assert!(output.code == 2 && output.err.contains(&format!("`master {script}`")), "{output:?}");
    }
}

#[test]
fn nothing_is_overwritten_and_no_test_is_half_written() {
    for path in ["scripts/failover.yaml", "scripts/failover.txt", "snapshots/failover/split.txt", WORKFLOW] {
        let folder = repository(&[]);
        folder.write(path, "mine");
        assert_eq!((init(&folder, &[]), folder.read(path).as_str()), (0, "mine"));
        assert_eq!(folder.has("snapshots/failover/transcript.txt"), path == WORKFLOW);
    }
    let folder = repository(&[("a.txt", SMALL)]);
    symlink("../absent", folder.join("scripts/failover.yaml")).unwrap();
    assert_eq!((init(&folder, &[]), folder.has("absent")), (0, false));
}
