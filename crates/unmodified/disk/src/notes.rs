//! What is known about a node's files across all its incarnations. Unlike the undo log, it outlives a power loss.

use std::collections::BTreeSet;
use std::io;

use serde::{Deserialize, Serialize};

use crate::outside::OutsideFiles;
use crate::space::Space;
use crate::tree::HostInode;

/// The notes of one node.
#[derive(Default, Serialize, Deserialize)]
pub struct FileNotes {
    /// The holes and reservations in the data directory.
    pub space: Space,
    /// The files that it has written elsewhere.
    pub outside: OutsideFiles,
    /// The paths in the data directory of which a crash has undone a change, and that nobody has read since.
    pub unread_losses: BTreeSet<String>,
}

impl FileNotes {
    /// Notes that the inode of a new file may have belonged to another one.
    pub fn forget(&mut self, new_file: HostInode) {
        self.space.forget(new_file);
        self.outside.forget(new_file);
    }

    /// Encodes the notes for the next incarnation.
    ///
    /// # Errors
    /// If a path is not UTF-8.
    pub fn save(&self) -> io::Result<Vec<u8>> {
        postcard::to_stdvec(self).map_err(io::Error::other)
    }

    /// Decodes what [`FileNotes::save`] has returned.
    ///
    /// # Errors
    /// If the bytes are something else.
    pub fn load(bytes: &[u8]) -> io::Result<Self> {
        postcard::from_bytes(bytes).map_err(io::Error::other)
    }
}
