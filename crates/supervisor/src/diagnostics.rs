//! Formats deadlines for the diagnostic log.

use splitbrain_core::base::Time;

use crate::time::{MICROSECOND, Nanoseconds};

pub fn shown_deadline(deadline: Option<Nanoseconds>) -> String {
    match deadline {
        Some(deadline) => format!("until t={}", Time(deadline / MICROSECOND)),
        None => "without a deadline".to_owned(),
    }
}
