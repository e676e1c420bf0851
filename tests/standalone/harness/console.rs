//! A server or client as a process of its own, with its console on pipes.
//!
//! The process is killed when this is dropped. If a test fails, its standard error is shown.

use std::fs;
use std::io::{BufRead as _, BufReader, Read, Write as _};
use std::process::{Child, ChildStdin, Command, Output, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, PoisonError, mpsc};
use std::thread;
use std::time::Instant;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::support::process_state::restore_signals_for_children;
use crate::support::waiting::{POLL_INTERVAL, TIMEOUT};

/// This line is typed behind another one: its answer marks the end of the answers to that.
const MARK: &str = "help e";
/// The first and the last line of its answer.
const MARKED: (&str, &str) = ("exit", "example: e");

pub struct Console {
    name: String,
    child: Child,
    input: Option<ChildStdin>,
    answers: mpsc::Receiver<(Instant, String)>,
    remarks: Arc<Remarks>,
}

/// The standard error of a process, as it comes.
#[derive(Default)]
struct Remarks {
    output: Mutex<CapturedLines>,
    more: Condvar,
}

#[derive(Default)]
struct CapturedLines {
    lines: Vec<String>,
    is_over: bool,
}

impl Console {
    pub fn start(name: String, command: &mut Command) -> Self {
        restore_signals_for_children();
        let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("the binary is there");
        let (sender, answers) = mpsc::channel();
        let (out, err) = (child.stdout.take().expect("it is piped"), child.stderr.take().expect("it is piped"));
        thread::spawn(move || each_line(out, |line| sender.send((Instant::now(), line)).is_ok()));
        let remarks = Arc::new(Remarks::default());
        let heard = Arc::clone(&remarks);
        thread::spawn(move || {
            each_line(err, |line| {
                heard.output.lock().unwrap().lines.push(line);
                heard.more.notify_all();
                true
            });
            heard.output.lock().unwrap().is_over = true;
            heard.more.notify_all();
        });
        let input = child.stdin.take();
        Self { name, child, input, answers, remarks }
    }

    /// Types a line.
    pub fn type_line(&mut self, line: &str) {
        self.try_type_line(line).unwrap_or_else(|error| panic!("{} is gone: {error}", self.name));
    }

    /// Types a line, unless the process has exited.
    pub fn try_type_line(&mut self, line: &str) -> std::io::Result<()> {
        let input = self.input.as_mut().expect("its input is open");
        // In one write, so that lines do not mix.
        input.write_all(format!("{line}\n").as_bytes())
    }

    /// Ends its input.
    pub fn end_input(&mut self) {
        self.input = None;
    }

    /// The next line of its answers, and when it came.
    pub fn answer(&self) -> (Instant, String) {
        self.answer_unless(&AtomicBool::new(false)).expect("nobody gives up")
    }

    /// The same; None once `is_given_up` is set.
    pub fn answer_unless(&self, is_given_up: &AtomicBool) -> Option<(Instant, String)> {
        let until = Instant::now() + TIMEOUT;
        loop {
            match self.answers.recv_timeout(POLL_INTERVAL) {
                Ok(answer) => return Some(answer),
                Err(mpsc::RecvTimeoutError::Disconnected) => panic!("{} has left, and owes an answer", self.name),
                Err(mpsc::RecvTimeoutError::Timeout) if is_given_up.load(Ordering::Relaxed) => return None,
                Err(mpsc::RecvTimeoutError::Timeout) => {
                    assert!(Instant::now() < until, "{} does not answer", self.name);
                }
            }
        }
    }

    /// Types a line that asks for no operation, and returns all lines of its answer.
    pub fn ask(&mut self, line: &str) -> Vec<String> {
        self.type_line(line);
        self.type_line(MARK);
        let mut lines = Vec::new();
        while lines.last().is_none_or(|line| line != MARKED.1) {
            lines.push(self.answer().1);
        }
        let mark = lines.iter().rposition(|line| line == MARKED.0).expect("the mark begins");
        lines.truncate(mark);
        lines
    }

    /// Its standard error so far.
    pub fn remarks(&self) -> Vec<String> {
        self.remarks.output.lock().unwrap().lines.clone()
    }

    /// Waits for one of these texts on standard error, and returns it; nothing if the process ends without one.
    pub fn wait_for_one_of(&self, texts: &[&str]) -> Option<usize> {
        let found =
            |output: &CapturedLines| texts.iter().position(|text| output.lines.iter().any(|line| line.contains(text)));
        let output = self.remarks.output.lock().unwrap();
        let wait = |output: &mut CapturedLines| found(output).is_none() && !output.is_over;
        let (output, waited) = self.remarks.more.wait_timeout_while(output, TIMEOUT, wait).unwrap();
        let found = found(&output);
        drop(output);
        assert!(!waited.timed_out(), "{} does not say {texts:?}", self.name);
        found
    }

    /// Waits for this text on standard error.
    pub fn wait_for_remark(&self, text: &str) {
        assert!(self.wait_for_one_of(&[text]).is_some(), "{} leaves, and does not say {text:?}", self.name);
    }

    /// Kills it with SIGKILL.
    pub fn kill(&mut self) {
        // It may have ended by itself.
        let _ = self.child.kill();
        self.child.wait().expect("it is a child of ours");
    }

    pub fn signal(&self, which: Signal) {
        signal(self.child.id(), which);
    }

    /// Returns whether the process still runs.
    pub fn runs(&mut self) -> bool {
        self.child.try_wait().expect("it is a child of ours").is_none()
    }

    /// Returns the most memory that it has used, in KiB. gVisor reports only the current amount.
    pub fn peak_memory_kib(&self) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.child.id())).expect("it runs");
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name));
        let amount = field("VmHWM:").or_else(|| field("VmRSS:")).expect("a line for it");
        amount.trim().trim_end_matches(" kB").trim().parse().expect("a number")
    }

    /// Waits until it leaves. Returns its answers since, and its exit code, if no signal ended it.
    pub fn wait_until_it_leaves(&mut self) -> (Vec<String>, Option<i32>) {
        let until = Instant::now() + TIMEOUT;
        let mut lines = Vec::new();
        loop {
            match self.answers.recv_timeout(until.saturating_duration_since(Instant::now())) {
                Ok((_, line)) => lines.push(line),
                Err(mpsc::RecvTimeoutError::Disconnected) => break,
                Err(mpsc::RecvTimeoutError::Timeout) => panic!("{} does not leave", self.name),
            }
        }
        self.wait_for_last_words();
        (lines, self.child.wait().expect("it is a child of ours").code())
    }

    /// Waits for the end of its standard error, and returns all of it.
    fn wait_for_last_words(&self) -> Vec<String> {
        let output = self.remarks.output.lock().unwrap_or_else(PoisonError::into_inner);
        let output = self.remarks.more.wait_timeout_while(output, TIMEOUT, |output| !output.is_over);
        let (output, _) = output.unwrap_or_else(PoisonError::into_inner);
        output.lines.clone()
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        self.kill();
        if thread::panicking() {
            eprintln!("--- {} said:\n{}", self.name, self.wait_for_last_words().join("\n"));
        }
    }
}

fn each_line(from: impl Read, mut take: impl FnMut(String) -> bool) {
    for line in BufReader::new(from).lines() {
        let Ok(line) = line else { return };
        if !take(line) {
            return;
        }
    }
}

/// Runs a command to its end, with this text on standard input.
#[track_caller]
pub fn ended(mut command: Command, input: &str) -> Output {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut process = command.spawn().expect("it starts");
    let id = process.id();
    let mut keyboard = process.stdin.take().expect("a pipe");
    // This fails if the process ends before it has read everything.
    let _ = keyboard.write_all(input.as_bytes());
    drop(keyboard);
    let (tell, told) = mpsc::channel();
    thread::spawn(move || tell.send(process.wait_with_output()));
    match told.recv_timeout(TIMEOUT) {
        Ok(output) => output.expect("it is our child"),
        Err(_) => {
            signal(id, Signal::SIGKILL);
            panic!("{command:?} has not ended: {:?}", told.recv());
        }
    }
}

fn signal(process: u32, signal: Signal) {
    let process = i32::try_from(process).expect("ids of processes are small");
    kill(Pid::from_raw(process), signal).expect("it runs");
}
