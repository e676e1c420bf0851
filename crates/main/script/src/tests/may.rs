//! Tests the prefix `may` in both notations, with a table that also has `must`, `let`, services and typed lines.

use std::any::Any;
use std::fs;
use std::rc::Rc;
use std::sync::LazyLock;

use splitbrain_core::base::NodeName;

use crate::tests::{Async, CUT, Cut, End, Exit, Fails, Kill, PUT, Par, Put, Run, SetSeed, Stabilize, When, entry};
use crate::{
    CommandInfo, Consoles, DiagnosticReport, LineParser, LineReader, LineTyping, Nested, NewClients, NewServerName,
    NewServers, NewService, Notation, Phase, Script, Servers, ServersToName, Source, Table, Text, UsedKeys, arguments,
    convert, parse, reformat, schema,
};

arguments! {
    #[expect(dead_code, reason = "the tests read only the canonical text")]
    struct Cluster {
        service: Option<NewService> => key_and_name("service", "name"),
        servers: NewServers => key_and_name("servers", "n"),
        clients: Option<NewClients> => key_and_name("clients", "m"),
    }
}
arguments! { #[derive(PartialEq)] struct Let { name: NewServerName, servers: ServersToName } }
arguments! { #[derive(PartialEq)] struct Type { nodes: Servers, text: Text } }

static TABLE: LazyLock<Table<Rc<dyn Any>>> = LazyLock::new(|| {
    let info = |name, phase| CommandInfo { name, example: name, phase, ..CommandInfo::default() };
    let prefix = |name| CommandInfo { nested: Some(Nested::Fallible), is_check: true, ..info(name, Phase::TakesTime) };
    let programs = |command: &CommandInfo, _: Option<&Rc<dyn Any>>| {
        (command.name == "run").then_some(Consoles { servers: LineReader::Program, ..Consoles::default() })
    };
    Table::new(vec![
        entry::<SetSeed>(info("seed", Phase::Setting)),
        entry::<Run>(info("run", Phase::Step)),
        entry::<Cluster>(info("cluster", Phase::ClusterSetup)),
        entry::<Let>(info("let", Phase::Step)),
        entry::<Type>(info("type", Phase::Step)),
        entry::<Kill>(info("kill", Phase::Step)),
        entry::<Cut>(CommandInfo { consoles: &CUT, ..info("cut", Phase::Step) }),
        entry::<Put>(CommandInfo { consoles: &PUT, ..info("put", Phase::Operation) }),
        entry::<Stabilize>(info("stabilize", Phase::TakesTime)),
        entry::<Async>(CommandInfo { nested: Some(Nested::Operation), ..info("async", Phase::Step) }),
        entry::<When>(CommandInfo { nested: Some(Nested::Instant), ..info("when", Phase::Step) }),
        entry::<Fails>(prefix("!")),
        entry::<Fails>(prefix("must")),
        entry::<Par>(info("par", Phase::Block)),
        entry::<End>(info("end", Phase::BlockEnd)),
        entry::<Exit>(info("exit", Phase::End)),
    ])
    .with_typing(LineTyping { command: "type", consoles_after: programs })
});

const CLUSTER: &str = "cluster servers=3 clients=1\n";
const STEPS: &str = "cluster: {servers: 3, clients: 1}\nsteps:\n";

fn source(text: &str) -> Source {
    Source::from_bytes("a", text.as_bytes().to_vec()).unwrap()
}

fn read(text: &str) -> Result<Script<Rc<dyn Any>>, DiagnosticReport> {
    parse(&TABLE, &source(text))
}

fn valid(text: &str) -> Script<Rc<dyn Any>> {
    read(text).unwrap_or_else(|errors| panic!("{text}\n{errors}"))
}

fn last_line(text: &str) -> String {
    valid(text).statements.last().unwrap().canonical()
}

fn messages(text: &str) -> Vec<String> {
    read(text).expect_err(text).shown().iter().map(|error| error.message.clone()).collect()
}

fn converted(text: &str, to: Notation) -> String {
    convert(&TABLE, &source(text), to).unwrap_or_else(|errors| panic!("{text}\n{errors}")).text
}

/// Checks that a script in canonical lines stays the same on its way through YAML.
fn assert_survives_conversion(text: &str) {
    assert_eq!(converted(&converted(text, Notation::Yaml), Notation::Lines), text);
}

#[test]
fn may_marks_only_the_command_after_it() {
    for (line, flags) in [
        ("may kill leader", &[true][..]),
        ("may stabilize", &[true]),
        ("may let old = leader", &[true]),
        ("may s1: cut s2", &[true]),
        ("may when s1 dies: kill s2", &[true, false]),
        ("when s1 dies: may kill s2", &[false, true]),
        ("when s1 dies: may s2: cut s3", &[false, true]),
        ("may async a = may put c1 x 1", &[true, true]),
        ("async a = may ! put c1 x 1", &[false, true, false]),
        ("may ! put c1 x 1", &[true, false]),
    ] {
        let text = format!("{CLUSTER}{line}\n");
        let script = valid(&text);
        let statement = &script.statements[1];
        assert_eq!(statement.and_nested().map(|one| one.is_optional).collect::<Vec<_>>(), flags, "{line}");
        assert_eq!(statement.canonical_without_may(), line.replace("may ", ""));
        assert_survives_conversion(&text);
    }
}

#[test]
fn may_precedes_typed_lines_and_setup() {
    assert_survives_conversion("may run \"a\"\nmay cluster service=db servers=2\nmay db: put  a\nmay leader: status\n");
    assert_survives_conversion("may cluster servers=2\nmay let old = s1\npar\nmay kill old\nend\n");
    assert_eq!(last_line(&format!("{CLUSTER}may leader: cut s2")), "may cut leader s2");
}

#[test]
fn a_command_has_the_same_errors_with_may() {
    for lines in [
        "{}kill s9",
        "{}seed 1",
        "{}cluster servers=1",
        "par\n{}stabilize\nend",
        "par\n{}! stabilize\nend",
        "when s1 dies: {}put c1 x 1",
        "async a = {}kill s1",
        "{}let old = s9\nkill old",
        "{}async a = put c1 x 1\nasync a = put c1 x 1",
        "kill s1; {}kill s2",
    ] {
        let errors = |prefix| messages(&format!("{CLUSTER}{}", lines.replace("{}", prefix)));
        assert_eq!(errors("may "), errors(""), "{lines}");
    }
}

#[test]
fn a_misplaced_may_is_one_error() {
    let applied_to = |name| format!("the prefix `may` cannot be applied to `{name}`");
    for (lines, message) in [
        ("may", "`may` must be followed by a command"),
        ("when s1 dies: may # what", "`may` must be followed by a command"),
        ("may may kill s1", "the prefix `may` cannot be repeated"),
        (&"may ".repeat(10_000), "the prefix `may` cannot be repeated"),
        ("may must put c1 x 1", "`may` and `must` contradict each other"),
        ("must may put c1 x 1", "`may` and `must` contradict each other"),
        ("async a = may must put c1 x 1", "`may` and `must` contradict each other"),
        ("s1: may cut s2", "`may` must come before the node"),
        ("may par\nkill s1\nend", &applied_to("par")),
        ("par\nkill s1\nmay end", &applied_to("end")),
        ("repeat 2\nkill s1\nmay end", &applied_to("end")),
        ("may exit", &applied_to("exit")),
        ("may repeat 2 as i\nkill s$i\nend", &applied_to("repeat")),
        ("may param n = 1\nkill s$n", &applied_to("param")),
        ("may include b.txt", &applied_to("include")),
    ] {
        assert_eq!(messages(&format!("{CLUSTER}{lines}")), [message], "{lines}");
    }
    for (step, message) in [
        ("may", "`may` must be followed by a command"),
        ("may:", "missing value after `may:`"),
        ("may: {may: stabilize}", "the prefix `may` cannot be repeated"),
        ("may: {must: stabilize}", "`may` and `must` contradict each other"),
        ("may: {par: [stabilize]}", &applied_to("par")),
        ("may: {repeat: {times: 2, steps: [stabilize]}}", &applied_to("repeat")),
        ("may: exit", &applied_to("exit")),
    ] {
        assert_eq!(messages(&format!("{STEPS}- {step}")), [message], "{step}");
    }
}

#[test]
fn errors_suggest_may_and_keep_it() {
    for (text, help) in [
        (format!("{CLUSTER}mya kill s1"), "did you mean `may`?\nusage: may COMMAND\nexample: may crash leader"),
        (format!("{CLUSTER}may let old leader"), "write `may let old = leader`"),
        (format!("{STEPS}- may kill s1"), "write `- may: kill s1`\nusage: - may: {do: STEP}\n"),
    ] {
        let errors = read(&text).unwrap_err();
        assert!(errors.shown()[0].help.as_ref().unwrap().starts_with(help), "{errors}");
    }
}

#[test]
fn yaml_has_the_forms_of_must() {
    for value in ["{kill: s1}", "kill s1", "{do: {kill: s1}}", "{do: kill s1}", "[kill, s1]", "[{kill: s1}]"] {
        assert_eq!(last_line(&format!("{STEPS}- must: {value}")), "must kill s1");
        assert_eq!(last_line(&format!("{STEPS}- may: {value}")), "may kill s1");
        let in_network = messages(&format!("cluster: {{servers: 3}}\nnetwork:\n- may: {value}"));
        assert_eq!(in_network, ["`kill` is not a network command"]);
    }
    for (steps, line) in [
        ("- may: stabilize", "may stabilize"),
        ("- may: run \"a  b\"", "may run \"a  b\""),
        ("- may: {s1: cut s2}", "may s1: cut s2"),
        ("- may: {fails: stabilize}", "may ! stabilize"),
        ("- when: {condition: s1 dies, do: {may: {kill: s2}}}", "when s1 dies: may kill s2"),
        ("- may: {let: old = s1}\n- old: cut s2", "cut old s2"),
    ] {
        assert_eq!(last_line(&format!("{STEPS}{steps}")), line);
    }
    assert_eq!(last_line("cluster: {servers: 3}\nnetwork:\n- may: cut s1 s2"), "may cut s1 s2");
}

#[test]
fn servers_can_still_be_named_may() {
    let text = "run \"a\"\ncluster service=may servers=2\nmay: stabilize\nmay1: kill s1\nkill may\n";
    assert!(valid(text).statements.iter().all(|statement| !statement.is_optional));
    assert_survives_conversion(&format!("{text}may stabilize\nmay may: status\nmay kill may\n"));
    assert_eq!(last_line(&format!("{CLUSTER}let may = s1\nmay: cut s2")), "cut may s2");
    assert_eq!(last_line(&format!("{STEPS}- let: may = s1\n- may: cut s2")), "cut may s2");
    assert_eq!(last_line(&format!("{STEPS}- let: may = s1\n- may: {{kill: may}}")), "may kill may");
}

#[test]
fn included_files_have_may_as_a_prefix_and_as_a_name() {
    let path = std::env::temp_dir().join(format!("splitbrain-may-{}.txt", std::process::id()));
    fs::write(&path, "run \"a\"\nmay cluster service=may servers=2\n").unwrap();
    let script = read(&format!("steps:\n- include: {}\n- may: stabilize", path.display()));
    fs::remove_file(&path).unwrap();
    assert_eq!(script.unwrap().canonical(), "run \"a\"\nmay cluster service=may servers=2\nmay: stabilize\n");
}

#[test]
fn expansions_and_templates_keep_may() {
    let text = format!("param v = 7\n{CLUSTER}repeat 2 as i\n  may put c1 k$i $v\n  may s$i: cut s3\nend\n");
    let script = valid(&text);
    assert_eq!(script.statements[3].canonical(), "may put c1 k2 7");
    assert_eq!(script.statements[3].template.as_deref(), Some("may put c1 k2 $v"));
    assert_survives_conversion(&text);
}

#[test]
fn the_formatter_treats_a_line_as_it_does_without_may() {
    let text = "may   when s1 dies:  kill   s2\n  may  s1:  put  a\n";
    assert_eq!(reformat(&TABLE, &source(text)).text, "may when s1 dies: kill s2\nmay s1: put  a\n");
}

#[test]
fn an_optional_check_after_the_end_gets_a_warning() {
    assert_eq!(valid(&format!("{CLUSTER}exit\nmay ! stabilize")).warnings.gaps().count(), 1);
}

#[test]
fn prompts_and_orders_have_may_but_standalone_consoles_do_not() {
    let mut parser = LineParser::new(&TABLE);
    parser.parse_line(1, CLUSTER.trim_end()).unwrap();
    assert!(parser.parse_line(2, "may kill s1").unwrap().unwrap().is_optional);
    assert!(parser.parse_order(3, "may kill s1").unwrap().unwrap().is_optional);
    for (line, start, words) in [
        ("ma", 0, "may"),
        ("may ki", 4, "kill"),
        ("may kill s", 9, "s1 s2 s3"),
        ("may let old = le", 14, "leader"),
        ("may c1: Op", 8, "Operation put"),
        ("async a = may pu", 14, "put"),
    ] {
        let completion = parser.complete(line, &UsedKeys::default());
        assert_eq!((completion.start, completion.words.join(" ").as_str()), (start, words), "{line}");
    }
    let mut console = LineParser::for_console(&TABLE, NodeName::client(1), &[NodeName::server(1)]);
    let errors = console.parse_line(1, "may put 'a' 1").unwrap_err();
    assert_eq!(errors[0].message, "`may` is a script command and is not available in a console");
}

#[test]
fn the_schema_has_the_forms_of_must() {
    let schema = schema(&TABLE);
    let commands = &schema["definitions"]["command"]["properties"];
    assert_eq!(commands["may"]["anyOf"], commands["must"]["anyOf"]);
}
