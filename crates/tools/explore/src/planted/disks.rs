//! Bugs of disks: a sync that is acknowledged too early, and a log that is recovered without its checksums.

use splitbrain_core::wire::disk::DiskOutput;
use splitbrain_protocols::node::NodeOutput;
use splitbrain_protocols::node::log::frame::SECTOR_BYTES;
use splitbrain_protocols::node::log::recover_frames;

use crate::planted::nodes::NodeBug;

/// Acknowledges a sync at once, and does it only at the next step of the server.
#[derive(Default)]
pub struct SyncsLate {
    acknowledged: Option<NodeOutput>,
}

impl NodeBug for SyncsLate {
    fn change_outputs(&mut self, outputs: &mut Vec<NodeOutput>) {
        let before = self.acknowledged.take();
        let is_sync = |output: &NodeOutput| matches!(output, NodeOutput::Disk(DiskOutput::Sync { .. }));
        self.acknowledged = outputs.iter().position(is_sync).map(|index| outputs.remove(index));
        outputs.splice(0..0, before);
    }
}

/// Recovers a torn end of a log as if it were complete, with zeros in place of what is missing.
#[derive(Default)]
pub struct KeepsTornRecords;

impl NodeBug for KeepsTornRecords {
    fn change_file(bytes: &mut Vec<u8>) {
        complete_last_frame(bytes);
    }
}

/// The bytes of a frame that hold its checksum. `node::log::frame` describes the format.
const CHECKSUM: std::ops::Range<usize> = 4..8;
/// The bytes of a frame that hold the length of its records.
const LENGTH: std::ops::Range<usize> = 16..20;

/// Appends zeros to a torn frame at the end of a log, and corrects the frame's checksum.
fn complete_last_frame(log: &mut Vec<u8>) {
    let Ok(recovered) = recover_frames(log) else { return };
    let start = recovered.length;
    let Some(length) = log.get(start..).and_then(|torn| torn.get(LENGTH)?.try_into().ok()) else { return };
    let length = LENGTH.end + u32::from_le_bytes(length) as usize;
    log.resize(start + length.next_multiple_of(SECTOR_BYTES), 0);
    let checksum = crc32fast::hash(&log[start + CHECKSUM.end..]);
    log[start..][CHECKSUM].copy_from_slice(&checksum.to_le_bytes());
}

#[cfg(test)]
mod tests {
    use splitbrain_protocols::node::log::frame;

    use super::*;

    #[test]
    fn what_is_missing_of_a_torn_record_is_zeros() {
        let mut log = Vec::new();
        frame::write(0, &[b"whole".to_vec()], &mut log);
        frame::write(1, &[vec![7; 300]], &mut log);
        log.truncate(SECTOR_BYTES + 100);
        assert_eq!(recover_frames(&log).unwrap().frames, 1);
        complete_last_frame(&mut log);
        let records = recover_frames(&log).unwrap().records;
        assert_eq!((records.len(), &records[1][..76], &records[1][76..]), (2, &[7; 76][..], &[0; 224][..]));
        let whole = log.clone();
        complete_last_frame(&mut log);
        assert_eq!(log, whole, "nothing is torn");
    }
}
