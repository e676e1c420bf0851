//! Tells two failures of the host apart: a kernel that refuses isolation, and a resource that is used up. Only the
//! first can be fixed by more privileges.

use std::io;

use nix::libc;

/// The message of an error that more privileges or another kernel would fix.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Refusal(String);

/// Returns an error for which [`is_refusal`] holds.
#[must_use]
pub fn refusal(message: String) -> io::Error {
    io::Error::other(Refusal(message))
}

/// Returns whether the kernel has refused a namespace, mount, device or filter, and has not merely run out of
/// resources.
#[must_use]
pub fn is_refusal(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<Refusal>())
}

/// Returns a function that adds to an error which step of isolation has failed.
pub(super) fn while_trying<E: Into<io::Error>>(what: &'static str) -> impl Fn(E) -> io::Error {
    const EXHAUSTED: [i32; 6] = [libc::ENOSPC, libc::EDQUOT, libc::ENOMEM, libc::EMFILE, libc::ENFILE, libc::EAGAIN];
    move |error| match error.into() {
        error if error.raw_os_error().is_some_and(|errno| EXHAUSTED.contains(&errno)) => {
            io::Error::new(error.kind(), format!("could not {what}: {error}"))
        }
        error => refusal(format!("the kernel refused to {what}: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resource_exhaustion_is_not_reported_as_refused_isolation() {
        let is_refused = |errno| is_refusal(&while_trying("mount")(io::Error::from_raw_os_error(errno)));
        assert_eq!([libc::EPERM, libc::EACCES, libc::ENOSYS, libc::ENOENT].map(is_refused), [true; 4]);
        assert_eq!([libc::ENOSPC, libc::EDQUOT, libc::ENOMEM, libc::EMFILE].map(is_refused), [false; 4]);
        assert!(!is_refusal(&io::Error::from_raw_os_error(libc::EACCES)), "not a step of isolation");
    }
}
