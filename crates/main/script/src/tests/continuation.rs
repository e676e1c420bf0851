//! Tests commands that continue on the next line.

use std::any::Any;
use std::rc::Rc;
use std::sync::LazyLock;

use proptest::prelude::*;
use test_series::case_count;

use crate::tests::{Cluster, Exit, Protocol, Put, entry};
use crate::{
    CommandInfo, CommandLine, Diagnostic, LineParser, Notation, Number, Phase, Source, Table, Text, arguments, convert,
    have_same_plan, parse, reformat,
};

arguments! {
    #[derive(PartialEq)]
    struct Run {
        command: CommandLine,
        agreement: Option<Protocol> => behind("agreement"),
        port: Option<Number> => key_and_name("port", "PORT"),
        ready: Option<Text> => key_and_name("ready", "TEXT"),
    }
}
arguments! { #[derive(PartialEq)] struct Role { command: CommandLine } }

/// A table in which `run` has options.
static TABLE: LazyLock<Table<Rc<dyn Any>>> = LazyLock::new(|| {
    let info = CommandInfo::default;
    Table::new(vec![
        entry::<Run>(CommandInfo { name: "run", example: "run \"a\"", describes_system: true, ..info() }),
        entry::<Role>(CommandInfo { name: "role", example: "role \"a\"", describes_system: true, ..info() }),
        entry::<Cluster>(CommandInfo { name: "cluster", phase: Phase::ClusterSetup, ..info() }),
        entry::<Put>(CommandInfo { name: "put", phase: Phase::Operation, ..info() }),
        entry::<Exit>(CommandInfo { name: "exit", phase: Phase::End, aliases: &["done"], ..info() }),
    ])
});

/// These lines make the expander read a script.
const PARAMETER: &str = "param unused = x\nrole \"$unused\"\n";

fn source(text: &str) -> Source {
    Source::from_bytes("a.txt", text.into()).unwrap()
}

/// Returns the canonical line of each statement.
fn commands(text: &str) -> Vec<String> {
    let script = parse(&TABLE, &source(text)).unwrap_or_else(|errors| panic!("{text}\n{errors}"));
    script.statements.iter().map(|statement| statement.canonical()).collect()
}

/// Checks the commands of a script, with and without the expander.
fn assert_reads(text: &str, expected: &[&str]) {
    assert_eq!(commands(text), expected, "{text}");
    assert_eq!(commands(&format!("{PARAMETER}{text}"))[1..], *expected, "{text}");
}

fn first_error(text: &str) -> Diagnostic {
    parse(&TABLE, &source(text)).expect_err(text).shown()[0].clone()
}

/// Returns the number of the first error's line, and the text that it marks.
fn marked(text: &str) -> (usize, String) {
    let report = parse(&TABLE, &source(text)).expect_err(text);
    let place = report.shown()[0].place;
    let number = report.written.get(&place.line).map_or(place.line, |(_, number)| *number);
    (number, text.lines().nth(number - 1).unwrap()[place.range()].to_owned())
}

#[test]
fn a_break_is_one_space_however_the_file_is_saved() {
    for text in [
        "run \"a \\\n    b\" \\\n  port=1\n",
        "run \"a \\\r\n\tb\" \\\r\n\tport=1\r\n",
        "run \"a   \\ \t\nb\"\t\\  \nport=1",
        "  run \\\n\\\n  \"a b\" port=1 # why \\\n",
        "run \"a \\\n  # --old \\\n  b\" \\\n// why\n  port=1\n",
        "run \"a b\" port=1 \\",
        "run \"a b\" port=1 \\\n \n",
        "run \"a b\" port=1 \\\n# ready=x\n",
        "run “a \\\n\u{a0} b” \\\n  port=1\n",
    ] {
        assert_reads(text, &["run \"a b\" port=1"]);
    }
}

#[test]
fn a_blank_line_ends_the_command() {
    assert_reads("run \"a\" \\\n\nrole \\\n  \"b\"\n", &["run \"a\"", "role \"b\""]);
}

#[test]
fn a_comment_mark_between_quotes_is_text() {
    assert_reads(
        "run \"a '# \\\n  b # \\\" \\\n  c'\" ready=\"d # \\\n  e\"\n",
        &["run \"a '# b # \\\" c'\" ready=\"d # e\""],
    );
}

#[test]
fn a_backslash_in_a_valid_line_stays_what_it_was() {
    for (line, command) in [
        ("run \"a\" ready=C:\\", "run \"a\" ready=\"C:\\\\\""),
        ("run \"a\" # why \\", "run \"a\""),
        ("run \"a\" # \\", "run \"a\""),
        ("run(\"a\") // \"why \\", "run \"a\""),
        ("run \"a\" ready=\"b c\" # why \\", "run \"a\" ready=\"b c\""),
        ("run \"a\" ready=b=\"c # why \\", "run \"a\" ready=\"b=\\\"c\""),
        ("# run \"b\" \\\nrun \"a\"", "run \"a\""),
    ] {
        assert_reads(&format!("{line}\nrole \"b\"\n"), &[command, "role \"b\""]);
    }
    let lines = ["cluster servers=1 clients=1", "put c1 a \\", "put c1 b 1"];
    assert_reads(&lines.join("\n"), &lines);
}

#[test]
fn a_continuing_line_is_no_command_and_no_directive() {
    let text = "run \"a $x \\\n  repeat 2 \\\n  done \\\n  end\"\nrole \"b\"\n";
    assert_eq!(commands(text), ["run \"a $x repeat 2 done end\"", "role \"b\""]);
    assert_reads("run \"a \\\n  exit 1\"\nrepeat 1\nrole \"b\"\nend\n", &["run \"a exit 1\"", "role \"b\""]);
}

#[test]
fn commands_with_the_same_first_line_stay_different() {
    assert_reads("role \\\n\"a\"\nrole \\\n\"b\"\n", &["role \"a\"", "role \"b\""]);
}

#[test]
fn parameters_work_in_each_part_but_not_in_comments() {
    let text = "param p = 80\nrun \"a --long-option $p \\\n  # $none\n  $p\" \\\n port=$p # $none\n";
    assert_eq!(commands(text), ["run \"a --long-option 80 80\" port=80"]);
    let script = parse(&TABLE, &source(text)).unwrap();
    assert_eq!(script.statements[0].template.as_deref(), Some("run \"a --long-option $p $p\" port=$p"));
    assert_eq!(marked("param p = 1\nrun \"a $p --long $q\" \\\n port=1 # why\n"), (2, "$q".to_owned()));
    assert_eq!(marked("param p = 1\nrun \"a $p\" \\\n port=$q\n"), (3, "$q".to_owned()));
}

#[test]
fn errors_and_later_commands_have_their_physical_lines() {
    for (text, line, word) in [
        ("run \"a\" \\\n  # why\n  port=x \\\n  ready=b\n", 3, "x"),
        ("run \"a \\\n  é\\n\"\n", 2, "\\n"),
        ("run \"a\" \\\n  port=1\nfrobnicate\n", 3, "frobnicate"),
        ("run \"a\" \\\n  port=1 \u{1b}\n", 2, "\u{1b}"),
    ] {
        assert_eq!(marked(text), (line, word.to_owned()));
        assert_eq!(marked(&format!("{PARAMETER}{text}")), (line + 2, word.to_owned()));
    }
    let script = parse(&TABLE, &source("run \\\n  \"a\"\nrole \"b\"\n")).unwrap();
    assert_eq!(script.statements.iter().map(|statement| statement.place.line).collect::<Vec<_>>(), [1, 3]);
}

#[test]
fn a_forgotten_or_misplaced_backslash_is_explained() {
    for text in [
        "run \"a\"\n  port=1\n",
        "run \"a\"\n  agreement raft\n",
        "run \"a\" \\\n\n  port=1\n",
        "run \"a\" ready=b\\\n  port=1\n",
        "run \"a\n  b\"\n",
        "run \"a\\\n  b\"\n",
        "run \"a\"\\\n  port=1\n",
        "run \"a\" \\ # why\n  port=1\n",
        "run \"a \\",
    ] {
        for text in [text, &format!("{PARAMETER}{text}")] {
            assert!(first_error(text).help.unwrap().contains("with a space and `\\`"), "{text}");
        }
    }
    assert!(first_error("cluster servers=1 \\\n  clients=1\n").help.unwrap().contains("only `run`, `role`"));
    assert!(!first_error("cluster servers=1\n  clients=1\n").help.unwrap().contains('\\'));
}

#[test]
fn the_prompt_parses_the_lines_of_a_command_together() {
    let mut parser = LineParser::new(&TABLE);
    let statement = parser.parse_line(1, "run \"a \\\n  b\"").unwrap().unwrap();
    assert_eq!(statement.canonical(), "run \"a b\"");
    let place = parser.parse_line(3, "run \"a\" \\\n  port=x").unwrap_err()[0].place;
    assert_eq!((place.line, place.range()), (4, 7..8));
}

#[test]
fn the_formatter_keeps_breaks_and_spaces_between_quotes() {
    let before = source("  run \"a  b \\ \r\n    end  c\" \\\t\r\n  # why\r\n  port=1 \r\nrole   \"b\"\r\n");
    let after = reformat(&TABLE, &before);
    assert_eq!(after.text(), "run \"a  b \\\n    end  c\" \\\n  # why\n  port=1\nrole \"b\"\n");
    assert!(have_same_plan(&TABLE, &before, &after));
}

#[test]
fn conversion_keeps_the_comments_of_all_parts() {
    for (start, port) in [("", "1"), ("param p = 1\n", "$p")] {
        let text = format!("{start}run \"a \\\n  # one\n  b\" \\\n  port={port} # two\ncluster servers=1\n");
        let yaml = convert(&TABLE, &source(&text), Notation::Yaml).unwrap();
        assert!(yaml.text().contains(" # one # two\n"), "{}", yaml.text());
        assert!(have_same_plan(&TABLE, &source(&text), &yaml));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(case_count(2_000, 4)))]

    #[test]
    fn formatting_any_breaks_is_idempotent_and_keeps_the_commands(
        start in prop::sample::select(vec!["", PARAMETER]),
        pieces in prop::collection::vec(prop::sample::select(vec![
            " \\\n", " \\ \r\n", "\n", "\\", " ", "\"", " \"é\"", " ready=", " port=1", " # $x", "(", ")", "run", "exit",
        ]), 0..10),
    ) {
        let before = source(&format!("{start}run{}", pieces.concat()));
        let after = reformat(&TABLE, &before);
        let again = reformat(&TABLE, &after);
        prop_assert_eq!(again.text(), after.text());
        prop_assert!(have_same_plan(&TABLE, &before, &after));
    }
}
