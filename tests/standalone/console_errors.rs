//! Tests the console of a server on a pipe and on a terminal.
//!
//! The console needs a process of its own. Each test starts itself again for that, and the copy runs [`the_console`].

use std::io::Write as _;
use std::ops::ControlFlow;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;

use splitbrain_commands::ShownState;
use splitbrain_core::base::NodeName;
use splitbrain_standalone::console::{ConsoleCommand, ConsoleInput, ConsoleReader, InputLines, OpenedInput};
use test_needs::needs;

use crate::support::messages::assert_output;
use crate::support::pseudo_terminal::seen::Seen;
use crate::support::waiting::wait_until;

/// Runs the console of server 1, which prints the command that each line stands for. `printQueue` and `failProcess`
/// take effect only after SIGUSR1, so that a test chooses what the terminal shows by then.
fn the_console() -> ! {
    let signaled = Arc::new(AtomicBool::new(false));
    signal_hook::flag::register(signal_hook::consts::SIGUSR1, Arc::clone(&signaled)).unwrap();
    let after_signal = move |action: Box<dyn FnOnce() + Send>| {
        let signaled = Arc::clone(&signaled);
        thread::spawn(move || {
            wait_until("SIGUSR1 arrives", || signaled.load(Ordering::Relaxed));
            action();
        });
    };
    let servers = [1, 2, 3].map(NodeName::server);
    let mut orders = ConsoleReader::new(servers[0], &servers);
    let OpenedInput { lines, printer, terminal } = InputLines::open(&orders.typing(), "server").unwrap();
    let answer = printer;
    let (left, leave) = mpsc::channel();
    let take = move |typed| {
        let say = |text: &str| answer.answer(text).unwrap();
        match typed {
            ConsoleInput::Line { number, text: Err(why) } => answer.remark(&format!("{number}: {why}")),
            ConsoleInput::Line { number, text: Ok(text) } => match orders.read(number, &text) {
                Ok(Some(ConsoleCommand::Show(ShownState::Queue))) => {
                    let late = answer.clone();
                    after_signal(Box::new(move || {
                        for count in 1..=5 {
                            late.answer(&format!("late {count}")).unwrap();
                        }
                        late.remark("a late remark");
                    }));
                }
                // The exit codes tell the tests how the console has ended.
                Ok(Some(ConsoleCommand::Fail)) => {
                    let left = left.clone();
                    after_signal(Box::new(move || left.send(3).unwrap()));
                }
                Ok(Some(ConsoleCommand::Leave)) => {
                    left.send(0).unwrap();
                    return ControlFlow::Break(());
                }
                Ok(order) => say(&format!("{number} {order:?}")),
                Err(why) => answer.remark(&why),
            },
            ConsoleInput::BlockDropped => panic!("no console of a node has blocks"),
            ConsoleInput::End => left.send(10).unwrap(),
            ConsoleInput::Interrupted => left.send(11).unwrap(),
            ConsoleInput::Failed(error) => panic!("{error}"),
        }
        ControlFlow::Continue(())
    };
    lines.on_a_thread(take).unwrap();
    let code = leave.recv().unwrap();
    terminal.restore();
    std::process::exit(code);
}

/// Returns the command that starts the console. In the process that this command starts, it runs the console.
fn console() -> Command {
    const MARK: &str = "SPLITBRAIN_TEST_CONSOLE";
    if std::env::var_os(MARK).is_some() {
        the_console();
    }
    let test = thread::current().name().expect("the harness names the thread after the test").to_owned();
    let mut command = Command::new("env");
    command.arg(format!("{MARK}=1")).arg(std::env::current_exe().unwrap());
    command.args(["--include-ignored", "--exact", &test, "--nocapture", "--quiet"]);
    command
}

/// Starts a console on a terminal, with this value of `TERM`.
fn seen_at(kind: &str) -> Seen {
    let mut seen = Seen::start(kind, &console());
    seen.wait_for("server 1> ");
    seen
}

/// Returns the standard output as lines without those of the test harness, the standard error, and the exit code.
fn typed_on_a_pipe(input: &[u8]) -> (Vec<String>, String, Option<i32>) {
    let mut child = console().stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input).unwrap();
    let output = child.wait_with_output().unwrap();
    let out = String::from_utf8(output.stdout).unwrap();
    let lines = out.lines().map(str::to_owned).filter(|line| !line.is_empty() && !line.starts_with("running "));
    (lines.collect(), String::from_utf8(output.stderr).unwrap(), output.status.code())
}

#[test]
fn on_a_pipe_there_is_no_prompt_and_no_echo() {
    let (out, err, code) = typed_on_a_pipe(b"print depth\r\n\n# why\nnominate 2\ne\nprint kv\n");
    assert_eq!(
        out,
        ["1 Some(Show(Depth))", "2 None", "3 None", "4 Some(Nominate(NodeName { kind: Server, number: 2 }))"]
    );
    assert_eq!((err.as_str(), code), ("", Some(0)));
}

#[test]
fn invalid_piped_line_is_explained_and_the_rest_runs() {
    let long = "a".repeat(2 * 1024 * 1024);
    let input = [b"print \xff\nprint kv\n".as_slice(), long.as_bytes(), b"\nputt\nprint bc"].concat();
    let (out, err, code) = typed_on_a_pipe(&input);
    assert_eq!(out, ["2 Some(Show(Store))", "5 Some(Show(Blockchain))"]);
    let err: Vec<_> = err.lines().filter(|line| !line.starts_with(' ')).collect();
    assert_eq!(
        err,
        [
            "1: the line is not valid UTF-8 and was not executed",
            "3: the line is longer than 1048576 bytes and was not executed",
            "error: unknown command `putt`",
            "4 | putt",
        ]
    );
    assert_eq!(code, Some(10));
}

#[test]
fn on_a_terminal_lines_are_edited_completed_and_repeated() {
    let mut seen = seen_at("xterm");
    seen.press("print deptt\u{7f}h\r");
    seen.wait_for("1 Some(Show(Depth))");
    seen.wait_for("server 1> ");
    seen.press("printKVS\t\r");
    seen.wait_for("2 Some(Show(Store))");
    seen.wait_for("server 1> ");
    seen.press("\u{1b}[A\u{1b}[A\r");
    seen.wait_for("3 Some(Show(Depth))");
    seen.wait_for("server 1> ");
    seen.press("e\r");
    seen.assert_left(0);
}

/// An answer that arrives while a line is typed is printed above the line, which stays as it was.
#[test]
fn late_output_appears_above_the_prompt() {
    let mut seen = seen_at("xterm");
    seen.press("printQueue\r");
    seen.wait_for("server 1> ");
    seen.press("print de");
    seen.wait_for("print de");
    seen.signal("USR1");
    for late in ["late 1\r\n", "late 2\r\n", "late 5\r\n", "a late remark\r\n"] {
        seen.wait_for(late);
    }
    seen.wait_for("server 1> print de");
    seen.press("pth\r");
    seen.wait_for("2 Some(Show(Depth))");
    seen.press("e\r");
    seen.assert_left(0);
}

#[test]
fn terminal_distinguishes_eof_from_interrupt() {
    for (key, code) in [("\u{4}", 10), ("\u{3}", 11)] {
        let mut seen = seen_at("xterm");
        seen.press(key);
        seen.assert_left(code);
    }
}

/// The process exits while the line editor controls the terminal.
#[test]
fn the_terminal_is_in_its_ordinary_mode_after_a_crash_at_the_prompt() {
    let mut seen = seen_at("xterm");
    assert!(!seen.terminal.is_ordinary(), "the line editor has not taken the terminal");
    seen.press("failProcess\r");
    seen.wait_for("server 1> ");
    seen.signal("USR1");
    seen.assert_left(3);
}

#[needs(terminal_keys)]
#[test]
fn a_terminal_without_a_line_editor_has_a_prompt_all_the_same() {
    let mut seen = seen_at("dumb");
    seen.press("print depth\n");
    seen.wait_for("1 Some(Show(Depth))");
    seen.wait_for("server 1> ");
    seen.press("\u{4}");
    seen.assert_left(10);
}

/// Returns the answers to lines at the console of a node.
fn output_of(node: NodeName, lines: &[&str]) -> String {
    let servers = [1, 2, 3].map(NodeName::server);
    let output_for = |line: &&str| match ConsoleReader::new(node, &servers).read(3, line) {
        Ok(Some(ConsoleCommand::Help(text))) | Err(text) => format!("{node}> {line}\n{text}\n"),
        Ok(order) => panic!("{line} is {order:?}"),
    };
    lines.iter().map(output_for).collect::<Vec<_>>().join("\n")
}

#[test]
fn client_console_errors_are_explained() {
    assert_output!(output_of(
        NodeName::client(1),
        &[
            "get [a]",
            "put 'a'",
            "put 'a', 3",
            "put 'a' 3; get 'a'",
            "put 'ö' {1: }",
            "reconnect 7",
            "nominate c1",
            "nominate 1,2",
            "printBlockchain",
            "done",
            "gte 'a'",
            "c1: get 'a'",
            "help recconect",
        ]
    ));
}

#[test]
fn server_console_errors_are_explained() {
    assert_output!(output_of(
        NodeName::server(1),
        &[
            "put 'a' 1",
            "joinServer 4",
            "c1: get 'a'",
            "print chain",
            "failLink",
            "failLink 1",
            "failLink 9004",
            "  failLink 2 3",
            "failLink -> 2",
            "failLink leader",
            "nominate leader",
            "é\u{1}",
            "help put",
        ]
    ));
}

#[test]
fn console_prints_help() {
    let server = output_of(NodeName::server(1), &["help", "help failLink", " help nominate"]);
    let client = output_of(NodeName::client(1), &["help", "help Operation", "help e"]);
    assert_output!(format!("{server}\n{client}"));
}
