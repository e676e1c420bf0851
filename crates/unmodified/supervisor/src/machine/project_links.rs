//! Gives a program a private copy when it copies or renames one of the links in its copy of the project, as
//! `cp -r .seed db` does. The copies are in the node's data directory, so the simulated disk covers them.
//!
//! Deliberately missing: disk calls for making a copy. Like the copy of the project, it is durable at once.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

use splitbrain_container::{PrivateCopies, is_linked_in_project};
use splitbrain_disk::HostInode;

use crate::namespaces::path_map::LastLink;
use crate::state::Supervisor;

impl Supervisor {
    /// Lets a new symbolic link lead to a private copy of its target, if that is a linked file of the user's project or
    /// another such copy. After an error, the link is gone.
    pub fn redirect_created_link(&mut self, link: &Path) -> io::Result<()> {
        let Some((data, target)) = self.data_and_target_of(link) else { return Ok(()) };
        if PrivateCopies::inside(&data).contains(&target) || self.is_linked_original(&target) {
            self.link_to_copy(link, &data, &target)?;
        }
        Ok(())
    }

    /// Does the same for a new name of a link. A link to a private copy keeps that copy.
    pub fn redirect_renamed_link(&mut self, link: &Path) -> io::Result<()> {
        match self.data_and_target_of(link) {
            Some((data, target)) if self.is_linked_original(&target) => self.link_to_copy(link, &data, &target),
            _ => Ok(()),
        }
    }

    /// Returns the node's data directory and the target of a link, if the node has a copy of the project.
    fn data_and_target_of(&self, link: &Path) -> Option<(PathBuf, PathBuf)> {
        let config = &self.network.as_ref()?.config;
        config.copied_project.as_ref()?;
        Some((config.project_directory.as_ref()?.to_path_buf(), fs::read_link(link).ok()?))
    }

    fn is_linked_original(&self, target: &Path) -> bool {
        let project = self.network.as_ref().and_then(|network| network.config.copied_project.as_ref());
        let is_in_project = project.zip(target.parent()).is_some_and(|(project, parent)| parent.starts_with(project));
        let original = self.path_on_host(target, LastLink::Keep);
        is_in_project && original.symlink_metadata().is_ok_and(|file| is_linked_in_project(&original, &file))
    }

    fn link_to_copy(&mut self, link: &Path, data: &Path, target: &Path) -> io::Result<()> {
        fs::remove_file(link)?;
        let original = self.path_on_host(target, LastLink::Keep);
        let data_on_host = self.path_on_host(data, LastLink::Follow);
        let copy = PrivateCopies::inside(&data_on_host).add(&original, &mut |path| self.forget_inode_at(path))?;
        symlink(data.join(copy.strip_prefix(&data_on_host).map_err(io::Error::other)?), link)?;
        let file = link.symlink_metadata()?;
        self.note_unnamed_file(&file);
        self.note_created(HostInode::of(&file));
        Ok(())
    }

    /// The inode of a new file may have been that of a deleted one.
    fn forget_inode_at(&mut self, path: &Path) {
        if let Ok(file) = path.symlink_metadata() {
            self.note_unnamed_file(&file);
            self.inodes.forget(&file);
            if let Some(disk) = &mut self.disk {
                disk.notes.forget(HostInode::of(&file));
            }
        }
    }
}
