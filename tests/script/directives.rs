//! Tests `param`, `repeat` and `include`, and what `master fmt` and `master schema` make of them.

use std::fs;

use splitbrain_commands::TABLE;
use splitbrain_script::{Notation, Source, format_source, parse, schema};

use crate::support::binary::master_in;
use crate::support::project::{Project, RunOutput};
use crate::support::sampling::staggered;

const CLUSTER: &str = "cluster servers=2 clients=1\n";

fn source(text: &str) -> Source {
    Source::from_bytes("a", text.into()).unwrap()
}

fn expanded(text: &str) -> String {
    parse(&TABLE, &source(text)).unwrap_or_else(|errors| panic!("{errors}")).canonical()
}

fn master(folder: &Project, line: &str) -> RunOutput {
    folder.output_of(&master_in(&folder.join("scripts")).args(line.split(' ')).output().unwrap())
}

#[test]
fn only_declared_names_are_replaced() {
    for (script, lines) in [
        ("put c1 $x ${x}{x}$$x\n", "put c1 $x ${x}{x}$$x\n"),
        ("repeat 1\nput c1 $$x $${x}\nend\n", "put c1 $x ${x}\n"),
        ("param x=1\nput c1 $x${x}0 $$x$${x}$HOME$$-$1{id} # $y\n", "put c1 110 $x${x}$HOME$$-$1{id} # $y\n"),
        ("repeat 2 as i\nrepeat $i as j\nget c1 $i$j\nend\nend\n", "get c1 11\nget c1 21\nget c1 22\n"),
        ("repeat 2 as=i\nget c1 $i\nend\n", "get c1 1\nget c1 2\n"),
        ("par\nrepeat 2 as i\nget c1 $i\nend\nend\n", "par\nget c1 1\nget c1 2\nend\n"),
        ("param fault = \"crash s1\"\n$fault\n", "crash s1\n"),
        ("repeat 1\nheal\nend\ndone\n", "heal\ndone\n"),
        ("repeat 1\nget\u{a0}c1 x\nend\n", "get c1 x\n"),
    ] {
        assert_eq!(expanded(&format!("{CLUSTER}{script}")), format!("{CLUSTER}{lines}"));
    }
    let yaml =
        "steps: [put: [c1, $v, '$v!'], crash: [s1, s$n]]\ncluster: {servers: $n, clients: 1}\nparam: {n: 2, v: a b}";
    assert_eq!(expanded(yaml), format!("{CLUSTER}put c1 \"a b\" \"a b!\"\ncrash s1,s2\n"));
}

#[test]
fn errors_show_the_line_that_was_written_or_meant() {
    let deep = format!("{}heal\n{}", "repeat 1\n".repeat(9), "end\n".repeat(9));
    // The inner blocks count as lines, and take less time to expand than commands.
    let long = format!("repeat 999\nrepeat 999\n{}heal\n{}", "repeat 1\n".repeat(6), "end\n".repeat(8));
    let wide: Vec<_> = (0..9).map(|index| format!("param p{index} = 1 | 2")).collect();
    let scripts = [
        "cluster servers=2\nrepeat 5 as index\n  cut s1 s$index\nend",
        "repeat 2\nsnapshot a\nend",
        "repeat 2 as i\nsnapshot a{i}\nend",
        "repeat 2 as i\nwait ${i+1}s\nend",
        "repeat 2 as i\nheal\nend\nwait ${i}s",
        "cluster servers=1 clients=1\nrepeat 2\nexpect get c1 x != $i\nend",
        "cluster servers=1 clients=1\nrepeat 2 as I\nheal\nend\nexpect get c1 x != $I",
        "cluster servers=1 clients=1\nexpect get c1 x != $V\nparam V = 1\nget c1 $V",
        "param time = 1s\nwait $tiem",
        "param n = 1 | 2",
        "param n = 1, 2",
        "param n = 1 | 1",
        "param n = \"1 # 2\"",
        "repeat 0\nheal\nend",
        "repeat 2\nheal",
        "repeat 3 times:\nheal\nend",
        &long,
        &deep,
        &wide.join("\n"),
        "include .",
        "steps: [repeat: {times: 2, steps: [exit]}]",
        "for k in 1..5\nloop 4\nvars n=3\nmatrix n=[3, 5]",
        "matrix: {n: [3, 5]}\nsteps: [loop: 3]",
        "steps:\n- repeat: {count: 3, steps: [heal]}\n- repeat: 3\n  steps: [heal]",
        "steps:\n- put: [c1, ${k}, 1]",
    ];
    let reports = scripts.map(|script| parse(&TABLE, &source(script)).unwrap_err().reports());
    insta::assert_snapshot!(reports.join("\n"));
}

#[test]
fn a_failure_names_the_included_line_and_can_be_repeated() {
    let folder = Project::with_scripts(&[
        ("a.txt", "param n = 1\ncluster servers=1 clients=1\nrepeat $n as i\ninclude parts/b.yaml\nend\n"),
        ("parts/b.yaml", "param: {n: 9, key: x, value: $i}\nsteps:\n- put: [c1, $key, $value]\n- include: c.txt\n"),
        ("parts/c.txt", "\nexpect get c1 $key == 1\n"),
    ]);
    assert_eq!(master(&folder, "--in-process a.txt").code, 0);
    let failed = master(&folder, "-v --set n=2 --set key=y --out record a.txt");
    let note = "parts/c.txt:2, included at parts/b.yaml:4, included at a.txt:4, round 2 of 2";
    for part in ["failed: a.txt:4: ", note, "repeat: master --set 'n=2' --set 'key=y' "] {
        assert!(failed.code == 1 && failed.err.contains(part), "{failed:?}");
    }
    for command in staggered(["run", "compare", "show", "crashes", "explore --script"], 3, 0) {
        let output = master(&folder, &format!("{command} a.txt --set kye=1"));
        assert!(output.code == 2 && output.err.contains("did you mean `key`?"), "{output:?}");
    }
    // This error is found after parsing: gossip has no leader.
    folder.write("scripts/parts/c.txt", "\n\ncrash leader\n");
    assert!(master(&folder, "a.txt").err.contains("--> parts/c.txt:3:1"));
    fs::remove_dir_all(folder.join("scripts/parts")).unwrap();
    assert_eq!(master(&folder, "-v --out again record/script.txt").out, failed.out);
}

#[test]
fn a_late_warning_names_the_included_line_and_is_logged_once() {
    let folder = Project::with_scripts(&[
        ("a", "cluster servers=3\ninclude b\nwait 1s\n"),
        ("b", "drop write s1 -> s2\nrepeat 2\nloss s1 s3 5%\nend\n"),
    ]);
    let output = master(&folder, "--in-process a");
    for note in ["is at b:1, included at a:2", "ran 2 times, last at b:3, round 2 of 2"] {
        assert!(output.err.contains(note), "{output:?}");
    }
    let path = folder.join("log");
    let log = fs::File::create(&path).unwrap();
    master_in(folder.path()).args(["-v", "scripts/a"]).stdout(log.try_clone().unwrap()).stderr(log).status().unwrap();
    assert_eq!(fs::read_to_string(path).unwrap().matches("`drop`").count(), 1);
}

#[test]
fn the_default_of_one_included_file_does_not_replace_that_of_another() {
    let folder = Project::with_scripts(&[
        ("short", "param time = 1s\nwait $time\n"),
        ("long", "param time = 9s\nwait $time\n"),
        ("both", "include short\ninclude long\n"),
        ("chosen", "param time = 2s\ninclude both\n"),
        ("outer", "include chosen\n"),
    ]);
    assert!(master(&folder, "both").err.contains("`time` has another default at short:1"));
    for line in ["chosen", "outer", "both --set time=2s"] {
        assert_eq!(master(&folder, line).code, 0, "{line}");
    }
}

#[test]
fn yaml_knows_the_names_from_other_files() {
    let folder = Project::with_scripts(&[
        ("setup", "cluster servers=2 clients=1\nlet old = s1\nput c1 a 1\n"),
        ("uses", "steps: [old: print kv, kill: [s2, old], expect: not alive all]"),
        ("a", "steps: [include: setup, old: print kv, include: uses]"),
        ("early", "steps: [old: print kv, include: setup]"),
        ("db", "run \"serve\" network=ip\ncluster service=db servers=2\n"),
        ("b", "steps: [include: db, db2: hello, crash: [db1, db2]]"),
    ]);
    let output = master(&folder, "--in-process a");
    assert_eq!((output.code, output.out.matches("a:1").count()), (0, 2), "{output:?}");
    assert_eq!(master(&folder, "early").code, 2);
    assert_eq!(master(&folder, "fmt --to lines b").out, "include db\ndb2: hello\ncrash db1,db2\n");
}

#[test]
fn formatting_keeps_a_shebang() {
    let folder = Project::with_scripts(&[("a", "#!/usr/bin/env master\nwait 1s\n")]);
    assert_eq!(master(&folder, "fmt --check a").code, 0);
}

#[test]
fn formatting_keeps_directives_and_comments() {
    let lines = "# first\nparam n = 2 | 3 # sizes\nparam v = \"a b\"\ncluster servers=$n clients=1\n\n\
        repeat $n as i # rounds\n  # inside\n  par\n  put c1 k${i} \"$v\" # why\n  get c1 x # last\n  end\n  \
        s$i: printStore\n  ! get c1 $i\nend\nrun \"serve $v\" network=ip\n";
    let formatted = |text: &str, to| format_source(&TABLE, &source(text), to).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(formatted(&lines.replace("  ", "").replace("c1 x", "c1   x"), Notation::Lines), lines);
    let yaml = formatted(lines, Notation::Yaml);
    assert_eq!(formatted(&yaml, Notation::Yaml), yaml);
    assert_eq!(formatted(&yaml, Notation::Lines), lines);
    insta::assert_snapshot!(yaml);
    let splits = source("param: {v: [a, a b]}\ncluster: {servers: 1, clients: 1}\nsteps: [put: [c1, x, $v]]");
    assert!(format_source(&TABLE, &splits, Notation::Lines).unwrap_err().to_string().contains("its meaning"));
}

#[test]
fn comments_move_with_their_sections() {
    let text = "# claim\nsteps:\n  # first\n  - wait: $t # why\n  - heal\n# times\nparam:\n  t: 1s # short\n# last\n";
    assert_eq!(
        format_source(&TABLE, &source(text), Notation::Lines).unwrap(),
        "# claim\n# times\nparam t = 1s # short\n# first\nwait $t # why\nheal\n# last\n"
    );
}

#[test]
fn several_files_are_checked_or_rewritten() {
    let folder = Project::with_scripts(&[
        ("a", "cluster servers=1\ninclude b\n"),
        ("b", "crash s1\n"),
        ("c", "wait  1s\n"),
        ("d", "heel\n"),
    ]);
    let output = master(&folder, "fmt --check a b c");
    assert_eq!((output.code, output.out.as_str()), (1, "not formatted: c\n"));
    for (line, code) in [("a c", 2), ("--check d c", 2), ("--check c", 1), ("--write a b c", 0), ("--check a b c", 0)] {
        assert_eq!(master(&folder, &format!("fmt {line}")).code, code, "{line}");
    }
}

#[test]
fn the_schema_has_every_command_and_no_other() {
    let schema = schema(&TABLE);
    let step = &schema["definitions"]["command"];
    for name in TABLE.names().filter(|name| !["!", "end"].contains(name)).chain(["fails", "repeat", "include"]) {
        assert!(step["properties"][name]["description"].is_string(), "{name}");
    }
    assert_eq!(step["additionalProperties"], false);
    assert!(schema["definitions"]["command-with-names"]["additionalProperties"].is_object());
    assert!(step["properties"]["put"]["anyOf"][0]["properties"]["client"].is_object());
}
