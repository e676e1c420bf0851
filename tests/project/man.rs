//! Tests `master man`: which pages it writes, what they show, and which files it leaves alone.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use splitbrain_commands::TABLE;
use test_needs::needs;
use test_series::one_of;

use crate::support::manual::read_page;
use crate::support::project::Project;
use crate::support::sampling::staggered;

/// Returns the exit code and the standard error of `master man`.
fn man(directory: &Path) -> (i32, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_master")).arg("man").arg(directory).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
}

fn names_in(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

/// Formats a page for a terminal of 80 columns, and fails on any warning.
fn formatted(page: &Path) -> String {
    let options = ["-man", "-Tutf8", "-P-cbou", "-ww", "-rLL=78n"];
    let output = Command::new("groff").args(options).arg(page).output().unwrap();
    assert_eq!((output.status.code(), &*String::from_utf8_lossy(&output.stderr)), (Some(0), ""));
    // Depending on its version and configuration, groff prints typographic forms of these characters.
    let plain = |character| match character {
        '\u{2010}' | '\u{2212}' => '-',
        '\u{2018}' => '`',
        '\u{2019}' => '\'',
        other => other,
    };
    String::from_utf8(output.stdout).unwrap().chars().map(plain).collect()
}

fn words(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn each_section_of_the_options_reference_has_a_page() {
    let directory = Project::new();
    let pages = directory.join("share/man/man1");
    assert_eq!(man(&pages), (0, String::new()));
    let commands = read_page("docs/reference/cli.md").lines().filter_map(|line| line.strip_prefix("## "));
    let names = commands.map(|command| command.trim_matches('`').replace(' ', "-"));
    let mut expected: Vec<_> = names.chain(["master-commands".to_owned()]).map(|name| name + ".1").collect();
    expected.sort();
    assert_eq!(names_in(&pages), expected);
}

#[needs(groff)]
#[test]
fn pages_format_without_warnings_and_keep_their_text() {
    let directory = Project::new();
    man(directory.path());
    for name in names_in(directory.path()).into_iter().step_by(one_of(26)) {
        let text = formatted(&directory.join(&name));
        assert!(text.contains("\nNAME\n") && text.contains("\nSEE ALSO\n"), "{text}");
        assert_eq!(text.lines().find(|line| line.chars().count() > 80), None, "{name}");
    }
    let page = |name: &str| words(&formatted(&directory.join(name)));
    let parts = [
        ("master-explore-merge.1", "SYNOPSIS master explore merge [OPTIONS]"),
        ("master.1", "EXIT STATUS 0 passed: nothing wrong was seen"),
        ("master.1", "NOTES `master help commands` lists"),
        ("master-maelstrom-test.1", "--node-count 5 --time-limit 20"),
        ("client.1", r"printf 'put a 1\nget a\n' | client 1"),
        ("server.1", "--listen <ADDRESS>"),
    ];
    for (name, part) in staggered(parts, 3, 1) {
        assert!(page(name).contains(part), "{part}\n{}", page(name));
    }
    // Examples have quotes and backslashes, and wrapped lines may begin with a period.
    let commands = page("master-commands.1");
    for command in TABLE.commands() {
        for part in [command.summary, command.details, command.example] {
            assert!(commands.contains(&words(part)), "{part}");
        }
    }
}

#[test]
fn earlier_pages_are_replaced_and_other_files_stay() {
    let directory = Project::new();
    let [page, other] = ["master.1", "ls.1"].map(|name| directory.join(name));
    fs::write(&other, "mine").unwrap();
    man(directory.path());
    let text = fs::read_to_string(&page).unwrap();
    fs::write(&page, format!("{text}outdated\n")).unwrap();
    assert_eq!(man(directory.path()).0, 0);
    assert_eq!(fs::read_to_string(&page).unwrap(), text);
    assert_eq!(fs::read_to_string(&other).unwrap(), "mine");
}

#[test]
fn nothing_is_written_if_something_else_has_the_name_of_a_page() {
    let obstacles: [fn(&Path); 3] = [
        |path| fs::write(path, ".TH SERVER 1\n").unwrap(),
        |path| fs::create_dir(path).unwrap(),
        |path| symlink("absent", path).unwrap(),
    ];
    for create in staggered(obstacles, 3, 0) {
        let directory = Project::new();
        create(&directory.join("server.1"));
        let (code, error) = man(directory.path());
        assert_eq!(code, 2);
        assert!(error.contains("server.1` exists and was not written by `master man`"), "{error}");
        assert_eq!(names_in(directory.path()), ["server.1"]);
    }
}

#[test]
fn file_as_output_directory_is_rejected() {
    let directory = Project::new();
    let file = directory.join("file");
    fs::write(&file, "mine").unwrap();
    for (path, expected, part) in
        [(file.clone(), 2, "file` is not a directory"), (file.join("man1"), 4, "could not create the directory")]
    {
        let (code, error) = man(&path);
        assert!(code == expected && error.contains(part), "{code}: {error}");
    }
    assert_eq!(fs::read_to_string(file).unwrap(), "mine");
}
