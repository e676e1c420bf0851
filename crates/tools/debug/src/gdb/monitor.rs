//! The commands that `master debug` adds to gdb.

use std::io;
use std::ops::Range;

use gdbstub::target::ext::monitor_cmd::{ConsoleOutput, MonitorCmd, outputln};
use splitbrain_container::NamedFrame;
use splitbrain_core::wire::printed::on_one_line;
use splitbrain_process::last_lines;

use crate::debuggee::Debuggee;
use crate::gdb::target::{GdbTarget, watch_refusal};
use crate::reverse::Rewinder;

const HELP: &str = "monitor when: the virtual time and the script line
monitor log: the end of the node's log
monitor changes 0xSTART 0xEND: each change of this memory so far; `changes VARIABLE` is short for it";
/// gdb cannot interrupt a `monitor` command.
const MAX_LISTED_CHANGES: usize = 5_000;
const FRAMES_PER_CHANGE: usize = 2;

impl MonitorCmd for GdbTarget<'_> {
    fn handle_monitor_cmd(&mut self, command: &[u8], mut out: ConsoleOutput<'_>) -> io::Result<()> {
        let command = String::from_utf8_lossy(command);
        let log = self.debuggee.setup.nodes().join(self.debuggee.process.node.to_string()).join("log");
        let text = match command.split_whitespace().collect::<Vec<_>>()[..] {
            ["when"] => self.debuggee.when(),
            ["log"] => last_lines(&log, 0).join("\n"),
            ["changes", start, end] => match parse_range(start, end) {
                Some(range) => list_changes(self.debuggee, &range, &mut out)?,
                None => HELP.to_owned(),
            },
            _ => HELP.to_owned(),
        };
        outputln!(out, "{text}");
        Ok(())
    }
}

fn parse_range(start: &str, end: &str) -> Option<Range<u64>> {
    let address = |text: &str| u64::from_str_radix(text.strip_prefix("0x")?, 16).ok();
    Some(address(start)?..address(end)?).filter(|range| !range.is_empty())
}

/// Prints a line for each change, and returns the closing line. The process is at the same position afterwards.
fn list_changes(debuggee: &mut Debuggee, range: &Range<u64>, out: &mut ConsoleOutput<'_>) -> io::Result<String> {
    if let Some(reason) = debuggee.rewind_refusal().or_else(|| watch_refusal(std::slice::from_ref(range))) {
        return Ok(reason);
    }
    let present = debuggee.position.clone();
    let mut rewinder = Rewinder { debuggee, is_interrupted: &|| false };
    let mut count = 0;
    let result = rewinder.visit_changes(range.clone(), &mut |debuggee| {
        count += 1;
        if count > MAX_LISTED_CHANGES {
            return Err(io::ErrorKind::Interrupted.into());
        }
        let value = shown_value(&debuggee.read(range.start, (range.end - range.start) as usize)?);
        let place = shown_place(debuggee.frames_of_writer()?);
        outputln!(out, "{}: thread {} sets {value} in {}", debuggee.when(), debuggee.stop.thread, on_one_line(&place));
        out.flush();
        Ok(())
    });
    if count > MAX_LISTED_CHANGES {
        rewinder.seek(&present)?;
        return Ok(format!(
            "these are the first {MAX_LISTED_CHANGES}; for the last, use `watch` and `reverse-continue`"
        ));
    }
    result.map(|()| format!("changes up to this point: {count}"))
}

/// The type is unknown, so a large number is taken for a pointer.
fn shown_value(bytes: &[u8]) -> String {
    let [.., highest] = bytes else { return "nothing".to_owned() };
    let mut extended = [if *highest >= 0x80 { 0xff } else { 0 }; size_of::<i128>()];
    extended[..bytes.len()].copy_from_slice(bytes);
    match i32::try_from(i128::from_le_bytes(extended)) {
        Ok(number) => number.to_string(),
        Err(_) => {
            extended[bytes.len()..].fill(0);
            format!("{:#x}", u128::from_le_bytes(extended))
        }
    }
}

fn shown_place(mut frames: Vec<NamedFrame>) -> String {
    if frames.iter().any(|frame| frame.is_own) {
        frames.retain(|frame| frame.is_own);
    }
    let shown = |frame: &NamedFrame| format!("{} {}", frame.function.as_deref().unwrap_or("?"), frame.place);
    frames.iter().take(FRAMES_PER_CHANGE).map(shown).collect::<Vec<_>>().join(", from ")
}
