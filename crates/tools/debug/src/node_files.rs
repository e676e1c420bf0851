//! Copies the files that a node has at the stop point. The node may be dead.

use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::channel;
use std::sync::{Arc, OnceLock};

use splitbrain_container::debug_link::{DebugReport, DebugRequest, StopPlan};
use splitbrain_container::leads_to_machine;
use splitbrain_core::base::NodeName;
use splitbrain_core::run_directory::OwnerAccess;
use splitbrain_os::tree_copy::{EntryChoice, copy_tree, unchanged};

use crate::debuggee::{divergence_warning, not_repeated};
use crate::mapped_files::is_same_file;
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
    // An open `/tmp` stays readable after its node has died.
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
                // A run in `/tmp` itself shares that with the host.
                if let Some(path) = path.filter(|path| !is_same_file(path, "/tmp".as_ref())) {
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

fn copy_directories(node: &Path, tmp: Option<&File>, copy: &Path) -> io::Result<()> {
    fs::create_dir(copy)?;
    copy_for_user(&node.join("log"), &copy.join("log"))?;
    // Programs with a network have the first as `{data}`.
    if let Some(data) = ["files", "data"].into_iter().map(|name| node.join(name)).find(|data| data.exists()) {
        copy_for_user(&data, &copy.join("data"))?;
    }
    let Some(tmp) = tmp else { return Ok(()) };
    fs::create_dir(copy.join("tmp"))?;
    for entry in fs::read_dir(PathBuf::from(format!("/proc/self/fd/{}", tmp.as_raw_fd())))? {
        let entry = entry?;
        let on_host = Path::new("/tmp").join(entry.file_name());
        // An entry that cannot be examined counts as the node's own.
        let is_mount_point = on_host.is_dir() && fs::read_dir(entry.path()).is_ok_and(|mut it| it.next().is_none());
        let is_link_to_host = fs::read_link(entry.path()).is_ok_and(|target| target == on_host);
        let is_mounted = entry.metadata()?.dev() != tmp.metadata()?.dev() && entry.file_type()?.is_dir();
        let is_special = entry.file_type().is_ok_and(|kind| !(kind.is_file() || kind.is_dir() || kind.is_symlink()));
        if !(is_special || is_mount_point || is_link_to_host || is_mounted || leads_to_machine("/tmp".as_ref(), &entry))
        {
            copy_for_user(&entry.path(), &copy.join("tmp").join(entry.file_name()))?;
        }
    }
    Ok(())
}

/// Makes a copy that the user can read and remove, whatever modes the node has set. Leaves out sockets and FIFOs, which
/// have no content.
fn copy_for_user(from: &Path, to: &Path) -> io::Result<()> {
    let mut accesses = Vec::new();
    copy_tree(from, to, |path, file| {
        if file.is_file() {
            accesses.push(OwnerAccess::to_read(path));
            Ok(EntryChoice::Copy(file.mode() | 0o400))
        } else if file.is_dir() {
            Ok(EntryChoice::Copy(file.mode() | 0o700))
        } else {
            unchanged(path, file)
        }
    })?;
    Ok(())
}
