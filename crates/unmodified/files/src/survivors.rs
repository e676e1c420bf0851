//! The one rule for files that survive a crash or a wipe because they are outside the data directory:
//!
//! *A test has a gap if, after the fault, the server has read what it had written before it.*
//!
//! Four observers supply the facts, each as far as it can see them:
//!
//! | observer | sees | assumes |
//! |---|---|---|
//! | a supervisor, after a crash | who writes, syncs and reads | |
//! | a supervisor, after a wipe | who opens a file for writing, and who reads | that the file is then written |
//! | a guard, after a wipe | file times, and which files are opened for reading | that the server writes and reads |
//! | the grader, at a wipe | the files of the sandbox | that the server will read them all |
//!
//! Deliberately missing: data in the names of files, and files that one node writes and another reads.

use std::path::Path;

use serde::{Deserialize, Serialize};
use splitbrain_core::finding::Code;
use splitbrain_os::file_content::FileContent;

/// A correct server reads its old lock file to see whether another instance runs.
const LOCK_NAMES: [&str; 5] = ["pid", "pidfile", "lock", "lockfile", "lck"];
/// The XDG cache, and the directories that Python, Node.js and Go fill by default. Go may append a number.
const CACHES: [&str; 4] = [".cache", "__pycache__", "node-compile-cache", "go-build"];
/// The JVM appends a user name to this, and keeps its counters there.
const JVM_COUNTERS: &str = "hsperfdata_";

/// On whose behalf a process runs. If several have written a file, the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Actor {
    /// Anything that ran in an image before its server was ready.
    Setup,
    /// A command of the script, such as `exec`.
    Script,
    /// The server, a process that it has started, or a command that executes its requests.
    Server,
}

/// The fault that a file has survived.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SurvivedFault {
    /// A crash, in which a real disk could have lost the file's content.
    CrashBeforeSync,
    /// A crash, in which a real disk would have kept it too.
    CrashAfterSync,
    /// `disk wipe`.
    Wipe,
}

/// A read of a file whose content is older than a fault.
#[derive(Clone, Copy, Debug)]
pub struct SurvivorRead<'r> {
    /// The fault.
    pub fault: SurvivedFault,
    /// Who has written the file before it.
    pub writer: Actor,
    /// Who reads the file now.
    pub reader: Actor,
    /// Whether the script's commands are the system under test, as with an embedded database.
    pub are_commands_tested: bool,
    /// The path of the file, relative to the project if it is in there.
    pub path: &'r Path,
    /// What the file holds now.
    pub content: FileContent,
    /// The processes that the fault has ended, as far as they are known.
    pub ended_pids: &'r [i32],
}

impl<'r> SurvivorRead<'r> {
    /// Returns a read by the server of a file that it has written before a wipe.
    #[must_use]
    pub fn after_wipe(path: &'r Path, content: FileContent) -> Self {
        Self {
            fault: SurvivedFault::Wipe,
            writer: Actor::Server,
            reader: Actor::Server,
            are_commands_tested: false,
            path,
            content,
            ended_pids: &[],
        }
    }

    /// Returns what the read means for the test, or `None` if it is harmless.
    #[must_use]
    pub fn code(&self) -> Option<Code> {
        if !self.is_of_own_file() || !self.may_be_data() {
            return None;
        }
        Some(match self.fault {
            SurvivedFault::CrashBeforeSync => Code::DataOutsideDisk,
            // The result holds, but no disk fault can reach the file.
            SurvivedFault::CrashAfterSync => Code::FileOutsideDisk,
            SurvivedFault::Wipe => Code::FilesSurviveWipe,
        })
    }

    /// Otherwise the file is an input of the server, or the script looks at a log or at its own notes.
    fn is_of_own_file(&self) -> bool {
        match (self.writer, self.reader) {
            (Actor::Server, Actor::Server) => true,
            (Actor::Script, Actor::Script) => self.are_commands_tested,
            (Actor::Setup | Actor::Script | Actor::Server, _) => false,
        }
    }

    fn may_be_data(&self) -> bool {
        let is_exempt = match self.content {
            FileContent::Empty => true,
            FileContent::Number(pid) => self.ended_pids.contains(&pid) || has_lock_name(self.path),
            FileContent::NumberAndText => has_lock_name(self.path),
            FileContent::Other => false,
        };
        !is_exempt && !is_in_cache(self.path)
    }
}

/// Returns whether a file is in a directory for what programs can compute again. Observers need not follow it.
#[must_use]
pub fn is_in_cache(path: &Path) -> bool {
    path.parent().is_some_and(is_cache_path)
}

/// Returns whether a path is that of such a directory, or leads through one.
#[must_use]
pub fn is_cache_path(path: &Path) -> bool {
    let is_cache =
        |name: &str| CACHES.contains(&name.trim_end_matches(char::is_numeric)) || name.starts_with(JVM_COUNTERS);
    path.iter().any(|name| is_cache(&name.to_string_lossy()))
}

fn has_lock_name(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    name.rsplit(['.', '-', '_']).next().is_some_and(|word| LOCK_NAMES.contains(&word))
}

#[cfg(test)]
mod tests {
    use super::Actor::{Script, Server, Setup};
    use super::SurvivedFault::{CrashAfterSync, CrashBeforeSync, Wipe};
    use super::*;

    const FAULTS: [(SurvivedFault, Code); 3] = [
        (CrashBeforeSync, Code::DataOutsideDisk),
        (CrashAfterSync, Code::FileOutsideDisk),
        (Wipe, Code::FilesSurviveWipe),
    ];

    #[track_caller]
    fn assert_after_each_fault(read: SurvivorRead<'_>, is_gap: bool) {
        for (fault, code) in FAULTS {
            assert_eq!(SurvivorRead { fault, ..read }.code(), is_gap.then_some(code), "{fault:?}: {read:?}");
        }
    }

    #[test]
    fn only_the_tested_system_reads_its_own_data() {
        let data = SurvivorRead::after_wipe(Path::new("orders.db"), FileContent::Other);
        for (writer, reader, with_server, with_tested_commands) in [
            (Server, Server, true, true),
            (Server, Script, false, false),
            (Script, Server, false, false),
            (Script, Script, false, true),
            (Setup, Server, false, false),
            (Setup, Script, false, false),
        ] {
            assert_after_each_fault(SurvivorRead { writer, reader, ..data }, with_server);
            let read = SurvivorRead { writer, reader, are_commands_tested: true, ..data };
            assert_after_each_fault(read, with_tested_commands);
        }
    }

    #[test]
    fn only_empty_files_pid_files_and_caches_are_exempt() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("file");
        let long = "7 ".repeat(600);
        for (path, text, is_gap) in [
            ("orders.db", "held by alice", true),
            ("orders.db", "", false),
            ("term", "7\n", true),
            ("running", "104\n", false),
            ("running", "104 apples", true),
            ("db.pid", " 7\n", false),
            ("/tmp/.s.PGSQL.5432.lock", "7\n/data\n", false),
            ("db/LOCK", "7", false),
            ("orders.lock", "held by alice", true),
            ("orders.lock", "12345678", true),
            ("orders.lock", &long, true),
            ("lock/orders", "7", true),
            ("server.log", "a row", true),
            ("errors", "a row", true),
            (".cache", "a row", true),
            ("/home/a/.cache/uv/index", "a row", false),
            ("src/__pycache__/a.pyc", "code", false),
            ("/tmp/go-build123/exe/a", "code", false),
            ("/srv/go-builder/db", "a row", true),
            ("/tmp/hsperfdata_a/7", "counters", false),
        ] {
            std::fs::write(&file, text).unwrap();
            let read = SurvivorRead::after_wipe(Path::new(path), FileContent::of(&file));
            assert_after_each_fault(SurvivorRead { ended_pids: &[104], ..read }, is_gap);
        }
    }
}
