//! What a process shows on a pseudo-terminal of its own, as people see it. It is killed when it is dropped.

use std::fs;
use std::io::Read as _;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Child, Command, ExitStatus};
use std::sync::mpsc;
use std::thread;
use std::time::Instant;

use tempfile::TempDir;

use super::PseudoTerminal;
use crate::support::binary::kill;
use crate::support::process_state::restore_signals_for_children;
use crate::support::waiting::{TIMEOUT, wait_for, wait_until};

pub struct Seen {
    process: Child,
    _state: TempDir,
    pub terminal: PseudoTerminal,
    pieces: mpsc::Receiver<Vec<u8>>,
    pub text: String,
    /// How much of it was waited for.
    at: usize,
}

impl Drop for Seen {
    fn drop(&mut self) {
        let _ = (self.process.kill(), self.process.wait());
    }
}

impl Seen {
    /// Starts a command on a terminal of this kind, which is the one that Ctrl-C there interrupts.
    pub fn start(kind: &str, command: &Command) -> Self {
        let terminal = PseudoTerminal::open();
        restore_signals_for_children();
        // The first terminal that the leader of a session opens becomes its controlling terminal.
        let mut leader = Command::new("sh");
        splitbrain_sys::start_new_session(&mut leader);
        leader.args(["-c", r#"exec "$@" <> "$0""#, &terminal.name]);
        leader.arg(command.get_program()).args(command.get_args()).env("TERM", kind);
        let state = tempfile::tempdir().expect("a folder for what consoles remember");
        leader.env("XDG_STATE_HOME", state.path());
        // Tests look for what is written, unless they say that they want colours.
        leader.env("NO_COLOR", "1");
        // A new terminal has no size, so nothing is wrapped unless a test sets a width.
        leader.env_remove("COLUMNS");
        leader.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        if let Some(folder) = command.get_current_dir() {
            leader.current_dir(folder);
        }
        leader.stdin(terminal.stream()).stdout(terminal.stream()).stderr(terminal.stream());
        let process = leader.spawn().expect("sh starts");
        let mut screen = terminal.other_end();
        let (sender, pieces) = mpsc::channel();
        thread::spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(count @ 1..) = screen.read(&mut buffer) {
                if sender.send(buffer[..count].to_vec()).is_err() {
                    return;
                }
            }
        });
        Self { process, _state: state, terminal, pieces, text: String::new(), at: 0 }
    }

    pub fn press(&self, keys: &str) {
        self.terminal.press(keys);
    }

    /// Waits until this is shown behind what was waited for before.
    #[track_caller]
    pub fn wait_for(&mut self, what: &str) {
        self.wait_for_one_of(&[what]);
    }

    /// Waits until one of these is shown, and says which.
    #[track_caller]
    pub fn wait_for_one_of<'w>(&mut self, whats: &[&'w str]) -> &'w str {
        let until = Instant::now() + TIMEOUT;
        loop {
            let new = &self.text[self.at..];
            let found = whats.iter().filter_map(|what| Some((new.find(what)? + what.len(), *what))).min();
            if let Some((end, what)) = found {
                self.at += end;
                return what;
            }
            match self.pieces.recv_timeout(until.saturating_duration_since(Instant::now())) {
                Ok(piece) => self.text.push_str(&String::from_utf8_lossy(&piece)),
                Err(_) => panic!("none of {whats:?} comes behind {:?}", self.text),
            }
        }
    }

    /// Waits until all threads of the process are blocked, so that it has handled the input that it has read.
    #[track_caller]
    pub fn wait_until_idle(&self) {
        let statuses = || -> Vec<_> {
            let threads = fs::read_dir(format!("/proc/{}/task", self.process.id())).expect("it is our child");
            let mut lines = Vec::new();
            for thread in threads.flatten() {
                let status = fs::read_to_string(thread.path().join("status")).unwrap_or_default();
                let scheduling = status.lines().filter(|line| line.starts_with("State:") || line.contains("switches:"));
                let waits_in = fs::read_to_string(thread.path().join("wchan")).unwrap_or_default();
                lines.push(scheduling.collect::<String>() + &waits_in);
            }
            lines
        };
        // A thread that waits for a FUSE file system, such as a container's root, also counts as sleeping.
        let is_idle = |status: &String| status.contains("(sleeping)") && !status.contains("request_wait_answer");
        // Equal counts of context switches show that no thread woke another while they were read.
        wait_until("the process is idle", || {
            let before = statuses();
            before.iter().all(is_idle) && before == statuses()
        });
    }

    /// Sends a signal to the process.
    pub fn signal(&self, signal: &str) {
        kill(i32::try_from(self.process.id()).expect("a process id"), signal);
    }

    #[track_caller]
    pub fn end(&mut self) -> ExitStatus {
        wait_for("the process on the terminal ends", || self.process.try_wait().expect("it is our child"))
    }

    /// It ends with this code, as a shell sees it, and leaves the terminal as it was. Ctrl-C ends it by its signal: after a
    /// program that exits, a shell would go on with its loop.
    #[track_caller]
    pub fn assert_left(&mut self, code: i32) {
        const SIGINT: i32 = 2;
        let ended = self.end();
        let expected = if code == 128 + SIGINT { (None, Some(SIGINT)) } else { (Some(code), None) };
        assert_eq!((ended.code(), ended.signal()), expected, "{}", self.text);
        assert!(self.terminal.is_ordinary(), "the terminal is left in another mode");
    }
}
