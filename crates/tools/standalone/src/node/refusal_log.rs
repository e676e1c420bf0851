//! Decides which refusals are printed: each one once, however often a node tries to connect.
//!
//! The texts come from other programs, which could send any number of different ones. So at most [`bounds::REFUSALS`]
//! are printed, and then none for [`bounds::REFUSAL_PAUSE`].

use std::collections::BTreeSet;

use splitbrain_core::base::Time;

use crate::node::bounds;

/// The refusals that were printed.
#[derive(Debug, Default)]
pub struct RefusalLog {
    printed: BTreeSet<String>,
    paused_until: Option<Time>,
}

impl RefusalLog {
    /// Returns what to print about a refusal.
    pub fn note(&mut self, now: Time, text: &str) -> Option<String> {
        match self.paused_until {
            Some(end) if now < end => return None,
            Some(_) => *self = Self::default(),
            None => {}
        }
        if self.printed.contains(text) {
            return None;
        }
        if self.printed.len() >= bounds::REFUSALS {
            self.paused_until = Some(now + bounds::REFUSAL_PAUSE);
            return Some(format!("too many refused connections; none will be reported for {}", bounds::REFUSAL_PAUSE));
        }
        self.printed.insert(text.to_owned());
        Some(text.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_printed_once() {
        let mut log = RefusalLog::default();
        let printed = ["a", "b", "a", "b"].map(|text| log.note(Time(0), text).unwrap_or_default());
        assert_eq!(printed, ["a", "b", "", ""]);
    }

    #[test]
    fn many_different_refusals_pause_the_log() {
        let mut log = RefusalLog::default();
        let printed: Vec<_> = (0..1000).filter_map(|number| log.note(Time(0), &number.to_string())).collect();
        assert_eq!(printed.len(), bounds::REFUSALS + 1);
        assert!(printed[bounds::REFUSALS].starts_with("too many refused connections"));
        assert_eq!(log.note(Time(bounds::REFUSAL_PAUSE.0 - 1), "late"), None);
        assert_eq!(log.note(Time(bounds::REFUSAL_PAUSE.0), "late").as_deref(), Some("late"));
    }
}
