//! The directory of a server, with four files: `founding.json`, which names the owner of the directory and holds the
//! founding record; `members.json`, which lists the [members](crate::node::members) under consensus; the log; and its checkpoint.
//!
//! The JSON files are replaced by a rename after the new file is synced, so a crash leaves the old file or the new one.
//! They are written before the log exists.

use std::fs::{self, File};
use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::{Incarnation, NodeName, SystemError, limits};
use splitbrain_core::wire::disk::FileName;
use splitbrain_protocols::Consistency;
use splitbrain_protocols::node::log::{
    FolderError, LockedFolder, LogError, LogOwner, LogRecovery, SyncedLogFile, sync_folder,
};

use crate::node::founding::{DiskNumber, DiskStanding, Founding, Quorum};
use crate::node::members::{MemberMismatch, RecordedMembers};
use crate::node::options::StandaloneOptions;
use crate::node::system;

/// The version of the format of `founding.json`.
const FORMAT: u32 = 1;
const NAME: &str = "founding.json";
const MEMBERS_NAME: &str = "members.json";
const CHECKPOINT_NAME: &str = "checkpoint";

/// The contents of `founding.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct FoundingFile {
    format: u32,
    cluster: String,
    protocol: String,
    node: NodeName,
    /// The number of the disk, drawn when the directory was new.
    disk: DiskNumber,
    /// The founding record. `None` until the cluster is founded.
    founding: Option<Founding>,
    /// The number of incarnations of this server of which other nodes may know.
    lives: u32,
}

/// Why a directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ServerFolderError {
    /// The directory cannot be read or written.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// The log is corrupt, belongs to another server, or cannot be read or written.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The operating system provides no random number for a new disk.
    #[error(transparent)]
    System(#[from] SystemError),
    /// `founding.json` cannot be parsed, or has another format.
    #[error(
        "cannot parse `{place}`, the file that identifies this server: {why}. Nothing was changed; restore the file \
         from a backup, or use an empty data directory"
    )]
    Unreadable {
        /// The file.
        place: String,
        /// The reason.
        why: String,
    },
    /// The directory belongs to another server.
    #[error(
        "{place}: this data directory belongs to {found}, but you started {expected}. Nothing was changed; start the \
         server with {remedy}, or use another directory (--data)"
    )]
    Foreign {
        /// The file that names the owner.
        place: String,
        /// The owner of the directory.
        found: String,
        /// The server that wants to use the directory.
        expected: String,
        /// The arguments with which the server would be the owner.
        remedy: String,
    },
    /// The directory belongs to a cluster with other members.
    #[error("{place}: {mismatch}")]
    OtherMembers {
        /// The directory.
        place: String,
        /// The two member sets.
        mismatch: Box<MemberMismatch>,
    },
    /// A server without an id was given the directory of a standalone server.
    #[error(
        "{place}: this data directory belongs to a standalone server. Nothing was changed; start the server with its id, \
         or use another directory (--data)"
    )]
    Standalone {
        /// The directory.
        place: String,
    },
    /// `members.json` cannot be parsed.
    #[error("{place}: this is not a list of servers: {why}. Nothing was changed; copy the file from another server")]
    UnreadableMembers {
        /// The file.
        place: String,
        /// The reason.
        why: serde_json::Error,
    },
    /// There is a log without a `founding.json`.
    #[error(
        "{place} is missing, but the directory contains a log. The server needs this file to verify that it still has \
         its original data. Restore the file, or use an empty data directory (the server then becomes a non-voting \
         learner)"
    )]
    Missing {
        /// The missing file.
        place: String,
    },
}

impl FoundingFile {
    /// Reads the file of an earlier incarnation, and checks that it belongs to this server. `self` is what this server
    /// would write.
    fn check_owner(&self, bytes: &[u8], place: String) -> Result<Self, ServerFolderError> {
        let unreadable = |why| ServerFolderError::Unreadable { place: place.clone(), why };
        let found: Self = serde_json::from_slice(bytes).map_err(|error| unreadable(error.to_string()))?;
        if found.format != FORMAT {
            return Err(unreadable(format!("found format version {}, expected {FORMAT}", found.format)));
        }
        let (owner, expected) = (found.owner_compared_with(self), self.owner_compared_with(&found));
        if owner != expected {
            let remedy = found.arguments_missing_in(self);
            return Err(ServerFolderError::Foreign { place, found: owner, expected, remedy });
        }
        Ok(found)
    }

    /// Returns the arguments of this file's owner that `other` was not started with.
    fn arguments_missing_in(&self, other: &Self) -> String {
        let arguments = [
            (self.node != other.node).then(|| format!("the id {}", self.node.number)),
            (self.protocol != other.protocol).then(|| format!("--protocol {}", self.protocol)),
            (self.cluster != other.cluster).then(|| format!("a --cluster file for the cluster {:?}", self.cluster)),
        ];
        arguments.into_iter().flatten().collect::<Vec<_>>().join(" and ")
    }

    /// Describes this file's owner. The cluster and the protocol are named only if they differ from those of `other`.
    fn owner_compared_with(&self, other: &Self) -> String {
        let cluster = (self.cluster != other.cluster).then(|| format!(" of the cluster {:?}", self.cluster));
        let protocol = (self.protocol != other.protocol).then(|| format!(" running {}", self.protocol));
        format!("{}{}{}", self.node.in_words(), cluster.unwrap_or_default(), protocol.unwrap_or_default())
    }
}

/// The locked directory of this server.
#[derive(Debug)]
pub struct ServerFolder {
    folder: Rc<LockedFolder>,
    file: FoundingFile,
    /// The members, until they are saved in `members.json`. Always `None` under gossip.
    unsaved_members: Option<Vec<NodeName>>,
    /// Only clusters under consensus are founded. Under gossip there are no members.
    consistency: Consistency,
    /// A random number for this incarnation, from which its seed is taken.
    number: u64,
}

impl ServerFolder {
    /// Locks the directory, and checks that it belongs to this server. A new directory gets a new disk number.
    ///
    /// # Errors
    /// The directory belongs to another server or member set, is damaged, or cannot be read or written.
    pub fn open(path: &Path, options: &StandaloneOptions, quorum: Quorum) -> Result<Self, ServerFolderError> {
        create_durably(path)?;
        let folder = Rc::new(LockedFolder::open(path)?);
        let place = path.join(NAME);
        let new = FoundingFile {
            format: FORMAT,
            cluster: options.cluster.name.clone(),
            protocol: options.protocol.name.to_owned(),
            node: options.node,
            disk: DiskNumber(system::unique_number()?),
            founding: None,
            lives: 0,
        };
        let (file, is_new) = match fs::read(&place) {
            Ok(bytes) => (new.check_owner(&bytes, place.display().to_string())?, false),
            Err(error) if error.kind() != ErrorKind::NotFound => {
                return Err(FolderError::while_trying("read", &place)(error).into());
            }
            // A directory with a log is not new. Its disk number is lost with the file, and a new one would hide that.
            Err(_) if path.join(FileName::log().as_str()).exists() => {
                return Err(ServerFolderError::Missing { place: place.display().to_string() });
            }
            Err(_) => (new, true),
        };
        let consistency = options.protocol.consistency;
        let mut folder = Self { folder, file, unsaved_members: None, consistency, number: system::unique_number()? };
        if consistency == Consistency::Consensus {
            folder.check_members(options, quorum)?;
        }
        if is_new {
            folder.write()?;
        }
        Ok(folder)
    }

    /// Makes a directory with a restored log that of a member of a new cluster, whose disks are in `founding`.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn adopt(
        folder: Rc<LockedFolder>,
        owner: LogOwner,
        consistency: Consistency,
        founding: &Founding,
    ) -> Result<(), ServerFolderError> {
        let LogOwner { cluster, protocol, node, .. } = owner;
        let disk = founding.disks[&node];
        // As if the server had run before, so that it notices if the log does not arrive with this file.
        let file = FoundingFile { format: FORMAT, cluster, protocol, node, disk, founding: None, lives: 1 };
        let unsaved_members = Some(founding.disks.keys().copied().collect());
        let mut folder = Self { folder, file, unsaved_members, consistency, number: 0 };
        match consistency {
            Consistency::Consensus => folder.save_founding(founding),
            Consistency::Eventual => Ok(folder.write()?),
        }
    }

    /// Returns whether a directory belongs to a standalone server.
    #[must_use]
    pub fn exists_at(path: &Path) -> bool {
        [NAME, MEMBERS_NAME].iter().any(|name| path.join(name).exists())
    }

    /// Returns the members that a directory records, without locking it.
    #[must_use]
    pub fn members_at(path: &Path) -> Option<Vec<NodeName>> {
        serde_json::from_slice(&fs::read(path.join(MEMBERS_NAME)).ok()?).ok()
    }

    /// Returns the founding record of a directory, without locking it.
    #[must_use]
    pub fn founding_at(path: &Path) -> Option<Founding> {
        let file: FoundingFile = serde_json::from_slice(&fs::read(path.join(NAME)).ok()?).ok()?;
        file.founding
    }

    /// Compares the members that the options name with those that the directory records, if it records any.
    fn check_members(&mut self, options: &StandaloneOptions, quorum: Quorum) -> Result<(), ServerFolderError> {
        let saved = self.read_members()?;
        self.unsaved_members = saved.is_none().then(|| options.cluster.servers().collect());
        let founders = self.file.founding.as_ref().map(|founding| founding.disks.keys().copied().collect());
        let Some(recorded) = saved.map(RecordedMembers::All).or(founders.map(RecordedMembers::Founders)) else {
            return Ok(());
        };
        recorded.check(options.node, &options.cluster, quorum).map_err(|mismatch| ServerFolderError::OtherMembers {
            place: self.folder.path().display().to_string(),
            mismatch: Box::new(mismatch),
        })
    }

    fn read_members(&self) -> Result<Option<Vec<NodeName>>, ServerFolderError> {
        let path = self.folder.path().join(MEMBERS_NAME);
        match fs::read(&path) {
            Ok(bytes) => serde_json::from_slice(&bytes)
                .map(Some)
                .map_err(|why| ServerFolderError::UnreadableMembers { place: path.display().to_string(), why }),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(FolderError::while_trying("read", &path)(error).into()),
        }
    }

    /// Binds the directory to the current members. This waits until another server agrees on them or the cluster is
    /// founded, so that a single start with wrong options can be corrected.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn save_members(&mut self) -> Result<(), ServerFolderError> {
        match self.unsaved_members.take() {
            Some(members) => Ok(self.replace(MEMBERS_NAME, &members)?),
            None => Ok(()),
        }
    }

    /// Returns the absolute path of the directory, which does not depend on the working directory.
    #[must_use]
    pub fn absolute_path(&self) -> PathBuf {
        let path = self.folder.path();
        std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
    }

    fn write(&self) -> Result<(), FolderError> {
        self.replace(NAME, &self.file)
    }

    /// Replaces a JSON file, so that a crash leaves the old file or the new one.
    fn replace(&self, name: &str, content: &impl Serialize) -> Result<(), FolderError> {
        let (path, new) = (self.folder.path().join(name), self.folder.path().join(format!("{name}.new")));
        let mut text = serde_json::to_vec_pretty(content).expect("names and numbers are representable in JSON");
        text.push(b'\n');
        let write = || {
            let mut file = File::create(&new)?;
            file.write_all(&text)?;
            file.sync_all()?;
            fs::rename(&new, &path)
        };
        write().map_err(FolderError::while_trying("write", &path))?;
        self.folder.sync()?;
        Ok(())
    }

    /// Returns whether the file system can make new files survive a loss of power.
    ///
    /// # Errors
    /// The disk failed.
    pub fn can_be_synced(&self) -> Result<bool, ServerFolderError> {
        Ok(self.folder.sync()?)
    }

    /// Returns what this server tells other servers about its disk. `None` if the protocol has no members.
    #[must_use]
    pub fn standing(&self) -> Option<DiskStanding> {
        match self.consistency {
            Consistency::Consensus => Some(DiskStanding { disk: self.file.disk, founding: self.file.founding.clone() }),
            Consistency::Eventual => None,
        }
    }

    /// Saves the founding record.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn save_founding(&mut self, founding: &Founding) -> Result<(), ServerFolderError> {
        self.save_members()?;
        self.file.founding = Some(founding.clone());
        Ok(self.write()?)
    }

    /// Opens the log of this server.
    ///
    /// # Errors
    /// The log belongs to another server, or cannot be opened or read.
    pub fn open_log(&self) -> Result<LogRecovery, ServerFolderError> {
        let file = FileName::log();
        let medium = SyncedLogFile::open(Rc::clone(&self.folder), file.as_str())?;
        let place = self.folder.path().join(file.as_str()).display().to_string();
        let owner = LogOwner::new(&self.file.protocol, &self.file.cluster, self.file.node);
        Ok(LogRecovery::begin(Box::new(medium), place, &owner)?)
    }

    /// Returns the path of the checkpoint.
    #[must_use]
    pub fn checkpoint_path(&self) -> PathBuf {
        self.folder.path().join(CHECKPOINT_NAME)
    }

    /// Returns the number of the incarnation that starts now. `has_log` says whether the log has records of an earlier
    /// one. A server that is not a founder has lost the records of at least one incarnation.
    #[must_use]
    pub fn incarnation(&self, is_founder: bool, has_log: bool) -> Incarnation {
        match self.consistency {
            Consistency::Consensus => Incarnation(self.file.lives.max(u32::from(!is_founder || has_log))),
            // The server takes the next free number from its log.
            Consistency::Eventual if has_log => Incarnation(0),
            // Under gossip a new server cannot be distinguished from one that lost its disk. Two incarnations must not
            // share a number, so this one is random.
            Consistency::Eventual => Incarnation(u32::try_from(self.number >> 33).expect("31 bits")),
        }
    }

    /// Returns the seed of this incarnation.
    #[must_use]
    pub fn seed(&self) -> u64 {
        self.number & limits::GREATEST_SEED
    }

    /// Counts this incarnation in `founding.json`, before other nodes get messages from it.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn begin_life(&mut self, life: Incarnation) -> Result<(), ServerFolderError> {
        self.file.lives = life.0.saturating_add(1);
        Ok(self.write()?)
    }
}

/// Creates a directory and its missing parents, and syncs the directories that contain them, so that they survive a
/// loss of power.
pub(crate) fn create_durably(folder: &Path) -> Result<(), FolderError> {
    if folder.exists() {
        return Ok(());
    }
    let missing: Vec<_> =
        folder.ancestors().take_while(|above| !above.as_os_str().is_empty() && !above.exists()).collect();
    fs::create_dir_all(folder).map_err(FolderError::while_trying("create the data directory", folder))?;
    for made in missing {
        let above = made.parent().filter(|above| !above.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let synced = File::open(above).and_then(|above| sync_folder(&above));
        synced.map_err(FolderError::while_trying("sync the directory", above))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::Span;
    use splitbrain_protocols::Protocol;

    use super::*;
    use crate::node::cluster::ClusterAddresses;
    use crate::node::options::{HandshakeSlots, ShownMessages};

    fn options(number: u32, protocol: &str) -> StandaloneOptions {
        StandaloneOptions {
            node: NodeName::server(number),
            cluster: ClusterAddresses::on_this_machine(3, 8000).unwrap(),
            secret: None,
            handshakes: HandshakeSlots::default(),
            protocol: Protocol::named(protocol).unwrap(),
            delay: Span(0),
            shown_messages: ShownMessages::None,
            recording: None,
            timeout: None,
        }
    }

    #[test]
    fn written_state_survives_restart() {
        let folder = tempfile::tempdir().unwrap();
        let open =
            || ServerFolder::open(&folder.path().join("data/server-1"), &options(1, "raft"), Quorum::All).unwrap();
        let mut first = open();
        let DiskStanding { disk, founding } = first.standing().unwrap();
        assert_eq!(founding, None);
        assert_eq!(first.incarnation(true, false), Incarnation(0));
        first.save_founding(&Founding { disks: [(NodeName::server(1), disk)].into() }).unwrap();
        first.begin_life(Incarnation(0)).unwrap();
        let written = first.file.clone();
        drop(first);
        let second = open();
        assert_eq!(second.file, written);
        assert_eq!(second.incarnation(true, true), Incarnation(1));
    }

    #[test]
    fn existing_log_or_lost_disk_implies_later_incarnation() {
        let folder = tempfile::tempdir().unwrap();
        let new = ServerFolder::open(folder.path(), &options(1, "raft"), Quorum::All).unwrap();
        assert_eq!(new.incarnation(true, true), Incarnation(1), "its log was begun");
        assert_eq!(new.incarnation(false, false), Incarnation(1), "it lost its disk");
    }

    #[test]
    fn foreign_or_corrupt_data_directory_is_rejected() {
        let folder = tempfile::tempdir().unwrap();
        drop(ServerFolder::open(folder.path(), &options(1, "raft"), Quorum::All).unwrap());
        let refused = |options| ServerFolder::open(folder.path(), &options, Quorum::All).err().unwrap().to_string();
        let text = refused(options(2, "raft"));
        let expected = "this data directory belongs to server 1, but you started server 2.";
        assert!(text.contains(expected), "{text}");
        assert!(
            refused(options(1, "gossip"))
                .contains("running gossip. Nothing was changed; start the server with --protocol raft, or")
        );
        assert!(refused(options(2, "gossip")).contains("with the id 1 and --protocol raft, or"));
        fs::write(folder.path().join(NAME), "{").unwrap();
        assert!(refused(options(1, "raft")).contains("the file that identifies this server"));
        fs::remove_file(folder.path().join(NAME)).unwrap();
        fs::write(folder.path().join("log"), "x").unwrap();
        assert!(refused(options(1, "raft")).contains("is missing, but the directory contains a log"));
    }
}
