//! A directory that looks like one of the host's, for a program that neither a supervisor nor an overlay gives its own.
//!
//! Its entries are symbolic links to the originals. So new files and removals stay in the mirror. In the working
//! directory, [some entries](ProjectCopies) are copies, which the program can change too.
//!
//! Deliberately missing: changes behind the links. They fail if the host can refuse them.

use std::collections::BTreeMap;
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::Path;

use splitbrain_os::fixed_modes;
use splitbrain_os::tree_copy::{can_be_copied, copy_tree, unchanged};

use crate::config::RawPath;
use crate::own_files::TreeKind;
use crate::project_copy::copy_project;

/// Each node of each run gets the copies, so larger files are linked.
const MAX_COPIED_BYTES: u64 = 1 << 20;

/// How to mirror a directory.
pub struct Mirror<'a> {
    /// The path by which the program reaches the originals.
    pub original: &'a Path,
    /// Decides which entries at the top are left out.
    pub kind: TreeKind,
    /// The relative paths of directories to which no link may lead. Their ancestors are mirrored too.
    pub inner: &'a [&'a Path],
    /// The relative path of the working directory, if that is among the mirrored directories.
    pub project: Option<&'a Path>,
    /// What is copied there.
    pub copies: ProjectCopies<'a>,
}

/// Which entries of the working directory are copies.
#[derive(Clone, Copy)]
pub enum ProjectCopies<'a> {
    /// The small files at its top. This is enough if the host refuses changes behind links.
    SmallFiles,
    /// Everything except the directories of tools and these absolute paths, which are links.
    AllExcept(&'a [RawPath]),
}

impl Mirror<'_> {
    /// Creates the mirror, unless an earlier start has done so.
    ///
    /// # Errors
    /// A file cannot be created, or the project is too large to be copied.
    pub fn create(&self, directory: &Path) -> io::Result<()> {
        if directory.exists() { Ok(()) } else { self.fill(directory, Path::new("")) }
    }

    fn fill(&self, root: &Path, relative: &Path) -> io::Result<()> {
        fixed_modes::create_dir_all(&root.join(relative))?;
        if self.project == Some(relative)
            && let ProjectCopies::AllExcept(shared) = self.copies
        {
            return copy_project(&self.original.join(relative), &root.join(relative), shared);
        }
        let kind = if relative.as_os_str().is_empty() { self.kind } else { TreeKind::User };
        // What this user may not list stays hidden from the node.
        let listing = fs::read_dir(self.original.join(relative)).into_iter().flatten().flatten();
        // A directory that changes meanwhile, such as /tmp, may list a name twice.
        let entries: BTreeMap<_, _> = listing.map(|entry| (relative.join(entry.file_name()), entry)).collect();
        for (name, entry) in entries {
            let Ok(file) = entry.metadata() else { continue };
            if kind.hides(&name, file.file_type()) || self.leads_to_inner(&name) {
                continue;
            }
            if self.project == Some(relative) && is_copied(&entry.path(), &file) {
                copy_tree(&entry.path(), &root.join(name), unchanged)?;
            } else {
                symlink(entry.path(), root.join(name))?;
            }
        }
        let mut next: Vec<_> =
            self.all_inner().filter_map(|path| path.strip_prefix(relative).ok()?.iter().next()).collect();
        next.sort_unstable();
        next.dedup();
        for name in next {
            let name = relative.join(name);
            if self.original.join(&name).is_dir() {
                self.fill(root, &name)?;
            }
        }
        Ok(())
    }

    fn all_inner(&self) -> impl Iterator<Item = &Path> {
        self.inner.iter().copied().chain(self.project)
    }

    fn leads_to_inner(&self, name: &Path) -> bool {
        self.all_inner().any(|inner| inner.starts_with(name))
    }
}

/// Programs are linked, because the run directory may not allow executing files.
fn is_copied(path: &Path, file: &Metadata) -> bool {
    file.is_file() && file.len() <= MAX_COPIED_BYTES && file.mode() & 0o111 == 0 && can_be_copied(path, file)
}
