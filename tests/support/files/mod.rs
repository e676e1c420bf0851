//! Lists files, and gives access to those of this repository.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use xxhash_rust::xxh3::xxh3_64;

/// Returns a working directory in which the relative paths of this repository are valid.
///
/// Before `master` starts a user's program, it lists up to 10,000 files below its working directory. In the repository
/// itself, that takes longer than most runs. It does not follow symbolic links.
pub fn repository_view() -> &'static Path {
    static VIEW: LazyLock<PathBuf> = LazyLock::new(|| {
        let names = ["README.md", "docs", "examples", "scripts", "snapshots", "src", "tests"];
        directory_of_links(&names.map(|name| (name, Path::new(env!("CARGO_MANIFEST_DIR")).join(name))))
    });
    &VIEW
}

/// Returns a directory with symbolic links of these names and targets, which test processes share.
pub fn directory_of_links(links: &[(&str, PathBuf)]) -> PathBuf {
    // The name depends on the targets, so a link from an earlier run is never stale.
    let hash = xxh3_64(format!("{links:?}").as_bytes());
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("links-{hash:016x}"));
    fs::create_dir_all(&directory).expect("the target directory is writable");
    for (name, target) in links {
        if let Err(error) = symlink(target, directory.join(name)) {
            assert_eq!(error.kind(), ErrorKind::AlreadyExists, "{}: {error}", directory.display());
        }
    }
    directory
}

/// All files below a folder, by their paths in it.
pub fn files_below(folder: &Path) -> BTreeSet<PathBuf> {
    let (mut files, mut folders) = (BTreeSet::new(), vec![folder.to_owned()]);
    while let Some(next) = folders.pop() {
        for entry in fs::read_dir(&next).unwrap_or_else(|error| panic!("{}: {error}", next.display())) {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                folders.push(path);
            } else {
                files.insert(path.strip_prefix(folder).expect("it is in it").to_owned());
            }
        }
    }
    files
}

/// All scripts of this repository in the order of their paths, which are those under `scripts/`.
pub fn scripts() -> Vec<(PathBuf, String)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts");
    let read = |path: PathBuf| {
        let text = fs::read_to_string(folder.join(&path)).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        (path, text)
    };
    let scripts: Vec<_> = files_below(&folder).into_iter().map(read).collect();
    assert!(scripts.len() > 10, "only {} scripts were found", scripts.len());
    scripts
}
