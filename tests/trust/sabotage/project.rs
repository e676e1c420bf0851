//! The temporary directory of a variant, and the programs that run in it.
//!
//! `master` runs in `work/`, which has only the program and its configuration, so it can also be a submission.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::LazyLock;
use std::time::Duration;
use std::{env, fs};

use tempfile::TempDir;
use xxhash_rust::xxh3::xxh3_64;

use crate::support::binary::launcher_in;
use crate::support::files::files_below;

/// Names another `master` to test, such as that of a release.
const MASTER_VARIABLE: &str = "SPLITBRAIN_SABOTAGE_MASTER";
/// A run that takes longer hangs.
const MAX_RUN_TIME: Duration = Duration::from_secs(300);

static MASTER: LazyLock<PathBuf> = LazyLock::new(|| {
    let path = env::var_os(MASTER_VARIABLE).unwrap_or_else(|| env!("CARGO_BIN_EXE_master").into());
    fs::canonicalize(&path).unwrap_or_else(|error| panic!("{MASTER_VARIABLE}: {}: {error}", path.display()))
});

/// The program in `twin/`. Its name depends on its source, so that later test runs can reuse it.
static TWIN: LazyLock<PathBuf> = LazyLock::new(|| {
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/trust/sabotage/twin");
    let text: Vec<_> = files_below(&sources).iter().flat_map(|file| fs::read(sources.join(file)).unwrap()).collect();
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("twin-{:016x}", xxh3_64(&text)));
    if !program.exists() {
        let directory = temporary_directory();
        let mut rustc = Command::new("rustc");
        rustc.args(["--edition=2024", "-Cstrip=symbols", "--out-dir"]).arg(directory.path());
        let output = rustc.arg(sources.join("main.rs")).output().expect("rustc starts");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        fs::rename(directory.path().join("main"), &program).unwrap();
    }
    program
});

/// Creates a directory on the file system of [`TWIN`], which allows hard links to it.
fn temporary_directory() -> TempDir {
    tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("the target directory is writable")
}

pub struct Project(TempDir);

impl Project {
    pub fn create() -> Self {
        let project = Self(temporary_directory());
        for directory in ["work", "scripts", "snapshots", "tmp"] {
            fs::create_dir(project.0.path().join(directory)).unwrap();
        }
        fs::hard_link(&*TWIN, project.path("twin")).unwrap();
        project
    }

    /// Resolves a path as `master` does.
    pub fn path(&self, relative: &str) -> PathBuf {
        self.0.path().join("work").join(relative)
    }

    pub fn write(&self, relative: &str, text: &str) {
        fs::write(self.path(relative), text).unwrap();
    }

    /// Gives the program a bug, or `none`, and forgets what earlier runs showed.
    pub fn select_bug(&self, bug: &str) {
        fs::write(self.witness(), "").unwrap();
        self.write("sabotage.conf", &format!("{bug}\n{}\n", self.witness().display()));
    }

    pub fn has_bug_shown(&self) -> bool {
        fs::read_to_string(self.witness()).unwrap().lines().any(|line| line == "shown")
    }

    fn witness(&self) -> PathBuf {
        self.0.path().join("witness")
    }

    /// Runs `master` with arguments that are separated by spaces.
    pub fn master(&self, arguments: &str) -> Output {
        let mut command = launcher_in(&*MASTER, &self.path("."));
        command.args(arguments.split_whitespace());
        command.env("TMPDIR", self.0.path().join("tmp")).env("SPLITBRAIN_KEEP_MB", "0");
        assert_cmd::Command::from_std(command).timeout(MAX_RUN_TIME).output().expect("master starts")
    }
}
