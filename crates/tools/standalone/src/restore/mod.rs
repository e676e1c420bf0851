//! `server restore`: verifies [backups](splitbrain_protocols::node::backup), and starts a new cluster from them.

mod new_cluster;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use splitbrain_console::colour::standard_error;
use splitbrain_core::base::{Verdict, counted};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::disk::FileName;
use splitbrain_core::wire::printed;
use splitbrain_protocols::Consistency;
use splitbrain_protocols::node::backup::{self, BackupError, RecordSink, Seeded, VerifiedLog};
use splitbrain_protocols::node::log::{CopyProblem, LockedFolder, LogCopy};

use crate::arguments::RestoreArguments;
use crate::node::cluster::{AddressError, ClusterAddresses, servers_in_words};
use crate::node::folder::{ServerFolder, ServerFolderError};
use crate::node::system;
use crate::restore::new_cluster::NewCluster;

#[derive(Debug, thiserror::Error)]
enum RestoreError {
    #[error("{0}")]
    Usage(String),
    #[error(transparent)]
    Cluster(#[from] AddressError),
    #[error(
        "{0}: {1}. Copy it again, or use the logs of other servers, or another backup. As a last resort, --salvage \
         keeps its intact part"
    )]
    Damaged(String, CopyProblem),
    #[error(
        "found the logs of only {voters} of the {members} servers, not counting learners, so acknowledged writes may be \
         missing. Name those of a majority. As a last resort, --salvage restores from these"
    )]
    Minority { voters: usize, members: usize },
    #[error(transparent)]
    Backup(#[from] BackupError),
    #[error(transparent)]
    Folder(#[from] ServerFolderError),
}

/// Runs the command, and reports on standard error.
#[must_use]
pub fn run(arguments: &RestoreArguments) -> ExitCode {
    system::prepare_to_write_files();
    let Err(error) = restore(arguments) else { return ExitCode::SUCCESS };
    tell(&format!("error: {error}"));
    let is_usage_error = matches!(error, RestoreError::Usage(_) | RestoreError::Cluster(_));
    ExitCode::from(if is_usage_error { Verdict::Mistake } else { Verdict::Environment }.exit_code())
}

fn tell(text: &str) {
    for line in text.lines() {
        // An error means that nobody reads standard error.
        let _ = writeln!(standard_error(), "{}", printed::on_one_line(line));
    }
}

fn restore(arguments: &RestoreArguments) -> Result<(), RestoreError> {
    let cluster = match &arguments.cluster {
        Some(file) => ClusterAddresses::in_file(file)?,
        // Data directories do not depend on ports.
        None => ClusterAddresses::on_this_machine(arguments.servers, 0)?,
    };
    if let Some(target) = &arguments.out {
        check_target(target, arguments)?;
        warn_of_running_servers(&arguments.sources);
    }
    let mut logs = read_logs(arguments)?;
    if arguments.out.is_some() && !arguments.salvage {
        refuse_minority(&logs, &arguments.sources)?;
    }
    note_missing_logs(&logs, arguments);
    let protocol = logs[0].protocol;
    let Some(target) = &arguments.out else {
        let blocks = seed(&mut logs, &mut |_| Ok(()))?;
        tell(&format!("ok: {} can be restored", counted(blocks, "block")));
        return Ok(());
    };
    if protocol.consistency == Consistency::Eventual && cluster.name == logs[0].owner().cluster {
        return Err(RestoreError::Usage(format!(
            "a gossip cluster is identified only by its name, so old servers could join another one called {:?}; pass a \
             --cluster file whose line `cluster NAME` has a new name",
            cluster.name
        )));
    }
    let mut new = NewCluster::create(target, &cluster, protocol)?;
    let blocks = seed(&mut logs, &mut |records| new.add(records))?;
    new.finish()?;
    tell(&format!(
        "restored {} for {}; start each with --protocol {} and --data {}",
        counted(blocks, "block"),
        servers_in_words(&Vec::from_iter(cluster.servers())),
        protocol.name,
        target.join("server-ID").display()
    ));
    Ok(())
}

fn seed(logs: &mut [VerifiedLog], sink: &mut RecordSink<'_>) -> Result<u64, BackupError> {
    let Seeded { blocks, conflicts } = backup::seed(logs, sink)?;
    for key in conflicts {
        tell(&format!(
            "warning: `{}` has different results in these logs, and neither value is newer, because a data directory \
             was copied or replaced by an old copy. The value of the first source is kept; check it in the new cluster",
            printed::typed(&Operation::Get { key })
        ));
    }
    Ok(blocks)
}

fn check_target(target: &Path, arguments: &RestoreArguments) -> Result<(), RestoreError> {
    let refuse = |why: &str| Err(RestoreError::Usage(format!("--out {}: {why}", target.display())));
    if target.symlink_metadata().is_ok() || target.file_name().is_none() {
        return refuse("it exists already, and nothing is overwritten; name a new directory");
    }
    let existing =
        Path::new(".").join(target).ancestors().find_map(|path| path.canonicalize().ok()).unwrap_or_default();
    if arguments.sources.iter().flat_map(|source| source.canonicalize()).any(|source| existing.starts_with(source)) {
        return refuse("it is inside a source, which must not change; name a directory elsewhere");
    }
    Ok(())
}

fn warn_of_running_servers(sources: &[PathBuf]) {
    for source in sources {
        if LockedFolder::is_in_use(&directory_of(source)) {
            tell(&format!(
                "warning: {}: its server is running, so the new cluster will lack its later writes; to keep all writes, \
                 stop the old servers, and restore again",
                source.display()
            ));
        }
    }
}

/// Returns the source itself, or the directory that contains it if it is a log.
fn directory_of(source: &Path) -> PathBuf {
    if source.is_dir() { source.to_owned() } else { Path::new(".").join(source).with_file_name("") }
}

/// Returns at least one log. All are of one cluster.
fn read_logs(arguments: &RestoreArguments) -> Result<Vec<VerifiedLog>, RestoreError> {
    let mut logs: Vec<VerifiedLog> = Vec::new();
    for source in &arguments.sources {
        let mut log = read_log(source)?;
        if let Some(damage) = log.damage.take_if(|_| !arguments.salvage) {
            return Err(RestoreError::Damaged(log.place, damage));
        }
        if let Some(damage) = &log.damage {
            tell(&format!("warning: {}: {damage}; only its intact part is used", log.place));
        }
        let origin = log.restore_id().map(|id| format!(" (restore ID {id})")).unwrap_or_default();
        let role = if log.is_of_learner() { " (learner)" } else { "" };
        tell(&format!("{}: {} of {}{origin}{role}", log.place, counted(log.blocks, "block"), log.owner()));
        if let Some(first) = logs.first()
            && (first.protocol.name != log.protocol.name || first.owner().cluster != log.owner().cluster)
        {
            return Err(RestoreError::Usage(format!(
                "{} and {} have different cluster names or protocols; name only the logs of one cluster",
                first.place, log.place
            )));
        }
        logs.push(log);
    }
    Ok(logs)
}

fn read_log(source: &Path) -> Result<VerifiedLog, BackupError> {
    let path = if source.is_dir() { source.join(FileName::log().as_str()) } else { source.to_owned() };
    let place = path.display().to_string();
    let open = || match path.metadata() {
        Ok(file) if file.is_file() => LogCopy::open(File::open(&path)?),
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error.into()),
        Ok(_) | Err(_) => Err(io::Error::other(
            "there is no such regular file; name each server's data directory, or a copy of its `log`",
        )
        .into()),
    };
    let copy = open().map_err(|problem| BackupError::Unreadable(place.clone(), problem))?;
    VerifiedLog::read(place, copy)
}

/// Returns the number of servers whose logs count towards a majority.
fn count_voters(logs: &[VerifiedLog]) -> usize {
    logs.iter().filter(|log| log.counts()).map(|log| log.owner().node).collect::<BTreeSet<_>>().len()
}

/// Refuses logs that are known to be too few. A log does not list the members; only the data directory around it does.
fn refuse_minority(logs: &[VerifiedLog], sources: &[PathBuf]) -> Result<(), RestoreError> {
    let size_at = |source: &PathBuf| {
        let directory = directory_of(source);
        // Without a list of members, the founders are a lower bound.
        let founders = || Some(ServerFolder::founding_at(&directory)?.disks.len());
        ServerFolder::members_at(&directory).map(|members| members.len()).or_else(founders)
    };
    let voters = count_voters(logs);
    // Sources from before and after a restore may be of clusters of different sizes.
    match sources.iter().filter_map(size_at).min() {
        Some(members) if voters * 2 <= members => Err(RestoreError::Minority { voters, members }),
        Some(_) | None => Ok(()),
    }
}

/// Says which logs are needed for all acknowledged writes, unless these are known to be enough.
fn note_missing_logs(logs: &[VerifiedLog], arguments: &RestoreArguments) {
    let consistency = logs[0].protocol.consistency;
    if consistency == Consistency::Consensus && backup::are_mixed(logs) {
        tell("note: the restore IDs of these logs differ, so their number does not show that they have every write");
        return;
    }
    let voters = count_voters(logs);
    if cluster_size(&arguments.sources).is_some_and(|size| voters * 2 > size) {
        return;
    }
    let (kind, needed) = match consistency {
        Consistency::Consensus => ("voting server", "a majority of the old cluster"),
        Consistency::Eventual => ("server", "the whole old cluster"),
    };
    let found = counted(voters as u64, kind);
    tell(&format!("note: found intact logs of {found}; unless that is {needed}, the latest writes may be missing"));
}

/// Returns the number of members, if all sources are data directories of one consensus cluster. A log alone does not
/// tell two clusters with the same name apart.
fn cluster_size(sources: &[PathBuf]) -> Option<usize> {
    let (first, others) = sources.split_first()?;
    let founding = ServerFolder::founding_at(first)?;
    if others.iter().any(|source| ServerFolder::founding_at(source).as_ref() != Some(&founding)) {
        return None;
    }
    Some(ServerFolder::members_at(first)?.len())
}
