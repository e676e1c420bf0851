//! Tests scripts with errors, and wrong command lines: what `master` prints, and that it starts nothing.
//!
//! Each case has a snapshot in `tests/script/snapshots/` with exit code, standard output and standard error. The last section
//! has scripts that only look wrong, and are executed.

use std::fs;
use std::io::pipe;
use std::process::{Command, Output, Stdio};

use splitbrain_core::base::limits;
use test_series::one_of;

use super::refusals::{refusal_of, refused_use};
use crate::support::binary::{Run, assert_left, golden};
use crate::support::messages::{assert_output, message};
use crate::support::project::Project;

/// Two servers, and a client of each.
const NODES: &str = "joinServer 0\njoinServer 1\njoinClient 2 0\njoinClient 3 1\n";

fn master(arguments: &[&str], script: impl Into<Vec<u8>>) -> Output {
    Run::start(arguments, script).end()
}

/// Returns what `master` prints for a script that it has to refuse.
fn refused(script: impl Into<Vec<u8>>) -> String {
    refusal_of(script.into(), None)
}

/// A binary file is reported as one mistake, and not as one for each line.
#[test]
fn program_as_script_is_rejected() {
    let program = fs::read("/bin/sh").expect("it is readable");
    let output = refused_use(&[], program);
    assert!(output.contains("error: line 1 is not valid UTF-8\n"), "{output}");
    assert!(output.contains(&format!("\n1 error; {}\n", message("nothing-started", &[]))), "{output}");
    assert!(output.len() < 1_000, "{output}");
}

#[test]
fn run_output_as_script_is_rejected() {
    let output = ["history", "trace"]
        .map(|format| refused(format!("{{\"format\":\"splitbrain {format}\",\"version\":1}}\n{{\"event\":1}}\n")));
    assert_output!(output.join("\n"));
}

/// Returns what `master` prints for a script that it has to execute without any message.
fn carried_out(script: impl Into<Vec<u8>>) -> String {
    let output = master(&["--in-process"], script);
    assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    String::from_utf8(output.stdout).unwrap()
}

// Commands.

#[test]
fn misspelled_command_gets_a_suggestion() {
    assert_output!(refused("joinSrever 0\nprintstore 0\n"));
}

#[test]
fn unknown_command_without_a_near_match_is_rejected() {
    assert_output!(refused("SELECT * FROM store;\n"));
}

#[test]
fn extra_word_after_a_quoted_value_is_rejected() {
    assert_output!(refused(format!("{NODES}put 2 title \"two words\" more\n")));
}

#[test]
fn quotes_with_two_meanings_are_rejected() {
    let lines = "put 2 \"k\" \"red\"\nexpect store all k != \"red\" # not quoted\nexpect store all \"k\" == ERR_KEY\n\
                 expect store all k != \"red\" quoted\nexpect store all k != \"blue\"\n";
    assert_output!(refused(format!("{NODES}{lines}")));
}

// Several things at once, and things that wait.

#[test]
fn invalid_async_is_rejected() {
    let lines = "async a put 2 x 1\nasync = put 2 x 1\nasync 1a = put 2 x 1\nasync a =\nasync\nasync b = wait 2s\n\
                 async c = kill 0\nasync d = async e = get 2 x\nasync(f = put 2 x 1)\nasync g = put 2 x\n\
                 async h = put(2, x, 1\nasync i = exit\n";
    assert_output!(refused(format!("{NODES}{lines}")));
}

#[test]
fn invalid_await_is_rejected() {
    let lines =
        "async first = get 2 x\nasync first = get 2 y\nawait frist\nawait second\nawait first\nawait first\nawait\n";
    assert_output!(refused(format!("{NODES}{lines}")));
    assert_output!("operations_when_there_is_none", refused(format!("{NODES}await a\n")));
}

#[test]
fn invalid_block_is_rejected() {
    assert_output!(refused(format!("{NODES}end\npar\nput 2 x 1\nwait 1s\npar\nexit\nend\nend\n")));
    assert_output!("a_block_without_end", refused(format!("{NODES}par\nput 2 x 1\n")));
    assert_output!("an_end_behind_exit", refused(format!("{NODES}par\nput 2 x 1\nexit\nend\n")));
}

#[test]
fn invalid_condition_is_rejected() {
    let lines = "when 0 sends write to 1\nwhen 0 sends write to 1 cut 0 1\nwhen 0 sends write: cut 0 1\n\
                 when 0 says write to 1: cut 0 1\nwhen 9 sends write to 1: cut 0 1\nwhen 0 sends write to 9: cut 0 1\n\
                 when 0 sends write to 1: wait 1s\nwhen 0 sends write to 1: put 2 x 1\nwhen 0 sends write to 1: par\n\
                 when 0 sends write to 1: joinServer 7\nwhen 0 sends write to 1: seed 7\nwhen\n\
                 when 0 sends write to 1: nothing\nwhen 0 sends write to 1: # cut 0 1\n";
    assert_output!(refused(format!("{NODES}{lines}")));
    let deaths = "when 0 dies\nwhen 0 dies cut 0 1\nwhen 9 dies: cut 0 1\nwhen 0 dies: wait 1s\nwhen 0 dies:\nwhen dies: cut 0 1\n";
    assert_output!("conditions_that_are_no_deaths", refused(format!("{NODES}{deaths}")));
}

#[test]
fn deeply_nested_condition_is_rejected() {
    let many = "when 0 sends write to 1: ".repeat(10_000 / one_of(100));
    assert_output!(refused_use(&[], format!("{NODES}{many}cut 0 1\n")));
}

#[test]
fn invalid_snapshot_is_rejected() {
    let long = "a".repeat(65);
    let lines = format!(
        "snapshot\nsnapshot Healed\nsnapshot a/b\nsnapshot ../a\nsnapshot transcript\nsnapshot {long}\nsnapshot a\n\
         snapshot a\nwhen 0 dies: snapshot a\nsnapshot b of=2\nsnapshot c of=9\nsnapshot d parts=stores\n\
         snapshot e parts=store,store\nsnapshot f parts=\nsnapshot g 0\nsnapshot h of=leader\nc2: snapshot i\n"
    );
    assert_output!(refused(format!("{NODES}{lines}")));
}

#[test]
fn invalid_expectation_is_rejected() {
    let lines = "expect\nexpect not\nexpect strores equal\nexpect not not alive 0\nexpect get\nexpect get 0 x == 1\n\
                 expect get 2\nexpect get 2 x\nexpect get 2 x==1\nexpect get 2 x ==1\nexpect get 2 x= 1\n\
                 expect get 2 x ==\nexpect get 2 x == 1 2\nexpect get 2 x == \"two words\"\nexpect leader\n\
                 expect leader==0\nexpect leader count==1\nexpect leader count == many\nexpect leader == 2\n\
                 expect leader = 0\nexpect stores\nexpect stores differ\nexpect stores equal 0,2\nexpect stores equal 0 1\n\
                 expect chains equal lader\nexpect chain 0\nexpect chain 0 prefix 1\nexpect chain 0 prefix-of 0\n\
                 expect chain 0 prefix-of\nexpect alive\nexpect alive 9\nexpect alive 2\nexpect answered a\n\
                 expect alive 0 within\nexpect alive 0 within 5\nexpect alive 0 because\nexpect alive 0 \"open\n\
                 expect alive 0 \"a\" within 5s\nexpect alive 0 within 5s within 6s\nexpect alive 0 \"a\" \"b\"\n\
                 when 0 dies: expect alive 1\npar\nexpect alive 0\nend\ns0: expect alive 0\n";
    assert_output!(refused(format!("{NODES}{lines}")));
    assert_output!(
        "expectations_of_leaders_where_nobody_leads",
        refused(format!("{NODES}expect leader count == 1\nexpect not leader == 0\nexpect stores equal followers\n"))
    );
}

#[test]
fn negation_of_an_infallible_command_is_rejected() {
    let lines = "!\n! expect alive 0\n! ! kill 0\n!frobnicate\n!(kill 0)\n! seed 7\n! exit\n! snapshot a\n! joinServer 7\n\
                 async a = ! put 2 x 1\nwhen 0 dies: ! kill 0\npar\n! kill 0\nend\n! par\nfail put 2 x 1\ns0: ! kill\n";
    assert_output!(refused(format!("{NODES}{lines}")));
}

#[test]
fn invalid_crash_message_trigger_is_rejected() {
    let lines = "crash 0 when\ncrash 0 when sends\ncrash 0 when sends write\ncrash 0 when sends write to\n\
                 crash 0 when sends write to 9\ncrash 0 when sends write to 1 now\ncrash 0 when 1 sends write to 0\n\
                 crash 0 when sends write at 1\n";
    assert_output!(refused(format!("{NODES}{lines}")));
}

#[test]
fn invalid_console_is_rejected() {
    let lines = "s1:\ns0: put x 1\nc2: printStore\ns0: printStore 1\ns9: printStore\nc2: joinServer 7\nc2: stabilize\n\
                 s1: cut\nc2: cut 0\n";
    assert_output!(refused(format!("{NODES}{lines}")));
}

#[test]
fn unknown_console_command_is_rejected() {
    let lines = "s1: prnt bc\ns1: print blokchain\ns1: print\nc1: Operation(gett, 'a')\ns1: Operation(get, 'a')\nc1: print bc\n\
                 c1: printKVStroe\ns1: frobnicate\ns1: failLink\ns1: failLink 9004\ns1: failLink(1, 2, 3)\nc7: failLink 1 2\n\
                 s7: failLink 1 2\nc1: reconnect c1\ns1: reconnect 2 9\ns1: e 2\nOperation(get, 'a')\nprint bc\n";
    assert_output!(refused(format!("cluster servers=3 clients=1\n{lines}")));
}

#[test]
fn invalid_literal_is_rejected() {
    let lines = [
        "put 'a' hello world",
        "put it's 1",
        "put a = 1",
        "put a: 1",
        "put a 1;",
        "put a,b 1",
        "put (a, 1)",
        "Operation (put, a, 1)",
        "put c1 a 1",
        "put [true] null",
        "put 'a",
        "put \"a' 1",
        "put 'a' 'b\\'",
        "put 'a' \"\"\"b\"",
        "put 'a', 1",
        "put 'a' 1,",
        "put('a', 1,)",
        "put('a', 1",
        "put('a' 1)",
        "put 'a'",
        "put 'a' 'b' 'c'",
        "put 'a'1",
        "put 'a' [1, 2",
        "put 'a' [1 2]",
        "put 'a' [1, b]",
        "put 'a' {'x' 1}",
        "put 'a' {'x': 1, 'y'}",
        "put 'a' {1, 2: 3}",
        "put 'a' {[1]: 2}",
        "put 'a' [1, 2)]",
        "put 'a' 'b\\x4'",
        "put 'a' '\\ud800'",
        "put 'a' '\\N{DASH}'",
        "put 'a' b'x'",
        "put 'a' f'x'",
        "put 'a' [007]",
        "put 'a' [1__0]",
        "put 'a' [12ab]",
        "put 'a' [1j]",
        "put 'a' 1e999",
        "put 'a' [- 5]",
        "put 'a' [*]",
        "put 'a' dict()",
        "get größe # a comment, after a text that is right",
    ];
    let lines: String = lines.iter().map(|line| format!("c1: {line}\n")).collect();
    assert_output!(refused(format!("cluster servers=3 clients=1\n{lines}")));
}

#[test]
fn second_command_on_a_line_is_rejected() {
    let lines = "joinServer 0; joinServer 1; joinClient 2 0\nput 2 a 1; get 2 a\nget 2 a && heal\n2: put a 1;2: get a\n\
                 put 2 a; # get 2 a; get 2 a\nexpect stores equal 7 \"heal; heal\"\nget 2 a\n";
    assert_output!(refused(lines));
}

#[test]
fn beginner_errors_are_explained() {
    let lines = "put a 1\nget a\nput c1, a, 1\nput c1: a 1\nkill server 1\ncrash server1\nget client1 a\nclient1: put x 1\n\
                 c1. put x 1\njoin server 0\nkil server 1\ns1: printbc\n";
    assert_output!(refused(format!("cluster servers=3 clients=1\n{lines}")));
}

#[test]
fn misspelled_expectation_gets_a_suggestion() {
    let lines = "expect chain equal\nexpect store equal\nexpect chains 0 prefix-of 1\nexpect stores are equal\n";
    assert_output!(refused(format!("{NODES}{lines}")));
}

#[test]
fn oversized_literal_is_rejected() {
    let cluster = "cluster servers=3 clients=1\n";
    let deep = "[".repeat(limits::LITERAL_DEPTH + 1);
    let lines = [
        format!("c1: put 'deep' {deep}"),
        format!("c1: put 'endless' {}", "[".repeat(100_000 / one_of(100))),
        format!("c1: put 'long' {}", "9".repeat(limits::LITERAL_DIGITS + 1)),
        format!("c1: put 'hexadecimal' 0x{}", "f".repeat(5_000)),
    ];
    assert_output!(refused(format!("{cluster}{}\n", lines.join("\n"))));
    let digits = "9".repeat(limits::LITERAL_DIGITS);
    let whole = format!("{}{}", "[".repeat(limits::LITERAL_DEPTH), "]".repeat(limits::LITERAL_DEPTH));
    let printed = carried_out(format!("{cluster}c1: put {whole} {digits}\nc1: get {whole}\n"));
    assert_eq!(printed, format!("success\n{digits}\n"));
}

#[test]
fn unknown_message_type_is_rejected() {
    let paxos = "cluster servers=2 clients=1 protocol=multi-paxos\n";
    let lines = "drop promse s1 s2\nwhen s1 sends stabilize to *: kill s1\ncrash s1 when sends frob to s2\n";
    assert_output!(refused(format!("{paxos}{lines}hold next 2 Accepted s1 s2\n")));
    assert_output!(refused(format!("{NODES}drop accept 0 1\n")));
}

/// The message types of a user's program are not known, and a fault may precede the command that names the program.
#[test]
fn custom_message_type_is_accepted_with_a_user_program() {
    let output = master(&[], "joinServer 0\ndrop frob 0 *\nrun \"true\"\n");
    assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
}

#[test]
fn leader_command_under_a_leaderless_protocol_is_rejected() {
    assert_output!(refused(format!("{NODES}printLeader\nprintRole 0\nnominate 0\nwhen 0 dies: nominate 1\n")));
}

/// A script for several protocols has to be valid under each of them, whichever is run.
#[test]
fn command_unsupported_by_one_listed_protocol_is_rejected() {
    let both = "protocol multi-paxos gossip\ncluster servers=3 clients=1\n";
    assert_output!(refused(format!("{both}crash leader\nnominate 1\ndrop promise s1 s2\nhold write s1 s2\n")));
    let output = master(&["--in-process", "--protocol", "multi-paxos"], format!("{both}wait 1s\nnominate 1\n"));
    assert_eq!(output.status.code(), Some(0), "one that is chosen is the only one\n{}", golden(&output));
}

#[test]
fn the_first_of_several_protocols_runs() {
    // The trace hash shows which protocol was run.
    let hash = |arguments: &[&str]| {
        let output = golden(&master(arguments, "cluster servers=3 protocol=multi-paxos,gossip\nwait 1s\n"));
        output.lines().find(|line| line.starts_with("trace hash: ")).expect("it was asked for").to_owned()
    };
    let [first, same, other] = [&[][..], &["--protocol", "multi-paxos"], &["--protocol", "gossip"]]
        .map(|chosen| hash(&[&["--trace-hash", "--in-process"], chosen].concat()));
    assert_eq!(first, same);
    assert_ne!(first, other);
}

#[test]
fn invalid_protocol_list_is_rejected() {
    assert_output!(
        refused("protocol multi-paxos gosip multi-paxos\n") + &refused("cluster servers=2 protocol=gossip,,gossip\n")
    );
}

#[test]
fn unavailable_role_is_rejected() {
    let lines = "crash leader\npause followers\nwhen 0 sends write to 1: kill leader\npartition leader | majority\n\
                 cut leader -> *\n";
    assert_output!(refused(format!("{NODES}{lines}")));
    let lines = "crash ledaer\npause 0,nobody\nput random x 1\njoinServer majority\npartition majority | majority\n";
    assert_output!("parts_that_are_none", refused(format!("{NODES}{lines}")));
}

// A cluster.

#[test]
fn invalid_cluster_key_is_rejected() {
    assert_output!(refused(
        "cluster servrs=5 clients=two clients=1 protocol= 7 seed =7 =3 size=3\nput 2 a 1\nkill s8\n"
    ));
}

#[test]
fn cluster_without_servers_is_rejected() {
    assert_output!(refused("cluster clients=2\nprintStore 1\n"));
}

#[test]
fn oversized_or_empty_cluster_is_rejected() {
    assert_output!(refused("cluster servers=101 clients=0101\n") + &refused("cluster(servers=0, clients=-1)\n"));
}

#[test]
fn late_or_repeated_cluster_is_rejected() {
    assert_output!(refused("joinServer 1\ncluster servers=2\ncluster servers=3\nput c1 a 1\n"));
}

#[test]
fn setting_both_inside_and_outside_cluster_is_rejected() {
    assert_output!(refused("seed 1\ncluster servers=2 seed=7 protocol=gossip\nprotocol gossip\n"));
}

#[test]
fn setting_in_a_cluster_after_the_first_step_is_rejected() {
    assert_output!(refused("services lin-kv\ncluster servers=2 protocol=gossip\n"));
}

#[test]
fn id_outside_the_cluster_is_rejected() {
    assert_output!(refused(
        "cluster servers=2 clients=3\nput 4 a 1\nprintStore c1\nprintStore 3\ncut 1 3\ncut s1 c4\njoinServer 4\nput c4 a 1\n"
    ));
}

// Nodes.

#[test]
fn unknown_id_is_rejected() {
    assert_output!(refused(format!("{NODES}killServer 7\n")));
}

#[test]
fn client_name_for_a_server_is_rejected() {
    assert_output!(refused(format!("{NODES}put c1 a 1\n")));
}

#[test]
fn non_numeric_id_is_rejected() {
    assert_output!(refused("joinServer one\njoinServer -1\njoinServer 01\njoinServer s4294967296\n"));
}

#[test]
fn link_between_clients_is_rejected() {
    assert_output!(refused(format!("{NODES}createConnection 2 3\n")));
}

#[test]
fn self_link_is_rejected() {
    assert_output!(refused(format!("{NODES}breakConnection 1 s1\n")));
}

#[test]
fn put_through_a_server_is_rejected() {
    assert_output!(refused(format!("{NODES}put 0 a 1\n")));
}

#[test]
fn store_of_a_client_is_rejected() {
    assert_output!(refused(format!("{NODES}printStore 2\n")));
}

// Crashes and disks.

#[test]
fn incomplete_crash_trigger_is_rejected() {
    let ends = ["after", "after x outputs", "after 3", "after 3 messages", "after -1 outputs", "after 1.5 outputs"];
    assert_output!(refused(lines_of("crash 1", &ends)));
}

#[test]
fn crash_with_extra_arguments_is_rejected() {
    let ends = ["3 outputs", "before 3 outputs", "after 3 outputs now", "after 3 outputs after 4 outputs", "now"];
    assert_output!(refused(lines_of("crash 1", &ends)));
}

#[test]
fn oversized_count_is_rejected() {
    assert_output!(refused(lines_of("crash 1", &["after 18446744073709551616 outputs"])));
}

#[test]
fn invalid_disk_fault_is_rejected() {
    let ends = ["", "slwo 50ms", "corrupt", "Lie", "slow", "slow fast", "slow 50", "flip", "flip -1", "flip 0x10"];
    assert_output!(refused(lines_of("disk 1", &ends)));
}

#[test]
fn disk_fault_with_extra_arguments_is_rejected() {
    let ends = ["lie lie", "lie 50ms", "flip 1 2", "slow 50ms 60ms", "heal lie"];
    assert_output!(refused(lines_of("disk 1", &ends)));
}

#[test]
fn crash_or_disk_fault_on_a_client_is_rejected() {
    assert_output!(refused(format!("{NODES}crash 2\ncrash c3 after 1 output\nrestart 2\ndisk 3 full\n")));
}

#[test]
fn crash_or_disk_fault_on_an_unknown_node_is_rejected() {
    assert_output!(refused(format!("{NODES}crash\ncrash 7\nrestart\ndisk\ndisk 7 lie\ndisk lie 1\n")));
}

#[test]
fn invalid_crash_or_disk_fault_in_parentheses_is_rejected() {
    let script = "crash(1, after, 3, outputs, now)\ncrash(1, after 3 outputs)\ndisk(1, slow)\ndisk(1, flip, x)\n";
    assert_output!(refused(format!("{NODES}{script}")));
}

// Pauses.

#[test]
fn pause_of_an_unknown_node_or_client_is_rejected() {
    let script = "pause\npause 7\npause 2\npause 0 1\npause 0 5s\nresume\nresume c3\nresume(0, 1)\npuase 0\nresmue 0\n";
    assert_output!(refused(format!("{NODES}{script}")));
}

// Clocks.

#[test]
fn invalid_clock_change_is_rejected() {
    let ends =
        ["", "1.5", "+5s", "rat 2", "stop", "rate", "jump", "rate jump", "rate 1.5 2", "jump +5s 1s", "rate +5s"];
    assert_output!(refused(lines_of("clock 1", &ends)));
}

#[test]
fn invalid_clock_rate_is_rejected() {
    let rates = ["-1", "+2", "2x", "150%", "1,5", ".5", "1.0000001", "0", "0.0009", "1000.1", "99999999999999999999"];
    assert_output!(refused(lines_of("clock 1 rate", &rates)));
}

#[test]
fn invalid_clock_jump_is_rejected() {
    let offsets = ["5s", "5", "+5", "- 5s", "+-5s", "-0.5us", "+1000001s", "back"];
    assert_output!(refused(lines_of("clock 1 jump", &offsets)));
}

#[test]
fn invalid_date_is_rejected() {
    let dates = ["today", "31.01.2030", "2030-01-31T12:00", "2030-02-30", "1969-01-01", "2030-01-31 12:00:00"];
    assert_output!(dates.map(|date| refused(format!("date {date}\n"))).concat());
}

#[test]
fn clock_of_an_unknown_node_is_rejected() {
    let script = "clock\nclock 7 rate 2\nclock c1 jump +5s\nclock rate 2\nclock(1, rate)\nclok 1 rate 2\n";
    assert_output!(refused(format!("{NODES}{script}")));
}

/// Returns a script with one line for each of these ends.
fn lines_of(beginning: &str, ends: &[&str]) -> String {
    let lines: String = ends.iter().map(|end| format!("{beginning} {end}\n")).collect();
    format!("{NODES}{lines}")
}

// Durations, seeds, protocols, settings, programs.

#[test]
fn invalid_duration_is_rejected() {
    let durations = ["5", "-5ms", "5 ms", "5sec", "1e3ms", "0.5us", "99999999999999999999s"];
    let lines: String = durations.iter().map(|duration| format!("wait {duration}\n")).collect();
    assert_output!(refused(lines));
}

#[test]
fn invalid_link_is_rejected() {
    let lines = [
        "cut 0",
        "cut 0 ->",
        "cut 0 -> 0",
        "cut 0,0 1,",
        "cut 0, 1",
        "cut 0 1 2",
        "hold 0 > 1",
        "mend 2 -> 3",
        "cut 9 *",
    ];
    let lines: String = lines.iter().map(|line| format!("{line}\n")).collect();
    assert_output!(refused(format!("{NODES}joinClient 3 0\n{lines}")));
}

#[test]
fn invalid_loss_or_partition_is_rejected() {
    let lines = [
        "loss 0 1",
        "loss 0 1 5",
        "loss 0 1 101%",
        "partition",
        "partition 0 |",
        "partition | 0",
        "partition 0 | 0 1",
        "partition 0 9",
        "network",
        "network rest",
        "isolate",
        "heal 1",
    ];
    let lines: String = lines.iter().map(|line| format!("{line}\n")).collect();
    assert_output!(refused(format!("{NODES}{lines}")));
}

#[test]
fn jitter_without_a_duration_is_rejected() {
    assert_output!(refused(format!("{NODES}delay 0 1 5ms jitter\n")));
}

#[test]
fn negative_seed_is_rejected() {
    assert_output!(refused("seed -1\n"));
}

#[test]
fn unknown_protocol_is_rejected() {
    assert_output!(refused("protocol gosip\n"));
}

#[test]
fn setting_after_a_step_is_rejected() {
    assert_output!(refused("joinServer 0\nseed 7\n"));
}

#[test]
fn duplicate_setting_is_rejected() {
    assert_output!(refused("seed 7\nprotocol gossip\nseed 8\n"));
}

#[test]
fn unquoted_program_is_rejected() {
    assert_output!(refused("run python3 server.py\njoinServer 0\n"));
}

#[test]
fn malformed_program_command_line_is_rejected() {
    assert_output!(refused("run \"python3 'server.py\"\nrun \"\"\nrun \"python3\n"));
}

// What is no text.

#[test]
fn nul_byte_is_rejected() {
    assert_output!(refused("joinServer 0\njoinServer 1\0\n"));
}

/// The parser of arguments suggests `-- -1` by default, which does not help after an option.
#[test]
fn a_negative_number_is_refused_as_a_value() {
    for arguments in [["--seed", "-1"], ["--step-limit", "-1"], ["test", "--jobs=-1"]] {
        let output = refused_use(&arguments, "");
        assert!(output.contains("error: invalid value '-1' for '--") && !output.contains("tip:"), "{output}");
    }
}

#[test]
fn script_in_utf_16_is_rejected() {
    let encoded = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>();
    assert!(
        refused_use(&[], encoded("\u{feff}joinServer 0\r\nheel\r\n")).contains(&message("suggestion", &["`heal`"]))
    );
    // Without a mark it is UTF-8.
    for (format, script) in [("lines", "joinServer 0\r\n"), ("yaml", "- heal\r\n")] {
        assert!(refused_use(&["--format", format], encoded(script)).contains("if the file is in UTF-16"), "{format}");
    }
}

/// Read as one line, each of these would be a comment, and pass.
#[test]
fn script_with_lone_carriage_returns_is_rejected() {
    for script in ["# a\rjoinServer 0\r", "# a\rsteps:\r- joinServer: 0\r"] {
        assert!(refused_use(&[], script).contains("error: line 1 ends with a carriage return (CR) alone\n"));
    }
}

// What is too long.

#[test]
fn line_over_the_limit_is_rejected() {
    // Wide characters reach the limit with less to parse.
    let value = "🦀".repeat(limits::SCRIPT_LINE_BYTES / "🦀".len());
    assert_output!(refused_use(&[], format!("{NODES}put 2 a {value}\nget 2\n")));
}

#[test]
#[ignore = "slow"]
fn script_over_the_limit_is_rejected() {
    let mut script = b"joinServer 0\n".to_vec();
    script.extend(b"wait 1us # and-once-more-for-as-long-as-it-takes-to-fill-a-whole-script\n".repeat(1_100_000));
    assert!(script.len() > limits::SCRIPT_BYTES);
    assert_output!(refused_use(&[], script));
}

// Several at once.

#[test]
fn errors_are_reported_in_script_order() {
    let script = "seed x\njoinServer 0\njoinClient 1 2\nput 1 a\nfoo\nget(1 a)\nstabilise\n";
    assert_output!(refused_use(&[], script));
}

#[test]
fn long_error_list_is_truncated() {
    let output = refused("frobnicate 1\n".repeat(limits::MISTAKES_SHOWN + 3));
    assert_eq!(output.matches("error: ").count(), limits::MISTAKES_SHOWN);
    let end = output.rmatch_indices('\n').nth(9).expect("many lines").0;
    assert_output!(&output[end..]);
}

// Files.

#[test]
fn directory_as_script_is_rejected() {
    assert_output!(golden(&Run::start_in(env!("CARGO_MANIFEST_DIR").as_ref(), &["."], "").end()));
    for words in [&["show", "scripts"][..], &["fmt", "scripts"], &["explore", "--script", "scripts"]] {
        assert!(refused_use(words, "").contains("scripts` is a directory, not a script"), "{words:?}");
    }
}

#[test]
fn missing_script_is_reported() {
    assert_output!(refused_use(&["no such/script.txt"], ""));
}

#[test]
fn misspelled_subcommand_is_rejected() {
    assert_output!(refused_use(&["tset"], ""));
}

#[test]
fn an_error_in_a_file_names_the_file() {
    let folder = Project::new();
    folder.write("my script.txt", "joinServer\n");
    let mut command = Command::new(env!("CARGO_BIN_EXE_master"));
    let output = command.arg("my script.txt").current_dir(folder.path()).output().unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert_output!(golden(&output));
}

// Streams that nobody reads.

/// Runs a script with a closed standard output or standard error.
fn with_closed(stream: Closed, arguments: &[&str], script: &str) -> Output {
    let folder = Project::new();
    let path = folder.join("script.txt");
    fs::write(&path, script).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_master"));
    let temporary = Project::new();
    command.args(arguments).arg("script.txt").current_dir(folder.path()).env("TMPDIR", temporary.path());
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let (reader, writer) = pipe().unwrap();
    drop(reader);
    match stream {
        Closed::Output => command.stdout(writer),
        Closed::Error => command.stderr(writer),
    };
    let output = command.spawn().unwrap().wait_with_output().unwrap();
    assert_left(temporary.path(), &output);
    output
}

#[derive(Clone, Copy)]
enum Closed {
    Output,
    Error,
}

#[test]
fn closed_stdout_is_handled() {
    let script = format!("{NODES}put 2 a 1\nget 2 a\nget 2 b\nstabilize\n");
    assert_output!(golden(&with_closed(Closed::Output, &[], &script)));
}

#[test]
fn closed_stdout_is_handled_for_a_transcript() {
    assert_output!(golden(&with_closed(Closed::Output, &["--transcript"], "joinServer 0\n")));
}

#[test]
fn closed_stdout_is_handled_for_help() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_master"));
    let (reader, writer) = pipe().unwrap();
    drop(reader);
    let child = command.args(["help", "commands"]).stdout(writer).stderr(Stdio::piped()).spawn().unwrap();
    assert_output!(golden(&child.wait_with_output().unwrap()));
}

/// The run continues, because its results are on standard output.
#[test]
fn closed_stderr_is_handled() {
    assert_output!(golden(&with_closed(Closed::Error, &[], &format!("{NODES}put 2 a 1\nget 2 a\n"))));
}

#[test]
fn closed_stderr_is_handled_for_a_script_error() {
    assert_output!(golden(&with_closed(Closed::Error, &[], "joinSever 0\n")));
}

// Options.

#[test]
fn invalid_seed_option_is_rejected() {
    assert_output!(refused_use(&["--seed", "x"], "joinServer 0\n"));
}

#[test]
fn invalid_protocol_option_is_rejected() {
    assert_output!(refused_use(&["--protocol", "zab"], "joinServer 0\n"));
}

#[test]
fn zero_step_limit_is_rejected() {
    assert_output!(refused_use(&["--step-limit", "0"], "joinServer 0\n"));
}

#[test]
fn unknown_option_is_rejected() {
    assert_output!(refused_use(&["--transcipt"], "joinServer 0\n"));
}

#[test]
fn user_program_with_in_process_is_rejected() {
    assert_output!(refused_use(&["--in-process"], "joinServer 0\nrun \"python3 server.py\"\njoinServer 1\n"));
}

#[test]
fn second_script_argument_is_rejected() {
    assert_output!(["b.txt", "merge", "test"].map(|second| refused_use(&["a.txt", second], "")).join("\n"));
}

#[test]
fn help_on_an_unknown_command_is_rejected() {
    assert_output!(refused_use(&["help", "commands", "printStorage"], ""));
}

#[test]
fn help_on_an_unknown_topic_is_rejected() {
    assert_output!(refused_use(&["help", "protocols"], ""));
}

#[test]
fn help_accepts_a_bare_command_name() {
    let short = master(&["help", "printStore"], "");
    assert_eq!(short.status.code(), Some(0));
    assert_eq!(short.stdout, master(&["help", "commands", "printStore"], "").stdout);
}

// What is no mistake.

#[test]
fn an_empty_script_is_a_warning() {
    let output = master(&[], "");
    assert_eq!(output.status.code(), Some(0));
    assert_output!(golden(&output));
}

#[test]
fn a_script_of_comments_is_a_warning() {
    let output = master(&[], "# nothing\n\n   // yet\n\t\n");
    assert_eq!(output.status.code(), Some(0));
    assert_output!(golden(&output));
}

#[test]
fn foreign_line_endings_are_accepted() {
    assert_eq!(carried_out("joinServer 0\r\njoinClient 1 0\r\nput 1 a 1\r\nget 1 a\r\n"), "a:1\n");
}

#[test]
fn byte_order_mark_is_accepted() {
    assert_eq!(carried_out("\u{feff}joinServer 0\njoinClient 1 0\nput 1 a 1\nget 1 a\n"), "a:1\n");
}

#[test]
fn missing_final_newline_is_accepted() {
    assert_eq!(carried_out("joinServer 0\njoinClient 1 0\nput 1 a 1\nget 1 a"), "a:1\n");
}

#[test]
fn extra_whitespace_is_accepted() {
    assert_eq!(carried_out("  joinServer 0 \njoinClient\t1   0\t \nput 1 a 1   # here\nget 1 a  \n \n"), "a:1\n");
}

#[test]
fn parenthesized_arguments_are_accepted() {
    assert_eq!(carried_out("joinServer(0)\njoinClient(1, 0)\nput(1,a,1)\nget( 1 , a )\nstabilize()\n"), "a:1\n");
}

#[test]
fn text_after_exit_is_not_parsed() {
    assert_eq!(carried_out("joinServer 0\njoinClient 1 0\nget 1 a\nexit\nnonsense\n"), "a:ERR_KEY\n");
}

#[test]
fn valid_crash_and_fault_syntax_is_accepted() {
    let script = "joinServer 0\njoinClient 1 0\nput(1, a, 1)\ncrash(0, after, 1, output)\nput 1 b 2\nrestart(s0)\n\
                  disk(0, slow, 5ms)\nprintStore 0\njoinClient 1 0\nput 1 c 3\ndisk s0 heal\ncrash 0\nrestart 0\n\
                  printStore 0\n";
    let output = master(&["--in-process"], script);
    assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
    assert_eq!(String::from_utf8_lossy(&output.stdout), "a:1\na:1\nc:3\n");
}
