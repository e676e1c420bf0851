//! Generates `docs/reference/cli.md` from the help of the programs and `docs/reference/commands.md` from the table of commands, and parses
//! the examples of the commands.

use std::process::Command;

use splitbrain_commands::TABLE;
use splitbrain_core::base::NodeKind;
use splitbrain_core::finding::{Code, Finding, FindingClass, FindingSource, Severity};
use splitbrain_script as script;
use splitbrain_script::{CommandInfo, DIRECTIVES, MAY_INFO, Phase, Source, Topic, hint_in_yaml};

use super::help::full_help_arguments;
use crate::support::generated::assert_current;
use crate::support::sampling::staggered;

const PROGRAMS: [(&str, &str); 3] = [
    ("master", env!("CARGO_BIN_EXE_master")),
    ("server", env!("CARGO_BIN_EXE_server")),
    ("client", env!("CARGO_BIN_EXE_client")),
];

/// Returns the name and the help of a command, and those of its subcommands, on a terminal of this width.
fn help_texts((name, program): (&str, &str), words: &[&str], columns: &str) -> Vec<(String, String)> {
    let output = Command::new(program)
        .args(full_help_arguments(program, words))
        .env_clear()
        .env("COLUMNS", columns)
        .output()
        .unwrap();
    assert!(output.status.success(), "{name} {words:?}: {output:?}");
    let help = String::from_utf8(output.stdout).unwrap();
    let listed = help.lines().skip_while(|line| *line != "Commands:").skip(1).take_while(|line| !line.is_empty());
    let subcommands = listed.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    // The `help` that clap adds has no help of its own.
    let has_help = |word: &&str| !word.is_empty() && (*word != "help" || name == "master" && words.is_empty());
    let mut texts =
        vec![([&[name], words].concat().join(" "), help.lines().flat_map(|line| [line.trim_end(), "\n"]).collect())];
    for subcommand in subcommands.filter(has_help) {
        texts.extend(help_texts((name, program), &[words, &[subcommand]].concat(), columns));
    }
    texts
}

/// Returns a link to the heading with this code in it.
fn link(name: &str) -> String {
    format!("[`{name}`](#{})", name.to_lowercase().replace(' ', "-").replace('!', "-must-fail"))
}

#[test]
fn generated_options_are_current() {
    let narrow = PROGRAMS.map(|program| help_texts(program, &[], "40"));
    for (program, texts) in staggered(PROGRAMS.into_iter().zip(&narrow), 3, 1) {
        assert_eq!(*texts, help_texts(program, &[], "200"));
    }
    let texts = narrow.concat();
    let links: Vec<_> = texts.iter().map(|(name, _)| link(name)).collect();
    let sections: Vec<_> = texts.iter().map(|(name, help)| format!("## `{name}`\n\n```text\n{help}```\n")).collect();
    assert_current("docs/reference/cli.md", &format!("{}\n\n{}", links.join(",\n"), sections.join("\n")));
}

fn in_code(words: &[&str]) -> String {
    words.iter().map(|word| format!("`{word}`")).collect::<Vec<_>>().join(", ")
}

fn command_section(command: &CommandInfo) -> String {
    // A heading needs a letter to have an anchor.
    let title = if command.name == "!" { " must fail" } else { "" };
    let mut text =
        format!("### `{}`{title}\n\n{}\n\n", command.name, format!("{} {}", command.summary, command.details).trim());
    if !command.glossary.is_empty() {
        text.extend(command.glossary.iter().map(|(word, meaning)| format!("- `{word}`: {meaning}\n")));
        text.push('\n');
    }
    if !command.aliases.is_empty() {
        text.push_str(&format!("Aliases: {}.\n\n", in_code(command.aliases)));
    }
    let hint = hint_in_yaml(command);
    let (usage, example) = hint.strip_prefix("usage: ").and_then(|hint| hint.split_once("\nexample: ")).unwrap();
    // YAML has no step that ends a block, and the list of a block is no parameter.
    let usage = if matches!(command.phase, Phase::Block | Phase::BlockEnd) { "- par: [STEP, ...]" } else { usage };
    let rows = [("line", &*command.usage()), ("example", command.example), ("YAML", usage), ("YAML example", example)]
        .map(|(label, row)| format!("{:14}{row}\n", format!("{label}:")));
    text + &format!("```text\n{}```\n\n", rows.concat())
}

fn console_section(kind: NodeKind) -> String {
    let mut text =
        format!("## Console of a {kind}\n\n| command | aliases | description | in a script |\n|---|---|---|---|\n");
    for command in TABLE.commands() {
        for console in command.consoles.iter().filter(|console| console.of == kind) {
            let usage = command.usage_by_hand(*console);
            let cells = [
                in_code(&[&usage]),
                in_code(&console.names[1..]),
                console.summary.to_owned(),
                in_code(&[console.example]),
            ];
            text.push_str(&format!("| {} |\n", cells.map(|cell| cell.replace('|', "\\|")).join(" | ")));
        }
    }
    text + "\n"
}

fn commands_page() -> String {
    let (mut index, mut sections) = (String::from("| topic | commands |\n|---|---|\n"), String::new());
    for topic in Topic::ALL {
        let commands =
            || TABLE.commands().chain(&*DIRECTIVES).chain([&*MAY_INFO]).filter(move |command| command.topic == topic);
        let links: Vec<_> = commands().map(|command| link(command.name)).collect();
        index.push_str(&format!("| {} | {} |\n", topic.name(), links.join(", ")));
        sections.push_str(&format!("## Topic: {}\n\n", topic.name()));
        sections.extend(commands().map(command_section));
    }
    format!("{index}\n{sections}{}", [NodeKind::Server, NodeKind::Client].map(console_section).concat())
}

#[test]
fn generated_commands_are_current() {
    assert_current("docs/reference/commands.md", &commands_page());
}

const CLASS_HEADINGS: [(FindingClass, &str); 7] = [
    (FindingClass::Failure, "Failed"),
    (FindingClass::Undecided, "Undecided"),
    (FindingClass::Miss, "Undecided if a check or a golden file follows, and else a warning"),
    (FindingClass::Distortion, "Undecided if a check or any output follows, and else a warning"),
    (FindingClass::LostOutput, "Undecided with golden files, and else a warning"),
    (FindingClass::Warning, "Warnings"),
    (FindingClass::Note, "Notes"),
];

fn finding_row(code: &Code) -> String {
    let info = code.info();
    let finding = Finding::new(*code, "");
    let mark = |is_set| if is_set { "yes" } else { "" };
    let may = mark(finding.may_be_excused() && finding.severity != Severity::Note);
    let transcript = mark(info.source == FindingSource::Script);
    format!("| `{}` | {} | {may} | {transcript} |\n", info.name, info.description)
}

#[test]
fn generated_findings_are_current() {
    let section = |(class, heading)| {
        let mut codes: Vec<_> = Code::ALL.iter().filter(|code| code.info().class == class).collect();
        codes.sort_by_key(|code| code.name());
        let rows: String = codes.into_iter().map(finding_row).collect();
        format!("## {heading}\n\n| code | meaning | `may` | transcript |\n|---|---|---|---|\n{rows}")
    };
    assert_current("docs/reference/findings.md", &CLASS_HEADINGS.map(section).join("\n"));
}

/// Returns a script as its canonical lines.
fn canonical(script: &str) -> String {
    let source = Source::from_bytes("example", script.into()).unwrap();
    script::parse(&TABLE, &source).unwrap_or_else(|mistakes| panic!("{mistakes}")).canonical()
}

#[test]
fn both_examples_of_each_command_parse_and_mean_the_same() {
    for command in TABLE.commands() {
        let section = command_section(command);
        let row = |label| section.lines().find_map(|line| line.strip_prefix(label)).unwrap().trim();
        let mut before = vec!["cluster: servers=3 clients=1"];
        match command.phase {
            Phase::Setting | Phase::ClusterSetup => before.clear(),
            Phase::Block | Phase::BlockEnd => before = vec!["cluster: servers=2 clients=2"],
            _ if command.name == "await" => before.push("async: a = get c1 x"),
            _ => {}
        }
        let steps: String = before.iter().map(|step| format!("- {step}\n")).collect();
        let lines: String = before.iter().map(|step| step.replace(':', "") + "\n").collect();
        let from_yaml = canonical(&format!("steps:\n{steps}{}\n", row("YAML example:")));
        match command.phase {
            Phase::Block | Phase::BlockEnd => assert!(from_yaml.lines().any(|line| line == row("example:"))),
            _ => assert_eq!(from_yaml, canonical(&format!("{lines}{}\n", row("example:")))),
        }
    }
}
