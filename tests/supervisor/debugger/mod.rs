//! Tests `master debug` with the real gdb. Each session also checks that the trace hash is that of a plain run.

mod backwards;
mod forwards;
mod tools;

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use tempfile::TempDir;

use crate::support::binary::{Run, master_in};
use crate::support::text::assert_in_order;

/// A directory with a script, `s.txt`.
struct Subject(TempDir);

impl Subject {
    fn of_script(script: &str) -> Self {
        let subject = Self(tempfile::tempdir().unwrap());
        fs::write(subject.path().join("s.txt"), script).unwrap();
        subject
    }

    /// Builds the program `p`.
    fn built(self, compiler: &str, source: &str) -> Self {
        let words: Vec<_> = compiler.split(' ').collect();
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/supervisor/debugger").join(source);
        let mut build = Command::new(words[0]);
        assert!(build.args(&words[1..]).arg("-o").arg(self.path().join("p")).arg(source).status().unwrap().success());
        self
    }

    /// `run` is what follows that word, and `lines` begin at line 3.
    fn of_c(run: &str, lines: &str) -> Self {
        Self::of_script(&format!("run {run} network=ip\ncluster servers=1\n{lines}\n"))
            .built("cc -g -w -pthread -Wl,-z,now", "subject.c")
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn master(&self, words: &str) -> Command {
        let mut command = master_in(self.path());
        command.args(words.split_whitespace()).env("SHELL", "/bin/sh").env_remove("DEBUGINFOD_URLS");
        command
    }

    /// Returns standard output, followed by standard error.
    fn debug(&self, options: &str, arguments: &[&str]) -> String {
        let output = run(self.master(&format!("debug s.txt --trace-hash {options}")).args(arguments));
        let plain = run(&mut self.master("s.txt --trace-hash"));
        let hash = plain.lines().find(|line| line.starts_with("trace hash: ")).unwrap();
        assert!(output.contains(hash) && !output.contains("differs from"), "{output}\n{plain}");
        output
    }

    fn gdb(&self, options: &str, commands: &str) -> String {
        self.debug(&format!("{options} --"), &batch(commands))
    }
}

/// Returns the arguments of gdb for commands that are separated by semicolons.
fn batch(commands: &str) -> Vec<&str> {
    ["-nx", "-batch"].into_iter().chain(commands.split("; ").flat_map(|command| ["-ex", command])).collect()
}

fn run(command: &mut Command) -> String {
    text(&Run::begin(command, "").end())
}

fn text(Output { status, stdout, stderr }: &Output) -> String {
    format!("{}{}{status}", String::from_utf8_lossy(stdout), String::from_utf8_lossy(stderr))
}
