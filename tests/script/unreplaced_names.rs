//! Tests the warnings about a `$name` that nothing replaces.

use splitbrain_commands::TABLE;
use splitbrain_script::{Source, parse};

const BUILT_IN: &str = "cluster servers=3 clients=1\nlet n = 3\nlet N = 2\n";
const SERVICE: &str = "run \"sleep 9\" network=ip\ncluster service=db servers=3\nlet n = db1\n";

fn messages(script: &str) -> String {
    match parse(&TABLE, &Source::from_bytes("a", script.into()).unwrap()) {
        Ok(script) => script.warnings.gaps().map(|gap| gap.in_script("a") + "\n").collect(),
        Err(errors) => errors.to_string(),
    }
}

#[test]
fn a_dollar_before_a_name_for_servers_is_reported() {
    for (setup, line) in [
        (BUILT_IN, "put c1 a $n"),
        (BUILT_IN, "get c1 key${n}"),
        (BUILT_IN, "put c1 a $N"),
        (BUILT_IN, "put c1 a \"value $n\""),
        (BUILT_IN, "c1: put 'a' '$n'"),
        (BUILT_IN, "expect get c1 a != $n"),
        (BUILT_IN, "call s1 {\"type\": \"echo\", \"echo\": \"$n\"}"),
        (BUILT_IN, "repeat 2\nput c1 a $n\nend"),
        (BUILT_IN, "repeat 2\nput c1 a $N\nend"),
        (SERVICE, "expect exec db1 \"hostname\" != $db2"),
        (SERVICE, "expect not output db1 contains \"lost $db\""),
        (SERVICE, "db1: ping $n"),
        (SERVICE, "! exec db2 \"curl http://$n/\""),
    ] {
        let messages = messages(&format!("{setup}{line}"));
        assert!(messages.contains("` names servers"), "{line}: {messages}");
    }
}

#[test]
fn a_parameter_that_the_script_lacks_is_reported() {
    let warning = "warning: a:4: `$count` is not replaced, because the script has no such parameter; write `param count = \
                   VALUE`, or quote the text to keep it\n";
    for (setup, line) in [
        (BUILT_IN, "put c1 a $count"),
        (BUILT_IN, "expect store s1 key${count} != 1"),
        (BUILT_IN, "c1: put a $count"),
        (SERVICE, "expect exec db1 \"wc -l\" != $count"),
    ] {
        assert_eq!(messages(&format!("{setup}{line}")), warning, "{line}");
    }
    let yaml = "cluster: {servers: 1, clients: 1}\nsteps:\n- heal\n- put: [c1, a, $count]";
    assert_eq!(messages(yaml), warning);
}

#[test]
fn intentional_dollar_is_not_reported() {
    for (setup, line) in [
        (BUILT_IN, "put c1 price $5"),
        (BUILT_IN, "put c1 Outer$Inner $2a$10$abc"),
        (BUILT_IN, "put c1 a $HOME # $n"),
        (BUILT_IN, "put c1 a \"$ref\""),
        (BUILT_IN, "put c1 a \"\\u0024n\""),
        (BUILT_IN, "c1: put a '$ref'"),
        (BUILT_IN, "call s1 {\"type\": \"echo\", \"$ref\": 1}"),
        (BUILT_IN, "repeat 2\nput c1 $$n $$ref\nend"),
        (SERVICE, "exec db1 \"sh -c 'for n in 1 2; do echo $n $db; done'\""),
        (SERVICE, "run \"sh -c 'echo $n'\" network=ip read=\"sh -c 'echo $n'\" write=\"true\""),
        (SERVICE, "expect exec db1 \"sh -c 'echo $n'\" matches ^a$"),
        (SERVICE, "db1: echo $path"),
    ] {
        assert_eq!(messages(&format!("{setup}{line}")), "", "{line}");
    }
}
