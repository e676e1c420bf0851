//! Writes the data directories of a new cluster. They appear together, by one rename, when all are durable.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use splitbrain_core::base::limits;
use splitbrain_core::wire::disk::FileName;
use splitbrain_os::temporary::TemporaryDirectory;
use splitbrain_protocols::Protocol;
use splitbrain_protocols::node::log::{FolderError, LockedFolder, Log, LogError, LogOwner, SyncedLogFile, sync_folder};

use crate::node::cluster::ClusterAddresses;
use crate::node::folder::{ServerFolder, ServerFolderError, create_durably};
use crate::node::founding::{DiskNumber, Founding};
use crate::node::system::unique_number;

pub struct NewCluster {
    members: Vec<NewMember>,
    protocol: &'static Protocol,
    /// The size of the records that wait for the next frame.
    pending_bytes: usize,
    partial: TemporaryDirectory,
    target: PathBuf,
}

struct NewMember {
    owner: LogOwner,
    folder: Rc<LockedFolder>,
    log: Log,
}

impl NewCluster {
    pub fn create(
        target: &Path,
        cluster: &ClusterAddresses,
        protocol: &'static Protocol,
    ) -> Result<Self, ServerFolderError> {
        let partial =
            TemporaryDirectory::adopt(target.with_file_name(format!("incomplete-restore-{:x}", unique_number()?)));
        let restore_id = unique_number()?;
        let mut members = Vec::new();
        for server in cluster.servers() {
            let path = partial.path().join(format!("server-{}", server.number));
            create_durably(&path)?;
            let folder = Rc::new(LockedFolder::open(&path)?);
            let file = SyncedLogFile::open(Rc::clone(&folder), FileName::log().as_str())?;
            let owner = LogOwner::new(protocol.name, &cluster.name, server);
            let mut log = Log::open(Box::new(file), target.display().to_string(), &owner)?.log;
            log.mark_as_restored(owner.clone(), restore_id);
            members.push(NewMember { owner, folder, log });
        }
        Ok(Self { members, protocol, pending_bytes: 0, partial, target: target.to_owned() })
    }

    /// Adds records to the logs of all members.
    pub fn add(&mut self, records: Vec<Vec<u8>>) -> Result<(), LogError> {
        for record in records {
            self.pending_bytes += record.len();
            for member in &mut self.members {
                member.log.add(record.clone());
            }
        }
        if self.pending_bytes >= limits::CHUNK_BYTES {
            self.pending_bytes = 0;
            for member in &mut self.members {
                member.log.append()?;
            }
        }
        Ok(())
    }

    pub fn finish(self) -> Result<(), ServerFolderError> {
        let disks = self.members.iter().map(|member| unique_number().map(|disk| (member.owner.node, DiskNumber(disk))));
        let founding = Founding { disks: disks.collect::<Result<_, _>>()? };
        for NewMember { owner, folder, mut log } in self.members {
            log.append()?;
            log.sync()?;
            // The synced length in the header reaches the disk with the next sync.
            log.sync()?;
            ServerFolder::adopt(folder, owner, self.protocol.consistency, &founding)?;
        }
        let publish = || {
            fs::rename(self.partial.path(), &self.target)?;
            sync_folder(&File::open(self.target.join(".."))?)
        };
        publish().map_err(FolderError::while_trying("create", &self.target))?;
        Ok(())
    }
}
