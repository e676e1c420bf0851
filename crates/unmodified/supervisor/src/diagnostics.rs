//! Formats results of syscalls and deadlines for logs. It reads no memory of a tracee.

use nix::errno::Errno;
use splitbrain_core::base::Time;

use crate::time::{MICROSECOND, Nanoseconds};

/// Returns the result of a syscall as a number, or as the name of an errno.
pub fn shown_result(result: i64) -> String {
    match i32::try_from(result.wrapping_neg()).map(Errno::from_raw) {
        Ok(Errno::UnknownErrno) | Err(_) => result.to_string(),
        Ok(errno) => format!("{errno:?}"),
    }
}

pub fn shown_deadline(deadline: Option<Nanoseconds>) -> String {
    match deadline {
        Some(deadline) => format!("until t={}", Time(deadline / MICROSECOND)),
        None => "without a deadline".to_owned(),
    }
}
