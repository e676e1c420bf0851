//! Tests the help texts and completions of `master`.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use splitbrain_commands::TABLE;
use splitbrain_script::Topic;
use test_needs::needs;
use test_series::one_of;

use crate::support::binary::Run;
use crate::support::manual::{manual_pages, read_page};
use crate::support::sampling::staggered;

const PROGRAMS: [(&str, &str); 3] = [
    ("master", env!("CARGO_BIN_EXE_master")),
    ("server", env!("CARGO_BIN_EXE_server")),
    ("client", env!("CARGO_BIN_EXE_client")),
];

fn help(arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_master")).args(arguments).output().unwrap();
    assert_eq!(output.status.code(), Some(0));
    assert!(output.stderr.is_empty());
    String::from_utf8(output.stdout).unwrap()
}

/// Returns the arguments that print the full help of a program or of a subcommand.
pub fn full_help_arguments<'w>(program: &str, words: &[&'w str]) -> Vec<&'w str> {
    if program == env!("CARGO_BIN_EXE_master") && words.is_empty() {
        return vec!["help", "manual", "cli"];
    }
    [words, &["--help"]].concat()
}

/// Returns the help of a program, and that of a sample of its subcommands.
fn help_with_subcommands(program: &str, words: &[&str]) -> Vec<String> {
    let help =
        |arguments: &[&str]| String::from_utf8(Command::new(program).args(arguments).output().unwrap().stdout).unwrap();
    let mut texts = vec![help(&[words, &["-h"]].concat()), help(&full_help_arguments(program, words))];
    let listed = texts[1].lines().skip_while(|line| *line != "Commands:").skip(1).take_while(|line| !line.is_empty());
    let names = listed.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    let names = names.filter(|name| !["", "help"].contains(name));
    // `maelstrom` has subcommands of its own.
    let names = names.enumerate().filter(|(index, name)| index % one_of(6) == 0 || *name == "maelstrom");
    let more: Vec<_> = names.flat_map(|(_, name)| help_with_subcommands(program, &[words, &[name]].concat())).collect();
    texts.extend(more);
    texts
}

/// Every help text, except the pages of the manual.
static ALL_HELP: LazyLock<Vec<String>> = LazyLock::new(|| {
    let mut texts = PROGRAMS.map(|(_, program)| help_with_subcommands(program, &[])).concat();
    assert!(texts.iter().any(|text| text.contains("Usage: master maelstrom test")));
    let topics =
        ["commands", "yaml", "all", "courses", "manual", "test"].into_iter().chain(Topic::ALL.map(Topic::name));
    texts.extend(topics.step_by(one_of(2)).map(|topic| help(&["help", topic])));
    texts.extend(TABLE.commands().step_by(one_of(16)).map(|command| help(&["help", "commands", command.name])));
    texts
});

#[test]
fn all_help_fits_80_columns() {
    for text in ALL_HELP.iter() {
        assert!(!text.is_empty());
        assert_eq!(text.lines().find(|line| line.chars().count() > 80), None, "{text}");
    }
}

#[test]
fn short_help_fits_a_screen_and_says_where_the_other_options_are() {
    for pair in help_with_subcommands(env!("CARGO_BIN_EXE_master"), &[]).chunks(2) {
        let (short, long) = (&pair[0], &pair[1]);
        assert!(short.lines().count() < 24 && !short.contains("\n\n\n"), "{short}");
        let mut options = long.lines().filter_map(|line| line.strip_prefix("      --")?.split(' ').next());
        let is_complete = options.all(|option| short.contains(&format!("--{option}")));
        assert!(is_complete || short.contains(" --help` "), "{short}");
    }
}

#[test]
fn short_help_gives_each_subcommand_a_line() {
    let short = help(&["-h"]);
    let long = help(&["help", "manual", "cli"]);
    let listed = long.lines().skip_while(|line| *line != "Commands:").skip(1).take_while(|line| !line.is_empty());
    let names = listed.filter_map(|line| line.strip_prefix("  ")?.split(' ').next()).filter(|name| !name.is_empty());
    for name in names {
        assert!(short.contains(&format!("\n  {name}  ")), "{name} is missing in {short}");
    }
    insta::assert_snapshot!(short + &help(&["explore", "-h"]));
}

/// Returns the paths in a text that lead into the repository, which `cargo install` does not install.
fn paths_of_the_repository(text: &str) -> Vec<&str> {
    // Splitting all lines of the source into words is slow.
    if !text.contains('/') && !text.contains(".md") {
        return Vec::new();
    }
    let words = text.split(|character: char| !character.is_alphanumeric() && !"/.-_".contains(character));
    let is_of_repository = |word: &&str| match word.split_once('/') {
        Some(("docs" | "examples" | "tests" | "benches" | "crates", _)) => true,
        // Users have such directories too. `explore` creates scripts/found there.
        Some(("scripts" | "snapshots", rest)) => {
            !["", "found"].contains(&rest) && Path::new(env!("CARGO_MANIFEST_DIR")).join(word).exists()
        }
        _ => ["README.md", "CONTRIBUTING.md"].contains(word),
    };
    words.map(|word| word.trim_end_matches('.')).filter(is_of_repository).collect()
}

/// Returns the lines of the source below a directory that are neither comments nor tests, and embed no file.
fn product_lines(directory: &Path) -> Vec<String> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut lines = Vec::new();
    for path in paths.filter(|path| path.file_stem().is_some_and(|stem| stem != "tests")) {
        if path.is_dir() {
            lines.extend(product_lines(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(path).unwrap();
            let code = text.lines().map(str::trim).take_while(|line| *line != "mod tests {");
            lines.extend(
                code.filter(|line| !line.starts_with("//") && !line.contains("include_str!")).map(str::to_owned),
            );
        }
    }
    lines
}

/// All help without its line breaks, and the source of all messages.
static HELP_AND_MESSAGES: LazyLock<Vec<String>> = LazyLock::new(|| {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let help = ALL_HELP.iter().map(|text| text.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
    [help, product_lines(&root.join("src")), product_lines(&root.join("crates"))].concat()
});

#[test]
fn help_and_messages_name_no_file_of_the_repository() {
    let sample =
        "(docs/writing/ci.md), `scripts/failover.yaml`. See examples/x.py. Not scripts/mine.txt or scripts/found";
    assert_eq!(paths_of_the_repository(sample), ["docs/writing/ci.md", "scripts/failover.yaml", "examples/x.py"]);
    for text in HELP_AND_MESSAGES.iter() {
        assert_eq!(paths_of_the_repository(text), [""; 0], "{text}");
    }
}

/// Returns the pages that a text cites. A citation may continue on the next line of a string or a comment.
fn cited_pages(text: &str) -> BTreeSet<&str> {
    let words: Vec<_> =
        text.split_whitespace().filter(|word| !["\\", "///", "//!", "//", "#"].contains(word)).collect();
    let citations = words.windows(3).filter(|words| words[..2] == ["help", "manual"]);
    citations.filter_map(|words| words[2].split(['`', '"', '\\']).next()).filter(|name| *name != "NAME").collect()
}

/// Returns the texts of all files below a path.
fn texts_below(path: &Path) -> Vec<String> {
    if path.is_dir() {
        fs::read_dir(path).unwrap().flat_map(|entry| texts_below(&entry.unwrap().path())).collect()
    } else {
        vec![String::from_utf8_lossy(&fs::read(path).unwrap()).into_owned()]
    }
}

#[test]
fn every_cited_page_is_embedded() {
    let sample = "`master help \\\n manual a`, `master help manual\n /// b-c`), `master help manual` lists them";
    assert_eq!(cited_pages(sample), ["a", "b-c"].into());
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let places = ["src", "crates", "docs", "suites", "README.md", "examples/bugs/README.md"];
    let texts: Vec<_> = places.iter().flat_map(|place| texts_below(&root.join(place))).collect();
    let names: BTreeSet<_> =
        texts.iter().filter(|text| text.contains("manual")).flat_map(|text| cited_pages(text)).collect();
    assert!(names.len() > 10, "{names:?}");
    let contents = help(&["help", "manual"]);
    for name in names {
        assert!(contents.contains(&format!("\n{name} ")), "`master help manual {name}` is cited, and is no page");
    }
}

#[test]
fn the_manual_is_embedded_except_for_generated_pages_and_those_for_developers() {
    let contents = help(&["help", "manual"]);
    for path in manual_pages() {
        let file = path.file_name().unwrap().to_str().unwrap();
        let left_out = ["architecture", "cli", "commands"];
        let is_embedded = |name: &&str| !left_out.contains(name);
        if let Some(name) = file.strip_suffix(".md").filter(is_embedded) {
            assert!(contents.contains(&format!("\n{name} ")), "add {name} to src/bin/master/shared/manual.rs");
            assert_shows_page(&help(&["help", "manual", file]), &fs::read_to_string(&path).unwrap());
        }
    }
}

/// Checks that a printed page has the code blocks and all words of its Markdown, and that the rest fits a terminal.
fn assert_shows_page(printed: &str, page: &str) {
    let title = page.lines().next().unwrap();
    assert!(printed.starts_with(title), "{title}");
    assert_eq!(printed.split("```").count(), page.split("```").count(), "{title}");
    for (index, (printed, page)) in printed.split("```").zip(page.split("```")).enumerate() {
        if index % 2 == 1 {
            assert_eq!(printed, page, "{title}");
            continue;
        }
        assert_eq!(printed.lines().find(|line| line.chars().count() > 80), None, "{title}");
        let printed_words: BTreeSet<_> = printed.split(|letter: char| !letter.is_alphanumeric()).collect();
        let lines = page.lines().filter(|line| !line.starts_with("<!--"));
        let without_targets = lines.flat_map(|line| line.split("](").enumerate()).map(|(index, part)| match index {
            0 => part,
            _ => part.split_once(')').unwrap().1,
        });
        let words = without_targets.flat_map(|part| part.split(|letter: char| !letter.is_alphanumeric()));
        let missing: Vec<_> = words.filter(|word| *word != "br" && !printed_words.contains(word)).collect();
        assert_eq!(missing, [""; 0], "{title}");
    }
}

#[test]
fn links_of_the_manual_and_nested_subcommands_are_help_topics() {
    for (typed, same) in [
        ("help manual ../writing/scripts.md#output", "help manual scripts"),
        ("help manual cli.md#master-test", "help manual cli"),
        ("help manual commands.md", "help all"),
        ("help commands all", "help all"),
        ("help commands courses", "help courses"),
        ("help faults", "help manual faults"),
        ("help explore merge", "explore merge -h"),
        ("help maelstrom test", "maelstrom test -h"),
    ] {
        let [typed_help, same_help] = [typed, same].map(|line| help(&line.split(' ').collect::<Vec<_>>()));
        assert_eq!(
            typed_help.lines().take(3).collect::<Vec<_>>(),
            same_help.lines().take(3).collect::<Vec<_>>(),
            "{typed}"
        );
    }
}

#[test]
fn an_unknown_page_gets_a_suggestion() {
    let output = Command::new(env!("CARGO_BIN_EXE_master")).args(["help", "manual", "fault"]).output().unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert_eq!(
        String::from_utf8(output.stderr).unwrap(),
        "error: unknown manual page `fault`; did you mean `faults`? `master help manual` lists all pages\n"
    );
}

/// Only the release profile has the commit, which `.ci/release` checks.
#[test]
fn the_version_begins_with_the_number() {
    for (name, program) in PROGRAMS {
        let output = Command::new(program).arg("--version").output().unwrap();
        let version = String::from_utf8(output.stdout).unwrap();
        let without_commit = version.trim_end().split(" commit ").next().unwrap();
        assert_eq!(without_commit, format!("{name} {} (splitbrain)", env!("CARGO_PKG_VERSION")));
    }
}

#[test]
fn help_lists_the_options() {
    insta::assert_snapshot!(help(&["help", "manual", "cli"]));
}

#[test]
fn test_help_lists_its_options() {
    insta::assert_snapshot!(help(&["test", "--help"]));
}

#[test]
fn compare_help_lists_its_options() {
    insta::assert_snapshot!(help(&["compare", "--help"]));
}

#[needs(bash)]
#[test]
fn completions_know_subcommands_options_and_the_commands_of_scripts() {
    for shell in staggered(["bash", "zsh", "fish", "elvish", "powershell"], 5, 1) {
        let text = help(&["completions", shell]);
        for word in
            ["replay", "compare", "protocols", "transcript", "accept", "commands"].into_iter().chain(TABLE.names())
        {
            assert!(text.contains(word), "{shell} does not offer `{word}`");
        }
        assert!(!text.contains("guard"), "{shell} offers what nobody types");
    }
    let mut bash = Command::new("bash").arg("-n").stdin(Stdio::piped()).spawn().expect("bash starts");
    bash.stdin.take().unwrap().write_all(help(&["completions", "bash"]).as_bytes()).unwrap();
    assert!(bash.wait().unwrap().success(), "bash does not understand its completions");
}

#[test]
fn help_lists_the_script_commands() {
    insta::assert_snapshot!(help(&["help", "all"]));
}

#[test]
fn help_lists_the_common_commands_and_the_courses_spellings_apart() {
    insta::assert_snapshot!(help(&["help", "commands"]) + &help(&["help", "courses"]));
    let servers = help(&["help", "servers"]);
    assert!(servers.starts_with("kill ") && !servers.contains("Server "), "{servers}");
}

#[test]
fn the_list_of_commands_opens_with_a_script_that_passes() {
    let list = help(&["help", "commands"]);
    let script = list.split("\n\n").nth(1).unwrap();
    assert_eq!(script.lines().count(), 15, "{script}");
    let output = Run::start(&["--in-process", "--deny-warnings"], script).end();
    assert_eq!((output.status.code(), String::from_utf8_lossy(&output.stderr)), (Some(0), "".into()));
}

#[test]
fn help_describes_a_single_command() {
    insta::assert_snapshot!(help(&["help", "commands", "delay"]));
}

#[test]
fn help_describes_crash_and_restart() {
    insta::assert_snapshot!(help(&["help", "commands", "crash"]) + &help(&["help", "commands", "restart"]));
}

#[test]
fn help_describes_pause_and_resume() {
    insta::assert_snapshot!(help(&["help", "commands", "pause"]) + &help(&["help", "commands", "resume"]));
}

#[test]
fn help_describes_disk_faults() {
    insta::assert_snapshot!(help(&["help", "commands", "disk"]));
}

#[test]
fn help_describes_clock_faults() {
    insta::assert_snapshot!(help(&["help", "commands", "clock"]));
}

/// Every fault of `disk` and `clock` has an explanation in `docs/writing/faults.md`.
#[test]
fn every_fault_is_explained_in_the_page_about_faults() {
    let page = read_page("docs/writing/faults.md");
    let disk = TABLE.find("disk").expect("a command");
    let choices = &disk.parameters.iter().find(|parameter| parameter.name == "fault").expect("a parameter").choices;
    assert!(choices.len() >= 7);
    for choice in choices {
        assert!(page.contains(&format!("\n- `{choice}`: ")), "docs/writing/faults.md does not explain `{choice}`");
    }
    for change in ["rate FACTOR", "jump OFFSET"] {
        assert!(page.contains(&format!("\n- `clock NODE {change}`: ")), "{change}");
    }
    for command in ["kill", "crash", "restart", "pause", "resume"] {
        assert!(TABLE.find(command).is_some() && page.contains(&format!("\n- `{command} S")), "{command}");
    }
}

#[test]
fn every_script_in_the_page_about_faults_is_there() {
    let page = read_page("docs/writing/faults.md");
    let scripts: Vec<_> = page.split("](../../").skip(1).filter_map(|rest| rest.split(')').next()).collect();
    assert!(scripts.len() > 15, "{scripts:?}");
    for script in scripts {
        assert!(Path::new(env!("CARGO_MANIFEST_DIR")).join(script).is_file(), "{script}");
    }
}

#[test]
fn help_accepts_a_command_alias() {
    assert_eq!(help(&["help", "commands", "sleep"]), help(&["help", "commands", "wait"]));
}

/// `--help`, `help` and the help of a subcommand print the same text.
#[test]
fn the_option_and_the_subcommand_say_the_same() {
    assert_eq!(help(&["--help"]), help(&["help"]));
    assert_eq!(help(&["--help"]), help(&["-h"]));
    let run = help(&["help", "run"]);
    assert_eq!(run, help(&["run", "--help"]));
    assert!(run.contains("--transcript") && run.contains("Exit codes:"), "{run}");
}
