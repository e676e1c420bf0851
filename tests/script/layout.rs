//! Tests that formatting changes only the layout of a script: by examples, and by seeded properties.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use splitbrain_commands::TABLE;
use splitbrain_script::{Notation, Source, Statement, convert, parse, reformat};
use test_series::one_of;

use crate::support::files::scripts;
use crate::support::sampling::staggered;

const CLUSTER: &str = "cluster servers=3 clients=2\n";
/// Servers whose programs read the text after `s1:`.
const PROGRAMS: &str = "run \"serve\" network=ip\ncluster servers=3 clients=1\n";

fn source(text: &str) -> Source {
    Source::from_bytes("script", text.into()).unwrap()
}

fn plan(text: &str) -> Option<Vec<String>> {
    Some(parse(&TABLE, &source(text)).ok()?.statements.iter().map(Statement::canonical).collect())
}

/// Returns the comments of a generated script, in which only comments have `# `.
fn comments(text: &str) -> Vec<&str> {
    text.lines().filter_map(|line| line.find("# ").map(|at| &line[at..])).collect()
}

/// Formats a valid script, and checks what holds for all of them.
#[track_caller]
fn formatted(text: &str) -> String {
    let result = reformat(&TABLE, &source(text)).text().to_owned();
    let expected = plan(text).unwrap_or_else(|| panic!("{text}\n{}", parse(&TABLE, &source(text)).err().unwrap()));
    assert_eq!(plan(&result), Some(expected), "the plan changes:\n{text}\n{result}");
    let words = |text: &str| text.lines().map(|line| line.replace([' ', '\t'], "")).collect::<Vec<_>>();
    assert_eq!(words(&result), words(text), "more than spaces change");
    assert_eq!(reformat(&TABLE, &source(&result)).text(), result, "the second time changes it:\n{text}");
    result
}

fn case_count() -> u32 {
    200 / one_of(20) as u32
}

fn check<S: Strategy>(strategy: &S, test: impl Fn(S::Value)) {
    let config = Config { cases: case_count(), failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let result = runner.run(strategy, |value| {
        test(value);
        Ok(())
    });
    result.unwrap_or_else(|error| panic!("{error}"));
}

#[test]
fn lines_get_single_spaces_and_indented_blocks() {
    for (before, after) in [
        ("  kill\ts1  \r\n \n\nheal", "kill s1\n\n\nheal\n"),
        ("put(c1,  k, 1)    // a  b \n   #### c\n", "put(c1, k, 1)    // a  b \n#### c\n"),
        ("put  c1  \"a  b\"   \"c  d\"\n", "put c1 \"a  b\" \"c  d\"\n"),
        ("put c1  it's  1 # isn't  it\n", "put c1 it's 1 # isn't  it\n"),
        ("put  c1  url   http://x:1/y#z\n", "put c1 url http://x:1/y#z\n"),
        ("when  s1 dies:   cut  s2  s3\n", "when s1 dies: cut s2 s3\n"),
        (
            "repeat  2\n# a\npar\nput c1 a 1\n   get c2 a\n end\n  end\n",
            "repeat 2\n  # a\n  par\n  put c1 a 1\n  get c2 a\n  end\nend\n",
        ),
        ("par\n\tput c1 a 1\nget c2 a\nend\n", "par\n  put c1 a 1\n  get c2 a\nend\n"),
        (" exit\n  free   text \n", "exit\n  free   text \n"),
    ] {
        assert_eq!(formatted(&format!("{CLUSTER}{before}")), format!("{CLUSTER}{after}"));
    }
}

#[test]
fn spaces_that_may_have_a_meaning_stay() {
    let typed = formatted(&format!("{PROGRAMS}s1:   say  a\tb  \nwhen  s1 dies:  s2:  say  c\n"));
    assert_eq!(typed, format!("{PROGRAMS}s1: say  a\tb\nwhen s1 dies: s2: say  c\n"));
    for text in ["param v = 1\nwait  ${v}s\n", "# master fmt: skip\n  wait  1s", "joinServer 0\nexec 0 “a  b”\n"] {
        assert_eq!(reformat(&TABLE, &source(text)).text(), text);
    }
}

#[test]
fn yaml_keeps_its_sections_fields_and_scalars() {
    let before = "---\ncluster:   { servers : 2,clients: 1 }   # two\nnetwork:\n    -   cut: [ s1 , s2 ]  \n\
        steps:\n    # - repeat:\n    #     times: 3\n    -   put:\n            client: c1\n            key:  'a  b'\n\
        \x20           value: |2+  # text\n                # no  comment  \n\n              b\n    - get: [c1,\n\
        \x20           k]\n    # - heal";
    let after = "---\ncluster: {servers: 2, clients: 1}   # two\nnetwork:\n  - cut: [s1, s2]\n\
        steps:\n  # - repeat:\n  #     times: 3\n  - put:\n      client: c1\n      key: 'a  b'\n\
        \x20     value: |2+  # text\n          # no  comment  \n\n        b\n  - get: [c1,\n\
        \x20         k]\n  # - heal\n";
    assert_eq!(formatted(before), after);
    for text in [
        "steps:\n- heal\n# - heal\n- wait: 1s\n",
        "{\n  \"steps\": [\n    \"heal\"\n  ]\n}\n",
        "cluster: {servers: 1, clients: 1}\nsteps:\n  - put:\n    - c1\n    - k\n    - |\n      no line end",
        "cluster:\n  servers: 1\n  clients: 1\nsteps:\n  -\u{a0}put:\n      client: c1\n      key: k\n      value: 1\n",
    ] {
        assert_eq!(formatted(text), text);
    }
}

#[test]
fn converted_scripts_are_formatted() {
    for (path, text) in staggered(scripts(), 12, 6) {
        let original = Source::from_bytes(format!("scripts/{}", path.display()), text.into()).unwrap();
        for notation in Notation::ALL {
            let converted = convert(&TABLE, &original, notation).unwrap_or_else(|error| panic!("{error}"));
            assert_eq!(reformat(&TABLE, &converted).text(), converted.text(), "{}", path.display());
        }
    }
}

/// Steps in lines. `_` is a gap of any width.
const LINES: &[&str] = &[
    "put_c1_k_1",
    "put(c1,_k,_'1')",
    "put_c1_\"a  b\"_\"it's  \\\"  c\"",
    "c1:_put 'a  b'  [1,  2]",
    "!_c2:_get  k",
    "partition_s1_|_s2_s3",
    "when_s1_dies:_cut_s2_s3",
    "expect_get_c1_k_==_\"a  b\"",
    "repeat_2\nheal\nend",
    "",
];

/// Steps in YAML. `_` is a gap of any width, `~` a gap that may be empty, and each leading `>` a level.
const STEPS: &[&str] = &[
    "- put:_[~c1~,_k,_\"a  b\"~]",
    "- put:_{~value:_'it''s  ',_key:_k,_client:_c1~}",
    "- cut:_s1  ->  s2",
    "- put:\n>client:_c1\n>key:_a\n>>b\n>value:_|\n>>c\n>>  \n",
    "- put:\n>client:_c1\n>value:_|+\n>>a  \n\n>>  #b\n\n>key:_k",
    "- put:\n>client:_c1\n>key:_k\n>value:_>-\n>>a\n>>  b:  c",
    "- put:\n>- c1\n>- \"a \n>> b\"\n>- |1\n>   c",
    "- get:_[c1,\n>>k~]",
    "- par:\n>- put:_[c1,_a,_1]\n>- get:_[c2,_a]",
    "- repeat:\n>times:_2\n>steps:\n>>- heal",
    "",
];

const COMMENTS: &[&str] = &["# a", "#   - b:  [c ,d] ", "# # it's \"e  f"];

/// Returns a text in which each `_` and `~` is replaced with the next of these widths.
fn with_gaps(template: &str, widths: &[usize]) -> String {
    let mut widths = widths.iter().cycle();
    let mut gap = |least: usize| " ".repeat(least + widths.next().unwrap());
    let piece = |c: char| match c {
        '_' => gap(1),
        '~' => gap(0),
        other => other.to_string(),
    };
    template.chars().map(piece).collect()
}

/// Returns steps, each with an optional comment before it, and the widths of their gaps.
fn steps(
    templates: &'static [&'static str],
) -> impl Strategy<Value = (Vec<(Option<&'static str>, &'static str)>, Vec<usize>)> {
    let step = (prop::option::of(select(COMMENTS)), select(templates));
    (prop::collection::vec(step, 1..8), prop::collection::vec(0..4_usize, 1..20))
}

#[test]
fn random_layouts_of_lines_give_one_result() {
    check(&(steps(LINES), select(&["\n", "\r\n"][..])), |((steps, widths), line_end)| {
        let line = |(comment, step): &(Option<&str>, &str)| match comment {
            Some(comment) => format!("~{comment}\n~{step} {comment}\n"),
            None => format!("~{step}~\n"),
        };
        let template = CLUSTER.to_owned() + &steps.iter().map(line).collect::<String>();
        let text = with_gaps(&template, &widths).replace('\n', line_end);
        let result = formatted(&text);
        assert_eq!(comments(&result), comments(&text));
        assert_eq!(result, formatted(&with_gaps(&template, &[0])));
    });
}

#[test]
fn random_layouts_of_yaml_keep_the_plan_and_the_comments() {
    check(&(steps(STEPS), 0..6_usize, 1..5_usize), |((steps, widths), list_column, level_width)| {
        let mut template = "cluster:_{servers:_3,_clients:_2}\nsteps:\n".to_owned();
        let lines = steps.iter().flat_map(|(comment, step)| comment.iter().copied().chain(step.split('\n')));
        for line in lines.chain(["- heal"]) {
            let content = line.trim_start_matches('>');
            let levels = line.len() - content.len();
            let column = list_column + if levels == 0 { 0 } else { 2 + levels * level_width };
            template.extend([&" ".repeat(column), content, "\n"]);
        }
        let text = with_gaps(&template, &widths);
        let result = formatted(&text);
        assert_eq!(comments(&result), comments(&text));
        assert!(result.starts_with("cluster: {servers: 3, clients: 2}\n"), "{result}");
        assert!(result.ends_with(if list_column == 0 { "\n- heal\n" } else { "\n  - heal\n" }), "{result}");
    });
}

/// Quotes are ordinary characters in some lines and not in others, which only the parser can tell.
#[test]
fn random_words_with_quotes_keep_their_plan() {
    const WORDS: &[&str] = &["a", "\"a", "b\"", "\"", "'", "'c", "d'", "\\\"", "\"e\"", "#", "#f\"", "g:", "quoted"];
    const STARTS: &[&str] = &["put c1", "cas c1", "expect get c1 k ==", "c1: put", "s1: say", "exec s1"];
    let valid = std::cell::Cell::new(0);
    let words = prop::collection::vec(select(WORDS), 1..5);
    check(&prop::collection::vec((select(&[CLUSTER, PROGRAMS][..]), select(STARTS), words), 10), |lines| {
        for (setup, start, words) in lines {
            let text = format!("{setup}{start}  {}  \n", words.join("  "));
            if plan(&text).is_some() {
                formatted(&text);
                valid.set(valid.get() + 1);
            }
        }
    });
    assert!(valid.get() > case_count(), "only {} lines were valid", valid.get());
}

#[test]
fn scripts_with_random_spaces_keep_their_plan() {
    let valid = std::cell::Cell::new(0);
    let texts: Vec<_> = scripts().into_iter().map(|(_, text)| text).collect();
    check(&(any::<Index>(), prop::collection::vec(any::<Index>(), 1..12)), |(script, places)| {
        let mut text = script.get(&texts).clone();
        for place in places {
            let gaps: Vec<_> = text.match_indices([' ', '\n']).map(|(at, _)| at).collect();
            text.insert(*place.get(&gaps), ' ');
        }
        if plan(&text).is_some() {
            formatted(&text);
            valid.set(valid.get() + 1);
        }
    });
    assert!(valid.get() > case_count() * 3 / 4, "only {} scripts were valid", valid.get());
}
