//! Copies the files that a node has at the stop point. The node may be dead.

use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::channel;
use std::sync::{Arc, OnceLock};

use splitbrain_container::debug_link::{DebugReport, DebugRequest, StopPlan};
use splitbrain_container::{OwnFiles, original_of_link};
use splitbrain_core::base::NodeName;
use splitbrain_core::run_directory::OwnerAccess;
use splitbrain_os::tree_copy::{EntryChoice, copy_tree, unchanged};

use crate::debuggee::{divergence_warning, not_repeated};
use crate::run::{BackgroundRun, DebugSetup, RunNews};
use crate::timeline::Comparer;

/// Runs the script again, and fills the new directory `copy` with `data`, `log` and, for a node with a network, `tmp`.
/// The run stops after the events that have these hashes, unless its whole hash is wanted. Returns that hash.
pub fn copy_node_files(
    setup: &DebugSetup,
    node: NodeName,
    expected: Arc<[u128]>,
    copy: &Path,
    wants_hash: bool,
) -> io::Result<Option<String>> {
    // An open directory stays readable after its node has died.
    let tmp = Arc::new(OnceLock::new());
    let divergence = Arc::new(OnceLock::new());
    let (sender, copied) = channel();
    let at_point: Option<Box<dyn FnOnce() + Send>> = Some(Box::new({
        let (directory, tmp, copy) = (setup.nodes().join(node.to_string()), Arc::clone(&tmp), copy.to_owned());
        // The receiver is gone only if the caller has stopped waiting for the copy.
        move || _ = sender.send(copy_directories(&directory, tmp.get(), &copy))
    }));
    let mut run = BackgroundRun::start(
        setup,
        Some(node),
        Box::new({
            let divergence = Arc::clone(&divergence);
            |hash| Box::new(Comparer { expected, hash, divergence, at_point })
        }),
    )?;
    let mut result = None;
    while wants_hash || result.is_none() {
        let news = run.wait()?;
        result = result.or_else(|| copied.try_recv().ok());
        match news {
            RunNews::Report(link, DebugReport::Hello(path)) => {
                if let Some(path) = path {
                    let directory = File::open(path)?;
                    tmp.get_or_init(|| directory);
                }
                link.send(&DebugRequest::Resume(StopPlan::default()));
            }
            RunNews::Report(..) | RunNews::Silence => {}
            RunNews::Over => break,
        }
    }
    if let Some(time) = divergence.get() {
        (setup.tell)(&divergence_warning(*time));
    }
    result.ok_or_else(not_repeated)??;
    Ok(wants_hash.then(|| run.join().1))
}

fn copy_directories(node: &Path, above_tmp: Option<&File>, copy: &Path) -> io::Result<()> {
    fs::create_dir(copy)?;
    copy_for_user(&node.join("log"), &copy.join("log"))?;
    // Programs with a network have the first as `{data}`.
    if let Some(data) = ["files", "data"].into_iter().map(|name| node.join(name)).find(|data| data.exists()) {
        copy_for_user(&data, &copy.join("data"))?;
    }
    let Some(above_tmp) = above_tmp else { return Ok(()) };
    let tmp = PathBuf::from(format!("/proc/self/fd/{}", above_tmp.as_raw_fd())).join(OwnFiles::TMP);
    // It is missing if the node has not used it.
    if tmp.exists() { copy_for_user(&tmp, &copy.join("tmp")) } else { fs::create_dir(copy.join("tmp")) }
}

/// Makes a copy that the user can read and remove, whatever modes the node has set. Leaves out sockets and FIFOs, which
/// have no content, and the files of the host that the node has not changed.
fn copy_for_user(from: &Path, to: &Path) -> io::Result<()> {
    let mut accesses = Vec::new();
    copy_tree(from, to, |path, file| {
        if file.is_file() {
            accesses.push(OwnerAccess::to_read(path));
            Ok(EntryChoice::Copy(file.mode() | 0o400))
        } else if file.is_dir() {
            Ok(EntryChoice::Copy(file.mode() | 0o700))
        } else if original_of_link(path).is_some() {
            Ok(EntryChoice::Skip)
        } else {
            unchanged(path, file)
        }
    })?;
    Ok(())
}
