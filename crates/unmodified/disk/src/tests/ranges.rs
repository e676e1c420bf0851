//! Compares syncs of ranges, and the limits of the log, with a page cache.

use super::*;
use crate::LogLimit;

const PAGE: usize = 4_096;

/// Runs random writes, stores and syncs on the file `a`. Returns its durable content.
fn run_on_pages(disk: &mut Disk, seed: u64) -> Vec<u8> {
    let (mut rng, mut durable, mut dirty) = (Rng::new(Draw::of(seed)), disk.read("a"), BTreeMap::new());
    let file = disk.target("a").file().unwrap();
    for byte in 2..4 + rng.below(30) as u8 {
        let (cached, start, most) = (disk.read("a"), rng.index(8 * PAGE), rng.one_of(&[20, 3 * PAGE]));
        let end = start + 1 + rng.index(most);
        let pages = start / PAGE..end.div_ceil(PAGE);
        if rng.below(3) == 0 {
            let (start, end) = (start as u64, end as u64);
            let targets = [SyncTarget::FileRange { file, start, end }, SyncTarget::MappedRange { file, start, end }];
            disk.sync_target(targets[usize::from(byte % 2)]);
            let saved = if disk.log.model == DiskModel::Posix { pages } else { 0..cached.len().div_ceil(PAGE) };
            for page in saved {
                let Some(end) = dirty.remove(&page) else { continue };
                durable.resize(durable.len().max(end), 0);
                durable[page * PAGE..end].copy_from_slice(&cached[page * PAGE..end]);
            }
            continue;
        }
        if end <= durable.len() / PAGE * PAGE && rng.below(2) == 0 {
            disk.log.note_mapping(&disk.path("a"), "a");
            disk.open("a").write_all_at(&vec![byte; end - start], start as u64).unwrap();
        } else {
            disk.write("a", start as u64, &vec![byte; end - start]);
        }
        for page in pages {
            let written = dirty.entry(page).or_insert(0);
            *written = end.min((page + 1) * PAGE).max(*written);
        }
    }
    durable
}

fn limits_of(disk: &mut Disk) -> Vec<LogLimit> {
    disk.log.kept_changes(disk.root.path()).unwrap().iter().map(|change| change.limit).collect()
}

fn cases() -> impl Iterator<Item = (u64, DiskModel)> {
    (0..seed_count()).flat_map(|seed| [(seed, DiskModel::Journal), (seed, DiskModel::Posix)])
}

#[test]
fn range_sync_persists_more_than_its_pages_only_with_journal() {
    for (seed, model) in cases() {
        let mut disk = Disk::with_file(model, &[1; 4 * PAGE]);
        let durable = run_on_pages(&mut disk, seed);
        assert_eq!(limits_of(&mut disk), []);
        let lost = disk.crash(None);
        assert!(disk.read("a") == durable, "seed {seed} under {model:?} lost {lost}");
    }
}

#[test]
fn an_msync_under_a_journal_saves_only_its_folios() {
    const FOLIO: usize = 2 << 20;
    let mut disk = Disk::with_file(DiskModel::Journal, &vec![1; 3 * FOLIO]);
    let offsets = [FOLIO - 1, FOLIO, 2 * FOLIO - 1, 2 * FOLIO];
    disk.log.note_mapping(&disk.path("a"), "a");
    for offset in offsets {
        disk.open("a").write_all_at(&[2], offset as u64).unwrap();
    }
    let (file, start) = (disk.target("a").file().unwrap(), (FOLIO + PAGE) as u64);
    disk.sync_target(SyncTarget::MappedRange { file, start, end: start + 1 });
    disk.crash(None);
    assert_eq!(offsets.map(|offset| disk.read("a")[offset]), [1, 2, 2, 1]);
}

#[test]
fn a_torn_crash_spares_the_synced_pages() {
    for seed in 0..seed_count() {
        let mut disk = Disk::with_file(DiskModel::Posix, &[1; 4 * PAGE]);
        let (durable, cached) = (run_on_pages(&mut disk, seed), disk.read("a"));
        disk.crash(Some(Draw::of(seed)));
        let found = disk.read("a");
        assert!((0..durable.len()).all(|at| durable[at] != cached[at] || found[at] == durable[at]), "seed {seed}");
    }
}

#[test]
fn a_failed_sync_of_a_range_drops_only_its_pages() {
    let mut disk = Disk::with_file(DiskModel::Posix, &[1; 2 * PAGE]);
    disk.write("a", 0, &[2; 2 * PAGE]);
    let sync = disk.log.start_sync(SyncTarget::FileRange { file: disk.target("a").file().unwrap(), start: 0, end: 1 });
    disk.log.fail_sync(sync);
    disk.sync("a");
    disk.crash(None);
    assert!(disk.read("a") == [[1; PAGE], [2; PAGE]].concat());
}

#[test]
fn a_limit_is_reported_if_unsynced_data_survives_and_never_for_synced_data() {
    let mut reports = 0;
    for (seed, model) in cases() {
        let mut disk = Disk::with_file(model, &[1; 4 * PAGE]);
        disk.log.limit = (1 + seed % 8) * PAGE as u64;
        let (durable, limits) = (run_on_pages(&mut disk, seed), limits_of(&mut disk));
        assert!(limits.is_empty() || disk.read("a") != durable, "seed {seed} under {model:?} reports {limits:?}");
        disk.crash(None);
        assert!(!limits.is_empty() || disk.read("a") == durable, "seed {seed} under {model:?} reports nothing");
        reports += u64::from(!limits.is_empty());
    }
    assert!((seed_count() / 4..seed_count() * 7 / 4).contains(&reports), "{reports} runs reached a limit");
}

#[test]
fn small_undo_log_reverts_all_unsynced_metadata_or_reports_limit() {
    for (seed, model) in cases() {
        let mut disk = Disk::new(model);
        disk.log.limit = (3 + seed % 8) * PAGE as u64;
        let (mut disk, reference) = run_program_on(disk, seed, model == DiskModel::Journal);
        if limits_of(&mut disk).is_empty() {
            disk.crash(None);
            assert!(disk.content() == reference.durable_content(), "seed {seed} under {model:?}");
        } else {
            disk.sync_target(SyncTarget::Everything);
            assert_eq!(limits_of(&mut disk), [], "seed {seed} under {model:?}");
        }
    }
}

#[test]
fn a_move_across_the_boundary_is_reported_until_a_later_sync_of_its_directory() {
    let (mut disk, outside) = (Disk::with_file(DiskModel::Posix, b"old"), tempfile::tempdir().unwrap());
    disk.crash(None);
    let (from, to) = (&disk.path("a"), &outside.path().join("a"));
    let earlier = disk.log.start_sync(SyncTarget::Everything);
    let change = disk.log.prepare_irreversible(FileChange::Rename { from, to }, LogLimit::Boundary);
    fs::rename(from, to).unwrap();
    disk.log.record(change, CallLabel { call: 1, path: "a".to_owned() });
    disk.log.finish_sync(earlier);
    disk.create("b");
    disk.sync("b");
    assert_eq!(limits_of(&mut disk), [LogLimit::Boundary]);
    disk.sync("");
    assert_eq!(limits_of(&mut disk), []);
}
