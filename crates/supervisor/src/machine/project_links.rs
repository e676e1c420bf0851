//! Gives a program a real copy when it copies one of the links in its copy of the project, as `cp -r .seed db` does.
//!
//! Deliberately missing: disk calls for the content of that copy. Like the copy of the project, it is durable at once.

use std::path::{Path, PathBuf};
use std::{fs, io};

use splitbrain_container::{copy_original, is_linked_in_project};
use splitbrain_disk::HostInode;

use crate::namespaces::path_map::LastLink;
use crate::state::Supervisor;

impl Supervisor {
    /// Replaces a new symbolic link by a copy of its target, if that is a linked file of the user's project. Adds the
    /// new entries to `created`, from the top down, even if the copy then fails.
    pub fn replace_copied_link(&self, link: &Path, created: &mut Vec<PathBuf>) -> io::Result<()> {
        let Some(original) = self.linked_original(link) else { return Ok(()) };
        fs::remove_file(link)?;
        copy_original(&original, link, &mut |path| created.push(path.to_owned()))
    }

    /// Notes an entry below the top of a copy.
    pub fn note_copied_entry(&mut self, path: &Path) {
        let Ok(file) = path.symlink_metadata() else { return };
        let parent = path.parent().and_then(|parent| parent.metadata().ok());
        // The inode may have been that of a deleted file.
        self.note_unnamed_file(&file);
        self.note_created(HostInode::of(&file));
        self.inodes.inherit_mount(&file, parent.as_ref());
    }

    fn linked_original(&self, link: &Path) -> Option<PathBuf> {
        let project = self.network.as_ref()?.config.copied_project.as_ref()?;
        let target = fs::read_link(link).ok()?;
        if !target.parent()?.starts_with(project) {
            return None;
        }
        let original = self.path_on_host(&target, LastLink::Keep);
        let file = original.symlink_metadata().ok()?;
        is_linked_in_project(&original, &file).then_some(original)
    }
}
