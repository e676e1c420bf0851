//! A queue of items that become due: the timers of a machine, and delayed frames.

use std::collections::BTreeMap;

use splitbrain_core::base::Time;

/// Items in the order of their times. Items with the same time keep the order in which they were added.
#[derive(Debug)]
pub struct TimerQueue<T> {
    items: BTreeMap<(Time, u64), T>,
    added: u64,
}

impl<T> Default for TimerQueue<T> {
    fn default() -> Self {
        Self { items: BTreeMap::new(), added: 0 }
    }
}

impl<T> TimerQueue<T> {
    /// Adds an item that is due at `time`.
    pub fn add(&mut self, time: Time, item: T) {
        self.added += 1;
        self.items.insert((time, self.added), item);
    }

    /// Returns the time at which the next item is due.
    #[must_use]
    pub fn next(&self) -> Option<Time> {
        self.items.keys().next().map(|(time, _)| *time)
    }

    /// Removes and returns the next item if it is due.
    pub fn take_due(&mut self, now: Time) -> Option<T> {
        self.items.first_entry().filter(|first| first.key().0 <= now).map(|first| first.remove())
    }

    /// Removes every item for which `keep` is false.
    pub fn retain(&mut self, mut keep: impl FnMut(&T) -> bool) {
        self.items.retain(|_, item| keep(item));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_fire_by_deadline_then_insertion_order() {
        let mut queue = TimerQueue::default();
        for (time, item) in [(30, "late"), (10, "first"), (10, "second"), (5, "removed")] {
            queue.add(Time(time), item);
        }
        queue.retain(|item| *item != "removed");
        assert_eq!(queue.next(), Some(Time(10)));
        assert_eq!(queue.take_due(Time(9)), None);
        let due: Vec<_> = std::iter::from_fn(|| queue.take_due(Time(25))).collect();
        assert_eq!(due, ["first", "second"]);
        assert_eq!(queue.next(), Some(Time(30)));
    }
}
