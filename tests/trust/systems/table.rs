//! The table of commands against kinds of system in `docs/programs/system-files.md`. Each cell is refused, or is run.

use std::collections::BTreeSet;

use splitbrain_commands::{SystemNeed, TABLE, check, parse_checked};
use splitbrain_script::{Diagnostic, Source};
use test_needs::needs;

use super::master;
use crate::support::generated::assert_current;
use crate::support::manual::read_page;
use crate::support::project::{Project, quoted};

const BEGINNING: &str = "cluster servers=3 clients=2 protocol=raft\n";
/// Gives the rows something to examine.
const PREPARATION: [&str; 2] = ["must put c1 color blue", "stabilize"];

/// The commands as the table shows them, lines that use them, and a part of what these print on every system.
const ROWS: [(&str, &str, &str); 29] = [
    ("`put`", "must put c2 shape round", ""),
    ("`get`", "get c2 color\nget c2 nothing", "color:blue\nnothing:ERR_KEY\n"),
    ("`cas`", "put c1 n 1\nmust cas c1 n 1 2\n! cas c2 n 1 3\nget c1 n", "n:2\n"),
    ("`async`, `par`", "async w = put c1 a 1\nawait w\npar\nget c1 a\nget c2 a\nend", "a:1\na:1\n"),
    ("`expect get`", "expect get c2 color == blue\nexpect not get c2 color == red", ""),
    ("`stabilize`", "stabilize", ""),
    ("`snapshot`", "snapshot all", "s1, s2, s3: store of"),
    ("`printStore`", "printStore s2", "color:blue\n"),
    (
        "`expect store`, `stores equal`",
        "expect stores equal\nexpect store all color == blue\nexpect not store s1 color == red",
        "",
    ),
    ("`printBlockchain`, `printDepth`", "printBlockchain s3\nprintDepth s3", " color blue"),
    (
        "`expect chain`, `chains equal`",
        "expect chains equal\nexpect chain s1 prefix-of s2\nexpect not chain s1 length == 0",
        "",
    ),
    ("`expect store ... for`", "expect store s1 color == blue for 100ms", ""),
    ("`printStore` in `par` or `when`", "par\nprintStore s1\nend", "color:blue\n"),
    ("`leader`, `printLeader`", "let old = leader\nexpect leader == old\nexpect leader count == 1\nprintLeader", "s"),
    ("`expect leader ... for`", "expect leader count == 1 for 100ms", ""),
    ("`expect term`", "expect term leader >= 1", ""),
    ("`printRole`", "printRole leader", "leader"),
    ("`printLog`, `printQueue`", "printLog s1\nprintQueue s1", "decided"),
    ("`nominate`", "nominate s2\nexpect leader == s2 within 5s", ""),
    ("`verify linearizable`, `sequential`", "verify linearizable\nverify sequential", "sequential: holds"),
    ("`verify sessions`", "verify sessions", "sessions: holds"),
    ("`verify leaders`", "verify leaders", "leaders: holds"),
    ("`verify messages`", "verify messages", "messages: holds"),
    ("`verify durable`", "verify durable", "durable: holds"),
    ("`verify chains`", "verify chains", "chains: holds"),
    ("`verify converged`", "verify converged", "converged: holds"),
    ("`verify available`, `progress`", "verify available\nverify progress", "progress: holds"),
    ("`checkup`", "checkup", "ok       restart"),
    ("`verify all`", "crash s2\nverify all", "all: holds"),
];

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    BuiltIn,
    NodeProtocol,
    Gateway,
    /// One that `naive/systems.py` describes, by its name there.
    Naive(&'static str),
    Undescribed,
}

const KINDS: [(&str, Kind); 8] = [
    ("built-in", Kind::BuiltIn),
    ("node protocol", Kind::NodeProtocol),
    ("gateway", Kind::Gateway),
    ("adapter", Kind::Naive("adapter")),
    ("commands", Kind::Naive("commands")),
    ("server console", Kind::Naive("server-console")),
    ("client console", Kind::Naive("client-console")),
    ("only `run`", Kind::Undescribed),
];

/// A project with the file of one kind of system.
struct Column {
    kind: Kind,
    project: Project,
}

impl Column {
    fn new(kind: Kind) -> Self {
        let project = Project::with_files(&[("records/none", "")]);
        let system = match kind {
            Kind::BuiltIn => String::new(),
            Kind::NodeProtocol => {
                format!("run \"{} --protocol raft\" agreement consensus", quoted(env!("CARGO_BIN_EXE_server")))
            }
            Kind::Gateway => read_page("examples/systems/etcd.txt").to_owned(),
            Kind::Naive(name) => {
                let writer = quoted(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/trust/naive/systems.py"));
                project.shell(&format!("python3 -B {writer} {name}"))
            }
            Kind::Undescribed => "run \"sleep infinity\" network=ip".to_owned(),
        };
        project.write("system.txt", system);
        Self { kind, project }
    }

    /// Returns the first error of these lines.
    fn refusal(&self, lines: &str) -> Option<Diagnostic> {
        let mut source = Source::from_bytes("s.txt", format!("{BEGINNING}{lines}\n").into()).unwrap();
        source.system = (self.kind != Kind::BuiltIn).then(|| self.project.join("system.txt"));
        let mut errors = Vec::new();
        let parsed = parse_checked(&source, |statements| {
            errors = check(statements, None);
            Vec::new()
        });
        assert!(parsed.is_ok(), "{lines}");
        errors.into_iter().next()
    }

    /// Runs all rows that are not refused, in one script.
    fn assert_rows_work(&self) {
        let rows: Vec<_> = ROWS.iter().filter(|(_, lines, _)| self.refusal(lines).is_none()).collect();
        let mut script = format!("{BEGINNING}{}\n", PREPARATION.join("\n"));
        for (_, lines, _) in &rows {
            script += &format!("{lines}\n");
        }
        self.project.write("s.txt", &script);
        let system = if self.kind == Kind::BuiltIn { "" } else { "--system system.txt " };
        let output = master(&self.project, &format!("--deny-warnings {system}s.txt"));
        assert!(output.starts_with("exit code: 0\n"), "{script}\n{output}");
        let mut rest = output.split_once("stdout:\n").unwrap().1;
        for (name, _, printed) in rows {
            let at = rest.find(printed).unwrap_or_else(|| panic!("{name} must print {printed:?}\n{output}"));
            rest = &rest[at + printed.len()..];
        }
    }
}

#[needs(python3)]
#[test]
fn generated_table_of_systems_is_current() {
    let columns = KINDS.map(|(_, kind)| Column::new(kind));
    let mut text = format!("| command | {} |\n|{}\n", KINDS.map(|(name, _)| name).join(" | "), "---|".repeat(9));
    let mut reasons: Vec<String> = Vec::new();
    for (name, lines, _) in ROWS {
        text += &format!("| {name} |");
        for column in &columns {
            let Some(error) = column.refusal(lines) else {
                text += " yes |";
                continue;
            };
            assert!(error.help.is_some(), "{name}: {error:?}");
            let reason = reason_of(&error);
            if !reasons.contains(&reason) {
                reasons.push(reason.clone());
            }
            text += &format!(" no ({}) |", reasons.iter().position(|known| *known == reason).unwrap() + 1);
        }
        text.push('\n');
    }
    text.push('\n');
    for (number, reason) in (1..).zip(reasons) {
        text += &format!("{number}. {reason}\n");
    }
    assert_current("docs/programs/system-files.md", &text);
}

/// Returns the reason of a refusal as a sentence, without the name of its command.
fn reason_of(error: &Diagnostic) -> String {
    let label = &error.label;
    if let Some((_, lack)) = error.message.split_once("needs a system that can ") {
        return format!("No line says how the system can {lack}.");
    }
    let label = label.replace("they do not", "these servers do not");
    format!("{}{}.", label[..1].to_uppercase(), &label[1..])
}

#[test]
fn the_table_has_every_command_that_needs_a_part() {
    let script = ROWS.map(|(_, lines, _)| lines).join("\n");
    let parse = |text: String| splitbrain_script::parse(&TABLE, &Source::from_bytes("s.txt", text.into()).ok()?).ok();
    let rows = parse(format!("{BEGINNING}{script}\n")).unwrap();
    let covered: BTreeSet<_> =
        rows.statements.iter().flat_map(|it| it.and_nested()).map(|it| it.command.name).collect();
    let mut examined = 0;
    // `lookups` needs a network, and no part of a store.
    for command in TABLE.commands().filter(|command| command.name != "lookups") {
        let Some(example) = parse(format!("{BEGINNING}{}\n", command.example)) else { continue };
        let action = &example.statements[1].action;
        if action.facts().system_need != SystemNeed::Nothing || action.operation().is_some() {
            assert!(covered.contains(command.name), "the table lacks `{}`", command.name);
            examined += 1;
        }
    }
    assert!(examined >= 12, "{examined}");
}

#[test]
fn each_cell_works_on_the_built_in_servers_and_the_node_protocol() {
    Column::new(Kind::BuiltIn).assert_rows_work();
    Column::new(Kind::NodeProtocol).assert_rows_work();
}

#[test]
fn no_cell_works_without_a_description() {
    let column = Column::new(Kind::Undescribed);
    assert!(ROWS.iter().all(|(_, lines, _)| column.refusal(lines).is_some()));
}

#[needs(etcd, ptrace)]
#[test]
#[ignore = "slow"]
fn each_cell_works_through_a_gateway() {
    Column::new(Kind::Gateway).assert_rows_work();
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn each_cell_works_through_an_adapter() {
    Column::new(Kind::Naive("adapter")).assert_rows_work();
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn each_cell_works_through_commands() {
    Column::new(Kind::Naive("commands")).assert_rows_work();
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn each_cell_works_through_consoles() {
    Column::new(Kind::Naive("server-console")).assert_rows_work();
    Column::new(Kind::Naive("client-console")).assert_rows_work();
}
