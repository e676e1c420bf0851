//! Tests how scripts select nodes: roles that wait for the first election, `except`, and names in every node parameter.

use splitbrain::base::Verdict;
use splitbrain::{Options, Outcome};
use splitbrain_commands::{TABLE, parse_checked};
use splitbrain_script::{Notation, Source, Syntax, print};
use test_needs::needs;
use test_series::one_of;

use crate::support::binary::{Run, golden};
use crate::support::project::{Project, quoted};

const FRESH: &str = "cluster servers=5 clients=2 protocol=raft\n";
/// s1 leads, and `old` stands for it.
const ELECTED: &str = "cluster servers=3 clients=1 protocol=raft\nnominate s1\nput c1 a 1\nwait 1s\nlet old = leader\n";
const SERVICE: &str = "run \"x\" network=ip gateway=redis port=1\nremove \"x\"\naction compact \"x {name}\"\n\
                       cluster service=db servers=3 clients=1\n\
                       role \"x\" of=db\nlet old = leader\nworkload register\n";

/// Lines for built-in servers, with `@` in a parameter that takes one server.
const WITH_ONE: &[&str] = &[
    "joinClient c1 @",
    "breakConnection @ s2",
    "breakConnection c1 @",
    "cut * *\ncreateConnection @ s2",
    "cut * *\ncreateConnection s2 @",
    "cut * *\nconnect @",
    "call @ {\"type\":\"read\",\"key\":\"a\"}",
    "crash s2 when sends append_ok to @",
    "expect chain @ prefix-of s2",
    "expect chain s2 prefix-of @",
];

/// Lines for built-in servers, with `@` in a parameter that takes a list.
const WITH_LIST: &[&str] = &[
    "killServer @",
    "crash @",
    "crash @ when @ sends append",
    "pause @",
    "pause s1\nresume @",
    "clock @ rate 2",
    "nominate @",
    "disk @ slow 5ms",
    "cut * *\nconnect s2 @",
    "cut @ s2",
    "cut s2 -> @",
    "cut * *\nmend @ s2",
    "isolate @",
    "partition @ | s2 s3 c1",
    "delay @ s2 5ms",
    "rate @ s2 1mbit",
    "drop append @ -> s2",
    "hold s2 @",
    "hold s1 s2\nwait 1s\nrelease @ s2",
    "hold s1 s2\nwait 1s\ndeliver @ s2",
    "loss @ s2 50%",
    "duplicate @ s2 50%",
    "reorder @ s2 50%",
    "when @ sends append to s2: cut s1 s3",
    "when s2 sends append_ok to @: cut s1 s3",
    "when @ dies: cut s2 s3\nkill s1",
    "let new = @\nkill new",
    "expect alive @",
    "expect store @ a == 1",
    "expect chain @ length == 1",
    "expect stores equal s2,@",
    "expect chains equal s2,@",
    "snapshot end of=@",
    "printStore @",
    "printBlockchain @",
    "printDepth @",
    "printRole @",
    "printLog @",
    "printQueue @",
    "cut s1 s2\nprintBrokenLinks @",
    "log @",
];

/// Lines that are only parsed, because they need a program, or a role cannot stand for the server that they need.
const PARSED_ONLY: &[&str] = &[
    "restart @",
    "stop @",
    "remove @",
    "retire @",
    "perform compact @",
    "lookups @ fail",
    "reset @ s2",
    "intercept s2 @ \"x\" hang",
    "type @ \"x\"",
    "exec @ \"x\"",
    "role \"x\" of=@",
    "load 5 of=@",
    "probe of=@",
    "workload register servers=@",
    "expect exec @ \"x\" == 1",
    "expect output @ == 1",
    "expect outputs equal @",
    "expect exit @",
];

fn run(start: &str, lines: &str) -> Outcome {
    splitbrain::run(&format!("{start}{lines}\n"), &Options::default())
}

/// Asserts the verdict of each case, and a part of its transcript or standard error.
fn assert_cases(start: &str, cases: &[(&str, Verdict, &str)]) {
    for (lines, verdict, part) in cases {
        let outcome = run(start, lines);
        let output = format!("{}{}", outcome.transcript, outcome.reported);
        assert!(outcome.verdict == *verdict && output.contains(part), "{lines}\n{output}");
    }
}

#[test]
fn the_lines_cover_each_command_that_takes_servers() {
    // These take only clients, or a server that is new. The last three need processes, and have their own tests.
    let exempt = ["joinServer", "add", "leave", "put", "get", "cas", "drive", "healthcheck", "upgrade"];
    let lines: Vec<_> = [WITH_ONE, WITH_LIST, PARSED_ONLY].concat().into_iter().flat_map(str::lines).collect();
    for command in TABLE.commands().filter(|command| !exempt.contains(&command.name)) {
        let takes_nodes = command.parameters.iter().any(|parameter| {
            use Syntax::{Condition, Groups, LinkEnd, Links, Messages, Node, Nodes};
            matches!(parameter.syntax, Node | LinkEnd | Nodes | Links | Messages | Groups | Condition)
        });
        let is_tried = lines.iter().any(|line| line.contains('@') && line.split(' ').next() == Some(command.name));
        assert!(is_tried || !takes_nodes, "no line tries `{}`", command.name);
    }
}

#[test]
fn a_role_a_name_and_an_exclusion_do_what_the_server_itself_does() {
    // What a line prints depends on its form, and a random fault on its text. The lasting effects do not.
    let effects = |line: &str, name: &str| {
        let probe = "printNetwork\nput c1 a 2\nprintRole all\nprintBrokenLinks all,c1";
        let outcome = run(ELECTED, &format!("{}\nprintLeader\n{probe}", line.replace('@', name)));
        assert_eq!(outcome.verdict, Verdict::Passed, "{line} with {name}: {}", outcome.reported);
        assert!(!outcome.reported.contains("matches no server"), "{line} with {name}: {}", outcome.reported);
        let lines = outcome.printed.lines().filter(|line| *line != "s1:").map(str::trim_start);
        lines.map(str::to_owned).collect::<Vec<_>>()
    };
    let cases = [(WITH_ONE, &["old", "leader"][..]), (WITH_LIST, &["old", "leader", "all except s2,s3"][..])];
    for (lines, names) in cases {
        // With `s2,` before it, the exclusion would exclude s2 as well.
        let fits = |line: &str, name: &str| !(line.contains(",@") && name.contains(' '));
        for line in lines.iter().step_by(one_of(12)) {
            let expected = effects(line, "s1");
            for name in names.iter().filter(|name| fits(line, name)) {
                let found = effects(line, name);
                assert!(line.contains('%') || found == expected, "{line} with {name}: {found:?} {expected:?}");
            }
        }
    }
}

#[test]
fn each_kind_of_name_is_parsed_in_each_parameter_and_both_notations() {
    let single = ["old", "leader", "follower", "random", "db1"];
    let several = ["db", "followers", "all except old", "db except leader,db2"];
    let lists = [WITH_LIST, PARSED_ONLY].concat();
    for (lines, names) in [(WITH_ONE, &single[..]), (&lists, &single), (&lists, &several)] {
        // A service overlaps the other group, which is an error.
        let fits = |line: &str, name: &str| !(line.starts_with("partition") && name == "db");
        for name in names {
            let lines: Vec<_> = lines.iter().filter(|line| fits(line, name)).map(|it| it.replace('@', name)).collect();
            let parse = |name: &str, text: String| {
                parse_checked(&Source::from_bytes(name, text.clone().into_bytes()).unwrap(), |_| Vec::new())
                    .unwrap_or_else(|errors| panic!("{text}\n{errors}"))
            };
            let script = parse("a.txt", format!("{SERVICE}{}\n", lines.join("\n")));
            assert_eq!(parse("a.txt", script.canonical()).canonical(), script.canonical());
            assert_eq!(parse("a.yaml", print(&script, Notation::Yaml)).canonical(), script.canonical());
        }
    }
}

#[test]
fn roles_wait_for_the_first_election() {
    for protocol in ["raft", "multi-paxos"] {
        for lines in [
            "crash leader",
            "must pause follower",
            "let old = leader",
            "expect alive leader",
            "partition leader | followers",
            "crash all except leader",
            "par\nput c1 a 1\nisolate leader\nend\nheal",
            "when leader sends heartbeat: crash leader\nwait 1s",
            "joinClient c3 follower",
        ] {
            let outcome = run(&FRESH.replace("raft", protocol), &format!("{lines}\nwait 1s"));
            assert!(outcome.verdict == Verdict::Passed && outcome.gaps.is_empty(), "{lines}\n{}", outcome.reported);
        }
    }
}

#[test]
fn other_commands_do_not_wait() {
    for line in
        ["crash random", "! crash leader", "may when s1 dies: crash leader", "printLeader", "expect leader count == 0"]
    {
        let outcome = run(FRESH, &format!("{line}\nexpect leader count == 0"));
        assert_eq!(outcome.verdict, Verdict::Passed, "{line}\n{}", outcome.reported);
    }
}

#[test]
fn without_a_leader_the_warning_says_what_would_help() {
    let passed = |lines, part| (lines, Verdict::Passed, part);
    assert_cases(
        FRESH,
        &[
            passed("crash leader\ncrash leader", "put `expect leader count == 1 within 10s` before this line"),
            passed("kill s1,s2,s3\ncrash leader", "no leader; an election needs a majority, but 2 of 5 servers"),
            passed("crash leader\npause s1,s2,s3,s4,s5\ncrash follower", "but 0 of 5 servers can vote"),
            passed("isolate all\ncrash leader", "within 10s; an election needs a majority, but no server is connected"),
            passed("drop * *\ncrash leader", "within 10s; a majority is running"),
            passed("crash leader\nmay crash all except leader\nrestart random\nexpect alive all", "there is no leader"),
            ("isolate all\nlet old = leader", Verdict::Undecided, "`heal` first"),
        ],
    );
}

#[needs(ptrace)]
#[test]
fn roles_wait_until_the_command_of_role_succeeds() {
    let start = "run \"sleep 1000\" network=ip\ncluster servers=2\n";
    let late = "role \"sh -c 'test {id} = 2 -a -e {data}/asked || ! touch {data}/asked'\"";
    let output = Run::start(&["--deny-warnings"], format!("{start}{late}\nkill leader\nexpect not alive s2\n")).end();
    assert!(output.status.success(), "{}", golden(&output));
}

#[test]
fn a_program_that_reports_its_role_is_awaited_too() {
    let program = format!("run \"{} --protocol raft\" agreement consensus", quoted(env!("CARGO_BIN_EXE_server")));
    let script = format!("{program}\ncluster servers=3\nlet old = leader\nkill old\nexpect not alive old\n");
    let output = Run::start(&["--deny-warnings"], script).end();
    assert!(output.status.success(), "{}", golden(&output));
}

#[test]
fn exclusions_can_be_written_in_yaml() {
    let steps = "steps:\n- let: old = leader\n- let: {name: rest, servers: all except old}\n\
                 - partition: [[old], [c1, all except old]]\n- snapshot: {name: end, of: all except rest}\n\
                 - crash: [all, except, rest]\n- expect: not alive old\n- expect: alive rest\n";
    let folder =
        Project::with_scripts(&[("a.yaml", &format!("cluster: {{servers: 3, clients: 1, protocol: raft}}\n{steps}"))]);
    let output = folder.run(&["scripts/a.yaml"], "");
    assert!(output.status.success(), "{}", golden(&output));
}

#[test]
fn a_role_before_except_chooses_among_the_other_servers() {
    for seed in 1..=10 {
        let lines = "let old = leader\ncrash random except old\nlet big = majority\nlet small = all except big\n\
                     crash small\nexpect alive big";
        let outcome = run(&format!("seed {seed}\n{FRESH}"), lines);
        assert!(outcome.verdict == Verdict::Passed && outcome.gaps.is_empty(), "{}", outcome.reported);
    }
}

#[test]
fn a_word_that_can_follow_servers_is_a_key_but_no_name() {
    let cases = [
        ("put c1 except 1\nexpect store old except == 1", Verdict::Passed, "expect store old except"),
        ("let except = s2", Verdict::Mistake, "`except` is a reserved word"),
        ("let for = s2", Verdict::Mistake, "`for` is a reserved word"),
    ];
    assert_cases(ELECTED, &cases);
}

#[test]
fn a_condition_on_several_nodes_is_met_once() {
    let outcome = run(ELECTED, "when followers dies: printDepth s1\nkill s2,s3");
    assert_eq!((outcome.printed.as_str(), outcome.reported.as_str()), ("1\n", ""));
}

#[test]
fn errors_and_warnings_show_the_correction() {
    let error = |lines, part| (lines, Verdict::Mistake, part);
    assert_cases(
        ELECTED,
        &[
            error("crash $old", "write it without `$`"),
            error("let n = 3\nwait ${n}s", "`param n = VALUE`"),
            error("let n = 7", "`param n = 7`"),
            error("let t = 500ms", "`param t = 500ms`"),
            error("crash all except", "between two lists"),
            error("cut * except s1 s2", "between two lists"),
            error("crash all except olld", "did you mean `old`?"),
            error("partition old | all except old c1", "write it first: `c1,all except s1`"),
            error("partition old | rest", "use `except`"),
            error("crash all but old", "use `except`"),
            error("expect alive all except majority", "`all except side`"),
            error("call followers {\"type\":\"read\"}", "does not name a single server"),
            error("put old a 1", "needs a client"),
            error("crash s1 when s2 sends append", "`when s2 sends append to *: crash s1`"),
            ("crash all except all", Verdict::Passed, "`all except all` matches no server"),
            ("breakConnection old leader", Verdict::Passed, "no such link"),
        ],
    );
    let overlaps = [
        ("let big = majority\nlet small = minority", Verdict::Passed, "write `all except big`"),
        ("isolate majority\ncrash minority", Verdict::Passed, "use `side` and `all except side`"),
        ("partition majority | minority\ncrash minority", Verdict::Passed, "`all except NAME` stands for the other"),
    ];
    assert_cases(FRESH, &overlaps);
}

#[test]
fn a_list_with_spaces_is_shown_with_commas() {
    let has_own_separator = |line: &str| {
        let parameters = &TABLE.find(line.split(' ').next().unwrap()).unwrap().parameters;
        let is_other = |syntax| matches!(syntax, Syntax::Links | Syntax::Messages | Syntax::Groups | Syntax::Node);
        is_other(parameters[0].syntax)
    };
    let lines = [WITH_LIST, PARSED_ONLY].concat().into_iter().flat_map(str::lines);
    for line in lines.filter(|line| line.contains('@') && !line.contains("to @") && !has_own_separator(line)) {
        assert_cases(ELECTED, &[(&line.replacen('@', "s1 s3", 1).replace('@', "s1"), Verdict::Mistake, "s1,s3`")]);
    }
}

#[test]
fn gossip_client_reports_that_it_is_cut_off_from_its_server() {
    let start = "cluster servers=4 clients=2\npartition s1 s2 c1 | s3 s4 c2\n";
    let advice = "c2 uses only its own server s2, which was cut off; `joinClient c2 s3` would move it";
    assert_cases(start, &[("put c2 a 1", Verdict::Passed, advice), ("get c2 a", Verdict::Passed, advice)]);
    assert_eq!(run(start, "joinClient c2 s3\nput c2 a 1").reported, "");
}

#[test]
fn a_name_in_a_condition_keeps_its_servers_for_the_command() {
    let kept = "when old dies: restart old\nlet old = s2\ncrash s1\nexpect alive s1\nkill old\nexpect not alive s2";
    let unwatched = "when s3 dies: kill old\nlet old = s2\nkill s3\nexpect not alive s2";
    assert_cases(ELECTED, &[(kept, Verdict::Passed, ""), (unwatched, Verdict::Passed, "")]);
    assert_cases(ELECTED, &[("crash leader\nrestart leader", Verdict::Passed, "`restart old`")]);
}
