//! Interleaves the changes of a node with those of another program, and checks what a rerun would undo.

use std::fs::{self, File, Permissions};
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::{ChangeRecorder, OutsideChanges, UndoObstacle};

/// A working directory, and the recorder of a node.
struct Bench {
    project: PathBuf,
    nodes: TempDir,
    recorder: ChangeRecorder,
    _directory: TempDir,
}

type Change = fn(&Path);

const CHANGES_OF_OTHERS: [(&str, Change); 4] = [
    ("append", |path| append(path, "theirs\n")),
    ("overwrite", |path| fs::write(path, "only theirs\n").unwrap()),
    ("chmod", |path| fs::set_permissions(path, Permissions::from_mode(0o751)).unwrap()),
    ("replace", |path| {
        fs::write(path.with_extension("new"), "theirs\n").unwrap();
        fs::rename(path.with_extension("new"), path).unwrap();
    }),
];

fn append(path: &Path, text: &str) {
    File::options().append(true).create(true).open(path).unwrap().write_all(text.as_bytes()).unwrap();
}

impl Bench {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let project = directory.path().canonicalize().unwrap();
        let nodes = tempfile::tempdir().unwrap();
        let recorder = ChangeRecorder::new(nodes.path(), project.clone(), Vec::new()).unwrap();
        Self { project, nodes, recorder, _directory: directory }
    }

    /// Makes a change as a node, by a syscall that explains so many new bytes.
    fn by_node(&mut self, name: &str, growth: u64, change: Change) {
        let path = self.project.join(name);
        let pending = self.recorder.begin_entry_change(&path).unwrap();
        let max_length = pending.length() + growth;
        change(&path);
        self.recorder.finish(pending, max_length);
    }

    fn append_by_node(&mut self) {
        self.by_node("file", 5, |path| append(path, "ours\n"));
    }

    /// Tries to undo the changes, and returns the obstacle.
    fn undo(&mut self) -> Option<UndoObstacle> {
        self.recorder.end_step();
        let changes = OutsideChanges::read(self.nodes.path(), self.project.clone()).unwrap();
        let obstacle = changes.obstacle(false);
        assert_eq!(changes.undo().is_err(), obstacle.is_some());
        obstacle
    }

    fn state(&self) -> Option<(String, u32)> {
        let path = self.project.join("file");
        Some((fs::read_to_string(&path).ok()?, path.metadata().ok()?.permissions().mode()))
    }
}

#[test]
fn a_change_by_another_program_survives_at_any_point() {
    for (name, change) in CHANGES_OF_OTHERS {
        for exists in [false, true] {
            for writes_before in usize::from(!exists)..=2 {
                let case = format!("{name} after {writes_before} writes; the file existed: {exists}");
                let mut bench = Bench::new();
                if exists {
                    append(&bench.project.join("file"), "old\n");
                }
                for _ in 0..writes_before {
                    bench.append_by_node();
                }
                change(&bench.project.join("file"));
                let after_other = bench.state();
                for _ in writes_before..2 {
                    bench.append_by_node();
                }
                let at_end = bench.state();
                if writes_before == 0 {
                    assert_eq!((bench.undo(), bench.state()), (None, after_other), "{case}");
                } else {
                    assert_eq!(bench.undo(), Some(UndoObstacle::Unexplained("file".into())), "{case}");
                    assert_eq!(bench.state(), at_end, "{case}");
                }
            }
        }
    }
}

#[test]
fn an_append_during_the_syscall_of_a_node_is_noticed() {
    let mut bench = Bench::new();
    bench.by_node("file", 5, |path| append(path, "ours\ntheirs\n"));
    assert_eq!(bench.undo(), Some(UndoObstacle::Unexplained("file".into())));
}

#[test]
fn a_change_by_another_program_survives_a_rename_by_the_node() {
    let mut bench = Bench::new();
    let [old, new] = ["file", "renamed"].map(|name| bench.project.join(name));
    bench.append_by_node();
    append(&old, "theirs\n");
    let changes = [&old, &new].map(|path| bench.recorder.begin_entry_change(path).unwrap());
    fs::rename(&old, &new).unwrap();
    for change in changes {
        bench.recorder.finish(change, u64::MAX);
    }
    assert_eq!(bench.undo(), Some(UndoObstacle::Unexplained("file".into())));
    assert_eq!(fs::read_to_string(&new).unwrap(), "ours\ntheirs\n");
}

#[test]
fn a_file_that_a_node_has_failed_to_create_is_not_its_own() {
    let mut bench = Bench::new();
    drop(bench.recorder.begin_entry_change(&bench.project.join("file")));
    append(&bench.project.join("file"), "theirs\n");
    assert_eq!(bench.undo(), Some(UndoObstacle::Unexplained("file".into())));
}

#[test]
fn a_directory_is_removed_only_with_nothing_but_the_files_of_nodes() {
    for has_foreign_file in [false, true] {
        let mut bench = Bench::new();
        bench.by_node("directory", 0, |path| fs::create_dir(path).unwrap());
        bench.by_node("directory/ours", 5, |path| append(path, "ours\n"));
        if has_foreign_file {
            append(&bench.project.join("directory/theirs"), "theirs\n");
        }
        assert_eq!(bench.undo().is_some(), has_foreign_file);
        assert_eq!(bench.project.join("directory/ours").exists(), has_foreign_file);
        assert_eq!(bench.project.join("directory").exists(), has_foreign_file);
    }
}
