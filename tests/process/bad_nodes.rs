//! Tests nodes that violate the node protocol, or die: what `master` reports about each, and that no process outlives
//! the run.
//!
//! The nodes are the shell scripts in `tests/nodes/`. The first line of each states what the node does wrong. Each case
//! has a snapshot in `tests/process/snapshots/` with exit code, standard output and standard error.

use std::fs;
use std::path::Path;
use std::process::Output;
use std::thread;

use nix::sys::signal::{SigSet, SigmaskHow};
use splitbrain_container::END;
use test_needs::needs;

use crate::support::binary::{Run, golden, kill, stdout_of};
use crate::support::messages::{assert_output, message};
use crate::support::project::{Project, quoted};
use crate::support::sampling::staggered;
use crate::support::waiting::{wait_until, with_sufficient_limit};

/// A script in which the node under test is s0. The put is its second step.
const PUT: &str = "joinServer 0\njoinClient 1 0\nput 1 a 1\n";

/// A case: a script with a node of `tests/nodes/`, and arguments for that node.
struct Case<'c> {
    node: &'c str,
    arguments: &'c [&'c str],
    /// A directory in which the nodes see each other's files.
    shared: Option<&'c Path>,
    options: &'c [&'c str],
    script: &'c str,
}

impl Default for Case<'_> {
    fn default() -> Self {
        Self { node: "", arguments: &[], shared: None, options: &[], script: PUT }
    }
}

impl Case<'_> {
    /// Returns a word that occurs only in processes of this run.
    fn mark(&self) -> String {
        format!("{}-{}-{:?}", self.node, std::process::id(), thread::current().id())
    }

    /// Returns the command that makes later servers run this node.
    fn run_command(&self, node: &str) -> String {
        let arguments: String = self.arguments.iter().map(|word| format!(" '{word}'")).collect();
        let command = format!("sh tests/nodes/{node}.sh {}{arguments}", self.mark());
        let share = self.shared.map(|path| format!(" share=\"{}\"", quoted(path))).unwrap_or_default();
        format!("run \"{}\"{share}\n", command.replace('\\', "\\\\").replace('"', "\\\""))
    }

    fn start(&self) -> Run {
        Run::start(self.options, self.run_command(self.node) + self.script)
    }

    /// Runs the script to its end, and checks that no process of the run is left.
    fn output(&self) -> Output {
        let run = self.start();
        let parent = run.process();
        let output = run.end();
        wait_until("no process is left", || !is_anything_left(parent, &self.mark()));
        output
    }

    /// Returns what `master` reports when the client's request reaches the step limit, with `N` for that limit.
    fn hangs_in_put(&self) -> String {
        let (seconds, output) = with_sufficient_limit(r#"input: {"src":"c1""#, |seconds| {
            Case { options: &["--step-limit", seconds], ..*self }.fails()
        });
        output
            .replace(&message("step-limit", &["s0", &seconds]), &message("step-limit", &["s0", "N"]))
            .replace(&format!("--step-limit {seconds}"), "--step-limit N")
    }

    /// Returns what `master` reports. The run must end with the exit code for a failed node.
    fn fails(&self) -> String {
        let output = self.output();
        assert_eq!(output.status.code(), Some(3), "{}", golden(&output));
        golden(&output)
    }
}

/// Returns what `master` reports about a node that is asked to handle a put.
fn fails(node: &str) -> String {
    Case { node, ..Case::default() }.fails()
}

/// Returns what `master` reports about a node that is given `argument`, which states what to do wrong.
fn fails_with(node: &str, argument: &str) -> String {
    Case { node, arguments: &[argument], ..Case::default() }.fails()
}

/// Returns the command line and the environment of each process, with a NUL before and after each word.
fn processes() -> impl Iterator<Item = String> {
    let folders = fs::read_dir("/proc").expect("this is Linux").flatten();
    // A process may end while it is being read. It has no words then.
    let read = |folder: &fs::DirEntry, name| fs::read(folder.path().join(name)).unwrap_or_default();
    let words = folders.map(move |folder| [read(&folder, "cmdline"), read(&folder, "environ")].concat());
    words.map(|bytes| format!("\0{}\0", String::from_utf8_lossy(&bytes)))
}

fn has_in_a_row(process: &str, words: &[&str]) -> bool {
    process.contains(&format!("\0{}\0", words.join("\0")))
}

/// Returns the words of all processes that have these words in a row.
fn processes_with(words: &[&str]) -> Vec<Vec<String>> {
    let found = processes().filter(|process| has_in_a_row(process, words));
    found.map(|process| process.split('\0').skip(1).map(str::to_owned).collect()).collect()
}

/// Returns whether a process of a run is left: a node, or something that a test node has started.
fn is_anything_left(master: i32, mark: &str) -> bool {
    let signs: [&[&str]; 3] = [&["--parent", &master.to_string()], &[mark], &[&format!("mark={mark}")]];
    processes().any(|process| signs.iter().any(|words| has_in_a_row(&process, words)))
}

// Lines that are no messages.

#[test]
fn stray_output_between_messages_is_reported() {
    assert_output!(fails("prints"));
}

/// The report does not depend on how early the node prints, or on how late the master writes `init`.
#[test]
fn stray_output_before_init_is_reported() {
    assert_output!(fails("greets"));
}

#[test]
fn stray_output_and_exit_before_init_is_reported() {
    assert_output!(fails("greets_and_dies"));
}

#[test]
fn body_without_envelope_is_rejected() {
    assert_output!(fails("no_envelope"));
}

#[test]
fn non_object_json_is_rejected() {
    assert_output!(fails("no_object"));
}

#[test]
fn non_object_body_is_rejected() {
    assert_output!(fails("no_body"));
}

#[test]
fn duplicate_json_key_is_rejected() {
    assert_output!(fails("twice_a_key"));
}

#[test]
fn invalid_utf8_is_rejected() {
    assert_output!(fails("not_utf_8"));
}

#[test]
fn partial_line_before_exit_is_reported() {
    assert_output!(fails("half_a_line"));
}

#[test]
fn endless_line_is_rejected() {
    assert_output!(fails("endless_line"));
}

#[test]
fn endless_output_is_reported() {
    assert_output!(fails("flood"));
}

// Messages that are not allowed.

#[test]
fn forged_source_is_rejected() {
    assert_output!(fails("forges"));
}

#[test]
fn supervisor_event_from_a_node_is_rejected() {
    let report = fails("reports_an_event");
    assert!(report.contains("a message must be a JSON object"), "{report}");
}

#[test]
fn message_to_an_unknown_server_is_reported() {
    assert_output!(fails_with("sends_to", "s99"));
}

#[test]
fn invalid_message_to_the_disk_is_reported() {
    assert_output!(fails_with("sends_to", "disk"));
}

#[test]
fn invalid_destination_is_reported() {
    assert_output!(fails_with("sends_to", "n1"));
}

#[test]
fn unknown_message_to_a_client_is_reported() {
    assert_output!(fails_with("sends_to", "c1"));
}

#[test]
fn a_number_beyond_floats_is_printed_unchanged() {
    let script = "joinServer 0\ncall 0 {\"type\":\"echo\"}\n";
    let output = Case { node: "immeasurable", script, ..Case::default() }.output();
    assert_eq!(stdout_of(&output), "{\"type\":\"echo_ok\",\"value\":1e400}\n");
}

#[test]
fn deeply_nested_value_for_a_client_is_reported() {
    assert_output!(fails("deep"));
}

#[test]
fn unsolicited_control_reply_is_reported() {
    assert_output!(fails_with("tells_master", r#"{"type":"invoke_ok","in_reply_to":99}"#));
}

#[test]
fn unknown_message_to_the_master_is_reported() {
    assert_output!(fails_with("tells_master", r#"{"type":"write_ok","in_reply_to":1}"#));
}

#[test]
fn timer_in_the_past_is_rejected() {
    assert_output!(fails_with("tells_clock", r#"{"type":"set_timer","id":"a","after":-1}"#));
}

#[test]
fn unnamed_timer_is_rejected() {
    assert_output!(fails_with("tells_clock", r#"{"type":"set_timer","after":1}"#));
}

#[test]
fn unknown_clock_message_is_rejected() {
    assert_output!(fails_with("tells_clock", r#"{"type":"sleep","after":1}"#));
}

#[test]
fn invalid_state_report_is_rejected() {
    assert_output!(fails_with("tells_clock", r#"{"type":"done","step":2,"state":{"store":{"a":"1"}}}"#));
}

/// The node protocol allows the greatest number, and a timer that never fires.
#[test]
fn maximum_timer_delay_is_accepted() {
    let node = r#"{"type":"set_timer","id":"a","after":18446744073709551615}"#;
    let script = format!("{PUT}wait 1s\n");
    let case = Case { node: "tells_clock", arguments: &[node], script: &script, ..Case::default() };
    let output = case.output();
    assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
    assert_output!(golden(&output));
}

/// A refusal is no violation. Its text is escaped before it is printed.
#[test]
fn control_characters_in_a_refusal_are_escaped() {
    let output = Case { node: "refuses", ..Case::default() }.output();
    assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
    assert_output!(golden(&output));
}

// Reports about files.

/// Returns what `master` reports about a node that sends these reports to the disk, and writes nothing.
fn tells_disk(bodies: &[&str]) -> String {
    Case { node: "tells_disk", arguments: bodies, ..Case::default() }.fails()
}

const APPEND: &str = r#"{"type":"append","file":"log","length":5}"#;

#[test]
fn append_without_growth_is_reported() {
    assert_output!(tells_disk(&[APPEND, APPEND]));
}

#[test]
fn empty_append_to_a_missing_file_is_reported() {
    assert_output!(tells_disk(&[r#"{"type":"append","file":"log","length":0}"#]));
}

#[test]
fn sync_of_a_missing_file_is_reported() {
    assert_output!(tells_disk(&[r#"{"type":"sync","file":"log"}"#]));
}

#[test]
fn rename_of_a_missing_file_is_reported() {
    assert_output!(tells_disk(&[r#"{"type":"rename","file":"vote.new","to":"vote"}"#]));
}

#[test]
fn rename_of_an_unwritten_file_is_reported() {
    assert_output!(tells_disk(&[APPEND, r#"{"type":"rename","file":"log","to":"old"}"#]));
}

#[test]
fn truncation_of_a_missing_file_is_reported() {
    assert_output!(tells_disk(&[r#"{"type":"truncate","file":"log","length":0}"#]));
}

#[test]
fn truncation_beyond_the_end_is_reported() {
    assert_output!(tells_disk(&[APPEND, r#"{"type":"truncate","file":"log","length":6}"#]));
}

#[test]
fn file_name_in_another_directory_is_rejected() {
    assert_output!(tells_disk(&[r#"{"type":"append","file":"../s1/data/log","length":5}"#]));
}

#[test]
fn empty_file_name_is_rejected() {
    assert_output!(tells_disk(&[r#"{"type":"sync","file":""}"#]));
}

#[test]
fn overlong_file_name_is_rejected() {
    assert_output!(tells_disk(&[&format!(r#"{{"type":"sync","file":"{}"}}"#, "x".repeat(65))]));
}

#[test]
fn rename_into_another_directory_is_rejected() {
    assert_output!(tells_disk(&[APPEND, r#"{"type":"rename","file":"log","to":"a/b"}"#]));
}

#[test]
fn append_without_a_length_is_rejected() {
    assert_output!(tells_disk(&[r#"{"type":"append","file":"log"}"#]));
}

#[test]
fn negative_append_length_is_rejected() {
    assert_output!(tells_disk(&[r#"{"type":"append","file":"log","length":-1}"#]));
}

#[test]
fn unknown_disk_message_is_rejected() {
    assert_output!(tells_disk(&[r#"{"type":"fsync","file":"log"}"#]));
}

/// The master checks the files of a node only when the node dies, because only then must they survive.
#[test]
fn falsely_claimed_write_is_reported() {
    for (index, written) in ["0", "4"].into_iter().enumerate() {
        for death in staggered(["kill", "crash"], 2, index) {
            let script = format!("{PUT}{death} 0\n");
            let case = Case { node: "forgets_to_write", arguments: &[written], script: &script, ..Case::default() };
            let output = case.fails().replace(&format!("{death} 0"), "[death] 0");
            assert_output!(format!("says_that_it_wrote_{written}_of_5_bytes"), output);
        }
    }
}

/// The fault has no effect, and the missing data is reported at the end of the run.
#[test]
fn bit_flip_in_unwritten_data_has_no_effect() {
    let script = format!("{PUT}disk 0 flip 1\n");
    let case = Case { node: "forgets_to_write", arguments: &["0"], script: &script, ..Case::default() };
    assert_output!(case.fails());
}

// Steps.

#[test]
#[ignore = "slow"]
fn missing_init_reply_is_reported() {
    assert_output!(Case { node: "mute", options: &["--step-limit", "3"], ..Case::default() }.fails());
}

#[needs(ptrace)]
#[test]
fn init_reply_without_lockstep_is_reported() {
    assert_output!(fails("plain"));
}

#[test]
fn mismatched_init_reply_is_reported() {
    assert_output!(fails("wrong_init"));
}

#[test]
fn message_before_the_init_reply_is_reported() {
    assert_output!(fails("hasty"));
}

#[test]
fn done_for_the_wrong_step_is_reported() {
    assert_output!(fails("wrong_step"));
}

#[test]
fn duplicate_done_is_reported() {
    assert_output!(fails("two_dones"));
}

#[test]
fn message_after_done_is_reported() {
    assert_output!(fails("afterthought"));
}

#[test]
fn message_between_steps_is_reported() {
    assert_output!(speaks_late(r"Ready.\n"));
}

/// The master must not wait for the end of this line.
#[test]
fn partial_line_between_steps_is_reported() {
    assert_output!(speaks_late("Ready?"));
}

/// Returns what `master` reports about a server that prints `text` between its first and its second step.
fn speaks_late(text: &str) -> String {
    let folder = Project::new();
    let [begun, spoken] = ["begun", "spoken"].map(|name| folder.join(name).display().to_string());
    let late = Case { node: "late", shared: Some(folder.path()), ..Case::default() };
    let second = Case { arguments: &[&begun, &spoken], ..late }.run_command("patient");
    let script = format!("joinServer 0\n{second}joinServer 1\n");
    Case { arguments: &[text, &begun, &spoken], script: &script, ..late }.fails()
}

/// The line is longer than a pipe can hold, so the master blocks until the node reads.
#[test]
#[ignore = "slow"]
fn unread_long_line_is_reported() {
    let script = format!("joinServer 0\njoinClient 1 0\nput 1 a {}\n", "x".repeat(1_000_000));
    let output = Case { node: "deaf", script: &script, ..Case::default() }.hangs_in_put();
    assert_output!(output);
}

/// After the node is killed, its child still holds the pipe open. The master must not wait for space in the pipe then.
#[needs(setsid)]
#[test]
#[ignore = "slow"]
fn child_holding_stdin_open_is_reported() {
    let folder = Project::new();
    let file = folder.join("begun").display().to_string();
    let script = format!("joinServer 0\njoinClient 1 0\nput 1 a {}\n", "x".repeat(1_000_000));
    let output = Case { node: "keeps_input", arguments: &[&file], script: &script, ..Case::default() }.hangs_in_put();
    assert_output!(output);
}

/// The output quotes only the beginning of a long command, as it does with a long line.
#[test]
#[ignore = "slow"]
fn unanswered_long_command_is_reported() {
    let script = format!("joinServer 0\njoinClient 1 0\nput 1 a {}\n", "x".repeat(100_000));
    let case = Case {
        node: "tells_clock",
        arguments: &[r#"{"type":"cancel_timer","id":""}"#],
        script: &script,
        ..Case::default()
    };
    let output = case.output();
    assert_eq!(output.status.code(), Some(0));
    assert_output!(golden(&output));
}

#[test]
fn wrong_reply_type_is_reported() {
    let answer = r#"{"type":"read_ok","in_reply_to":1,"value":"1"}"#;
    let script = "joinServer 0\nprintStore 0\n";
    assert_output!(Case { node: "inspected", arguments: &[answer], script, ..Case::default() }.fails());
}

#[test]
fn endless_store_reply_is_reported() {
    let answer = r#"{"type":"inspect_ok","in_reply_to":1,"store":[],"more":true}"#;
    let script = "joinServer 0\nprintStore 0\n";
    assert_output!(Case { node: "inspected", arguments: &[answer], script, ..Case::default() }.fails());
}

#[test]
fn store_reply_to_a_chain_query_is_reported() {
    let answer = r#"{"type":"inspect_ok","in_reply_to":1,"store":[["a","1"]],"more":true}"#;
    let script = "joinServer 0\nprintBlockchain 0\n";
    assert_output!(Case { node: "inspected", arguments: &[answer], script, ..Case::default() }.fails());
}

// Deaths of nodes.

#[test]
fn closed_stdout_is_reported() {
    assert_output!(fails("closes_output"));
}

#[test]
fn closed_stdin_is_reported() {
    assert_output!(fails("closes_input"));
}

/// The log of the node has 100,000 lines, of which the last 20 are shown.
#[needs(sed)]
#[test]
fn exit_during_a_step_is_reported() {
    assert_output!(fails("dies"));
}

#[test]
fn kill_during_a_step_is_reported() {
    assert_output!(fails("kills_itself"));
}

/// The death is noticed at once, and not only when the time limit of the step is reached.
#[test]
fn exit_with_a_child_holding_stdout_open_is_reported() {
    assert_output!(fails("parent"));
}

#[test]
fn missing_program_is_reported() {
    let script = "run \"tests/nodes/no-such-program --port 8000\"\njoinServer 0\n";
    assert_output!(Case { node: "mute", script, ..Case::default() }.fails());
}

#[test]
fn non_executable_file_is_reported() {
    let script = "run \"tests/nodes/mute.sh\"\njoinServer 0\n";
    assert_output!(Case { node: "mute", script, ..Case::default() }.fails());
}

/// An included server is killed from outside between two steps.
#[needs(linux)]
#[test]
fn external_kill_is_reported() {
    let program = Case { node: "kills_a_sibling", ..Case::default() };
    let script =
        format!("joinServer 0\n{}joinServer 1\njoinClient 2 0\nput 2 a 1\n", program.run_command(program.node));
    let run = Run::start(&[], script);
    let parent = run.process();
    let output = run.end();
    wait_until("no process is left", || !is_anything_left(parent, &program.mark()));
    assert_output!(golden(&output));
}

// The end of a run.

/// An included client dies, and no command depends on it after that.
#[needs(linux)]
#[test]
fn client_killed_at_shutdown_is_reported() {
    let script = "joinServer 0\njoinClient 1 0\nprintStore 0\n";
    assert_output!(Case { node: "kills_a_client_at_the_end", script, ..Case::default() }.fails());
}

#[test]
#[ignore = "slow"]
fn node_that_does_not_exit_is_reported() {
    assert_output!(Case { node: "stubborn", script: "joinServer 0\njoinServer 1\n", ..Case::default() }.fails());
}

#[test]
fn output_at_shutdown_is_reported() {
    assert_output!(Case { node: "last_word", script: "joinServer 0\n", ..Case::default() }.fails());
}

#[test]
fn failure_at_shutdown_is_reported() {
    assert_output!(Case { node: "bad_end", script: "joinServer 0\n", ..Case::default() }.fails());
}

/// This is no violation. The process is ended, and the master does not wait for the end of its output.
#[needs(setsid)]
#[test]
fn child_holding_stdout_open_is_reported() {
    let folder = Project::new();
    let file = folder.join("begun").display().to_string();
    for node in ["leaves_a_child", "leaves_a_daemon"] {
        let shared = Some(folder.path());
        let output = Case { node, arguments: &[&file], shared, script: "joinServer 0\n", ..Case::default() }.output();
        assert_eq!(output.status.code(), Some(0), "{}", golden(&output));
    }
}

// Interruption.

/// The master waits for a node that never answers. A signal ends both.
#[test]
fn an_interrupted_run_leaves_nothing_behind() {
    for signal in staggered(["INT", "TERM", "HUP"], 3, 1) {
        let case = Case { node: "mute", arguments: &[signal], ..Case::default() };
        let run = case.start();
        let parent = run.process();
        wait_until("the node runs", || processes_with(&[&case.mark()]).iter().any(|words| words[0] == "sh"));
        kill(parent, signal);
        let output = run.end();
        wait_until("no process is left", || !is_anything_left(parent, &case.mark()));
        assert_output!("an_interrupted_run_leaves_nothing_behind", golden(&output));
    }
}

/// A killed master cannot end its nodes, so the kernel has to.
#[test]
fn a_killed_master_leaves_no_node_behind() {
    let script = "protocol gossip\njoinServer 0\n";
    let case = Case { node: "mute", ..Case::default() };
    let run = Run::start(&[], format!("{script}{}joinServer 1\n", case.run_command(case.node)));
    let parent = run.process();
    wait_until("the node runs", || processes_with(&[&case.mark()]).iter().any(|words| words[0] == "sh"));
    for role in ["server", "guard"] {
        assert_eq!(processes_with(&["--parent", &parent.to_string(), role]).len(), 1, "{role}");
    }
    kill(parent, "KILL");
    assert_eq!(run.end().status.code(), None);
    wait_until("no process is left", || !is_anything_left(parent, &case.mark()));
}

#[test]
fn a_guard_does_not_inherit_blocked_signals() {
    let case = Case { node: "mute", ..Case::default() };
    let mask = SigSet::from(END).thread_swap_mask(SigmaskHow::SIG_BLOCK).unwrap();
    let run = case.start();
    mask.thread_set_mask().unwrap();
    let parent = run.process();
    wait_until("the node runs", || processes_with(&[&case.mark()]).iter().any(|words| words[0] == "sh"));
    kill(parent, "KILL");
    assert_eq!(run.end().status.code(), None);
    wait_until("no process is left", || !is_anything_left(parent, &case.mark()));
}
