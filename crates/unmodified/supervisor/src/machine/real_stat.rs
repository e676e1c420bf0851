//! Reads the kernel's `/proc/PID/stat` with one syscall. Servers such as redis read theirs at each tick of a timer.

use std::cell::RefCell;
use std::fs::File;
use std::os::unix::fs::FileExt as _;

use crate::ids::Tid;

/// The line has 52 numbers and a short name.
const MAX_STAT_BYTES: usize = 1_280;

/// The file that was read last.
#[derive(Default)]
pub struct RealStat(RefCell<Option<(Tid, File)>>);

impl RealStat {
    /// Returns the file of the thread with this directory in `/proc`, or nothing if the thread is gone.
    pub fn read(&self, tid: Tid, directory: &str) -> String {
        let mut last = self.0.borrow_mut();
        // The read fails if the tid now belongs to another thread.
        if let Some((last_tid, file)) = &*last
            && *last_tid == tid
            && let Some(line) = read_line(file)
        {
            return line;
        }
        let Ok(file) = File::open(format!("{directory}/stat")) else { return String::new() };
        let (_, file) = last.insert((tid, file));
        read_line(file).unwrap_or_default()
    }
}

fn read_line(file: &File) -> Option<String> {
    let mut bytes = [0; MAX_STAT_BYTES];
    let length = file.read_at(&mut bytes, 0).ok()?;
    Some(String::from_utf8_lossy(&bytes[..length]).into_owned())
}
