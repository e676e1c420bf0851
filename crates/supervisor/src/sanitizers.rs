//! Turns off the leak check of AddressSanitizer, and finds reports in output that the master never reads.
//!
//! The leak check traces its own process, and fails the exit of one that is traced already. The sanitizer's runtime
//! reads its options from `/proc/self/environ` with a syscall of its own. Only that syscall gets another file, so no
//! program sees a change in its environment.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use memchr::memmem;
use object::{Object as _, ObjectSection as _};
use splitbrain_core::gap::{Gap, GapKind};
use splitbrain_logs::scan_for_sanitizer_reports;

use crate::ids::Tid;
use crate::machine::virtual_files::{Content, VirtualFile};
use crate::maps::mapping_at;
use crate::registers::Registers;

pub const OWN_ENVIRONMENT: &str = "/proc/self/environ";

/// The most warnings in an incarnation.
const MAX_WARNINGS: usize = 10;
const NO_LEAK_CHECK: &str = "a program asks for leak detection, which does not work in virtual time and fails when the \
                             program exits; use `--time wall`, or set LSAN_OPTIONS=detect_leaks=0";

/// The warnings about sanitizers on a node.
#[derive(Default)]
pub struct NodeSanitizers {
    known: BTreeSet<String>,
    pub unreported: Vec<Gap>,
}

impl NodeSanitizers {
    /// Searches the stderr of a `read=` or `write=` command.
    pub fn scan_request(&mut self, stderr: &Path) {
        scan_for_sanitizer_reports(stderr, 0, &mut |report| {
            self.add(format!(
                "a `read=` or `write=` command printed a report of {}; run it with `exec` to see the report",
                report.summary
            ));
        });
    }

    fn add(&mut self, message: String) {
        if self.known.len() < MAX_WARNINGS && self.known.insert(message.clone()) {
            self.unreported.push(Gap::warning(GapKind::Sanitizer, message));
        }
    }

    /// Returns a substitute for [`OWN_ENVIRONMENT`] if `open` comes from a runtime that would check for leaks by
    /// default. The user's own choice stays in force.
    pub fn environment_without_leak_check(&mut self, tid: Tid, open: &Registers) -> Option<VirtualFile> {
        let runtime = constants_of(&mapping_at(tid.as_pid(), open.0.rip)?.path?)?;
        memmem::find(&runtime, b"LeakSanitizer has encountered")?;
        let environment = fs::read(format!("/proc/{tid}/environ")).ok()?;
        let [asan, lsan] = [b"ASAN_OPTIONS=", b"LSAN_OPTIONS="].map(|name| {
            environment.split(|byte| *byte == 0).find_map(|variable| variable.strip_prefix(name)).unwrap_or_default()
        });
        // With `-fsanitize=leak`, the runtime has no other purpose.
        let is_leak_only = memmem::find(&runtime, b"ASAN_OPTIONS").is_none();
        // The executable has the text that its `__asan_default_options` returns.
        let built_in = || wants_leak_check(&constants_of(&format!("/proc/{tid}/exe"))?);
        let of_asan = if is_leak_only { Some(true) } else { wants_leak_check(asan) };
        if let Some(is_wanted) = wants_leak_check(lsan).or(of_asan).or_else(built_in) {
            if is_wanted {
                self.add(NO_LEAK_CHECK.to_owned());
            }
            return None;
        }
        // The runtime takes the first variable of a name.
        let text = [b"LSAN_OPTIONS=detect_leaks=0:", lsan, b"\0", &environment].concat();
        Some(VirtualFile { path: OWN_ENVIRONMENT.to_owned(), content: Content::Text(text) })
    }
}

/// Returns the last value of `detect_leaks` in a list of options.
fn wants_leak_check(options: &[u8]) -> Option<bool> {
    const OPTION: &[u8] = b"detect_leaks=";
    memmem::rfind_iter(options, OPTION).find_map(|index| {
        // The runtime's own help mentions the option too.
        if options[..index].ends_with(b"if ") {
            return None;
        }
        let first = options[index + OPTION.len()..].iter().find(|byte| !b"'\"".contains(byte))?;
        // The values are 1, `yes` and `true`, or 0, `no` and `false`.
        Some(b"1yt".contains(first))
    })
}

/// Reads the section of an ELF file that has its string literals.
fn constants_of(path: &str) -> Option<Vec<u8>> {
    let file = fs::read(path).ok()?;
    Some(object::File::parse(file.as_slice()).ok()?.section_by_name(".rodata")?.data().ok()?.to_vec())
}
