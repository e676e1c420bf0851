//! Passes file descriptors from one process to another, over a Unix socket.

use std::io::{self, IoSlice, IoSliceMut};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::io::retry_on_intr;
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage, SendFlags,
    recvmsg, sendmsg,
};

/// The largest number of file descriptors in one message.
pub const MAX_DESCRIPTORS: usize = 4;

#[cfg(target_os = "linux")]
const CLOSE_ON_EXEC: RecvFlags = RecvFlags::CMSG_CLOEXEC;
/// Only nodes with namespaces pass fds.
#[cfg(not(target_os = "linux"))]
const CLOSE_ON_EXEC: RecvFlags = RecvFlags::empty();

/// Sends `text`, which must not be empty, and with it at most `MAX_DESCRIPTORS` file descriptors.
///
/// # Errors
/// The other end is closed.
pub fn send_descriptors(socket: &impl AsFd, files: &[BorrowedFd<'_>], text: &[u8]) -> io::Result<()> {
    let mut space = [std::mem::MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(MAX_DESCRIPTORS))];
    let mut rights = SendAncillaryBuffer::new(&mut space);
    assert!(files.is_empty() || rights.push(SendAncillaryMessage::ScmRights(files)), "there is room for them");
    retry_on_intr(|| sendmsg(socket, &[IoSlice::new(text)], &mut rights, SendFlags::empty()))?;
    Ok(())
}

/// Receives bytes into `text`, and the file descriptors that were sent with them. Returns the number of bytes, which is
/// 0 if the other end is closed.
///
/// # Errors
/// The socket fails.
pub fn receive_descriptors(socket: &impl AsFd, text: &mut [u8]) -> io::Result<(usize, Vec<OwnedFd>)> {
    let mut space = [std::mem::MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(MAX_DESCRIPTORS))];
    let mut rights = RecvAncillaryBuffer::new(&mut space);
    let received = retry_on_intr(|| recvmsg(socket, &mut [IoSliceMut::new(text)], &mut rights, CLOSE_ON_EXEC))?;
    let files = rights.drain().filter_map(|message| match message {
        RecvAncillaryMessage::ScmRights(files) => Some(files),
        _ => None,
    });
    Ok((received.bytes, files.flatten().collect()))
}
