//! Compares the holes and reservations of a file with a table of its pages.

use super::*;
use crate::{Space, SpaceChange};

const PAGE: u64 = 4_096;
const PAGES: u64 = 12;

#[test]
fn write_needs_space_only_for_unallocated_page() {
    for seed in 0..seed_count() {
        let (disk, mut rng) = (Disk::with_file(DiskModel::Journal, b""), Rng::new(Draw::of(seed)));
        let (file, mut space, mut is_allocated) = (disk.open("a"), Space::default(), [false; PAGES as usize]);
        for _ in 0..20 {
            let (before, start) = (file.metadata().unwrap(), rng.below(8 * PAGE));
            let end = start + 1 + rng.below(3 * PAGE);
            let (first, last) = ((start / PAGE) as usize, end.div_ceil(PAGE) as usize);
            let next = start.div_ceil(PAGE) as usize;
            let change = match rng.below(4) {
                0 => {
                    is_allocated[first..last].fill(true);
                    file.set_len(before.len().max(end)).unwrap();
                    SpaceChange::Fill(start..end)
                }
                1 => {
                    is_allocated[first..last].fill(true);
                    SpaceChange::Reserve(start..end)
                }
                2 => {
                    is_allocated[next..next.max((end / PAGE) as usize)].fill(false);
                    SpaceChange::Punch(start..end)
                }
                _ => {
                    if start <= before.len() {
                        is_allocated[next..].fill(false);
                    }
                    file.set_len(start).unwrap();
                    SpaceChange::Truncate(start)
                }
            };
            space.record(&change, &before);
            let (path, now) = (disk.path("a"), file.metadata().unwrap());
            let has_space = |page| !space.is_needed_for(&SpaceChange::Fill(page * PAGE..page * PAGE + 1), &path, &now);
            assert_eq!((0..PAGES).map(has_space).collect::<Vec<_>>(), is_allocated, "seed {seed} after {change:?}");
        }
    }
}
