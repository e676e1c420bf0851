//! Decides which of the host's files a node has for itself, and which it shares.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

use splitbrain_container::{OwnFiles, OwnTree, RawPath, STORAGE_FOLDER, TreeKind};
use splitbrain_core::base::placeholders::fill_in_with_sums;
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_orchestrator::NodeSpec;

/// Returns the files of a node. `directory` is where its program begins, if the script has named that.
///
/// # Errors
/// A shared directory cannot be created.
pub(super) fn own_files(
    name: NodeName,
    program: &NodeSpec,
    directory: Option<&str>,
    nodes: &Path,
) -> Result<OwnFiles, SystemError> {
    let nodes = nodes.canonicalize().map_err(SystemError::while_trying(|| format!("open {}", nodes.display())))?;
    // A working directory that was removed has no files. The nodes get one that they cannot change.
    let project = env::current_dir().unwrap_or_else(|_| "/proc".into());
    let mut shared = Vec::new();
    for word in &program.shared {
        let path = without_tilde(&fill_in_with_sums(word, name));
        let attempt = || format!("open or create `{}`, which the `run` option `share` names", path.display());
        shared.push(open_shared(&path).map_err(SystemError::while_trying(attempt))?);
    }
    if program.folder.path().is_some_and(|folder| Path::new(folder) == Path::new(".")) {
        shared.push(project.clone());
    }
    let temporary = [("/tmp", TreeKind::Tmp), ("/dev/shm", TreeKind::Memory)];
    let temporary = temporary.into_iter().filter_map(|(path, kind)| Some((fs::canonicalize(path).ok()?, kind)));
    let mut trees: Vec<_> = temporary.filter(|(path, _)| !shared.contains(path)).collect();
    let is_test_runner = program.words_of(name.kind).is_empty() && !name.is_server();
    for path in user_directories(&project, directory) {
        let is_temporary = trees.iter().any(|(known, _)| *known == path);
        if path.starts_with(&nodes) || shared.iter().any(|shared| path.starts_with(shared)) {
            continue;
        }
        if is_temporary && path != project {
            continue;
        }
        trees.retain(|(known, _)| *known != path);
        if is_test_runner {
            shared.push(path);
        } else {
            trees.push((path, TreeKind::User));
        }
    }
    Ok(OwnFiles {
        trees: trees.into_iter().map(|(path, kind)| OwnTree { path: path.into(), kind }).collect(),
        shared: shared.into_iter().map(RawPath::from).collect(),
        project: project.into(),
        nodes: nodes.into(),
        storage: STORAGE_FOLDER.into(),
    })
}

/// Returns the paths below which a program with neither a supervisor nor mounts may change files, besides its storage.
/// It cannot have its own caches, and toolchains do not work without them.
pub(super) fn writable_without_mounts(files: &OwnFiles) -> Vec<RawPath> {
    let caches = [env::home_dir().map(|home| home.join(".cache")), go_cache()].into_iter().flatten();
    // A rule needs its directory. If that cannot be created, the program cannot create it either.
    let caches = caches.filter(|cache| fs::create_dir_all(cache).is_ok());
    let others = caches.chain(["/dev", "/proc"].map(PathBuf::from)).map(RawPath::from);
    files.shared.iter().chain([&files.nodes]).cloned().chain(others).collect()
}

/// Returns the directories in which programs write as a matter of course, as far as they exist.
fn user_directories(project: &Path, directory: Option<&str>) -> impl Iterator<Item = PathBuf> {
    // A user without an account has the root directory as its home.
    let home = env::home_dir().filter(|home| home.parent().is_some());
    let cache = go_cache().filter(|cache| fs::create_dir_all(cache).is_ok());
    let all = [Some(project.to_owned()), home, cache, directory.map(PathBuf::from)];
    all.into_iter().flatten().filter_map(|path| path.canonicalize().ok()).filter(|path| !path.starts_with("/proc"))
}

/// Go refuses to work with a cache that it cannot change.
fn go_cache() -> Option<PathBuf> {
    env::var_os("GOCACHE").map(PathBuf::from).filter(|path| path.is_absolute())
}

fn without_tilde(word: &str) -> PathBuf {
    match (Path::new(word).strip_prefix("~"), env::home_dir()) {
        (Ok(rest), Some(home)) => home.join(rest),
        _ => word.into(),
    }
}

/// Returns the real path of a shared file or directory. A missing one is created as a directory.
fn open_shared(path: &Path) -> io::Result<PathBuf> {
    if !path.exists() {
        fs::create_dir_all(path)?;
    }
    path.canonicalize()
}
